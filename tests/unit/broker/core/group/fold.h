/* SPDX-License-Identifier: Apache-2.0
 *
 * Groups as they come out of a snapshot, laid beside what they were: everything that the
 * log tells, field by field and in the same order. */
#pragma once

#include "broker/core/group/state/group.h"

/* The records of a snapshot, each with its length before it. */
struct writer fold_snapshot(const struct groups *gs);
/* Apply such records to groups that are empty so far. */
void fold_apply(struct groups *to, struct bytes records);
/* As group_holds, but from the members' own lists instead of the group's index. */
bool fold_holds(const struct group *g, const struct member *except,
                const struct topic_partition *at);
void fold_check_group(const struct group *a, const struct group *b);
void fold_check_same(const struct groups *a, const struct groups *b);
/* Whoever begins from a snapshot of these groups has the same ones. */
void fold_check_snapshot(const struct groups *gs);
