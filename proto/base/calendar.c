/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/calendar.h"

#include "proto/base/check.h"

#include <string.h>

/* Years begin in March here, so that a leap day is the last one. An era has 400 years. */
enum {
    ERA_DAYS = 146097,
    DAYS_BEFORE_1970 = 719468,
    FIRST_DAY = -719162,
    LAST_DAY = 2932896
};

static int64_t calendar_day_of(int64_t year, int64_t month, int64_t day)
{
    const int64_t y = year - (month <= 2) + 400, from_march = (month + 9) % 12;

    return y * 365 + y / 4 - y / 100 + y / 400 + (153 * from_march + 2) / 5 + day - 1 -
           ERA_DAYS - DAYS_BEFORE_1970;
}

static bool calendar_take(struct reader *r, const char *choices)
{
    const bool is_there =
        r->at < r->end && *r->at != 0 && strchr(choices, *r->at) != NULL;

    r->at += is_there;
    return is_there;
}

static int calendar_take_number(struct reader *r, int digits_min, int digits_max,
                                int most)
{
    int value = 0, digits = 0;

    for (; digits < digits_max && calendar_take(r, "0123456789"); digits++)
        value = value * 10 + (r->at[-1] - '0');
    r->failed |= digits < digits_min || value > most;
    return value;
}

static void calendar_take_clock(struct reader *r, struct calendar_time *out)
{
    out->has_time = true;
    out->seconds += calendar_take_number(r, 1, 2, 23) * INT64_C(3600);
    r->failed |= !calendar_take(r, ":");
    out->seconds += calendar_take_number(r, 1, 2, 59) * INT64_C(60);
    if (calendar_take(r, ":"))
        out->seconds += calendar_take_number(r, 1, 2, 61);
    if (calendar_take(r, ".,"))
        for (int32_t scale = 100000000; calendar_take(r, "0123456789"); scale /= 10)
            out->nanos += (r->at[-1] - '0') * scale;
}

static void calendar_take_zone(struct reader *r, struct calendar_time *out)
{
    calendar_take(r, " ");
    out->has_zone = r->at < r->end;
    if (calendar_take(r, "+-")) {
        const int64_t sign = r->at[-1] == '-' ? 1 : -1;

        out->seconds += sign * 3600 * calendar_take_number(r, 2, 2, 99);
        if (calendar_take(r, ":") || r->at < r->end)
            out->seconds += sign * 60 * calendar_take_number(r, 2, 2, 99);
    } else if (out->has_zone && !calendar_take(r, "Zz")) {
        r->failed |= !bytes_equal(read_bytes(r, 3), bytes_of("UTC"));
    }
}

bool calendar_parse(struct bytes text, struct calendar_time *out)
{
    struct reader r = reader_of(text.data, text.len);
    const int year = calendar_take_number(&r, 4, 4, 9999);
    const int month = calendar_take(&r, "-") ? calendar_take_number(&r, 1, 2, 12) : 0;
    const int day = calendar_take(&r, "-") ? calendar_take_number(&r, 1, 2, 31) : 0;

    if (month == 0 || day == 0 ||
        calendar_day_of(year, month, day) >=
            calendar_day_of(year + month / 12, month % 12 + 1, 1))
        return false;
    *out = (struct calendar_time){.seconds = calendar_day_of(year, month, day) *
                                             SECONDS_PER_DAY};
    if (calendar_take(&r, "Tt ")) {
        calendar_take_clock(&r, out);
        calendar_take_zone(&r, out);
    }
    return !r.failed && r.at == r.end;
}

bool calendar_parse_clock(struct bytes text, struct calendar_time *out)
{
    struct reader r = reader_of(text.data, text.len);

    *out = (struct calendar_time){0};
    calendar_take_clock(&r, out);
    return !r.failed && r.at == r.end && out->seconds < SECONDS_PER_DAY;
}

bool calendar_has_day(int64_t day)
{
    return day >= FIRST_DAY && day <= LAST_DAY;
}

static void calendar_write_digits(struct writer *w, char before, int64_t value,
                                  unsigned digits)
{
    uint8_t *to;

    if (before != 0)
        write_u8(w, (uint8_t)before);
    to = write_reserve(w, digits);
    for (; to != NULL && digits > 0; value /= 10)
        to[--digits] = (uint8_t)('0' + value % 10);
}

void calendar_write_date(struct writer *w, int64_t day)
{
    int64_t year, month = 12;

    CHECK(calendar_has_day(day));
    year = (day - FIRST_DAY) * 400 / ERA_DAYS + 2; /* at most two too many */
    while (calendar_day_of(year, 1, 1) > day)
        year--;
    while (calendar_day_of(year, month, 1) > day)
        month--;
    calendar_write_digits(w, 0, year, 4);
    calendar_write_digits(w, '-', month, 2);
    calendar_write_digits(w, '-', day - calendar_day_of(year, month, 1) + 1, 2);
}

void calendar_write_clock(struct writer *w, int64_t second_of_day, int64_t fraction,
                          unsigned digits)
{
    calendar_write_digits(w, 0, second_of_day / 3600, 2);
    calendar_write_digits(w, ':', second_of_day / 60 % 60, 2);
    calendar_write_digits(w, ':', second_of_day % 60, 2);
    if (digits > 0)
        calendar_write_digits(w, '.', fraction, digits);
}
