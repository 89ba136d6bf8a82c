/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/compactor.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/record/filter.h"
#include "proto/record/skim.h"
#include "storage/store_inner.h"

#include <stdlib.h>

/* A piece is read, looked at and written in one go, while nothing else runs on the shard.
 */
enum {
    PIECE = 256 * 1024,
    UNFOLDED_AT_ONCE = 4 * 1024 * 1024,
    BYTES_PER_TICK = 32 * 1024 * 1024,
    UNFOLDED_PER_BYTE = 8, /* before it counts for more */
    RETRY_MS = 10 * 60 * 1000
};

static struct store *store_of(struct compactor *c)
{
    return container_of(c, struct store, compactor);
}

static void on_rewritten(struct rewrite *w, enum status status);

/* ---- choosing -----------------------------------------------------------------------
 */

/* Where the part begins that must not change yet: what is being written, is not
 * committed, or is too young. Files change as a whole. */
static int64_t limit_of(const struct log *log, int64_t wall_ms)
{
    const int64_t youngest = wall_ms - log->config.compaction_lag_ms_min;
    uint32_t n = 0;

    while (log->segments[n] != log->flushing &&
           log->segments[n]->next <= log->held_from &&
           (log->config.compaction_lag_ms_min == 0 ||
            log_segment_time(log, log->segments[n]) <= youngest))
        n++;
    return log->segments[n]->base;
}

static struct compact_bytes weigh(const struct log *log, int64_t limit)
{
    struct compact_bytes b = {.dirty_since_ms = -1};

    for (uint32_t n = 0; log->segments[n]->base < limit; n++) {
        const struct segment *s = log->segments[n];

        if (s->next <= log->compacted.clean_end) {
            b.clean += s->size;
            continue;
        }
        if (b.dirty == 0)
            b.dirty_since_ms = s->begun_ms;
        b.dirty += s->size;
    }
    return b;
}

/* Up to where deletions may go now. Their time counts from when the clock was set, if
 * that has happened since. */
static int64_t buries_of(const struct store *s, struct log *log)
{
    const int64_t wall_ms = s->now.wall_ms;
    struct compacted *c = &log->compacted;

    if (c->graves_ms > wall_ms)
        c->graves_ms = wall_ms;
    if (!log_clock_is_steady(log, wall_ms, log->config.delete_retention_ms))
        return 0;
    return compact_buries(&log->config, c, log->shared_end, wall_ms);
}

static void begin(struct store *s, struct log *log, int64_t limit, int64_t buries)
{
    struct compactor *c = &s->compactor;
    const struct compacted *done = &log->compacted;
    int64_t dirty = limit > done->clean_end ? limit - done->clean_end : 0;

    log->compacting = true;
    c->log = log_ref(log);
    c->step = COMPACTOR_ANNOUNCED;
    c->announced = log_announce_gaps(log, limit, buries);
    c->limit = limit;
    c->began_ms = s->now.mono_ms;
    c->rule = (struct compact_rule){&c->newest, limit, buries};
    c->graves = false;
    c->stopped = STATUS_OK;
    c->rewrite.done = on_rewritten;
    c->report = (struct store_compaction){0};
    key_map_init(&c->newest, (uint64_t)dirty, s->options.compact_bytes);
}

void compactor_consider(struct store *s, struct log *log)
{
    const int64_t wall_ms = s->now.wall_ms;
    struct compact_bytes b;
    int64_t limit, buries;

    if (s->compactor.step != COMPACTOR_IDLE || s->closing || s->no_space ||
        !log->config.compacts || log->cut != NULL ||
        s->now.mono_ms < log->compact_after_ms)
        return;
    limit = limit_of(log, wall_ms);
    if (limit <= log->segments[0]->base)
        return;
    b = weigh(log, limit);
    buries = buries_of(s, log);
    if (buries > limit)
        buries = 0;
    if (buries > 0 || compact_is_due(&log->config, &b, wall_ms))
        begin(s, log, limit, buries);
}

