/* SPDX-License-Identifier: Apache-2.0
 *
 * A job brings one thing into a new quarantine folder: a log's directory or a file by
 * renaming it, the tail of a log by copying it, its oldest segments by linking them. Each
 * kind of job is a list of steps. */
#include "storage/store/deletion/quarantine_inner.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/store_inner.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { READ_TRIES = 3 };
THRESHOLD(COPY_BYTES, 1024 * 1024, 256);

enum job_step {
    JOB_MAKE_QUARANTINE = 1,
    JOB_SYNC_ROOT,
    JOB_MAKE_FOLDER,
    JOB_SYNC_QUARANTINE,
    JOB_RENAME,
    JOB_COPY,
    JOB_LINK,
    JOB_SYNC_FOLDER,
    JOB_SYNC_SOURCE,
    JOB_DONE,
};

/* A new name is durable before the old one's removal is. */
static const enum job_step directory_steps[] = {
    JOB_MAKE_QUARANTINE, JOB_SYNC_ROOT, JOB_RENAME, JOB_SYNC_QUARANTINE, JOB_DONE};
static const enum job_step file_steps[] = {
    JOB_MAKE_QUARANTINE, JOB_SYNC_ROOT,   JOB_MAKE_FOLDER, JOB_SYNC_QUARANTINE,
    JOB_RENAME,          JOB_SYNC_FOLDER, JOB_SYNC_SOURCE, JOB_DONE};
static const enum job_step tail_steps[] = {
    JOB_MAKE_QUARANTINE, JOB_SYNC_ROOT, JOB_MAKE_FOLDER, JOB_SYNC_QUARANTINE, JOB_COPY,
    JOB_SYNC_FOLDER,     JOB_DONE};
static const enum job_step segment_steps[] = {
    JOB_MAKE_QUARANTINE, JOB_SYNC_ROOT, JOB_MAKE_FOLDER, JOB_SYNC_QUARANTINE, JOB_LINK,
    JOB_SYNC_FOLDER,     JOB_DONE};

struct quarantine_job {
    TAILQ_ENTRY(quarantine_job) link;
    struct store *store;
    const enum job_step *steps, *step;
    struct log_id id;
    enum deletion_reason reason;
    enum status status;
    char source[QUARANTINE_PATH];
    char folder[QUARANTINE_PATH];
    char path[2 * QUARANTINE_PATH]; /* of the operation under way */
    struct disk_op op;
    disk_file file;

    quarantine_done *done; /* a file */
    void *ctx;

    struct log *log;       /* a tail or segments; with a reference */
    int64_t at;            /* the next offset to copy or link */
    unsigned failed_reads; /* at that offset */
    bool is_partial;
    uint64_t position;
    struct log_read read;
    size_t slice; /* the next one of `read` to write */
    struct iovec iov[DISK_IOV_MAX];
};

static void job_take_step(struct quarantine_job *job);
static void quarantine_run(struct store *s);

static void job_submit(struct quarantine_job *job, struct disk_op op)
{
    job->op = op;
    store_submit(job->store, &job->op);
}

static struct quarantine_job *job_completed(struct disk_op *op)
{
    struct quarantine_job *job = container_of(op, struct quarantine_job, op);
    const bool was_there =
        op->status == STATUS_EXISTS && *job->step == JOB_MAKE_QUARANTINE;

    store_done(job->store);
    if (job->status == STATUS_OK && !was_there)
        job->status = op->status;
    return job;
}

static void job_free(struct quarantine_job *job)
{
    if (job->log != NULL)
        log_unref(job->log);
    free(job);
}

/* A directory that could not be moved stays where it is until the next start, unless its
 * space is needed or it is surplus. */
static void job_finish(struct quarantine_job *job)
{
    struct store *s = job->store;

    if (job->status != STATUS_SHUTTING_DOWN)
        store_report_deletion(s,
                              &(struct deletion_report){.event = DELETION_QUARANTINED,
                                                        .id = job->id,
                                                        .reason = job->reason,
                                                        .path = job->folder,
                                                        .status = job->status,
                                                        .is_partial = job->is_partial});
    if (job->steps == directory_steps && job->status != STATUS_OK &&
        (job->status == STATUS_NO_SPACE || job->reason == DELETION_SURPLUS)) {
        reaper_add_directory(s, job->source);
        reaper_run(s);
    }
    if (job->log != NULL)
        job->log->quarantined.is_copying = false;
    s->quarantine.is_running = false;
    if (job->done != NULL)
        job->done(job->ctx, job->status);
    job_free(job);
    quarantine_run(s);
}

static void job_on_step_done(struct disk_op *op)
{
    struct quarantine_job *job = job_completed(op);

    if (job->status == STATUS_OK && job->store->failed)
        job->status = STATUS_SHUTTING_DOWN;
    job->step++;
    if (job->status != STATUS_OK)
        job_finish(job);
    else
        job_take_step(job);
}

