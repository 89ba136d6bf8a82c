/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/calendar.h"
#include "tests/support/suite.h"
#include "tools/leat/input/field_time.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define MORNING INT64_C(1795334400000) /* 2026-11-22T08:00:00Z */
#define HOUR    INT64_C(3600000)

static int64_t time_of(const char *text, const char *format)
{
    int64_t ms;

    setenv("TZ", "CET-1", 1);
    tzset();
    return field_time_parse(bytes_of(text), format, &ms) ? ms : -1;
}

START_TEST(the_size_of_a_number_tells_its_unit)
{
    ck_assert_int_eq(time_of("1795334400", NULL), MORNING);
    ck_assert_int_eq(time_of("1795334400.123", NULL), MORNING + 123);
    ck_assert_int_eq(time_of("1795334400123", NULL), MORNING + 123);
    ck_assert_int_eq(time_of("1795334400123999", NULL), MORNING + 123);
    ck_assert_int_eq(time_of("1795334400123999999", NULL), MORNING + 123);
    ck_assert_int_eq(time_of("20261122", NULL), -1);
    ck_assert_int_eq(time_of("202611220800", NULL), -1);
    ck_assert_int_eq(time_of("20261122080000", NULL), -1);
    ck_assert_int_eq(time_of("1e20", NULL), -1);
}
END_TEST

START_TEST(a_date_is_of_utc_and_a_time_without_a_zone_is_local)
{
    ck_assert_int_eq(time_of("2026-11-22", NULL), MORNING - 8 * HOUR);
    ck_assert_int_eq(time_of("2026-11-22 09:00", NULL), MORNING);
    ck_assert_int_eq(time_of("2026-11-22 10:00:00.5+02", NULL), MORNING + 500);
    ck_assert_int_eq(time_of("22.11.2026", "%d.%m.%Y"), MORNING - 8 * HOUR);
    ck_assert_int_eq(time_of("11/22/26 9:00 AM", "%m/%d/%y %I:%M %p"), MORNING);
    ck_assert_int_eq(time_of("22/Nov/2026:03:00:00 -0500", "%d/%b/%Y:%T %z"), MORNING);
    ck_assert_int_eq(time_of("1795334400", "%s"), MORNING);
    ck_assert_int_eq(time_of("22.11.2026 08:00 UTC", "%d.%m.%Y %R %Z"), MORNING);
    ck_assert_int_eq(time_of("22.11.2026 08:00Z", "%d.%m.%Y %RZ"), MORNING);
    ck_assert_int_eq(time_of("22.11.2026 10:00 GMT+0200", "%d.%m.%Y %R GMT%z"), MORNING);
    ck_assert_int_eq(time_of("22.11.2026 08:00 EST", "%d.%m.%Y %R %Z"), -1);
    ck_assert_int_eq(time_of("22.11.2026 08:00 GMT+2", "%d.%m.%Y %R %Z"), -1);
    ck_assert_int_eq(time_of("22.11.2026 8:00 PM", "%d.%m.%Y %H:%M %p"), -1);
    ck_assert_int_eq(time_of("2026-11", "%Y-%W"), -1);
    ck_assert_int_eq(time_of("30.02.2026", "%d.%m.%Y"), -1);
    ck_assert_int_eq(time_of("22.11.", "%d.%m."), -1);
    ck_assert_int_eq(time_of("22.11.2026", NULL), -1);
}
END_TEST

START_TEST(the_calendar_agrees_with_the_c_library)
{
    for (int64_t day = -719162; calendar_has_day(day);
         day += day > 0 && day < 50000 ? 1 : 37) {
        const time_t seconds = day * SECONDS_PER_DAY;
        char ours[16] = "", theirs[40];
        struct writer w = writer_fixed(ours, sizeof ours);
        struct calendar_time parsed;
        struct tm tm;

        gmtime_r(&seconds, &tm);
        (void)snprintf(theirs, sizeof theirs, "%04d-%02d-%02d", tm.tm_year + 1900,
                       tm.tm_mon + 1, tm.tm_mday);
        calendar_write_date(&w, day);
        if (strcmp(ours, theirs) != 0 || !calendar_parse(bytes_of(ours), &parsed) ||
            parsed.seconds != seconds)
            ck_abort_msg("%s is written as %s, or misread", theirs, ours);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_size_of_a_number_tells_its_unit);
    tcase_add_test(tc, a_date_is_of_utc_and_a_time_without_a_zone_is_local);
    tcase_add_test(tc, the_calendar_agrees_with_the_c_library);
}
