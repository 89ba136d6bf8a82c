/* SPDX-License-Identifier: Apache-2.0
 *
 * Offset lookups, here and at another leader. The log starts at offset 3, has epoch 2 up
 * to 6 and epoch 4 up to 10, and is committed. */
#include "broker/core/records/offsets.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/records/shard_scene.h"

static struct partition *p;
static struct offset_query query;
static struct offset_question q;
static bool is_done;

static void on_query_done(struct offset_query *done)
{
    ck_assert(!is_done);
    is_done = true;
}

static void setup(void)
{
    scene_open(2);
    p = scene.records[1].local;
    scene_fill(p, 2, 6);
    scene_fill(p, 4, 10);
    partition_told(p, 10);
    log_trim(p->log, 3);
    scene_elect(1);
    query = (struct offset_query){.questions = &q, .count = 1, .done = on_query_done};
    q = (struct offset_question){.topic_id = scene.topic.id, .partition = 1};
}

static void start_lookup(int64_t timestamp_ms)
{
    is_done = false;
    q.timestamp_ms = timestamp_ms;
    offset_query_start(&scene.node, &query);
    scene_pass_ms(0);
}

static enum status finish_lookup(void)
{
    for (int reads = 0; !is_done; reads++) {
        ck_assert_int_lt(reads, 20);
        scene_sync();
        scene_pass_ms(0);
    }
    return q.status;
}

static enum status look_up(int64_t timestamp_ms)
{
    start_lookup(timestamp_ms);
    return finish_lookup();
}

START_TEST(a_lookup_gives_offset_time_and_epochs)
{
    static const struct {
        int32_t asked, offset, time_ms, epoch, previous_epoch;
    } rows[] = {{0, 3, 1003, 2, 0},
                {1005, 5, 1005, 2, 2},
                {1006, 6, 1006, 4, 2},
                {1010, 10, -1, 6, 4},
                {OFFSET_QUERY_NEWEST, 9, 1009, 4, 4},
                {OFFSET_QUERY_LATEST, 10, -1, 6, 4},
                {OFFSET_QUERY_EARLIEST, 3, -1, 6, 0}};

    scene.media->mood.cold = query.after_last_record = query.reads_last_batch = _i;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        ck_assert_int_eq(look_up(rows[i].asked), STATUS_OK);
        ck_assert_int_eq(q.offset, rows[i].offset);
        ck_assert_int_eq(q.found_timestamp_ms, rows[i].time_ms);
        ck_assert_int_eq(q.leader_epoch, rows[i].epoch);
        ck_assert_int_eq(q.previous_epoch, rows[i].previous_epoch);
    }
}
END_TEST

START_TEST(a_batch_with_the_brokers_time_is_found_as_a_whole)
{
    for (size_t i = 0; i < p->log->count; i++)
        store_u16(p->log->batches[i].buf->data + BATCH_AT_ATTRIBUTES,
                  BATCH_LOG_APPEND_TIME);
    look_up(1005);
    ck_assert(q.offset == 4 && q.found_timestamp_ms == 1005);
    look_up(0);
    ck_assert(q.offset == 3 && q.found_timestamp_ms == 1003);
}
END_TEST

START_TEST(the_end_of_an_epoch_is_known_up_to_the_current_one)
{
    static const int32_t rows[][3] = {{3, 2, 6}, {6, 6, 10}, {7, -1, -1}};

    q.of_epoch = rows[_i][0];
    ck_assert_int_eq(look_up(OFFSET_QUERY_LATEST), STATUS_OK);
    ck_assert_int_eq(q.leader_epoch, rows[_i][1]);
    ck_assert_int_eq(q.offset, rows[_i][2]);
    ck_assert_int_eq(q.previous_epoch, 0);
}
END_TEST

START_TEST(a_leader_that_is_unsure_of_the_end_tells_only_the_start)
{
    const enum status refusal = _i ? STATUS_NOT_LEADER : STATUS_OFFSET_NOT_AVAILABLE;

    scene_fill(p, 6, 12);
    scene_elect(1);
    if (_i)
        scene.node.view.leads_until_ms = 0;
    ck_assert_int_eq(look_up(OFFSET_QUERY_LATEST), refusal);
    ck_assert_int_eq(look_up(OFFSET_QUERY_EARLIEST), STATUS_OK);
    q.of_epoch = 2;
    ck_assert_int_eq(look_up(OFFSET_QUERY_EARLIEST), refusal);
}
END_TEST

