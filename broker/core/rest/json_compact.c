/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/json_compact.h"

#include "proto/json/json_check.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DOUBLE_DIGITS_EXACT = 15, DOUBLE_DIGITS_MAX = 17 };

/* Each compact_ function that takes `text` writes the element at its front, and returns
 * that element's length. */

static void compact_put_code_unit(struct writer *out, int32_t unit)
{
    static const char special[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    const char *found = unit > 0 && unit < 0x80 ? strchr(special, unit) : NULL;

    if (found != NULL) {
        write_format(out, "\\%c", letters[found - special]);
    } else if (unit < ' ' || (unit & 0xF800) == 0xD800) {
        write_format(out, "\\u%04X", (unsigned)unit);
    } else if (unit < 0x80) {
        write_u8(out, (uint8_t)unit);
    } else {
        if (unit >= 0x800)
            write_u8(out, (uint8_t)(0xE0 | unit >> 12));
        write_u8(out, (uint8_t)((unit >= 0x800 ? 0x80 : 0xC0) | (unit >> 6 & 0x3F)));
        write_u8(out, (uint8_t)(0x80 | (unit & 0x3F)));
    }
}

static size_t compact_character(struct writer *out, struct bytes text)
{
    const uint8_t *at = text.data;
    const int32_t unit = json_code_unit(text);

    if (unit >= 0) {
        compact_put_code_unit(out, unit);
        return 6;
    }
    if (at[0] >= 0xF0) {
        const int32_t beyond = ((at[0] & 7) << 18 | (at[1] & 0x3F) << 12 |
                                (at[2] & 0x3F) << 6 | (at[3] & 0x3F)) -
                               0x10000;

        compact_put_code_unit(out, 0xD800 | beyond >> 10);
        compact_put_code_unit(out, 0xDC00 | (beyond & 0x3FF));
        return 4;
    }
    if (at[0] != '\\') {
        write_u8(out, at[0]);
        return 1;
    }
    if (at[1] != '/')
        write_u8(out, '\\');
    write_u8(out, at[1]);
    return 2;
}

static size_t compact_string(struct writer *out, struct bytes text)
{
    size_t at = 1;

    write_u8(out, '"');
    while (text.data[at] != '"')
        at += compact_character(out, (struct bytes){text.data + at, text.len - at});
    write_u8(out, '"');
    return at + 1;
}

/* The fewest digits that give `value` >= 0 back, and the power of ten of the first. */
static int compact_find_digits(double value, char digits[static 32])
{
    char *end;
    int exponent;

    for (int count = DOUBLE_DIGITS_EXACT; count <= DOUBLE_DIGITS_MAX; count++) {
        snprintf(digits, 32, "%.*e", count - 1, value);
        if (strtod(digits, NULL) == value)
            break;
    }
    end = strchr(digits, 'e');
    exponent = (int)strtol(end + 1, NULL, 10);
    while (end[-1] == '0')
        end--;
    *end = '\0';
    memmove(digits + 1, digits + 2, (size_t)(end - digits - 1)); /* the point */
    return exponent;
}

static void compact_put_double(struct writer *out, double value)
{
    char digits[32];
    const int exponent = compact_find_digits(fabs(value), digits);
    const int count = (int)strlen(digits);
    const bool is_plain = exponent >= -3 && exponent < 7;
    const int point = is_plain ? exponent + 1 : 1; /* digits before it */

    if (signbit(value))
        write_u8(out, '-');
    for (int i = point > 0 ? 0 : point - 1; i < count || i <= point; i++) {
        if (i == point)
            write_u8(out, '.');
        write_u8(out, i >= 0 && i < count ? (uint8_t)digits[i] : '0');
    }
    if (!is_plain)
        write_format(out, "E%d", exponent);
}

static size_t compact_number(struct writer *out, struct bytes text)
{
    const struct bytes number = {text.data, json_check_value(text).len};
    bool is_integer = true;

    for (size_t i = 1; i < number.len; i++)
        is_integer &= number.data[i] >= '0' && number.data[i] <= '9';
    if (!is_integer)
        compact_put_double(out, json_parse_double(number));
    else if (bytes_equal(number, bytes_of("-0")))
        write_u8(out, '0');
    else
        write_bytes(out, number.data, number.len);
    return number.len;
}

void json_compact(struct writer *out, struct bytes value)
{
    for (size_t at = 0; at < value.len;) {
        const struct bytes text = {value.data + at, value.len - at};
        const uint8_t first = text.data[0];

        if (first == '"') {
            at += compact_string(out, text);
        } else if (first == '-' || (first >= '0' && first <= '9')) {
            at += compact_number(out, text);
        } else {
            if (first > ' ')
                write_u8(out, first);
            at++;
        }
    }
}
