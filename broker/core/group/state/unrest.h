/* SPDX-License-Identifier: Apache-2.0
 *
 * Groups that starve: members join, are given partitions, and are gone again within
 * minutes without having committed anything; what they have read is read anew by whoever
 * comes next. So it is when work on a batch takes longer than max.poll.interval.ms or the
 * session, and the group looks stable whenever somebody looks at it.
 *
 * The state machine counts such departures as it applies them (soft, so only where the
 * sessions are known: on the leader). Once there were several in a row, the coordinator
 * asks the partitions whether there is anything to read at all: members of a quiet topic
 * may come and go as they like. If there is, the broker's list of problems names the
 * group, until something is committed. */
#pragma once

#include "broker/core/group/state/share.h"
#include "proto/base/bytes.h"

struct group;
struct member;

enum {
    UNREST_DEPARTURES = 3,        /* in a row, before anybody wonders */
    UNREST_STAY_MS = 10 * 60000,  /* who stayed for longer left for reasons of its own */
    UNREST_PARTITIONS_MAX = 1000, /* that are asked about */
};

/* Of one group. */
struct unrest {
    unsigned departures;   /* since the last commit */
    struct share assigned; /* what the last of them had; */
    struct bytes given;    /* of a classic member: in its own words */
};

void unrest_release(struct unrest *u);
/* A member is about to go. */
void unrest_departed(struct unrest *u, const struct member *m);
/* Somebody has committed: the group gets on. */
void unrest_committed(struct unrest *u);

/* Of the coordinator: the groups that were reported, and the question under way. */
struct unrest_watch {
    char **reported;
    size_t count;
    bool asking;
};
