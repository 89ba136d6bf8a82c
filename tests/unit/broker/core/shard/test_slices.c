/* SPDX-License-Identifier: Apache-2.0
 *
 * A few bytes can ask for much work. It is done in slices, and others are served in
 * between. */
#include "broker/core/shard/node_state.h"
#include "tests/unit/broker/core/asks.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

/* 40 MB of records in a few kilobytes. */
static const struct ask_batch large = {
    .records = 40, .bytes = 1 << 20, .time_ms = 1000, .codec = CODEC_ZSTD, .key = "key"};
static const struct ask_batch small = {
    .records = 1, .bytes = 10, .time_ms = 5000, .key = "key"};

static struct fake_wire *w;

static void begin(void)
{
    w = fake_wire_new(1);
}

static void end(void)
{
    fake_wire_free(w);
}

static void produce(const char *topic, const struct ask_batch *batch)
{
    ask_produce(w, &(struct ask_produce){
                       .topic = topic, .acks = -1, .batches = batch, .count = 1});
}

/* Somebody else asks, and hears within two turns, while nothing else is answered. */
static void expect_prompt_hello(void)
{
    const char *said;

    for (int i = 0; i < 5; i++) {
        ask_hello(w);
        fake_wire_step(w);
        fake_wire_step(w);
        said = fake_wire_said(w);
        ck_assert_str_eq(strchr(said, '\n') + 1, "");
        ck_assert(strncmp(said, "hello#", 6) == 0);
    }
}

START_TEST(others_are_answered_while_a_time_is_looked_up)
{
    ask_create(w, "t", 1);
    fake_wire_run(w);
    produce("t", &large);
    fake_wire_run(w);
    fake_wire_said(w);
    ask_list(w, "t", 0, 1039);
    expect_prompt_hello();
    fake_wire_run(w);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "offset=39 timestamp_ms=1039"));
}
END_TEST

/* What lies behind too many bytes is not looked for: the answer is early, never late. */
START_TEST(one_question_unfolds_only_so_much)
{
    struct ask_batch larger = large;

    larger.records = 80;
    ask_create(w, "t", 1);
    fake_wire_run(w);
    produce("t", &larger);
    fake_wire_run(w);
    fake_wire_said(w);
    ask_list(w, "t", 0, 1079);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "list_offsets#3: topics={name='t' partitions={timestamp_ms=1079 "
                     "leader_epoch=1 high_watermark=80}}\n");
}
END_TEST

START_TEST(others_are_answered_while_keys_are_looked_for)
{
    ask_create_with(w, "kept", "cleanup.policy", "compact");
    fake_wire_run(w);
    fake_wire_said(w);
    produce("kept", &large);
    produce("kept", &small); /* of the same client: it waits for its turn */
    expect_prompt_hello();
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='kept' partitions={}}\n"
                     "produce#3: topics={name='kept' partitions={base_offset=40}}\n");
}
END_TEST

/* Forty clients, each a batch that takes long, and another one. */
static void produce_from_many(const char *topic)
{
    static const struct ask_batch some = {
        .records = 2, .bytes = 1 << 20, .codec = CODEC_ZSTD, .key = "key"};
    static char hosts[40][16];

    for (int i = 0; i < 40; i++) {
        snprintf(hosts[i], sizeof hosts[i], "client:%d", i);
        fake_wire_ask_from(w, hosts[i]);
        produce(topic, &some);
        produce(topic, &small);
    }
}

/* What is being looked into when the broker stops is refused, not forgotten. */
START_TEST(a_stop_ends_long_work)
{
    ask_create_with(w, "kept", "cleanup.policy", "compact");
    fake_wire_run(w);
    produce("kept", &large);
    produce("kept", &small);
    produce_from_many("kept");
    fake_wire_step(w);
    fake_wire_said(w);
    fake_wire_close(w);
    ck_assert_uint_eq(fake_wire_open_requests(w), 0);
    fake_wire_open(w);
}
END_TEST

static unsigned long_slices;

static bool take_whole_turn(struct node *n, struct work *work, int64_t *bytes)
{
    long_slices++;
    *bytes = INT32_MIN;
    return false;
}

START_TEST(each_turn_serves_both_queues)
{
    static struct node node;
    struct work low[10], normal[2];

    slices_init(&node.slices);
    for (size_t i = 0; i < 10; i++) {
        low[i].run = take_whole_turn;
        work_start_low_priority(&node, &low[i]);
    }
    for (size_t i = 0; i < 2; i++) {
        normal[i].run = take_whole_turn;
        work_start(&node, &normal[i]);
    }
    slices_turn(&node);
    slices_turn(&node);
    ck_assert(TAILQ_EMPTY(&node.slices.normal));
    ck_assert_uint_eq(long_slices, 4);
    ck_assert(slices_are_pending(&node.slices));
    slices_finish(&node);
    ck_assert_uint_eq(long_slices, 12);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, each_turn_serves_both_queues);
    tcase_add_test(tc, others_are_answered_while_a_time_is_looked_up);
    tcase_add_test(tc, one_question_unfolds_only_so_much);
    tcase_add_test(tc, others_are_answered_while_keys_are_looked_for);
    tcase_add_test(tc, a_stop_ends_long_work);
}
