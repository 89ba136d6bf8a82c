/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/repair/scrub.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/threshold.h"
#include "storage/journal/hot_buffer.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>

THRESHOLD(PIECE, LOG_READ_SMALL, 64);
THRESHOLD(LOGS_PER_TICK, 1024, 2);
THRESHOLD(SUSPECTS_USED, SUSPECTS_MAX, 1);
/* A shorter read counts as this much against the rate: it may have to open a file. */
THRESHOLD(READ_COST_MIN, 16 * 1024, 64);

enum {
    REFUSED_MS = 10000, /* a disk may stumble */
    /* Active segments are part of a pass at most this often, so that an idle broker with
     * little data does not read it every second. */
    ACTIVE_EVERY_MS = 10000,
    RETRY_MS = 3000, /* between two reads of a segment's unreadable gaps */
};

static struct store *store_of(struct scrub *u)
{
    return container_of(u, struct store, scrub);
}

static void go_on(struct scrub *u);

/* ---- what to look at -----------------------------------------------------------------
 */

static void forget_suspect(struct scrub *u, unsigned i)
{
    log_unref(u->suspects[i].log);
    segment_unref(u->suspects[i].segment);
    u->suspects[i] = u->suspects[--u->suspect_count];
}

/* Without room nothing is lost: whoever reads there again asks again. */
void scrub_suspect(struct log *log, struct segment *segment, int64_t offset)
{
    struct scrub *u = &log->store->scrub;

    if (log->closed || segment->dropped || segment->base > log->flushing->base ||
        u->suspect_count == SUSPECTS_USED)
        return;
    for (unsigned i = 0; i < u->suspect_count; i++)
        if (u->suspects[i].segment == segment)
            return;
    u->suspects[u->suspect_count++] =
        (struct suspect){log_ref(log), segment_ref(segment), offset};
    go_on(u);
}

void scrub_retry_unreadable(struct log *log, struct segment *segment)
{
    struct damage *d = &segment->damage;
    const int64_t now_ms = log->store->now.mono_ms;

    for (uint32_t i = 0; i < d->gap_count && now_ms >= d->retry_ms; i++) {
        const struct gap *gap = &d->gaps[d->retries++ % d->gap_count];

        if (!gap->is_unreadable)
            continue;
        d->retry_ms = now_ms + RETRY_MS;
        scrub_suspect(log, segment, gap->from);
    }
}

/* From a place that the index knows on. Where the write-behind is at work, the file ends
 * with what it has brought there. */
static void begin(struct scrub *u, struct log *log, struct segment *segment,
                  struct index_entry from)
{
    u->log = log_ref(log);
    u->segment = segment_ref(segment);
    u->cuts = log->cuts;
    u->position = from.position;
    u->next = segment->base + from.offset;
    u->limit = segment->flushed;
    u->end = segment == log->flushing ? log->flushed : segment->next;
    u->in_gap = u->has_jumped = u->careful = u->is_outdated = u->is_in_old_gap = false;
    u->need = 0;
}

static void stop(struct scrub *u)
{
    log_unref(u->log);
    segment_unref(u->segment);
    u->log = NULL;
    u->segment = NULL;
    index_release(&u->saved_index);
}

/* A truncation may learn its position, and shorten the segment, after it was counted. */
static bool is_void(const struct scrub *u)
{
    return u->log->closed || u->segment->dropped || u->cuts != u->log->cuts ||
           u->limit > u->segment->flushed;
}

/* What was read before or during a repair would show the repaired range as damaged again,
 * which means that the disk does not keep it. */
static bool scrub_overlaps_repair(const struct scrub *u)
{
    return u->log->is_repairing || u->is_outdated;
}

/* The entry before the one that led there: it may be the index that is wrong. */
static void begin_suspect(struct scrub *u)
{
    const struct suspect *p = &u->suspects[0];
    struct index_entry from =
        index_find(&p->segment->index, (uint64_t)(p->offset - p->segment->base));

    if (from.offset > 0)
        from = index_find(&p->segment->index, from.offset - 1);
    u->urgent = true;
    begin(u, p->log, p->segment, from);
}

/* The next segment of the log that is being walked. Until a truncation is carried out,
 * the last file holds batches that are no longer the log's. */
static struct segment *scrub_next_segment(const struct scrub *u)
{
    const struct log *log = u->walked;

