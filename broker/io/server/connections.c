/* SPDX-License-Identifier: Apache-2.0
 *
 * All connections of a shard, and whose turn it is. */
#include "broker/io/server/connection_inner.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/problems.h"
#include "broker/io/net/listener.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/server/overload.h"
#include "broker/io/sys/clock.h"
#include "broker/io/server/recognise.h"
#include "broker/io/server/session.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
    SHORT_MS = 1000,
    SHORT_OVER_MS = 60000,
    TURN_BYTES = 8 * 1024 * 1024, /* so that small requests never wait long */
    RUNS_PER_SAMPLE = 64, /* connections, between two looks at the memory budget */
};

/* Of any protocol. A chunked HTTP body may have twice its size, and a head. */
static size_t connections_message_bytes_max(const struct config *config)
{
    const int64_t frame = config_number(config, CONFIG_FRAME_BYTES_MAX);
    const int64_t http = 2 * config_number(config, CONFIG_HTTP_BODY_BYTES) + CHUNK_LARGE;
    const int64_t mqtt = config_number(config, CONFIG_MQTT_PACKET_BYTES);
    const int64_t gateway = http > mqtt ? http : mqtt;

    return (size_t)(frame > gateway ? frame : gateway);
}

void connections_init(struct connections *s, const struct connections_options *o)
{
    *s = (struct connections){.o = *o};
    s->memory = o->budget != NULL ? &o->budget->memory : NULL;
    s->chunks = chunk_pool_new(memory_budget_plan(s->memory)->cache);
    s->frame_max = (size_t)config_number(o->config, CONFIG_FRAME_BYTES_MAX);
    s->connection_max = (size_t)config_number(o->config, CONFIG_CONNECTION_BYTES);
    intake_init(&s->intake, (size_t)config_number(o->config, CONFIG_MEMORY_REQUESTS),
                connections_message_bytes_max(o->config));
    s->intake.overdraft = s->memory != NULL ? &s->memory->overdraft : NULL;
    s->intake.large_request = memory_budget_plan(s->memory)->large_request;
    s->intake.reserve = memory_budget_plan(s->memory)->requests_min / 2;
    if (s->intake.reserve > s->intake.limit / 4)
        s->intake.reserve = s->intake.limit / 4;
    TAILQ_INIT(&s->all);
    TAILQ_INIT(&s->runnable);
    TAILQ_INIT(&s->bulky);
    TAILQ_INIT(&s->dirty);
    TAILQ_INIT(&s->backlogged);
    TAILQ_INIT(&s->due);
    TAILQ_INIT(&s->held);
    TAILQ_INIT(&s->throttled);
    SLIST_INIT(&s->spare_calls);
    s->scratch = writer_growing();
    TAILQ_INIT(&s->greetings);
    TAILQ_INIT(&s->hellos);
    inbox_init(&s->inbox, o->wake_fd > 0 ? o->wake_fd : -1);
    if (o->logins != NULL)
        s->sessions = sessions_new();
    if (o->certificates != NULL && o->wake_fd > 0)
        s->greeter = greeter_new(o->wake_fd);
}

void connections_release(struct connections *s)
{
    struct call *call;

    CHECK(TAILQ_EMPTY(&s->all) && s->calls == 0);
    while ((call = SLIST_FIRST(&s->spare_calls)) != NULL) {
        SLIST_REMOVE_HEAD(&s->spare_calls, link);
        free(call);
    }
    sessions_free(s->sessions);
    inbox_release(&s->inbox);
    greeter_free(s->greeter);
    buf_unref(s->spare);
    writer_release(&s->scratch);
    chunk_pool_free(s->chunks);
}

void connections_add(struct connections *s, int fd, const char *host,
                     const struct door *door)
{
    if (s->stopping) {
        close(fd);
        atomic_fetch_sub(s->o.total, 1);
        return;
    }
    overload_admit(connection_new(s, fd, host, door));
    metric_add(s->o.metrics, METRIC_CONNECTIONS_TOTAL, 1);
}

