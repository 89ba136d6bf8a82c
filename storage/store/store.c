/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/store.h"

#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/flush/backlog.h"
#include "storage/store/flush/bulk.h"
#include "storage/store/producers/producer_budget.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { HOUSE_TICKS = 60, CLOCK_SET_MS = 60 * 1000 };
THRESHOLD(HOUSE_MIN, 64, 4);

const struct store_options store_options_default = {
    .journal_file_bytes = 32 * 1024 * 1024,
    .journal_files_max = 8,
    .hot_bytes = 16 * 1024 * 1024,
    .reserve_bytes = 256 * 1024 * 1024,
    .compact_bytes = 64 * 1024 * 1024,
    .quarantine_ms = INT64_C(3) * 24 * 3600 * 1000,
    .format = STORE_FORMAT_OLDEST,
};

/* ---- what the parts of a store share ------------------------------------------------
 */

void store_fail(struct store *s, enum status status, const char *what)
{
    if (s->failed)
        return;
    s->failed = true;
    if (s->options.on_failed != NULL)
        s->options.on_failed(s->options.ctx, status, what);
}

void store_report_deletion(const struct store *s, const struct deletion_report *d)
{
    if (s->options.on_deletion != NULL)
        s->options.on_deletion(s->options.ctx, d);
}

void log_report_deletion(const struct log *log, enum deletion_reason reason, int64_t from,
                         int64_t next)
{
    if (from < next)
        store_report_deletion(log->store,
                              &(struct deletion_report){.event = DELETION_RECORDS,
                                                        .id = log->id,
                                                        .reason = reason,
                                                        .from = from,
                                                        .next = next});
}

void store_raise_format(struct store *s, unsigned format)
{
    CHECK(format >= s->options.format && format <= STORE_FORMAT_NEWEST);
    s->options.format = format;
    if (format >= 3)
        journal_use_salts(s->journal);
}

void store_submit(struct store *s, struct disk_op *op)
{
    s->under_way++;
    disk_submit(s->disk, op);
}

void store_done(struct store *s)
{
    CHECK(s->under_way > 0);
    s->under_way--;
}

void store_mark_dirty(struct store *s, struct log *log)
{
    if (log->dirty || log->closed)
        return;
    log->dirty = true;
    s->dirty_count++;
    TAILQ_INSERT_TAIL(&s->dirty, log, dirty_link);
}

void store_mark_clean(struct store *s, struct log *log)
{
    if (!log->dirty)
        return;
    log->dirty = false;
    s->dirty_count--;
    TAILQ_REMOVE(&s->dirty, log, dirty_link);
}

/* To sync one without a file would make it, and nobody would see to its name. */
void store_mark_unsynced(struct store *s, struct segment *segment)
{
    if (segment->unsynced || segment->dropped || !segment->exists)
        return;
    segment->unsynced = true;
    segment_ref(segment);
    TAILQ_INSERT_TAIL(&s->unsynced, segment, sync_link);
}

journal_seq store_journal(struct store *s, const struct journal_frame *frame,
                          struct slice *hot)
{
    s->last_seq = journal_append(s->journal, frame, hot);
    if (frame->kind == JOURNAL_APPEND)
        s->last_records = s->last_seq;
    s->space_owed += frame->payload.len;
    return s->last_seq;
}

/* ---- promises -----------------------------------------------------------------------
 */

static struct promise *promise_at(struct store *s, uint64_t number)
{
    return &s->promises[number & s->promise_mask];
}

static void promises_grow(struct store *s)
{
    uint64_t capacity = s->promises ? (s->promise_mask + 1) * 2 : 64;
    struct promise *grown = must_alloc(capacity * sizeof *grown);

    for (uint64_t i = s->promise_first; i < s->promise_end; i++)
        grown[i & (capacity - 1)] = *promise_at(s, i);
    free(s->promises);
    s->promises = grown;
    s->promise_mask = capacity - 1;
}

void store_promise(struct store *s, struct log *log, journal_seq seq)
{
    store_promise_upto(s, log, seq, log->end, log->bytes_appended);
}

void store_promise_upto(struct store *s, struct log *log, journal_seq seq, int64_t end,
                        uint64_t bytes)
{
    if (log->promised == seq) {
        struct promise *p = promise_at(s, log->promise_number);

        CHECK(p->log == log);
        p->end = end;
        p->bytes = bytes;
        return;
    }
    if (s->promises == NULL || s->promise_end - s->promise_first > s->promise_mask)
        promises_grow(s);
    log->promised = seq;
    log->promise_number = s->promise_end++;
    *promise_at(s, log->promise_number) = (struct promise){log_ref(log), seq, end, bytes};
}

