/* SPDX-License-Identifier: Apache-2.0 */
#include "client/runtime/events.h"

#include "client/runtime/error.h"
#include "proto/base/check.h"

#include <stdlib.h>
#include <string.h>

enum { EVENTS_MAX = 1000 };

struct event {
    TAILQ_ENTRY(event) link;
    leat_event told;
    leat_error error;
    char host[];
};

static struct event *take(struct events *v)
{
    struct event *x = TAILQ_FIRST(&v->queue);

    if (x != NULL) {
        TAILQ_REMOVE(&v->queue, x, link);
        v->count--;
    }
    return x;
}

static bool tell(struct notice *n, int max, int *ran)
{
    struct events *v = container_of(n, struct events, notice);
    struct engine *e = v->engine;
    struct event *x = NULL;
    bool finished;

    engine_lock(e);
    for (; max > 0 && v->fn != NULL && (x = take(v)) != NULL; max--) {
        void (*fn)(const leat_event *, void *) = v->fn;
        void *arg = v->arg;

        engine_unlock(e);
        fn(&x->told, arg);
        ++*ran;
        free(x);
        engine_lock(e);
    }
    finished = TAILQ_EMPTY(&v->queue) || v->fn == NULL;
    engine_unlock(e);
    return finished;
}

void events_add(struct events *v, enum leat_event_kind what, const char *host,
                uint16_t port, int32_t node_id, enum status status, const char *text)
{
    const size_t len = strlen(host) + 1;
    struct event *x = v->fn != NULL ? calloc(1, sizeof *x + len) : NULL;

    if (x == NULL)
        return;
    memcpy(x->host, host, len);
    x->told = (leat_event){what, x->host, port, node_id, status ? &x->error : NULL};
    if (status)
        error_set(&x->error, (int)status, text, "%s:%u", host, port);
    if (v->count == EVENTS_MAX)
        free(take(v));
    TAILQ_INSERT_TAIL(&v->queue, x, link);
    v->count++;
    notice_post(v->engine, &v->notice);
}

static void forget(struct events *v)
{
    struct event *x;

    while ((x = take(v)) != NULL)
        free(x);
}

void events_listen(struct events *v, void (*fn)(const leat_event *event, void *arg),
                   void *arg)
{
    v->fn = fn;
    v->arg = arg;
    if (fn == NULL)
        forget(v);
}

void events_init(struct events *v, struct engine *e)
{
    *v = (struct events){.engine = e};
    TAILQ_INIT(&v->queue);
    notice_init(&v->notice, tell);
}

void events_release(struct events *v)
{
    notice_withdraw(v->engine, &v->notice);
    forget(v);
}
