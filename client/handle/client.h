/* SPDX-License-Identifier: Apache-2.0
 *
 * The client: an engine, what is known of the cluster, and who hangs on them. */
#pragma once

#include "client/net/call.h"
#include "client/runtime/error.h"

/* A producer or consumer, as the client sees it: something to close. Both functions are
 * called without the lock. While the client is being closed all of them are stranded, not
 * freed: the last callbacks of one may still use another. */
struct attachment {
    TAILQ_ENTRY(attachment) link;
    /* Free it by the deadline; or, if another thread still is inside, strand it. */
    void (*close)(struct attachment *a, int timeout_ms);
    /* Free what was stranded: nobody is inside any more, and the engine stands still. */
    void (*bury)(struct attachment *a);
};

struct async;

struct leat_client {
    struct async *async; /* not NULL: it is none, but the handle of a single call */
    struct engine engine;
    struct cluster cluster;
    struct leat_conf *conf;
    TAILQ_HEAD(attachments, attachment) attachments;
    struct attachments stranded;
    bool closing;              /* nothing begins here any more */
    bool hasty;                /* some callbacks that were owed did not run */
    LIST_HEAD(, async) unused; /* handles */
    struct prng random;        /* with the lock held */
    struct {
        uint64_t queued, delivered, failed, read;
    } records;
};

/* With the lock held. Not while it is `closing`. */
void client_attach(struct leat_client *client, struct attachment *a);
void client_detach(struct leat_client *client, struct attachment *a);
/* It is closed, and lives on until the client ends, for whoever may still ask; `quiet`:
 * no thread is inside, and it owes no callback. */
void client_strand(struct leat_client *client, struct attachment *a, bool quiet);

void client_forget_unused(struct leat_client *client); /* later.c */

/* LEAT_OK; or, with `error` filled, LEAT_E_FORKED, or LEAT_E_INVALID_ARGUMENT for a
 * handle of leat_async. */
int client_check(const struct leat_client *client, leat_error *error);
