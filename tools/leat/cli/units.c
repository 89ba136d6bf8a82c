/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/units.h"

#include "proto/base/calendar.h"
#include "proto/base/units.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

bool parse_number(const char *text, int64_t min, int64_t max, int64_t *out)
{
    char *end;
    long long v;

    if (!isdigit((unsigned char)text[0]) &&
        !((text[0] == '-' || text[0] == '+') && isdigit((unsigned char)text[1])))
        return false;
    errno = 0;
    v = strtoll(text, &end, 10);
    if (errno != 0 || *end != '\0' || v < min || v > max)
        return false;
    *out = v;
    return true;
}

bool parse_bytes(const char *text, int64_t *out)
{
    return text[0] != '-' && units_parse_bytes(text, out);
}

bool parse_duration(const char *text, int64_t *out_ms)
{
    int64_t ms;

    if (!units_parse_duration(text, &ms) || ms < 0)
        return false;
    *out_ms = ms;
    return true;
}

/* ---- times ---------------------------------------------------------------------------
 */

enum when parse_date(const char *text, int64_t *out_ms)
{
    struct calendar_time t;
    time_t seconds;
    struct tm tm;

    if (!calendar_parse(bytes_of(text), &t))
        return WHEN_WRONG;
    seconds = (time_t)t.seconds;
    if (t.has_time && !t.has_zone) {
        gmtime_r(&seconds, &tm);
        tm.tm_isdst = -1;
        seconds = mktime(&tm);
    }
    *out_ms = (int64_t)seconds * 1000 + t.nanos / 1000000;
    return t.has_zone ? WHEN_EXACT : t.has_time ? WHEN_LOCAL : WHEN_UTC;
}

/* The local midnight before `now_ms`, or one `days` earlier. */
static enum when midnight(int64_t now_ms, int days, int64_t *out_ms)
{
    time_t now = (time_t)(now_ms / 1000);
    struct tm tm;

    localtime_r(&now, &tm);
    tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
    tm.tm_mday -= days;
    tm.tm_isdst = -1;
    *out_ms = (int64_t)mktime(&tm) * 1000;
    return WHEN_LOCAL;
}

enum when parse_time(const char *text, int64_t now_ms, int64_t *out_ms)
{
    int64_t v;

    if (strcasecmp(text, "now") == 0) {
        *out_ms = now_ms;
        return WHEN_EXACT;
    }
    if (strcasecmp(text, "today") == 0)
        return midnight(now_ms, 0, out_ms);
    if (strcasecmp(text, "yesterday") == 0)
        return midnight(now_ms, 1, out_ms);
    if (parse_number(text, 0, INT64_MAX, &v)) {
        if (strlen(text) <= 11)
            v *= 1000;
        *out_ms = v;
        return WHEN_EXACT;
    }
    if (parse_duration(text + (text[0] == '-'), &v)) {
        *out_ms = now_ms - v;
        return WHEN_EXACT;
    }
    return parse_date(text, out_ms);
}
