/* SPDX-License-Identifier: Apache-2.0
 *
 * What transactional clients report to the oracle. The invariants are T1 to T10 of
 * README.md. */
#pragma once

#include "broker/core/transaction/table.h"
#include "tests/sim/oracle.h"

enum { TRANSACTIONAL_IDS = 5 };

/* Bits. */
enum outcome { OUTCOME_NONE = 0, OUTCOME_ABORT = 1, OUTCOME_COMMIT = 2 };

/* A transaction as its producer sees it. The oracle owns it. */
struct sim_transaction {
    /* Set by the producer. */
    struct producer_epoch producer;
    bool is_version_1;
    enum outcome requested;
    unsigned late_ends; /* outcomes of this epoch's end requests that may still arrive */
    bool has_input;     /* its batches are the output for these offsets of t0/0 */
    int64_t input_from, input_to;

    /* Set by the crew: the next owner of one of its offsets has begun without it. */
    bool is_superseded;

    /* Set by the oracle. */
    int id;
    int64_t serial;
    enum outcome outcome;
    bool is_excused; /* the coordinator took an earlier transaction's end for its own */
    struct sim_transaction *previous; /* of the same transactional id */
};

/* The name of a transactional id, and of the group that stores its offsets. */
char *sim_transactional_id(int id);
char *sim_transactional_group(int id);

struct sim_transaction *oracle_transaction_begin(struct oracle *o, int id);
/* The batch is about to be sent for the first time. */
void oracle_transaction_add_batch(struct oracle *o, struct sim_transaction *t,
                                  struct participant at, const struct batch *b);
/* The requested end was acknowledged. */
void oracle_transaction_ended(struct oracle *o, struct sim_transaction *t);
/* The id's group has returned an offset that this transaction wrote. */
void oracle_transaction_offset_fetched(struct oracle *o, int id, int64_t serial);
/* A read_committed reader got a batch of transactional records. */
void oracle_transaction_read(struct oracle *o, struct participant at,
                             const struct batch *b, bool is_skipped);

/* As far as any coordinator has decided it. */
enum outcome oracle_transaction_outcome(struct oracle *o,
                                        const struct sim_transaction *t);
/* By the newest state that any coordinator has applied. */
bool oracle_transaction_is_unfinished(const struct oracle *o, int id);
/* Nothing is unfinished, unstable or pending. If something is, `why` names it. */
bool oracle_transactions_are_settled(struct oracle *o, char why[static 200]);
