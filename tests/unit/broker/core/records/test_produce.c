/* SPDX-License-Identifier: Apache-2.0
 *
 * A producer's batch is checked, appended, and acknowledged once it is as safe as the
 * producer asked for, and not before. */
#include "broker/core/metadata/image.h"
#include "broker/core/records/strangers.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/crc32c.h"
#include "storage/segment/producers.h"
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

START_TEST(answer_waits_for_the_disk)
{
    mood()->held = true;
    ask_produce_to(w, "t", 0, 2);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "");
    mood()->held = false;
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "produce#2: topics={name='t' partitions={}}\n");
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#3: topics={name='t' partitions={base_offset=2}}\n");
}
END_TEST

/* Who asks for no answer, or for the leader's alone in a topic that prefers speed, does
 * not wait for the disk. Who asks for all replicas does, whatever the topic prefers. */
START_TEST(only_acks_below_all_can_do_without_the_disk)
{
    const struct ask_batch batch = {.records = 1, .bytes = 1};

    ask_create_with(w, "fast", "flush.messages", "1000");
    fake_wire_run(w);
    fake_wire_said(w);
    mood()->held = true;
    ask_produce(w, &(struct ask_produce){"t", .acks = 0, .batches = &batch, .count = 1});
    ask_produce(w,
                &(struct ask_produce){"fast", .acks = 1, .batches = &batch, .count = 1});
    ask_produce(w,
                &(struct ask_produce){"fast", .acks = -1, .batches = &batch, .count = 1});
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#3: topics={name='t' partitions={}}\n"
                     "produce#4: topics={name='fast' partitions={}}\n");
    mood()->held = false;
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#5: topics={name='fast' partitions={base_offset=1}}\n");
}
END_TEST

START_TEST(several_partitions_in_one_request)
{
    const struct ask_batch batches[] = {
        {.partition = 2, .records = 1, .bytes = 10},
        {.partition = 7, .records = 1, .bytes = 10},
        {.partition = 0, .records = 3, .bytes = 10},
        {.partition = 2, .records = 1, .bytes = 10},
    };

    ask_produce(w, &(struct ask_produce){
                       .topic = "t", .acks = 1, .batches = batches, .count = 4});
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={partition=2} "
                     "{partition=7 error=UNKNOWN_TOPIC_OR_PARTITION base_offset=-1 "
                     "log_start=-1} {} {partition=2 base_offset=1}}\n");
}
END_TEST

START_TEST(bad_batches_are_refused)
{
    static const struct {
        struct ask_batch batch;
        const char *error;
    } rows[] = {
        {{.records = 1, .bytes = 9, .damaged = true}, "CORRUPT_MESSAGE"},
        {{.records = 1, .attributes = 0x20}, "INVALID_RECORD"},
        {{.records = 1, .attributes = 0x20, .codec = CODEC_LZ4}, "INVALID_RECORD"},
        {{.records = 1, .attributes = 0x10, .producer = 7},
         "TRANSACTIONS_NOT_ALLOWED error_message='a transactional batch needs a "
         "transactional id in its request'"},
        {{.records = 1, .attributes = 0x10, .codec = CODEC_LZ4},
         "TRANSACTIONS_NOT_ALLOWED error_message='a transactional batch needs a "
         "transactional id in its request'"},
        {{.records = 1, .attributes = 0x08}, "INVALID_TIMESTAMP"},
        {{.records = 1, .bytes = 3000},
         "MESSAGE_TOO_LARGE error_message='the batch has 3070 bytes; the topic accepts "
         "at most 2048 (max.message.bytes)'"},
    };

    ask_create_with(w, "small", "max.message.bytes", "2048");
    fake_wire_run(w);
    fake_wire_said(w);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char wanted[256];

        snprintf(wanted, sizeof wanted,
                 "produce#%zu: topics={name='small' partitions={error=%s base_offset=-1"
                 "}}\n",
                 i + 3, rows[i].error);
        ask_produce(
            w, &(struct ask_produce){
                   .topic = "small", .acks = -1, .batches = &rows[i].batch, .count = 1});
        fake_wire_run(w);
        ck_assert_str_eq(fake_wire_said(w), wanted);
    }
    ck_assert_uint_eq(metric_get(fake_wire_metrics(w, 0), METRIC_BATCHES_REFUSED), 7);
}
END_TEST

