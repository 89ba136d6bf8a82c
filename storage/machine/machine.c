/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/machine/machine_inner.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/record/iterate.h"
#include "storage/segment/deletion.h"
#include "storage/segment/paths.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Applies to compressed batches only, and machine_propose compresses none. */
enum { RECORDS_MAX = 64 * 1024 * 1024 };

THRESHOLD(READ_BYTES, 1024 * 1024, 1);
THRESHOLD(SEGMENT_MIN, 1024 * 1024, 4096);

void machine_report(const struct machine *m, enum machine_severity severity,
                    const char *event, const char *format, ...)
{
    char text[512];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    m->options.verbs->report(m->options.ctx, severity, event, text);
}

const char *machine_refusal_text(enum status status)
{
    if (status == STATUS_UNSUPPORTED_VERSION)
        return "was written by a newer release or at a later feature level: install "
               "that release on this broker";
    return status == STATUS_CORRUPT ? "contradicts the records before it"
                                    : "cannot be decoded";
}

void machine_fail(struct machine *m, enum status status, const char *format, ...)
{
    char why[256];
    va_list args;

    CHECK(!m->failed);
    m->failed = true;
    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    m->options.verbs->failed(m->options.ctx, status, why);
}

/* ---- applying -----------------------------------------------------------------------
 */

/* `*offset` is that of the record that failed. */
static enum status machine_apply_records(struct machine *m, const struct pending *p,
                                         int64_t *offset)
{
    struct iterate it;
    struct record record;
    enum status st = iterate_begin(&it, (struct bytes){p->bytes, p->size}, RECORDS_MAX);

    *offset = p->base;
    if (st)
        return st;
    while ((st = iterate_next(&it, &record)) == STATUS_OK) {
        *offset = record.offset;
        st = m->options.verbs->apply(m->options.ctx, record.offset, record.value);
        if (st)
            break;
    }
    iterate_end(&it);
    return st == STATUS_AGAIN ? STATUS_OK : st;
}

/* False: the machine has stopped. */
static bool machine_apply_batch(struct machine *m, struct pending *p)
{
    int64_t offset;

    p->status = machine_apply_records(m, p, &offset);
    if (p->status == STATUS_CORRUPT && m->options.skips_contradictions) {
        machine_report(m, MACHINE_ERROR, "records_skipped",
                       "the record at offset %" PRId64 " of the %s log %s; it is skipped "
                       "with the rest of its batch, up to offset %" PRId64,
                       offset, m->options.name, machine_refusal_text(p->status),
                       p->next - 1);
    } else if (p->status) {
        machine_fail(m, p->status, "the record at offset %" PRId64 " of the %s log %s",
                     offset, m->options.name, machine_refusal_text(p->status));
        return false;
    }
    m->bytes_since += p->size;
    m->applied = p->next;
    m->applied_epoch = p->epoch;
    if (m->options.verbs->applied != NULL)
        m->options.verbs->applied(m->options.ctx);
    return true;
}

/* ---- opening ------------------------------------------------------------------------
 */

struct waited_read {
    struct log_read read;
    bool done;
};

static void on_read(struct log_read *read)
{
    container_of(read, struct waited_read, read)->done = true;
}

/* The next batches from the log, waited for. */
static enum status read_log(struct machine *m, int64_t from, struct waited_read *w)
{
    *w = (struct waited_read){.read = {.from = from,
                                       .upto = log_end(m->log),
                                       .max_bytes = READ_BYTES,
                                       .first_whole = true,
                                       .done = on_read}};
    if (!log_read_hot(m->log, &w->read)) {
        log_read_cold(m->log, &w->read);
        while (!w->done)
            disk_poll(m->disk, true);
    }
    return w->read.status;
}

static struct pending *keep(struct machine *m, const struct batch *b, const uint8_t *data)
{
    struct pending *p = must_alloc(sizeof *p + b->size);

