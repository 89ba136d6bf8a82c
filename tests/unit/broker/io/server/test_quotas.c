/* SPDX-License-Identifier: Apache-2.0
 *
 * A request waits until its quota covers it, and never longer than its client would. The
 * fake node keeps produce requests, so its `kept_count` says how many were let through.
 */
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/scene.h"

#include "broker/io/server/connection_inner.h"
#include "proto/kafka/messages.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { RATE = 10000, BURST = RATE * QUOTA_BURST_S, HEADERS = 100 };

static struct scene *t;
static struct writer w;
static int others[64]; /* the peers of earlier connections */
static size_t other_count;

static void begin(void)
{
    t = scene_start("4MiB", "2MiB");
    w = writer_growing();
    other_count = 0;
}

static void end(void)
{
    writer_release(&w);
    scene_stop(t);
    while (other_count > 0)
        close(others[--other_count]);
}

static struct quota_table *table(void)
{
    return &fake_node(t->node)->image.security.quotas;
}

static void limit(enum quota_key key, double rate)
{
    const struct quota_who user = {.user = "ANONYMOUS"}, host = {.address = "10.0.0.7"};

    quota_set(table(), key == QUOTA_CONNECTIONS ? &host : &user, key, rate);
    scene_settle(t);
}

static void send_all(void)
{
    ck_assert(scene_send(t, w.data, w.len));
    w.len = 0;
    scene_read(t);
}

static void pass(int64_t ms)
{
    scene_pass(t, ms);
    scene_read(t);
}

static void greet(void)
{
    say_hello(&w);
    send_all();
}

static void connect_again(void)
{
    ck_assert_uint_lt(other_count, sizeof others / sizeof others[0]);
    others[other_count++] = scene_connect(t);
}

static struct connection *newest(void)
{
    return TAILQ_LAST(&t->set.all, connection_list);
}

static size_t produced(void)
{
    return fake_node(t->node)->kept_count;
}

/* A native request that costs a little less than so many seconds of RATE. */
static void produce(uint32_t correlation, size_t seconds, unsigned flags)
{
    const Leat__ProduceRequest q = LEAT__PRODUCE_REQUEST__INIT;

    say(&w, RPC_PRODUCE, flags, correlation, &q.base, seconds * RATE - HEADERS);
    send_all();
}

static void say_kafka(int key, int version, const void *body, size_t len, size_t zeros)
{
    write_u32(&w, (uint32_t)(10 + len + zeros));
    write_i16(&w, (int16_t)key);
    write_i16(&w, (int16_t)version);
    write_u32(&w, 1);
    write_i16(&w, -1);
    write_bytes(&w, body, len);
    memset(write_reserve(&w, zeros), 0, zeros);
}

/* The same in Kafka's protocol: acks=all, no time-out, one partition. */
static void produce_kafka(size_t seconds)
{
    uint8_t body[27] = "\xFF\xFF\xFF\xFF\0\0\0\0\0\0\0\1\0\1t\0\0\0\1";

    store_u32(body + 23, (uint32_t)(seconds * RATE - HEADERS));
    say_kafka(KAFKA_PRODUCE, 3, body, sizeof body, seconds * RATE - HEADERS);
    send_all();
}

/* ---- produce ---- */

START_TEST(a_produce_request_waits_and_others_pass_it)
{
    limit(QUOTA_PRODUCE, RATE);
    greet();
    produce(2, 10, 0);
    produce(3, 2, 0);
    say_metadata(&w, 4);
    send_all();
    ck_assert_uint_eq(scene_heard(t).last_correlation, 4);
    ck_assert_uint_eq(metric_get(&t->metrics, METRIC_THROTTLED), 1);
    pass(1900);
    ck_assert_uint_eq(produced(), 1);
    pass(100);
    ck_assert_uint_eq(produced(), 2);
    ck_assert_uint_eq(t->set.throttled_bytes, 0);
}
END_TEST

START_TEST(connections_of_a_user_share_the_rate)
{
    limit(QUOTA_PRODUCE, RATE);
    for (int i = 0; i < 6; i++) {
        connect_again();
        produce_kafka(5);
    }
    for (size_t expected = 2; expected <= 6; expected++) {
        ck_assert_uint_eq(produced(), expected);
        pass(5000);
    }
}
END_TEST

