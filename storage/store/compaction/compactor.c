/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/compaction/compactor.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/record/filter.h"
#include "proto/record/skim.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>

enum {
    UNFOLDED_PER_BYTE = 8, /* before it counts for more */
    RUNS_PER_TICK = 128,   /* however small the logs are: each costs three syncs */
    GROUP_SEGMENTS_MAX = 64,
    FULL_DISK_SPEEDUP = 4, /* producers wait for the result */
};

/* A piece is read, looked at and written in one go, while nothing else runs on the shard.
 */
THRESHOLD(PIECE, 256 * 1024, 1024);
THRESHOLD(UNFOLDED_AT_ONCE, 4 * 1024 * 1024, 1024);
/* Read from old files. Writing and reading back come on top. */
THRESHOLD(BYTES_PER_TICK, 32 * 1024 * 1024, 64 * 1024);
/* Segments that become one file. */
THRESHOLD(GROUP_SEGMENTS, GROUP_SEGMENTS_MAX, 2);

_Static_assert(BATCH_HEADER + COMPACT_RECORDS_MAX <= DAMAGE_BATCH_MAX,
               "readers accept the largest batch that the filter can make");

static struct store *store_of(struct compactor *c)
{
    return container_of(c, struct store, compactor);
}

/* ---- choosing -----------------------------------------------------------------------
 */

/* Where the part begins that must not change yet: what is being written, is not
 * committed, or is too young. Files change as a whole. */
