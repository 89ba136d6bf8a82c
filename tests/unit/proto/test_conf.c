/* SPDX-License-Identifier: Apache-2.0
 *
 * Settings files as people type them and as their programs save them. */
#include "proto/base/conf.h"
#include "proto/base/conf_lint.h"
#include "tests/support/suite.h"

#include <string.h>

/* "name=value|" for each setting, "[name]|" for each section, "!why" where it ends. */
static const char *read_of(struct bytes text)
{
    static char said[512];
    struct writer w = writer_fixed(said, sizeof said - 1);
    struct conf c = conf_of(text);
    enum conf_kind kind;

    while ((kind = conf_next(&c)) == CONF_SECTION || kind == CONF_SETTING)
        write_format(&w, kind == CONF_SECTION ? "[%.*s]|" : "%.*s=%.*s|", (int)c.name.len,
                     (const char *)c.name.data, (int)c.value.len,
                     (const char *)c.value.data);
    if (kind == CONF_WRONG)
        write_format(&w, "%u!%s", c.line, c.why);
    said[w.len] = '\0';
    ck_assert(conf_next(&c) == CONF_END);
    return said;
}

static const char *read_text(const char *text)
{
    return read_of(bytes_of(text));
}

START_TEST(comments_end_at_the_line)
{
    ck_assert_str_eq(read_text("# all\n; of\n\ndata = /x   # here\n"), "data=/x|");
    ck_assert_str_eq(read_text("data = /x\t#here"), "data=/x|");
    ck_assert_str_eq(read_text("data = /x#1"), "data=/x#1|");
    ck_assert_str_eq(read_text("data = # not yet"), "data=|");
    ck_assert_str_eq(read_text("[home] # mine\na=b"), "[home]|a=b|");
}
END_TEST

START_TEST(quotes_are_no_part_of_a_value)
{
    ck_assert_str_eq(read_text("data = \"/x y\""), "data=/x y|");
    ck_assert_str_eq(read_text("data='/x #1' # it's here"), "data=/x #1|");
    ck_assert_str_eq(read_text("data = \u201c/x\u201d\nrack = \u201ea\u201c"),
                     "data=/x|rack=a|");
    ck_assert_str_eq(read_text("data = \"\""), "data=|");
    ck_assert_str_eq(read_text("data = /it's"), "data=/it's|");
    ck_assert_ptr_nonnull(strstr(read_text("a = b\ndata = \"/x"), "2!the value begins"));
    ck_assert_ptr_nonnull(
        strstr(read_text("list = \"a\",\"b\""), "1!there is text after"));
}
END_TEST

/* What editors, spreadsheets and other systems make of the same two lines. */
START_TEST(every_program_saves_them)
{
    static const char *const saved[] = {
        "data = /x\nlisten = a:1\n",
        "data = /x\nlisten = a:1",
        "\ufeffdata = /x\r\nlisten = a:1\r\n",
        "data = /x\rlisten = a:1\r",
        "\tdata\t=\t/x\t\n\nlisten=a:1",
        "data\u00a0=\u00a0/x\u00a0\n\u3000listen = a:1\u200b\n",
        "data: /x\nlisten: a:1\n",
        "data=/x\nlisten = a:1\u00a0# for all\n",
    };

    for (size_t i = 0; i < sizeof saved / sizeof saved[0]; i++)
        ck_assert_msg(strcmp(read_text(saved[i]), "data=/x|listen=a:1|") == 0, "%zu: %s",
                      i, read_text(saved[i]));
}
END_TEST

START_TEST(what_is_no_text_is_named)
{
    static const char *const saved[] = {"\377\376d\0a\0", "\376\377\0d\0a", "d\0a\0t\0",
                                        "\0d\0a\0t"};

    for (size_t i = 0; i < sizeof saved / sizeof saved[0]; i++)
        ck_assert_str_eq(read_of((struct bytes){(const uint8_t *)saved[i], 6}),
                         "1!the file is saved as UTF-16: save it as UTF-8");
    ck_assert_ptr_nonnull(
        strstr(read_of((struct bytes){(const uint8_t *)"a=\0b", 4}), "NUL"));
    ck_assert_str_eq(read_text("a = 1\n\nnonsense\n"),
                     "a=1|3!not of the form 'key = value'");
    ck_assert_str_eq(read_text("[home"), "1!a section is written [name]");
    ck_assert_str_eq(read_of((struct bytes){0}), "");
}
END_TEST

