/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/field_time.h"

#include "tools/leat/cli/units.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define YEAR_2286_MS INT64_C(10000000000000) /* 20261122080000 would lie beyond it */

/* 202611220800, which as milliseconds is a day of 1976. */
static bool field_time_is_compact_date(const char *text)
{
    struct tm tm;
    const char *end =
        strlen(text) == 12 && (strncmp(text, "19", 2) == 0 || strncmp(text, "20", 2) == 0)
            ? strptime(text, "%Y%m%d%H%M", &tm)
            : NULL;

    return end != NULL && *end == '\0';
}

static bool field_time_parse_number(const char *text, int64_t *out_ms)
{
    char *end;
    long double number;

    if (text[strspn(text, "0123456789.eE+")] != '\0')
        return false;
    number = strtold(text, &end);
    if (*end != '\0' || number < 1e8L || number >= 1e19L ||
        field_time_is_compact_date(text))
        return false;
    *out_ms = (int64_t)(number < 1e11L   ? number * 1000 + 0.001L
                        : number < 1e14L ? number
                        : number < 1e17L ? number / 1000
                                         : number / 1000000);
    return *out_ms < YEAR_2286_MS;
}

/* strptime skips the name of a zone. */
static bool field_time_names_utc(const char *text)
{
    const size_t len = strlen(text);
    const char *name =
        strstr(text, "UTC") != NULL ? strstr(text, "UTC") : strstr(text, "GMT");

    return (name != NULL && name[3] != '+' && name[3] != '-') ||
           (len > 1 && text[len - 1] == 'Z' &&
            strchr(" 0123456789", text[len - 2]) != NULL);
}

/* strptime would ignore a part of it. */
static bool field_time_format_is_partial(const char *format)
{
    return strstr(format, "%U") != NULL || strstr(format, "%V") != NULL ||
           strstr(format, "%W") != NULL ||
           (strstr(format, "%p") != NULL && strstr(format, "%H") != NULL);
}

static bool field_time_parse_format(const char *text, const char *format, int64_t *out_ms)
{
    enum { UNSET = 1 << 30 };
    struct tm tm = {.tm_year = UNSET,
                    .tm_mday = 1,
                    .tm_hour = UNSET,
                    .tm_isdst = -1,
                    .tm_gmtoff = field_time_names_utc(text) ? 0 : UNSET};
    const char *end = strptime(text, format, &tm);
    const bool is_local =
        tm.tm_hour != UNSET && (tm.tm_gmtoff == UNSET || strstr(format, "%s") != NULL);
    const long offset_s = is_local || tm.tm_gmtoff == UNSET ? 0 : tm.tm_gmtoff;
    const int day = tm.tm_mday;

    if (end == NULL || *end != '\0' || tm.tm_year == UNSET ||
        field_time_format_is_partial(format) ||
        (tm.tm_gmtoff == UNSET && strstr(format, "%Z") != NULL))
        return false;
    if (tm.tm_hour == UNSET)
        tm.tm_hour = 0;
    if (__builtin_mul_overflow((is_local ? mktime(&tm) : timegm(&tm)) - offset_s, 1000,
                               out_ms))
        return false;
    return tm.tm_mday == day; /* February 30 has become March */
}

bool field_time_parse(struct bytes field, const char *format, int64_t *out_ms)
{
    char text[128];

    if (field.len >= sizeof text || memchr(field.data, 0, field.len) != NULL)
        return false;
    memcpy(text, field.data, field.len);
    text[field.len] = '\0';
    if (format != NULL)
        return field_time_parse_format(text, format, out_ms);
    return field_time_parse_number(text, out_ms) ||
           parse_date(text, out_ms) != WHEN_WRONG;
}
