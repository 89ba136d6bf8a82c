/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/net.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/pace.h"
#include "tests/support/message_text.h"
#include "tests/support/simdisk.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MILLION = 1000000, ARENA_ROOM = 16 * 1024 * 1024, APIS = 96, FRAME = 66 };

struct conn {
    uint64_t id;
    int from, to;
    unsigned way;
    bool open;
    bool is_established; /* a request has arrived */
    moment last[2];      /* newest arrival in each direction */
    struct pace pace;
    size_t refs; /* calls, and the table */
    TAILQ_HEAD(, call) calls;
};

/* A part of an answer's payload that is still in its file. */
struct lent_part {
    struct slice slice;
    size_t at;
};

struct call {
    struct net *net;
    struct conn *conn;
    struct ask *ask;       /* NULL: the asker has heard */
    struct event moving;   /* a message arrives */
    struct event failing;  /* the asker hears of a broken connection */
    struct event deadline; /* and of none */
    moment began;          /* its first byte arrives */
    int64_t bought_ms, until_ms;
    bool answered, held, in_server, busy;
    enum status status;
    struct writer header;
    struct slice payload;
    struct lent_part *lent;
    size_t lent_count;
    struct request request;
    net_front_end *front_end;
    enum net_protocol protocol;
    const char *name;
    char host[16];
    TAILQ_ENTRY(call) link, held_link, all_link;
};

struct net {
    struct world *world;
    struct net_options o;
    struct prng random;
    struct conn *conns[PARTIES][BROKERS_MAX][WAYS];
    unsigned cuts[PARTIES][PARTIES];
    unsigned blocks[PARTIES][BROKERS_MAX][NET_BLOCKS];
    moment free[PARTIES][PARTIES]; /* when the link has carried what it was given */
    struct {
        moment longer;
        bool lost;
    } odd[PARTIES][APIS];
    struct disturbance {
        int64_t one_in;
        moment until;
    } disturbances[PARTIES][APIS];
    TAILQ_HEAD(, call) held;
    TAILQ_HEAD(, call) all;
    uint64_t messages, losses, connections;
    struct net_requests requests;
};

struct net *net_new(struct world *w, uint64_t seed, const struct net_options *o)
{
    struct net *n = must_zalloc(sizeof *n);

    n->world = w;
    n->o = *o;
    n->random = world_stream(seed, "net", 0);
    TAILQ_INIT(&n->held);
    TAILQ_INIT(&n->all);
    return n;
}

static void conn_unref(struct conn *c)
{
    if (--c->refs == 0)
        free(c);
}

static moment latency(struct net *n)
{
    moment base = n->o.latency / 2 + chance_range(&n->random, 0, n->o.latency);

    /* One in fifty meets a queue. */
    return chance_one_in(&n->random, 50) ? base * chance_range(&n->random, 2, 20) : base;
}

static void call_settle(struct call *c)
{
    if (c->ask != NULL || c->in_server || c->held || c->busy || world_is_set(&c->moving))
        return;
    world_unset(c->net->world, &c->failing);
    world_unset(c->net->world, &c->deadline);
    TAILQ_REMOVE(&c->conn->calls, c, link);
    TAILQ_REMOVE(&c->net->all, c, all_link);
    conn_unref(c->conn);
    writer_release(&c->header);
    slice_release(&c->payload);
    for (size_t i = 0; i < c->lent_count; i++)
        slice_release(&c->lent[i].slice);
    free(c->lent);
    free(c);
}

/* Who is told may ask again at once, and break the connection with that: the call must be
 * there until we return. */
static void call_done(struct call *c, enum status status)
{
    const struct net *n = c->net;
    struct ask *a = c->ask;
    const bool good = status == STATUS_OK;

    if (a == NULL)
        return;
    c->busy = true;
    c->ask = NULL;
    a->call = NULL;
    a->status = status;
    a->moving_ms = (n->world->now - c->began) / MILLISECOND;
    a->answer = good ? (struct bytes){c->header.data, c->header.len} : (struct bytes){0};
    a->payload =
        good ? (struct bytes){c->payload.data, c->payload.len} : (struct bytes){0};
    a->done(a);
    c->busy = false;
}

static bool conn_is_blocked(const struct net *n, const struct conn *c, enum net_block how)
{
    return !c->is_established && n->blocks[c->from][c->to][how] > 0;
}

static void conn_close(struct net *n, struct conn *c)
{
    if (!c->open)
        return;
    c->open = false;
    n->conns[c->from][c->to][c->way] = NULL;
    conn_unref(c);
}

