/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker is as alive as its slowest shard. Shard 0, which speaks to the controller,
 * hears from each of the others by an errand that goes there and back. One that has been
 * silent for a session leads partitions that nobody can reach: then the broker asks to be
 * fenced, so that others lead them.
 *
 * It is beats that are missed and not time, because a process that slept as a whole wakes
 * up with all its shards. */
#include "broker/core/node/inner.h"

#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>

enum { BEATS_PER_SESSION = 4 };

struct shard_disk {
    bool hangs, is_full;
};

struct pulse {
    struct errand errand;
    unsigned shard;
    struct shard_disk disk;
};

bool node_shard_hangs(const struct node *n, unsigned shard)
{
    return inner(n)->missed_beats != NULL &&
           inner(n)->missed_beats[shard] > BEATS_PER_SESSION;
}

static const char *name_of(unsigned shard, char name[static 24])
{
    snprintf(name, 24, "shard %u", shard);
    return name;
}

static void feel(struct node *n, struct errand *e)
{
    container_of(e, struct pulse, errand)->disk =
        (struct shard_disk){node_disk_hangs(n), inner(n)->pressure.was_full};
    errand_return(n, e);
}

static void felt(struct node *n, struct errand *e)
{
    struct pulse *p = container_of(e, struct pulse, errand);
    char name[24];

    inner(n)->missed_beats[p->shard] = 0;
    inner(n)->shard_disks[p->shard] = p->disk;
    problem_end(n, PROBLEM_SHARD_STALLED, name_of(p->shard, name));
    free(p);
}

static void wait_for_beat(struct node *n, struct timer *t)
{
    const int64_t session_ms = config_number(n->o.config, CONFIG_BROKER_SESSION);

    timer_set(n, t, n->now.mono_ms + session_ms / BEATS_PER_SESSION);
}

static void beat(struct node *n, struct timer *t)
{
    char name[24];

    for (unsigned shard = 1; shard < n->o.shards && !n->stopping; shard++) {
        struct pulse *p;

        if (inner(n)->missed_beats[shard]++ == 0) {
            p = must_zalloc(sizeof *p);
            p->errand = (struct errand){.run = feel, .back = felt};
            p->shard = shard;
            errand_send(n, shard, &p->errand);
        } else if (node_shard_hangs(n, shard)) {
            problem_begin(n, PROBLEM_SHARD_STALLED, name_of(shard, name), NULL);
        }
    }
    wait_for_beat(n, t);
}

void node_start_pulse(struct node *n)
{
    if (n->o.shards == 1 || n->o.shard != 0)
        return;
    inner(n)->missed_beats = must_zalloc(n->o.shards * sizeof *inner(n)->missed_beats);
    inner(n)->shard_disks = must_zalloc(n->o.shards * sizeof *inner(n)->shard_disks);
    inner(n)->pulse.fire = beat;
    wait_for_beat(n, &inner(n)->pulse); /* the others are not open yet */
}

static bool node_others_are_active(const struct node *n)
{
    for (size_t i = 0; i < n->image->broker_count; i++)
        if (n->image->brokers[i].state == BROKER_ACTIVE &&
            n->image->brokers[i].node_id != n->o.node_id)
            return true;
    return false;
}

bool node_yields_for_hung_disk(const struct node *n)
{
    bool hangs = node_disk_hangs(n);

    for (unsigned shard = 1; inner(n)->shard_disks != NULL && shard < n->o.shards;
         shard++)
        hangs |= inner(n)->shard_disks[shard].hangs;
    return hangs && node_others_are_active(n) && !PLANT(31);
}

bool node_has_full_shard(const struct node *n)
{
    bool is_full = inner(n)->pressure.was_full;

    for (unsigned shard = 1; inner(n)->shard_disks != NULL && shard < n->o.shards;
         shard++)
        is_full |= inner(n)->shard_disks[shard].is_full;
    return is_full;
}

bool node_is_stalled(void *node)
{
    const struct node *n = node;

    for (unsigned shard = 1; shard < n->o.shards; shard++)
        if (node_shard_hangs(n, shard))
            return true;
    return node_yields_for_hung_disk(n);
}
