/* SPDX-License-Identifier: Apache-2.0
 *
 * A member of the one group "crew", which does what a consumer of libleat does: it joins,
 * is told which partitions to work on, says by heartbeats that it lives and what it works
 * on, reads from the committed offsets, works on what it got, perhaps for minutes, and
 * commits what is done. What it shall give up it finishes, commits and lets go. Now and
 * then it leaves, dies, or stands still; some only speak between two batches. It comes
 * back as somebody new, and some under their instance id.
 *
 * What it is told goes to the crew (crew.h), which judges. */
#pragma once

#include "tests/sim/crew.h"
#include "tests/sim/transactor.h"

struct member;

struct member *member_new(struct town *town, struct crew *crew, int number,
                          uint64_t seed);
/* All are in, each partition that somebody wants has one owner, who has committed all of
 * it, and the group calls itself stable. If not, `why` says what is missing. */
bool members_are_done(struct member *const *members, size_t n, char why[static 200]);
/* From now on a transactor takes its offsets from the result, and commits them. */
struct offset_source *member_use_transactions(struct member *m);