    *p = (struct pending){.base = b->base_offset,
                          .next = batch_next_offset(b),
                          .epoch = b->leader_epoch,
                          .size = b->size};
    memcpy(p->bytes, data, b->size);
    batch_stamp(p->bytes, b->base_offset, b->leader_epoch);
    TAILQ_INSERT_TAIL(&m->waiting, p, link);
    m->waiting_bytes += p->size;
    return p;
}

/* Nobody verified these bytes since they were read: do it now. */
static enum status keep_slice(struct machine *m, struct bytes data, int64_t *next)
{
    while (data.len > 0) {
        struct batch b;
        enum status st = batch_parse(data, &b);

        if (st != STATUS_OK || !batch_checksum_ok(&b, data) || b.base_offset != *next)
            return STATUS_CORRUPT;
        keep(m, &b, data.data);
        data.data += b.size;
        data.len -= b.size;
        *next = batch_next_offset(&b);
    }
    return STATUS_OK;
}

/* What is in the log after the snapshot waits for somebody to say what is committed. */
static enum status keep_log(struct machine *m)
{
    int64_t next = m->applied;

    while (next < log_end(m->log)) {
        const uint64_t gaps = store_await_scrub(m->store);
        struct waited_read w;
        enum status st = read_log(m, next, &w);

        for (size_t i = 0; st == STATUS_OK && i < w.read.slice_count; i++) {
            const struct slice *slice = &w.read.slices[i];

            st = keep_slice(m, (struct bytes){slice->data, slice->len}, &next);
        }
        log_read_release(&w.read);
        /* The read began at an index entry, perhaps before damage that does not matter.
         */
        if (w.read.status == STATUS_CORRUPT && store_await_scrub(m->store) > gaps)
            continue;
        if (st || next == w.read.from)
            return st ? st : STATUS_CORRUPT;
    }
    return STATUS_OK;
}

/* Does the log hold the record before the snapshot's offset? If not, a crash came between
 * a snapshot from elsewhere and the log's new beginning. */
static bool log_has_snapshot(const struct machine *m)
{
    int32_t epoch;
    int64_t end;

    if (m->snapshot.offset == 0)
        return true;
    if (m->snapshot.offset < log_start(m->log) || m->snapshot.offset > log_end(m->log))
        return false;
    log_end_for_epoch(m->log, m->snapshot.epoch, &epoch, &end);
    return (epoch == m->snapshot.epoch && end >= m->snapshot.offset) ||
           log_start(m->log) == m->snapshot.offset;
}

struct machine_loading {
    struct machine *machine;
    bool refused; /* a record of the snapshot, as opposed to its file */
};

static enum status machine_apply_loaded(void *ctx, int64_t offset, struct bytes record)
{
    struct machine_loading *l = ctx;
    const struct machine_options *o = &l->machine->options;
    const enum status st = o->verbs->apply(o->ctx, offset, record);

    l->refused = st != STATUS_OK;
    return st;
}

static enum status machine_load_snapshot(struct machine *m, char why[static 256])
{
    struct machine_loading loading = {.machine = m};
    const char *name = m->options.name;
    struct snapshot_found found;
    enum status st = snapshot_load(m->disk, name, machine_apply_loaded, &loading, &found);

    if (st) {
        if (loading.refused)
            snprintf(why, 256, "a record of the %s snapshot at offset %" PRId64 " %s",
                     name, found.head.offset, machine_refusal_text(st));
        else
            snprintf(why, 256, "the %s snapshot in " SNAPSHOT_DIR "/ cannot be read: %s",
                     name, disk_why(m->disk, st));
        return st;
    }
    m->snapshot = found.head;
    m->has_files = found.files > 0;
    m->applied = m->snapshot.offset;
    m->applied_epoch = m->snapshot.epoch;
    if (m->applied < log_start(m->log)) {
        snprintf(why, 256,
                 "the %s log begins at offset %" PRId64
                 ", and no complete snapshot in " SNAPSHOT_DIR "/ reaches that far",
                 name, log_start(m->log));
        return STATUS_CORRUPT;
    }
    if (found.damaged > 0)
        machine_report(
            m, MACHINE_WARN, "snapshot_damaged",
            "the newest %s snapshot is damaged; using the one at offset %" PRId64
            " and the log after it",
            name, m->snapshot.offset);
    return STATUS_OK;
}

