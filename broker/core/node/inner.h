/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of a node, for the files that put it together: what they keep between calls,
 * each its own part, and what they do for each other. Other rooms see `struct node`. */
#pragma once

#include "broker/core/cluster/log_faults.h"
#include "broker/core/metadata/image.h"
#include "broker/core/node/clock.h"
#include "broker/core/node/housekeeping.h"
#include "broker/core/node/node.h"
#include "broker/core/records/records.h"
#include "broker/core/settings/dynamic.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/problems.h"
#include "proto/base/check.h"
#include "storage/store/store.h"
#include "storage/recovery/store_recover.h"

struct fetchers;
struct groups_damage;
struct health;
struct isr_link;
struct lag_monitor;
struct member_link;
struct repair_link;

/* Something that comes and goes, second by second. */
struct spell {
    unsigned there, away; /* for so many seconds */
    bool counts;
};

enum { BEHIND_NAME = 40 };

struct inner {
    struct node node;
    bool has_warned_of_segment_bytes;
    bool may_have_orphans; /* a snapshot has replaced the image */
    size_t conflicts;      /* partitions with a conflict_epoch */

    struct image_watcher watcher; /* node_watch_image on this node */
    struct partition_host host;   /* what partitions ask of this node */
    struct fetchers *fetchers;
    struct isr_link *isr_link;
    struct repair_link *repair_link;
    struct timer housekeeping;
    struct replica_look replica_look;
    size_t transaction_probes; /* under way */
    bool probes_transactions;  /* in this look; only if none were under way */

    struct lag_monitor *lag_monitors[NODE_COORDINATORS];    /* as node.coordinators */
    LIST_HEAD(, group_forward) group_forwards;              /* group_route.c */
    struct groups_damage *groups_damage[NODE_COORDINATORS]; /* or NULL */
    bool topic_changed_pending;
    struct uuid topic_changed;

    /* Requests that wait for this broker to know its cluster. */
    TAILQ_HEAD(, request) early;
    struct timer early_end;

    struct redirect {
        struct timer timer;
        int64_t from_ms; /* for which the timer was set */
        int64_t applied; /* metadata, when fenced brokers were last looked for */
        bool has_suspended_groups;
    } redirect;

    size_t offline;       /* partitions whose log could not be opened */
    size_t offline_tried; /* the number of offline logs that the next retry skips */
    struct settings_restore {
        struct dynamic_change change;
        struct deletion_settings settings;
        struct node *node; /* NULL unless the change is under way */
        bool is_done;
    } settings_restore;
    size_t damaged; /* partitions whose log lacks records */
    struct tail_reports {
        bool is_due, has_reported;
        int64_t retry_ms;            /* of the next report; 0: none is planned */
        struct log_faults *of_shard; /* shard 0 */
    } tail_reports;
    bool faults_changed;  /* which ones they are, or why */
    int64_t recovered_ms; /* shard 0: when a damaged checkpoint was told of */
    struct {
        struct spell full, unwritable, slow, crowded, short_of, memory_full;
        bool was_full; /* before the store's last tick, which retries failed writes */
        struct journal_stats journal; /* a second ago */
        uint64_t written, synced;     /* completed writes and syncs, a second ago */
        unsigned stalled_seconds;     /* appends waited, and none of these completed */
    } pressure;
    struct problems problems; /* that this shard sees */
    bool problems_changed;
    bool sees[PROBLEM_KINDS];                /* of the whole broker */
    unsigned broker_problems[PROBLEM_KINDS]; /* shard 0: how many shards see it */

    /* Shard 0 only. */
    struct writer news; /* committed records that the other shards have not been sent */
    struct member_link *member;
    struct peer_watch *peers;
    struct clock_monitor *clock_monitor;
    struct problem_list *shard_problems; /* as the shards have told them */
    struct problems cluster_problems;
    struct health *health;
    bool is_disk_filling;
    bool has_checked_listeners;
    bool log_may_enforce_acls; /* at the start (security_checks.h) */
    bool awaits_vote; /* the voter of this id was seen to have another directory */
    struct timer pulse;
    struct shard_disk *shard_disks;  /* per shard, like the next */
    unsigned *missed_beats;          /* per shard; NULL: there is one only */
    struct log_faults *shard_faults; /* per shard: logs that do not open */
    bool doubtful;                   /* until all replicas here have caught up */
    bool is_torn;                    /* the doubt is more than that of any start */
    struct log_tail *tails;          /* where their logs ended at the start, */
    struct map tail_of;              /* by id */
    struct disk_op trust;            /* removes STORE_DOUBT */
    bool trusting;
    TAILQ_HEAD(, forward) forwards; /* answers that wait for our own metadata */
    bool leaving;                   /* node_leave was called */
    bool leader_changed;            /* of the quorum: the controller must hear of it */
    int64_t looked;                 /* up to where the membership has seen the image */
    bool caught_up;                 /* once, since the start */
    size_t behind; /* replicas here that were not in sync at the last look */
    char behind_first[BEHIND_NAME + 13];
    struct log *metadata_log;
};

