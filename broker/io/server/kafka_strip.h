/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes the records from a Kafka Produce request while it arrives, so that a request
 * that does not fit in memory can still be decoded and refused for each partition. */
#pragma once

#include "proto/base/bytes.h"

/* Zero at the start of a request. */
struct kafka_strip {
    size_t kept, skip;         /* bytes that are parsed, and to be dropped behind them */
    size_t topics, partitions; /* still to come */
};

/* `data` has at least 8 bytes of a frame. Returns how many were dropped: the frame now
 * begins that much later, with a corrected length. The decoder validates what is left. */
size_t kafka_strip_records(struct kafka_strip *s, uint8_t *data, size_t len);
void kafka_skip_tags(struct reader *r, bool is_flexible);
