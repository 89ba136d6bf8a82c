/* SPDX-License-Identifier: Apache-2.0
 *
 * A leader's requests to change the in-sync replicas. Broker 2 has all records of both
 * partitions, and broker 3 none. */
#include "broker/core/records/leader.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/records/shard_scene.h"

enum { LAG_MS = 3000, SWEEP_MS = 500, RETRY_MS = 100 };

static struct partition *p;

static void catch_up(int32_t follower)
{
    for (int i = 0; i < 2; i++) {
        struct partition *each = scene.records[i].local;

        ck_assert(leader_on_fetch(each->leader,
                                  &(struct leader_fetch){follower, 7, 2, 2, 2, {0}},
                                  scene.node.now));
        partition_evidence(each);
    }
}

static void setup(void)
{
    scene_open(2);
    p = scene.records[1].local;
    scene_fill(scene.records[0].local, 5, 2);
    scene_fill(p, 5, 2);
    scene_elect(1);
    catch_up(2);
}

/* Returns the number of calls in flight afterwards. */
static size_t link_turn_after(int64_t ms)
{
    scene_pass_ms(ms);
    isr_link_turn(scene.isr_link, scene.node.now);
    return scene.call_count;
}

static const Leat__AlterPartitionsRequest *sent_request(void)
{
    return scene_request(0);
}

/* Accepts the proposals, until the caller changes it. */
static Leat__AlterPartitionsResponse *acceptance(void)
{
    static Leat__AlterPartitionResult r, *list[] = {&r, &r, &r};
    static Leat__AlterPartitionsResponse a;
    const Leat__AlterPartition *proposal = sent_request()->partitions[0];

    leat__alter_partitions_response__init(&a);
    leat__alter_partition_result__init(&r);
    r.partition_epoch = proposal->partition_epoch + 1;
    r.in_sync = proposal->in_sync;
    r.n_in_sync = proposal->n_in_sync;
    a.partitions = list;
    a.n_partitions = sent_request()->n_partitions;
    return &a;
}

START_TEST(a_replica_leaves_at_a_sweep_and_returns_at_once)
{
    ck_assert_uint_eq(link_turn_after(LAG_MS - 1), 0);
    ck_assert_uint_eq(link_turn_after(SWEEP_MS - 1), 0);
    ck_assert_uint_eq(link_turn_after(1), 1);
    ck_assert_str_eq(scene_text(sent_request()->partitions[1]),
                     "topic_id=<16> partition=1 leader_epoch=6 partition_epoch=11 "
                     "in_sync=2 1 broker_epochs=7 -1");
    scene_answer(&acceptance()->base, (struct bytes){0});
    ck_assert_int_eq(p->partition_epoch, 12);
    ck_assert_int_eq(p->high_watermark, 2);
    scene_update(1); /* older than the answer */
    ck_assert_int_eq(p->in_sync_count, 2);
    ck_assert_uint_eq(link_turn_after(0), 0);
    catch_up(3);
    ck_assert_uint_eq(link_turn_after(0), 1);
    scene_answer(&acceptance()->base, (struct bytes){0});
    ck_assert_uint_eq(metric_get(&scene.metrics, METRIC_ISR_SHRINKS), 2);
    ck_assert_uint_eq(metric_get(&scene.metrics, METRIC_ISR_EXPANDS), 2);
    link_turn_after(0);
    ck_assert(!p->in_isr_list);
}
END_TEST

START_TEST(a_partition_is_watched_only_while_a_replica_lags)
{
    catch_up(3);
    link_turn_after(0);
    catch_up(3);
    link_turn_after(SWEEP_MS);
    ck_assert_int_eq(scene_timer_ms(), -1);
    scene_fill(p, 6, 4);
    partition_appended(p);
    link_turn_after(0);
    ck_assert_int_eq(scene_timer_ms(), SWEEP_MS);
}
END_TEST

