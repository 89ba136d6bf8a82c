/* SPDX-License-Identifier: Apache-2.0
 *
 * One administrative question and its answer: built in an arena, asked with a call, taken
 * apart on the turner, waited for by the caller, or told later. Shared by admin_*.c. */
#pragma once

#include "client/handle/later.h"
#include "client/runtime/reply.h"

enum { ADMIN_COORDINATORS = 16 }; /* partitions of __groups */

struct admin;

/* Take what is needed out of the answer; runs on the turner with the lock held. Any
 * status but OK is the outcome; one that may pass is tried again. */
typedef enum status admin_take_fn(struct admin *a, const ProtobufCMessage *m);

struct admin {
    struct leat_client *client;
    struct async *async; /* NULL: the caller waits */
    struct arena arena;  /* the request's memory */
    struct call call;
    admin_take_fn *take;
    /* Then ask another question with the same call; false: there is none. NULL: never. */
    bool (*next)(struct admin *a);
    size_t at;     /* where `next` stands */
    bool internal; /* ask about the brokers' own topics, too */
    void *fill[2]; /* what `take` fills besides the rows, of the caller's; may be NULL */
    const char *older;        /* what a broker that does not know the request lacks */
    struct leat_reply *reply; /* where `take` puts rows; NULL: there are none */
    bool out_of_memory;       /* building the request failed */
    int64_t deadline_ms;
    bool deferred; /* it lives on without its caller */
    bool follows;  /* the first question was answered */
    bool finished;
    enum status status;
    char text[256];
};

/* LEAT_OK, or why not; admin_end must follow either way. With a handle of leat_async
 * nobody waits: then `reply` is NULL after admin_ask, and what was built may have gone.
 */
int admin_begin(struct admin *a, leat_client *client, leat_error *error);
int admin_end(struct admin *a, int code);

/* As arena_zalloc, but remembers failure, which admin_ask then reports. At least one
 * element's room is given, so that protobuf's arrays are never NULL. */
void *admin_alloc(struct admin *a, size_t count, size_t size);

/* Until when to wait for a call that ends at `deadline_ms`. */
int64_t admin_patience(int64_t deadline_ms);

/* Ask and wait. `target` and `repeat` of a->call are the caller's. */
int admin_ask(struct admin *a, enum rpc_api api, const ProtobufCMessage *m,
              admin_take_fn *take, int timeout_ms, leat_error *error, const char *where);

/* Of changes that come about all together or not at all: why the first one did not. */
enum status admin_take_outcomes(struct admin *a, Leat__SecurityOutcome *const *outcomes,
                                size_t count);

/* Settings as the wire has them: set, and back to the default. */
struct admin_settings {
    Leat__ConfigEntry **set;
    size_t set_count;
    char **unset;
    size_t unset_count;
};

/* False if a key is missing. */
bool admin_settings(struct admin *a, const leat_setting *settings, size_t count,
                    struct admin_settings *out);
