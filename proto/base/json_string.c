/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/json_string.h"

#include <string.h>

enum { REPLACEMENT = 0xfffd };

static bool json_needs_escape(uint32_t code)
{
    return code < ' ' || code == '"' || code == '\\';
}

/* How many bytes at the beginning are printable ASCII that stands for itself. */
static size_t json_plain_len(const uint8_t *p, size_t len)
{
    size_t at = 0;

    for (; len - at >= 8; at += 8) {
        const uint64_t word = load_u64(p + at);

        if ((word & UINT64_C(0x8080808080808080)) != 0 ||
            word_has_byte_below(word, ' ') || word_has_byte(word, '"') ||
            word_has_byte(word, '\\') || word_has_byte(word, 0x7f))
            break;
    }
    while (at < len && p[at] < 0x7f && !json_needs_escape(p[at]))
        at++;
    return at;
}

static void json_write_unit(struct writer *w, uint32_t unit)
{
    static const char hex[] = "0123456789abcdef";
    const char text[] = {
        '\\',          'u', hex[unit >> 12], hex[unit >> 8 & 15], hex[unit >> 4 & 15],
        hex[unit & 15]};

    write_bytes(w, text, sizeof text);
}

static void json_write_escape(struct writer *w, uint32_t code)
{
    static const char plain[] = "\"\\\n\r\t", letters[] = "\"\\nrt";
    const char *found = code < 0x80 ? memchr(plain, (int)code, sizeof plain - 1) : NULL;

    if (found != NULL) {
        write_u8(w, '\\');
        write_u8(w, (uint8_t)letters[found - plain]);
    } else if (code > 0xffff) {
        json_write_unit(w, 0xd7c0 + (code >> 10));
        json_write_unit(w, 0xdc00 + (code & 0x3ff));
    } else {
        json_write_unit(w, code);
    }
}

/* Returns the bytes that it has taken. */
static size_t json_write_character(struct json_string *s, struct writer *w)
{
    uint32_t code = REPLACEMENT;
    const size_t len = bytes_character(s->rest.data, s->rest.len, &code);

    s->has_replaced |= len == 0;
    if (json_needs_escape(code) ||
        (s->is_unsafe != NULL && (len == 0 || s->is_unsafe(code))))
        json_write_escape(w, code);
    else if (len > 0)
        write_bytes(w, s->rest.data, len);
    else
        write_text(w, "\xEF\xBF\xBD");
    return len > 0 ? len : 1;
}

void json_string_write(struct json_string *s, struct writer *w, size_t limit)
{
    while (s->rest.len > 0 && w->len < limit && !w->failed) {
        const size_t room = limit - w->len;
        size_t len =
            json_plain_len(s->rest.data, s->rest.len < room ? s->rest.len : room);

        if (len > 0)
            write_bytes(w, s->rest.data, len);
        else
            len = json_write_character(s, w);
        s->rest = (struct bytes){s->rest.data + len, s->rest.len - len};
    }
}

size_t json_string_bound(struct bytes text)
{
    size_t escapes = 0, others = 0;

    for (size_t at = 0; at < text.len; at++) {
        at += json_plain_len(text.data + at, text.len - at);
        escapes += at < text.len && text.data[at] < 0x7f;
        others += at < text.len && text.data[at] > 0x7f;
    }
    /* At worst \u0001, and U+FFFD. */
    return text.len + 5 * escapes +
           (others > 0 && !bytes_are_text(text) ? 2 * others : 0);
}
