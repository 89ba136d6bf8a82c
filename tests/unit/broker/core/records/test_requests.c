/* SPDX-License-Identifier: Apache-2.0
 *
 * Unusual requests for records: malformed ones, ones that run out of memory, and ones
 * during which the partition changes. */
#include "broker/core/metadata/image.h"
#include "broker/core/records/offsets_remote.h"
#include "broker/core/records/produce.h"
#include "broker/core/settings/config.h"
#include "proto/base/murmur2.h"
#include "tests/support/fail_alloc.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/asks.h"

#include <string.h>

enum { PARTITIONS = 40, MEMORY_MAX = 64 * 1024 };

static struct fake_wire *w;

static void setup_shards(unsigned shards)
{
    w = fake_wire_new(shards);
    ask_from(0);
    ask_create(w, "t", PARTITIONS);
    ask_create_with(w, "compacted", "cleanup.policy", "compact");
    fake_wire_run(w);
    fake_wire_said(w);
}

static void setup(void)
{
    setup_shards(1);
}

static void teardown(void)
{
    fake_wire_free(w);
}

static struct fake_media_mood *mood(void)
{
    return fake_media_mood(fake_wire_media(w));
}

static struct topic *topic_named(const char *name)
{
    return image_topic(fake_wire_node(w, 0)->image, bytes_of(name));
}

static ProtobufCBinaryData id_of(const char *name)
{
    return (ProtobufCBinaryData){UUID_BYTES, topic_named(name)->id.id};
}

static struct partition *partition_of(const char *name, int32_t number)
{
    return topic_named(name)->partitions[number].local;
}

static void expect_said(const char *text)
{
    const char *said;

    fake_wire_run(w);
    said = fake_wire_said(w);
    ck_assert_msg(strstr(said, text) != NULL, "'%s' is not in: %s", text, said);
}

static void fill(int32_t partition, int32_t batches)
{
    for (int32_t i = 0; i < batches; i++)
        ask_produce_to(w, "t", partition, 2);
    fake_wire_run(w);
    fake_wire_said(w);
}

static void produce_batch(const char *topic, struct ask_batch batch)
{
    ask_produce(w, &(struct ask_produce){
                       .topic = topic, .acks = -1, .batches = &batch, .count = 1});
}

static void alter_topic(const char *key, const char *value)
{
    ask_alter(w, "t", 0, key, value);
    expect_said("alter");
}

/* A produce request for one partition of "t", with `count` plain records. */
struct plain {
    Leat__ProduceRequest request;
    Leat__ProduceTopic topic, *topics[1];
    Leat__ProducePartition partition, *partitions[1];
    Leat__PlainRecord records[256], *record_list[256];
    uint8_t keys[256];
};

static struct plain *plain_request(int32_t partition, size_t count)
{
    static struct plain p;

    leat__produce_request__init(&p.request);
    leat__produce_topic__init(p.topics[0] = &p.topic);
    leat__produce_partition__init(p.partitions[0] = &p.partition);
    for (size_t i = 0; i < count; i++) {
        leat__plain_record__init(p.record_list[i] = &p.records[i]);
        p.keys[i] = (uint8_t)i;
        p.records[i].key = (ProtobufCBinaryData){1, &p.keys[i]};
    }
    p.partition.partition = partition;
    p.partition.records = p.record_list;
    p.partition.n_records = count;
    p.topic.name = "t";
    p.topic.partitions = p.partitions;
    p.request.topics = p.topics;
    p.topic.n_partitions = p.request.n_topics = 1;
    p.request.acks = -1;
    return &p;
}

static void plain_send(const struct plain *p, const char *payload)
{
    fake_wire_ask(w, 0, RPC_PRODUCE, &p->request.base, bytes_of(payload));
}

/* Broker 2's fetch of partition 0. */
struct replica_fetch {
    Leat__ReplicaFetchRequest request;
    Leat__ReplicaFetchPartition partition, *partitions[1];
};

static struct replica_fetch *replica_request(const char *topic, int64_t offset,
                                             int32_t last_epoch)
{
    static struct replica_fetch f;

    leat__replica_fetch_request__init(&f.request);
    leat__replica_fetch_partition__init(f.partitions[0] = &f.partition);
    f.partition.topic_id = id_of(topic);
    f.partition.leader_epoch = partition_of(topic, 0)->leader_epoch;
    f.partition.offset = offset;
    f.partition.last_epoch = last_epoch;
    f.partition.max_bytes = f.request.max_bytes = 1024;
    f.request.node_id = 2;
    f.request.partitions = f.partitions;
    f.request.n_partitions = 1;
    return &f;
}