/* What is on its way to the server may yet arrive; answers do not. */
static void conn_break(struct net *n, struct conn *c, bool silently)
{
    struct call *call, *next;

    if (!c->open)
        return;
    c->refs++;
    conn_close(n, c);
    for (call = TAILQ_FIRST(&c->calls); call != NULL; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->answered || conn_is_blocked(n, c, NET_DROP) ||
            chance_one_in(&n->random, 2)) {
            world_unset(n->world, &call->moving);
            if (call->held)
                TAILQ_REMOVE(&n->held, call, held_link);
            call->held = false;
        }
        if (call->ask != NULL && !silently && !world_is_set(&call->failing))
            world_set(n->world, &call->failing, n->world->now + latency(n));
        call_settle(call);
    }
    conn_unref(c);
}

/* True if the message goes its own way; the asker of an answer that is lost hears of a
 * broken connection. */
static bool is_odd(struct call *c, moment at)
{
    struct net *n = c->net;
    const moment longer = n->odd[c->conn->from][c->request.row->api].longer;

    if (c->answered && n->odd[c->conn->from][c->request.row->api].lost) {
        if (c->ask != NULL && !world_is_set(&c->failing))
            world_set(n->world, &c->failing, at);
        return true;
    }
    if (longer > 0)
        world_set(n->world, &c->moving, at + chance_range(&n->random, 0, longer));
    return longer > 0;
}

/* False if this message is not disturbed. */
static bool net_send_disturbed(struct call *c, moment at)
{
    struct net *n = c->net;
    const struct disturbance *d = &n->disturbances[c->conn->from][c->request.row->api];

    if (d->one_in == 0 || at >= d->until ||
        !chance_one_in(&n->random, (uint64_t)d->one_in))
        return false;
    c->began = at + chance_log(&n->random, 4, 1000) * MILLISECOND;
    world_set(n->world, &c->moving, c->began);
    if (c->ask != NULL && !world_is_set(&c->failing) && chance_one_in(&n->random, 2))
        world_set(n->world, &c->failing, at);
    return true;
}

static size_t message_bytes(const struct call *c)
{
    return FRAME + c->header.len + c->payload.len;
}

/* One message after the other, as they come. How long this one takes: those that wait
 * behind others are on their way slowly, as on links that many share. */
static moment carry(const struct call *c)
{
    struct net *n = c->net;
    const int from = c->answered ? c->conn->to : c->conn->from;
    const int to = c->answered ? c->conn->from : c->conn->to;
    moment *free = &n->free[from][to];

    if (*free < n->world->now)
        *free = n->world->now;
    if (n->o.rate > 0)
        *free += (moment)message_bytes(c) * SECOND / n->o.rate;
    return *free - n->world->now;
}

static void send(struct call *c)
{
    struct net *n = c->net;
    const moment moving = carry(c);
    moment at = n->world->now + moving + latency(n);
    moment *last = &c->conn->last[c->answered];

    n->messages++;
    if (is_odd(c, at) || net_send_disturbed(c, at))
        return;
    if (at <= *last)
        at = *last + 1;
    *last = at;
    c->began = at - moving;
    world_set(n->world, &c->moving, at);
    if (n->o.loss_ppm > 0 && prng_below(&n->random, MILLION) < (uint64_t)n->o.loss_ppm) {
        n->losses++;
        conn_break(n, c->conn, chance_one_in(&n->random, 4));
    }
}

/* As notes number the parties. */
static int32_t number_of(int party)
{
    return party < BROKERS_MAX ? party + 1 : party + 95;
}

static void tell(const struct call *c, const ProtobufCMessage *m)
{
    struct world *w = c->net->world;
    const int32_t asker = number_of(c->conn->from), server = number_of(c->conn->to);
    const char *what = c->name;

    if (c->answered)
        world_pass(w, server, asker, what, c->status ? status_name(c->status) : "done");
    else
        world_pass(w, asker, server, what, "");
    net_print_message(w, m);
}

void net_print_message(const struct world *w, const ProtobufCMessage *m)
{
    struct writer text;

    if (!w->loud || m == NULL)
        return;
    text = writer_growing();
    message_text(m, &text);
    printf("%30s%.*s\n", "", (int)text.len, (const char *)text.data);
    writer_release(&text);
}

static enum status conn_establish(const struct net *n, struct conn *c)
{
    unsigned life;

