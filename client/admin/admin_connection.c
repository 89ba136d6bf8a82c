/* SPDX-License-Identifier: Apache-2.0
 *
 * What the client can say of its own connections. */
#include "client/handle/client.h"
#include "client/runtime/reply.h"
#include "client/net/stream.h"

static uint32_t count_of(const struct requests *list)
{
    const struct request *r;
    uint32_t n = 0;

    TAILQ_FOREACH (r, list, link)
        n++;
    return n;
}

static const char *state_of(const struct connection *c)
{
    switch (c->state) {
    case CONNECTION_IDLE: return "idle";
    case CONNECTION_PAUSE: return "pause";
    case CONNECTION_CONNECTING: return "connecting";
    case CONNECTION_READY: return "ready";
    }
    return "";
}

static enum status take(struct leat_reply *r, const struct connection *c)
{
    leat_connection_row *row = reply_row(r);

    *row = (leat_connection_row){
        .host = reply_text(r, c->host),
        .port = c->port,
        .node_id = c->node_id,
        .state = state_of(c),
        .connects = c->traffic.connects,
        .losses = c->traffic.losses,
        .requests = c->traffic.requests,
        .bytes_out = c->traffic.bytes_out,
        .bytes_in = c->traffic.bytes_in,
        .in_flight = count_of(&c->inflight),
        .waiting = count_of(&c->waiting),
        .answer_us = c->traffic.answer_us,
        .failure = reply_text(r, c->last_text),
    };
    return row->host && row->failure ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status take_all(struct leat_reply *r, const struct cluster *cluster)
{
    const struct connection *c;
    enum status st = STATUS_OK;
    size_t count = 0;

    while (cluster_connection(cluster, &count))
        ;
    if (!reply_reserve(r, count))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; !st && (c = cluster_connection(cluster, &i));)
        st = take(r, c);
    return st;
}

int leat_connections_describe(leat_client *client, leat_reply **reply, leat_error *error)
{
    const int code = client_check(client, error);
    enum status st = STATUS_NO_MEMORY;
    struct leat_reply *r;

    if (code)
        return code;
    r = reply_new(REPLY_CONNECTIONS);
    if (r) {
        engine_lock(&client->engine);
        st = take_all(r, &client->cluster);
        engine_unlock(&client->engine);
    }
    if (st) {
        leat_reply_free(r);
        return error_set(error, (int)st, NULL, "describe connections");
    }
    *reply = r;
    return error_clear(error);
}
