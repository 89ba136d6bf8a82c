/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/state/group.h"
#include "tests/unit/broker/core/transaction/scene.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/request.h"

static const char *describe_producers_on_follower(void)
{
    Leat__DescribeProducersRequest q = LEAT__DESCRIBE_PRODUCERS_REQUEST__INIT;
    Leat__ProducersTopic t = LEAT__PRODUCERS_TOPIC__INIT, *list[] = {&t};
    int32_t partition = 0;

    t.name = "t";
    t.partitions = &partition;
    t.n_partitions = q.n_topics = 1;
    q.topics = list;
    q.any_replica = true;
    fake_wire_ask(fleet_wire(scene, 3), 0, RPC_DESCRIBE_PRODUCERS, &q.base,
                  (struct bytes){0});
    return scene_await(3);
}

START_TEST(readers_wait_for_the_commit)
{
    EXPECT_NO(scene_send(&producer, "t"), "error");
    EXPECT_NO(scene_send(&producer, "u"), "error");
    EXPECT(scene_read("t", 0), "high_watermark=1 unstable=1}");
    EXPECT(scene_describe(&producer), "state='ongoing'");
    EXPECT(scene_describe(&producer), "topic='u'");
    ask_producers(fleet_wire(scene, 2), "t", 0);
    EXPECT(scene_await(2), "is_in_transaction");
    EXPECT(describe_producers_on_follower(), "is_in_transaction");
    ask_logs(fleet_wire(scene, 1));
    EXPECT(scene_await(1), "unstable=1 blocking_producer=");
    ask_fetch(fleet_wire(scene, 2), &(struct ask_fetch){.topic = "t",
                                                        .count = 1,
                                                        .min_bytes = 1,
                                                        .max_bytes = 1000,
                                                        .max_wait_ms = 60000,
                                                        .read_committed = true});
    EXPECT(scene_finish(&producer, true), "producer_epoch=1");
    EXPECT(scene_await(2), "[0..0] [1..1]");
    EXPECT_NO(scene_read("u", 0), "aborted");
    EXPECT(scene_describe(&producer), "state='committed'");

    producer.is.producer_epoch = 0; /* the answer was lost */
    EXPECT(scene_send(&producer, "t"), "INVALID_PRODUCER_EPOCH");
    EXPECT(scene_finish(&producer, false), "INVALID_TRANSACTION_STATE");
    EXPECT(scene_finish(&producer, true), "producer_epoch=1");
    EXPECT(scene_finish(&producer, true), "INVALID_TRANSACTION_STATE");
    EXPECT(scene_finish(&producer, false), "producer_epoch=2");
}
END_TEST

START_TEST(version_1_adds_partitions_and_keeps_its_epoch)
{
    producer.is.is_version_1 = true;
    EXPECT(scene_send(&producer, "t"), "INVALID_TRANSACTION_STATE");
    EXPECT(scene_add(&producer, "none", ""), "UNKNOWN_TOPIC");
    EXPECT(scene_add(&producer, "__groups", ""), "TOPIC_AUTHORIZATION_FAILED");
    for (int i = 0; i < 2; i++) {
        EXPECT_NO(scene_add(&producer, "t", group_in_partition(0, 0)), "error");
        EXPECT_NO(scene_send(&producer, "t"), "error");
        EXPECT(scene_send(&producer, "u"), "INVALID_TRANSACTION_STATE");
        scene_commit_offset(&producer, 7 + i);
        EXPECT(scene_finish(&producer, i == 0), "producer_id=");
        EXPECT(scene_finish(&producer, i == 0), "producer_id=");
        EXPECT(scene_finish(&producer, i != 0), "INVALID_TRANSACTION_STATE");
    }
    ck_assert_int_eq(producer.is.producer_epoch, 0);
    EXPECT(scene_read("t", 0), "aborted_offsets=2}");
    EXPECT(scene_stable_offset(), "offset=7");
}
END_TEST

