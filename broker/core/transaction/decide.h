/* SPDX-License-Identifier: Apache-2.0
 *
 * The transitions of a transactional id. Pure.
 *
 * Each takes the current state, zeroed for an unknown id. OK: `*s` is the next state, to
 * be stored. EXISTS: a repeated request, to be answered from the unchanged state.
 * Anything else is the refusal. */
#pragma once

#include "broker/core/transaction/table.h"

/* An unused producer id. It replaces one whose epochs are exhausted, or may have been
 * given out already in records that an unclean election has lost. */
struct fresh_producer {
    int64_t id;
    int32_t unclean_epoch; /* of the coordinator's partition */
};

/* `sender` is NULL for a new producer. If the next state is ABORTING, the request is to
 * be decided again after the markers. */
enum status transaction_decide_init(struct transaction_state *s,
                                    const struct producer_epoch *sender,
                                    int32_t timeout_ms, struct fresh_producer fresh);

/* Whether the sender may write; a transaction begins unless one is open (EXISTS). */
enum status transaction_decide_write(struct transaction_state *s,
                                     struct producer_epoch sender, int64_t wall_ms);

struct transaction_end {
    struct producer_epoch sender;
    bool is_commit, is_version_1;
};

enum status transaction_decide_end(struct transaction_state *s,
                                   struct transaction_end end,
                                   struct fresh_producer fresh);

/* A timeout or an operator aborts the open transaction. Its producer can go on only with
 * a new epoch. */
void transaction_decide_abort(struct transaction_state *s, struct fresh_producer fresh);
