/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/schema_value.h"

#include "proto/base/base64.h"
#include "proto/base/json_string.h"
#include "proto/json/json_check.h"
#include "proto/json/json_text.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define EXACT_MAX ((INT64_C(1) << 53) - 1)

enum { DECIMAL_DIGITS_MAX = DECIMAL_BYTES_MAX * 5 / 2 + DECIMAL_SCALE_MAX };

void value_put_signed(struct schema_walk *w, int64_t number)
{
    if (number >= -EXACT_MAX && number <= EXACT_MAX)
        write_decimal(w->out, number);
    else
        write_format(w->out, "\"%" PRId64 "\"", number);
}

void value_put_unsigned(struct schema_walk *w, uint64_t number)
{
    if (number <= EXACT_MAX)
        write_decimal(w->out, (int64_t)number);
    else
        write_format(w->out, "\"%" PRIu64 "\"", number);
}

/* `digits` has the least significant one first, and room for zeros up to `scale`. */
static void value_write_scaled(struct writer *out, bool is_negative, uint8_t *digits,
                               size_t count, size_t scale)
{
    while (count <= scale)
        digits[count++] = '0';
    if (is_negative)
        write_u8(out, '-');
    while (count-- > 0) {
        write_u8(out, digits[count]);
        if (count == scale && scale > 0)
            write_u8(out, '.');
    }
}

/* Measurements have few digits, and need no printf then. */
static bool value_put_short_real(struct writer *out, double number, bool is_float)
{
    const double size = number < 0 ? -number : number, limit = is_float ? 1e6 : 1e15;
    double power = 1;
    uint8_t digits[24];

    for (size_t scale = 0; scale <= 8 && size * power < limit; scale++, power *= 10) {
        uint64_t scaled = (uint64_t)(size * power + 0.5);
        const double back = (double)scaled / power;
        size_t count = 0;

        if (is_float ? (float)back != (float)size : back != size)
            continue;
        for (; scaled > 0; scaled /= 10)
            digits[count++] = (uint8_t)('0' + scaled % 10);
        value_write_scaled(out, signbit(number) != 0, digits, count, scale);
        if (scale == 0)
            write_text(out, ".0");
        return true;
    }
    return false;
}

static void value_write_real(struct writer *out, double number, bool is_float)
{
    char text[32];

    if (!isfinite(number)) {
        write_text(out, isnan(number) ? "\"NaN\""
                        : number > 0  ? "\"Infinity\""
                                      : "\"-Infinity\"");
        return;
    }
    if (value_put_short_real(out, number, is_float))
        return;
    for (int digits = is_float ? 6 : 15; digits <= 17; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, number);
        if (digits == 17 || (is_float ? strtof(text, NULL) == (float)number
                                      : strtod(text, NULL) == number))
            break;
    }
    write_text(out, text);
    if (strpbrk(text, ".e") == NULL)
        write_text(out, ".0");
}

void value_put_real(struct schema_walk *w, uint64_t bits, size_t len)
{
    const uint32_t low = (uint32_t)bits;
    double number;
    float single;

    memcpy(&number, &bits, sizeof number);
    memcpy(&single, &low, sizeof single);
    value_write_real(w->out, len == sizeof single ? single : number,
                     len == sizeof single);
}

bool value_put_string(struct schema_walk *w, struct bytes text)
{
    struct json_string s = {.rest = text};

    write_u8(w->out, '"');
    json_string_write(&s, w->out, w->out_end);
    write_u8(w->out, '"');
    return s.has_replaced ? walk_fail(w, "a string is not UTF-8")
                          : walk_has_room(w, s.rest.len);
}

bool value_put_base64(struct schema_walk *w, struct bytes data)
{
    if (!walk_has_room(w, data.len / 3 * 4))
        return false;
    write_u8(w->out, '"');
    base64_write(w->out, BASE64_PADDED, data);
    write_u8(w->out, '"');
    return true;
}

static void value_negate(uint8_t *number, size_t len)
{
    for (unsigned carry = 1; len-- > 0; carry >>= 8) {
        carry += (uint8_t)~number[len];
        number[len] = (uint8_t)carry;
    }
}

