/* SPDX-License-Identifier: Apache-2.0
 *
 * What a fetch is told before anything is read. The log starts at offset 4, has epoch 2
 * up to 8 and epoch 4 up to 12, and is committed up to 10. Broker 1 leads in epoch 6, and
 * broker 2 is not in sync. */
#include "broker/core/records/fetch.h"
#include "broker/core/records/leader.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static struct partition *p;
static struct request request;
static struct fetch fetch;
static struct fetch_group group;
static struct fetch_part part;

static void setup(void)
{
    scene_open(1);
    p = scene.records[0].local;
    scene_fill(p, 2, 8);
    scene_fill(p, 4, 12);
    partition_told(p, 10);
    log_trim(p->log, 4);
    scene.records[0].in_sync++;
    scene.records[0].in_sync_count = 2;
    scene_elect(1);
    request = (struct request){.peer = -1};
    fetch = (struct fetch){.request = &request, .rack = "", .broker_epoch = 7};
    group = (struct fetch_group){.fetch = &fetch, .budget = 1};
}

static enum status look_again(void)
{
    fetch_look(&scene.node, &group, &part, p);
    log_read_release(&part.read);
    return part.status;
}

static enum status look_as_consumer(int64_t offset, int32_t last_epoch)
{
    fetch.replica = false;
    part = (struct fetch_part){.offset = offset, .last_epoch = last_epoch};
    return look_again();
}

static enum status look_as_replica(int32_t broker, int64_t offset, int32_t last_epoch)
{
    fetch.replica = true;
    fetch.node_id = broker;
    part = (struct fetch_part){.offset = offset,
                               .durable = offset,
                               .last_epoch = last_epoch,
                               .leader_epoch = 6,
                               .doubts_producers = last_epoch < 0};
    return look_again();
}

static const struct {
    int32_t broker, offset, last_epoch;
    bool is_out_of_range;
    int32_t diverging_end; /* 0: none */
} replicas[] = {{3, 3, 2, true, 0},   {2, 4, 2, false, 0},   {2, 4, 1, true, 0},
                {3, 4, 1, false, 0},  {2, 4, -1, false, 0},  {2, 6, -1, true, 0},
                {3, 6, -1, false, 0}, {3, 12, -1, false, 0}, {3, 13, -1, true, 0},
                {3, 6, 1, true, 0},   {3, 6, 0, true, 0},    {2, 8, 2, false, 0},
                {2, 9, 2, false, 8},  {2, 6, 3, false, 8},   {2, 14, 4, false, 12}};

START_TEST(a_replica_counts_only_if_its_history_matches)
{
    const bool matches = !replicas[_i].is_out_of_range && !replicas[_i].diverging_end;

    ck_assert_int_eq(look_as_replica(replicas[_i].broker, replicas[_i].offset,
                                     replicas[_i].last_epoch),
                     replicas[_i].is_out_of_range ? STATUS_OFFSET_OUT_OF_RANGE
                                                  : STATUS_OK);
    ck_assert_int_eq(part.diverges ? part.diverging_end : 0, replicas[_i].diverging_end);
    ck_assert_int_eq(leader_replica_end(p->leader, fetch.node_id),
                     matches ? part.offset : -1);
    ck_assert_int_eq(part.upto, matches ? 12 : 0);
}
END_TEST

START_TEST(an_empty_eligible_replica_continues_if_there_is_one_history)
{
    static const enum status expected[] = {
        STATUS_OK, STATUS_OK, STATUS_OFFSET_OUT_OF_RANGE, STATUS_OFFSET_OUT_OF_RANGE,
        STATUS_UNKNOWN_LEADER_EPOCH};
    struct image_partition *record = &scene.records[0];

    record->eligible = record->replicas;
    record->eligible_count = 1;
    record->unclean_epoch = _i == 0 ? 0 : 4;
    record->start_epoch = _i == 2 ? 3 : 4;
    record->start = _i == 0 || _i == 3 ? 5 : 6;
    record->partition_epoch -= _i == 4;
    ck_assert_int_eq(look_as_replica(2, 6, -1), expected[_i]);
}
END_TEST