/* The first `count` partitions of "t". */
static const Leat__ListOffsetsRequest *list_request(size_t count, int64_t timestamp_ms)
{
    static Leat__ListOffsetsRequest request;
    static Leat__ListOffsetsTopic topic, *topics[] = {&topic};
    static Leat__ListOffsetsPartition partitions[PARTITIONS], *list[PARTITIONS];

    leat__list_offsets_request__init(&request);
    leat__list_offsets_topic__init(&topic);
    for (size_t i = 0; i < count; i++) {
        leat__list_offsets_partition__init(list[i] = &partitions[i]);
        partitions[i].partition = (int32_t)i;
        partitions[i].timestamp_ms = timestamp_ms;
    }
    topic.name = "t";
    topic.partitions = list;
    topic.n_partitions = count;
    request.topics = topics;
    request.n_topics = 1;
    return &request;
}

/* ---- produce ---------------------------------------------------------------------- */

START_TEST(keyed_records_reach_all_partitions_of_a_topic_named_by_its_id)
{
    struct plain *p = plain_request(-1, 256);
    int64_t expected[PARTITIONS] = {0};

    p->topic.name = "";
    p->topic.topic_id = id_of("t");
    plain_send(p, "");
    fake_wire_run(w);
    ck_assert_ptr_null(strstr(fake_wire_said(w), "error"));
    for (size_t i = 0; i < 256; i++)
        expected[murmur2_partition(&p->keys[i], 1, PARTITIONS)]++;
    for (int32_t i = 0; i < PARTITIONS; i++)
        ck_assert_int_eq(partition_of("t", i)->high_watermark, expected[i]);
}
END_TEST

START_TEST(one_invalid_plain_record_refuses_its_whole_batch)
{
    Leat__Header header = LEAT__HEADER__INIT, *headers[257];
    struct plain *p = plain_request(0, 3);

    for (size_t i = 0; i < 257; i++)
        headers[i] = &header;
    p->records[1].timestamp_ms = -5;
    plain_send(p, "");
    expect_said("error=INVALID_TIMESTAMP");
    p->records[1].timestamp_ms = 0;
    p->records[1].headers = headers;
    p->records[1].n_headers = 257;
    plain_send(p, "");
    expect_said("error=INVALID_RECORD");
    ck_assert_int_eq(log_end(partition_of("t", 0)->log), 0);
    p->records[1].n_headers = 256;
    plain_send(p, "");
    fake_wire_run(w);
    ck_assert_int_eq(log_end(partition_of("t", 0)->log), 3);
}
END_TEST

START_TEST(a_batch_must_be_in_the_payload_and_without_plain_records)
{
    struct plain *p = plain_request(0, 1);

    p->partition.batch_bytes = 4;
    plain_send(p, "four");
    expect_said(
        "INVALID_REQUEST, a partition has either a prebuilt batch or plain records");
    p->partition.n_records = 0;
    plain_send(p, "two");
    expect_said("INVALID_REQUEST, the payload is shorter than its batches");
}
END_TEST

START_TEST(a_batch_larger_than_a_segment_is_refused)
{
    alter_topic("max.message.bytes", "4M");
    alter_topic("segment.bytes", "1M");
    produce_batch("t", (struct ask_batch){.records = 1, .bytes = 1 << 20});
    expect_said("the topic's segment.bytes is 1048576");
    ck_assert_int_eq(log_end(partition_of("t", 0)->log), 0);
}
END_TEST

START_TEST(a_compressed_batch_with_a_wrong_checksum_is_refused)
{
    produce_batch("t",
                  (struct ask_batch){
                      .records = 9, .bytes = 99, .codec = CODEC_GZIP, .damaged = true});
    expect_said("error=CORRUPT_MESSAGE");
    ck_assert_int_eq(log_end(partition_of("t", 0)->log), 0);
}
END_TEST

/* The batch is too large when it arrives, so its records are not checked. The limit is
 * raised while it waits for room in the journal. */
START_TEST(an_unchecked_compressed_batch_is_not_stored)
{
    const struct ask_batch batch = {.records = 500, .bytes = 99, .codec = CODEC_GZIP};

    alter_topic("max.message.bytes", "200");
    mood()->crowded = true;
    produce_batch("t", batch);
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "");
    alter_topic("max.message.bytes", "1M");
    mood()->crowded = false;
    expect_said("error=NOT_LEADER");
    ck_assert_int_eq(log_end(partition_of("t", 0)->log), 0);
    produce_batch("t", batch);
    fake_wire_run(w);
    ck_assert_int_eq(log_end(partition_of("t", 0)->log), 500);
}
END_TEST

