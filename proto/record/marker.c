/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/record/marker.h"

#include "proto/base/check.h"

#include <string.h>

struct batch marker_build(struct marker m, int64_t wall_ms,
                          uint8_t out[static MARKER_BYTES])
{
    /* Lengths are zigzag varints. */
    const uint8_t record[MARKER_BYTES - BATCH_HEADER] = {
        [0] = 2 * 16,      /* length */
        [4] = 2 * 4,       /* the key: version 0, */
        [8] = m.is_commit, /* type */
        [9] = 2 * 6,       /* the value: version 0, coordinator epoch 0 */
    };
    struct batch b;

    memset(out, 0, BATCH_HEADER);
    memcpy(out + BATCH_HEADER, record, sizeof record);
    store_u32(out + BATCH_AT_LENGTH, MARKER_BYTES - BATCH_LENGTH_OVERHEAD);
    out[BATCH_AT_MAGIC] = BATCH_MAGIC;
    store_u16(out + BATCH_AT_ATTRIBUTES, BATCH_TRANSACTIONAL | BATCH_CONTROL);
    store_u64(out + BATCH_AT_BASE_TIMESTAMP, (uint64_t)wall_ms);
    store_u64(out + BATCH_AT_MAX_TIMESTAMP, (uint64_t)wall_ms);
    store_u32(out + BATCH_AT_COUNT, 1);
    batch_stamp_producer(out, MARKER_BYTES, m.producer_id, m.producer_epoch, -1);
    CHECK(batch_parse((struct bytes){out, MARKER_BYTES}, &b) == STATUS_OK);
    return b;
}

void marker_set_number(uint8_t data[static MARKER_BYTES], struct batch *b, int64_t number)
{
    CHECK(number >= MARKER_UNNUMBERED);
    batch_stamp_producer(data, MARKER_BYTES, b->producer_id, b->producer_epoch,
                         (int32_t)(-2 - number % MARKER_NUMBERS));
    CHECK(batch_parse((struct bytes){data, MARKER_BYTES}, b) == STATUS_OK);
}

int32_t marker_number(const struct batch *b)
{
    return b->base_sequence < -1 ? -2 - b->base_sequence : MARKER_UNNUMBERED;
}

bool marker_is_commit(const struct batch *b)
{
    const struct marker marker = {b->producer_id, b->producer_epoch, true};
    uint8_t data[MARKER_BYTES];
    struct batch commit = marker_build(marker, b->base_timestamp, data);

    marker_set_number(data, &commit, marker_number(b));
    return commit.crc == b->crc;
}
