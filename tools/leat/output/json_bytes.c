/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/json_bytes.h"

#include "tools/leat/output/output.h"
#include "tools/leat/output/screen.h"
#include "proto/base/base64.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

static void print_base64(const unsigned char *p, size_t len)
{
    uint8_t text[4096];

    for (size_t n; len > 0; p += n, len -= n) {
        struct writer w = writer_fixed(text, sizeof text);

        n = len < sizeof text / 4 * 3 ? len : sizeof text / 4 * 3;
        base64_write(&w, BASE64_PADDED, (struct bytes){p, n});
        fwrite(text, 1, w.len, stdout);
    }
}

static bool is_text(const unsigned char *p, size_t len)
{
    uint32_t c;

    for (size_t at = 0, n; at < len; at += n)
        if ((n = bytes_character(p + at, len - at, &c)) == 0)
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
