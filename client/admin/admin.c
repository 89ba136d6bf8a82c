/* SPDX-License-Identifier: Apache-2.0 */
#include "client/admin/admin.h"

#include "proto/base/check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { GRACE_MS = 100 };

int admin_begin(struct admin *a, leat_client *client, leat_error *error)
{
    *a = (struct admin){.client = client};
    arena_init(&a->arena, 0);
    if (client == NULL)
        return error_set(error, LEAT_E_INVALID_ARGUMENT, NULL, "client");
    a->async = async_of(&a->client);
    if (a->client == NULL)
        return error_set(error, LEAT_E_NO_MEMORY, NULL, "client");
    return client_check(a->client, error);
}

int admin_end(struct admin *a, int code)
{
    async_free(a->async);
    arena_release(&a->arena);
    if (code != LEAT_OK)
        leat_reply_free(a->reply);
    return code;
}

void *admin_alloc(struct admin *a, size_t count, size_t size)
{
    void *p = NULL;
    size_t bytes;

    if (!__builtin_mul_overflow(count > 0 ? count : 1, size, &bytes))
        p = arena_zalloc(&a->arena, bytes);
    if (p == NULL)
        a->out_of_memory = true;
    return p;
}

/* It waits for nobody. */
struct deferred {
    struct later later;
    struct admin admin;
    char where[96];
};

static void finish(struct admin *a, enum status st)
{
    struct deferred *d;

    a->status = st;
    a->finished = true;
    if (!a->deferred)
        return;
    d = container_of(a, struct deferred, admin);
    later_finish(&d->later, (int)st, a->reply, a->text, d->where);
    a->reply = NULL;
}

/* Of a broker that is gone there is no word, and of all others there is: the questions
 * that follow the first one go on without it. */
static bool is_away(const struct admin *a, enum status st)
{
    return a->follows && (st == STATUS_UNREACHABLE || st == STATUS_TIMED_OUT);
}

static void on_done(struct call *call, const struct answer *answer)
{
    struct admin *a = container_of(call, struct admin, call);
    enum status st = answer->status;

    snprintf(a->text, sizeof a->text, "%s", answer->text);
    if (!st && a->take != NULL) {
        st = a->take(a, answer->message);
        if (st && call_again(call, st))
            return;
    }
    if (is_away(a, st))
        st = STATUS_OK;
    a->follows = true;
    if (!st && a->next != NULL && a->next(a))
        return;
    if (a->out_of_memory)
        st = STATUS_NO_MEMORY;
    if (st == STATUS_UNKNOWN_API && a->older != NULL)
        snprintf(a->text, sizeof a->text, "%s", a->older);
    if (answer->sent && (int)answer->status < 0 && !call->repeat)
        snprintf(a->text, sizeof a->text,
                 "the response was lost; the change may have been made");
    finish(a, st);
}

int64_t admin_patience(int64_t deadline_ms)
{
    return deadline_ms < INT64_MAX - GRACE_MS ? deadline_ms + GRACE_MS : deadline_ms;
}

static bool is_finished(void *admin)
{
    return ((const struct admin *)admin)->finished;
}

static enum status start(struct admin *a, enum rpc_api api, const ProtobufCMessage *m,
                         int64_t deadline_ms)
{
    struct call wanted = a->call;
    enum status st = call_init(&a->call, &a->client->cluster, on_done);

    if (st)
        return st;
    a->call.target = wanted.target;
    a->call.node = wanted.node;
    a->call.repeat = wanted.repeat;
    a->call.once = wanted.once;
    a->call.group = wanted.group;
    a->finished = false;
    st = call_start(&a->call, api, m, deadline_ms);
    if (st)
        call_release(&a->call);
    return st;
}

/* ---- nobody waits ---- */

static void cancel(struct later *l)
{
    call_cancel(&container_of(l, struct deferred, later)->admin.call);
}

static void free_deferred(struct later *l)
{
    struct deferred *d = container_of(l, struct deferred, later);
    struct engine *e = &l->client->engine;

    engine_lock(e);
    call_release(&d->admin.call);
    engine_unlock(e);
    leat_reply_free(d->admin.reply);
    arena_release(&d->admin.arena);
    free(d);
}

