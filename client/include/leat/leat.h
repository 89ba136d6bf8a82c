/* SPDX-License-Identifier: Apache-2.0
 *
 * libleat: publish to, subscribe to and manage a Leat cluster.
 *
 * The story. A *client* is one pool of connections to a cluster, with an I/O thread of
 * its own (the default) or none. *Producers* and *consumers* hang on a client, and so do
 * the administrative calls. Everything that the library wants to tell the program arrives
 * in callbacks, one at a time. They run only inside leat_client_dispatch,
 * leat_client_wait and the other calls that wait, on the thread that called these, never
 * on the library's own (log messages excepted). leat_client_fd is readable exactly while
 * something waits to be dispatched, so a client fits into any event loop.
 *
 * Ownership. `_open`/`_new` gives the caller an object to `_close`/`_free`. What a call
 * takes it copies, unless it says that it borrows. Pointers in a callback's arguments are
 * valid until the callback returns.
 *
 * Texts are UTF-8. A topic's name has 1 to 249 of [a-zA-Z0-9._-] and is neither "." nor
 * "..". What is otherwise is refused at once.
 *
 * Errors. Functions return LEAT_OK or a code; 0 < code are the broker's answers (Kafka's
 * numbers below 1000), code < 0 are the library's own. If a leat_error is given it says
 * what failed, where, and whether trying again makes sense; it needs no freeing. Running
 * out of memory is LEAT_E_NO_MEMORY, never an abort.
 *
 * Time. Every blocking call takes a time in milliseconds, -1 for any, and returns by its
 * end.
 *
 * Threads. All functions may be called from any thread at any time unless they say
 * otherwise. A consumer belongs to one thread at a time (leat_consumer_wakeup excepted).
 *
 * Callbacks. One may call anything but a close function and what reads records; flush and
 * wait, which would wait for other callbacks, return at once there.
 *
 * The end. A close function always frees, by its time, whatever other threads do: those
 * that wait are sent away, and a callback that is still running has its memory until it
 * returns. None begins afterwards. The object must not be used any more, also by the
 * threads that were sent away. Two things are not closed, and the functions say so with
 * LEAT_E_BAD_STATE or how many records wait: anything inside a callback, and a consumer
 * that another thread is using (wake that up first; closing the client ends it as well).
 *
 * After fork() the child may only close and free. */
#ifndef LEAT_LEAT_H
#define LEAT_LEAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define LEAT_API        __attribute__((visibility("default")))
#define LEAT_MUST_CHECK __attribute__((warn_unused_result))
#else
#define LEAT_API
#define LEAT_MUST_CHECK
#endif

/* ---- errors --------------------------------------------------------------------------
 */

/* The library's own codes, and the broker's codes that programs commonly ask for. The
 * full table is in PROTOCOL.md; numbers are never reused. */
enum leat_code {
    LEAT_OK = 0,
    LEAT_E_INVALID_ARGUMENT = -2,
    LEAT_E_NO_MEMORY = -3,
    LEAT_E_TIMED_OUT = -4,
    LEAT_E_QUEUE_FULL = -5,
    LEAT_E_CLOSED = -6,
    LEAT_E_AGAIN = -7,
    LEAT_E_UNREACHABLE = -8,
    LEAT_E_PROTOCOL = -9,
    LEAT_E_FORKED = -10,
    LEAT_E_NOT_ASSIGNED = -11,
    LEAT_E_RESOLVE = -12,
    LEAT_E_BAD_STATE = -13,
    LEAT_E_IO = -14,
    LEAT_E_MAYBE_PERSISTED = -20,
    LEAT_E_PURGED = -23,
    LEAT_E_TLS_FAILED = -24, /* a certificate was refused, for instance */
    LEAT_E_NO_OFFSET = -25,  /* only with auto.offset.reset=error */
    LEAT_E_OFFSET_OUT_OF_RANGE = 1,
    LEAT_E_CORRUPT_MESSAGE = 2,
    LEAT_E_UNKNOWN_TOPIC_OR_PARTITION = 3,
    LEAT_E_MESSAGE_TOO_LARGE = 10,
    LEAT_E_INVALID_TOPIC = 17,
    LEAT_E_RECORD_LIST_TOO_LARGE = 18,
    LEAT_E_UNKNOWN_MEMBER = 25,
    LEAT_E_TOPIC_AUTHORIZATION_FAILED = 29,
    LEAT_E_GROUP_AUTHORIZATION_FAILED = 30,
    LEAT_E_CLUSTER_AUTHORIZATION_FAILED = 31,
    LEAT_E_INVALID_TIMESTAMP = 32,
    LEAT_E_UNSUPPORTED_SASL_MECHANISM = 33,
    LEAT_E_ILLEGAL_SASL_STATE = 34, /* only one of broker and client wants a login */
    LEAT_E_TOPIC_EXISTS = 36,
    LEAT_E_INVALID_CONFIG = 40,
    LEAT_E_POLICY_VIOLATION = 44,
    LEAT_E_TRANSACTIONS_NOT_ALLOWED = 53, /* by ACLs, or by the cluster's version */
    LEAT_E_SECURITY_DISABLED = 54,
    LEAT_E_SASL_AUTHENTICATION_FAILED = 58,
    LEAT_E_NON_EMPTY_GROUP = 68,
    LEAT_E_GROUP_NOT_FOUND = 69,
    LEAT_E_INVALID_RECORD = 87, /* no key for a compacted topic, for instance */
    LEAT_E_PRODUCER_FENCED = 90,
    LEAT_E_RESOURCE_NOT_FOUND = 91, /* no such user, rule or quota */
    LEAT_E_TRANSACTION_ABORTABLE = 120,
};

