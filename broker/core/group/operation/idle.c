/* SPDX-License-Identifier: Apache-2.0
 *
 * Groups without members are kept for offsets.retention.ms, then removed with their
 * offsets. Only time counts in which their members could have come back: not a stop of
 * all brokers, nor what a clock that is set right leaps over. What was idle already is
 * written down as idle for so much less.
 *
 * A new leader takes the time since the last sign of life in its log for an outage. From
 * feature level 3 on, a Served record is such a sign where all groups are quiet.
 *
 * An unused group, one without members and offsets, has nothing to lose: it is removed
 * after GROUP_UNUSED_MS, or when a new group needs its place. */
#include "broker/core/group/operation/lobby.h"

#include "broker/core/metadata/image_deletion.h"
#include "broker/core/settings/choices.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/threshold.h"

#include <stdio.h>
#include <string.h>

enum { SHORT = 100 }; /* such a part of the retention is let go */

THRESHOLD(BATCH_BYTES, 1024 * 1024, 1);

int64_t idle_retention_ms(const struct coordinator *c)
{
    return image_deletion_value(c->o.image, c->o.config, c->o.node_id,
                                DELETION_KEY_OFFSETS_RETENTION);
}

/* ---- time that does not count --------------------------------------------------------
 */

/* To now at most: a clock that began in 1970 leaps by decades. */
static void put_off(const struct group *g, int64_t by_ms, int64_t now_ms,
                    struct records *records)
{
    Leat__Group__Group group = LEAT__GROUP__GROUP__INIT;
    int64_t active_ms = g->active_ms + by_ms;

    group.name = g->name;
    group.assignor = g->assignor;
    group.active_ms = active_ms < now_ms ? active_ms : now_ms;
    records_group(records, &group);
}

static void is_put_off(struct operation *op)
{
    op->c->idle_waits--;
    operation_finish(op);
}

static void propose(struct coordinator *c, struct records *records)
{
    c->idle_waits++;
    operation_propose(operation_new(&c->replica), records, is_put_off);
    records_init(records);
}

/* A group that has a line may be on its way out, and must not be made again. */
static void pass_over(struct coordinator *c, int64_t by_ms)
{
    const struct group *g;
    struct records records;

    if (by_ms <= idle_retention_ms(c) / SHORT)
        return;
    records_init(&records);
    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL;) {
        if (g->members.count == 0 &&
            map_get(&c->replica.lines, bytes_of(g->name)) == NULL)
            put_off(g, by_ms, c->replica.now.wall_ms, &records);
        if (records.arena.used >= BATCH_BYTES)
            propose(c, &records);
    }
    if (c->groups.by_name.count > 0 && c->o.image->level >= LEVEL_OF_COORDINATORS)
        records_served(&records, c->replica.now.wall_ms);
    if (records.count > 0)
        propose(c, &records);
    records_release(&records);
}

/* Until when groups were served the newest sign of life of any of them tells. */
void idle_begin(struct coordinator *c)
{
    c->idle_waits = 0;
    c->idle_seen = c->replica.now;
    c->leading_ms = c->replica.now.mono_ms;
    pass_over(c, c->replica.now.wall_ms - groups_served_ms(&c->groups));
}

/* ---- time that does ------------------------------------------------------------------
 */

bool idle_clock_is_trusted(const struct coordinator *c)
{
    return c->o.is_clock_suspect == NULL || !c->o.is_clock_suspect(c->o.ctx);
}

bool group_is_idle(const struct coordinator *c, const struct group *g)
{
    const int64_t idle_ms = c->replica.now.wall_ms - g->active_ms;

    return c->idle_waits == 0 && g->pending.count == 0 && idle_clock_is_trusted(c) &&
           !lobby_is_attended(c, g->name) &&
           (idle_ms > idle_retention_ms(c) ||
            (g->is_unused && idle_ms > GROUP_UNUSED_MS));
}

/* The group goes to the end of the list, so that the next call takes another one while
 * this removal is under way. */
void idle_evict_unused(struct coordinator *c)
{
    struct group *g = TAILQ_FIRST(&c->groups.unused);

    CHECK(g != NULL);
    TAILQ_REMOVE(&c->groups.unused, g, unused);
    TAILQ_INSERT_TAIL(&c->groups.unused, g, unused);
    operation_begin(c, g->name, NULL, true, NULL, operation_evict_group);
}

void idle_log_expiry(const struct coordinator *c, const char *group, size_t offsets,
                     const char *why)
{
    const size_t len = strlen(group);
    const struct bytes shown = {(const uint8_t *)group, len < 100 ? len : 100};
    char text[256];

    snprintf(text, sizeof text, "removing %zu committed offsets of group '%.*s%s': %s",
             offsets, (int)bytes_text_len(shown), group, shown.len < len ? "..." : "",
             why);
    c->o.on_log(c->o.ctx, LOG_LEVEL_INFO, "offsets_expired", text);
}

/* Often enough that the next leader puts nothing off. */
static void idle_note_served(struct coordinator *c)
{
    struct records records;

    if (c->o.image->level < LEVEL_OF_COORDINATORS || c->groups.by_name.count == 0 ||
        c->idle_waits > 0 ||
        c->replica.now.wall_ms - groups_served_ms(&c->groups) <=
            idle_retention_ms(c) / SHORT / 2)
        return;
    records_init(&records);
    records_served(&records, c->replica.now.wall_ms);
    operation_propose_only(c, &records);
}

void idle_sweep(struct coordinator *c)
{
    const int64_t passed_ms = c->replica.now.mono_ms - c->idle_seen.mono_ms;
    const struct group *g;

    pass_over(c, c->replica.now.wall_ms - c->idle_seen.wall_ms - passed_ms);
    c->idle_seen = c->replica.now;
    idle_note_served(c);
    for (size_t i = 0; (g = map_next(&c->groups.by_name, &i)) != NULL;)
        if (group_is_idle(c, g) && map_get(&c->replica.lines, bytes_of(g->name)) == NULL)
            operation_begin(c, g->name, NULL, true, NULL, operation_expire_group);
}
