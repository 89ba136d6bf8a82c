/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/record/aborted.h"

#include "proto/base/check.h"

static struct bytes aborted_filter_key(const int64_t *producer_id)
{
    return (struct bytes){(const uint8_t *)producer_id, sizeof *producer_id};
}

bool aborted_filter_skips(struct aborted_filter *f, const struct batch *b)
{
    const struct bytes producer = aborted_filter_key(&b->producer_id);

    for (; f->next < f->count && f->first_offsets[f->next] < batch_next_offset(b);
         f->next++) {
        const struct bytes listed = aborted_filter_key(&f->producers[f->next]);

        if (map_get(&f->current, listed) == NULL)
            CHECK(map_put(&f->current, listed, f));
    }
    if (b->attributes & BATCH_CONTROL) {
        map_remove(&f->current, producer);
        return true;
    }
    return (b->attributes & BATCH_TRANSACTIONAL) &&
           map_get(&f->current, producer) != NULL;
}

void aborted_filter_release(struct aborted_filter *f)
{
    map_release(&f->current);
}