typedef struct leat_error {
    int code;
    bool retriable; /* the same call may succeed later */
    bool fatal;     /* this object is of no more use: close it */
    char where[96]; /* "produce orders/3", "connect 127.0.0.1:9092" */
    char text[256]; /* one sentence */
} leat_error;

LEAT_API const char *leat_code_name(int code); /* "NOT_LEADER" */
LEAT_API const char *leat_code_text(int code); /* a sentence */
LEAT_API const char *leat_version(void);       /* "0.19.0" */

/* ---- data ----------------------------------------------------------------------------
 */

typedef struct leat_bytes {
    const void *data; /* NULL: null, which is not the same as empty */
    size_t len;
} leat_bytes;

typedef struct leat_header {
    leat_bytes name;
    leat_bytes value;
} leat_header;

enum {
    LEAT_PARTITION_ANY = -1,
    LEAT_OFFSET_LATEST = -1, /* after the newest record */
    LEAT_OFFSET_EARLIEST = -2,
    LEAT_OFFSET_COMMITTED = -1000 /* the group's, or else auto.offset.reset */
};

typedef struct leat_record {
    size_t size; /* sizeof(leat_record): lets the structure grow */
    const char *topic;
    int32_t partition;    /* sending: LEAT_PARTITION_ANY lets the partitioner choose */
    int64_t offset;       /* received records only */
    int64_t timestamp_ms; /* sending: 0 is now */
    leat_bytes key;
    leat_bytes value;
    const leat_header *headers;
    size_t header_count;
} leat_record;

typedef struct leat_partition {
    const char *topic;
    int32_t partition;
} leat_partition;

typedef struct leat_offset {
    const char *topic;
    int32_t partition;
    int64_t offset;       /* the next record to read; or a LEAT_OFFSET_ constant */
    const char *metadata; /* committed along with it; may be NULL */
    int code;             /* per-partition outcome, where a call reports one */
} leat_offset;

/* ---- configuration -------------------------------------------------------------------
 */

/* Keys and values as text, with Kafka's names and meanings where Kafka has them; sizes
 * and durations take units (64K, 30s). leat_conf_each lists every key. */
typedef struct leat_conf leat_conf;

LEAT_API leat_conf *leat_conf_new(void); /* NULL without memory */
LEAT_API void leat_conf_free(leat_conf *conf);
/* Unknown keys and impossible values are LEAT_E_INVALID_ARGUMENT, with the nearest key
 * or the permitted range in `error`. */
LEAT_API LEAT_MUST_CHECK int leat_conf_set(leat_conf *conf, const char *key,
                                           const char *value, leat_error *error);
/* Every key with its value, default and a sentence, in order. Passwords and tokens are
 * not shown: their value is empty. */
LEAT_API void leat_conf_each(const leat_conf *conf,
                             void (*each)(const char *key, const char *value,
                                          const char *fallback, const char *text,
                                          void *arg),
                             void *arg);
/* Where the library's own messages go: level 0 error, 1 warning, 2 info, 3 debug. By
 * default warnings and errors go to stderr. `log` may run on the library's thread, beside
 * other callbacks. There, too, calls that would wait return at once. */
