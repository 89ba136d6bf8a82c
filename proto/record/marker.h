/* SPDX-License-Identifier: Apache-2.0
 *
 * A marker ends a producer's transaction in one partition: a control batch in Kafka's
 * format (KIP-98). Leat writes only two different records into markers, so the header's
 * checksum tells the outcome, and recovery needs no more than headers.
 *
 * From feature level 4 on, a coordinator's markers carry the transaction's number, which
 * identifies it across partitions. It is stored in the base sequence as a value below -1,
 * which every reader takes for "no sequence". */
#pragma once

#include "proto/record/batch.h"

enum { MARKER_BYTES = BATCH_HEADER + 17 };
enum { MARKER_NUMBERS = 1 << 30, MARKER_UNNUMBERED = -1 };

/* Transactional producers have ids from here up to twice this value, which JSON numbers
 * hold exactly. Releases up to 0.8.0 stored the transactional attribute of other
 * producers without a meaning. */
#define PRODUCER_TRANSACTIONAL (INT64_C(1) << 52)

struct marker {
    int64_t producer_id;
    int16_t producer_epoch;
    bool is_commit;
};

static inline bool producer_is_transactional(int64_t producer_id)
{
    return (uint64_t)producer_id / PRODUCER_TRANSACTIONAL == 1;
}

/* Records of a transaction, or a marker. */
static inline bool batch_is_transactional(const struct batch *b)
{
    return (b->attributes & BATCH_TRANSACTIONAL) != 0 &&
           producer_is_transactional(b->producer_id);
}

static inline bool batch_is_marker(const struct batch *b)
{
    return (b->attributes & BATCH_CONTROL) != 0 && batch_is_transactional(b);
}

/* Writes the batch, with offset and leader epoch 0, and returns its header. */
struct batch marker_build(struct marker m, int64_t wall_ms,
                          uint8_t out[static MARKER_BYTES]);

/* Stores a transaction's number, or MARKER_UNNUMBERED, in a marker that was just built.
 */
void marker_set_number(uint8_t data[static MARKER_BYTES], struct batch *b,
                       int64_t number);

/* `b` is the header of a marker. */
bool marker_is_commit(const struct batch *b);
/* The transaction's number modulo MARKER_NUMBERS, or MARKER_UNNUMBERED. */
int32_t marker_number(const struct batch *b);
