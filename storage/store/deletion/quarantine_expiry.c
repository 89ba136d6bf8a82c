/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes quarantine folders whose time is over, and the oldest ones while the
 * disk is nearly full. Surplus copies go long before that. Names that the broker has not
 * made are left alone. */
#include "storage/store/deletion/quarantine_inner.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/store/store_inner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LIST_EVERY_MS = 60 * 1000,
    LIST_WHEN_FULL_MS = 1500, /* the free space is asked for once in between */
    SURPLUS_KEPT_MS = 3600 * 1000,
};

/* Producers are refused below the reserve, so folders go well before that; on a small
 * disk, a sixteenth of it before. */
static bool quarantine_needs_space(const struct store *s)
{
    const uint64_t left = store_space_left(s), reserve = s->options.reserve_bytes;

    return s->no_space || left < reserve ||
           (left / 4 < reserve && left - reserve < s->disk_bytes / 16);
}

/* Far from the levels at which the broker, or the usual monitoring of a disk, warns. */
bool quarantine_has_surplus_room(const struct store *s)
{
    return !s->no_space && !s->quarantine.was_full &&
           store_space_left(s) >= s->options.reserve_bytes + s->disk_bytes / 3;
}

static bool quarantine_is_surplus(const char *name)
{
    const char *reason = deletion_row(DELETION_SURPLUS)->name;

    return strncmp(name + strspn(name, "0123456789-"), reason, strlen(reason)) == 0;
}

static void quarantine_remove(struct store *s, const char *name,
                              enum deletion_event event)
{
    const enum deletion_reason reason =
        quarantine_is_surplus(name) ? DELETION_SURPLUS : DELETION_NONE;
    char path[QUARANTINE_PATH];

    snprintf(path, sizeof path, QUARANTINE_DIR "/%s", name);
    store_report_deletion(
        s, &(struct deletion_report){.event = event, .reason = reason, .path = path});
    reaper_add_directory(s, path);
}

/* As for retention, the time that a step of the wall clock skipped does not count. */
static bool quarantine_is_older(const struct store *s, int64_t made_ms, int64_t age_ms)
{
    const int64_t since_ms = clock_steps_apply(&s->clock_steps, made_ms, 0);

    return !s->is_clock_suspect && s->now.wall_ms - since_ms >= age_ms;
}

static bool quarantine_has_expired(const struct store *s, const char *name,
                                   int64_t made_ms)
{
    return quarantine_is_older(s, made_ms, s->options.quarantine_ms) ||
           (quarantine_is_surplus(name) &&
            (quarantine_is_older(s, made_ms, SURPLUS_KEPT_MS) ||
             !quarantine_has_surplus_room(s)));
}

struct quarantine_folder {
    const char *name;
    int64_t made_ms;
};

static int quarantine_compare_folders(const void *left, const void *right)
{
    const struct quarantine_folder *a = left, *b = right;

    if (a->made_ms != b->made_ms)
        return a->made_ms < b->made_ms ? -1 : 1;
    return strcmp(a->name, b->name);
}

/* Sizes are not known, so each round that did not free enough evicts twice as many. */
static void quarantine_evict(struct store *s, struct quarantine_folder *folders,
                             size_t count)
{
    struct quarantine *q = &s->quarantine;

    q->evicted = q->evicted == 0 ? 1 : 2 * q->evicted;
    if (q->evicted > count)
        q->evicted = count;
    qsort(folders, count, sizeof *folders, quarantine_compare_folders);
    for (size_t i = 0; i < q->evicted; i++)
        quarantine_remove(s, folders[i].name, DELETION_QUARANTINE_EVICTED);
}

static void quarantine_sweep(struct store *s, const char *names)
{
    struct quarantine_folder *folders;
    size_t count = 0;

    for (const char *name = names; *name != '\0'; name += strlen(name) + 1)
        count++;
    folders = must_alloc((count + 1) * sizeof *folders);
    count = 0;
    for (const char *name = names; *name != '\0'; name += strlen(name) + 1) {
        if (!path_parse_quarantine(name, &folders[count].made_ms))
            continue;
        if (quarantine_has_expired(s, name, folders[count].made_ms))
            quarantine_remove(s, name, DELETION_QUARANTINE_EXPIRED);
        else
            folders[count++].name = name;
    }
    if (quarantine_needs_space(s) && TAILQ_EMPTY(&s->reaper.queue))
        quarantine_evict(s, folders, count);
    free(folders);
    reaper_run(s);
}

static void quarantine_on_listed(struct disk_op *op)
{
    struct store *s = container_of(op, struct store, quarantine.list_op);

    store_done(s);
    s->quarantine.is_listing = false;
    if (op->status != STATUS_OK)
        return;
    quarantine_sweep(s, op->names);
    free(op->names);
}

/* The reaper finishes first: it may be freeing enough, and no folder is queued twice. */
void quarantine_expire(struct store *s)
{
    struct quarantine *q = &s->quarantine;
    const bool needs_space = quarantine_needs_space(s);
    const int64_t pause_ms =
        quarantine_has_surplus_room(s) ? LIST_EVERY_MS : LIST_WHEN_FULL_MS;

    if (!needs_space)
        q->evicted = 0;
    else if (!TAILQ_EMPTY(&s->reaper.queue))
        q->listed_ms = s->now.mono_ms;
    if (q->is_listing || !TAILQ_EMPTY(&s->reaper.queue) ||
        (q->listed_ms > 0 && s->now.mono_ms - q->listed_ms < pause_ms))
        return;
    q->is_listing = true;
    q->listed_ms = s->now.mono_ms;
    q->list_op = (struct disk_op){
        .kind = DISK_LIST, .path = QUARANTINE_DIR, .done = quarantine_on_listed};
    store_submit(s, &q->list_op);
}
