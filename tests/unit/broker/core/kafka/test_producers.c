/* SPDX-License-Identifier: Apache-2.0
 *
 * Producers whose batches are numbered: who they are, and whom partitions remember. */
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static void begin(void)
{
    scene_begin();
    ask_create(w, "t", 3);
    fake_wire_run(w);
    fake_wire_said(w);
}

/* ---- InitProducerId ------------------------------------------------------------------
 */

static void init_producer(const char *transaction, int64_t id, int16_t epoch)
{
    struct kafka_init_producer_id_request *q = KAFKA_ASK(k, init_producer_id_request, 1);

    q->transactional_id = transaction;
    q->producer_id = id;
    q->producer_epoch = epoch;
    kafka_client_ask(k, KAFKA_INIT_PRODUCER_ID, 4, q);
}

START_TEST(every_producer_is_somebody_new)
{
    init_producer(NULL, -1, -1);
    init_producer(NULL, 1, 0);
    init_producer(NULL, 1, -1);
    init_producer("bank", -1, 0);
    ck_assert_str_eq(hear(), "InitProducerId#3: error=INVALID_REQUEST producer_epoch=-1\n"
                             "InitProducerId#4: error=INVALID_REQUEST producer_epoch=-1\n"
                             "InitProducerId#1: producer_id=0\n"
                             "InitProducerId#2: producer_id=1\n");
}
END_TEST

/* ---- DescribeProducers ---------------------------------------------------------------
 */

static void produce(int32_t partition, int64_t producer, int16_t epoch, int32_t sequence,
                    int32_t records)
{
    const struct ask_batch batch = {.partition = partition,
                                    .records = records,
                                    .bytes = 1,
                                    .producer = producer,
                                    .epoch = epoch,
                                    .sequence = sequence};
    const struct ask_produce q = {
        .topic = "t", .acks = -1, .timeout_ms = 1000, .batches = &batch, .count = 1};

    ask_produce(w, &q);
    fake_wire_run(w);
}

static void describe(const char *topic, int32_t *partitions, size_t count)
{
    struct kafka_describe_producers_request *q =
        KAFKA_ASK(k, describe_producers_request, 1);

    q->topics = KAFKA_ASK(k, describe_producers_topic, 1);
    q->n_topics = 1;
    q->topics[0].name = topic;
    q->topics[0].partitions = partitions;
    q->topics[0].n_partitions = count;
    kafka_client_ask(k, KAFKA_DESCRIBE_PRODUCERS, 0, q);
}

/* Neighbours lie on different shards; each tells of its own, who wrote last comes first.
 */
START_TEST(partitions_tell_whom_they_remember)
{
    int32_t partitions[] = {1, 0, 2};

    produce(0, 7, 0, 0, 3);
    produce(0, 8, 2, 0, 1);
    fake_wire_pass_ms(w, 5);
    produce(0, 7, 0, 3, 2);
    produce(1, 7, 0, 0, 1);
    produce(2, 0, 0, 0, 1); /* nobody in particular */
    describe("t", partitions, 3);
    ck_assert_str_eq(
        hear(),
        "DescribeProducers#1: topics={name='t' partitions={partition=1 producers={"
        "producer_id=7 last_sequence=0 last_timestamp=1700000000005 "
        "coordinator_epoch=-1}} {producers={producer_id=7 last_sequence=4 "
        "last_timestamp=1700000000005 coordinator_epoch=-1} {producer_id=8 "
        "producer_epoch=2 last_sequence=0 last_timestamp=1700000000000 "
        "coordinator_epoch=-1}} {partition=2}}\n");
}
END_TEST

START_TEST(who_cannot_tell_says_why)
{
    int32_t partitions[] = {0, 3, -1};

    describe("t", partitions, 3);
    describe("u", partitions, 1);
    describe("no/topic", partitions, 1);
    describe("t", NULL, 0);
    ck_assert_str_eq(
        hear(),
        "DescribeProducers#1: topics={name='t' partitions={} {partition=3 "
        "error=UNKNOWN_TOPIC_OR_PARTITION error_message='there is no such topic or "
        "partition'} {partition=-1 error=UNKNOWN_TOPIC_OR_PARTITION error_message='there "
        "is no such topic or partition'}}\n"
        "DescribeProducers#2: topics={name='u' "
        "partitions={error=UNKNOWN_TOPIC_OR_PARTITION error_message='there is no such "
        "topic or partition'}}\n"
        "DescribeProducers#3: topics={name='no/topic' partitions={error=INVALID_TOPIC "
        "error_message='the topic name is not valid: use 1 to 249 of [a-zA-Z0-9._-], not "
        "'.', '..' or an internal topic'}}\n"
        "DescribeProducers#4: topics={name='t'}\n");
}
END_TEST

/* An answer has its limit, whatever is asked: partitions share the room. */
START_TEST(room_is_shared)
{
    enum { MANY = 20000 };
    int32_t *partitions = calloc(MANY, sizeof *partitions);
    const struct kafka_describe_producers_response *a;

    ck_assert_ptr_nonnull(partitions);
    produce(0, 7, 0, 0, 1);
    produce(0, 8, 0, 0, 1);
    describe("t", partitions, MANY);
    hear();
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->topics[0].n_partitions, MANY);
    for (size_t i = 0; i < MANY; i++) {
        ck_assert_uint_eq(a->topics[0].partitions[i].n_producers, 1);
        ck_assert_int_eq(a->topics[0].partitions[i].producers[0].producer_id, 8);
    }
    free(partitions);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, every_producer_is_somebody_new);
    tcase_add_test(tc, partitions_tell_whom_they_remember);
    tcase_add_test(tc, who_cannot_tell_says_why);
    tcase_add_test(tc, room_is_shared);
}
