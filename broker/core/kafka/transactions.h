/* SPDX-License-Identifier: Apache-2.0
 *
 * What the translators of transactional requests share. */
#pragma once

#include "broker/core/kafka/groups.h"

/* The cluster's feature level allows transactions. */
bool kafka_has_transactions(const struct kafka_call *c);

/* The request's version belongs to the transaction protocol before KIP-890. */
bool kafka_is_transaction_version_1(const struct kafka_call *c);

/* Kafka's code for a coordinator's status, as the request's version knows it. */
int16_t kafka_transaction_error(const struct kafka_call *c, int status);

/* Kafka's code for the refusal of records or offsets whose partition is not part of the
 * transaction. Other codes are returned unchanged. */
int16_t kafka_unregistered_error(const struct kafka_call *c, int16_t error);

Leat__TransactionProducer *kafka_transaction_producer(struct kafka_call *c,
                                                      const char *transactional_id,
                                                      int64_t producer_id, int16_t epoch);

/* A result with this error for each partition of these topics. */
struct kafka_txn_topic_result *kafka_transaction_results(
    struct kafka_call *c, const struct kafka_txn_topic *topics, size_t count,
    int16_t error);
