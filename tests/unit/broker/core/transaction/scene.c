/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/transaction/scene.h"

#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"

#include <stdio.h>

struct fleet *scene;
struct scene_producer producer;

void scene_move_coordinator(int32_t node_id)
{
    char wanted[32];

    fleet_move(scene, GROUPS_TOPIC, &node_id, 1);
    fleet_pass_ms(scene, 1500);
    snprintf(wanted, sizeof wanted, "leader %d", node_id);
    EXPECT(fleet_tell(scene, GROUPS_TOPIC), wanted);
}

void scene_begin(void)
{
    scene = fleet_new(4, 2);
    ask_set(fleet_wire(scene, 1), "internal.replication.factor", "1");
    fleet_create(scene, "t", (const int32_t[]){2, 3, 4}, 3, "2");
    fleet_create(scene, "u", (const int32_t[]){3, 4}, 2, "2");
    scene_move_coordinator(1);
    EXPECT(scene_init(&producer, 0), "producer_id=");
}

void scene_end(void)
{
    fleet_free(scene);
    thresholds_draw(0);
}

void scene_check_text(const char *said, const char *text, bool is_wanted, int line)
{
    ck_assert_msg((strstr(said, text) != NULL) == is_wanted, "line %d: '%s' %s: %.900s",
                  line, text, is_wanted ? "is missing" : "is present", said);
}

const struct groups *scene_groups(void)
{
    return coordinator_groups(fake_wire_node(fleet_wire(scene, 1), 0)->coordinators[0]);
}

const char *scene_await(int32_t node_id)
{
    struct fake_wire *w = fleet_wire(scene, node_id);

    for (int ms = 0; ms < 10000 && fake_wire_open_requests(w) > 0; ms++)
        fleet_pass_ms(scene, 1);
    ck_assert_uint_eq(fake_wire_open_requests(w), 0);
    return fake_wire_said(w);
}

const char *scene_ask(enum rpc_api api, const ProtobufCMessage *request)
{
    fake_wire_said(fleet_wire(scene, 1));
    fake_wire_ask(fleet_wire(scene, 1), 1, api, request, (struct bytes){0});
    return scene_await(1);
}

static void scene_adopt_epoch(struct scene_producer *p, int64_t id, int32_t epoch)
{
    if (id != p->is.producer_id || epoch != p->is.producer_epoch)
        memset(p->sequences, 0, sizeof p->sequences);
    p->is.producer_id = id;
    p->is.producer_epoch = epoch;
}

const char *scene_renew(struct scene_producer *p)
{
    Leat__TransactionInitRequest q = LEAT__TRANSACTION_INIT_REQUEST__INIT;

    q.transactional_id = p->id;
    q.timeout_ms = SCENE_TIMEOUT_MS;
    q.has_producer = p->is.producer_id != 0;
    q.producer_id = p->is.producer_id;
    q.producer_epoch = p->is.producer_epoch;
    const char *said = scene_ask(RPC_TRANSACTION_INIT, &q.base);

    if (strstr(said, "producer_id=") != NULL) {
        const Leat__TransactionInitResponse *a =
            (const void *)fake_wire_answer(fleet_wire(scene, 1));

        scene_adopt_epoch(p, a->producer_id, a->producer_epoch);
    }
    return said;
}

const char *scene_init(struct scene_producer *p, int index)
{
    *p = (struct scene_producer){.is = LEAT__TRANSACTION_PRODUCER__INIT};
    snprintf(p->id, sizeof p->id, "%s", group_in_partition(0, index));
    p->is.transactional_id = p->id;
    return scene_renew(p);
}

const char *scene_add(struct scene_producer *p, const char *topic, const char *group)
{
    Leat__TransactionAddRequest q = LEAT__TRANSACTION_ADD_REQUEST__INIT;
    Leat__TopicPartitions t = LEAT__TOPIC_PARTITIONS__INIT, *list[] = {&t};
    int32_t partition = 0;

    t.topic = (char *)topic;
    t.partitions = &partition;
    t.n_partitions = q.n_topics = 1;
    q.topics = list;
    q.group = (char *)group;
    q.producer = &p->is;
    return scene_ask(RPC_TRANSACTION_ADD, &q.base);
}

static int32_t scene_leader(const char *topic)
{
    return fleet_tell(scene, topic)[strlen("leader ")] - '0';
}

const char *scene_send(struct scene_producer *p, const char *topic)
{
    int32_t *sequence = &p->sequences[topic[0] == 'u'];
    const int32_t leader = scene_leader(topic);
    const struct ask_batch batch = {.records = 1,
                                    .time_ms = 100,
                                    .attributes = BATCH_TRANSACTIONAL,
                                    .producer = p->is.producer_id,
                                    .epoch = (int16_t)p->is.producer_epoch,
                                    .sequence = *sequence};

    ask_produce(fleet_wire(scene, leader),
                &(struct ask_produce){.topic = topic,
                                      .acks = -1,
                                      .batches = &batch,
                                      .count = 1,
                                      .transactional_id = p->is.transactional_id,
                                      .is_version_1 = p->is.is_version_1});
    const char *said = scene_await(leader);

    *sequence += strstr(said, "error") == NULL;
    return said;
}

const char *scene_finish(struct scene_producer *p, bool commit)
{
    Leat__TransactionEndRequest q = LEAT__TRANSACTION_END_REQUEST__INIT;

    q.producer = &p->is;
    q.commit = commit;
    const char *said = scene_ask(RPC_TRANSACTION_END, &q.base);

    if (strstr(said, "producer_id=") != NULL) {
        const Leat__TransactionEndResponse *a =
            (const void *)fake_wire_answer(fleet_wire(scene, 1));

        scene_adopt_epoch(p, a->producer_id, a->producer_epoch);
    }
    fleet_pass_ms(scene, 50);
    return said;
}

const char *scene_describe(const struct scene_producer *p)
{
    Leat__TransactionDescribeRequest q = LEAT__TRANSACTION_DESCRIBE_REQUEST__INIT;

    q.transactional_id = p->is.transactional_id;
    q.producer_id = p->is.producer_id;
    return scene_ask(RPC_TRANSACTION_DESCRIBE, &q.base);
}

const char *scene_read(const char *topic, int64_t offset)
{
    const int32_t leader = scene_leader(topic);

    ask_fetch(fleet_wire(scene, leader), &(struct ask_fetch){.topic = topic,
                                                             .offsets = {offset},
                                                             .count = 1,
                                                             .max_bytes = 1 << 20,
                                                             .read_committed = true});
    return scene_await(leader);
}

const char *scene_commit_offset(struct scene_producer *p, int64_t offset)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition row = LEAT__OFFSET_PARTITION__INIT, *rows[] = {&row};

    row.offset = offset;
    t.name = "t";
    t.partitions = rows;
    t.n_partitions = q.n_topics = 1;
    q.topics = topics;
    q.group = group_in_partition(0, 0);
    q.member_epoch = -1;
    q.transaction = p != NULL ? &p->is : NULL;
    q.sequence = p != NULL ? p->offsets_sequence : 0;
    return scene_ask(RPC_OFFSET_COMMIT, &q.base);
}

const char *scene_stable_offset(void)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;
    Leat__TopicPartitions t = LEAT__TOPIC_PARTITIONS__INIT, *list[] = {&t};
    int32_t partition = 0;

    t.topic = "t";
    t.partitions = &partition;
    t.n_partitions = q.n_topics = 1;
    q.topics = list;
    q.group = group_in_partition(0, 0);
    q.require_stable = true;
    return scene_ask(RPC_OFFSET_FETCH, &q.base);
}
