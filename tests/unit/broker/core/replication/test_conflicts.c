/* SPDX-License-Identifier: Apache-2.0
 *
 * A leader lacks records that are committed on its follower. The follower keeps them. */
#include "broker/core/metadata/image.h"
#include "broker/core/node/inner.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "proto/record/batch.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

static struct fleet *f;
static int64_t leader_start;

/* Broker 3 follows broker 2, and three records are committed. */
static void begin(void)
{
    f = fleet_new(3, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "1");
    fleet_produce(f, 2, "t", 3);
    fleet_pass_ms(f, 600);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
}

static void end(void)
{
    fleet_free(f);
}

static void forge_divergence(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    for (size_t i = 0; i < a->n_partitions; i++) {
        if (a->partitions[i]->batch_bytes == 0)
            continue;
        a->partitions[i]->diverging_epoch = fleet_partition(f, 2, "t")->leader_epoch;
        a->partitions[i]->diverging_end = 0;
    }
}

static void forge_out_of_range(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    for (size_t i = 0; i < a->n_partitions; i++) {
        if (a->partitions[i]->batch_bytes == 0)
            continue;
        a->partitions[i]->error = STATUS_OFFSET_OUT_OF_RANGE;
        a->partitions[i]->log_start = leader_start;
    }
}

static enum status drop_heartbeats(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    return caller == 3 && m->descriptor == &leat__broker_heartbeat_request__descriptor
               ? STATUS_TIMED_OUT
               : STATUS_OK;
}

/* The answer with the next records is forged. Returns whether the follower has paused
 * replication. The controller does not hear of it, so the leader stays. */
static bool is_stuck_after(fleet_forge *forge)
{
    fleet_filter_calls(f, drop_heartbeats);
    fleet_forge_answers(f, 2, forge);
    fleet_produce(f, 2, "t", 2);
    fleet_pass_ms(f, 20);
    fleet_forge_answers(f, 2, NULL);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
    return strstr(fake_wire_logged(fleet_wire(f, 3)),
                  "replica_stuck: t/0 would have to delete committed records") != NULL;
}

static uint64_t conflicts(void)
{
    return fake_wire_metrics(fleet_wire(f, 3), 0)->problems[PROBLEM_REPLICA_CONFLICT];
}

/* Leaders start at 0, 2 and 3. The last has merely trimmed what is committed here. */
START_TEST(a_log_out_of_range_conflicts_if_committed_records_follow_the_leaders_start)
{
    leader_start = (const int64_t[]){0, 2, 3}[_i];
    ck_assert_int_eq(is_stuck_after(forge_out_of_range), leader_start < 3);
    ck_assert_uint_eq(conflicts(), leader_start < 3);
}
END_TEST

START_TEST(before_the_upgrade_a_follower_keeps_its_records_and_reports_no_conflict)
{
    struct image *image = fake_wire_node(fleet_wire(f, 3), 0)->image;

    image->level = LEVEL_OF_CONFLICTS - 1;
    ck_assert(is_stuck_after(forge_divergence));
    ck_assert_uint_eq(conflicts(), 0);
    fleet_filter_calls(f, NULL);
    fleet_pass_ms(f, 1000);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "0..3/3");
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader 2"));
}
END_TEST

START_TEST(a_conflict_ends_with_its_topic)
{
    ck_assert(is_stuck_after(forge_divergence));
    fleet_pass_ms(f, 100);
    ck_assert_uint_eq(conflicts(), 1);
    ask_delete(fleet_wire(f, 1), "t");
    fleet_pass_ms(f, 100);
    ck_assert_uint_eq(conflicts(), 0);
}
END_TEST

static void fill_disk(int32_t id)
{
    fake_media_mood(fake_wire_media(fleet_wire(f, id)))->full = true;
}

START_TEST(a_full_follower_reports_a_conflict)
{
    leader_start = 0;
    fill_disk(3);
    ck_assert(is_stuck_after(_i == 0 ? forge_divergence : forge_out_of_range));
    ck_assert_uint_eq(conflicts(), 1);
}
END_TEST

/* The leader trims within the follower's log, or behind its end. */
START_TEST(a_full_follower_frees_space_after_a_restart)
{
    fill_disk(3);
    fleet_stop(f, 3);
    fleet_pass_ms(f, 3000);
    fleet_produce(f, 2, "t", 2);
    fleet_pass_ms(f, 100);
    ask_trim(fleet_wire(f, 2), "t", 0, _i == 0 ? 2 : 5);
    fleet_pass_ms(f, 100);
    fleet_start(f, 3);
    fleet_pass_ms(f, 3000);
    ck_assert_str_eq(fleet_log(f, 3, "t"), _i == 0 ? "2..3/3" : "5..5/5");
}
END_TEST

