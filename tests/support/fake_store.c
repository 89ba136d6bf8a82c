/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/fake_store.h"

#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/memory.h"
#include "tests/support/fake_store_inner.h"
#include "storage/recovery/store_recover.h"
#include "storage/store/deletion/quarantine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- the disk --------------------------------------------------------------------- */

static void submit(struct disk *disk, struct disk_op *op)
{
    struct fake_disk *d = container_of(disk, struct fake_disk, disk);

    TAILQ_INSERT_TAIL(&d->ops, op, link);
}

static size_t complete_ops(struct fake_disk *d)
{
    size_t ran = 0;
    struct disk_op *op;

    while ((op = TAILQ_FIRST(&d->ops)) != NULL) {
        TAILQ_REMOVE(&d->ops, op, link);
        op->status = fake_files_do(&d->media->files, op, d->media->mood.full);
        op->done(op);
        ran++;
    }
    return ran;
}

static size_t commit(struct store *s)
{
    struct log *log;
    size_t ran = 0;

    if (s == NULL || !s->committing || s->failed)
        return 0;
    s->committing = false;
    if (s->disk->media->mood.broken) {
        s->failed = true;
        s->o.on_failed(s->o.ctx, STATUS_IO, "journal write");
        return 1;
    }
    while ((log = TAILQ_FIRST(&s->dirty)) != NULL) {
        TAILQ_REMOVE(&s->dirty, log, dirty_link);
        log->dirty = false;
        log->durable = log->end;
        s->o.on_durable(s->o.ctx, log);
        ran++;
    }
    return ran;
}

static void gather(struct log_read *read);

static size_t complete_reads(struct store *s)
{
    size_t ran = 0;
    struct cold_read *c;

    while (s != NULL && (c = TAILQ_FIRST(&s->cold)) != NULL) {
        struct log_read *read = c->read;

        TAILQ_REMOVE(&s->cold, c, link);
        free(c);
        if (read->log == NULL || read->from < read->log->start)
            read->status = STATUS_NOT_FOUND;
        else
            gather(read);
        read->done(read);
        ran++;
    }
    return ran;
}

static size_t poll(struct disk *disk, bool wait)
{
    struct fake_disk *d = container_of(disk, struct fake_disk, disk);

    if (d->media->mood.held)
        return 0;
    return complete_ops(d) + commit(d->store) + complete_reads(d->store);
}

static void close_disk(struct disk *disk)
{
}

static const struct disk_verbs verbs = {submit, poll, close_disk, NULL};

struct fake_media *fake_media_new(void)
{
    struct fake_media *m = must_zalloc(sizeof *m);

    TAILQ_INIT(&m->logs);
    fake_files_init(&m->files);
    return m;
}

bool fake_media_recover(struct fake_media *m)
{
    const bool torn = m->torn;

    CHECK(!m->mood.held);
    m->torn = false;
    return torn;
}

static void free_log(struct fake_media *m, struct log *log)
{
    TAILQ_REMOVE(&m->logs, log, link);
    for (size_t i = 0; i < log->count; i++)
        buf_unref(log->batches[i].buf);
    epochs_release(&log->epochs);
    producers_free(log->producers);
    free(log->batches);
    free(log);
}

void fake_media_free(struct fake_media *m)
{
    while (!TAILQ_EMPTY(&m->logs))
        free_log(m, TAILQ_FIRST(&m->logs));
    fake_files_release(&m->files);
    free(m);
}

struct disk *fake_media_disk(struct fake_media *m)
{
    struct fake_disk *d = must_zalloc(sizeof *d);

    d->disk = (struct disk){.verbs = &verbs, .kind = "fake"};
    d->media = m;
    TAILQ_INIT(&d->ops);
    return &d->disk;
}

void fake_media_disk_free(struct disk *disk)
{
    free(container_of(disk, struct fake_disk, disk));
}

struct fake_media_mood *fake_media_mood(struct fake_media *m)
{
    return &m->mood;
}

void fake_media_damage(struct fake_media *m, const uint8_t topic[static 16], bool damaged)
{
    struct log *log;

    TAILQ_FOREACH (log, &m->logs, link)
        if (memcmp(log->id.topic, topic, sizeof log->id.topic) == 0)
            log->damaged = damaged;
}

