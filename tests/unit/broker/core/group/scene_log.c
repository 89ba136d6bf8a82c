/* SPDX-License-Identifier: Apache-2.0
 *
 * The log and its machine (machine.h), in memory and under the test's thumb. */
#include "tests/unit/broker/core/group/scene.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/segment/epochs.h"

#include <stdlib.h>

struct log {
    struct scene_log *kept;
};

struct machine {
    struct machine_options options;
    struct log log;
    size_t applied;
    TAILQ_HEAD(, machine_entry) entries;
};

static enum status apply(struct machine *m, size_t at)
{
    struct reader r =
        reader_of(m->log.kept->entries[at].data, m->log.kept->entries[at].len);

    while (reader_left(&r) > 0) {
        struct bytes record = read_bytes(&r, read_u32(&r));
        enum status st = m->options.verbs->apply(m->options.ctx, (int64_t)at, record);

        if (st != STATUS_OK)
            return st;
    }
    return STATUS_OK;
}

/* The scene passes its log where a store is expected. */
enum status machine_open(struct machine **out, struct store *s, struct disk *d,
                         const struct machine_options *options, char why[static 256])
{
    struct machine *m = must_zalloc(sizeof *m);

    (void)d;
    why[0] = '\0';
    m->options = *options;
    m->log.kept = (struct scene_log *)(void *)s;
    TAILQ_INIT(&m->entries);
    while (m->applied < m->log.kept->count)
        if (apply(m, m->applied++) != STATUS_OK)
            return STATUS_CORRUPT;
    *out = m;
    return STATUS_OK;
}

void machine_close(struct machine *m)
{
    free(m);
}

static void emit(void *to, struct bytes record)
{
    write_u32(to, (uint32_t)record.len);
    write_bytes(to, record.data, record.len);
}

static void scene_log_verify(const struct machine *m, const struct writer *snapshot)
{
    const struct machine_verbs *v = m->options.verbs;
    struct reader r = reader_of(snapshot->data, snapshot->len);
    void *trial = v->trial_new(m->options.ctx, true);

    while (reader_left(&r) > 0)
        CHECK(v->trial_apply(trial, read_bytes(&r, read_u32(&r))) == STATUS_OK);
    CHECK(v->trial_check(trial) == STATUS_OK);
    v->trial_free(trial);
}

void scene_log_fold(struct machine *m)
{
    struct scene_log *log = m->log.kept;
    struct writer snapshot = writer_growing();

    CHECK(m->applied == log->count && log->count > 0);
    m->options.verbs->snapshot(m->options.ctx, emit, &snapshot);
    scene_log_verify(m, &snapshot);
    while (log->count > 0)
        writer_release(&log->entries[--log->count]);
    log->entries[0] = snapshot;
    log->count = log->durable = m->applied = 1;
}

void scene_log_discard(struct machine *m, enum status status)
{
    struct scene_log *log = m->log.kept;
    struct machine_entry *e = TAILQ_FIRST(&m->entries);

    CHECK(log->count == log->durable + 1);
    writer_release(&log->entries[--log->count]);
    TAILQ_REMOVE(&m->entries, e, link);
    e->done(e, status);
}

struct log *machine_log(const struct machine *m)
{
    return (struct log *)&m->log;
}

int64_t machine_applied(const struct machine *m)
{
    return (int64_t)m->applied;
}

const struct epochs *log_epochs(const struct log *log)
{
    static const struct epochs none;

    return &none;
}

int64_t log_durable(const struct log *log)
{
    return (int64_t)log->kept->durable;
}

int32_t log_last_epoch(const struct log *log)
{
    return log->kept->epochs - 1;
}

/* The log is its own snapshot. */
enum status machine_admit_growth(struct machine *m, uint64_t bytes, uint64_t limit,
                                 uint64_t reserve)
{
    for (size_t i = 0; i < m->log.kept->count; i++)
        bytes += m->log.kept->entries[i].len;
    return bytes + reserve <= limit && !m->log.kept->is_full ? STATUS_OK
                                                             : STATUS_TOO_MANY;
}

void machine_propose(struct machine *m, const struct bytes *records, size_t count,
                     int32_t leader_epoch, struct instant now,
                     struct machine_entry *entry)
{
    struct scene_log *log = m->log.kept;
    struct writer w = writer_growing();

    (void)now;
    log->epochs = leader_epoch + 1;
    for (size_t i = 0; i < count; i++) {
        write_u32(&w, (uint32_t)records[i].len);
        write_bytes(&w, records[i].data, records[i].len);
    }
    log->entries = must_realloc(log->entries, (log->count + 1) * sizeof *log->entries);
    entry->last_offset = (int64_t)log->count;
    log->entries[log->count++] = w;
    TAILQ_INSERT_TAIL(&m->entries, entry, link);
}

void machine_commit(struct machine *m, int64_t offset)
{
    struct machine_entry *e;

    while ((int64_t)m->applied < offset) {
        CHECK(apply(m, m->applied++) == STATUS_OK);
        e = TAILQ_FIRST(&m->entries);
        if (e != NULL && e->last_offset < (int64_t)m->applied) {
            TAILQ_REMOVE(&m->entries, e, link);
            e->done(e, STATUS_OK);
        }
    }
}

void machine_tick(struct machine *m, struct instant now)
{
    (void)m;
    (void)now;
}
