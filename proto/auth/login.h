/* SPDX-License-Identifier: Apache-2.0
 *
 * The login of one connection: what may come when. Kafka's SaslHandshake and
 * SaslAuthenticate and our own requests for the same go through it alike, and so does
 * every other request:
 *
 *     greeting, choice of a mechanism, messages of the mechanism, requests
 *                     \________ again, before the login expires ________/
 *
 * The broker asks `login_may` when a request comes, the mechanism (scram.h, plain.h,
 * bearer.h) judges the messages, and the broker says here how that ended. Time comes in
 * as an argument, in milliseconds since 1970.
 *
 * After a refusal the connection is answered and closed; only after TOO_SOON it lives on
 * as it was. */
#pragma once

#include "proto/auth/scram.h"

enum mechanism {
#define MECHANISM(name, text) MECHANISM_##name,
#include "proto/auth/login.def"
#undef MECHANISM
    MECHANISMS,
};

const char *mechanism_name(enum mechanism m);
/* MECHANISMS if there is none of this name. */
enum mechanism mechanism_of(struct bytes name);

enum login_request {
    LOGIN_GREETING, /* ApiVersions, HELLO */
    LOGIN_CHOICE,   /* of a mechanism: SaslHandshake */
    LOGIN_MESSAGE,  /* of that mechanism: SaslAuthenticate */
    LOGIN_OTHER,    /* all that needs a user */
    LOGIN_REQUESTS,
};

enum login_state {
    LOGIN_OUTSIDE,  /* nobody yet */
    LOGIN_PROVING,  /* a mechanism is chosen */
    LOGIN_INSIDE,   /* somebody */
    LOGIN_RENEWING, /* somebody, who proves it again */
    LOGIN_REFUSED,
    LOGIN_STATES,
};

enum { LOGIN_AGAIN_MS = 1000 };

struct login_rules {
    uint32_t offered;   /* mechanisms, as bits: 1 << MECHANISM_PLAIN */
    int64_t renewal_ms; /* a login lasts so long at most; 0: as long as the connection */
};

struct login {
    enum login_state state;
    enum mechanism mechanism;     /* chosen, and kept from then on */
    bool strays;                  /* another one was chosen to renew it */
    int64_t renewed_ms;           /* when the newest renewal began; 0: never */
    int64_t until_ms;             /* when the login expires; INT64_MAX: never */
    char user[USER_NAME_MAX + 1]; /* once inside */
};

void login_begin(struct login *l);

/* Whether such a request may come now. A choice is made by login_choose. */
REFUSAL_MUST_CHECK enum refusal login_may(struct login *l, enum login_request request,
                                          int64_t now_ms);
/* A request that chooses a mechanism: login_may, and whether it is offered. Who changes
 * the mechanism to renew a login hears of it with the next message, as from Kafka. */
REFUSAL_MUST_CHECK enum refusal login_choose(struct login *l,
                                             const struct login_rules *rules,
                                             struct bytes mechanism, int64_t now_ms);
/* The mechanism found that it is `user`, until `until_ms` (a token's; INT64_MAX for
 * passwords). `lifetime_ms` is what the client is told: 0 for ever, else when to have
 * renewed the login. In any state: a refusal if no login is under way any more. */
REFUSAL_MUST_CHECK enum refusal login_succeed(struct login *l,
                                              const struct login_rules *rules,
                                              const char *user, int64_t until_ms,
                                              int64_t now_ms, int64_t *lifetime_ms);
/* The mechanism refused. */
void login_fail(struct login *l);