    if (log == NULL || log->closed)
        return NULL;
    for (uint32_t i = log_find_segment(log, u->walked_upto);
         i < log->segment_count && log->segments[i]->base <= log->flushing->base; i++) {
        struct segment *s = log->segments[i];

        if (s == log->flushing &&
            (!u->includes_active || log->cut != NULL || s->flushed == 0))
            break;
        if (s->base >= u->walked_end)
            break;
        if (s->base >= u->walked_upto && s->next > s->base)
            return s;
    }
    return NULL;
}

static void walk_next_log(struct scrub *u)
{
    const int64_t now_ms = store_of(u)->now.mono_ms;

    if (u->walked != NULL) {
        log_unref(u->walked);
    } else { /* a pass begins */
        u->includes_active = now_ms >= u->active_due_ms;
        if (u->includes_active)
            u->active_due_ms = now_ms + ACTIVE_EVERY_MS;
    }
    u->walked = map_next(&store_of(u)->logs, &u->log_at);
    u->walked_upto = 0;
    if (u->walked != NULL) {
        u->walked_end = log_ref(u->walked)->end;
        return;
    }
    u->log_at = 0;
    if (u->includes_active)
        store_of(u)->stats.scrub_pass_ms = now_ms;
}

static void begin_next(struct scrub *u)
{
    for (uint32_t i = 0; i < LOGS_PER_TICK; i++) {
        struct segment *segment = scrub_next_segment(u);

        if (segment != NULL) {
            u->walked_upto = segment->base + 1;
            u->urgent = false;
            begin(u, u->walked, segment, (struct index_entry){0});
            return;
        }
        walk_next_log(u);
        if (u->walked == NULL)
            break;
    }
    u->left = 0;
}

/* ---- looking -------------------------------------------------------------------------
 */

static void open_gap(struct scrub *u)
{
    if (u->in_gap)
        return;
    u->in_gap = true;
    u->gap = (struct gap){.position = u->position, .from = u->next};
}

/* The gap ends here, where the batch at `next` stands or nothing more. */
static void close_gap(struct scrub *u, int64_t next)
{
    const struct store_options *o = &store_of(u)->options;

    u->in_gap = false;
    u->gap.end = u->position;
    u->gap.next = next;
    if (!damage_note_gap(&u->segment->damage, &u->gap) || u->gap.from == next)
        return;
    MARK("damaged records are found");
    u->gaps_found++;
    u->segment->hint_offset = -1;
    damage_forget_checked(&u->segment->damage);
    if (o->on_damaged != NULL)
        o->on_damaged(o->ctx, u->log, u->gap.from, next);
}

/* Behind damage any batch will do that can stand there. */
static bool may_stand_here(const struct scrub *u, const struct batch *b)
{
    if (batch_next_offset(b) > u->end)
        return false;
    if (!u->in_gap)
        return log_batch_follows(u->log, u->next, b);
    return b->base_offset >= u->gap.from && log_batch_follows(u->log, b->base_offset, b);
}

/* The next position at which a batch is known to begin, or the limit. Evicted entries
 * are read back, so that damage costs no more records when memory is short. */
static uint64_t scrub_next_indexed(struct scrub *u)
{
    const struct segment *s = u->segment;
    uint64_t known = u->limit;
    struct index_entry e;
    char path[PATH_BYTES];
    uint8_t *data;
    size_t len;

    path_index(path, &s->id, s->base);
    if (s->index.evicted > 0 && u->saved_index.count == 0 && u->log->cut == NULL &&
        disk_read_all(s->files->disk, path, 2 * s->index_length, &data, &len) ==
            STATUS_OK) {
        index_decode(&u->saved_index, (struct bytes){data, len}, s->base,
                     (uint64_t)u->log->config.index_interval_bytes, u->limit);
        free(data);
    }
    if (index_after(&u->saved_index, u->position, &e) && e.position < known)
        known = e.position;
    return index_after(&s->index, u->position, &e) && e.position < known ? e.position
                                                                         : known;
}

/* On to where the next batch may stand. */
static void step_over(struct scrub *u, int64_t size)
{
    const uint64_t known = scrub_next_indexed(u);

    open_gap(u);
    u->has_jumped = false;
    if (size >= BATCH_HEADER && (uint64_t)size < known - u->position)
        u->position += (uint64_t)size;
    else
        u->position = known;
}

static void scrub_note_intact_batch(struct scrub *u, const struct batch *b)
{
    struct damage *d = &u->segment->damage;
    const uint32_t gaps = d->gap_count;

    u->is_in_old_gap = !PLANT(62) && damage_note_batch(d, u->position, b);
    if (u->is_in_old_gap || d->gap_count < gaps)
        log_forget_lost_outcomes(u->log);
}

