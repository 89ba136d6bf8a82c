/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests of the HTTP API. A request stays in the connection's input until all of it has
 * arrived. Its head is parsed when it is complete, and again with the body. */
#include "broker/io/gateway/http_connection.h"

#include "broker/core/settings/listener_config.h"
#include "broker/io/gateway/credentials.h"
#include "broker/io/http/http.h"
#include "proto/base/amount.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    COPY_BELOW = 1024, /* a small body does not keep the receive buffer alive */
    CALLS_MAX = 64,    /* all but one have responded, and wait for a fetch to end */
    CHUNK_OVERHEAD_BYTES = 64 * 1024,
};

static const struct rest_error head_too_large = {
    431, "HEADERS_TOO_LARGE", "the request line and the headers have more than 64 KiB",
    "send fewer or shorter headers"};
static const struct rest_error body_too_large = {
    413, "BODY_TOO_LARGE",
    "the body is larger than http.body.bytes.max or memory.limit allows",
    "send it in several requests, or raise these settings"};

/* ---- calls ---- */

static struct bytes http_copy(struct call *call, struct bytes from)
{
    const char *copy =
        from.len > 0 ? arena_text(&call->request.arena, from.data, from.len) : "";

    CHECK(copy != NULL);
    return (struct bytes){(const uint8_t *)copy, from.len};
}

struct http_call *http_call_new(struct connection *c, const struct http_head *head)
{
    struct http_state *state = c->protocol_state;
    struct call *call = connection_call(c);
    struct http_call *h = arena_zalloc(&call->request.arena, sizeof *h);

    CHECK(h != NULL && !state->is_busy);
    state->is_busy = true;
    call->request.work = h;
    call->request.peer = -1;
    h->call = call;
    h->demand.key = QUOTA_KEYS;
    h->reply = http_reply_of(c, head);
    h->reply.path = http_copy(call, h->reply.path);
    h->reply.origin = http_copy(call, h->reply.origin);
    return h;
}

static enum rest_method http_method_of(const char *name)
{
    static const char *const names[] = {[REST_GET] = "GET",
                                        [REST_POST] = "POST",
                                        [REST_PATCH] = "PATCH",
                                        [REST_DELETE] = "DELETE"};

    for (enum rest_method m = REST_GET; m <= REST_DELETE; m++)
        if (strcmp(name, names[m]) == 0)
            return m;
    return strcmp(name, "HEAD") == 0 ? REST_GET : REST_OTHER;
}

static struct quota_demand http_demand_of(const struct rest_request *r, size_t bytes)
{
    static const enum quota_key keys[] = {[RPC_QUOTA_NONE] = QUOTA_KEYS,
                                          [RPC_QUOTA_PRODUCE] = QUOTA_PRODUCE,
                                          [RPC_QUOTA_FETCH] = QUOTA_FETCH,
                                          [RPC_QUOTA_MUTATION] = QUOTA_MUTATIONS};

    return (struct quota_demand){
        .key = keys[rest_quota(r)], .bytes = bytes, .patience_ms = GATEWAY_TIMEOUT_MS};
}

static void http_submit(struct connection *c, const struct http_head *head,
                        struct input in, struct bytes body)
{
    struct http_call *h = http_call_new(c, head);
    struct rest_request *r = &h->rest.request;
    struct call *call = h->call;

    *r = (struct rest_request){
        .method = http_method_of(head->method),
        .path = h->reply.path,
        .query = http_copy(call, head->query),
        .content_type = http_copy(call, head->content_type),
        .content_encoding = http_copy(call, head->content_encoding),
        .idempotency_key = http_copy(call, head->idempotency_key),
        .last_event_id = http_copy(call, head->last_event_id),
        .is_event_source = head->wants_events && head->pragma.len > 0,
        .body = body.len < COPY_BELOW ? http_copy(call, body) : body};
    if (body.len >= COPY_BELOW)
        call->request.payload = slice_of(in.chunk, body.data, body.len);
    h->demand = http_demand_of(r, body.len);
    connection_ask(c, call, 2 * body.len); /* the body, and the batches made of it */
}

