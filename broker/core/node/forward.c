/* SPDX-License-Identifier: Apache-2.0
 *
 * A client may ask any broker to change the cluster; the one that was asked carries the
 * request to the active controller. What was changed is answered once our own metadata is
 * as far, so that the client finds here what it has made. */
#include "broker/core/node/inner.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/router.h"
#include "proto/base/check.h"

#include <string.h>

enum { CATCH_UP_MS = 2000 };

struct forward {
    struct route route;
    struct request *request;
    ProtobufCMessage *answer;
    bool pinned;  /* to the topic that has the name here */
    int64_t upto; /* our metadata must be as far */
    struct timer late;
    struct barrier *barrier;
    TAILQ_ENTRY(forward) link;
};

static void on_barrier(struct barrier *b)
{
    struct forward *f = b->owner;

    request_answer(f->request, f->answer);
}

static void come_to_an_end(struct node *n, struct forward *f)
{
    TAILQ_REMOVE(&inner(n)->forwards, f, link);
    timer_stop(n, &f->late);
    barrier_start(n, f->barrier);
}

/* Timed out waiting for our own copy of the metadata. The change is committed: answer
 * anyway. */
static void on_late(struct node *n, struct timer *t)
{
    come_to_an_end(n, container_of(t, struct forward, late));
}

void forwards_turn(struct node *n)
{
    struct forward *f, *next;

    for (f = TAILQ_FIRST(&inner(n)->forwards); f != NULL; f = next) {
        next = TAILQ_NEXT(f, link);
        if (n->image->applied >= f->upto || n->stopping)
            come_to_an_end(n, f);
    }
}

/* What this broker must have applied before it passes the answer on; 0: nothing. */
static int64_t forward_awaited_offset(const struct rpc_api_row *row,
                                      const ProtobufCMessage *answer)
{
    const ProtobufCFieldDescriptor *field;
    int64_t offset;

    if (row->metadata != RPC_WAIT_APPLIED)
        return 0;
    field =
        protobuf_c_message_descriptor_get_field_by_name(row->response, "metadata_offset");
    CHECK(field != NULL);
    memcpy(&offset, (const char *)answer + field->offset, sizeof offset);
    return offset;
}

/* The request may be held up on its way, for longer than the client waits; then the topic
 * may be gone, and another one have its name. So it goes with the topic's id. */
static bool forward_pin_topic(struct node *n, struct forward *f)
{
    const struct rpc_api_row *row = f->request->row;
    const struct topic *topic;
    ProtobufCMessage *header;

    if (row->subject != RPC_ON_TOPIC || rpc_topic_id(f->route.header)->len > 0)
        return true;
    topic = image_topic(n->image, bytes_of(rpc_subject_name(f->route.header)));
    if (topic == NULL)
        return true;
    header = request_alloc(f->request, row->request->sizeof_message);
    if (header == NULL)
        return false;
    f->route.header = memcpy(header, f->route.header, row->request->sizeof_message);
    f->pinned = true;
    return answer_id(f->request, &topic->id, rpc_topic_id(header));
}

static void on_forwarded(struct route *route)
{
    struct forward *f = container_of(route, struct forward, route);
    struct request *r = f->request;
    struct node *n = r->node;
    const char *message;
    const enum status st = route_result(route, &r->arena, &f->answer, &message);

    if (st == STATUS_UNKNOWN_TOPIC_OR_PARTITION && f->pinned) {
        request_refuse(r, STATUS_NOT_CONTROLLER,
                       "the topic was deleted, or deleted and created again; try again");
        return;
    }
    if (st) {
        request_refuse(r, st, message != NULL ? "%s" : NULL, message);
        return;
    }
    f->upto = forward_awaited_offset(r->row, f->answer);
    if (f->upto == 0) { /* nothing that a shard has to hear of first */
        request_answer(r, f->answer);
        return;
    }
    f->late.fire = on_late;
    TAILQ_INSERT_TAIL(&inner(n)->forwards, f, link);
    timer_set(n, &f->late, n->now.mono_ms + CATCH_UP_MS);
}

void request_forward(struct node *n, struct request *r)
{
    struct forward *f = request_alloc(r, sizeof *f);
    struct barrier *barrier = request_alloc(r, barrier_bytes(n));
    struct endpoint at;

    if (f == NULL || barrier == NULL) {
        request_refuse_memory(r);
        return;
    }
    f->request = r;
    f->barrier = barrier;
    barrier->owner = f;
    barrier->done = on_barrier;
    f->route = (struct route){.role = ROUTE_CONTROLLER,
                              .to = r->peer >= 0 ? -1 : quorum_leader(n->quorum, &at),
                              .at = &at,
                              .api = (enum rpc_api)r->row->api,
                              .header = r->header,
                              .client = r,
                              .done = on_forwarded};
    if (f->route.to < 0 || f->route.to == n->o.node_id ||
        (lease_has_joined(n) && lease_must_redirect(n))) {
        request_refuse(r, STATUS_NOT_CONTROLLER,
                       "the cluster has no controller at the moment; try again");
        return;
    }
    if (forward_pin_topic(n, f))
        route_send(n, &f->route);
    else
        request_refuse_memory(r);
}
