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

bool table_number_normalize(struct writer *out, struct bytes text, char mark)
{
    const size_t sign = text.len > 0 && (text.data[0] == '-' || text.data[0] == '+');
    const size_t first = table_number_digits(text, sign);
    size_t at = sign + first, groups = 0;
    const uint8_t separator = at < text.len ? text.data[at] : 0;

    if (first == 0)
        return false;
    if (first <= 3 && text.data[sign] != '0' && separator != 0 &&
        separator != (uint8_t)mark && strchr(".,' ", separator) != NULL)
        for (; at < text.len && text.data[at] == separator &&
               table_number_digits(text, at + 1) == 3;
             groups++)
            at += 4;
    if (at < text.len ? text.data[at] != (uint8_t)mark || at + 1 == text.len ||
                            at + 1 + table_number_digits(text, at + 1) != text.len
                      : groups == 3 && separator == '.')
        return false;
    for (size_t n = 0; n < text.len; n++)
        if (n < sign || n >= at ||
            table_number_digits((struct bytes){text.data + n, 1}, 0) > 0)
            write_u8(out, n == at ? '.' : text.data[n]);
    return true;
}
