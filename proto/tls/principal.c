/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/principal.h"

#include "proto/tls/pattern.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RULES_MAX = 100 };

struct rule {
    struct pattern *pattern; /* NULL: DEFAULT */
    struct bytes replacement;
    char letters; /* 'L', 'U' or as they are */
};

struct principal_rules {
    struct rule rules[RULES_MAX];
    size_t count;
    char text[]; /* replacements lie in it */
};

/* ---- reading them ---- */

static enum status refuse(char why[static TLS_WHY], const char *rule, const char *what)
{
    snprintf(why, TLS_WHY, "ssl.principal.mapping.rules: %s, in '%.200s'", what, rule);
    return STATUS_INVALID_CONFIG;
}

/* Up to the next slash that has no backslash before it; false: there is none. */
static bool take_part(const char **at, struct bytes *part)
{
    const char *end = *at;

    while (*end != '\0' && *end != '/')
        end += end[0] == '\\' && end[1] != '\0' ? 2 : 1;
    *part = (struct bytes){(const uint8_t *)*at, (size_t)(end - *at)};
    *at = end + (*end == '/');
    return *end == '/';
}

static enum status take_pattern(struct rule *r, const char **at, char why[static TLS_WHY])
{
    const char *rule = *at;
    struct bytes pattern;
    char wrong[PATTERN_WHY], what[PATTERN_WHY + 40];
    enum status st;

    *at += strlen("RULE:");
    if (!take_part(at, &pattern) || !take_part(at, &r->replacement))
        return refuse(why, rule,
                      "a rule has the form RULE:pattern/replacement/, optionally "
                      "followed by L or U");
    st = pattern_new(&r->pattern, pattern, wrong);
    if (st == STATUS_INVALID_ARGUMENT) {
        snprintf(what, sizeof what, "the pattern is not valid: %s", wrong);
        return refuse(why, rule, what);
    }
    if (**at == 'L' || **at == 'U')
        r->letters = *(*at)++;
    return st;
}

static void skip_blanks(const char **at)
{
    while (isspace((unsigned char)**at))
        ++*at;
}

static enum status take_rule(struct principal_rules *r, const char **at,
                             char why[static TLS_WHY])
{
    const char *rule = *at;
    enum status st = STATUS_OK;

    if (r->count == RULES_MAX)
        return refuse(why, rule, "there are more than 100 rules");
    if (strncmp(rule, "RULE:", 5) == 0)
        st = take_pattern(&r->rules[r->count++], at, why);
    else if (strncmp(rule, "DEFAULT", 7) == 0 && ++r->count > 0)
        *at += strlen("DEFAULT");
    else
        return refuse(why, rule, "a rule begins with RULE: or is DEFAULT");
    skip_blanks(at);
    if (!st && **at != ',' && **at != '\0')
        return refuse(why, rule, "rules are separated by commas");
    return st;
}

enum status principal_rules_new(struct principal_rules **out, const char *text,
                                char why[static TLS_WHY])
{
    const size_t size = strlen(text) + 1;
    struct principal_rules *r = calloc(1, sizeof *r + size);
    enum status st = STATUS_OK;
    const char *at;

    if (r == NULL)
        return STATUS_NO_MEMORY;
    at = memcpy(r->text, text, size);
    while (!st) {
        while (*at == ',' || isspace((unsigned char)*at))
            at++;
        if (*at == '\0')
            break;
        st = take_rule(r, &at, why);
    }
    if (st) {
        principal_rules_free(r);
        return st;
    }
    if (r->count == 0)
        r->count = 1; /* DEFAULT */
    *out = r;
    return STATUS_OK;
}

void principal_rules_free(struct principal_rules *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < r->count; i++)
        pattern_free(r->rules[i].pattern);
    free(r);
}

/* ---- using them ---- */

/* The number behind a dollar, as long as there is such a group: with three of them, $12
 * is the first and a 2. False: it is just a dollar. */
static bool take_group(struct reader *r, unsigned groups, unsigned *group)
{
    const uint8_t *at = r->at;
    unsigned n = 0;

    while (r->at < r->end && isdigit(*r->at) &&
           n * 10 + (unsigned)(*r->at - '0') <= groups)
        n = n * 10 + (unsigned)(*r->at++ - '0');
    *group = n;
    return r->at > at;
}

static void replace(const struct rule *rule, const struct bytes groups[],
                    struct writer *out)
{
    struct reader r = reader_of(rule->replacement.data, rule->replacement.len);
    unsigned group;

    while (reader_left(&r) > 0) {
        uint8_t c = read_u8(&r);

        if (c == '$' && take_group(&r, pattern_groups(rule->pattern), &group)) {
            write_bytes(out, groups[group].data, groups[group].len);
            continue;
        }
        if (c == '\\' && reader_left(&r) > 0)
            c = read_u8(&r);
        write_u8(out, c);
    }
}

static void change_letters(char letters, uint8_t *at, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (letters == 'L' && at[i] >= 'A' && at[i] <= 'Z')
            at[i] = (uint8_t)(at[i] + 'a' - 'A');
        else if (letters == 'U' && at[i] >= 'a' && at[i] <= 'z')
            at[i] = (uint8_t)(at[i] + 'A' - 'a');
}

/* As pattern_match. */
static enum status apply(const struct rule *rule, struct bytes subject,
                         struct writer *out)
{
    struct bytes groups[PATTERN_GROUPS];
    const size_t begin = out->len;
    enum status st;

    if (rule->pattern == NULL) {
        write_bytes(out, subject.data, subject.len);
        return STATUS_OK;
    }
    st = pattern_match(rule->pattern, subject, groups);
    if (st)
        return st;
    replace(rule, groups, out);
    if (!out->failed)
        change_letters(rule->letters, out->data + begin, out->len - begin);
    return STATUS_OK;
}

bool principal_of(const struct principal_rules *r, struct bytes subject,
                  struct writer *out)
{
    enum status st = STATUS_NOT_FOUND;

    write_text(out, "User:");
    if (subject.data == NULL) {
        write_text(out, "ANONYMOUS");
        return true;
    }
    /* After a rule that cannot be decided, the next one could give another's name. */
    for (size_t i = 0;
         st == STATUS_NOT_FOUND && i < r->count && subject.len <= PATTERN_TEXT_MAX; i++)
        st = apply(&r->rules[i], subject, out);
    return st == STATUS_OK;
}