    if (conn_is_blocked(n, c, NET_REFUSE))
        return STATUS_REFUSED;
    if (conn_is_blocked(n, c, NET_WRONG_HOST) && c->from < BROKERS_MAX)
        return STATUS_UNREACHABLE;
    if (!n->o.is_up(n->o.ctx, c->to, &life))
        return n->o.has_power(n->o.ctx, c->to) ? STATUS_REFUSED : STATUS_UNREACHABLE;
    c->is_established = true;
    return STATUS_OK;
}

static void arrive_at_server(struct call *c)
{
    struct net *n = c->net;
    struct request *r = &c->request;
    ProtobufCMessage *header = NULL;
    const enum status st = conn_establish(n, c->conn);

    if (st) {
        if (c->ask != NULL && !world_is_set(&c->failing)) {
            c->status = st;
            world_set(n->world, &c->failing, n->world->now + latency(n));
        }
        return;
    }
    arena_init(&r->arena, ARENA_ROOM);
    if (c->front_end == NULL)
        CHECK(!rpc_unpack(r->row->request, (struct bytes){c->header.data, c->header.len},
                          &r->arena, &header));
    r->header = header;
    r->payload = c->payload;
    c->payload = (struct slice){0};
    c->in_server = true;
    tell(c, header);
    n->o.deliver(n->o.ctx, c->conn->to, c->conn->way, r);
}

static bool can_pass(const struct call *c)
{
    int from = c->answered ? c->conn->to : c->conn->from;
    int to = c->answered ? c->conn->from : c->conn->to;

    return !net_is_cut(c->net, from, to) && !c->net->o.is_paused(c->net->o.ctx, to) &&
           !conn_is_blocked(c->net, c->conn, NET_DROP);
}

/* Who stands still hears of nothing; it is told when it goes on. */
static bool put_off(struct call *c, struct event *e)
{
    if (c->ask == NULL || !c->net->o.is_paused(c->net->o.ctx, c->conn->from))
        return false;
    world_set(c->net->world, e, c->net->world->now + MILLISECOND);
    return true;
}

/* False if the answer is broken off. */
static bool net_read_lent(const struct call *c)
{
    for (size_t i = 0; i < c->lent_count; i++) {
        const enum simdisk_sent sent =
            simdisk_loan_read(&c->lent[i].slice, c->payload.buf->data + c->lent[i].at);

        if (sent == SIMDISK_OVERWRITTEN)
            c->net->o.overwritten(c->net->o.ctx);
        if (sent != SIMDISK_SENT)
            return false;
    }
    return true;
}

static void on_moving(struct event *e)
{
    struct call *c = container_of(e, struct call, moving);

    if (!can_pass(c)) {
        c->held = true;
        TAILQ_INSERT_TAIL(&c->net->held, c, held_link);
        return;
    }
    pace_moved(&c->conn->pace, 0, true, c->began / MILLISECOND);
    pace_moved(&c->conn->pace, message_bytes(c), false, c->net->world->now / MILLISECOND);
    if (c->answered && ((c->front_end != NULL && c->status) || !net_read_lent(c))) {
        c->busy = true;
        conn_break(c->net, c->conn, false);
        call_done(c, STATUS_CLOSED);
        c->busy = false;
    } else if (c->answered) {
        call_done(c, c->status);
    } else {
        c->busy = true; /* it may be answered, and its asker may go, before we return */
        arrive_at_server(c);
        c->busy = false;
    }
    call_settle(c);
}

static void on_failing(struct event *e)
{
    struct call *c = container_of(e, struct call, failing);

    if (put_off(c, e))
        return;
    call_done(c, c->answered || !c->status ? STATUS_CLOSED : c->status);
    call_settle(c);
}

/* While something comes on, on this connection, nobody's time runs out. */
static bool comes_on(struct call *c)
{
    struct world *w = c->net->world;
    moment until = pace_until(&c->conn->pace, c->bought_ms, c->until_ms) * MILLISECOND;
    const struct call *other;

    TAILQ_FOREACH (other, &c->conn->calls, link)
        if (world_is_set(&other->moving) && other->began <= w->now &&
            c->conn->last[other->answered] > until)
            until = c->conn->last[other->answered];
    if (until > w->now)
        world_set(w, &c->deadline, until);
    return until > w->now;
}

static void on_deadline(struct event *e)
{
    struct call *c = container_of(e, struct call, deadline);
    struct conn *conn = c->conn;
    struct net *n = c->net;

    if (put_off(c, e) || (n->o.rate > 0 && comes_on(c)))
        return;
    conn->refs++;
    call_done(c, STATUS_TIMED_OUT);
    call_settle(c);
    conn_break(n, conn, false);
    conn_unref(conn);
}

