/* SPDX-License-Identifier: Apache-2.0
 *
 * The fetcher keeps records of many partitions at hand. A *source* is one partition that
 * it reads; every source that has room is asked for at its leader, many in one request,
 * which waits at the broker until there is something. What comes back waits in the source
 * until it is taken; meanwhile more is fetched, until fetch.buffer.bytes are in use.
 *
 * A source is in at most one request. A few requests may be under way to one broker, so
 * that a source that has just found room does not wait for idle ones to hear something.
 * Sources take turns: who was answered goes to the end of both queues. The buffer is
 * divided among the leaders, so that requests which wait at idle brokers leave room for
 * the others. fetcher.c sends requests, fetcher_answer.c applies their answers.
 *
 * Everything here is called with the engine's lock held. */
#pragma once

#include "client/consumer/batch.h"
#include "client/net/cluster.h"

struct fetch;

struct source {
    struct topic *topic;
    int32_t partition;
    bool paused;
    /* Another one makes buffered records stale: seek, pause, the end. No two sources ever
     * have the same. */
    uint32_t epoch;
    int64_t offset;         /* the next to ask for; -1: not known, so it rests */
    int32_t last_epoch;     /* of the record before it; 0: unknown */
    int64_t log_start;      /* of the last answer; -1 before */
    int64_t high_watermark; /* likewise; with read_committed the last stable offset */

    /* Private. */
    TAILQ_ENTRY(source) link;
    TAILQ_ENTRY(source) ready_link;
    bool ready;
    STAILQ_HEAD(, chunk) chunks;
    size_t buffered;
    int32_t replica;          /* that the leader has named for client.rack, */
    int64_t replica_until_ms; /* for so long */
    struct fetch *asked;      /* the request that it is in */
    size_t asked_at;
    int64_t not_before_ms;
    unsigned failures;
    int64_t failing_since_ms; /* 0: the last attempt succeeded */
    bool is_full;             /* it was passed over for its `buffered` */
    /* Its last answer had so many bytes, more than a whole one should have: it is fetched
     * alone, so that an answer has only one such batch. 0: it had not. */
    size_t oversized_bytes;
};

struct fetcher {
    struct cluster *cluster;
    const struct leat_conf *conf;
    struct budget *budget;
    uint32_t epoch;  /* the last one that was given out */
    size_t reserved; /* bytes that requests under way may bring */
    size_t lanes;    /* requests that it takes to ask for all sources; 0: to be counted */
    bool lacks_room;
    int64_t rack_after_ms; /* a replica has failed: until then all is read from leaders */
    int64_t
        held_since_ms; /* only the program's batches fill the buffer; 0: they do not */
    TAILQ_HEAD(sources, source) sources;
    struct sources ready; /* by ready_link */
    TAILQ_HEAD(, fetch) fetches;
    struct engine_task task;
    struct engine_timer timer; /* the first pause ends */
    struct cluster_listener listener;

    /* Something can be taken. */
    void (*arrived)(struct fetcher *f);
    /* An answer had a high watermark for the source, and no records. */
    void (*no_records)(struct fetcher *f, struct source *s);
    /* A source cannot be read: for a reason that retries do not remove, or for
     * request.timeout.ms by now. Runs again after each further attempt. `text` may be
     * empty. */
    void (*failed)(struct fetcher *f, struct source *s, enum status why,
                   const char *text);
    /* The log has no `offset`. It is asked for again unless this says where to go on. */
    void (*out_of_range)(struct fetcher *f, struct source *s);
    /* The log does not hold the record before `offset` that was read; the arguments are
     * those of read_position_rewind. Must say where to go on. */
    void (*diverged)(struct fetcher *f, struct source *s, int32_t epoch, int64_t end);
    /* `last_epoch` was unknown, and the log has `epoch` there. */
    void (*epoch_found)(struct fetcher *f, struct source *s, int32_t epoch);
    /* For request.timeout.ms nothing was fetched, because batches that the program has
     * not freed fill the buffer. Runs again while that lasts. */
    void (*blocked)(struct fetcher *f);
};

/* Set the callbacks afterwards. Nothing to release after NO_MEMORY. */
STATUS_MUST_CHECK enum status fetcher_init(struct fetcher *f, struct cluster *cluster,
                                           const struct leat_conf *conf);
/* All sources have been removed. Without the lock. */
void fetcher_release(struct fetcher *f);

/* Add a source that rests until fetcher_seek. The caller owns it. */
void fetcher_add(struct fetcher *f, struct source *s, struct topic *topic,
                 int32_t partition);
void fetcher_remove(struct fetcher *f, struct source *s);

/* Go on from `offset`, after a record of `epoch` (0: unknown), or rest (-1). What was
 * buffered or is under way is forgotten. */
void fetcher_seek(struct fetcher *f, struct source *s, int64_t offset, int32_t epoch);

/* The source whose turn it is to be read, or NULL. */
struct source *fetcher_next(struct fetcher *f);

/* Whether it has a chunk that fits into partition.fetch.bytes beside `bytes`. */
bool source_next_chunk_fits(const struct fetcher *f, const struct source *s,
                            size_t bytes);
/* Take its first chunk; it is the caller's, who may work on it without the lock, and then
 * gives back what is left of it. Between the two nothing else may be taken from this
 * source. If its epoch changed meanwhile, drop the chunk instead. */
struct chunk *source_take(struct fetcher *f, struct source *s);
void source_give_back(struct fetcher *f, struct source *s, struct chunk *rest);
void fetcher_drop(struct fetcher *f, struct chunk *rest);

/* The chunk that was taken could not be read: fetch it again from `offset`, after a
 * pause. */
void source_retry(struct fetcher *f, struct source *s, int64_t offset, int32_t epoch);

/* Append the header of a request for these sources (fetcher_request.c); unless it `waits`
 * it is answered at once. NO_MEMORY. */
STATUS_MUST_CHECK enum status fetch_request_pack(const struct leat_conf *conf,
                                                 const char *rack,
                                                 struct source *const *sources,
                                                 size_t count, size_t max_bytes,
                                                 bool waits, struct writer *out);
