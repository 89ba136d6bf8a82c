/* SPDX-License-Identifier: Apache-2.0
 *
 * What the coordinator's files share: the coordinator itself, and its operations
 * (coordinator/queue.h), whose key is the group's name. Membership, reset and removal
 * stand alone; commits share the line. Whoever starts therefore finds the state complete
 * as far as its decision depends on it. */
#pragma once

#include "broker/core/coordinator/queue.h"
#include "broker/core/group/operation/coordinator_options.h"
#include "broker/core/group/operation/usage.h"
#include "broker/core/group/state/decide.h"
#include "broker/core/mqtt/sessions/coordinator.h"
#include "broker/core/records/offsets.h"
#include "broker/core/settings/machine_limits.h"
#include "broker/core/transaction/coordinator.h"

struct metrics;

struct coordinator {
    struct coordinator_options o;
    struct coordinator_replica replica;
    struct groups groups;
    struct transaction_coordinator transactions;
    struct mqtt_coordinator mqtt;
    struct map lobbies;          /* lobby.h */
    struct heap alarms;          /* theirs */
    operation_step *visit_lobby; /* lobby_visit, which lies in `classic` */
    struct prng random;
    int64_t next_sweep_ms;       /* mono */
    int64_t next_refusal_log_ms; /* mono; limits_admit_group */
    uint64_t rebalances;
    size_t idle_waits;        /* batches under way that put off the removal of groups */
    struct instant idle_seen; /* when groups were last looked at for that */
    int64_t leading_ms;       /* mono; since when it serves */
    size_t wanted_next;       /* where wanted_sweep goes on */
    struct unrest_watch unrest;
    struct usage_exchange usage;
    struct migration {
        int64_t retry_ms; /* mono; of the next attempt to import; 0: none is planned */
        int64_t pause_ms;
        bool has_warned; /* of a freeze that the metadata does not know */
    } migration;
    struct map patterns;     /* consumer/subscription.h */
    size_t scanning;         /* so many of them are being matched, */
    size_t next_pattern;     /* and this one is next */
    uint64_t topics_version; /* grows when topics come or go; never 0 */
    uint64_t image_version;  /* grows when the image is replaced */
    size_t charged[MEMORY_PARTS];
    struct group_usage shown; /* its part of the gauges */
    int32_t seeded_epoch;     /* the leader epoch for which `random` was made */
};

enum {
    GROUP_MEMBER_ID_MAX = 64,
    GROUP_CLIENT_ID_MAX = 249,
    GROUP_METADATA_MAX = 4096,  /* bytes beside an offset */
    GROUP_CLASSIC_NAMES = 1200, /* bytes for a member's names and address in its record */
    GROUP_SHARE_BYTES = 16,     /* and for what surrounds a share */
    GROUP_UNUSED_MS = 600000,   /* how long a group without members and offsets is kept */
    GROUP_SWEEP_MS = 10000,     /* how often idle groups and snapshots are looked at */
};

/* ---- operations ------------------------------------------------------------------- */

/* Stand in `group`'s line. `r` may be NULL. `member_id` may be NULL; it is copied. */
void operation_begin(struct coordinator *c, const char *group, struct request *r,
                     bool alone, const char *member_id, operation_step *start);
/* Append records that concern no group in particular and that nobody waits for. */
void operation_propose_only(struct coordinator *c, struct records *records);
/* Append the records, which are released, and go on with `then` once they are applied. */
void operation_propose(struct operation *op, struct records *records,
                       operation_step *then);
/* Whether `count` records of `bytes` in all may be proposed (machine_limits.h), and have
 * memory. If not, the operation has been refused and is gone. */
bool operation_admit(struct operation *op, size_t count, uint64_t bytes,
                     enum machine_growth growth);
/* operation_propose if operation_admit agrees. The records are released either way. */
void operation_propose_checked(struct operation *op, struct records *records,
                               enum machine_growth growth, operation_step *then);
struct group *operation_group(const struct operation *op);
struct member *operation_member(const struct operation *op);

/* ---- what several requests need --------------------------------------------------- */

/* Sends `call` to the leader of partition 0, and sets its address for that. False if
 * there is none: then `done` does not run. */
bool coordinator_call_first(const struct coordinator *c, struct peer_call *call);
/* Gives a group that is not classic its targets, up to date unless it is large and they
 * are recent (targets.c); counts the rebalance. */
void coordinator_settle(struct coordinator *c, struct group *g);
/* A sign of life: the session begins anew. */
void member_heard(struct coordinator *c, struct member *m);
/* It said that it stops for a while, or had missed three heartbeats by then: another
 * process may take its place under its instance id. */
bool member_is_gone(const struct member *m, int64_t at_ms);
/* Set or lift the time by which it must have given up its revoked partitions, or have
 * joined again. `from_now`: it begins anew. */
void member_watch_release(struct coordinator *c, struct member *m, bool from_now);
int32_t coordinator_heartbeat_ms(const struct coordinator *c, const struct member *m,
                                 bool keeps_interval);
int64_t member_idle_heartbeat_ms(const struct coordinator *c, const struct member *m);
/* Of members with the consumer protocol. */
int32_t coordinator_session_ms(const struct coordinator *c, const char *group);
/* False: no group can get this name, at the cluster's feature level, and `r` has been
 * told so. */
bool coordinator_takes_name(const struct coordinator *c, struct request *r,
                            const char *group);
/* The same for a request that creates no group: whatever the level. */
bool coordinator_admit_name(struct request *r, const char *group);
/* There is such a group, or somebody is about to make it one. */
bool coordinator_knows(const struct coordinator *c, const char *group);

/* Shares as requests and answers write them. In the request's arena; false or NULL when
 * that ran out. Unknown topics are left out, unless a request names them by id. */
struct share share_of_wire(const struct coordinator *c, Leat__TopicPartitions **list,
                           size_t n);
bool share_to_wire(const struct coordinator *c, struct request *r, const struct share *s,
                   Leat__TopicPartitions ***list, size_t *n);
/* The same, with topic ids if the member's group follows the consumer protocol. */
bool member_share_to_wire(const struct coordinator *c, struct request *r,
                          const struct member *m, const struct share *s,
                          Leat__TopicPartitions ***list, size_t *n);
/* Committed offsets of a group, sorted by topic and partition; in the request's arena. */
const struct committed **committed_sorted(struct request *r, const struct group *g);

/* ---- groups that nobody needs any more (idle.c) ------------------------------------ */

/* When it begins to lead: time in which nobody served counts for no group. */
void idle_begin(struct coordinator *c);
/* Log that offsets of the group are about to be removed. */
void idle_log_expiry(const struct coordinator *c, const char *group, size_t offsets,
                     const char *why);
void idle_sweep(struct coordinator *c); /* now and then */
bool idle_clock_is_trusted(const struct coordinator *c);
/* offsets.retention.ms as it applies in the cluster. */
int64_t idle_retention_ms(const struct coordinator *c);
/* Begin to remove the oldest unused group; there is one. */
void idle_evict_unused(struct coordinator *c);
/* Nobody is there or on the way in, and nothing has happened for offsets.retention.ms, or
 * for GROUP_UNUSED_MS if the group has no offsets. */
bool group_is_idle(const struct coordinator *c, const struct group *g);

/* ---- removing a group (removal.c) ---- */

void request_group_delete(struct coordinator *c, struct request *r);
void operation_expire_group(struct operation *op);
void operation_evict_group(struct operation *op);
