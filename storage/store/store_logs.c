/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens, deletes and restarts the logs of a store. */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/store/log/log_invariant.h"
#include "storage/store/store_inner.h"

#include <stdlib.h>
#include <string.h>

/* The log never got into use. */
static void discard(struct log *log)
{
    log_shut(log);
    log_unref(log);
}

/* An id that was deleted in this run is in use again. */
static void undelete(struct store *s, struct log *log)
{
    for (size_t i = 0; i < s->deleted_count; i++)
        if (log_id_equal(&s->deleted[i], &log->id)) {
            s->deleted[i] = s->deleted[--s->deleted_count];
            log->recovered = true;
            return;
        }
}

enum status store_log_open(struct store *s, struct log_id id,
                           const struct log_config *config, bool create, struct log **out)
{
    struct checkpoint_log *known = map_get(&s->known, log_id_key(&id));
    struct log *log = map_get(&s->logs, log_id_key(&id));
    enum status st;

    CHECK(s->options.is_foreign == NULL || !s->options.is_foreign(s->options.ctx, &id));
    if (log != NULL && log->is_surplus) {
        quarantine_delete_surplus(log);
    } else if (log != NULL) {
        *out = log;
        return STATUS_OK;
    }
    if (known == NULL && !create)
        return STATUS_NOT_FOUND;
    log = log_new(s, &id, config);
    if (known != NULL) {
        st = log_load(log, s->disk, known);
        if (st) {
            discard(log);
            return st;
        }
        checkpoint_forget(&s->known, &id);
        log->recovered = true;
        if (log->was_restored)
            store_mark_dirty(s, log);
    } else {
        log->flushing = log_add_segment(log, 0);
        log->barred = s->last_deletion;
        undelete(s, log);
        store_mark_dirty(s, log);
    }
    CHECK(map_put(&s->logs, log_id_key(&log->id), log));
    *out = log;
    DEBUG_INVARIANT(log_invariant, log);
    return STATUS_OK;
}

void store_forget_log(struct store *s, struct log *log)
{
    map_remove(&s->logs, log_id_key(&log->id));
    store_mark_clean(s, log);
    flush_unqueue(log);
    log_shut(log);
    compactor_forget(s, log);
    cycle_log_flushed(log);
    log_unref(log);
}

static void store_journal_deletion(struct store *s, struct log *log)
{
    journal_seq seq = store_journal(
        s,
        &(struct journal_frame){
            .kind = JOURNAL_DELETE, .log = log->id, .offset = log->quarantine_reason},
        NULL);

    if (log->recovered) {
        s->deleted =
            must_realloc(s->deleted, (s->deleted_count + 1) * sizeof *s->deleted);
        s->deleted[s->deleted_count++] = log->id;
    }
    s->last_deletion = seq;
    reaper_add_log(s, log, seq);
    store_forget_log(s, log);
}

void store_log_delete(struct store *s, struct log *log)
{
    CHECK_INVARIANT(log_invariant, log);
    CHECK(map_get(&s->logs, log_id_key(&log->id)) == log);
    store_journal_deletion(s, log);
}

void quarantine_unopened_log(struct store *s, struct log_id id,
                             enum deletion_reason reason)
{
    struct log *log = log_new(s, &id, &log_config_default);

    CHECK(map_get(&s->logs, log_id_key(&id)) == NULL);
    log->recovered = true;
    log->quarantine_reason = reason;
    checkpoint_forget(&s->known, &id);
    CHECK(map_put(&s->logs, log_id_key(&log->id), log));
    store_journal_deletion(s, log);
}

void store_log_discard(struct store *s, struct log_id id)
{
    quarantine_unopened_log(s, id, DELETION_NONE);
}

struct log *store_log_restart(struct store *s, struct log *log, int64_t offset,
                              int32_t epoch, struct producers *producers)
{
    struct log_id id = log->id;
    struct log_config config = log->config;
    struct log *fresh;

    store_log_delete(s, log);
    fresh = log_new(s, &id, &config);
    fresh->flushing = log_add_segment(fresh, offset);
    undelete(s, fresh);
    CHECK(map_put(&s->logs, log_id_key(&fresh->id), fresh));
    fresh->barred = s->last_deletion;
    log_begin_at(fresh, offset, epoch, producers);
    return fresh;
}

size_t store_list_unopened(const struct store *s, struct log_id **ids)
{
    const struct checkpoint_log *known;
    size_t count = 0;

    *ids = must_alloc((s->known.count + 1) * sizeof **ids);
    for (size_t i = 0; (known = map_next(&s->known, &i)) != NULL;)
        (*ids)[count++] = known->id;
    return count;
}

enum status store_list(struct disk *d, struct log_id **ids, size_t *count)
{
    struct disk_op op = {.kind = DISK_LIST, .path = PATH_LOGS};
    enum status st = disk_call(d, &op);
    size_t n = 0;

    *ids = NULL;
    *count = 0;
    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    for (const char *name = op.names; *name != '\0'; name += strlen(name) + 1) {
        struct log_id id;

        if (!path_parse_log(name, &id))
            continue;
        *ids = must_realloc(*ids, (n + 1) * sizeof **ids);
        (*ids)[n++] = id;
    }
    free(op.names);
    *count = n;
    return STATUS_OK;
}

/* At most two entries remain per `distance`, so a third of the limit becomes free. */
void store_limit_indexes(struct store *s, const struct log *loading)
{
    const uint64_t most = s->options.index_bytes / sizeof(struct index_entry);

    for (uint64_t distance = 0;;) {
        uint64_t entries = 0, segments = 0, stored = 0;
        size_t at = 0;

        for (const struct log *log = loading != NULL ? loading : map_next(&s->logs, &at);
             log != NULL; log = map_next(&s->logs, &at))
            for (uint32_t i = 0; i < log->segment_count; i++, segments++) {
                struct segment *segment = log->segments[i];

                if (distance > 0)
                    index_evict(&segment->index, distance, segment->index_saved);
                entries += segment->index.capacity;
                stored += segment->size;
            }
        s->loaded_index_bytes = 0;
        s->stats.segment_memory_bytes =
            segments * sizeof(struct segment) + entries * sizeof(struct index_entry);
        if (distance > 0 || most == 0 || entries <= most)
            return;
        distance = 3 * stored / most + 1;
    }
}
