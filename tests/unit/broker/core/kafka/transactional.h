/* SPDX-License-Identifier: Apache-2.0
 *
 * Kafka's transactional producers, for the broker of consumers.h. They write to topic
 * "t", and commit for group "g". An `int` result is Kafka's error code. */
#pragma once

#include "tests/unit/broker/core/kafka/consumers.h"

struct txn_producer {
    const char *name;
    int64_t id;
    int16_t epoch;
    int32_t sequence;
};

enum { TXN_TIMEOUT_MS = 60000 };

/* consumers_begin, with the data format that transactions need. */
void txn_scene_begin(void);

struct txn_producer txn_new(const char *name);
/* The producer adopts a new id or epoch in these two. */
int txn_init(struct txn_producer *p, int16_t version);
int txn_end(struct txn_producer *p, int16_t version, bool commit);

/* One record for partition 0. txn_send does not wait for the response. */
void txn_send(struct txn_producer *p, int16_t version, bool is_transactional);
int txn_produce(struct txn_producer *p, int16_t version);

/* The newest response as text, without the request's name and number. */
const char *txn_ask_text(enum kafka_key key, int16_t version, const void *body);
/* Begins the shutdown, during which requests are refused. */
void txn_stop_broker(void);
