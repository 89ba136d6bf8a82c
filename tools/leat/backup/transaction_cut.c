/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/backup/transaction_cut.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

struct cut_producer {
    int64_t id;
    int32_t number;
};

static struct bytes cut_key(const int64_t *producer_id)
{
    return (struct bytes){(const uint8_t *)producer_id, sizeof *producer_id};
}

/* Numbers wrap around. */
static bool cut_is_at_most(int32_t number, int32_t limit)
{
    return (uint32_t)(limit - number) % MARKER_NUMBERS < MARKER_NUMBERS / 2;
}

void cut_release(struct transaction_cut *cut)
{
    struct cut_producer *p;

    for (size_t i = 0; (p = map_next(&cut->newest, &i)) != NULL;)
        free(p);
    map_release(&cut->newest);
    map_init(&cut->newest);
}

void cut_note_batch(struct transaction_cut *cut, const struct batch *b, int64_t first_cut)
{
    const int32_t number = marker_number(b);
    struct cut_producer *p;

    if (!batch_is_marker(b) || b->base_offset >= first_cut ||
        number == MARKER_UNNUMBERED || !marker_is_commit(b))
        return;
    p = map_get(&cut->newest, cut_key(&b->producer_id));
    if (p == NULL) {
        p = must_alloc(sizeof *p);
        *p = (struct cut_producer){b->producer_id, number};
        CHECK(map_put(&cut->newest, cut_key(&p->id), p));
    }
    if (cut_is_at_most(p->number, number))
        p->number = number;
}

bool cut_includes(const struct transaction_cut *cut, int64_t producer_id,
                  struct outcome outcome, int64_t first_cut)
{
    const struct cut_producer *p = map_get(&cut->newest, cut_key(&producer_id));

    if (outcome.kind != OUTCOME_COMMITTED)
        return outcome.kind == OUTCOME_PLAIN;
    return outcome.marker_offset < first_cut ||
           (p != NULL && outcome.number != MARKER_UNNUMBERED &&
            cut_is_at_most(outcome.number, p->number));
}
