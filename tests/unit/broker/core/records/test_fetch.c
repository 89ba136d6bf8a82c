/* SPDX-License-Identifier: Apache-2.0
 *
 * A consumer asks for what is new and waits when there is nothing: it hears of records
 * once they are safe, at the latest when its time is over, and it is never polled for. */
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "tests/unit/broker/core/asks.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct fake_wire *w;

static void begin(void)
{
    w = fake_wire_new(1);
    ask_from(0);
    ask_create(w, "t", 3);
    fake_wire_run(w);
    fake_wire_said(w);
}

static void end(void)
{
    fake_wire_free(w);
}

static struct fake_media_mood *mood(void)
{
    return fake_media_mood(fake_wire_media(w));
}

static void fill(int32_t partition, int32_t batches)
{
    for (int32_t i = 0; i < batches; i++)
        ask_produce_to(w, "t", partition, 2);
    fake_wire_run(w);
    fake_wire_said(w);
}

static uint64_t parked(void)
{
    return metric_get(fake_wire_metrics(w, 0), METRIC_FETCHES_PARKED);
}

START_TEST(what_is_there_is_given_at_once)
{
    fill(0, 3);
    ask_fetch_from(w, "t", 0, 0);
    ask_fetch_from(w, "t", 0, 3); /* in the middle of a batch: it is given whole */
    ck_assert_str_eq(fake_wire_said(w),
                     "fetch#5: topics={name='t' partitions={high_watermark=6 "
                     "batch_bytes=285}} [0..1] [2..3] [4..5]\n"
                     "fetch#6: topics={name='t' partitions={high_watermark=6 "
                     "batch_bytes=190}} [2..3] [4..5]\n");
}
END_TEST

/* What is above the watermark may be lost in a crash, so nobody sees it. */
START_TEST(fetch_waits_until_records_are_safe)
{
    ask_fetch_from(w, "t", 0, 0);
    ck_assert_uint_eq(parked(), 1);
    mood()->held = true;
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "");
    mood()->held = false;
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#3: topics={name='t' partitions={}}\n"
                     "fetch#2: topics={name='t' partitions={high_watermark=1 "
                     "batch_bytes=78}} [0..0]\n");
    ck_assert_uint_eq(parked(), 0);
}
END_TEST

START_TEST(fetch_ends_with_its_time)
{
    ask_fetch_from(w, "t", 0, 0);
    fake_wire_pass_ms(w, 499);
    ck_assert_str_eq(fake_wire_said(w), "");
    fake_wire_pass_ms(w, 1);
    ck_assert_str_eq(fake_wire_said(w), "fetch#2: topics={name='t' partitions={}}\n");
    ck_assert_uint_eq(parked(), 0);
}
END_TEST

/* Records of another partition do not disturb; too few do not answer. */
START_TEST(fetch_waits_for_as_much_as_it_wants)
{
    ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                     .partitions = {0, 1},
                                     .count = 2,
                                     .min_bytes = 200,
                                     .max_bytes = 1 << 20,
                                     .max_wait_ms = 500});
    fill(2, 5);
    fill(0, 1);
    fill(0, 1);
    ck_assert_uint_eq(parked(), 1);
    ask_produce_to(w, "t", 1, 2);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#10: topics={name='t' partitions={partition=1}}\n"
                     "fetch#2: topics={name='t' partitions={high_watermark=4 "
                     "batch_bytes=190} {partition=1 high_watermark=2 batch_bytes=95}} "
                     "[0..1] [2..3] [0..1]\n");
}
END_TEST

START_TEST(too_few_records_are_better_than_none_at_the_end)
{
    ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                     .count = 1,
                                     .min_bytes = 10000,
                                     .max_bytes = 1 << 20,
                                     .max_wait_ms = 500});
    fill(0, 1);
    fake_wire_pass_ms(w, 500);
    ck_assert_str_eq(fake_wire_said(w),
                     "fetch#2: topics={name='t' partitions={high_watermark=2 "
                     "batch_bytes=95}} [0..1]\n");
}
END_TEST