static struct conn *connection(struct net *n, int from, int to, unsigned way)
{
    struct conn **slot = &n->conns[from][to][way % WAYS];

    if (*slot == NULL) {
        *slot = must_zalloc(sizeof **slot);
        **slot = (struct conn){.from = from, .to = to, .way = way % WAYS, .open = true};
        (*slot)->id = ++n->connections;
        (*slot)->refs = 1;
        (*slot)->last[0] = n->world->now + 2 * latency(n); /* the handshake */
        TAILQ_INIT(&(*slot)->calls);
    }
    return *slot;
}

static struct slice copy_payload(struct bytes payload)
{
    struct buf *b;
    struct slice s;

    if (payload.len == 0)
        return (struct slice){0};
    b = buf_new(payload.len);
    CHECK(b != NULL);
    memcpy(b->data, payload.data, payload.len);
    s = slice_of(b, b->data, payload.len);
    buf_unref(b);
    return s;
}

void net_ask(struct net *n, int from, int to, unsigned way, struct ask *a,
             const ProtobufCMessage *header, struct bytes payload)
{
    struct call *c = must_zalloc(sizeof *c);
    struct request *r = &c->request;

    CHECK(from >= 0 && from < PARTIES && to >= 0 && to < BROKERS_MAX);
    c->net = n;
    c->ask = a;
    a->call = c;
    c->conn = connection(n, from, to, way);
    c->conn->refs++;
    TAILQ_INSERT_TAIL(&c->conn->calls, c, link);
    TAILQ_INSERT_TAIL(&n->all, c, all_link);
    c->moving.run = on_moving;
    c->failing.run = on_failing;
    c->deadline.run = on_deadline;
    c->header = writer_growing();
    if (a->front_end == NULL)
        rpc_pack(header, &c->header);
    CHECK(!writer_status(&c->header));
    c->payload = copy_payload(payload);
    r->row = rpc_api_row((uint16_t)a->api);
    c->front_end = a->front_end;
    if (a->front_end != NULL)
        c->protocol = a->is_http ? NET_HTTP : NET_KAFKA;
    c->name = a->front_end != NULL ? a->name : r->row->name;
    r->client_id = from < BROKERS_MAX ? "broker" : "client";
    r->peer = from < BROKERS_MAX ? sim_id(from) : -1;
    r->host = "10.0.0.9:9";
    r->who = a->who;
    c->bought_ms = c->conn->pace.bought_ms;
    c->until_ms = n->world->now / MILLISECOND + a->timeout_ms;
    world_set(n->world, &c->deadline, n->world->now + a->timeout_ms * MILLISECOND);
    n->requests.of_brokers += from < BROKERS_MAX;
    n->requests.relayed += r->row->api == RPC_RELAY;
    n->requests.voter_polls += from < BROKERS_MAX && r->row->api == RPC_DESCRIBE_QUORUM;
    n->requests.of_clients += from >= BROKERS_MAX;
    send(c);
}

uint64_t net_connection_id(const struct net *n, int from, int to, unsigned way)
{
    const struct conn *c = n->conns[from][to][way % WAYS];

    return c != NULL ? c->id : 0;
}

net_front_end *net_front_end_of(struct request *r)
{
    return container_of(r, struct call, request)->front_end;
}

enum net_protocol net_protocol_of(struct request *r)
{
    return container_of(r, struct call, request)->protocol;
}

const char *net_name_of(struct request *r)
{
    return container_of(r, struct call, request)->name;
}

uint64_t net_connection_of(struct request *r)
{
    return container_of(r, struct call, request)->conn->id;
}

bool net_is_abandoned(struct request *r)
{
    return !container_of(r, struct call, request)->conn->open;
}

void net_forget(struct net *n, struct ask *a)
{
    struct call *c = a->call;

    if (a->translator != NULL)
        *a->translator = NULL;
    a->translator = NULL;
    if (c == NULL)
        return;
    a->call = NULL;
    c->ask = NULL;
    (void)n;
    call_settle(c);
}

static void net_keep_lent(struct call *c, const struct slice *lent, size_t at)
{
    c->lent = must_realloc(c->lent, (c->lent_count + 1) * sizeof *c->lent);
    c->lent[c->lent_count++] =
        (struct lent_part){{.buf = buf_ref(lent->buf), .len = lent->len}, at};
    c->net->o.lent(c->net->o.ctx, lent);
}

