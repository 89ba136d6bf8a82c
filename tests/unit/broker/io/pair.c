/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/io/pair.h"

#include "broker/io/sys/log_sink.h"
#include "proto/base/check.h"
#include "tests/unit/broker/io/fake_node.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct pair *pair;

static void on_accepted(void *ctx, int fd, const char *host)
{
    static struct door front;
    const int few = 32 * 1024;
    struct pair *p = ctx;

    if (p->thin)
        ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &few, sizeof few), 0);
    p->accepted++;
    front.config = p->set.o.config;
    p->set.now = p->now;
    connections_add(&p->set, fd, host, &front);
}

struct secret secret_of(const char *text)
{
    struct secret s = {.len = strlen(text)};

    memcpy(s.bytes, text, s.len);
    return s;
}

int pair_bind(void)
{
    char why[256];
    int fd;

    pair->at = (struct endpoint){.host = "127.0.0.1"};
    fd = address_bind(&pair->at, why);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static void open_front(void)
{
    const struct connections_options front = {.base = pair->base,
                                              .node = pair->node,
                                              .metrics = &pair->metrics,
                                              .config = &pair->config,
                                              .total = &pair->total,
                                              .budget = &pair->budget,
                                              .secret = &pair->their_secret,
                                              .cluster_id = {{7}},
                                              .node_id = LISTENER};

    budget_open(&pair->budget, memory_plan_make(UINT64_C(16) << 30, 1, 0), &pair->total);
    connections_init(&pair->set, &front);
}

void pair_listen(void)
{
    const struct listener_options listener = {.base = pair->base,
                                              .fd = pair_bind(),
                                              .config = &pair->config,
                                              .metrics = &pair->metrics,
                                              .total = &pair->total,
                                              .accepted = on_accepted,
                                              .ctx = pair};

    pair->listener = listener_new(&listener);
    ck_assert_ptr_nonnull(pair->listener);
}

void pair_open_peers(void)
{
    const struct peers_options peers = {.base = pair->base,
                                        .config = &pair->config,
                                        .secret = &pair->secret,
                                        .certificates = pair->certificates,
                                        .cluster_id = {{7}},
                                        .node_id = CALLER};

    pair->peers = peers_new(&peers);
}

void pair_begin(void)
{
    pair = calloc(1, sizeof *pair);
    sink_init(STDERR_FILENO, LOG_FORMAT_TEXT, LOG_LEVEL_ERROR);
    config_init(&pair->config);
    pair->base = event_base_new();
    pair->now = (struct instant){1000000, 1700000000000};
    pair->secret = pair->their_secret = secret_of("a secret of the cluster");
    pair->stranger_fd = pair->stranger = -1;
    pair->node = fake_node_new();
    fake_node(pair->node)->node_id = LISTENER;
    open_front();
    pair_listen();
    pair_open_peers();
}

void pair_turn(void)
{
    event_base_loop(pair->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    peers_run(pair->peers, pair->now);
    if (!pair->deaf) {
        connections_run(&pair->set, pair->now);
        connections_flush(&pair->set);
    }
    peers_flush(pair->peers);
}

static bool is_busy(void)
{
    return peers_are_runnable(pair->peers) ||
           (!pair->deaf && connections_are_runnable(&pair->set));
}

void pair_settle(void)
{
    for (unsigned quiet = 0; quiet < 20;) {
        pair_turn();
        quiet = is_busy() ? 0 : quiet + 1;
        if (quiet > 0)
            usleep(100);
    }
}

static void until_ended(const struct asked *a)
{
    for (unsigned i = 0; a->ends == 0 && i < PASSES_MAX; i++) {
        pair_turn();
        if (!is_busy())
            usleep(100);
    }
    ck_assert_uint_eq(a->ends, 1);
}

void pair_pass(int64_t ms)
{
    pair->now.mono_ms += ms;
    pair_settle();
}

void pair_end(void)
{
    peers_stop(pair->peers);
    pair_settle();
    ck_assert(peers_are_idle(pair->peers));
    for (unsigned i = 0; i < pair->count; i++) {
        ck_assert_uint_eq(pair->asked[i].ends, 1);
        slice_release(&pair->asked[i].kept);
    }
    peers_free(pair->peers);
    fake_node_let_go(pair->node, SIZE_MAX);
    listener_free(pair->listener);
    connections_drop(&pair->set);
    connections_release(&pair->set);
    budget_close(&pair->budget);
    fake_node_free(pair->node);
    config_release(&pair->config);
    event_base_free(pair->base);
    if (pair->stranger_fd >= 0)
        close(pair->stranger_fd);
    if (pair->stranger >= 0)
        close(pair->stranger);
    free(pair);
}

/* ---- asking --------------------------------------------------------------------------
 */

static void on_done(struct peer_call *c)
{
    struct asked *a = container_of(c, struct asked, call);

    a->ends++;
    a->answer_bytes = c->answer.len;
    snprintf(a->message, sizeof a->message, "%s", c->message);
    if (c->payload.len > 0 && !pair->forgetful)
        a->kept = slice_of(c->payload.buf, c->payload.data, c->payload.len);
}

struct asked *ask_at(int32_t to, const char *host, uint16_t port, enum rpc_api api,
                     const ProtobufCMessage *header)
{
    struct asked *a = &pair->asked[pair->count++];

    ck_assert_uint_le(pair->count, CALLS_MAX);
    a->call = (struct peer_call){.to = to,
                                 .at = {.port = port},
                                 .api = api,
                                 .header = header,
                                 .timeout_ms = 1000,
                                 .done = on_done};
    snprintf(a->call.at.host, sizeof a->call.at.host, "%s", host);
    peers_call(pair->peers, &a->call, pair->now);
    ck_assert_uint_eq(a->ends, 0);
    return a;
}

struct asked *ask(enum rpc_api api, const ProtobufCMessage *header)
{
    return ask_at(LISTENER, pair->at.host, pair->at.port, api, header);
}

struct asked *ask_vote(void)
{
    Leat__VoteRequest q = LEAT__VOTE_REQUEST__INIT;

    return ask(RPC_VOTE, &q.base);
}

struct asked *ask_poll(void)
{
    Leat__QuorumFetchRequest q = LEAT__QUORUM_FETCH_REQUEST__INIT;

    return ask(RPC_QUORUM_FETCH, &q.base);
}

struct asked *ask_records(uint32_t bytes)
{
    Leat__ReplicaFetchRequest q = LEAT__REPLICA_FETCH_REQUEST__INIT;

    q.max_bytes = bytes;
    return ask(RPC_REPLICA_FETCH, &q.base);
}

void assert_end(const struct asked *a, enum status status)
{
    until_ended(a);
    ck_assert_int_eq(a->call.status, status);
}
