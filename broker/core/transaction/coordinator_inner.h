/* SPDX-License-Identifier: Apache-2.0
 *
 * What the transaction coordinator's files share. Each operation has the line of its
 * transactional id to itself. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/transaction/coordinator.h"
#include "broker/core/transaction/decide.h"

/* coordinator.c */

void transaction_enqueue(struct transaction_coordinator *tc, const char *id,
                         struct request *r, operation_step *start);
/* Of the operation's id. NULL, or zeroed, if that is unknown. */
struct transaction *transaction_of_operation(const struct operation *op);
struct transaction_state transaction_state_of(const struct operation *op);
struct fresh_producer transaction_fresh_id(const struct operation *op);
/* Appends the id's next state; `then` as in operation_append. */
void transaction_store(struct operation *op, struct transaction_state next,
                       struct participants added, operation_step *then);
/* Sets the timeout of an open transaction, unless it is set. */
void transaction_watch_timeout(struct transaction_coordinator *tc, struct transaction *t);
/* Aborts the open transaction, and logs that with `why`. */
void transaction_force_abort(struct operation *op, const char *why, operation_step *then);
/* Whether the operation's id may be created; may remove the least recently used ones.
 * COORDINATOR_LOADING: no memory. POLICY_VIOLATION: too many ids. */
enum status transaction_admit_id(struct operation *op);

/* delivery.c: one attempt to write the missing markers of a decided transaction. It
 * completes the transaction or schedules another attempt. `then` runs afterwards, perhaps
 * inside the call, unless the leadership has ended. */
void transaction_deliver(struct operation *op, operation_step *then);

/* The partition in this shard's metadata, or NULL. */
const struct image_partition *transaction_locate(const struct operation *op,
                                                 const struct participant *at);

/* requests.c */
void transaction_start_init(struct operation *op);
void transaction_start_add(struct operation *op);
void transaction_start_check(struct operation *op);
void transaction_start_end(struct operation *op);
void transaction_start_abort(struct operation *op);

/* barrier.c: serves a TransactionBarrierRequest. */
void transaction_barrier(struct transaction_coordinator *tc, struct request *r);

/* describe.c; `t` may be NULL. */
void transaction_list(const struct transaction_coordinator *tc, struct request *r);
void transaction_describe(struct request *r, const struct transaction *t);