void fake_media_untrim(struct fake_media *m)
{
    struct log *log;

    TAILQ_FOREACH (log, &m->logs, link)
        if (log->count > 0)
            log->start = log->batches[0].base;
}

size_t fake_media_logs(const struct fake_media *m)
{
    size_t count = 0;
    struct log *log;

    TAILQ_FOREACH (log, &m->logs, link)
        count++;
    return count;
}

static struct log *add_log(struct fake_media *m, struct log_id id)
{
    struct log *log = must_zalloc(sizeof *log);

    log->id = id;
    log->append_ms = -1;
    log->tail_epoch = -1;
    TAILQ_INSERT_TAIL(&m->logs, log, link);
    return log;
}

void fake_media_add_log(struct fake_media *m, uint8_t topic)
{
    add_log(m, (struct log_id){.topic = {topic}});
}

/* ---- the store -------------------------------------------------------------------- */

enum status store_open(struct store **out, struct disk *disk,
                       const struct store_options *options)
{
    struct store *s = must_zalloc(sizeof *s);

    s->o = *options;
    s->disk = container_of(disk, struct fake_disk, disk);
    s->disk->store = s;
    TAILQ_INIT(&s->dirty);
    TAILQ_INIT(&s->cold);
    *out = s;
    return STATUS_OK;
}

enum status store_close(struct store *s)
{
    struct log *log;

    TAILQ_FOREACH (log, &s->disk->media->logs, link) {
        if (log->store != s)
            continue;
        log->store = NULL;
        log->durable = log->end;
        log->dirty = false;
    }
    CHECK(TAILQ_EMPTY(&s->cold));
    s->disk->store = NULL;
    free(s);
    return STATUS_OK;
}

static struct log *find_log(struct fake_media *m, struct log_id id)
{
    struct log *log;

    TAILQ_FOREACH (log, &m->logs, link)
        if (memcmp(log->id.topic, id.topic, sizeof id.topic) == 0 &&
            log->id.partition == id.partition)
            return log;
    return NULL;
}

enum status store_log_open(struct store *s, struct log_id id,
                           const struct log_config *config, bool create, struct log **out)
{
    struct fake_media *m = s->disk->media;
    struct log *log = find_log(m, id);

    if (log == NULL && (!create || m->mood.no_new_logs))
        return create ? STATUS_NO_SPACE : STATUS_NOT_FOUND;
    if (log == NULL)
        log = add_log(m, id);
    if (log->damaged)
        return STATUS_CORRUPT;
    CHECK(log->store == NULL);
    log->store = s;
    log->config = *config;
    log->owner = NULL;
    if (log->start == log->end) /* as in log_load.c: only records have a durable epoch */
        log->tail_epoch = -1;
    *out = log;
    return STATUS_OK;
}

void store_log_delete(struct store *s, struct log *log)
{
    struct cold_read *c;

    TAILQ_FOREACH (c, &s->cold, link)
        if (c->read->log == log)
            c->read->log = NULL;
    if (log->dirty)
        TAILQ_REMOVE(&s->dirty, log, dirty_link);
    free_log(s->disk->media, log);
}

void quarantine_surplus_log(struct log *log)
{
    store_log_delete(log->store, log);
}

void store_log_discard(struct store *s, struct log_id id)
{
    struct log *log = find_log(s->disk->media, id);

    if (log == NULL)
        return;
    CHECK(log->store == NULL);
    free_log(s->disk->media, log);
}

struct log *store_log_restart(struct store *s, struct log *log, int64_t offset,
                              int32_t epoch, struct producers *producers)
{
    struct log_id id = log->id;
    struct log *fresh;

    store_log_delete(s, log);
    fresh = add_log(s->disk->media, id);
    fresh->store = s;
    fresh->start = fresh->end = fresh->durable = offset;
    fresh->tail_epoch = epoch;
    fresh->producers = producers;
    return fresh;
}

enum status store_tails(struct disk *disk, struct log_tail **tails, size_t *count)
{
    struct fake_media *m = container_of(disk, struct fake_disk, disk)->media;
    struct log *log;

    *tails = must_alloc((fake_media_logs(m) + 1) * sizeof **tails);
    *count = 0;
    TAILQ_FOREACH (log, &m->logs, link)
        (*tails)[(*count)++] = (struct log_tail){log->id, log->tail_epoch, log->end};
    return STATUS_OK;
}

