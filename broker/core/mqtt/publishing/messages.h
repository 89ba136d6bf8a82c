/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores consecutive messages of one client, as steps of a gateway call. */
#pragma once

#include "broker/core/gateway/publish.h"
#include "broker/core/mqtt/packets/record.h"

enum { MQTT_RETAINED_MESSAGE_MAX = 1024 * 1024 }; /* payload and properties */
extern uint32_t RETAINED_PAGE_BYTES; /* no further message is added to an answer */

/* See retained/versions.h. */
#define MQTT_WILL_OUTDATED STATUS_FENCED_INSTANCE

/* Zero: there is no will. */
struct mqtt_will_id {
    uint32_t topic_hash, payload_hash;
};

struct mqtt_will_id mqtt_will_id_of(const struct mqtt_message *will);

struct mqtt_submission {
    struct mqtt_message message;
    struct bytes topic; /* where it is stored; empty: nowhere, and the result stays */

    enum status status; /* OK: it is durable. MQTT_WILL_OUTDATED: it is dropped */
    const char *why;
    /* From `planned` on, or NULL. */
    const struct publish *publish;
    const struct publish_batch *batch;
};

/* The caller sets the first members and zeroes the rest. It and the submissions live as
 * long as the call. */
struct mqtt_store {
    struct gateway_call *call;
    struct mqtt_submission *items;
    size_t count;
    struct publish_producer *producer; /* or NULL */
    const char *client_id;
    bool is_bridge;
    struct mqtt_will_id will;
    uint32_t silent_ms; /* of a will's connection, before `alive_ms` */
    int64_t alive_ms;   /* mono: when the connection was last known to be alive */
    bool is_delivered;  /* there may be subscribers */
    /* Or NULL. Runs when all batches are known, which then wait for mqtt_store_resume. */
    void (*planned)(struct mqtt_store *s);
    void (*then)(struct mqtt_store *s); /* once, perhaps inside mqtt_store_start */

    /* private */
    SLIST_HEAD(, topic_publish) topics;
    size_t planning, running;
};

void mqtt_store_start(struct mqtt_store *s);
/* Inside a step's `then`, or inside `planned`. */
void mqtt_store_resume(struct mqtt_store *s);