/* The debt of 65 s outlasts the connection, and the time after which accounts expire. */
START_TEST(what_cannot_be_accepted_in_time_is_refused)
{
    limit(QUOTA_PRODUCE, RATE);
    greet();
    produce(2, 100, 0);
    pass(QUOTA_PATIENCE_MS);
    ck_assert_uint_eq(produced(), 1);
    fake_node_let_go(t->node, 1);
    close(scene_connect(t));
    greet();
    pass(30000);
    produce(2, 1, 0);
    ck_assert_uint_eq(t->set.throttled_bytes, 0);
    pass(QUOTA_PATIENCE_MS - 1);
    ck_assert_uint_eq(scene_heard(t).errors, 0);
    pass(1);
    ck_assert_int_eq(scene_heard(t).last_error, STATUS_THROTTLED);
    ck_assert(!t->closed);
    produce(3, 1, 0);
    pass(10000);
    ck_assert_uint_eq(produced(), 0);
    pass(1000);
    ck_assert_uint_eq(produced(), 1);
}
END_TEST

START_TEST(a_kafka_connection_is_closed_in_place_of_a_refusal)
{
    limit(QUOTA_PRODUCE, 0);
    produce_kafka(1);
    pass(QUOTA_PATIENCE_MS - 1);
    ck_assert(!t->closed);
    pass(1);
    ck_assert(t->closed);
    ck_assert_uint_eq(t->got.len + produced(), 0);
}
END_TEST

START_TEST(a_one_way_request_is_never_refused)
{
    limit(QUOTA_PRODUCE, 0);
    greet();
    produce(2, 1, FRAME_ONE_WAY);
    pass(3 * QUOTA_PATIENCE_MS);
    ck_assert_uint_eq(produced(), 0);
    limit(QUOTA_PRODUCE, RATE);
    pass(1000);
    pass(1000);
    ck_assert_uint_eq(produced(), 1);
}
END_TEST

START_TEST(the_request_of_a_client_that_gave_up_is_dropped_and_refunded)
{
    limit(QUOTA_PRODUCE, RATE);
    produce_kafka(10);
    produce_kafka(10);
    close(scene_connect(t));
    pass(1000);
    produce_kafka(1);
    ck_assert_uint_eq(produced(), 2);
    pass(20000);
    ck_assert_uint_eq(produced(), 2);
}
END_TEST

/* A quarter of memory.requests is 512 KiB. */
START_TEST(waiting_requests_hold_a_bounded_part_of_memory)
{
    limit(QUOTA_PRODUCE, 5 * RATE);
    greet();
    produce(2, 40, 0);
    fake_node_let_go(t->node, 1);
    produce(3, 40, 0);
    ck_assert(produced() == 0 && !quotas_hold(newest()));
    connect_again();
    greet();
    produce(2, 40, 0);
    ck_assert(produced() == 1 && quotas_hold(newest()));
    ck_assert_uint_le(t->set.throttled_bytes,
                      memory_account_plan(t->set.account)->requests / QUOTA_MEMORY_SHARE);
    pass(13000);
    ck_assert(quotas_hold(newest()));
    pass(1000);
    ck_assert(!quotas_hold(newest()));
}
END_TEST

/* Whose quota it is shows only after the login. */
START_TEST(a_quota_holds_for_its_user_from_the_login_on)
{
    quota_set(table(), &(struct quota_who){.user = "alice"}, QUOTA_PRODUCE, 0);
    greet();
    produce(2, 1, 0);
    connection_name(newest(), "User:alice");
    produce(3, 1, 0);
    ck_assert_uint_eq(produced(), 1);
}
END_TEST

START_TEST(a_wait_ends_with_its_quota_or_with_the_broker)
{
    greet();
    limit(QUOTA_PRODUCE, RATE);
    produce(2, 30, 0);
    ck_assert_uint_eq(produced(), 0);
    if (_i == 0) {
        quota_unset(table(), &(struct quota_who){.user = "ANONYMOUS"}, QUOTA_PRODUCE);
        pass(1000);
    } else {
        connections_stop(&t->set, t->now);
    }
    ck_assert_uint_eq(produced(), 1);
}
END_TEST

