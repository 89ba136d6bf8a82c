/* SPDX-License-Identifier: Apache-2.0
 *
 * Which records may be gone: by a trim, by retention, or with their topic (S15). */
#include "tests/sim/oracle_inner.h"

#include "broker/core/metadata/image.h"
#include "proto/base/mark.h"

#include <inttypes.h>

enum { DAY_MS = 24 * 3600 * 1000 };

/* ---- trims and retention ---- */

void oracle_trimmed(struct oracle *o, int topic, int32_t partition, int64_t upto)
{
    if (o->trimmed[topic][partition] < upto)
        o->trimmed[topic][partition] = upto;
}

void oracle_retention_requested(struct oracle *o, int topic, enum retention_kind kind,
                                int64_t limit)
{
    int64_t *lowest = &o->retention[topic][kind];

    o->deletion_may_be_refused |=
        kind == RETENTION_BY_SIZE || (*lowest != 0 && *lowest != limit);
    if (!swarm_compacts(o->swarm, topic) && (*lowest == 0 || limit < *lowest))
        *lowest = limit;
}

bool oracle_deletion_may_be_refused(const struct oracle *o)
{
    /* At feature level 1, a timestamp that damage has put into the future never expires.
     */
    return o->deletion_may_be_refused ||
           (o->swarm->old == 1 && o->swarm->decay + o->swarm->rot > 0);
}

int64_t oracle_wall_ms(const struct oracle *o)
{
    return SIM_FIRST_WALL_MS + o->world->now / MILLISECOND;
}

/* The whole days of the fault `leap` must not make records older. */
void oracle_note_clock(struct oracle *o, const struct sim_broker *b)
{
    const int64_t skew_ms =
        (sim_broker_now(b).wall_ms - oracle_wall_ms(o) + DAY_MS / 2) % DAY_MS -
        DAY_MS / 2;
    struct clock_skew *s = &o->skews[b->number];

    s->least_ms = skew_ms < s->least_ms ? skew_ms : s->least_ms;
    s->most_ms = skew_ms > s->most_ms ? skew_ms : s->most_ms;
}

/* A replica's size includes batches that are never committed. */
static int64_t oracle_bytes_from(const struct sim_partition *p, int64_t offset)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < p->seen.capacity; i++)
        if (p->seen.slots[i].base >= offset)
            bytes += p->seen.slots[i].size;
    return bytes;
}

int64_t oracle_deleted_before(const struct oracle *o, const struct sim_partition *p)
{
    const int64_t trimmed = p->topic < 0 ? 0 : o->trimmed[p->topic][p->id.partition];

    return trimmed > p->expired ? trimmed : p->expired;
}

/* The end of the last batch before `start` that is too young to expire, or 0. */
static int64_t oracle_unexpired_end(const struct oracle *o, const struct sim_partition *p,
                                    int broker, int64_t start)
{
    const int64_t limit_ms = o->retention[p->topic][RETENTION_BY_AGE];
    const int64_t now_ms =
        oracle_wall_ms(o) + o->skews[broker].most_ms - o->skews[broker].least_ms;
    int64_t end = 0;

    if (limit_ms == 0)
        return start;
    for (const struct entry *e = history_from(&p->committed, oracle_deleted_before(o, p));
         e != NULL && e->base < start; e = history_from(&p->committed, e->next))
        if (now_ms - e->time_ms < limit_ms)
            end = e->next;
    return end;
}

void oracle_check_start(struct oracle *o, struct sim_partition *p,
                        const struct sim_broker *b)
{
    const int64_t start = p->replicas[b->number].start;

    if (p->topic < 0 || start <= oracle_deleted_before(o, p))
        return;
    oracle_note_clock(o, b);
    const int64_t limit = o->retention[p->topic][RETENTION_BY_SIZE];
    const int64_t end = oracle_unexpired_end(o, p, b->number, start);

    if (end == 0)
        /* NOLINTNEXTLINE(bugprone-branch-clone): marks are empty in a release */
        MARK("records expire by age");
    else if (limit > 0 && (oracle_is_reading(p) || oracle_bytes_from(p, end) >= limit))
        MARK("records expire by size");
    else
        oracle_violation(o, "S15",
                         "%s: broker %d's log begins at %" PRId64
                         ", but no trim or retention covers %" PRId64,
                         oracle_name(p), b->number + 1, start, end - 1);
    p->expired = start;
}

/* ---- topics ---- */

void oracle_deletion_requested(struct oracle *o, int topic)
{
    o->deletion_requests[topic]++;
}

void oracle_follow_deletions(struct oracle *o, const struct image *image)
{
    struct sim_partition *p;
    struct uuid id;

    if (image->applied <= o->deletions_applied)
        return;
    o->deletions_applied = image->applied;
    for (size_t i = 0; (p = map_next(&o->partitions, &i)) != NULL;) {
        memcpy(id.id, p->id.topic, sizeof id.id);
        if (p->topic < 0 || p->removed || image_topic_by_id(image, id) != NULL)
            continue;
        if (p->id.partition == 0 && o->deletion_requests[p->topic]-- == 0)
            oracle_violation(o, "S15", "t%d is deleted without a request", p->topic);
        p->removed = o->was_deleted[p->topic] = true;
    }
}

/* A client may hear of a deletion before its broker's next turn. */
bool oracle_was_deleted(struct oracle *o, int topic)
{
    if (o->deletion_requests[topic] > 0 && oracle_image(o) != NULL)
        oracle_follow_deletions(o, oracle_image(o));
    return o->was_deleted[topic];
}

bool oracle_id_is_deleted(struct oracle *o, int topic, struct uuid id)
{
    return oracle_was_deleted(o, topic) && oracle_partition(o, id, 0)->removed;
}

bool oracle_id_is_current(struct oracle *o, int topic, struct uuid id)
{
    if (!oracle_was_deleted(o, topic))
        return true;
    for (const struct sim_broker *b = o->brokers; b < o->brokers + o->swarm->brokers; b++)
        for (int64_t i = 0; b->life != BROKER_DOWN && i < o->swarm->shards; i++)
            if (image_topic_by_id(node_image(b->shards[i].node), id) == NULL)
                return false;
    return !oracle_id_is_deleted(o, topic, id);
}