void store_promise_cut(struct store *s, struct log *log, int64_t end, uint64_t bytes)
{
    for (uint64_t i = s->promise_due; i < s->promise_end; i++) {
        struct promise *p = promise_at(s, i);

        if (p->log != log)
            continue;
        if (p->end > end)
            p->end = end;
        if (p->bytes > bytes)
            p->bytes = bytes;
    }
}

void store_keep(struct log *log, int64_t end, uint64_t bytes)
{
    if (log_on_durable(log, end, bytes))
        log->store->options.on_durable(log->store->options.ctx, log);
}

static void keep_promises(struct store *s)
{
    while (s->promise_due < s->promise_end &&
           promise_at(s, s->promise_due)->seq <= s->durable) {
        struct promise p = *promise_at(s, s->promise_due++);

        if (p.log->closed)
            continue;
        if (p.log->placed > 0)
            flush_noted(p.log);
        store_keep(p.log, p.end, p.bytes);
        if (flush_is_wanted(p.log))
            flush_queue(p.log);
    }
}

static bool is_flushed(const struct promise *p)
{
    const struct log *log = p->log;

    return log->closed || log->hot_flush == log->hot_end ||
           log_hot(log, log->hot_flush)->seq > p->seq;
}

static void on_evict(void *ctx, journal_seq upto);

/* The journal lets go of its own memory only. */
static void evict_kept(struct store *s, journal_seq oldest)
{
    while (s->kept_bytes > s->options.hot_bytes &&
           s->promise_first < s->promise_flushed &&
           promise_at(s, s->promise_first)->seq < oldest)
        on_evict(s, promise_at(s, s->promise_first)->seq);
}

void store_flushed(struct store *s)
{
    journal_seq oldest = s->durable + 1;

    while (s->promise_flushed < s->promise_due &&
           is_flushed(promise_at(s, s->promise_flushed)))
        s->promise_flushed++;
    /* While promises are being kept, some that are durable are not due yet. */
    if (s->promise_flushed < s->promise_end &&
        promise_at(s, s->promise_flushed)->seq < oldest)
        oldest = promise_at(s, s->promise_flushed)->seq;
    s->flushed = oldest - 1;
    journal_flushed(s->journal, oldest);
    evict_kept(s, oldest);
}

static void flush_unless_held(struct store *s)
{
    if (!s->holds || s->closing || bulk_patience_us(s) == 0)
        flush_run(s);
}

static void on_durable(void *ctx, journal_seq durable, enum status status)
{
    struct store *s = ctx;

    if (status != STATUS_OK) {
        store_fail(s, status, "write the journal");
        return;
    }
    if (s->failed)
        return;
    CHECK(durable >= s->durable);
    s->durable = durable;
    keep_promises(s);
    flush_shielded(s);
    flush_unless_held(s);
    reaper_run(s);
    cycle_advance(s);
}

static void on_evict(void *ctx, journal_seq upto)
{
    struct store *s = ctx;

    while (s->promise_first < s->promise_due &&
           promise_at(s, s->promise_first)->seq <= upto) {
        struct log *log = promise_at(s, s->promise_first++)->log;

        if (!log->closed)
            log_evict(log, upto);
        log_unref(log);
    }
    if (s->promise_flushed < s->promise_first)
        s->promise_flushed = s->promise_first;
}

/* ---- opening ------------------------------------------------------------------------
 */

static enum status make_dir(struct disk *d, const char *path)
{
    struct disk_op op = {.kind = DISK_MAKE_DIR, .path = path};
    enum status st = disk_call(d, &op);

    return st == STATUS_EXISTS ? STATUS_OK : st;
}

static enum status read_known(struct store *s)
{
    enum status st = checkpoint_read(s->disk, CHECKPOINT_COMMON, &s->options, &s->known);

    /* A damaged checkpoint costs time, not data: the files are read instead. */
    if (st == STATUS_CORRUPT) {
        checkpoint_free(&s->known);
        map_init(&s->known);
        st = STATUS_OK;
    }
    return st;
}

/* Logs that have a directory but are not in the checkpoint must be read; those that were
 * being deleted go on. */
static enum status read_directories(struct store *s)
{
    struct disk_op op = {.kind = DISK_LIST, .path = PATH_LOGS};
    enum status st = disk_call(s->disk, &op);

