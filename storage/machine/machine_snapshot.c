/* SPDX-License-Identifier: Apache-2.0
 *
 * A machine's snapshots: writing, installing and serving them, and removing what they
 * replace. */
#include "storage/machine/machine_inner.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/store/deletion/quarantine.h"
#include "storage/store/reserve.h"

#include <inttypes.h>

enum { RETRY_MS = 10 * 1000, SCRUB_EVERY_MS = 10 * 1000 };

static void machine_begin_install(struct machine *m);

/* ---- removing -----------------------------------------------------------------------
 */

static void machine_on_file_removed(struct snapshot_sweep *s,
                                    const struct snapshot_file *file, const char *path)
{
    const struct machine *m = container_of(s, struct machine, sweep);

    if (file->is_temporary)
        machine_report(m, MACHINE_INFO, "snapshot_removed",
                       "removed %s: it was never completed", path);
    else if (m->forgetting)
        machine_report(m, MACHINE_WARN, "snapshot_removed",
                       "removed %s: the state is discarded, and the quarantine could not "
                       "take the file",
                       path);
    else
        machine_report(m, MACHINE_INFO, "snapshot_removed",
                       "removed %s: the snapshot at offset %" PRId64 " replaces it", path,
                       m->snapshot.offset);
}

static void machine_on_swept(struct snapshot_sweep *s, enum status status)
{
    struct machine *m = container_of(s, struct machine, sweep);

    CHECK(m->job == MACHINE_JOB_SWEEP);
    m->job = MACHINE_JOB_NONE;
    if (status) {
        machine_report(m, MACHINE_WARN, "snapshot_not_removed",
                       "old %s snapshots could not be removed (%s); trying again later",
                       m->options.name, disk_why(m->disk, status));
    } else if (m->forgetting) {
        m->snapshot = (struct snapshot_head){.epoch = -1};
        m->has_files = false;
    }
    if (m->install != NULL)
        machine_begin_install(m);
}

/* The quarantine has reported the outcome. */
static void machine_on_quarantined(void *sweep, enum status status)
{
    snapshot_sweep_resume(sweep);
}

static void machine_quarantine_snapshot(struct snapshot_sweep *s, const char *path)
{
    const struct machine *m = container_of(s, struct machine, sweep);

    quarantine_file(m->store, path, m->options.id, m->sweep_reason,
                    machine_on_quarantined, s);
}

static void machine_begin_sweep(struct machine *m, int64_t before,
                                enum deletion_reason reason)
{
    CHECK(m->job == MACHINE_JOB_NONE);
    CHECK(before == m->snapshot.offset || m->forgetting);
    m->job = MACHINE_JOB_SWEEP;
    m->sweep_reason = reason;
    m->sweep = (struct snapshot_sweep){
        .name = m->options.name,
        .before = before,
        .offer = reason != DELETION_NONE ? machine_quarantine_snapshot : NULL,
        .removed = machine_on_file_removed,
        .done = machine_on_swept};
    snapshot_sweep(&m->sweep, m->disk);
}

void machine_sweep(struct machine *m)
{
    CHECK(!m->forgetting);
    machine_begin_sweep(m, m->snapshot.offset, DELETION_NONE);
}

static void machine_trim_log(struct machine *m, int64_t offset)
{
    if (offset <= log_start(m->log))
        return;
    CHECK(!m->forgetting);
    CHECK(offset <= m->snapshot.offset && m->snapshot.offset <= m->applied);
    log_report_deletion(m->log, DELETION_SNAPSHOT, log_start(m->log), offset);
    log_trim(m->log, offset);
}

static void trim_damaged(struct machine *m)
{
    if (m->damaged_end <= m->snapshot.offset)
        machine_trim_log(m, m->damaged_end);
}

void machine_renew_log(struct machine *m, int64_t offset)
{
    if (m->forgetting) /* the damage was in the log that is gone */
        return;
    if (m->damaged_end < offset)
        m->damaged_end = offset;
    trim_damaged(m);
}

/* ---- writing ------------------------------------------------------------------------
 */

static enum status machine_verify_record(struct snapshot_write *w,
                                         const struct bytes *record)
{
    struct machine *m = container_of(w, struct machine, write);
    const struct machine_verbs *v = m->options.verbs;
    const enum status st =
        record != NULL ? v->trial_apply(m->trial, *record) : v->trial_check(m->trial);

    m->trial_failed = st != STATUS_OK;
    return st;
}

