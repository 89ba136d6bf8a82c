/* SPDX-License-Identifier: Apache-2.0
 *
 * The outcome of a call that nobody waits for: told once from the program's dispatch, or
 * when the client is closed. Whoever makes such a call embeds this. */
#pragma once

#include "client/handle/client.h"

struct later {
    struct attachment attachment;
    struct leat_client *client;
    leat_done_fn *done;
    void *arg;
    struct notice notice;
    bool finished;
    bool silent; /* calls nobody back any more */
    bool *told;  /* set when it is through; somebody may wait for that */
    leat_reply *reply;
    leat_error error;
    /* The owner's. With the lock held: nothing is under way any more. */
    void (*cancel)(struct later *l);
    /* Without it: free all but the reply. */
    void (*free)(struct later *l);
};

/* The handle that the program passed (leat_async), or NULL if it passed a client: then it
 * waits. `*client` becomes the client itself. */
struct async *async_of(struct leat_client **client);
/* The call did not begin, or has taken over what the handle knows. */
void async_free(struct async *a);

/* With the lock held: `l` is a call of this handle's. */
void later_begin(struct later *l, const struct async *a, struct leat_client *client);
/* From a handler: it has this outcome. */
void later_finish(struct later *l, int code, leat_reply *reply, const char *text,
                  const char *where);
