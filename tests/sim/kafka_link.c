/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/kafka_link.h"

#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "tests/sim/front_end.h"
#include "tests/sim/kafka_exchange.h"

#include <stdlib.h>

enum { HANDSHAKE_VERSION = 3, HANDSHAKE_TIMEOUT_MS = 1500 };

STAILQ_HEAD(exchanges, exchange);

struct kafka_connection {
    uint64_t id; /* net_connection_id of the newest handshake */
    int level;   /* oracle_level_at_start, when that was sent */
    struct ask handshake;
    struct arena arena;
    const struct kafka_api_versions_response *versions; /* NULL: no answer yet */
    struct exchanges waiting;                           /* for the handshake */
};

struct kafka_link {
    struct client *client;
    struct prng random;
    struct uuid assigned_ids[TOPICS_MAX];
    struct kafka_connection connections[BROKERS_MAX][WAYS];
};

static exchange_begin *const translations[METRIC_API_MAX] = {
    [RPC_METADATA] = exchange_metadata,
    [RPC_PRODUCE] = exchange_produce,
    [RPC_FETCH] = exchange_fetch,
    [RPC_FIND_COORDINATOR] = exchange_find_coordinator,
    [RPC_OFFSET_COMMIT] = exchange_offset_commit,
    [RPC_OFFSET_FETCH] = exchange_offset_fetch,
    [RPC_GROUP_JOIN] = exchange_consumer_join,
    [RPC_GROUP_HEARTBEAT] = exchange_consumer_heartbeat,
    [RPC_GROUP_LEAVE] = exchange_consumer_leave,
    [RPC_CLASSIC_JOIN] = exchange_classic_join,
    [RPC_CLASSIC_SYNC] = exchange_classic_sync,
    [RPC_CLASSIC_HEARTBEAT] = exchange_classic_heartbeat,
    [RPC_CLASSIC_LEAVE] = exchange_classic_leave,
    [RPC_INIT_PRODUCER] = exchange_init_producer,
    [RPC_TRANSACTION_INIT] = exchange_transaction_init,
    [RPC_TRANSACTION_ADD] = exchange_transaction_add,
    [RPC_TRANSACTION_END] = exchange_transaction_end,
};

/* ---- responses ---- */

struct uuid exchange_topic_id(ProtobufCBinaryData id)
{
    struct uuid out = {0};

    CHECK(id.len == 0 || uuid_from((struct bytes){id.data, id.len}, &out));
    return out;
}

enum status exchange_status(const struct exchange *x, int16_t error)
{
    const bool is_denied =
        x->level >= LEVEL_OF_TRANSACTIONS &&
        (error == STATUS_TRANSACTIONS_NOT_ALLOWED || error == STATUS_UNSUPPORTED_VERSION);

    if (is_denied || error < 0 || error >= STATUS_UNKNOWN_API ||
        error == STATUS_INVALID_REQUEST)
        oracle_violation(x->client->town->oracle, is_denied ? "K1" : "K2",
                         "%s fails with %s at broker %d, which started at level %d",
                         x->api->name, status_name((enum status)error), x->broker + 1,
                         x->level);
    if (error == STATUS_UNKNOWN_TOPIC_ID)
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    return error == STATUS_TRANSACTION_ABORTABLE ? STATUS_INVALID_TRANSACTION_STATE
                                                 : (enum status)error;
}

static void exchange_finish(struct exchange *x, enum status st)
{
    struct writer packed = writer_growing();
    struct ask *a = x->waiter;

    if (a != NULL) {
        if (!st) {
            rpc_pack(x->result, &packed);
            net_print_message(x->client->town->world, x->result);
        }
        a->translator = NULL;
        a->status = st;
        a->answer = (struct bytes){packed.data, packed.len};
        a->payload = x->result_payload;
        a->done(a);
    }
    writer_release(&packed);
    arena_release(&x->arena);
    free(x);
}