static void machine_begin_write(struct machine *m, enum machine_job job,
                                struct bytes content,
                                void (*done)(struct snapshot_write *w,
                                             enum status status))
{
    CHECK(m->job == MACHINE_JOB_NONE);
    CHECK(m->writing.offset > m->snapshot.offset ||
          (m->writing.offset == m->snapshot.offset && m->is_snapshot_damaged));
    m->job = job;
    m->has_files = true;
    m->trial = m->options.verbs->trial_new(m->options.ctx, job == MACHINE_JOB_WRITE);
    m->trial_failed = false;
    m->write.verify = machine_verify_record;
    m->write.done = done;
    snapshot_write(&m->write, m->disk, m->options.name, content);
}

static void machine_end_write(struct machine *m, enum machine_job job)
{
    CHECK(m->job == job);
    m->job = MACHINE_JOB_NONE;
    m->options.verbs->trial_free(m->trial);
    m->trial = NULL;
}

static void machine_report_unwritten(const struct machine *m, enum status status)
{
    const bool is_wrong = m->trial_failed || status == STATUS_CORRUPT;
    const char *cause = disk_why(m->disk, status);

    if (is_wrong)
        cause = m->trial_failed
                    ? "the records do not rebuild the state; please report this"
                    : "the file does not read back as it was written";
    machine_report(m, is_wrong ? MACHINE_ERROR : MACHINE_WARN, "snapshot_not_written",
                   "the %s snapshot at offset %" PRId64 " was not written (%s); the log "
                   "and the snapshot before it are kept",
                   m->options.name, m->writing.offset, cause);
}

static bool machine_lacks_space(const struct machine *m)
{
    return store_admit(m->store) == STATUS_DISK_FULL;
}

/* The log is kept from the snapshot before the newest on, so that a replica that is a
 * little behind needs no snapshot. A full disk keeps less, and gets snapshots sooner. */
static void machine_on_written(struct snapshot_write *w, enum status status)
{
    struct machine *m = container_of(w, struct machine, write);
    const int64_t before = m->snapshot.offset;

    machine_end_write(m, MACHINE_JOB_WRITE);
    writer_release(&m->content);
    if (status) {
        machine_report_unwritten(m, status);
    } else {
        m->snapshot = m->writing;
        m->bytes_since -= m->bytes_written;
        m->wants_snapshot = m->is_snapshot_damaged = false;
        machine_trim_log(m, machine_lacks_space(m) ? m->snapshot.offset : before);
        trim_damaged(m);
    }
    machine_sweep(m);
}

static void emit(void *to, struct bytes record)
{
    snapshot_add(to, record);
}

bool machine_is_large(const struct machine *m)
{
    return m->bytes_since >= m->options.snapshot_bytes ||
           (m->bytes_since >= m->options.snapshot_bytes / 16 + m->snapshot.size &&
            machine_lacks_space(m)) ||
           m->wants_snapshot || m->is_snapshot_damaged ||
           (m->damaged_end > m->snapshot.offset && m->damaged_end <= m->applied);
}

static bool is_due(const struct machine *m, struct instant now)
{
    return m->job == MACHINE_JOB_NONE && !m->failed && machine_is_large(m) &&
           (m->applied > m->snapshot.offset || m->is_snapshot_damaged) &&
           now.mono_ms >= m->retry_ms && m->applied <= log_durable(m->log);
}

static void machine_on_scrubbed(struct snapshot_scrub *s, enum status status)
{
    struct machine *m = container_of(s, struct machine, scrub);

    CHECK(m->job == MACHINE_JOB_SCRUB);
    m->job = MACHINE_JOB_NONE;
    if (status) {
        m->is_snapshot_damaged = true;
        m->retry_ms = 0;
        machine_report(m, MACHINE_WARN, "snapshot_damaged",
                       "%s is damaged (%s), and is written again from memory; check the "
                       "disk",
                       s->path, disk_why(m->disk, status));
    }
    if (m->install != NULL)
        machine_begin_install(m);
}

