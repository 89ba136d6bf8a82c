/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/units.h"

#include "proto/base/check.h"
#include "proto/base/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

struct scale {
    const char *suffix;
    int64_t factor;
};

static const struct scale byte_scales[] = {
    {"T", INT64_C(1) << 40},
    {"G", INT64_C(1) << 30},
    {"M", INT64_C(1) << 20},
    {"K", INT64_C(1) << 10},
};

static const struct scale time_scales[] = {
    {"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1},
};

enum {
    BYTE_SCALES = sizeof byte_scales / sizeof byte_scales[0],
    TIME_SCALES = sizeof time_scales / sizeof time_scales[0],
};

bool unit_is_text(enum unit unit)
{
    return unit == UNIT_TEXT || unit == UNIT_LIST || unit == UNIT_SECRET;
}

const char *unit_name(enum unit unit)
{
    switch (unit) {
    case UNIT_TEXT: return "text";
    case UNIT_LIST: return "list";
    case UNIT_SECRET: return "text";
    case UNIT_BYTES: return "bytes";
    case UNIT_DURATION: return "duration";
    case UNIT_INT: return "int";
    case UNIT_BOOL: return "bool";
    case UNIT_CHOICE: return "choice";
    case UNIT_CHOICES: return "list";
    case UNIT_RATIO: return "ratio";
    }
    CHECK(false);
    return "";
}

/* Digits off the front of `*at`; false if there are none or too many. */
static bool take_digits(const char **at, int64_t *out)
{
    const char *p = *at;
    int64_t v = 0;

    for (; *p >= '0' && *p <= '9'; p++)
        if (__builtin_mul_overflow(v, 10, &v) || __builtin_add_overflow(v, *p - '0', &v))
            return false;
    if (p == *at)
        return false;
    *at = p;
    *out = v;
    return true;
}

static bool parse_int(const char *text, int64_t *out)
{
    bool negative = *text == '-';

    if (negative)
        text++;
    if (!take_digits(&text, out) || *text != '\0')
        return false;
    if (negative)
        *out = -*out;
    return true;
}

static bool parse_bool(const char *text, int64_t *out)
{
    *out = strcasecmp(text, "true") == 0;
    return *out == 1 || strcasecmp(text, "false") == 0;
}

static bool parse_choice(const char *const *choices, const char *text, int64_t *out)
{
    for (*out = 0; choices[*out] != NULL; ++*out)
        if (strcasecmp(choices[*out], text) == 0)
            return true;
    return false;
}

/* "compact,delete", with or without spaces. */
static bool parse_choices(const char *const *choices, const char *text, int64_t *out)
{
    *out = 0;
    for (const char *end; *text != '\0'; text = *end != '\0' ? end + 1 : end) {
        size_t len, i = 0;

        text += strspn(text, " ");
        end = text + strcspn(text, ",");
        for (len = (size_t)(end - text); len > 0 && text[len - 1] == ' ';)
            len--;
        while (choices[i] != NULL &&
               (strlen(choices[i]) != len || strncasecmp(choices[i], text, len) != 0))
            i++;
        if (choices[i] == NULL)
            return false;
        *out |= INT64_C(1) << i;
    }
    return true;
}

/* "0.5", "1", or "1.0E-4" as Kafka shows values below 0.001; digits that are too fine for
 * us do not count. */
static bool parse_ratio(const char *text, int64_t *out)
{
    int64_t digit = RATIO_ONE, exponent = 0;

    if (!take_digits(&text, out) || __builtin_mul_overflow(*out, RATIO_ONE, out))
        return false;
    if (*text == '.') {
        for (text++; *text >= '0' && *text <= '9'; text++) {
            digit /= 10;
            if (__builtin_add_overflow(*out, (*text - '0') * digit, out))
                return false;
        }
    }
    if (strncasecmp(text, "e-", 2) == 0) {
        text += 2;
        if (!take_digits(&text, &exponent))
            return false;
    }
    for (; exponent > 0 && *out > 0; exponent--)
        *out /= 10;
    return *text == '\0';
}

/* Bytes and durations that have no end, or none that anybody will see. */
static bool may_be_max(const struct quantity *q)
{
    return (q->unit == UNIT_BYTES || q->unit == UNIT_DURATION) && q->max == INT64_MAX;
}

static bool parse(const struct quantity *q, const char *text, int64_t *out)
{
    if (may_be_max(q) && strcmp(text, "max") == 0) {
        *out = INT64_MAX;
        return true;
    }
    switch (q->unit) {
    case UNIT_BYTES: return units_parse_bytes(text, out);
    case UNIT_DURATION: return units_parse_duration(text, out);
    case UNIT_INT: return parse_int(text, out);
    case UNIT_BOOL: return parse_bool(text, out);
    case UNIT_CHOICE: return parse_choice(q->choices, text, out);
    case UNIT_CHOICES: return parse_choices(q->choices, text, out);
    case UNIT_RATIO: return parse_ratio(text, out);
    case UNIT_TEXT:
    case UNIT_LIST:
    case UNIT_SECRET: break;
    }
    CHECK(false);
    return false;
}

/* Who wrote "7days" or "64 kB" knows the quantity, and not how it is written here. */
static const char *notation(enum unit unit)
{
    return unit == UNIT_DURATION ? ", with ms, s, m, h or d (7d, 1h30m)"
           : unit == UNIT_BYTES  ? ", with K, M, G or T (64K)"
                                 : "";
}

enum status quantity_parse(const struct quantity *q, const char *text, int64_t *out,
                           char why[static 160])
{
    int64_t v;
    const bool is_one = parse(q, text, &v);
    char range[80];

    if (is_one && (q->unit == UNIT_CHOICE || (v >= q->min && v <= q->max))) {
        *out = v;
        return STATUS_OK;
    }
    quantity_range(q, range, sizeof range);
    snprintf(why, 160, "'%.32s' is not a valid %s: use %.58s%s", text,
             q->unit == UNIT_BYTES ? "size" : unit_name(q->unit), range,
             is_one ? "" : notation(q->unit));
    return STATUS_INVALID_CONFIG;
}

/* For a text that parses: whether every release parses it. */
static bool quantity_is_portable(enum unit unit, const char *text)
{
    const size_t len = strlen(text);

    if (text[0] == '-')
        return strspn(text + 1, "0123456789") == len - 1;
    if (unit == UNIT_RATIO)
        return strspn(text, "0123456789.") == len;
    if (unit == UNIT_DURATION)
        return strspn(text, "0123456789dhms") == len;
    return strchr("0123456789KMGTBkmgtb", text[len - 1]) != NULL;
}

const char *quantity_portable(struct arena *a, const struct quantity *q, const char *text)
{
    char plain[32];
    int64_t value;

    if (!(q->unit == UNIT_BYTES && units_parse_bytes(text, &value)) &&
        !(q->unit == UNIT_DURATION && units_parse_duration(text, &value)) &&
        !(q->unit == UNIT_RATIO && parse_ratio(text, &value)))
        return text;
    if (quantity_is_portable(q->unit, text))
        return text;
    quantity_plain(q, value, plain, sizeof plain);
    return arena_text(a, plain, strlen(plain));
}

static bool is_blank(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

const char *setting_trim(struct arena *a, const char *text)
{
    const char *from = text;
    size_t len = strlen(text);
    char *out;

    for (; is_blank(*from); from++)
        len--;
    while (len > 0 && is_blank(from[len - 1]))
        len--;
    if (from[len] == '\0')
        return from;
    out = arena_text(a, from, len);
    return out != NULL ? out : text; /* which is refused */
}

static void format_bytes(int64_t value, char *out, size_t size)
{
    for (size_t i = 0; i < BYTE_SCALES && value > 0; i++) {
        if (value % byte_scales[i].factor == 0) {
            snprintf(out, size, "%" PRId64 "%siB", value / byte_scales[i].factor,
                     byte_scales[i].suffix);
            return;
        }
    }
    snprintf(out, size, "%" PRId64, value);
}

static void format_duration(int64_t value, char *out, size_t size)
{
    struct writer w = writer_fixed(out, size - 1);

    if (value <= 0) {
        snprintf(out, size, "%" PRId64, value);
        return;
    }
    for (size_t i = 0; i < TIME_SCALES; i++) {
        char piece[32];

        if (value < time_scales[i].factor)
            continue;
        snprintf(piece, sizeof piece, "%" PRId64 "%s", value / time_scales[i].factor,
                 time_scales[i].suffix);
        write_text(&w, piece);
        value %= time_scales[i].factor;
    }
    out[w.len] = '\0';
}

static void format_choices(const char *const *choices, int64_t value, char *out,
                           size_t size)
{
    struct writer w = writer_fixed(out, size - 1);

    for (size_t i = 0; choices[i] != NULL; i++) {
        if (!(value >> i & 1))
            continue;
        write_text(&w, w.len > 0 ? "," : "");
        write_text(&w, choices[i]);
    }
    out[w.len] = '\0';
}

/* One decimal at least, as Kafka's tools write such numbers. */
static void format_ratio(int64_t value, char *out, size_t size)
{
    int len = snprintf(out, size, "%" PRId64 ".%06" PRId64, value / RATIO_ONE,
                       value % RATIO_ONE);

    CHECK(len > 0 && (size_t)len < size);
    while (out[len - 1] == '0' && out[len - 2] != '.')
        out[--len] = '\0';
}

void quantity_format(const struct quantity *q, int64_t value, char *out, size_t size)
{
    if (may_be_max(q) && value == INT64_MAX) {
        snprintf(out, size, "max");
        return;
    }
    switch (q->unit) {
    case UNIT_BYTES: format_bytes(value, out, size); return;
    case UNIT_DURATION: format_duration(value, out, size); return;
    case UNIT_INT: snprintf(out, size, "%" PRId64, value); return;
    case UNIT_BOOL: snprintf(out, size, "%s", value ? "true" : "false"); return;
    case UNIT_CHOICE: snprintf(out, size, "%s", q->choices[value]); return;
    case UNIT_CHOICES: format_choices(q->choices, value, out, size); return;
    case UNIT_RATIO: format_ratio(value, out, size); return;
    case UNIT_TEXT:
    case UNIT_LIST:
    case UNIT_SECRET: break;
    }
    CHECK(false);
}

void quantity_plain(const struct quantity *q, int64_t value, char *out, size_t size)
{
    if (q->unit == UNIT_BYTES || q->unit == UNIT_DURATION)
        snprintf(out, size, "%" PRId64, value);
    else
        quantity_format(q, value, out, size);
}

void quantity_range(const struct quantity *q, char *out, size_t size)
{
    char low[32], high[32];
    struct writer w = writer_fixed(out, size - 1);

    switch (q->unit) {
    case UNIT_TEXT:
    case UNIT_LIST:
    case UNIT_SECRET: break;
    case UNIT_BOOL: write_text(&w, q->max > 0 ? "true|false" : "false"); break;
    case UNIT_CHOICE:
    case UNIT_CHOICES:
        for (size_t i = 0; q->choices[i] != NULL; i++) {
            write_text(&w, i == 0 ? "" : q->unit == UNIT_CHOICE ? "|" : ",");
            write_text(&w, q->choices[i]);
        }
        break;
    case UNIT_BYTES:
    case UNIT_DURATION:
    case UNIT_INT:
    case UNIT_RATIO:
        quantity_format(q, q->min, low, sizeof low);
        quantity_format(q, q->max, high, sizeof high);
        write_text(&w, low);
        write_text(&w, q->max == INT64_MAX ? " or more" : " .. ");
        write_text(&w, q->max == INT64_MAX ? "" : high);
        break;
    }
    out[w.len] = '\0';
}

unsigned edit_distance(struct bytes a, struct bytes b)
{
    enum { LONGEST = 64 };
    unsigned row[LONGEST + 1];

    if (a.len > LONGEST || b.len > LONGEST)
        return LONGEST;
    for (unsigned j = 0; j <= b.len; j++)
        row[j] = j;
    for (unsigned i = 1; i <= a.len; i++) {
        unsigned diagonal = row[0];

        row[0] = i;
        for (unsigned j = 1; j <= b.len; j++) {
            unsigned change = diagonal + (a.data[i - 1] != b.data[j - 1]);
            unsigned least = row[j] < row[j - 1] ? row[j] + 1 : row[j - 1] + 1;

            diagonal = row[j];
            row[j] = change < least ? change : least;
        }
    }
    return row[b.len];
}