bool value_put_decimal(struct schema_walk *w, struct bytes unscaled, int64_t scale)
{
    const bool is_negative = unscaled.len > 0 && unscaled.data[0] >= 0x80;
    uint8_t number[DECIMAL_BYTES_MAX], digits[DECIMAL_DIGITS_MAX];
    size_t count = 0;

    if (unscaled.len > sizeof number || scale < -DECIMAL_SCALE_MAX ||
        scale > DECIMAL_SCALE_MAX)
        return walk_fail(w, "a decimal has more than %d bytes, or a scale above %d",
                         DECIMAL_BYTES_MAX, DECIMAL_SCALE_MAX);
    for (size_t n = 0; n < unscaled.len; n++)
        number[n] = unscaled.data[n];
    if (is_negative)
        value_negate(number, unscaled.len);
    for (size_t first = 0;;) {
        unsigned rest = 0;

        while (first < unscaled.len && number[first] == 0)
            first++;
        if (first == unscaled.len)
            break;
        for (; scale < 0; scale++)
            digits[count++] = '0';
        for (size_t n = first; n < unscaled.len; n++) {
            rest = rest << 8 | number[n];
            number[n] = (uint8_t)(rest / 10);
            rest %= 10;
        }
        digits[count++] = (uint8_t)('0' + rest);
    }
    write_u8(w->out, '"');
    value_write_scaled(w->out, is_negative, digits, count, scale > 0 ? (size_t)scale : 0);
    write_u8(w->out, '"');
    return true;
}

bool value_put_time(struct schema_walk *w, int64_t seconds, int64_t fraction,
                    unsigned digits, bool is_utc)
{
    const int64_t day = seconds / SECONDS_PER_DAY - (seconds % SECONDS_PER_DAY < 0);

    if (!calendar_has_day(day))
        return false;
    write_u8(w->out, '"');
    calendar_write_date(w->out, day);
    write_u8(w->out, 'T');
    calendar_write_clock(w->out, seconds - day * SECONDS_PER_DAY, fraction, digits);
    write_text(w->out, is_utc ? "Z\"" : "\"");
    return true;
}

uint64_t value_load_fixed(struct bytes data)
{
    uint64_t bits = 0;

    for (size_t n = data.len; n-- > 0;)
        bits = bits << 8 | data.data[n];
    return bits;
}

void value_write_fixed(struct writer *out, uint64_t bits, size_t len)
{
    for (; len > 0; len--, bits >>= 8)
        write_u8(out, (uint8_t)bits);
}

/* ---- from JSON ---- */

static struct bytes value_trimmed(struct schema_walk *w, struct bytes value)
{
    struct bytes text = json_text_content(value, &w->scratch);

    while (text.len > 0 && text.data[0] == ' ')
        text = (struct bytes){text.data + 1, text.len - 1};
    while (text.len > 0 && text.data[text.len - 1] == ' ')
        text.len--;
    return text;
}

static bool value_is_word(struct bytes text, const char *word)
{
    return text.len == strlen(word) &&
           strncasecmp((const char *)text.data, word, text.len) == 0;
}

bool value_take_bool(struct schema_walk *w, struct bytes value, bool *out)
{
    const struct bytes text = value_trimmed(w, value);

    *out = value_is_word(text, "true");
    return *out || value_is_word(text, "false") ||
           walk_fail_expecting(w, "true or false", value);
}

/* Digits with a sign, and perhaps a fraction of zeros, as pandas writes integers. */
static bool value_parse_integer(struct bytes text, bool *is_negative, uint64_t *size)
{
    size_t at = text.len > 0 && text.data[0] == '-';
    const size_t first = at;

    *is_negative = at > 0;
    for (*size = 0; at < text.len && text.data[at] >= '0' && text.data[at] <= '9'; at++)
        if (__builtin_mul_overflow(*size, 10, size) ||
            __builtin_add_overflow(*size, text.data[at] - '0', size))
            return false;
    if (at > first && at < text.len && text.data[at] == '.')
        for (at++; at < text.len && text.data[at] == '0';)
            at++;
    return at > first && at == text.len;
}