/* Any batch that the topic allows is stored, unless brokers of the first release may have
 * to copy it. */
START_TEST(large_batches_wait_for_the_upgrade)
{
    const struct ask_batch batch = {.records = 5, .bytes = 1 << 20};
    const struct ask_produce q = {"large", .acks = -1, .batches = &batch, .count = 1};
    char why[160];

    ck_assert(!config_set(fake_wire_config(w), bytes_of("journal.file.bytes"), "4M",
                          CONFIG_FROM_FLAG, why));
    ask_create_with(w, "large", "max.message.bytes", "6M");
    fake_wire_run(w);
    fake_wire_said(w);
    fake_wire_node(w, 0)->image->level = LEVEL_OLDEST;
    ask_produce(w, &q);
    fake_wire_step(w);
    fake_wire_node(w, 0)->image->level = LEVEL_NEWEST;
    ask_produce(w, &q);
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "produce#3: topics={name='large' partitions={error=MESSAGE_TOO_LARGE "
        "error_message='the batch has 5243006 bytes; more than 4186112, the limit set by "
        "journal.file.bytes, is possible once " LEVEL_WAY "' base_offset=-1"
        "}}\n"
        "produce#4: topics={name='large' partitions={}}\n");
}
END_TEST

/* What is kept by its key needs one; whose record it was is told. */
START_TEST(compacted_topics_want_keys)
{
    static const char *const keys[] = {"ann", "bob", NULL};

    ask_create_with(w, "kept", "cleanup.policy", "compact,delete");
    fake_wire_run(w);
    fake_wire_said(w);
    ask_produce_keys(w, "kept", keys, 2);
    ask_produce_keys(w, "kept", keys, 3);
    ask_produce_to(w, "kept", 0, 4);
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "produce#4: topics={name='kept' partitions={error=INVALID_RECORD "
        "error_message='record 2 of the batch has no key; the topic is compacted, which "
        "keeps the newest record of each key' base_offset=-1 blamed=3 "
        "all_blamed={record=2 error=INVALID_RECORD}}}\n"
        "produce#5: topics={name='kept' partitions={error=INVALID_RECORD "
        "error_message='record 0 of the batch (of 4 records that are refused) has no "
        "key; "
        "the topic is compacted, which keeps the newest record of each key' "
        "base_offset=-1 blamed=1 all_blamed={error=INVALID_RECORD} {record=1 "
        "error=INVALID_RECORD} {record=2 error=INVALID_RECORD} {record=3 "
        "error=INVALID_RECORD}}}\n"
        "produce#3: topics={name='kept' partitions={}}\n");
}
END_TEST

/* A few kilobytes may hold very many records to blame, or very long ones: so much is
 * looked at in all batches together and no more, and yet none of them is stored. */
static void expect_blame(int32_t records, size_t bytes, const size_t named[static 3])
{
    struct ask_batch batches[3];
    const Leat__ProduceTopicResult *told;

    ask_alter(w, "t", 0, "cleanup.policy", "compact");
    fake_wire_run(w);
    for (int32_t i = 0; i < 3; i++)
        batches[i] = (struct ask_batch){
            .partition = i, .records = records, .bytes = bytes, .codec = CODEC_ZSTD};
    ask_produce(w,
                &(struct ask_produce){"t", .acks = -1, .batches = batches, .count = 3});
    fake_wire_run(w);
    told = ((const Leat__ProduceResponse *)(const void *)fake_wire_answer(w))->topics[0];
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(told->partitions[i]->error, STATUS_INVALID_RECORD);
        ck_assert_uint_eq(told->partitions[i]->n_all_blamed, named[i]);
    }
}

START_TEST(blame_has_an_end)
{
    expect_blame(6000, 0, (const size_t[]){6000, 4000, 0});
    expect_blame(5, 1 << 20, (const size_t[]){5, 3, 0});
}
END_TEST

