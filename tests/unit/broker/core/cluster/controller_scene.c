/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/cluster/controller_scene.h"

#include "proto/rpc/optional_id.h"

#include <check.h>
#include <stdio.h>

struct fake_wire *controller;

/* Calls of the controller's broker to played ones; they get no answer. */
static TAILQ_HEAD(, peer_call) unanswered = TAILQ_HEAD_INITIALIZER(unanswered);

static void scene_on_call(void *ctx, struct peer_call *c)
{
    TAILQ_INSERT_TAIL(&unanswered, c, link);
}

static bool scene_hang_up(void *ctx)
{
    struct peer_call *c = TAILQ_FIRST(&unanswered);

    if (c == NULL)
        return false;
    TAILQ_REMOVE(&unanswered, c, link);
    c->status = STATUS_CLOSED;
    c->message = "";
    c->done(c);
    return true;
}

void scene_run(void)
{
    fake_wire_run(controller);
}

const struct image *scene_image(void)
{
    return node_image(fake_wire_node(controller, 0));
}

void scene_begin(int32_t brokers, void (*adjust)(struct node_options *o))
{
    controller = fake_wire_new_at(1, &(struct fake_wire_place){.node_id = 1,
                                                               .rack = "",
                                                               .call = scene_on_call,
                                                               .hang_up = scene_hang_up,
                                                               .adjust = adjust});
    for (int32_t id = 2; id <= brokers; id++)
        scene_join(id);
}

void scene_end(void)
{
    ck_assert_str_eq(fake_wire_failure(controller), "");
    fake_wire_free(controller);
}

const char *scene_ask(int32_t peer, enum rpc_api api, const void *header)
{
    struct call c = {.api = api, .header = header, .peer = peer};
    const char *text;

    call_send(&c, controller);
    scene_run();
    ck_assert_str_eq(fake_wire_failure(controller), "");
    text = call_text(&c);
    call_release(&c);
    return text;
}

Leat__RegisterBrokerRequest scene_registration(int32_t id)
{
    static uint8_t directories[PLAYED_MAX + 1][UUID_BYTES], incarnation[UUID_BYTES];
    static uint32_t processes;
    Leat__RegisterBrokerRequest q = LEAT__REGISTER_BROKER_REQUEST__INIT;

    store_u32(incarnation, ++processes);
    directories[id][0] = (uint8_t)id;
    q.node_id = id;
    q.incarnation = (ProtobufCBinaryData){UUID_BYTES, incarnation};
    q.directory_id = (ProtobufCBinaryData){UUID_BYTES, directories[id]};
    q.host = (char *)"played";
    q.port = (uint32_t)(9091 + id);
    q.software_version = (char *)"0.0.7";
    q.level = scene_image()->level;
    return q;
}

Leat__BrokerHeartbeatRequest scene_heartbeat(int32_t id)
{
    Leat__BrokerHeartbeatRequest q = LEAT__BROKER_HEARTBEAT_REQUEST__INIT;

    q.node_id = id;
    q.broker_epoch = image_broker(scene_image(), id)->epoch;
    q.applied_offset = scene_image()->applied;
    return q;
}

void scene_join(int32_t id)
{
    const Leat__RegisterBrokerRequest registration = scene_registration(id);
    Leat__BrokerHeartbeatRequest heartbeat;

    ASSERT_CONTAINS(scene_ask(optional_id_encode(id), RPC_REGISTER_BROKER, &registration),
                    "broker_epoch=");
    heartbeat = scene_heartbeat(id);
    scene_ask(optional_id_encode(id), RPC_BROKER_HEARTBEAT, &heartbeat);
    ck_assert(image_is_active(scene_image(), id));
}

void scene_fence(int32_t id)
{
    Leat__BrokerHeartbeatRequest q = scene_heartbeat(id);

    q.want_fence = true;
    ASSERT_CONTAINS(scene_ask(optional_id_encode(id), RPC_BROKER_HEARTBEAT, &q),
                    "fenced");
}

