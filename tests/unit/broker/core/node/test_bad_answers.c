/* SPDX-License-Identifier: Apache-2.0
 *
 * Replicas whose controller or leader gives unusable answers, or none. Broker 2 leads
 * "t". */
#include "broker/core/node/inner.h"
#include "broker/core/replication/snapshot_link.h"
#include "broker/core/settings/config.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

static struct fleet *f;

static void begin(void)
{
    f = fleet_new(3, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 600);
}

static void end(void)
{
    fake_quarantine_is_busy = false;
    fleet_free(f);
    thresholds_draw(0);
}

static void pass(int64_t ms)
{
    fleet_pass_in_steps(f, ms, 10);
}

static void restart_follower(void)
{
    fleet_stop(f, 3);
    fleet_start(f, 3);
    pass(3000);
}

static int spoiled;

static enum status drop_results(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (m->descriptor == &leat__alter_partitions_response__descriptor && spoiled++ == 0)
        ((Leat__AlterPartitionsResponse *)(void *)m)->n_partitions = 0;
    return STATUS_OK;
}

START_TEST(a_leader_recovers_from_an_answer_without_its_partitions)
{
    begin();
    spoiled = 0;
    fleet_filter_calls(f, drop_results);
    restart_follower();
    ck_assert_int_gt(spoiled, 0);
    ASSERT_CONTAINS(fleet_tell(f, "t"), "in-sync 2,3");
    fleet_produce(f, 2, "t", 1);
    pass(600);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..4/4");
}
END_TEST

static struct uuid refused_topic;

/* The topic that broker 2 proposes first is refused for ever. */
static enum status refuse_first_topic(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    const Leat__AlterPartition *a;

    if (caller != 2 || m->descriptor != &leat__alter_partitions_request__descriptor)
        return STATUS_OK;
    a = ((Leat__AlterPartitionsRequest *)(void *)m)->partitions[0];
    if (spoiled++ == 0)
        memcpy(refused_topic.id, a->topic_id.data, UUID_BYTES);
    return memcmp(refused_topic.id, a->topic_id.data, UUID_BYTES) == 0 ? STATUS_THROTTLED
                                                                       : STATUS_OK;
}

START_TEST(proposals_that_keep_failing_do_not_hold_up_the_others)
{
    thresholds_set("broker/core/replication/isr_link.c", "AT_A_TIME", 1);
    begin();
    fleet_create(f, "u", (const int32_t[]){2, 3}, 2, "1");
    spoiled = 0;
    fleet_filter_calls(f, refuse_first_topic);
    restart_follower();
    ASSERT_CONTAINS(
        fleet_tell(f, uuid_equal(fleet_partition(f, 2, "t")->topic_id, refused_topic)
                          ? "u"
                          : "t"),
        "in-sync 2,3");
}
END_TEST

static int32_t forged_epoch;
static int64_t forged_end;

static void forge_divergence(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    for (size_t i = 0; i < a->n_partitions; i++) {
        a->partitions[i]->diverging_epoch = forged_epoch;
        a->partitions[i]->diverging_end = forged_end;
    }
}

START_TEST(a_divergence_beyond_the_followers_end_cuts_nothing)
{
    begin();
    forged_epoch = log_tail_epoch(fleet_partition(f, 3, "t")->log);
    forged_end = 100;
    fleet_forge_answers(f, 2, forge_divergence);
    pass(1000);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 3)),
                    "t/0 cannot find where its log differs");
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
}
END_TEST

static void forge_start(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    a->partitions[0]->error = STATUS_OFFSET_OUT_OF_RANGE;
    a->partitions[0]->log_start = forged_end;
    a->partitions[0]->batch_bytes = 1;
    payload->len = 0;
    write_u8(payload, 0xff);
}

/* _i: the offset is valid, but the producers' state is not. */
START_TEST(a_follower_keeps_its_log_if_the_leaders_start_is_invalid)
{
    begin();
    forged_end = _i ? 10 : -1;
    fleet_stop(f, 3);
    pass(3000);
    fleet_forge_answers(f, 2, forge_start);
    fleet_start(f, 3);
    pass(2000);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 3)), "t/0 got no valid start offset");
    ck_assert_int_eq(log_start(fleet_partition(f, 3, "t")->log), 0);
    ck_assert_int_eq(log_end(fleet_partition(f, 3, "t")->log), 3);
}
END_TEST