START_TEST(a_failed_request_is_repeated_after_a_pause)
{
    Leat__AlterPartitionsResponse *a;

    ck_assert_uint_eq(link_turn_after(LAG_MS), 1);
    a = acceptance();
    a->error = _i == 1 ? STATUS_NOT_CONTROLLER : STATUS_OK;
    a->n_partitions += _i == 2;
    a->partitions[0]->error = _i == 3 ? STATUS_INELIGIBLE_REPLICA : STATUS_OK;
    if (_i == 0)
        scene_fail(STATUS_TIMED_OUT);
    else
        scene_answer(&a->base, (struct bytes){0});
    ck_assert_int_eq(p->in_sync_count, 3);
    ck_assert_int_eq(scene_timer_ms(), RETRY_MS);
    ck_assert_uint_eq(link_turn_after(RETRY_MS - 1), 0);
    ck_assert_uint_eq(link_turn_after(1), 1);
}
END_TEST

START_TEST(a_proposal_for_outdated_metadata_waits_for_newer_metadata)
{
    static const enum status errors[] = {
        STATUS_INVALID_UPDATE_VERSION, STATUS_FENCED_LEADER_EPOCH, STATUS_INVALID_REQUEST,
        STATUS_UNKNOWN_TOPIC_OR_PARTITION, STATUS_NEW_LEADER_ELECTED};
    Leat__AlterPartitionsResponse *a;

    link_turn_after(LAG_MS);
    a = acceptance();
    a->partitions[0]->error = errors[_i];
    scene_answer(&a->base, (struct bytes){0});
    ck_assert_uint_eq(link_turn_after(SWEEP_MS), 0);
    scene.records[1].partition_epoch++;
    scene_update(1);
    ck_assert_uint_eq(link_turn_after(0), 1);
}
END_TEST

START_TEST(an_answer_for_an_earlier_state_is_ignored)
{
    link_turn_after(LAG_MS);
    if (_i == 0) {
        scene.records[1].partition_epoch += 2;
        scene_update(1);
    } else {
        scene_elect(_i);
    }
    scene_remove_partition(0);
    ck_assert_uint_eq(link_turn_after(LAG_MS), 1);
    scene_answer(&acceptance()->base, (struct bytes){0});
    ck_assert_int_eq(p->in_sync_count, 3);
    ck_assert_int_eq(p->high_watermark, 0);
}
END_TEST

START_TEST(nothing_is_sent_without_controller_or_registration_or_during_a_stop)
{
    scene.node.view.controller = _i == 0 ? -1 : 3;
    scene.node.view.broker_epoch = _i == 1 ? -1 : 7;
    scene.node.stopping = _i == 2;
    ck_assert_uint_eq(link_turn_after(LAG_MS), 0);
    scene.node.view = (struct cluster_view){.controller = 0, .controller_at.port = 9000};
    scene.node.stopping = false;
    ck_assert_uint_eq(link_turn_after(0), 1);
}
END_TEST

START_TEST(an_unclean_leader_reports_its_recovery)
{
    scene.records[1].recovering = true;
    scene_elect(1);
    ck_assert_uint_eq(link_turn_after(0), 1);
    ck_assert(sent_request()->partitions[0]->recovered && p->recovering);
    scene_answer(&acceptance()->base, (struct bytes){0});
    ck_assert(!p->recovering);
    ck_assert_uint_eq(link_turn_after(0), 0);
}
END_TEST

START_TEST(a_failing_proposal_does_not_block_the_others)
{
    scene_close();
    thresholds_set("broker/core/replication/isr_link.c", "AT_A_TIME", 1);
    setup();
    for (int i = 0; i < 4; i++) {
        link_turn_after(LAG_MS);
        ck_assert_uint_eq(sent_request()->n_partitions, 1);
        ck_assert_int_eq(sent_request()->partitions[0]->partition, i % 2);
        scene_fail(STATUS_TIMED_OUT);
    }
    thresholds_draw(0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_test(tc, a_replica_leaves_at_a_sweep_and_returns_at_once);
    tcase_add_test(tc, a_partition_is_watched_only_while_a_replica_lags);
    tcase_add_loop_test(tc, a_failed_request_is_repeated_after_a_pause, 0, 4);
    tcase_add_loop_test(tc, a_proposal_for_outdated_metadata_waits_for_newer_metadata, 0,
                        5);
    tcase_add_loop_test(tc, an_answer_for_an_earlier_state_is_ignored, 0, 3);
    tcase_add_loop_test(
        tc, nothing_is_sent_without_controller_or_registration_or_during_a_stop, 0, 3);
    tcase_add_test(tc, an_unclean_leader_reports_its_recovery);
    tcase_add_test(tc, a_failing_proposal_does_not_block_the_others);
}