void scene_create(const char *name, int32_t partitions, int32_t *replicas, size_t count)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__Replicas assignment = LEAT__REPLICAS__INIT, *list[64];
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *config = &entry;

    ck_assert_int_le(partitions, 64);
    assignment.brokers = replicas;
    assignment.n_brokers = count;
    for (int32_t i = 0; i < partitions; i++)
        list[i] = &assignment;
    entry.key = (char *)"min.insync.replicas";
    entry.value = (char *)(count > 1 ? "2" : "1");
    q.name = (char *)name;
    q.assignments = list;
    q.n_assignments = (size_t)partitions;
    q.config = &config;
    q.n_config = 1;
    ASSERT_CONTAINS(scene_ask(0, RPC_CREATE_TOPIC, &q), "topic_id=");
}

struct topic *scene_topic(const char *name)
{
    struct topic *topic = image_topic(scene_image(), bytes_of(name));

    ck_assert_ptr_nonnull(topic);
    return topic;
}

static void scene_write_ids(struct writer *w, const int32_t *ids, size_t count)
{
    for (size_t i = 0; i < count; i++)
        write_format(w, "%s%d", i > 0 ? "," : " ", ids[i]);
}

const char *scene_partition(const char *name, int32_t partition)
{
    static char text[512];
    const struct image_partition *p = &scene_topic(name)->partitions[partition];
    struct writer w = writer_fixed(text, sizeof text);

    write_format(&w, "leader %d replicas", p->leader);
    scene_write_ids(&w, p->replicas, p->replica_count);
    write_text(&w, " in-sync");
    scene_write_ids(&w, p->in_sync, p->in_sync_count);
    write_u8(&w, 0);
    return text;
}

const char *scene_move(const char *name, int32_t *replicas, size_t count)
{
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    Leat__PartitionMove move = LEAT__PARTITION_MOVE__INIT, *moves = &move;

    move.topic = (char *)name;
    move.replicas = replicas;
    move.n_replicas = count;
    q.moves = &moves;
    q.n_moves = 1;
    return scene_ask(0, RPC_MOVE_PARTITIONS, &q);
}

static Leat__AlterPartitionsRequest scene_proposal_for(const char *name,
                                                       int32_t partition,
                                                       int32_t *in_sync, size_t count)
{
    static Leat__AlterPartition a, *list = &a;
    static int64_t epochs[PLAYED_MAX];
    struct topic *topic = scene_topic(name);
    const struct image_partition *p = &topic->partitions[partition];
    Leat__AlterPartitionsRequest q = LEAT__ALTER_PARTITIONS_REQUEST__INIT;

    for (size_t i = 0; i < count; i++)
        epochs[i] = image_broker(scene_image(), in_sync[i])->epoch;
    leat__alter_partition__init(&a);
    a.topic_id = (ProtobufCBinaryData){UUID_BYTES, topic->id.id};
    a.partition = partition;
    a.leader_epoch = p->leader_epoch;
    a.partition_epoch = p->partition_epoch;
    a.in_sync = in_sync;
    a.broker_epochs = epochs;
    a.n_in_sync = a.n_broker_epochs = count;
    q.node_id = p->leader;
    q.broker_epoch = image_broker(scene_image(), p->leader)->epoch;
    q.partitions = &list;
    q.n_partitions = 1;
    return q;
}

Leat__AlterPartitionsRequest scene_proposal(const char *name, int32_t *in_sync,
                                            size_t count)
{
    return scene_proposal_for(name, 0, in_sync, count);
}

void scene_groups_catch_up(void)
{
    for (int32_t i = 0; i < scene_topic(GROUPS_TOPIC)->partition_count; i++) {
        const struct image_partition *p = &scene_topic(GROUPS_TOPIC)->partitions[i];
        Leat__AlterPartitionsRequest q;
        int32_t up[PLAYED_MAX];
        size_t count = 0;

        for (size_t k = 0; k < p->replica_count; k++)
            if (image_is_active(scene_image(), p->replicas[k]))
                up[count++] = p->replicas[k];
        q = scene_proposal_for(GROUPS_TOPIC, i, up, count);
        scene_ask(q.node_id, RPC_ALTER_PARTITIONS, &q);
    }
}

void scene_move_groups(int32_t *replicas, size_t count)
{
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    Leat__PartitionMove move = LEAT__PARTITION_MOVE__INIT, *moves = &move;

    move.topic = (char *)GROUPS_TOPIC;
    move.replicas = replicas;
    move.n_replicas = count;
    q.moves = &moves;
    q.n_moves = 1;
    for (; move.partition < scene_topic(GROUPS_TOPIC)->partition_count; move.partition++)
        scene_ask(0, RPC_MOVE_PARTITIONS, &q);
}
