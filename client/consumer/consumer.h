/* SPDX-License-Identifier: Apache-2.0
 *
 * The consumer inside. A *share* is one partition that it works on: what to fetch, how
 * far it has been handed out, done and committed. Shares come and go only on the
 * program's side (consumer_rebalance.c runs as a notice, from dispatch); reading,
 * heartbeats, commits and lookups go on by the engine. consumer.c opens and closes,
 * consumer_assign.c says what is read, consumer_poll.c hands it out, consumer_commit.c
 * commits (its requests are in consumer_commit_send.c), consumer_lookup.c finds out where
 * to begin, consumer_known.c notes which partitions are new, and consumer_read_errors.c
 * handles what keeps a partition from being read.
 *
 * Everything here is called with the engine's lock held, unless it says otherwise. */
#pragma once

#include "client/handle/client.h"
#include "client/consumer/fetcher.h"
#include "client/consumer/membership.h"
#include "client/consumer/patterns.h"
#include "client/consumer/progress.h"

enum share_stage {
    SHARE_ARRIVED,   /* the program does not know of it yet */
    SHARE_COMMITTED, /* what is committed must be looked up */
    SHARE_TIME,      /* the offset at `time_ms` must be looked up */
    SHARE_NO_OFFSET, /* auto.offset.reset=error: it waits for a seek */
    SHARE_READING,
};

struct share {
    SLIST_ENTRY(share) former;
    struct source source;
    struct uuid topic_id; /* of the topic that it is a part of; zero: not known yet */
    struct progress progress;
    enum share_stage stage;
    int64_t time_ms;          /* of LIST_OFFSETS: -2, -1, or a time */
    bool keeps_start;         /* the offset that is being looked up is to be committed */
    int64_t kept_start;       /* the last such offset; 0: none */
    int64_t reset_ms;         /* when the latest reset may list its offset */
    int64_t lookup_since_ms;  /* when that lookup began */
    enum status lookup_error; /* why its last attempt failed */
    bool is_new;              /* its topic was made again while it was read */
    int64_t rewound_sequence; /* commits up to this one are of records that were lost */
    bool committed_known;     /* before that, nothing is committed automatically */
    struct lookup *asks_committed; /* who is asking */
    struct lookup *asks_time;
    /* Where a rewind goes if the group has no offset: the last one known to be committed,
     * or the position at which reading began. -1: it has not. */
    int64_t rewind_offset;
    bool is_rewinding; /* `rewind_offset` replaces auto.offset.reset in this lookup */
    /* Becomes `rewind_offset` if `sent_outcome`, which may be NULL, is a commit. */
    int64_t sent_offset;
    struct transaction_outcome *sent_outcome;
    /* After the last record that was returned; 0 once a transaction has that offset. */
    int64_t unsent_end;
    int64_t returned_end; /* after the last record that was returned; 0: none */
    bool leaving;         /* to be given up; nothing is read any more */
    /* What the program has read of these is lost, and it does not know yet; `lost_to` 0:
     * nothing. */
    int64_t lost_from, lost_to;
    bool lost_is_bound; /* the loss begins at `lost_from` or anywhere after it */
    TAILQ_ENTRY(share) lost_link;
    int64_t told_end; /* the program was last told of this one; -1: none since a seek */
    bool has_queued_end;
    TAILQ_ENTRY(share) end_link;
    struct bytes key; /* in the map: see share_key */
    uint8_t key_bytes[];
};

/* One request of a commit, for its offsets from `begin` to `end`. */
struct commit_part {
    struct call call;
    struct commit *commit;
    size_t begin, end;
    int32_t member_epoch; /* it was sent under */
};

/* A commit. Owned by the consumer, or by who waits for it. Of one partition only one is
 * ever under way, so that an old one that is repeated cannot undo a newer one: a commit
 * waits for those before it, or takes their place where it says all that they said. */
