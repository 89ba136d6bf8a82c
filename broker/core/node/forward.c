/* SPDX-License-Identifier: Apache-2.0
 *
 * A client may ask any broker to change the cluster; the one that was asked carries the
 * request to the active controller. What was changed is answered once our own metadata is
 * as far, so that the client finds here what it has made. */
#include "broker/core/node/inner.h"
#include "broker/core/node/requester.h"
#include "broker/core/quorum/quorum.h"
#include "proto/base/check.h"

#include <string.h>

enum { FORWARD_MS = 30000, CATCH_UP_MS = 2000 };

struct forward {
    struct peer_call call;
    struct request *request;
    Leat__Requester requester;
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

/* Where a request that takes something away from a topic says which one it means. */
static ProtobufCBinaryData *identity(void *q, enum rpc_api api, const char **name)
{
    switch ((int)api) {
    case RPC_DELETE_TOPIC:
        *name = ((Leat__DeleteTopicRequest *)q)->name;
        return &((Leat__DeleteTopicRequest *)q)->topic_id;
    case RPC_ALTER_TOPIC:
        *name = ((Leat__AlterTopicRequest *)q)->name;
        return &((Leat__AlterTopicRequest *)q)->topic_id;
    case RPC_TRIM:
        *name = ((Leat__TrimRequest *)q)->topic;
        return &((Leat__TrimRequest *)q)->topic_id;
    default: return NULL;
    }
}

/* The request may be held up on its way, for longer than the client waits; then the topic
 * may be gone, and another one have its name. So it goes with the topic's id. */
static bool pin(struct node *n, struct forward *f)
{
    const struct rpc_api_row *row = f->request->row;
    void *header = request_alloc(f->request, row->request->sizeof_message);
    const struct topic *topic = NULL;
    ProtobufCBinaryData *id;
    const char *name;

    if (header == NULL)
        return false;
    memcpy(header, f->request->header, row->request->sizeof_message);
    f->call.header = header;
    requester_attach(f->request, &f->requester, header);
    id = identity(header, (enum rpc_api)row->api, &name);
    if (id != NULL && id->len == 0)
        topic = image_topic(n->image, bytes_of(name));
    f->pinned = topic != NULL;
    return !f->pinned || answer_id(f->request, &topic->id, id);
}

static void refuse(struct forward *f)
{
    const struct peer_call *c = &f->call;

    if (c->status == STATUS_UNREACHABLE || c->status == STATUS_REFUSED ||
        c->status == STATUS_CLOSED)
        request_refuse(f->request, STATUS_NOT_CONTROLLER,
                       "the controller (broker %d) cannot be reached; try again", c->to);
    else if (c->status == STATUS_TIMED_OUT)
        request_refuse(f->request, STATUS_REQUEST_TIMED_OUT,
                       "the controller (broker %d) did not answer in time; whether the "
                       "change was made is not known",
                       c->to);
    else if (c->status == STATUS_UNKNOWN_TOPIC_OR_PARTITION && f->pinned)
        request_refuse(f->request, STATUS_NOT_CONTROLLER,
                       "the topic was deleted, or deleted and created again; try again");
    else
        request_refuse(f->request, c->status, "%s", c->message);
}

static void on_forwarded(struct peer_call *c)
{
    struct forward *f = container_of(c, struct forward, call);
    struct request *r = f->request;
    struct node *n = r->node;

    if (c->status) {
        refuse(f);
        return;
    }
    if (rpc_unpack(r->row->response, c->answer, &r->arena, &f->answer)) {
        request_refuse_memory(r);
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

    if (f == NULL || barrier == NULL) {
        request_refuse_memory(r);
        return;
    }
    f->request = r;
    f->barrier = barrier;
    barrier->owner = f;
    barrier->done = on_barrier;
    f->call.to = r->peer >= 0 ? -1 : quorum_leader(n->quorum, &f->call.at);
    if (f->call.to < 0 || f->call.to == n->o.node_id ||
        (n->view.knows && node_is_isolated(n))) {
        request_refuse(r, STATUS_NOT_CONTROLLER,
                       "the cluster has no controller at the moment; try again");
        return;
    }
    if (!pin(n, f)) {
        request_refuse_memory(r);
        return;
    }
    f->call.api = (enum rpc_api)r->row->api;
    f->call.timeout_ms = FORWARD_MS;
    f->call.done = on_forwarded;
    n->o.wire->call(n->o.wire, &f->call);
}
