/* SPDX-License-Identifier: Apache-2.0
 *
 * A record's timestamp from the text of a field. */
#pragma once

#include "proto/base/bytes.h"

/* With a `format`, as strptime reads it: local time, unless it has %z or no time of day.
 * Without, a date as parse_date reads it, or a number from 1973 on, whose size tells
 * seconds, milliseconds, microseconds and nanoseconds apart. */
bool field_time_parse(struct bytes field, const char *format, int64_t *out_ms);