START_TEST(no_patience_no_wait)
{
    ask_fetch(w, &(struct ask_fetch){.topic = "t", .count = 1, .min_bytes = 1});
    ask_fetch(w, &(struct ask_fetch){.topic = "t", .count = 0, .max_wait_ms = 100});
    ck_assert_str_eq(fake_wire_said(w), "fetch#2: topics={name='t' partitions={}}\n"
                                        "fetch#3: topics={name='t'}\n");
}
END_TEST

START_TEST(offsets_outside_of_the_log_are_refused)
{
    fill(0, 2);
    ask_trim(w, "t", 0, 2);
    fake_wire_run(w);
    fake_wire_said(w);
    ask_fetch_from(w, "t", 0, 1);
    ask_fetch_from(w, "t", 0, 5);
    ask_fetch_from(w, "t", 3, 0);
    ask_fetch_from(w, "u", 0, 0);
    ck_assert_str_eq(fake_wire_said(w),
                     "fetch#5: topics={name='t' partitions={error=OFFSET_OUT_OF_RANGE "
                     "high_watermark=4 log_start=2}}\n"
                     "fetch#6: topics={name='t' partitions={error=OFFSET_OUT_OF_RANGE "
                     "high_watermark=4 log_start=2}}\n"
                     "fetch#7: topics={name='t' partitions={partition=3 "
                     "error=UNKNOWN_TOPIC_OR_PARTITION high_watermark=-1 log_start=-1}}\n"
                     "fetch#8: topics={name='u' "
                     "partitions={error=UNKNOWN_TOPIC_OR_PARTITION high_watermark=-1 "
                     "log_start=-1}}\n");
}
END_TEST

/* Limits are kept, except that the first batch always comes whole. */
START_TEST(limits_are_kept)
{
    fill(0, 3);
    ask_fetch(w, &(struct ask_fetch){.topic = "t", .count = 1, .max_bytes = 200});
    ask_fetch(w, &(struct ask_fetch){.topic = "t", .count = 1, .max_bytes = 1});
    ask_fetch(w,
              &(struct ask_fetch){
                  .topic = "t", .count = 1, .max_bytes = 1000, .partition_bytes = 100});
    ck_assert_str_eq(fake_wire_said(w),
                     "fetch#5: topics={name='t' partitions={high_watermark=6 "
                     "batch_bytes=190}} [0..1] [2..3]\n"
                     "fetch#6: topics={name='t' partitions={high_watermark=6 "
                     "batch_bytes=95}} [0..1]\n"
                     "fetch#7: topics={name='t' partitions={high_watermark=6 "
                     "batch_bytes=95}} [0..1]\n");
}
END_TEST

/* When there is not enough room for all, everybody has his turn. */
START_TEST(partitions_take_turns)
{
    const struct ask_fetch q = {
        .topic = "t", .partitions = {0, 1, 2}, .count = 3, .max_bytes = 1};
    unsigned seen[3] = {0};

    for (int32_t p = 0; p < 3; p++)
        fill(p, 1);
    for (int i = 0; i < 30; i++) {
        const Leat__FetchResponse *a;

        ask_fetch(w, &q);
        a = (const Leat__FetchResponse *)(const void *)fake_wire_answer(w);
        for (int p = 0; p < 3; p++)
            seen[p] += a->topics[0]->partitions[p]->batch_bytes > 0;
    }
    for (int p = 0; p < 3; p++)
        ck_assert(seen[p] >= 8);
}
END_TEST

START_TEST(cold_records_come_from_the_disk)
{
    fill(0, 2);
    fill(1, 1);
    mood()->cold = true;
    mood()->held = true;
    ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                     .partitions = {0, 1, 2},
                                     .offsets = {2, 0, 0},
                                     .count = 3,
                                     .min_bytes = 1,
                                     .max_bytes = 1 << 20,
                                     .max_wait_ms = 500});
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "");
    mood()->held = false;
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "fetch#5: topics={name='t' partitions={high_watermark=4 "
                     "batch_bytes=95} {partition=1 high_watermark=2 batch_bytes=95} "
                     "{partition=2}} [2..3] [0..1]\n");
}
END_TEST