static void commit_offset(void)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic topic = LEAT__OFFSET_TOPIC__INIT, *topics = &topic;
    Leat__OffsetPartition row = LEAT__OFFSET_PARTITION__INIT, *rows = &row;

    q.group = group_in_partition(0, 0);
    q.member_epoch = -1;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = 1;
    topic.name = (char *)"t";
    topic.partitions = &rows;
    fake_wire_ask(fleet_wire(f, 1), 0, RPC_OFFSET_COMMIT, &q.base, (struct bytes){0});
    pass(1000);
    ck_assert_str_eq(fleet_log(f, 3, "__groups"), "0..3/3");
}

START_TEST(a_replica_of_the_groups_forgets_nothing_while_it_is_in_sync)
{
    struct topic *groups;

    begin();
    commit_offset();
    groups =
        image_topic(fake_wire_node(fleet_wire(f, 3), 0)->image, bytes_of("__groups"));
    for (int32_t i = 0; i < groups->partition_count; i++)
        groups->partitions[i].unclean_epoch = INT32_MAX;
    forged_epoch = -1;
    forged_end = 0;
    fleet_partition(f, 2, "__groups")->recovering = true;
    fleet_forge_answers(f, 1, forge_divergence);
    pass(1000);
    ck_assert_str_eq(fleet_log(f, 3, "__groups"), "0..3/3");
    ck_assert_ptr_null(strstr(fake_wire_logged(fleet_wire(f, 3)), "replica_stuck"));
}
END_TEST

static enum status lose_fetches(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    return caller == 3 && m->descriptor == &leat__replica_fetch_request__descriptor
               ? STATUS_TIMED_OUT
               : STATUS_OK;
}

/* It must not truncate what it has applied, whatever its leader answers first. */
START_TEST(a_replica_of_the_groups_that_returns_knows_what_was_committed)
{
    f = fleet_new(4, 1);
    fleet_create(f, "t", (const int32_t[]){2}, 1, "1");
    fleet_move(f, "__groups", (const int32_t[]){1, 2, 3}, 3);
    pass(2000);
    commit_offset();
    fleet_move(f, "__groups", (const int32_t[]){1, 2, 4}, 3);
    pass(2000);
    ck_assert_str_eq(fleet_log(f, 3, "__groups"), "none");
    fleet_filter_calls(f, lose_fetches);
    fleet_move(f, "__groups", (const int32_t[]){1, 2, 3}, 3);
    pass(500);
    ck_assert_str_eq(fleet_log(f, 3, "__groups"), "0..3/3");
}
END_TEST

static void forge_no_progress(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    for (size_t i = 0; i < a->n_partitions; i++)
        a->partitions[i]->high_watermark = a->partitions[i]->log_start = 0;
}

/* The new leader may give the trimmed offsets to other records. */
START_TEST(an_unclean_election_cancels_a_trim_that_waits_for_the_high_watermark)
{
    f = fleet_new(3, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fleet_forge_answers(f, 2, forge_no_progress);
    fleet_produce(f, 2, "t", 3);
    pass(600);
    ask_trim(fleet_wire(f, 1), "t", 0, 2);
    pass(600);
    ck_assert_str_eq(fleet_log(f, 2, "t"), "2..3/3");
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..0/3");
    fleet_cut(f, 3, 1);
    pass(3000);
    fleet_stop(f, 2);
    pass(3000);
    fleet_heal(f);
    pass(3000);
    fleet_elect(f, "t", true);
    pass(2000);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
}
END_TEST

START_TEST(a_divergence_below_the_high_watermark_cuts_nothing)
{
    begin();
    forged_epoch = log_tail_epoch(fleet_partition(f, 3, "t")->log);
    forged_end = 0;
    fleet_forge_answers(f, 2, forge_divergence);
    pass(1000);
    ASSERT_CONTAINS(fake_wire_logged(fleet_wire(f, 3)),
                    "t/0 would have to delete committed");
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
}
END_TEST

/* The leader's start moves as by retention, into its second batch. */
START_TEST(a_follower_begins_anew_only_once_its_log_can_go_to_the_quarantine)
{
    begin();
    fleet_stop(f, 3);
    pass(3000);
    fleet_produce(f, 2, "t", 5);
    pass(100);
    log_trim(fleet_partition(f, 2, "t")->log, 5);
    fake_quarantine_is_busy = true;
    fleet_start(f, 3);
    pass(3000);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..0/3");
    fake_quarantine_is_busy = false;
    pass(3000);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "5..8/8");
}
END_TEST

