/* SPDX-License-Identifier: Apache-2.0 */
#include "client/handle/client.h"

#include "proto/base/check.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum { STOP_GRACE_MS = 50 };

static void client_free(struct leat_client *client)
{
    struct attachment *a;

    engine_drain(&client->engine);
    client_forget_unused(client);
    while ((a = TAILQ_FIRST(&client->stranded)) != NULL) {
        TAILQ_REMOVE(&client->stranded, a, link);
        a->bury(a);
    }
    engine_lock(&client->engine);
    cluster_release(&client->cluster);
    engine_unlock(&client->engine);
    engine_release(&client->engine);
    leat_conf_free(client->conf);
    free(client);
}

/* Somebody was still inside when the client was closed; now the last one has left. */
static void on_late_end(struct engine *e)
{
    client_free(container_of(e, struct leat_client, engine));
}

/* Members of a group are named from it, so two programs that start in the same
 * millisecond must not share it. */
static uint64_t seed(void)
{
    uint64_t bits;

    if (getrandom(&bits, sizeof bits, GRND_NONBLOCK) != sizeof bits)
        bits = (uint64_t)engine_wall_ms() << 20 ^ (uint64_t)getpid();
    return bits;
}

leat_client *leat_client_open(const leat_conf *conf, leat_error *error)
{
    struct leat_client *client = calloc(1, sizeof *client);
    char text[512] = "";
    enum status st = STATUS_NO_MEMORY;

    if (client == NULL)
        goto fail;
    client->conf = conf != NULL ? conf_copy(conf) : leat_conf_new();
    if (client->conf == NULL)
        goto fail_client;
    TAILQ_INIT(&client->attachments);
    TAILQ_INIT(&client->stranded);
    LIST_INIT(&client->unused);
    prng_init(&client->random, seed());
    st = engine_open(&client->engine, conf_number(client->conf, CONF_CLIENT_THREADS) > 0);
    if (st)
        goto fail_conf;
    engine_lock(&client->engine);
    st = cluster_init(&client->cluster, &client->engine, client->conf, text, sizeof text);
    engine_unlock(&client->engine);
    if (st)
        goto fail_engine;
    error_clear(error);
    return client;

fail_engine:
    /* Nothing was started, so the thread cannot be stuck. */
    engine_stop(&client->engine, INT64_MAX, NULL);
    engine_release(&client->engine);
fail_conf:
    leat_conf_free(client->conf);
fail_client:
    free(client);
fail:
    error_set(error, (int)st, text, "open client");
    return NULL;
}

/* Other threads may have been at work when the process was forked, and the connections
 * are the parent's: a child only lets go of its copies of the descriptors. */
static int close_in_child(struct leat_client *client)
{
    engine_abandon(&client->engine);
    return LEAT_OK;
}

int leat_client_close(leat_client *client, int timeout_ms)
{
    int64_t deadline_ms = engine_deadline(timeout_ms);
    int64_t grace_ms;
    struct attachment *a;
    int code;

    if (client == NULL)
        return LEAT_OK;
    if (client->async != NULL)
        return LEAT_E_INVALID_ARGUMENT;
    if (engine_forked(&client->engine))
        return close_in_child(client);
    if (engine_is_dispatching(&client->engine))
        return LEAT_E_BAD_STATE; /* the callback that asks is still being run */
    engine_lock(&client->engine);
    client->closing = true;
    while ((a = TAILQ_FIRST(&client->attachments)) != NULL) {
        engine_unlock(&client->engine);
        a->close(a, engine_left_ms(deadline_ms));
        engine_lock(&client->engine);
    }
    engine_unlock(&client->engine);
    /* Those who only wait need a moment to go. */
    grace_ms = engine_now_ms() + STOP_GRACE_MS;
    if (deadline_ms < grace_ms)
        deadline_ms = grace_ms;
    if (!engine_stop(&client->engine, deadline_ms, on_late_end))
        return LEAT_E_TIMED_OUT;
    code = client->hasty ? LEAT_E_TIMED_OUT : LEAT_OK;
    client_free(client);
    return code;
}

int leat_client_fd(const leat_client *client)
{
    return client->async != NULL ? -1 : engine_fd(&client->engine);
}

int leat_client_dispatch(leat_client *client, int max)
{
    return client_check(client, NULL) ? 0 : engine_dispatch(&client->engine, max);
}

int leat_client_wait(leat_client *client, int timeout_ms)
{
    if (client_check(client, NULL))
        return 0;
    return engine_wait(&client->engine, engine_deadline(timeout_ms));
}

void client_attach(struct leat_client *client, struct attachment *a)
{
    CHECK(!client->closing);
    TAILQ_INSERT_TAIL(&client->attachments, a, link);
}

void client_detach(struct leat_client *client, struct attachment *a)
{
    TAILQ_REMOVE(&client->attachments, a, link);
}

void client_strand(struct leat_client *client, struct attachment *a, bool quiet)
{
    client->hasty = client->hasty || (client->closing && !quiet);
    client_detach(client, a);
    TAILQ_INSERT_TAIL(&client->stranded, a, link);
}

int client_check(const struct leat_client *client, leat_error *error)
{
    if (client->async != NULL)
        return error_set(error, LEAT_E_INVALID_ARGUMENT,
                         "leat_async is for administrative calls", "client");
    if (engine_forked(&client->engine))
        return error_set(error, LEAT_E_FORKED, NULL, "client");
    return LEAT_OK;
}

/* ---- how it fares ---- */

static leat_stats add_up(leat_client *client)
{
    leat_stats s = {
        .queued = client->records.queued,
        .delivered = client->records.delivered,
        .failed = client->records.failed,
        .read = client->records.read,
        .heartbeats = client->cluster.heartbeats,
    };
    const struct connection *c;

    for (size_t i = 0; (c = cluster_connection(&client->cluster, &i)) != NULL;) {
        s.connections += c->state == CONNECTION_READY;
        s.connects += c->traffic.connects;
        s.losses += c->traffic.losses;
        s.requests += c->traffic.requests;
        s.bytes_out += c->traffic.bytes_out;
        s.bytes_in += c->traffic.bytes_in;
    }
    return s;
}

int leat_client_stats(leat_client *client, leat_stats *out)
{
    const int code = client_check(client, NULL);
    const size_t size = out->size;
    leat_stats s;

    if (code)
        return code;
    if (size < sizeof s.size)
        return LEAT_E_INVALID_ARGUMENT;
    engine_lock(&client->engine);
    s = add_up(client);
    engine_unlock(&client->engine);
    s.size = size;
    /* A program that was built with another release knows fewer of them, or more. */
    memset(out, 0, size);
    memcpy(out, &s, size < sizeof s ? size : sizeof s);
    return LEAT_OK;
}

void leat_client_on_event(leat_client *client,
                          void (*fn)(const leat_event *event, void *arg), void *arg)
{
    if (client_check(client, NULL))
        return;
    engine_lock(&client->engine);
    events_listen(&client->cluster.events, fn, arg);
    engine_unlock(&client->engine);
}