struct commit {
    TAILQ_ENTRY(commit) link;
    struct leat_consumer *consumer;
    struct commit_part *parts; /* under way together */
    size_t part_count;
    leat_offset *offsets;
    const leat_offset **sorted; /* the same, by topic and partition */
    struct uuid *topic_ids;     /* one per offset; zero: whatever topic bears the name */
    int32_t *epochs;            /* of the records before them; -1: unknown */
    size_t count;
    struct arena memory;                    /* of all that, and of its texts */
    Leat__TransactionProducer *transaction; /* NULL: a plain commit */
    int64_t transaction_sequence;           /* among the requests of that producer */
    int64_t sequence; /* 0 in a transaction, whose offsets change no share's progress */
    int64_t deadline_ms;
    bool started, sent;
    struct commit *heir; /* has taken its place; its outcome is this one's */
    bool finished;
    int code;
    char text[256];
    /* One of these says what happens in the end; with none, nobody asks. */
    void (*done)(struct commit *commit); /* on the turner; frees */
    leat_commit_fn *fn;                  /* from dispatch */
    void *arg;
    bool awaited; /* somebody waits for `finished` and frees */
};

enum rebalance_step {
    REBALANCE_NONE,
    REBALANCE_COMMITTING, /* what the leaving shares have done */
    REBALANCE_COMMITTED,
};

struct leat_consumer {
    struct attachment attachment;
    struct leat_client *client;
    struct leat_conf *conf;
    struct fetcher fetcher;
    struct map shares; /* in the order in which they came */
    /* Those that went since the program's last call: it may still hold their names. */
    SLIST_HEAD(, share) former;
    struct map past_reads; /* past_reads.h */

    /* Who is inside. */
    unsigned depth;
    pthread_t owner;
    bool calling; /* the program's callback runs */
    pthread_t caller;
    bool evicted; /* the client is being closed: whoever is inside shall leave */
    bool closing;
    bool ended;  /* commits nothing more */
    bool silent; /* calls nobody back any more */

    /* Group. */
    bool grouped; /* there is a group.id */
    struct membership membership;
    char **topics; /* subscription, patterns among them */
    size_t topic_count;
    struct patterns patterns;
    const char **wishes; /* the topics that it means now; NULL: not known yet */
    size_t wish_count;
    struct map known;   /* what existed when the subscription began: consumer_known.c */
    bool known_matched; /* the patterns' first matches are in it */
    bool lost;          /* the shares are gone, and the program does not know yet */
    enum leat_rebalance parting; /* what it is to be told while we close; or 0 */
    bool is_parting;             /* from all partitions, so no rebalance goes on */
    bool defers_rebalance;       /* until the records of `out` are done */
    enum rebalance_step step;
    struct notice rebalance;
    leat_rebalance_fn *on_rebalance;
    void *on_rebalance_arg;

    /* Reading. */
    atomic_bool woken;
    struct notice arrived;          /* makes the client's descriptor readable */
    struct share *out;              /* whose records the program works on */
    int64_t out_since_ms;           /* 0: it works on nothing */
    int64_t waits_since_ms;         /* records or a rebalance for the program; 0: none */
    struct engine_timer idle_timer; /* max.poll.interval.ms */
    struct leat_batch *current;     /* what leat_consumer_next walks */
    uint32_t current_epoch;
    int64_t timed_since_ms, timed_count; /* the last batch, until the next is needed */
    int64_t record_ms;      /* that the program took for each of its records */
    bool has_lost_returned; /* the partition of the last poll's records has gone before
                               they were done */
    leat_end_fn *on_end;
    void *on_end_arg;
    TAILQ_HEAD(, share) ends; /* that the program is to be told of */
    int64_t turned_ms;        /* without a thread: when there last was I/O */

    /* Committing. */
    TAILQ_HEAD(commits, commit) commits; /* oldest first */
    size_t commit_count;
    int64_t commit_sequence;  /* of the newest one */
    struct commit *automatic; /* at most one of these at a time */
    bool commit_is_urgent;    /* the next one follows it at once */
    struct notice committed;  /* commits that the program is to hear of */
    struct engine_timer commit_timer;
    bool dropped_unsent; /* a share with an `unsent_end` was removed */

    /* Looking up. */
    TAILQ_HEAD(, lookup) lookups;
    struct engine_task lookup_task;
    struct engine_timer lookup_timer;
    struct cluster_listener listener;

    /* What the next poll reports. */
    leat_error error;
    bool failed;
    TAILQ_HEAD(, share) losses; /* those with a `lost_to` */
    char reset_warning[400];    /* for the log: the first offset out of range, */
    size_t reset_count;         /* and how many there were */
    int reported_code;          /* the same one is not told again within some seconds */
    int64_t reported_ms;
};

