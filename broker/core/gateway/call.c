/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/call.h"

#include "broker/core/coordinator/internal_topic.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    STEP_ARENA_BYTES = 64 * 1024 * 1024, /* the metadata of a large cluster */
    SMALL_READER_BYTES = 8192,
    TO_COORDINATOR = -2,
};

/* ---- memory ---- */

void *gateway_alloc(struct gateway_call *c, size_t size)
{
    void *memory = request_alloc(c->carrier, size > 0 ? size : 1);

    CHECK(memory != NULL);
    return memory;
}

char *gateway_text(struct gateway_call *c, struct bytes text)
{
    char *copy = gateway_alloc(c, text.len + 1);

    if (text.len > 0)
        memcpy(copy, text.data, text.len);
    return copy;
}

char *gateway_format(struct gateway_call *c, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    return gateway_text(c, bytes_of(text));
}

/* Decoding a body may always take the smallest maximum, and the body adds up to half. */
bool gateway_admit_item(struct node *n, size_t bytes)
{
    const struct memory_plan *plan = memory_account_plan(n->o.memory);

    if (bytes <= memory_seen_item_max(node_memory(n)) ||
        bytes <= amount_max(plan->configured_item, plan->limit / 8) / 2 * 3)
        return true;
    memory_note_refusal(n->o.memory, MEMORY_REQUESTS);
    return false;
}

bool gateway_admit_reader(struct node *n, size_t *counted, size_t bytes)
{
    if (bytes <= SMALL_READER_BYTES)
        memory_charge(n->o.memory, MEMORY_READERS, counted, bytes);
    return memory_admit(n->o.memory, MEMORY_READERS, counted, bytes);
}

void *gateway_messages(struct arena *arena, const ProtobufCMessageDescriptor *type,
                       size_t count)
{
    void **list =
        (void **)arena_alloc(arena, count * (sizeof *list + type->sizeof_message) + 1);

    CHECK(list != NULL);
    for (size_t i = 0; i < count; i++) {
        list[i] = (char *)(list + count) + i * type->sizeof_message;
        protobuf_c_message_init(type, list[i]);
    }
    return (void *)list;
}

/* ---- steps ---- */

static struct gateway_step *gateway_step_new(struct gateway_call *c, gateway_then *then)
{
    struct gateway_step *s = must_zalloc(sizeof *s);

    CHECK(c->is_running && !c->is_finished);
    s->call = c;
    s->then = then;
    c->steps++;
    return s;
}

static void gateway_step_free(struct gateway_step *s)
{
    for (size_t i = 0; i < s->request.slice_count; i++)
        slice_release(&s->request.slices[i]);
    slice_release(&s->received);
    arena_release(&s->request.arena);
    s->call->steps--;
    free(s);
}

/* May free the call. */
static void gateway_run_completed(struct gateway_call *c)
{
    struct gateway_step *s;

    while ((s = STAILQ_FIRST(&c->completed)) != NULL) {
        STAILQ_REMOVE_HEAD(&c->completed, link);
        if (!c->is_finished)
            s->then(c, s);
        gateway_step_free(s);
    }
    CHECK(c->is_finished || c->steps > 0);
    c->is_running = false;
    if (c->is_finished && c->steps == 0) {
        memory_charge(c->node->o.memory, MEMORY_READERS, &c->reader_bytes, 0);
        c->done(c);
    }
}

void gateway_wake(struct gateway_step *s)
{
    struct gateway_call *c = s->call;

    STAILQ_INSERT_TAIL(&c->completed, s, link);
    if (c->is_running)
        return;
    c->is_running = true;
    gateway_run_completed(c);
}

void gateway_begin(struct node *n, struct gateway_call *c, struct instant now,
                   void (*handler)(struct gateway_call *c))
{
    const struct acl_client *who = c->carrier->who;

    CHECK(c->node == NULL && who != NULL);
    n->now = now;
    c->node = c->carrier->node = n;
    c->who = *who;
    c->who.principal.data = (const uint8_t *)gateway_text(c, who->principal);
    c->who.alias = who->alias != NULL ? gateway_text(c, bytes_of(who->alias)) : NULL;
    c->carrier->who = &c->who;
    c->carrier->arrived = now;
    STAILQ_INIT(&c->completed);
    LIST_INIT(&c->timers);
    c->is_running = true;
    handler(c);
    gateway_run_completed(c);
}

void gateway_finish(struct gateway_call *c)
{
    struct gateway_step *s;

    CHECK(c->is_running && !c->is_finished);
    c->is_finished = true;
    while ((s = LIST_FIRST(&c->timers)) != NULL) {
        LIST_REMOVE(s, timer_link);
        timer_stop(c->node, &s->timer);
        STAILQ_INSERT_TAIL(&c->completed, s, link);
    }
    if (c->cleanup != NULL)
        c->cleanup->run(c->cleanup);
    c->respond(c);
}

void gateway_cancel(struct gateway_call *c)
{
    const bool was_running = c->is_running;

    CHECK(!c->is_finished);
    c->is_running = true;
    gateway_finish(c);
    if (!was_running)
        gateway_run_completed(c);
}

