/* SPDX-License-Identifier: Apache-2.0
 *
 * The one parser of sizes and durations, for the broker, libleat and the tool. Values may
 * be negative; the caller checks the range. On a syntax error or an overflow the
 * functions return false and leave `*out` unchanged. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* "4096", "64K", "64Ki", "64KB", "64KiB". K, M, G and T are powers of 1024; the case of
 * the letters does not matter. */
bool units_parse_bytes(const char *text, int64_t *out);

/* "1500" (milliseconds), "90s", "5min", "1h30m". The units are ms, s, m, min, h, d and w,
 * in lower case only, as "1M" could mean a month. */
bool units_parse_duration(const char *text, int64_t *out_ms);
