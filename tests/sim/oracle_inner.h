/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of the oracle: oracle.c follows the replicas, oracle_clients.c what clients
 * were told, oracle_end.c whether all is well again. */
#pragma once

#include "broker/core/records/partition.h"
#include "tests/sim/ballots.h"
#include "tests/sim/history.h"
#include "tests/sim/oracle_transactions.h"

struct cold_read;
struct record;

/* The newest record of a key: the offset after it (0: there is none), and its value in
 * short (0: the key is deleted). */
struct key_state {
    int64_t next;
    uint32_t value;
};

enum { EPOCHS_MAX = 4096, REPLICAS_MAX = 8, LOSSES_MAX = 64 };

/* A partition's replica, as its broker last showed it. It outlives the process. */
struct replica {
    struct history log;
    int64_t start, durable, end, watermark;
    int64_t
        noted; /* what is durable beyond this, recovery finds by reading the segment */
    int64_t skipped_to; /* not read before this: oracle_readable_start */
    int64_t compared;   /* with the committed history, up to here */
    int64_t judged;     /* as a leader's: it was on all disks that count, up to here */
    struct key_state
        newest[SIM_KEYS]; /* of a compacted topic, since its log was read last */
    int32_t epoch;
    enum role role;
    unsigned life;
    struct cold_read *reading; /* by the oracle */
    bool wiped;                /* and the metadata does not know it yet */
    bool torn; /* it has lost the end of what it had, until it has everything again */
    bool is_unstable; /* it has an open transaction or pending offsets */
    bool
        needs_scan; /* it was restarted, truncated or trimmed since oracle_check_ranges */
    size_t changes; /* of any kind, since then */

    bool decides_start;       /* its retention may pass every other replica's start */
    bool was_full;            /* its disk, since it left the in-sync set */
    int64_t unverified_start; /* of another replica, if it is above `start` */
};

/* Somebody was elected who had nothing after `from` that was committed. What leaders of
 * earlier epochs stored there may be gone, and nothing else. */
struct loss {
    int64_t from;
    int32_t before;
};

struct sim_partition {
    struct log_id id;
    int topic;       /* t<n>; -1: another one */
    int64_t expired; /* a replica has rightly applied retention up to here */
    bool removed;    /* a broker has applied the deletion of its topic */
    bool compacted;
    bool is_mqtt;
    struct key_state newest[SIM_KEYS]; /* committed */
    bool is_metadata; /* the quorum's log: the same laws, and some of its own */
    struct history committed;
    int64_t decided_start; /* the highest that a leader has had */
    struct seen seen;
    struct sequences sequences;
    struct producer_arrival *arrivals; /* on any replica, oldest first */
    size_t arrival_count;
    struct replica replicas[BROKERS_MAX];
    struct appender {
        int broker; /* number + 1; 0: nobody yet */
        unsigned life;
    } * claims; /* who appended in which leader epoch */
    /* What the newest metadata says. */
    int32_t partition_epoch, leader, leader_epoch;
    int32_t in_sync[REPLICAS_MAX], eligible[REPLICAS_MAX], members[REPLICAS_MAX];
    size_t in_sync_count, eligible_count, member_count;
    int64_t min_in_sync;
    bool recovering;
    struct loss losses[LOSSES_MAX];
    size_t loss_count;
    int64_t transactions_at_loss; /* begun before the last of them */
};

struct promise {
    struct sim_partition *partition;
    int64_t base;
    struct batch sent;
};

struct sim_transactional_id {
    struct sim_transaction *newest;
    int64_t input_end; /* of its committed transactions */
    /* From the coordinator's replica that has applied most. */
    int64_t applied;
    struct transaction_state state;
    struct participant *partitions;
    size_t partition_count;
};

enum { RECENT = 256 };

struct oracle {
    struct world *world;
    const struct swarm *swarm;
    struct sim_broker *brokers;
    void (*violated)(void *ctx, const char *id, const char *text);
    void *ctx;
    struct map partitions;                   /* struct sim_partition by id */
    struct sim_partition *recent[RECENT];    /* some of them, found sooner */
    int64_t looked[BROKERS_MAX][SIM_SHARDS]; /* applied metadata */
    struct promise *promises;
    /* By the number in a topic's name: */
    int64_t trimmed[10][32];
    int64_t retention[10][RETENTION_KINDS]; /* 0: none */
    int deletion_requests[10];              /* that have not deleted a topic yet */
    bool was_deleted[10];
    bool deletion_may_be_refused;
    int64_t deletions_applied; /* the newest metadata that was searched for them */
    struct clock_skew {
        int64_t least_ms, most_ms; /* of a wall clock against the true time, ever */
    } skews[BROKERS_MAX];
    moment voter_gone; /* by then the removal of a voter has arrived, or never will */
    bool wiped[BROKERS_MAX]; /* the metadata does not know its new disk yet */
    struct sim_partition *metadata;
    struct ballots *ballots;
    int level, level_at_start[BROKERS_MAX]; /* the highest in any image */
    bool amid;                              /* a turn */
    size_t promise_count, promise_capacity;
    uint64_t acked, leader_changes, unclean_elections;
    struct sim_transactional_id ids[TRANSACTIONAL_IDS];
    struct map transaction_batches; /* struct sim_transaction by each of its batches */
    int64_t transaction_count;
    struct mqtt_ledger *mqtt; /* or NULL */
};

/* Our own copy is behind: what we do not know of may be committed all the same. */
bool oracle_is_reading(const struct sim_partition *p);
/* It is on the disks of all replicas in sync. */
bool oracle_entry_is_safe(const struct sim_partition *p, const struct entry *e);

