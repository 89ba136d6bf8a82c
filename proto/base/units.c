/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/units.h"

#include <string.h>

/* Longer names come before their prefixes. */
static const struct duration_unit {
    const char *name;
    int64_t ms;
} duration_units[] = {
    {"ms", 1},      {"min", 60000},  {"s", 1000},      {"m", 60000},
    {"h", 3600000}, {"d", 86400000}, {"w", 604800000},
};

/* False if there is no digit at `*at`, or the number overflows. */
static bool units_take_digits(const char **at, int64_t *out)
{
    const char *start = *at;

    for (*out = 0; **at >= '0' && **at <= '9'; ++*at)
        if (__builtin_mul_overflow(*out, 10, out) ||
            __builtin_add_overflow(*out, **at - '0', out))
            return false;
    return *at != start;
}

static bool units_take_letter(const char **at, const char *letters)
{
    if (**at == '\0' || strchr(letters, **at) == NULL)
        return false;
    ++*at;
    return true;
}

static int64_t units_take_size_factor(const char **at)
{
    static const char *const prefixes[] = {"Kk", "Mm", "Gg", "Tt"};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (units_take_letter(at, prefixes[i]))
            return INT64_C(1) << (10 * (i + 1));
    return 1;
}

bool units_parse_bytes(const char *text, int64_t *out)
{
    const bool negative = units_take_letter(&text, "-");
    int64_t bytes;
    int64_t factor;
    bool binary;
    bool complete;

    if (!units_take_digits(&text, &bytes))
        return false;
    factor = units_take_size_factor(&text);
    binary = units_take_letter(&text, "Ii");
    complete = units_take_letter(&text, "Bb") || !binary || factor > 1;
    if (!complete || *text != '\0' || __builtin_mul_overflow(bytes, factor, &bytes))
        return false;
    *out = negative ? -bytes : bytes;
    return true;
}

/* 0 if there is no unit at `*at`. */
static int64_t units_take_duration_factor(const char **at)
{
    for (size_t i = 0; i < sizeof duration_units / sizeof duration_units[0]; i++) {
        const size_t len = strlen(duration_units[i].name);

        if (strncmp(*at, duration_units[i].name, len) == 0) {
            *at += len;
            return duration_units[i].ms;
        }
    }
    return 0;
}

static bool units_sum_duration(const char *text, int64_t *sum_ms)
{
    *sum_ms = 0;
    do {
        int64_t part;
        int64_t factor;

        if (!units_take_digits(&text, &part))
            return false;
        factor = units_take_duration_factor(&text);
        if (factor == 0 || __builtin_mul_overflow(part, factor, &part) ||
            __builtin_add_overflow(*sum_ms, part, sum_ms))
            return false;
    } while (*text != '\0');
    return true;
}

/* Only a plain number may have a plus sign: where a duration stands for a time in the
 * past, "+1h" would be misread. */
bool units_parse_duration(const char *text, int64_t *out_ms)
{
    const bool negative = units_take_letter(&text, "-");
    const char *plain = !negative && *text == '+' ? text + 1 : text;
    int64_t ms;

    if ((!units_take_digits(&plain, &ms) || *plain != '\0') &&
        !units_sum_duration(text, &ms))
        return false;
    *out_ms = negative ? -ms : ms;
    return true;
}
