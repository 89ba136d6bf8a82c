/* SPDX-License-Identifier: Apache-2.0
 *
 * What the shards of a broker share for logins. To check a password takes milliseconds by
 * design, so one thread does it for all of them, and the shards queue their clients. Of
 * each user's last good password a keyed hash is remembered: who comes again is let in at
 * once.
 *
 * The public keys of those who sign tokens are here, too (jwks.h). */
#pragma once

#include "broker/io/sys/inbox.h"
#include "proto/auth/exchange.h"
#include "proto/base/uuid.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>

struct config;
struct secret;
struct logins;
struct node;
struct reload;

/* A password on its way to the thread and back. */
struct trial {
    struct password *password;
    const char *user;
    struct inbox *back;
    struct inbox_item checked;
    enum refusal refusal; /* then */
    STAILQ_ENTRY(trial) link;
};

/* `secret` is what decoys of users are made with: something that stays, and that clients
 * do not know. NULL, with a sentence, when the settings or a file make no sense. */
struct logins *logins_new(const struct config *config, struct bytes secret,
                          char why[static 256]);
/* As the settings say; `*out` is NULL when nobody has to log in. False, and the log says
 * why, when it cannot be. Decoys follow from the cluster's secret, or, of a broker
 * without one, from the id of its directory: clients hear of that once they are in. */
bool logins_open(struct logins **out, const struct config *config,
                 const struct secret *secret, struct uuid directory);
/* Nobody asks any more. */
void logins_free(struct logins *l);
/* The keys of tokens are read again when their file changes; the old ones stay in use if
 * the new file is damaged. */
void logins_watch(struct logins *l, struct reload *reload);
/* On the node's thread, now and then: problems with the keys of tokens. NULL is fine. */
void logins_update_problems(struct logins *l, struct node *n);

/* What an exchange needs to know, but for `find`. Token keys are only there until
 * logins_return. */
struct exchange_users logins_borrow(struct logins *l);
void logins_return(struct logins *l);

/* It is the password with which this user came in before, and still has. */
bool logins_remember(struct logins *l, const char *user, const struct password *p);
/* The caller limits how many it has under way. */
void logins_check(struct logins *l, struct trial *trial);
