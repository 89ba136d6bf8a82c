/* SPDX-License-Identifier: Apache-2.0
 *
 * Problems reach the log, the metrics and the answer to DescribeCluster from one list. */
#include "broker/core/node/inner.h"
#include "broker/core/quorum/contact.h"
#include "broker/core/quorum/quorum_inner.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "tests/support/sim_media.h"
#include "tests/support/suite.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <stdio.h>
#include <string.h>

#define ASSERT_CONTAINS(text, part)                                                     \
    do {                                                                                \
        const char *text_ = (text);                                                     \
        ck_assert_msg(strstr(text_, part) != NULL, "no '%s' in: %.1500s", part, text_); \
    } while (0)

static struct fleet *f;     /* several brokers, */
static struct fake_wire *w; /* or one; the broker that is looked at */

static void end(void)
{
    if (f != NULL)
        fleet_free(f);
    else
        fake_wire_free(w);
    f = NULL;
    thresholds_draw(0);
}

static void pass_seconds(int seconds)
{
    while (seconds-- > 0)
        fake_wire_pass_ms(w, 1000);
}

static uint64_t problems(enum problem_kind kind)
{
    return fake_wire_metrics(w, 0)->problems[kind];
}

static const char *status(bool is_local)
{
    Leat__DescribeClusterRequest q = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    q.local = is_local;
    fake_wire_run(w);
    fake_wire_said(w);
    fake_wire_ask(w, 0, RPC_DESCRIBE_CLUSTER, &q.base, (struct bytes){0});
    fake_wire_run(w);
    return fake_wire_said(w);
}

/* When it began, by /metrics; 0 if it is not there. */
static int64_t published_since_ms(enum problem_kind kind, const char *place)
{
    struct problem_board_row rows[PROBLEM_BOARD_ROWS];
    const size_t count =
        problem_board_read(&fake_wire_metrics(w, 0)->problem_board, rows);

    for (size_t i = 0; i < count; i++)
        if (rows[i].kind == (int32_t)kind && strcmp(rows[i].place, place) == 0)
            return rows[i].since_ms;
    return 0;
}

/* ---- in a cluster ---- */

static void begin_three(void)
{
    f = fleet_new(3, 1);
    w = fleet_wire(f, 2);
    fleet_create(f, "t", (const int32_t[]){2, 3}, 2, "2");
    fleet_pass_ms(f, 5000);
    fake_wire_logged(w);
}

static void add_two_voters(void)
{
    Leat__AlterQuorumRequest q = LEAT__ALTER_QUORUM_REQUEST__INIT;

    for (q.add = 2; q.add <= 3; q.add++) {
        fake_wire_ask(fleet_wire(f, 1), 0, RPC_ALTER_QUORUM, &q.base, (struct bytes){0});
        fleet_pass_ms(f, 1500);
    }
}

static void begin_three_voters(void)
{
    begin_three();
    add_two_voters();
}

START_TEST(a_broker_that_alone_lacks_the_controller_is_not_advised_a_recovery)
{
    begin_three_voters();
    fleet_cut(f, 1, 2);
    fleet_pass_ms(f, 6000);
    ASSERT_CONTAINS(status(true), "broker 2 has no contact with the controller");
    ck_assert_ptr_null(strstr(status(true), "leat cluster recover"));
    ck_assert_uint_eq(problems(PROBLEM_NO_CONTROLLER), 0);
}
END_TEST

/* Broker 3 looks restored to broker 2, and gets no vote from it. */
static enum status restore_third(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (callee == 3 && m->descriptor == &leat__describe_quorum_response__descriptor)
        ((Leat__DescribeQuorumResponse *)(void *)m)->log_end = 1;
    if (callee == 3 && m->descriptor == &leat__vote_response__descriptor)
        ((Leat__VoteResponse *)(void *)m)->is_stale = true;
    return caller == 3 && m->descriptor == &leat__vote_request__descriptor
               ? STATUS_TIMED_OUT
               : STATUS_OK;
}

START_TEST(a_restored_voter_is_named_when_a_majority_elects_nobody)
{
    begin_three_voters();
    fleet_filter_calls(f, restore_third);
    fleet_cut(f, 1, 2);
    fleet_cut(f, 1, 3);
    fleet_pass_ms(f, 8000);
    ASSERT_CONTAINS(status(true), "reaches 2 of 3 voters, but no controller is elected");
    ASSERT_CONTAINS(fake_wire_logged(w), "voter_restored: broker 3 started on an older");
    fleet_heal(f);
    fleet_pass_ms(f, 6000);
    ck_assert_uint_eq(problems(PROBLEM_VOTER_RESTORED), 0);
}
END_TEST

