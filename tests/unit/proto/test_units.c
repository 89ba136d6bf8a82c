/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/units.h"
#include "tests/support/suite.h"

enum { REFUSED = -7 };

struct row {
    const char *text;
    int64_t value;
};

static void assert_rows(bool (*parse)(const char *, int64_t *), const struct row *rows)
{
    for (; rows->text != NULL; rows++) {
        int64_t value = REFUSED;
        const bool parsed = parse(rows->text, &value);

        ck_assert_msg(value == rows->value && parsed == (rows->value != REFUSED),
                      "'%s' gives %lld", rows->text, (long long)value);
    }
}

START_TEST(sizes_have_every_released_spelling)
{
    static const struct row rows[] = {
        {"0", 0},
        {"-1", -1},
        {"5B", 5},
        {"5iB", 5},
        {"-1K", -1024},
        {"64M", 64 << 20},
        {"64m", 64 << 20},
        {"64Mi", 64 << 20},
        {"64MB", 64 << 20},
        {"64mb", 64 << 20},
        {"64MiB", 64 << 20},
        {"64MIB", 64 << 20},
        {"1G", 1 << 30},
        {"8388607T", INT64_C(8388607) << 40},
        {"8388608T", REFUSED},
        {"9223372036854775807", INT64_MAX},
        {"9223372036854775808", REFUSED},
        {"", REFUSED},
        {"-", REFUSED},
        {"K", REFUSED},
        {"5i", REFUSED},
        {"1KK", REFUSED},
        {"1.5G", REFUSED},
        {"64 M", REFUSED},
        {"1,024", REFUSED},
        {"1Mbit", REFUSED},
        {NULL, 0},
    };

    assert_rows(units_parse_bytes, rows);
}
END_TEST

START_TEST(durations_have_every_released_spelling)
{
    static const struct row rows[] = {
        {"1500", 1500},
        {"+5", 5},
        {"-1", -1},
        {"-1s", -1000},
        {"5ms", 5},
        {"90s", 90000},
        {"5m", 300000},
        {"5min", 300000},
        {"1m30s", 90000},
        {"1min1ms", 60001},
        {"2h", 7200000},
        {"1w1d", 691200000},
        {"9223372036854775807ms", INT64_MAX},
        {"9223372036854775807ms1ms", REFUSED},
        {"99999999999999d", REFUSED},
        {"", REFUSED},
        {"s", REFUSED},
        {"1h30", REFUSED},
        {"+1h", REFUSED},
        {"-+1", REFUSED},
        {"1M", REFUSED},
        {"5 s", REFUSED},
        {"7days", REFUSED},
        {"1.5h", REFUSED},
        {NULL, 0},
    };

    assert_rows(units_parse_duration, rows);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, sizes_have_every_released_spelling);
    tcase_add_test(tc, durations_have_every_released_spelling);
}
