/* SPDX-License-Identifier: Apache-2.0
 *
 * GET /v1/events: the recent log lines of all brokers. */
#include "broker/core/metadata/image.h"
#include "broker/core/rest/handler.h"

enum { EVENTS_DEFAULT = 200, EVENTS_MAX = 1000, EVENTS_TIMEOUT_MS = 1500 };

struct event_query {
    Leat__DescribeDiagnosticsRequest header;
    size_t pending;
};

static void events_put_broker(struct writer *out, int32_t id,
                              const struct gateway_step *s)
{
    const Leat__DescribeDiagnosticsResponse *answer =
        GATEWAY_ANSWER(Leat__DescribeDiagnosticsResponse, s);

    json_put_open(out, NULL, '{');
    json_put_number(out, "id", id);
    json_put_bool(out, "answered", !s->request.status);
    json_put_open(out, "events", '[');
    for (size_t i = 0; !s->request.status && i < answer->n_log_lines; i++)
        json_put_raw(out, NULL, bytes_of(answer->log_lines[i]));
    write_text(out, "]}");
}

static void events_end_step(struct rest_call *c)
{
    struct event_query *query = c->work;

    if (--query->pending > 0)
        return;
    write_text(&c->out, "]}");
    rest_respond(c, 200);
}

static void events_on_other_broker(struct gateway_call *g, struct gateway_step *s)
{
    events_put_broker(&rest_of(g)->out, *(const int32_t *)s->ctx, s);
    events_end_step(rest_of(g));
}

/* This broker is asked first, so that a refusal is that of the request. */
static void events_on_this_broker(struct gateway_call *g, struct gateway_step *s)
{
    const struct image *image = g->node->image;
    struct rest_call *c = rest_of(g);
    struct event_query *query = c->work;

    if (rest_step_failed(c, s))
        return;
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "brokers", '[');
    events_put_broker(&c->out, g->node->o.node_id, s);
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct gateway_message m = {.to = image->brokers[i].node_id,
                                          .api = RPC_DESCRIBE_DIAGNOSTICS,
                                          .header = &query->header.base,
                                          .timeout_ms = EVENTS_TIMEOUT_MS};
        int32_t *id;

        if (m.to == g->node->o.node_id)
            continue;
        id = gateway_alloc(g, sizeof *id);
        *id = m.to;
        query->pending++;
        gateway_send(g, &m, events_on_other_broker)->ctx = id;
    }
    events_end_step(c);
}

void rest_list_events(struct rest_call *c)
{
    struct event_query *query = c->work = gateway_alloc(&c->gateway, sizeof *query);
    int64_t limit = EVENTS_DEFAULT;

    if (!rest_number(c, "limit", 1, EVENTS_MAX, &limit))
        return;
    leat__describe_diagnostics_request__init(&query->header);
    query->header.log_lines = (uint32_t)limit;
    query->pending = 1;
    gateway_request(&c->gateway, RPC_DESCRIBE_DIAGNOSTICS, &query->header.base,
                    events_on_this_broker);
}