START_TEST(a_new_producer_fences_the_old_one)
{
    struct scene_producer successor;

    scene_send(&producer, "t");
    EXPECT(scene_init(&successor, 0), "producer_epoch=2");
    EXPECT(scene_read("t", 0), "aborted_offsets=0}");
    EXPECT(scene_send(&producer, "t"), "INVALID_PRODUCER_EPOCH");
    EXPECT(scene_commit_offset(&producer, 1), "INVALID_PRODUCER_EPOCH");
    EXPECT(scene_finish(&producer, false), "PRODUCER_FENCED");
    EXPECT(scene_renew(&producer), "PRODUCER_FENCED");
}
END_TEST

START_TEST(the_timeout_survives_a_new_coordinator)
{
    Leat__TransactionEndRequest late = LEAT__TRANSACTION_END_REQUEST__INIT;

    ask_set(fleet_wire(scene, 4), "transaction.warning.ms", "1s");
    scene_send(&producer, "t");
    fleet_pass_in_steps(scene, SCENE_TIMEOUT_MS - 4000, 50);
    scene_move_coordinator(4);
    fleet_pass_in_steps(scene, 2000, 50);
    EXPECT(fake_wire_logged(fleet_wire(scene, 4)), producer.id);
    EXPECT(scene_describe(&producer), "state='ongoing'");
    fleet_pass_in_steps(scene, 1000, 50);
    EXPECT(scene_read("t", 0), "aborted_offsets=0}");
    EXPECT(scene_finish(&producer, true), "INVALID_TRANSACTION_STATE");
    late.producer = &producer.is;
    late.commit = late.fences_late_commit = true;
    EXPECT(scene_ask(RPC_TRANSACTION_END, &late.base), "PRODUCER_FENCED");
    EXPECT(scene_renew(&producer), "producer_epoch=1");
}
END_TEST

START_TEST(the_last_epoch_brings_a_new_producer_id)
{
    struct scene_producer before;

    transaction_find(&scene_groups()->transactions, producer.id)->state.producer.epoch =
        producer.is.producer_epoch = 32766;
    EXPECT_NO(scene_send(&producer, "t"), "error");
    before = producer;
    scene_finish(&producer, true);
    ck_assert_int_ne(producer.is.producer_id, before.is.producer_id);
    ck_assert_int_eq(producer.is.producer_epoch, 0);
    scene_finish(&before, true);
    ck_assert_int_eq(producer.is.producer_id, before.is.producer_id);
    EXPECT(scene_read("t", 0), "[0..0] [1..1]");
    EXPECT_NO(scene_read("t", 0), "aborted");
}
END_TEST

START_TEST(an_operator_aborts)
{
    Leat__TransactionAbortRequest q = LEAT__TRANSACTION_ABORT_REQUEST__INIT;

    EXPECT(scene_ask(RPC_TRANSACTION_ABORT, &q.base), "INVALID_REQUEST");
    q.transactional_id = group_in_partition(0, 1);
    EXPECT(scene_ask(RPC_TRANSACTION_ABORT, &q.base), "NOT_FOUND");
    q.transactional_id = "";
    q.producer_id = producer.is.producer_id + 16;
    EXPECT(scene_ask(RPC_TRANSACTION_ABORT, &q.base), "NOT_FOUND");
    q.producer_id = producer.is.producer_id;
    EXPECT(scene_ask(RPC_TRANSACTION_ABORT, &q.base), "no open transaction");
    scene_send(&producer, "t");
    q.producer_epoch = 1;
    EXPECT(scene_ask(RPC_TRANSACTION_ABORT, &q.base), "INVALID_PRODUCER_EPOCH");
    q.producer_epoch = 0;
    scene_ask(RPC_TRANSACTION_ABORT, &q.base);
    EXPECT(scene_finish(&producer, true), "INVALID_TRANSACTION_STATE");
    EXPECT(scene_read("t", 0), "aborted_offsets=0}");
}
END_TEST