/* ---- the end ------------------------------------------------------------------------
 */

static void end(struct compactor *c)
{
    struct store *s = store_of(c);
    struct log *log = c->log;

    c->step = COMPACTOR_IDLE;
    c->paused = false;
    c->log = NULL;
    log->compacting = false;
    key_map_release(&c->newest);
    rewrite_release(&c->rewrite);
    log_unref(log);
    reaper_run(s);
}

/* Not again soon. Who can do something about it is told. */
static void fail(struct compactor *c, enum status status)
{
    struct store *s = store_of(c);

    c->report.status = status;
    c->log->compact_after_ms = s->now.mono_ms + RETRY_MS;
    if (status != STATUS_NOT_FOUND && s->options.on_compacted != NULL)
        s->options.on_compacted(s->options.ctx, c->log, &c->report);
    end(c);
}

static void succeed(struct compactor *c)
{
    struct store *s = store_of(c);
    struct store_compaction *r = &c->report;
    const int64_t before = c->log->compacted.clean_end;

    compact_finished(&c->log->compacted, c->rule.upto > before ? c->rule.upto : before,
                     c->rule.buries, c->graves, s->now.wall_ms);
    store_mark_dirty(s, c->log);
    r->clean_end = c->log->compacted.clean_end;
    r->took_ms = s->now.mono_ms - c->began_ms;
    s->stats.compactions++;
    s->stats.compaction_bytes_freed += r->bytes_before - r->bytes_after;
    if (s->options.on_compacted != NULL)
        s->options.on_compacted(s->options.ctx, c->log, r);
    end(c);
}

static bool is_void(struct compactor *c)
{
    const struct store *s = store_of(c);

    return s->failed || s->closing || c->log->closed;
}

/* It ends early; what was being written is not wanted any more. */
static void stop(struct compactor *c, enum status status)
{
    c->stopped = status;
    if (c->rewrite.log != NULL)
        rewrite_abandon(&c->rewrite);
    else
        fail(c, status);
}

/* ---- reading ------------------------------------------------------------------------
 */

static void on_read(struct log_read *read);

static void read_on(struct compactor *c)
{
    struct store *s = store_of(c);

    c->paused = c->moved >= BYTES_PER_TICK;
    if (c->paused)
        return;
    c->read =
        (struct log_read){.from = c->at,
                          .upto = c->step == COMPACTOR_MAPS ? c->limit : c->group_end,
                          .max_bytes = PIECE,
                          .first_whole = true,
                          .done = on_read};
    s->under_way++;
    log_read_cold(c->log, &c->read);
}

typedef enum status take_batch(struct compactor *c, struct bytes data,
                               const struct batch *b);

/* Nothing that is damaged may get a new checksum. What is left when too much was unfolded
 * is read once more, in another turn. */
static enum status take_slice(struct compactor *c, struct bytes data, take_batch *take)
{
    enum status st = STATUS_OK;
    struct batch b;

    for (; data.len > 0 && st == STATUS_OK && c->unfolded < UNFOLDED_AT_ONCE;
         data = (struct bytes){data.data + b.size, data.len - b.size}) {
        st = batch_parse(data, &b);
        if (st || !batch_checksum_ok(&b, data))
            return STATUS_CORRUPT;
        c->at = batch_next_offset(&b);
        st = take(c, (struct bytes){data.data, b.size}, &b);
    }
    return st;
}

/* ---- mapping ------------------------------------------------------------------------
 */

/* TOO_MANY: there is no room for another key. What comes from here on stays for the next
 * run. */
static enum status map_records(struct compactor *c, struct skim *s)
{
    int64_t bytes = INT64_MAX;
    enum skim_step step;
    struct skimmed r;

    while ((step = skim_next(s, &r, &bytes)) == SKIM_RECORD) {
        if (r.offset < c->log->compacted.clean_end || r.key.data == NULL)
            continue;
        if (!key_map_put(&c->newest, r.key, r.offset)) {
            c->rule.upto = r.offset;
            return STATUS_TOO_MANY;
        }
    }
    c->unfolded += INT64_MAX - bytes;
    return step == SKIM_END ? STATUS_OK : s->status;
}

