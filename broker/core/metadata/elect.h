/* SPDX-License-Identifier: Apache-2.0
 *
 * How a partition's record changes: pure functions from what it is, and what happened, to
 * what it will be. The rules keep two sets honest. In sync: holds everything below the
 * high watermark and is waited for. Eligible (KIP-966): not waited for, but nothing has
 * been committed without it since it left, because commits stop below
 * min.insync.replicas. Only members of these two may lead, unless somebody accepts loss.
 */
#pragma once

#include "broker/core/metadata/image.h"

enum { PARTITION_REPLICAS_MAX = 32 }; /* during a move: old and new ones together */

/* A partition as it may become; starts as a copy of what is. */
struct draft {
    struct image_partition p; /* its arrays lie in `numbers` and `directories` */
    int32_t numbers[5][PARTITION_REPLICAS_MAX];
    struct former_directory directories[PARTITION_REPLICAS_MAX];
    bool touched;      /* count the partition epoch up even if nothing changes */
    bool new_epoch;    /* even if the leader stays: its process is another one */
    bool awaits_tails; /* an unclean election was put off for a replica's report */
};

/* An eligible replica that may lack what was acknowledged last (log_faults.h). */
struct doubt {
    int32_t node_id;
    int32_t last_epoch;
    int64_t end;
    bool is_restart; /* nothing is known to be lost, but its volume may be an old copy */
};

/* Where a replica's log ends while nobody leads (ReplicaFault in leat.proto). */
struct replica_tail {
    int32_t node_id;
    int32_t last_epoch, previous_epoch;
    int64_t end, previous_end, committed;
    bool is_stale; /* its directory was recognised as an older copy */
};

/* Who could lead, and what is asked for. */
struct elect_rules {
    const struct image *image; /* who is active */
    int32_t min_in_sync;       /* of the topic, not above its replicas */
    int32_t gone;              /* a broker to be taken as not active; -1: none */
    int32_t come;              /* and one to be taken as active */
    bool unclean;              /* accept loss if nothing else leads */
    int32_t faulty[PARTITION_REPLICAS_MAX]; /* active, but their logs do not open */
    size_t faulty_count;
    struct doubt doubts[PARTITION_REPLICAS_MAX];
    size_t doubt_count;
    int32_t unheard[PARTITION_REPLICAS_MAX]; /* have not said yet whether they doubt */
    size_t unheard_count;
    /* Not fenced yet, but perhaps down. They are also in `unheard`. */
    int32_t overdue[PARTITION_REPLICAS_MAX];
    size_t overdue_count;
    struct replica_tail
        tails[PARTITION_REPLICAS_MAX]; /* where logs end, while nobody leads */
    size_t tail_count;
    int32_t unreported[PARTITION_REPLICAS_MAX]; /* their tails are about to be reported */
    size_t unreported_count;
    int32_t full[PARTITION_REPLICAS_MAX]; /* their disks are full */
    size_t full_count;
    struct unreachable_replica {
        int32_t node_id;
        int32_t reporters; /* other active replicas that do not reach it */
    } unreachable[PARTITION_REPLICAS_MAX];
    size_t unreachable_count;
    /* Not eligible, but nothing is known to have been committed since it left the in-sync
     * set, so its log reveals an old copy as well as an eligible one's; -1: none. */
    int32_t recently_in_sync;
    bool patient; /* rather nobody than somebody in doubt, while a better one may come */
};

/* How many must be in sync for a commit: the topic's min.insync.replicas, 1 if it has
 * none of its own (a broker's default is written into each topic when it is created:
 * leader and controller must mean the same), but never more than it has replicas, those
 * that a move is adding left out. */
int32_t partition_min_in_sync(const struct topic *topic, const struct image_partition *p);

void draft_init(struct draft *d, const struct image_partition *now);

/* The partition has no leader from now on; `last_leader` records the previous one. */
void draft_clear_leader(struct draft *d);

