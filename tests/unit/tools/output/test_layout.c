/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/layout.h"
#include "tests/support/suite.h"

#include <stdio.h>

/* Two numbers and two texts: the longer text gives way first, the numbers never. */
START_TEST(the_widest_text_gives_way_first)
{
    struct layout c[] = {{4, 4, 0}, {30, 10, 0}, {12, 10, 0}, {8, 8, 0}};

    ck_assert(layout_share(c, 4, 80));
    ck_assert_uint_eq(c[1].width, 30);
    ck_assert(layout_share(c, 4, 50));
    ck_assert_uint_eq(c[0].width, 4);
    ck_assert_uint_eq(c[1].width, 20);
    ck_assert_uint_eq(c[2].width, 12);
    ck_assert(layout_share(c, 4, 38));
    ck_assert_uint_eq(c[1].width, 10);
    ck_assert_uint_eq(c[2].width, 10);
    ck_assert(!layout_share(c, 4, 37));
}
END_TEST

static void breaks_into(const char *text, size_t width, const char *expected)
{
    char lines[256] = "";
    size_t next, used = 0;

    do {
        size_t len = layout_line(text, width, &next);

        used +=
            (size_t)snprintf(lines + used, sizeof lines - used, "%.*s|", (int)len, text);
        text += next;
    } while (*text != '\0');
    ck_assert_str_eq(lines, expected);
}

START_TEST(lines_end_between_words_where_there_are_any)
{
    breaks_into("short", 10, "short|");
    breaks_into("start it, or check its network", 10, "start it,|or check|its|network|");
    breaks_into("orders:0,1,2,3", 10, "orders:0,|1,2,3|");
    breaks_into("0123456789abcdef", 10, "0123456789|abcdef|");
    breaks_into("exactly it", 10, "exactly it|");
    breaks_into("\xe6\x97\xa5\xe6\x9c\xac", 1, "\xe6\x97\xa5|\xe6\x9c\xac|");
    breaks_into("", 5, "|");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_widest_text_gives_way_first);
    tcase_add_test(tc, lines_end_between_words_where_there_are_any);
}
