/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_stamp.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RUN = 16, WRITER = 3, NUMBER = 15, HEAD = RUN + 1 + WRITER + 1 + NUMBER + 1 };

/* About a hundred bytes, in no order that repeats soon; now and then ten times that. */
size_t stamp_length(uint64_t number)
{
    return number % 1000 == 999 ? STAMP_MAX : HEAD + number * 7919 % 128;
}

size_t stamp_write(char out[static STAMP_MAX], uint64_t run, unsigned writer,
                   uint64_t number)
{
    size_t len = stamp_length(number);
    char head[HEAD + 1];

    snprintf(head, sizeof head, "%016" PRIx64 " %03u %015" PRIu64 " ", run, writer % 1000,
             number % 1000000000000000);
    for (size_t at = 0; at < len; at += HEAD)
        memcpy(out + at, head, len - at < HEAD ? len - at : HEAD);
    return len;
}

bool stamp_read(uint64_t run, const void *value, size_t len, unsigned *writer,
                uint64_t *number)
{
    char head[HEAD + 1], wanted[STAMP_MAX];

    if (value == NULL || len < HEAD)
        return false;
    memcpy(head, value, HEAD);
    head[HEAD] = '\0';
    *writer = (unsigned)strtoul(head + RUN, NULL, 10);
    *number = strtoull(head + RUN + 1 + WRITER, NULL, 10);
    return stamp_write(wanted, run, *writer, *number) == len &&
           memcmp(wanted, value, len) == 0;
}
