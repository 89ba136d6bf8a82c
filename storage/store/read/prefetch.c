/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/read/prefetch.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>

/* The kernel's own read-ahead grows to the size of the reads, where the device allows. */
THRESHOLD(PREFETCH_PIECE, 1024 * 1024, DISK_ALIGN);
THRESHOLD(PREFETCH_AHEAD, 8 * 1024 * 1024, 2 * DISK_ALIGN); /* half for small fetches */
THRESHOLD(PREFETCHES_MAX, 8, 1);                            /* per store */

STAILQ_HEAD(read_queue, log_read);

struct prefetch {
    struct log *log;
    struct segment *segment;
    unsigned cuts;
    uint64_t position; /* of the piece under way */
    uint64_t until;    /* no piece begins from here on */
    struct log_read read;
    struct read_queue waiting;
};

static void prefetch_on_read(struct log_read *read);

/* The first unchecked batch from `position` on. False if none is known to begin there, or
 * a piece from there could not be lent. */
static bool prefetch_find_next(const struct log *log, const struct segment *s,
                               uint64_t position, struct marked *next)
{
    const uint64_t end = damage_checked_end(&s->damage, position);
    int64_t offset;

    *next = marks_before(&s->marks, end, UINT64_MAX);
    offset = s->base + (int64_t)next->offset;
    return !log->closed && !log->store->failed && !s->dropped && s->direct &&
           next->position == end && offset >= log->compacted.sparse_end &&
           offset < log->held_from && offset < log_hot_offset(log) &&
           end + PREFETCH_PIECE + DISK_ALIGN <= log_cache_settled_end(log, s);
}

static void prefetch_read_piece(struct prefetch *p, struct marked from)
{
    p->position = from.position;
    p->read = (struct log_read){.from = p->segment->base + (int64_t)from.offset,
                                .upto = p->log->end,
                                .max_bytes = PREFETCH_PIECE,
                                .stops_at_damage = true,
                                .lends = true,
                                .done = prefetch_on_read,
                                .is_prefetch = true};
    log_read_segment(p->log, p->segment, &p->read);
}

static void prefetch_end(struct prefetch *p)
{
    CHECK(p->segment->prefetch == p && STAILQ_EMPTY(&p->waiting));
    p->segment->prefetch = NULL;
    p->log->store->prefetches--;
    segment_unref(p->segment);
    log_unref(p->log);
    free(p);
}

static void prefetch_resume_reader(struct log *log, unsigned cuts, struct log_read *r)
{
    if (log->closed || log->cuts != cuts || r->from < log->start) {
        log_read_begin(log, r);
        r->status = STATUS_NOT_FOUND;
    } else if (!log_read_cached(log, r)) {
        log_read_cold(log, r);
        return;
    }
    r->done(r);
}

static void prefetch_on_read(struct log_read *read)
{
    struct prefetch *p = container_of(read, struct prefetch, read);
    struct read_queue waiting = STAILQ_HEAD_INITIALIZER(waiting);
    struct log *log = log_ref(p->log);
    const unsigned cuts = p->cuts;
    struct marked next;
    struct log_read *r;

    log_read_release(read);
    STAILQ_CONCAT(&waiting, &p->waiting);
    if (log->cuts == cuts && prefetch_find_next(log, p->segment, p->position, &next) &&
        next.position > p->position && next.position < p->until)
        prefetch_read_piece(p, next);
    else
        prefetch_end(p);
    while ((r = STAILQ_FIRST(&waiting)) != NULL) {
        STAILQ_REMOVE_HEAD(&waiting, prefetch_link);
        prefetch_resume_reader(log, cuts, r);
    }
    log_unref(log);
}

void prefetch_start(struct log *log, struct segment *s, uint64_t position,
                    size_t max_bytes)
{
    const uint64_t until =
        position + (max_bytes < PREFETCH_AHEAD / 2 ? PREFETCH_AHEAD / 2 : PREFETCH_AHEAD);
    struct prefetch *p = s->prefetch;
    struct marked next;

    if (p != NULL) {
        if (position <= p->position && p->until < until)
            p->until = until;
        return;
    }
    /* Small answers are copied anyway. And where more readers are at work than spans are
     * remembered, the same bytes would be checked again and again. */
    if (max_bytes < PREFETCH_PIECE / 4 || !damage_has_free_span(&s->damage))
        return;
    if (log->store->prefetches == PREFETCHES_MAX ||
        (uint64_t)log->store->prefetches * PREFETCH_PIECE >
            log->store->options.hot_bytes ||
        !prefetch_find_next(log, s, position, &next) || next.position >= until)
        return;
    p = s->prefetch = must_alloc(sizeof *p);
    *p = (struct prefetch){.log = log_ref(log),
                           .segment = segment_ref(s),
                           .cuts = log->cuts,
                           .until = until,
                           .waiting = STAILQ_HEAD_INITIALIZER(p->waiting)};
    log->store->prefetches++;
    prefetch_read_piece(p, next);
}

bool prefetch_join(struct segment *s, struct log_read *r)
{
    struct prefetch *p = s->prefetch;
    uint64_t from;

    /* With more than that checked already, another piece would not help. */
    if (p == NULL || !r->lends || r->enough_bytes >= r->max_bytes ||
        p->cuts != p->log->cuts || r->from < s->base ||
        !marks_find(&s->marks, (uint64_t)(r->from - s->base), &from) ||
        from > p->position || p->position - from > r->enough_bytes)
        return false;
    MARK("read waits for a prefetch");
    STAILQ_INSERT_TAIL(&p->waiting, r, prefetch_link);
    return true;
}
