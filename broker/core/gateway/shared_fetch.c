/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/shared_fetch.h"

#include "broker/core/gateway/shared_bytes.h"
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

struct shared_fetch {
    struct node *home; /* of the members */
    struct bytes key;
    STAILQ_HEAD(, gateway_step) members;
    struct work start;
    struct errand errand;

    /* It runs on the sending shard. The carrier's arena holds all copies. */
    struct gateway_call call;
    struct request carrier;
    struct gateway_message message;

    enum status status;
    const char *why;
    ProtobufCMessage *answer;
    struct bytes payload;
    struct buf *copy; /* of the payload, one for all other shards; or NULL */
    struct shared_output outputs[SHARED_FETCH_OUTPUTS_MAX];
    size_t output_count;
};

static struct shared_fetch *shared_fetch_of(struct gateway_call *c)
{
    return container_of(c, struct shared_fetch, call);
}

static struct bytes shared_fetch_copy(struct shared_fetch *f, struct bytes from)
{
    uint8_t *to = arena_alloc(&f->carrier.arena, from.len + 1);

    CHECK(to != NULL);
    if (from.len > 0)
        memcpy(to, from.data, from.len);
    return (struct bytes){to, from.len};
}

static ProtobufCMessage *shared_fetch_copy_message(struct shared_fetch *f,
                                                   const ProtobufCMessage *from)
{
    const size_t size = rpc_packed_size(from);
    struct writer packed = writer_fixed(arena_alloc(&f->carrier.arena, size + 1), size);
    ProtobufCMessage *to;

    CHECK(packed.data != NULL);
    rpc_pack(from, &packed);
    CHECK(rpc_unpack(from->descriptor, (struct bytes){packed.data, packed.len},
                     &f->carrier.arena, &to) == STATUS_OK);
    return to;
}

/* ---- on the members' shard ---- */

static void shared_fetch_deliver(struct shared_fetch *f)
{
    struct gateway_step *s;

    map_remove(&f->home->shared_fetches, f->key);
    while ((s = STAILQ_FIRST(&f->members)) != NULL) {
        STAILQ_REMOVE_HEAD(&f->members, link);
        CHECK(!s->call->is_running); /* or `then` would run after the answer is gone */
        s->request.status = f->status;
        s->request.message = f->why;
        s->request.answer = f->answer;
        s->received = (struct slice){.data = f->payload.data, .len = f->payload.len};
        gateway_wake(s);
    }
    for (size_t i = 0; i < f->output_count; i++)
        slice_release(&f->outputs[i].bytes);
}

static void shared_fetch_free(struct shared_fetch *f)
{
    buf_unref(f->copy);
    arena_release(&f->carrier.arena);
    free(f);
}

static void shared_fetch_on_returned(struct node *n, struct errand *e)
{
    struct shared_fetch *f = container_of(e, struct shared_fetch, errand);

    shared_fetch_deliver(f);
    shared_fetch_free(f);
}

/* ---- on the sending shard ---- */

static void shared_fetch_on_answer(struct gateway_call *c, struct gateway_step *s)
{
    struct shared_fetch *f = shared_fetch_of(c);

    f->status = s->request.status;
    f->why = s->request.message;
    f->answer = f->status ? NULL : s->request.answer;
    f->payload = f->status ? (struct bytes){0} : gateway_payload(s);
    if (c->node == f->home) {
        shared_fetch_deliver(f);
    } else {
        f->why = f->why != NULL ? gateway_text(c, bytes_of(f->why)) : NULL;
        f->answer = f->answer != NULL ? shared_fetch_copy_message(f, f->answer) : NULL;
        if (s->shared->copy == NULL &&
            (s->shared->copy = buf_new(f->payload.len)) != NULL && f->payload.len > 0)
            memcpy(s->shared->copy->data, f->payload.data, f->payload.len);
        CHECK(s->shared->copy != NULL);
        f->copy = buf_ref(s->shared->copy);
        f->payload.data = f->copy->data;
    }
    gateway_finish(c);
}