LEAT_API void leat_conf_log(leat_conf *conf,
                            void (*log)(int level, const char *message, void *arg),
                            void *arg);

/* ---- client --------------------------------------------------------------------------
 */

typedef struct leat_client leat_client;

/* Copies `conf` (NULL: defaults). Does not connect: that happens when it is needed, and
 * again whenever a connection is lost. `bootstrap.servers` names the first brokers,
 * `client.threads` 0 asks for no thread: then I/O happens inside dispatch, and looking up
 * a host's name there takes as long as it takes. */
LEAT_API LEAT_MUST_CHECK leat_client *leat_client_open(const leat_conf *conf,
                                                       leat_error *error);
/* Close producers and consumers that are still open, then the connections. What callbacks
 * would begin meanwhile is refused with LEAT_E_CLOSED. LEAT_OK, or LEAT_E_TIMED_OUT when
 * somebody was still busy; freed either way. */
LEAT_API int leat_client_close(leat_client *client, int timeout_ms);

/* Readable while callbacks wait (or, without a thread, I/O): level-triggered. */
LEAT_API int leat_client_fd(const leat_client *client);
/* Run what waits, at most `max` callbacks, without blocking. Returns how many ran. */
LEAT_API int leat_client_dispatch(leat_client *client, int max);
/* Wait until something can be dispatched, dispatch it. Returns how many ran, 0 on
 * time-out. */
LEAT_API int leat_client_wait(leat_client *client, int timeout_ms);

/* What a client has done since it was opened. leat_connections_describe says more of each
 * connection. */
typedef struct leat_stats {
    size_t size;          /* sizeof(leat_stats): lets the structure grow */
    uint32_t connections; /* that stand now */
    uint64_t connects;    /* that came about */
    uint64_t losses;      /* that ended, or did not come about */
    uint64_t requests;
    uint64_t bytes_out;
    uint64_t bytes_in;
    uint64_t queued; /* records that producers took; */
    uint64_t delivered;
    uint64_t failed;
    uint64_t read; /* that consumers gave out */
    /* Of group members, that the coordinator accepted. A member for which this stands
     * still may have lost its partitions, and does not know yet. */
    uint64_t heartbeats;
} leat_stats;

/* `out->size` is the caller's. */
LEAT_API LEAT_MUST_CHECK int leat_client_stats(leat_client *client, leat_stats *out);

enum leat_event_kind {
    LEAT_CONNECTED = 1,
    LEAT_DISCONNECTED = 2, /* `error` says why */
    LEAT_UNCONNECTED = 3,  /* an attempt failed; there will be others as long as needed */
};

typedef struct leat_event {
    enum leat_event_kind what;
    const char *host;
    uint16_t port;
    int32_t node_id;         /* -1: not known yet */
    const leat_error *error; /* NULL: LEAT_CONNECTED */
} leat_event;

/* Be told what becomes of connections, from a later dispatch each; NULL: no more. Of
 * those that wait to be told the newest 1000 are kept. */
LEAT_API void leat_client_on_event(leat_client *client,
                                   void (*fn)(const leat_event *event, void *arg),
                                   void *arg);

/* ---- producer ------------------------------------------------------------------------
 */

typedef struct leat_producer leat_producer;

typedef struct leat_delivery {
    int code; /* LEAT_OK: acknowledged as `acks` demands */
    const char *topic;
    int32_t partition;
    int64_t offset; /* -1 when unknown (acks=none, failures) */
    int64_t timestamp_ms;
    void *arg;               /* what was given to leat_producer_send */
    const leat_error *error; /* NULL when code is LEAT_OK */
} leat_delivery;

typedef void leat_delivery_fn(const leat_delivery *delivery, void *producer_arg);
typedef int32_t leat_partitioner_fn(const char *topic, leat_bytes key, int32_t partitions,
                                    void *arg);

/* `conf` (NULL: the client's) gives acks, linger.ms, batch.bytes, compression.type,
 * buffer.bytes, delivery.timeout.ms, enable.idempotence, retry.backoff.ms, max.in.flight.
 * `delivered` may be NULL: then leat_producer_flush counts what failed. */
LEAT_API LEAT_MUST_CHECK leat_producer *leat_producer_open(leat_client *client,
                                                           const leat_conf *conf,
                                                           leat_delivery_fn *delivered,
                                                           void *producer_arg,
                                                           leat_error *error);

