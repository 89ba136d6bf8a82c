/* SPDX-License-Identifier: Apache-2.0
 *
 * A participant is a partition in a transaction. A partition of __groups stands for the
 * offsets of its groups. This form is stored and sent between brokers, also as an array.
 */
#pragma once

#include "proto/base/bytes.h"
#include "proto/base/uuid.h"

#include <string.h>

struct participant {
    struct uuid topic_id;
    uint8_t number[4]; /* big-endian */
};

_Static_assert(sizeof(struct participant) == 20 && _Alignof(struct participant) == 1,
               "any bytes can be read as participants");

/* Borrowed. */
struct participants {
    const struct participant *items;
    size_t count;
};

static inline struct participant participant_of(struct uuid topic_id, int32_t partition)
{
    struct participant p = {.topic_id = topic_id};

    store_u32(p.number, (uint32_t)partition);
    return p;
}

static inline int32_t participant_number(const struct participant *p)
{
    return (int32_t)load_u32(p->number);
}

/* For qsort: by topic, then by number. */
static inline int participant_compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct participant));
}

/* An incomplete one at the end is ignored. */
static inline struct participants participants_from(const uint8_t *data, size_t len)
{
    return (struct participants){(const struct participant *)data,
                                 len / sizeof(struct participant)};
}
