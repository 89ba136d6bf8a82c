/* SPDX-License-Identifier: Apache-2.0 */
#include "client/handle/later.h"

#include "proto/base/check.h"

#include <stdlib.h>

/* ---- the handle ---- */

/* Looks like a client to the program, and serves one call. */
struct async {
    struct leat_client handle;
    struct leat_client *client;
    leat_done_fn *done;
    void *arg;
    LIST_ENTRY(async) link; /* among those that were not used yet */
};

/* What leat_async gives without memory: the call will say so. */
static struct async nobody = {.handle.async = &nobody};

leat_client *leat_async(leat_client *client, leat_done_fn *done, void *arg)
{
    struct async *a = client_check(client, NULL) ? NULL : calloc(1, sizeof *a);

    if (a == NULL)
        return &nobody.handle;
    a->handle.async = a;
    a->client = client;
    a->done = done;
    a->arg = arg;
    engine_lock(&client->engine);
    LIST_INSERT_HEAD(&client->unused, a, link);
    engine_unlock(&client->engine);
    return &a->handle;
}

struct async *async_of(struct leat_client **client)
{
    struct async *a = (*client)->async;

    if (a != NULL)
        *client = a->client;
    return a;
}

void async_free(struct async *a)
{
    if (a == NULL || a == &nobody)
        return;
    engine_lock(&a->client->engine);
    LIST_REMOVE(a, link);
    engine_unlock(&a->client->engine);
    free(a);
}

void client_forget_unused(struct leat_client *client)
{
    struct async *a;

    while ((a = LIST_FIRST(&client->unused)) != NULL) {
        LIST_REMOVE(a, link);
        free(a);
    }
}

/* ---- the outcome ---- */

/* The program has heard. Whoever closes the client and waits for that may go on. */
static void end(struct later *l)
{
    struct engine *e = &l->client->engine;

    engine_lock(e);
    if (l->silent) { /* that one did not wait: it is buried with the client */
        engine_unlock(e);
        return;
    }
    client_detach(l->client, &l->attachment);
    if (l->told != NULL)
        *l->told = true;
    engine_changed(e);
    engine_unlock(e);
    l->free(l);
}

static bool tell(struct notice *n, int max, int *ran)
{
    struct later *l = container_of(n, struct later, notice);

    if (max == 0)
        return true;
    l->done(l->error.code, l->reply, l->error.code ? &l->error : NULL, l->arg);
    ++*ran;
    leat_reply_free(l->reply);
    l->reply = NULL;
    end(l);
    return true;
}

void later_finish(struct later *l, int code, leat_reply *reply, const char *text,
                  const char *where)
{
    CHECK(!l->finished);
    l->finished = true;
    l->reply = code ? NULL : reply;
    if (code)
        leat_reply_free(reply);
    error_clear(&l->error);
    if (code)
        error_set(&l->error, code, text, "%s", where);
    notice_post(&l->client->engine, &l->notice);
}

static bool is_told(void *told)
{
    return *(const bool *)told;
}

static void close_attached(struct attachment *a, int timeout_ms)
{
    struct later *l = container_of(a, struct later, attachment);
    struct leat_client *client = l->client;
    struct engine *e = &client->engine;
    bool told = false;

    engine_lock(e);
    l->told = &told;
    if (!l->finished) {
        l->cancel(l);
        later_finish(l, LEAT_E_CLOSED, NULL, "the client was closed", "call");
    }
    engine_unlock(e);
    if (engine_wait_for(e, is_told, &told, engine_deadline(timeout_ms)))
        return;
    engine_lock(e);
    if (!told) {
        notice_withdraw(e, &l->notice);
        l->told = NULL;
        l->silent = true;
        client_strand(client, a, false);
    }
    engine_unlock(e);
}

static void bury(struct attachment *a)
{
    struct later *l = container_of(a, struct later, attachment);

    leat_reply_free(l->reply);
    l->free(l);
}

void later_begin(struct later *l, const struct async *a, struct leat_client *client)
{
    l->client = client;
    l->done = a->done;
    l->arg = a->arg;
    l->attachment.close = close_attached;
    l->attachment.bury = bury;
    notice_init(&l->notice, tell);
    client_attach(client, &l->attachment);
}