/* What was built goes on without its caller. */
static struct deferred *defer(struct admin *a, const char *where)
{
    struct deferred *d = calloc(1, sizeof *d);

    if (d == NULL)
        return NULL;
    snprintf(d->where, sizeof d->where, "%s", where);
    d->admin = *a;
    d->admin.deferred = true;
    d->admin.async = NULL;
    arena_init(&a->arena, 0);
    a->reply = NULL;
    if (a->call.group != NULL)
        d->admin.call.group =
            arena_text(&d->admin.arena, a->call.group, strlen(a->call.group));
    d->later.cancel = cancel;
    d->later.free = free_deferred;
    return d;
}

static enum status ask_later(struct admin *a, enum rpc_api api, const ProtobufCMessage *m,
                             int64_t deadline_ms, const char *where)
{
    struct engine *e = &a->client->engine;
    struct deferred *d = defer(a, where);
    enum status st = STATUS_NO_MEMORY;

    if (d == NULL)
        return st;
    engine_lock(e);
    if (a->client->closing)
        st = STATUS_CLOSED;
    else if (a->call.group == NULL || d->admin.call.group != NULL)
        st = start(&d->admin, api, m, deadline_ms);
    if (!st)
        later_begin(&d->later, a->async, a->client);
    engine_unlock(e);
    if (st) { /* `where` is in the arena */
        a->reply = d->admin.reply;
        a->arena = d->admin.arena;
        free(d);
    }
    return st;
}

int admin_ask(struct admin *a, enum rpc_api api, const ProtobufCMessage *m,
              admin_take_fn *take, int timeout_ms, leat_error *error, const char *where)
{
    struct engine *e = &a->client->engine;
    int64_t deadline_ms = engine_deadline(timeout_ms);
    enum status st = STATUS_NO_MEMORY;

    a->take = take;
    a->deadline_ms = deadline_ms;
    if (a->async != NULL) {
        if (!a->out_of_memory)
            st = ask_later(a, api, m, deadline_ms, where);
        return st ? error_set(error, (int)st, NULL, "%s", where) : error_clear(error);
    }
    engine_enter(e);
    if (!a->out_of_memory)
        st = start(a, api, m, deadline_ms);
    if (st) {
        engine_leave(e);
        return error_set(error, (int)st, NULL, "%s", where);
    }
    engine_unlock(e);
    /* The call ends at its deadline by itself, and knows why. */
    engine_wait_for(e, is_finished, a, admin_patience(deadline_ms));
    engine_lock(e);
    call_release(&a->call);
    if (!a->finished)
        a->status = e->stopping ? STATUS_CLOSED : STATUS_TIMED_OUT;
    engine_leave(e);
    if (a->status)
        return error_set(error, (int)a->status, a->text, "%s", where);
    return error_clear(error);
}

enum status admin_take_outcomes(struct admin *a, Leat__SecurityOutcome *const *outcomes,
                                size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (outcomes[i]->error) {
            snprintf(a->text, sizeof a->text, "%s", outcomes[i]->error_message);
            return (enum status)outcomes[i]->error;
        }
    return STATUS_OK;
}

bool admin_settings(struct admin *a, const leat_setting *settings, size_t count,
                    struct admin_settings *out)
{
    *out = (struct admin_settings){
        .set = admin_alloc(a, count, sizeof out->set[0]),
        .unset = admin_alloc(a, count, sizeof out->unset[0]),
    };
    for (size_t i = 0; i < count && !a->out_of_memory; i++) {
        Leat__ConfigEntry *entry;

        if (settings[i].key == NULL)
            return false;
        if (settings[i].value == NULL) {
            out->unset[out->unset_count++] = (char *)settings[i].key;
            continue;
        }
        entry = admin_alloc(a, 1, sizeof *entry);
        if (entry == NULL)
            return true;
        *entry = (Leat__ConfigEntry)LEAT__CONFIG_ENTRY__INIT;
        entry->key = (char *)settings[i].key;
        entry->value = (char *)settings[i].value;
        out->set[out->set_count++] = entry;
    }
    return true;
}
