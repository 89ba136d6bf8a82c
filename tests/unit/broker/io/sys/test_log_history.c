/* SPDX-License-Identifier: Apache-2.0
 *
 * Which log lines are kept, and in which order they come back. */
#include "broker/io/sys/log_history.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

static void add_lines(const char *event, int count)
{
    char line[64];

    for (int i = 0; i < count; i++)
        log_history_add(event, line,
                        (size_t)snprintf(line, sizeof line, "%s %d\n", event, i));
}

static void assert_history(size_t count, const char *first, const char *last,
                           size_t lines)
{
    struct writer out = writer_growing();
    size_t found = 0;

    log_history_write(count, &out);
    for (size_t i = 0; i < out.len; i++)
        found += out.data[i] == '\n';
    ck_assert_uint_eq(found, lines);
    ck_assert_mem_eq(out.data, first, strlen(first));
    ck_assert_mem_eq(out.data + out.len - strlen(last), last, strlen(last));
    writer_release(&out);
}

START_TEST(the_newest_lines_come_oldest_first)
{
    add_lines("elected", LOG_HISTORY_LINES + 1);
    assert_history(2, "elected 749\n", "elected 750\n", 2);
    assert_history(SIZE_MAX, "elected 1\n", "elected 750\n", LOG_HISTORY_LINES);
}
END_TEST

START_TEST(logins_do_not_displace_other_lines)
{
    add_lines("elected", LOG_HISTORY_LINES);
    add_lines("denied", 10 * LOG_HISTORY_LINES);
    add_lines("login.refused", LOG_HISTORY_ACCESS_LINES + 1);
    assert_history(SIZE_MAX, "elected 0\n", "login.refused 250\n",
                   LOG_HISTORY_LINES + LOG_HISTORY_ACCESS_LINES);
    assert_history(LOG_HISTORY_ACCESS_LINES + 1, "elected 749\nlogin.refused 1\n",
                   "login.refused 250\n", LOG_HISTORY_ACCESS_LINES + 1);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_newest_lines_come_oldest_first);
    tcase_add_test(tc, logins_do_not_displace_other_lines);
}
