/* SPDX-License-Identifier: Apache-2.0
 *
 * The model of leat verify --transactions. A round is a bounded number of transactions,
 * all of which are ended and read before the next round begins. The model compares their
 * outcomes with what a read_committed consumer gets. Pure. */
#pragma once

#include "tools/leat/verify/verify_tally.h"

#include <leat/leat.h>

enum {
    ROUND_WRITERS = 3,
    ROUND_TRANSACTIONS = 96,
    ROUND_RECORDS_MAX = 64, /* of a transaction */
    ROUND_PARTITIONS_MAX = 64,
    ROUND_VALUE_BYTES = 36,
};

enum round_outcome { OUTCOME_OPEN, OUTCOME_COMMITTED, OUTCOME_ABORTED, OUTCOME_UNKNOWN };

struct round_transaction {
    uint64_t number; /* from 1; also the offset that it commits for its writer's group */
    unsigned writer, records;
    enum round_outcome outcome;
    uint64_t read; /* a bit for each record */
};

/* Zeroed, with `run` and `tally` set. */
struct round {
    uint64_t run;
    struct tally *tally;
    uint64_t before; /* transactions of earlier rounds */
    unsigned count;
    struct round_transaction transactions[ROUND_TRANSACTIONS];
    uint64_t newest_read[ROUND_WRITERS][ROUND_PARTITIONS_MAX];
    int64_t offsets[ROUND_WRITERS]; /* what the groups must have committed */
};

/* The round must have room. */
struct round_transaction *round_begin(struct round *r, unsigned writer);
/* The value of the transaction's record `index`, and a NUL. */
void round_value(const struct round *r, uint64_t number, unsigned index,
                 char out[static ROUND_VALUE_BYTES + 1]);
void round_end(struct round *r, struct round_transaction *t, enum round_outcome outcome);
void round_read(struct round *r, const leat_record *record);
/* The consumer has passed all records of the round, and the groups have `offsets`. The
 * next round begins. */
void round_close(struct round *r, const int64_t offsets[static ROUND_WRITERS]);
