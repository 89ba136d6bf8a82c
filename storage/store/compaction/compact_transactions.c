/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/compaction/compact_transactions.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

struct compact_producer {
    int64_t id;
    unsigned seen, seen_before_group;
};

static struct bytes compact_producer_key(const int64_t *id)
{
    return (struct bytes){(const uint8_t *)id, sizeof *id};
}

/* Ranges that overlap are equal. Those of one producer do not overlap each other. */
static int compact_transactions_compare(const void *left, const void *right)
{
    const struct transaction_range *a = left, *b = right;

    if (a->producer_id != b->producer_id)
        return a->producer_id < b->producer_id ? -1 : 1;
    return (a->first > b->marker) - (a->marker < b->first);
}

void compact_transactions_init(struct compact_transactions *c)
{
    *c = (struct compact_transactions){0};
    map_init(&c->producers);
}

void compact_transactions_take_aborted(struct compact_transactions *c,
                                       struct transaction_ranges *aborted)
{
    free(c->aborted.items);
    c->aborted = *aborted;
    *aborted = (struct transaction_ranges){0};
    if (c->aborted.count > 1)
        qsort(c->aborted.items, c->aborted.count, sizeof *c->aborted.items,
              compact_transactions_compare);
}

void compact_transactions_release(struct compact_transactions *c)
{
    struct compact_producer *p;

    for (size_t i = 0; (p = map_next(&c->producers, &i)) != NULL;)
        free(p);
    map_release(&c->producers);
    free(c->aborted.items);
}

bool compact_transactions_is_aborted(const struct compact_transactions *c,
                                     const struct batch *b)
{
    const struct transaction_range at = {
        .producer_id = b->producer_id, .first = b->base_offset, .marker = b->base_offset};

    return c->aborted.count > 0 && batch_is_transactional(b) && !batch_is_marker(b) &&
           bsearch(&at, c->aborted.items, c->aborted.count, sizeof at,
                   compact_transactions_compare) != NULL;
}

static void compact_producer_drop_if_empty(struct compact_transactions *c,
                                           const struct compact_producer *p)
{
    if (p->seen == 0 && p->seen_before_group == 0)
        free(map_remove(&c->producers, compact_producer_key(&p->id)));
}

void compact_transactions_begin_group(struct compact_transactions *c, int64_t base)
{
    struct compact_producer *p;

    for (size_t i = 0; (p = map_next(&c->producers, &i)) != NULL;) {
        if (base < c->seen_end)
            p->seen = p->seen_before_group;
        p->seen_before_group = p->seen;
        compact_producer_drop_if_empty(c, p);
    }
    c->seen_end = base;
}

unsigned compact_transactions_note(struct compact_transactions *c, const struct batch *b,
                                   unsigned seen)
{
    struct compact_producer *p =
        map_get(&c->producers, compact_producer_key(&b->producer_id));

    CHECK(batch_is_transactional(b));
    if (p == NULL) {
        p = must_zalloc(sizeof *p);
        p->id = b->producer_id;
        CHECK(map_put(&c->producers, compact_producer_key(&p->id), p));
    }
    c->seen_end = batch_next_offset(b);
    seen |= p->seen;
    p->seen = batch_is_marker(b) ? 0 : seen;
    compact_producer_drop_if_empty(c, p);
    return seen;
}
