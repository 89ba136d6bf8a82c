/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/base64.h"

#include <string.h>

static const char alphabets[][65] = {
    [BASE64_PADDED] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
    [BASE64_URL] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_",
};

void base64_write(struct writer *to, enum base64 kind, struct bytes data)
{
    const char *letters = alphabets[kind];

    for (size_t at = 0; at < data.len; at += 3) {
        const size_t left = data.len - at;
        const uint32_t v = (uint32_t)data.data[at] << 16 |
                           (left > 1 ? (uint32_t)data.data[at + 1] << 8 : 0) |
                           (left > 2 ? data.data[at + 2] : 0);

        for (size_t i = 0; i < 4; i++) {
            if (i <= left)
                write_u8(to, (uint8_t)letters[v >> (18 - 6 * i) & 63]);
            else if (kind == BASE64_PADDED)
                write_u8(to, '=');
        }
    }
}

/* 64 for what is no letter. */
static uint32_t value_of(enum base64 kind, uint8_t letter)
{
    const char *at = memchr(alphabets[kind], letter, 64);

    return at != NULL ? (uint32_t)(at - alphabets[kind]) : 64;
}

bool base64_read(struct writer *to, enum base64 kind, struct bytes text)
{
    uint32_t held = 0;
    unsigned bits = 0;

    if (kind == BASE64_PADDED) {
        if (text.len % 4 != 0)
            return false;
        for (int i = 0; i < 2 && text.len > 0 && text.data[text.len - 1] == '='; i++)
            text.len--;
    }
    if (text.len % 4 == 1)
        return false;
    for (size_t i = 0; i < text.len; i++) {
        const uint32_t v = value_of(kind, text.data[i]);

        if (v == 64)
            return false;
        held = held << 6 | v;
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            write_u8(to, (uint8_t)(held >> bits));
        }
    }
    /* What is left over must be zero, or two texts would be one value. */
    return (held & ((1u << bits) - 1)) == 0 && !to->failed;
}
