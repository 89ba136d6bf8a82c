/* SPDX-License-Identifier: Apache-2.0
 *
 * How long can nobody write to a partition? outages stop|kill|power COUNT LIMIT_MS takes
 * leaders away COUNT times, at any moment of their lives: they stop in good order, die,
 * or lose their power. It prints the longest pause between two acknowledgements that each
 * time brought: median, 99th percentile, most. What led to one beyond the limit is
 * printed, and the exit status 1.
 *
 * Three brokers on virtual time, so the machine does not matter. One record of every
 * partition is always on its way to whoever leads it by the newest metadata of a living
 * broker: what a client needs to notice and to find out comes on top. */
#include "tests/sim/cluster.h"

#include "broker/core/metadata/image.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/record/build.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    BROKERS = 3,
    PARTITIONS = 6,
    TICK_MS = 1,
    STRIKES = 10,      /* that one cluster must stand */
    AWAY_MS = 4000,    /* each time */
    COUNT_MAX = 10000, /* of outages */
    NOTES_SHOWN = 12,
};

struct writing {
    struct event tick;
    struct ask ask;
    struct scene *scene;
    int32_t partition;
    int asked; /* broker that the record is on its way to */
    moment acked;
};

struct scene {
    struct sim_cluster cluster;
    struct prng random;
    struct writing writings[PARTITIONS];
    struct ask creation;
    struct build build;
    struct bytes batch;
    moment longest; /* pause since it was last set to 0 */
    moment limit;   /* what led to a longer one is printed */
};

/* ---- writing -------------------------------------------------------------------------
 */

/* The newest metadata that anybody alive has; NULL while all are down. */
static const struct image *newest(const struct scene *s)
{
    const struct image *best = NULL;

    for (int i = 0; i < BROKERS; i++) {
        const struct sim_broker *b = &s->cluster.brokers[i];

        if (b->life != BROKER_UP)
            continue;
        if (best == NULL || node_image(b->shards[0].node)->applied > best->applied)
            best = node_image(b->shards[0].node);
    }
    return best;
}

static const struct image_partition *look_up(const struct scene *s, int32_t partition)
{
    const struct image *image = newest(s);
    const struct topic *t = image != NULL ? image_topic(image, bytes_of("t")) : NULL;

    return t != NULL ? &t->partitions[partition] : NULL;
}

static void note_pause(struct writing *w)
{
    struct scene *s = w->scene;
    moment pause = w->acked > 0 ? s->cluster.world.now - w->acked : 0;

    w->acked = s->cluster.world.now;
    if (pause > s->limit && s->longest <= s->limit) {
        printf("t/%d, led by broker %d now, for %" PRId64 " ms:\n", (int)w->partition,
               w->asked + 1, pause / MILLISECOND);
        world_print(&s->cluster.world, -1, NOTES_SHOWN);
    }
    if (pause > s->longest)
        s->longest = pause;
}

static void on_written(struct ask *a)
{
    struct writing *w = container_of(a, struct writing, ask);
    const Leat__ProduceResponse *r;
    ProtobufCMessage *m;
    struct arena arena;

    if (a->status)
        return;
    arena_init(&arena, 4096);
    CHECK(!rpc_unpack(&leat__produce_response__descriptor, a->answer, &arena, &m));
    r = (const Leat__ProduceResponse *)m;
    if (!r->topics[0]->partitions[0]->error)
        note_pause(w);
    arena_release(&arena);
}

static void write_to(struct writing *w, int broker)
{
    Leat__ProduceRequest q = LEAT__PRODUCE_REQUEST__INIT;
    Leat__ProduceTopic t = LEAT__PRODUCE_TOPIC__INIT, *topics[] = {&t};
    Leat__ProducePartition p = LEAT__PRODUCE_PARTITION__INIT, *partitions[] = {&p};

    q.acks = -1;
    q.topics = topics;
    q.n_topics = 1;
    t.name = (char *)"t";
    t.partitions = partitions;
    t.n_partitions = 1;
    p.partition = w->partition;
    p.batch_bytes = (uint32_t)w->scene->batch.len;
    w->asked = broker;
    w->ask = (struct ask){.api = RPC_PRODUCE, .timeout_ms = 30000, .done = on_written};
    net_ask(w->scene->cluster.net, BROKERS_MAX, broker, (unsigned)w->partition, &w->ask,
            &q.base, w->scene->batch);
}

/* Whoever leads no more is not waited for. */
static void on_tick(struct event *e)
{
    struct writing *w = container_of(e, struct writing, tick);
    const struct image_partition *p = look_up(w->scene, w->partition);
    int leader = p != NULL ? p->leader - 1 : -1;

    if (leader >= 0 && w->ask.call != NULL && w->asked != leader)
        net_forget(w->scene->cluster.net, &w->ask);
    if (leader >= 0 && w->ask.call == NULL)
        write_to(w, leader);
    world_set(&w->scene->cluster.world, e,
              w->scene->cluster.world.now + TICK_MS * MILLISECOND);
}

/* ---- the scene -----------------------------------------------------------------------
 */

