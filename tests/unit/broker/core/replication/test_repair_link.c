/* SPDX-License-Identifier: Apache-2.0
 *
 * The fetches of a replica with 30 records, of which 10 to 19 are damaged. */
#include "broker/core/replication/repair_link.h"
#include "storage/store/repair/repair.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static struct partition *p;
static struct repair_link *repairs;
static struct repair_script {
    enum status prepared, started; /* what storage returns */
    bool examines_again, is_unreadable;
    struct repair *write;
    unsigned ends, progress;
} script;

enum status __wrap_repair_prepare(struct log *log, int64_t after,
                                  struct repair_range *range);
enum status __wrap_repair_start(struct repair *r, struct log *log, int64_t after,
                                struct bytes data);
bool __wrap_repair_examine_again(struct log *log, int64_t from);

enum status __wrap_repair_prepare(struct log *log, int64_t after,
                                  struct repair_range *range)
{
    *range = (struct repair_range){10, 20, 500};
    return after < 20 ? script.prepared : STATUS_NOT_FOUND;
}

enum status __wrap_repair_start(struct repair *r, struct log *log, int64_t after,
                                struct bytes data)
{
    script.write = r;
    return script.started;
}

bool __wrap_repair_examine_again(struct log *log, int64_t from)
{
    return script.examines_again;
}

static void on_repair_ended(struct node *n, struct partition *ended, bool has_progressed)
{
    script.ends++;
    script.progress += has_progressed;
}

static void setup(void)
{
    scene_open(2);
    p = scene.records[1].local;
    scene_fill(p, 5, 30);
    p->damaged_ms = 1;
    script = (struct repair_script){0};
    repairs = repair_link_new(&scene.node, on_repair_ended);
}

static void teardown(void)
{
    scene_close();
    repair_link_free(repairs);
}

static bool is_asking(int32_t broker, int64_t offset, uint32_t bytes)
{
    const Leat__FetchRequest *q = scene_request(0);

    return scene.call_count == 1 && scene.calls[0]->to == broker &&
           q->max_bytes == bytes && q->topics[0]->partitions[0]->offset == offset;
}

static void answer_repair(enum status error, int64_t start, int64_t end,
                          struct bytes records)
{
    Leat__FetchResponse a = LEAT__FETCH_RESPONSE__INIT;
    Leat__FetchTopicResult topic = LEAT__FETCH_TOPIC_RESULT__INIT, *topics = &topic;
    Leat__FetchResult r = LEAT__FETCH_RESULT__INIT, *results = &r;

    r.error = error;
    r.is_unreadable = script.is_unreadable;
    r.log_start = start;
    r.high_watermark = end;
    topic.partitions = &results;
    a.topics = &topics;
    a.n_topics = topic.n_partitions = 1;
    scene_answer(&a.base, records);
}

static void answer_batch_at(int64_t offset)
{
    answer_repair(STATUS_OK, 0, 30, scene_batch(offset, 5));
}

static int fail_remaining_calls(void)
{
    int count = 0;

    for (; scene.call_count > 0; count++)
        scene_fail(STATUS_UNREACHABLE);
    return count;
}

START_TEST(each_replica_is_asked_for_the_start_the_middle_and_the_end)
{
    static const int64_t offsets[] = {10, 15, 19};

    p->healing.elsewhere_rounds = 2;
    repair_link_repair(repairs, p);
    ck_assert_str_eq(scene_text(scene_request(0)),
                     "max_bytes=500 topics={topic_id=<16> partitions={partition=1 "
                     "offset=10 max_bytes=500}} rack='r2'");
    for (int i = 0; i < 6; i++) {
        repair_link_repair(repairs, p); /* ignored while a call is in flight */
        ck_assert(is_asking(2 + i % 2, offsets[i / 2], i < 2 ? 500 : 1));
        scene_fail(STATUS_UNREACHABLE);
    }
    ck_assert(script.ends == 1 && script.progress == 0);
    ck_assert_int_eq(p->healing.searched_ms, scene.node.now.mono_ms);
    ck_assert_uint_eq(p->healing.elsewhere_rounds, 0);
}
END_TEST

