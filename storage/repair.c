/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/repair.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/store_inner.h"

#include <stdlib.h>
#include <string.h>

static struct gap *repair_find_gap(const struct segment *s, int64_t from, int64_t next)
{
    for (uint32_t i = 0; i < s->damage.gap_count; i++)
        if (s->damage.gaps[i].from == from && s->damage.gaps[i].next >= next &&
            s->damage.gaps[i].next > from)
            return &s->damage.gaps[i];
    return NULL;
}

/* The write-behind rewrites the last block of its segment, so only sealed ones are
 * repaired. A range that is damaged again lies where the disk does not keep what it is
 * given. */
static enum status repair_choose(struct log *log, struct segment **s, struct gap **gap)
{
    int64_t from, next;

    if (!log_first_gap(log, &from, &next))
        return STATUS_NOT_FOUND;
    *s = log->segments[log_find_segment(log, from)];
    *gap = repair_find_gap(*s, from, next);
    if (*gap == NULL || (*gap)->position == (*gap)->end ||
        (from < log->repaired_next && next > log->repaired_from))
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

enum status repair_prepare(struct log *log, int64_t *from, uint64_t *bytes)
{
    struct segment *s;
    struct gap *gap;
    const enum status st = repair_choose(log, &s, &gap);

    if (st)
        return st;
    *from = gap->from;
    *bytes =
        gap->from < log->compacted.sparse_end ? UINT64_MAX : gap->end - gap->position;
    return STATUS_OK;
}

/* How many bytes at the head of `data` belong into the gap, and the offset after them.
 * The same offset and leader epoch name the same batch on every replica. A part of the
 * gap is taken only if no side has compacted it: otherwise the rest might not fit. */
static size_t repair_fit(const struct log *log, const struct gap *gap, struct bytes data,
                         int64_t *next)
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
        if (b.base_offset >= gap->next) { /* the gap's last offsets were compacted away */
            *next = gap->next;
            break;
        }
        is_dense &= b.count == b.last_offset_delta + 1;
        *next = batch_next_offset(&b);
    }
    if (*next == gap->next)
        return len == room ? len : 0;
    return *next < gap->next && len < room && is_dense ? len : 0;
}

/* The path may name another file by now, or the range may be gone. */
static bool repair_is_void(const struct repair *r)
{
    return r->log->store->failed || r->log->cuts != r->cuts || r->segment->dropped ||
           r->log->swapping;
}

static void repair_shrink_gap(struct repair *r, struct gap *gap)
{
    struct damage *d = &r->segment->damage;

    MARK("a damaged range is repaired");
    gap->position += r->iov.iov_len;
    gap->from = r->next;
    if (gap->position == gap->end && gap->from == gap->next) {
        d->gap_count--;
        memmove(gap, gap + 1, (size_t)(d->gaps + d->gap_count - gap) * sizeof *gap);
    }
    if (r->log->repaired_next != r->from)
        r->log->repaired_from = r->from;
    r->log->repaired_next = r->next;
    r->log->compact_after_ms = 0; /* compaction may have waited for this */
    log_suspect(r->log, r->from); /* the scrub reads it back */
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
    if (flush_is_wanted(log))
        flush_queue(log);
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

enum status repair_start(struct repair *r, struct log *log, struct bytes data)
{
    struct segment *s;
    struct gap *gap;
    const enum status st = repair_choose(log, &s, &gap);
    size_t len;

    if (st)
        return st;
    len = repair_fit(log, gap, data, &r->next);
    if (len == 0)
        return STATUS_CORRUPT;
    CHECK(gap->position + len <= gap->end && gap->end <= s->flushed);
    log->is_repairing = true;
    r->log = log_ref(log);
    r->segment = segment_ref(s);
    r->cuts = log->cuts;
    r->from = gap->from;
    r->position = gap->position;
    r->status = STATUS_OK;
    r->iov = (struct iovec){memcpy(must_alloc(len), data.data, len), len};
    path_segment(r->path, &log->id, s->base);
    r->op = (struct disk_op){.kind = DISK_OPEN, .path = r->path, .done = repair_on_step};
    store_submit(log->store, &r->op);
    return STATUS_OK;
}