START_TEST(requests_that_contradict_themselves_are_refused)
{
    const struct ask_batch batch = {.records = 1, .bytes = 1};
    const struct ask_batch nowhere = {.partition = -1, .records = 1, .bytes = 1};

    ask_produce(w, &(struct ask_produce){"t", .acks = 2, .batches = &batch, .count = 1});
    ask_produce(w, &(struct ask_produce){"t", .acks = 1, .batches = &batch, .count = 1,
                                         .surplus = "?"});
    ask_produce(w,
                &(struct ask_produce){"t", .acks = 1, .batches = &nowhere, .count = 1});
    ck_assert_str_eq(
        fake_wire_said(w),
        "produce#2: INVALID_REQUIRED_ACKS, acks must be -1, 0 or 1, not 2\n"
        "produce#3: INVALID_REQUEST, the payload is longer than its batches\n"
        "produce#4: INVALID_REQUEST, only plain records may let the broker choose the "
        "partition\n");
}
END_TEST

/* A topic deleted and created anew is not the one that the producer means. */
START_TEST(wrong_topic_id_is_refused)
{
    const struct ask_batch batch = {.records = 1, .bytes = 1};

    ask_produce(w, &(struct ask_produce){.topic = "t",
                                         .topic_id = bytes_of("0123456789abcdef"),
                                         .acks = 1,
                                         .batches = &batch,
                                         .count = 1});
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' "
                     "partitions={error=UNKNOWN_TOPIC_OR_PARTITION base_offset=-1 "
                     "log_start=-1}}\n");
}
END_TEST

/* Equal keys meet in equal partitions, whichever client wrote them; records without a key
 * stay together. */
START_TEST(broker_chooses_partitions_of_plain_records)
{
    static const char *const keys[] = {"a", "b", "a", "c"};
    static const char *const none[] = {NULL, NULL, NULL};

    ask_produce_keys(w, "t", keys, 4);
    ask_produce_keys(w, "t", none, 3);
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "produce#3: topics={name='t' partitions={partition=1 base_offset=3}}\n"
        "produce#2: topics={name='t' partitions={partition=1} "
        "{partition=2}}\n");
}
END_TEST

/* Two records of that producer with that sequence. */
static void send_as(int64_t producer, int32_t sequence)
{
    const struct ask_batch batch = {
        .records = 2, .bytes = 1, .producer = producer, .sequence = sequence};

    ask_produce(w, &(struct ask_produce){"t", .acks = -1, .timeout_ms = 1000,
                                         .batches = &batch, .count = 1});
}

static void send(int32_t sequence)
{
    send_as(7, sequence);
}

START_TEST(a_batch_sent_twice_is_stored_once)
{
    send(0);
    send(2);
    fake_wire_run(w);
    fake_wire_said(w);
    send(0); /* safe long since: answered at once */
    ck_assert_str_eq(fake_wire_said(w), "produce#4: topics={name='t' partitions={}}\n");
    send(2);
    send(4);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#5: topics={name='t' partitions={base_offset=2}}\n"
                     "produce#6: topics={name='t' partitions={base_offset=4}}\n");
    ck_assert_uint_eq(metric_get(fake_wire_metrics(w, 0), METRIC_BATCHES_IN), 3);
}
END_TEST

START_TEST(only_new_idempotency_keys_are_refused_for_memory)
{
    send_as(PRODUCER_SINGLE_USE, 0);
    fake_wire_run(w);
    mood()->has_many_producers = true;
    send_as(PRODUCER_SINGLE_USE, 0);
    send(0);
    fake_wire_run(w);
    ck_assert_ptr_null(strstr(fake_wire_said(w), "error"));
    send_as(PRODUCER_SINGLE_USE + 1, 0);
    fake_wire_run(w);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "error"));
    ck_assert_uint_eq(metric_get(fake_wire_metrics(w, 0), METRIC_BATCHES_IN), 2);
}
END_TEST

/* The first one's answer was lost on the way, or never came: the second has no more to
 * say than the first. */
START_TEST(a_batch_sent_twice_is_answered_when_the_first_is_safe)
{
    mood()->held = true;
    send(0);
    send(2);
    send(0);
    send(2);
    ck_assert_str_eq(fake_wire_said(w), "");
    mood()->held = false;
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={}}\n"
                     "produce#4: topics={name='t' partitions={}}\n"
                     "produce#3: topics={name='t' partitions={base_offset=2}}\n"
                     "produce#5: topics={name='t' partitions={base_offset=2}}\n");
}
END_TEST

