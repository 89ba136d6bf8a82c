/* SPDX-License-Identifier: Apache-2.0
 *
 * A transactional producer, with one step at a time. It commits, aborts, pauses beyond
 * its timeout, and restarts. Those with an even transactional id also consume t0/0, and
 * commit their position within the transaction.
 *
 * When the town rests, it abandons its transaction. Once the coordinator has ended that,
 * it must get another one committed, unless it is a rival: the second user of an id. */
#pragma once

#include "tests/sim/client.h"

struct sim_transaction;
struct transactor;

/* A group member whose offsets the producer commits, instead of its own input's. */
struct offset_source {
    /* NULL if there are none. The request is valid until the next call. */
    const Leat__OffsetCommitRequest *(*take)(struct offset_source *s,
                                             struct sim_transaction *t);
    /* The commit of the transaction that took them is acknowledged. */
    void (*committed)(struct offset_source *s);
};

/* `member` may be NULL. */
struct transactor *transactor_new(struct town *town, int number, uint64_t seed, int id,
                                  bool is_rival, struct offset_source *member);
bool transactor_is_done(const struct transactor *p, char why[static 200]);