static int64_t limit_of(const struct log *log, int64_t wall_ms)
{
    const int64_t stable_end = log_stable_end(log);
    const int64_t youngest = wall_ms - log->config.compaction_lag_ms_min;
    uint32_t n = 0;

    while (log->segments[n] != log->flushing && log->segments[n]->next <= stable_end &&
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
static int64_t buries_of(struct store *s, struct log *log)
{
    const int64_t wall_ms = s->now.wall_ms;
    struct compacted *c = &log->compacted;

    if (c->graves_ms > wall_ms)
        c->graves_ms = wall_ms;
    if (!log_clock_is_steady(log, wall_ms, log->config.delete_retention_ms))
        return 0;
    if (compact_age(&log->config, c, wall_ms))
        store_mark_dirty(s, log);
    return compact_buries(c, PLANT(61) ? INT64_MAX : log->horizon.removable_end);
}

static void compactor_enqueue(struct compactor *c, struct log *log, int64_t limit,
                              int64_t buries, bool is_due)
{
    struct compactor_job *job = must_alloc(sizeof *job);

    CHECK(!log->compacting && limit <= log_stable_end(log) && buries <= limit);
    log->compacting = true;
    *job = (struct compactor_job){.log = log_ref(log),
                                  .raises_buried_end = buries > log_buried_end(log),
                                  .limit = limit,
                                  .buries = buries,
                                  .is_due = is_due};
    job->announced = log_announce_gaps(log, limit, buries);
    if (c->first == NULL)
        c->first = job;
    else
        c->last->next = job;
    c->last = job;
}

/* Removes the first job. The caller takes over its reference to the log. */
static struct compactor_job compactor_dequeue(struct compactor *c)
{
    const struct compactor_job job = *c->first;

    free(c->first);
    c->first = job.next;
    return job;
}

static void compactor_drop_job(struct compactor *c)
{
    struct log *log = compactor_dequeue(c).log;

    log->compacting = false;
    log_unref(log);
}

void compactor_consider(struct store *s, struct log *log)
{
    const int64_t wall_ms = s->now.wall_ms;
    const int64_t wanted = log->horizon.wanted_end;
    struct compact_bytes b;
    int64_t limit, buries;
    bool is_due;

    if (PLANT(42) && (s->compactor.first != NULL || s->compactor.log != NULL))
        return;
    if (log->compacting || s->closing || s->no_space || !log->config.compacts ||
        log->cut != NULL || !log_may_retry_compaction(log) ||
        s->settings_state == SETTINGS_STALE)
        return;
    log_roll_if_disk_full(log);
    limit = limit_of(log, wall_ms);
    if (limit <= log->segments[0]->base)
        return;
    b = weigh(log, limit);
    buries = buries_of(s, log);
    if (buries > limit)
        buries = 0;
    is_due = compact_is_due(&log->config, &b, wall_ms) || log_may_free_disk(log, &b);
    if (buries > 0 || is_due ||
        (wanted > log->compacted.clean_end && wanted > log->start && wanted <= limit))
        compactor_enqueue(&s->compactor, log, limit, buries, is_due);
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
    compact_transactions_release(&c->transactions);
    rewrite_release(&c->rewrite);
    log_unref(log);
    reaper_run(s);
}

/* NOT_FOUND is no failure: the log or the store is closing, or the log is not to be
 * compacted any more. Otherwise the owner is told, and the log is not tried again soon.
 */
static void fail(struct compactor *c, enum status status)
{
    struct store *s = store_of(c);

    c->report.status = status;
    if (status != STATUS_NOT_FOUND) {
        log_defer_compaction(c->log, status == STATUS_NO_SPACE ? c->kept_bytes + 1 : 0);
        if (s->options.on_compacted != NULL)
            s->options.on_compacted(s->options.ctx, c->log, &c->report);
    }
    end(c);
}

static void succeed(struct compactor *c)
{
    struct store *s = store_of(c);
    struct store_compaction *r = &c->report;
    const int64_t before = c->log->compacted.clean_end;
    int64_t clean_end = c->rule.upto > before ? c->rule.upto : before;

    c->log->compact_resume = 0;
    if (c->damaged_from < clean_end) {
        clean_end = c->damaged_from;
        if (c->rule.upto < c->limit)
            c->log->compact_resume = c->rule.upto;
        else
            log_defer_compaction(c->log, 0); /* it is still due */
    }
    compact_finished(&c->log->compacted, clean_end, c->tombstones_from, s->now.wall_ms);
    /* Otherwise replicas would ask each other for new runs without end. */
    if (c->is_due)
        c->log->wanted_end = clean_end;
    /* A later run may remove markers, so the same checkpoint must lack their ranges. */
    log_settle_transactions(c->log);
    store_mark_dirty(s, c->log);
    r->clean_end = c->log->compacted.clean_end;
    r->took_ms = s->now.mono_ms - c->began_ms;
    s->stats.compactions++;
    if (r->bytes_after < r->bytes_before)
        s->stats.compaction_bytes_freed += r->bytes_before - r->bytes_after;
    if (s->options.on_compacted != NULL)
        s->options.on_compacted(s->options.ctx, c->log, r);
    end(c);
}

static bool is_void(struct compactor *c)
{
    const struct store *s = store_of(c);

    return s->failed || s->closing || c->log->closed || !c->log->config.compacts;
}

/* It ends early; what was being written is not wanted any more. */
static void stop(struct compactor *c, enum status status)
{
    c->paused = false;
    if (c->rewrite.state == REWRITE_FILLING)
        rewrite_abandon(&c->rewrite, status);
    else
        fail(c, status);
}

/* ---- reading ------------------------------------------------------------------------
 */

static void compactor_note_tombstone(struct compactor *c, int64_t offset)
{
    if (c->tombstones_from > offset)
        c->tombstones_from = offset;
}

/* It has damaged records, or records that may be committed although they count as
 * aborted.
 */
static bool compactor_must_spare(const struct log *log, const struct segment *s)
{
    return rewrite_must_spare(s) ||
           transactions_overlap_unknown(log_transactions(log), s->base, s->next);
}

/* True if the segment is spared. The run then removes no more tombstones. */
static bool compactor_note_damage(struct compactor *c, const struct segment *s)
{
    if (!compactor_must_spare(c->log, s))
        return false;
    if (c->damaged_from > s->base)
        c->damaged_from = s->base;
    c->rule.buries = 0;
    compactor_note_tombstone(c, s->base);
    return true;
}

static void on_read(struct log_read *read);
static void compactor_begin_copying(struct compactor *c);

/* Reads the next piece, now or in the next tick. What retention has removed is skipped,
 * and so is a damaged segment. */
static void read_on(struct compactor *c)
{
    struct store *s = store_of(c);
    const bool maps = c->step == COMPACTOR_MAPS;

    c->paused = false;
    if (is_void(c) || (!maps && rewrite_is_obsolete(&c->rewrite))) {
        stop(c, STATUS_NOT_FOUND);
        return;
    }
    if (c->at < c->log->segments[0]->base)
        c->at = c->log->segments[0]->base;
    while (maps && c->at < c->limit &&
           compactor_note_damage(c, c->log->segments[log_find_segment(c->log, c->at)]))
        c->at = c->log->segments[log_find_segment(c->log, c->at)]->next;
    if (maps && c->at >= c->limit) {
        compactor_begin_copying(c);
        return;
    }
    c->paused = c->moved >= BYTES_PER_TICK;
    if (c->paused)
        return;
    c->cuts = c->log->cuts;
    c->read = (struct log_read){.from = c->at,
                                .upto = maps ? c->limit : c->group_end,
                                .max_bytes = PIECE,
                                .first_whole = true,
                                .aborts_max = PIECE / BATCH_HEADER,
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
        if (st || !batch_checksum_ok(&b, data) || b.base_offset < c->batch_end)
            return STATUS_CORRUPT;
        c->at = c->batch_end = batch_next_offset(&b);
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
        struct key_entry entry = {.offset = r.offset, .is_tombstone = !r.has_value};

        if (r.offset < c->map_from || r.key.data == NULL)
            continue;
        entry.witness = compact_audit_witness(r.key, r.offset, !r.has_value);
        if (!key_map_put(&c->newest, r.key, entry)) {
            c->rule.upto = r.offset;
            return STATUS_TOO_MANY;
        }
    }
    c->unfolded += (uint64_t)(INT64_MAX - bytes);
    return step == SKIM_END ? STATUS_OK : s->status;
}

static size_t compactor_records_max(const struct compactor *c)
{
    const uint64_t most = c->log->store->options.decompressed_bytes;

    return most > 0 && most < COMPACT_RECORDS_MAX ? most : COMPACT_RECORDS_MAX;
}

static enum status map_batch(struct compactor *c, struct bytes data,
                             const struct batch *b)
{
    struct skim s;
    enum status st;

    if (batch_is_marker(b) || compact_transactions_is_aborted(&c->transactions, b))
        return STATUS_OK;
    st = skim_begin(&s, data, compactor_records_max(c));
    if (st)
        return st;
    st = map_records(c, &s);
    skim_end(&s);
    return st;
}

/* ---- copying ------------------------------------------------------------------------
 */

/* One pass of the filter over a batch. */
struct compactor_pass {
    struct compactor *compactor;
    bool ignores_keys; /* a marker, or aborted records: `keeps_all` decides */
    bool keeps_all;
    bool deletes; /* a tombstone is removed, or a record that one deletes */
    int32_t left;
};

static bool compactor_keeps(void *ctx, const struct record *r)
{
    struct compactor_pass *pass = ctx;
    struct compactor *c = pass->compactor;
    const struct key_entry newest = r->key.data != NULL
                                        ? key_map_get(&c->newest, r->key)
                                        : (struct key_entry){.offset = -1};
    const bool stays = pass->keeps_all || compact_keeps(&c->rule, r, newest.offset);

    c->unfolded += r->key.len + r->value.len + r->headers.len;
    if (stays && r->value.data == NULL && r->offset < c->rule.upto)
        compactor_note_tombstone(c, r->offset);
    pass->deletes |= !stays && (r->value.data == NULL || newest.is_tombstone);
    if (c->writes)
        compact_audit_record(&c->rewrite.audit, r, newest, stays);
    return stays;
}

static bool compactor_keeps_all_or_none(void *ctx, const struct record *r)
{
    const struct compactor_pass *pass = ctx;
    struct compactor *c = pass->compactor;

    c->unfolded += r->key.len + r->value.len + r->headers.len;
    if (c->writes)
        compact_audit_count_record(&c->rewrite.audit, r, pass->keeps_all);
    return pass->keeps_all;
}

/* A marker is never emptied: its header would not tell the outcome any more. It goes only
 * in a run that raises `buried_end`, by which a copy with its transaction open notices.
 */
static bool compactor_keeps_marker(struct compactor *c, const struct batch *b)
{
    const unsigned seen = compact_transactions_note(&c->transactions, b, 0);

    if ((seen & COMPACT_KEEPS_RECORDS) != 0 || b->base_offset >= c->rule.upto ||
        compact_needs(b, &c->log->epochs, c->log->producers, c->group_end))
        return true;
    if (seen == 0 && b->base_offset < c->rule.buries && c->raises_buried_end)
        return false;
    compactor_note_tombstone(c, b->base_offset > log_buried_end(c->log)
                                    ? b->base_offset
                                    : log_buried_end(c->log));
    return true;
}

static struct compactor_pass compactor_begin_pass(struct compactor *c,
                                                  const struct batch *b)
{
    return (struct compactor_pass){
        .compactor = c,
        .ignores_keys =
            batch_is_marker(b) || compact_transactions_is_aborted(&c->transactions, b),
        .keeps_all = batch_is_marker(b) && compactor_keeps_marker(c, b)};
}

static enum status compactor_filter(struct compactor_pass *pass, struct bytes data)
{
    const struct filter f = {pass->ignores_keys ? compactor_keeps_all_or_none
                                                : compactor_keeps,
                             pass, compactor_records_max(pass->compactor)};
    struct rewrite *w = &pass->compactor->rewrite;

    compact_audit_begin_batch(&w->audit, pass->keeps_all);
    return filter_batch(&f, data, rewrite_out(w), &pass->left);
}

/* UNKNOWN: the audit has found a fault. TOO_MANY: see rewrite_added. */
static enum status copy_batch(struct compactor *c, struct bytes data,
                              const struct batch *before)
{
    struct rewrite *w = &c->rewrite;
    struct writer *out = rewrite_out(w);
    const size_t at = out->len;
    struct compactor_pass pass = compactor_begin_pass(c, before);
    enum status st = compactor_filter(&pass, data);
    struct batch b;
    bool stays;

    if (st == STATUS_OK && out->len - at > before->size && !pass.deletes) {
        out->len = at;
        pass.keeps_all = true;
        st = compactor_filter(&pass, data);
    }
    if (st)
        return st;
    if (batch_is_transactional(before) && !batch_is_marker(before) && before->count > 0)
        compact_transactions_note(&c->transactions, before,
                                  pass.left > 0 ? COMPACT_KEEPS_RECORDS
                                                : COMPACT_HAD_RECORDS);
    stays = pass.left > 0 ||
            compact_needs(before, &c->log->epochs, c->log->producers, c->group_end);
    c->changed |= !stays || pass.left < before->count;
    c->kept_bytes += stays ? out->len - at : 0;
    if (!stays || !c->writes)
        out->len = at;
    if (!c->writes)
        return STATUS_OK;
    compact_audit_end_batch(&w->audit, before, stays);
    if (w->audit.fault != NULL)
        return STATUS_UNKNOWN;
    if (!stays)
        return STATUS_OK;
    st = batch_parse((struct bytes){out->data + at, out->len - at}, &b);
    CHECK(st == STATUS_OK);
    return rewrite_added(w, &b) ? STATUS_OK : STATUS_TOO_MANY;
}

/* How many segments from number `first` on become one; 0: nothing changes from there on.
 */
static uint32_t choose_group(const struct compactor *c, uint32_t first)
{
    const struct log *log = c->log;
    const uint64_t bytes_max =
        amount_min(log_segment_limit(log), store_space_above(log->store, FLOOR_PRODUCE));
    struct compact_segment list[GROUP_SEGMENTS_MAX];
    uint32_t n = 0;

    for (uint32_t i = first; n < GROUP_SEGMENTS && log->segments[i]->base < c->limit &&
                             log->segments[i]->base < c->rule.upto;
         i++) {
        const struct segment *s = log->segments[i];

        if (compactor_must_spare(log, s))
            break;
        list[n++] = (struct compact_segment){s->base, s->next, s->size};
    }
    return n == 0 ? 0 : (uint32_t)compact_group(list, n, bytes_max);
}

/* A segment alone is written only once it is known that something goes. */
static void begin_group(struct compactor *c, bool writes)
{
    struct log *log = c->log;
    uint32_t first = log_find_segment(log, c->at), count;
    struct compact_audit_range range;

    while (log->segments[first]->base < c->rule.upto &&
           compactor_note_damage(c, log->segments[first]))
        first++;
    count = choose_group(c, first);
    rewrite_release(&c->rewrite);
    if (count == 0) {
        succeed(c);
        return;
    }
    /* The key map lacks what was damaged, and may be repaired by now. */
    range = (struct compact_audit_range){.mapped_from = c->damaged_from == INT64_MAX
                                                            ? log->compacted.clean_end
                                                            : INT64_MAX,
                                         .mapped_end = c->rule.upto,
                                         .expired_end = c->rule.buries};
    rewrite_begin(&c->rewrite, log, first, count, range);
    c->group_base = c->at = c->batch_end = log->segments[first]->base;
    c->group_end = log->segments[first + count - 1]->next;
    compact_transactions_begin_group(&c->transactions, c->group_base);
    c->writes = writes || count > 1;
    c->changed = false;
    c->kept_bytes = 0;
    read_on(c);
}

static void compactor_begin_copying(struct compactor *c)
{
    CHECK(c->step == COMPACTOR_MAPS);
    c->step = COMPACTOR_COPIES;
    c->at = 0;
    begin_group(c, false);
}

static void group_over(struct compactor *c)
{
    const uint64_t before = rewrite_old_bytes(&c->rewrite);

    c->report.bytes_before += before;
    c->report.bytes_after += c->writes ? c->rewrite.fresh->size : before;
    c->report.records_removed += c->rewrite.audit.records_removed;
    c->at = c->group_end;
    begin_group(c, false);
}

/* ---- going on -----------------------------------------------------------------------
 */

static void compactor_run_queue(struct compactor *c);

static void on_rewritten(struct rewrite *w, enum status status)
{
    struct compactor *c = container_of(w, struct compactor, rewrite);

    if (is_void(c)) {
        stop(c, STATUS_NOT_FOUND);
    } else if (w->audit.fault != NULL) {
        c->report.unverified = w->audit.fault;
        c->report.unverified_offset = w->audit.fault_offset;
        fail(c, STATUS_UNKNOWN);
    } else if (rewrite_is_obsolete(w) && w->state == REWRITE_ABANDONED) {
        c->at = c->group_base; /* go on with what is left of the group */
        begin_group(c, false);
    } else if (status) {
        fail(c, status);
    } else if (w->state == REWRITE_COMPLETE) {
        group_over(c);
    } else {
        read_on(c);
    }
    compactor_run_queue(c);
}

static void go_on_mapping(struct compactor *c, enum status st)
{
    if (st == STATUS_OK)
        read_on(c);
    else if (st == STATUS_TOO_MANY)
        compactor_begin_copying(c);
    else
        stop(c, st);
}

static void go_on_copying(struct compactor *c, enum status st)
{
    const struct store *s = store_of(c);
    struct rewrite *w = &c->rewrite;
    const bool begins_writing =
        c->changed && !c->writes &&
        (c->at == c->group_end ||
         rewrite_old_bytes(w) <= store_space_above(s, FLOOR_PRODUCE));

    if (st == STATUS_OK && c->at > c->group_end)
        st = STATUS_CORRUPT; /* the last batch reaches into the next file */
    if (st) {
        stop(c, st);
    } else if ((c->writes || begins_writing) &&
               c->kept_bytes - w->written > store_space_above(s, FLOOR_COMPACT)) {
        stop(c, STATUS_NO_SPACE);
    } else if (begins_writing) {
        c->at = c->group_base;
        begin_group(c, true);
    } else if (c->at < c->group_end && rewrite_is_full(w)) {
        rewrite_write(w);
    } else if (c->at < c->group_end) {
        read_on(c);
    } else if (c->writes) {
        rewrite_commit(w);
    } else {
        group_over(c);
    }
}

/* The log was closed, truncated or trimmed during the read, whose outcome then says
 * nothing about the files. */
static bool compactor_read_is_stale(struct compactor *c)
{
    return is_void(c) || c->cuts != c->log->cuts || c->at < c->log->segments[0]->base ||
           (c->step == COMPACTOR_COPIES && rewrite_is_obsolete(&c->rewrite));
}

/* Bytes behind a file's last batch hold no records, and count as read. The read that gave
 * this batch has just noted where it ends. */
static void compactor_count_trailing_bytes(struct compactor *c)
{
    const struct segment *s = c->log->segments[log_find_segment(c->log, c->at - 1)];

    if (c->at == s->next && s->hint_offset == s->next)
        c->rewrite.audit.source_bytes += s->size - s->hint_position;
}

static enum status compactor_take_read(struct compactor *c, struct log_read *read)
{
    take_batch *take = c->step == COMPACTOR_MAPS ? map_batch : copy_batch;
    enum status st = read->status;

    if (st == STATUS_OK && read->bytes == 0)
        st = STATUS_CORRUPT; /* a file's last batch is missing */
    if (c->step == COMPACTOR_COPIES &&
        transactions_overlap_unknown(log_transactions(c->log), c->group_base,
                                     c->group_end))
        st = STATUS_CORRUPT; /* found by this read */
    c->unfolded = 0;
    compact_transactions_take_aborted(&c->transactions, &read->aborted);
    for (size_t i = 0; i < read->slice_count && st == STATUS_OK; i++)
        st = take_slice(c, (struct bytes){read->slices[i].data, read->slices[i].len},
                        take);
    if (c->step == COMPACTOR_MAPS)
        compactor_note_damage(c, c->log->segments[log_find_segment(c->log, read->from)]);
    else if (st == STATUS_OK)
        compactor_count_trailing_bytes(c);
    c->moved += amount_max(read->bytes, c->unfolded / UNFOLDED_PER_BYTE) /
                (store_admit(store_of(c)) == STATUS_DISK_FULL ? FULL_DISK_SPEEDUP : 1);
    return st;
}

static void on_read(struct log_read *read)
{
    struct compactor *c = container_of(read, struct compactor, read);
    struct store *s = store_of(c);
    const bool is_stale = compactor_read_is_stale(c);
    const enum status st = is_stale ? STATUS_OK : compactor_take_read(c, read);

    store_done(s);
    s->stats.compaction_bytes_read += read->bytes;
    log_read_release(read);
    if (is_stale)
        read_on(c);
    else if (c->step == COMPACTOR_MAPS)
        go_on_mapping(c, st);
    else
        go_on_copying(c, st);
    compactor_run_queue(c);
}

/* Damage keeps `clean_end` at its segment. If the keys behind it did not fit the map, the
 * run continues where the last one stopped; the log stays dirty from the damage on. */
static int64_t compactor_choose_map_start(struct compactor *c)
{
    const struct log *log = c->log;
    const int64_t clean_end = log->compacted.clean_end;

    if (log->compact_resume > clean_end && clean_end >= log->segments[0]->base &&
        compactor_note_damage(c, log->segments[log_find_segment(log, clean_end)]))
        return log->compact_resume;
    return clean_end;
}

/* Takes the first job off the queue and makes it the run. */
static void compactor_begin_run(struct compactor *c)
{
    const struct store *s = store_of(c);
    const struct compactor_job job = compactor_dequeue(c);

    CHECK(c->step == COMPACTOR_IDLE && job.log->compacting);
    c->step = COMPACTOR_MAPS;
    c->log = job.log;
    c->log->compact_after_ms = 0;
    c->kept_bytes = 0;
    c->limit = job.limit;
    c->batch_end = 0;
    c->damaged_from = INT64_MAX;
    c->began_ms = s->now.mono_ms;
    c->rule = (struct compact_rule){.upto = job.limit, .buries = job.buries};
    c->tombstones_from = INT64_MAX;
    c->is_due = job.is_due;
    c->raises_buried_end = job.raises_buried_end;
    c->at = c->map_from = compactor_choose_map_start(c);
    compact_transactions_init(&c->transactions);
    c->rewrite.done = on_rewritten;
    c->report = (struct store_compaction){0};
    c->moved += BYTES_PER_TICK / RUNS_PER_TICK;
    key_map_init(&c->newest, c->limit > c->at ? (uint64_t)(c->limit - c->at) : 0,
                 s->options.compact_bytes,
                 (struct key_map_secret){s->options.compact_secret[0],
                                         s->options.compact_secret[1]});
}

/* Starts the next run if none is under way, the journal has forgotten its announcement
 * and the tick's budget allows. */
static void compactor_run_queue(struct compactor *c)
{
    struct store *s = store_of(c);

    while (c->step == COMPACTOR_IDLE && c->first != NULL && !s->failed &&
           c->moved < BYTES_PER_TICK) {
        const struct compactor_job *job = c->first;

        if (job->log->closed || !job->log->config.compacts) {
            compactor_drop_job(c);
            reaper_run(s);
        } else if (job->announced < journal_forgotten(s->journal) || PLANT(25)) {
            compactor_begin_run(c);
            read_on(c);
        } else if (job->announced <= s->released &&
                   store_space_left(s) < JOURNAL_BUFFER) {
            /* Not even the journal can go on in another file. */
            compactor_begin_run(c);
            fail(c, STATUS_NO_SPACE);
        } else {
            return;
        }
    }
}

void compactor_tick(struct store *s)
{
    struct compactor *c = &s->compactor;

    c->moved = 0;
    if (c->paused)
        read_on(c);
    compactor_run_queue(c);
    if (c->first != NULL && c->first->announced <= s->released &&
        c->first->announced >= journal_forgotten(s->journal))
        journal_forget(s->journal);
}

void compactor_forget(struct store *s, struct log *log)
{
    struct compactor *c = &s->compactor;

    /* The job of a closed log is dropped in its turn, and holds nothing up until then. */
    if (log != NULL && log != c->log)
        log->compacting = false;
    while (log == NULL && c->first != NULL)
        compactor_drop_job(c);
    if (c->paused && (log == NULL || log == c->log))
        stop(c, STATUS_NOT_FOUND);
}
