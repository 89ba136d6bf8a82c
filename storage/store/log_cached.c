/* SPDX-License-Identifier: Apache-2.0
 *
 * Reading through the system's cache. What one consumer has read from the disk the next
 * one is sent from there, without a copy and without a look at it: where batches begin
 * was noted when they were first read (marks.h), and that they are whole (damage.h). The
 * cache is told in time what a reader needs next.
 *
 * A check holds for the copy in the cache, not for the disk. So a segment's checked spans
 * are forgotten when any of their pages is found evicted, which is tested before each
 * read that could bring them back. Another process can bring them back unnoticed;
 * therefore they also expire. */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/journal/hot_buffer.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>

THRESHOLD(LEND_LEAST, 64 * 1024, 64); /* less is quicker copied than sent from a file */
THRESHOLD(AHEAD_MOST, 8 * 1024 * 1024, 8 * DISK_ALIGN);
THRESHOLD(CHECKED_MS, 60000, 100); /* how long checked spans are trusted */

enum {
    AHEAD_PIECES = 8,
    /* How far behind a read the kernel's own read-ahead is assumed to reach. */
    KERNEL_AHEAD_MAX = 32 * 1024 * 1024,
};

/* Up to where nobody writes to the file's blocks any more: the last one is written again
 * as long as the segment grows. */
static uint64_t settled_end(const struct log *log, const struct segment *s)
{
    const bool is_complete = log->flushing != NULL && s->base < log->flushing->base;

    return is_complete ? s->flushed : s->flushed & ~(uint64_t)(DISK_ALIGN - 1);
}

/* ---- checked spans -------------------------------------------------------------------
 */

static unsigned cache_refills(const struct disk *d)
{
    return d->refills != NULL ? atomic_load(d->refills) : 0;
}

void log_cache_note_checked(struct log *log, struct segment *s, uint64_t from,
                            uint64_t upto)
{
    if (s->damage.whole_count == 0) {
        s->damage.whole_ms = log->store->now.mono_ms;
        s->damage.whole_refills = cache_refills(log->store->disk);
    }
    damage_note_whole(&s->damage, from, upto);
}

static void cache_expire_checked(const struct log *log, struct segment *s)
{
    if (log->store->now.mono_ms - s->damage.whole_ms >= CHECKED_MS ||
        s->damage.whole_refills != cache_refills(log->store->disk))
        damage_forget_checked(&s->damage);
}

/* Whether these checked bytes are still in the cache. If not, no span stays. */
static bool cache_confirm_checked(const struct log *log, struct segment *s, uint64_t from,
                                  uint64_t upto)
{
    if (disk_cache_holds(log->store->disk, s->cached, from, upto - from) == upto - from)
        return true;
    damage_forget_checked(&s->damage);
    return false;
}

/* Call before reading these bytes through the cache. True: they are checked and present,
 * so the read takes nothing from the disk. */
static bool cache_prepare_read(const struct log *log, struct segment *s, uint64_t from,
                               uint64_t upto)
{
    const uint64_t reach = upto + KERNEL_AHEAD_MAX;

    cache_expire_checked(log, s);
    if (damage_is_checked(&s->damage, from, upto))
        return cache_confirm_checked(log, s, from, upto);
    for (unsigned i = 0; i < s->damage.whole_count; i++) {
        const struct span span = s->damage.whole[i];

        if (span.from < reach && span.upto > from)
            cache_confirm_checked(log, s, span.from > from ? span.from : from,
                                  span.upto < reach ? span.upto : reach);
    }
    return false;
}

/* ---- ahead ---------------------------------------------------------------------------
 */

/* A read for the cache alone: all of it goes into the same memory, which nobody looks at.
 */
struct ahead {
    struct store *store;
    struct segment *segment;
    struct segment_wait wait;
    struct disk_op op;
    struct buf *waste;
    struct iovec iov[AHEAD_PIECES];
};

/* What the disk does not give is told to who reads it. */
static void on_ahead(struct disk_op *op)
{
    struct ahead *a = container_of(op, struct ahead, op);

    store_done(a->store);
    segment_leave(a->segment);
    segment_unref(a->segment);
    buf_unref(a->waste);
    free(a);
}

static void on_open(struct segment_wait *w, enum status status)
{
    struct ahead *a = container_of(w, struct ahead, wait);

    CHECK(status == STATUS_OK); /* it was open already */
    store_submit(a->store, &a->op);
}

static void fill_cache(struct log *log, struct segment *s, uint64_t from, uint64_t upto)
{
    struct ahead *a = must_zalloc(sizeof *a);
    const size_t piece = AHEAD_MOST / AHEAD_PIECES;
    unsigned n = 0;

    CHECK(from < upto && upto - from <= AHEAD_MOST);
    a->store = log->store;
    a->segment = segment_ref(s);
    a->waste = &hot_buffer_new(log->store->large_pieces, piece)->buf;
    for (uint64_t at = from; at < upto; at += piece)
        a->iov[n++] = (struct iovec){a->waste->data,
                                     upto - at < piece ? (size_t)(upto - at) : piece};
    a->wait.ready = on_open;
    a->op = (struct disk_op){.kind = DISK_READ,
                             .file = s->cached,
                             .offset = from,
                             .iov = a->iov,
                             .iov_count = n,
                             .done = on_ahead};
    segment_use(s, &a->wait);
}