static enum status map_batch(struct compactor *c, struct bytes data,
                             const struct batch *b)
{
    struct skim s;
    enum status st = skim_begin(&s, data, COMPACT_RECORDS_MAX);

    if (st)
        return st;
    st = map_records(c, &s);
    skim_end(&s);
    return st;
}

/* ---- copying ------------------------------------------------------------------------
 */

static bool keeps(void *ctx, const struct record *r)
{
    struct compactor *c = ctx;
    bool stays = compact_keeps(&c->rule, r);

    c->unfolded += (int64_t)(r->key.len + r->value.len + r->headers.len);
    c->changed |= !stays;
    c->graves |= stays && r->value.data == NULL && r->offset < c->rule.upto;
    return stays;
}

static enum status copy_batch(struct compactor *c, struct bytes data,
                              const struct batch *before)
{
    const struct filter f = {keeps, c, COMPACT_RECORDS_MAX};
    struct writer *out = rewrite_out(&c->rewrite);
    const size_t at = out->len;
    int32_t left;
    enum status st = filter_batch(&f, data, out, &left);
    struct batch b;

    if (st)
        return st;
    if (left == 0 &&
        !compact_needs(before, &c->log->epochs, c->log->producers, c->group_end)) {
        c->changed = true;
        out->len = at;
        return STATUS_OK;
    }
    st = batch_parse((struct bytes){out->data + at, out->len - at}, &b);
    CHECK(st == STATUS_OK);
    rewrite_added(&c->rewrite, &b);
    return STATUS_OK;
}

/* How many segments from number `first` on become one; 0: nothing changes from there on.
 */
static uint32_t choose_group(const struct compactor *c, uint32_t first)
{
    enum { WINDOW = 64 };
    const struct log *log = c->log;
    struct compact_segment list[WINDOW];
    uint32_t n = 0;

    for (uint32_t i = first; n < WINDOW && log->segments[i]->base < c->limit &&
                             log->segments[i]->base < c->rule.upto;
         i++) {
        const struct segment *s = log->segments[i];

        list[n++] = (struct compact_segment){s->base, s->next, s->size};
    }
    return n == 0 ? 0 : (uint32_t)compact_group(list, n, log_segment_limit(log));
}

static uint64_t size_of(const struct rewrite *w)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < w->old_count; i++)
        bytes += w->old[i]->size;
    return bytes;
}

/* The new file must fit beside the old ones, and may take half of what is kept free for
 * hard times, as it makes room in the end. */
static bool has_room(struct compactor *c)
{
    const struct store *s = store_of(c);

    return store_space_left(s) >= size_of(&c->rewrite) + s->options.reserve_bytes / 2;
}

/* A segment alone is written only once it is known that something goes. */
static void begin_group(struct compactor *c, bool writes)
{
    struct log *log = c->log;
    uint32_t first = 0, count;

    rewrite_release(&c->rewrite);
    if (c->at > log->segments[0]->base)
        first = log_find_segment(log, c->at);
    count = choose_group(c, first);
    if (count == 0) {
        succeed(c);
        return;
    }
    rewrite_begin(&c->rewrite, log, first, count);
    c->group_base = c->at = log->segments[first]->base;
    c->group_end = log->segments[first + count - 1]->next;
    c->writes = writes || count > 1;
    c->changed = false;
    if (c->writes && !has_room(c))
        stop(c, STATUS_NO_SPACE);
    else
        read_on(c);
}

static void group_over(struct compactor *c)
{
    const uint64_t before = size_of(&c->rewrite);

    c->report.bytes_before += before;
    c->report.bytes_after += c->writes ? c->rewrite.fresh->size : before;
    c->at = c->group_end;
    begin_group(c, false);
}