static void http_on_done(struct gateway_call *g)
{
    connection_answer(g->carrier);
}

static void http_run_job(struct rest_call *rest)
{
    struct http_call *h = container_of(rest, struct http_call, rest);
    struct connection *c = h->call->connection;

    h->ticket = (struct decoder_ticket){.job = rest->job, .inbox = &c->set->inbox};
    decoder_submit(http_api_of(c)->decoder, &h->ticket);
}

static void http_start(struct connection *c, struct call *call)
{
    struct http_call *h = call->request.work;

    if (h->credentials != NULL) {
        http_login_run(c, h);
        return;
    }
    h->rest.gateway = (struct gateway_call){.carrier = &call->request,
                                            .may_create_topics = !call->may_not_create,
                                            .respond = http_respond,
                                            .done = http_on_done};
    h->rest.flush = http_flush;
    h->rest.run_job = http_api_of(c)->decoder != NULL ? http_run_job : NULL;
    rest_begin(c->set->o.node, &h->rest, c->set->now);
}

/* A call that was started has responded by itself; this one was refused by a quota. */
static void http_answer(struct connection *c, struct call *call)
{
    struct http_call *h = call->request.work;
    const struct rest_error e = {429, status_name(STATUS_THROTTLED),
                                 call->request.message,
                                 "try again later; 'leat quota list' shows the quotas"};

    if (h->has_responded)
        return;
    ((struct http_state *)c->protocol_state)->is_busy = false;
    http_respond_error(c, &h->reply, &e);
}

static struct quota_demand http_demand(const struct call *call)
{
    return ((const struct http_call *)call->request.work)->demand;
}

/* ---- heads ---- */

static bool http_has_body(const struct http_head *head)
{
    return head->content_length > 0 || head->is_chunked;
}

/* The body is not read, so the connection cannot go on if there is one. */
static struct http_reply http_early_reply(const struct connection *c,
                                          const struct http_head *head)
{
    struct http_reply reply = http_reply_of(c, head);

    reply.is_last |= http_has_body(head);
    return reply;
}

static void http_refuse_last(struct connection *c, const struct http_head *head,
                             const struct rest_error *e)
{
    struct http_reply reply =
        head != NULL ? http_reply_of(c, head) : (struct http_reply){0};

    reply.is_last = true;
    http_respond_error(c, &reply, e);
}

static void http_refuse_malformed(struct connection *c, const char *problem)
{
    http_refuse_last(c, NULL,
                     &(struct rest_error){400, "MALFORMED_REQUEST", problem,
                                          "send HTTP/1.1 as RFC 9112 defines it, with a "
                                          "Host header and a percent-encoded URL"});
}

enum head_verdict {
    HEAD_ADMITTED,
    HEAD_ANSWERED, /* without the body */
    HEAD_WAITS,    /* for a login */
};

static enum head_verdict http_authenticate(struct connection *c,
                                           const struct http_head *head)
{
    const struct http_state *state = c->protocol_state;
    const struct http_client client = {.is_loopback = origin_is_loopback(&c->who.from),
                                       .is_encrypted = connection_is_encrypted(c),
                                       .has_certificate = c->has_certificate};
    const struct rest_error *refusal;
    struct http_reply reply;

    switch (http_access_decide(http_api_of(c), &client, head, &refusal)) {
    case HTTP_ANONYMOUS: CHECK(!state->has_login); return HEAD_ADMITTED;
    case HTTP_BY_CERTIFICATE: http_login_end(c); return HEAD_ADMITTED;
    case HTTP_BY_CREDENTIALS:
        if (http_login_is_current(c, head))
            return HEAD_ADMITTED;
        http_login_start(c, head);
        return !state->is_busy && state->has_login ? HEAD_ADMITTED : HEAD_WAITS;
    case HTTP_REFUSED: break;
    }
    credentials_audit_refusal(c, refusal->message);
    reply = http_early_reply(c, head);
    http_respond_error(c, &reply, refusal);
    return HEAD_ANSWERED;
}

