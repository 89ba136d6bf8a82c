/* SPDX-License-Identifier: Apache-2.0
 *
 * Names of clients from their certificates, by the rules that people bring along. */
#include "proto/tls/principal.h"

#include "proto/tls/pattern.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static char why[TLS_WHY];

/* "-": no rule matches. */
static const char *name_of(const char *rules, const char *subject)
{
    static char name[1000];
    struct writer w = writer_fixed(name, sizeof name - 1);
    struct principal_rules *r;

    ck_assert_msg(!principal_rules_new(&r, rules, why), "%s", why);
    if (!principal_of(r, subject ? bytes_of(subject) : (struct bytes){0}, &w))
        w.len = 0, write_text(&w, "-");
    name[w.len] = '\0';
    principal_rules_free(r);
    return name;
}

START_TEST(a_subject_is_a_name)
{
    static const char subject[] = "CN=app,OU=x,O=y";

    ck_assert_str_eq(name_of("DEFAULT", subject), "User:CN=app,OU=x,O=y");
    ck_assert_str_eq(name_of("", subject), "User:CN=app,OU=x,O=y");
    ck_assert_str_eq(name_of("DEFAULT", NULL), "User:ANONYMOUS");
    ck_assert_str_eq(name_of("RULE:^CN=other$/x/", subject), "-");
}
END_TEST

