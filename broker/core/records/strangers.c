/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/strangers.h"

#include "proto/base/memory.h"
#include "proto/record/marker.h"

#include <stdlib.h>
#include <string.h>

void strangers_release(struct strangers *s)
{
    free(s->list);
    *s = (struct strangers){0};
}

/* Numbers wrap to 0 after INT32_MAX. */
static bool is_before(int32_t a, int32_t b)
{
    return a != b && (((uint32_t)b - (uint32_t)a) & INT32_MAX) <= INT32_MAX / 2;
}

static size_t find(const struct strangers *s, int64_t id)
{
    size_t i = 0;

    while (i < s->count && s->list[i].id != id)
        i++;
    return i;
}

static void forget(struct strangers *s, size_t i)
{
    s->count--;
    memmove(s->list + i, s->list + i + 1, (s->count - i) * sizeof *s->list);
}

enum status strangers_check(const struct strangers *s, const struct batch *b,
                            bool is_doubtful, int64_t now_ms)
{
    const size_t i = find(s, b->producer_id);
    const struct stranger *known = i < s->count ? &s->list[i] : NULL;

    if (known != NULL && known->epoch == b->producer_epoch &&
        now_ms - known->at_ms < STRANGERS_KEPT_MS) {
        if (known->sequence == b->base_sequence)
            return STATUS_OK;
        if (is_before(known->sequence, b->base_sequence))
            return STATUS_AFTER_REFUSED;
    }
    return is_doubtful && b->base_sequence != 0 ? STATUS_AFTER_REFUSED : STATUS_OK;
}

void strangers_refused(struct strangers *s, const struct batch *b, int64_t now_ms)
{
    const size_t i = find(s, b->producer_id);
    struct stranger now = {b->producer_id, b->producer_epoch, b->base_sequence, now_ms};

    if (i < s->count) {
        const struct stranger before = s->list[i];

        if (before.epoch > now.epoch)
            return;
        if (before.epoch == now.epoch && is_before(before.sequence, now.sequence) &&
            now_ms - before.at_ms < STRANGERS_KEPT_MS)
            return;
        forget(s, i);
    } else if (s->count == STRANGERS_MAX) {
        forget(s, 0);
    }
    s->list = must_realloc(s->list, (s->count + 1) * sizeof *s->list);
    s->list[s->count++] = now;
}

void strangers_forget_producer(struct strangers *s, int64_t producer_id)
{
    const size_t i = find(s, producer_id);

    if (i < s->count)
        forget(s, i);
    if (s->count == 0)
        strangers_release(s);
}

void strangers_taken(struct strangers *s, const struct batch *b)
{
    strangers_forget_producer(s, b->producer_id);
}

void strangers_forget_transactional(struct strangers *s)
{
    for (size_t i = s->count; i > 0; i--)
        if (producer_is_transactional(s->list[i - 1].id))
            forget(s, i - 1);
}