/* oracle_losses.c */

/* The metadata begins to say that its leader was elected uncleanly. */
void oracle_lose(struct oracle *o, struct sim_partition *p, int32_t leader,
                 int32_t epoch);
bool may_be_lost(const struct sim_partition *p, int64_t base, int32_t epoch);
/* The same of a batch whose epoch its producer was not told. */
bool was_perhaps_lost(const struct sim_partition *p, int64_t base, uint32_t crc);
/* Its copy counts: it is not on its way to an unclean leader's history. */
bool counts(const struct sim_partition *p, int32_t broker);
/* The metadata counts on its copy. */
bool must_hold(const struct sim_partition *p, int32_t broker);
/* From where this replica must become readable: its start, unless it has a damaged range
 * that all other replicas have deleted by retention. Then it is where theirs begin. */
int64_t oracle_readable_start(const struct sim_partition *p, int32_t broker,
                              const struct log *log);
/* What it lacks was taken from its disk, and it may not know that yet. */
bool is_excused(const struct replica *r);

struct sim_partition *oracle_partition(struct oracle *o, struct uuid topic,
                                       int32_t number);

/* ---- oracle_deletions.c ---- */

int64_t oracle_wall_ms(const struct oracle *o); /* the true time */
void oracle_note_clock(struct oracle *o, const struct sim_broker *b);
/* After the replica's new batches were read. */
void oracle_check_start(struct oracle *o, struct sim_partition *p,
                        const struct sim_broker *b);
/* A trim or retention may have deleted the records before this offset, and no others. */
int64_t oracle_deleted_before(const struct oracle *o, const struct sim_partition *p);
void oracle_follow_deletions(struct oracle *o, const struct image *image);

/* ---- oracle_starts.c ---- */

void oracle_check_replica_start(struct oracle *o, struct sim_partition *p,
                                const struct node *n, const struct partition *local);
/* For a partition with a leader. */
bool oracle_starts_agree(const struct oracle *o, const struct sim_partition *p,
                         char why[static 200]);

/* ---- oracle_producers.c ---- */

/* No replica had this batch before. */
void oracle_note_producer(struct sim_partition *p, const struct entry *e);
/* A replica may have loaded its table of producers, from its disk or its leader. */
void oracle_note_evictions(struct sim_partition *p, const struct log *log);
/* `e` has just been committed. */
void oracle_check_sequence(struct oracle *o, struct sim_partition *p,
                           const struct entry *e);

/* ---- compacted topics, oracle_keys.c ---- */

/* Whether `read` may stand where `committed` does. A read that passes many removed
 * batches returns one empty batch for them all; keys_judge checks that they may be
 * missing. */
bool oracle_entry_matches(const struct sim_partition *p, const struct entry *committed,
                          const struct entry *read);
/* Remember what is in a whole batch. */
void keys_note(struct entry *e, struct bytes batch);
void keys_committed(struct sim_partition *p, const struct entry *e);
/* A record's key and value in short; never 0. */
uint64_t keys_digest(const struct record *r);
/* The same of a record in the batch; 0 if keys_note has not seen it. */
uint64_t keys_digest_at(const struct entry *e, int64_t offset);
/* The record is a deletion, or a newer one with its key is committed. */
bool keys_is_obsolete(const struct sim_partition *p, const struct entry *e,
                      int64_t offset);
/* Somebody who asked for `from` was given this batch next. */
void keys_judge(struct oracle *o, const struct sim_partition *p, int64_t from,
                struct bytes batch);
/* It was read in a replica's log; in the end, what that comes to. */
void keys_read(struct replica *r, struct bytes batch);
void keys_finish(struct oracle *o, const struct sim_partition *p, int32_t broker);

/* ---- oracle_transactions.c, oracle_coordinators.c, oracle_ranges.c ---- */

void oracle_transaction_decided(struct oracle *o, int id,
                                const struct transaction_state *s);
/* `marker` is the last entry of the committed history. */
void oracle_marker_committed(struct oracle *o, struct sim_partition *p,
                             const struct entry *marker);
/* Call it before looking at the broker's partitions. */
void oracle_follow_coordinators(struct oracle *o, const struct sim_broker *b);
/* Of all brokers. A follower's request can commit a record, and release an answer, before
 * the coordinator's next turn. */
void oracle_refresh_coordinators(struct oracle *o);
/* The last entry of `log` has transactional records. */
void oracle_check_fencing(struct oracle *o, const struct sim_partition *p,
                          const struct history *log);
/* These two run at the end of a turn, after the replica's new batches were read. */
void oracle_check_open(struct oracle *o, struct sim_partition *p, const struct node *n,
                       const struct partition *local);
void oracle_check_ranges(struct oracle *o, struct sim_partition *p, int broker,
                         const struct partition *local);

/* ---- oracle_mqtt*.c; only if there are devices ---- */

/* Keeps the bytes of a batch that a device has sent. */
void oracle_mqtt_note(struct oracle *o, const struct sim_partition *p, struct entry *e,
                      struct bytes batch);
void oracle_mqtt_committed(struct oracle *o, const struct sim_partition *p,
                           const struct entry *e);
/* An unclean election has cut the committed history at `from`. */
void oracle_mqtt_lose(struct oracle *o, const struct sim_partition *in, int64_t from);
void oracle_mqtt_note_partition_counts(struct oracle *o, const struct image *image);
/* After each of its turns: its clock, and which brokers it takes for lost. */
void oracle_mqtt_note_broker(struct oracle *o, const struct sim_broker *b);

/* For a report; valid until the next call. */
const char *oracle_name(const struct sim_partition *p);
