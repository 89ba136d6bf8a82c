/* SPDX-License-Identifier: Apache-2.0
 *
 * In whose hands the partitions are, as the members of groups are told themselves, and
 * what they commit. Two members of a group may not have one partition at the same time,
 * with one exception: who was not heard of for a session is out, and hears of it only
 * when it is back. So members say here when they were heard, and whoever stops one says
 * that. What such a member commits must be refused from the moment on at which another
 * one has its partition, and what a group has committed never goes back.
 *
 * Times are milliseconds of one clock, that of the machine on which all members run. */
#pragma once

#include "tools/leat/verify/verify_ledger.h"

struct hands_member {
    const char *name;
    unsigned group;
};

struct hands_plan {
    const struct hands_member *members;
    unsigned member_count;
    const char *const *groups;
    unsigned group_count;
    int32_t partitions;
    int64_t session_ms;
};

struct hands;

/* `plan` is copied, what it points to is borrowed. NULL without memory. */
struct hands *hands_new(const struct hands_plan *plan, struct tally *tally);
void hands_free(struct hands *h);

/* The member is told that the partition is its own; that it shall let go, or (`lost`)
 * that the group has taken it away already. */
void hands_take(struct hands *h, unsigned member, int32_t partition, int64_t ms);
void hands_let_go(struct hands *h, unsigned member, int32_t partition, bool lost);

/* The coordinator has accepted a heartbeat of it, then or later. */
void hands_heard(struct hands *h, unsigned member, int64_t ms);

/* What was done to it: it stands still; it goes on; it is dead, and has nothing any more.
 */
void hands_stop(struct hands *h, unsigned member, int64_t ms);
void hands_go_on(struct hands *h, unsigned member, int64_t ms);
void hands_kill(struct hands *h, unsigned member);
/* All of them stood still and go on, as the machine does that was asleep. */
void hands_all_go_on(struct hands *h, int64_t ms);

/* A commit that it asked for at `asked_ms` was accepted. */
void hands_committed(struct hands *h, unsigned member, int32_t partition, int64_t offset,
                     int64_t asked_ms, int64_t ms);
/* Asked at `asked_ms` what the group has committed, its coordinator said this. */
void hands_looked(struct hands *h, unsigned group, int32_t partition, int64_t offset,
                  int64_t asked_ms, int64_t ms);

/* The member did so many records again: why, says the way in which the partition came to
 * it. */
void hands_repeated(struct hands *h, unsigned member, int32_t partition, uint64_t times);