/* Record 0 lacks a key. Record 1 is too far in the future, which decides the error. */
START_TEST(the_message_names_a_record_that_has_the_reported_error)
{
    struct plain *p = plain_request(0, 2);

    p->topic.name = "compacted";
    p->records[0].null_key = true;
    p->records[1].timestamp_ms = INT64_C(1) << 50;
    ask_alter(w, "compacted", 0, "message.timestamp.after.max.ms", "1h");
    fake_wire_run(w);
    plain_send(p, "");
    expect_said("record 1 of the batch (of 2 records that are refused) has timestamp");
}
END_TEST

START_TEST(a_batch_is_refused_even_if_there_is_no_memory_to_name_its_records)
{
    const struct ask_batch keyless = {.records = 9, .bytes = 99, .codec = CODEC_GZIP};
    struct writer batch = writer_growing();
    struct produce_group group = {0};
    struct produce_part part = {.group = &group, .records.keyless = 9};

    part.batch_bytes = ask_add_batch(&keyless, &batch);
    part.batch = batch.data;
    fail_alloc_arm(1);
    ck_assert_int_eq(produce_apply_rules(&part, topic_named("compacted"),
                                         &fake_wire_config(w)->topic_defaults, 0),
                     STATUS_INVALID_RECORD);
    ck_assert(fail_alloc_disarm());
    ck_assert_uint_eq(part.blame_count, 0);
    writer_release(&batch);
}
END_TEST

START_TEST(a_batch_that_cannot_be_built_fails_the_request_but_not_the_next_one)
{
    struct plain *p = plain_request(0, 1);
    struct produce_part part = {0};
    struct arena arena;

    arena_init(&arena, 0);
    fail_alloc_arm(1);
    ck_assert_int_eq(produce_plain(fake_wire_node(w, 0), &arena, topic_named("t"),
                                   &p->partition, &part),
                     -1);
    ck_assert(fail_alloc_disarm());
    arena_release(&arena);
    plain_send(p, "");
    fake_wire_run(w);
    ck_assert_int_eq(log_end(partition_of("t", 0)->log), 1);
}
END_TEST

/* ---- fetch ------------------------------------------------------------------------ */

START_TEST(a_fetch_does_not_wait_for_more_than_fits)
{
    fill(0, 3);
    ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                     .count = 1,
                                     .min_bytes = 1000,
                                     .max_bytes = 100,
                                     .max_wait_ms = 500});
    expect_said("batch_bytes=95}} [0..1]\n");
}
END_TEST

START_TEST(a_fetch_tells_the_previous_epoch_if_asked_and_known)
{
    static const struct {
        int64_t offset;
        bool is_wanted, is_told;
    } cases[] = {{0, true, false},
                 {1, true, true},
                 {6, true, true},
                 {7, true, false},
                 {1, false, false}};

    fill(0, 3);
    ask_fetch(w, &(struct ask_fetch){.topic = "t",
                                     .count = 1,
                                     .offsets = {cases[_i].offset},
                                     .max_bytes = 1024,
                                     .wants_previous_epoch = cases[_i].is_wanted});
    fake_wire_run(w);
    ck_assert_int_eq(strstr(fake_wire_said(w), "previous_epoch=1") != NULL,
                     cases[_i].is_told);
}
END_TEST

/* The other shard's answer is under way when the record becomes visible here. */
START_TEST(a_record_committed_during_a_round_wakes_the_fetch)
{
    struct ask_fetch fetch = {
        .topic = "t", .count = 2, .min_bytes = 1, .max_bytes = 1024, .max_wait_ms = 500};

    teardown();
    setup_shards(2);
    for (int32_t i = 0; i < PARTITIONS; i++)
        fetch.partitions[node_shard_of(&topic_named("t")->id, i, 2)] = i;
    ask_produce_to(w, "t", fetch.partitions[0], 2);
    ask_fetch(w, &fetch);
    expect_said("[0..1]");
}
END_TEST