static void job_close_file(struct quarantine_job *job)
{
    job_submit(job, (struct disk_op){
                        .kind = DISK_CLOSE, .file = job->file, .done = job_on_step_done});
}

static void job_on_synced(struct disk_op *op)
{
    job_close_file(job_completed(op));
}

static void job_sync_file(struct quarantine_job *job)
{
    job_submit(job, (struct disk_op){
                        .kind = DISK_SYNC, .file = job->file, .done = job_on_synced});
}

/* ---- copying a tail ------------------------------------------------------------------
 */

static void tail_read(struct quarantine_job *job);
static void tail_write(struct quarantine_job *job);

static void tail_on_written(struct disk_op *op)
{
    struct quarantine_job *job = job_completed(op);

    job->position += op->bytes;
    if (job->status == STATUS_OK && job->slice < job->read.slice_count) {
        tail_write(job);
        return;
    }
    log_read_release(&job->read);
    tail_read(job);
}

/* Returns the offset that follows whole batches, which a read has checked. */
static int64_t tail_offset_after(struct bytes data)
{
    struct batch b;

    do {
        CHECK(batch_parse(data, &b) == STATUS_OK);
        data = (struct bytes){data.data + b.size, data.len - b.size};
    } while (data.len > 0);
    return batch_next_offset(&b);
}

static void tail_write(struct quarantine_job *job)
{
    unsigned count = 0;

    for (; job->slice < job->read.slice_count && count < DISK_IOV_MAX; job->slice++) {
        const struct slice *slice = &job->read.slices[job->slice];

        job->iov[count++] = (struct iovec){(void *)(uintptr_t)slice->data, slice->len};
        job->at = tail_offset_after((struct bytes){slice->data, slice->len});
    }
    job_submit(job, (struct disk_op){.kind = DISK_WRITE,
                                     .file = job->file,
                                     .offset = job->position,
                                     .iov = job->iov,
                                     .iov_count = count,
                                     .done = tail_on_written});
}

/* The next offset after `offset` at which a batch is known to begin. */
static int64_t tail_skip(const struct log *log, int64_t offset)
{
    const struct segment *s = log->segments[log_find_segment(log, offset)];
    struct index_entry e = index_find(&s->index, (uint64_t)(offset - s->base));

    return index_after(&s->index, e.position, &e) ? s->base + e.offset : s->next;
}

static bool tail_is_gone(const struct quarantine_job *job)
{
    return job->store->failed || job->log->cuts != job->log->quarantined.cuts;
}

static void tail_take_read(struct quarantine_job *job)
{
    job->slice = 0;
    if (job->read.bytes > 0) {
        job->failed_reads = 0;
        tail_write(job);
        return;
    }
    log_read_release(&job->read);
    if (!tail_is_gone(job) && job->at >= job->log->start &&
        ++job->failed_reads == READ_TRIES) {
        job->at = tail_skip(job->log, job->at);
        job->failed_reads = 0;
        job->is_partial = true;
    }
    tail_read(job);
}

static void tail_on_read(struct log_read *read)
{
    struct quarantine_job *job = container_of(read, struct quarantine_job, read);

    store_done(job->store);
    tail_take_read(job);
}

static void tail_read(struct quarantine_job *job)
{
    struct log *log = job->log;

    if (job->status == STATUS_OK && tail_is_gone(job))
        job->status = STATUS_SHUTTING_DOWN;
    if (job->at < log->start)
        job->at = log->start;
    if (job->status != STATUS_OK || job->at >= log->quarantined.end) {
        job_sync_file(job);
        return;
    }
    job->read = (struct log_read){.from = job->at,
                                  .upto = log->quarantined.end,
                                  .max_bytes = COPY_BYTES,
                                  .first_whole = true,
                                  .done = tail_on_read};
    if (log_read_hot(log, &job->read)) {
        tail_take_read(job);
        return;
    }
    job->store->under_way++;
    log_read_cold(log, &job->read);
}

/* ---- linking segments ---- */

static void job_link_next(struct quarantine_job *job);

/* A file that is missing has no records to keep. */
static void job_on_linked(struct disk_op *op)
{
    struct quarantine_job *job = container_of(op, struct quarantine_job, op);

    if (op->status == STATUS_NOT_FOUND)
        op->status = STATUS_OK;
    if (job_completed(op)->status != STATUS_OK)
        job_finish(job);
    else
        job_link_next(job);
}