/* The system reads ahead, but on most machines too little. Where the segment still grows
 * it must not at all: what is in the cache holds up who writes there. */
void log_read_ahead(struct log *log, struct segment *s, uint64_t position,
                    size_t max_bytes)
{
    const uint64_t end = settled_end(log, s);
    const uint64_t way = max_bytes < AHEAD_MOST / 2 ? AHEAD_MOST / 2 : AHEAD_MOST;
    const bool exact = log->flushing == s && position + AHEAD_MOST > end;
    uint64_t upto = position + way < end ? position + way : end;

    if (exact != s->exact)
        disk_read_ahead(log->store->disk, s->cached, !exact);
    s->exact = exact;
    if (s->ahead < position || s->ahead > position + way)
        s->ahead = position; /* another reader */
    if (upto <= s->ahead || (upto < end && upto - s->ahead < way / 2))
        return;
    if (!cache_prepare_read(log, s, s->ahead, upto) &&
        disk_cache_holds(log->store->disk, s->cached, upto - 1, 1) == 0)
        fill_cache(log, s, s->ahead, upto);
    s->ahead = upto;
}

/* ---- lending -------------------------------------------------------------------------
 */

disk_file log_cached_file(struct log *log, struct segment *s, const struct log_read *r,
                          uint64_t from, uint64_t end)
{
    if (!r->lends || end > settled_end(log, s) || segment_cached(s) == DISK_NO_FILE)
        return DISK_NO_FILE;
    cache_prepare_read(log, s, from, end);
    return s->cached;
}

struct slice log_lend(struct log *log, struct segment *s, uint64_t from, uint64_t upto,
                      int64_t next)
{
    struct slice lent;
    int64_t until;

    /* Writes through the cache would change pages that a socket still references. */
    if (upto - from < LEND_LEAST || next > log->held_from || s->cached == DISK_NO_FILE ||
        !s->direct)
        return (struct slice){0};
    lent = disk_lend(log->store->disk, s->cached, from, (size_t)(upto - from));
    if (disk_is_lent(&lent)) {
        struct disk_loan *loan = container_of(lent.buf, struct disk_loan, buf);

        loan->next_offset = next;
        loan->sparse_end = log->compacted.sparse_end;
        loan->last_epoch = epochs_at(&log->epochs, next - 1, &until);
    }
    return lent;
}

/* The first place behind `from` at which somebody must look at the bytes again. */
static uint64_t known_end(const struct log *log, const struct segment *s, uint64_t from,
                          int64_t offset)
{
    const struct gap *gap = damage_next(&s->damage, from, offset);
    uint64_t end = damage_checked_end(&s->damage, from);

    if (end > settled_end(log, s))
        end = settled_end(log, s);
    return gap != NULL && gap->position < end ? gap->position : end;
}

/* What is not committed may be cut and written anew while it is being sent. */
static int64_t committed(const struct log *log, int64_t offset)
{
    return offset < log->held_from ? offset : log->held_from;
}

/* Where an answer may end that begins at `from` with the batch that has r->from. */
static struct marked end_of_answer(struct log *log, struct segment *s,
                                   const struct log_read *r, uint64_t from)
{
    uint64_t end = known_end(log, s, from, r->from);

    if (end > from + r->max_bytes)
        end = from + r->max_bytes;
    return marks_before(&s->marks, end, (uint64_t)(committed(log, r->upto) - s->base));
}

bool log_read_cached(struct log *log, struct log_read *r)
{
    struct segment *s;
    struct slice lent;
    struct marked end;
    uint64_t from;

    if (!r->lends || r->from < log->start || r->from >= committed(log, r->upto) ||
        r->upto > log->end || r->from < log->compacted.sparse_end)
        return false;
    s = log->segments[log_find_segment(log, r->from)];
    if (s->cached == DISK_NO_FILE ||
        !marks_find(&s->marks, (uint64_t)(r->from - s->base), &from))
        return false;
    cache_expire_checked(log, s);
    end = end_of_answer(log, s, r, from);
    if (end.position < from + LEND_LEAST || end.position - from < r->enough_bytes ||
        !cache_confirm_checked(log, s, from, end.position))
        return false;
    lent = log_lend(log, s, from, end.position, s->base + (int64_t)end.offset);
    if (lent.buf == NULL)
        return false;
    log_read_begin(log, r);
    log_read_add(r, lent);
    log_read_ahead(log, s, end.position, r->max_bytes);
    log->store->stats.cold_reads++;
    log->store->stats.cold_read_bytes += r->bytes;
    return true;
}