/* Whoever writes the file anew finds all of it: nothing lies between the rows. */
START_TEST(rows_and_what_is_above_them_are_the_whole_file)
{
    static const char text[] = "# one\n\na = 'b' # c\r\n# two\n[d]\n# end";
    struct writer w = writer_growing();
    struct conf c = conf_of(bytes_of(text));
    enum conf_kind kind;

    do {
        kind = conf_next(&c);
        write_bytes(&w, c.above.data, c.above.len);
        if (kind == CONF_SETTING)
            ck_assert(bytes_equal(c.verbatim, bytes_of("'b' # c")));
        if (kind != CONF_END)
            write_bytes(&w, c.row.data, c.row.len);
    } while (kind != CONF_END);
    ck_assert(bytes_equal((struct bytes){w.data, w.len}, bytes_of(text)));
    writer_release(&w);
}
END_TEST

START_TEST(values_are_quoted_only_if_they_must_be)
{
    static const struct {
        const char *value, *line; /* NULL: there is none */
    } rows[] = {
        {"/x", "/x"},           {"a b#c", "a b#c"},         {"", ""},
        {"/x #1", "\"/x #1\""}, {" a ", "\" a \""},         {"it's", "it's"},
        {"\"a\"", "'\"a\"'"},   {"'a'", "\"'a'\""},         {"a\nb", NULL},
        {"\"a' ", NULL},        {"\u201ca", "\"\u201ca\""},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct writer w = writer_growing();
        bool can = conf_write_value(&w, bytes_of(rows[i].value));

        ck_assert_int_eq(can, rows[i].line != NULL);
        if (can)
            ck_assert(bytes_equal((struct bytes){w.data, w.len}, bytes_of(rows[i].line)));
        writer_release(&w);
    }
}
END_TEST

/* The section, line, key and verb of each warning. */
static void keep_warning(void *ctx, struct bytes section, const char *text)
{
    const char *end =
        strstr(text, " is set") ? strstr(text, " set") : strstr(text, " ';'");

    write_format(ctx, "[%.*s] %.*s|", (int)section.len, (const char *)section.data,
                 (int)(end - text), text);
}

static const char *warnings_of(const char *text)
{
    static char said[1024];
    struct writer w = writer_fixed(said, sizeof said - 1);

    conf_lint(bytes_of(text), keep_warning, &w);
    said[w.len] = '\0';
    return said;
}

START_TEST(repeated_keys_and_foreign_comments_get_a_warning)
{
    ck_assert_str_eq(warnings_of("a = 1\n[x]\na = 1\nb = 2\na = 3"), "[x] line 5: a is|");
    ck_assert_str_eq(warnings_of("a = 1 ; one\nb = 2\t// two\nc = ; none"),
                     "[] line 1: a has|[] line 2: b has|[] line 3: c has|");
    ck_assert_str_eq(warnings_of("a = '1 ; one'\nb = x;y # z ; z\nc = file://d\nd = //e\n"
                                 "e = User:a ; User:b ;User:c\nf =\n; a = 2"),
                     "");
}
END_TEST

START_TEST(warnings_are_limited)
{
    const char *said = warnings_of("a=\na=\na=\na=\na=\na=\na=\na=\na=\na=\na=\na= ;");

    ck_assert_str_eq(strstr(said, "line 11"), "line 11: a is|");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, comments_end_at_the_line);
    tcase_add_test(tc, quotes_are_no_part_of_a_value);
    tcase_add_test(tc, repeated_keys_and_foreign_comments_get_a_warning);
    tcase_add_test(tc, warnings_are_limited);
    tcase_add_test(tc, every_program_saves_them);
    tcase_add_test(tc, what_is_no_text_is_named);
    tcase_add_test(tc, rows_and_what_is_above_them_are_the_whole_file);
    tcase_add_test(tc, values_are_quoted_only_if_they_must_be);
}