/* A snapshot takes at most a sixteenth of the store's scrub rate. */
static void machine_scrub_if_due(struct machine *m, struct instant now)
{
    const int64_t rate = store_scrub_rate(m->store);

    if (m->job != MACHINE_JOB_NONE || m->snapshot.offset == 0 || m->forgetting ||
        m->is_snapshot_damaged || rate == 0 || now.mono_ms < m->scrub_ms)
        return;
    m->scrub_ms =
        now.mono_ms + SCRUB_EVERY_MS + (int64_t)m->snapshot.size * 16 * 1000 / rate;
    m->job = MACHINE_JOB_SCRUB;
    m->scrub.done = machine_on_scrubbed;
    snapshot_scrub(&m->scrub, m->disk, m->options.name, &m->snapshot);
}

void machine_tick(struct machine *m, struct instant now)
{
    log_roll_if_disk_full(m->log);
    if (!is_due(m, now)) {
        machine_scrub_if_due(m, now);
        return;
    }
    m->content = writer_growing();
    snapshot_begin(&m->content, m->applied, m->applied_epoch);
    m->options.verbs->snapshot(m->options.ctx, emit, &m->content);
    snapshot_finish(&m->content);
    m->retry_ms = now.mono_ms + RETRY_MS;
    m->writing = (struct snapshot_head){m->applied, m->applied_epoch, m->content.len};
    if (writer_status(&m->content) != STATUS_OK) {
        m->trial_failed = false;
        machine_report_unwritten(m, STATUS_NO_MEMORY);
        writer_release(&m->content);
        return;
    }
    m->bytes_written = m->bytes_since;
    machine_begin_write(m, MACHINE_JOB_WRITE,
                        (struct bytes){m->content.data, m->content.len},
                        machine_on_written);
}

int64_t machine_snapshot_offset(const struct machine *m)
{
    return m->snapshot.offset;
}

int32_t machine_snapshot_epoch(const struct machine *m)
{
    return m->snapshot.epoch;
}

/* ---- another replica's snapshot ------------------------------------------------------
 */

static void install_end(struct machine *m, enum status status)
{
    struct machine_install *i = m->install;

    m->install = NULL;
    i->done(i, status);
}

static void machine_reset_state(struct machine *m, int64_t offset, int32_t epoch)
{
    m->options.verbs->reset(m->options.ctx);
    m->applied = offset;
    m->applied_epoch = epoch;
    m->bytes_since = 0;
    m->wants_snapshot = m->is_snapshot_damaged = false;
    m->damaged_end = 0;
}

/* The snapshot is verified and on disk: from now on a start would begin with it. */
static void machine_adopt_snapshot(struct machine *m, const struct machine_install *i)
{
    CHECK(m->writing.offset == i->offset && i->offset > m->snapshot.offset);
    if (m->options.may_diverge)
        (void)quarantine_log(m->log, DELETION_SNAPSHOT);
    log_report_deletion(m->log, DELETION_SNAPSHOT, log_start(m->log), log_end(m->log));
    m->log = store_log_restart(m->store, m->log, i->offset, i->epoch, NULL);
    machine_reset_state(m, i->offset, i->epoch);
    /* The trial has applied the same records. */
    CHECK(!snapshot_each(i->data, m->options.verbs->apply, m->options.ctx));
    m->snapshot = m->writing;
    machine_drop_waiting(m);
}

static void machine_on_installed(struct snapshot_write *w, enum status status)
{
    struct machine *m = container_of(w, struct machine, write);

    machine_end_write(m, MACHINE_JOB_INSTALL);
    if (!status)
        machine_adopt_snapshot(m, m->install);
    else if (status == STATUS_UNSUPPORTED_VERSION && !m->failed)
        machine_fail(m, status, "another replica's %s snapshot at offset %" PRId64 " %s",
                     m->options.name, m->writing.offset, machine_refusal_text(status));
    machine_begin_sweep(m, m->snapshot.offset,
                        !status && m->options.may_diverge ? DELETION_SNAPSHOT
                                                          : DELETION_NONE);
    install_end(m, status);
}

static void machine_begin_install(struct machine *m)
{
    const struct machine_install *i = m->install;

    if (i->offset <= m->applied) {
        install_end(m, STATUS_CORRUPT);
        return;
    }
    m->writing = (struct snapshot_head){i->offset, i->epoch, i->data.len};
    machine_begin_write(m, MACHINE_JOB_INSTALL, i->data, machine_on_installed);
}