    if (st)
        return st;
    for (const char *name = op.names; *name != '\0'; name += strlen(name) + 1) {
        char path[PATH_BYTES];
        enum deletion_reason reason;
        struct log_id id;
        uint64_t serial;

        /* A rename fails if a directory from an earlier run has the new name. */
        if (path_parse_deleted(name, &id, &serial, &reason) && serial > s->reaper.serial)
            s->reaper.serial = serial;
        if (path_is_deleted(name) && s->options.shard == 0) {
            if (snprintf(path, sizeof path, PATH_LOGS "/%s", name) < PATH_BYTES)
                reaper_add_deleted(s, path);
        } else if (path_parse_log(name, &id) &&
                   map_get(&s->known, log_id_key(&id)) == NULL) {
            checkpoint_get(&s->known, &id)->unread = true;
        }
    }
    free(op.names);
    return STATUS_OK;
}

static enum status open_journal(struct store *s)
{
    struct journal_options o = {
        .dir = s->journal_dir,
        .file_bytes = s->options.journal_file_bytes,
        .files_max = s->options.journal_files_max,
        .hot_bytes = s->options.hot_bytes,
        .seed = s->options.journal_seed,
        .is_salted = s->options.format >= 3,
        .on_durable = on_durable,
        .on_evict = on_evict,
        .ctx = s,
    };

    return journal_open(&s->journal, s->disk, &o);
}

static void store_init(struct store *s, struct disk *d, const struct store_options *o)
{
    s->disk = d;
    s->options = *o;
    s->free_bytes = s->owed_limit = UINT64_MAX;
    snprintf(s->journal_dir, sizeof s->journal_dir, "journal-%u", o->shard);
    snprintf(s->cycle.path, sizeof s->cycle.path, CHECKPOINT_COMMON "-%u", o->shard);
    snprintf(s->cycle.copy, sizeof s->cycle.copy, "%s" CHECKPOINT_COPY, s->cycle.path);
    snprintf(s->cycle.tmp, sizeof s->cycle.tmp, "%s.tmp", s->cycle.path);
    files_init(&s->files, d);
    map_init(&s->logs);
    map_init(&s->known);
    TAILQ_INIT(&s->dirty);
    TAILQ_INIT(&s->queue);
    TAILQ_INIT(&s->unsynced);
    TAILQ_INIT(&s->cycle.unsynced);
    TAILQ_INIT(&s->cycle.syncs_left);
    reaper_init(&s->reaper);
    TAILQ_INIT(&s->quarantine.jobs);
    TAILQ_INIT(&s->aborted_indexes.list);
    pieces_open(s);
    flush_open(s);
    bulk_open(s);
}

/* Everything that is in memory only. */
static void store_free(struct store *s)
{
    reaper_release(&s->reaper);
    quarantine_release(s);
    pieces_close(s);
    flush_close(s);
    bulk_close(s);
    checkpoint_free(&s->known);
    map_release(&s->logs);
    free(s->deleted);
    free(s->promises);
    writer_release(&s->cycle.content);
    free(s);
}

enum status store_open(struct store **out, struct disk *d,
                       const struct store_options *options)
{
    struct store *s = must_zalloc(sizeof *s);
    struct disk_op root = {.kind = DISK_OPEN, .path = ".", .flags = DISK_DIRECTORY};
    struct disk_op close = {.kind = DISK_CLOSE};
    enum status st;

    store_init(s, d, options);
    st = disk_call(d, &root);
    if (st)
        goto fail_memory;
    s->root = root.file;
    st = make_dir(d, PATH_LOGS);
    if (st == STATUS_OK)
        st = read_known(s);
    if (st == STATUS_OK)
        st = read_directories(s);
    if (st)
        goto fail_root;
    st = open_journal(s);
    if (st)
        goto fail_root;
    if (checkpoint_epoch(d, s->journal_dir, &s->journal_epoch))
        s->journal_epoch = 0; /* then a copy counts by its beginning alone */
    s->logs_dir_unsynced = true;
    reaper_run(s);
    *out = s;
    return STATUS_OK;

fail_root:
    close.file = s->root;
    if (disk_call(d, &close) != STATUS_OK)
        st = STATUS_IO;
fail_memory:
    store_free(s);
    return st;
}

/* ---- the loop -----------------------------------------------------------------------
 */

/* What will be free when segments have taken all that was promised: the disk is asked
 * once a second only, and in a second much can come. */
uint64_t store_space_left(const struct store *s)
{
    return s->free_bytes > s->space_owed ? s->free_bytes - s->space_owed : 0;
}

static uint64_t store_floor_bytes(const struct store *s, enum reserve_floor floor)
{
    return s->options.reserve_bytes / FLOOR_PRODUCE * floor;
}