/* While there is no room for an answer nothing is read; a small room brings a few
 * records, however many were wished for. */
START_TEST(answers_wait_for_room)
{
    fill(0, 3);
    fake_wire_allow(w, 0);
    ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                     .count = 1,
                                     .min_bytes = 200,
                                     .max_bytes = 1 << 20,
                                     .max_wait_ms = 500});
    fake_wire_pass_ms(w, 1000);
    ck_assert_str_eq(fake_wire_said(w), "");
    fake_wire_allow(w, 100);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "fetch#5: topics={name='t' partitions={high_watermark=6 "
                     "batch_bytes=95}} [0..1]\n");
}
END_TEST

/* The room for an answer is mostly less than max_bytes. That is no reason to answer. */
START_TEST(min_bytes_hold_when_the_room_is_small)
{
    const size_t rooms[] = {100, 100000};

    fill(0, 2);
    fake_wire_allow(w, rooms[_i]);
    ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                     .count = 1,
                                     .min_bytes = 250,
                                     .max_bytes = 50 << 20,
                                     .max_wait_ms = 500});
    fake_wire_pass_ms(w, 499);
    ck_assert_uint_eq(parked(), 1);
    fill(0, 1);
    ck_assert_uint_eq(fake_wire_open_requests(w), 0);
}
END_TEST

/* Eight partitions with one batch of 1,070 bytes each, on `shards` shards. */
static void fill_shards(unsigned shards)
{
    fake_wire_free(w);
    w = fake_wire_new(shards);
    ask_create(w, "t", 8);
    fake_wire_run(w);
    for (int32_t p = 0; p < 8; p++) {
        const struct ask_batch batch = {.partition = p, .records = 1, .bytes = 1000};

        ask_produce(w, &(struct ask_produce){
                           .topic = "t", .acks = -1, .batches = &batch, .count = 1});
        fake_wire_run(w);
    }
}

/* KIP-74, from memory and from disk, for the limit of the answer and that of a partition.
 * No partition is passed over for ever. */
START_TEST(one_batch_of_an_answer_may_exceed_a_limit)
{
    static const struct {
        uint32_t max_bytes, partition_bytes, batches_max;
    } rows[] = {{0, 0, 1}, {500, 0, 1}, {1500, 0, 1}, {2500, 0, 2}, {1 << 20, 500, 1}};

    fill_shards(1u << (_i / 2));
    mood()->cold = _i % 2;
    for (size_t row = 0; row < sizeof rows / sizeof rows[0]; row++) {
        unsigned served = 0;

        for (int round = 0; round < 60; round++) {
            const Leat__FetchResponse *a;
            unsigned batches = 0;

            ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                             .partitions = {0, 1, 2, 3, 4, 5, 6, 7},
                                             .count = 8,
                                             .partition_bytes = rows[row].partition_bytes,
                                             .max_bytes = rows[row].max_bytes});
            fake_wire_run(w);
            a = (const Leat__FetchResponse *)(const void *)fake_wire_answer(w);
            for (unsigned p = 0; p < 8; p++) {
                const unsigned has_batch = a->topics[0]->partitions[p]->batch_bytes > 0;

                batches += has_batch;
                served |= has_batch << p;
            }
            ck_assert(batches >= 1 && batches <= rows[row].batches_max);
            fake_wire_said(w);
        }
        ck_assert_uint_eq(served, 0xff);
    }
}
END_TEST

static size_t granted_bytes;

static bool allow_least(struct wire *wire, struct allowance *a)
{
    if (a->request->used.fetched == 0 && granted_bytes < a->least)
        granted_bytes = a->least;
    a->bytes = a->least;
    return true;
}

