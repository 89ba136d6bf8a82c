/* SPDX-License-Identifier: Apache-2.0
 *
 * A wrong wall clock deletes nothing. Several brokers on real storage; broker 1 is the
 * controller. Topic "t" has a replica on each broker and keeps records for an hour. */
#include "broker/core/node/inner.h"
#include "storage/segment/retention.h"
#include "tests/support/sim_media.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

enum {
    SECOND = 1000,
    MINUTE = 60 * SECOND,
    HOUR = 60 * MINUTE,
    NINE_DAYS = 9 * 24 * HOUR,
    ARRIVAL = RETENTION_ARRIVAL_MS + 10 * SECOND, /* new records stay so long anyway */
};

static struct fleet *f;
static int32_t brokers;
static int32_t old_release; /* this broker reports and compares no time; 0: none */

static void pass(int64_t ms)
{
    for (; ms > 0; ms -= SECOND) {
        for (int32_t id = 1; id <= brokers; id++)
            simdisk_clock(sim_media_disk(fake_wire_media(fleet_wire(f, id))),
                          fake_wire_now(fleet_wire(f, id)).wall_ms);
        fleet_pass_in_steps(f, SECOND, 50);
    }
}

static int64_t true_time(void)
{
    return 1700000000000 - 1000 + fake_wire_now(fleet_wire(f, 1)).mono_ms;
}

static void configure(const char *topic, const char *key, const char *value)
{
    ask_alter(fleet_wire(f, 1), topic, 0, key, value);
    pass(SECOND);
}

static void produce(int32_t leader, const char *topic)
{
    const struct ask_batch batch = {.records = 3, .bytes = 10, .time_ms = true_time()};

    ask_produce(
        fleet_wire(f, leader),
        &(struct ask_produce){.topic = topic, .acks = -1, .batches = &batch, .count = 1});
    pass(SECOND);
}

static enum status strip_time(int32_t caller, int32_t callee, ProtobufCMessage *m)
{
    if (m->descriptor == &leat__broker_heartbeat_request__descriptor &&
        (caller == old_release || callee == old_release))
        ((Leat__BrokerHeartbeatRequest *)(void *)m)->wall_ms = 0;
    return STATUS_OK;
}

/* The last broker but one leads "t", or the only one. */
static void begin(int32_t count)
{
    static const int32_t replicas[][3] = {{1}, {1, 2}, {2, 3, 1}};

    brokers = count;
    old_release = 0;
    f = fleet_new(count, 2);
    fleet_filter_calls(f, strip_time);
    fleet_create(f, "t", replicas[count - 1], (size_t)count, "1");
    configure("t", "retention.ms", "1h");
}

static void end(void)
{
    fleet_free(f);
}

/* Topic "short" lies on one broker and gets records that are due in 20 seconds. */
static void create_short_lived(int32_t on)
{
    fleet_create(f, "short", &on, 1, "1");
    configure("short", "retention.ms", "20s");
    produce(on, "short");
    ck_assert_str_eq(fleet_log(f, on, "short"), "0..3/3");
}

static void expect_everywhere(const char *log)
{
    for (int32_t id = 1; id <= brokers; id++)
        ck_assert_str_eq(fleet_log(f, id, "t"), log);
}

/* The brokers that have the problem, as a mask. */
static unsigned problems(void)
{
    unsigned mask = 0;

    for (int32_t id = 1; id <= brokers; id++)
        if (inner(fake_wire_node(fleet_wire(f, id), 0))
                ->broker_problems[PROBLEM_CLOCK_DISAGREES])
            mask |= 1u << id;
    return mask;
}

static void expect_logged(int32_t id, const char *text)
{
    const char *logged = fake_wire_logged(fleet_wire(f, id));

    ck_assert_msg(strstr(logged, text) != NULL, "no '%s' in:\n%s", text, logged);
}

static void restart_with_clock(int32_t id, int64_t ahead_ms)
{
    fleet_stop(f, id);
    fleet_set_clock(f, id, ahead_ms);
    fleet_start(f, id);
    pass(5 * SECOND);
}

/* _i is the controller, the leader or a follower. */
START_TEST(a_clock_that_jumps_ahead_deletes_nothing)
{
    const Leat__DescribeClusterRequest q = LEAT__DESCRIBE_CLUSTER_REQUEST__INIT;

    begin(3);
    produce(2, "t");
    fleet_set_clock(f, _i, NINE_DAYS);
    pass(ARRIVAL);
    expect_everywhere("0..3/3");
    ck_assert_uint_eq(problems(), 1u << _i);
    expect_logged(_i, "clock_jumped: the wall clock jumped forward by 777600 s");
    fake_wire_ask(fleet_wire(f, 1), 0, RPC_DESCRIBE_CLUSTER, &q.base, (struct bytes){0});
    pass(SECOND);
    ck_assert_ptr_nonnull(
        strstr(fake_wire_said(fleet_wire(f, 1)),
               "(the clock is 777600 s ahead of most brokers' clocks)"));
    fleet_set_clock(f, _i, 0);
    pass(SECOND);
    ck_assert_uint_eq(problems(), 0);
    expect_logged(_i, "resolved after 30"); /* seconds, by the cluster's time */
}
END_TEST