static void job_link_next(struct quarantine_job *job)
{
    const struct log *log = job->log;
    const struct segment *s;

    if (log->closed || job->at >= log->quarantined.head_end || job->at >= log->end) {
        job->step++;
        job_take_step(job);
        return;
    }
    s = log->segments[log_find_segment(log, job->at)];
    job->at = s->next;
    path_segment(job->source, &log->id, s->base);
    snprintf(job->path, sizeof job->path, "%s%s", job->folder, strrchr(job->source, '/'));
    job_submit(job, (struct disk_op){.kind = DISK_LINK,
                                     .path = job->source,
                                     .path2 = job->path,
                                     .done = job_on_linked});
}

/* ---- the steps -----------------------------------------------------------------------
 */

static void job_on_opened(struct disk_op *op)
{
    struct quarantine_job *job = job_completed(op);

    job->file = op->file;
    if (job->status != STATUS_OK)
        job_finish(job);
    else if (*job->step == JOB_COPY)
        tail_read(job);
    else
        job_sync_file(job);
}

static void job_open(struct quarantine_job *job, const char *path, unsigned flags)
{
    job_submit(
        job, (struct disk_op){
                 .kind = DISK_OPEN, .path = path, .flags = flags, .done = job_on_opened});
}

static void job_sync_directory(struct quarantine_job *job, const char *path)
{
    job_open(job, path, DISK_DIRECTORY | DISK_READ_ONLY);
}

static void job_make_directory(struct quarantine_job *job, const char *path)
{
    job_submit(job, (struct disk_op){
                        .kind = DISK_MAKE_DIR, .path = path, .done = job_on_step_done});
}

static void job_rename(struct quarantine_job *job)
{
    snprintf(job->path, sizeof job->path, "%s%s", job->folder,
             job->steps == file_steps ? strrchr(job->source, '/') : "");
    job_submit(job, (struct disk_op){.kind = DISK_RENAME,
                                     .path = job->source,
                                     .path2 = job->path,
                                     .done = job_on_step_done});
}

static void job_take_step(struct quarantine_job *job)
{
    CHECK(job->status == STATUS_OK);
    switch (*job->step) {
    case JOB_MAKE_QUARANTINE: job_make_directory(job, QUARANTINE_DIR); break;
    case JOB_SYNC_ROOT: job_sync_directory(job, "."); break;
    case JOB_MAKE_FOLDER: job_make_directory(job, job->folder); break;
    case JOB_SYNC_QUARANTINE: job_sync_directory(job, QUARANTINE_DIR); break;
    case JOB_RENAME: job_rename(job); break;
    case JOB_COPY:
        snprintf(job->path, sizeof job->path, "%s/%020" PRId64 ".log", job->folder,
                 job->at);
        job_open(job, job->path, DISK_CREATE | DISK_EXCLUSIVE);
        break;
    case JOB_LINK: job_link_next(job); break;
    case JOB_SYNC_FOLDER: job_sync_directory(job, job->folder); break;
    case JOB_SYNC_SOURCE:
        *strrchr(job->source, '/') = '\0';
        job_sync_directory(job, job->source);
        break;
    case JOB_DONE: job_finish(job); break;
    }
}

/* A folder's name has the time, which a store learns at its first tick. Nobody waits for
 * a directory, so it can wait for that. */
static void quarantine_run(struct store *s)
{
    struct quarantine *q = &s->quarantine;
    struct quarantine_job *job = TAILQ_FIRST(&q->jobs);
    char log[PATH_BYTES];

    while (job != NULL && job->steps == directory_steps && s->now.wall_ms == 0)
        job = TAILQ_NEXT(job, link);
    if (job == NULL || q->is_running)
        return;
    TAILQ_REMOVE(&q->jobs, job, link);
    q->is_running = true;
    path_log(log, &job->id);
    snprintf(job->folder, sizeof job->folder,
             QUARANTINE_DIR "/%" PRId64 "-%u-%" PRIu64 "-%s-%.48s", s->now.wall_ms,
             s->options.shard, ++q->serial, deletion_row(job->reason)->name,
             log + sizeof PATH_LOGS);
    job_take_step(job);
}

static struct quarantine_job *job_new(struct store *s, const enum job_step *steps,
                                      const char *source, struct log_id id,
                                      enum deletion_reason reason)
{
    struct quarantine_job *job = must_zalloc(sizeof *job);

    CHECK(strlen(source) < sizeof job->source);
    job->store = s;
    job->steps = job->step = steps;
    job->id = id;
    job->reason = reason;
    memcpy(job->source, source, strlen(source) + 1);
    TAILQ_INSERT_TAIL(&s->quarantine.jobs, job, link);
    return job;
}

/* ---- what callers ask for ------------------------------------------------------------
 */