bool value_take_signed(struct schema_walk *w, struct bytes value, int64_t min,
                       int64_t max, int64_t *out)
{
    bool is_negative;
    uint64_t size;

    *out = 0;
    if (!value_parse_integer(value_trimmed(w, value), &is_negative, &size) ||
        size > (is_negative ? -(uint64_t)min : (uint64_t)max))
        return walk_fail(
            w, "expected an integer from %" PRId64 " to %" PRId64 ", found %.*s", min,
            max, WALK_SHOWN(value));
    *out = (int64_t)(is_negative ? -size : size);
    return true;
}

bool value_take_unsigned(struct schema_walk *w, struct bytes value, uint64_t max,
                         uint64_t *out)
{
    bool is_negative;

    if (!value_parse_integer(value_trimmed(w, value), &is_negative, out) || is_negative ||
        *out > max)
        return walk_fail(w, "expected an integer from 0 to %" PRIu64 ", found %.*s", max,
                         WALK_SHOWN(value));
    return true;
}

bool value_take_real(struct schema_walk *w, struct bytes value, size_t len, uint64_t *out)
{
    const struct bytes text = value_trimmed(w, value);
    double number = value_is_word(text, "NaN")         ? NAN
                    : value_is_word(text, "Infinity")  ? INFINITY
                    : value_is_word(text, "-Infinity") ? -INFINITY
                                                       : 0;
    uint32_t bits;
    float single;

    *out = 0;
    if (number == 0) {
        if (!json_text_is_numeric(text))
            return walk_fail_expecting(w, "a number", value);
        number = json_parse_double(text);
        if (isinf(number) || (len == sizeof single && isinf((float)number)))
            return walk_fail_expecting(w, "a smaller number", value);
    }
    single = (float)number;
    memcpy(&bits, &single, sizeof bits);
    memcpy(out, &number, sizeof *out);
    if (len == sizeof single)
        *out = bits;
    return true;
}

bool value_take_base64(struct schema_walk *w, struct bytes value)
{
    return (json_text_kind(value) == JSON_KIND_STRING &&
            base64_read(w->out, BASE64_PADDED, json_text_content(value, &w->scratch))) ||
           walk_fail_expecting(w, "bytes in base64", value);
}

/* number = number * 10 + digit. False if it reaches the sign bit. */
static bool value_push_digit(uint8_t number[static DECIMAL_BYTES_MAX], unsigned digit)
{
    for (size_t n = DECIMAL_BYTES_MAX; n-- > 0; digit >>= 8) {
        digit += number[n] * 10U;
        number[n] = (uint8_t)digit;
    }
    return digit == 0 && number[0] < 0x80;
}

bool value_take_decimal(struct schema_walk *w, struct bytes value, int64_t scale,
                        int64_t precision)
{
    const struct bytes text = value_trimmed(w, value);
    uint8_t number[DECIMAL_BYTES_MAX] = {0};
    bool fits = json_text_is_numeric(text), is_fraction = false;
    int64_t digits = 0, missing = scale;
    size_t first = 0;

    for (size_t at = fits && (text.data[0] == '-' || text.data[0] == '+');
         fits && (at < text.len || missing > 0); at++) {
        const uint8_t c = at < text.len ? text.data[at] : '0';

        is_fraction |= c == '.' || at >= text.len;
        if (c == '.')
            continue;
        if (is_fraction && missing-- <= 0) {
            fits = c == '0';
            continue;
        }
        digits += digits > 0 || c != '0';
        fits = c >= '0' && c <= '9' && value_push_digit(number, c - '0');
    }
    if (!fits || (precision > 0 && digits > precision))
        return walk_fail(w,
                         "expected a decimal that fits its precision, with %" PRId64
                         " digits after the point and no exponent, found %.*s",
                         scale, WALK_SHOWN(value));
    if (text.data[0] == '-')
        value_negate(number, sizeof number);
    while (first + 1 < sizeof number &&
           number[first] == (number[first + 1] >= 0x80 ? 0xff : 0))
        first++;
    write_bytes(w->out, number + first, sizeof number - first);
    return true;
}

void value_insert(struct writer *out, size_t at, struct bytes prefix)
{
    const size_t moved = out->len - at;

    if (prefix.len == 0 || write_reserve(out, prefix.len) == NULL)
        return;
    memmove(out->data + at + prefix.len, out->data + at, moved);
    memcpy(out->data + at, prefix.data, prefix.len);
}