START_TEST(fenced_or_unknown_brokers_and_trimmed_records_are_left_out)
{
    if (_i)
        scene.brokers[2].state = BROKER_FENCED;
    else
        scene.image.broker_count = 2;
    scene.brokers[1].rack = "";
    partition_told(p, 12);
    log_trim(p->log, 12);
    repair_link_repair(repairs, p);
    ck_assert(is_asking(2, 12, 500));
    ck_assert_str_eq(((const Leat__FetchRequest *)scene_request(0))->rack, " ");
    ck_assert_int_eq(fail_remaining_calls(), 3);
}
END_TEST

START_TEST(a_repairable_range_that_is_examined_again_is_not_probed)
{
    script.examines_again = true;
    script.prepared = _i ? STATUS_CORRUPT : STATUS_OK;
    repair_link_repair(repairs, p);
    ck_assert_int_eq(fail_remaining_calls(), _i ? 6 : 2);
}
END_TEST

START_TEST(only_a_lasting_failure_of_the_write_counts_towards_a_copy)
{
    static const enum status results[] = {STATUS_OK, STATUS_AGAIN, STATUS_NO_SPACE,
                                          STATUS_IO};
    static const unsigned rounds[] = {0, 1, 1, 2};

    p->healing.elsewhere_rounds = 1;
    repair_link_repair(repairs, p);
    answer_batch_at(10);
    ck_assert_uint_eq(scene.call_count, 0);
    script.write->done(script.write, results[_i]);
    ck_assert_int_eq(fail_remaining_calls(), _i == 3);
    ck_assert_uint_eq(script.ends, 1);
    ck_assert_uint_eq(script.progress, _i == 0);
    ck_assert_uint_eq(p->healing.elsewhere_rounds, rounds[_i]);
    ck_assert_str_eq(scene.event, _i == 0 ? "replica_repaired" : "");
    repair_link_repair(repairs, p);
    ck_assert(is_asking(2, 10, 500));
}
END_TEST

START_TEST(a_range_that_could_not_be_tried_leaves_the_search_open)
{
    script.started = STATUS_AGAIN;
    script.prepared = _i ? STATUS_AGAIN : STATUS_OK;
    repair_link_repair(repairs, p);
    if (_i == 0)
        answer_batch_at(10);
    ck_assert_int_eq(fail_remaining_calls(), _i ? 0 : 5);
    ck_assert_int_eq(p->healing.searched_ms, 0);
    ck_assert_uint_eq(p->healing.elsewhere_rounds, 0);
    script.prepared = STATUS_OK;
    repair_link_repair(repairs, p);
    fail_remaining_calls();
    ck_assert_int_eq(p->healing.searched_ms, scene.node.now.mono_ms);
}
END_TEST

START_TEST(a_read_error_of_another_replica_leaves_the_search_open)
{
    repair_link_repair(repairs, p);
    script.is_unreadable = _i == 0;
    answer_repair(STATUS_STORAGE_FAILED, 0, 30, (struct bytes){0});
    fail_remaining_calls();
    ck_assert_int_eq(p->healing.searched_ms, _i ? scene.node.now.mono_ms : 0);
}
END_TEST

START_TEST(three_rounds_in_which_a_probe_finds_the_range_lead_to_a_copy)
{
    static const int64_t offsets[] = {14, 13, 20, 14};

    if (_i == 3)
        scene.records[1].in_sync_count = 0;
    for (int round = 0; round < 3; round++) {
        ck_assert(!p->healing.needs_copy);
        repair_link_repair(repairs, p);
        scene_fail(STATUS_UNREACHABLE);
        scene_fail(STATUS_UNREACHABLE);
        answer_batch_at(offsets[_i]);
        ck_assert_int_eq(fail_remaining_calls(), _i == 0 ? 0 : 3);
    }
    ck_assert_int_eq(p->healing.needs_copy, _i == 0);
    ck_assert_int_eq(p->healing.elsewhere_ms, _i == 0 ? scene.node.now.mono_ms : 0);
    ck_assert_ptr_null(script.write);
}
END_TEST