/* Records with a key go to (murmur2(key) & 0x7fffffff) % partitions, as Kafka's Java
 * client sends them; records without one stick to a partition until a batch is full. This
 * replaces that rule; set it before the first send. */
LEAT_API void leat_producer_partitioner(leat_producer *producer, leat_partitioner_fn *fn,
                                        void *arg);

/* Queue one record. LEAT_OK: `delivered` will run for it exactly once. LEAT_E_QUEUE_FULL:
 * buffer.bytes are in use; dispatch (leat_client_wait) and try again. The order of
 * records of one partition is kept, also through retries.
 *
 * A record whose acknowledgement was lost is sent again, and stored once all the same;
 * with enable.idempotence=false, or acks other than all, perhaps twice. A delivery that
 * fails with LEAT_E_MAYBE_PERSISTED may have been stored; with any other code it was
 * not. */
LEAT_API LEAT_MUST_CHECK int leat_producer_send(leat_producer *producer,
                                                const leat_record *record, void *arg,
                                                leat_error *error);

/* Send and wait for the outcome, dispatching meanwhile. `partition` and `offset` may be
 * NULL. LEAT_E_TIMED_OUT: the record was taken back, and may be sent again.
 * LEAT_E_MAYBE_PERSISTED: it is, or was, on its way; if it is sent again it may be stored
 * twice. */
LEAT_API LEAT_MUST_CHECK int leat_producer_send_sync(leat_producer *producer,
                                                     const leat_record *record,
                                                     int32_t *partition, int64_t *offset,
                                                     int timeout_ms, leat_error *error);

/* Send what lingers and dispatch until nothing is pending. Returns how many records still
 * are; without a `delivered` callback, also those that failed since the last flush. */
LEAT_API size_t leat_producer_flush(leat_producer *producer, int timeout_ms);
LEAT_API size_t leat_producer_pending(const leat_producer *producer);

/* Give up what waits to be sent, to one topic or, with NULL, to all: `delivered` runs for
 * it with LEAT_E_PURGED. What the cluster may have seen keeps its turn. Returns how many
 * records were given up. */
LEAT_API size_t leat_producer_purge(leat_producer *producer, const char *topic);

/* Flush, then fail what is left (its callbacks run). Returns how many records failed
 * here; without a `delivered` callback, since the last flush. An open transaction is
 * aborted if no record is pending after the flush and the coordinator is reached in time.
 * Otherwise it stays open until its timeout, or until a producer with its id starts. */
LEAT_API size_t leat_producer_close(leat_producer *producer, int timeout_ms);

/* ---- consumer ------------------------------------------------------------------------
 */

/* At least once is the automatic mode: a record counts as done when the program asks for
 * the next one (leat_consumer_poll, leat_consumer_next) or says so (leat_consumer_ack),
 * and only what is done is ever committed: every auto.commit.interval.ms, before
 * partitions are given up, and on close. A start that auto.offset.reset finds at `latest`
 * or by time counts as done, so that a restart skips nothing. */
typedef struct leat_consumer leat_consumer;
typedef struct leat_batch leat_batch;

enum leat_rebalance {
    LEAT_ASSIGNED = 1, /* these partitions are ours now; seeking is allowed */
    LEAT_REVOKED =
        2,         /* about to be given up; what is done was committed, if it could be */
    LEAT_LOST = 3, /* already taken away (the session expired): nothing to commit */
};

typedef void leat_rebalance_fn(leat_consumer *consumer, enum leat_rebalance what,
                               const leat_offset *partitions, size_t count, void *arg);

/* `conf` (NULL: the client's) gives group.id, auto.offset.reset (earliest, latest, error,
 * or
 * @<ms since 1970>), enable.auto.commit, session.timeout.ms, group.assignor, fetch sizes
 * and waits.
 *
 * With a group.instance.id a member can be restarted without a rebalance: closing it
 * stops it for a while, and until session.timeout.ms has passed its partitions wait for
 * whoever subscribes under the same id. To leave at once, assign nothing (NULL, 0)
 * before. */
LEAT_API LEAT_MUST_CHECK leat_consumer *leat_consumer_open(leat_client *client,
                                                           const leat_conf *conf,
                                                           leat_error *error);
