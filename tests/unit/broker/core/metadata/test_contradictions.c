/* SPDX-License-Identifier: Apache-2.0
 *
 * Metadata records that contradict the image are refused and leave it as it was. Changes
 * that the cluster's state or a lack of memory forbids are refused before any record. */
#include "broker/core/metadata/change.h"
#include "broker/core/metadata/elect.h"
#include "broker/core/settings/listeners.h"
#include "proto/rpc/codec.h"
#include "proto/rpc/metadata.pb-c.h"
#include "tests/support/suite.h"

#include <string.h>

static struct image image;
static struct arena arena;
static struct topic_config defaults;
static struct change change;
static struct uuid topic_id = {{7}}, unknown_id = {{8}};
static const struct change_rules rules = {
    .topics_max = 10, .partitions_max = 1000, .node_id = 1, .topic_defaults = &defaults};

/* Applies the records of `change` and begins the next one. */
static void commit(void)
{
    for (size_t i = 0; i < change.count; i++)
        ck_assert_int_eq(image_apply(&image, image.applied, change.records[i], NULL),
                         STATUS_OK);
    change = change_of(&arena);
}

static Leat__RegisterBrokerRequest registration(int32_t node_id)
{
    Leat__RegisterBrokerRequest r = LEAT__REGISTER_BROKER_REQUEST__INIT;

    r.node_id = node_id;
    r.incarnation = r.directory_id = (ProtobufCBinaryData){UUID_BYTES, topic_id.id};
    r.host = "host";
    r.port = 9000 + (uint32_t)node_id;
    return r;
}

static enum status create(const char *name, struct uuid id, int32_t partitions,
                          int32_t replication)
{
    Leat__CreateTopicRequest wish = LEAT__CREATE_TOPIC_REQUEST__INIT;

    wish.name = (char *)name;
    wish.partitions = partitions;
    wish.replication = replication;
    return change_create(&change, &image, &rules, &wish, id, 1000, &partitions,
                         &replication);
}

static Leat__AlterTopicRequest alteration(int32_t partitions)
{
    Leat__AlterTopicRequest wish = LEAT__ALTER_TOPIC_REQUEST__INIT;

    wish.name = "t";
    wish.partitions = partitions;
    return wish;
}

static enum status alter(Leat__AlterTopicRequest wish)
{
    int32_t partitions;

    return change_alter(&change, &image, &rules, &wish, &partitions);
}

/* Appends `items` to the list `key`. */
static enum status alter_append(const char *key, const char *items)
{
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *entries[] = {&entry};
    Leat__AlterTopicRequest wish = alteration(0);

    entry.key = (char *)key;
    entry.value = (char *)items;
    wish.append = entries;
    wish.n_append = 1;
    return alter(wish);
}

static struct topic *topic(void)
{
    return image_topic_by_id(&image, topic_id);
}

/* Three fenced brokers, and a topic of one partition on all of them. */
static void setup(void)
{
    image_init(&image);
    arena_init(&arena, 0);
    defaults = topic_config_fallback();
    change = change_of(&arena);
    for (int32_t id = 1; id <= 3; id++) {
        const Leat__RegisterBrokerRequest r = registration(id);

        change_broker(&change, &r);
    }
    commit();
    ck_assert_int_eq(create("t", topic_id, 1, 3), STATUS_OK);
    commit();
}

static void teardown(void)
{
    image_release(&image);
    arena_release(&arena);
}

static void append_record(void *to, struct bytes record)
{
    write_bytes(to, record.data, record.len);
}

static void expect_corrupt_bytes(struct bytes record)
{
    struct writer before = writer_growing(), after = writer_growing();
    const int64_t applied = image.applied;

    image_snapshot(&image, append_record, &before);
    ck_assert_int_eq(image_apply(&image, applied, record, NULL), STATUS_CORRUPT);
    image_snapshot(&image, append_record, &after);
    ck_assert_int_eq(image.applied, applied);
    ck_assert_uint_eq(before.len, after.len);
    ck_assert_mem_eq(before.data, after.data, before.len);
    writer_release(&before);
    writer_release(&after);
}

/* Of the one record in `change`. */
static void expect_corrupt(void)
{
    ck_assert_uint_eq(change.count, 1);
    expect_corrupt_bytes(change.records[0]);
    change = change_of(&arena);
}

static struct bytes pack(const Leat__Metadata__Record *r)
{
    uint8_t *data = arena_alloc(&arena, leat__metadata__record__get_packed_size(r));

    return (struct bytes){data, leat__metadata__record__pack(r, data)};
}

/* ---- records ---------------------------------------------------------------------- */

START_TEST(a_partition_with_contradictory_sets_is_corrupt)
{
    int32_t one_two[] = {1, 2}, twice[] = {1, 1}, stranger[] = {9};
    const struct image_partition good = {.replicas = one_two,
                                         .replica_count = 2,
                                         .in_sync = one_two,
                                         .in_sync_count = 1,
                                         .eligible = one_two + 1,
                                         .eligible_count = 1,
                                         .leader = 1,
                                         .leader_epoch = 2};
    struct image_partition bad[] = {good, good, good, good, good};

    bad[0].replicas = twice;
    bad[1].eligible = stranger;
    bad[2].eligible = one_two; /* and in sync */
    bad[3].leader = 2;
    bad[4].replica_count = 0;
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        change_partition(&change, topic_id, 0, &bad[i]);
        expect_corrupt();
    }
    change_partition(&change, topic_id, 0, &good);
    commit();
}
END_TEST

