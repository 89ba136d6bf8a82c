/* SPDX-License-Identifier: Apache-2.0
 *
 * Produce 13, OffsetCommit 10 and OffsetFetch 10 name topics by id. */
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

static const struct uuid unknown_id = {{9, 9, 9}};
static struct uuid topic_id;

static struct uuid id_of(const char *name)
{
    const struct topic *topic = image_topic(fake_wire_node(w, 0)->image, bytes_of(name));

    ck_assert_ptr_nonnull(topic);
    return topic->id;
}

static void begin(void)
{
    scene_begin();
    ask_create(w, "t", 2);
    fake_wire_run(w);
    topic_id = id_of("t");
}

static void recreate_topic(void)
{
    ask_delete(w, "t");
    fake_wire_run(w);
    ask_create(w, "t", 2);
    fake_wire_run(w);
    ck_assert(!uuid_equal(id_of("t"), topic_id));
}

/* The helpers return the response's only row, and assert that the id is repeated. */

static const struct kafka_produce_partition_result *produce(struct uuid id,
                                                            int32_t partition)
{
    struct writer batch = writer_growing();
    struct slice slice;
    struct kafka_produce_partition row = {
        .partition = partition, .records = {.slices = &slice, .slice_count = 1}};
    struct kafka_produce_topic topic = {
        .topic_id = id, .partitions = &row, .n_partitions = 1};
    const struct kafka_produce_request q = {
        .acks = -1, .timeout_ms = 1000, .topics = &topic, .n_topics = 1};
    const struct kafka_produce_response *a;

    ask_add_batch(&(struct ask_batch){.records = 3, .bytes = 10}, &batch);
    slice = (struct slice){NULL, batch.data, batch.len};
    kafka_client_ask(k, KAFKA_PRODUCE, 13, &q);
    writer_release(&batch);
    hear();
    a = kafka_client_answer(k);
    ck_assert(uuid_equal(a->topics[0].topic_id, id));
    return a->topics[0].partitions;
}

static int16_t commit(struct uuid id, int32_t partition, int64_t offset)
{
    struct kafka_offset_commit_partition row = {.partition = partition, .offset = offset};
    struct kafka_offset_commit_topic topic = {
        .topic_id = id, .partitions = &row, .n_partitions = 1};
    const struct kafka_offset_commit_request q = {.group_id = group_in_partition(0, 0),
                                                  .generation = -1,
                                                  .member_id = "",
                                                  .topics = &topic,
                                                  .n_topics = 1};
    const struct kafka_offset_commit_response *a;

    kafka_client_ask(k, KAFKA_OFFSET_COMMIT, 10, &q);
    hear();
    a = kafka_client_answer(k);
    ck_assert(uuid_equal(a->topics[0].topic_id, id));
    return a->topics[0].partitions[0].error;
}

/* `topics` NULL: all that the group has committed. */
static void ask_offsets(struct kafka_offset_fetch_topic *topics, size_t count)
{
    struct kafka_offset_fetch_group group = {.group_id = group_in_partition(0, 0),
                                             .topics = topics,
                                             .n_topics = count,
                                             .topics_is_null = topics == NULL};

    kafka_client_ask(
        k, KAFKA_OFFSET_FETCH, 10,
        &(struct kafka_offset_fetch_request){.groups = &group, .n_groups = 1});
}

static const struct kafka_offset_fetch_group_result *offsets_heard(void)
{
    hear();
    return ((const struct kafka_offset_fetch_response *)kafka_client_answer(k))->groups;
}

static void ask_offset(struct uuid id)
{
    ask_offsets(&(struct kafka_offset_fetch_topic){.topic_id = id,
                                                   .partitions = (int32_t[]){0},
                                                   .n_partitions = 1},
                1);
}

static void expect_offset(const struct kafka_offset_fetch_topic_result *topic,
                          struct uuid id, enum status error, int64_t offset)
{
    ck_assert(uuid_equal(topic->topic_id, id));
    ck_assert_uint_eq(topic->n_partitions, 1);
    ck_assert_int_eq(topic->partitions[0].error, error);
    ck_assert_int_eq(topic->partitions[0].offset, offset);
}