struct gateway_step *gateway_wait(struct gateway_call *c, gateway_then *then)
{
    return gateway_step_new(c, then);
}

static void gateway_attempt(struct gateway_step *s);

static void gateway_on_timer(struct node *n, struct timer *t)
{
    struct gateway_step *s = container_of(t, struct gateway_step, timer);

    LIST_REMOVE(s, timer_link);
    if (s->is_retried)
        gateway_attempt(s);
    else
        gateway_wake(s);
}

static void gateway_set_timer(struct gateway_step *s, int64_t ms)
{
    struct node *n = s->call->node;

    s->timer.fire = gateway_on_timer;
    LIST_INSERT_HEAD(&s->call->timers, s, timer_link);
    timer_set(n, &s->timer, n->now.mono_ms + (ms > 0 ? ms : 1));
}

struct gateway_step *gateway_delay(struct gateway_call *c, int64_t ms, gateway_then *then)
{
    struct gateway_step *s = gateway_step_new(c, then);

    gateway_set_timer(s, ms);
    return s;
}

/* Parsing is slower than the work that slices are sized for: one slice per turn. */
static bool gateway_on_slice(struct node *n, struct work *w, int64_t *bytes)
{
    *bytes = INT32_MIN;
    gateway_wake(container_of(w, struct gateway_step, work));
    return false;
}

struct gateway_step *gateway_yield(struct gateway_call *c, gateway_then *then)
{
    struct gateway_step *s = gateway_step_new(c, then);

    s->work.run = gateway_on_slice;
    work_start(c->node, &s->work);
    return s;
}

struct gateway_step *gateway_yield_low_priority(struct gateway_call *c,
                                                gateway_then *then)
{
    struct gateway_step *s = gateway_step_new(c, then);

    s->work.run = gateway_on_slice;
    work_start_low_priority(c->node, &s->work);
    return s;
}

static void gateway_on_reserved(struct allowance *a)
{
    struct gateway_step *s = container_of(a, struct gateway_step, allowance);

    s->request.status = a->bytes > 0 ? STATUS_OK : STATUS_REQUEST_TIMED_OUT;
    s->request.message = MEMORY_REFUSAL;
    gateway_wake(s);
}

struct gateway_step *gateway_reserve(struct gateway_call *c, size_t bytes,
                                     gateway_then *then)
{
    struct gateway_step *s = gateway_step_new(c, then);
    struct wire *wire = c->node->o.wire;

    s->allowance = (struct allowance){.request = c->carrier,
                                      .least = bytes,
                                      .most = bytes,
                                      .is_unmetered = true,
                                      .ready = gateway_on_reserved};
    if (wire->allow == NULL || wire->allow(wire, &s->allowance))
        gateway_wake(s);
    return s;
}

/* ---- native requests ---- */

static bool gateway_is_misdirected(enum status status)
{
    return status == STATUS_NOT_READY || status == STATUS_NOT_CONTROLLER ||
           status == STATUS_NOT_COORDINATOR || status == STATUS_COORDINATOR_LOADING ||
           status == STATUS_COORDINATOR_NOT_AVAILABLE || status == STATUS_SHUTTING_DOWN;
}

static void gateway_on_attempt_ended(struct request *r)
{
    struct gateway_step *s = container_of(r, struct gateway_step, request);

    if (s->is_retried && !s->call->is_finished && gateway_is_misdirected(r->status) &&
        route_may_retry(s->call->carrier, r->status, s->deadline_ms))
        gateway_set_timer(s, ROUTE_RETRY_MS);
    else
        gateway_wake(s);
}

static void gateway_on_routed(struct route *route)
{
    struct gateway_step *s = container_of(route, struct gateway_step, route);
    const struct slice *payload = &route->call.payload;
    struct request *r = &s->request;

    r->status = route_result(route, &r->arena, &r->answer, &r->message);
    /* The codes that HTTP clients know for these two. */
    if (r->status == STATUS_NOT_COORDINATOR && route->call.status != r->status)
        r->status = STATUS_COORDINATOR_NOT_AVAILABLE;
    else if (r->status && !route->call.status)
        r->status = STATUS_UNKNOWN;
    if (!r->status && payload->len > 0)
        s->received = slice_of(payload->buf, payload->data, payload->len);
    gateway_on_attempt_ended(r);
}

/* The node gets a copy of the message, as an answer may point only into the arena of its
 * request. A fetch has no carrier, so that its records are read into memory; whoever
 * reads them asks for the allowance. */
static void gateway_run_here(struct gateway_step *s)
{
    struct request *r = &s->request;
    struct node *n = s->call->node;
    ProtobufCMessage *header;

    if (rpc_unpack(r->row->request, s->packed, &r->arena, &header)) {
        r->status = STATUS_INVALID_REQUEST;
        gateway_on_attempt_ended(r);
        return;
    }
    r->header = header;
    r->finished = gateway_on_attempt_ended;
    r->carrier = r->row->api != RPC_FETCH ? s->call->carrier : NULL;
    n->serve(n, r, n->now);
}