START_TEST(each_broker_reports_a_silent_one_within_five_seconds)
{
    int64_t since_ms;

    begin_three();
    fleet_freeze(f, 3, true);
    fleet_pass_ms(f, 5000);
    ASSERT_CONTAINS(fake_wire_logged(w), "broker_down: broker 3 is fenced");
    ASSERT_CONTAINS(status(true), "partitions_under_min_in_sync");
    since_ms = published_since_ms(PROBLEM_BROKER_DOWN, "broker 3");
    ck_assert_int_gt(since_ms, 0);
    fleet_create(f, "u", (const int32_t[]){2}, 1, "1");
    fleet_pass_ms(f, 2000);
    ck_assert_ptr_null(strstr(fake_wire_logged(w), "broker_down"));
    ck_assert_int_eq(published_since_ms(PROBLEM_BROKER_DOWN, "broker 3"), since_ms);
    fleet_freeze(f, 3, false);
    fleet_pass_ms(f, 4000);
    ASSERT_CONTAINS(fake_wire_logged(w), "problem_over: broker 3: resolved after");
    ck_assert_uint_eq(problems(PROBLEM_BROKER_DOWN), 0);
    ck_assert_int_eq(published_since_ms(PROBLEM_BROKER_DOWN, "broker 3"), 0);
}
END_TEST

START_TEST(a_lost_quorum_is_reported_with_the_brokers_that_do_not_answer)
{
    const struct metrics *m;

    begin_three();
    m = fake_wire_metrics(w, 0);
    fleet_cut(f, 1, 2);
    fleet_pass_ms(f, 5000);
    ASSERT_CONTAINS(fake_wire_logged(w), "no_controller: metadata quorum: ");
    ASSERT_CONTAINS(status(true), "broker 2 reaches 0 of 1 voters");
    ck_assert_int_gt(published_since_ms(PROBLEM_BROKER_UNREACHABLE, "broker 1"), 0);
    ck_assert_uint_eq(problems(PROBLEM_BROKER_UNREACHABLE), 1);
    ck_assert_uint_eq(metric_get(m, METRIC_BROKERS_FENCED), 1);
    ck_assert_uint_eq(metric_get(m, METRIC_BROKERS_ACTIVE), 2);
    fleet_heal(f);
    fleet_pass_ms(f, 6000);
    ck_assert_uint_eq(problems(PROBLEM_NO_CONTROLLER), 0);
    ck_assert_uint_eq(metric_get(m, METRIC_BROKERS_ACTIVE), 0);
}
END_TEST

START_TEST(a_broker_without_a_controller_answers_with_its_own_problems)
{
    begin_three();
    fleet_cut(f, 1, 2);
    problem_begin(fake_wire_node(w, 0), PROBLEM_LOG_OFFLINE, "t/0", NULL);
    ASSERT_CONTAINS(status(true), "place='t/0'");
}
END_TEST

/* ---- alone ---- */

static void begin_alone(void)
{
    w = fake_wire_new(1);
    ask_from(0);
    ask_create(w, "t", 5);
    pass_seconds(5);
}

START_TEST(a_new_broker_logs_no_problem)
{
    const char *logged;

    begin_alone();
    logged = fake_wire_logged(w);
    for (size_t kind = 0; kind < PROBLEM_KINDS; kind++) {
        ck_assert_ptr_null(strstr(logged, problem_rows[kind].name));
        ck_assert_uint_eq(problems((enum problem_kind)kind), 0);
    }
}
END_TEST

START_TEST(metrics_name_the_broker_of_its_own_problem)
{
    struct problem_board_row rows[PROBLEM_BOARD_ROWS];

    begin_alone();
    problem_begin(fake_wire_node(w, 0), PROBLEM_LOG_OFFLINE, "t/0", NULL);
    pass_seconds(1);
    ck_assert_uint_eq(problem_board_read(&fake_wire_metrics(w, 0)->problem_board, rows),
                      1);
    ck_assert_int_eq(rows[0].node_id, 1);
}
END_TEST

/* Reports for each of `seconds` that a journal write is under way, and these steps. */
static void report_disk(struct store_stats *s, int seconds, struct store_stats step)
{
    while (seconds-- > 0) {
        s->journal.writing = true;
        s->journal.writes += step.journal.writes;
        s->durable += step.durable;
        s->segment_bytes_written += step.segment_bytes_written;
        s->segment_syncs += step.segment_syncs;
        node_watch_disk(fake_wire_node(w, 0), s);
    }
}

