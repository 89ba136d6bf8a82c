/* SPDX-License-Identifier: Apache-2.0
 *
 * The consumer's part of leat_producer_send_offsets. */
#pragma once

#include "client/include/leat/leat.h"
#include "proto/rpc/codec.h"

/* Tells consumers whether the transaction that has their offsets was committed. It is
 * reference counted and needs no lock, since either side may be closed first. */
struct transaction_outcome;

/* The producer's transaction has ended: releases its reference. NULL is fine. */
void transaction_outcome_end(struct transaction_outcome *outcome, bool is_committed);

struct transaction_offsets {
    struct transaction_outcome *outcome; /* the producer's reference; created if NULL */
    Leat__TransactionProducer *producer;
    const leat_offset *offsets;
    size_t count;     /* 0: the consumer's positions */
    int64_t sequence; /* larger in each request of the producer */
    int64_t deadline_ms;
    bool was_sent; /* set if a broker may have seen a request */
};

/* Waits for the outcome. Without any lock: the producer may belong to another client. */
int consumer_send_transaction_offsets(leat_consumer *c,
                                      struct transaction_offsets *request,
                                      leat_error *error);
