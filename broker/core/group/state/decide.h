/* SPDX-License-Identifier: Apache-2.0
 *
 * Decisions about one group, as pure functions: from the state and a wish to the records
 * that make it so. Nothing changes until groups_apply has seen them. */
#pragma once

#include "broker/core/group/state/group.h"
#include "broker/core/group/state/records.h"

/* The one of the next record about a member; of a group that is new if `g` is NULL. */
int32_t decide_epoch(const struct group *g);

/* The group exists from now on. */
void decide_group(const char *name, const char *assignor, int64_t wall_ms,
                  struct records *out);

/* Texts that are NULL count as "". */
struct join {
    const char *group;
    const char *member_id;
    const char *instance_id;
    const char *former_id; /* of the member whose place it takes */
    const char *client_id;
    const char *host;
    const char *assignor; /* the group's from now on; NULL: it stays */
    char **topics;        /* ascending, each once */
    size_t topic_count;
    int32_t session_ms;
    int32_t rebalance_ms;

    /* As in struct member. */
    enum member_kind kind;
    const char *pattern;
    struct topic_names named;
    const char *rack;
    const char *own_assignor;
    bool is_away;
    bool is_update; /* it does not start anew, and keeps its epochs */
};

/* Somebody new, or a member that starts anew or changes. `g` is NULL for a group that is
 * new. */
void decide_join(const struct group *g, const struct join *j, int64_t wall_ms,
                 struct records *out);
/* An update that changes nothing; it borrows from the member. */
struct join decide_update_of(const struct member *m);
bool decide_changes_member(const struct member *m, const struct join *update);
/* The member has these partitions, under the epoch that it has. */
void decide_keep(const struct member *m, const struct share *assigned,
                 const struct share *revoking, struct records *out);

/* The group rebalances for a reason that no other record tells. */
void decide_reason(const struct group *g, const char *reason, int64_t wall_ms,
                   struct records *out);
/* "member ID (client CLIENT) WHAT", in `arena`. */
char *decide_describe_reason(struct arena *arena, const char *member_id,
                             const char *client_id, const char *what);

/* The member's next step (reconcile.h); the group has targets. `owned` is NULL when it
 * did not say, as in a join. False if it has nothing to hear. */
bool decide_step(const struct member *m, const struct share *owned, struct records *out);

/* The same after a join that says what the member owns: the rest is free at once. */
bool decide_step_after_join(const struct member *m, const struct share *owned,
                            struct records *out);
/* It has something to give up, or can be given more. */
bool member_can_step(const struct member *m);

/* What is committed for a partition, as a snapshot tells it. */
void record_committed(struct records *r, const struct group *g,
                      const struct committed *o);
/* `what` it did, as in "left", becomes the reason of the rebalance; NULL: there is
 * another. */
void decide_leave(const struct member *m, const char *what, int64_t wall_ms,
                  struct records *out);
/* It stops for a while and works on nothing any more: what it was to lose is free at
 * once, the rest waits for it. The group has targets. False if that changes nothing. */
bool decide_stay(const struct member *m, struct records *out);

/* What a member that names this epoch may do. */
enum claim {
    CLAIM_CURRENT,  /* it has heard everything */
    CLAIM_PREVIOUS, /* the last answer was lost: tell it again */
    CLAIM_FENCED,   /* it is not who it thinks it is */
};

enum claim member_claim(const struct member *m, int32_t epoch);
/* Whether the member may commit for it under such a claim: it works on it or is about to
 * stop, and did so under the epoch that it names. Between the two epochs the partition
 * may have been another member's, whose commits must stand. */
bool member_may_commit(const struct member *m, enum claim claim,
                       const struct topic_partition *at);