START_TEST(doubted_producers_are_replaced_after_an_unclean_election)
{
    scene.records[0].unclean_epoch = 4;
    ck_assert_int_eq(look_as_replica(3, 4, -1), STATUS_OK);
    ck_assert_int_eq(look_as_replica(2, 4, -1), STATUS_OFFSET_OUT_OF_RANGE);
    part.doubts_producers = false;
    ck_assert_int_eq(look_again(), STATUS_OK);
    ck_assert_int_eq(look_as_replica(2, 4, -1),
                     STATUS_OK); /* it has followed up to here */
}
END_TEST

START_TEST(a_replica_is_told_of_compaction_and_gets_producers_within_the_budget)
{
    log_accept_gaps(p->log, 8, 6, 0);
    look_as_replica(2, 0, -1);
    ck_assert(part.sparse_end == 8 && part.read.bytes > 0 &&
              group.found == part.read.bytes);
    group.budget = group.found;
    look_as_replica(2, 0, -1);
    ck_assert_uint_eq(part.read.bytes, 0);
    look_as_replica(2, 8, 2);
    ck_assert(part.sparse_end == 8 && part.buried_end == 6 && part.high_watermark == 10);
}
END_TEST

START_TEST(a_replica_needs_an_assignment_and_the_current_leader)
{
    ck_assert_int_eq(look_as_replica(4, 8, 2), STATUS_NOT_LEADER);
    scene_elect(1);
    ck_assert_int_eq(look_as_replica(2, 8, 2), STATUS_FENCED_LEADER_EPOCH);
    scene_elect(3);
    ck_assert_int_eq(look_as_replica(2, 8, 2), STATUS_NOT_LEADER);
}
END_TEST

START_TEST(a_waiting_fetch_is_evidence_only_once)
{
    look_as_replica(2, 8, 2);
    ck_assert(leader_on_fetch(p->leader, &(struct leader_fetch){2, 7, 12, 12, 12, {0}},
                              scene.node.now));
    look_again();
    ck_assert_int_eq(leader_replica_end(p->leader, 2), 12);
}
END_TEST

START_TEST(a_consumer_outside_the_log_is_told_a_divergence_if_it_names_an_epoch)
{
    ck_assert_int_eq(look_as_consumer(3, 1), STATUS_OFFSET_OUT_OF_RANGE);
    ck_assert_int_eq(look_as_consumer(13, 0), STATUS_OFFSET_OUT_OF_RANGE);
    ck_assert_int_eq(look_as_consumer(13, 4), STATUS_OK);
    ck_assert(part.diverges && part.diverging_epoch == 4 && part.diverging_end == 12);
    part.offset = 12;
    ck_assert_int_eq(look_again(), STATUS_OK);
    ck_assert(!part.diverges);
}
END_TEST

START_TEST(a_follower_serves_consumers_with_a_rack_while_it_is_in_sync)
{
    scene_elect(3);
    ck_assert_int_eq(look_as_consumer(4, 0), STATUS_NOT_LEADER);
    part.leader_epoch = 7;
    ck_assert_int_eq(look_again(), STATUS_NOT_LEADER);
    fetch.rack = "r3";
    ck_assert_int_eq(look_as_consumer(4, 0), STATUS_OK);
    ck_assert(part.upto == 10 && part.preferred_replica == 0);
    ck_assert_int_eq(look_as_consumer(3, 0), STATUS_OFFSET_OUT_OF_RANGE);
    ck_assert_int_eq(look_as_consumer(13, 4), STATUS_OFFSET_NOT_AVAILABLE);
    scene.records[0].in_sync_count = 1;
    ck_assert_int_eq(look_as_consumer(4, 0), STATUS_NOT_LEADER);
    request.peer = 3; /* a repair */
    ck_assert_int_eq(look_as_consumer(4, 0), STATUS_OK);
    ck_assert_int_eq(part.upto, 12);
}
END_TEST

START_TEST(a_consumer_is_sent_to_an_active_replica_in_its_rack_that_has_the_offset)
{
    look_as_replica(3, 8, 2);
    fetch.rack = _i == 1 ? "r2" : "r3";
    if (_i == 2 || _i == 3)
        fetch.rack = scene.brokers[2].rack = _i == 2 ? "r1" : "";
    if (_i == 4)
        scene.brokers[2].state = BROKER_STOPPING;
    ck_assert_int_eq(look_as_consumer(_i == 5 ? 9 : 8, _i == 6 ? 3 : 0), STATUS_OK);
    ck_assert_int_eq(part.preferred_replica, _i == 0 ? 3 : 0);
    scene_elect(2);
    fetch.rack = "";
    look_again();
    ck_assert_int_eq(part.preferred_replica, 0);
}
END_TEST