/* Completes an installation that a crash interrupted. */
static void machine_restart_at_snapshot(struct machine *m)
{
    CHECK(m->snapshot.offset > 0 && m->applied == m->snapshot.offset);
    log_report_deletion(m->log, DELETION_SNAPSHOT, log_start(m->log), log_end(m->log));
    m->log =
        store_log_restart(m->store, m->log, m->snapshot.offset, m->snapshot.epoch, NULL);
}

static void machine_explain_log(const struct machine *m, enum status st,
                                char why[static 256])
{
    char path[PATH_BYTES];

    path_log(path, &m->options.id);
    snprintf(why, 256, "the %s log cannot be opened: %.60s: %s%s", m->options.name, path,
             disk_why(m->disk, st),
             st == STATUS_CORRUPT
                 ? "; keep the data directory; see 'Damaged metadata or groups log' in "
                   "docs/troubleshoot/storage.md: resync, or restore a copy of the files"
                 : "");
}

static enum status load(struct machine *m, char why[static 256])
{
    struct log_config config = log_config_default;
    const struct machine_options *o = &m->options;
    enum status st;

    config.segment_bytes =
        o->snapshot_bytes > SEGMENT_MIN ? (int64_t)o->snapshot_bytes : SEGMENT_MIN;
    config.retention_ms = -1; /* only a snapshot makes records superfluous */
    st = store_log_open(m->store, o->id, &config, true, &m->log);
    if (!st) {
        st = machine_load_snapshot(m, why);
        if (st)
            return st;
        if (!log_has_snapshot(m))
            machine_restart_at_snapshot(m);
        st = keep_log(m);
    }
    if (st)
        machine_explain_log(m, st, why);
    return st;
}

static void machine_free(struct machine *m)
{
    struct pending *p;

    while ((p = TAILQ_FIRST(&m->waiting)) != NULL) {
        TAILQ_REMOVE(&m->waiting, p, link);
        free(p);
    }
    build_release(&m->build);
    free(m);
}

enum status machine_open(struct machine **out, struct store *s, struct disk *d,
                         const struct machine_options *options, char why[static 256])
{
    struct machine *m = must_zalloc(sizeof *m);
    int64_t from, next;
    enum status st;

    m->options = *options;
    m->store = s;
    m->disk = d;
    m->job = MACHINE_JOB_NONE;
    TAILQ_INIT(&m->waiting);
    build_init(&m->build);
    st = load(m, why);
    if (st) {
        machine_free(m);
        return st;
    }
    if (m->has_files)
        machine_sweep(m);
    while (m->job != MACHINE_JOB_NONE)
        disk_poll(d, true);
    if (log_first_gap(m->log, &from, &next))
        machine_renew_log(m, next);
    *out = m;
    return STATUS_OK;
}

void machine_close(struct machine *m)
{
    while (m->job != MACHINE_JOB_NONE || m->reading > 0)
        disk_poll(m->disk, true);
    machine_free(m);
}

struct log *machine_log(const struct machine *m)
{
    return m->log;
}

int64_t machine_applied(const struct machine *m)
{
    return m->applied;
}

int32_t machine_tail_epoch(const struct machine *m)
{
    int32_t epoch = log_tail_epoch(m->log);

    return epoch < 0 && log_end(m->log) == m->applied ? m->applied_epoch : epoch;
}

/* ---- growing and shrinking ----------------------------------------------------------
 */

enum status machine_admit_growth(struct machine *m, uint64_t bytes, uint64_t limit,
                                 uint64_t reserve)
{
    const uint64_t known = m->snapshot.size + bytes + reserve;

    if (m->snapshot.size > limit || known + m->bytes_since + m->waiting_bytes <= limit)
        return STATUS_OK;
    m->wants_snapshot = m->bytes_since > 0;
    return known > limit ? STATUS_TOO_MANY : STATUS_AGAIN;
}

