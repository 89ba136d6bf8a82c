/* SPDX-License-Identifier: Apache-2.0
 *
 * A fetch, a consumer's or a replica's, asks several partitions for what is new since an
 * offset, and waits if that is not enough. It goes in rounds. A round reads what there
 * is, below the watermarks, hot parts inline and cold ones from disk, on each shard that
 * owns some of the partitions. If the round found enough, or something went wrong, or the
 * time is over, it becomes the answer; else what it found is let go (so that waiting pins
 * no memory), the fetch registers with its partitions and sleeps until one of them has
 * more.
 *
 * A round reads only what it has reserved: a client's on its connection (wire->allow),
 * any other consumer's as MEMORY_WORK. It begins with a small reservation, and takes
 * more only if that is free. Partitions take turns to lead a round. The lead's first
 * batch is returned whatever the limits (KIP-74): if it does not fit, its size is
 * reserved, and the round reads again.
 *
 * Before records go to a client, the wire is asked once more, with their size in the
 * carrier's `used.fetched`. If the client's quota does not cover them yet, the wire makes
 * the fetch wait, the records are released, and a new round follows. An allowance of 0
 * bytes means that the time was over first: the answer then has no records. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/records/records_inner.h"
#include "broker/core/shard/lease_confirm.h"
#include "storage/segment/transactions.h"

struct fetch;
struct fetch_group;
struct fetch_watch;

struct fetch_part {
    struct uuid topic_id;
    int32_t partition;
    int64_t offset;
    int32_t leader_epoch; /* that the asker knows; 0: unknown */
    int32_t last_epoch;   /* of the record before `offset`; 0 (a replica: -1): unknown */
    int64_t durable;      /* a replica: what it has on disk */
    int64_t own_start;    /* a replica: its log start */
    struct horizon own_horizon; /* a replica */
    bool counted;               /* a replica: its leader has taken note of it */
    bool is_unsettled;          /* `status` is no reason to answer before the deadline */
    bool doubts_producers;      /* a replica: see ReplicaFetchPartition */
    bool got_bad_batch;         /* a replica: at `offset`, and the log was not told yet */
    bool is_throttled;   /* a replica: gets no records in this round (send_throttle.h) */
    int64_t send_rate;   /* a replica: at which its bytes are charged; 0: not at all */
    size_t send_charged; /* a replica: bytes of this round */
    size_t bytes_max;
    size_t need; /* bytes without which its last read could not begin; or 0 */
    struct fetch_group *group; /* NULL: refused at the door, `status` says why */
    struct watcher watcher;
    bool is_same; /* nothing has happened to it since the last round: it was watched */

    /* What the last round found. */
    enum status status;
    int64_t high_watermark;
    int64_t unstable; /* a consumer: so far below that is the last stable offset */
    int64_t log_start;
    int64_t upto;   /* what it may be given ends here; more wakes it */
    bool is_beyond; /* a consumer: its position is past the log, or of a later epoch */
    bool diverges;
    int32_t diverging_epoch;
    int64_t diverging_end;
    int64_t snapshot_offset; /* a replica of a state machine: begin there */
    int64_t sparse_end, buried_end,
        clean_end;                      /* of compaction (storage/store/log/log.h) */
    struct horizon horizon;             /* a replica: of all replicas */
    struct retention_limits expired_by; /* a replica */
    int32_t previous_epoch;    /* a consumer: the `last_epoch` that it lacks; or 0 */
    int32_t preferred_replica; /* read there (optional_id.h); 0: here */
    struct log_read read;
};

/* The parts that one shard owns, and one round of reading them. */
struct fetch_group {
    struct errand errand;
    struct fetch *fetch;
    struct node *node; /* where it is read */
    unsigned shard;
    struct fetch_part **parts;
    size_t count;
    size_t first;            /* who is served first, in this round */
    struct fetch_part *lead; /* the first with records to read; or NULL */
    size_t budget;           /* bytes */
    size_t reading;          /* cold reads under way */
    size_t found;            /* bytes */
    size_t pending; /* about how many bytes its parts have, if bytes_min is above 1 */
    bool cut;       /* there is more than its bytes had room for */
    bool failed;    /* a part has something to say other than records */
    void (*done)(struct fetch_group *g);
    struct fetch_watch *watch; /* on another shard: who waits there for us */
};

struct fetch {
    struct request *request;
    struct node *node;
    struct fetch_part *parts;
    size_t count;
    struct fetch_group *groups;
    size_t group_count;
    struct fetch_part **slots; /* the parts by group */
    size_t away;               /* groups whose round is not over */
    size_t first_group;        /* in this round */
    struct fetch_part *lead; /* NULL, or the round reads again to give it `need` bytes */
    size_t need;
    size_t bytes_min, bytes_max;
    struct allowance allowance; /* for what this round reads */
    struct memory_hold hold;    /* MEMORY_WORK */
    struct memory_wait wait;
    struct lease_wait lease; /* before a part is told that it `is_beyond` */
    bool has_confirmed_lease;
    bool refused;         /* some part was, at the door */
    bool replica;         /* a follower asks, */
    int32_t node_id;      /* this one, */
    int64_t broker_epoch; /* as this process */
    bool wants_previous_epoch;
    bool read_committed;
    const char *rack; /* a consumer: where it stands; "": reads from leaders only */
    bool parked;      /* waits in the room (records_inner.h) */
    bool ready;       /* woken: look again at the end of the turn */
    bool last;        /* time is over: what the next round finds is the answer */
    struct timer deadline;
    TAILQ_ENTRY(fetch) parked_link;
    TAILQ_ENTRY(fetch) ready_link;
};

/* fetch_read.c: one round on the shard that owns the group. True when it is complete
 * already; else g->done comes later. */
bool fetch_read(struct node *n, struct fetch_group *g);
void fetch_read_release(struct fetch_group *g);

/* fetch_wait.c */
void fetch_park(struct fetch *f);
void fetch_unpark(struct fetch *f);
void fetch_wake(struct fetch *f);

/* fetch_look.c: what a part may be given now, before anything is read. `p` is its
 * partition, NULL if that is not here. */
void fetch_look(struct node *n, struct fetch_group *g, struct fetch_part *part,
                struct partition *p);

/* fetch_plan.c: take the request apart; false without memory. */
bool fetch_plan(struct node *n, struct fetch *f);
/* Room for `count` parts; then each is added, with its place among `topics`; then they
 * are dealt out to their groups. */
bool fetch_plan_begin(struct node *n, struct fetch *f, size_t count);
struct fetch_part *fetch_plan_add(struct node *n, struct fetch *f,
                                  const struct topic *topic, int32_t partition);
void fetch_plan_end(struct fetch *f);

/* fetch_answer.c: make the last round the answer. */
void fetch_answer(struct fetch *f);
/* The slices of all parts, in order, become the request's; false without memory. */
bool fetch_take_slices(struct fetch *f);

/* replica_fetch.c: the same for a replica. */
void fetch_answer_replica(struct fetch *f);

/* fetch.c */
struct fetch *fetch_new(struct node *n, struct request *r, uint32_t bytes_max);
void fetch_start(struct fetch *f, int64_t wait_ms);
void fetch_round(struct fetch *f);

/* The wire has allowed no records for this round. */
static inline bool fetch_is_over_quota(const struct fetch *f)
{
    return f->allowance.bytes == 0;
}

/* A consumer's fetch that another broker sends, for a damaged replica
 * (replication/repair_link.h). */
static inline bool fetch_is_for_repair(const struct fetch *f)
{
    return !f->replica && f->request->peer >= 0;
}