/* ---- consumer.c ---- */

/* Take the lock and go in; LEAT_E_BAD_STATE if another thread is inside. Without the
 * lock. */
int consumer_enter(leat_consumer *c, leat_error *error);
/* Go out and let go of the lock. */
void consumer_exit(leat_consumer *c);

/* Whether this thread is inside one of the program's callbacks. */
bool consumer_is_calling(const leat_consumer *c);
/* Around one of them; the lock is not held in between. */
void consumer_begin_callback(leat_consumer *c);
void consumer_end_callback(leat_consumer *c);

struct engine *consumer_engine(const leat_consumer *c);
struct share *consumer_share(const leat_consumer *c, const char *topic,
                             int32_t partition);
/* NULL without memory. */
struct share *consumer_add(leat_consumer *c, const char *topic, int32_t partition);
void consumer_remove(leat_consumer *c, struct share *s);
void consumer_remove_all(leat_consumer *c);
/* Before the share is removed, or follows a new topic of the same name. */
void share_end_read(leat_consumer *c, struct share *s);
/* The id of the topic that an offset from the program belongs to; zero: not known. */
struct uuid consumer_topic_of_offset(const leat_consumer *c, const leat_offset *o);
void consumer_forget_topics(leat_consumer *c);

/* A membership may be over, but the consumer goes on with another one. NULL is fine. */
void consumer_clear_fatal(leat_error *error);
/* Something the program should hear of, by the next poll. Repetitions are dropped. */
void consumer_report(leat_consumer *c, enum status status, const char *text,
                     const char *where, const char *what);

/* ---- consumer_read_errors.c ---- */

/* Set the fetcher's callbacks for all that is not a record. */
void consumer_watch_fetcher(leat_consumer *c);
/* consumer_report for a share that cannot be read; `text` may be empty. */
void share_report(leat_consumer *c, const struct share *s, enum status why,
                  const char *text);
/* The next of the shares' losses, if there is room for an error. */
void consumer_report_losses(leat_consumer *c);
/* Log the offsets that were out of range. Lets go of the lock meanwhile. */
void consumer_log_resets(leat_consumer *c);

/* ---- consumer_known.c ---- */

/* The subscription has changed, or its patterns match other topics. NO_MEMORY. */
STATUS_MUST_CHECK enum status consumer_known_add(leat_consumer *c);
/* The metadata are new. */
void consumer_known_update(leat_consumer *c);
void consumer_known_clear(leat_consumer *c);
/* With auto.offset.reset=latest: the partition was made after the subscription began. */
bool share_is_new(const leat_consumer *c, const struct share *s);

/* ---- consumer_assign.c ---- */

/* Be a member with the topics that the subscription means, if that is known. */
void consumer_join(leat_consumer *c);
enum status consumer_matched(struct patterns *p);

/* ---- consumer_poll.c ---- */

/* Give back what leat_consumer_next has not walked yet. Lets go of the lock meanwhile. */
void consumer_drop_current(leat_consumer *c);
void consumer_arrived(struct fetcher *f);
/* The records that were returned are done. */
void consumer_finish(leat_consumer *c);
/* Records of this share were returned, and are not done. */
bool consumer_works_on(const leat_consumer *c, const struct share *s);
/* Of any partition. No callback may run then: one that commits what was returned would
 * commit records that are not processed. */
bool consumer_is_in_batch(const leat_consumer *c);
void consumer_idle_timer(struct engine_timer *t);
/* Something waits for the program from now on; what did is taken. */
void consumer_waits(leat_consumer *c);
void consumer_is_served(leat_consumer *c);

/* ---- consumer_end.c ---- */

/* Its position or its high watermark has moved. */
void share_note_end(leat_consumer *c, struct share *s);
bool consumer_arrived_notice(struct notice *n, int max, int *ran);

/* ---- consumer_commit.c ---- */

/* Copy what is to be committed: `offsets`, or with NULL all that is done, in the shares
 * that are leaving only or in all. `*out` is NULL if there is nothing. */