START_TEST(a_disk_hangs_unless_writes_complete)
{
    const struct store_stats begun = {.journal.writes = 1}, synced = {.segment_syncs = 1};
    const struct store_stats written[] = {{.durable = 1}, {.segment_bytes_written = 1}};
    struct store_stats s;
    struct node *n;

    begin_alone();
    n = fake_wire_node(w, 0);
    simdisk_hold(sim_media_disk(fake_wire_media(w)), DISK_WRITE, "journal", 1);
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    store_stats(n->store, &s);
    for (int i = 0; i < 4; i++) { /* slow: one write in five seconds */
        report_disk(&s, 1, written[i % 2]);
        report_disk(&s, 4, begun);
        ck_assert(!node_disk_hangs(n));
    }
    report_disk(&s, 20, synced);
    ck_assert(!node_disk_hangs(n));
    report_disk(&s, 1, begun);
    ck_assert(node_disk_hangs(n));
    ck_assert(!node_yields_for_hung_disk(n)); /* no other broker could take over */
    report_disk(&s, 1, synced);
    ck_assert(node_disk_hangs(n));
    report_disk(&s, 1, written[0]);
    ck_assert(!node_disk_hangs(n));
    inner(n)->pressure.was_full = true;
    report_disk(&s, 10, begun);
    ck_assert(!node_disk_hangs(n));
    simdisk_release(sim_media_disk(fake_wire_media(w)));
}
END_TEST

START_TEST(a_broker_is_not_ready_until_its_new_directory_votes)
{
    struct voter voters[3] = {{.node_id = 2}, {.node_id = 3}, {.node_id = 1}};
    struct node *n;
    char why[160];

    begin_alone();
    n = fake_wire_node(w, 0);
    ck_assert_ptr_null(n->image->voters);
    n->image->voters = voters;
    n->image->voter_count = 3;
    voters[2].directory = n->o.directory;
    voters[2].directory.id[5] ^= 0x55;
    inner(n)->caught_up = false;
    node_look_behind(n);
    ck_assert(!node_has_caught_up(n, why));
    ASSERT_CONTAINS(why, "not a voter");
    n->image->voter_count = 2; /* in the middle of the swap */
    node_look_behind(n);
    ck_assert(!node_has_caught_up(n, why));
    n->image->voter_count = 3;
    voters[2].directory = n->o.directory;
    node_look_behind(n);
    ck_assert(node_has_caught_up(n, why));
    n->image->voters = NULL;
    n->image->voter_count = 0;
}
END_TEST

START_TEST(a_directory_that_ran_alone_is_named_when_no_other_broker_accepts_it)
{
    struct node *n;

    begin_three();
    n = fake_wire_node(w, 0);
    fleet_cut(f, 1, 2);
    fleet_pass_ms(f, 4000);
    n->o.has_other_cluster_id = true;
    n->o.bootstrap_count = 3;
    ck_assert(quorum_has_written_voters(n->quorum));
    fleet_pass_ms(f, 2000);
    ck_assert_uint_eq(problems(PROBLEM_DIRECTORY_RAN_ALONE), 0);
    n->quorum->voters.configured = true;
    n->quorum->voters.count = 1;
    fleet_pass_ms(f, 2000);
    ck_assert_uint_eq(problems(PROBLEM_DIRECTORY_RAN_ALONE), 0); /* it started empty */
    n->quorum->opened_end = 1;
    fleet_pass_ms(f, 2000);
    ASSERT_CONTAINS(status(true), "directory_ran_alone");
    ck_assert(!node_is_unused(n));
}
END_TEST

START_TEST(a_voter_that_sends_heartbeats_but_does_not_fetch_is_down)
{
    begin_three_voters();
    w = fleet_wire(f, 1);
    ck_assert_uint_eq(problems(PROBLEM_VOTER_DOWN) + problems(PROBLEM_VOTERS_FEW), 0);
    /* As the leader sees it. */
    raft_peer(&fake_wire_node(w, 0)->quorum->raft, 3)->fetched_ms -= 5000;
    ASSERT_CONTAINS(status(true), "does not fetch the metadata log");
}
END_TEST

