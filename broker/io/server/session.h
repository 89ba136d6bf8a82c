/* SPDX-License-Identifier: Apache-2.0
 *
 * A connection that has to log in before it is served, in either language. Protocols ask
 * here what may come when, and bring the messages of a login; what these are worth is
 * proto/auth's to say. Until somebody is known a connection has one small request at a
 * time (connection_is_full, CONNECTION_GREETING_BYTES) and CONNECTION_GREETING_MS. */
#pragma once

#include "broker/io/server/connection.h"
#include "broker/io/auth/logins.h"

struct session {
    struct login login;
    struct exchange *exchange; /* while a login lasts */
    /* The metadata offset at which the user's keys were read; 0: no login by password. */
    int64_t keys_read_at;
    bool is_away;    /* its password is queued, or being checked */
    bool is_greeted; /* HELLO was answered (native.c) */
    bool is_bare;    /* tokens come without a request around them (kafka_login.c) */
};

/* A message of a login from when it came until it is answered, in its call's memory. */
struct attempt {
    struct call *call;
    /* The answer is known: in refusal_code(refusal), or the rest. */
    void (*then)(struct attempt *a);
    enum refusal refusal;
    bool is_done;        /* the connection is the user's now */
    int64_t lifetime_ms; /* then: log in again within this time; 0: no need to */
    struct writer answer;

    /* private */
    struct bytes message;
    struct trial trial;
    int64_t due_ms;
    TAILQ_ENTRY(attempt) link;
    uint8_t room[SCRAM_MESSAGE_MAX]; /* for the answer */
};

enum { SESSIONS_CHECKING_MAX = 4 };

/* Of all connections of a shard: what they wait for. */
struct sessions {
    TAILQ_HEAD(, attempt) refused; /* who will hear of it in a moment */
    TAILQ_HEAD(, attempt) early;   /* who came before this broker knew any users */
    TAILQ_HEAD(, attempt) queued;  /* whose passwords wait for their turn, in order */
    unsigned checking;             /* passwords that the thread has */
    int64_t check_users_ms; /* when connections of removed users are looked for next */
    int64_t early_until_ms; /* they wait only just after the start; 0: not set yet */
};

struct session *session_new(void);
void session_free(struct session *s);

/* The mechanisms that this connection may choose, as bits. */
uint32_t session_offers(const struct connection *c);

/* May such a request come now? After a refusal, but for TOO_SOON, the connection is to be
 * closed. */
REFUSAL_MUST_CHECK enum refusal session_may(struct connection *c,
                                            enum login_request request);
REFUSAL_MUST_CHECK enum refusal session_choose(struct connection *c,
                                               struct bytes mechanism);
/* `a` is zero, `message` lies in the call. Ends in a->then, inside this call or later.
 * The call is under way. */
void session_message(struct connection *c, struct attempt *a, struct call *call,
                     struct bytes message, void (*then)(struct attempt *a));

struct sessions *sessions_new(void);
void sessions_free(struct sessions *s);
/* Passwords that have been checked, refusals that are due. It also closes the
 * connections of users that were removed, within a second. */
void sessions_run(struct connections *s);
int64_t sessions_deadline(const struct connections *s);
/* The broker stops: nobody waits to hear of a refusal. */
void sessions_end_waits(struct connections *s);