bool quarantine_tail(struct log *log, int64_t from, enum deletion_reason reason)
{
    struct store *s = log->store;
    struct log_quarantined *saved = &log->quarantined;
    struct quarantine_job *job;

    CHECK(from >= log->start && from < log->end);
    if (saved->is_copying)
        return false;
    if (saved->cuts == log->cuts && saved->end == log->end && saved->from <= from)
        return true;
    if (store_space_left(s) <
        s->options.reserve_bytes + log_bytes_from(log, from, SIZE_MAX)) {
        store_report_deletion(s, &(struct deletion_report){.event = DELETION_QUARANTINED,
                                                           .id = log->id,
                                                           .reason = reason,
                                                           .status = STATUS_NO_SPACE});
        return true;
    }
    MARK("a log's tail goes to the quarantine");
    *saved = (struct log_quarantined){
        .from = from, .end = log->end, .cuts = log->cuts, .is_copying = true};
    job = job_new(s, tail_steps, "", log->id, reason);
    job->log = log_ref(log);
    job->at = from;
    quarantine_run(s);
    return false;
}

int64_t quarantine_segments(struct log *log, int64_t end, enum deletion_reason reason)
{
    struct log_quarantined *saved = &log->quarantined;
    struct quarantine_job *job;

    CHECK(end > log->start && end <= log->flushed);
    if (saved->is_copying)
        return log->start;
    if (saved->head_end > log->start)
        return saved->head_end < end ? saved->head_end : end;
    MARK("expired segments go to the quarantine");
    saved->head_end = end;
    saved->is_copying = true;
    job = job_new(log->store, segment_steps, "", log->id, reason);
    job->log = log_ref(log);
    job->at = log->start;
    quarantine_run(log->store);
    return log->start;
}

void quarantine_log_files(struct log *log, enum deletion_reason reason)
{
    MARK("a log goes to the quarantine");
    log->quarantine_reason = reason;
}

static bool quarantine_awaits_checkpoint(const struct log *log)
{
    return (log->dirty || log->synced_by > log->store->syncs_done) &&
           log->tail_failures == 0;
}

bool quarantine_log(struct log *log, enum deletion_reason reason)
{
    struct store *s = log->store;

    if (log->start == log->end)
        return true;
    if (quarantine_awaits_checkpoint(log) && store_admit(s) != STATUS_DISK_FULL) {
        s->wants_cycle = true;
        return false;
    }
    quarantine_log_files(log, reason);
    return true;
}

static bool quarantine_keeps_surplus(const struct log *log)
{
    return log->start < log->end && quarantine_has_surplus_room(log->store) && !PLANT(38);
}

void quarantine_delete_surplus(struct log *log)
{
    CHECK(log->is_surplus && log->store->quarantine.surplus_logs > 0);
    log->store->quarantine.surplus_logs--;
    if (quarantine_keeps_surplus(log))
        quarantine_log_files(log, DELETION_SURPLUS);
    store_log_delete(log->store, log);
}

/* The checkpoint comes at its usual time: a drain must not cause one per partition. */
static void quarantine_advance_surplus(struct log *log)
{
    if (quarantine_keeps_surplus(log) && quarantine_awaits_checkpoint(log))
        log->store->has_new_commits = true;
    else
        quarantine_delete_surplus(log);
}

void quarantine_surplus_log(struct log *log)
{
    CHECK(!log->is_surplus && log->owner == NULL);
    log->is_surplus = true;
    log->store->quarantine.surplus_logs++;
    /* Its settings are no longer kept current. */
    log->config.retention_ms = log->config.retention_bytes = -1;
    log->config.compacts = false;
    quarantine_advance_surplus(log);
}

void quarantine_delete_due_surplus(struct store *s)
{
    struct log *log;

    for (size_t i = 0; s->quarantine.surplus_logs > 0 && (log = map_next(&s->logs, &i));)
        if (log->is_surplus)
            quarantine_advance_surplus(log);
}

void quarantine_directory(struct store *s, const char *path, struct log_id id,
                          enum deletion_reason reason)
{
    job_new(s, directory_steps, path, id, reason);
    quarantine_run(s);
}

void quarantine_file(struct store *s, const char *path, struct log_id id,
                     enum deletion_reason reason, quarantine_done *done, void *ctx)
{
    struct quarantine_job *job = job_new(s, file_steps, path, id, reason);

    CHECK(strchr(path, '/') != NULL);
    job->done = done;
    job->ctx = ctx;
    quarantine_run(s);
}

void quarantine_tick(struct store *s)
{
    quarantine_delete_due_surplus(s);
    quarantine_run(s);
    if (s->options.shard == 0)
        quarantine_expire(s);
}

void quarantine_release(struct store *s)
{
    struct quarantine_job *job;

    CHECK(!s->quarantine.is_running);
    while ((job = TAILQ_FIRST(&s->quarantine.jobs)) != NULL) {
        TAILQ_REMOVE(&s->quarantine.jobs, job, link);
        job_free(job);
    }
}