START_TEST(invalid_batches_are_refused)
{
    struct ask_batch b[2] = {{.records = 1, .producer = producer.is.producer_id}};
    struct ask_produce q = {.topic = "t",
                            .acks = 1,
                            .batches = b,
                            .count = 1,
                            .transactional_id = producer.id};
    struct fake_wire *w = fleet_wire(scene, 2);

    ask_produce(w, &q);
    EXPECT(scene_await(2), "only within a transaction");
    b[0].attributes = BATCH_TRANSACTIONAL;
    ask_produce(w, &q);
    EXPECT(scene_await(2), "INVALID_REQUIRED_ACKS");
    q.acks = -1;
    q.count = 2;
    b[1] = b[0];
    b[0].epoch = 1;
    ask_produce(w, &q);
    EXPECT(scene_await(2), "one producer id and epoch");
    producer.sequences[0] = 1;
    EXPECT(scene_send(&producer, "t"), "OUT_OF_ORDER_SEQUENCE");
    producer.sequences[0] = 0;
    fake_media_mood(fake_wire_media(w))->transactions = STATUS_TOO_MANY;
    EXPECT(scene_send(&producer, "t"), "too many aborted");
    fake_media_mood(fake_wire_media(w))->transactions = STATUS_AGAIN;
    EXPECT(scene_send(&producer, "t"), "NOT_ENOUGH_REPLICAS");
    producer.is.transactional_id = "another"; /* its ACL must not admit this producer */
    EXPECT(scene_send(&producer, "t"), "INVALID_PRODUCER_ID_MAPPING");
    producer.is.transactional_id = producer.id;
    EXPECT(scene_finish(&producer, false), "producer_epoch=1");
    producer.is.producer_id = 7;
    EXPECT(scene_send(&producer, "t"), "INVALID_PRODUCER_ID_MAPPING");
    ck_assert_str_eq(fleet_log(scene, 2, "t"), "0..0/0");
}
END_TEST

START_TEST(requests_beyond_limits_are_refused)
{
    Leat__TransactionInitRequest q = LEAT__TRANSACTION_INIT_REQUEST__INIT;
    const Leat__TransactionEndRequest end = LEAT__TRANSACTION_END_REQUEST__INIT;
    char id[1026] = "";

    q.transactional_id = memset(id, 'x', 1024);
    EXPECT(scene_ask(RPC_TRANSACTION_INIT, &q.base), "INVALID_TRANSACTION_TIMEOUT");
    q.timeout_ms = 900001;
    EXPECT(scene_ask(RPC_TRANSACTION_INIT, &q.base), "INVALID_TRANSACTION_TIMEOUT");
    q.timeout_ms--;
    EXPECT(scene_ask(RPC_TRANSACTION_INIT, &q.base), "producer_id=");
    id[1024] = 'x';
    EXPECT(scene_ask(RPC_TRANSACTION_INIT, &q.base), "1 to 1024 bytes");
    EXPECT(scene_ask(RPC_TRANSACTION_END, &end.base), "INVALID_REQUEST");
    producer.is.transactional_id = "";
    EXPECT(scene_commit_offset(&producer, 1), "INVALID_REQUEST");
}
END_TEST

START_TEST(a_transaction_has_a_limit_of_partitions)
{
    static int32_t partitions[2049];
    Leat__TransactionAddRequest q = LEAT__TRANSACTION_ADD_REQUEST__INIT;
    Leat__TopicPartitions t = LEAT__TOPIC_PARTITIONS__INIT, *list[] = {&t};

    thresholds_set("broker/core/transaction/requests.c", "PARTICIPANTS_MAX", 2048);
    ask_create(fleet_wire(scene, 1), "wide", 2049);
    scene_await(1);
    for (int32_t i = 0; i < 2049; i++)
        partitions[i] = i;
    t.topic = "wide";
    t.partitions = partitions;
    t.n_partitions = 2049;
    q.topics = list;
    q.n_topics = 1;
    q.producer = &producer.is;
    EXPECT(scene_ask(RPC_TRANSACTION_ADD, &q.base), "at most 2048 partitions");
    partitions[2048] = 0; /* a repeated one does not count */
    scene_ask(RPC_TRANSACTION_ADD, &q.base);
    EXPECT(scene_describe(&producer), "partition_count=2048 ");
}
END_TEST

