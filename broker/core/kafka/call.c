/* SPDX-License-Identifier: Apache-2.0
 *
 * A call's life: its handler runs, its asks come home, in any order and perhaps while
 * somebody stands in this file already; so everything that is to happen next waits in the
 * call until nobody does. */
#include "broker/core/kafka/kafka.h"

#include "broker/core/node/node.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"

#include <stdarg.h>
#include <stdio.h>

static const bool served[] = {
#define KAFKA_ROW(key, stem) [KAFKA_##key] = true,
#include "broker/core/kafka/handlers.def"
#undef KAFKA_ROW
};

enum {
    /* What a native request may need on top of what the call may have decoded: the
     * metadata of a large cluster. */
    ARENA_BYTES = 64 * 1024 * 1024,
};

bool kafka_is_served(int16_t key)
{
    return key >= 0 && (size_t)key < sizeof served / sizeof served[0] && served[key] &&
           kafka_api(key) != NULL;
}

void kafka_go_on(struct kafka_call *c)
{
    struct kafka_ask *a;

    request_at_work = c->carrier;
    while ((a = STAILQ_FIRST(&c->answered)) != NULL) {
        STAILQ_REMOVE_HEAD(&c->answered, answered_link);
        c->away--;
        if (!c->finished)
            a->then(c, a);
    }
    CHECK(c->finished || c->away > 0); /* else nothing would ever happen */
    c->running = false;
    request_at_work = NULL;
    if (c->finished && c->away == 0)
        c->done(c);
}

static void come_home(struct request *r)
{
    struct kafka_ask *a = container_of(r, struct kafka_ask, request);
    struct kafka_call *c = a->call;

    arena_join(&c->carrier->arena, &r->arena);
    STAILQ_INSERT_TAIL(&c->answered, a, answered_link);
    if (c->running)
        return;
    c->running = true;
    kafka_go_on(c);
}

/* Most calls have one ask at a time. It goes on filling the memory that the call has
 * begun, wherever it is handled; meanwhile the call would begin another piece. */
static void lend_memory(struct kafka_call *c, struct arena *to)
{
    arena_init(to, 0);
    arena_join(to, &c->carrier->arena);
    to->limit = to->used + ARENA_BYTES + c->weight;
}

static struct kafka_ask *ask(struct kafka_call *c, const struct acl_client *who,
                             enum rpc_api api, const ProtobufCMessage *header,
                             kafka_then *then)
{
    struct kafka_ask *a = kafka_alloc(c, sizeof *a);
    struct request *r = &a->request;

    CHECK(!c->finished);
    a->call = c;
    a->then = then;
    lend_memory(c, &r->arena);
    r->row = rpc_api_row((uint16_t)api);
    r->header = header;
    r->batches = c->carrier->batches;
    r->client_id = c->carrier->client_id;
    r->host = c->carrier->host;
    r->listener = c->carrier->listener;
    r->who = who;
    r->peer = -1;
    r->is_direct = api != RPC_TRANSACTION_ABORT; /* sent to a partition's leader */
    r->is_patient = api == RPC_METADATA || api == RPC_FIND_COORDINATOR;
    r->arrived = c->carrier->arrived;
    r->finished = come_home;
    r->carrier = c->carrier;
    STAILQ_INSERT_TAIL(&c->asks, a, link);
    c->away++;
    node_request(c->node, r, c->node->now);
    return a;
}

struct kafka_ask *kafka_ask(struct kafka_call *c, enum rpc_api api,
                            const ProtobufCMessage *header, kafka_then *then)
{
    return ask(c, c->carrier->who, api, header, then);
}

struct kafka_ask *kafka_ask_freely(struct kafka_call *c, enum rpc_api api,
                                   const ProtobufCMessage *header, kafka_then *then)
{
    return ask(c, NULL, api, header, then);
}

void kafka_release(struct kafka_call *c)
{
    struct kafka_ask *a;

    CHECK(c->away == 0);
    /* They lie in the carrier's memory, which outlives this. */
    STAILQ_FOREACH (a, &c->asks, link)
        for (size_t i = 0; i < a->request.slice_count; i++)
            slice_release(&a->request.slices[i]);
}

void *kafka_alloc(struct kafka_call *c, size_t size)
{
    void *p = request_alloc(c->carrier, size);

    CHECK(p != NULL); /* as must_alloc */
    return p;
}

char *kafka_format(struct kafka_call *c, const char *format, ...)
{
    va_list args, again;
    char *text;
    int len;

    va_start(args, format);
    va_copy(again, args);
    len = vsnprintf(NULL, 0, format, args);
    va_end(args);
    CHECK(len >= 0);
    text = kafka_alloc(c, (size_t)len + 1);
    vsnprintf(text, (size_t)len + 1, format, again);
    va_end(again);
    return text;
}

void *kafka_alloc_answer(struct kafka_call *c, const struct kafka_message *type,
                         size_t count)
{
    void *p = kafka_new(type, &c->carrier->arena, count);

    CHECK(p != NULL);
    return p;
}

static void finish(struct kafka_call *c)
{
    CHECK(c->running && !c->finished);
    c->finished = true;
}

void kafka_answer(struct kafka_call *c, void *answer)
{
    if (kafka_redirect(c, answer))
        return;
    c->answer = answer;
    finish(c);
}

void kafka_hang_up(struct kafka_call *c, const char *why)
{
    c->hang_up = why;
    finish(c);
}
