/* SPDX-License-Identifier: Apache-2.0
 *
 * leat-disasters FIRST..LAST [--log faults|full] [--first-id 0] [--plant Mn]: each seed
 * in a process of its own. The exit status is 1 if one of them violates an invariant. */
#include "tests/sim/disasters/scene.h"

#include "broker/core/metadata/image.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static const char *log_mode = "";
static bool has_broker_zero;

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
    if (log_mode[0] != '\0')
        scene_print_lanes(s);
    _exit(1);
}

static void scene_on_log(void *ctx, struct sim_broker *b, int level, const char *event,
                         const char *text)
{
    struct scene *s = ctx;

    if (strcmp(log_mode, "faults") == 0)
        printf("%10.3f broker %d %s: %s\n", (double)b->world->now / 1e9, b->number + 1,
               event, text);
    if (s->spares_records && strcmp(event, "replica_conflict") == 0)
        scene_violation(s, "D6", "broker %d has records that an elected leader lacked",
                        b->number + 1);
}

static _Noreturn void scene_run_seed(uint64_t seed)
{
    struct scene *s = must_zalloc(sizeof *s);
    struct swarm swarm = {
        .replication = 3, .patience = 1, .calm = 1, .zero = has_broker_zero};

    s->seed = seed;
    s->random = world_stream(seed, "disasters", 0);
    swarm.brokers = chance_one_in(&s->random, 2) ? 3 : chance_range(&s->random, 4, 5);
    swarm.voters = swarm.brokers == 5 && chance_one_in(&s->random, 2) ? 5 : 3;
    swarm.shards = chance_range(&s->random, 1, 2);
    swarm.latency_us = chance_log(&s->random, 50, 5000);
    swarm.disk_us = chance_log(&s->random, 40, 4000);
    s->min_in_sync = chance_one_in(&s->random, 3) ? 1 : 2;
    sim_cluster_start(&s->cluster, &swarm, seed);
    s->cluster.world.loud = strcmp(log_mode, "full") == 0;
    s->cluster.world.faults = log_mode[0] != '\0';
    s->cluster.hooks.ctx = s;
    s->cluster.hooks.logged = scene_on_log;
    days_run(s);
    _exit(0);
}

static bool main_take_option(const char *name, const char *value)
{
    if (strcmp(name, "--log") == 0) {
        log_mode = value;
        return true;
    }
    if (strcmp(name, "--first-id") == 0) {
        has_broker_zero = strcmp(value, "0") == 0;
        return has_broker_zero || strcmp(value, "1") == 0;
    }
#ifdef LEAT_PLANTS
    if (strcmp(name, "--plant") == 0) {
        plant_chosen = (int)strtol(value + 1, NULL, 10);
        return true;
    }
#endif
    return false;
}

int main(int argc, char **argv)
{
    const char *dots = argc > 1 ? strstr(argv[1], "..") : NULL;
    bool is_valid = dots != NULL && argc % 2 == 0;
    uint64_t first, last, failures = 0;

    for (int i = 2; is_valid && i < argc; i += 2)
        is_valid = main_take_option(argv[i], argv[i + 1]);
    if (!is_valid) {
        fputs("usage: leat-disasters FIRST..LAST [--log faults|full] [--first-id 0] "
              "[--plant Mn]\n",
              stderr);
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    first = strtoull(argv[1], NULL, 10);
    last = strtoull(dots + 2, NULL, 10);
    for (uint64_t seed = first; seed <= last; seed++) {
        int status = -1;

        if (fork() == 0)
            scene_run_seed(seed);
        wait(&status);
        if (!WIFEXITED(status))
            printf("seed %" PRIu64 ": CHECK the process ended abnormally\n", seed);
        failures += status != 0;
    }
    printf("%" PRIu64 " seeds, %" PRIu64 " violations\n", last - first + 1, failures);
    return failures > 0;
}