START_TEST(a_lookup_ends_if_its_read_is_interrupted)
{
    static const enum status expected[] = {STATUS_SHUTTING_DOWN, STATUS_SHUTTING_DOWN,
                                           STATUS_STORAGE_FAILED, STATUS_NOT_LEADER,
                                           STATUS_UNKNOWN_TOPIC_OR_PARTITION};

    scene.media->mood.cold = query.after_last_record = query.reads_last_batch = true;
    start_lookup(_i == 0 ? OFFSET_QUERY_LATEST : 1005);
    scene.node.stopping = _i < 2;
    scene.media->mood.unreadable = _i == 2;
    if (_i >= 3)
        scene_remove_partition(1);
    if (_i == 4)
        scene_hide_topic();
    ck_assert_int_eq(finish_lookup(), expected[_i]);
    ck_assert_int_eq(q.previous_epoch, 0);
}
END_TEST

START_TEST(a_query_reads_for_sixteen_questions_at_a_time)
{
    static struct offset_question many[20];

    for (int i = 0; i < 20; i++)
        many[i] = q;
    query.questions = many;
    query.count = 20;
    scene.media->mood.cold = true;
    start_lookup(0);
    ck_assert_uint_eq(query.pending, 16);
    finish_lookup();
    ck_assert_int_eq(many[19].offset, 3);
}
END_TEST

START_TEST(another_leader_gets_the_whole_question_and_gives_the_whole_answer)
{
    Leat__ListOffsetsResponse a = LEAT__LIST_OFFSETS_RESPONSE__INIT;
    Leat__ListOffsetsTopicResult topic = LEAT__LIST_OFFSETS_TOPIC_RESULT__INIT,
                                 *topics = &topic;
    Leat__ListOffsetsResult r = LEAT__LIST_OFFSETS_RESULT__INIT, *results = &r;

    scene_elect(2);
    q.known_epoch = 7;
    ck_assert_int_eq(look_up(1005), STATUS_NOT_LEADER);
    query.anywhere = query.read_committed = query.after_last_record = true;
    q.at_most = 9;
    start_lookup(1005);
    ck_assert_str_eq(scene_text(scene_request(0)),
                     "topics={name='t' partitions={partition=1 timestamp_ms=1005 "
                     "at_most=9}} read_committed=true after_last_record=true");
    r = (Leat__ListOffsetsResult){.base = r.base,
                                  .offset = 21,
                                  .timestamp_ms = 22,
                                  .leader_epoch = 23,
                                  .previous_epoch = 24,
                                  .log_start = 25,
                                  .high_watermark = 26};
    topic.partitions = &results;
    a.topics = &topics;
    a.n_topics = topic.n_partitions = 1;
    scene_answer(&a.base, (struct bytes){0});
    ck_assert_int_eq(finish_lookup(), STATUS_OK);
    ck_assert(q.offset == 21 && q.found_timestamp_ms == 22 && q.leader_epoch == 23);
    ck_assert(q.previous_epoch == 24 && q.log_start == 25 && q.high_watermark == 26);
}
END_TEST

START_TEST(a_leader_that_cannot_be_asked_is_not_available)
{
    scene_elect(_i == 0 ? -1 : _i);
    scene.node.view.leads_until_ms = 0;
    query.anywhere = true;
    start_lookup(1005);
    if (_i == 2)
        scene_fail(STATUS_TIMED_OUT);
    ck_assert_int_eq(finish_lookup(), STATUS_LEADER_NOT_AVAILABLE);
}
END_TEST

START_TEST(a_partition_outside_the_topic_is_unknown)
{
    q.partition = _i ? 2 : -1;
    ck_assert_int_eq(look_up(0), STATUS_UNKNOWN_TOPIC_OR_PARTITION);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_close);
    tcase_add_loop_test(tc, a_lookup_gives_offset_time_and_epochs, 0, 2);
    tcase_add_test(tc, a_batch_with_the_brokers_time_is_found_as_a_whole);
    tcase_add_loop_test(tc, the_end_of_an_epoch_is_known_up_to_the_current_one, 0, 3);
    tcase_add_loop_test(tc, a_leader_that_is_unsure_of_the_end_tells_only_the_start, 0,
                        2);
    tcase_add_loop_test(tc, a_lookup_ends_if_its_read_is_interrupted, 0, 5);
    tcase_add_test(tc, a_query_reads_for_sixteen_questions_at_a_time);
    tcase_add_test(tc, another_leader_gets_the_whole_question_and_gives_the_whole_answer);
    tcase_add_loop_test(tc, a_leader_that_cannot_be_asked_is_not_available, 0, 3);
    tcase_add_loop_test(tc, a_partition_outside_the_topic_is_unknown, 0, 2);
}