/* Who is not known may begin anywhere: it was silent for long, or knew another topic of
 * that name. */
START_TEST(a_stranger_goes_on_where_it_was)
{
    fake_wire_pass_ms(w, STRANGERS_DOUBT_MS);
    send(20);
    send(22);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={}}\n"
                     "produce#3: topics={name='t' partitions={base_offset=2}}\n");
}
END_TEST

/* But nothing overtakes what was refused here, or by the leader before. */
START_TEST(nothing_overtakes_a_refused_batch)
{
    send(2);
    fake_wire_pass_ms(w, STRANGERS_DOUBT_MS);
    send(4);
    send(2);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={error=AFTER_REFUSED "
                     "base_offset=-1}}\n"
                     "produce#3: topics={name='t' partitions={error=AFTER_REFUSED "
                     "base_offset=-1}}\n"
                     "produce#4: topics={name='t' partitions={}}\n");
    mood()->full = true;
    send_as(8, 0);
    mood()->full = false;
    send_as(8, 2);
    send_as(8, 0);
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "produce#5: topics={name='t' partitions={error=DISK_FULL base_offset=-1}}\n"
        "produce#6: topics={name='t' partitions={error=AFTER_REFUSED base_offset=-1}}\n"
        "produce#7: topics={name='t' partitions={base_offset=2}}\n");
}
END_TEST

START_TEST(a_batch_out_of_order_is_refused)
{
    send(0);
    send(4);
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "produce#3: topics={name='t' partitions={error=OUT_OF_ORDER_SEQUENCE "
        "base_offset=-1}}\n"
        "produce#2: topics={name='t' partitions={}}\n");
}
END_TEST

/* Batches of one request follow each other; what stands behind a refused one is not
 * looked at. */
START_TEST(batches_of_one_request_count_in_order)
{
    const struct ask_batch batches[] = {
        {.records = 1, .bytes = 1, .producer = 7, .sequence = 0},
        {.records = 1, .bytes = 1, .producer = 7, .sequence = 1},
        {.records = 1, .bytes = 1, .producer = 7, .sequence = 0},
        {.records = 1, .bytes = 1, .producer = 7, .sequence = 3},
        {.records = 1, .bytes = 1, .producer = 7, .sequence = 2},
    };

    ask_produce(w, &(struct ask_produce){"t", .acks = -1, .timeout_ms = 1000,
                                         .batches = batches, .count = 5});
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={} {base_offset=1} {} "
                     "{error=OUT_OF_ORDER_SEQUENCE base_offset=-1} "
                     "{error=AFTER_REFUSED base_offset=-1}}\n");
}
END_TEST

START_TEST(producer_without_patience_is_told)
{
    const struct ask_batch batch = {.records = 1, .bytes = 1};

    mood()->held = true;
    ask_produce(w, &(struct ask_produce){"t", .acks = -1, .timeout_ms = 100,
                                         .batches = &batch, .count = 1});
    fake_wire_pass_ms(w, 99);
    ck_assert_str_eq(fake_wire_said(w), "");
    fake_wire_pass_ms(w, 1);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={error=REQUEST_TIMED_OUT "
                     "base_offset=-1}}\n");
    ck_assert_uint_eq(metric_get(fake_wire_metrics(w, 0), METRIC_PRODUCES_WAITING), 0);
}
END_TEST

START_TEST(broker_stamps_its_own_time_when_told_to)
{
    ask_create_with(w, "stamped", "message.timestamp.type", "LogAppendTime");
    fake_wire_run(w);
    ask_produce_to(w, "stamped", 0, 2);
    fake_wire_run(w);
    fake_wire_said(w);
    ask_list(w, "stamped", 0, 1700000000000);
    ask_fetch_from(w, "stamped", 0, 0); /* fake_wire checks the checksum */
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "fetch#5: topics={name='stamped' partitions={high_watermark=2 batch_bytes=95}} "
        "[0..1]\n"
        "list_offsets#4: topics={name='stamped' partitions={timestamp_ms=1700000000000 "
        "leader_epoch=1 high_watermark=2}}\n");
}
END_TEST