START_TEST(rules_do_as_in_kafka)
{
    static const char rules[] =
        "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, "
        "RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L, "
        "RULE:^cn=(.*?),ou=(.*?),dc=(.*?),dc=(.*?)$/$1@$2/U, "
        "RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U, DEFAULT";
    static const struct {
        const char *rules, *subject, *name;
    } rows[] = {
        {rules, "CN=Duke,OU=ServiceUsers,O=Org,C=US", "User:duke"},
        {rules, "CN=Duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "User:duke@sme"},
        {rules, "cn=duke,ou=sme,dc=mycp,dc=com", "User:DUKE@SME"},
        {rules, "cN=duke,OU=JavaSoft,O=Sun Microsystems", "User:DUKE"},
        {rules, "OU=JavaSoft,O=Sun Microsystems,C=US",
         "User:OU=JavaSoft,O=Sun Microsystems,C=US"},
        {"RULE:^CN=((\\\\, *|\\w)+)(,.*|$)/$1/,DEFAULT",
         "CN=Tkac\\, Adam,OU=ITZ,DC=geodis,DC=cz", "User:Tkac\\, Adam"},
        /* As little as will do: not "a,OU=b". */
        {"RULE:^CN=(.*?),.*$/$1/", "CN=a,OU=b,O=c", "User:a"},
        {"RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/", "CN=a,OU=b,OU=c,O=d", "User:a@b,OU=c"},
        {"RULE:^CN=(.*?)(,.*|$)/$1/", "CN=a", "User:a"},
        /* Of two common names, the last. */
        {"RULE:^.*CN=([^,]*).*$/$1/", "CN=a,CN=b,O=c", "User:b"},
        {"RULE:^.*?CN=([^,]*).*$/$1/", "CN=a,CN=b,O=c", "User:a"},
        /* The whole subject, or it is none of this rule's. */
        {"RULE:CN=a/x/,DEFAULT", "CN=a,O=c", "User:CN=a,O=c"},
        {"RULE:^CN=(.*)$/$1-$2-$12-\\$1-$0/", "CN=a", "User:a-$2-a2-$1-CN=a"},
        {"RULE:^CN=a\\/b$/a\\/b/", "CN=a/b", "User:a/b"},
        {" ,, RULE:^CN=(.)$/$1/U ,,DEFAULT, ", "CN=\u00fc", "User:\u00fc"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        ck_assert_msg(strcmp(name_of(rows[i].rules, rows[i].subject), rows[i].name) == 0,
                      "%s: %s instead of %s", rows[i].rules,
                      name_of(rows[i].rules, rows[i].subject), rows[i].name);
}
END_TEST

START_TEST(wrong_rules_are_refused)
{
    static const char *const rows[] = {
        "default",
        "DEFAUL",
        "DEFAULT/L",
        "DEFAULT/U",
        "RULE:CN=(.*?),OU=ServiceUsers.*/$1",
        "rule:^CN=(.*?),OU=ServiceUsers.*$/$1/",
        "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L/U",
        "RULE:^CN=(.*?),OU=ServiceUsers.*$/L",
        "RULE:^CN=(.*?),OU=ServiceUsers.*$/LU",
        "RULE:^CN=(.*$/$1/",
        "DEFAULT, RULE:^CN=[a-z$/$1/",
        "RULE:a/b/ DEFAULT",
    };
    struct principal_rules *r = NULL;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ck_assert_msg(principal_rules_new(&r, rows[i], why) == STATUS_INVALID_CONFIG,
                      "%s", rows[i]);
        ck_assert_ptr_nonnull(strstr(why, "ssl.principal.mapping.rules: "));
    }
}
END_TEST

/* ---- patterns ---- */

/* "whole|group|group", "" if it does not match, or what is wrong with the pattern. */
static const char *match(const char *pattern, const char *text)
{
    static char said[PATTERN_WHY + 200];
    struct writer w = writer_fixed(said, sizeof said - 1);
    struct bytes groups[PATTERN_GROUPS];
    struct pattern *p;

    if (pattern_new(&p, bytes_of(pattern), said))
        return said;
    if (pattern_match(p, bytes_of(text), groups) == STATUS_OK)
        for (unsigned i = 0; i <= pattern_groups(p); i++) {
            write_text(&w, i > 0 ? "|" : "");
            write_bytes(&w, groups[i].data, groups[i].len);
        }
    said[w.len] = '\0';
    pattern_free(p);
    return said;
}

START_TEST(patterns_match_as_in_java)
{
    static const struct {
        const char *pattern, *text, *said;
    } rows[] = {
        {"a", "a", "a"},
        {"a", "ab", ""},
        {"a|ab", "ab", "ab"},
        {"(a|ab)(c|bcd)?", "abcd", "abcd|a|bcd"},
        {"(a*)(a*)", "aaa", "aaa|aaa|"},
        {"(a*?)(a*)", "aaa", "aaa||aaa"},
        {"(a+?)(a*)", "aaa", "aaa|a|aa"},
        {"(a?"
         "?)(a*)",
         "aaa", "aaa||aaa"},
        {"(a+)(a*)", "aaa", "aaa|aaa|"},
        {"(?:ab)+(c|d|e)", "ababe", "ababe|e"},
        {"(?:a*)*", "aaa", "aaa"},
        {"(?:a*)+b", "aab", "aab"},
        {"[^,]+,[a-c\\d-]*", "x\u00fc,b-7", "x\u00fc,b-7"},
        {"[]a]+", "a]", "a]"},
        {"\\d\\D\\w\\W\\s\\S", "1a_- .", "1a_- ."},
        {"\\.\\$", ".$", ".$"},
        {"..", "\u00fc\u20ac", "\u00fc\u20ac"},
        {"\u00fc", "\u00fc", "\u00fc"},
        {"a^b", "ab", ""},
        {"(x)|(y)", "y", "y||y"},
        {"[\\w-.]+", "a-b.c", "a-b.c"},
        {"a.b$", "a\nb", "a\nb"},
        {"a$", "a\n", ""},
        {"(a{2})[\u00fc]", "aa\u00fc", "aa\u00fc|aa"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        ck_assert_msg(strcmp(match(rows[i].pattern, rows[i].text), rows[i].said) == 0,
                      "%s on %s: '%s'", rows[i].pattern, rows[i].text,
                      match(rows[i].pattern, rows[i].text));
}
END_TEST

START_TEST(what_patterns_do_not_know_is_refused)
{
    static const char *const rows[] = {"a)",
                                       "(a",
                                       "[a",
                                       "*a",
                                       "a**",
                                       "\\1",
                                       "a\\",
                                       "[b-a]",
                                       "[a[b]]",
                                       "[^][b]]",
                                       "[a&&b]",
                                       "(?=a)",
                                       "(?i)a",
                                       "(?U)a",
                                       "(?<n>a)",
                                       "(*UCP)a",
                                       "\\bword",
                                       "\\p{Lower}",
                                       "()()()()()()()()()()"};
    char wrong[PATTERN_WHY];
    struct pattern *p;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        ck_assert_msg(pattern_new(&p, bytes_of(rows[i]), wrong) ==
                          STATUS_INVALID_ARGUMENT,
                      "%s", rows[i]);
}
END_TEST

/* Java would not finish. The next rule must not name the client instead. */
START_TEST(a_rule_that_takes_too_long_names_nobody)
{
    struct writer name = writer_growing();
    struct principal_rules *rules;
    char subject[100], wrong[TLS_WHY];

    memset(subject, 'a', sizeof subject);
    ck_assert_int_eq(
        principal_rules_new(&rules, "RULE:((a*)*)*(a|a)*[bc]/x/, DEFAULT", wrong),
        STATUS_OK);
    ck_assert(principal_of(rules, bytes_of("aa"), &name));
    ck_assert(!principal_of(
        rules, (struct bytes){(const uint8_t *)subject, sizeof subject}, &name));
    principal_rules_free(rules);
    writer_release(&name);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_subject_is_a_name);
    tcase_add_test(tc, rules_do_as_in_kafka);
    tcase_add_test(tc, wrong_rules_are_refused);
    tcase_add_test(tc, patterns_match_as_in_java);
    tcase_add_test(tc, what_patterns_do_not_know_is_refused);
    tcase_add_test(tc, a_rule_that_takes_too_long_names_nobody);
}
