/* SPDX-License-Identifier: Apache-2.0
 *
 * S11, and the producers that it does not apply to: an idempotency key that a full table
 * has evicted, and a producer whose first batches an unclean election has lost. */
#include "tests/sim/oracle_inner.h"

#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/store/log/log_inner.h"
#include "tests/support/thresholds.h"

#include <inttypes.h>

/* The first batch of a producer, or any batch with an idempotency key. */
struct producer_arrival {
    int64_t id, base, next;
    int32_t leader_epoch;
    bool is_evicted;
    int64_t duplicate_next; /* of the one duplicate that its eviction excuses; 0: none */
};

void oracle_note_producer(struct sim_partition *p, const struct entry *e)
{
    if (e->producer < 0 || entry_is_marker(e))
        return;
    for (size_t i = 0; e->producer < PRODUCER_SINGLE_USE && i < p->arrival_count; i++)
        if (p->arrivals[i].id == e->producer)
            return;
    p->arrivals = must_realloc(p->arrivals, (p->arrival_count + 1) * sizeof *p->arrivals);
    p->arrivals[p->arrival_count++] = (struct producer_arrival){
        .id = e->producer, .base = e->base, .next = e->next, .leader_epoch = e->epoch};
}

/* A restart or a copy keeps the newest keys for which the other producers leave room. A
 * key that is missing although there was room does not count as evicted. */
void oracle_note_evictions(struct sim_partition *p, const struct log *log)
{
    const size_t kept = thresholds_get("storage/segment/producers.c", "PRODUCERS_KEPT");

    for (size_t i = 0, left = p->arrival_count; i < p->arrival_count && left > kept;
         i++) {
        struct producer_arrival *a = &p->arrivals[i];
        const struct batch b = {.producer_id = a->id, .base_offset = a->base};

        if (a->id < PRODUCER_SINGLE_USE)
            continue;
        left--;
        if (a->is_evicted || a->next > log_end(log) ||
            producers_remember(log->producers, &b))
            continue;
        MARK("an idempotency key is evicted");
        a->is_evicted = true;
    }
}

void oracle_check_sequence(struct oracle *o, struct sim_partition *p,
                           const struct entry *e)
{
    const size_t known = p->sequences.count;

    if (sequences_follow(&p->sequences, e))
        return;
    const bool is_first = p->sequences.count > known;

    for (size_t i = 0; i < p->arrival_count; i++) {
        struct producer_arrival *a = &p->arrivals[i];

        if (a->id != e->producer)
            continue;
        if (a->is_evicted && (a->duplicate_next == 0 || a->duplicate_next == e->next)) {
            a->duplicate_next = e->next;
            MARK("a request with an evicted key is stored again");
            return;
        }
        if (is_first && may_be_lost(p, INT64_MAX, a->leader_epoch))
            return;
    }
    oracle_violation(o, "S11",
                     "%s: producer %" PRId64 " sequence %d at offset %" PRId64
                     " is a duplicate or leaves a gap",
                     oracle_name(p), e->producer, (int)e->sequence, e->base);
}
