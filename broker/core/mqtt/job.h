/* SPDX-License-Identifier: Apache-2.0
 *
 * Work of a shard that no client's request carries: a gateway call with an owner, which
 * can cancel it. None begins once the node is stopping, and the stop cancels all. */
#pragma once

#include "broker/core/gateway/call.h"

enum { MQTT_ASK_MS = 5000 };

/* The first member of what a job needs. */
struct mqtt_job {
    struct gateway_call call;
    void *owner;

    /* private */
    struct request carrier;
    struct acl_client who;
    struct mqtt_job **slot;
    bool is_question;
    LIST_ENTRY(mqtt_job) link;
};

/* Zeroed memory of `size` bytes, which is freed after the call. `*slot`, unless that is
 * NULL, points at the job until gateway_finish. It acts as a super user. */
void *mqtt_job_new(struct node *n, size_t size, void *owner, struct mqtt_job **slot);
/* It acts for that client instead. */
void mqtt_job_act_as(struct mqtt_job *job, const Leat__Requester *client);
void mqtt_job_begin(struct mqtt_job *job, void (*handler)(struct gateway_call *c));
/* No step's `then` runs afterwards. NULL is ignored. */
void mqtt_job_cancel(struct mqtt_job *job);
/* All of that owner; with NULL all. Takes a pass over the shard's jobs. */
void mqtt_jobs_cancel(struct node *n, const void *owner);

/* One attempt at a request between brokers. */
struct mqtt_question {
    int32_t to;
    enum rpc_api api;
    const ProtobufCMessage *header; /* needed only inside mqtt_ask */
    /* Or NULL. Never inside mqtt_ask; `r` has the status, the message and the answer. */
    void (*then)(void *owner, const struct request *r);
    void *owner;
    struct mqtt_job **slot;
};

void mqtt_ask(struct node *n, const struct mqtt_question *q);
/* The same inside a call; `then` gets a status also if there is no such broker. */
struct gateway_step *mqtt_ask_in(struct gateway_call *c, const struct mqtt_question *q,
                                 gateway_then *then);
/* The broker that coordinates a client id or a topic's retained messages; -1: none. */
int32_t mqtt_coordinator_of(const struct node *n, const char *key);