static inline struct inner *inner(const struct node *n)
{
    return container_of((struct node *)(uintptr_t)n, struct inner, node);
}

/* partitions.c: partitions follow the image. */
void node_watch_image(void *ctx, enum image_change change, struct topic *topic,
                      int32_t partition, int64_t offset);
void node_open_partitions(struct node *n);
/* The image was replaced as a whole: what both know goes on, what is gone goes. */
void node_adopt_image(struct node *n, struct image *before);
/* What the metadata say for all brokers holds here, too. */
void node_follow_settings(struct node *n);
void node_follow_address(struct node *n);
/* Shard 0: this broker's own settings have changed; the logs of all shards follow. */
void node_spread_settings(struct node *n);
/* What the metadata says of one partition, to the replica here. */
void node_follow_partition(struct node *n, struct topic *topic, int32_t number);
struct log_id node_log_id(const struct uuid *topic, int32_t partition);
struct log_config node_log_config(const struct node *n, const struct topic *topic);
/* The log was opened, or the metadata says anew where it begins: records before that were
 * given up, and are there again if a checkpoint was lost. */
void node_note_start(const struct image_partition *ip);
void node_stop_partitions(struct node *n);
void node_close_partitions(struct node *n);
void node_tell_groups(struct node *n); /* what changed, once per batch of records */

/* pressure.c: once a second. */
void node_watch_disk(struct node *n, const struct store_stats *now);

bool node_disk_hangs(const struct node *n); /* for this shard */
/* Shard 0: the disk is full. */
bool node_is_full(void *node);

/* redirect.c */
void node_redirect_turn(struct node *n);

/* orphans.c: logs that a metadata snapshot has passed over; at each turn. */
void node_remove_orphans(struct node *n);
/* For store_options.is_foreign; `ctx` is the node. */
bool node_log_is_foreign(void *ctx, const struct log_id *id);

/* pulse.c, shard 0: does one of the others hang, or the disk? */
void node_start_pulse(struct node *n);
bool node_is_stalled(void *node);
/* Some shard's disk hangs, and another broker could take over. */
bool node_yields_for_hung_disk(const struct node *n);
/* With a quota or without inodes, only the shards that write find the disk full. */
bool node_has_full_shard(const struct node *n);

/* ready.c, shard 0: now and then, and when the cluster has taken it in. */
void node_look_behind(struct node *n);

/* faults.c: replicas whose logs do not open. */

/* `*why` is what it was when it was last tried, and what it is now; NULL if it is not OK.
 */
struct log *node_open_log(struct node *n, struct topic *topic, int32_t number,
                          enum status *why);
void node_note_fault(struct node *n, struct partition *p, enum status why); /* or OK */
/* One whose log does not open goes from here. */
void node_forget_fault(struct node *n, const struct topic *topic, int32_t number);
void node_retry_partitions(struct node *n);
bool node_may_copy_anew(const struct node *n, const struct image_partition *ip);
/* partition_host.conflict_changed */
void node_on_conflict_changed(void *node, struct partition *p, bool had_conflict);
void node_forget_conflict(struct node *n, const struct topic *topic, struct partition *p);
void node_faults_turn(struct node *n); /* tell shard 0 what has changed */
void node_add_faults(void *node, struct log_faults *out); /* shard 0: of all shards */
void node_release_faults(struct node *n);

/* problems.c: what is wrong here (problems.h). */

void node_problems_turn(struct node *n); /* tell shard 0 what has changed */
/* Shard 0, of all shards: as much as one message takes; NULL without memory. */
Leat__Problems *node_tell_problems(void *node, struct arena *arena);
void node_release_problems(struct node *n);
/* Where a replica's problems are: "orders/3". */
void node_name_partition(char place[static PROBLEM_PLACE], const struct topic *topic,
                         int32_t number);

