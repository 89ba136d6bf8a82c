/* SPDX-License-Identifier: Apache-2.0
 *
 * How far a consumer has read partitions that it no longer reads. A program names a
 * partition by its topic's name, so this tells whether an offset that it commits is one
 * of a deleted topic of that name. */
#pragma once

#include "proto/base/map.h"
#include "proto/base/uuid.h"

enum { PAST_READS_MAX = 16384 }; /* beyond that, the oldest is dropped */

struct past_read {
    struct uuid topic_id;
    int64_t end; /* the position after the records that were returned */
};

/* Replaces what `reads` has for the key, which is copied. Without memory it has none. */
void past_reads_put(struct map *reads, struct bytes key, struct past_read read);
/* NULL if there is none. Valid until the next change. */
const struct past_read *past_reads_get(const struct map *reads, struct bytes key);
void past_reads_release(struct map *reads);
