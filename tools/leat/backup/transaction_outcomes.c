/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/transaction_outcomes.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/segment/damage.h"

#include <stdlib.h>

struct outcome_range {
    int64_t first, last; /* base offsets of its first and last batch with records */
    struct outcome outcome;
};

struct outcome_producer {
    int64_t id;
    int64_t next_offset; /* after its last batch */
    bool lacks_marker;   /* the last range does */
    int16_t epoch;       /* of the last range */
    struct outcome_range *ranges;
    size_t count;
};

static struct bytes outcomes_key(const int64_t *producer_id)
{
    return (struct bytes){(const uint8_t *)producer_id, sizeof *producer_id};
}

void outcomes_release(struct transaction_outcomes *o)
{
    struct outcome_producer *p;

    for (size_t i = 0; (p = map_next(&o->producers, &i)) != NULL;) {
        free(p->ranges);
        free(p);
    }
    map_release(&o->producers);
    map_init(&o->producers);
}

static void outcomes_make_unknown(struct outcome_producer *p)
{
    if (p->lacks_marker)
        p->ranges[p->count - 1].outcome.kind = OUTCOME_UNKNOWN;
}

void outcomes_note_loss(struct transaction_outcomes *o)
{
    struct outcome_producer *p;

    for (size_t i = 0; (p = map_next(&o->producers, &i)) != NULL;)
        outcomes_make_unknown(p);
}

/* A marker has the epoch of its records, or the next one. */
static void outcomes_note_marker(struct outcome_producer *p, const struct batch *b)
{
    if (b->producer_epoch != p->epoch && b->producer_epoch != p->epoch + 1)
        outcomes_make_unknown(p);
    if (p->lacks_marker && p->ranges[p->count - 1].outcome.kind == OUTCOME_OPEN)
        p->ranges[p->count - 1].outcome =
            (struct outcome){marker_is_commit(b) ? OUTCOME_COMMITTED : OUTCOME_ABORTED,
                             marker_number(b), b->base_offset};
    p->lacks_marker = false;
}

static void outcomes_note_records(struct outcome_producer *p, const struct batch *b)
{
    if (!p->lacks_marker || b->producer_epoch != p->epoch) {
        outcomes_make_unknown(p);
        if ((p->count & (p->count - 1)) == 0) /* full at every power of two */
            p->ranges = must_realloc(p->ranges, (2 * p->count + 1) * sizeof *p->ranges);
        p->ranges[p->count++] =
            (struct outcome_range){.first = b->base_offset, .outcome.kind = OUTCOME_OPEN};
        p->lacks_marker = true;
        p->epoch = b->producer_epoch;
    }
    p->ranges[p->count - 1].last = b->base_offset;
}

void outcomes_note_batch(struct transaction_outcomes *o, const struct batch *b)
{
    struct outcome_producer *p;

    if (damage_is_fill(b))
        outcomes_note_loss(o);
    if (!batch_is_transactional(b) || b->count == 0)
        return;
    p = map_get(&o->producers, outcomes_key(&b->producer_id));
    if (p == NULL) {
        p = must_zalloc(sizeof *p);
        p->id = b->producer_id;
        CHECK(map_put(&o->producers, outcomes_key(&p->id), p));
    }
    if (b->base_offset < p->next_offset) { /* the checksum does not cover the offset */
        outcomes_make_unknown(p);
        return;
    }
    p->next_offset = batch_next_offset(b);
    if (batch_is_marker(b))
        outcomes_note_marker(p, b);
    else
        outcomes_note_records(p, b);
}

struct outcome outcomes_find(const struct transaction_outcomes *o, const struct batch *b)
{
    const struct outcome_producer *p;
    size_t low = 0, high;

    if (!batch_is_transactional(b))
        return (struct outcome){.kind = OUTCOME_PLAIN};
    p = map_get(&o->producers, outcomes_key(&b->producer_id));
    if (p == NULL || b->base_offset >= p->next_offset)
        return (struct outcome){.kind = OUTCOME_OPEN};
    for (high = p->count; low < high;) {
        const size_t middle = low + (high - low) / 2;

        if (p->ranges[middle].last < b->base_offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < p->count && p->ranges[low].first <= b->base_offset
               ? p->ranges[low].outcome
               : (struct outcome){.kind = OUTCOME_UNKNOWN};
}