/* ---- fetch: the test plays the node's part (core/records/fetch.h) ---- */

struct fetching {
    struct allowance allowance;
    Leat__FetchRequest header;
    bool is_ready;
};

static void on_ready(struct allowance *a)
{
    container_of(a, struct fetching, allowance)->is_ready = true;
}

static bool fetch_allow(struct fetching *f, size_t found)
{
    f->is_ready = false;
    f->allowance.request->used.fetched = found;
    if (connection_allow(&t->set, &f->allowance))
        return true;
    f->allowance.request->used.fetched = 0;
    return false;
}

/* On the newest connection. False: it has to wait before it reads. */
static bool fetch_begin(struct fetching *f, int32_t wait_ms)
{
    struct call *call = connection_call(newest());
    struct request *r = &call->request;

    *f = (struct fetching){
        .allowance = {.request = r, .least = BURST, .most = 8 << 20, .ready = on_ready},
        .header = LEAT__FETCH_REQUEST__INIT};
    f->header.max_wait_ms = wait_ms;
    arena_init(&r->arena, 0);
    /* The fake node keeps requests of this kind. */
    r->row = rpc_api_row(RPC_QUORUM_FETCH);
    r->header = &f->header.base;
    r->one_way = true;
    connection_ask(newest(), call, 0);
    r->row = rpc_api_row(RPC_FETCH);
    quota_call_of(call)->demand = quota_demand_of(call, 0);
    return fetch_allow(f, 0);
}

START_TEST(a_fetch_reads_what_is_saved_up_and_then_a_quarter_second)
{
    struct fetching f;

    limit(QUOTA_FETCH, RATE);
    greet();
    ck_assert(fetch_begin(&f, 500));
    ck_assert_uint_eq(f.allowance.bytes, BURST);
    ck_assert(fetch_allow(&f, BURST));
    fake_node_let_go(t->node, 1);
    ck_assert(fetch_begin(&f, 500));
    ck_assert_uint_eq(f.allowance.bytes, RATE / 4);
    ck_assert(!fetch_allow(&f, RATE / 4));
    pass(249);
    ck_assert(!f.is_ready);
    pass(1);
    ck_assert(f.is_ready && f.allowance.bytes == RATE / 4);
    ck_assert(fetch_allow(&f, RATE / 4));
    fake_node_let_go(t->node, 1);
}
END_TEST

/* Two consumers each find a batch of 8 s. The second keeps its turn while its fetches end
 * empty, although the first asks for less meanwhile. */
START_TEST(a_consumer_keeps_its_reservation_across_fetches)
{
    struct fetching first, second;

    limit(QUOTA_FETCH, RATE);
    greet();
    ck_assert(fetch_begin(&first, 60000));
    connect_again();
    greet();
    ck_assert(fetch_begin(&second, 500));
    ck_assert(fetch_allow(&first, 8 * RATE));
    ck_assert(!fetch_allow(&second, 8 * RATE));
    ck_assert(!fetch_allow(&first, RATE));
    pass(500);
    ck_assert(second.is_ready && second.allowance.bytes == 0);
    ck_assert(!fetch_begin(&second, 60000));
    pass(5500);
    ck_assert(second.is_ready && !first.is_ready);
    ck_assert(fetch_allow(&second, 8 * RATE));
    pass(1000);
    ck_assert(first.is_ready);
    fake_node_let_go(t->node, SIZE_MAX);
}
END_TEST

/* The first consumer has reserved 1 s and then finds 3 s. It waits for the 2 s that are
 * missing, but not for the 9 s that the second has reserved meanwhile. */
START_TEST(a_larger_second_read_keeps_its_turn)
{
    struct fetching first, second;

    limit(QUOTA_FETCH, RATE);
    greet();
    ck_assert(fetch_begin(&first, 60000) && fetch_allow(&first, BURST));
    ck_assert(!fetch_allow(&first, RATE));
    connect_again();
    greet();
    ck_assert(fetch_begin(&second, 60000) && !fetch_allow(&second, 9 * RATE));
    pass(1000);
    ck_assert(first.is_ready && !fetch_allow(&first, 3 * RATE));
    pass(2000);
    ck_assert(first.is_ready && fetch_allow(&first, 3 * RATE));
    pass(7000);
    ck_assert(second.is_ready && !fetch_allow(&second, 9 * RATE));
    pass(2000);
    ck_assert(second.is_ready && fetch_allow(&second, 9 * RATE));
    fake_node_let_go(t->node, SIZE_MAX);
}
END_TEST

