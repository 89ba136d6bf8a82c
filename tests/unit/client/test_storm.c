/* SPDX-License-Identifier: Apache-2.0
 *
 * Several threads use one client at random while its broker comes, goes, refuses, falls
 * silent and, in a second storm, lies; then it is closed under them. Nothing breaks or
 * hangs, every record that was taken is told once, and the close ends by its time. */
#include "client/consumer/consumer.h"
#include "client/mock/fake_groups.h"
#include "tests/unit/client/lies.h"
#include "tests/support/suite.h"
#include "tests/unit/client/virtual_clock.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { THREADS = 4, CLOSE_MS = 300, PATIENCE_MS = 3000, ROUNDS = 12, LIFE_MS = 150 };

static struct storm {
    struct fake_broker *broker;
    struct fake_groups *groups;
    leat_client *client;
    leat_producer *producer;
    atomic_bool over;
    atomic_int taken, told, asked, answered;
} storm;

struct hand {
    pthread_t thread;
    struct prng random;
    leat_consumer *consumer;
    atomic_bool last; /* there is one call to come, */
    atomic_bool done; /* and then it touches nothing any more */
};

static bool chance(struct hand *h, unsigned of)
{
    return prng_below(&h->random, of) == 0;
}

/* ---- callbacks, which do things as well ---- */

static void on_delivery(const leat_delivery *d, void *arg)
{
    atomic_fetch_add(&storm.told, 1);
    if (d->offset % 7 == 0)
        leat_producer_flush(storm.producer, 100);
}

static void on_answer(int code, leat_reply *reply, const leat_error *error, void *arg)
{
    atomic_fetch_add(&storm.answered, 1);
}

static void on_log(int level, const char *message, void *arg)
{
}

static void on_event(const leat_event *event, void *arg)
{
}

/* ---- what a thread may do ---- */

static void publish(struct hand *h)
{
    leat_record r = {.size = sizeof r, .topic = chance(h, 8) ? "bills" : "orders"};
    leat_error error;

    r.partition = chance(h, 3) ? LEAT_PARTITION_ANY : 0;
    r.value = (leat_bytes){"some text", 9};
    if (chance(h, 6))
        (void)!leat_producer_send_sync(storm.producer, &r, NULL, NULL, 5, &error);
    else if (leat_producer_send(storm.producer, &r, NULL, &error) == LEAT_OK)
        atomic_fetch_add(&storm.taken, 1);
}

static void ask(struct hand *h)
{
    leat_reply *reply = NULL;
    leat_error error;

    if (chance(h, 2)) {
        if (!leat_topics_describe(leat_async(storm.client, on_answer, NULL), NULL, 0,
                                  false, false, &reply, 20, &error))
            atomic_fetch_add(&storm.asked, 1);
    } else if (!leat_cluster_describe(storm.client, &reply, 5, &error)) {
        leat_reply_free(reply);
    }
}

static void read_some(struct hand *h, int timeout_ms)
{
    leat_batch *batch;
    leat_error error;
    int n = leat_consumer_poll(h->consumer, &batch, timeout_ms, &error);

    if (n > 0)
        leat_batch_free(batch);
}

static void *work(void *arg)
{
    struct hand *h = arg;

    while (!atomic_load(&storm.over)) {
        switch (prng_below(&h->random, 8)) {
        case 0: leat_client_dispatch(storm.client, 3); break;
        case 1: leat_client_wait(storm.client, 2); break;
        case 2: ask(h); break;
        case 3: leat_producer_flush(storm.producer, 2); break;
        case 4: read_some(h, (int)prng_below(&h->random, 10)); break;
        case 5:
            if (chance(h, 10))
                leat_producer_purge(storm.producer, NULL);
            else
                (void)!leat_consumer_commit_async(h->consumer, NULL, 0, NULL, NULL);
            break;
        default: publish(h); break;
        }
        if (chance(h, 3)) /* work takes no time on the virtual clock */
            virtual_clock_advance(2);
    }
    /* One call more: the client is closed while most are inside of it. */
    atomic_store(&h->last, true);
    read_some(h, 60000);
    atomic_store(&h->done, true);
    return NULL;
}

static void await_last_call(struct hand *h)
{
    bool inside = false;

    while (!inside && !atomic_load(&h->done)) {
        engine_lock(&storm.client->engine);
        inside = atomic_load(&h->last) && h->consumer->depth > 0;
        engine_unlock(&storm.client->engine);
        virtual_clock_advance(1);
    }
}

/* ---- what the broker does ---- */

static void be_difficult(struct prng *random)
{
    static const enum rpc_api apis[] = {RPC_PRODUCE,       RPC_FETCH,
                                        RPC_METADATA,      RPC_GROUP_JOIN,
                                        RPC_OFFSET_COMMIT, RPC_GROUP_HEARTBEAT};
    static const int codes[] = {STATUS_NOT_LEADER, STATUS_THROTTLED,
                                STATUS_INVALID_RECORD};
    const enum rpc_api api = apis[prng_below(random, sizeof apis / sizeof apis[0])];

    switch (prng_below(random, 6)) {
    case 0: fake_broker_fail(storm.broker, api, 0, 1, FAKE_DROP_UNSEEN, 0); break;
    case 1: fake_broker_fail(storm.broker, api, 0, 1, FAKE_DROP_DONE, 0); break;
    case 2:
        fake_broker_fail(storm.broker, api, 0, 1, FAKE_REFUSE,
                         codes[prng_below(random, 3)]);
        break;
    case 3: fake_groups_expel(storm.groups); break;
    case 4:
        fake_broker_down(storm.broker);
        fake_broker_up(storm.broker);
        break;
    case 5: fake_broker_fail(storm.broker, api, 0, 1, FAKE_SILENCE, 0); break;
    }
}

