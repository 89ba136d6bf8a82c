/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/repair/repair.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/record/marker.h"
#include "storage/store/log/log_invariant.h"
#include "storage/store/repair/scrub.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>
#include <string.h>

/* Failed reads of the last block after which a repair in place is given up. */
THRESHOLD(TAIL_TRIES, 3, 1);

static struct gap *repair_find_gap(const struct segment *s, int64_t from, int64_t next)
{
    for (uint32_t i = 0; i < s->damage.gap_count; i++)
        if (s->damage.gaps[i].from == from && s->damage.gaps[i].next >= next &&
            s->damage.gaps[i].next > from)
            return &s->damage.gaps[i];
    return NULL;
}

static struct gap *repair_next_gap(const struct log *log, int64_t after,
                                   struct segment **s)
{
    if (after < log->start)
        after = log->start;
    for (uint32_t n = log_find_segment(log, after); n < log->segment_count; n++) {
        const struct damage *d = &log->segments[n]->damage;

        *s = log->segments[n];
        for (uint32_t i = 0; i < d->gap_count; i++)
            if (d->gaps[i].from < d->gaps[i].next && d->gaps[i].next > after)
                return &d->gaps[i];
    }
    return NULL;
}

/* Nothing follows it in its file, and this replica has not compacted it. */
static bool repair_may_extend(const struct log *log, const struct segment *s,
                              const struct gap *gap)
{
    return gap->end == s->size && gap->next == s->next &&
           gap->from >= log->compacted.sparse_end;
}

/* The write-behind rewrites the last block of its segment, so only sealed ones are
 * repaired. A range that is damaged again lies where the disk does not keep what it is
 * given. */
static enum status repair_choose(struct log *log, int64_t after, struct segment **s,
                                 struct gap **gap)
{
    *gap = repair_next_gap(log, after, s);
    if (*gap == NULL)
        return STATUS_NOT_FOUND;
    if ((*gap)->from < log->repaired_next && (*gap)->next > log->repaired_from)
        return STATUS_CORRUPT;
    if (*s == log->flushing && log->tail_failures >= TAIL_TRIES)
        return STATUS_CORRUPT;
    if (*s == log_active(log)) {
        log_add_segment(log, log->end);
        store_mark_dirty(log->store, log);
    }
    if ((*s)->base >= log->flushing->base)
        log->store->wants_cycle = true;
    return (*s)->base >= log->flushing->base || log_is_being_cut(log) || log->is_repairing
               ? STATUS_AGAIN
               : STATUS_OK;
}

/* In a compacted range only the batch behind it shows that no other belongs into it. */
enum status repair_prepare(struct log *log, int64_t after, struct repair_range *range)
{
    struct segment *s;
    struct gap *gap;
    const enum status st = repair_choose(log, after, &s, &gap);

    if (st == STATUS_NOT_FOUND)
        return st;
    *range = (struct repair_range){gap->from, gap->next, gap->end - gap->position};
    if (gap->from < log->compacted.sparse_end || repair_may_extend(log, s, gap))
        range->bytes = UINT64_MAX;
    return st;
}

/* How many bytes at the head of `data` belong into the gap, and the offset after them.
 * The same offset and leader epoch name the same batch on every replica. Anything but an
 * exact fit needs batches that neither side has compacted: otherwise the rest might not
 * fit, or bring back what a tombstone has deleted. */
static size_t repair_fit(const struct log *log, const struct segment *s,
                         const struct gap *gap, struct bytes data, int64_t *next)
{
    const uint64_t room = gap->end - gap->position;
    bool is_dense = gap->from >= log->compacted.sparse_end;
    size_t len = 0;
    struct batch b;

    for (*next = gap->from; *next < gap->next && len < data.len; len += b.size) {
        const struct bytes rest = {data.data + len, data.len - len};

        if (batch_parse(rest, &b) || !batch_checksum_ok(&b, rest) ||
            !log_batch_follows(log, *next, &b))
            return 0;
        /* The table of transactions lacks it, so only a copy of the whole log helps. */
        if (gap->has_fill && batch_is_transactional(&b))
            return 0;
        if (b.base_offset >= gap->next) { /* the gap's last offsets were compacted away */
            *next = gap->next;
            break;
        }
        is_dense &= b.count == b.last_offset_delta + 1;
        *next = batch_next_offset(&b);
    }
    if (*next > gap->next)
        return 0;
    if (*next == gap->next && len == room)
        return len;
    if (repair_may_extend(log, s, gap)) /* an index entry has 32 bits for each of these */
        return is_dense && gap->position + len <= UINT32_MAX &&
                       *next - s->base <= UINT32_MAX
                   ? len
                   : 0;
    return is_dense && *next < gap->next && len < room ? len : 0;
}

/* The path may name another file by now, or the range may be gone. */
static bool repair_is_void(const struct repair *r)
{
    return r->log->store->failed || r->log->cuts != r->cuts || r->segment->dropped ||
           r->log->swapping;
}

