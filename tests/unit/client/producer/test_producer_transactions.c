/* SPDX-License-Identifier: Apache-2.0
 *
 * A transactional producer against a scripted coordinator. */
#include "client/producer/producer.h"
#include "proto/record/marker.h"
#include "tests/support/fail_alloc.h"
#include "tests/support/suite.h"
#include "tests/unit/client/consumer/consumer_scene.h"

#include <stdlib.h>

#define EXPECT(call, wanted)                                                       \
    do {                                                                           \
        const int got = (call);                                                    \
        ck_assert_msg(got == (wanted), "%s: %s", leat_code_name(got), error.text); \
    } while (0)
#define OK(call) EXPECT(call, LEAT_OK)

static leat_producer *p;
static atomic_int commits, aborts;
static const leat_record record = {.size = sizeof record, .topic = "out"};

/* Sent while the I/O thread closes the next batch, without the lock. */
static const leat_record *_Atomic concurrent_record;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
enum status __real_parcel_finish(struct parcel *parcel, enum codec codec);
enum status __wrap_parcel_finish(struct parcel *parcel, enum codec codec);

enum status __wrap_parcel_finish(struct parcel *parcel, enum codec codec)
{
    const leat_record *r = atomic_exchange(&concurrent_record, NULL);

    if (r != NULL && leat_producer_send(p, r, NULL, NULL) == LEAT_OK)
        leat_producer_flush(p, 0);
    return __real_parcel_finish(parcel, codec);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static bool answer_init(struct fake_request *r, void *arg)
{
    Leat__TransactionInitResponse m = LEAT__TRANSACTION_INIT_RESPONSE__INIT;

    m.producer_id = PRODUCER_TRANSACTIONAL;
    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

static bool answer_end(struct fake_request *r, void *arg)
{
    const Leat__TransactionEndRequest *q = (const void *)r->message;
    Leat__TransactionEndResponse m = LEAT__TRANSACTION_END_RESPONSE__INIT;

    atomic_fetch_add(q->commit ? &commits : &aborts, 1);
    m.producer_id =
        q->producer->producer_id + q->producer->producer_epoch; /* two epochs each */
    m.producer_epoch = !q->producer->producer_epoch;
    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

static void on_delivery(const leat_delivery *d, void *arg)
{
    ck_assert(d->code <= 0 || !d->error->fatal);
}

static leat_producer *open_producer(const char *acks)
{
    leat_conf *conf =
        conf_of(CONF("transactional.id", "id", "acks", acks, "linger.ms", "1m"));
    leat_producer *opened = leat_producer_open(client, conf, on_delivery, NULL, &error);

    leat_conf_free(conf);
    return opened;
}

static void setup(void)
{
    scene_setup();
    commits = aborts = 0;
    topic_of("in", 1);
    topic_of("out", 2);
    fake_broker_handle(broker, RPC_TRANSACTION_INIT, answer_init, NULL);
    fake_broker_handle(broker, RPC_TRANSACTION_END, answer_end, NULL);
    p = open_producer("all");
    OK(leat_producer_init_transactions(p, WAIT_MS, &error));
}

static void begin_and_send(void)
{
    OK(leat_producer_begin(p, &error));
    OK(leat_producer_send(p, &record, NULL, &error));
}

static void expect_abort_and_recovery(int cause)
{
    EXPECT(leat_producer_commit(p, WAIT_MS, &error), LEAT_E_TRANSACTION_ABORTABLE);
    ck_assert(!error.fatal && !error.retriable);
    EXPECT(leat_producer_abort_cause(p), cause);
    EXPECT(leat_producer_send(p, &record, NULL, &error), LEAT_E_TRANSACTION_ABORTABLE);
    OK(leat_producer_abort(p, WAIT_MS, &error));
    ck_assert(commits == 0 && aborts == 1 && leat_producer_pending(p) == 0);
    begin_and_send();
    OK(leat_producer_commit(p, WAIT_MS, &error));
}

static leat_consumer *member_with_a_record(void)
{
    leat_consumer *c = open_with(CONF("enable.auto.commit", "false"));

    append("in", 0, 2);
    subscribe(c, "in");
    ck_assert_int_eq(next_offset(c), 0);
    return c;
}

START_TEST(each_batch_has_the_id_and_epoch_of_its_transaction)
{
    static const leat_record second = {
        .size = sizeof second, .topic = "out", .partition = 1};

    for (int n = 0; n < 4; n++) {
        concurrent_record = &second;
        begin_and_send();
        ck_assert_uint_eq(leat_producer_flush(p, WAIT_MS), 0);
        OK(leat_producer_commit(p, WAIT_MS, &error));
    }
    for (int32_t partition = 0; partition < 2; partition++) {
        size_t len, at = 0;
        uint8_t *log = fake_broker_dump(broker, "out", partition, &len);
        struct batch b;

        for (int n = 0; n < 4; n++, at += b.size) {
            const struct bytes rest = {log + at, len - at};

            ck_assert(!batch_parse(rest, &b) && batch_checksum_ok(&b, rest) &&
                      batch_is_transactional(&b));
            ck_assert(b.producer_id == PRODUCER_TRANSACTIONAL + n / 2 &&
                      b.producer_epoch == n % 2 && b.base_sequence == 0);
        }
        free(log);
    }
}
END_TEST

START_TEST(an_idle_topic_keeps_its_sequence_within_a_transaction)
{
    begin_and_send();
    ck_assert_uint_eq(leat_producer_flush(p, WAIT_MS), 0);
    engine_lock(&client->engine);
    producer_forget_idle(p, engine_now_ms());
    producer_forget_idle(p, engine_now_ms() + 3600000);
    engine_unlock(&client->engine);
    OK(leat_producer_send(p, &record, NULL, &error));
    OK(leat_producer_commit(p, WAIT_MS, &error));
    ck_assert_int_eq(fake_broker_end(broker, "out", 0), 2);
}
END_TEST

START_TEST(calls_out_of_order_change_nothing)
{
    EXPECT(leat_producer_send(p, &record, NULL, &error), LEAT_E_BAD_STATE);
    EXPECT(leat_producer_commit(p, 0, &error), LEAT_E_BAD_STATE);
    EXPECT(leat_producer_abort(p, 0, &error), LEAT_E_BAD_STATE);
    OK(leat_producer_init_transactions(p, 0, &error));
    OK(leat_producer_begin(p, &error));
    EXPECT(leat_producer_begin(p, &error), LEAT_E_BAD_STATE);
    OK(leat_producer_commit(p, 0, &error));
    ck_assert_int_eq(commits, 0);
    EXPECT(leat_producer_begin(open_producer("all"), &error), LEAT_E_BAD_STATE);
    EXPECT(leat_producer_init_transactions(
               leat_producer_open(client, NULL, NULL, NULL, NULL), 0, &error),
           LEAT_E_BAD_STATE);
    ck_assert(open_producer("1") == NULL && error.code == LEAT_E_INVALID_ARGUMENT);
}
END_TEST

static const int refusals[] = {STATUS_INVALID_PRODUCER_EPOCH,
                               STATUS_OUT_OF_ORDER_SEQUENCE, STATUS_MESSAGE_TOO_LARGE};

START_TEST(a_record_that_the_broker_refuses_prevents_the_commit)
{
    fake_broker_fail(broker, RPC_PRODUCE, 0, 1, FAKE_REFUSE_PARTS, refusals[_i]);
    begin_and_send();
    expect_abort_and_recovery(refusals[_i]);
}
END_TEST

START_TEST(a_record_that_is_never_sent_prevents_the_commit)
{
    const char *topics[] = {NULL, "not valid", "missing"};
    const int causes[] = {LEAT_E_INVALID_ARGUMENT, LEAT_E_INVALID_TOPIC,
                          LEAT_E_UNKNOWN_TOPIC_OR_PARTITION};
    const leat_record bad = {.size = sizeof bad, .topic = topics[_i]};

    begin_and_send();
    EXPECT(leat_producer_send_sync(p, &bad, NULL, NULL, WAIT_MS, &error),
           LEAT_E_TRANSACTION_ABORTABLE);
    expect_abort_and_recovery(causes[_i]);
}
END_TEST

START_TEST(a_purged_record_prevents_the_commit)
{
    begin_and_send();
    ck_assert_uint_eq(leat_producer_purge(p, NULL), 1);
    expect_abort_and_recovery(LEAT_E_PURGED);
}
END_TEST

START_TEST(a_synchronous_send_that_times_out_prevents_the_commit)
{
    OK(leat_producer_begin(p, &error));
    fake_broker_hold(broker, RPC_PRODUCE, true);
    EXPECT(leat_producer_send_sync(p, &record, NULL, NULL, 0, &error),
           LEAT_E_TRANSACTION_ABORTABLE);
    fake_broker_hold(broker, RPC_PRODUCE, false);
    expect_abort_and_recovery(LEAT_E_TIMED_OUT);
}
END_TEST

START_TEST(an_abort_does_not_wait_for_records_in_flight)
{
    fake_broker_fail(broker, RPC_PRODUCE, 0, 1, FAKE_SILENCE, 0);
    begin_and_send();
    EXPECT(leat_producer_commit(p, 0, &error), LEAT_E_TIMED_OUT);
    fake_broker_await(broker, RPC_PRODUCE, 1);
    OK(leat_producer_abort(p, WAIT_MS, &error));
    ck_assert(commits == 0 && aborts == 1);
}
END_TEST

START_TEST(a_commit_without_an_answer_can_only_be_repeated)
{
    begin_and_send();
    ck_assert_uint_eq(leat_producer_flush(p, WAIT_MS), 0);
    fake_broker_hold(broker, RPC_TRANSACTION_END, true);
    fake_broker_fail(broker, RPC_TRANSACTION_END, 0, 1, FAKE_DROP_UNSEEN, 0);
    fake_broker_fail(broker, RPC_TRANSACTION_END, 0, 1, FAKE_REFUSE,
                     STATUS_CONCURRENT_TRANSACTIONS);
    EXPECT(leat_producer_commit(p, 0, &error), LEAT_E_TIMED_OUT);
    ck_assert(error.retriable);
    EXPECT(leat_producer_abort(p, 0, &error), LEAT_E_BAD_STATE);
    EXPECT(leat_producer_send(p, &record, NULL, &error), LEAT_E_BAD_STATE);
    fake_broker_hold(broker, RPC_TRANSACTION_END, false);
    OK(leat_producer_commit(p, WAIT_MS, &error));
    ck_assert(commits == 1 && aborts == 0);
}
END_TEST

START_TEST(an_old_broker_is_a_fatal_error)
{
    fake_broker_fail(broker, RPC_TRANSACTION_INIT, 0, 1, FAKE_REFUSE, STATUS_UNKNOWN_API);
    EXPECT(leat_producer_init_transactions(open_producer("all"), WAIT_MS, &error),
           LEAT_E_TRANSACTIONS_NOT_ALLOWED);
    ck_assert(error.fatal && strstr(error.text, "too old"));
}
END_TEST

START_TEST(a_failed_offset_prevents_the_commit)
{
    leat_consumer *c = _i ? open_with(NULL) : member_with_a_record();

    begin_and_send();
    fake_broker_fail(broker, RPC_OFFSET_COMMIT, 0, 1, FAKE_REFUSE, STATUS_UNKNOWN_MEMBER);
    EXPECT(leat_producer_send_offsets(p, c, NULL, 0, WAIT_MS, &error),
           LEAT_E_TRANSACTION_ABORTABLE);
    expect_abort_and_recovery(_i ? LEAT_E_INVALID_ARGUMENT : LEAT_E_UNKNOWN_MEMBER);
}
END_TEST

/* The coordinator would accept the offset, and the first record would count twice. */
START_TEST(a_partition_that_was_lost_and_regained_prevents_the_commit)
{
    leat_consumer *c = member_with_a_record();
    const leat_record *r;
    int n;

    begin_and_send();
    fake_groups_expel(groups);
    while ((n = leat_consumer_next(c, &r, WAIT_MS, &error)) < 1 || r->offset > 0)
        ck_assert_int_ne(n, 0);
    EXPECT(leat_producer_send_offsets(p, c, NULL, 0, WAIT_MS, &error),
           LEAT_E_TRANSACTION_ABORTABLE);
    expect_abort_and_recovery(LEAT_E_NOT_ASSIGNED);
}
END_TEST

static void commit_on_revocation(leat_consumer *c, enum leat_rebalance what,
                                 const leat_offset *partitions, size_t count, void *arg)
{
    OK(leat_producer_send_offsets(p, c, NULL, 0, WAIT_MS, &error));
    OK(leat_producer_commit(p, WAIT_MS, &error));
}

START_TEST(a_rebalance_callback_can_commit)
{
    leat_consumer *c = member_with_a_record();

    begin_and_send();
    leat_consumer_on_rebalance(c, commit_on_revocation, NULL);
    OK(leat_consumer_close(c, WAIT_MS));
    ck_assert(commits == 1 && committed("in", 0) == 1);
}
END_TEST

START_TEST(a_rewind_without_a_committed_offset_skips_nothing)
{
    leat_consumer *c =
        open_with(CONF("enable.auto.commit", "false", "auto.offset.reset", "latest"));

    append("in", 0, 5);
    assign(c, "in", 0, 2);
    for (int n = 0; n < 3; n++) {
        ck_assert_int_eq(next_offset(c), 2);
        OK(leat_consumer_rewind(c, &error));
    }
}
END_TEST

START_TEST(a_failed_allocation_never_commits_a_part)
{
    leat_consumer *c = member_with_a_record();

    for (long n = 1, failed = 1; failed; n++) {
        bool is_whole;
        int code;

        OK(leat_producer_begin(p, &error));
        fail_alloc_arm(n);
        is_whole = !leat_producer_send(p, &record, NULL, &error) &&
                   !leat_producer_send_offsets(p, c, NULL, 0, WAIT_MS, &error);
        code = leat_producer_commit(p, WAIT_MS, &error);
        failed = fail_alloc_disarm();
        if (code && error.retriable)
            code = leat_producer_commit(p, WAIT_MS, &error);
        EXPECT(code, is_whole ? LEAT_OK : LEAT_E_TRANSACTION_ABORTABLE);
        if (code)
            OK(leat_producer_abort(p, WAIT_MS, &error));
    }
}
END_TEST

static void *commit_until_closed(void *code)
{
    *(int *)code = leat_producer_commit(p, -1, NULL);
    return NULL;
}

START_TEST(closing_ends_the_commit_of_another_thread)
{
    pthread_t thread;
    int code;

    begin_and_send();
    fake_broker_fail(broker, RPC_TRANSACTION_END, 0, 100, FAKE_SILENCE, 0);
    ck_assert(!pthread_create(&thread, NULL, commit_until_closed, &code));
    fake_broker_await(broker, RPC_TRANSACTION_END, 1);
    EXPECT(leat_producer_commit(p, 0, &error), LEAT_E_BAD_STATE);
    leat_producer_close(p, 0);
    pthread_join(thread, NULL);
    EXPECT(code, LEAT_E_CLOSED);
    /* The thread may outlast that close, which the client then reports. */
    leat_client_close(client, WAIT_MS);
    client = NULL;
}
END_TEST

static bool accept_offset_unstored(struct fake_request *r, void *last)
{
    atomic_store((_Atomic int64_t *)last,
                 ((const Leat__OffsetCommitRequest *)r->message)->sequence);
    Leat__OffsetCommitResponse m = LEAT__OFFSET_COMMIT_RESPONSE__INIT;
    Leat__OffsetCommitTopicResult topic = LEAT__OFFSET_COMMIT_TOPIC_RESULT__INIT,
                                  *topics = &topic;
    Leat__OffsetCommitResult row = LEAT__OFFSET_COMMIT_RESULT__INIT, *rows = &row;

    topic.name = (char *)"in";
    topic.partitions = &rows;
    m.topics = &topics;
    m.n_topics = topic.n_partitions = 1;
    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

START_TEST(offsets_are_numbered_by_the_producer)
{
    static _Atomic int64_t last;
    const leat_offset offset = {.topic = "in", .offset = 1};

    fake_broker_handle(broker, RPC_OFFSET_COMMIT, accept_offset_unstored, &last);
    OK(leat_producer_begin(p, &error));
    for (int n = 1; n <= 2; n++) {
        leat_consumer *c = open_with(CONF("enable.auto.commit", "false"));

        OK(leat_producer_send_offsets(p, c, &offset, 1, WAIT_MS, &error));
        ck_assert_int_eq(last, n);
    }
}
END_TEST

/* The group never has an offset, as if it were deleted after each commit. */
START_TEST(a_rewind_without_a_committed_offset_repeats_no_committed_input)
{
    static _Atomic int64_t sequence;
    leat_consumer *c = open_with(CONF("enable.auto.commit", "false"));

    fake_broker_handle(broker, RPC_OFFSET_COMMIT, accept_offset_unstored, &sequence);
    append("in", 0, 5);
    assign(c, "in", 0, 0);
    for (int64_t offset = 0; offset < 3; offset++) {
        /* An abort without offsets, an abort with offsets, a commit. */
        for (int round = 0; round < 3; round++) {
            OK(leat_producer_begin(p, &error));
            ck_assert_int_eq(next_offset(c), offset);
            if (round > 0)
                OK(leat_producer_send_offsets(p, c, NULL, 0, WAIT_MS, &error));
            OK((round < 2 ? leat_producer_abort : leat_producer_commit)(p, WAIT_MS,
                                                                        &error));
            if (round < 2)
                OK(leat_consumer_rewind(c, &error));
        }
    }
    ck_assert_int_eq(next_offset(c), 3);
    OK(leat_consumer_commit(c, &(leat_offset){.topic = "in", .offset = 4}, 1, WAIT_MS,
                            &error));
    OK(leat_consumer_rewind(c, &error));
    ck_assert_int_eq(next_offset(c), 4);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, scene_teardown);
    tcase_add_test(tc, each_batch_has_the_id_and_epoch_of_its_transaction);
    tcase_add_test(tc, an_idle_topic_keeps_its_sequence_within_a_transaction);
    tcase_add_test(tc, calls_out_of_order_change_nothing);
    tcase_add_loop_test(tc, a_record_that_the_broker_refuses_prevents_the_commit, 0, 3);
    tcase_add_loop_test(tc, a_record_that_is_never_sent_prevents_the_commit, 0, 3);
    tcase_add_test(tc, a_purged_record_prevents_the_commit);
    tcase_add_test(tc, a_synchronous_send_that_times_out_prevents_the_commit);
    tcase_add_test(tc, an_abort_does_not_wait_for_records_in_flight);
    tcase_add_test(tc, a_commit_without_an_answer_can_only_be_repeated);
    tcase_add_test(tc, an_old_broker_is_a_fatal_error);
    tcase_add_loop_test(tc, a_failed_offset_prevents_the_commit, 0, 2);
    tcase_add_test(tc, a_partition_that_was_lost_and_regained_prevents_the_commit);
    tcase_add_test(tc, a_rebalance_callback_can_commit);
    tcase_add_test(tc, a_rewind_without_a_committed_offset_skips_nothing);
    tcase_add_test(tc, a_failed_allocation_never_commits_a_part);
    tcase_add_test(tc, closing_ends_the_commit_of_another_thread);
    tcase_add_test(tc, offsets_are_numbered_by_the_producer);
    tcase_add_test(tc, a_rewind_without_a_committed_offset_repeats_no_committed_input);
}