/* One batch of what was read; false if more of it must be read first. */
static bool look_at_batch(struct scrub *u, struct bytes data, bool file_ends)
{
    int64_t size = damage_batch_size_in_log(&u->log->id, data);
    bool fits = size <= 0 || (uint64_t)size <= u->limit - u->position;
    struct batch b;

    if (fits && (size == 0 || (size > 0 && (size_t)size > data.len)) && !file_ends) {
        u->need = size > 0 ? (size_t)size : BATCH_HEADER;
        return false;
    }
    if (batch_parse(data, &b) || !batch_checksum_ok(&b, data)) {
        step_over(u, file_ends && data.len == 0 ? 0 : size);
        return true;
    }
    if (!may_stand_here(u, &b)) {
        /* No checksum covers offsets, so either of the two may be the damaged one. */
        if (u->has_jumped && b.base_offset < u->next) {
            u->in_gap = true;
            u->gap = u->jump;
        }
        step_over(u, size);
        u->gap.has_fill |= damage_is_fill(&b);
        return true;
    }
    u->has_jumped = !u->in_gap && b.base_offset > u->next;
    u->jump = (struct gap){.position = u->position, .from = u->next};
    if (u->in_gap)
        close_gap(u, b.base_offset);
    scrub_note_intact_batch(u, &b);
    u->position += b.size;
    u->next = batch_next_offset(&b);
    return true;
}

static bool has_seen_enough(const struct scrub *u)
{
    return u->urgent && !u->in_gap && !u->is_in_old_gap &&
           (u->has_jumped ? u->jump.from : u->next) > u->suspects[0].offset;
}

static void finish(struct scrub *u)
{
    if (!store_of(u)->failed && !is_void(u) && u->position >= u->limit &&
        (u->in_gap || u->next < u->end)) {
        open_gap(u);
        close_gap(u, u->end);
    }
    stop(u);
    if (u->urgent)
        forget_suspect(u, 0);
}

static void look(struct scrub *u, size_t bytes)
{
    const uint64_t have = u->at + bytes;
    const bool file_ends = bytes < u->iov.iov_len;

    damage_note_read(&u->segment->damage, u->at, u->at + u->iov.iov_len);
    u->need = 0;
    while (u->position < u->limit && u->need == 0 && !has_seen_enough(u)) {
        uint64_t upto = have < u->limit ? have : u->limit;
        struct bytes data = {0};

        if (u->position < upto)
            data = (struct bytes){u->piece->data + (u->position - u->at),
                                  (size_t)(upto - u->position)};
        else if (!file_ends)
            break;
        if (!look_at_batch(u, data, file_ends || upto == u->limit))
            break;
    }
    if (u->position >= u->limit || has_seen_enough(u))
        finish(u);
}

/* ---- reading -------------------------------------------------------------------------
 */

/* Nothing could be read from here on. Smaller pieces tell where exactly; and only if that
 * lasts does the place become an unreadable gap. */
static void stumble(struct scrub *u)
{
    struct damage *d = &u->segment->damage;
    const int64_t now_ms = store_of(u)->now.mono_ms;

    if (!u->careful) {
        u->careful = true;
    } else if (d->refused_ms == 0 || now_ms - d->refused_ms < REFUSED_MS) {
        if (d->refused_ms == 0) {
            d->refused = (struct span){u->at, u->at + u->iov.iov_len};
            d->refused_ms = now_ms;
        }
        u->in_gap = false;
        u->next = u->end;
        u->limit = u->position;
        finish(u);
    } else {
        step_over(u, 0);
        u->gap.is_unreadable = !PLANT(62);
    }
}

static void on_read(struct disk_op *op)
{
    struct scrub *u = container_of(op, struct scrub, op);
    struct store *s = store_of(u);

    store_done(s);
    segment_leave(u->segment);
    u->reading = false;
    s->stats.scrubbed_bytes += op->bytes;
    if (!u->urgent)
        u->left -= (int64_t)(op->bytes > READ_COST_MIN ? op->bytes : READ_COST_MIN);
    if (s->failed || is_void(u))
        finish(u);
    else if (!scrub_overlaps_repair(u) && op->status != STATUS_OK)
        stumble(u);
    else if (!scrub_overlaps_repair(u))
        look(u, op->bytes);
    buf_unref(u->piece);
    go_on(u);
}