STATUS_MUST_CHECK enum status commit_new(leat_consumer *c, const leat_offset *offsets,
                                         size_t count, bool automatic, bool leaving,
                                         struct commit **out);
/* Send it as soon as none before it is in the way. */
void commit_start(struct commit *commit, int64_t deadline_ms);
/* A new commit for the program; with nothing to commit, OK and NULL. */
int commit_ask(leat_consumer *c, const leat_offset *offsets, size_t count,
               struct commit **out, leat_error *error);
/* The outcome of an `awaited` commit, or TIMED_OUT. Releases the lock meanwhile. */
int commit_await(struct commit *commit, int64_t deadline_ms, leat_error *error);
/* Cancels. */
void commit_free(struct commit *commit);
/* Those that wait for others are looked at again. */
void consumer_commits_go_on(leat_consumer *c);
void consumer_commit_timer(struct engine_timer *t);
bool consumer_committed_notice(struct notice *n, int max, int *ran);
/* One that is through, and the program has not heard of; or NULL. */
struct commit *consumer_untold(const leat_consumer *c);
/* Until those that the program waits to hear of have an outcome. Lets go of the lock
 * meanwhile. */
void consumer_await_commits(leat_consumer *c, int64_t deadline_ms);
/* Those that still have none are over, and the program hears of all. Lets go of the lock
 * meanwhile. */
void consumer_end_commits(leat_consumer *c, int64_t deadline_ms);
bool consumer_commits_by_itself(const leat_consumer *c);
/* An automatic commit is due now rather than at the end of its interval. */
void consumer_commit_soon(leat_consumer *c);
/* What became of another topic's offsets says nothing of this one's. */
bool share_is_of_topic(const struct share *s, struct uuid id);
/* Where the commit speaks of this partition; its `count` if it does not. */
size_t commit_index(const struct commit *commit, const char *topic, int32_t partition);
/* It is over, with `status` for all offsets, or with OK the code that each one has. */
void commit_end(struct commit *commit, enum status status, const char *text);

/* ---- consumer_commit_send.c ---- */

/* Split the offsets into requests. NO_MEMORY. */
STATUS_MUST_CHECK enum status commit_parts_init(struct commit *commit);
void commit_parts_release(struct commit *commit);
/* Send all parts; commit_end follows when they are answered. After a failure none is
 * under way. */
STATUS_MUST_CHECK enum status commit_send(struct commit *commit);
/* No part is under way afterwards. */
void commit_cancel(struct commit *commit);
/* As call_cause, of a part that is under way. */
const char *commit_cause(const struct commit *commit);

/* ---- consumer_lookup.c ---- */

/* Where the share goes on: an offset, or one of the LEAT_OFFSET_ constants. */
void share_begin(leat_consumer *c, struct share *s, int64_t offset);
/* What auto.offset.reset says. */
void share_reset(leat_consumer *c, struct share *s);
/* Metadata may have told of another topic under the old name: then the share is a part of
 * that one, and begins where the group stands there. */
void share_follow_topic(leat_consumer *c, struct share *s);
void lookup_cancel_all(leat_consumer *c);
/* The share asks for nothing any more. */
void share_ask_nothing(struct share *s);
void consumer_lookup_task(struct engine_task *t);
void consumer_lookup_timer(struct engine_timer *t);
void consumer_metadata(struct cluster_listener *l, enum status status);

/* ---- consumer_rebalance.c ---- */

bool consumer_rebalance(struct notice *n, int max, int *ran);
/* Call the program back about all shares that are `leaving`, or all that have ARRIVED.
 * Lets go of the lock meanwhile. NO_MEMORY: it was not called. */
STATUS_MUST_CHECK enum status consumer_tell(leat_consumer *c, enum leat_rebalance what);
/* Set what the membership tells us. */
void consumer_membership(leat_consumer *c);
/* All shares are gone already: the program will hear, and then we join again. */
void consumer_lose_all(leat_consumer *c);
void consumer_remove_leaving(leat_consumer *c);
void consumer_leave_all(leat_consumer *c);

/* ---- transaction_offsets.c ---- */

/* The group's offset for the share is `offset` now. */
void share_note_committed(struct share *s, int64_t offset);
/* Releases `sent_outcome`, and takes `sent_offset` if that is committed by now. */
void share_settle_sent(struct share *s);