START_TEST(thousands_of_one_kind_do_not_hide_another)
{
    char place[32];

    thresholds_set("broker/core/node/problems.c", "TOLD_MAX", 2);
    begin_alone();
    for (int i = 0; i < 5000; i++) {
        snprintf(place, sizeof place, "t/%d", i);
        problem_note(fake_wire_node(w, 0), PROBLEM_LOG_OFFLINE, place, "");
    }
    problem_begin(fake_wire_node(w, 0), PROBLEM_DISK_SLOW, "x", NULL);
    problem_begin(fake_wire_node(w, 0), PROBLEM_SHARD_STALLED, "shard 1", NULL);
    ASSERT_CONTAINS(status(false), "shard_stalled");
    ASSERT_CONTAINS(status(false), "unlisted=5000");
    ck_assert_int_gt(published_since_ms(PROBLEM_SHARD_STALLED, "shard 1"), 0);
}
END_TEST

START_TEST(a_long_place_is_cut_between_characters)
{
    char place[2 * PROBLEM_PLACE + 1] = "";

    begin_alone();
    for (size_t i = 0; i < PROBLEM_PLACE; i++)
        memcpy(place + 2 * i, "\xc3\xa4", 3);
    problem_begin(fake_wire_node(w, 0), PROBLEM_GROUP_UNSTABLE, place, NULL);
    fake_wire_run(w);
    problem_end(fake_wire_node(w, 0), PROBLEM_GROUP_UNSTABLE, place);
    place[PROBLEM_PLACE - 2] = '\0';
    ck_assert_int_gt(published_since_ms(PROBLEM_GROUP_UNSTABLE, place), 0);
    ck_assert_uint_eq(problems(PROBLEM_GROUP_UNSTABLE), 0);
}
END_TEST

static void leave_free_mib(uint64_t mib)
{
    struct simdisk *disk = sim_media_disk(fake_wire_media(w));

    simdisk_set_capacity(disk, simdisk_used(disk) + (mib << 20));
    pass_seconds(2);
}

START_TEST(a_filling_disk_is_reported_with_a_fresh_figure_before_it_is_full)
{
    const struct config *config;
    uint64_t reserve_mib;
    char figure[32];

    begin_alone();
    config = fake_wire_config(w);
    reserve_mib = (uint64_t)config_number(config, CONFIG_DISK_RESERVE) >> 20;
    ck_assert_uint_ge(reserve_mib, 100);
    leave_free_mib(2 * reserve_mib);
    ck_assert_uint_eq(problems(PROBLEM_DISK_FILLING), 0);
    leave_free_mib(reserve_mib + 8);
    ck_assert_uint_eq(problems(PROBLEM_DISK_FILLING), 1);
    ck_assert_uint_eq(problems(PROBLEM_DISK_FULL), 0);
    leave_free_mib(reserve_mib + 3);
    snprintf(figure, sizeof figure, "(%u of ", (unsigned)reserve_mib + 3);
    ASSERT_CONTAINS(status(false), figure);
    leave_free_mib(50);
    leave_free_mib(40);
    ASSERT_CONTAINS(status(false), "(40 MiB are free");
    leave_free_mib(2 * reserve_mib);
    pass_seconds(3);
    ck_assert_uint_eq(problems(PROBLEM_DISK_FILLING) + problems(PROBLEM_DISK_FULL), 0);
}
END_TEST

static void commit(const char *group, int32_t partition, int64_t offset)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition p = LEAT__OFFSET_PARTITION__INIT, *partitions[] = {&p};

    p.partition = partition;
    p.offset = offset;
    t.name = (char *)"t";
    t.partitions = partitions;
    t.n_partitions = 1;
    q.group = (char *)(uintptr_t)group;
    q.member_epoch = -1;
    q.topics = topics;
    q.n_topics = 1;
    fake_wire_ask(w, 0, RPC_OFFSET_COMMIT, &q.base, (struct bytes){0});
    fake_wire_run(w);
    fake_wire_said(w);
}

/* Ten records a second, and commits that stay `behind_s` behind them. */
static void consume_behind(int64_t *end_s, int seconds, int64_t behind_s)
{
    while (seconds-- > 0) {
        ask_produce_to(w, "t", 0, 10);
        ++*end_s;
        commit("g", 0, *end_s > behind_s ? 10 * (*end_s - behind_s) : 0);
        pass_seconds(1);
    }
}

START_TEST(a_group_lags_for_as_long_as_it_is_more_than_a_minute_behind)
{
    int64_t end_s = 0;

    begin_alone();
    consume_behind(&end_s, 200, 50);
    ck_assert_ptr_null(strstr(fake_wire_logged(w), "group_lagging"));
    consume_behind(&end_s, 125, 90);
    ASSERT_CONTAINS(fake_wire_logged(w), "group_lagging: group g: ");
    consume_behind(&end_s, 200, 90);
    ck_assert_ptr_null(strstr(fake_wire_logged(w), "problem_over"));
    consume_behind(&end_s, 2, 0);
    ck_assert_uint_eq(problems(PROBLEM_GROUP_LAGGING), 0);
}
END_TEST

