/* SPDX-License-Identifier: Apache-2.0
 *
 * A partition as its shard keeps it: the log, the role in which this broker holds it, the
 * high watermark, and everybody who waits for something to happen to it. Produce requests
 * wait for an offset to become safe; fetches wait for anything new. A partition begins
 * when the image tells of it and ends when its topic is removed or its replica moves
 * away; whoever still waits then hears of it.
 *
 * A leader knows of each replica how far its log is the same (what it fetched) and how
 * much of that is on its disk (what it acknowledged): records/leader.h. A follower is
 * fed by its shard's fetcher for that leader: replication/fetcher.h. Roles change only by
 * committed metadata, and each under its leader epoch. */
#pragma once

#include "broker/core/metadata/watermark.h"
#include "broker/core/records/strangers.h"
#include "proto/base/uuid.h"
#include "storage/store/store.h"
#include "proto/base/map.h"
#include "proto/record/marker.h"

struct image;
struct image_partition;
struct partition;

/* Somebody who wants to hear once everything before `upto` is safe. */
struct ack_waiter {
    int64_t upto;
    /* OK, or why it will never be. The waiter is not in the list any more when it runs.
     */
    void (*done)(struct ack_waiter *w, enum status status);
    TAILQ_ENTRY(ack_waiter) link;
    struct partition *partition; /* NULL: waits no more */
};

/* Somebody who wants to hear, once, of new records or of the partition's end. A replica
 * wants to hear of everything appended, a consumer of what is committed. */
struct watcher {
    /* Not registered any more when it runs; registers again later at the earliest. */
    void (*moved)(struct watcher *w);
    bool of_end; /* a replica */
    TAILQ_ENTRY(watcher) link;
    struct partition *partition; /* NULL: not registered */
};

enum ack { ACK_LEADER, ACK_ALL };

enum role { ROLE_NONE, ROLE_LEADER, ROLE_FOLLOWER };

struct leader;
struct machine;
struct epochs;
struct record_times;

/* What the metadata says of it; borrowed for the call. */
struct partition_news {
    int32_t node_id; /* this broker's */
    bool known;      /* the metadata knows this process, and speaks of it */
    const struct image *image;
    const struct image_partition *record;
    int32_t min_in_sync; /* of the topic, not above its replicas */
};

/* What a partition asks of its node. */
struct partition_host {
    /* Somebody should be in sync or not any more: leader_propose has something to say. */
    void (*wants_change)(void *ctx, struct partition *p);
    /* Somebody in sync lacks some of its log: leader_propose may have something to say
     * later, if that lasts. */
    void (*lags)(void *ctx, struct partition *p);
    /* It ends, and is in `isr_link`'s list. */
    void (*ends)(void *ctx, struct partition *p);
    /* It follows another leader, or none, now: tell the fetchers. */
    void (*follows)(void *ctx, struct partition *p);
    /* What it has on disk as a follower has grown: its leader should know. */
    void (*follower_durable)(void *ctx, struct partition *p);
    /* Its `conflict_epoch` has changed. */
    void (*conflict_changed)(void *ctx, struct partition *p, bool had_conflict);
    void *ctx;
};

/* What is being done about a damaged log (node/damage.c). */
struct healing {
    int64_t searched_ms; /* when all replicas were last asked for all ranges, in vain */
    int64_t retry_ms;    /* other replicas are not asked before */
    /* When a replica in sync last showed that a copy of the log would help, and in how
     * many consecutive rounds of questions one has. */
    int64_t elsewhere_ms;
    unsigned elsewhere_rounds;
    bool needs_copy; /* only a whole copy helps; it follows nobody until then */
    /* Before that copy, this broker's log is read up to here. INT64_MAX: it is intact. */
    int32_t checked_leader;
    int64_t checked_upto;
    int64_t checked_ms; /* of the last progress or warning; 0: it has not begun */
};

struct partition {
    struct uuid topic_id;
    int32_t number;
    struct log *log; /* NULL: could not be opened, because of `fault` */
    enum status fault;
    int64_t retry_ms;  /* without a log: when it is tried again */
    int64_t start_due; /* records before it were given up and must go; 0: none */
    /* Another replica's log start, at most `high_watermark` (replica_start.h). */
    int64_t peer_start, verify_retry_ms;
    struct retention_limits peer_limits;
    int64_t refused_start, refused_ms; /* a `peer_start` that was refused; 0: none */
    bool has_problems;                 /* node/replica_problems.c */
    int64_t fault_ms;                  /* without a log: since when */
    int64_t damaged_ms; /* since then the log lacks records; 0: it does not */
    struct healing healing;
    bool is_left_behind; /* last known to be neither in sync nor being added, or not known
                          */
    bool predates_start; /* it was assigned before this process registered */
    int32_t asked_epoch; /* the last leader epoch under which it asked its leader */
    int64_t unneeded_ms; /* since then nobody counts on such a log; 0: somebody does */
    struct machine *machine; /* a state machine over the log that hears of it, or NULL */
    const struct epochs
        *snapshot_epochs; /* with a machine: of what its snapshot covers */
    const struct partition_host *host;
    enum role role;
    int32_t leader_id; /* -1: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    int32_t in_sync_count;
    int32_t min_in_sync;
    bool recovering;        /* it was led uncleanly, and since then this log was not yet
                             * found to be its leader's: what was committed may be cut */
    int32_t reset_epoch;    /* the leader epoch under which the log last began anew */
    int32_t conflict_epoch; /* > 0: that epoch's leader lacks what is committed here */
    int64_t high_watermark; /* never above log_durable; by what this replica knows */
    int64_t told_watermark; /* follower: by its leader, perhaps above what is durable */
    int64_t epoch_start;    /* leader: the log's end when it was elected, */
    int64_t elected_ms;     /* and when it heard of that */
    struct strangers strangers;
    struct map registrations;          /* leader: registration.h */
    struct record_times *record_times; /* or NULL (record_time.h) */
    struct leader *leader;             /* leader: its view of the replicas; else NULL */
    void *following;  /* follower: the fetcher's part for it; else NULL */
    bool in_isr_list; /* replication/isr_link.h */
    TAILQ_ENTRY(partition) isr_entry;
    TAILQ_HEAD(ack_waiters, ack_waiter) waiting[2]; /* per enum ack, by offset */
    TAILQ_HEAD(, watcher) watchers[2];              /* per of_end */
};

