/* SPDX-License-Identifier: Apache-2.0
 *
 * The clients of a seed with transactions: producers, a read_committed reader of random
 * offsets, and an operator who aborts transactions. */
#pragma once

#include "tests/sim/member.h"

struct transaction_clients;

/* They take the client numbers from `number` on, and commit for the first of `members`.
 */
struct transaction_clients *transaction_clients_new(struct town *town, int number,
                                                    uint64_t seed,
                                                    struct member *const *members);
/* Call it only while the cluster is settled (oracle_is_settled). */
bool transaction_clients_are_done(const struct transaction_clients *all,
                                  char why[static 200]);