/* It is out of sync already, so no new leader epoch tells that the leader gave it up. */
START_TEST(a_damaged_follower_keeps_its_log_for_the_lag_time_and_for_the_quarantine)
{
    int64_t lag_ms;

    begin();
    lag_ms = config_number(fake_wire_config(fleet_wire(f, 3)), CONFIG_REPLICA_LAG_MAX);
    fleet_filter_calls(f, lose_fetches);
    restart_follower();
    fake_media_lose(fake_wire_media(fleet_wire(f, 3)),
                    fleet_partition(f, 3, "t")->topic_id.id, 1, 2);
    pass(lag_ms - 1000);
    ck_assert_int_eq(log_end(fleet_partition(f, 3, "t")->log), 3);
    fake_quarantine_is_busy = true;
    pass(10000);
    ck_assert_int_eq(log_end(fleet_partition(f, 3, "t")->log), 3);
    fake_quarantine_is_busy = false;
    pass(2000);
    ck_assert_int_eq(log_end(fleet_partition(f, 3, "t")->log), 0);
}
END_TEST

START_TEST(a_replica_of_the_groups_that_is_elected_meanwhile_forgets_nothing)
{
    struct node *n;

    begin();
    commit_offset();
    n = fake_wire_node(fleet_wire(f, 3), 0);
    fake_quarantine_is_busy = true;
    snapshot_link_forget(n, fleet_partition(f, 3, "__groups"));
    fleet_move(f, "__groups", (const int32_t[]){3, 1, 2}, 3);
    pass(100);
    fleet_elect(f, "__groups", false);
    pass(100);
    fake_quarantine_is_busy = false;
    pass(1000);
    ck_assert(!snapshot_link_is_busy(n, fleet_partition(f, 3, "__groups")));
    ck_assert_int_eq(fleet_partition(f, 3, "__groups")->role, ROLE_LEADER);
    ck_assert_str_eq(fleet_log(f, 3, "__groups"), "0..3/3");
}
END_TEST

/* The leader's answer that asks for it may arrive after node_stop. */
START_TEST(a_broker_that_stops_fetches_no_snapshot)
{
    struct node *n;

    begin();
    n = fake_wire_node(fleet_wire(f, 3), 0);
    n->stopping = true;
    snapshot_link_start(n, fleet_partition(f, 3, "__groups"), 1);
    ck_assert_uint_eq(fleet_calls(f, RPC_FETCH_SNAPSHOT), 0);
}
END_TEST

START_TEST(logs_that_cannot_be_made_are_retried_and_go_with_their_topic)
{
    struct node *n;

    f = fleet_new(3, 1);
    n = fake_wire_node(fleet_wire(f, 3), 0);
    fake_media_mood(fake_wire_media(fleet_wire(f, 3)))->no_new_logs = true;
    fleet_create_many(f, "t", 2);
    fleet_create_many(f, "gone", 2);
    pass(2000);
    ck_assert_uint_eq(inner(n)->offline, 4);
    ask_delete(fleet_wire(f, 1), "gone");
    pass(500);
    ck_assert_uint_eq(inner(n)->offline, 2);
    fake_media_mood(fake_wire_media(fleet_wire(f, 3)))->no_new_logs = false;
    pass(3000);
    ck_assert_uint_eq(inner(n)->offline, 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, end);
    tcase_add_test(tc, a_leader_recovers_from_an_answer_without_its_partitions);
    tcase_add_test(tc, proposals_that_keep_failing_do_not_hold_up_the_others);
    tcase_add_test(tc, a_divergence_beyond_the_followers_end_cuts_nothing);
    tcase_add_loop_test(tc, a_follower_keeps_its_log_if_the_leaders_start_is_invalid, 0,
                        2);
    tcase_add_test(tc, a_replica_of_the_groups_forgets_nothing_while_it_is_in_sync);
    tcase_add_test(tc, a_replica_of_the_groups_that_returns_knows_what_was_committed);
    tcase_add_test(tc,
                   an_unclean_election_cancels_a_trim_that_waits_for_the_high_watermark);
    tcase_add_test(tc, a_divergence_below_the_high_watermark_cuts_nothing);
    tcase_add_test(tc, a_follower_begins_anew_only_once_its_log_can_go_to_the_quarantine);
    tcase_add_test(
        tc, a_damaged_follower_keeps_its_log_for_the_lag_time_and_for_the_quarantine);
    tcase_add_test(tc, a_replica_of_the_groups_that_is_elected_meanwhile_forgets_nothing);
    tcase_add_test(tc, a_broker_that_stops_fetches_no_snapshot);
    tcase_add_test(tc, logs_that_cannot_be_made_are_retried_and_go_with_their_topic);
}