/* The partitions that return records, as bits. */
static unsigned fetch_within_grant(const struct ask_fetch *q)
{
    const Leat__FetchResponse *a;
    unsigned served = 0;
    size_t bytes = 0;

    granted_bytes = 0;
    fake_wire_node(w, 0)->o.wire->allow = allow_least;
    ask_fetch(w, q);
    fake_wire_run(w);
    a = (const void *)fake_wire_answer(w);
    for (unsigned p = 0; p < q->count; p++) {
        bytes += a->topics[0]->partitions[p]->batch_bytes;
        served |= (unsigned)(a->topics[0]->partitions[p]->batch_bytes > 0) << p;
    }
    ck_assert_uint_gt(bytes, 0);
    ck_assert_uint_eq(granted_bytes, bytes > 65536 ? bytes : 65536);
    return served;
}

/* Large batches take turns with small ones, from memory and from disk. */
START_TEST(a_fetch_reserves_what_it_reads)
{
    const struct ask_fetch q = {.topic = "t",
                                .partitions = {0, 1, 2, 3, 4, 5, 6, 7},
                                .offsets = {1, 1, 1},
                                .count = 8,
                                .min_bytes = 1,
                                .max_bytes = 50 << 20};
    unsigned served = 0;

    fill_shards(1u << (_i / 2));
    for (int32_t p = 0; p < 3; p++) {
        const struct ask_batch batch = {.partition = p, .records = 1, .bytes = 200000};

        ask_produce(w, &(struct ask_produce){
                           .topic = "t", .acks = -1, .batches = &batch, .count = 1});
    }
    fake_wire_run(w);
    mood()->cold = _i % 2;
    for (int round = 0; round < 30; round++)
        served |= fetch_within_grant(&q);
    ck_assert_uint_eq(served, 0xff);
}
END_TEST

/* Its wait is granted, expires, or is granted during a stop. */
START_TEST(another_brokers_fetch_waits_for_work_memory)
{
    const char *answers[] = {"[0..1]", "REQUEST_TIMED_OUT", "SHUTTING_DOWN"};
    struct memory_account *account =
        memory_account_new(memory_plan_make(32 << 20, 1, 0), NULL);
    struct node *n = fake_wire_node(w, 0);

    fill(0, 1);
    n->o.memory = account;
    memory_sample(account, 32 << 20);
    fake_wire_pose_as(w, 2);
    ask_fetch_from(w, "t", 0, 0);
    ck_assert_str_eq(fake_wire_said(w), "");
    memory_sample(account, _i == 1 ? 32 << 20 : 0);
    n->stopping = _i == 2;
    memory_run(node_memory(n), n->now.mono_ms + MEMORY_WAIT_MS);
    n->stopping = false;
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), answers[_i]));
    ck_assert_uint_eq(memory_held(node_memory(n), MEMORY_WORK), 0);
    n->o.memory = NULL;
    memory_account_free(account);
}
END_TEST

static struct allowance *over_quota;
static uint64_t charged_bytes;

/* A quota that refuses the first records that it is asked for. */
static bool allow_second_charge(struct wire *wire, struct allowance *a)
{
    charged_bytes = a->request->used.fetched;
    if (charged_bytes == 0 || over_quota != NULL)
        return true;
    over_quota = a;
    return false;
}

/* The wire lets the fetch go on with room for one batch, or with none. */
START_TEST(records_wait_until_the_quota_covers_them)
{
    fill(0, 2);
    over_quota = NULL;
    fake_wire_node(w, 0)->o.wire->allow = allow_second_charge;
    ask_fetch_from(w, "t", 0, 0);
    ck_assert_uint_eq(charged_bytes, 190);
    ck_assert_str_eq(fake_wire_said(w), "");
    ck_assert_uint_eq(over_quota->request->used.fetched, 0);
    over_quota->bytes = _i == 0 ? 100 : 0;
    over_quota->ready(over_quota);
    ck_assert_str_eq(fake_wire_said(w),
                     _i == 0 ? "fetch#4: topics={name='t' partitions={high_watermark=4 "
                               "batch_bytes=95}} [0..1]\n"
                             : "fetch#4: topics={name='t' "
                               "partitions={high_watermark=4}}\n");
    ck_assert_uint_eq(charged_bytes, _i == 0 ? 95 : 190);
}
END_TEST