enum status store_list(struct disk *disk, struct log_id **ids, size_t *count)
{
    struct fake_media *m = container_of(disk, struct fake_disk, disk)->media;
    struct log *log;

    *ids = must_alloc(fake_media_logs(m) * sizeof **ids + 1);
    *count = 0;
    TAILQ_FOREACH (log, &m->logs, link)
        (*ids)[(*count)++] = log->id;
    return STATUS_OK;
}

uint64_t store_room(const struct store *s)
{
    return UINT64_MAX;
}

struct store_fill store_fill(const struct store *s)
{
    return (struct store_fill){.free = s->disk->media->mood.crowded ? 0 : UINT64_MAX,
                               .memory = UINT64_MAX,
                               .small_memory = UINT64_MAX,
                               .follower_memory = UINT64_MAX};
}

bool store_admit_single_use(struct store *s)
{
    return !s->disk->media->mood.has_many_producers;
}

bool store_has_backlog(const struct store *s)
{
    return false;
}

int64_t store_patience_us(const struct store *s)
{
    return 0;
}

void store_note_room_awaited(struct store *s, bool is_awaited)
{
    s->disk->media->mood.is_room_awaited = is_awaited;
}

int64_t store_take_gap_us(struct store *s)
{
    return 0;
}

void store_hold(struct store *s, bool holds)
{
}

void store_turn_end(struct store *s)
{
    s->committing = !TAILQ_EMPTY(&s->dirty);
}

void store_tick(struct store *s, struct instant now)
{
}

void store_set_clock(struct store *s, bool is_suspect, const struct clock_steps *steps)
{
}

void store_scrub(struct store *s, int64_t bytes_per_second)
{
}

int64_t store_scrub_rate(const struct store *s)
{
    return 0;
}

uint64_t store_await_scrub(struct store *s)
{
    return 0;
}

void store_raise_format(struct store *s, unsigned format)
{
}

/* Tests hold this disk for as long as they like. */
bool store_awaits_disk(const struct store *s)
{
    return false;
}

size_t store_list_unopened(const struct store *s, struct log_id **ids)
{
    *ids = NULL;
    return 0;
}

void store_stats(const struct store *s, struct store_stats *out)
{
    *out = (struct store_stats){0};
}

/* ---- logs ------------------------------------------------------------------------- */

const struct log_config log_config_default = {0};

struct log_id log_identity(const struct log *log)
{
    return log->id;
}

int64_t log_start(const struct log *log)
{
    return log->start;
}

int64_t log_durable(const struct log *log)
{
    return log->durable;
}

int64_t log_end(const struct log *log)
{
    return log->end;
}

uint64_t log_bytes(const struct log *log)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < log->count; i++)
        bytes += log->batches[i].size;
    return bytes;
}

/* Nothing gets old here: all that is kept leniently counts. */
uint64_t log_overdue_bytes(const struct log *log, int64_t wall_ms)
{
    return log->config.is_lenient ? log_bytes(log) : 0;
}

unsigned log_segment_count(const struct log *log)
{
    return 1;
}

int32_t log_last_epoch(const struct log *log)
{
    return epochs_last(&log->epochs);
}

bool log_has_begun(const struct log *log)
{
    return !log->store->disk->media->mood.held;
}

int32_t log_tail_epoch(const struct log *log)
{
    return log->tail_epoch;
}

void log_begin_epoch(struct log *log, int32_t epoch)
{
    epochs_note(&log->epochs, epoch, log->end);
}

void log_end_for_epoch(const struct log *log, int32_t epoch, int32_t *found_epoch,
                       int64_t *end_offset)
{
    epochs_end(&log->epochs, epoch, log->end, found_epoch, end_offset);
}

const struct epochs *log_epochs(const struct log *log)
{
    return &log->epochs;
}

int64_t log_last_append_ms(const struct log *log)
{
    return log->append_ms;
}

void log_configure(struct log *log, const struct log_config *config)
{
    log->config = *config;
}

void log_set_owner(struct log *log, void *owner)
{
    log->owner = owner;
}

void *log_owner(const struct log *log)
{
    return log->owner;
}

static void mark_dirty(struct log *log)
{
    if (log->dirty)
        return;
    log->dirty = true;
    TAILQ_INSERT_TAIL(&log->store->dirty, log, dirty_link);
}