/* A clock that runs wild would keep records for ever, or have them deleted at once. Every
 * record counts, compressed or not. */
START_TEST(records_from_another_time_are_refused)
{
    static const int64_t now = 1700000000000;
    static const struct {
        int64_t time_ms;
        int32_t records;
        int32_t blamed, first;
    } rows[] = {
        {now + 60000, 1, 0, 0},   {now + 60001, 1, 1, 0},   {now + 59998, 5, 2, 3},
        {now - 3600000, 1, 0, 0}, {now - 3600001, 1, 1, 0}, {now - 3600003, 5, 3, 0},
    };

    ask_create_with(w, "timely", "message.timestamp.after.max.ms", "1m");
    ask_alter(w, "timely", 0, "message.timestamp.before.max.ms", "1h");
    fake_wire_run(w);
    for (size_t i = 0; i < 2 * sizeof rows / sizeof rows[0]; i++) {
        const struct ask_batch batch = {.records = rows[i / 2].records,
                                        .bytes = 100,
                                        .time_ms = rows[i / 2].time_ms,
                                        .codec = i % 2 ? CODEC_LZ4 : CODEC_NONE};
        const Leat__ProduceResult *told;

        ask_produce(w, &(struct ask_produce){"timely", .acks = -1, .batches = &batch,
                                             .count = 1});
        fake_wire_run(w);
        told = ((const Leat__ProduceResponse *)(const void *)fake_wire_answer(w))
                   ->topics[0]
                   ->partitions[0];
        ck_assert_int_eq(told->error,
                         rows[i / 2].blamed ? STATUS_INVALID_TIMESTAMP : STATUS_OK);
        ck_assert_uint_eq(told->n_all_blamed, (size_t)rows[i / 2].blamed);
        if (told->n_all_blamed > 0)
            ck_assert_int_eq(told->all_blamed[0]->record, rows[i / 2].first);
    }
}
END_TEST

/* What is small when it is sent may be large for whoever reads it. */
START_TEST(records_unpack_to_so_much)
{
    const struct ask_batch batches[] = {
        {.records = 2, .bytes = 900, .codec = CODEC_ZSTD},
        {.records = 2, .bytes = 1100, .codec = CODEC_ZSTD},
        {.records = 2, .bytes = 1100},
    };

    ask_create_with(w, "narrow", "max.decompressed.message.bytes", "1000");
    fake_wire_run(w);
    fake_wire_said(w);
    for (size_t i = 0; i < 3; i++)
        ask_produce(w, &(struct ask_produce){"narrow", .acks = -1, .batches = &batches[i],
                                             .count = 1});
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "produce#4: topics={name='narrow' partitions={error=INVALID_RECORD "
        "error_message='record 0 of the batch (of 2 records that are refused) "
        "decompresses to "
        "more than the topic's max.decompressed.message.bytes' base_offset=-1 blamed=1 "
        "all_blamed={error=MESSAGE_TOO_LARGE} {record=1 error=MESSAGE_TOO_LARGE}}}\n"
        "produce#3: topics={name='narrow' partitions={}}\n"
        "produce#5: topics={name='narrow' partitions={base_offset=2}}\n");
}
END_TEST

/* A producer that lies in its batch's header is corrected where that can be, and refused
 * where no consumer could read the records. */
static void produce_lying(enum codec codec, uint64_t max_timestamp, uint32_t count)
{
    const struct ask_batch batch = {
        .records = 3, .bytes = 200, .time_ms = 1000, .codec = codec};
    struct writer payload = writer_growing();
    Leat__ProduceRequest m = LEAT__PRODUCE_REQUEST__INIT;
    Leat__ProduceTopic t = LEAT__PRODUCE_TOPIC__INIT, *topics[] = {&t};
    Leat__ProducePartition part = LEAT__PRODUCE_PARTITION__INIT, *parts[] = {&part};

    part.batch_bytes = ask_add_batch(&batch, &payload);
    store_u64(payload.data + BATCH_AT_MAX_TIMESTAMP, max_timestamp);
    store_u32(payload.data + BATCH_AT_COUNT, count);
    store_u32(payload.data + BATCH_AT_LAST_OFFSET_DELTA, count - 1);
    store_u32(payload.data + BATCH_AT_CRC, crc32c(0, payload.data + BATCH_AT_ATTRIBUTES,
                                                  payload.len - BATCH_AT_ATTRIBUTES));
    m.acks = -1;
    m.topics = topics;
    m.n_topics = 1;
    t.name = (char *)(uintptr_t) "t";
    t.partitions = parts;
    t.n_partitions = 1;
    fake_wire_ask(w, 0, RPC_PRODUCE, &m.base, (struct bytes){payload.data, payload.len});
    writer_release(&payload);
    fake_wire_run(w);
}