uint64_t store_space_above(const struct store *s, enum reserve_floor floor)
{
    return amount_minus(store_space_left(s), store_floor_bytes(s, floor));
}

enum status store_admit(const struct store *s)
{
    return store_admit_above(s, FLOOR_PRODUCE);
}

enum status store_admit_above(const struct store *s, enum reserve_floor floor)
{
    if (s->failed)
        return STATUS_STORAGE_FAILED;
    if (s->no_space || store_space_left(s) < store_floor_bytes(s, floor))
        return STATUS_DISK_FULL;
    return journal_has_room(s->journal) && store_room(s) >= s->options.journal_file_bytes
               ? STATUS_OK
               : STATUS_THROTTLED;
}

bool store_awaits_disk(const struct store *s)
{
    return s->durable < s->last_seq || s->loose_bytes > 0 ||
           store_admit(s) == STATUS_THROTTLED;
}

/* The journal may have to take what is loose. */
uint64_t store_room(const struct store *s)
{
    const uint64_t room = journal_room(s->journal);

    return room > s->loose_bytes ? room - s->loose_bytes : 0;
}

struct store_fill store_fill(const struct store *s)
{
    const uint64_t room = store_room(s);
    const uint64_t reserve = s->options.journal_file_bytes;
    /* Notes of what segments have take no room worth the name. */
    struct store_fill fill = {.free = room > reserve ? room - reserve : 0,
                              .written = s->last_seq,
                              .released = s->released < s->last_records ? s->released
                                                                        : s->flushed};

    backlog_memory_left(s, &fill);
    return fill;
}

int64_t store_patience_us(const struct store *s)
{
    const int64_t journal_us = journal_patience_us(s->journal),
                  bulk_us = bulk_patience_us(s);

    return journal_us > bulk_us ? journal_us : bulk_us;
}

int64_t store_take_gap_us(struct store *s)
{
    return journal_take_gap_us(s->journal);
}

void store_hold(struct store *s, bool holds)
{
    s->holds = holds;
}

void store_note_room_awaited(struct store *s, bool is_awaited)
{
    s->is_room_awaited = is_awaited;
}

static void commit(struct store *s)
{
    journal_share_disk(s->journal, s->loose_bytes > 0);
    if (!s->failed && (!s->holds || s->closing))
        journal_commit(s->journal);
}

static void ask_space(struct store *s);

/* What producers wait for goes to the disk first. But a flush job may begin with a note
 * (bulk.h), and the next turn may be far. */
void store_turn_end(struct store *s)
{
    if (journal_broken(s->journal))
        store_fail(s, journal_broken(s->journal), "begin a file of the journal");
    if (s->failed)
        return;
    commit(s);
    if (cycle_is_due(s))
        cycle_begin(s);
    if (journal_is_stuck(s->journal))
        journal_insist(s->journal, cycle_awaits(s));
    backlog_queue_logs(s);
    flush_unless_held(s);
    commit(s);
    if (s->space_owed > s->owed_limit)
        ask_space(s);
}

static void on_space(struct disk_op *op)
{
    struct store *s = container_of(op, struct store, space_op);
    const struct log *log;

    store_done(s);
    s->space_asked = false;
    s->owed_limit = UINT64_MAX;
    if (op->status != STATUS_OK)
        return;
    s->free_bytes = op->length;
    s->disk_bytes = op->offset;
    s->space_owed = s->preallocated = 0;
    TAILQ_FOREACH (log, &s->dirty, dirty_link)
        s->space_owed += log->bytes_appended - log->bytes_flushed;
    s->owed_limit = s->space_owed + s->free_bytes / 16 / amount_max(s->options.shards, 1);
}

static void ask_space(struct store *s)
{
    if (s->space_asked)
        return;
    s->space_asked = true;
    s->space_op = (struct disk_op){.kind = DISK_SPACE, .done = on_space};
    store_submit(s, &s->space_op);
}

/* A part of the logs each time, all of them about once a minute. */
static void keep_house(struct store *s)
{
    size_t left = s->logs.count / HOUSE_TICKS + HOUSE_MIN;
    struct log *log;

    while (left-- > 0) {
        log = map_next(&s->logs, &s->house_at);
        if (log == NULL) {
            s->house_at = 0;
            return;
        }
        log_keep_house(log, s->now.wall_ms);
        compactor_consider(s, log);
    }
}