/* Another shard's fetch becomes a member of this shard's. */
static void shared_fetch_send(struct gateway_call *c)
{
    struct shared_fetch *f = shared_fetch_of(c);

    if (c->node == f->home)
        gateway_send(c, &f->message, shared_fetch_on_answer);
    else if (shared_fetch_join(c, f->key, shared_fetch_on_answer) == NULL)
        shared_fetch_start(c, f->key, &f->message, shared_fetch_on_answer);
}

static void shared_fetch_on_responded(struct gateway_call *c)
{
}

static void shared_fetch_on_done(struct gateway_call *c)
{
    struct shared_fetch *f = shared_fetch_of(c);

    if (c->node == f->home)
        shared_fetch_free(f);
    else
        errand_return(c->node, &f->errand);
}

static void shared_fetch_begin(struct node *n, struct errand *e)
{
    gateway_begin(n, &container_of(e, struct shared_fetch, errand)->call, n->now,
                  shared_fetch_send);
}

static bool shared_fetch_on_turn_end(struct node *n, struct work *w, int64_t *bytes)
{
    struct shared_fetch *f = container_of(w, struct shared_fetch, start);
    const unsigned sender = crc32c(0, f->key.data, f->key.len) % n->o.shards;

    if (sender == n->o.shard || n->stopping)
        shared_fetch_begin(n, &f->errand);
    else
        errand_send(n, sender, &f->errand);
    return false;
}

/* ---- members ---- */

struct gateway_step *shared_fetch_join(struct gateway_call *c, struct bytes key,
                                       gateway_then *then)
{
    struct shared_fetch *f = map_get(&c->node->shared_fetches, key);
    struct gateway_step *s;

    if (f == NULL)
        return NULL;
    s = gateway_wait(c, then);
    s->shared = f;
    STAILQ_INSERT_TAIL(&f->members, s, link);
    return s;
}

struct gateway_step *shared_fetch_start(struct gateway_call *c, struct bytes key,
                                        const struct gateway_message *m,
                                        gateway_then *then)
{
    struct shared_fetch *f = must_zalloc(sizeof *f);

    CHECK(m->api == RPC_FETCH && m->memory == NULL);
    f->home = c->node;
    f->key = shared_fetch_copy(f, key);
    STAILQ_INIT(&f->members);
    f->start.run = shared_fetch_on_turn_end;
    f->errand =
        (struct errand){.run = shared_fetch_begin, .back = shared_fetch_on_returned};
    f->call = (struct gateway_call){.carrier = &f->carrier,
                                    .respond = shared_fetch_on_responded,
                                    .done = shared_fetch_on_done};
    /* `c` stays a member, and so alive, until the answer is there. */
    f->carrier.who = c->carrier->who;
    f->carrier.host = c->carrier->host;
    f->carrier.client_id = c->carrier->client_id;
    f->carrier.is_encrypted = c->carrier->is_encrypted;
    f->message = *m;
    f->message.header = shared_fetch_copy_message(f, m->header);
    CHECK(map_put(&c->node->shared_fetches, f->key, f));
    work_start(c->node, &f->start);
    return shared_fetch_join(c, key, then);
}

const struct shared_output *shared_fetch_find_output(const struct gateway_step *s,
                                                     struct bytes key)
{
    for (size_t i = 0; i < s->shared->output_count; i++)
        if (bytes_equal(s->shared->outputs[i].key, key))
            return &s->shared->outputs[i];
    return NULL;
}

bool shared_fetch_wants_output(const struct gateway_step *s)
{
    return !STAILQ_EMPTY(&s->shared->members) &&
           s->shared->output_count < SHARED_FETCH_OUTPUTS_MAX;
}

const struct shared_output *shared_fetch_keep_output(const struct gateway_step *s,
                                                     struct bytes key, struct bytes state,
                                                     struct writer *out)
{
    struct shared_fetch *f = s->shared;

    CHECK(shared_fetch_wants_output(s));
    f->outputs[f->output_count] =
        (struct shared_output){shared_fetch_copy(f, key), shared_fetch_copy(f, state),
                               shared_bytes_take(out, node_memory(f->home))};
    return &f->outputs[f->output_count++];
}