static bool is_well(const struct scene *s)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        const struct image_partition *p = look_up(s, i);

        if (p == NULL || p->leader < 0 || p->in_sync_count < BROKERS)
            return false;
    }
    return true;
}

static void on_created(struct ask *a)
{
    (void)a; /* the metadata tell */
}

static void create_topic(struct scene *s)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry e = LEAT__CONFIG_ENTRY__INIT, *config[] = {&e};

    q.name = (char *)"t";
    q.partitions = PARTITIONS;
    q.replication = BROKERS;
    q.config = config;
    q.n_config = 1;
    e.key = (char *)"min.insync.replicas";
    e.value = (char *)"2";
    s->creation =
        (struct ask){.api = RPC_CREATE_TOPIC, .timeout_ms = 500, .done = on_created};
    net_ask(s->cluster.net, BROKERS_MAX, 0, 0, &s->creation, &q.base, (struct bytes){0});
}

static struct scene *scene_new(uint64_t seed)
{
    struct scene *s = must_zalloc(sizeof *s);
    const struct swarm swarm = {.brokers = BROKERS,
                                .voters = BROKERS,
                                .shards = 1 + (int64_t)(seed % 2),
                                .replication = BROKERS,
                                .latency_us = 100,
                                .disk_us = 200,
                                .patience = 1,
                                .calm = 1};

    s->limit = INT64_MAX;
    s->random = world_stream(seed, "outages", 0);
    sim_cluster_start(&s->cluster, &swarm, seed);
    build_init(&s->build);
    build_begin(&s->build);
    build_add(&s->build, 1700000000000, (struct bytes){0}, bytes_of("tick"), NULL, 0);
    CHECK(!build_finish(&s->build, CODEC_NONE, (struct build_producer){-1, -1, -1},
                        &s->batch));
    return s;
}

/* Until everybody is in sync everywhere. */
static void settle(struct scene *s)
{
    while (!is_well(s)) {
        if (look_up(s, 0) == NULL && s->creation.call == NULL)
            create_topic(s);
        sim_cluster_pass(&s->cluster, 100 * MILLISECOND);
    }
    sim_cluster_pass(&s->cluster, chance_range(&s->random, 0, 1000 * MILLISECOND));
}

static struct scene *scene_begin(uint64_t seed)
{
    struct scene *s = scene_new(seed);

    sim_cluster_pass(&s->cluster, SECOND);
    settle(s);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct writing *w = &s->writings[i];

        w->scene = s;
        w->partition = i;
        w->tick.run = on_tick;
        world_set(&s->cluster.world, &w->tick, s->cluster.world.now);
    }
    sim_cluster_pass(&s->cluster, SECOND);
    return s;
}

/* ---- striking ------------------------------------------------------------------------
 */

typedef void strike(struct sim_broker *b);

static void stop(struct sim_broker *b)
{
    sim_broker_leave(b, AWAY_MS * MILLISECOND, -1);
}

static void kill_it(struct sim_broker *b)
{
    sim_broker_kill(b, SIMDISK_PROCESS, -1);
}

static void cut_power(struct sim_broker *b)
{
    sim_broker_kill(b, SIMDISK_POWER, -1);
}

/* In milliseconds. */
static int64_t outage(struct scene *s, strike *how)
{
    int32_t partition = (int32_t)prng_below(&s->random, PARTITIONS);
    struct sim_broker *b = &s->cluster.brokers[look_up(s, partition)->leader - 1];

    s->longest = 0;
    how(b);
    sim_cluster_pass(&s->cluster, 2 * AWAY_MS * MILLISECOND);
    CHECK(b->life == BROKER_DOWN);
    sim_broker_start(b);
    settle(s);
    return s->longest / MILLISECOND;
}

static int ascending(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

/* Whether all of them were short enough. */
static bool measure(const char *name, strike *how, size_t count, int64_t limit_ms)
{
    int64_t *ms = must_alloc(count * sizeof *ms);
    struct scene *s = NULL;
    bool good;

    for (size_t i = 0; i < count; i++) {
        if (i % STRIKES == 0)
            s = scene_begin(1 + i / STRIKES);
        s->limit = limit_ms * MILLISECOND;
        ms[i] = outage(s, how);
    }
    qsort(ms, count, sizeof *ms, ascending);
    good = ms[count - 1] <= limit_ms;
    printf("%s: median %" PRId64 " ms, p99 %" PRId64 " ms, most %" PRId64
           " ms of %zu; limit %" PRId64 " ms%s\n",
           name, ms[count / 2], ms[count * 99 / 100], ms[count - 1], count, limit_ms,
           good ? "" : ": TOO LONG");
    free(ms);
    return good;
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        strike *how;
    } kinds[] = {{"stop", stop}, {"kill", kill_it}, {"power", cut_power}};
    long count = argc == 4 ? strtol(argv[2], NULL, 10) : 0;

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (count > 0 && count <= COUNT_MAX && strcmp(argv[1], kinds[i].name) == 0)
            return measure(kinds[i].name, kinds[i].how, (size_t)count,
                           strtol(argv[3], NULL, 10))
                       ? 0
                       : 1;
    fprintf(stderr, "usage: outages stop|kill|power COUNT LIMIT_MS\n");
    return 2;
}
