/* SPDX-License-Identifier: Apache-2.0
 *
 * All connections of a shard, and whose turn it is. */
#include "broker/io/server/connection_inner.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/problems.h"
#include "broker/io/net/listener.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/server/client_close.h"
#include "broker/io/server/connection_memory.h"
#include "broker/io/sys/clock.h"
#include "broker/io/server/recognise.h"
#include "broker/io/server/session.h"
#include "proto/base/check.h"

#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum {
    HELLO_POLL_MS = 25,
    SHORT_MS = 1000,
    SHORT_OVER_MS = 60000,
    TURN_BYTES = 8 * 1024 * 1024, /* so that small requests never wait long */
    RUNS_PER_SAMPLE = 64, /* connections, between two looks at the memory budget */
};

static void connections_wake(void *ctx)
{
    CHECK(eventfd_write(((struct connections *)ctx)->o.wake_fd, 1) == 0);
}

void connections_init(struct connections *s, const struct connections_options *o)
{
    *s = (struct connections){.o = *o};
    s->account = o->budget->memory;
    s->memory = memory_account_shard(s->account, o->shard);
    s->chunk_waste.lane = MEMORY_UNQUEUED;
    s->chunks = chunk_pool_new(memory_account_plan(s->account)->cache);
    s->frame_max = (size_t)config_number(o->config, CONFIG_FRAME_BYTES_MAX);
    s->connection_max = (size_t)config_number(o->config, CONFIG_CONNECTION_BYTES);
    if (o->wake_fd > 0)
        memory_set_wake(s->memory, connections_wake, s);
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
    connection_memory_admit(connection_new(s, fd, host, door));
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

size_t connection_request_bytes_max(const struct connection *c, const char **limit)
{
    const uint64_t by_memory =
        c->reserves_whole ? UINT64_MAX : memory_seen_item_max(c->set->memory);
    const bool is_by_memory = c->peer < 0 && by_memory < c->set->frame_max;

    *limit = is_by_memory ? "what memory.limit allows" : "frame.bytes.max";
    return is_by_memory ? by_memory : c->set->frame_max;
}

size_t connection_arena_bytes(const struct connection *c, size_t usual)
{
    const uint64_t by_memory = memory_seen_item_max(c->set->memory);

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
            connections_measure_memory(s, clock_now().mono_ms);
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
    connections_measure_memory(s, now.mono_ms);
    connections_reclaim_memory(s);
    memory_run(s->memory, now.mono_ms);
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
           memory_deadline(s->memory, s->now.mono_ms) == s->now.mono_ms ||
           greetings_may_admit(s);
}

int64_t connections_deadline(const struct connections *s)
{
    int64_t deadline_ms = memory_deadline(s->memory, s->now.mono_ms);

    if (!TAILQ_EMPTY(&s->hellos) && s->now.mono_ms + HELLO_POLL_MS < deadline_ms)
        deadline_ms = s->now.mono_ms + HELLO_POLL_MS;
    if (moves_deadline(s) < deadline_ms)
        deadline_ms = moves_deadline(s);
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

    return c->is_paused && c->in_whole > 0 && client_has_closed(c) &&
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
    client_notice_gone(c);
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
    if (memory_oldest_wait_ms(s->account) <= s->now.mono_ms - SHORT_MS) {
        s->short_ms = s->now.mono_ms;
        problem_begin(s->o.node, PROBLEM_MEMORY_SHORT, "", NULL);
    } else if (s->short_ms > 0 && s->now.mono_ms - s->short_ms >= SHORT_OVER_MS) {
        s->short_ms = 0;
        problem_end(s->o.node, PROBLEM_MEMORY_SHORT, "");
    }
}

bool connections_need_sweep(const struct connections *s)
{
    return !TAILQ_EMPTY(&s->all) || s->spare != NULL || !chunk_pool_is_bare(s->chunks) ||
           s->socket_bytes + s->chunk_waste.bytes > 0;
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
    memory_stop(s->memory, now.mono_ms);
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
