/* SPDX-License-Identifier: Apache-2.0
 *
 * A produce request comes apart into parts, one batch for one partition each. Parts of
 * one shard form a group, which is appended there and waits there until all of it is
 * safe; the request is answered when its groups are home. Everything lies in the
 * request's arena; a group and its parts are touched only by the shard that has them.
 *
 * While the journal has no room for a group, it waits (room.h) before it is looked at:
 * the request's time-out counts for both waits together, and what did not find room in
 * time is not stored. The store copies a large group in steps, as it has memory. */
#pragma once

#include "broker/core/metadata/image.h"
#include "broker/core/records/records_inner.h"
#include "proto/record/survey.h"

struct produce;
struct produce_group;
struct produce_transaction;

/* A record that made its batch be refused. */
struct produce_blame {
    int32_t record;     /* its number in the batch */
    enum status status; /* INVALID_RECORD: no key; MESSAGE_TOO_LARGE, INVALID_TIMESTAMP */
    int64_t timestamp;
};

struct produce_part {
    struct uuid topic_id;
    int32_t partition;
    uint32_t topic; /* its place in the request */
    uint8_t *batch; /* NULL when `status` was known at the door */
    size_t batch_bytes;
    struct produce_group *group;
    struct ack_waiter waiter;

    enum status status;
    int64_t limit;      /* that the batch exceeded */
    const char *reason; /* a constant sentence for `status`, or NULL */
    bool needs_level;   /* MESSAGE_TOO_LARGE: for brokers of the release before */
    struct produce_blame *blames; /* malloc */
    size_t blame_count;
    bool is_verified;          /* `verified` says what came of it; if that is OK, */
    bool is_limited_by_memory; /* what it may decompress to */
    enum status verified;
    struct batch head; /* this is what the batch is like, */
    struct batch_records records;
    int64_t base_offset;
    int64_t log_start;
    int64_t append_ms; /* by the broker's clock, if the topic goes by it; 0 */
};

/* Records of a group that are looked into before it goes on. */
struct produce_look {
    struct work work;
    TAILQ_ENTRY(produce_group) link;
    size_t at; /* this part, */
    struct survey survey;
    struct memory_hold hold; /* for a codec's window, then for a large batch's copy */
    struct memory_wait wait;
    size_t window_max;
};

struct produce_group {
    struct errand errand;
    struct produce *produce;
    struct node *node; /* where it is appended */
    unsigned shard;
    struct produce_part **parts;
    size_t count;
    size_t appended, step_end; /* parts that are stored or refused; after the next step */
    size_t blamed;             /* records of all parts, */
    int64_t blame_bytes;       /* and what was looked at once more to find them */
    struct produce_transaction
        *transaction; /* NULL: the request has no transactional id */
    struct produce_look look;
    struct room_wait room; /* until the journal has some */
    size_t waiting;        /* parts that are not safe yet */
    bool awaits_replicas;  /* some of them do, */
    int64_t appended_us;   /* since this node_metrics_time_us */
    int64_t until_ms;      /* mono; then the client hears that its time is over */
    struct timer deadline;
};

struct produce {
    struct request *request;
    bool wait;
    bool is_restore; /* the batches come from a backup: produce_restore.h */
    enum ack ack;
    int64_t timeout_ms;
    struct produce_part *parts; /* in the order of the request */
    size_t count;
    size_t bytes; /* of all batches */
    struct produce_group *groups;
    size_t group_count;
    size_t away; /* groups that are not done */
};

/* produce_plan.c: take the request apart. INVALID_REQUEST with a sentence in `why`, or
 * THROTTLED without memory. */
STATUS_MUST_CHECK enum status produce_plan(struct node *n, struct produce *p,
                                           const char **why);

/* produce_plain.c: build batches of plain records, a part each, at `parts`; returns how
 * many (at most produce_plain_parts), or -1 without memory. */
size_t produce_plain_parts(const struct topic *topic, const Leat__ProducePartition *in);
int produce_plain(struct node *n, struct arena *arena, const struct topic *topic,
                  const Leat__ProducePartition *in, struct produce_part *parts);

/* produce_wait.c: append a group on this shard as soon as the journal has room. True when
 * nothing has to wait; else produce_group_done comes later. */
bool produce_begin(struct node *n, struct produce_group *g);
bool produce_enter(struct node *n, struct produce_group *g); /* it was looked into */
void produce_group_done(struct produce_group *g);

/* produce_look.c: are there compressed records that take long to be looked into, or is
 * the client's turn or the memory not there yet? Then produce_enter follows in a later
 * turn. */
bool produce_look_first(struct node *n, struct produce_group *g);
/* Batch and records are as they must be: part->head and part->records tell of them. */
enum status produce_verify(struct produce_part *part);

/* produce_transaction.c. For a request with a transactional id: gives each group its
 * `transaction`; false without memory. */
bool produce_transaction_plan(struct produce *p);
/* Registers the group's partitions. False: it waits for the coordinator, and then goes on
 * by itself. */
bool produce_transaction_register(struct node *n, struct produce_group *g);
/* The coordinator has refused the transaction, so its batches will not be sent again. */
bool produce_transaction_is_denied(const struct produce_group *g);
/* Whether a verified batch with the transactional attribute, or of a transactional
 * producer, may be appended now. */
enum status produce_transaction_admit(struct node *n, struct partition *p,
                                      struct produce_part *part);

/* produce_rules.c: what the topic demands of each record. INVALID_TIMESTAMP or
 * INVALID_RECORD, and part->blames says of which. */
enum status produce_apply_rules(struct produce_part *part, const struct topic *topic,
                                const struct topic_config *defaults, int64_t wall_ms);

/* produce_append.c: append the parts before `end` now, or refuse them with `refused`.
 * True when those were the last, and nothing has to wait until it is safe. */
bool produce_append(struct node *n, struct produce_group *g, size_t end,
                    enum status refused);
