/* SPDX-License-Identifier: Apache-2.0
 *
 * Offsets within transactions. */
#include "broker/core/group/state/group.h"
#include "tests/unit/broker/core/transaction/scene.h"
#include "broker/core/metadata/image.h"
#include "broker/core/node/node.h"
#include "broker/core/coordinator/queue.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/shard/node_state.h"

#include <stdlib.h>

static void collect_record(void *to, struct bytes record)
{
    write_u32(to, (uint32_t)record.len);
    write_bytes(to, record.data, record.len);
}

/* The coordinator goes on with what a snapshot holds. */
static void reload_from_snapshot(void)
{
    struct groups *gs = (struct groups *)scene_groups();
    struct groups_trial *trial = groups_trial_new(gs);
    struct writer snapshot = writer_growing();

    groups_snapshot(gs, collect_record, &snapshot);
    groups_release(gs);
    groups_init(gs);
    for (struct reader r = reader_of(snapshot.data, snapshot.len); reader_left(&r) > 0;) {
        const struct bytes record = read_bytes(&r, read_u32(&r));

        ck_assert_int_eq(groups_apply(gs, record), STATUS_OK);
        ck_assert_int_eq(groups_trial_apply(trial, record), STATUS_OK);
    }
    ck_assert_int_eq(groups_trial_check(trial), STATUS_OK);
    groups_trial_free(trial);
    writer_release(&snapshot);
}

START_TEST(the_offset_that_was_written_last_wins)
{
    struct scene_producer other;

    scene_init(&other, 1);
    scene_commit_offset(NULL, 1);
    scene_commit_offset(&producer, 2);
    scene_commit_offset(&other, 4);
    scene_commit_offset(&producer, 3);
    reload_from_snapshot();
    EXPECT(scene_stable_offset(), "UNSTABLE_OFFSET_COMMIT");
    scene_finish(_i ? &other : &producer, true);
    scene_finish(_i ? &producer : &other, true);
    EXPECT(scene_stable_offset(), "offset=3");

    scene_commit_offset(&producer, 6);
    scene_commit_offset(NULL, 5);
    scene_finish(&producer, true);
    EXPECT(scene_stable_offset(), "offset=5");
    scene_commit_offset(&producer, 7);
    scene_finish(&producer, false);
    EXPECT(scene_stable_offset(), "offset=5");
}
END_TEST

START_TEST(a_live_group_takes_offsets_without_a_member)
{
    Leat__GroupJoinRequest join = LEAT__GROUP_JOIN_REQUEST__INIT;
    char *topic = "t";

    join.group = group_in_partition(0, 0);
    join.topics = &topic;
    join.n_topics = 1;
    scene_ask(RPC_GROUP_JOIN, &join.base);
    EXPECT(scene_commit_offset(NULL, 1), "NON_EMPTY_GROUP");
    scene_commit_offset(&producer, 2);
    scene_finish(&producer, true);
    EXPECT(scene_stable_offset(), "offset=2");
}
END_TEST

START_TEST(a_deleted_topic_needs_no_marker_and_loses_its_offsets)
{
    scene_send(&producer, "t");
    scene_commit_offset(&producer, 2);
    ck_assert_uint_eq(scene_groups()->unused_count, 0);
    ask_delete(fleet_wire(scene, 1), "t");
    fleet_pass_ms(scene, 100);
    ck_assert_uint_eq(scene_groups()->pending_count, 0);
    EXPECT_NO(scene_describe(&producer), "topic='t'");
    scene_finish(&producer, true);
    EXPECT(scene_describe(&producer), "state='committed'");
}
END_TEST

static enum status apply_state(const char *id, const struct transaction_state *s)
{
    const struct bytes record = transaction_record(id, s, (struct participants){0});
    const enum status st = groups_apply((struct groups *)scene_groups(), record);

    free((void *)record.data);
    return st;
}

