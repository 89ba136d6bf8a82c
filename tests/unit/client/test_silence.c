/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker falls silent, as one does behind a broken network: no answer, no end of the
 * connection. Who may ask again goes on at the broker that the metadata names instead,
 * long before the request's time is over. */
#include "tests/unit/client/consumer/consumer_scene.h"
#include "tests/support/suite.h"
#include "tests/unit/client/virtual_clock.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST = 1, SECOND = 2, SOON_MS = 10000, REQUEST_MS = 60000, MANY = 3000 };

static struct fake_broker *other; /* the second one */
static atomic_int leader;
static atomic_bool is_first_isolated;
static _Atomic int64_t election_ms; /* if set, the second broker leads from then on */

static bool answer_metadata(struct fake_request *r, void *arg)
{
    Leat__MetadataResponse m = LEAT__METADATA_RESPONSE__INIT;
    Leat__BrokerInfo a = LEAT__BROKER_INFO__INIT, b = LEAT__BROKER_INFO__INIT;
    Leat__BrokerInfo *brokers[] = {&a, &b};
    Leat__TopicInfo t = LEAT__TOPIC_INFO__INIT, *topics[] = {&t};
    Leat__PartitionInfo p = LEAT__PARTITION_INFO__INIT, *partitions[] = {&p};
    uint8_t id[16] = "orders";

    a.node_id = FIRST;
    b.node_id = SECOND;
    a.host = b.host = (char *)"127.0.0.1";
    a.port = fake_broker_port(broker);
    b.port = fake_broker_port(other);
    m.controller_id = m.coordinator_id = p.leader = atomic_load(&leader);
    if (arg == &broker && atomic_load(&is_first_isolated)) {
        m.controller_id = -1;
        p.leader = FIRST;
    }
    if (arg != &broker && election_ms > 0 && engine_now_ms() >= election_ms)
        m.controller_id = m.coordinator_id = p.leader = SECOND;
    p.leader_epoch = p.leader;
    t.name = (char *)"orders";
    t.topic_id = (ProtobufCBinaryData){sizeof id, id};
    t.partitions = partitions;
    t.n_partitions = 1;
    m.brokers = brokers;
    m.n_brokers = 2;
    m.topics = topics;
    m.n_topics = 1;
    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

static void append_to(struct fake_broker *b, int count)
{
    struct fake_broker *kept = broker;

    broker = b;
    append("orders", 0, count);
    broker = kept;
}

static void begin(void)
{
    atomic_store(&leader, FIRST);
    election_ms = 0;
    scene_setup();
    other = fake_broker_start();
    fake_broker_node_id(other, SECOND);
    topic_of("orders", 1);
    fake_broker_topic(other, "orders", 1);
    append_to(broker, 5);
    append_to(other, 7);
    atomic_store(&is_first_isolated, false);
    fake_broker_handle(broker, RPC_METADATA, answer_metadata, &broker);
    fake_broker_handle(other, RPC_METADATA, answer_metadata, NULL);
}

static void end(void)
{
    scene_teardown();
    fake_broker_stop(other);
}

/* The first broker, and all that it was asked, is behind a wall. */
static void fall_silent(void)
{
    fake_broker_hold(broker, RPC_FETCH, true);
    fake_broker_hold(broker, RPC_METADATA, true);
    fake_broker_hold(broker, RPC_OFFSET_FETCH, true);
    atomic_store(&leader, SECOND);
}

/* The next offset, whatever is told meanwhile of the silence. */
static int64_t next_in_spite(leat_consumer *c)
{
    const leat_record *r;
    int n;

    while ((n = leat_consumer_next(c, &r, WAIT_MS, &error)) < 0)
        ck_assert_msg(error.retriable, "%s", error.text);
    ck_assert_int_eq(n, 1);
    return r->offset;
}

START_TEST(reading_goes_on_at_the_new_leader)
{
    leat_consumer *c =
        open_with(CONF("auto.offset.reset", "earliest", "request.timeout.ms", "60000"));
    int64_t began_ms;

    assign(c, "orders", 0, 0);
    for (int64_t n = 0; n < 5; n++)
        ck_assert_int_eq(next_offset(c), n);
    fall_silent();
    began_ms = engine_now_ms();
    ck_assert_int_eq(next_in_spite(c), 5);
    ck_assert_int_eq(next_in_spite(c), 6);
    ck_assert_int_lt(engine_now_ms() - began_ms, SOON_MS);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

static bool refuse_fetch(struct fake_request *r, void *arg)
{
    (void)arg;
    fake_refuse(r, STATUS_NOT_LEADER, NULL);
    return true;
}

static bool refuse_change(struct fake_request *r, void *arg)
{
    (void)arg;
    fake_refuse(r, STATUS_NOT_CONTROLLER, NULL);
    return true;
}

static bool answer_deletion(struct fake_request *r, void *arg)
{
    Leat__DeleteTopicResponse m = LEAT__DELETE_TOPIC_RESPONSE__INIT;

    (void)arg;
    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

START_TEST(topics_are_described_by_a_broker_that_has_a_controller)
{
    const char *topic = "orders";
    leat_reply *reply;

    atomic_store(&is_first_isolated, true);
    atomic_store(&leader, SECOND);
    ck_assert_int_eq(
        leat_topics_describe(client, &topic, 1, false, false, &reply, REQUEST_MS, &error),
        LEAT_OK);
    ck_assert_int_eq(leat_reply_partition(reply, 0)->leader, SECOND);
    leat_reply_free(reply);
}
END_TEST

START_TEST(a_change_goes_to_a_broker_that_has_a_controller)
{
    atomic_store(&is_first_isolated, true);
    atomic_store(&leader, SECOND);
    fake_broker_handle(broker, RPC_DELETE_TOPIC, refuse_change, NULL);
    fake_broker_handle(other, RPC_DELETE_TOPIC, answer_deletion, NULL);
    ck_assert_int_eq(leat_topic_delete(client, "orders", WAIT_MS, &error), LEAT_OK);
    ck_assert_int_eq(fake_broker_seen(other, RPC_DELETE_TOPIC), 1);
}
END_TEST

START_TEST(stale_metadata_of_a_broker_without_a_controller_are_not_relied_on)
{
    leat_consumer *c = open_with(CONF("auto.offset.reset", "earliest"));

    assign(c, "orders", 0, 0);
    for (int64_t n = 0; n < 5; n++)
        ck_assert_int_eq(next_offset(c), n);
    atomic_store(&is_first_isolated, true);
    atomic_store(&leader, SECOND);
    fake_broker_handle(broker, RPC_FETCH, refuse_fetch, NULL);
    ck_assert_int_eq(next_in_spite(c), 5);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

START_TEST(nothing_is_fetched_while_the_leaders_address_leads_to_another_broker)
{
    leat_consumer *c = open_with(CONF("request.timeout.ms", "1s"));
    const leat_record *r;

    atomic_store(&leader, SECOND);
    fake_broker_node_id(other, 3);
    assign(c, "orders", 0, 0);
    ck_assert_int_eq(leat_consumer_next(c, &r, WAIT_MS, &error), -1);
    ck_assert(error.retriable);
    ck_assert_msg(strstr(error.text, "is broker 3, not broker 2") != NULL, "%s",
                  error.text);
    ck_assert_int_eq(fake_broker_seen(other, RPC_FETCH), 0);
    fake_broker_node_id(other, SECOND);
    ck_assert_int_eq(next_offset(c), 0);
}
END_TEST

START_TEST(a_change_succeeds_while_the_controllers_address_leads_to_another_broker)
{
    atomic_store(&leader, SECOND);
    fake_broker_node_id(other, 3);
    fake_broker_handle(broker, RPC_DELETE_TOPIC, answer_deletion, NULL);
    assign(open_with(NULL), "orders", 0, 0);
    virtual_clock_advance(100); /* the client learns the controller's id */
    ck_assert_int_eq(leat_topic_delete(client, "orders", WAIT_MS, &error), LEAT_OK);
}
END_TEST

/* Who has read what is there, and then has much to read at `rate`. */
static leat_consumer *read_at(int rate)
{
    leat_consumer *c =
        open_with(CONF("auto.offset.reset", "earliest", "request.timeout.ms", "300",
                       "fetch.max.wait.ms", "100"));

    assign(c, "orders", 0, 0);
    for (int64_t n = 0; n < 5; n++)
        ck_assert_int_eq(next_offset(c), n);
    fake_broker_rate(broker, rate);
    append("orders", 0, MANY);
    return c;
}

/* An answer that takes longer than any time-out comes once, over one connection. */
START_TEST(answers_that_come_on_are_waited_for)
{
    const int64_t began_ms = engine_now_ms();
    leat_consumer *c = read_at(40 * 1024);
    const int greeted = fake_broker_seen(broker, RPC_HELLO);

    for (int64_t n = 5; n < 5 + MANY; n++)
        ck_assert_int_eq(next_offset(c), n);
    ck_assert_int_gt(engine_now_ms() - began_ms, 800);
    ck_assert_int_eq(fake_broker_seen(broker, RPC_HELLO), greeted);
    fake_broker_rate(broker, 0);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

/* Who trickles is let go: perhaps another connection does better. */
START_TEST(trickling_brokers_are_called_anew)
{
    leat_consumer *c = read_at(4 * 1024);

    fake_broker_await(broker, RPC_HELLO, fake_broker_seen(broker, RPC_HELLO) + 1);
    fake_broker_rate(broker, 0);
    for (int64_t n = 5; n < 5 + MANY; n++)
        ck_assert_int_eq(next_in_spite(c), n);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

START_TEST(questions_go_on_at_the_new_coordinator)
{
    leat_offset end = {.topic = "orders"};
    leat_reply *reply;
    int64_t began_ms;

    ck_assert_int_eq(
        leat_offsets_list(client, LEAT_OFFSET_LATEST, &end, 1, WAIT_MS, &error), LEAT_OK);
    ck_assert_int_eq(leat_group_offsets(client, "billing", &reply, WAIT_MS, &error),
                     LEAT_OK);
    leat_reply_free(reply);
    fall_silent();
    began_ms = engine_now_ms();
    ck_assert_msg(leat_group_offsets(client, "billing", &reply, REQUEST_MS, &error) ==
                      LEAT_OK,
                  "%s", error.text);
    leat_reply_free(reply);
    ck_assert_int_lt(engine_now_ms() - began_ms, SOON_MS);
}
END_TEST

static bool describe_cluster(struct fake_request *r, void *arg)
{
    Leat__DescribeClusterResponse m = LEAT__DESCRIBE_CLUSTER_RESPONSE__INIT;

    fake_answer(r, &m.base, (struct bytes){0});
    return true;
}

/* A thread of it hangs, say: it still answers other questions. */
START_TEST(what_any_broker_knows_another_one_tells)
{
    const int64_t began_ms = engine_now_ms();
    leat_reply *reply;

    fake_broker_hold(broker, RPC_DESCRIBE_CLUSTER, true);
    fake_broker_handle(other, RPC_DESCRIBE_CLUSTER, describe_cluster, NULL);
    ck_assert_msg(leat_cluster_describe(client, &reply, REQUEST_MS, &error) == LEAT_OK,
                  "%s", error.text);
    leat_reply_free(reply);
    ck_assert_int_lt(engine_now_ms() - began_ms, SOON_MS);
}
END_TEST

static bool take_long(struct fake_request *r, void *arg)
{
    virtual_clock_advance(2500);
    return false;
}

/* A broker that needs longer for its metadata than it was given at first. */
START_TEST(slow_metadata_come_at_last)
{
    leat_consumer *c = open_with(NULL);

    fake_broker_handle(broker, RPC_METADATA, take_long, NULL);
    assign(c, "orders", 0, 0);
    ck_assert_int_eq(next_in_spite(c), 0);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

enum { KILLED, ISOLATED, MOVED, FAULTS, POLL_MS = 100 };
static const int election_delays_ms[] = {0, 110, 320, 900};

static void reopen_with_default_backoffs(void)
{
    leat_conf *conf = conf_of(CONF("retry.backoff.ms", "100", "retry.backoff.max.ms",
                                   "1s", "reconnect.backoff.ms", "50"));

    ck_assert_int_eq(leat_client_close(client, WAIT_MS), LEAT_OK);
    client = leat_client_open(conf, &error);
    leat_conf_free(conf);
}

/* The first broker fails, and never learns of its successor. Returns when the client must
 * have found that: after a poll, and one that is lost on the first broker. */
static int64_t fail_over(int row)
{
    virtual_clock_advance(1000);
    election_ms = engine_now_ms() + election_delays_ms[row / FAULTS];
    if (row % FAULTS == ISOLATED) {
        fake_broker_fail(broker, RPC_PRODUCE, 0, MANY, FAKE_REFUSE, STATUS_NOT_LEADER);
        fake_broker_fail(broker, RPC_OFFSET_COMMIT, 0, MANY, FAKE_REFUSE,
                         STATUS_COORDINATOR_NOT_AVAILABLE);
    } else {
        fake_broker_down(broker);
    }
    if (row % FAULTS == MOVED) { /* new connections get no response */
        fake_broker_hold(broker, RPC_HELLO, true);
        fake_broker_up(broker);
    }
    virtual_clock_settle();
    return election_ms + (row < FAULTS ? 2 : 1) * POLL_MS + 5;
}

START_TEST(a_producer_follows_an_election_without_a_backoff)
{
    const leat_record r = {.size = sizeof r, .topic = "orders"};
    leat_producer *p;
    int64_t due_ms = 0;

    reopen_with_default_backoffs();
    p = leat_producer_open(client, NULL, NULL, NULL, &error);
    for (int i = 0; i < 2; i++) {
        due_ms = i > 0 ? fail_over(_i) : 0;
        ck_assert_int_eq(leat_producer_send(p, &r, NULL, &error), LEAT_OK);
        ck_assert_uint_eq(leat_producer_flush(p, WAIT_MS), 0);
    }
    ck_assert_int_le(engine_now_ms() - due_ms, 0);
    ck_assert_int_eq(fake_broker_end(other, "orders", 0), 8);
    ck_assert_uint_eq(leat_producer_close(p, WAIT_MS), 0);
}
END_TEST

START_TEST(a_commit_follows_an_election_without_a_backoff)
{
    leat_consumer *c;
    leat_offset o = {.topic = "orders"};
    int64_t due_ms = 0;

    reopen_with_default_backoffs();
    c = open_with(NULL);
    ck_assert_int_eq(
        leat_offsets_list(client, LEAT_OFFSET_LATEST, &o, 1, WAIT_MS, &error), LEAT_OK);
    for (int i = 0; i < 2; i++) {
        due_ms = i > 0 ? fail_over(_i) : 0;
        ck_assert_int_eq(leat_consumer_commit(c, &o, 1, WAIT_MS, &error), LEAT_OK);
    }
    ck_assert_int_le(engine_now_ms() - due_ms, 0);
    ck_assert_int_eq(fake_broker_seen(other, RPC_OFFSET_COMMIT), 1);
    ck_assert_int_eq(leat_consumer_close(c, WAIT_MS), LEAT_OK);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_loop_test(tc, a_producer_follows_an_election_without_a_backoff, 0,
                        4 * FAULTS);
    tcase_add_loop_test(tc, a_commit_follows_an_election_without_a_backoff, 0,
                        4 * FAULTS);
    tcase_add_test(tc, reading_goes_on_at_the_new_leader);
    tcase_add_test(tc, stale_metadata_of_a_broker_without_a_controller_are_not_relied_on);
    tcase_add_test(tc, a_change_goes_to_a_broker_that_has_a_controller);
    tcase_add_test(tc, topics_are_described_by_a_broker_that_has_a_controller);
    tcase_add_test(tc,
                   nothing_is_fetched_while_the_leaders_address_leads_to_another_broker);
    tcase_add_test(
        tc, a_change_succeeds_while_the_controllers_address_leads_to_another_broker);
    tcase_add_test(tc, questions_go_on_at_the_new_coordinator);
    tcase_add_test(tc, what_any_broker_knows_another_one_tells);
    tcase_add_test(tc, slow_metadata_come_at_last);
    tcase_add_test(tc, answers_that_come_on_are_waited_for);
    tcase_add_test(tc, trickling_brokers_are_called_anew);
}