/* The batches take as much memory as the body. */
static bool http_admit_body(const struct connection *c, uint64_t bytes)
{
    return bytes <= (uint64_t)config_number(c->set->o.config, CONFIG_HTTP_BODY_BYTES) &&
           gateway_admit_item(c->set->o.node, 2 * bytes);
}

static enum head_verdict http_check_head(struct connection *c,
                                         const struct http_head *head)
{
    struct http_state *state = c->protocol_state;
    enum head_verdict verdict;

    if (!rest_owns_path(head->path)) {
        struct http_head page = *head;

        page.is_last = http_reply_of(c, head).is_last;
        if (http_pages_respond(http_api_of(c)->pages, &page, c->host, &c->out))
            connection_finish(c, NULL);
        return HEAD_ANSWERED;
    }
    if (head->lacks_host) {
        http_refuse_malformed(c, "an HTTP/1.1 request needs the header Host");
        return HEAD_ANSWERED;
    }
    if (strcmp(head->method, "OPTIONS") == 0 && http_reply_of(c, head).origin.len > 0) {
        const struct http_reply reply = http_early_reply(c, head);

        http_respond_preflight(c, &reply);
        return HEAD_ANSWERED;
    }
    verdict = http_authenticate(c, head);
    state->is_admitted = verdict == HEAD_ADMITTED;
    if (state->is_admitted && !http_admit_body(c, head->content_length)) {
        http_refuse_last(c, head, &body_too_large);
        return HEAD_ANSWERED;
    }
    return verdict;
}

/* ---- bodies ---- */

/* Memory is claimed for all of a message before much of it is read, or unfinished ones
 * could fill it (connection_memory.h). Of heads and chunked bodies only the limit is
 * known. */
static void http_expect_at_most(struct input in, size_t limit, size_t *whole)
{
    if (in.len >= CONNECTION_PEEK_BYTES)
        *whole = limit;
}

/* Bytes of the whole request, and its body; 0 if it is incomplete or was refused. */
static size_t http_find_body(struct connection *c, struct input in, size_t *whole,
                             struct bytes *body)
{
    struct http_state *state = c->protocol_state;
    const size_t bytes_max =
        amount_min((size_t)config_number(c->set->o.config, CONFIG_HTTP_BODY_BYTES),
                   state->item_max / 2);
    uint8_t *at = (uint8_t *)(uintptr_t)in.data + state->head_bytes;
    const size_t len = in.len - state->head_bytes;
    const size_t encoded_max = 2 * bytes_max + CHUNK_OVERHEAD_BYTES;
    struct http_chunks_progress progress;

    if (state->chunks == NULL) {
        *body = (struct bytes){at, state->body_bytes};
        if (len >= body->len)
            return state->head_bytes + body->len;
        *whole = state->head_bytes + body->len;
        return 0;
    }
    progress = http_chunks_decode(state->chunks, at, len);
    *body = (struct bytes){at, progress.decoded};
    if (!http_admit_body(c, progress.decoded) || progress.taken >= encoded_max)
        http_refuse_last(c, NULL, &body_too_large);
    else if (progress.is_malformed)
        http_refuse_malformed(c, "the chunked body is malformed");
    else if (progress.is_complete)
        return state->head_bytes + progress.taken;
    else
        http_expect_at_most(in, state->head_bytes + encoded_max, whole);
    return 0;
}

static void http_end_request(struct http_state *state)
{
    http_chunks_free(state->chunks);
    state->chunks = NULL;
    state->scanned = state->head_bytes = 0;
}

/* Sets head_bytes if the request is admitted; else returns what take does. */
static size_t http_take_head(struct connection *c, struct input in,
                             struct http_head *head, size_t *whole)
{
    struct http_state *state = c->protocol_state;
    const size_t len = http_head_length((struct bytes){in.data, in.len}, &state->scanned);
    const char *problem;
    enum head_verdict verdict;

