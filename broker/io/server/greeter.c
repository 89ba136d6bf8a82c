/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/greeter.h"

#include "broker/io/server/connection_inner.h"
#include "broker/io/server/client_close.h"
#include "broker/io/sys/fatal.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

enum { LESS_IMPORTANT = 5 };

TAILQ_HEAD(secures, secure);

struct greeter {
    pthread_t thread;
    int wake_fd;
    atomic_bool has_some; /* in `back` */
    pthread_mutex_t lock; /* of all below */
    pthread_cond_t news;
    bool stopping;
    struct secures waiting, back;
    size_t waiting_count;
};

/* The caller holds the lock. */
static void greeter_dequeue(struct greeter *g, struct secure *s)
{
    CHECK(s->is_queued && g->waiting_count > 0);
    TAILQ_REMOVE(&g->waiting, s, away_link);
    s->is_queued = false;
    g->waiting_count--;
}

/* ---- the thread ----------------------------------------------------------------------
 */

/* NULL: the shard stops. */
static struct secure *wait_for_work(struct greeter *g)
{
    struct secure *s;

    pthread_mutex_lock(&g->lock);
    while (TAILQ_EMPTY(&g->waiting) && !g->stopping)
        pthread_cond_wait(&g->news, &g->lock);
    s = g->stopping ? NULL : TAILQ_FIRST(&g->waiting);
    if (s != NULL)
        greeter_dequeue(g, s);
    pthread_mutex_unlock(&g->lock);
    return s;
}

static void *run(void *arg)
{
    struct greeter *g = arg;
    const uint64_t one = 1;
    struct secure *s;

    pthread_setname_np(pthread_self(), "greeter");
    fatal_watch_thread();
    /* Of this thread alone; if it is not allowed, it is as important as the others. */
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), LESS_IMPORTANT);
    while ((s = wait_for_work(g)) != NULL) {
        secure_shake(s);
        pthread_mutex_lock(&g->lock);
        TAILQ_INSERT_TAIL(&g->back, s, away_link);
        atomic_store(&g->has_some, true);
        pthread_mutex_unlock(&g->lock);
        CHECK(write(g->wake_fd, &one, sizeof one) == sizeof one);
    }
    return NULL;
}

/* Signals are the main thread's business. */
struct greeter *greeter_new(int wake_fd)
{
    struct greeter *g = must_zalloc(sizeof *g);
    sigset_t all, before;

    g->wake_fd = wake_fd;
    TAILQ_INIT(&g->waiting);
    TAILQ_INIT(&g->back);
    pthread_mutex_init(&g->lock, NULL);
    pthread_cond_init(&g->news, NULL);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    CHECK(pthread_create(&g->thread, NULL, run, g) == 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return g;
}

static void free_all(struct secures *list)
{
    struct secure *s;

    while ((s = TAILQ_FIRST(list)) != NULL) {
        TAILQ_REMOVE(list, s, away_link);
        CHECK(s->greets == NULL);
        secure_free(s);
    }
}

void greeter_free(struct greeter *g)
{
    if (g == NULL)
        return;
    pthread_mutex_lock(&g->lock);
    g->stopping = true;
    pthread_cond_signal(&g->news);
    pthread_mutex_unlock(&g->lock);
    pthread_join(g->thread, NULL);
    CHECK(g->waiting_count == 0); /* their connections have been closed */
    free_all(&g->back);
    pthread_mutex_destroy(&g->lock);
    pthread_cond_destroy(&g->news);
    free(g);
}

void greeter_give(struct greeter *g, struct secure *s)
{
    s->is_away = true;
    pthread_mutex_lock(&g->lock);
    if (s->is_answered)
        TAILQ_INSERT_HEAD(&g->waiting, s, away_link);
    else
        TAILQ_INSERT_TAIL(&g->waiting, s, away_link);
    s->is_queued = true;
    g->waiting_count++;
    pthread_cond_signal(&g->news);
    pthread_mutex_unlock(&g->lock);
}

/* Takes `s` back, unless the thread has begun its step. */
static void greeter_cancel(struct greeter *g, struct secure *s)
{
    pthread_mutex_lock(&g->lock);
    if (s->is_queued) {
        greeter_dequeue(g, s);
        s->is_away = false;
    }
    pthread_mutex_unlock(&g->lock);
}

static size_t greeter_queue_length(struct greeter *g)
{
    size_t count;

    pthread_mutex_lock(&g->lock);
    count = g->waiting_count;
    pthread_mutex_unlock(&g->lock);
    return count;
}

struct secure *greeter_take(struct greeter *g)
{
    struct secure *s;