START_TEST(a_waiting_fetch_follows_a_new_rate_and_ends_with_its_connection)
{
    struct fetching f;

    limit(QUOTA_FETCH, 0);
    greet();
    ck_assert(fetch_begin(&f, 60000) && !fetch_allow(&f, RATE));
    if (_i == 0)
        limit(QUOTA_FETCH, RATE);
    else
        connection_abort(newest(), NULL);
    pass(1000);
    ck_assert(f.is_ready && (f.allowance.bytes > 0) == (_i == 0));
    fake_node_let_go(t->node, 1);
}
END_TEST

/* ---- mutations ---- */

static struct quota_share mutation_share(void)
{
    const struct quota_who who = {.user = "ANONYMOUS"};

    return (struct quota_share){
        quota_account_open(t->quotas, QUOTA_MUTATIONS, &who, t->now.mono_ms), 1};
}

static void create_topic(uint32_t correlation, bool validate_only)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;

    q.validate_only = validate_only;
    say(&w, RPC_CREATE_TOPIC, 0, correlation, &q.base, 0);
    send_all();
}

START_TEST(mutations_wait_for_a_short_debt_and_are_refused_at_a_long_one)
{
    const struct quota_share share = mutation_share();

    limit(QUOTA_MUTATIONS, 1);
    greet();
    quota_account_charge(share, 200, t->now.mono_ms);
    create_topic(2, true);
    ck_assert_uint_eq(scene_heard(t).errors, 0);
    create_topic(3, false);
    ck_assert_int_eq(scene_heard(t).last_error, STATUS_THROTTLED);
    pass(170000);
    create_topic(4, false);
    pass(19990);
    ck_assert_uint_eq(scene_heard(t).last_correlation, 3);
    pass(20);
    ck_assert(scene_heard(t).last_correlation == 4 && scene_heard(t).errors == 1);
    quota_account_close(t->quotas, share.account, t->now.mono_ms);
}
END_TEST

START_TEST(mutations_of_an_account_run_one_at_a_time)
{
    const struct quota_share share = mutation_share();

    limit(QUOTA_MUTATIONS, 1);
    greet();
    ck_assert(quota_account_acquire(share, t->now.mono_ms));
    create_topic(2, false);
    pass(1000);
    ck_assert_uint_eq(scene_heard(t).last_correlation, 1);
    quota_account_release(share.account);
    pass(10);
    ck_assert_uint_eq(scene_heard(t).last_correlation, 2);
    ck_assert(quota_account_acquire(share, t->now.mono_ms));
    quota_account_close(t->quotas, share.account, t->now.mono_ms);
}
END_TEST

/* ---- connections ---- */

/* At 20 attempts a second and a rate of 5, each second serves 5 after the burst. */
START_TEST(an_address_that_connects_too_often_gets_its_rate)
{
    const struct fake_node *node = fake_node(t->node);
    size_t before = 0;

    limit(QUOTA_CONNECTIONS, 5);
    for (int i = 0; i < 400; i++) {
        if (i == 200)
            before = node->asked;
        if (other_count == 40) {
            close(others[0]);
            memmove(others, others + 1, --other_count * sizeof others[0]);
        }
        connect_again();
        greet();
        pass(50);
    }
    ck_assert_uint_eq(node->asked - before, 50);
    ck_assert_uint_gt(metric_get(&t->metrics, METRIC_THROTTLED), 300);
    ck_assert_uint_gt(metric_get(&t->metrics, METRIC_CONNECTIONS_REFUSED), 200);
}
END_TEST

/* ---- thread time ---- */

START_TEST(a_client_that_used_too_much_time_is_not_read)
{
    limit(QUOTA_TIME, 0);
    greet();
    say_metadata(&w, 2);
    send_all();
    pass(QUOTA_BURST_S * 1000 - 1);
    ck_assert_uint_eq(scene_heard(t).last_correlation, 1);
    pass(1);
    ck_assert_uint_eq(scene_heard(t).last_correlation, 2);
}
END_TEST