/* CORRUPT is an internal status that no client knows. */
START_TEST(damage_is_reported_as_a_storage_failure)
{
    fill(0, 3);
    mood()->cold = true;
    fake_media_lose(fake_wire_media(w), topic_named("t")->id.id, 0, 2);
    fake_wire_run(w);
    log_pass_gaps(partition_of("t", 0)->log, false); /* as while a copy is awaited */
    if (_i == 0)
        ask_fetch_from(w, "t", 0, 0);
    else
        ask_list(w, "t", 0, 0);
    expect_said("error=STORAGE_FAILED");
}
END_TEST

/* ---- replicas --------------------------------------------------------------------- */

/* Its records below the leader's start could differ from those that were committed. */
START_TEST(a_replica_with_only_trimmed_epochs_begins_anew)
{
    fill(0, 3);
    ask_trim(w, "t", 0, 2);
    expect_said("trim");
    fake_wire_pose_as(w, 2);
    fake_wire_ask(w, 0, RPC_REPLICA_FETCH, &replica_request("t", 4, 0)->request.base,
                  (struct bytes){0});
    expect_said("error=OFFSET_OUT_OF_RANGE high_watermark=-1 log_start=2");
}
END_TEST

START_TEST(a_broker_cannot_acknowledge_for_another)
{
    Leat__ReplicaAckRequest ack = LEAT__REPLICA_ACK_REQUEST__INIT;

    ack.node_id = 3;
    fake_wire_pose_as(w, 2);
    fake_wire_ask(w, 0, RPC_REPLICA_ACK, &ack.base, (struct bytes){0});
    expect_said("INVALID_REQUEST, the broker id in the request is not the sender's");
}
END_TEST

/* ---- offsets ---------------------------------------------------------------------- */

START_TEST(more_partitions_than_are_looked_up_at_once_all_get_their_offset)
{
    const Leat__ListOffsetsResponse *a;

    for (int32_t i = 0; i < PARTITIONS; i++)
        ask_produce_to(w, "t", i, i + 1);
    fake_wire_run(w);
    fake_wire_ask(w, 0, RPC_LIST_OFFSETS, &list_request(PARTITIONS, -1)->base,
                  (struct bytes){0});
    fake_wire_run(w);
    a = (const void *)fake_wire_answer(w);
    for (int32_t i = 0; i < PARTITIONS; i++)
        ck_assert_int_eq(a->topics[0]->partitions[i]->offset, i + 1);
}
END_TEST

START_TEST(the_latest_offset_is_capped_within_the_log)
{
    static const int64_t asked_and_given[][2] = {{1, 2}, {2, 2}, {4, 4}, {5, 5}, {6, 5}};

    ask_produce_to(w, "t", 0, 5);
    fake_wire_run(w);
    ask_trim(w, "t", 0, 2);
    fake_wire_run(w);
    for (size_t i = 0; i < sizeof asked_and_given / sizeof *asked_and_given; i++) {
        const Leat__ListOffsetsRequest *q = list_request(1, -1);
        const Leat__ListOffsetsResponse *a;

        q->topics[0]->partitions[0]->at_most = asked_and_given[i][0];
        fake_wire_ask(w, 0, RPC_LIST_OFFSETS, &q->base, (struct bytes){0});
        fake_wire_run(w);
        a = (const void *)fake_wire_answer(w);
        ck_assert_int_eq(a->topics[0]->partitions[0]->offset, asked_and_given[i][1]);
    }
}
END_TEST

START_TEST(a_lookup_with_a_newer_leader_epoch_is_refused)
{
    const Leat__ListOffsetsRequest *q = list_request(1, -1);

    q->topics[0]->partitions[0]->leader_epoch = partition_of("t", 0)->leader_epoch + 1;
    fake_wire_ask(w, 0, RPC_LIST_OFFSETS, &q->base, (struct bytes){0});
    expect_said("error=UNKNOWN_LEADER_EPOCH");
}
END_TEST

START_TEST(a_stop_ends_a_lookup_in_the_middle_of_a_batch)
{
    enum { RECORDS = 2000 };
    const int64_t time_ms = fake_wire_now(w).wall_ms;

    produce_batch("t", (struct ask_batch){.records = RECORDS,
                                          .bytes = 8000,
                                          .time_ms = time_ms,
                                          .codec = CODEC_GZIP});
    expect_said("partitions={}");
    ask_list(w, "t", 0, time_ms + RECORDS - 1);
    fake_wire_step(w);
    fake_wire_step(w);
    ck_assert_uint_eq(fake_wire_open_requests(w), 1);
    fake_wire_close(w);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "error=SHUTTING_DOWN"));
    fake_wire_open(w);
}
END_TEST

