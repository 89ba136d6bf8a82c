/* SPDX-License-Identifier: Apache-2.0
 *
 * One request of a client, carried out as one or more of Kafka's. kafka_link.c sends
 * them; kafka_records.c, kafka_groups.c and kafka_transactions.c translate. */
#pragma once

#include "broker/core/gateway/call.h"
#include "proto/kafka/messages.h"
#include "tests/sim/client.h"

struct exchange;

/* Ends with exchange_send. */
typedef void exchange_begin(struct exchange *x);
/* Fills `x->result` from Kafka's response, and returns the status of the whole request.
 * Or it calls exchange_send again, and returns AGAIN. */
typedef enum status exchange_then(struct exchange *x, const void *response);

struct exchange {
    struct client *client;
    int broker;
    struct arena arena;  /* holds all messages */
    const void *request; /* native */
    struct bytes request_payload;
    void *result; /* native; initialized */
    struct bytes result_payload;
    struct uuid *assigned_ids; /* by topic: the id in the member's newest assignment */
    int64_t log_start;         /* of a fetch that was out of range; -1: not looked up */

    /* private */
    struct kafka_link *link;
    unsigned way;
    struct ask *waiter; /* NULL: forgotten */
    struct ask ask;
    struct event unsupported;
    const struct kafka_api *api;
    int oldest, newest, version;
    int level; /* oracle_level_at_start, when it was sent */
    const void *body;
    exchange_then *then;
    STAILQ_ENTRY(exchange) next;
};

enum { ANY_VERSION = INT16_MAX };

/* Sends `body` to `x->broker`, in a version of this range that the connection offers. */
void exchange_send(struct exchange *x, enum kafka_key key, int oldest, int newest,
                   const void *body, exchange_then *then);
/* Checks one of Kafka's error codes, and returns the status that clients act on. */
enum status exchange_status(const struct exchange *x, int16_t error);

#define EXCHANGE_KAFKA(x, stem, count) KAFKA_NEW(&(x)->arena, stem, (count))
#define EXCHANGE_NATIVE(x, stem, count) \
    gateway_messages(&(x)->arena, &leat__##stem##__descriptor, (count))

/* Zero if the message has none. */
struct uuid exchange_topic_id(ProtobufCBinaryData id);

exchange_begin exchange_metadata, exchange_produce, exchange_fetch;

exchange_begin exchange_find_coordinator, exchange_offset_commit, exchange_offset_fetch,
    exchange_consumer_join, exchange_consumer_heartbeat, exchange_consumer_leave,
    exchange_classic_join, exchange_classic_sync, exchange_classic_heartbeat,
    exchange_classic_leave;

exchange_begin exchange_init_producer, exchange_transaction_init,
    exchange_transaction_add, exchange_transaction_offsets, exchange_transaction_end;

/* Sends FindCoordinator; exchange_coordinator reads its response. */
void exchange_find(struct exchange *x, const char *key, bool is_transaction,
                   exchange_then *then);
enum status exchange_coordinator(struct exchange *x, const void *response,
                                 int32_t *node_id);

/* Fills the result of a commit with the error that `error_of` finds for each row. */
enum status exchange_committed(struct exchange *x, const void *response,
                               int16_t (*error_of)(const void *response, size_t topic,
                                                   size_t row));
