/* SPDX-License-Identifier: Apache-2.0
 *
 * Reading through the system's cache. What one consumer has read from the disk the next
 * one is sent from there, without a copy and without a look at it: where batches begin
 * was noted when they were first read (marks.h), and that they are whole (damage.h). What
 * a reader needs next is read and checked in time (prefetch.h).
 *
 * A check holds for the copy in the cache, not for the disk. So a segment's checked spans
 * are forgotten when any of their pages is found evicted, which is tested before each
 * read that could bring them back. Another process can bring them back unnoticed;
 * therefore they also expire. A consumer that receives a damaged batch cannot report it,
 * but asks for the same offset again; then they expire much sooner. */
#include "proto/base/check.h"
#include "proto/base/threshold.h"
#include "storage/store/read/prefetch.h"
#include "storage/store/store_inner.h"

#include <string.h>

THRESHOLD(LEND_LEAST, 64 * 1024, 64); /* less is quicker copied than sent from a file */
/* So near the end of a growing segment the kernel must not read ahead: what is in the
 * cache holds up who writes there. */
THRESHOLD(EXACT_BYTES, 8 * 1024 * 1024, 8 * DISK_ALIGN);
THRESHOLD(CHECKED_MS, 60000, 100); /* how long checked spans are trusted */
/* The same after a repeated request. Consumers that read side by side repeat requests
 * too, and must still share checks. */
THRESHOLD(REPEATED_CHECKED_MS, 1000, 10);

enum {
    /* How far behind a read the kernel's own read-ahead is assumed to reach. */
    KERNEL_AHEAD_MAX = 32 * 1024 * 1024,
};

uint64_t log_cache_settled_end(const struct log *log, const struct segment *s)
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

static void cache_note_request(const struct log *log, struct segment *s, int64_t offset)
{
    int64_t *requested = s->damage.requested;
    size_t at = 0;

    while (at < DAMAGE_REQUESTS - 1 && requested[at] != offset + 1)
        at++;
    if (requested[at] == offset + 1 &&
        log->store->now.mono_ms - s->damage.whole_ms >= REPEATED_CHECKED_MS)
        damage_forget_checked(&s->damage);
    memmove(requested + 1, requested, at * sizeof *requested);
    requested[0] = offset + 1;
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

/* Call before reading these bytes through the cache. */
static void cache_prepare_read(const struct log *log, struct segment *s, uint64_t from,
                               uint64_t upto)
{
    const uint64_t reach = upto + KERNEL_AHEAD_MAX;

    cache_expire_checked(log, s);
    if (damage_is_checked(&s->damage, from, upto)) {
        cache_confirm_checked(log, s, from, upto);
        return;
    }
    for (unsigned i = 0; i < s->damage.whole_count; i++) {
        const struct span span = s->damage.whole[i];

        if (span.from < reach && span.upto > from)
            cache_confirm_checked(log, s, span.from > from ? span.from : from,
                                  span.upto < reach ? span.upto : reach);
    }
}

/* ---- lending -------------------------------------------------------------------------
 */

disk_file log_cached_file(struct log *log, struct segment *s, const struct log_read *r,
                          uint64_t from, uint64_t end)
{
    const bool exact =
        log->flushing == s && end + EXACT_BYTES > log_cache_settled_end(log, s);

    if (!r->lends || end > log_cache_settled_end(log, s) ||
        segment_cached(s) == DISK_NO_FILE)
        return DISK_NO_FILE;
    if (exact != s->exact)
        disk_read_ahead(log->store->disk, s->cached, !exact);
    s->exact = exact;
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

    if (end > log_cache_settled_end(log, s))
        end = log_cache_settled_end(log, s);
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
        r->upto > log->end || !log_list_aborted(log, r))
        return false;
    s = log->segments[log_find_segment(log, r->from)];
    cache_note_request(log, s, r->from);
    if (r->from < log->compacted.sparse_end || s->cached == DISK_NO_FILE ||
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
    prefetch_start(log, s, end.position, r->max_bytes);
    log->store->stats.cold_reads++;
    log->store->stats.cold_read_bytes += r->bytes;
    return true;
}
