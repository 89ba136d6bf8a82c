/* SPDX-License-Identifier: Apache-2.0
 *
 * Dates and times of day as text, in the Gregorian calendar, without a time zone
 * database. */
#pragma once

#include "proto/base/bytes.h"

enum { SECONDS_PER_DAY = 86400 };

struct calendar_time {
    int64_t seconds; /* since 1970; without a zone, as if it were UTC */
    int32_t nanos;
    bool has_time, has_zone;
};

/* "2026-11-22", "2026-11-22 08:00", "2026-11-22T08:00:00.123+01:00". The zone is Z, UTC,
 * +01:00, +0100 or +01. False for anything else, and for days that do not exist. */
bool calendar_parse(struct bytes text, struct calendar_time *out);
/* "08:00" or "08:00:00.123"; the seconds count from midnight. */
bool calendar_parse_clock(struct bytes text, struct calendar_time *out);

/* Whether the day, counted from 1970, lies in the years 1 to 9999. */
bool calendar_has_day(int64_t day);
/* "2026-11-22", for such a day. */
void calendar_write_date(struct writer *w, int64_t day);
/* "08:00:00", and `digits` of the fraction, which is given in that unit. */
void calendar_write_clock(struct writer *w, int64_t second_of_day, int64_t fraction,
                          unsigned digits);