/* Takes over `log`. What of it is committed is not known yet, unless this broker leads it
 * and is alone in sync. */
struct partition *partition_new(struct uuid topic_id, int32_t number, struct log *log,
                                const struct partition_host *host);
/* A log after all, for one that had none. */
void partition_adopt(struct partition *p, struct log *log);
/* Tell those who wait that it is over, and why; then the log is the caller's again. */
void partition_free(struct partition *p, enum status why);

/* What the metadata says about it now: lead, follow or neither. Old news, by its epochs,
 * changes nothing. */
void partition_update(struct partition *p, const struct partition_news *news,
                      struct instant now);

/* NOT_LEADER, STORAGE_FAILED, or OK when requests may be served. */
STATUS_MUST_CHECK enum status partition_ready(const struct partition *p);
/* Does whoever asks know the same leader? FENCED_LEADER_EPOCH or UNKNOWN_LEADER_EPOCH if
 * not. Clients need not say what they know: then they are not asked. */
STATUS_MUST_CHECK enum status partition_check_epoch(const struct partition *p,
                                                    int32_t known);
/* The leader's watermark has reached what was there when it was elected: what must know
 * everything committed may be asked. OFFSET_NOT_AVAILABLE if not. */
STATUS_MUST_CHECK enum status partition_settled(const struct partition *p);

/* The last stable offset: read_committed consumers get the records before it. */
int64_t partition_stable_end(const struct partition *p);

/* As the leader, of a log without a machine. */
void partition_append_marker(struct partition *p, struct marker marker, int64_t wall_ms);
/* The same with a number for marker_set_number. */
void partition_append_numbered_marker(struct partition *p, struct marker marker,
                                      int64_t number, int64_t wall_ms);

/* The log's durable end moved: move the watermark, tell those who waited. */
void partition_durable(struct partition *p, struct instant now);

/* Something was appended by us, the leader: followers that wait may have it, durable here
 * or not. */
void partition_appended(struct partition *p);

/* As the leader: something is new about a replica (records/leader.h). */
void partition_evidence(struct partition *p);
/* As a follower: the leader's watermark. */
void partition_told(struct partition *p, int64_t high_watermark);

/* The watermark is at least this, by the evidence that its owner has: moves it and tells
 * those who waited. Never back, never above log_durable. */
void partition_raise(struct partition *p, int64_t high_watermark);

/* As a follower: what it has is the beginning of its leader's log. */
void partition_matches(struct partition *p);

/* As a follower: its leader lacks records that are committed here. That holds until it
 * leads, or matches a leader. */
void partition_conflicts(struct partition *p);
/* The epoch of the newest record, or of the snapshot that replaces it; -1: unknown. */
int32_t partition_tail_epoch(const struct partition *p);
/* The leader epoch of the record before `offset`; 0 if the log does not tell. */
int32_t partition_epoch_before(const struct partition *p, int64_t offset);
/* The records before this offset are known to be committed, those that were deleted or
 * replaced by a snapshot included. */
int64_t partition_committed(const struct partition *p);

/* As a follower: a verified batch at the log's end; a cut; the log begins anew. The
 * machine, if there is one, hears of it. Cutting below the watermark is the caller's
 * crime, except while the partition recovers from an unclean election. */
void partition_append_replica(struct partition *p, const struct batch *b,
                              const uint8_t *data, struct instant now);
void partition_truncate(struct partition *p, int64_t offset);
/* Only without a machine: that is renewed by a snapshot. `producers` as for
 * store_log_restart. */
void partition_reset(struct partition *p, struct store *store, int64_t offset,
                     struct producers *producers);

/* A snapshot has replaced the machine's state and its log. */
void partition_renewed(struct partition *p, struct log *log, int64_t offset);

/* This broker stops: those who wait for other replicas will not hear of them here. */
void partition_stop(struct partition *p);

/* Another broker may lead by now: producers hear NOT_LEADER, consumers wake up. */
void partition_abandon_waits(struct partition *p);

void partition_await(struct partition *p, enum ack ack, struct ack_waiter *w);
void partition_forget(struct partition *p, enum ack ack, struct ack_waiter *w);
void partition_watch(struct partition *p, struct watcher *w);
void watcher_remove(struct watcher *w); /* no harm if it is not registered */