START_TEST(a_record_of_an_unknown_topic_is_corrupt)
{
    Leat__Metadata__RemoveTopic removal = LEAT__METADATA__REMOVE_TOPIC__INIT;
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;

    change_topic_setting(&change, unknown_id, "retention.ms", "1");
    expect_corrupt();
    removal.topic_id = (ProtobufCBinaryData){UUID_BYTES - 1, topic_id.id};
    r.kind_case = LEAT__METADATA__RECORD__KIND_REMOVE_TOPIC;
    r.remove_topic = &removal;
    expect_corrupt_bytes(pack(&r));
}
END_TEST

START_TEST(producer_ids_and_controller_epochs_never_go_back)
{
    Leat__Metadata__LeaderChange leader = LEAT__METADATA__LEADER_CHANGE__INIT;
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;

    change_producer_ids(&change, 2000);
    commit();
    change_producer_ids(&change, 1999);
    expect_corrupt();
    r.kind_case = LEAT__METADATA__RECORD__KIND_LEADER_CHANGE;
    r.leader_change = &leader;
    leader.epoch = 5;
    ck_assert_int_eq(image_apply(&image, image.applied, pack(&r), NULL), STATUS_OK);
    leader.epoch = 4;
    expect_corrupt_bytes(pack(&r));
}
END_TEST

START_TEST(a_malformed_record_of_a_broker_is_corrupt)
{
    Leat__Metadata__BrokerState state = LEAT__METADATA__BROKER_STATE__INIT;
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__RegisterBrokerRequest portless = registration(2);
    struct listeners listeners = {.count = 1};

    portless.port = 0;
    change_broker(&change, &portless);
    expect_corrupt();
    change_broker_state(&change, 9, BROKER_ACTIVE, false);
    expect_corrupt();
    change_broker_addresses(&change, 2, &listeners);
    expect_corrupt();
    state.node_id = 2;
    state.state = 3;
    state.draining = true;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER_STATE;
    r.broker_state = &state;
    ck_assert_int_eq(image_apply(&image, image.applied, pack(&r), NULL),
                     STATUS_UNSUPPORTED_VERSION);
    ck_assert(!image_broker(&image, 2)->draining);
}
END_TEST

START_TEST(an_empty_or_malformed_set_of_voters_is_corrupt)
{
    Leat__Metadata__Voter voter = LEAT__METADATA__VOTER__INIT, *list[] = {&voter};
    Leat__Metadata__Voters voters = LEAT__METADATA__VOTERS__INIT;
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;

    voter.node_id = 1;
    voter.host = "host";
    voter.port = 9001;
    voters.voters = list;
    voters.n_voters = 1;
    r.kind_case = LEAT__METADATA__RECORD__KIND_VOTERS;
    r.voters = &voters;
    ck_assert_int_eq(image_apply(&image, image.applied, pack(&r), NULL), STATUS_OK);
    voter.node_id = -1;
    expect_corrupt_bytes(pack(&r));
    voters.n_voters = 0;
    expect_corrupt_bytes(pack(&r));
}
END_TEST

START_TEST(removing_a_broker_keeps_the_others_and_cannot_be_repeated)
{
    change_remove_broker(&change, 2);
    commit();
    ck_assert_uint_eq(image.broker_count, 2);
    ck_assert_ptr_null(image_broker(&image, 2));
    ck_assert_uint_eq(image_broker(&image, 1)->at.port, 9001);
    ck_assert_uint_eq(image_broker(&image, 3)->at.port, 9003);
    change_remove_broker(&change, 2);
    expect_corrupt();
}
END_TEST

START_TEST(removing_the_internal_topic_leaves_the_counts_of_users_topics)
{
    change_new_topic(&change, unknown_id, GROUPS_TOPIC, 1000);
    change_partition(&change, unknown_id, 0, &topic()->partitions[0]);
    change_remove_topic(&change, unknown_id);
    commit();
    ck_assert_uint_eq(image_topic_count(&image), 1);
    ck_assert_int_eq(image.partition_count, 1);
}
END_TEST

START_TEST(a_renamed_or_moved_listener_is_a_change_of_addresses)
{
    struct listeners listeners = {.count = 2}, other;

    listeners.list[0].at = listeners.list[1].at = image_broker(&image, 1)->at;
    listeners.list[1].name[0] = 'a';
    change_broker_addresses(&change, 1, &listeners);
    commit();
    ck_assert(image_has_addresses(image_broker(&image, 1), &listeners));
    other = listeners;
    other.list[1].name[0] = 'b';
    ck_assert(!image_has_addresses(image_broker(&image, 1), &other));
    other = listeners;
    other.list[1].at.port++;
    ck_assert(!image_has_addresses(image_broker(&image, 1), &other));
}
END_TEST

