/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/connection_memory.h"

#include "broker/core/shard/metrics.h"
#include "broker/io/net/websocket.h"
#include "broker/io/server/client_close.h"
#include "broker/io/server/connection_inner.h"
#include "broker/io/server/socket_budget.h"
#include "proto/base/amount.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <sys/socket.h>

enum {
    /* Of the limit. Many prefixes must fit beside the largest request. */
    PREFIX_PART = 2048,
    SURPLUS_CONNECTIONS = 128, /* of a broker; up to twice as many are kept */
};

/* ---- holds ---- */

/* The memory may be full of records that wait to be replicated. */
static bool connection_never_waits(const struct connection *c)
{
    return c->peer >= 0 || c->state < CONNECTION_OPEN;
}

static size_t connection_websocket_bytes(const struct connection *c)
{
    return c->websocket != NULL ? WEBSOCKET_MEMORY_BYTES : 0;
}

void connection_account(struct connection *c)
{
    size_t input = c->calls_cost + c->input_reserved;
    size_t output = output_memory(&c->out) + c->output_reserved;
    const size_t all = input + output + connection_websocket_bytes(c) +
                       (c->in != NULL && !c->reserves_whole ? c->in->capacity : 0);

    if (connection_never_waits(c) && c->output.kind != MEMORY_WORK)
        output = 0;
    if (connection_never_waits(c))
        input = 0;
    else if (c->waiting_calls > 0)
        input -= amount_min(c->calls_cost, MEMORY_SMALL_BYTES);
    memory_hold_set(c->set->memory, &c->input, input);
    memory_hold_set(c->set->memory, &c->output, output);
    memory_hold_set(c->set->memory, &c->unqueued, all - input - output);
}

void connection_memory_leave(struct connection *c)
{
    connection_return_input(c);
    connection_account(c);
    memory_hold_set(c->set->memory, &c->unqueued, 0);
}

void connection_memory_admit(struct connection *c)
{
    struct connections *s = c->set;
    const size_t most = SURPLUS_CONNECTIONS / memory_account_plan(s->account)->shards + 1;
    struct connection *previous;
    size_t kept = 0;

    c->is_beyond_budget = !budget_admit_connection(s->o.budget);
    if (!c->is_beyond_budget || ++s->surplus_accepted % most != 0)
        return;
    for (; c != NULL; c = previous) {
        previous = TAILQ_PREV(c, connection_list, all_link);
        if (c->is_beyond_budget && c->peer < 0 && c->state != CONNECTION_GONE &&
            ++kept > most)
            connection_abort(c, MEMORY_REFUSAL);
    }
}

static bool connection_is_over(const struct connection *c, enum memory_class kind,
                               size_t bytes)
{
    return bytes > MEMORY_SMALL_BYTES && c->peer < 0 &&
           bytes / MEMORY_SHARES > memory_share(c->set->memory, kind);
}

bool connection_exceeds_share(const struct connection *c)
{
    return !c->reserves_whole &&
           (connection_is_over(c, MEMORY_INPUT, c->calls_cost) ||
            connection_is_over(c, MEMORY_OUTPUT, output_memory(&c->out)));
}

bool connection_admits_output(struct connection *c)
{
    const struct connections *s = c->set;

    if (c->out.bytes < SOCKET_SHARE_MIN ||
        (c->stall_ms == 0 && c->out.bytes < socket_budget_share(s)))
        return true;
    connection_account(c);
    return memory_held(s->memory, MEMORY_OUTPUT) <=
           memory_account_plan(s->account)->cache;
}

/* ---- input ---- */

/* Allocated only for a wait, so that idle connections stay small. */
struct input_wait {
    struct memory_wait wait;
    struct connection *connection;
};

/* HTTP and MQTT copy a request into batches. */
static size_t connection_request_cost(const struct connection *c)
{
    return c->protocol->start != NULL ? 2 * c->in_whole : c->in_whole;
}

static void connection_take_input_grant(struct connection *c, struct memory_wait w)
{
    connection_return_input(c);
    c->reserves_whole = w.bytes > 0 && w.most == 0;
    c->input_reserved = c->reserves_whole ? connection_request_cost(c) : w.bytes;
}

/* After an expired wait it asks again. But a huge request has no guaranteed part, and
 * may lack the memory of the others that wait, so it is closed. */
static void connection_on_input_ready(struct memory_wait *w)
{
    struct connection *c = container_of(w, struct input_wait, wait)->connection;

    if (w->bytes == 0 && w->lane == MEMORY_HUGE) {
        connection_abort(c, MEMORY_REFUSAL);
        return;
    }
    connection_take_input_grant(c, *w);
    if (connection_is_full(c))
        connection_return_input(c);
    else if (c->is_paused)
        connection_resume(c);
    connection_account(c);
    connection_touch(c);
}