static void append(struct log *log, const struct batch *b, const uint8_t *data,
                   int64_t wall_ms)
{
    struct stored_batch *stored;

    if (log->count == log->capacity) {
        log->capacity = log->capacity > 0 ? 2 * log->capacity : 8;
        log->batches = must_realloc(log->batches, log->capacity * sizeof *log->batches);
    }
    stored = &log->batches[log->count++];
    stored->buf = buf_new(b->size);
    CHECK(stored->buf != NULL);
    memcpy(stored->buf->data, data, b->size);
    batch_stamp(stored->buf->data, b->base_offset, b->leader_epoch);
    stored->base = b->base_offset;
    stored->next = batch_next_offset(b);
    stored->max_timestamp = b->max_timestamp;
    stored->size = b->size;
    log->end = stored->next;
    epochs_truncate(&log->epochs, b->base_offset);
    epochs_note(&log->epochs, b->leader_epoch, b->base_offset);
    log->tail_epoch = b->leader_epoch;
    log->append_ms = wall_ms;
    producers_record(&log->producers, b, wall_ms);
    mark_dirty(log);
}

void log_append(struct log *log, struct batch *b, const uint8_t *data,
                int32_t leader_epoch, int64_t wall_ms)
{
    b->base_offset = log->end;
    b->leader_epoch = leader_epoch;
    append(log, b, data, wall_ms);
}

void log_append_replica(struct log *log, const struct batch *b, const uint8_t *data,
                        int64_t wall_ms)
{
    CHECK(b->base_offset == log->end ||
          (b->base_offset > log->end && b->base_offset <= log->sparse_end));
    CHECK(b->leader_epoch >= log->tail_epoch);
    append(log, b, data, wall_ms);
}

static void cut(struct log *log, int64_t offset)
{
    if (log->committed > offset)
        log->committed = offset;
    while (log->count > 0 && log->batches[log->count - 1].base >= offset)
        buf_unref(log->batches[--log->count].buf);
    log->end = offset;
    if (log->durable > offset)
        log->durable = offset;
    epochs_truncate(&log->epochs, offset);
    log->tail_epoch = epochs_last(&log->epochs);
    producers_cut(log->producers, offset);
}

void log_truncate(struct log *log, int64_t offset)
{
    CHECK(offset >= log->start && offset <= log->end);
    CHECK(offset == log->end || offset >= log->sparse_end);
    cut(log, offset);
    mark_dirty(log);
}

void fake_media_tear(struct fake_media *m, const uint8_t topic[static 16])
{
    struct log *log;

    m->torn = true;
    TAILQ_FOREACH (log, &m->logs, link)
        if (memcmp(log->id.topic, topic, sizeof log->id.topic) == 0 && log->count > 0)
            cut(log, log->batches[log->count - 1].base);
}

void log_trim(struct log *log, int64_t offset)
{
    CHECK(offset <= log->durable);
    log->start = offset;
    epochs_trim(&log->epochs, offset);
}

/* Nothing is ever compacted here, but a follower may be told that its leader's log was.
 */
int64_t log_sparse_end(const struct log *log)
{
    return log->sparse_end;
}

int64_t log_buried_end(const struct log *log)
{
    return log->buried_end;
}

void log_hold(struct log *log, int64_t offset)
{
    CHECK(offset <= log->durable);
}

void log_mark_committed(struct log *log, int64_t offset)
{
    CHECK(offset <= log->durable);
    if (offset > log->committed)
        log->committed = offset;
}

int64_t log_committed(const struct log *log)
{
    return log->committed;
}

void fake_media_lose(struct fake_media *m, const uint8_t topic[static 16], int64_t from,
                     int64_t next)
{
    struct log *log;

    TAILQ_FOREACH (log, &m->logs, link) {
        if (memcmp(log->id.topic, topic, sizeof log->id.topic) != 0 || log->store == NULL)
            continue;
        log->gap_from = from;
        log->gap_next = next;
        log->store->o.on_damaged(log->store->o.ctx, log, from, next);
    }
}

void log_pass_gaps(struct log *log, bool pass)
{
    log->passes_gaps = pass;
}