/* The trim is of offset 10, as if the leader had been restored from an older copy. */
START_TEST(a_trim_spares_records_of_later_leader_epochs)
{
    const int32_t epoch = fleet_partition(f, 2, "t")->leader_epoch;
    struct image_partition *p;

    fleet_stop(f, 2);
    fleet_pass_ms(f, 3000);
    fleet_produce(f, 3, "t", 2);
    fleet_pass_ms(f, 100);
    p = image_topic(fake_wire_node(fleet_wire(f, 3), 0)->image, bytes_of("t"))
            ->partitions;
    p->start = 10;
    p->start_epoch = epoch;
    node_note_start(p);
    ck_assert_str_eq(fleet_log(f, 3, "t"), "3..5/5");
}
END_TEST

/* As if broker 3 had expired records just before it lost its leadership. */
START_TEST(a_followers_later_start_reaches_the_leader_if_it_can_be_verified)
{
    fake_media_mood(fake_wire_media(fleet_wire(f, 2)))->trims =
        _i ? TRIM_ALLOWED : TRIM_REFUSED;
    log_trim(fleet_partition(f, 3, "t")->log, 2);
    fleet_pass_ms(f, 2000);
    ck_assert_str_eq(fleet_log(f, 2, "t"), _i ? "2..3/3" : "0..3/3");
    ck_assert_int_eq(fleet_partition(f, 2, "t")->refused_start, _i ? 0 : 2);
}
END_TEST

/* Its log is empty at offset 3, as if it had trimmed another history. */
START_TEST(an_empty_replica_that_returns_copies_from_the_leaders_start)
{
    fake_media_mood(fake_wire_media(fleet_wire(f, 2)))->trims = TRIM_REFUSED;
    log_trim(fleet_partition(f, 3, "t")->log, 3);
    if (_i == 1) /* while it is in sync, it goes on where it is */
        fleet_produce(f, 2, "t", 1);
    fleet_pass_ms(f, 600);
    ck_assert_str_eq(fleet_log(f, 3, "t"), _i == 0 ? "3..3/3" : "3..4/4");
    log_trim(fleet_partition(f, 3, "t")->log, 3 + _i);
    fleet_stop(f, 3);
    fleet_pass_ms(f, 3000);
    fleet_stop(f, 2);
    fleet_start(f, 2);
    fleet_pass_ms(f, 3000);
    fleet_start(f, 3);
    fleet_pass_ms(f, 3000);
    ck_assert_str_eq(fleet_log(f, 3, "t"), _i == 0 ? "0..3/3" : "0..4/4");
}
END_TEST

/* After an unclean election (_i == 1) it may be a copy that has trimmed another history.
 */
START_TEST(an_eligible_replica_without_records_goes_on_where_it_is)
{
    fake_media_mood(fake_wire_media(fleet_wire(f, 2)))->trims = TRIM_REFUSED;
    fleet_create(f, "u", (const int32_t[]){2, 3}, 2, "2");
    fleet_produce(f, 2, "u", 3);
    fleet_pass_ms(f, 600);
    log_trim(fleet_partition(f, 3, "u")->log, 3);
    fleet_stop(f, 3);
    fleet_pass_ms(f, 3000);
    fleet_stop(f, 2);
    fleet_start(f, 2);
    fleet_pass_ms(f, 3000);
    image_topic(node_image(fake_wire_node(fleet_wire(f, 2), 0)), bytes_of("u"))
        ->partitions[0]
        .unclean_epoch = _i;
    fleet_start(f, 3);
    fleet_pass_ms(f, 3000);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "u"), "leader 2"));
    ck_assert_str_eq(fleet_log(f, 3, "u"), _i == 0 ? "3..3/3" : "0..3/3");
}
END_TEST

/* A heartbeat has room for one doubt, and another partition has no leader. */
START_TEST(a_restarted_replica_whose_doubt_was_omitted_waits_to_be_compared)
{
    struct log_faults doubts = {0};

    fleet_free(f);
    thresholds_set("broker/core/cluster/member.c", "HEARTBEAT_FAULTS_MAX", 1);
    f = fleet_new(4, 1);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "2");
    fleet_create(f, "other", (const int32_t[]){4}, 1, "1");
    fleet_stop(f, 4);
    fleet_stop(f, 3);
    fleet_pass_ms(f, 4000);
    fleet_cut(f, 2, 3);
    fleet_start(f, 3);
    fleet_pass_ms(f, 2000);
    node_add_doubts(fake_wire_node(fleet_wire(f, 3), 0), &doubts);
    ck_assert(doubts.omits_doubts);
    log_faults_release(&doubts);
    fleet_cut(f, 1, 2);
    fleet_pass_ms(f, 6000);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader -1"));
    fleet_pass_in_steps(f, 30000, 20);
    ck_assert_ptr_nonnull(strstr(fleet_tell(f, "t"), "leader 3"));
    thresholds_draw(0);
}
END_TEST

