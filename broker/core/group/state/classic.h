/* SPDX-License-Identifier: Apache-2.0
 *
 * Decisions about classic groups, whose members agree among themselves, as pure
 * functions: from the state and a wish to what is to be answered.
 *
 *      somebody joins          all have come, or         the leader says
 *                              their time is over        who gets what
 *   EMPTY ---------> JOINING -------------------> SYNCING ------------> STABLE
 *                       ^                            |                     |
 *                       `----------------------------+---------------------'
 *                         somebody comes, goes, or wants something else
 */
#pragma once

#include "broker/core/group/state/group.h"

enum phase {
    PHASE_EMPTY,
    PHASE_JOINING, /* who has joined waits for the others; these are told to join again */
    PHASE_SYNCING, /* a generation has begun, and waits for what its leader decides */
    PHASE_STABLE,
};

/* `gathering`: somebody has joined, and waits in the lobby. `g` may be NULL. */
enum phase classic_phase(const struct group *g, bool gathering);
const char *phase_name(enum phase phase); /* "empty", "joining", "syncing", "stable" */

/* For whom a request speaks: UNKNOWN_MEMBER, or FENCED_INSTANCE if the instance goes by
 * another id by now. Without an id the instance says who it is. */
enum status classic_identify(const struct group *g, const char *id, const char *instance,
                             struct member **out);

/* Whether somebody who says that it is this member, in this generation, may speak now. */
struct claimant {
    const char *id, *instance;
    int32_t generation;
};
enum status classic_admit(const struct group *g, const struct claimant *who,
                          struct member **out);
/* The same for a commit: it may come until everybody has joined again. */
enum status classic_may_commit(const struct group *g, enum phase phase,
                               const struct claimant *who, struct member **out);

/* A member joins again. */
struct rejoin {
    enum phase phase;
    bool leads;
    bool has_changed; /* what it can or wants */
    bool was_away;    /* and comes back under its instance id, with another member id */
};

/* Whether all must join again for it; if not, it is told the generation as it is. */
bool classic_needs_all(const struct rejoin *r);

/* The members on their way to a new generation. */
struct gathering {
    bool first;  /* nobody was there before: others may come, too, until the time ends */
    size_t came; /* have joined, and wait */
    size_t missing; /* have not yet */
    size_t patient; /* of these: may be away without losing their place */
    size_t
        expected; /* newcomers that have been told their id, and will be back at once */
    int64_t until_ms;
};

enum gathered {
    GATHERED_NOT_YET,
    GATHERED_AGAIN, /* the time is over, but there is nobody who could lead */
    GATHERED_ALL,   /* who has not come loses its place, unless it may be away */
};

enum gathered classic_gathered(const struct gathering *g, int64_t now_ms);