static void exchange_on_response(struct ask *a)
{
    struct exchange *x = container_of(a, struct exchange, ask);
    enum status st = a->status;
    void *response;

    if (!st && x->waiter != NULL) {
        CHECK(!kafka_decode(x->api->response, (int16_t)x->version, a->payload, &x->arena,
                            &response));
        st = x->then(x, response);
    }
    if (st != STATUS_AGAIN)
        exchange_finish(x, st);
}

static void exchange_on_unsupported(struct event *e)
{
    struct exchange *x = container_of(e, struct exchange, unsupported);

    MARK("a Kafka connection from before an upgrade lacks a request");
    net_break(x->client->town->net, x->client->party, false);
    exchange_finish(x, exchange_status(x, STATUS_UNSUPPORTED_VERSION));
}

/* ---- connections ---- */

static void exchange_dispatch(struct exchange *x);

static void exchange_send_frame(struct exchange *x, struct ask *a,
                                const struct kafka_api *api, int version,
                                const void *body)
{
    struct writer frame = writer_growing();
    size_t count;
    const struct slice *slices =
        front_end_encode_kafka(api->request, (int16_t)version, body, &x->arena, &count);

    write_i16(&frame, api->key);
    write_i16(&frame, (int16_t)version);
    for (size_t i = 0; i < count; i++)
        write_bytes(&frame, slices[i].data, slices[i].len);
    a->front_end = front_end_kafka;
    a->name = api->name;
    net_ask(x->client->town->net, x->client->party, x->broker, x->way, a, NULL,
            (struct bytes){frame.data, frame.len});
    writer_release(&frame);
}

static uint64_t exchange_connection_id(const struct exchange *x)
{
    return net_connection_id(x->client->town->net, x->client->party, x->broker, x->way);
}

static void kafka_connection_take_versions(struct kafka_connection *c, struct bytes frame)
{
    const struct exchange *x = STAILQ_FIRST(&c->waiting);
    void *response;
    int level = 0;

    CHECK(!kafka_decode(&kafka_api_versions_response_type, HANDSHAKE_VERSION, frame,
                        &c->arena, &response));
    c->versions = response;
    CHECK(!c->versions->error);
    for (size_t i = 0; i < c->versions->n_finalized_features; i++)
        if (strcmp(c->versions->finalized_features[i].name, LEVEL_NAME) == 0)
            level = c->versions->finalized_features[i].max;
    if (level < c->level)
        oracle_violation(x->client->town->oracle, "K1",
                         "broker %d announces feature level %d, but started at level %d",
                         x->broker + 1, level, c->level);
}

static void kafka_connection_on_handshake(struct ask *a)
{
    struct kafka_connection *c = container_of(a, struct kafka_connection, handshake);
    struct exchanges ready = STAILQ_HEAD_INITIALIZER(ready);
    const enum status st = a->status;
    struct exchange *x;

    if (!st)
        kafka_connection_take_versions(c, a->payload);
    STAILQ_CONCAT(&ready, &c->waiting);
    while ((x = STAILQ_FIRST(&ready)) != NULL) {
        STAILQ_REMOVE_HEAD(&ready, next);
        if (st || x->waiter == NULL)
            exchange_finish(x, st);
        else
            exchange_dispatch(x);
    }
}

static void kafka_connection_await_handshake(struct kafka_connection *c,
                                             struct exchange *x)
{
    static const struct kafka_api_versions_request q = {
        .client_software_name = "leat-sim", .client_software_version = "1"};

    STAILQ_INSERT_TAIL(&c->waiting, x, next);
    if (ask_is_pending(&c->handshake))
        return;
    arena_release(&c->arena);
    c->versions = NULL;
    c->level = oracle_level_at_start(x->client->town->oracle, x->broker);
    c->handshake = (struct ask){.api = RPC_METADATA,
                                .timeout_ms = HANDSHAKE_TIMEOUT_MS,
                                .done = kafka_connection_on_handshake};
    exchange_send_frame(x, &c->handshake, kafka_api(KAFKA_API_VERSIONS),
                        HANDSHAKE_VERSION, &q);
    c->id = exchange_connection_id(x);
}

