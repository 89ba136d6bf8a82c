/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/table_number.h"

#include <string.h>

static size_t table_number_digits(struct bytes text, size_t at)
{
    size_t count = 0;

    while (at + count < text.len && text.data[at + count] >= '0' &&
           text.data[at + count] <= '9')
        count++;
    return count;
}

/* The group separator at `at`, or nothing. */
static struct bytes table_number_separator(struct bytes text, size_t at, char mark)
{
    static const char *const all[] = {".", ",", "'", " ", "\u00a0", "\u202f", "\u2019"};

    for (size_t n = 0; n < sizeof all / sizeof all[0]; n++) {
        const size_t len = strlen(all[n]);

        if (all[n][0] != mark && len <= text.len - at &&
            memcmp(text.data + at, all[n], len) == 0)
            return (struct bytes){text.data + at, len};
    }
    return (struct bytes){0};
}

/* Whether the text ends, from `at` on, with digits and perhaps an exponent. */
static bool table_number_has_fraction(struct bytes text, size_t at)
{
    const size_t digits = table_number_digits(text, at);

    at += digits;
    if (digits == 0 || at == text.len)
        return digits > 0;
    if ((text.data[at++] | 0x20) != 'e' || at == text.len)
        return false;
    at += text.data[at] == '-' || text.data[at] == '+';
    return at < text.len && at + table_number_digits(text, at) == text.len;
}

bool table_number_normalize(struct writer *out, struct bytes text, char mark)
{
    const size_t sign = text.len > 0 && (text.data[0] == '-' || text.data[0] == '+');
    const size_t first = table_number_digits(text, sign);
    size_t at = sign + first, groups = 0;
    const struct bytes separator = table_number_separator(text, at, mark);

    if (first > 0 && first <= 3 && text.data[sign] != '0' && separator.len > 0)
        for (; bytes_equal(table_number_separator(text, at, mark), separator) &&
               table_number_digits(text, at + separator.len) == 3;
             groups++)
            at += separator.len + 3;
    if (at < text.len
            ? text.data[at] != (uint8_t)mark || !table_number_has_fraction(text, at + 1)
            : first == 0 || (groups == 3 && separator.data[0] == '.'))
        return false;
    for (size_t n = 0; n < text.len; n++) {
        if (n == sign && first == 0)
            write_u8(out, '0');
        if (n < sign || n >= at ||
            table_number_digits((struct bytes){text.data + n, 1}, 0) > 0)
            write_u8(out, n == at ? '.' : text.data[n]);
    }
    return true;
}
