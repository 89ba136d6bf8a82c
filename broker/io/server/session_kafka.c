/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/session_kafka.h"

#include "proto/kafka/messages.h"

#include <string.h>

static struct kafka_call *kafka_of(const struct call *call)
{
    return call->request.work;
}

static void hang_up(struct call *call, enum refusal r)
{
    kafka_of(call)->hang_up = refusal_text(r);
    connection_answer(&call->request);
}

static void choose(struct connection *c, struct call *call)
{
    const struct kafka_call *k = kafka_of(call);
    const uint32_t offered = session_offers(c);
    struct arena *arena = &call->request.arena;
    struct kafka_sasl_handshake_response *a =
        KAFKA_NEW(arena, sasl_handshake_response, 1);
    const char **names = arena_zalloc(arena, MECHANISMS * sizeof *names);
    enum refusal r;

    if (a == NULL || names == NULL) {
        hang_up(call, REFUSAL_NO_MEMORY);
        return;
    }
    r = session_choose(c, bytes_of(KAFKA_BODY(sasl_handshake_request, k)->mechanism));
    a->error = (int16_t)refusal_code(r);
    a->mechanisms = names;
    for (unsigned m = 0; m < MECHANISMS; m++)
        if (offered >> m & 1)
            names[a->n_mechanisms++] = mechanism_name((enum mechanism)m);
    c->session->is_bare = !r && k->version == 0;
    call->is_last = r && r != REFUSAL_TOO_SOON;
    kafka_of(call)->answer = a;
    connection_answer(&call->request);
}

/* Kafka's clients take any error here for the end of all hope, so who should only try
 * again is let go without one. */
static bool has_error(enum refusal r)
{
    return r != REFUSAL_BUSY && r != REFUSAL_EARLY && r != REFUSAL_NO_MEMORY &&
           r != REFUSAL_TOKEN_KEY_PENDING;
}

static void on_judged(struct attempt *a)
{
    struct call *call = a->call;
    struct kafka_call *k = kafka_of(call);
    struct kafka_sasl_authenticate_response *answer =
        KAFKA_NEW(&call->request.arena, sasl_authenticate_response, 1);

    if (answer == NULL || !has_error(a->refusal) ||
        (a->refusal && k->version == KAFKA_BARE)) {
        hang_up(call, answer == NULL ? REFUSAL_NO_MEMORY : a->refusal);
        return;
    }
    answer->error = (int16_t)refusal_code(a->refusal);
    answer->error_message = a->refusal ? refusal_text(a->refusal) : NULL;
    answer->auth_bytes = (struct bytes){a->answer.data, a->refusal ? 0 : a->answer.len};
    answer->session_lifetime_ms = a->lifetime_ms;
    if (a->is_done)
        call->connection->session->is_bare = false;
    call->is_last = a->refusal != REFUSAL_NONE;
    k->answer = answer;
    connection_answer(&call->request);
}

static void log_in(struct connection *c, struct call *call)
{
    struct attempt *a = arena_zalloc(&call->request.arena, sizeof *a);

    if (a == NULL)
        hang_up(call, REFUSAL_NO_MEMORY);
    else
        session_message(c, a, call,
                        KAFKA_BODY(sasl_authenticate_request, kafka_of(call))->auth_bytes,
                        on_judged);
}

bool session_takes(struct connection *c, struct call *call)
{
    const int key = kafka_of(call)->api->key;
    enum refusal r;

    if (key == KAFKA_SASL_HANDSHAKE) {
        choose(c, call);
        return true;
    }
    if (key == KAFKA_SASL_AUTHENTICATE) {
        log_in(c, call);
        return true;
    }
    r = session_may(c, key == KAFKA_API_VERSIONS ? LOGIN_GREETING : LOGIN_OTHER);
    if (r)
        hang_up(call, r);
    return r != REFUSAL_NONE;
}

bool session_wrap(struct call *call, struct bytes message,
                  void (*done)(struct kafka_call *k))
{
    struct request *r = &call->request;
    struct kafka_call *k = arena_zalloc(&r->arena, sizeof *k);
    struct kafka_sasl_authenticate_request *body =
        KAFKA_NEW(&r->arena, sasl_authenticate_request, 1);
    uint8_t *copy = arena_alloc(&r->arena, message.len + 1);

    if (k == NULL || body == NULL || copy == NULL)
        return false;
    if (message.len > 0)
        memcpy(copy, message.data, message.len);
    body->auth_bytes = (struct bytes){copy, message.len};
    k->carrier = r;
    k->api = kafka_api(KAFKA_SASL_AUTHENTICATE);
    k->version = KAFKA_BARE;
    k->body = body;
    k->done = done;
    r->work = k;
    return true;
}
