/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/gateway/http_connection.h"

#include "broker/core/gateway/shared_bytes.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/gateway/credentials.h"
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/connection_memory.h"

#include <string.h>

enum { HEAD_BYTES_MAX = 1024, ORIGIN_BYTES_MAX = 300 };

struct response_head {
    struct writer out;
    uint8_t room[HEAD_BYTES_MAX];
};

struct http_reply http_reply_of(const struct connection *c, const struct http_head *head)
{
    const struct http_state *state = c->protocol_state;
    const enum http_origin origin =
        http_origin_of(config_text(c->set->o.config, CONFIG_HTTP_ORIGINS), head);
    const bool is_listed =
        origin == ORIGIN_LISTED && head->origin.len <= ORIGIN_BYTES_MAX;

    return (struct http_reply){.path = head->path,
                               .origin = is_listed              ? head->origin
                                         : origin == ORIGIN_ANY ? bytes_of("*")
                                                                : (struct bytes){0},
                               .allows_credentials = is_listed,
                               .is_head = strcmp(head->method, "HEAD") == 0,
                               .is_old = head->is_old,
                               .has_login_form = head->requested_with.data != NULL,
                               .wants_events = head->wants_events,
                               .is_last = head->is_last || !state->is_admitted};
}

static bool response_can_be_sent(const struct connection *c)
{
    return c->state <= CONNECTION_CLOSING && !c->mute;
}

static void response_begin(struct connection *c, struct response_head *head,
                           const struct http_reply *reply, int status,
                           const char *content_type)
{
    const int64_t login = door_number(c->door, CONFIG_LOGIN),
                  token = 1 << MECHANISM_OAUTHBEARER;
    struct writer *w = &head->out;

    *w = writer_fixed(head->room, sizeof head->room);
    http_write_status(w, status, content_type,
                      reply->is_last || c->state > CONNECTION_OPEN);
    if (reply->origin.len > 0)
        write_format(w, "Access-Control-Allow-Origin: %.*s\r\nVary: Origin\r\n%s",
                     (int)reply->origin.len, (const char *)reply->origin.data,
                     reply->allows_credentials
                         ? "Access-Control-Allow-Credentials: true\r\n"
                         : "");
    if (status == 401 && (login & ~token) && !reply->has_login_form)
        write_text(w, "WWW-Authenticate: Basic realm=\"Leat\", charset=\"UTF-8\"\r\n");
    /* A 401 needs a challenge, and browsers open no dialog for an unknown scheme. */
    if (status == 401 && !(login & token) && reply->has_login_form)
        write_text(w, "WWW-Authenticate: Form realm=\"Leat\"\r\n");
    if (status == 401 && (login & token))
        write_text(w, "WWW-Authenticate: Bearer realm=\"Leat\"\r\n");
    if (status == 429 || status == 503)
        write_text(w, "Retry-After: 1\r\n");
    metric_add(c->set->o.metrics, METRIC_HTTP_REQUESTS, 1);
    metric_add(c->set->o.metrics, METRIC_HTTP_ERRORS, status >= 400);
}

static void response_send_head(struct connection *c, const struct response_head *head)
{
    CHECK(!head->out.failed);
    output_bytes(&c->out, head->out.data, head->out.len);
    connection_touch(c);
}

/* A large body is not copied. */
static void response_send_body(struct connection *c, struct writer *body)
{
    struct slice taken;

    if (body->len < OUTPUT_COPY_BELOW) {
        output_bytes(&c->out, body->data, body->len);
        return;
    }
    if (body->len > MEMORY_MEDIUM_BYTES) { /* it stays in the lane of its reservation */
        memory_hold_set(c->set->memory, &c->output, 0);
        c->output.lane = MEMORY_HUGE;
    }
    taken = shared_bytes_take(body, NULL);
    output_slice(&c->out, &taken);
}

static void response_end(struct connection *c, struct response_head *head,
                         const struct http_reply *reply, struct writer *body)
{
    if (body != NULL && body->failed) {
        connection_hang_up(c, "no memory for the response");
        return;
    }
    if (body != NULL)
        http_write_length(&head->out, body->len);
    else
        write_text(&head->out, "\r\n");
    response_send_head(c, head);
    if (body != NULL && !reply->is_head)
        response_send_body(c, body);
    connection_account(c);
    if (reply->is_last)
        connection_finish(c, NULL);
}

/* An error that is worth a retry, as a stream that ends at once. False if this client
 * should get the status instead. */