START_TEST(a_clock_that_is_ahead_from_the_start_deletes_nothing)
{
    begin(3);
    produce(2, "t");
    restart_with_clock(_i, NINE_DAYS);
    pass(10 * SECOND);
    expect_everywhere("0..3/3");
    ck_assert_uint_eq(problems(), 1u << _i);
}
END_TEST

START_TEST(retention_by_time_resumes_when_the_clock_is_right_again)
{
    begin(3);
    create_short_lived(3);
    fleet_set_clock(f, 3, NINE_DAYS);
    pass(MINUTE);
    ck_assert_str_eq(fleet_log(f, 3, "short"), "0..3/3");
    fleet_set_clock(f, 3, 0);
    pass(30 * SECOND);
    ck_assert_str_eq(fleet_log(f, 3, "short"), "3..3/3");
}
END_TEST

START_TEST(every_shard_suspects_a_jump_before_the_next_comparison)
{
    begin(3);
    for (unsigned shard = 0; shard < 2; shard++) {
        struct node *n = fake_wire_node(fleet_wire(f, 2), shard);

        ck_assert(!node_clock_is_suspect(n));
        node_clock(n, (struct instant){n->now.mono_ms, n->now.wall_ms + 2 * MINUTE});
        ck_assert(node_clock_is_suspect(n));
    }
}
END_TEST

/* The clock is set right while the broker runs (0), runs and then restarts (1), or is
 * stopped (2). */
START_TEST(records_written_while_a_clock_was_behind_do_not_look_old)
{
    begin(3);
    fleet_set_clock(f, 2, -NINE_DAYS);
    pass(5 * SECOND);
    expect_logged(2, "the clock is 777600 s behind most brokers' clocks");
    produce(2, "t");
    if (_i < 2) {
        restart_with_clock(2, -NINE_DAYS); /* the segment file gets its time */
        fleet_set_clock(f, 2, 0);
        pass(SECOND);
    }
    if (_i > 0)
        restart_with_clock(2, 0);
    pass(ARRIVAL);
    ck_assert_uint_eq(problems(), 0);
    expect_everywhere("0..3/3");
}
END_TEST

START_TEST(a_leader_that_is_behind_stamps_records_with_the_clusters_time)
{
    begin(3);
    configure("t", "message.timestamp.type", "LogAppendTime");
    fleet_set_clock(f, 2, -NINE_DAYS);
    produce(2, "t");
    pass(ARRIVAL);
    expect_everywhere("0..3/3");
}
END_TEST

START_TEST(a_jump_of_all_clocks_makes_no_record_older)
{
    begin(3);
    produce(2, "t");
    for (int32_t id = 1; id <= 3; id++)
        fleet_set_clock(f, id, NINE_DAYS);
    pass(ARRIVAL);
    expect_everywhere("0..3/3");
    ck_assert_ptr_null(strstr(fake_wire_logged(fleet_wire(f, 2)), "clock_disagrees"));
    configure("t", "retention.ms", "1m");
    pass(5 * SECOND);
    expect_everywhere("3..3/3");
}
END_TEST

START_TEST(two_brokers_that_disagree_both_wait)
{
    begin(2);
    create_short_lived(1);
    fleet_set_clock(f, 2, NINE_DAYS);
    pass(40 * SECOND);
    ck_assert_uint_eq(problems(), 1u << 1 | 1u << 2);
    expect_logged(1, "1 of 2 brokers have a different time");
    ck_assert_str_eq(fleet_log(f, 1, "short"), "0..3/3");
    fleet_stop(f, 2); /* the other's clock has not moved since they agreed */
    pass(5 * SECOND);
    ck_assert_str_eq(fleet_log(f, 1, "short"), "3..3/3");
}
END_TEST

/* Broker 1 starts with a wrong clock, and no majority gives it the right time. */
START_TEST(the_duration_of_a_problem_does_not_include_a_jump)
{
    struct node *n;
    struct arena arena;
    const Leat__Problems *told;

    begin(2);
    restart_with_clock(1, -NINE_DAYS);
    pass(20 * SECOND);
    ck_assert(problems() & 1u << 1);
    n = fake_wire_node(fleet_wire(f, 1), 0);
    problem_begin(n, PROBLEM_DISK_SLOW, "journal-0", NULL);
    fleet_set_clock(f, 1, 0);
    pass(12 * SECOND);
    ck_assert_uint_eq(problems(), 0);
    arena_init(&arena, 0);
    told = node_tell_problems(n, &arena);
    ck_assert_uint_eq(told->n_list, 1);
    ck_assert_int_eq((n->now.wall_ms - told->list[0]->since_ms + 500) / 1000, 12);
    arena_release(&arena);
    problem_end(n, PROBLEM_DISK_SLOW, "journal-0");
    expect_logged(1, "journal-0: resolved after 12 s");
}
END_TEST