static size_t count_listed_ids(bool only_unfinished)
{
    Leat__TransactionListRequest q = LEAT__TRANSACTION_LIST_REQUEST__INIT;
    size_t count = 0;

    q.only_unfinished = only_unfinished;
    do {
        scene_ask(RPC_TRANSACTION_LIST, &q.base);
        const Leat__TransactionListResponse *a =
            (const void *)fake_wire_answer(fleet_wire(scene, 1));

        count += a->n_transactions;
        q.cursor = a->cursor;
    } while (q.cursor != 0);
    return count;
}

START_TEST(idle_ids_are_evicted_and_expire)
{
    struct scene_producer other;

    thresholds_set("broker/core/transaction/coordinator.c", "TRANSACTIONAL_IDS_MAX", 64);
    thresholds_set("broker/core/transaction/describe.c", "PAGE_IDS", 8);
    for (int i = 1; i < 64; i++)
        EXPECT(scene_init(&other, i), "producer_id=");
    EXPECT(scene_init(&other, 64), "too many transactional ids");
    ask_set(fleet_wire(scene, 1), "transaction.max.timeout.ms", "20s");
    fleet_pass_in_steps(scene, 21000, 100);
    scene_send(&producer, "t");
    EXPECT(scene_init(&other, 64), "producer_id=");
    ck_assert_uint_eq(count_listed_ids(false), 64);
    other.is.transactional_id = group_in_partition(0, 1);
    EXPECT(scene_describe(&other), "NOT_FOUND");
    thresholds_draw(0);
    ask_set(fleet_wire(scene, 1), "transactional.id.expiration.ms", "1s");
    fleet_pass_in_steps(scene, 12000, 100);
    ck_assert_uint_eq(count_listed_ids(false), 1);
    ck_assert_uint_eq(count_listed_ids(true), 1);
}
END_TEST

START_TEST(each_request_needs_an_acl_on_the_id)
{
    const struct acl_client guest = {.principal = bytes_of("User:guest")};

    scene_send(&producer, "t");
    for (int32_t id = 1; id <= 2; id++) {
        ask_set(fleet_wire(scene, id), "acl", "enforce");
        scene_await(id);
        fake_wire_ask_as(fleet_wire(scene, id), &guest);
    }
    EXPECT(scene_send(&producer, "t"), "TRANSACTIONS_NOT_ALLOWED");
    EXPECT(scene_add(&producer, "t", ""), "TRANSACTIONS_NOT_ALLOWED");
    EXPECT(scene_commit_offset(&producer, 1), "TRANSACTIONS_NOT_ALLOWED");
    EXPECT(scene_finish(&producer, true), "TRANSACTIONS_NOT_ALLOWED");
    EXPECT(scene_renew(&producer), "TRANSACTIONS_NOT_ALLOWED");
    producer.is.transactional_id = "";
    EXPECT(scene_describe(&producer), "TRANSACTIONS_NOT_ALLOWED");
    ck_assert_uint_eq(count_listed_ids(false), 0);
}
END_TEST

static unsigned failing_api, allocations_left;

void *real_request_alloc(struct request *r, size_t size) __asm__("__real_request_alloc");
void *failing_request_alloc(struct request *r,
                            size_t size) __asm__("__wrap_request_alloc");

void *failing_request_alloc(struct request *r, size_t size)
{
    return r->row->api == failing_api && allocations_left > 0 && --allocations_left == 0
               ? NULL
               : real_request_alloc(r, size);
}

