/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/kafka_strip.h"

#include "proto/base/amount.h"

#include <string.h>

enum { LENGTH = 4, AT_VERSION = 6, AT_CLIENT_ID = 12, FLEXIBLE = 9, BY_TOPIC_ID = 13 };

void kafka_skip_tags(struct reader *r, bool is_flexible)
{
    for (uint32_t n = is_flexible ? read_uvarint(r) : 0; n > 0 && !r->failed; n--) {
        read_uvarint(r);
        read_bytes(r, read_uvarint(r));
    }
}

static size_t strip_read_length(struct reader *r, bool is_flexible, bool is_string)
{
    const int64_t len = is_flexible ? (int64_t)read_uvarint(r) - 1
                        : is_string ? read_i16(r)
                                    : read_i32(r);

    return len > 0 ? (size_t)len : 0;
}

/* Reads up to the length of the next records. False at the end of the topics. */
static bool strip_find_records(struct kafka_strip *s, struct reader *r, int version)
{
    const bool is_flexible = version >= FLEXIBLE;

    if (s->kept == 0) {
        read_bytes(r, AT_CLIENT_ID);
        read_bytes(r, strip_read_length(r, false, true));
        kafka_skip_tags(r, is_flexible);
        read_bytes(r, strip_read_length(r, is_flexible, true) + 6); /* acks, timeout */
        s->topics = strip_read_length(r, is_flexible, false);
    } else {
        kafka_skip_tags(r, is_flexible);
        kafka_skip_tags(r, --s->partitions == 0 && is_flexible);
    }
    for (; s->partitions == 0 && s->topics > 0 && !r->failed; s->topics--) {
        read_bytes(r,
                   version < BY_TOPIC_ID ? strip_read_length(r, is_flexible, true) : 16);
        s->partitions = strip_read_length(r, is_flexible, false);
        kafka_skip_tags(r, s->partitions == 0 && is_flexible);
    }
    read_i32(r);
    return s->partitions > 0;
}

size_t kafka_strip_records(struct kafka_strip *s, uint8_t *data, size_t len)
{
    const int version = load_u16(data + AT_VERSION);
    const size_t end = amount_min(len, LENGTH + (size_t)load_u32(data));
    const size_t empty = version >= FLEXIBLE ? 1 : 4; /* zero bytes for no records */
    size_t at = s->kept + s->skip, dropped;

    while (at < end) {
        struct kafka_strip next = *s;
        struct reader r = reader_of(data + at, end - at);
        const bool has_records = strip_find_records(&next, &r, version);
        const size_t fields = end - at - reader_left(&r);
        const size_t records = strip_read_length(&r, version >= FLEXIBLE, false);

        if (!has_records || r.failed)
            break;
        memmove(data + s->kept, data + at, fields);
        memset(data + s->kept + fields, 0, empty);
        *s = next;
        s->kept += fields + empty;
        at = end - reader_left(&r) + records;
    }
    s->skip = amount_minus(at, end);
    dropped = at - s->skip - s->kept;
    store_u32(data, load_u32(data) - (uint32_t)dropped);
    memmove(data + dropped, data, s->kept);
    return dropped;
}
