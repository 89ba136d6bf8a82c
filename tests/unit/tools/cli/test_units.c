/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/units.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <time.h>

enum { BAD = -7 };

static int64_t bytes(const char *text)
{
    int64_t v = BAD;

    return parse_bytes(text, &v) ? v : BAD;
}

static int64_t duration(const char *text)
{
    int64_t v = BAD;

    return parse_duration(text, &v) ? v : BAD;
}

static int64_t time_of(const char *text)
{
    int64_t v = BAD;

    return parse_time(text, INT64_C(1700000000000), &v) != WHEN_WRONG ? v : BAD;
}

static enum when sense_of(const char *text)
{
    int64_t v;

    return parse_time(text, INT64_C(1700000000000), &v);
}

/* Sizes are powers of 1024; what is not exactly a size is refused. */
START_TEST(sizes_take_units)
{
    ck_assert_int_eq(bytes("0"), 0);
    ck_assert_int_eq(bytes("512"), 512);
    ck_assert_int_eq(bytes("64K"), 65536);
    ck_assert_int_eq(bytes("64kB"), 65536);
    ck_assert_int_eq(bytes("10GiB"), INT64_C(10) << 30);
    ck_assert_int_eq(bytes("2T"), INT64_C(2) << 40);
    ck_assert_int_eq(bytes(""), BAD);
    ck_assert_int_eq(bytes("-1"), BAD);
    ck_assert_int_eq(bytes("1X"), BAD);
    ck_assert_int_eq(bytes("1KK"), BAD);
    ck_assert_int_eq(bytes("99999999999T"), BAD);
}
END_TEST

/* Durations: milliseconds, or numbers with units, also several. */
START_TEST(durations_take_units)
{
    ck_assert_int_eq(duration("250"), 250);
    ck_assert_int_eq(duration("10s"), 10000);
    ck_assert_int_eq(duration("1h30m"), 5400000);
    ck_assert_int_eq(duration("7d"), INT64_C(604800000));
    ck_assert_int_eq(duration("5ms"), 5);
    ck_assert_int_eq(duration("1w"), INT64_C(604800000));
    ck_assert_int_eq(duration(""), BAD);
    ck_assert_int_eq(duration("10 s"), BAD);
    ck_assert_int_eq(duration("s"), BAD);
    ck_assert_int_eq(duration("1y"), BAD);
    ck_assert_int_eq(duration("99999999999999d"), BAD);
}
END_TEST

/* Times: RFC 3339, an age, unix seconds or milliseconds. */
START_TEST(times_come_in_three_ways)
{
    ck_assert_int_eq(time_of("1970-01-01"), 0);
    ck_assert_int_eq(time_of("1970-01-01T00:00:01Z"), 1000);
    ck_assert_int_eq(time_of("1970-01-01T00:00:01.250Z"), 1250);
    ck_assert_int_eq(time_of("1970-01-01T01:00:00+01:00"), 0);
    ck_assert_int_eq(time_of("1969-12-31T23:30:00-00:30"), 0);
    ck_assert_int_eq(time_of("-1h"), INT64_C(1700000000000) - 3600000);
    ck_assert_int_eq(time_of("1700000000"), INT64_C(1700000000000));
    ck_assert_int_eq(time_of("1700000000123"), INT64_C(1700000000123));
    ck_assert_int_eq(time_of("1972-06-30T23:59:60Z"), INT64_C(78796800000));
    ck_assert_int_eq(time_of("2026-11-22T08:00:00+1"), BAD);
    ck_assert_int_eq(time_of("2026-02-30"), BAD);
    ck_assert_int_eq(time_of("22.11.2026"), BAD);
    ck_assert_int_eq(time_of("--1h"), BAD);
    ck_assert_int_eq(time_of(""), BAD);
}
END_TEST

/* As people type them: what they leave out is local, and known to be assumed. Now is
 * 2023-11-14 22:13:20 UTC, which is the next day in the zone of this test. */
START_TEST(times_may_leave_things_out)
{
    static const struct {
        const char *text, *means;
        enum when sense;
    } rows[] = {
        {"2023-11-14 08:00", "2023-11-14T06:00:00Z", WHEN_LOCAL},
        {"2023-11-14T08:00:30", "2023-11-14T06:00:30Z", WHEN_LOCAL},
        {"2023-11-14T08:00Z", "2023-11-14T08:00:00Z", WHEN_EXACT},
        {"2023-11-14 08:00 +0100", "2023-11-14T07:00:00Z", WHEN_EXACT},
        {"2023-11-14 08:00:01.5 UTC", "2023-11-14T08:00:01.500Z", WHEN_EXACT},
        {"2023-11-14", "2023-11-14T00:00:00Z", WHEN_UTC},
        {"today", "2023-11-14T22:00:00Z", WHEN_LOCAL},
        {"yesterday", "2023-11-13T22:00:00Z", WHEN_LOCAL},
        {"now", "2023-11-14T22:13:20Z", WHEN_EXACT},
        {"1h", "2023-11-14T21:13:20Z", WHEN_EXACT},
    };

    setenv("TZ", "XYZ-2", 1);
    tzset();
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ck_assert_msg(time_of(rows[i].text) == time_of(rows[i].means), "%s",
                      rows[i].text);
        ck_assert_msg(sense_of(rows[i].text) == rows[i].sense, "%s", rows[i].text);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, sizes_take_units);
    tcase_add_test(tc, durations_take_units);
    tcase_add_test(tc, times_come_in_three_ways);
    tcase_add_test(tc, times_may_leave_things_out);
}