/* ---- changes ---------------------------------------------------------------------- */

START_TEST(a_partition_created_while_no_broker_is_up_has_only_eligible_replicas)
{
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *entries[] = {&entry};
    Leat__AlterTopicRequest wish = alteration(0);
    const struct image_partition *p = &topic()->partitions[0];

    ck_assert_int_eq(p->leader, -1);
    ck_assert_uint_eq(p->in_sync_count, 0);
    ck_assert_uint_eq(p->eligible_count, 3);
    entry.key = "min.insync.replicas";
    entry.value = "3";
    wish.set = entries;
    wish.n_set = 1;
    ck_assert_int_eq(alter(wish), STATUS_OK);
    commit();
    ck_assert_uint_eq(p->eligible_count, 3);
}
END_TEST

START_TEST(a_topic_has_no_more_replicas_than_the_limit_or_the_cluster)
{
    ck_assert_int_eq(create("u", unknown_id, 1, PARTITION_REPLICAS_MAX + 1),
                     STATUS_INVALID_REPLICATION_FACTOR);
    ck_assert_str_eq(change.why, "a partition has 32 replicas at most, not 33");
    change_remove_broker(&change, 2);
    commit();
    ck_assert_int_eq(alter(alteration(2)), STATUS_INVALID_REPLICATION_FACTOR);
    ck_assert_str_eq(change.why,
                     "replication factor 3 is not possible: the cluster has 2 brokers");
}
END_TEST

/* Partition 0 moves from brokers 1 and 2 to brokers 1 and 3. */
START_TEST(new_partitions_do_not_count_the_replicas_that_a_move_removes)
{
    int32_t replicas[] = {1, 3, 2};
    struct image_partition moving = topic()->partitions[0];

    moving.replicas = replicas;
    moving.adding = replicas + 1;
    moving.removing = replicas + 2;
    moving.adding_count = moving.removing_count = 1;
    change_partition(&change, topic_id, 0, &moving);
    commit();
    ck_assert_int_eq(alter(alteration(2)), STATUS_OK);
    commit();
    ck_assert_uint_eq(topic()->partitions[1].replica_count, 2);
}
END_TEST

START_TEST(an_assignment_needs_a_new_partition)
{
    Leat__Replicas replicas = LEAT__REPLICAS__INIT, *list[] = {&replicas};
    Leat__AlterTopicRequest wish = alteration(1);

    wish.assignments = list;
    wish.n_assignments = 1;
    ck_assert_int_eq(alter(wish), STATUS_INVALID_PARTITIONS);
    ck_assert_str_eq(change.why, "topic 't' has 1 partitions already");
}
END_TEST

START_TEST(appending_ignores_spaces_and_refuses_unknown_keys)
{
    char scratch[96];

    ck_assert_int_eq(alter_append("no.such.key", "a"), STATUS_INVALID_CONFIG);
    ck_assert_int_eq(alter_append("cleanup.policy", " delete , compact "), STATUS_OK);
    commit();
    ck_assert_str_eq(topic_setting(topic(), &defaults, TOPIC_KEY_CLEANUP_POLICY, scratch),
                     "compact,delete");
}
END_TEST

/* A change with some records missing would create a topic with too few partitions. */
START_TEST(a_change_is_whole_or_refused_at_every_memory_limit)
{
    struct arena limited;
    enum status st = STATUS_THROTTLED;

    for (size_t limit = 1; st; limit += 16) {
        ck_assert_int_eq(st, STATUS_THROTTLED);
        arena_init(&limited, limit);
        change = change_of(&limited);
        st = _i == 0 ? create("u", unknown_id, 20, 1)
                     : alter_append("cleanup.policy", "compact");
        if (!st)
            ck_assert_uint_eq(change.count, _i == 0 ? 21 : 1);
        arena_release(&limited);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, a_change_is_whole_or_refused_at_every_memory_limit, 0, 2);
    tcase_add_test(tc, a_partition_with_contradictory_sets_is_corrupt);
    tcase_add_test(tc, a_record_of_an_unknown_topic_is_corrupt);
    tcase_add_test(tc, producer_ids_and_controller_epochs_never_go_back);
    tcase_add_test(tc, a_malformed_record_of_a_broker_is_corrupt);
    tcase_add_test(tc, an_empty_or_malformed_set_of_voters_is_corrupt);
    tcase_add_test(tc, removing_a_broker_keeps_the_others_and_cannot_be_repeated);
    tcase_add_test(tc, removing_the_internal_topic_leaves_the_counts_of_users_topics);
    tcase_add_test(tc, a_renamed_or_moved_listener_is_a_change_of_addresses);
    tcase_add_test(tc,
                   a_partition_created_while_no_broker_is_up_has_only_eligible_replicas);
    tcase_add_test(tc, a_topic_has_no_more_replicas_than_the_limit_or_the_cluster);
    tcase_add_test(tc, new_partitions_do_not_count_the_replicas_that_a_move_removes);
    tcase_add_test(tc, an_assignment_needs_a_new_partition);
    tcase_add_test(tc, appending_ignores_spaces_and_refuses_unknown_keys);
}
