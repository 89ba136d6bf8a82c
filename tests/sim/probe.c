/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/probe.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <inttypes.h>
#include <stdio.h>

enum { NOTES_SHOWN = 12 };

const struct image *probe_image(const struct probe *s)
{
    const struct image *best = NULL;

    for (int i = 0; i < s->cluster.swarm.brokers; i++) {
        const struct sim_broker *b = &s->cluster.brokers[i];

        if (b->life != BROKER_UP)
            continue;
        if (best == NULL || node_image(b->shards[0].node)->applied > best->applied)
            best = node_image(b->shards[0].node);
    }
    return best;
}

const struct image_partition *probe_partition(const struct probe *s, int32_t partition)
{
    const struct image *image = probe_image(s);
    const struct topic *t = image != NULL ? image_topic(image, bytes_of("t")) : NULL;

    return t != NULL ? &t->partitions[partition] : NULL;
}

static void probe_note_pause(struct writing *w)
{
    struct probe *s = w->probe;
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

static void probe_on_written(struct ask *a)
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
    if (!r->topics[0]->partitions[0]->error) {
        w->acked_end = r->topics[0]->partitions[0]->base_offset + 1;
        probe_note_pause(w);
    }
    arena_release(&arena);
}

static void probe_write(struct writing *w, int broker)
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
    p.batch_bytes = (uint32_t)w->probe->batch.len;
    w->asked = broker;
    w->ask =
        (struct ask){.api = RPC_PRODUCE, .timeout_ms = 30000, .done = probe_on_written};
    net_ask(w->probe->cluster.net, BROKERS_MAX, broker, (unsigned)w->partition, &w->ask,
            &q.base, w->probe->batch);
}

/* Whoever leads no more is not waited for. */
static void probe_on_tick(struct event *e)
{
    struct writing *w = container_of(e, struct writing, tick);
    const struct image_partition *p = probe_partition(w->probe, w->partition);
    int leader = p != NULL ? sim_number(p->leader) : -1;

    if (leader >= 0 && w->ask.call != NULL && w->asked != leader)
        net_forget(w->probe->cluster.net, &w->ask);
    if (leader >= 0 && w->ask.call == NULL)
        probe_write(w, leader);
    world_set(&w->probe->cluster.world, e,
              w->probe->cluster.world.now +
                  w->probe->cluster.swarm.think_us * MICROSECOND);
}

static bool probe_is_in_sync(const struct probe *s)
{
    for (int32_t i = 0; i < PROBE_PARTITIONS; i++) {
        const struct image_partition *p = probe_partition(s, i);

        if (p == NULL || p->leader < 0 || p->in_sync_count < PROBE_REPLICAS)
            return false;
    }
    return true;
}

static void probe_on_created(struct ask *a)
{
    (void)a; /* the metadata tell */
}

static void probe_create_topic(struct probe *s)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry e = LEAT__CONFIG_ENTRY__INIT, *config[] = {&e};

    q.name = (char *)"t";
    q.partitions = PROBE_PARTITIONS;
    q.replication = PROBE_REPLICAS;
    q.config = config;
    q.n_config = 1;
    e.key = (char *)"min.insync.replicas";
    e.value = (char *)"2";
    s->creation = (struct ask){
        .api = RPC_CREATE_TOPIC, .timeout_ms = 500, .done = probe_on_created};
    net_ask(s->cluster.net, BROKERS_MAX, 0, 0, &s->creation, &q.base, (struct bytes){0});
}

static struct probe *probe_new(const struct swarm *swarm, uint64_t seed)
{
    struct probe *s = must_zalloc(sizeof *s);

    s->limit = INT64_MAX;
    s->random = world_stream(seed, "outages", 0);
    sim_cluster_start(&s->cluster, swarm, seed);
    build_init(&s->build);
    build_begin(&s->build);
    build_add(&s->build, 1700000000000, (struct bytes){0}, bytes_of("tick"), NULL, 0);
    CHECK(!build_finish(&s->build, CODEC_NONE, (struct build_producer){-1, -1, -1},
                        &s->batch));
    return s;
}

void probe_settle(struct probe *s)
{
    const moment deadline = s->cluster.world.now + 60 * SECOND;

    while (!probe_is_in_sync(s)) {
        CHECK(s->cluster.world.now < deadline);
        if (probe_partition(s, 0) == NULL && s->creation.call == NULL)
            probe_create_topic(s);
        sim_cluster_pass(&s->cluster, 100 * MILLISECOND);
    }
    sim_cluster_pass(&s->cluster, chance_range(&s->random, 0, 1000 * MILLISECOND));
}

struct probe *probe_start(const struct swarm *swarm, uint64_t seed)
{
    struct probe *s = probe_new(swarm, seed);

    sim_cluster_pass(&s->cluster, SECOND);
    probe_settle(s);
    for (int32_t i = 0; i < PROBE_PARTITIONS; i++) {
        struct writing *w = &s->writings[i];

        w->probe = s;
        w->partition = i;
        w->tick.run = probe_on_tick;
        world_set(&s->cluster.world, &w->tick, s->cluster.world.now);
    }
    sim_cluster_pass(&s->cluster, SECOND);
    return s;
}