START_TEST(a_problem_with_the_longest_place_is_logged_with_its_whole_advice)
{
    char place[PROBLEM_PLACE] = "";

    begin(1);
    memset(place, 't', sizeof place - 1);
    for (int kind = 0; kind < PROBLEM_KINDS; kind++) {
        problem_begin(fake_wire_node(fleet_wire(f, 1), 0), (enum problem_kind)kind, place,
                      "%s", place);
        expect_logged(1, problem_rows[kind].advice);
    }
}
END_TEST

/* _i: its clock jumps meanwhile. */
START_TEST(a_broker_that_is_cut_off_deletes_nothing)
{
    begin(3);
    create_short_lived(3);
    fleet_cut(f, 1, 3);
    fleet_set_clock(f, 3, _i ? NINE_DAYS : 0);
    pass(MINUTE);
    ck_assert_str_eq(fleet_log(f, 3, "short"), "0..3/3");
    ck_assert_uint_eq(problems(), _i ? 1u << 3 : 0);
    if (_i)
        expect_logged(3, "the clock jumped, and no majority has confirmed the new time");
    fleet_heal(f);
    pass(MINUTE);
    ck_assert_str_eq(fleet_log(f, 3, "short"), _i ? "0..3/3" : "3..3/3");
}
END_TEST

/* Broker _i runs an older release: the controller of two, or another one of three. */
START_TEST(retention_goes_on_beside_an_older_release)
{
    begin(2 + _i / 2);
    old_release = _i;
    restart_with_clock(brokers, 0);
    restart_with_clock(1, 0);
    create_short_lived(brokers);
    pass(30 * SECOND);
    ck_assert_str_eq(fleet_log(f, brokers, "short"), "3..3/3");
    ck_assert_uint_eq(problems(), 0);
}
END_TEST

/* _i: it restarts after the jump. */
START_TEST(a_single_broker_does_not_count_the_time_that_a_jump_skipped)
{
    begin(1);
    configure("t", "retention.ms", "7m");
    produce(1, "t");
    restart_with_clock(1, 0);
    fleet_set_clock(f, 1, NINE_DAYS);
    pass(SECOND);
    expect_logged(1, "clock_jumped: the wall clock jumped forward by 777600 s");
    if (_i)
        restart_with_clock(1, NINE_DAYS);
    pass(6 * MINUTE);
    expect_everywhere("0..3/3");
    ck_assert_uint_eq(problems(), 0);
    pass(MINUTE + 5 * SECOND);
    expect_everywhere("3..3/3");
}
END_TEST

/* The producer's clock is right. _i: so is the one that dates the files. */
START_TEST(records_stamped_within_the_time_that_a_jump_skipped_are_not_old)
{
    struct simdisk *disk;

    begin(1);
    disk = sim_media_disk(fake_wire_media(fleet_wire(f, 1)));
    fleet_set_clock(f, 1, NINE_DAYS);
    pass(10 * SECOND);
    produce(1, "t");
    if (_i) {
        simdisk_clock(disk, true_time());
        restart_with_clock(1, NINE_DAYS);
    }
    pass(ARRIVAL);
    expect_everywhere("0..3/3");
}
END_TEST

START_TEST(a_failed_write_of_the_history_is_repeated)
{
    struct simdisk *disk;
    uint64_t bytes;

    begin(1);
    pass(MINUTE);
    disk = sim_media_disk(fake_wire_media(fleet_wire(f, 1)));
    simdisk_fail(disk, DISK_RENAME, 1, STATUS_IO);
    fleet_set_clock(f, 1, NINE_DAYS);
    pass(2 * SECOND);
    expect_logged(1, "clock_history: the file 'clock' cannot be written");
    ck_assert_ptr_null(simdisk_peek(disk, "clock", &bytes));
    if (_i)
        fleet_stop(f, 1);
    else
        pass(11 * SECOND);
    ck_assert_ptr_nonnull(simdisk_peek(disk, "clock", &bytes));
    ck_assert_uint_eq(bytes, 8 + 16 + 4);
}
END_TEST