/* Much may happen between two rounds, also to partitions that had nothing new when the
 * fetch was woken. */
START_TEST(topic_goes_while_there_is_no_room)
{
    fill(0, 1);
    ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                     .partitions = {0, 1},
                                     .count = 2,
                                     .min_bytes = 150,
                                     .max_bytes = 1 << 20,
                                     .max_wait_ms = 500});
    ck_assert_uint_eq(parked(), 1);
    fake_wire_allow(w, 0);
    fill(1, 1);
    ck_assert_uint_eq(parked(), 0);
    ask_delete(w, "t");
    fake_wire_run(w);
    fake_wire_said(w);
    fake_wire_allow(w, 1 << 20);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "fetch#3: topics={name='t' "
                     "partitions={error=UNKNOWN_TOPIC_OR_PARTITION high_watermark=2} "
                     "{partition=1 error=UNKNOWN_TOPIC_OR_PARTITION}}\n");
}
END_TEST

/* A broker that stops waits for nobody's memory. */
START_TEST(stop_ends_who_waits_for_room)
{
    fill(0, 1);
    fake_wire_allow(w, 0);
    ask_fetch_from(w, "t", 0, 0);
    node_stop(fake_wire_node(w, 0), fake_wire_now(w));
    fake_wire_allow(w, 1);
    ck_assert_str_eq(fake_wire_said(w), "fetch#3: SHUTTING_DOWN\n");
}
END_TEST

/* The disk is not asked for what the answer has no room for: each partition is read as a
 * whole, or in another round. */
START_TEST(cold_partitions_take_turns)
{
    const struct ask_fetch q = {
        .topic = "t", .partitions = {0, 1, 2}, .count = 3, .max_bytes = 300};
    size_t seen[3] = {0};

    for (int32_t p = 0; p < 3; p++)
        fill(p, 2);
    mood()->cold = true;
    for (int i = 0; i < 30; i++) {
        const Leat__FetchResponse *a;

        ask_fetch(w, &q);
        fake_wire_run(w);
        a = (const Leat__FetchResponse *)(const void *)fake_wire_answer(w);
        for (int p = 0; p < 3; p++) {
            size_t bytes = a->topics[0]->partitions[p]->batch_bytes;

            ck_assert(bytes == 0 || bytes == 190);
            seen[p] += bytes > 0;
        }
    }
    ck_assert_uint_eq(seen[0] + seen[1] + seen[2], 30);
    for (int p = 0; p < 3; p++)
        ck_assert(seen[p] >= 8);
}
END_TEST

START_TEST(time_may_end_during_a_cold_read)
{
    fill(0, 2);
    mood()->cold = true;
    mood()->held = true;
    ask_fetch_from(w, "t", 0, 0);
    fake_wire_pass_ms(w, 1000);
    ck_assert_str_eq(fake_wire_said(w), "");
    mood()->held = false;
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "fetch#4: topics={name='t' partitions={high_watermark=4 "
                     "batch_bytes=190}} [0..1] [2..3]\n");
}
END_TEST

START_TEST(a_trim_during_a_cold_read_puts_the_offset_out_of_range)
{
    fill(0, 2);
    mood()->cold = true;
    mood()->held = true;
    ask_fetch_from(w, "t", 0, 0);
    ask_trim(w, "t", 0, 2);
    fake_wire_run(w);
    mood()->held = false;
    fake_wire_run(w);
    ck_assert_ptr_nonnull(
        strstr(fake_wire_said(w),
               "fetch#4: topics={name='t' partitions={error=OFFSET_OUT_OF_RANGE "
               "high_watermark=4 log_start=2}}"));
}
END_TEST

