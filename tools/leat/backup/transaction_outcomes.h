/* SPDX-License-Identifier: Apache-2.0
 *
 * The outcomes of one partition's transactions, as far as its batches show them. An
 * outcome is never taken from a marker that may belong to a later transaction. Pure; ends
 * the process without memory. */
#pragma once

#include "proto/base/map.h"
#include "proto/record/marker.h"

enum outcome_kind {
    OUTCOME_PLAIN = 1, /* the batch is not part of a transaction */
    OUTCOME_COMMITTED,
    OUTCOME_ABORTED,
    OUTCOME_OPEN,    /* no marker was noted yet */
    OUTCOME_UNKNOWN, /* its marker may be lost */
};

struct outcome {
    enum outcome_kind kind;
    int32_t number;        /* marker_number of its marker, if committed or aborted */
    int64_t marker_offset; /* likewise */
};

/* Zeroed, it is empty. */
struct transaction_outcomes {
    struct map producers;
};

void outcomes_release(struct transaction_outcomes *o);

/* For each batch, in the order of the log. damage_is_fill means a loss. */
void outcomes_note_batch(struct transaction_outcomes *o, const struct batch *b);
/* Batches are missing here. The open transactions become unknown, including their later
 * batches of the same producer epoch up to the next marker. */
void outcomes_note_loss(struct transaction_outcomes *o);

/* For a batch with records. OPEN also if it is beyond what was noted of its producer. */
struct outcome outcomes_find(const struct transaction_outcomes *o, const struct batch *b);