START_TEST(contradicting_records_are_refused)
{
    struct transaction_state s = {.phase = TRANSACTION_EMPTY,
                                  .producer = {producer.is.producer_id, 0}};

    ck_assert_int_eq(apply_state("other", &s), STATUS_CORRUPT);
    ck_assert_int_eq(apply_state("other", NULL), STATUS_CORRUPT);
    /* A PendingOffset without an offset. */
    ck_assert_int_eq(groups_apply((struct groups *)scene_groups(),
                                  (struct bytes){(const uint8_t[]){0x8a, 1, 0}, 3}),
                     STATUS_CORRUPT);
    s.phase = TRANSACTION_ABORTED + 1;
    ck_assert_int_eq(apply_state(producer.id, &s), STATUS_UNSUPPORTED_VERSION);
}
END_TEST

START_TEST(what_the_coordinator_has_lost_is_aborted)
{
    struct transaction_state s = {.phase = TRANSACTION_EMPTY,
                                  .producer = {producer.is.producer_id, 0}};

    scene_send(&producer, "t");
    scene_commit_offset(&producer, 2);
    ck_assert_int_eq(apply_state(producer.id, &s), STATUS_OK);
    scene_renew(&producer); /* now its log says the same */
    scene_move_coordinator(4);
    fleet_pass_ms(scene, 2000);
    EXPECT(scene_read("t", 0), "aborted_offsets=0}");
    EXPECT(fake_wire_logged(fleet_wire(scene, 2)), "transaction_orphaned");
    EXPECT(scene_stable_offset(), "{offset=-1");
}
END_TEST

/* The next transaction has a batch in the partition (1), or only its marker. */
START_TEST(what_was_lost_does_not_join_the_next_transaction)
{
    struct transaction_state s = {.phase = TRANSACTION_EMPTY,
                                  .number = 1,
                                  .producer = {producer.is.producer_id, 0}};

    scene_send(&producer, "t");
    scene_commit_offset(&producer, 2);
    ck_assert_int_eq(apply_state(producer.id, &s), STATUS_OK);
    scene_renew(&producer);
    scene_add(&producer, "t", group_in_partition(0, 0));
    if (_i == 1)
        EXPECT(scene_send(&producer, "t"), "base_offset=2");
    scene_finish(&producer, true);
    EXPECT(scene_read("t", 0), "aborted_offsets=0}");
    EXPECT_NO(scene_read("t", 2), "aborted");
    EXPECT(scene_stable_offset(), "{offset=-1");
}
END_TEST

/* The metadata knows of the loss (1), or does not, as after a restore from a copy. */
START_TEST(a_lost_epoch_makes_no_batch_a_duplicate)
{
    const struct transaction_state s = {.phase = TRANSACTION_EMPTY,
                                        .producer = {producer.is.producer_id, 0}};
    const struct image *image = node_image(fake_wire_node(fleet_wire(scene, 1), 0));

    scene_renew(&producer);
    scene_send(&producer, "t");
    scene_finish(&producer, true);
    ck_assert_int_eq(apply_state(producer.id, &s), STATUS_OK);
    image_topic_by_id(image, groups_topic_id)->partitions[0].unclean_epoch = _i;
    scene_init(&producer, 0);
    EXPECT(scene_send(&producer, "t"), _i ? "base_offset=2" : "OUT_OF_ORDER_SEQUENCE");
}
END_TEST

static struct operation *blocker;

static void block_group(struct operation *op)
{
    blocker = op;
}

static void release_group(struct node *n, struct timer *t)
{
    operation_finish(blocker);
}

