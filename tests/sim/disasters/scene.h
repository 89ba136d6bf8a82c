/* SPDX-License-Identifier: Apache-2.0
 *
 * A cluster whose volumes are emptied, restored from copies, hung or filled, with an
 * operator who follows the manual (../README.md). Such a cluster can have two histories,
 * which the oracle of leat-sim does not allow. So the checks here use only what clients
 * were told and what the disks hold: every record and offset commit carries a unique
 * marker, and the ledger looks for the markers in the files. */
#pragma once

#include "tests/sim/cluster.h"

struct image;
struct image_partition;

enum {
    PARTITIONS = 4,
    GROUPS_LANE = PARTITIONS, /* a lane is a partition of topic t, or the groups' log */
    LANES = PARTITIONS + 1,
    METADATA_LANE = LANES, /* its entries are the names of topics */
    ENTRIES_MAX = 1 << 14,
    LEDGER_MARKER_BYTES = 16,
};

/* ---- volume.c ---- */

/* A copy of a data directory, as a snapshot of its volume would make it. */
struct volume_copy {
    struct simdisk *disk; /* NULL: there is none */
    struct uuid directory;
    unsigned format, lives;
    moment taken, up_since;
};

struct simdisk *volume_clone(const struct simdisk *from, uint64_t seed);
/* The broker is down. The copy becomes its disk. */
void volume_restore(struct sim_broker *b, struct volume_copy *copy);

enum presence {
    IN_LOG = 1,
    IN_QUARANTINE = 2, /* other than as a surplus copy */
    IN_MOVED = 4,      /* in the quarantine after a move, also as a surplus copy */
};

/* Sets the `enum presence` bits of each entry, by what a recovery of the disk finds. */
void volume_find_markers(const struct simdisk *disk, uint8_t found[static ENTRIES_MAX]);
void marker_format(size_t entry, char out[static LEDGER_MARKER_BYTES + 1]);

/* ---- the scene ---- */

struct entry {
    int lane;
    moment acked;      /* 0: not acknowledged, or no longer on any disk */
    int64_t offset;    /* of a record */
    bool is_trimmed;   /* an operator may have trimmed it */
    int copies;        /* logs that had it right after the last damage */
    unsigned holders;  /* a bit for each undamaged broker among them */
    bool is_protected; /* a surviving disk had time to record that it is committed */
};

struct lane {
    struct event tick;
    struct ask ask;
    struct scene *scene;
    int number;
    bool is_paused;               /* it sends nothing */
    size_t entry;                 /* under way */
    moment acked;                 /* last */
    moment assigned[BROKERS_MAX]; /* when the broker was last seen not to be a replica */
};

struct scene {
    struct sim_cluster cluster;
    uint64_t seed;
    struct prng random;
    int min_in_sync;
    struct lane lanes[LANES];
    struct entry entries[ENTRIES_MAX];
    size_t entry_count;
    /* Per broker: the span in which the disk that it has now was last written. */
    moment up_since[BROKERS_MAX], frozen_at[BROKERS_MAX];
    bool is_damaged[BROKERS_MAX]; /* emptied or restored, since the cluster was healthy */
    moment damaged_at;
    bool has_consented;   /* to a loss, by a command, since then */
    bool has_hidden_copy; /* an old volume that no broker can recognise has a vote */
    bool is_survivable;   /* the damage is within the promise of the replication */
    bool spares_records;  /* that holds for the partitions, if not for the metadata */
};

static inline int scene_brokers(const struct scene *s)
{
    return (int)s->cluster.swarm.brokers;
}

/* main.c */
_Noreturn void scene_violation(struct scene *s, const char *id, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* clients.c: one acks=all request of each lane is under way now and then, for good. */
void clients_start(struct scene *s);
/* NULL: the image does not have it. */
const struct image_partition *lane_partition(const struct image *image, int lane);
/* Updates `assigned` from the lane's partition, which may be NULL. */
void lane_note_replicas(struct lane *l, const struct image_partition *p);

/* ledger.c */

/* After a disk was emptied or restored: forgets the entries that no disk has any more. */
void ledger_note_damage(struct scene *s);
/* `leat cluster recover` gives up the metadata that its source lacks, and says so. */
void ledger_note_recovery(struct scene *s, int source);
/* D1: no entry was destroyed. */
void ledger_check_kept(struct scene *s);
/* D2: the cluster is healthy, so its leaders have every entry, except those that are in a
 * quarantine for a permitted reason. These are forgotten. */
void ledger_check_served(struct scene *s);

/* operator.c */

/* The active controller with the highest epoch; NULL if there is none. */
struct sim_broker *operator_find_controller(struct scene *s);
/* Waits until all brokers, voters and replicas take part. False after `patience`. */
bool operator_await_health(struct scene *s, moment patience);
void operator_start_broker(struct scene *s, int broker);
bool operator_create_topic(struct scene *s, const char *name, int32_t partitions);
/* Creates a topic whose name is the marker of a new entry. */
void operator_mark_metadata(struct scene *s);
/* Begins a drain, a move, a balance or another change, and does not wait for its
 * end. */
void operator_change_something(struct scene *s);
/* Moves a partition to brokers `first` to `first + 2`, and returns in the instant in
 * which the controller ends the move, or after 10 s. */
void operator_finish_move(struct scene *s, int first);
/* Does what the manual says for a cluster that has stopped, and ends any drain. */
void operator_repair(struct scene *s);
void operator_undrain(struct scene *s);
/* Gives up everything that a partition has committed. */
void operator_trim(struct scene *s, int lane);

/* days.c */
void days_run(struct scene *s);