/* A clock that was behind would make what happened then look old. */
static void watch_clock(struct store *s, struct instant now)
{
    const int64_t passed_ms = now.mono_ms - s->now.mono_ms;

    if (now.wall_ms - s->now.wall_ms > passed_ms + CLOCK_SET_MS ||
        now.wall_ms < s->clock_set_ms)
        s->clock_set_ms = now.wall_ms;
}

void store_tick(struct store *s, struct instant now)
{
    if (s->failed)
        return;
    if (s->now.mono_ms == 0)
        s->cycle.begun_ms = s->stats.scrub_pass_ms = now.mono_ms;
    else
        watch_clock(s, now);
    s->now = now;
    s->quarantine.was_full = s->no_space;
    s->no_space = s->reaper.lacks_space = false;
    reaper_run(s);
    flush_resume(s);
    ask_space(s);
    journal_trim(s->journal);
    pieces_trim(s);
    keep_house(s);
    producer_budget_tick(s);
    store_limit_indexes(s, NULL);
    compactor_tick(s);
    scrub_tick(s);
    aborted_indexes_tick(s);
    quarantine_tick(s);
    store_turn_end(s);
    flush_trim(s);
}

void store_stats(const struct store *s, struct store_stats *out)
{
    const struct log *log;

    *out = s->stats;
    journal_stats(s->journal, &out->journal);
    out->durable = s->durable;
    out->free_bytes = s->free_bytes;
    out->disk_bytes = s->disk_bytes;
    out->key_map_bytes = s->compactor.newest.count_max * KEY_MAP_KEY_BYTES;
    for (size_t i = 0; (log = map_next(&s->logs, &i));) {
        out->logs++;
        out->segments += log->segment_count;
        out->log_bytes += log_bytes(log);
    }
}

/* ---- closing ------------------------------------------------------------------------
 */

static bool is_settled(const struct store *s)
{
    return s->durable >= s->last_seq && s->released >= s->durable &&
           !s->has_new_commits && TAILQ_EMPTY(&s->dirty) && s->cycle.step == CYCLE_IDLE &&
           flush_is_idle(s) && TAILQ_EMPTY(&s->reaper.renames);
}

/* Run until everything is in segments and checkpoint, the disk is full, or it failed. */
static void settle(struct store *s)
{
    s->closing = true;
    compactor_forget(s, NULL);
    flush_resume(s);
    while (!s->failed && !s->no_space && !is_settled(s)) {
        store_turn_end(s);
        /* No file can be had for what waits, and nothing would change that. */
        s->no_space |=
            journal_is_stuck(s->journal) && s->under_way + s->files.under_way == 0;
        if (!s->failed && !s->no_space && !is_settled(s))
            disk_poll(s->disk, true);
    }
}

static void drop_unsynced(struct segment_list *list)
{
    struct segment *segment;

    while ((segment = TAILQ_FIRST(list)) != NULL) {
        TAILQ_REMOVE(list, segment, sync_link);
        segment->unsynced = false;
        segment_unref(segment);
    }
}

static void drop_logs(struct store *s)
{
    struct log *log;

    for (size_t i = 0; (log = map_next(&s->logs, &i));)
        store_forget_log(s, log);
    while (s->promise_first < s->promise_end)
        log_unref(promise_at(s, s->promise_first++)->log);
}

enum status store_close(struct store *s)
{
    struct disk_op close = {.kind = DISK_CLOSE, .file = s->root};
    enum status st;
    struct disk *d = s->disk;
    char journal_dir[sizeof s->journal_dir];

    memcpy(journal_dir, s->journal_dir, sizeof journal_dir);
    settle(s);
    if (!s->failed && s->quarantine.surplus_logs > 0) {
        quarantine_delete_due_surplus(s);
        settle(s);
    }
    st = s->failed ? STATUS_STORAGE_FAILED : s->no_space ? STATUS_NO_SPACE : STATUS_OK;
    s->failed = true; /* nothing new begins */
    while (s->under_way > 0 || s->files.under_way > 0)
        disk_poll(d, true);
    flush_forsake(s);
    CHECK(flush_is_idle(s));
    journal_close(s->journal);
    drop_unsynced(&s->unsynced);
    drop_unsynced(&s->cycle.unsynced);
    cycle_release(s);
    scrub_release(s);
    aborted_indexes_release(s);
    drop_logs(s);
    reaper_release(&s->reaper);
    reaper_init(&s->reaper);
    files_close(&s->files);
    while (s->files.under_way > 0)
        disk_poll(d, true);
    if (disk_call(d, &close) != STATUS_OK && st == STATUS_OK)
        st = STATUS_IO;
    store_free(s);
    return st == STATUS_OK ? journal_retire(d, journal_dir) : st;
}