bool log_first_gap(const struct log *log, int64_t *from, int64_t *next)
{
    *from = log->gap_from;
    *next = log->gap_next;
    return log->gap_from < log->gap_next && log->gap_next > log->start;
}

static void gather(struct log_read *read)
{
    struct log *log = read->log;
    const bool fails = log->store->disk->media->mood.unreadable;
    const bool stops = log->gap_from < log->gap_next &&
                       (!read->stops_at_damage || read->from < log->gap_next) &&
                       (!log->passes_gaps || read->stops_at_damage);

    if (fails || (stops && read->from >= log->gap_from)) {
        read->status = fails ? STATUS_STORAGE_FAILED : STATUS_CORRUPT;
        return;
    }
    if (read->from < log->start || read->from > log->end) {
        read->status = STATUS_OFFSET_OUT_OF_RANGE;
        return;
    }
    fake_list_aborted(log, read);
    read->slices = must_alloc(log->count * sizeof *read->slices + 1);
    for (size_t i = 0; i < log->count; i++) {
        struct stored_batch *b = &log->batches[i];
        const bool whole = read->first_whole && read->slice_count == 0;

        if (b->next <= read->from)
            continue;
        if ((stops && b->next > log->gap_from) || b->base >= read->upto)
            break;
        if (read->bytes + b->size > read->max_bytes && !whole) {
            read->oversized_bytes = read->bytes == 0 ? b->size : 0;
            break;
        }
        read->slices[read->slice_count++] = slice_of(b->buf, b->buf->data, b->size);
        read->bytes += b->size;
    }
}

bool log_read_hot(struct log *log, struct log_read *read)
{
    log->store->disk->media->reads.wants_records = read->wants_records;
    if (log->store->disk->media->mood.cold && read->from < read->upto)
        return false;
    read->log = log;
    gather(read);
    return true;
}

void log_suspect(struct log *log, int64_t offset)
{
    log->store->disk->media->reads.suspects++;
    log->store->disk->media->reads.suspect_offset = offset;
}

const struct fake_media_reads *fake_media_reads(const struct fake_media *m)
{
    return &m->reads;
}

bool log_read_cached(struct log *log, struct log_read *read)
{
    if (!log->store->disk->media->mood.cached)
        return false;
    read->log = log;
    gather(read);
    return true;
}

size_t log_bytes_from(const struct log *log, int64_t offset, size_t most)
{
    size_t bytes = 0;

    for (size_t i = 0; i < log->count && bytes < most; i++)
        bytes += log->batches[i].next > offset ? log->batches[i].size : 0;
    return bytes < most ? bytes : most;
}

void log_read_cold(struct log *log, struct log_read *read)
{
    struct cold_read *c = must_zalloc(sizeof *c);

    read->log = log;
    c->read = read;
    TAILQ_INSERT_TAIL(&log->store->cold, c, link);
}

void log_read_release(struct log_read *read)
{
    for (size_t i = 0; i < read->slice_count; i++)
        slice_release(&read->slices[i]);
    free(read->slices);
    read->slices = NULL;
    read->slice_count = 0;
    free(read->aborted.items);
    read->aborted = (struct transaction_ranges){0};
}

void log_read_producers(const struct log *log, int64_t offset, struct log_read *read)
{
    read->slices = must_alloc(sizeof *read->slices);
    read->slices[0] = producers_pack(log->producers, offset);
    read->slice_count = 1;
    read->bytes = read->slices[0].len;
}

int64_t log_offset_for_time(const struct log *log, int64_t timestamp_ms)
{
    for (size_t i = 0; i < log->count; i++)
        if (log->batches[i].max_timestamp >= timestamp_ms)
            return log->batches[i].base;
    return log->durable;
}

int64_t log_time_before(const struct log *log, int64_t offset, int64_t *from)
{
    int64_t before = -1;

    *from = log->start;
    for (size_t i = 0; i < log->count && log->batches[i].next <= offset; i++) {
        before = log->batches[i].max_timestamp > before ? log->batches[i].max_timestamp
                                                        : before;
        *from = log->batches[i].next;
    }
    return before;
}

int64_t log_indexed_time(const struct log *log, int64_t offset, int64_t *from)
{
    return log_time_before(log, offset, from);
}

void log_read_headers(struct log *log, struct log_header_read *read)
{
    read->bytes = 0;
    read->is_interrupted = false;
    read->done(read);
}