/* ---- brokers ---- */

START_TEST(no_quota_applies_to_a_broker_before_or_after_its_proof)
{
    struct acquaintance *a;
    uint8_t nonce[NONCE_BYTES] = {1}, proof[PROOF_BYTES];
    Leat__HelloRequest hello = LEAT__HELLO_REQUEST__INIT;
    Leat__PeerProofRequest proving = LEAT__PEER_PROOF_REQUEST__INIT;

    t->secret = (struct secret){.len = 20};
    for (enum quota_key key = 0; key < QUOTA_KEYS; key++)
        limit(key, 0);
    connect_again();
    hello.node_id = SCENE_NODE + 1;
    hello.nonce = (ProtobufCBinaryData){sizeof nonce, nonce};
    say_preface(&w);
    say(&w, RPC_HELLO, 0, 1, &hello.base, 0);
    send_all();
    a = newest()->acquaintance;
    secret_prove(&t->secret, a, SPEAKER_CALLER, proof);
    proving.proof = (ProtobufCBinaryData){sizeof proof, proof};
    say(&w, RPC_PEER_PROOF, 0, 2, &proving.base, 0);
    produce(3, 1, 0);
    create_topic(4, false);
    ck_assert_uint_eq(produced(), 1);
    ck_assert(scene_heard(t).answers == 3 && scene_heard(t).errors == 0);
    ck_assert_ptr_null(newest()->quota);
}
END_TEST

/* ---- accounts ---- */

static double balance_after(unsigned client, double amount)
{
    char name[16];
    struct quota_share share = {.rate = 1};
    double balance;

    snprintf(name, sizeof name, "%u", client);
    share.account = quota_account_open(
        t->quotas, QUOTA_PRODUCE, &(struct quota_who){.client_id = name}, t->now.mono_ms);
    balance = quota_account_charge(share, amount, t->now.mono_ms);
    quota_account_close(t->quotas, share.account, t->now.mono_ms);
    return balance;
}

START_TEST(idle_accounts_keep_their_debt_up_to_a_count)
{
    balance_after(0, 1000);
    t->now.mono_ms += 100000;
    ck_assert_double_eq(balance_after(0, 0), -890);
    for (unsigned client = 1; client <= QUOTA_IDLE_ACCOUNTS_MAX; client++)
        balance_after(client, 1000);
    ck_assert_double_eq(balance_after(1, 0), -990);
    ck_assert_double_eq(balance_after(0, 0), QUOTA_BURST_S);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, a_produce_request_waits_and_others_pass_it);
    tcase_add_test(tc, connections_of_a_user_share_the_rate);
    tcase_add_test(tc, what_cannot_be_accepted_in_time_is_refused);
    tcase_add_test(tc, a_kafka_connection_is_closed_in_place_of_a_refusal);
    tcase_add_test(tc, a_one_way_request_is_never_refused);
    tcase_add_test(tc, the_request_of_a_client_that_gave_up_is_dropped_and_refunded);
    tcase_add_test(tc, waiting_requests_hold_a_bounded_part_of_memory);
    tcase_add_test(tc, a_quota_holds_for_its_user_from_the_login_on);
    tcase_add_loop_test(tc, a_wait_ends_with_its_quota_or_with_the_broker, 0, 2);
    tcase_add_test(tc, a_fetch_reads_what_is_saved_up_and_then_a_quarter_second);
    tcase_add_test(tc, a_consumer_keeps_its_reservation_across_fetches);
    tcase_add_test(tc, a_larger_second_read_keeps_its_turn);
    tcase_add_loop_test(
        tc, a_waiting_fetch_follows_a_new_rate_and_ends_with_its_connection, 0, 2);
    tcase_add_test(tc, mutations_wait_for_a_short_debt_and_are_refused_at_a_long_one);
    tcase_add_test(tc, mutations_of_an_account_run_one_at_a_time);
    tcase_add_test(tc, an_address_that_connects_too_often_gets_its_rate);
    tcase_add_test(tc, a_client_that_used_too_much_time_is_not_read);
    tcase_add_test(tc, no_quota_applies_to_a_broker_before_or_after_its_proof);
    tcase_add_test(tc, idle_accounts_keep_their_debt_up_to_a_count);
}