static bool response_send_failure_event(struct connection *c,
                                        const struct http_reply *reply, int status,
                                        const struct writer *error)
{
    struct writer body = writer_growing();
    struct response_head head;

    if (!reply->wants_events || (status != 429 && status != 503) || error->failed)
        return false;
    write_text(&body, "retry: 1000\nevent: failure\ndata: ");
    write_bytes(&body, error->data, error->len);
    write_u8(&body, '\n');
    response_begin(c, &head, reply, 200, "text/event-stream");
    response_end(c, &head, reply, &body);
    writer_release(&body);
    return true;
}

void http_respond_error(struct connection *c, const struct http_reply *reply,
                        const struct rest_error *e)
{
    struct writer body = writer_growing();
    struct response_head head;

    if (!response_can_be_sent(c))
        return;
    rest_error_write(&body, reply->path, e);
    write_u8(&body, '\n');
    if (!response_send_failure_event(c, reply, e->status, &body)) {
        response_begin(c, &head, reply, e->status, REST_JSON_TYPE);
        response_end(c, &head, reply, &body);
    }
    writer_release(&body);
}

void http_respond_preflight(struct connection *c, const struct http_reply *reply)
{
    struct response_head head;

    response_begin(c, &head, reply, 204, NULL);
    write_text(
        &head.out,
        "Access-Control-Allow-Methods: GET, POST, PATCH, DELETE\r\n"
        "Access-Control-Allow-Headers: Authorization, Content-Type, Idempotency-Key, "
        "Last-Event-ID\r\nAccess-Control-Max-Age: 600\r\n");
    response_end(c, &head, reply, NULL);
}

/* ---- streams: chunked, or for HTTP/1.0 as they are; the connection ends with them ----
 */

/* An empty chunk ends the stream. */
static void response_send_chunk(struct connection *c, struct http_call *h)
{
    uint8_t room[24];
    struct writer size = writer_fixed(room, sizeof room);

    if (h->reply.is_head)
        return;
    if (!h->reply.is_old)
        write_format(&size, "%zx\r\n", h->rest.shared.len + h->rest.out.len);
    output_bytes(&c->out, size.data, size.len);
    if (h->rest.shared.len > 0)
        output_slice(&c->out, &h->rest.shared);
    response_send_body(c, &h->rest.out);
    h->rest.out.len = 0;
    output_bytes(&c->out, "\r\n", h->reply.is_old ? 0 : 2);
    connection_account(c);
    connection_touch(c);
}

size_t http_flush(struct rest_call *r)
{
    struct http_call *h = container_of(r, struct http_call, rest);
    struct connection *c = h->call->connection;
    struct response_head head;

    if (!response_can_be_sent(c) || r->out.failed) {
        h->is_streaming = true;
        return SIZE_MAX;
    }
    if (!h->is_streaming) {
        h->is_streaming = h->reply.is_last = true;
        ((struct http_state *)c->protocol_state)->has_stream = true;
        connection_keep_stream(c, h->call);
        response_begin(c, &head, &h->reply, r->status, r->content_type);
        /* nginx would collect the events otherwise. */
        write_text(&head.out, "X-Accel-Buffering: no\r\n");
        write_text(&head.out,
                   h->reply.is_old ? "\r\n" : "Transfer-Encoding: chunked\r\n\r\n");
        response_send_head(c, &head);
    }
    if (r->shared.len > 0 || r->out.len > 0)
        response_send_chunk(c, h);
    return c->state != CONNECTION_OPEN || c->eof || h->reply.is_head ||
                   credentials_have_expired(c)
               ? SIZE_MAX
               : c->out.bytes;
}

void http_respond(struct gateway_call *g)
{
    struct http_call *h = container_of(g, struct http_call, rest.gateway);
    struct connection *c = h->call->connection;
    struct rest_call *r = &h->rest;
    struct response_head head;

    CHECK(!h->has_responded);
    h->has_responded = true;
    ((struct http_state *)c->protocol_state)->is_busy = false;
    quotas_charge_published(c, h->call, g->published_bytes);
    if (response_can_be_sent(c) && h->is_streaming) {
        http_flush(r);
        if (!r->out.failed)
            response_send_chunk(c, h);
        connection_finish(c, NULL);
    } else if (response_can_be_sent(c) &&
               !response_send_failure_event(c, &h->reply, r->status, &r->out)) {
        response_begin(c, &head, &h->reply, r->status,
                       r->status != 204 ? r->content_type : NULL);
        if (r->allow != NULL)
            write_format(&head.out, "Allow: %s\r\n", r->allow);
        response_end(c, &head, &h->reply, r->status != 204 ? &r->out : NULL);
    }
    rest_release(r);
}