START_TEST(headers_are_not_believed)
{
    for (int codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        produce_lying((enum codec)codec, 4000000000000, 3);
        fake_wire_said(w);
        ask_list(w, "t", 0, -3);
        fake_wire_run(w);
        ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "timestamp_ms=1002 "));
        for (uint32_t count = 1; count < 6; count++) {
            produce_lying((enum codec)codec, 1002, count);
            ck_assert_int_eq(strstr(fake_wire_said(w), "error=INVALID_RECORD") != NULL,
                             count != 3);
        }
    }
}
END_TEST

START_TEST(full_disk_refuses_and_recovers)
{
    mood()->full = true;
    ask_produce_to(w, "t", 0, 1);
    mood()->full = false;
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={error=DISK_FULL "
                     "base_offset=-1}}\n"
                     "produce#3: topics={name='t' partitions={}}\n");
}
END_TEST

/* Nobody is refused because others write much. */
START_TEST(crowded_journal_makes_producers_wait)
{
    mood()->crowded = true;
    ask_produce_to(w, "t", 0, 1);
    ask_produce_to(w, "t", 0, 2);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "");
    ck_assert_uint_eq(metric_get(fake_wire_metrics(w, 0), METRIC_PRODUCES_WAITING), 2);
    ck_assert(mood()->is_room_awaited);
    mood()->crowded = false;
    fake_wire_run(w);
    ck_assert(!mood()->is_room_awaited);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={}}\n"
                     "produce#3: topics={name='t' partitions={base_offset=1}}\n");
    ck_assert_uint_eq(metric_get(fake_wire_metrics(w, 0), METRIC_PRODUCES_WAITING), 0);
}
END_TEST

/* The time that a request has counts for both waits: for room, and for the disk. What
 * found no room in time is not stored. */
START_TEST(waiting_request_of_a_client_that_has_gone_is_not_stored)
{
    static atomic_bool has_gone;
    const struct ask_batch batch = {.records = 1, .bytes = 1};

    mood()->crowded = true;
    fake_wire_watch_client(w, &has_gone);
    ask_produce(w,
                &(struct ask_produce){"t", .acks = _i == 0 ? -1 : 0, .timeout_ms = 1000,
                                      .batches = &batch, .count = 1});
    fake_wire_run(w);
    atomic_store(&has_gone, true);
    mood()->crowded = false;
    fake_wire_pass_ms(w, 10);
    fake_wire_watch_client(w, NULL);
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    /* Without an acknowledgement it is stored all the same. */
    ck_assert_int_eq(strstr(fake_wire_said(w), "base_offset=1}") != NULL, _i);
}
END_TEST

START_TEST(producer_is_told_that_no_room_came_in_time)
{
    const struct ask_batch batch = {.records = 1, .bytes = 1};
    const struct ask_produce q = {"t", .acks = -1, .timeout_ms = 100, .batches = &batch,
                                  .count = 1};

    mood()->crowded = true;
    ask_produce(w, &q);
    fake_wire_pass_ms(w, 60);
    ask_produce(w, &q);
    fake_wire_pass_ms(w, 40);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={error=REQUEST_TIMED_OUT "
                     "base_offset=-1}}\n");
    mood()->held = true;
    mood()->crowded = false;
    fake_wire_pass_ms(w, 59);
    ck_assert_str_eq(fake_wire_said(w), "");
    fake_wire_pass_ms(w, 1);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#3: topics={name='t' partitions={error=REQUEST_TIMED_OUT "
                     "base_offset=-1}}\n");
    mood()->held = false;
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#4: topics={name='t' partitions={base_offset=1}}\n");
}
END_TEST