static struct peer_call *remote_call;

static void remote_keep_call(struct wire *wire, struct peer_call *call)
{
    remote_call = call;
}

static void remote_end(struct node *n, struct offset_query *query)
{
    query->pending--;
}

/* Trims and resets of groups use the offset, so it must not default to 0. */
START_TEST(a_leaders_malformed_or_empty_answer_gives_no_offset)
{
    struct wire wire = {.call = remote_keep_call};
    struct node asker = {.image = fake_wire_node(w, 0)->image,
                         .o = {.node_id = 2, .wire = &wire}};
    struct offset_question question = {.topic_id = topic_named("t")->id};
    struct offset_query query = {.pending = 1};

    offset_ask_leader(&asker, &query, &question, remote_end);
    ck_assert_ptr_nonnull(remote_call);
    remote_call->answer = bytes_of(_i == 0 ? "\x0a\x7f" : "");
    remote_call->done(remote_call);
    ck_assert_int_eq(question.status, STATUS_UNKNOWN);
    ck_assert_uint_eq(query.pending, 0);
}
END_TEST

/* ---- memory ----------------------------------------------------------------------- */

static struct request limited;
static bool limited_done;

static void limited_finished(struct request *r)
{
    limited_done = true;
}

static void limited_release(void)
{
    for (size_t i = 0; i < limited.slice_count; i++)
        slice_release(&limited.slices[i]);
    arena_release(&limited.arena);
}

/* Sends the request with ever more memory until it is not refused. Returns the answer,
 * which lives until limited_release. */
static const void *limited_first_answer(enum rpc_api api, const ProtobufCMessage *header,
                                        int32_t peer)
{
    for (size_t limit = 1; limit < MEMORY_MAX; limit += 16) {
        limited = (struct request){.row = rpc_api_row((uint16_t)api),
                                   .header = header,
                                   .client_id = "test",
                                   .host = "127.0.0.1:1",
                                   .peer = peer,
                                   .arrived = fake_wire_now(w),
                                   .finished = limited_finished};
        arena_init(&limited.arena, limit);
        limited_done = false;
        node_request(fake_wire_node(w, 0), &limited, fake_wire_now(w));
        fake_wire_run(w);
        ck_assert(limited_done);
        if (limited.status == STATUS_OK) {
            ck_assert_uint_gt(limit, 1);
            return limited.answer;
        }
        ck_assert_int_eq(limited.status, STATUS_THROTTLED);
        ck_assert_uint_eq(limited.slice_count, 0);
        limited_release();
    }
    ck_abort_msg("refused at every limit");
}

START_TEST(a_produce_is_answered_whole_or_refused_at_every_memory_limit)
{
    const Leat__ProduceResponse *a =
        limited_first_answer(RPC_PRODUCE, &plain_request(-1, 3)->request.base, -1);
    int64_t records = 0;

    for (size_t i = 0; i < a->topics[0]->n_partitions; i++) {
        const Leat__ProduceResult *r = a->topics[0]->partitions[i];

        ck_assert_int_eq(r->error, STATUS_OK);
        records += partition_of("t", r->partition)->high_watermark - r->base_offset;
    }
    ck_assert_int_eq(records, 3);
    limited_release();
}
END_TEST

START_TEST(a_refusal_names_all_records_or_is_retried_at_every_memory_limit)
{
    struct plain *p = plain_request(0, 2);
    const Leat__ProduceResponse *a;

    p->topic.name = "compacted";
    p->records[0].null_key = p->records[1].null_key = true;
    a = limited_first_answer(RPC_PRODUCE, &p->request.base, -1);
    ck_assert_int_eq(a->topics[0]->partitions[0]->error, STATUS_INVALID_RECORD);
    ck_assert_uint_eq(a->topics[0]->partitions[0]->n_all_blamed, 2);
    ck_assert_int_eq(log_end(partition_of("compacted", 0)->log), 0);
    limited_release();
}
END_TEST

START_TEST(a_fetch_is_answered_whole_or_refused_at_every_memory_limit)
{
    Leat__FetchRequest request = LEAT__FETCH_REQUEST__INIT;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics[] = {&topic};
    Leat__FetchPartition partition = LEAT__FETCH_PARTITION__INIT, *list[] = {&partition};
    const Leat__FetchResponse *a;

    fill(0, 1);
    partition.max_bytes = request.max_bytes = 1024;
    topic.name = "t";
    topic.partitions = list;
    request.topics = topics;
    topic.n_partitions = request.n_topics = 1;
    a = limited_first_answer(RPC_FETCH, &request.base, -1);
    ck_assert_uint_eq(a->topics[0]->partitions[0]->batch_bytes, 95);
    ck_assert_uint_eq(limited.slices[0].len, 95);
    limited_release();
}
END_TEST

