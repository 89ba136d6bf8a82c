/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/rest/cursor.h"

#include "broker/core/rest/handler.h"

#include <inttypes.h>
#include <string.h>

enum { TOPIC_DIGITS = 8 };

const struct rest_error cursor_is_stale = {
    409, "STALE_CURSOR",
    "the cursor is of another topic, or of a deleted one of this name",
    "read again with offset=earliest or offset=latest"};

uint32_t cursor_topic(const struct uuid *id)
{
    return load_u32(id->id);
}

/* Takes a number off the front, and the separator after it if there is one. */
static bool cursor_take_number(struct bytes *text, char separator, int64_t max,
                               int64_t *out)
{
    const uint8_t *end = memchr(text->data, separator, text->len);
    const struct bytes digits = {text->data,
                                 end != NULL ? (size_t)(end - text->data) : text->len};
    const size_t taken = digits.len + (end != NULL);

    *text = (struct bytes){text->data + taken, text->len - taken};
    return rest_parse_number(digits, 0, max, out);
}

bool cursor_parse(struct bytes text, struct cursor *out)
{
    static const char hex[] = "0123456789abcdef";
    int64_t partition, offset, previous = -1;

    if (text.len <= TOPIC_DIGITS + 1 || text.data[TOPIC_DIGITS] != '.')
        return false;
    out->topic = 0;
    out->count = 0;
    for (size_t i = 0; i < TOPIC_DIGITS; i++) {
        const char *digit = memchr(hex, text.data[i], sizeof hex - 1);

        if (digit == NULL)
            return false;
        out->topic = out->topic << 4 | (uint32_t)(digit - hex);
    }
    text = (struct bytes){text.data + TOPIC_DIGITS + 1, text.len - TOPIC_DIGITS - 1};
    while (text.len > 0) {
        if (out->count == CURSOR_PARTITIONS_MAX ||
            !cursor_take_number(&text, ':', INT32_MAX, &partition) ||
            !cursor_take_number(&text, ',', INT64_MAX, &offset) || partition <= previous)
            return false;
        out->positions[out->count++] =
            (struct cursor_position){(int32_t)partition, offset};
        previous = partition;
    }
    return true;
}

void cursor_write_topic(struct writer *w, const struct uuid *id)
{
    write_format(w, "%08" PRIx32 ".", cursor_topic(id));
}

void cursor_write_position(struct writer *w, int32_t partition, int64_t offset)
{
    json_put_digits(w, w->len > 0 && w->data[w->len - 1] == '.' ? "" : ",", partition);
    json_put_digits(w, ":", offset);
}