START_TEST(samples_reach_every_partition_of_every_group)
{
    thresholds_set("broker/core/group/lag_monitor.c", "SAMPLE_PARTITIONS", 2);
    thresholds_set("broker/core/group/lag_monitor.c", "GROUPS_PER_TICK", 1);
    begin_alone();
    ask_produce_to(w, "t", 4, 7);
    for (int32_t partition = 0; partition < 5; partition++) {
        commit("current", partition, partition == 4 ? 7 : 0);
        commit("late", partition, partition == 4 ? 2 : 0);
    }
    pass_seconds(230);
    ck_assert_uint_eq(problems(PROBLEM_GROUP_LAGGING), 1);
    ASSERT_CONTAINS(status(false), "at least 5 records");
    ASSERT_CONTAINS(status(false), "place='group late'");
    ask_delete(w, "t");
    pass_seconds(10);
    ck_assert_uint_eq(problems(PROBLEM_GROUP_LAGGING), 0);
}
END_TEST

START_TEST(a_cluster_problem_that_is_found_twice_counts_once)
{
    const struct problem row = {
        .kind = PROBLEM_VOTER_DOWN, .node_id = 2, .place = "broker 2"};

    begin_alone();
    problems_set_cluster(fake_wire_node(w, 0), (struct problem[]){row, row}, 2, 0);
    ck_assert_uint_eq(problems(PROBLEM_VOTER_DOWN), 1);
    problems_set_cluster(fake_wire_node(w, 0), NULL, 0, 0);
    ck_assert_uint_eq(problems(PROBLEM_VOTER_DOWN), 0);
}
END_TEST

START_TEST(a_stopping_broker_does_not_report_a_lost_controller)
{
    begin_three();
    fleet_cut(f, 1, 2);
    node_stop(fake_wire_node(w, 0), fake_wire_now(w));
    fleet_pass_ms(f, 5000);
    ck_assert_uint_eq(problems(PROBLEM_NO_CONTROLLER), 0);
}
END_TEST

/* Broker 4 is no voter, and reaches only a follower. Its leader may have just failed. */
START_TEST(a_follower_without_a_majority_is_not_believed_about_the_controller)
{
    f = fleet_new(4, 1);
    w = fleet_wire(f, 4);
    add_two_voters();
    fleet_cut(f, 4, 1);
    fleet_cut(f, 4, 2);
    fleet_pass_in_steps(f, 6000, 5);
    ASSERT_CONTAINS(status(true), "no majority: broker 4 reaches 1 of 3 voters");
    ck_assert_uint_eq(problems(PROBLEM_CONTROLLER_LOST), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, end);
    tcase_add_test(tc, each_broker_reports_a_silent_one_within_five_seconds);
    tcase_add_test(tc, a_lost_quorum_is_reported_with_the_brokers_that_do_not_answer);
    tcase_add_test(tc, a_broker_without_a_controller_answers_with_its_own_problems);
    tcase_add_test(tc,
                   a_broker_that_alone_lacks_the_controller_is_not_advised_a_recovery);
    tcase_add_test(tc, a_restored_voter_is_named_when_a_majority_elects_nobody);
    tcase_add_test(tc, a_new_broker_logs_no_problem);
    tcase_add_test(tc, metrics_name_the_broker_of_its_own_problem);
    tcase_add_test(tc, a_disk_hangs_unless_writes_complete);
    tcase_add_test(tc, a_broker_is_not_ready_until_its_new_directory_votes);
    tcase_add_test(tc,
                   a_directory_that_ran_alone_is_named_when_no_other_broker_accepts_it);
    tcase_add_test(tc, a_voter_that_sends_heartbeats_but_does_not_fetch_is_down);
    tcase_add_test(tc, thousands_of_one_kind_do_not_hide_another);
    tcase_add_test(tc, a_long_place_is_cut_between_characters);
    tcase_add_test(tc, a_filling_disk_is_reported_with_a_fresh_figure_before_it_is_full);
    tcase_add_test(tc, a_group_lags_for_as_long_as_it_is_more_than_a_minute_behind);
    tcase_add_test(tc, samples_reach_every_partition_of_every_group);
    tcase_add_test(tc, a_cluster_problem_that_is_found_twice_counts_once);
    tcase_add_test(tc, a_stopping_broker_does_not_report_a_lost_controller);
    tcase_add_test(tc,
                   a_follower_without_a_majority_is_not_believed_about_the_controller);
}