/* A rebalance revokes no partition until its records that were returned are done. */
LEAT_API void leat_consumer_on_rebalance(leat_consumer *consumer, leat_rebalance_fn *fn,
                                         void *arg);

/* `fn` (NULL: none) runs from a dispatch, such as a poll's, when all records that a
 * partition had at its last fetch are done: once for each `end->offset`, which is the
 * next one to be written. To make that poll return, call leat_consumer_wakeup. */
typedef void leat_end_fn(leat_consumer *consumer, const leat_offset *end, void *arg);
LEAT_API void leat_consumer_on_end(leat_consumer *consumer, leat_end_fn *fn, void *arg);

/* Join the group and share the topics' partitions with its other members; replaces an
 * earlier subscription or assignment. Unless that happens in a callback, the rebalance
 * callback is told inside this call that the old partitions are revoked, done or not;
 * likewise in leat_consumer_assign. A topic that begins with ^ is a pattern, an extended
 * regular expression with \d, \w, \s and their capitals: "^orders-(eu|us)$" means all
 * topics that match, also those that are made later (they are found within
 * metadata.max.age.ms), but not the brokers' own. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_subscribe(leat_consumer *consumer,
                                                     const char *const *topics,
                                                     size_t count, leat_error *error);
/* Read exactly these partitions, from `offset` each, without a membership. With a
 * group.id commits still work as long as the group has no members. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_assign(leat_consumer *consumer,
                                                  const leat_offset *partitions,
                                                  size_t count, leat_error *error);

/* Wait for records; dispatches meanwhile. > 0: that many records of one partition are in
 * `*batch`, to be freed with leat_batch_free. 0: none in this time. < 0: -1, with `error`
 * filled; unless error.fatal just poll again. Polling is what keeps a group member alive:
 * one that works on records, or lets them wait, for longer than max.poll.interval.ms
 * leaves. LEAT_E_OFFSET_OUT_OF_RANGE: records that were read here were lost since, in an
 * unclean election; what is in their place comes next. A partition that cannot be read
 * for request.timeout.ms is an error, and so is a buffer full of batches that were not
 * freed (LEAT_E_QUEUE_FULL). A large record batch takes several polls. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_poll(leat_consumer *consumer,
                                                leat_batch **batch, int timeout_ms,
                                                leat_error *error);
LEAT_API size_t leat_batch_len(const leat_batch *batch);
LEAT_API const leat_record *leat_batch_at(const leat_batch *batch, size_t index);
/* Whether a transaction wrote that record. With read_uncommitted, the transaction may be
 * aborted or still open. */
LEAT_API bool leat_batch_is_transactional(const leat_batch *batch, size_t index);
LEAT_API void leat_batch_free(leat_batch *batch); /* from any thread */

/* One record at a time: valid until the next call on this consumer. 1, 0 or -1 as poll.
 */
LEAT_API LEAT_MUST_CHECK int leat_consumer_next(leat_consumer *consumer,
                                                const leat_record **record,
                                                int timeout_ms, leat_error *error);

/* This record and those before it in its partition are done. LEAT_E_NOT_ASSIGNED if the
 * partition was taken away meanwhile. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_ack(leat_consumer *consumer,
                                               const leat_record *record);

typedef void leat_commit_fn(const leat_offset *offsets, size_t count, int code,
                            void *arg);

/* Commit these offsets, or with NULL, 0 all that is done; waits and dispatches. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_commit(leat_consumer *consumer,
                                                  const leat_offset *offsets,
                                                  size_t count, int timeout_ms,
                                                  leat_error *error);
/* All records that were returned are done: commit them, and wait. LEAT_E_NOT_ASSIGNED
 * if the partition of the last poll was taken away meanwhile. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_commit_returned(leat_consumer *consumer,
                                                           int timeout_ms,
                                                           leat_error *error);
/* leat_consumer_commit without waiting: `committed` (may be NULL) runs once from a later
 * dispatch. A newer commit may take the place of older ones, which then have its outcome.
 * LEAT_E_QUEUE_FULL: 10000 of them are not told yet. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_commit_async(leat_consumer *consumer,
                                                        const leat_offset *offsets,
                                                        size_t count,
                                                        leat_commit_fn *committed,
                                                        void *arg);

/* Go on from another offset (or LEAT_OFFSET_EARLIEST, LEAT_OFFSET_LATEST). */
LEAT_API LEAT_MUST_CHECK int leat_consumer_seek(leat_consumer *consumer,
                                                const char *topic, int32_t partition,
                                                int64_t offset, leat_error *error);