static void connection_ask_for_input(struct connection *c, size_t have, size_t rest)
{
    struct connections *s = c->set;
    const size_t prefix_max =
        amount_min(memory_share(s->memory, MEMORY_INPUT),
                   memory_account_plan(s->account)->limit / PREFIX_PART);
    struct memory_wait w = {.hold = &c->input,
                            .least = CONNECTION_PEEK_BYTES,
                            .most =
                                amount_min(amount_max(rest, c->chunk_bytes),
                                           amount_max(prefix_max, CONNECTION_PEEK_BYTES)),
                            .ready = connection_on_input_ready};

    if (rest > 0 && have >= prefix_max) {
        /* A medium request keeps its lane: its copy is charged with the grant. */
        w.least =
            c->in_whole > MEMORY_MEDIUM_BYTES ? connection_request_cost(c) : c->in_whole;
        w.most = 0;
    }
    if (memory_reserve_now(s->memory, &w)) {
        connection_take_input_grant(c, w);
        return;
    }
    c->input_wait = must_alloc(sizeof *c->input_wait);
    *c->input_wait = (struct input_wait){w, c};
    if (memory_reserve(s->memory, &c->input_wait->wait, s->now.mono_ms))
        connection_take_input_grant(c, c->input_wait->wait);
}

size_t connection_reserve_input(struct connection *c)
{
    const size_t have = c->in_end - c->in_begin, rest = amount_minus(c->in_whole, have);

    if (connection_never_waits(c))
        return c->state == CONNECTION_NEW ? CONNECTION_PEEK_BYTES : SIZE_MAX;
    if (c->input_wait == NULL && c->input_reserved == 0)
        connection_ask_for_input(c, have, rest);
    return c->reserves_whole ? rest : c->input_reserved;
}

void connection_return_input(struct connection *c)
{
    if (c->input_wait != NULL) {
        memory_cancel(&c->input_wait->wait);
        free(c->input_wait);
        c->input_wait = NULL;
    }
    c->input_reserved = 0;
    c->reserves_whole = false;
}

/* ---- output ---- */

static void call_set_output(struct call *call, size_t bytes, bool is_waiting)
{
    struct connection *c = call->connection;

    c->output_reserved += bytes - call->output_reserved;
    c->waiting_calls += (unsigned)is_waiting - (unsigned)call->is_waiting;
    call->output_reserved = bytes;
    call->is_waiting = is_waiting;
}

void connection_return_output(struct call *call, bool is_waiting)
{
    memory_cancel(&call->output_wait);
    call_set_output(call, 0, is_waiting);
}

static void call_on_output_ready(struct memory_wait *w)
{
    struct call *call = container_of(w, struct call, output_wait);

    call->allowance->bytes = call->connection->state != CONNECTION_GONE ? w->bytes : 0;
    call_set_output(call, call->allowance->bytes, false);
    connection_account(call->connection);
    call->allowance->ready(call->allowance);
}

bool connection_reserve_output(struct call *call, size_t most)
{
    struct connection *c = call->connection;
    struct memory_wait *w = &call->output_wait;
    const size_t least = amount_max(amount_min(call->allowance->least, most), 1);

    if (memory_is_waiting(w))
        return false;
    if (call->output_reserved < least) {
        call_set_output(call, 0, false);
        connection_account(c);
        *w = (struct memory_wait){&c->output, least, most, call_on_output_ready,
                                  .bytes = most};
        if (!connection_never_waits(c))
            memory_reserve(c->set->memory, w, c->set->now.mono_ms);
        call_set_output(call, w->bytes, w->bytes == 0);
        connection_account(c);
    }
    call->allowance->bytes = call->output_reserved;
    return call->output_reserved > 0;
}

bool connection_allow(struct connections *s, struct allowance *a)
{
    struct call *call = container_of(a->request, struct call, request);
    const bool is_gone = call->connection->state == CONNECTION_GONE && !a->is_unmetered;
    size_t most = is_gone ? 0 : a->most;

    quotas_charge_read(call);
    call->allowance = a;
    if (most > 0 && !a->is_unmetered)
        most = quotas_allow_fetch(call);
    if (most > 0)
        return connection_reserve_output(call, most);
    connection_return_output(call, true);
    connection_account(call->connection);
    if (is_gone)
        a->bytes = 0;
    return is_gone || a->most == 0;
}

/* ---- all connections of a shard ---- */

/* A small request that waits at the node keeps the whole chunk alive in which it came. */
void connections_measure_memory(struct connections *s, int64_t now_ms)
{
    const size_t known = memory_held(s->memory, MEMORY_INPUT) - s->chunk_waste.bytes +
                         (s->spare != NULL ? s->spare->capacity : 0);

    memory_hold_set(s->memory, &s->chunk_waste,
                    amount_minus(chunk_pool_out(s->chunks), known));
    socket_budget_measure(s, now_ms);
    budget_sample(s->o.budget, now_ms);
}