void connections_adopt(struct connections *s, struct handover *h, const struct door *door)
{
    struct connection *c;

    if (s->stopping) {
        handover_close(h);
        atomic_fetch_sub(s->o.total, 1);
        return;
    }
    c = connection_new(s, h->fd, h->host, door);
    metric_add(s->o.metrics, METRIC_CONNECTIONS_TOTAL, 1);
    c->out = h->out;
    if (c->out.secure != NULL && !tls_is_ready(c->out.secure->tls))
        greetings_begin(s, c);
    if (h->received.len > 0) {
        c->in = buf_new(h->received.len);
        CHECK(c->in != NULL);
        memcpy(c->in->data, h->received.data, h->received.len);
        c->in_end = h->received.len;
    }
    writer_release(&h->received);
    c->readable = true;
    connection_make_runnable(c);
}

const char *connection_admission_refusal(const struct connection *c)
{
    const struct connections_options *o = &c->set->o;

    if (atomic_load(o->total) > listener_clients_max(o->config, o->secret->len > 0))
        return "connections.max is reached";
    return c->is_beyond_budget ? MEMORY_REFUSAL : NULL;
}

bool connection_may_be_broker(const struct connection *c)
{
    return c->set->o.secret->len > 0 && c->door->protocol == NULL;
}

/* libleat learns its limit from HELLO. Kafka's clients cannot, and repeat a refused
 * request for ever. So theirs only has to fit, with its copy, beside the store's share
 * and the memory that waiting does not free. */
static uint64_t connection_request_memory_max(const struct connection *c)
{
    const struct memory_budget *b = c->set->memory;
    uint64_t taken;

    if (b == NULL || c->protocol != &kafka_protocol)
        return memory_budget_plan(b)->request_max;
    taken = b->plan.batches * b->shards;
    for (enum memory_part part = 0; part < MEMORY_PARTS; part++)
        if (part != MEMORY_REQUESTS && part != MEMORY_RECORDS)
            taken += memory_budget_part(b, part);
    return amount_max(b->plan.request_max, amount_minus(b->plan.limit, taken) / 2);
}

size_t connection_request_bytes_max(const struct connection *c, const char **limit)
{
    const uint64_t by_memory = connection_request_memory_max(c);
    const bool is_by_memory = c->peer < 0 && by_memory < c->set->frame_max;

    *limit = is_by_memory ? "what memory.limit allows" : "frame.bytes.max";
    return is_by_memory ? by_memory : c->set->frame_max;
}

size_t connection_arena_bytes(const struct connection *c, size_t usual)
{
    const uint64_t by_memory = memory_budget_plan(c->set->memory)->request_max;

    return c->peer < 0 && by_memory < usual ? by_memory : usual;
}

static void run_one(struct connection *c)
{
    TAILQ_REMOVE(c->queue, c, runnable_link);
    c->queue = NULL;
    if (c->state == CONNECTION_LINGERING) {
        connection_linger_on(c);
        return;
    }
    if (!connection_reads(c))
        return;
    c->running = true;
    connection_read(c);
    c->running = false;
    if (c->state == CONNECTION_GONE) {
        connection_free_when_done(c);
        return;
    }
    connection_account(c);
    connection_touch(c);
}

/* Sending may find that the peer is gone. */
static void settle_one(struct connection *c)
{
    c->running = true;
    connection_settle(c);
    c->running = false;
    if (!moves_go(c))
        connection_free_when_done(c);
}

/* Who becomes runnable meanwhile has to wait for the next turn, and so does what is more
 * than `most` bytes. */