/* Once there are several, this broker forwards to them (node/group_route.h). */
static int32_t gateway_coordinator(const struct node *n)
{
    const struct image_broker *first = internal_leader(&internal_groups, n->image, 0);

    if (internal_partition_count(&internal_groups, n->image) > 1)
        return n->o.node_id;
    return first != NULL ? first->node_id : -1;
}

static void gateway_attempt(struct gateway_step *s)
{
    const struct request *carrier = s->call->carrier;
    struct node *n = s->call->node;
    const int32_t to = s->to != TO_COORDINATOR ? s->to : gateway_coordinator(n);
    struct request *r = &s->request;

    *r = (struct request){.row = r->row,
                          .payload = r->payload,
                          .arena = r->arena,
                          .client_id = carrier->client_id,
                          .host = carrier->host,
                          .who = carrier->who,
                          .is_encrypted = carrier->is_encrypted,
                          .peer = -1,
                          .arrived = n->now};
    if (to == n->o.node_id) {
        gateway_run_here(s);
        return;
    }
    s->route = (struct route){
        .role = s->to == TO_COORDINATOR ? ROUTE_COORDINATOR : ROUTE_LEADER,
        .to = to,
        .api = (enum rpc_api)r->row->api,
        .packed = s->packed,
        .payload = {r->payload.data, r->payload.len},
        .client = r,
        .timeout_ms =
            s->deadline_ms > n->now.mono_ms ? s->deadline_ms - n->now.mono_ms : 1,
        .done = gateway_on_routed};
    route_send(n, &s->route);
}

static struct gateway_step *gateway_prepare(struct gateway_call *c,
                                            const struct gateway_message *m,
                                            gateway_then *then)
{
    struct gateway_step *s = gateway_step_new(c, then);
    struct request *r = &s->request;
    const size_t size = rpc_packed_size(m->header);
    struct writer packed;

    if (m->memory != NULL)
        arena_join(&r->arena, m->memory);
    packed = writer_fixed(arena_alloc(&r->arena, size + 1), size);
    CHECK(packed.data != NULL);
    rpc_pack(m->header, &packed);
    r->arena.limit = r->arena.used + STEP_ARENA_BYTES;
    r->row = rpc_api_row((uint16_t)m->api);
    r->payload = (struct slice){.data = m->payload.data, .len = m->payload.len};
    s->packed = (struct bytes){packed.data, packed.len};
    s->to = m->to;
    s->deadline_ms = c->node->now.mono_ms + m->timeout_ms;
    return s;
}

struct gateway_step *gateway_send(struct gateway_call *c, const struct gateway_message *m,
                                  gateway_then *then)
{
    struct gateway_step *s = gateway_prepare(c, m, then);

    CHECK(m->to != TO_COORDINATOR);
    gateway_attempt(s);
    return s;
}

struct gateway_step *gateway_ask_broker(struct gateway_call *c,
                                        const struct gateway_message *m,
                                        gateway_then *then)
{
    struct gateway_step *s = gateway_step_new(c, then);

    CHECK(rpc_api_row((uint16_t)m->api)->senders == RPC_FROM_BROKERS &&
          m->payload.len == 0);
    arena_init(&s->request.arena, STEP_ARENA_BYTES);
    s->route = (struct route){.to = m->to,
                              .api = m->api,
                              .header = m->header,
                              .timeout_ms = m->timeout_ms,
                              .done = gateway_on_routed};
    route_send(c->node, &s->route);
    return s;
}

static bool gateway_is_for_coordinator(enum rpc_api api)
{
    return api == RPC_OFFSET_COMMIT || api == RPC_OFFSET_FETCH || api == RPC_GROUP_LIST ||
           api == RPC_GROUP_DESCRIBE || api == RPC_GROUP_DELETE || api == RPC_GROUP_RESET;
}

struct gateway_step *gateway_request(struct gateway_call *c, enum rpc_api api,
                                     const ProtobufCMessage *header, gateway_then *then)
{
    const struct gateway_message m = {
        .to = gateway_is_for_coordinator(api) ? TO_COORDINATOR : c->node->o.node_id,
        .api = api,
        .header = header,
        .timeout_ms = GATEWAY_TIMEOUT_MS};
    struct gateway_step *s = gateway_prepare(c, &m, then);

    s->is_retried = true;
    gateway_attempt(s);
    return s;
}

struct bytes gateway_payload(struct gateway_step *s)
{
    struct request *r = &s->request;
    struct writer joined;
    size_t size = 0;

    if (r->slice_count == 0)
        return (struct bytes){s->received.data, s->received.len};
    if (r->slice_count == 1)
        return (struct bytes){r->slices[0].data, r->slices[0].len};
    for (size_t i = 0; i < r->slice_count; i++)
        size += r->slices[i].len;
    arena_lift(&r->arena);
    joined = writer_fixed(arena_alloc(&r->arena, size + 1), size);
    CHECK(joined.data != NULL);
    for (size_t i = 0; i < r->slice_count; i++)
        write_bytes(&joined, r->slices[i].data, r->slices[i].len);
    return (struct bytes){joined.data, joined.len};
}

void gateway_keep_answer(struct gateway_step *s)
{
    arena_join(&s->call->carrier->arena, &s->request.arena);
}
