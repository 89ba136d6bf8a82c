/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/epochs.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

void epochs_release(struct epochs *e)
{
    free(e->list);
    *e = (struct epochs){0};
}

void epochs_note(struct epochs *e, int32_t epoch, int64_t offset)
{
    if (e->count > 0) {
        const struct epoch_start *last = &e->list[e->count - 1];

        if (epoch <= last->epoch)
            return;
        CHECK(offset >= last->offset);
        if (offset == last->offset) /* the older one brought no record */
            e->count--;
    }
    if (e->count == e->capacity) {
        e->capacity = e->capacity ? e->capacity * 2 : 1;
        e->list = must_realloc(e->list, e->capacity * sizeof *e->list);
    }
    e->list[e->count++] = (struct epoch_start){epoch, offset};
}

/* The first epoch begins with the log, whatever its first batches said. */
static void learn(struct epochs *e, const struct epochs_heard *h, int32_t epoch,
                  int64_t offset)
{
    epochs_note(e, epoch, e->count > 0 ? offset : h->first);
}

void epochs_hear(struct epochs *e, struct epochs_heard *h, int32_t epoch, int64_t offset)
{
    if (epoch < 0)
        return;
    if (epoch >= epochs_last(e)) {
        h->said = epoch == epochs_last(e) ? h->said + 1 : 1;
        h->denied = 0;
        learn(e, h, epoch, offset);
        return;
    }
    if (h->denied++ == 0)
        h->other = (struct epoch_start){epoch, offset};
    if (h->denied <= h->said)
        return;
    e->count--;
    learn(e, h, h->other.epoch, h->other.offset);
    learn(e, h, epoch, offset);
    h->said = h->denied;
    h->denied = 0;
}

/* The batch that said so must not pass for one of an unknown epoch. */
void epochs_deny_last(struct epochs *e, int32_t epoch)
{
    if (e->count > 1)
        e->count--;
    else if (e->count == 1)
        e->list[0].epoch = epoch;
}

void epochs_truncate(struct epochs *e, int64_t offset)
{
    while (e->count > 0 && e->list[e->count - 1].offset >= offset)
        e->count--;
}

void epochs_trim(struct epochs *e, int64_t offset)
{
    uint32_t gone = 0;

    while (gone + 1 < e->count && e->list[gone + 1].offset <= offset)
        gone++;
    if (gone > 0) {
        e->count -= gone;
        memmove(e->list, e->list + gone, e->count * sizeof *e->list);
    }
    if (e->count > 0 && e->list[0].offset < offset)
        e->list[0].offset = offset;
}

int32_t epochs_last(const struct epochs *e)
{
    return e->count ? e->list[e->count - 1].epoch : -1;
}

/* How many epochs begin before `offset`. */
static uint32_t count_before(const struct epochs *e, int64_t offset)
{
    uint32_t low = 0, high = e->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (e->list[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool epochs_begin_at(const struct epochs *e, int64_t offset)
{
    uint32_t n = count_before(e, offset);

    return n < e->count && e->list[n].offset == offset;
}

int32_t epochs_at(const struct epochs *e, int64_t offset, int64_t *until)
{
    uint32_t n = count_before(e, offset + 1);

    *until = n < e->count ? e->list[n].offset : INT64_MAX;
    return n > 0 ? e->list[n - 1].epoch : -1;
}

void epochs_end(const struct epochs *e, int32_t epoch, int64_t end, int32_t *found,
                int64_t *end_offset)
{
    *found = -1;
    *end_offset = -1;
    for (uint32_t i = 0; i < e->count && e->list[i].epoch <= epoch; i++) {
        *found = e->list[i].epoch;
        *end_offset = i + 1 < e->count ? e->list[i + 1].offset : end;
    }
}