/* ---- a life ---- */

static void begin(uint64_t seed, struct hand *hands)
{
    static const char *const topics[] = {"orders", "bills"};
    static const char *const settings[][2] = {
        {"group.id", "storm"},
        {"retry.backoff.ms", "2ms"},
        {"retry.backoff.max.ms", "9ms"},
        {"reconnect.backoff.ms", "2ms"},
        {"reconnect.backoff.max.ms", "9ms"},
        {"linger.ms", "1ms"},
        {"request.timeout.ms", "100ms"},
        {"buffer.bytes", "20K"},
    };
    leat_conf *conf = leat_conf_new();
    leat_error error;

    storm.broker = fake_broker_start();
    storm.groups = fake_groups_start(storm.broker, 10);
    for (size_t i = 0; i < 2; i++) {
        fake_broker_topic(storm.broker, topics[i], 3);
        fake_groups_topic(storm.groups, topics[i], 3);
    }
    leat_conf_log(conf, on_log, NULL);
    ck_assert(!leat_conf_set(conf, "bootstrap.servers", fake_broker_servers(storm.broker),
                             &error));
    ck_assert(!leat_conf_set(conf, "client.threads", seed % 2 ? "1" : "0", &error));
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        ck_assert(!leat_conf_set(conf, settings[i][0], settings[i][1], &error));
    storm.client = leat_client_open(conf, &error);
    leat_conf_free(conf);
    leat_client_on_event(storm.client, on_event, NULL);
    storm.producer = leat_producer_open(storm.client, NULL, on_delivery, NULL, &error);
    atomic_store(&storm.over, false);
    storm.taken = storm.told = storm.asked = storm.answered = 0;
    for (int i = 0; i < THREADS; i++) {
        atomic_store(&hands[i].last, false);
        atomic_store(&hands[i].done, false);
        prng_init(&hands[i].random, seed * THREADS + (uint64_t)i);
        hands[i].consumer = leat_consumer_open(storm.client, NULL, &error);
        ck_assert(!leat_consumer_subscribe(hands[i].consumer, topics, 2, &error));
        ck_assert(!pthread_create(&hands[i].thread, NULL, work, &hands[i]));
    }
}

struct liar {
    struct prng random;
    unsigned rarity;
};

static void lie(ProtobufCMessage *m, void *arg)
{
    struct liar *l = arg;

    tell_lies(m, &l->random, l->rarity);
}

static void live(int seed, struct liar *liar)
{
    struct hand hands[THREADS];
    struct prng random;
    int64_t began_ms;
    int code;

    prng_init(&random, (uint64_t)seed);
    begin((uint64_t)seed, hands);
    if (liar != NULL)
        fake_broker_spoil(storm.broker, lie, liar);
    for (began_ms = engine_now_ms(); engine_now_ms() < began_ms + LIFE_MS;) {
        be_difficult(&random);
        virtual_clock_advance(5);
    }
    atomic_store(&storm.over, true);
    for (int i = 0; i < THREADS; i++)
        await_last_call(&hands[i]);
    began_ms = engine_now_ms();
    code = leat_client_close(storm.client, CLOSE_MS);
    ck_assert_int_lt(engine_now_ms() - began_ms, PATIENCE_MS);
    for (int i = 0; i < THREADS; i++)
        pthread_join(hands[i].thread, NULL);
    ck_assert_msg(code == LEAT_E_TIMED_OUT || storm.told == storm.taken,
                  "seed %d: %d of %d records were told of", seed, storm.told,
                  storm.taken);
    ck_assert_msg(code == LEAT_E_TIMED_OUT || storm.answered == storm.asked,
                  "seed %d: %d of %d questions were answered", seed, storm.answered,
                  storm.asked);
    ck_assert(liar != NULL || fake_groups_conflicts(storm.groups) == 0);
    fake_broker_stop(storm.broker);
    fake_groups_free(storm.groups);
}

START_TEST(whatever_threads_and_broker_do)
{
    live(_i, NULL);
}
END_TEST

START_TEST(whatever_a_broker_says)
{
    static const unsigned rarities[] = {30, 150, 600};
    struct liar liar = {.rarity = rarities[_i % 3]};

    prng_init(&liar.random, (uint64_t)_i);
    live(_i, &liar);
}
END_TEST

/* SEED=n runs the scenes from this one on, SEEDS=n so many of them. */
void add_tests(TCase *tc)
{
    const char *one = getenv("SEED"), *many = getenv("SEEDS");
    const int first = one != NULL ? (int)strtol(one, NULL, 10) : 0;
    const int count = many != NULL ? (int)strtol(many, NULL, 10) : ROUNDS;

    tcase_add_loop_test(tc, whatever_threads_and_broker_do, first, first + count);
    tcase_add_loop_test(tc, whatever_a_broker_says, first, first + count);
}