static void run_all(struct connections *s, struct connection_list *queue, size_t most)
{
    struct connection *last = TAILQ_LAST(queue, connection_list);
    struct connection *c;
    bool more = last != NULL;

    for (size_t count = 1; more && s->received < most && (c = TAILQ_FIRST(queue)) != NULL;
         count++) {
        more = c != last;
        run_one(c);
        if (count % RUNS_PER_SAMPLE == 0)
            overload_follow_budget(s, clock_now().mono_ms);
    }
}

void connections_set_backlog(struct connections *s, bool has_backlog)
{
    struct connection *c;

    s->has_backlog = has_backlog;
    while (!has_backlog && (c = TAILQ_FIRST(&s->backlogged)) != NULL) {
        TAILQ_REMOVE(&s->backlogged, c, backlog_link);
        c->is_backlogged = false;
        connection_touch(c);
    }
}

void connections_run(struct connections *s, struct instant now)
{
    s->now = now;
    s->received = 0;
    overload_follow_budget(s, now.mono_ms);
    overload_shed(s);
    connections_let_in(s);
    inbox_run(&s->inbox);
    if (s->sessions != NULL)
        sessions_run(s);
    greetings_run(s);
    turns_run(s);
    moves_run(s);
    quotas_run(s);
    run_all(s, &s->runnable, SIZE_MAX);
    run_all(s, &s->bulky, TURN_BYTES);
}

static void flush_first(struct connections *s)
{
    struct connection *c = TAILQ_FIRST(&s->dirty);

    TAILQ_REMOVE(&s->dirty, c, dirty_link);
    c->is_dirty = false;
    settle_one(c);
}

/* They are in front (connection_touch). */
void connections_flush_brokers(struct connections *s)
{
    while (!TAILQ_EMPTY(&s->dirty) && TAILQ_FIRST(&s->dirty)->peer >= 0)
        flush_first(s);
}

/* An MQTT subscriber's output is refilled as it is sent, so further passes are limited.
 */
void connections_flush(struct connections *s)
{
    const uint64_t end = metric_get(s->o.metrics, METRIC_BYTES_OUT) + TURN_BYTES;
    const struct connection *last = TAILQ_LAST(&s->dirty, connection_list);
    bool is_first_pass = true;

    while (!TAILQ_EMPTY(&s->dirty) &&
           (is_first_pass || metric_get(s->o.metrics, METRIC_BYTES_OUT) < end)) {
        is_first_pass = is_first_pass && TAILQ_FIRST(&s->dirty) != last;
        flush_first(s);
    }
}

bool connections_are_runnable(const struct connections *s)
{
    return !TAILQ_EMPTY(&s->runnable) || !TAILQ_EMPTY(&s->bulky) ||
           !TAILQ_EMPTY(&s->dirty) || !TAILQ_EMPTY(&s->due) ||
           intake_has_news(&s->intake) || greetings_may_admit(s);
}

int64_t connections_deadline(const struct connections *s)
{
    const int64_t look_ms =
        intake_is_short(&s->intake) || s->is_exhausted || !TAILQ_EMPTY(&s->hellos)
            ? s->now.mono_ms + CLAIM_LOOK_MS
            : INT64_MAX;

    int64_t deadline_ms = look_ms < moves_deadline(s) ? look_ms : moves_deadline(s);

    if (s->sessions != NULL && sessions_deadline(s) < deadline_ms)
        deadline_ms = sessions_deadline(s);
    if (quotas_deadline(s) < deadline_ms)
        deadline_ms = quotas_deadline(s);
    return deadline_ms;
}

/* It is not read from, so nobody hears when it closes: a message of which the rest will
 * never come holds its memory for nothing. */
static bool has_left(const struct connection *c)
{
    const size_t held = c->out.secure != NULL ? SECURE_HELD : 0;
    int there = 0;

    return c->is_paused && c->in_whole > 0 && overload_has_closed(c) &&
           ioctl(c->fd, FIONREAD, &there) == 0 &&
           c->in_end - c->in_begin + held + (size_t)there < c->in_whole;
}

