/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/front_end.h"

#include "broker/core/kafka/kafka.h"
#include "broker/core/rest/rest.h"
#include "proto/base/check.h"

#include <string.h>

static struct slice front_end_copy(struct arena *arena, const void *data, size_t len)
{
    return (struct slice){.data = (uint8_t *)arena_text(arena, data, len), .len = len};
}

struct slice *front_end_encode_kafka(const struct kafka_message *type, int16_t version,
                                     const void *message, struct arena *arena,
                                     size_t *count)
{
    struct kafka_writer w = {.out = writer_growing(), .arena = arena};
    struct slice *slices, *next;
    size_t at = 0;

    kafka_encode(type, version, message, &w);
    CHECK(!w.out.failed);
    *count = w.splice_count + 1;
    for (size_t i = 0; i < w.splice_count; i++)
        *count += w.splices[i].records->slice_count;
    next = slices = arena_alloc(arena, *count * sizeof *slices);
    for (size_t i = 0; i < w.splice_count; at = w.splices[i++].at) {
        const struct kafka_records *records = w.splices[i].records;

        *next++ = front_end_copy(arena, w.out.data + at, w.splices[i].at - at);
        for (size_t k = 0; k < records->slice_count; k++) {
            *next++ = records->slices[k];
            if (records->slices[k].buf != NULL)
                buf_ref(records->slices[k].buf);
        }
    }
    *next = front_end_copy(arena, w.out.data + at, w.out.len - at);
    writer_release(&w.out);
    return slices;
}

static void front_end_on_kafka_done(struct kafka_call *c)
{
    struct request *r = c->carrier;
    struct wire *wire = c->node->o.wire;

    CHECK(!c->silent);
    if (c->hang_up != NULL)
        r->status = STATUS_CLOSED;
    else
        r->slices = front_end_encode_kafka(c->api->response, c->version, c->answer,
                                           &r->arena, &r->slice_count);
    kafka_release(c);
    wire->answer(wire, r);
}

void front_end_kafka(struct node *n, struct request *r, struct instant now)
{
    struct reader frame = reader_of(r->payload.data, r->payload.len);
    struct kafka_call *c = request_alloc(r, sizeof *c);
    void *body;

    c->carrier = r;
    c->api = kafka_api(read_i16(&frame));
    c->version = read_i16(&frame);
    CHECK(c->version >= c->api->min && c->version <= c->api->max);
    CHECK(!kafka_decode(c->api->request, c->version,
                        read_bytes(&frame, reader_left(&frame)), &r->arena, &body));
    c->body = body;
    c->done = front_end_on_kafka_done;
    kafka_request(n, c, now);
}

static void front_end_on_http_response(struct gateway_call *g)
{
    const struct rest_call *c = container_of(g, struct rest_call, gateway);
    struct request *r = g->carrier;
    uint8_t status[2];

    CHECK(!c->out.failed && c->out.len > 0);
    store_u16(status, (uint16_t)c->status);
    r->slice_count = 2;
    r->slices = gateway_alloc(g, 2 * sizeof *r->slices);
    r->slices[0] = front_end_copy(&r->arena, status, sizeof status);
    r->slices[1] = front_end_copy(&r->arena, c->out.data, c->out.len);
}

/* The response leaves only now, as the network frees the request with it. */
static void front_end_on_http_done(struct gateway_call *g)
{
    struct wire *wire = g->node->o.wire;

    rest_release(container_of(g, struct rest_call, gateway));
    wire->answer(wire, g->carrier);
}

static struct bytes front_end_take_text(struct bytes *frame)
{
    const struct bytes text = bytes_of((const char *)frame->data);

    *frame = (struct bytes){frame->data + text.len + 1, frame->len - text.len - 1};
    return text;
}

void front_end_http(struct node *n, struct request *r, struct instant now)
{
    struct bytes frame = {r->payload.data, r->payload.len};
    struct rest_call *c = request_alloc(r, sizeof *c);

    arena_lift(&r->arena);
    c->request.path = front_end_take_text(&frame);
    c->request.query = front_end_take_text(&frame);
    c->request.idempotency_key = front_end_take_text(&frame);
    c->request.body = frame;
    c->request.method = frame.len > 0 ? REST_POST : REST_GET;
    c->request.content_type = bytes_of("text/plain");
    c->gateway = (struct gateway_call){.carrier = r,
                                       .respond = front_end_on_http_response,
                                       .done = front_end_on_http_done};
    rest_begin(n, c, now);
}
