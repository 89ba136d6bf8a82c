/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/record_filter.h"

#include <string.h>

enum { FILTER_TEXT_MAX = 1024, FILTER_WINDOW_BYTES = 16 * 1024 };

static void filter_copy_lower(uint8_t *to, const uint8_t *from, size_t len)
{
    for (size_t i = 0; i < len; i++)
        to[i] = from[i] >= 'A' && from[i] <= 'Z' ? from[i] | 0x20 : from[i];
}

bool record_filter_read(struct rest_call *c, struct record_filter *out)
{
    const struct bytes text = rest_parameter(c, "contains");
    uint8_t *lower;

    *out = (struct record_filter){.key = rest_parameter(c, "key")};
    if (text.len > FILTER_TEXT_MAX) {
        rest_fail_invalid(c, "'contains' may have at most %d bytes", FILTER_TEXT_MAX);
        return false;
    }
    if (text.len == 0)
        return true;
    lower = gateway_alloc(&c->gateway, text.len);
    filter_copy_lower(lower, text.data, text.len);
    out->text = (struct bytes){lower, text.len};
    return true;
}

/* Windows overlap by one byte less than the text. */
static bool filter_finds_text(struct bytes text, struct bytes in)
{
    uint8_t window[FILTER_WINDOW_BYTES];

    for (size_t at = 0; at + text.len <= in.len; at += sizeof window - (text.len - 1)) {
        const size_t len = in.len - at < sizeof window ? in.len - at : sizeof window;

        filter_copy_lower(window, in.data + at, len);
        if (memmem(window, len, text.data, text.len) != NULL)
            return true;
    }
    return false;
}

bool record_filter_matches(const struct record_filter *f, const struct record *record)
{
    struct bytes headers = record->headers;
    struct record_header header;

    if (f->key.data != NULL &&
        (record->key.data == NULL || !bytes_equal(f->key, record->key)))
        return false;
    if (f->text.data == NULL || filter_finds_text(f->text, record->value) ||
        filter_finds_text(f->text, record->key))
        return true;
    while (record->header_count > 0 && record_header_next(&headers, &header))
        if (filter_finds_text(f->text, header.name) ||
            filter_finds_text(f->text, header.value))
            return true;
    return false;
}
