/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/units.h"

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

/* "Z", "+01:00", "+0100" or nothing; false if it is something else. */
static bool parse_zone(const char *at, bool *said, int *shift_s)
{
    int sign = *at == '-' ? 1 : -1, hours, minutes;
    char rest;

    *said = *at != '\0';
    *shift_s = 0;
    if (*at == '\0' || strcasecmp(at, "Z") == 0 || strcmp(at, "UTC") == 0)
        return true;
    if ((*at != '+' && *at != '-') || strspn(at + 1, "0123456789:") != strlen(at + 1) ||
        (strlen(at) != 5 && strlen(at) != 6) ||
        sscanf(at + 1, strlen(at) == 6 ? "%2d:%2d%c" : "%2d%2d%c", &hours, &minutes,
               &rest) != 2)
        return false;
    *shift_s = sign * (hours * 3600 + minutes * 60);
    return true;
}

static int parse_milliseconds(const char **at)
{
    int ms = 0;

    if (**at != '.' && **at != ',')
        return 0;
    (*at)++;
    for (int scale = 100; isdigit((unsigned char)**at); (*at)++, scale /= 10)
        ms += (**at - '0') * scale;
    return ms;
}

/* False for days that the calendar does not have. */
static bool to_ms(struct tm tm, bool local, int64_t *out_ms)
{
    struct tm day = {.tm_year = tm.tm_year, .tm_mon = tm.tm_mon, .tm_mday = tm.tm_mday};

    timegm(&day);
    if (day.tm_mday != tm.tm_mday)
        return false;
    tm.tm_isdst = -1;
    *out_ms = (int64_t)(local ? mktime(&tm) : timegm(&tm)) * 1000;
    return true;
}

/* "2026-11-22", "2026-11-22 08:00", "2026-11-22T08:00:00.123+01:00". */
static enum when parse_date(const char *text, int64_t *out_ms)
{
    struct tm tm = {0};
    const char *at = strptime(text, "%Y-%m-%d", &tm), *seconds;
    bool zone = false;
    int ms, shift_s;

    if (at == NULL)
        return WHEN_WRONG;
    if (*at == '\0')
        return to_ms(tm, false, out_ms) ? WHEN_UTC : WHEN_WRONG;
    if (*at != 'T' && *at != 't' && *at != ' ')
        return WHEN_WRONG;
    at = strptime(at + 1, "%H:%M", &tm);
    if (at == NULL)
        return WHEN_WRONG;
    seconds = strptime(at, ":%S", &tm);
    if (seconds != NULL)
        at = seconds;
    ms = parse_milliseconds(&at);
    if (!parse_zone(at + (*at == ' '), &zone, &shift_s) || !to_ms(tm, !zone, out_ms))
        return WHEN_WRONG;
    *out_ms += shift_s * INT64_C(1000) + ms;
    return zone ? WHEN_EXACT : WHEN_LOCAL;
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