void machine_propose(struct machine *m, const struct bytes *records, size_t count,
                     int32_t leader_epoch, struct instant now,
                     struct machine_entry *entry)
{
    struct bytes data;
    struct batch b;
    struct pending *p;

    CHECK(count > 0);
    build_begin(&m->build);
    for (size_t i = 0; i < count; i++)
        build_add(&m->build, now.wall_ms, (struct bytes){0}, records[i], NULL, 0);
    CHECK(build_finish(&m->build, CODEC_NONE, (struct build_producer){-1, -1, -1},
                       &data) == STATUS_OK);
    CHECK(batch_parse(data, &b) == STATUS_OK);
    log_append(m->log, &b, data.data, leader_epoch, now.wall_ms);
    p = keep(m, &b, data.data);
    p->entry = entry;
    if (entry != NULL)
        entry->last_offset = p->next - 1;
}

void machine_append_replica(struct machine *m, const struct batch *b, const uint8_t *data,
                            struct instant now)
{
    log_append_replica(m->log, b, data, now.wall_ms);
    keep(m, b, data);
}

void machine_note(struct machine *m, const struct batch *b, const uint8_t *data)
{
    CHECK(batch_next_offset(b) == log_end(m->log));
    keep(m, b, data);
}

static void tell(struct pending *p, enum status status)
{
    if (p->entry != NULL)
        p->entry->done(p->entry, status);
    free(p);
}

/* Their owners may propose again, or cut. */
static void tell_all(struct pendings *list, enum status status)
{
    struct pending *p;

    while ((p = TAILQ_FIRST(list)) != NULL) {
        TAILQ_REMOVE(list, p, link);
        tell(p, status ? status : p->status);
    }
}

void machine_drop_waiting(struct machine *m)
{
    struct pendings dropped = TAILQ_HEAD_INITIALIZER(dropped);

    TAILQ_CONCAT(&dropped, &m->waiting, link);
    m->waiting_bytes = 0;
    tell_all(&dropped, STATUS_NOT_LEADER);
}

void machine_note_truncated(struct machine *m, int64_t offset)
{
    struct pendings cut = TAILQ_HEAD_INITIALIZER(cut);
    struct pending *p;

    CHECK(offset >= m->applied);
    while ((p = TAILQ_LAST(&m->waiting, pendings)) != NULL && p->next > offset) {
        TAILQ_REMOVE(&m->waiting, p, link);
        m->waiting_bytes -= p->size;
        TAILQ_INSERT_HEAD(&cut, p, link);
    }
    tell_all(&cut, STATUS_NOT_LEADER);
}

void machine_truncate(struct machine *m, int64_t offset)
{
    CHECK(offset >= m->applied);
    log_truncate(m->log, offset);
    machine_note_truncated(m, offset);
}

void machine_commit(struct machine *m, int64_t offset)
{
    struct pendings committed = TAILQ_HEAD_INITIALIZER(committed);
    struct pending *p;

    CHECK(offset <= log_end(m->log) && !m->is_applying);
    m->is_applying = true;
    while (!m->failed && (p = TAILQ_FIRST(&m->waiting)) != NULL && p->next <= offset) {
        TAILQ_REMOVE(&m->waiting, p, link);
        if (!machine_apply_batch(m, p)) {
            TAILQ_INSERT_HEAD(&m->waiting, p, link);
            break;
        }
        m->waiting_bytes -= p->size;
        TAILQ_INSERT_TAIL(&committed, p, link);
    }
    m->is_applying = false;
    tell_all(&committed, STATUS_OK);
}

void machine_each_pending(const struct machine *m,
                          void (*each)(void *to, int64_t offset, int32_t epoch,
                                       struct bytes record),
                          void *to)
{
    struct pending *p;

    TAILQ_FOREACH (p, &m->waiting, link) {
        struct iterate it;
        struct record record;

        if (iterate_begin(&it, (struct bytes){p->bytes, p->size}, RECORDS_MAX))
            continue; /* it stops the machine if it is ever committed */
        while (!iterate_next(&it, &record))
            each(to, record.offset, p->epoch, record.value);
        iterate_end(&it);
    }
}