static void sweep_one(struct connection *c, struct instant now, int64_t idle_ms)
{
    const char *why;

    if (c->state == CONNECTION_GONE) {
        if (now.mono_ms >= c->closing_ms)
            turns_forget(c);
        return;
    }
    why = connection_overdue(c, now.mono_ms, idle_ms);
    if (why != NULL) {
        connection_abort(c, c->state == CONNECTION_LINGERING ? NULL : why);
        return;
    }
    if (connection_certificate_is_revoked(c)) {
        AUDIT(INFO, "login.revoked",
              "the certificate was revoked, so the connection is closed",
              TEXT("user", (const char *)c->who.principal.data + strlen("User:")),
              TEXT("mechanism", "certificate"), TEXT("peer", c->host));
        c->is_revoked = true;
        connection_abort(c, "the client's certificate was revoked");
        return;
    }
    if (has_left(c)) {
        connection_abort(c, NULL);
        return;
    }
    if (overload_blocks_large_requests(c)) {
        connection_abort(
            c,
            "the client has stopped in a large request, and others wait for its memory");
        return;
    }
    overload_notice_gone(c);
    if (c->state == CONNECTION_OPEN && c->protocol->tick != NULL)
        c->protocol->tick(c);
    if (c->frame_ms > 0 && now.mono_ms - c->traffic_ms >= 1000 &&
        c->set->received < TURN_BYTES) {
        connection_shrink(c);
        connection_account(c);
    }
}

/* Said once it lasts, and taken back when it has been over for long. */
static void tell_of_shortage(struct connections *s)
{
    const struct claim *first = TAILQ_FIRST(&s->intake.waiting);

    if (first != NULL && s->now.mono_ms - first->since_ms >= SHORT_MS) {
        s->short_ms = s->now.mono_ms;
        problem_begin(s->o.node, PROBLEM_MEMORY_SHORT, "", NULL);
    } else if (s->short_ms > 0 && s->now.mono_ms - s->short_ms >= SHORT_OVER_MS) {
        s->short_ms = 0;
        problem_end(s->o.node, PROBLEM_MEMORY_SHORT, "");
    }
}

bool connections_need_sweep(const struct connections *s)
{
    return !TAILQ_EMPTY(&s->all) || s->spare != NULL || !chunk_pool_is_bare(s->chunks);
}

void connections_sweep(struct connections *s, struct instant now)
{
    int64_t idle_ms = config_number(s->o.config, CONFIG_IDLE_TIMEOUT);
    struct connection *c = TAILQ_FIRST(&s->all);

    s->now = now;
    s->received = 0;
    while (c != NULL) {
        struct connection *next = TAILQ_NEXT(c, all_link);

        sweep_one(c, now, idle_ms);
        c = next;
    }
    if (s->spare != NULL && buf_is_unique(s->spare)) {
        buf_unref(s->spare);
        s->spare = NULL;
    }
    tell_of_shortage(s);
    chunk_pool_trim(s->chunks);
}

void connections_stop(struct connections *s, struct instant now)
{
    struct connection *c;

    s->now = now;
    s->stopping = true;
    TAILQ_FOREACH (c, &s->all, all_link)
        connection_finish(c, NULL);
    if (s->sessions != NULL)
        sessions_end_waits(s);
    quotas_end_waits(s);
    connections_end_waits(s);
}

bool connections_are_drained(const struct connections *s)
{
    return TAILQ_EMPTY(&s->all) && s->calls == 0;
}

void connections_drop(struct connections *s)
{
    struct connection *c;

    if (s->sessions != NULL)
        sessions_end_waits(s);
    c = TAILQ_FIRST(&s->all);
    while (c != NULL) {
        struct connection *next = TAILQ_NEXT(c, all_link);
        const bool is_gone = c->state == CONNECTION_GONE;

        turns_forget(c);
        if (!is_gone)
            connection_drop(c);
        c = next;
    }
}
