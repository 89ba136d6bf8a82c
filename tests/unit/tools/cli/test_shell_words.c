/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/shell_words.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static void expect_last_word(const char *line, size_t count, const char *word,
                             enum shell_quote quote)
{
    struct shell_words w;

    shell_words_split(&w, line, strlen(line));
    ck_assert_uint_eq(w.count, count);
    ck_assert_str_eq(w.words[count - 1], word);
    ck_assert_int_eq(w.open_quote, quote);
    shell_words_release(&w);
}

START_TEST(a_line_may_end_anywhere)
{
    expect_last_word("", 1, "", QUOTE_NONE);
    expect_last_word("  leat \t top  ", 3, "", QUOTE_NONE);
    expect_last_word("leat '' a\\ b\\", 3, "a b", QUOTE_NONE);
    expect_last_word("leat a'b \\", 2, "ab \\", QUOTE_SINGLE);
    expect_last_word("leat \"it's \\\"\\x", 2, "it's \"\\x", QUOTE_DOUBLE);
}
END_TEST

START_TEST(what_is_quoted_reads_back_as_one_word)
{
    static const char *const openings[] = {"", "'", "\""};
    char name[128] = "";

    for (int c = ' '; c <= '~'; c++)
        name[c - ' '] = (char)c;
    for (enum shell_quote quote = QUOTE_NONE; quote <= QUOTE_DOUBLE; quote++) {
        char *line = NULL;
        size_t size = 0;
        FILE *to = open_memstream(&line, &size);

        fputs(openings[quote], to);
        shell_write_quoted(to, name, quote);
        ck_assert_int_eq(fclose(to), 0);
        expect_last_word(line, 1, name, quote);
        free(line);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_line_may_end_anywhere);
    tcase_add_test(tc, what_is_quoted_reads_back_as_one_word);
}