struct stalled_client {
    struct connection *connection;
    enum memory_class kind;
    int64_t since_ms;
    size_t bytes;
};

static int stalled_client_compare(const void *left, const void *right)
{
    const struct stalled_client *a = left, *b = right;

    return (a->since_ms > b->since_ms) - (a->since_ms < b->since_ms);
}

/* Has 0 bytes unless it has made no progress since `before_ms`, or was late by then. */
static struct stalled_client connection_stall(struct connection *c, int64_t before_ms)
{
    const int64_t unread_ms =
        c->set->now.mono_ms - (int64_t)c->unread_rounds * MEMORY_CHECK_MS;

    if (c->stall_ms > 0 ? connection_is_blocked_since(c, before_ms)
                        : unread_ms <= before_ms)
        return (struct stalled_client){c, MEMORY_OUTPUT,
                                       c->stall_ms > 0 ? c->stall_ms : unread_ms,
                                       output_memory(&c->out) + c->socket_unsent};
    if ((c->frame_ms > 0 && !c->is_paused && !c->readable && c->input_ms <= before_ms) ||
        connection_request_is_late(c, before_ms))
        return (struct stalled_client){
            c, MEMORY_INPUT, c->input_ms,
            amount_minus(c->input_reserved + c->unqueued.bytes,
                         CONNECTION_PEEK_BYTES + connection_websocket_bytes(c))};
    return (struct stalled_client){0};
}

static void connections_close_stalled(struct connections *s, int64_t before_ms)
{
    static const char *const reasons[] = {
        "the client has stopped in a large request, and others wait for its memory",
        "the client does not read its responses, and memory is short"};
    /* After an orderly close the kernel would keep the output for minutes. */
    const struct linger reset = {.l_onoff = 1};
    size_t wanted[] = {memory_wanted(s->account, MEMORY_INPUT),
                       memory_wanted(s->account, MEMORY_OUTPUT)};
    struct stalled_client *stalled;
    struct connection *c;
    size_t count = 0;

    if (wanted[MEMORY_INPUT] + wanted[MEMORY_OUTPUT] == 0)
        return;
    stalled =
        must_alloc((metric_get(s->o.metrics, METRIC_CONNECTIONS) + 1) * sizeof *stalled);
    TAILQ_FOREACH (c, &s->all, all_link) {
        if (c->peer >= 0 || c->state == CONNECTION_GONE)
            continue;
        stalled[count] = connection_stall(c, before_ms);
        count += stalled[count].bytes > 0;
    }
    qsort(stalled, count, sizeof *stalled, stalled_client_compare);
    for (const struct stalled_client *at = stalled; at < stalled + count; at++) {
        if (wanted[at->kind] == 0)
            continue;
        wanted[at->kind] = amount_minus(wanted[at->kind], at->bytes);
        (void)setsockopt(at->connection->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
        connection_abort(at->connection, reasons[at->kind]);
    }
    free(stalled);
}

/* As far as is known, its client waits for an acknowledgement. */
static bool connection_will_retry(const struct connection *c)
{
    return !c->protocol->is_one_way && !c->sends_one_way && !client_has_closed(c);
}

/* No reservation limits what the kernel receives for connections that wait. The oldest
 * keep a sixteenth of the limit, as closing them would free little. */
static void connections_close_newest_senders(struct connections *s)
{
    const struct memory_plan *plan = memory_account_plan(s->account);
    struct connection *next;
    size_t bytes = 0;

    if (s->o.budget->process + memory_used(s->account, MEMORY_SOCKETS) <=
        (plan->pool + plan->limit) / 2)
        return;
    for (struct connection *c = TAILQ_FIRST(&s->all); c != NULL; c = next) {
        next = TAILQ_NEXT(c, all_link);
        if (!c->has_socket_input || c->calls > 0 || c->input_wait == NULL)
            continue;
        bytes += c->unqueued.bytes + MEMORY_SMALL_BYTES;
        if (bytes * plan->shards > plan->limit / 16 &&
            (memory_is_exhausted(s->account) || connection_will_retry(c)))
            connection_abort(c, MEMORY_REFUSAL);
    }
}

/* A long turn is not the client's delay, so a stall counts up to the previous check. */
void connections_reclaim_memory(struct connections *s)
{
    if (s->now.mono_ms - s->reclaimed_ms < MEMORY_CHECK_MS)
        return;
    connections_close_stalled(s, s->reclaimed_ms - MEMORY_STALL_MS);
    connections_close_newest_senders(s);
    s->reclaimed_ms = s->now.mono_ms;
}