/* The logs differ only behind what is committed. */
static void forge_late_divergence(Leat__ReplicaFetchResponse *a, struct writer *payload)
{
    forge_divergence(a, payload);
    for (size_t i = 0; i < a->n_partitions; i++)
        if (a->partitions[i]->batch_bytes > 0)
            a->partitions[i]->diverging_end = 3;
}

START_TEST(a_full_follower_puts_off_a_truncation)
{
    fill_disk(3);
    ck_assert(!is_stuck_after(forge_late_divergence));
    ck_assert_uint_eq(conflicts(), 0);
}
END_TEST

/* Brokers 2 to 4 lose power together, and two return. With _i == 1 the
 * first one has left the in-sync set earlier, and the others have gone on without it. */
START_TEST(two_of_three_replicas_need_not_wait_for_the_third_after_a_power_cut)
{
    fleet_free(f);
    f = fleet_new(4, 1);
    fleet_create(f, "t", (const int32_t[]){4, 2, 3}, 3, "2");
    fleet_produce(f, 4, "t", 3);
    fleet_pass_ms(f, 600);
    if (_i == 1) {
        fleet_stop(f, 2);
        fleet_pass_ms(f, 4000);
    }
    for (int32_t id = 2 + _i; id <= 4; id++)
        fleet_cut(f, 1, id);
    for (int32_t id = 2 + _i; id <= 4; id++)
        fleet_stop(f, id);
    fleet_heal(f);
    fleet_start(f, 2);
    fleet_pass_ms(f, 50);
    fleet_start(f, 3);
    fleet_pass_ms(f, 5000);
    ck_assert_int_eq(strstr(fleet_tell(f, "t"), "leader -1") != NULL, _i);
}
END_TEST

static int64_t reported_end(int32_t id)
{
    struct log_faults tails = {0};
    int64_t end;

    node_add_tails(fake_wire_node(fleet_wire(f, id), 0), &tails);
    end = tails.count == 1 ? tails.list[0].end : -1;
    log_faults_release(&tails);
    return end;
}

/* The metadata shares the disk, so the late batch is appended once the leader is gone. */
START_TEST(the_end_of_a_leaderless_log_is_reported_once_it_is_durable)
{
    struct node *n = fake_wire_node(fleet_wire(f, 3), 0);
    struct writer late = writer_growing();
    struct batch b;

    fleet_cut(f, 2, 3);
    fleet_produce(f, 2, "t", 1);
    fleet_pass_ms(f, 6000);
    fleet_stop(f, 2);
    fleet_pass_ms(f, 3000);
    ck_assert_int_eq(reported_end(3), 3);
    ask_add_batch(&(struct ask_batch){.records = 1, .bytes = 1}, &late);
    batch_stamp(late.data, 3, partition_tail_epoch(fleet_partition(f, 3, "t")));
    ck_assert(!batch_parse((struct bytes){late.data, late.len}, &b));
    fleet_hold_disk(f, 3, true);
    partition_append_replica(fleet_partition(f, 3, "t"), &b, late.data, n->now);
    inner(n)->tail_reports.is_due = true;
    fleet_pass_ms(f, 500);
    ck_assert_int_eq(reported_end(3), -1);
    fleet_hold_disk(f, 3, false);
    fleet_pass_ms(f, 500);
    ck_assert_int_eq(reported_end(3), 4);
    writer_release(&late);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(
        tc, a_log_out_of_range_conflicts_if_committed_records_follow_the_leaders_start, 0,
        3);
    tcase_add_test(
        tc, before_the_upgrade_a_follower_keeps_its_records_and_reports_no_conflict);
    tcase_add_loop_test(tc, a_full_follower_reports_a_conflict, 0, 2);
    tcase_add_loop_test(tc, a_full_follower_frees_space_after_a_restart, 0, 2);
    tcase_add_test(tc, a_trim_spares_records_of_later_leader_epochs);
    tcase_add_loop_test(tc, an_empty_replica_that_returns_copies_from_the_leaders_start,
                        0, 2);
    tcase_add_loop_test(tc, an_eligible_replica_without_records_goes_on_where_it_is, 0,
                        2);
    tcase_add_test(tc, a_restarted_replica_whose_doubt_was_omitted_waits_to_be_compared);
    tcase_add_test(tc, a_full_follower_puts_off_a_truncation);
    tcase_add_loop_test(
        tc, two_of_three_replicas_need_not_wait_for_the_third_after_a_power_cut, 0, 2);
    tcase_add_test(tc, a_conflict_ends_with_its_topic);
    tcase_add_test(tc, the_end_of_a_leaderless_log_is_reported_once_it_is_durable);
    tcase_add_loop_test(
        tc, a_followers_later_start_reaches_the_leader_if_it_can_be_verified, 0, 2);
}
