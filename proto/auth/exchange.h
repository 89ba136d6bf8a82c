/* SPDX-License-Identifier: Apache-2.0
 *
 * One login as the broker sees it, whatever the mechanism: each message of the client
 * goes in, and out comes what to do next. `login.h` says when messages may come, this
 * what they are worth. A login takes 5 KiB, and only while it lasts.
 *
 *     exchange_begin        once the mechanism is chosen
 *     exchange_message      for each message, until WELCOME or REFUSED
 *     exchange_password     PLAIN only: when the check of the password is done */
#pragma once

#include "proto/auth/login.h"
#include "proto/auth/plain.h"
#include "proto/auth/token.h"

/* What the broker knows of its users. */
struct scram_shapes;

struct exchange_users {
    /* A user's keys for this hash; false if there are none. */
    bool (*find)(void *ctx, const char *user, enum scram_hash hash,
                 struct scram_keys *out);
    void *ctx;
    const uint8_t *secret;               /* SCRAM_SECRET bytes, for decoys */
    uint32_t iterations;                 /* that new users get */
    const struct scram_shapes *shapes;   /* for decoys: one for each hash; or NULL */
    const struct token_keys *token_keys; /* NULL: none are known, so no token is good */
    const struct token_rules *token_rules;
};

enum exchange_step {
    EXCHANGE_GOES_ON,  /* the answer is written; another message will come */
    EXCHANGE_PASSWORD, /* take `password` to another thread and call password_check there
                        */
    EXCHANGE_WELCOME,  /* it is `user`, until `until_ms`; the answer is written */
    EXCHANGE_REFUSED,  /* `refusal` says why */
};

/* A password and the keys that it should fit: milliseconds of work. For an unknown user
 * it is as much as for a new one, so who has older keys, or only SHA-512, can be told
 * apart. */
struct password {
    struct scram_keys keys;
    uint32_t len;
    uint8_t bytes[PLAIN_PASSWORD_MAX];
};

struct exchange {
    enum mechanism mechanism;
    unsigned messages;       /* so far */
    enum exchange_step step; /* after the last one */
    enum refusal refusal;
    int64_t until_ms; /* INT64_MAX, but for tokens */
    char user[USER_NAME_MAX + 1];
    union {
        struct scram_server scram;
        struct password password;
    };
};

void exchange_begin(struct exchange *e, enum mechanism mechanism);
/* `random` is new for each message. */
enum exchange_step exchange_message(struct exchange *e,
                                    const struct exchange_users *users,
                                    struct bytes message,
                                    const uint8_t random[static SCRAM_RANDOM],
                                    int64_t now_ms, struct writer *answer);
/* Who it says it is; "" if nobody yet. For the log: nothing is proven. */
const char *exchange_user(const struct exchange *e);

/* Forgets the password. */
REFUSAL_MUST_CHECK enum refusal password_check(struct password *p);
/* What it said, unless the client could not wait and sent another message. */
enum exchange_step exchange_password(struct exchange *e, enum refusal checked);
