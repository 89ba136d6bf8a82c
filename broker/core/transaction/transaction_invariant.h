/* SPDX-License-Identifier: Apache-2.0
 *
 * The invariant of a transactional id (proto/base/invariant.h). */
#pragma once

#include "broker/core/transaction/table.h"
#include "proto/base/invariant.h"

/* The cheap part compares `t` with the table's indexes. The full part adds the leader's
 * timer and markers, and the step to `next`, the state that the leader is about to
 * append. `t` is NULL for an id that is not in the table; `next` may be NULL. */
const char *transaction_invariant(const struct transaction_table *table,
                                  const struct transaction *t,
                                  const struct transaction_state *next,
                                  enum invariant_depth depth);