/* A file that is gone has nothing from its beginning on. */
static void on_ready(struct segment_wait *w, enum status status)
{
    struct scrub *u = container_of(w, struct scrub, wait);

    if (status != STATUS_OK) {
        buf_unref(u->piece);
        u->reading = false;
        if (scrub_overlaps_repair(u)) {
            go_on(u);
            return;
        }
        if (status == STATUS_NOT_FOUND) {
            u->position = 0;
            u->next = u->segment->base;
            open_gap(u);
            u->position = u->limit;
        }
        finish(u);
        go_on(u);
        return;
    }
    u->iov.iov_base = u->piece->data;
    u->op = (struct disk_op){.kind = DISK_READ,
                             .file = u->segment->file,
                             .offset = u->at,
                             .iov = &u->iov,
                             .iov_count = 1,
                             .done = on_read};
    store_submit(store_of(u), &u->op);
}

static void read_piece(struct scrub *u)
{
    uint64_t end = u->position + (u->need > PIECE ? u->need : PIECE);
    const uint64_t known = u->careful ? scrub_next_indexed(u) : u->limit;

    end = end < u->limit ? end : u->limit;
    if (known < end && known >= u->position + u->need)
        end = known;
    end = disk_padded(end);
    u->at = u->position & ~(uint64_t)(DISK_ALIGN - 1);
    u->iov.iov_len = (size_t)(end - u->at);
    u->piece = &hot_buffer_new(store_of(u)->small_pieces, u->iov.iov_len)->buf;
    u->reading = true;
    u->wait.ready = on_ready;
    segment_use(u->segment, &u->wait);
}

/* What is urgent comes first: the segment that waits for the next tick is begun again. */
static void make_way(struct scrub *u)
{
    if (u->log == NULL || u->urgent || u->suspect_count == 0)
        return;
    u->walked_upto = u->segment->base;
    stop(u);
}

/* The suspect stays, and the background pass returns to the segment. */
static void scrub_restart_if_outdated(struct scrub *u)
{
    if (u->log == NULL || !u->is_outdated)
        return;
    if (!u->urgent)
        u->walked_upto = u->segment->base;
    stop(u);
}

static void go_on(struct scrub *u)
{
    while (!u->reading && !store_of(u)->failed) {
        scrub_restart_if_outdated(u);
        make_way(u);
        if (u->log == NULL && u->suspect_count > 0)
            begin_suspect(u);
        else if (u->log == NULL && u->left > 0)
            begin_next(u);
        if (u->log == NULL || u->log->is_repairing || (!u->urgent && u->left <= 0))
            return;
        if (is_void(u) || u->position >= u->limit)
            finish(u);
        else
            read_piece(u);
    }
}

void scrub_after_repair(struct store *s, const struct segment *changed)
{
    struct scrub *u = &s->scrub;

    if (u->log == NULL)
        return;
    u->is_outdated |= u->segment == changed;
    go_on(u);
}

/* Bytes that went to and from the disk for others. */
static uint64_t others_use(const struct store *s)
{
    struct journal_stats journal;

    journal_stats(s->journal, &journal);
    return journal.bytes_written + s->stats.segment_bytes_written +
           s->stats.cold_read_bytes + s->stats.compaction_bytes_read;
}

void scrub_tick(struct store *s)
{
    struct scrub *u = &s->scrub;
    uint64_t used = others_use(s);
    bool busy = used - u->used_by_others > (uint64_t)u->rate;

    u->used_by_others = used;
    u->left = busy ? (u->rate + 1) / 2 : u->rate;
    go_on(u);
}

void store_scrub(struct store *s, int64_t bytes_per_second)
{
    s->scrub.rate = bytes_per_second;
}

int64_t store_scrub_rate(const struct store *s)
{
    return s->scrub.rate;
}

uint64_t store_await_scrub(struct store *s)
{
    const struct scrub *u = &s->scrub;

    while (u->suspect_count > 0 &&
           (u->reading || (u->log != NULL && u->log->is_repairing)))
        disk_poll(s->disk, true);
    return u->gaps_found;
}

void scrub_release(struct store *s)
{
    struct scrub *u = &s->scrub;

    if (u->log != NULL)
        stop(u);
    while (u->suspect_count > 0)
        forget_suspect(u, u->suspect_count - 1);
    if (u->walked != NULL)
        log_unref(u->walked);
    u->walked = NULL;
}
