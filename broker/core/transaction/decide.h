/* SPDX-License-Identifier: Apache-2.0
 *
 * The transitions of a transactional id. Pure.
 *
 * Each takes the current state, zeroed for an unknown id. OK: `*s` is the next state, to
 * be stored. EXISTS: a repeated request, to be answered from the unchanged state.
 * Anything else is the refusal. `fresh_id` is an unused producer id, taken if one is
 * needed. */
#pragma once

#include "broker/core/transaction/table.h"

/* `sender` is NULL for a new producer. If the next state is ABORTING, the request is to
 * be decided again after the markers. */
enum status transaction_decide_init(struct transaction_state *s,
                                    const struct producer_epoch *sender,
                                    int32_t timeout_ms, int64_t fresh_id);

/* Whether the sender may write; a transaction begins unless one is open (EXISTS). */
enum status transaction_decide_write(struct transaction_state *s,
                                     struct producer_epoch sender, int64_t wall_ms);

struct transaction_end {
    struct producer_epoch sender;
    bool is_commit, is_version_1;
};

enum status transaction_decide_end(struct transaction_state *s,
                                   struct transaction_end end, int64_t fresh_id);

/* A timeout or an operator aborts the open transaction. Its producer can go on only with
 * a new epoch. */
void transaction_decide_abort(struct transaction_state *s, int64_t fresh_id);