static void on_rewritten(struct rewrite *w, enum status status)
{
    struct compactor *c = container_of(w, struct compactor, rewrite);

    if (c->stopped || status)
        fail(c, c->stopped ? c->stopped : status);
    else if (is_void(c))
        stop(c, STATUS_NOT_FOUND);
    else if (w->commits)
        group_over(c);
    else
        read_on(c);
}

/* ---- going on -----------------------------------------------------------------------
 */

static void go_on_mapping(struct compactor *c, enum status st, bool is_end)
{
    if (st != STATUS_OK && st != STATUS_TOO_MANY) {
        stop(c, st);
    } else if (st == STATUS_OK && !is_end && c->at < c->limit) {
        read_on(c);
    } else {
        c->step = COMPACTOR_COPIES;
        c->at = 0;
        begin_group(c, false);
    }
}

static void go_on_copying(struct compactor *c, enum status st, bool is_end)
{
    struct rewrite *w = &c->rewrite;

    is_end |= c->at >= c->group_end;
    if (st == STATUS_OK && is_end && w->fresh->next != c->group_end)
        st = STATUS_CORRUPT; /* its last batch is missing */
    if (st) {
        stop(c, st);
        return;
    }
    if (c->changed && !c->writes) {
        c->at = c->group_base;
        begin_group(c, true);
        return;
    }
    if (!c->writes)
        rewrite_out(w)->len = 0;
    if (is_end && c->writes)
        rewrite_commit(w);
    else if (is_end)
        group_over(c);
    else if (rewrite_is_full(w))
        rewrite_write(w);
    else
        read_on(c);
}

static void on_read(struct log_read *read)
{
    struct compactor *c = container_of(read, struct compactor, read);
    struct store *s = store_of(c);
    take_batch *take = c->step == COMPACTOR_MAPS ? map_batch : copy_batch;
    enum status st = is_void(c) ? STATUS_NOT_FOUND : read->status;
    bool is_end = read->bytes == 0;

    store_done(s);
    c->unfolded = 0;
    s->stats.compaction_bytes_read += read->bytes;
    for (size_t i = 0; i < read->slice_count && st == STATUS_OK; i++)
        st = take_slice(c, (struct bytes){read->slices[i].data, read->slices[i].len},
                        take);
    c->moved += (int64_t)read->bytes > c->unfolded / UNFOLDED_PER_BYTE
                    ? (int64_t)read->bytes
                    : c->unfolded / UNFOLDED_PER_BYTE;
    log_read_release(read);
    if (c->step == COMPACTOR_MAPS)
        go_on_mapping(c, st, is_end);
    else
        go_on_copying(c, st, is_end);
}

static void begin_mapping(struct compactor *c)
{
    const struct log *log = c->log;

    c->step = COMPACTOR_MAPS;
    c->at = log->compacted.clean_end;
    if (c->at < log->segments[0]->base)
        c->at = log->segments[0]->base;
    if (c->at < c->limit)
        read_on(c);
    else
        go_on_mapping(c, STATUS_OK, true);
}

void compactor_tick(struct store *s)
{
    struct compactor *c = &s->compactor;

    c->moved = 0;
    if (c->step == COMPACTOR_ANNOUNCED &&
        (c->announced < journal_forgotten(s->journal) || PLANT(25)))
        begin_mapping(c);
    else if (c->step == COMPACTOR_ANNOUNCED && c->announced <= s->released &&
             store_space_left(s) < JOURNAL_BUFFER)
        stop(c, STATUS_NO_SPACE); /* not even the journal can go on in another file */
    else if (c->step == COMPACTOR_ANNOUNCED && c->announced <= s->released)
        journal_forget(s->journal);
    else if (c->paused)
        read_on(c);
}

/* Nothing is under way for it while it waits. */
static bool waits(const struct compactor *c)
{
    return c->step == COMPACTOR_ANNOUNCED || c->paused;
}

void compactor_forget(struct store *s, const struct log *log)
{
    struct compactor *c = &s->compactor;

    if (c->log != NULL && (log == NULL || c->log == log) && waits(c))
        stop(c, STATUS_NOT_FOUND);
}
