/* SPDX-License-Identifier: Apache-2.0
 *
 * Records that Kafka's clients write and read: the same log as everybody's, and errors
 * that these clients understand. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/lease.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <stdio.h>
#include <string.h>

static void begin(void)
{
    scene_begin();
    ask_create(w, "t", 3);
    fake_wire_run(w);
    fake_wire_said(w);
}

/* ---- Produce -------------------------------------------------------------------------
 */

static void produce(int16_t version, int16_t acks, const char *topic,
                    const struct ask_batch *batches, size_t count)
{
    struct kafka_produce_request *q = KAFKA_ASK(k, produce_request, 1);
    struct kafka_produce_partition *parts = KAFKA_ASK(k, produce_partition, count);
    struct slice *slices = arena_zalloc(kafka_client_arena(k), count * sizeof *slices);
    struct writer payload[8];

    ck_assert_uint_le(count, 8);
    for (size_t i = 0; i < count; i++) {
        payload[i] = writer_growing();
        parts[i].partition = batches[i].partition;
        if (batches[i].records > 0)
            ask_add_batch(&batches[i], &payload[i]);
        slices[i] = (struct slice){NULL, payload[i].data, payload[i].len};
        parts[i].records.slices = &slices[i];
        parts[i].records.slice_count = 1;
    }
    q->acks = acks;
    q->timeout_ms = 1000;
    q->topics = KAFKA_ASK(k, produce_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = topic;
    q->topics[0].partitions = parts;
    q->topics[0].n_partitions = count;
    kafka_client_ask(k, KAFKA_PRODUCE, version, q);
    for (size_t i = 0; i < count; i++)
        writer_release(&payload[i]);
}

static void note_done(struct kafka_call *c)
{
    c->done = NULL;
}

START_TEST(an_oversized_request_is_refused_for_each_partition)
{
    struct kafka_produce_partition parts[] = {{.partition = 0}, {.partition = 1}};
    struct kafka_produce_topic topic = {
        .name = "t", .n_partitions = 2, .partitions = parts};
    const struct kafka_produce_request q = {
        .acks = (int16_t)_i, .n_topics = 1, .topics = &topic};
    struct request r = {.status = STATUS_MESSAGE_TOO_LARGE};
    struct kafka_call c = {.carrier = &r,
                           .api = kafka_api(KAFKA_PRODUCE),
                           .version = 9,
                           .body = &q,
                           .done = note_done};

    kafka_request(fake_wire_node(w, 0), &c, fake_wire_now(w));
    ck_assert(c.done == NULL && (c.hang_up != NULL) == (q.acks == 0));
    for (int32_t p = 0; p < 2 && q.acks != 0; p++) {
        const struct kafka_produce_response *a = c.answer;

        ck_assert_int_eq(a->topics[0].partitions[p].partition, p);
        ck_assert_int_eq(a->topics[0].partitions[p].error, STATUS_MESSAGE_TOO_LARGE);
        ck_assert(strstr(a->topics[0].partitions[p].error_message, "memory.limit"));
    }
    kafka_release(&c);
    arena_release(&r.arena);
}
END_TEST

static void produce_to(const char *topic, int32_t partition, int32_t records,
                       int64_t time_ms)
{
    const struct ask_batch batch = {
        .partition = partition, .records = records, .bytes = 10, .time_ms = time_ms};

    produce(9, -1, topic, &batch, 1);
}

START_TEST(batches_lie_between_the_names_of_their_partitions)
{
    const struct ask_batch batches[] = {
        {.partition = 2, .records = 1, .bytes = 10},
        {.partition = 7, .records = 1, .bytes = 10},
        {.partition = 0, .records = 3, .bytes = 2000},
        {.partition = 1, .records = 0},
    };

    produce(9, -1, "t", batches, 4);
    ck_assert_str_eq(
        hear(),
        "Produce#1: topics={name='t' partitions={partition=2 log_start_offset=0} "
        "{partition=7 error=UNKNOWN_TOPIC_OR_PARTITION base_offset=-1 "
        "error_message='there is no such topic or partition'} {log_start_offset=0} "
        "{partition=1 error=INVALID_RECORD base_offset=-1 error_message='the request has "
        "no records for the partition'}}\n");
}
END_TEST

/* A broker that stops refuses all alike, before it looks at their names. */
START_TEST(a_broker_that_stops_sends_producers_away)
{
    node_stop(fake_wire_node(w, 0), fake_wire_now(w));
    produce_to("t", 0, 1, 0);
    produce_to("", 0, 1, 0);
    ck_assert_str_eq(kafka_client_heard(k),
                     "Produce#1: topics={name='t' partitions={error=NOT_LEADER "
                     "base_offset=-1 error_message='the broker is stopping'}}\n"
                     "Produce#2: topics={partitions={error=NOT_LEADER "
                     "base_offset=-1 error_message='the broker is stopping'}}\n");
}
END_TEST

/* Every version has its own fields, and errors that it knows. */
START_TEST(old_clients_hear_less)
{
    const struct ask_batch batch = {.records = 1, .bytes = 10};

    for (int16_t version = 3; version <= 9; version++)
        produce(version, -1, "nowhere", &batch, 1);
    ck_assert_str_eq(
        hear(),
        "Produce#1: topics={name='nowhere' partitions={error=UNKNOWN_TOPIC_OR_PARTITION "
        "base_offset=-1}}\n"
        "Produce#2: topics={name='nowhere' partitions={error=UNKNOWN_TOPIC_OR_PARTITION "
        "base_offset=-1}}\n"
        "Produce#3: topics={name='nowhere' partitions={error=UNKNOWN_TOPIC_OR_PARTITION "
        "base_offset=-1}}\n"
        "Produce#4: topics={name='nowhere' partitions={error=UNKNOWN_TOPIC_OR_PARTITION "
        "base_offset=-1}}\n"
        "Produce#5: topics={name='nowhere' partitions={error=UNKNOWN_TOPIC_OR_PARTITION "
        "base_offset=-1}}\n"
        "Produce#6: topics={name='nowhere' partitions={error=UNKNOWN_TOPIC_OR_PARTITION "
        "base_offset=-1 error_message='there is no such topic or partition'}}\n"
        "Produce#7: topics={name='nowhere' partitions={error=UNKNOWN_TOPIC_OR_PARTITION "
        "base_offset=-1 error_message='there is no such topic or partition'}}\n");
}
END_TEST

static const struct {
    struct ask_batch batch;
    const char *error;
} refused[] = {
    {{.records = 1, .bytes = 9, .damaged = true}, "CORRUPT_MESSAGE"},
    {{.records = 1, .attributes = 0x20}, "INVALID_RECORD"},
    {{.records = 1, .attributes = 0x08}, "INVALID_TIMESTAMP"},
    {{.records = 1, .bytes = 3000}, "MESSAGE_TOO_LARGE"},
    {{.records = 1, .producer = 7, .sequence = 3}, "STORAGE_FAILED"},
};

START_TEST(bad_batches_have_kafkas_errors)
{
    const struct kafka_produce_response *a;

    ask_create_with(w, "small", "max.message.bytes", "2048");
    fake_wire_run(w);
    produce(9, -1, "small", &refused[_i].batch, 1);
    fake_wire_run(w);
    a = kafka_client_answer(k);
    ck_assert_str_eq(status_name(a->topics[0].partitions[0].error), refused[_i].error);
    ck_assert_int_eq(a->topics[0].partitions[0].base_offset, -1);
    ck_assert_str_ne(a->topics[0].partitions[0].error_message, "");
}
END_TEST

static const struct {
    uint8_t bytes, length, magic;
    enum status error;
    const char *message;
} malformed[] = {
    {11, 23, 2, STATUS_INVALID_RECORD, "end inside the batch header"},
    {16, 23, 2, STATUS_INVALID_RECORD, "end inside the batch header"},
    {35, 13, 2, STATUS_CORRUPT_MESSAGE, "length field is too small"},
    {35, 23, 3, STATUS_CORRUPT_MESSAGE, "unknown format version"},
    {35, 23, 0, STATUS_INVALID_RECORD, "formats 0 and 1"},
    {35, 23, 1, STATUS_INVALID_RECORD, "formats 0 and 1"},
    {35, 24, 2, STATUS_INVALID_RECORD, "shorter than its length field"},
};

START_TEST(malformed_records_are_refused_with_the_reason)
{
    uint8_t set[35] = {
        [11] = malformed[_i].length, [16] = malformed[_i].magic, [26] = 255};
    struct slice slice = {NULL, set, malformed[_i].bytes};
    struct kafka_produce_request *q = KAFKA_ASK(k, produce_request, 1);
    const struct kafka_produce_response *a;

    q->acks = 1;
    q->topics = KAFKA_ASK(k, produce_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = "t";
    q->topics[0].partitions = KAFKA_ASK(k, produce_partition, 1);
    q->topics[0].n_partitions = 1;
    q->topics[0].partitions[0].records.slices = &slice;
    q->topics[0].partitions[0].records.slice_count = 1;
    kafka_client_ask(k, KAFKA_PRODUCE, 8, q);
    ck_assert_ptr_nonnull(strstr(hear(), malformed[_i].message));
    a = kafka_client_answer(k);
    ck_assert_int_eq(a->topics[0].partitions[0].error, malformed[_i].error);
}
END_TEST

/* A compacted topic wants keys; a producer is told which of its records have none. */
START_TEST(all_records_to_blame_are_named)
{
    ask_create_with(w, "compacted", "cleanup.policy", "compact");
    fake_wire_run(w);
    produce_to("compacted", 0, 2, 100);
    ck_assert_str_eq(
        hear(), "Produce#1: topics={name='compacted' partitions={error=INVALID_RECORD "
                "base_offset=-1 log_start_offset=0 record_errors={message='the record "
                "has no key, and the topic is compacted'} {index=1 message='the record "
                "has no key, and the topic is compacted'} error_message='record 0 of the "
                "batch (of 2 records that are refused) has no key; the topic is "
                "compacted, which keeps the newest record of each key'}}\n");
}
END_TEST

START_TEST(acks_are_all_one_or_none)
{
    const struct ask_batch batch = {.records = 1, .bytes = 10};

    produce(7, 2, "t", &batch, 1);
    produce(7, 1, "t", &batch, 1);
    produce(7, 0, "t", &batch, 1);
    produce(7, 0, "nowhere", &batch, 1);
    ck_assert_str_eq(
        hear(), "Produce#1: topics={name='t' partitions={error=INVALID_REQUIRED_ACKS "
                "base_offset=-1}}\n"
                "Produce#4: closed, records were refused, and the producer uses acks=0\n"
                "Produce#3: silence\n"
                "Produce#2: topics={name='t' partitions={log_start_offset=0}}\n");
}
END_TEST

START_TEST(append_time_is_told)
{
    ask_create_with(w, "stamped", "message.timestamp.type", "LogAppendTime");
    fake_wire_run(w);
    produce_to("stamped", 0, 2, 100);
    ck_assert_str_eq(hear(),
                     "Produce#1: topics={name='stamped' "
                     "partitions={log_append_ms=1700000000000 log_start_offset=0}}\n");
}
END_TEST

/* ---- Fetch ---------------------------------------------------------------------------
 */

struct ask {
    int32_t partition;
    int64_t offset;
    int32_t max_bytes;
    int32_t epoch, last_epoch;
};

static void fetch(int16_t version, const struct ask *parts, size_t count, int32_t wait_ms,
                  int32_t max_bytes)
{
    struct kafka_fetch_request *q = KAFKA_ASK(k, fetch_request, 1);

    q->max_wait_ms = wait_ms;
    q->min_bytes = 1;
    q->max_bytes = max_bytes;
    q->isolation_level = 1;
    q->topics = KAFKA_ASK(k, fetch_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = "t";
    q->topics[0].partitions = KAFKA_ASK(k, fetch_partition, count);
    q->topics[0].n_partitions = count;
    for (size_t i = 0; i < count; i++) {
        struct kafka_fetch_partition *p = &q->topics[0].partitions[i];

        p->partition = parts[i].partition;
        p->fetch_offset = parts[i].offset;
        p->max_bytes = parts[i].max_bytes ? parts[i].max_bytes : 1 << 20;
        p->current_leader_epoch = parts[i].epoch ? parts[i].epoch : -1;
        p->last_fetched_epoch = parts[i].last_epoch ? parts[i].last_epoch : -1;
    }
    kafka_client_ask(k, KAFKA_FETCH, version, q);
}

START_TEST(every_partition_asked_for_is_answered)
{
    const struct ask parts[] = {{.partition = 0},
                                {.partition = 1},
                                {.partition = 2, .offset = 1},
                                {.partition = 7},
                                {.partition = 2, .offset = 99}};

    produce_to("t", 0, 2, 100);
    produce_to("t", 2, 3, 100);
    produce_to("t", 2, 1, 100);
    hear();
    fetch(12, parts, 5, 500, 1 << 20);
    ck_assert_str_eq(hear(),
                     "Fetch#4: topics={name='t' partitions={high_watermark=2 "
                     "last_stable_offset=2 log_start_offset=0 records=[0..1]} "
                     "{partition=1 last_stable_offset=0 log_start_offset=0} {partition=2 "
                     "high_watermark=4 last_stable_offset=4 log_start_offset=0 "
                     "records=[0..2 3..3]} {partition=7 error=UNKNOWN_TOPIC_OR_PARTITION "
                     "high_watermark=-1} {partition=2 error=OFFSET_OUT_OF_RANGE "
                     "high_watermark=-1}}\n");
}
END_TEST

START_TEST(fetch_waits_for_records)
{
    fetch(4, &(struct ask){.offset = 0}, 1, 500, 1 << 20);
    ck_assert_str_eq(hear(), "");
    produce_to("t", 0, 1, 100);
    ck_assert_str_eq(hear(),
                     "Produce#2: topics={name='t' partitions={log_start_offset=0}}\n"
                     "Fetch#1: topics={name='t' partitions={high_watermark=1 "
                     "last_stable_offset=1 records=[0..0]}}\n");
    fetch(4, &(struct ask){.offset = 1}, 1, 500, 1 << 20);
    fake_wire_pass_ms(w, 500);
    ck_assert_str_eq(hear(), "Fetch#3: topics={name='t' partitions={high_watermark=1 "
                             "last_stable_offset=1}}\n");
}
END_TEST

/* From version 13 on topics have no name. */
START_TEST(topics_may_be_fetched_by_their_id)
{
    struct kafka_fetch_request *q = KAFKA_ASK(k, fetch_request, 1);
    const struct topic *topic =
        image_topic(node_image(fake_wire_node(w, 0)), bytes_of("t"));
    const struct kafka_fetch_response *a;

    produce_to("t", 0, 2, 100);
    hear();
    q->topics = KAFKA_ASK(k, fetch_topic, 3);
    q->n_topics = 3;
    q->topics[0].topic_id = topic->id;
    q->topics[1].topic_id = (struct uuid){{1, 2, 3}};
    q->topics[2].topic_id = topic->id;
    for (int i = 0; i < 3; i++) {
        q->topics[i].partitions = KAFKA_ASK(k, fetch_partition, 1);
        q->topics[i].n_partitions = 1;
    }
    q->topics[2].partitions[0].partition = 3;
    kafka_client_ask(k, KAFKA_FETCH, 16, q);
    fake_wire_run(w);
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_topics, 3);
    ck_assert(uuid_equal(a->topics[0].topic_id, topic->id));
    ck_assert_int_eq(a->topics[0].partitions[0].high_watermark, 2);
    ck_assert_int_eq(a->topics[1].partitions[0].error, STATUS_UNKNOWN_TOPIC_ID);
    ck_assert_int_eq(a->topics[2].partitions[0].error, STATUS_UNKNOWN_TOPIC_OR_PARTITION);
}
END_TEST

/* Whoever believes to have a session, perhaps with the broker that had this address
 * before, is to begin anew: what he asks for is not all that he wants. */
/* However little it wants, it gets one whole batch; else it would stand still. */
/* Java's consumer ends for good at any other error of a broker that is about to serve. */
START_TEST(consumers_survive_what_passes)
{
    const enum status passing[] = {STATUS_NOT_READY,      STATUS_SHUTTING_DOWN,
                                   STATUS_NOT_LEADER,     STATUS_LEADER_NOT_AVAILABLE,
                                   STATUS_STORAGE_FAILED, STATUS_THROTTLED};

    for (size_t i = 0; i < sizeof passing / sizeof passing[0]; i++) {
        int16_t error = kafka_record_error(passing[i], true);

        ck_assert(error == STATUS_NOT_LEADER || error == STATUS_STORAGE_FAILED);
        ck_assert_int_eq(kafka_record_error(passing[i], false), STATUS_NOT_LEADER);
    }
}
END_TEST

START_TEST(first_batch_comes_whole)
{
    const struct ask parts[] = {{.offset = 0, .max_bytes = 1},
                                {.offset = 2, .max_bytes = 1}};

    produce_to("t", 0, 2, 100);
    produce_to("t", 0, 2, 100);
    hear();
    fetch(11, parts, 2, 0, 1);
    ck_assert_str_eq(hear(),
                     "Fetch#3: topics={name='t' partitions={high_watermark=4 "
                     "last_stable_offset=4 log_start_offset=0 records=[0..1]} "
                     "{high_watermark=4 last_stable_offset=4 log_start_offset=0}}\n");
}
END_TEST

START_TEST(leader_epochs_are_compared)
{
    const struct ask newer = {.epoch = 9}, diverged = {.offset = 9, .last_epoch = 5};

    produce_to("t", 0, 2, 100);
    hear();
    fetch(12, &newer, 1, 0, 1);
    fetch(12, &diverged, 1, 0, 1);
    ck_assert_str_eq(
        hear(),
        "Fetch#2: topics={name='t' partitions={error=UNKNOWN_LEADER_EPOCH "
        "high_watermark=-1}}\n"
        "Fetch#3: topics={name='t' partitions={high_watermark=2 last_stable_offset=2 "
        "log_start_offset=0 diverging_epoch={epoch=1 end_offset=2}}}\n");
}
END_TEST

/* ---- offsets -------------------------------------------------------------------------
 */

static void list(int16_t version, const int64_t *times, size_t count)
{
    struct kafka_list_offsets_request *q = KAFKA_ASK(k, list_offsets_request, 1);

    q->topics = KAFKA_ASK(k, list_offsets_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = "t";
    q->topics[0].partitions = KAFKA_ASK(k, list_offsets_partition, count);
    q->topics[0].n_partitions = count;
    for (size_t i = 0; i < count; i++)
        q->topics[0].partitions[i].timestamp = times[i];
    kafka_client_ask(k, KAFKA_LIST_OFFSETS, version, q);
}

static void expect_offset(int64_t time, const char *told)
{
    char expected[128];
    const char *said;

    list(11, &time, 1);
    said = hear();
    snprintf(expected, sizeof expected, "partitions={%s}}\n", told);
    ck_assert_ptr_ne(strstr(said, "partitions="), NULL);
    ck_assert_str_eq(strstr(said, "partitions="), expected);
}

START_TEST(offsets_by_time)
{
    expect_offset(-1, "offset=0 leader_epoch=1"); /* nothing is there */
    expect_offset(-3, "");
    expect_offset(0, "");
    produce_to("t", 0, 3, 100);
    produce_to("t", 0, 3, 500);
    produce_to("t", 0, 3, 300);
    hear();
    expect_offset(-1, "offset=9 leader_epoch=1");
    expect_offset(-2, "offset=0 leader_epoch=1");
    expect_offset(-4, "offset=0 leader_epoch=1");
    expect_offset(-3, "timestamp=502 offset=5 leader_epoch=1");
    expect_offset(-5, "");
    expect_offset(-6, "");
    expect_offset(-7, "error=UNSUPPORTED_VERSION");
    expect_offset(0, "timestamp=100 offset=0 leader_epoch=1");
    expect_offset(501, "timestamp=501 offset=4 leader_epoch=1");
    expect_offset(102, "timestamp=102 offset=2 leader_epoch=1");
    expect_offset(503, "");
    list(1, (const int64_t[]){-1}, 1);
    ck_assert_str_eq(hear(), "ListOffsets#18: topics={name='t' partitions={offset=9}}\n");
}
END_TEST

/* A client that knows a special time only from a later version on has made a mistake. */
START_TEST(special_times_have_their_versions)
{
    static const int16_t since[] = {1, 1, 7, 8, 9, 11};

    for (int16_t version = 1; version <= 11; version++)
        for (int i = 0; i < 6; i++) {
            const struct kafka_list_offsets_response *a;

            list(version, (const int64_t[]){-1 - i}, 1);
            fake_wire_run(w);
            a = kafka_client_answer(k);
            ck_assert_int_eq(a->topics[0].partitions[0].error,
                             version < since[i] ? STATUS_UNSUPPORTED_VERSION : STATUS_OK);
        }
}
END_TEST

/* A time is looked up once for each partition. */
START_TEST(partition_named_twice_is_refused)
{
    list(7, (const int64_t[]){-1, 0}, 2);
    ck_assert_str_eq(hear(), "ListOffsets#1: topics={name='t' partitions="
                             "{error=INVALID_REQUEST} {error=INVALID_REQUEST}}\n");
}
END_TEST

/* The newest record is found wherever it lies: long ago, or in the last batch. */
START_TEST(newest_record_is_found)
{
    produce_to("t", 0, 1, 9000);
    for (int i = 0; i < 200; i++)
        produce_to("t", 0, 1, 1000 + i);
    hear();
    list(7, (const int64_t[]){-3}, 1);
    ck_assert_str_eq(hear(), "ListOffsets#202: topics={name='t' "
                             "partitions={timestamp=9000 offset=0 leader_epoch=1}}\n");
    produce_to("t", 0, 2, 9500);
    produce_to("t", 0, 2, 1500);
    hear();
    list(7, (const int64_t[]){-3}, 1);
    ck_assert_str_eq(hear(), "ListOffsets#205: topics={name='t' "
                             "partitions={timestamp=9501 offset=202 leader_epoch=1}}\n");
}
END_TEST

START_TEST(epochs_have_their_ends)
{
    struct kafka_offset_for_leader_epoch_request *q =
        KAFKA_ASK(k, offset_for_leader_epoch_request, 1);

    produce_to("t", 0, 3, 100);
    hear();
    q->topics = KAFKA_ASK(k, leader_epoch_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = "t";
    q->topics[0].partitions = KAFKA_ASK(k, leader_epoch_partition, 4);
    q->topics[0].n_partitions = 4;
    for (int i = 0; i < 4; i++)
        q->topics[0].partitions[i].leader_epoch = i - 1;
    kafka_client_ask(k, KAFKA_OFFSET_FOR_LEADER_EPOCH, 4, q);
    ck_assert_str_eq(hear(), "OffsetForLeaderEpoch#2: topics={name='t' partitions={} {} "
                             "{leader_epoch=1 end_offset=3} {}}\n");
}
END_TEST

/* ---- a broker that is cut off from the controller ---- */

static void lose_controller(int64_t lease_expired_ms)
{
    struct cluster_view *view = &fake_wire_node(w, 0)->view;

    view->heard_until_ms = view->leads_until_ms =
        fake_wire_now(w).mono_ms - lease_expired_ms;
    view->redirect_ms = view->heard_until_ms + 2001;
}

static bool was_sent_away(void)
{
    return strstr(hear(), "the client must ask another one") != NULL;
}

START_TEST(an_isolated_broker_sends_clients_away_once_it_has_nothing_to_deliver)
{
    const bool is_isolated = _i == 1;
    const int64_t expired_ms = is_isolated ? 2001 : 2000, earliest = -2, latest = -1;
    struct kafka_find_coordinator_request *find;

    /* One shard answers at once, before the node's next turn restores its view. */
    scene_end();
    w = fake_wire_new(1);
    k = kafka_client_new(w);
    ask_create(w, "t", 1);
    fake_wire_run(w);
    produce_to("t", 0, 1, 0);
    hear();
    lose_controller(expired_ms + GRACE_CLIENT);
    fetch(11, &(struct ask){.max_bytes = 1000}, 1, 0, 1000);
    ck_assert(!was_sent_away());
    lose_controller(expired_ms + GRACE_CLIENT);
    list(4, &earliest, 1);
    ck_assert(!was_sent_away());

    lose_controller(expired_ms);
    ask_fetch(w, &(struct ask_fetch){
                     .topic = "t", .offsets = {1}, .count = 1, .max_bytes = 1000});
    fake_wire_run(w);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "NOT_LEADER"));
    lose_controller(expired_ms + GRACE_CLIENT);
    fetch(11, &(struct ask){.offset = 1, .max_bytes = 1000}, 1, 0, 1000);
    ck_assert(is_isolated == was_sent_away());
    lose_controller(expired_ms + GRACE_CLIENT);
    list(4, &latest, 1);
    ck_assert(is_isolated == was_sent_away());
    lose_controller(expired_ms + GRACE_CLIENT);
    produce_to("t", 0, 1, 0);
    ck_assert(is_isolated == was_sent_away());
    lose_controller(expired_ms);
    ask_metadata(w);
    ck_assert(is_isolated == (strstr(fake_wire_said(w), "controller_id=-1") != NULL));
    lose_controller(expired_ms);
    find = KAFKA_ASK(k, find_coordinator_request, 1);
    find->key = "g";
    kafka_client_ask(k, KAFKA_FIND_COORDINATOR, 2, find);
    ck_assert(is_isolated == was_sent_away());
}
END_TEST

START_TEST(an_isolated_broker_does_not_call_a_topic_unknown)
{
    struct kafka_metadata_request *q = KAFKA_ASK(k, metadata_request, 1);

    q->topics = KAFKA_ASK(k, metadata_request_topic, 2);
    q->topics[0].name = "new";
    q->topics[1].name = "t";
    q->n_topics = (size_t)_i;
    q->allow_auto_topic_creation = false;
    lose_controller(2001);
    kafka_client_ask(k, KAFKA_METADATA, 9, q);
    ck_assert_int_eq(was_sent_away(), _i == 1);
}
END_TEST

START_TEST(with_stalled_metadata_only_a_failed_fetch_closes_the_connection)
{
    scene_end();
    w = fake_wire_new(1);
    k = kafka_client_new(w);
    ask_create(w, "t", 1);
    fake_wire_run(w);
    fake_wire_node(w, 0)->view.leads_until_ms = INT64_MIN;
    fake_wire_node(w, 0)->view.redirect_ms = INT64_MIN;
    fetch(11, &(struct ask){.offset = _i, .max_bytes = 1000}, 1, 0, 1000);
    ck_assert_int_eq(was_sent_away(), _i);
}
END_TEST

/* It has no lease and no contact yet; the node's next turn brings both. */
START_TEST(a_starting_broker_names_the_coordinator_once_it_has_joined)
{
    struct kafka_find_coordinator_request *find;

    scene_end();
    w = fake_wire_new(1);
    k = kafka_client_new(w);
    lose_controller(0);
    fake_wire_node(w, 0)->view.has_joined = false;
    find = KAFKA_ASK(k, find_coordinator_request, 1);
    find->key = "g";
    kafka_client_ask(k, KAFKA_FIND_COORDINATOR, 2, find);
    ck_assert_ptr_nonnull(strstr(hear(), "node_id=1"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_loop_test(tc, an_isolated_broker_does_not_call_a_topic_unknown, 0, 3);
    tcase_add_loop_test(
        tc, an_isolated_broker_sends_clients_away_once_it_has_nothing_to_deliver, 0, 2);
    tcase_add_loop_test(
        tc, with_stalled_metadata_only_a_failed_fetch_closes_the_connection, 0, 2);
    tcase_add_loop_test(tc, an_oversized_request_is_refused_for_each_partition, 0, 2);
    tcase_add_test(tc, a_starting_broker_names_the_coordinator_once_it_has_joined);
    tcase_add_test(tc, batches_lie_between_the_names_of_their_partitions);
    tcase_add_test(tc, a_broker_that_stops_sends_producers_away);
    tcase_add_test(tc, old_clients_hear_less);
    tcase_add_loop_test(tc, bad_batches_have_kafkas_errors, 0,
                        sizeof refused / sizeof refused[0]);
    tcase_add_loop_test(tc, malformed_records_are_refused_with_the_reason, 0,
                        sizeof malformed / sizeof malformed[0]);
    tcase_add_test(tc, all_records_to_blame_are_named);
    tcase_add_test(tc, acks_are_all_one_or_none);
    tcase_add_test(tc, append_time_is_told);
    tcase_add_test(tc, every_partition_asked_for_is_answered);
    tcase_add_test(tc, fetch_waits_for_records);
    tcase_add_test(tc, topics_may_be_fetched_by_their_id);
    tcase_add_test(tc, consumers_survive_what_passes);
    tcase_add_test(tc, first_batch_comes_whole);
    tcase_add_test(tc, leader_epochs_are_compared);
    tcase_add_test(tc, offsets_by_time);
    tcase_add_test(tc, special_times_have_their_versions);
    tcase_add_test(tc, partition_named_twice_is_refused);
    tcase_add_test(tc, newest_record_is_found);
    tcase_add_test(tc, epochs_have_their_ends);
}