/* The file has grown by batches that the segment did not know of. */
static void repair_extend_segment(struct repair *r)
{
    struct segment *s = r->segment;
    const uint8_t *data = r->iov.iov_base;
    struct batch b;

    for (size_t at = 0; at < r->iov.iov_len; at += b.size) {
        CHECK(batch_parse((struct bytes){data + at, r->iov.iov_len - at}, &b) ==
              STATUS_OK);
        if (r->position + at > index_last(&s->index).position)
            index_add(&s->index, (uint64_t)r->log->config.index_interval_bytes,
                      (struct index_entry){(uint32_t)(b.base_offset - s->base),
                                           (uint32_t)(r->position + at),
                                           s->max_timestamp});
        if (s->max_timestamp < b.max_timestamp)
            s->max_timestamp = b.max_timestamp;
    }
    s->size = s->flushed = s->written = s->reserved = r->position + r->iov.iov_len;
    s->exists = r->log->dir_unsynced = true;
    store_mark_dirty(r->log->store, r->log);
    r->log->store->wants_cycle = true;
}

bool repair_examine_again(struct log *log, int64_t from)
{
    struct segment *s;
    struct gap *gap = repair_next_gap(log, from, &s);

    if (gap == NULL || gap->position == gap->end || from != log->repaired_next ||
        from == log->examined_from)
        return false;
    log->examined_from = from;
    damage_remove_gap(&s->damage, gap);
    log_suspect(log, from);
    return true;
}

static void repair_shrink_gap(struct repair *r, struct gap *gap)
{
    MARK("a damaged range is repaired");
    gap->position += r->iov.iov_len;
    gap->from = r->next;
    /* As the file's time: the repaired records may be newer than the segment's others. */
    if (r->segment->written_ms < r->log->store->now.wall_ms)
        r->segment->written_ms = r->log->store->now.wall_ms;
    if (gap->position > gap->end) {
        gap->end = gap->position;
        repair_extend_segment(r);
    }
    if (gap->position == gap->end && gap->from == gap->next)
        damage_remove_gap(&r->segment->damage, gap);
    if (r->log->repaired_next != r->from)
        r->log->repaired_from = r->from;
    r->log->repaired_next = r->next;
    r->log->compact_after_ms = 0; /* compaction may have waited for this */
    log_forget_lost_outcomes(r->log);
    log_suspect(r->log, r->from); /* the scrub reads it back */
    DEBUG_INVARIANT(log_invariant, r->log);
}

static void repair_finish(struct repair *r)
{
    struct gap *gap = repair_find_gap(r->segment, r->from, r->next);
    struct log *log = r->log;

    if (r->status == STATUS_OK &&
        (repair_is_void(r) || gap == NULL || gap->position != r->position))
        r->status = STATUS_AGAIN;
    if (r->status == STATUS_OK)
        repair_shrink_gap(r, gap);
    log->is_repairing = false;
    scrub_after_repair(log->store, r->status == STATUS_OK ? r->segment : NULL);
    if (flush_is_wanted(log))
        flush_queue(log);
    reaper_run(log->store);
    free(r->iov.iov_base);
    segment_unref(r->segment);
    log_unref(log);
    r->done(r, r->status);
}

/* Open, write, sync, close. The write goes through the page cache, as the range is not
 * aligned. */
static void repair_on_step(struct disk_op *op)
{
    struct repair *r = container_of(op, struct repair, op);
    struct disk_op next = {.kind = DISK_CLOSE, .done = repair_on_step};

    store_done(r->log->store);
    if (r->status == STATUS_OK)
        r->status = op->status;
    if (op->kind == DISK_CLOSE || (op->kind == DISK_OPEN && op->status != STATUS_OK)) {
        repair_finish(r);
        return;
    }
    if (op->kind == DISK_OPEN)
        r->file = op->file;
    if (op->kind == DISK_OPEN && !repair_is_void(r)) {
        next.kind = DISK_WRITE;
        next.offset = r->position;
        next.iov = &r->iov;
        next.iov_count = 1;
    } else if (op->kind == DISK_OPEN) {
        r->status = STATUS_AGAIN;
    } else if (op->kind == DISK_WRITE && op->status == STATUS_OK) {
        next.kind = DISK_SYNC;
    }
    next.file = r->file;
    r->op = next;
    store_submit(r->log->store, &r->op);
}

enum status repair_start(struct repair *r, struct log *log, int64_t after,
                         struct bytes data)
{
    struct segment *s;
    struct gap *gap;
    const enum status st = repair_choose(log, after, &s, &gap);
    size_t len;

    if (st)
        return st;
    len = repair_fit(log, s, gap, data, &r->next);
    if (len == 0)
        return STATUS_CORRUPT;
    CHECK(gap->position + len <= gap->end || gap->end == s->size);
    CHECK_INVARIANT(log_invariant, log);
    log->is_repairing = true;
    r->log = log_ref(log);
    r->segment = segment_ref(s);
    r->cuts = log->cuts;
    r->from = gap->from;
    r->position = gap->position;
    r->status = STATUS_OK;
    r->iov = (struct iovec){memcpy(must_alloc(len), data.data, len), len};
    path_segment(r->path, &log->id, s->base);
    r->op = (struct disk_op){.kind = DISK_OPEN,
                             .flags = s->exists ? 0 : DISK_CREATE,
                             .path = r->path,
                             .done = repair_on_step};
    store_submit(log->store, &r->op);
    return STATUS_OK;
}
