/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes quarantine folders whose time is over, and the oldest one each second while the
 * disk is nearly full. Names that the broker has not made are left alone. */
#include "storage/quarantine_inner.h"

#include "proto/base/check.h"
#include "storage/store_inner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LIST_EVERY_MS = 60 * 1000, LIST_EMPTY_WHEN_FULL_MS = 5 * 1000 };

/* Producers are refused below the reserve, so folders go well before that. */
static bool quarantine_needs_space(const struct store *s)
{
    return store_space_left(s) / 4 < s->options.reserve_bytes || s->no_space;
}

static void quarantine_remove(struct store *s, const char *name,
                              enum deletion_event event)
{
    char path[QUARANTINE_PATH];

    snprintf(path, sizeof path, QUARANTINE_DIR "/%s", name);
    store_report_deletion(s, &(struct deletion_report){.event = event, .path = path});
    reaper_add_directory(s, path);
}

/* After a jump of the wall clock the time counts from that jump. */
static bool quarantine_has_expired(const struct store *s, int64_t made_ms)
{
    const int64_t since_ms = made_ms > s->clock_set_ms ? made_ms : s->clock_set_ms;

    return s->now.wall_ms - since_ms >= s->options.quarantine_ms;
}

static void quarantine_sweep(struct store *s, const char *names)
{
    const char *oldest = NULL;
    int64_t oldest_ms = INT64_MAX, made_ms;

    for (const char *name = names; *name != '\0'; name += strlen(name) + 1) {
        if (!path_parse_quarantine(name, &made_ms))
            continue;
        if (quarantine_has_expired(s, made_ms)) {
            quarantine_remove(s, name, DELETION_QUARANTINE_EXPIRED);
        } else if (made_ms < oldest_ms) {
            oldest = name;
            oldest_ms = made_ms;
        }
    }
    s->quarantine.is_empty = oldest == NULL;
    if (oldest != NULL && quarantine_needs_space(s) && TAILQ_EMPTY(&s->reaper.queue))
        quarantine_remove(s, oldest, DELETION_QUARANTINE_EVICTED);
    reaper_run(s);
}

static void quarantine_on_listed(struct disk_op *op)
{
    struct store *s = container_of(op, struct store, quarantine.list_op);

    store_done(s);
    s->quarantine.is_listing = false;
    s->quarantine.is_empty = op->status == STATUS_NOT_FOUND;
    if (op->status != STATUS_OK)
        return;
    quarantine_sweep(s, op->names);
    free(op->names);
}

/* The reaper finishes first: it may be freeing enough, and no folder is queued twice. */
void quarantine_expire(struct store *s)
{
    struct quarantine *q = &s->quarantine;
    int64_t pause_ms = LIST_EVERY_MS;

    if (quarantine_needs_space(s))
        pause_ms = q->is_empty ? LIST_EMPTY_WHEN_FULL_MS : 0;
    if (q->is_listing || !TAILQ_EMPTY(&s->reaper.queue) ||
        (q->listed_ms > 0 && s->now.mono_ms - q->listed_ms < pause_ms))
        return;
    q->is_listing = true;
    q->listed_ms = s->now.mono_ms;
    q->list_op = (struct disk_op){
        .kind = DISK_LIST, .path = QUARANTINE_DIR, .done = quarantine_on_listed};
    store_submit(s, &q->list_op);
}
