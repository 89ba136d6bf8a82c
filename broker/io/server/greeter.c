/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/greeter.h"

#include "broker/io/server/connection_inner.h"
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

STAILQ_HEAD(secures, secure);

struct greeter {
    pthread_t thread;
    int wake_fd;
    atomic_bool has_some; /* in `back` */
    pthread_mutex_t lock; /* of all below */
    pthread_cond_t news;
    bool stopping;
    struct secures waiting, back;
};

/* ---- the thread ----------------------------------------------------------------------
 */

/* NULL: the shard stops. */
static struct secure *wait_for_work(struct greeter *g)
{
    struct secure *s;

    pthread_mutex_lock(&g->lock);
    while (STAILQ_EMPTY(&g->waiting) && !g->stopping)
        pthread_cond_wait(&g->news, &g->lock);
    s = g->stopping ? NULL : STAILQ_FIRST(&g->waiting);
    if (s != NULL)
        STAILQ_REMOVE_HEAD(&g->waiting, away_link);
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
        STAILQ_INSERT_TAIL(&g->back, s, away_link);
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
    STAILQ_INIT(&g->waiting);
    STAILQ_INIT(&g->back);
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

    while ((s = STAILQ_FIRST(list)) != NULL) {
        STAILQ_REMOVE_HEAD(list, away_link);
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
    free_all(&g->waiting);
    free_all(&g->back);
    pthread_mutex_destroy(&g->lock);
    pthread_cond_destroy(&g->news);
    free(g);
}

void greeter_give(struct greeter *g, struct secure *s)
{
    s->is_away = true;
    pthread_mutex_lock(&g->lock);
    STAILQ_INSERT_TAIL(&g->waiting, s, away_link);
    pthread_cond_signal(&g->news);
    pthread_mutex_unlock(&g->lock);
}

struct secure *greeter_take(struct greeter *g)
{
    struct secure *s;

    if (!atomic_load_explicit(&g->has_some, memory_order_relaxed))
        return NULL;
    pthread_mutex_lock(&g->lock);
    s = STAILQ_FIRST(&g->back);
    if (s != NULL)
        STAILQ_REMOVE_HEAD(&g->back, away_link);
    atomic_store(&g->has_some, !STAILQ_EMPTY(&g->back));
    pthread_mutex_unlock(&g->lock);
    if (s != NULL)
        s->is_away = false;
    return s;
}

/* ---- connections ---------------------------------------------------------------------
 */

void greetings_begin(struct connections *s, struct connection *c)
{
    struct secure *oldest = TAILQ_FIRST(&s->greetings);

    if (s->greeting_count == GREETINGS_MAX)
        connection_abort(
            oldest->greets,
            "too many TLS handshakes are in progress, and this one is the oldest");
    c->out.secure->greets = c;
    TAILQ_INSERT_TAIL(&s->greetings, c->out.secure, greeting_link);
    s->greeting_count++;
}

void greetings_end(struct connections *s, struct secure *secure)
{
    if (secure == NULL || secure->greets == NULL)
        return;
    secure->greets = NULL;
    TAILQ_REMOVE(&s->greetings, secure, greeting_link);
    s->greeting_count--;
}

static void go_on(struct connection *c)
{
    struct secure *secure = c->out.secure;

    output_note(&c->out);
    connection_touch(c);
    if (secure->status)
        connection_finish(c, tls_why(secure->tls));
    else if (secure->more)
        c->readable = true; /* seen when it is read from again */
}

void greetings_run(struct connections *s)
{
    struct secure *secure;

    while (s->greeter != NULL && (secure = greeter_take(s->greeter)) != NULL)
        if (secure->greets != NULL)
            go_on(secure->greets);
        else
            secure_free(secure); /* the connection has gone */
}