/* Somebody leaves the in-sync replicas; the set may become empty: the last one stays
 * eligible. `lost`: what it had is not there any more (a new disk, damage), so it is not
 * eligible either. If all others in sync are overdue, they leave too and the partition
 * has no leader: then nothing can be committed, and all stay eligible. */
void draft_leave(struct draft *d, int32_t node_id, bool lost,
                 const struct elect_rules *r);
/* `b` was in sync or eligible, and has left because it registers with another directory.
 * The old one is remembered until the partition has a leader. */
void draft_remember_directory(struct draft *d, const struct image_broker *b);
/* NULL unless the partition remembers this directory of that broker. */
const struct former_directory *partition_former_directory(const struct image_partition *p,
                                                          int32_t node_id,
                                                          struct uuid directory);
/* The broker is back with its remembered directory. It is eligible again, unless that is
 * an older copy. */
void draft_restore_directory(struct draft *d, int32_t node_id, bool is_stale);
/* Its log does not open, or lacks records. Under the same epoch the leader would go by
 * what it was told of that log, so a damaged one takes a new epoch with it. As long as
 * somebody else could lead, a damaged one is lost; the last that could stays eligible
 * whatever its log is like, for what can be saved of the records is there: an operator
 * may bring the files back. */
void draft_fail(struct draft *d, int32_t node_id, bool damaged,
                const struct elect_rules *r);
/* `holder` has committed records that the leader lacks, and so do all that follow it.
 * They leave the in-sync set and are not eligible. Unless somebody else is, the partition
 * has no leader until an unclean election, which prefers the history of `holder`. */
void draft_conflict(struct draft *d, int32_t holder);
/* Nothing was ever written to it, so every replica is eligible. */
void draft_all_eligible(struct draft *d);
/* The leader proposed these. */
void draft_in_sync(struct draft *d, const int32_t *in_sync, size_t count,
                   const struct elect_rules *r);
/* See to the leader: keep it if it may lead, else elect by the rules (C1 to C6), else
 * none. Who is in sync has everything; of the eligible ones a replica in doubt leads only
 * if no other one can, and then the one whose log goes furthest. A single one waits for
 * the others while `patient`, and so do two of which one is an old copy. If any replica's
 * log continues that one's, it leads instead, unless an unclean election gave its records
 * up. An unclean election waits for the active replicas' reports, and takes the log that
 * goes furthest. */
void draft_elect(struct draft *d, const struct elect_rules *r);
/* The leader gives way to an in-sync replica that more replicas reach or that has room,
 * and that is worse in neither; false if there is none. An eligible replica will not do:
 * it may lack any number of records that were taken with acks=1. */
bool draft_hand_over(struct draft *d, const struct elect_rules *r);
/* Let the first replica lead if it is in sync, active, reachable and has room. */
bool draft_prefer(struct draft *d, const struct elect_rules *r);
/* Begin to move to `target`, which replaces a move under way; cancel; end it if it is
 * complete (true). F1 to F7. Neither may drop the last who hold everything, nor
 * in-sync replicas that the minimum needs: false, which cannot be while nothing is being
 * moved. */
bool draft_move(struct draft *d, const int32_t *target, size_t count,
                const struct elect_rules *r);
bool draft_cancel(struct draft *d, const struct elect_rules *r);
bool draft_settle(struct draft *d, const struct elect_rules *r);

/* Count epochs up for what has changed: the partition epoch for anything, the leader
 * epoch for a new leader or a removed replica. False if nothing has. */
bool draft_finish(struct draft *d, const struct image_partition *before);

/* Writes the replicas without those that a move is removing, and returns their number. */
size_t reassign_target(const struct image_partition *p,
                       int32_t target[static PARTITION_REPLICAS_MAX]);
/* Whether old and new replicas are few enough; draft_move requires it. */
bool draft_move_fits(const struct draft *d, const int32_t *target, size_t count);
