/* SPDX-License-Identifier: Apache-2.0
 *
 * leat-disasters FIRST..LAST [--log faults|full] [--first-id 0] [--plant Mn]: each seed
 * in a process of its own. The exit status is 1 if one of them violates an invariant. */
#include "tests/sim/disasters/scene.h"

#include "broker/core/metadata/image.h"
#include "proto/base/memory.h"
#include "tests/sim/seeds.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void scene_print_ids(const char *name, const int32_t *ids, size_t count)
{
    printf(" %s", name);
    for (size_t i = 0; i < count; i++)
        printf("%c%d", i > 0 ? ',' : ' ', ids[i]);
}

static void scene_print_lanes(struct scene *s)
{
    const struct sim_broker *controller = operator_find_controller(s);

    for (int i = 0; controller != NULL && i < LANES; i++) {
        const struct image_partition *p =
            lane_partition(node_image(controller->shards[0].node), i);

        if (p == NULL)
            continue;
        printf("  lane %d: leader %d, epoch %d,", i, p->leader, p->leader_epoch);
        scene_print_ids("replicas", p->replicas, p->replica_count);
        scene_print_ids("in sync", p->in_sync, p->in_sync_count);
        scene_print_ids("eligible", p->eligible, p->eligible_count);
        printf("\n");
    }
}

void scene_violation(struct scene *s, const char *id, const char *format, ...)
{
    va_list args;

    printf("seed %" PRIu64 ": %s ", s->seed, id);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    printf(" (%.3f s; %d brokers, min.insync.replicas %d)\n",
           (double)s->cluster.world.now / 1e9, scene_brokers(s), s->min_in_sync);
    if (s->cluster.world.faults)
        scene_print_lanes(s);
    _exit(1);
}

static void scene_on_log(void *ctx, struct sim_broker *b, int level, const char *event,
                         const char *text)
{
    struct scene *s = ctx;

    seeds_print_event(ctx, b, level, event, text);
    if (s->spares_records && strcmp(event, "replica_conflict") == 0)
        scene_violation(s, "D6", "broker %d has records that an elected leader lacked",
                        b->number + 1);
}

static void scene_run_seed(uint64_t seed, const struct seed_options *o)
{
    struct scene *s = must_zalloc(sizeof *s);
    struct swarm swarm = {
        .replication = 3, .patience = 1, .calm = 1, .zero = o->has_broker_zero};

    s->seed = seed;
    s->random = world_stream(seed, "disasters", 0);
    swarm.brokers = chance_one_in(&s->random, 2) ? 3 : chance_range(&s->random, 4, 5);
    swarm.voters = swarm.brokers == 5 && chance_one_in(&s->random, 2) ? 5 : 3;
    swarm.shards = chance_range(&s->random, 1, 2);
    swarm.latency_us = chance_log(&s->random, 50, 5000);
    swarm.disk_us = chance_log(&s->random, 40, 4000);
    s->min_in_sync = chance_one_in(&s->random, 3) ? 1 : 2;
    sim_cluster_start(&s->cluster, &swarm, seed);
    seeds_set_log(&s->cluster, o);
    s->cluster.hooks.ctx = s;
    s->cluster.hooks.logged = scene_on_log;
    days_run(s);
}

int main(int argc, char **argv)
{
    return seeds_main(argc, argv, scene_run_seed);
}