START_TEST(offsets_that_waited_until_after_the_marker_are_refused)
{
    struct node *n = fake_wire_node(fleet_wire(scene, 1), 0);
    struct timer release = {.fire = release_group};

    scene_commit_offset(&producer, 1);
    fleet_pass_in_steps(scene, SCENE_TIMEOUT_MS - 1000, 100);
    operation_enqueue(coordinator_replica(n->coordinators[0]), group_in_partition(0, 0),
                      NULL, true, NULL, block_group);
    timer_set(n, &release, n->now.mono_ms + 2000);
    EXPECT(scene_commit_offset(&producer, 2), "COORDINATOR_LOADING");
    EXPECT(scene_stable_offset(), "{offset=-1");
}
END_TEST

/* The coordinator stays (0) or moves (1). Kafka's clients do not number requests (2). */
START_TEST(a_delayed_request_does_not_replace_a_later_offset)
{
    producer.offsets_sequence = 1;
    scene_commit_offset(&producer, 9);
    producer.offsets_sequence = 2;
    scene_commit_offset(&producer, 5);
    if (_i == 1)
        scene_move_coordinator(4);
    producer.offsets_sequence = _i == 2 ? 0 : 1;
    EXPECT(scene_commit_offset(&producer, 9), "partitions={}");
    scene_finish(&producer, true);
    EXPECT(scene_stable_offset(), _i == 2 ? "{offset=9" : "{offset=5");
}
END_TEST

/* The producer has version 1 (1) or 2. */
START_TEST(offsets_from_before_an_unclean_election_commit_only_in_version_2)
{
    struct node *n = fake_wire_node(fleet_wire(scene, 1), 0);
    struct image_partition *groups =
        image_topic_by_id(n->image, groups_topic_id)->partitions;

    producer.is.is_version_1 = _i;
    scene_add(&producer, "t", group_in_partition(0, 0));
    EXPECT(scene_commit_offset(&producer, 2), "partitions={}");
    groups->unclean_epoch = groups->leader_epoch + 1;
    EXPECT(scene_commit_offset(&producer, 3),
           _i ? "TRANSACTION_ABORTABLE" : "partitions={}");
    scene_finish(&producer, true);
    EXPECT(scene_stable_offset(), _i ? "{offset=-1" : "{offset=3");
    scene_check_text(fake_wire_logged(fleet_wire(scene, 1)), "transaction_orphaned", _i,
                     __LINE__);
}
END_TEST

START_TEST(version_1_needs_a_new_id_after_an_unclean_election_of_its_coordinator)
{
    const struct image *image = node_image(fake_wire_node(fleet_wire(scene, 1), 0));
    const int64_t before = producer.is.producer_id;

    producer.is.is_version_1 = true;
    image_topic_by_id(image, groups_topic_id)->partitions[0].unclean_epoch = 1;
    EXPECT(scene_add(&producer, "t", ""), "INVALID_PRODUCER_ID_MAPPING");
    scene_renew(&producer);
    ck_assert_int_ne(producer.is.producer_id, before);
    EXPECT(scene_add(&producer, "t", ""), "partitions={}");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_begin, scene_end);
    tcase_add_loop_test(tc, the_offset_that_was_written_last_wins, 0, 2);
    tcase_add_test(tc, a_live_group_takes_offsets_without_a_member);
    tcase_add_test(tc, a_deleted_topic_needs_no_marker_and_loses_its_offsets);
    tcase_add_loop_test(tc, a_lost_epoch_makes_no_batch_a_duplicate, 0, 2);
    tcase_add_test(tc, contradicting_records_are_refused);
    tcase_add_test(tc, what_the_coordinator_has_lost_is_aborted);
    tcase_add_loop_test(tc, what_was_lost_does_not_join_the_next_transaction, 0, 2);
    tcase_add_test(tc, offsets_that_waited_until_after_the_marker_are_refused);
    tcase_add_loop_test(tc, a_delayed_request_does_not_replace_a_later_offset, 0, 3);
    tcase_add_loop_test(
        tc, offsets_from_before_an_unclean_election_commit_only_in_version_2, 0, 2);
    tcase_add_test(tc,
                   version_1_needs_a_new_id_after_an_unclean_election_of_its_coordinator);
}