START_TEST(offsets_are_answered_whole_or_refused_at_every_memory_limit)
{
    const Leat__ListOffsetsResponse *a;

    fill(1, 1);
    a = limited_first_answer(RPC_LIST_OFFSETS, &list_request(2, -1)->base, -1);
    ck_assert_uint_eq(a->topics[0]->n_partitions, 2);
    ck_assert_int_eq(a->topics[0]->partitions[1]->offset, 2);
    limited_release();
}
END_TEST

START_TEST(a_replica_is_answered_whole_or_refused_at_every_memory_limit)
{
    Leat__ReplicaAckRequest ack = LEAT__REPLICA_ACK_REQUEST__INIT;
    const Leat__ReplicaFetchResponse *a;

    fill(0, 1);
    a = limited_first_answer(RPC_REPLICA_FETCH, &replica_request("t", 9, 1)->request.base,
                             2);
    ck_assert_uint_eq(a->n_partitions, 1);
    ck_assert_int_eq(a->partitions[0]->diverging_end, 2);
    limited_release();
    ack.node_id = 2;
    ck_assert_ptr_nonnull(limited_first_answer(RPC_REPLICA_ACK, &ack.base, 2));
    limited_release();
}
END_TEST

START_TEST(a_read_whose_offset_is_trimmed_meanwhile_is_out_of_range)
{
    fill(0, 3);
    mood()->cold = mood()->held = true;
    ask_fetch_from(w, "t", 0, 0);
    log_trim(partition_of("t", 0)->log, 4);
    mood()->held = false;
    expect_said("error=OFFSET_OUT_OF_RANGE");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, damage_is_reported_as_a_storage_failure, 0, 2);
    tcase_add_loop_test(tc, a_leaders_malformed_or_empty_answer_gives_no_offset, 0, 2);
    tcase_add_test(tc, keyed_records_reach_all_partitions_of_a_topic_named_by_its_id);
    tcase_add_test(tc, one_invalid_plain_record_refuses_its_whole_batch);
    tcase_add_test(tc, a_batch_must_be_in_the_payload_and_without_plain_records);
    tcase_add_test(tc, a_batch_larger_than_a_segment_is_refused);
    tcase_add_test(tc, a_compressed_batch_with_a_wrong_checksum_is_refused);
    tcase_add_test(tc, an_unchecked_compressed_batch_is_not_stored);
    tcase_add_test(tc, the_message_names_a_record_that_has_the_reported_error);
    tcase_add_test(tc, a_batch_is_refused_even_if_there_is_no_memory_to_name_its_records);
    tcase_add_test(tc,
                   a_batch_that_cannot_be_built_fails_the_request_but_not_the_next_one);
    tcase_add_test(tc, a_fetch_does_not_wait_for_more_than_fits);
    tcase_add_loop_test(tc, a_fetch_tells_the_previous_epoch_if_asked_and_known, 0, 5);
    tcase_add_test(tc, a_record_committed_during_a_round_wakes_the_fetch);
    tcase_add_test(tc, a_replica_with_only_trimmed_epochs_begins_anew);
    tcase_add_test(tc, a_broker_cannot_acknowledge_for_another);
    tcase_add_test(tc, more_partitions_than_are_looked_up_at_once_all_get_their_offset);
    tcase_add_test(tc, the_latest_offset_is_capped_within_the_log);
    tcase_add_test(tc, a_lookup_with_a_newer_leader_epoch_is_refused);
    tcase_add_test(tc, a_stop_ends_a_lookup_in_the_middle_of_a_batch);
    tcase_add_test(tc, a_produce_is_answered_whole_or_refused_at_every_memory_limit);
    tcase_add_test(tc, a_refusal_names_all_records_or_is_retried_at_every_memory_limit);
    tcase_add_test(tc, a_fetch_is_answered_whole_or_refused_at_every_memory_limit);
    tcase_add_test(tc, offsets_are_answered_whole_or_refused_at_every_memory_limit);
    tcase_add_test(tc, a_replica_is_answered_whole_or_refused_at_every_memory_limit);
    tcase_add_test(tc, a_read_whose_offset_is_trimmed_meanwhile_is_out_of_range);
}