static void pack_answer(struct call *c)
{
    struct request *r = &c->request;
    size_t bytes = 0, at = 0;
    struct buf *b;

    c->header.len = 0;
    if (c->front_end == NULL)
        rpc_pack(r->answer, &c->header);
    CHECK(!writer_status(&c->header));
    for (size_t i = 0; i < r->slice_count; i++)
        bytes += r->slices[i].len;
    if (bytes == 0)
        return;
    b = buf_new(bytes);
    CHECK(b != NULL);
    for (size_t i = 0; i < r->slice_count; at += r->slices[i++].len)
        if (disk_is_lent(&r->slices[i]))
            net_keep_lent(c, &r->slices[i], at);
        else
            memcpy(b->data + at, r->slices[i].data, r->slices[i].len);
    c->payload = slice_of(b, b->data, bytes);
    buf_unref(b);
}

void net_answer(struct net *n, struct request *r)
{
    struct call *c = container_of(r, struct call, request);

    CHECK(c->in_server);
    (void)n;
    c->in_server = false;
    c->answered = true;
    c->status = r->status;
    tell(c, r->status ? NULL : r->answer);
    if (!r->status && c->ask != NULL)
        pack_answer(c);
    for (size_t i = 0; i < r->slice_count; i++)
        slice_release(&r->slices[i]);
    slice_release(&r->payload);
    arena_release(&r->arena);
    if (c->ask != NULL && c->conn->open)
        send(c);
    call_settle(c);
}

void net_reset(struct net *n, int from, int to, bool silently)
{
    for (int way = 0; way < WAYS; way++)
        if (n->conns[from][to][way] != NULL)
            conn_break(n, n->conns[from][to][way], silently);
}

void net_break(struct net *n, int party, bool silently)
{
    for (int from = 0; from < PARTIES; from++)
        for (int to = 0; to < BROKERS_MAX; to++)
            if (from == party || to == party)
                net_reset(n, from, to, silently);
}

/* Requests that a dead process had are gone with it, answered by nobody. Their memory is
 * the dead node's, and goes with the simulation. */
void net_bury(struct net *n, int party, bool silently)
{
    struct call *c;

    TAILQ_FOREACH (c, &n->all, all_link)
        if (c->conn->to == party)
            c->in_server = false;
    net_break(n, party, silently);
}

void net_hang_up(struct net *n, int party)
{
    struct call *c;

    TAILQ_FOREACH (c, &n->all, all_link)
        if (c->conn->from == party)
            call_done(c, STATUS_CLOSED);
}

void net_cut(struct net *n, int from, int to)
{
    n->cuts[from][to]++;
}

static struct call *first_free(struct net *n)
{
    struct call *c;

    TAILQ_FOREACH (c, &n->held, held_link)
        if (can_pass(c))
            return c;
    return NULL;
}

void net_lose_nothing(struct net *n)
{
    n->o.rate = 0; /* on a thin link, a reader that catches up would delay votes */
    n->o.loss_ppm = 0;
}

void net_release(struct net *n)
{
    struct call *c;

    while ((c = first_free(n)) != NULL) {
        TAILQ_REMOVE(&n->held, c, held_link);
        c->held = false;
        send(c);
    }
}

void net_heal(struct net *n, int from, int to)
{
    CHECK(n->cuts[from][to] > 0);
    if (--n->cuts[from][to] == 0)
        net_release(n);
}

void net_block(struct net *n, int from, int to, enum net_block how)
{
    n->blocks[from][to][how]++;
}

void net_unblock(struct net *n, int from, int to, enum net_block how)
{
    CHECK(n->blocks[from][to][how] > 0);
    if (--n->blocks[from][to][how] == 0)
        net_release(n);
}

int net_resolve(const struct net *n, int from, int to, int brokers)
{
    return n->blocks[from][to][NET_WRONG_HOST] > 0 ? (to + 1) % brokers : to;
}

void net_make_odd(struct net *n, int from, enum rpc_api api, moment longer, bool lost)
{
    CHECK((int)api < APIS);
    n->odd[from][api].longer = longer;
    n->odd[from][api].lost = lost;
}

void net_disturb(struct net *n, int from, enum rpc_api api, int64_t one_in, moment until)
{
    CHECK((int)api < APIS);
    n->disturbances[from][api] = (struct disturbance){one_in, until};
}

bool net_is_cut(const struct net *n, int from, int to)
{
    return n->cuts[from][to] > 0;
}

uint64_t net_messages(const struct net *n)
{
    return n->messages;
}

struct net_requests net_requests(const struct net *n)
{
    return n->requests;
}

uint64_t net_losses(const struct net *n)
{
    return n->losses;
}
