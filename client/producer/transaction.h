/* SPDX-License-Identifier: Apache-2.0
 *
 * The transactions of a producer with a transactional.id, in version 2 of the protocol
 * (KIP-890): leaders add their partitions, and each end brings a new epoch. The lanes are
 * empty between two transactions. Everything here needs the engine's lock. */
#pragma once

#include "client/net/call.h"

enum transaction_stage {
    TRANSACTION_DISABLED, /* there is no transactional.id */
    TRANSACTION_UNINITIALIZED,
    TRANSACTION_IDLE,
    TRANSACTION_OPEN,
    TRANSACTION_FLUSHING,    /* a commit waits for the records; an abort is possible */
    TRANSACTION_COMMIT_SENT, /* only the coordinator knows the outcome */
    TRANSACTION_MUST_ABORT,
    TRANSACTION_ABORT_BEGUN,
    TRANSACTION_FATAL,
};

struct producer_transaction {
    enum transaction_stage stage;
    Leat__TransactionProducer producer;
    int64_t offsets_sequence;            /* of the newest leat_producer_send_offsets */
    struct transaction_outcome *outcome; /* NULL: it has no offsets */
    bool has_writes;                     /* the coordinator may know of it */
    bool is_busy;                        /* a function of the API is waiting */
    int cause;                           /* of MUST_ABORT or FATAL */
    char cause_text[256];

    /* The request outlives a function that times out; the next one takes its result. */
    struct call call;
    struct {
        bool is_final; /* repeating the request would not change it */
        enum status status;
        char text[256];
        int64_t producer_id;
        int32_t producer_epoch;
    } result;
};

/* Nothing to release after NO_MEMORY. */
STATUS_MUST_CHECK enum status producer_transaction_init(leat_producer *p);
void producer_transaction_release(leat_producer *p);
/* Aborts an open transaction, so that its readers need not wait for its timeout. Releases
 * the lock meanwhile. */
void producer_transaction_close(leat_producer *p, int64_t deadline_ms);

/* A record or an offset has failed, so the open transaction, if any, cannot commit.
 * `subject` is a topic's name, or says what else failed. `text` may be empty. */
void producer_transaction_fail(leat_producer *p, int code, const char *subject,
                               const char *text);
/* The error of a function that the present stage does not allow; returns its code. */
int producer_transaction_refuse(const leat_producer *p, const char *where,
                                leat_error *error);