/* False once the request was served without a failed allocation. */
static bool check_throttled(const char *said)
{
    const bool has_failed = allocations_left == 0;

    scene_check_text(said, "THROTTLED", has_failed, __LINE__);
    allocations_left = 0;
    return has_failed;
}

/* Lets each allocation of the request fail in turn. */
#define EXPECT_THROTTLED_UNTIL_SERVED(api, request)                              \
    for (unsigned nth = 1;                                                       \
         failing_api = (api), allocations_left = nth, check_throttled(request);) \
    nth++

START_TEST(a_request_without_memory_is_refused_and_can_be_repeated)
{
    const Leat__TransactionListRequest list = LEAT__TRANSACTION_LIST_REQUEST__INIT;

    EXPECT_THROTTLED_UNTIL_SERVED(
        RPC_PRODUCE, scene_send(&(struct scene_producer){.is = producer.is}, "t"));
    EXPECT_THROTTLED_UNTIL_SERVED(RPC_TRANSACTION_ADD, scene_add(&producer, "u", ""));
    EXPECT_THROTTLED_UNTIL_SERVED(RPC_TRANSACTION_DESCRIBE, scene_describe(&producer));
    EXPECT_THROTTLED_UNTIL_SERVED(RPC_TRANSACTION_LIST,
                                  scene_ask(RPC_TRANSACTION_LIST, &list.base));
    EXPECT_THROTTLED_UNTIL_SERVED(RPC_TRANSACTION_END, scene_finish(&producer, false));
    EXPECT_THROTTLED_UNTIL_SERVED(RPC_FETCH, scene_read("t", 0));
    EXPECT(scene_read("t", 0), "aborted_offsets=0}} [0..0] [1..1]\n");
}
END_TEST

START_TEST(a_batch_is_refused_below_the_feature_level)
{
    for (unsigned shard = 0; shard < 2; shard++)
        fake_wire_node(fleet_wire(scene, 2), shard)->image->level = 2;
    EXPECT(scene_send(&producer, "t"), "'leat cluster upgrade'");
    ck_assert_str_eq(fleet_log(scene, 2, "t"), "0..0/0");
}
END_TEST

START_TEST(an_id_from_the_future_does_not_delay_the_expiry_of_others)
{
    struct scene_producer other;

    scene_init(&other, 1);
    transaction_find(&scene_groups()->transactions, producer.id)->state.updated_ms +=
        60000;
    ask_set(fleet_wire(scene, 1), "transactional.id.expiration.ms", "1s");
    fleet_pass_in_steps(scene, 12000, 100);
    EXPECT(scene_describe(&producer), "state='empty'");
    EXPECT(scene_describe(&other), "NOT_FOUND");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, scene_begin, scene_end);
    tcase_add_test(tc, readers_wait_for_the_commit);
    tcase_add_test(tc, version_1_adds_partitions_and_keeps_its_epoch);
    tcase_add_test(tc, a_new_producer_fences_the_old_one);
    tcase_add_test(tc, the_timeout_survives_a_new_coordinator);
    tcase_add_test(tc, the_last_epoch_brings_a_new_producer_id);
    tcase_add_test(tc, an_operator_aborts);
    tcase_add_test(tc, invalid_batches_are_refused);
    tcase_add_test(tc, requests_beyond_limits_are_refused);
    tcase_add_test(tc, a_transaction_has_a_limit_of_partitions);
    tcase_add_test(tc, idle_ids_are_evicted_and_expire);
    tcase_add_test(tc, each_request_needs_an_acl_on_the_id);
    tcase_add_test(tc, a_request_without_memory_is_refused_and_can_be_repeated);
    tcase_add_test(tc, a_batch_is_refused_below_the_feature_level);
    tcase_add_test(tc, an_id_from_the_future_does_not_delay_the_expiry_of_others);
}
