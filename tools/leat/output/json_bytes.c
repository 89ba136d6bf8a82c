/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/json_bytes.h"

#include "tools/leat/output/output.h"
#include "tools/leat/output/screen.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

static void print_base64(const unsigned char *p, size_t len)
{
    static const char digits[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

    for (; len > 0; p += 3) {
        size_t n = len < 3 ? len : 3;
        uint32_t bits =
            (uint32_t)p[0] << 16 | (n > 1 ? (uint32_t)p[1] << 8 : 0) | (n > 2 ? p[2] : 0);

        for (size_t i = 0; i < 4; i++)
            putchar(i <= n ? digits[bits >> (18 - 6 * i) & 63] : '=');
        len -= n;
    }
}

static bool is_text(const unsigned char *p, size_t len)
{
    uint32_t c;

    for (size_t at = 0, n; at < len; at += n)
        if ((n = screen_utf8(p + at, len - at, &c)) == 0)
            return false;
    return true;
}

void json_bytes_base64(const char *name, const void *data, size_t len)
{
    if (is_text(data, len))
        return;
    printf(",\"%s_base64\":\"", name);
    print_base64(data, len);
    putchar('"');
}

void json_bytes(const char *name, const void *data, size_t len)
{
    printf(",\"%s\":", name);
    if (data == NULL) {
        fputs("null", stdout);
        return;
    }
    json_print_string(data, len);
    json_bytes_base64(name, data, len);
}