    if ((len > 0 ? len : in.len) > HTTP_API_HEAD_MAX)
        http_refuse_last(c, NULL, &head_too_large);
    else if (len == 0)
        http_expect_at_most(in, HTTP_API_HEAD_MAX + 1, whole);
    if (len == 0 || len > HTTP_API_HEAD_MAX)
        return 0;
    problem = http_head_parse((struct bytes){in.data, len}, head);
    if (problem != NULL) {
        http_refuse_malformed(c, problem);
        return 0;
    }
    c->state = CONNECTION_OPEN;
    verdict = http_check_head(c, head);
    if (verdict == HEAD_ANSWERED)
        http_end_request(state);
    if (verdict != HEAD_ADMITTED || c->state != CONNECTION_OPEN)
        return verdict == HEAD_ANSWERED ? len : 0;
    state->head_bytes = len;
    state->item_max = memory_seen_item_max(c->set->memory);
    state->body_bytes = (size_t)head->content_length;
    state->chunks = head->is_chunked ? http_chunks_new() : NULL;
    if (http_has_body(head) && in.len == len && head->expect.len > 0 && !head->is_old)
        output_bytes(&c->out, "HTTP/1.1 100 Continue\r\n\r\n", 25);
    return 0;
}

static size_t http_take(struct connection *c, struct input in, size_t *whole)
{
    struct http_state *state;
    struct http_head head;
    struct bytes body;
    bool has_head;
    size_t bytes;

    if (c->protocol_state == NULL) {
        c->protocol_state = must_zalloc(sizeof *state);
        connection_set_client_id(c, bytes_of("http"), "http");
    }
    state = c->protocol_state;
    *whole = 0;
    if (state->has_stream)
        return in.len;
    has_head = state->head_bytes == 0;
    if (has_head &&
        ((bytes = http_take_head(c, in, &head, whole)) > 0 || state->head_bytes == 0))
        return bytes;
    bytes = http_find_body(c, in, whole, &body);
    if (bytes == 0)
        return 0;
    if (!has_head)
        CHECK(http_head_parse((struct bytes){in.data, state->head_bytes}, &head) == NULL);
    http_end_request(state);
    http_submit(c, &head, in, body);
    return bytes;
}

/* ---- the connection ---- */

/* During a stream the connection is read, to notice when the client closes it. */
static bool http_is_busy(const struct connection *c)
{
    const struct http_state *state = c->protocol_state;

    return state->is_busy && !state->has_stream;
}

static int64_t http_idle_ms(const struct connection *c, int64_t usual_ms)
{
    const struct http_state *state = c->protocol_state;

    return state->is_admitted || usual_ms < HTTP_VISIT_S * 1000 ? usual_ms
                                                                : HTTP_VISIT_S * 1000;
}

static void http_closed(struct connection *c)
{
    http_end_request(c->protocol_state);
}

static void http_free_state(struct connection *c)
{
    free(c->protocol_state);
}

static const struct protocol http_protocol = {
    .name = "http",
    .take = http_take,
    .answer = http_answer,
    .calls_max = CALLS_MAX,
    .start = http_start,
    .demand = http_demand,
    .is_busy = http_is_busy,
    .idle_ms = http_idle_ms,
    .closed = http_closed,
    .free_state = http_free_state,
};

void http_api_init(struct http_api *api, const struct config *config,
                   const struct http_pages *pages, bool can_encrypt, const char *machine,
                   const struct listeners *advertised)
{
    const struct door door = door_for_protocol(config, LISTENER_HTTP, &http_protocol);

    *api = (struct http_api){
        .door = door,
        .pages = pages,
        .needs_tls = pages->encrypted_only || door.tls == ENCRYPTION_REQUIRED,
        .needs_certificate = door.client_auth == TLS_CLIENT_AUTH_REQUIRED};
    api->door.machine = machine;
    api->door.advertised = advertised;
    api->door.tls = can_encrypt ? ENCRYPTION_OPTIONAL : ENCRYPTION_OFF;
    if (api->needs_certificate)
        api->door.client_auth = TLS_CLIENT_AUTH_REQUESTED;
}