LEAT_API LEAT_MUST_CHECK int leat_consumer_pause(leat_consumer *consumer,
                                                 const char *topic, int32_t partition,
                                                 bool paused);
/* The next offset that poll will return; LEAT_E_AGAIN while it is being looked up,
 * LEAT_E_NO_OFFSET while it waits for a seek. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_position(leat_consumer *consumer,
                                                    const char *topic, int32_t partition,
                                                    int64_t *offset);
/* Records between the position and the high watermark of the last fetch; LEAT_E_AGAIN
 * before the first one. With isolation.level=read_committed it ends at the last stable
 * offset. Markers and aborted records count until a poll has skipped them. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_lag(leat_consumer *consumer, const char *topic,
                                               int32_t partition, int64_t *lag);
/* What is assigned now, with positions: writes at most `max`, returns how many there are.
 * The topic names live until the next call on this consumer. */
LEAT_API size_t leat_consumer_assignment(leat_consumer *consumer, leat_offset *out,
                                         size_t max);

/* Make a poll in progress (or the next one) return 0 at once. Async-signal-safe. */
LEAT_API void leat_consumer_wakeup(leat_consumer *consumer);

/* Commit what is done, wait for commits that are under way, leave the group, free.
 * LEAT_OK, or why committing failed. */
LEAT_API int leat_consumer_close(leat_consumer *consumer, int timeout_ms);

/* ---- transactions --------------------------------------------------------------------
 */

/* A producer with a transactional.id sends only between begin and commit or abort.
 * Consumers with isolation.level=read_committed get all records of a transaction or none.
 * These functions, and the send functions of such a producer, fail in one of four ways:
 *
 * - error.retriable: it is not done yet. Call the same function again.
 * - LEAT_E_TRANSACTION_ABORTABLE: a record or an offset has failed, or the transaction
 *   has timed out. It cannot commit; abort it and begin another.
 * - error.fatal: close the producer. If a commit fails so, its outcome is unknown.
 * - LEAT_E_BAD_STATE: the call is out of order, or another of these functions is still
 *   waiting, also one that dispatched the calling callback. Nothing has changed. */

/* Once, before the first transaction. Fences earlier producers with the same id, and
 * aborts their open transaction. */
LEAT_API LEAT_MUST_CHECK int leat_producer_init_transactions(leat_producer *producer,
                                                             int timeout_ms,
                                                             leat_error *error);
/* Sends no request. */
LEAT_API LEAT_MUST_CHECK int leat_producer_begin(leat_producer *producer,
                                                 leat_error *error);
/* Add offsets of the consumer's group to the transaction: these, or with NULL, 0 the
 * positions after all records that the consumer has returned. The consumer needs
 * enable.auto.commit=false. The transaction must be aborted if this times out, or if the
 * consumer has lost a partition after returning records whose offsets were not sent. */
LEAT_API LEAT_MUST_CHECK int leat_producer_send_offsets(leat_producer *producer,
                                                        leat_consumer *consumer,
                                                        const leat_offset *offsets,
                                                        size_t count, int timeout_ms,
                                                        leat_error *error);
/* Flush, then commit; dispatches meanwhile. LEAT_OK: the outcome is durable. */
LEAT_API LEAT_MUST_CHECK int leat_producer_commit(leat_producer *producer, int timeout_ms,
                                                  leat_error *error);
/* Pending records fail with LEAT_E_PURGED, or LEAT_E_MAYBE_PERSISTED if they were in
 * flight. LEAT_E_BAD_STATE while the outcome of a commit request is unknown. */
LEAT_API LEAT_MUST_CHECK int leat_producer_abort(leat_producer *producer, int timeout_ms,
                                                 leat_error *error);
/* The code of the failure behind LEAT_E_TRANSACTION_ABORTABLE, until the next begin. */
LEAT_API int leat_producer_abort_cause(leat_producer *producer);

/* After an abort: each partition that was read goes back to the group's committed offset
 * or, without one, to the last offset that was committed through this consumer, or else
 * to where it began. Does not wait. */
LEAT_API LEAT_MUST_CHECK int leat_consumer_rewind(leat_consumer *consumer,
                                                  leat_error *error);

#ifdef __cplusplus
}
#endif

#include <leat/admin.h>
#include <leat/access.h>
#endif
