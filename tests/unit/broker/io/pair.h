/* SPDX-License-Identifier: Apache-2.0
 *
 * Two brokers on one thread: the calls of one, over TCP, to the real front end of the
 * other, or to a stranger who says what the test tells it to. Time is the test's. */
#pragma once

#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/server/connection.h"
#include "broker/io/net/listener.h"
#include "broker/io/peer/peers.h"

enum { CALLER = 1, LISTENER = 2, CALLS_MAX = 300, PASSES_MAX = 20000 };

/* A call of the test's, and what became of it. */
struct asked {
    struct peer_call call;
    unsigned ends;
    char message[128];
    size_t answer_bytes;
    struct slice kept;
};

struct pair {
    struct event_base *base;
    struct instant now;
    struct config config;
    struct metrics metrics;
    atomic_uint total;
    struct endpoint at; /* of the listener */
    /* The caller. */
    struct secret secret;
    struct peers *peers;
    struct asked asked[CALLS_MAX];
    unsigned count;
    /* The listener. */
    struct secret their_secret;
    struct node *node;
    struct budget budget;
    struct connections set;
    struct listener *listener;
    unsigned accepted;
    bool deaf;      /* it does not even run */
    bool thin;      /* connections carry little at a time */
    bool forgetful; /* the caller keeps nothing of what is answered */
    /* Or a stranger in its place. */
    int stranger_fd, stranger;
    /* Where they encrypt. */
    struct config their_config;
    struct certificates *certificates, *their_certificates;
};

extern struct pair *pair;

void pair_begin(void);
/* All calls have ended, once each. */
void pair_end(void);

struct secret secret_of(const char *text);
/* A port of 127.0.0.1, which pair->at tells from then on. */
int pair_bind(void);
void pair_listen(void);
void pair_open_peers(void);

void pair_turn(void);
/* Loopback takes its time, but not much. */
void pair_settle(void);
void pair_pass(int64_t ms);

struct asked *ask_at(int32_t to, const char *host, uint16_t port, enum rpc_api api,
                     const ProtobufCMessage *header);
struct asked *ask(enum rpc_api api, const ProtobufCMessage *header);
struct asked *ask_vote(void);
struct asked *ask_poll(void);
struct asked *ask_records(uint32_t bytes);
/* It ends, and so. */
void assert_end(const struct asked *a, enum status status);