START_TEST(records_are_produced_by_topic_id)
{
    for (int32_t partition = 0; partition < 2; partition++) {
        ck_assert_int_eq(produce(topic_id, partition)->base_offset, 0);
        ck_assert_int_eq(produce(topic_id, partition)->base_offset, 3);
    }
    ck_assert_int_eq(produce(topic_id, 2)->error, STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(produce(unknown_id, 0)->error, STATUS_UNKNOWN_TOPIC_ID);
    ck_assert_int_eq(produce((struct uuid){0}, 0)->error, STATUS_UNKNOWN_TOPIC_ID);
}
END_TEST

START_TEST(id_of_the_group_log_takes_no_records)
{
    ck_assert_int_eq(commit(topic_id, 0, 7), STATUS_OK);
    ck_assert_int_eq(produce(groups_topic_id, 0)->error, STATUS_INVALID_TOPIC);
}
END_TEST

START_TEST(offsets_are_committed_and_fetched_by_topic_id)
{
    const struct uuid ids[] = {unknown_id, topic_id, {{0}}, topic_id};
    struct kafka_offset_fetch_topic topics[4];
    const struct kafka_offset_fetch_group_result *group;
    int32_t partition = 0;

    ask_offset(topic_id);
    expect_offset(offsets_heard()->topics, topic_id, STATUS_OK, -1);
    ck_assert_int_eq(commit(topic_id, 0, 7), STATUS_OK);
    ck_assert_int_eq(commit(topic_id, 2, 8), STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(commit(unknown_id, 0, 9), STATUS_UNKNOWN_TOPIC_ID);

    for (size_t i = 0; i < 4; i++)
        topics[i] = (struct kafka_offset_fetch_topic){
            .topic_id = ids[i], .partitions = &partition, .n_partitions = 1};
    ask_offsets(topics, 4);
    group = offsets_heard();
    ck_assert_uint_eq(group->n_topics, 4);
    for (size_t i = 0; i < 4; i += 2) {
        expect_offset(&group->topics[i], ids[i], STATUS_UNKNOWN_TOPIC_ID, -1);
        expect_offset(&group->topics[i + 1], topic_id, STATUS_OK, 7);
    }

    ask_offsets(NULL, 0);
    group = offsets_heard();
    ck_assert_uint_eq(group->n_topics, 1);
    expect_offset(group->topics, topic_id, STATUS_OK, 7);
}
END_TEST

START_TEST(old_id_does_not_reach_a_recreated_topic)
{
    recreate_topic();
    ck_assert_int_eq(commit(id_of("t"), 0, 7), STATUS_OK);
    ck_assert_int_eq(produce(topic_id, 0)->error, STATUS_UNKNOWN_TOPIC_ID);
    ck_assert_int_eq(commit(topic_id, 0, 8), STATUS_UNKNOWN_TOPIC_ID);
    ask_offset(topic_id);
    expect_offset(offsets_heard()->topics, topic_id, STATUS_UNKNOWN_TOPIC_ID, -1);
    ask_offset(id_of("t"));
    expect_offset(offsets_heard()->topics, id_of("t"), STATUS_OK, 7);
}
END_TEST

/* The connection's shard resolves the id to a name that the coordinator's shard has given
 * to a new topic. */
START_TEST(lagging_shard_returns_no_offset_of_a_recreated_topic)
{
    fake_wire_stall(w, 1, true);
    recreate_topic();
    ck_assert_int_eq(commit(id_of("t"), 0, 7), STATUS_OK);
    ck_assert_ptr_nonnull(image_topic_by_id(fake_wire_node(w, 1)->image, topic_id));
    kafka_client_use_shard(k, 1);
    ask_offset(topic_id);
    fake_wire_stall(w, 1, false);
    expect_offset(offsets_heard()->topics, topic_id, STATUS_UNKNOWN_TOPIC_ID, -1);
}
END_TEST

static void allow_alice(enum acl_resource resource, const char *name)
{
    const struct acl acl = {resource, ACL_LITERAL, name,     "User:alice",
                            "*",      ACL_ALL,     ACL_ALLOW};

    for (unsigned shard = 0; shard < 2; shard++)
        acl_table_add(&fake_wire_node(w, shard)->image->security.acls, &acl);
}

START_TEST(ids_are_authorized_by_the_topics_name)
{
    struct acl_client alice;
    struct origin from;
    char why[160];

    ck_assert_int_eq(commit(topic_id, 0, 7), STATUS_OK);
    ck_assert(origin_parse("127.0.0.1", &from));
    alice = acl_client("User:alice", from, "");
    ck_assert(!config_set(fake_wire_config(w), bytes_of("acl"), "enforce",
                          CONFIG_FROM_FLAG, why));
    fake_wire_ask_as(w, &alice);
    ask_offset(unknown_id);
    ck_assert_int_eq(offsets_heard()->error, STATUS_GROUP_AUTHORIZATION_FAILED);
    ck_assert_int_eq(commit(unknown_id, 0, 8), STATUS_GROUP_AUTHORIZATION_FAILED);

    allow_alice(ACL_GROUP, group_in_partition(0, 0));
    allow_alice(ACL_TOPIC, "other");
    ck_assert_int_eq(produce(topic_id, 0)->error, STATUS_TOPIC_AUTHORIZATION_FAILED);
    ck_assert_int_eq(commit(topic_id, 0, 8), STATUS_TOPIC_AUTHORIZATION_FAILED);
    ask_offset(topic_id);
    expect_offset(offsets_heard()->topics, topic_id, STATUS_TOPIC_AUTHORIZATION_FAILED,
                  -1);
    ask_offsets(NULL, 0);
    ck_assert_uint_eq(offsets_heard()->n_topics, 0);

    allow_alice(ACL_TOPIC, "t");
    ck_assert_int_eq(produce(topic_id, 0)->base_offset, 0);
    ask_offset(topic_id);
    expect_offset(offsets_heard()->topics, topic_id, STATUS_OK, 7);
    ck_assert_int_eq(commit(topic_id, 0, 8), STATUS_OK);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, records_are_produced_by_topic_id);
    tcase_add_test(tc, id_of_the_group_log_takes_no_records);
    tcase_add_test(tc, offsets_are_committed_and_fetched_by_topic_id);
    tcase_add_test(tc, old_id_does_not_reach_a_recreated_topic);
    tcase_add_test(tc, lagging_shard_returns_no_offset_of_a_recreated_topic);
    tcase_add_test(tc, ids_are_authorized_by_the_topics_name);
}