START_TEST(a_damaged_history_is_reported_and_ignored)
{
    begin(1);
    fleet_set_clock(f, 1, NINE_DAYS);
    pass(2 * SECOND);
    fleet_stop(f, 1);
    ck_assert(
        simdisk_flip(sim_media_disk(fake_wire_media(fleet_wire(f, 1))), "clock", 20, 1));
    fleet_start(f, 1);
    pass(SECOND);
    expect_logged(1, "clock_history: the file 'clock' cannot be read");
    ck_assert_uint_eq(fake_wire_node(fleet_wire(f, 1), 1)->clock.steps.count, 0);
}
END_TEST

/* ---- what else expires ---------------------------------------------------------------
 */

static const char *answer_of(int32_t id, enum rpc_api api, const ProtobufCMessage *q)
{
    fake_wire_said(fleet_wire(f, id));
    fake_wire_ask(fleet_wire(f, id), 0, api, q, (struct bytes){0});
    pass(SECOND);
    return fake_wire_said(fleet_wire(f, id));
}

static bool has_group(int32_t coordinator)
{
    const Leat__GroupListRequest q = LEAT__GROUP_LIST_REQUEST__INIT;

    return strstr(answer_of(coordinator, RPC_GROUP_LIST, &q.base), "'g'") != NULL;
}

START_TEST(committed_offsets_do_not_expire_by_a_wrong_clock)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic topic = LEAT__OFFSET_TOPIC__INIT, *topics = &topic;
    Leat__OffsetPartition row = LEAT__OFFSET_PARTITION__INIT, *rows = &row;

    begin(3);
    for (int32_t id = 1; id <= 3; id++)
        ask_set(fleet_wire(f, id), "offsets.retention.ms", "1m");
    q.group = (char *)"g";
    q.member_epoch = -1;
    q.topics = &topics;
    q.n_topics = topic.n_partitions = 1;
    topic.name = (char *)"t";
    topic.partitions = &rows;
    answer_of(1, RPC_OFFSET_COMMIT, &q.base);
    ck_assert(has_group(1));
    fleet_set_clock(f, 1, -NINE_DAYS);
    pass(3 * MINUTE);
    ck_assert(has_group(1));
    fleet_set_clock(f, 1, 0);
    pass(2 * MINUTE);
    ck_assert(!has_group(1));
}
END_TEST

static bool is_jump_due;

static enum status jump_before_the_answer(int32_t caller, int32_t callee,
                                          ProtobufCMessage *m)
{
    if (caller != 2 || m->descriptor != &leat__broker_heartbeat_response__descriptor)
        return STATUS_OK;
    if (!is_jump_due)
        return STATUS_TIMED_OUT;
    is_jump_due = false;
    fleet_set_clock(f, 2, NINE_DAYS);
    return STATUS_OK;
}

START_TEST(a_comparison_from_before_a_jump_does_not_confirm_it)
{
    begin(3);
    is_jump_due = true;
    fleet_filter_calls(f, jump_before_the_answer);
    pass(SECOND);
    ck_assert(!is_jump_due);
    ck_assert(node_clock_is_suspect(fake_wire_node(fleet_wire(f, 2), 0)));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, NULL, end);
    tcase_add_loop_test(tc, a_clock_that_jumps_ahead_deletes_nothing, 1, 4);
    tcase_add_loop_test(tc, a_clock_that_is_ahead_from_the_start_deletes_nothing, 1, 4);
    tcase_add_test(tc, retention_by_time_resumes_when_the_clock_is_right_again);
    tcase_add_test(tc, every_shard_suspects_a_jump_before_the_next_comparison);
    tcase_add_loop_test(tc, records_written_while_a_clock_was_behind_do_not_look_old, 0,
                        3);
    tcase_add_test(tc, a_leader_that_is_behind_stamps_records_with_the_clusters_time);
    tcase_add_test(tc, a_jump_of_all_clocks_makes_no_record_older);
    tcase_add_test(tc, two_brokers_that_disagree_both_wait);
    tcase_add_test(tc, a_problem_with_the_longest_place_is_logged_with_its_whole_advice);
    tcase_add_test(tc, the_duration_of_a_problem_does_not_include_a_jump);
    tcase_add_loop_test(tc, a_broker_that_is_cut_off_deletes_nothing, 0, 2);
    tcase_add_loop_test(tc, retention_goes_on_beside_an_older_release, 1, 3);
    tcase_add_loop_test(tc, a_single_broker_does_not_count_the_time_that_a_jump_skipped,
                        0, 2);
    tcase_add_loop_test(
        tc, records_stamped_within_the_time_that_a_jump_skipped_are_not_old, 0, 2);
    tcase_add_loop_test(tc, a_failed_write_of_the_history_is_repeated, 0, 2);
    tcase_add_test(tc, a_damaged_history_is_reported_and_ignored);
    tcase_add_test(tc, committed_offsets_do_not_expire_by_a_wrong_clock);
    tcase_add_test(tc, a_comparison_from_before_a_jump_does_not_confirm_it);
}