START_TEST(a_leader_that_may_not_know_the_end_says_so_only_there)
{
    p->min_in_sync = 2;
    ck_assert_int_eq(look_as_consumer(10, 0), STATUS_OK);
    if (_i)
        scene.node.view = (struct cluster_view){.redirect_ms = 1};
    else
        p->min_in_sync = 3;
    ck_assert_int_eq(look_as_consumer(9, 0), STATUS_OK);
    ck_assert(!part.is_unsettled);
    ck_assert_int_eq(look_as_consumer(10, 0),
                     _i ? STATUS_NOT_LEADER : STATUS_OFFSET_NOT_AVAILABLE);
    ck_assert_int_eq(part.is_unsettled, !_i);
    request.peer = 3;
    ck_assert_int_eq(look_as_consumer(12, 0), STATUS_OK);
}
END_TEST

/* It was paused, reaches the controller again, and has not yet learned who leads. */
START_TEST(a_consumer_waits_for_a_lease_that_may_be_renewed)
{
    scene.node.view.leads_until_ms = 0;
    ck_assert_int_eq(look_as_consumer(9 + _i, 0), STATUS_NOT_LEADER);
    ck_assert(part.is_unsettled);
    scene.node.view.leads_until_ms = INT64_MAX;
    ck_assert_int_eq(look_as_consumer(9 + _i, 0), STATUS_OK);
}
END_TEST

START_TEST(a_leader_without_a_lease_calls_no_offset_too_high)
{
    ck_assert_int_eq(look_as_consumer(13, 0), STATUS_OFFSET_OUT_OF_RANGE);
    scene.node.view.leads_until_ms = 0;
    ck_assert_int_eq(look_as_consumer(13, 0), STATUS_NOT_LEADER);
    ck_assert_int_eq(look_as_consumer(13, 6), STATUS_NOT_LEADER);
    ck_assert_int_eq(look_as_consumer(3, 0), STATUS_OFFSET_OUT_OF_RANGE);
}
END_TEST

START_TEST(a_leader_without_a_lease_calls_no_epoch_too_high)
{
    scene.node.view.leads_until_ms = 0;
    ck_assert_int_eq(look_as_consumer(13, 0), STATUS_NOT_LEADER);
    ck_assert_int_eq(look_as_consumer(13, 6), STATUS_NOT_LEADER);
    ck_assert_int_eq(look_as_consumer(12, 0), STATUS_NOT_LEADER);
    ck_assert(!part.is_beyond);
    ck_assert_int_eq(look_as_consumer(12, 99), STATUS_NOT_LEADER);
    ck_assert(part.is_beyond);
    scene.node.view.leads_until_ms = INT64_MAX;
    ck_assert_int_eq(look_as_consumer(12, 99), STATUS_OK);
    ck_assert(part.diverges);
    ck_assert_int_eq(look_as_consumer(13, 0), STATUS_OFFSET_OUT_OF_RANGE);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_loop_test(tc, a_replica_counts_only_if_its_history_matches, 0,
                        sizeof replicas / sizeof *replicas);
    tcase_add_loop_test(tc, an_empty_eligible_replica_continues_if_there_is_one_history,
                        0, 5);
    tcase_add_test(tc, doubted_producers_are_replaced_after_an_unclean_election);
    tcase_add_test(tc,
                   a_replica_is_told_of_compaction_and_gets_producers_within_the_budget);
    tcase_add_test(tc, a_replica_needs_an_assignment_and_the_current_leader);
    tcase_add_test(tc, a_waiting_fetch_is_evidence_only_once);
    tcase_add_loop_test(tc, a_consumer_waits_for_a_lease_that_may_be_renewed, 0, 2);
    tcase_add_test(tc, a_leader_without_a_lease_calls_no_offset_too_high);
    tcase_add_test(tc, a_leader_without_a_lease_calls_no_epoch_too_high);
    tcase_add_test(tc,
                   a_consumer_outside_the_log_is_told_a_divergence_if_it_names_an_epoch);
    tcase_add_test(tc, a_follower_serves_consumers_with_a_rack_while_it_is_in_sync);
    tcase_add_loop_test(
        tc, a_consumer_is_sent_to_an_active_replica_in_its_rack_that_has_the_offset, 0,
        7);
    tcase_add_loop_test(tc, a_leader_that_may_not_know_the_end_says_so_only_there, 0, 2);
}
