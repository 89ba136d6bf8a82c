/* SPDX-License-Identifier: Apache-2.0
 *
 * Each request goes to the leader that a random broker names, so both sides of a split
 * cluster get records. */
#include "tests/sim/disasters/scene.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/record/build.h"

const struct image_partition *lane_partition(const struct image *image, int lane)
{
    const struct topic *topic =
        image_topic(image, bytes_of(lane == GROUPS_LANE ? GROUPS_TOPIC : "t"));

    if (topic == NULL)
        return NULL;
    return &topic->partitions[lane == GROUPS_LANE
                                  ? internal_partition_of(&internal_groups, image, "g")
                                  : lane];
}

static int32_t lane_error(const struct ask *a, int64_t *offset)
{
    ProtobufCMessage *m;
    struct arena arena;
    int32_t error;

    arena_init(&arena, 0);
    CHECK(!rpc_unpack(rpc_api_row((uint16_t)a->api)->response, a->answer, &arena, &m));
    if (a->api == RPC_PRODUCE) {
        const Leat__ProduceResponse *answer = (const void *)m;

        error = answer->topics[0]->partitions[0]->error;
        *offset = answer->topics[0]->partitions[0]->base_offset;
    } else {
        error =
            ((Leat__OffsetCommitResponse *)(void *)m)->topics[0]->partitions[0]->error;
    }
    arena_release(&arena);
    return error;
}

void lane_note_replicas(struct lane *l, const struct image_partition *p)
{
    for (int i = 0; p != NULL && i < scene_brokers(l->scene); i++)
        if (!image_has(p->replicas, p->replica_count, sim_id(i)))
            l->assigned[i] = l->scene->cluster.world.now;
}

static void lane_on_answer(struct ask *a)
{
    struct lane *l = container_of(a, struct lane, ask);
    struct entry *e = &l->scene->entries[l->entry];

    if (a->status == STATUS_OK && lane_error(a, &e->offset) == 0 && !e->is_trimmed)
        e->acked = l->acked = l->scene->cluster.world.now;
}

static void lane_send(struct lane *l, int broker, enum rpc_api api,
                      const ProtobufCMessage *header, struct bytes payload)
{
    l->ask = (struct ask){.api = api, .timeout_ms = 30000, .done = lane_on_answer};
    net_ask(l->scene->cluster.net, BROKERS_MAX, broker, (unsigned)l->number, &l->ask,
            header, payload);
}

static void lane_produce(struct lane *l, int broker, const char *marker)
{
    Leat__ProduceRequest q = LEAT__PRODUCE_REQUEST__INIT;
    Leat__ProduceTopic t = LEAT__PRODUCE_TOPIC__INIT, *topics[] = {&t};
    Leat__ProducePartition p = LEAT__PRODUCE_PARTITION__INIT, *partitions[] = {&p};
    struct build build;
    struct bytes batch;

    build_init(&build);
    build_begin(&build);
    build_add(&build, 1700000000000, (struct bytes){0}, bytes_of(marker), NULL, 0);
    CHECK(!build_finish(&build, CODEC_NONE, (struct build_producer){-1, -1, -1}, &batch));
    q.acks = -1;
    q.topics = topics;
    t.name = (char *)"t";
    t.partitions = partitions;
    q.n_topics = t.n_partitions = 1;
    p.partition = l->number;
    p.batch_bytes = (uint32_t)batch.len;
    lane_send(l, broker, RPC_PRODUCE, &q.base, batch);
    build_release(&build);
}

static void lane_commit(struct lane *l, int broker, char *marker)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition p = LEAT__OFFSET_PARTITION__INIT, *partitions[] = {&p};

    q.group = (char *)"g";
    q.member_epoch = -1;
    q.topics = topics;
    t.name = (char *)"t";
    t.partitions = partitions;
    q.n_topics = t.n_partitions = 1;
    p.offset = (int64_t)l->entry;
    p.metadata = marker;
    lane_send(l, broker, RPC_OFFSET_COMMIT, &q.base, (struct bytes){0});
}

static void lane_on_tick(struct event *e)
{
    struct lane *l = container_of(e, struct lane, tick);
    struct scene *s = l->scene;
    const struct sim_broker *b =
        &s->cluster.brokers[chance_range(&s->random, 0, scene_brokers(s) - 1)];
    const struct image_partition *p = NULL;
    char marker[LEDGER_MARKER_BYTES + 1];

    world_set(&s->cluster.world, e,
              s->cluster.world.now + chance_range(&s->random, 100, 400) * MILLISECOND);
    if (b->life == BROKER_UP && lease_has_joined(b->shards[0].node))
        p = lane_partition(node_image(b->shards[0].node), l->number);
    lane_note_replicas(l, p);
    if (l->ask.call != NULL || l->is_paused || p == NULL || p->leader < 0)
        return;
    CHECK(s->entry_count < ENTRIES_MAX);
    l->entry = s->entry_count++;
    s->entries[l->entry].lane = l->number;
    marker_format(l->entry, marker);
    if (l->number == GROUPS_LANE)
        lane_commit(l, sim_number(p->leader), marker);
    else
        lane_produce(l, sim_number(p->leader), marker);
}

void clients_start(struct scene *s)
{
    for (int i = 0; i < LANES; i++) {
        struct lane *l = &s->lanes[i];

        *l = (struct lane){.tick.run = lane_on_tick, .scene = s, .number = i};
        world_set(&s->cluster.world, &l->tick, s->cluster.world.now);
    }
}