/* Waiting does not help against a full disk, nor against the broker's end. */
START_TEST(who_waits_for_room_is_refused_when_none_will_come)
{
    mood()->crowded = true;
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    mood()->full = true;
    fake_wire_run(w);
    mood()->full = false;
    ask_produce_to(w, "t", 0, 1);
    node_stop(fake_wire_node(w, 0), fake_wire_now(w));
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={error=DISK_FULL "
                     "base_offset=-1}}\n"
                     "produce#3: topics={name='t' partitions={error=SHUTTING_DOWN "
                     "base_offset=-1}}\n");
}
END_TEST

/* After a failed write nothing is acknowledged any more, whatever the disk says later. */
START_TEST(failed_disk_ends_all_promises)
{
    mood()->broken = true;
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_failure(w), "journal write: IO");
    mood()->broken = false;
    ask_produce_to(w, "t", 1, 1);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#3: topics={name='t' partitions={partition=1 "
                     "error=STORAGE_FAILED base_offset=-1}}\n");
    fake_wire_pass_ms(w, 30000);
    ck_assert_str_eq(fake_wire_said(w),
                     "produce#2: topics={name='t' partitions={error=REQUEST_TIMED_OUT "
                     "base_offset=-1}}\n");
}
END_TEST

START_TEST(deleted_topic_ends_the_wait)
{
    mood()->held = true;
    ask_delete(w, "t");
    fake_wire_turn(w);
    ask_produce_to(w, "t", 0, 1);
    mood()->held = false;
    fake_wire_run(w);
    ck_assert_str_eq(
        fake_wire_said(w),
        "produce#3: topics={name='t' "
        "partitions={error=UNKNOWN_TOPIC_OR_PARTITION base_offset=-1}}\n"
        "delete_topic#2: topic_id=<16> name='t' partitions=3 metadata_offset=28\n");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, answer_waits_for_the_disk);
    tcase_add_test(tc, only_acks_below_all_can_do_without_the_disk);
    tcase_add_test(tc, several_partitions_in_one_request);
    tcase_add_test(tc, bad_batches_are_refused);
    tcase_add_test(tc, large_batches_wait_for_the_upgrade);
    tcase_add_test(tc, compacted_topics_want_keys);
    tcase_add_test(tc, blame_has_an_end);
    tcase_add_test(tc, requests_that_contradict_themselves_are_refused);
    tcase_add_test(tc, wrong_topic_id_is_refused);
    tcase_add_test(tc, broker_chooses_partitions_of_plain_records);
    tcase_add_test(tc, a_batch_sent_twice_is_stored_once);
    tcase_add_test(tc, only_new_idempotency_keys_are_refused_for_memory);
    tcase_add_test(tc, a_batch_sent_twice_is_answered_when_the_first_is_safe);
    tcase_add_test(tc, a_stranger_goes_on_where_it_was);
    tcase_add_test(tc, nothing_overtakes_a_refused_batch);
    tcase_add_test(tc, a_batch_out_of_order_is_refused);
    tcase_add_test(tc, batches_of_one_request_count_in_order);
    tcase_add_test(tc, producer_without_patience_is_told);
    tcase_add_test(tc, broker_stamps_its_own_time_when_told_to);
    tcase_add_test(tc, records_from_another_time_are_refused);
    tcase_add_test(tc, headers_are_not_believed);
    tcase_add_test(tc, records_unpack_to_so_much);
    tcase_add_test(tc, full_disk_refuses_and_recovers);
    tcase_add_test(tc, crowded_journal_makes_producers_wait);
    tcase_add_loop_test(tc, waiting_request_of_a_client_that_has_gone_is_not_stored, 0,
                        2);
    tcase_add_test(tc, producer_is_told_that_no_room_came_in_time);
    tcase_add_test(tc, who_waits_for_room_is_refused_when_none_will_come);
    tcase_add_test(tc, failed_disk_ends_all_promises);
    tcase_add_test(tc, deleted_topic_ends_the_wait);
}