START_TEST(a_search_by_time_goes_on_behind_a_trim)
{
    const char *said;

    fill(0, 2);
    mood()->cold = true;
    mood()->held = true;
    ask_list(w, "t", 0, 0);
    ask_trim(w, "t", 0, 2);
    fake_wire_run(w);
    mood()->held = false;
    fake_wire_run(w);
    said = strstr(fake_wire_said(w), "list_offsets#4: ");
    ck_assert_ptr_nonnull(said);
    ck_assert_msg(strstr(said, "partitions={offset=2 ") != NULL, "%s", said);
}
END_TEST

START_TEST(only_clients_skip_batches_without_records)
{
    fill(0, 1);
    ask_fetch_from(w, "t", 0, 0);
    ck_assert(fake_media_reads(fake_wire_media(w))->wants_records);
    fake_wire_pose_as(w, 2);
    ask_fetch_from(w, "t", 0, 0);
    ck_assert(!fake_media_reads(fake_wire_media(w))->wants_records);
}
END_TEST

START_TEST(deleted_topic_ends_the_wait)
{
    fill(1, 1);
    ask_fetch_from(w, "t", 0, 0);
    mood()->cold = true;
    ask_fetch_from(w, "t", 1, 0); /* its read is under way */
    ask_delete(w, "t");
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "fetch#4: topics={name='t' partitions={partition=1 high_watermark=2 "
        "batch_bytes=95}} [0..1]\n"
        "delete_topic#5: topic_id=<16> name='t' partitions=3 metadata_offset=28\n"
        "fetch#3: topics={name='t' partitions={error=UNKNOWN_TOPIC_OR_PARTITION}}\n");
}
END_TEST

START_TEST(stopping_broker_answers_who_waits)
{
    ask_fetch_from(w, "t", 0, 0);
    fake_wire_close(w);
    ck_assert_str_eq(fake_wire_said(w), "fetch#2: SHUTTING_DOWN\n");
    fake_wire_open(w);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, what_is_there_is_given_at_once);
    tcase_add_test(tc, fetch_waits_until_records_are_safe);
    tcase_add_test(tc, fetch_ends_with_its_time);
    tcase_add_test(tc, fetch_waits_for_as_much_as_it_wants);
    tcase_add_test(tc, too_few_records_are_better_than_none_at_the_end);
    tcase_add_test(tc, no_patience_no_wait);
    tcase_add_test(tc, offsets_outside_of_the_log_are_refused);
    tcase_add_test(tc, limits_are_kept);
    tcase_add_test(tc, partitions_take_turns);
    tcase_add_test(tc, cold_records_come_from_the_disk);
    tcase_add_test(tc, answers_wait_for_room);
    tcase_add_loop_test(tc, min_bytes_hold_when_the_room_is_small, 0, 2);
    tcase_add_loop_test(tc, one_batch_of_an_answer_may_exceed_a_limit, 0, 6);
    tcase_add_loop_test(tc, records_wait_until_the_quota_covers_them, 0, 2);
    tcase_add_loop_test(tc, a_fetch_reserves_what_it_reads, 0, 6);
    tcase_add_loop_test(tc, another_brokers_fetch_waits_for_work_memory, 0, 3);
    tcase_add_test(tc, topic_goes_while_there_is_no_room);
    tcase_add_test(tc, stop_ends_who_waits_for_room);
    tcase_add_test(tc, cold_partitions_take_turns);
    tcase_add_test(tc, time_may_end_during_a_cold_read);
    tcase_add_test(tc, a_trim_during_a_cold_read_puts_the_offset_out_of_range);
    tcase_add_test(tc, a_search_by_time_goes_on_behind_a_trim);
    tcase_add_test(tc, only_clients_skip_batches_without_records);
    tcase_add_test(tc, deleted_topic_ends_the_wait);
    tcase_add_test(tc, stopping_broker_answers_who_waits);
}