/* -1 if there is none. */
static int exchange_draw_version(const struct exchange *x,
                                 const struct kafka_api_versions_response *offered)
{
    for (size_t i = 0; i < offered->n_apis; i++) {
        const struct kafka_api_version *v = &offered->apis[i];
        const int oldest = v->min > x->oldest ? v->min : x->oldest;
        const int newest = v->max < x->newest ? v->max : x->newest;

        if (v->key == x->api->key && oldest <= newest)
            return (int)chance_range(&x->link->random, oldest, newest);
    }
    return -1;
}

static void exchange_dispatch(struct exchange *x)
{
    struct kafka_connection *c = &x->link->connections[x->broker][x->way % WAYS];
    struct world *w = x->client->town->world;

    if (c->versions == NULL || c->id != exchange_connection_id(x)) {
        kafka_connection_await_handshake(c, x);
        return;
    }
    x->level = c->level;
    x->version = exchange_draw_version(x, c->versions);
    if (x->version < 0)
        world_set(w, &x->unsupported, w->now);
    else
        exchange_send_frame(x, &x->ask, x->api, x->version, x->body);
}

/* ---- requests ---- */

void exchange_send(struct exchange *x, enum kafka_key key, int oldest, int newest,
                   const void *body, exchange_then *then)
{
    CHECK(oldest <= newest && x->broker >= 0 && x->broker < BROKERS_MAX);
    x->api = kafka_api((int16_t)key);
    x->oldest = oldest;
    x->newest = newest;
    x->body = body;
    x->then = then;
    exchange_dispatch(x);
}

static struct bytes exchange_copy(struct exchange *x, const uint8_t *data, size_t len)
{
    return (struct bytes){len > 0 ? (uint8_t *)arena_text(&x->arena, data, len) : NULL,
                          len};
}

bool kafka_link_ask(struct kafka_link *k, int broker, unsigned way, struct ask *a,
                    const ProtobufCMessage *header, struct bytes payload)
{
    const struct rpc_api_row *row = rpc_api_row((uint16_t)a->api);
    struct writer packed = writer_growing();
    ProtobufCMessage *copy;
    struct exchange *x;

    if (translations[a->api] == NULL)
        return false;
    x = must_alloc(sizeof *x);
    *x = (struct exchange){
        .client = k->client,
        .broker = broker,
        .assigned_ids = k->assigned_ids,
        .log_start = -1,
        .link = k,
        .way = way,
        .waiter = a,
        .ask = {.api = a->api, .timeout_ms = a->timeout_ms, .done = exchange_on_response},
        .unsupported.run = exchange_on_unsupported};
    a->translator = &x->waiter;
    rpc_pack(header, &packed);
    CHECK(!rpc_unpack(row->request, exchange_copy(x, packed.data, packed.len), &x->arena,
                      &copy));
    writer_release(&packed);
    x->request = copy;
    x->request_payload = exchange_copy(x, payload.data, payload.len);
    x->result = *(void **)gateway_messages(&x->arena, row->response, 1);
    world_pass(k->client->town->world, k->client->party + 95, broker + 1, row->name,
               "is translated");
    net_print_message(k->client->town->world, header);
    translations[a->api](x);
    return true;
}

struct kafka_link *kafka_link_new(struct client *c, uint64_t seed)
{
    struct kafka_link *k = must_zalloc(sizeof *k);

    k->client = c;
    k->random = world_stream(seed, "kafka", c->party);
    for (int broker = 0; broker < BROKERS_MAX; broker++)
        for (int way = 0; way < WAYS; way++)
            STAILQ_INIT(&k->connections[broker][way].waiting);
    return k;
}