START_TEST(a_leader_gives_up_a_range_that_was_never_committed)
{
    scene_elect(_i == 1 ? 2 : 1);
    partition_told(p, _i == 2 ? 12 : 10);
    if (_i == 3)
        scene.records[1].in_sync_count = 0;
    repair_link_repair(repairs, p);
    for (int i = 0; _i == 4 && i < 2; i++)
        scene_fail(STATUS_UNREACHABLE);
    answer_repair(STATUS_OK, 0, _i == 5 ? 11 : 10, (struct bytes){0});
    fail_remaining_calls();
    ck_assert_int_eq(p->healing.needs_copy, _i == 0);
}
END_TEST

START_TEST(an_answer_is_dropped_after_a_stop_a_deletion_or_a_recovery)
{
    p->healing.checked_leader = 2;
    if (_i < 3)
        repair_link_repair(repairs, p);
    else
        repair_link_check_leader(repairs, p);
    scene.node.stopping = _i % 3 == 0;
    p->damaged_ms = _i % 3 != 1;
    if (_i % 3 == 2)
        scene_hide_topic();
    answer_batch_at(10);
    if (scene.node.stopping)
        repair_link_repair(repairs, p);
    ck_assert(script.write == NULL && script.ends == 0 && scene.call_count == 0);
    ck_assert_int_eq(p->healing.checked_upto, 0);
}
END_TEST

START_TEST(the_check_of_the_leader_skips_what_is_damaged_here)
{
    p->healing.checked_leader = 2;
    repair_link_check_leader(repairs, p);
    ck_assert(is_asking(2, 0, 8 << 20));
    answer_batch_at(8);
    repair_link_check_leader(repairs, p);
    ck_assert(is_asking(2, 20, 8 << 20));
    p->healing.checked_leader = 3;
    answer_batch_at(28);
    repair_link_check_leader(repairs, p);
    ck_assert(is_asking(3, 20, 8 << 20));
    answer_batch_at(28);
    repair_link_check_leader(repairs, p);
    ck_assert_int_eq(p->healing.checked_upto, INT64_MAX);
    ck_assert_uint_eq(scene.call_count, 0);
}
END_TEST

static const struct {
    enum status error;
    int64_t start, end, checked;
} checks[] = {{STATUS_OK, 0, 2, INT64_MAX},
              {STATUS_OK, 0, 3, 2},
              {STATUS_OFFSET_OUT_OF_RANGE, 6, 30, 6},
              {STATUS_OFFSET_OUT_OF_RANGE, 2, 2, INT64_MAX},
              {STATUS_OFFSET_NOT_AVAILABLE, 0, 0, INT64_MAX},
              {STATUS_STORAGE_FAILED, 0, 0, 2}};

START_TEST(the_check_passes_what_the_leader_has_trimmed_or_never_had)
{
    p->healing = (struct healing){.checked_leader = 2, .checked_upto = 2};
    repair_link_check_leader(repairs, p);
    answer_repair(checks[_i].error, checks[_i].start, checks[_i].end, (struct bytes){0});
    ck_assert_int_eq(p->healing.checked_upto, checks[_i].checked);
    ck_assert_uint_eq(script.progress, checks[_i].checked > 2);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, each_replica_is_asked_for_the_start_the_middle_and_the_end);
    tcase_add_loop_test(tc, fenced_or_unknown_brokers_and_trimmed_records_are_left_out, 0,
                        2);
    tcase_add_loop_test(tc, a_repairable_range_that_is_examined_again_is_not_probed, 0,
                        2);
    tcase_add_loop_test(tc, only_a_lasting_failure_of_the_write_counts_towards_a_copy, 0,
                        4);
    tcase_add_loop_test(tc, a_range_that_could_not_be_tried_leaves_the_search_open, 0, 2);
    tcase_add_loop_test(tc, a_read_error_of_another_replica_leaves_the_search_open, 0, 2);
    tcase_add_loop_test(tc, three_rounds_in_which_a_probe_finds_the_range_lead_to_a_copy,
                        0, 4);
    tcase_add_loop_test(tc, a_leader_gives_up_a_range_that_was_never_committed, 0, 6);
    tcase_add_loop_test(tc, an_answer_is_dropped_after_a_stop_a_deletion_or_a_recovery, 0,
                        6);
    tcase_add_test(tc, the_check_of_the_leader_skips_what_is_damaged_here);
    tcase_add_loop_test(tc, the_check_passes_what_the_leader_has_trimmed_or_never_had, 0,
                        sizeof checks / sizeof *checks);
}
