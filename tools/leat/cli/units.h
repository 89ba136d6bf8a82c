/* SPDX-License-Identifier: Apache-2.0
 *
 * What people type: sizes (512M, 10GiB), durations (7d, 1h30m), times (RFC 3339, 2h,
 * yesterday, unix seconds or milliseconds). No guessing: what is not exactly one of these
 * is refused. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* As in proto/base/units.h, but never negative. */
bool parse_bytes(const char *text, int64_t *out);
bool parse_duration(const char *text, int64_t *out_ms);
#define DURATION_FORM "write a number with ms, s, m, h, d or w, as in 10s or 1h30m"
bool parse_number(const char *text, int64_t min, int64_t max, int64_t *out);

/* What a text without a zone was taken for: dates are days of UTC, times of day local. */
enum when { WHEN_WRONG, WHEN_EXACT, WHEN_UTC, WHEN_LOCAL };

/* "2026-11-22T08:00:00Z" (RFC 3339), "2026-11-22 08:00", "2026-11-22", "1h" or "-1h"
 * before `now_ms`, "now", "today", "yesterday", unix seconds (up to 11 digits) or
 * milliseconds. */
enum when parse_time(const char *text, int64_t now_ms, int64_t *out_ms);
/* Only the forms with a date. */
enum when parse_date(const char *text, int64_t *out_ms);