void machine_install(struct machine *m, struct machine_install *i)
{
    struct snapshot_head head;

    CHECK(m->install == NULL && !m->forgetting);
    m->install = i;
    if (snapshot_check(i->data, &head)) {
        install_end(m, STATUS_CORRUPT);
        return;
    }
    i->offset = head.offset;
    i->epoch = head.epoch;
    if (m->job == MACHINE_JOB_NONE)
        machine_begin_install(m);
}

/* ---- forgetting ---------------------------------------------------------------------
 */

static void begin_forgetting(struct machine *m)
{
    CHECK(m->job == MACHINE_JOB_NONE && m->install == NULL);
    log_report_deletion(m->log, DELETION_UNCLEAN_ELECTION, log_start(m->log),
                        log_end(m->log));
    m->forgetting = true;
    m->log = store_log_restart(m->store, m->log, 0, -1, NULL);
    machine_reset_state(m, 0, -1);
    machine_drop_waiting(m);
}

/* The log goes first: without it a snapshot is a state of its own, but a log that does
 * not begin at 0 makes no sense without a snapshot. Then all snapshots go, not only the
 * newest: the next start would begin with any that is left. */
bool machine_forget(struct machine *m, bool *begun)
{
    *begun = false;
    if (m->job != MACHINE_JOB_NONE ||
        (!m->forgetting && !quarantine_log(m->log, DELETION_UNCLEAN_ELECTION)))
        return false;
    *begun = !m->forgetting;
    if (*begun)
        begin_forgetting(m);
    if (m->has_files) {
        if (log_has_begun(m->log))
            machine_begin_sweep(m, INT64_MAX, DELETION_UNCLEAN_ELECTION);
        return false;
    }
    m->forgetting = false;
    return true;
}

/* ---- a snapshot for another replica --------------------------------------------------
 */

static void read_end(struct machine_read *r, enum status status)
{
    r->machine->reading--;
    r->status = status;
    r->done(r);
}

static void on_read_closed(struct disk_op *op)
{
    struct machine_read *r = container_of(op, struct machine_read, op);

    read_end(r, r->status);
}

static void on_piece(struct disk_op *op)
{
    struct machine_read *r = container_of(op, struct machine_read, op);

    r->status = op->status;
    if (!r->status && op->bytes != r->data.len)
        r->status = STATUS_CORRUPT;
    r->op = (struct disk_op){.kind = DISK_CLOSE, .file = r->file, .done = on_read_closed};
    disk_submit(r->machine->disk, &r->op);
}

static void on_read_opened(struct disk_op *op)
{
    struct machine_read *r = container_of(op, struct machine_read, op);

    if (op->status) {
        read_end(r, op->status);
        return;
    }
    r->file = op->file;
    r->iov = (struct iovec){(void *)(uintptr_t)r->data.data, r->data.len};
    r->op = (struct disk_op){.kind = DISK_READ,
                             .file = r->file,
                             .offset = r->position,
                             .iov = &r->iov,
                             .iov_count = 1,
                             .done = on_piece};
    disk_submit(r->machine->disk, &r->op);
}

void machine_read_snapshot(struct machine *m, struct machine_read *r)
{
    size_t left, bytes;
    struct buf *buf;

    r->machine = m;
    m->reading++;
    r->data = (struct slice){0};
    if (m->snapshot.offset == 0 || (r->offset > 0 && r->offset != m->snapshot.offset) ||
        r->position > m->snapshot.size) {
        read_end(r, STATUS_NOT_FOUND);
        return;
    }
    if (r->position == 0) /* the receiver refuses a damaged one, and asks again */
        m->scrub_ms = 0;
    r->offset = m->snapshot.offset;
    r->epoch = m->snapshot.epoch;
    r->size = m->snapshot.size;
    left = (size_t)(r->size - r->position);
    bytes = left < r->max_bytes ? left : r->max_bytes;
    buf = bytes > 0 ? buf_new(bytes) : NULL;
    if (buf == NULL) {
        read_end(r, bytes > 0 ? STATUS_NO_MEMORY : STATUS_OK);
        return;
    }
    r->data = slice_of(buf, buf->data, bytes);
    buf_unref(buf);
    snapshot_path(r->path, m->options.name, r->offset);
    r->op = (struct disk_op){.kind = DISK_OPEN,
                             .flags = DISK_READ_ONLY,
                             .path = r->path,
                             .done = on_read_opened};
    disk_submit(m->disk, &r->op);
}