    if (!atomic_load_explicit(&g->has_some, memory_order_relaxed))
        return NULL;
    pthread_mutex_lock(&g->lock);
    s = TAILQ_FIRST(&g->back);
    if (s != NULL)
        TAILQ_REMOVE(&g->back, s, away_link);
    atomic_store(&g->has_some, !TAILQ_EMPTY(&g->back));
    pthread_mutex_unlock(&g->lock);
    if (s != NULL)
        s->is_away = false;
    return s;
}

/* ---- connections ---------------------------------------------------------------------
 */

void greetings_enqueue(struct connection *c)
{
    CHECK(!c->has_queued_hello);
    c->has_queued_hello = true;
    c->queued_ms = c->set->now.mono_ms;
    TAILQ_INSERT_TAIL(&c->set->hellos, c, hello_link);
}

void greetings_leave_queue(struct connection *c)
{
    if (c->has_queued_hello)
        TAILQ_REMOVE(&c->set->hellos, c, hello_link);
    c->has_queued_hello = false;
}

static bool greetings_are_full(const struct connections *s)
{
    return s->greeting_count >= GREETINGS_MAX ||
           (s->greeting_count * GREETING_BYTES >=
                memory_account_plan(s->account)->cache &&
            memory_room(s->account, MEMORY_TLS) < GREETING_BYTES);
}

bool greetings_may_admit(const struct connections *s)
{
    const struct secure *oldest = TAILQ_FIRST(&s->greetings);

    if (TAILQ_EMPTY(&s->hellos) ||
        (s->greeter != NULL && greeter_queue_length(s->greeter) >= GREETER_QUEUE_MAX))
        return false;
    return !greetings_are_full(s) ||
           s->now.mono_ms - oldest->begun_ms >= GREETING_PATIENCE_MS;
}

static void greetings_admit(struct connections *s)
{
    for (size_t i = 0; i < GREETER_QUEUE_MAX && greetings_may_admit(s); i++) {
        struct connection *c = TAILQ_FIRST(&s->hellos);

        greetings_leave_queue(c);
        if (!client_end_queue_wait(c)) {
            connection_abort(c, NULL);
            continue;
        }
        if (greetings_are_full(s))
            connection_abort(
                TAILQ_FIRST(&s->greetings)->greets,
                "too many TLS handshakes are in progress, and this one is the oldest");
        connection_start_tls(c);
    }
}

void greetings_begin(struct connections *s, struct connection *c)
{
    c->out.secure->begun_ms = s->now.mono_ms;
    c->out.secure->greets = c;
    TAILQ_INSERT_TAIL(&s->greetings, c->out.secure, greeting_link);
    s->greeting_count++;
}

void greetings_end(struct connections *s, struct secure *secure)
{
    if (secure == NULL || secure->greets == NULL)
        return;
    if (secure->is_away)
        greeter_cancel(s->greeter, secure);
    secure->greets = NULL;
    TAILQ_REMOVE(&s->greetings, secure, greeting_link);
    s->greeting_count--;
}

static void go_on(struct connection *c)
{
    struct secure *secure = c->out.secure;

    secure->is_answered |= tls_output(secure->tls).len > 0;
    output_note(&c->out);
    connection_touch(c);
    if (secure->status)
        connection_finish(c, tls_why(secure->tls));
    else if (secure->more)
        c->readable = true; /* seen when it is read from again */
    if (tls_is_ready(secure->tls))
        greetings_end(c->set, secure);
}

void greetings_run(struct connections *s)
{
    struct secure *secure;

    while (s->greeter != NULL && (secure = greeter_take(s->greeter)) != NULL)
        if (secure->greets != NULL)
            go_on(secure->greets);
        else
            secure_free(secure); /* the connection has gone */
    greetings_admit(s);
}
