/* SPDX-License-Identifier: Apache-2.0
 *
 * One round of reading a topic, for HTTP and MQTT: the fetch of one leader's partitions,
 * and what its results do to their positions. When to fetch is the caller's choice. */
#pragma once

#include "broker/core/gateway/call.h"
#include "broker/core/metadata/image.h"
#include "proto/reader/partition_reader.h"
#include "proto/reader/read_position.h"
#include "proto/record/iterate.h"

/* ---- the request ---- */

struct fetch_request {
    Leat__FetchRequest header;
    Leat__FetchTopic topic;

    /* private */
    struct gateway_call *call;
    const struct topic *known;
    int32_t leader;
    Leat__FetchTopic *topics;
    struct writer key; /* empty: it is not shared */
    struct arena scratch;
};

/* With room for `most` partitions. `name` and `id` are borrowed until the release. */
void fetch_request_init(struct fetch_request *q, struct gateway_call *c, int32_t leader,
                        const char *name, struct uuid *id, size_t most,
                        bool read_committed);
/* `epoch_retries` is the reader's count for that partition (struct fetch_reader). */
void fetch_request_add(struct fetch_request *q, int32_t partition,
                       const struct read_place *at, unsigned epoch_retries);
/* From now on it is a shared fetch (shared_fetch.h), with all that `header` says so far
 * as its key. Returns the step if it has joined one that is under way, or NULL. */
struct gateway_step *fetch_request_share(struct fetch_request *q, gateway_then *then);
struct gateway_step *fetch_request_send(struct fetch_request *q, int64_t wait_ms,
                                        size_t bytes_max, size_t partition_bytes_max,
                                        gateway_then *then);
void fetch_request_release(struct fetch_request *q);

/* Inside `then`. NULL if the fetch has failed. */
const Leat__FetchTopicResult *fetch_topic_result(const struct gateway_step *s);

/* ---- one partition's result ---- */

struct fetch_reader;

struct fetch_reader_ops {
    /* Whether the next batch is read. */
    bool (*has_room)(struct fetch_reader *r);
    /* A batch that `at` is about to pass, whatever its role. `decoded_bytes` is 0 unless
     * its records follow. */
    void (*batch)(struct fetch_reader *r, const struct read_batch *b,
                  size_t decoded_bytes);
    /* From `at` on. Another status than OK ends the reading before this record, so a
     * reader that returns one advances `at` after each record. AGAIN is not an error. */
    enum status (*record)(struct fetch_reader *r, const struct batch *b,
                          const struct record *record);
    /* The records of a batch cannot be read. OK passes the batch; otherwise that status
     * ends the reading. */
    enum status (*unreadable)(struct fetch_reader *r, const struct batch *b,
                              enum status status);
};

struct fetch_reader {
    const struct fetch_reader_ops *ops;
    struct node *node;
    struct uuid topic_id;
    struct read_place *at;
    unsigned *epoch_retries; /* fetches that failed because at->epoch is not known yet */
    bool rewinds_to_start;   /* as in fetch_rewind */
};

/* Moves `at` as `result` says: over its batches in `data`, to the log's start, or back to
 * a divergence. The status is the leader's error, or that of a batch. */
enum status fetch_take_result(struct fetch_reader *r, const Leat__FetchResult *result,
                              struct bytes data);

/* For a result with READ_DIVERGED. If the log has neither of the place's epochs, a reader
 * goes back to the log's start `to_start`, and else to where its last epoch began. */
void fetch_rewind(const struct node *n, struct uuid topic_id,
                  const Leat__FetchResult *result, bool to_start, struct read_place *at);