/* damage.c: replicas whose logs are open, but lack records. */

void node_on_damaged(void *node, struct log *log, int64_t from, int64_t next);
/* The log was opened, or something has changed that counts for it. */
void node_see_damage(struct node *n, struct topic *topic, int32_t number);
void node_forget_damage(struct node *n, struct topic *topic, int32_t number);
/* Nobody needs what is here, and nobody can be about to. */
bool node_is_superfluous(const struct node *n, const struct image_partition *ip);
bool node_tells_damage(const struct node *n, const struct image_partition *ip);
void node_damage_tick(struct node *n);
void node_on_repair_ended(struct node *n, struct partition *p, bool has_progressed);

/* deletions.c */
void node_log_deletion(struct node *n, const struct topic *topic,
                       const struct deletion_report *d);
void node_on_deletion(void *node, const struct deletion_report *d);

/* tails.c: where the logs of partitions without a leader end. */
void node_note_leader(struct node *n, const struct image_partition *ip);
void node_tails_turn(struct node *n);
void node_add_tails(void *node, struct log_faults *out);
void node_release_tails(struct node *n);

/* doubts.c, shard 0: replicas that may lack what was acknowledged last. If opening
 * fails, the broker must not start: it would report its logs as empty, and a shorter one
 * would be elected. node_release_doubts is due in either case. */
STATUS_MUST_CHECK enum status node_open_doubts(struct node *n);
void node_add_doubts(struct node *n, struct log_faults *out);
void node_release_doubts(struct node *n);

/* groups.c: this shard's coordinators. */

STATUS_MUST_CHECK enum status node_open_groups(struct node *n, char why[static 256]);
STATUS_MUST_CHECK enum status node_open_coordinator(struct node *n, int32_t partition,
                                                    char why[static 256]);
void node_stop_groups(struct node *n);
void node_close_groups(struct node *n);
/* Walks them: `*at` begins with 0; NULL at the end. */
struct coordinator *node_next_coordinator(const struct node *n, size_t *at);
/* NULL unless that is a partition of __groups, and this shard's. */
struct coordinator *node_coordinator_of(const struct node *n, struct uuid topic_id,
                                        int32_t partition);
/* The metadata about this partition of __groups has changed; on every shard. */
void node_follow_groups_partition(struct node *n, int32_t partition);
/* Requests that wait hear NOT_COORDINATOR, until node_follow_groups. */
void node_suspend_groups(struct node *n);
void node_follow_groups(struct node *n);
void node_groups_topic_changed(struct node *n, const struct topic *topic, bool removed);
void node_groups_topic_names_changed(struct node *n, bool is_new_image);
void node_groups_turn(struct node *n);
void node_groups_tick(struct node *n);
int64_t node_groups_deadline(const struct node *n);

/* cluster.c: this broker in its cluster; the same answers on every shard. */

STATUS_MUST_CHECK enum status node_cluster_open(struct node *n, char why[static 256]);
void node_cluster_stop(struct node *n);
void node_cluster_close(struct node *n);
void node_cluster_turn(struct node *n);
void node_cluster_tick(struct node *n);
int64_t node_cluster_deadline(const struct node *n);

/* broadcast.c: committed metadata for the other shards. Records are noted down, and
 * travel together when their batch is complete; or all of the image does, when a snapshot
 * has replaced it. */
void node_note_record(void *ctx, int64_t offset, struct bytes record);
void node_broadcast(void *ctx);
void node_broadcast_image(struct node *n);

/* forward.c */

/* Carry a client's request to the active controller and its answer back; from shard 0. A
 * request that came from a broker is not carried further: NOT_CONTROLLER. */
void request_forward(struct node *n, struct request *r);
/* The metadata may have come as far as answers wait for. */
void forwards_turn(struct node *n);

/* early.c: requests that wait until this broker knows its cluster, or new leaders. */

bool request_is_early(const struct node *n, const struct request *r);
void node_wait_early(struct node *n, struct request *r);
void node_early_turn(struct node *n);

/* deletion_settings.c, on shard 0. The first runs once a second and after each change. */
void node_report_deletion_settings(struct node *n);
struct bytes node_pack_deletion_settings(void *node, struct arena *arena);

/* replica_problems.c. The first needs an open log. */
void node_report_replica_problems(struct node *n, const struct topic *topic,
                                  struct partition *p);
void node_forget_replica_problems(struct node *n, const struct topic *topic,
                                  struct partition *p);
