/* SPDX-License-Identifier: Apache-2.0
 *
 * A request of an HTTP or MQTT client, carried out as a sequence of steps: native
 * requests to this broker or another one, delays, and waits. All of it happens on the
 * shard of the connection.
 *
 * A handler starts steps, and each step's `then` starts more or calls gateway_finish. A
 * `then` never runs inside the function that started its step, nor after gateway_finish.
 * Native requests cannot be cancelled, so a call may end some time after its response. */
#pragma once

#include "broker/core/shard/node_state.h"
#include "broker/core/shard/router.h"

struct gateway_call;
struct gateway_step;
struct shared_fetch;
/* The step is freed when it returns. */
typedef void gateway_then(struct gateway_call *c, struct gateway_step *s);

enum { GATEWAY_TIMEOUT_MS = 10000 }; /* of everything but publishing */

struct gateway_step {
    void *ctx;
    /* Of a native request: status, message and answer, when `then` runs. */
    struct request request;
    struct shared_fetch *shared; /* of which it is a member (shared_fetch.h), or NULL */

    /* private */
    struct gateway_call *call;
    gateway_then *then;
    int32_t to;
    bool is_retried;
    int64_t deadline_ms;
    struct bytes packed;
    struct route route;
    struct slice received;
    struct timer timer;
    struct work work;
    struct allowance allowance;
    LIST_ENTRY(gateway_step) timer_link;
    STAILQ_ENTRY(gateway_step) link;
};

/* Embedded in something that a handler holds until the call's result is there. */
struct gateway_cleanup {
    void (*run)(struct gateway_cleanup *cleanup);
};

struct gateway_call {
    /* Set by the front end; the rest is zero. */
    struct request *carrier; /* arena without a limit, who, host, client_id */
    bool may_create_topics;  /* as far as the client's quota is concerned */
    void (*respond)(struct gateway_call *c); /* once: the result is there */
    void (*done)(struct gateway_call *c);    /* once, after it: the call may be freed */

    struct node *node;
    struct acl_client who;
    size_t published_bytes;          /* keys, values and headers, for the quota */
    struct gateway_cleanup *cleanup; /* or NULL; runs before `respond` */
    size_t reader_bytes;             /* in MEMORY_READERS; set to 0 before `done` */

    /* private */
    bool is_running, is_finished;
    size_t steps;
    STAILQ_HEAD(, gateway_step) completed;
    LIST_HEAD(, gateway_step) timers;
};

/* Runs `handler`. `respond` and `done` may run inside. The call keeps a copy of the
 * principal, so the connection may get another one after `respond`. */
void gateway_begin(struct node *n, struct gateway_call *c, struct instant now,
                   void (*handler)(struct gateway_call *c));
void gateway_finish(struct gateway_call *c);
/* The same from outside of its steps. `done` may run inside. */
void gateway_cancel(struct gateway_call *c);

/* Memory that lives as long as the call: zeroed, never NULL. */
void *gateway_alloc(struct gateway_call *c, size_t size);
char *gateway_text(struct gateway_call *c, struct bytes text);
char *gateway_format(struct gateway_call *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Whether an item and its copies are within the maximum. Otherwise that is noted. */
bool gateway_admit_item(struct node *n, size_t bytes);
/* memory_admit in MEMORY_READERS. Up to 8 KiB are only charged: the connection that they
 * belong to was admitted. */
bool gateway_admit_reader(struct node *n, size_t *counted, size_t bytes);

/* `count` messages in `arena`, and the array of pointers that protobuf-c wants. */
void *gateway_messages(struct arena *arena, const ProtobufCMessageDescriptor *type,
                       size_t count);

/* A request for this broker, the controller or the groups' coordinator. While these are
 * not available it is repeated, for GATEWAY_TIMEOUT_MS. `header` is copied, and its
 * texts must be UTF-8. */
struct gateway_step *gateway_request(struct gateway_call *c, enum rpc_api api,
                                     const ProtobufCMessage *header, gateway_then *then);

struct gateway_message {
    int32_t to; /* a broker, perhaps this one */
    enum rpc_api api;
    const ProtobufCMessage *header;
    struct bytes payload; /* in `memory` */
    struct arena *memory; /* taken over */
    int64_t timeout_ms;
};

/* One attempt at one broker. If that cannot be reached, the status is
 * LEADER_NOT_AVAILABLE, and the request may have been carried out. */
struct gateway_step *gateway_send(struct gateway_call *c, const struct gateway_message *m,
                                  gateway_then *then);

/* One attempt at a request between brokers, in this broker's name: the caller has
 * authorized the client. The status is that of ROUTE_BROKER. */
struct gateway_step *gateway_ask_broker(struct gateway_call *c,
                                        const struct gateway_message *m,
                                        gateway_then *then);

/* Inside `then`, if the status is OK. */
#define GATEWAY_ANSWER(type, s) ((const type *)(const void *)(s)->request.answer)
struct bytes gateway_payload(struct gateway_step *s);
/* The answer and the message stay valid as long as the call. */
void gateway_keep_answer(struct gateway_step *s);

struct gateway_step *gateway_delay(struct gateway_call *c, int64_t ms,
                                   gateway_then *then);
/* Let other connections go first; `then` does one slice of long work (slices.h). */
struct gateway_step *gateway_yield(struct gateway_call *c, gateway_then *then);
/* The same, by work_start_low_priority. */
struct gateway_step *gateway_yield_low_priority(struct gateway_call *c,
                                                gateway_then *then);
/* Reserves `bytes`, which the call then keeps. The step fails if the wait expires. */
struct gateway_step *gateway_reserve(struct gateway_call *c, size_t bytes,
                                     gateway_then *then);
/* Ends when gateway_wake is called, which must happen exactly once. */
struct gateway_step *gateway_wait(struct gateway_call *c, gateway_then *then);
void gateway_wake(struct gateway_step *s);
