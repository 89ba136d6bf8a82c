/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the partitions of one topic from their leaders, for a page of records
 * (page_route.c) or a stream of events (stream_route.c). There is one fetch at a time for
 * each partition, and one for all idle partitions of a leader. Streams at the same
 * position share that fetch and its output (reading_share.c). */
#pragma once

#include "broker/core/rest/cursor.h"
#include "broker/core/rest/record_job.h"
#include "proto/record/iterate.h"

enum { READING_BYTES = 1024 * 1024 }; /* of one fetch, and about as much of its output */

/* Offsets that the client has yet to be told of; none if `to` is 0. */
struct reading_range {
    int64_t from, to;
};

struct reading_partition {
    int32_t partition;
    unsigned epoch_retries; /* fetches that failed because at.epoch is not known yet */
    struct read_place at;
    struct reading_range skipped; /* deleted before they were read */
    struct reading_range rewound; /* read again, because the log has diverged */
    bool has_more;                /* by the last fetch */
    int64_t permitted_at; /* the version of the metadata at the last fetch of its own that
                             succeeded; or 0 */
    uint64_t advanced_at; /* reading.advances when `at` last moved */
    const struct gateway_step *fetch; /* or NULL */
};

struct reading;

struct reading_mode {
    const char *default_offset;
    /* The positions are known, or a wait for memory or quota is over: reading_fetch. */
    void (*resume)(struct reading *r);
    /* Appends a record to the response; its partition's offset is past it already. */
    void (*put)(struct reading *r, int32_t partition, const struct record *record);
    /* A fetch has ended. `status`: OK, or an error that may be gone at another attempt.
     */
    void (*fetched)(struct reading *r, enum status status);
    /* Another attempt would not help; finishes the call. */
    void (*fail)(struct reading *r, const struct rest_error *e);
    /* After reading_start_job: call->out has the records. Without `has_run` it has none,
     * because too many jobs wait, or for job->why. */
    void (*job_returned)(struct reading *r, bool has_run);
};

struct reading {
    struct rest_call *call;
    const struct reading_mode *mode;
    struct uuid topic_id;
    struct reading_partition *partitions; /* ascending */
    size_t count;
    /* The cursor's positions in partitions that this broker does not know yet. They are
     * passed on unchanged, or the next broker would read those from their start. */
    struct cursor_position *unknown;
    size_t unknown_count;
    bool has_all_partitions; /* it is not limited to one */
    bool embeds_json;        /* format=json */
    bool read_committed;
    struct record_filter filter;
    bool is_stream;      /* set by the mode */
    bool shares_fetches; /* set by the mode, whose `fetched` then flushes the call */
    int64_t records_left;
    /* Set by the mode: which leaders are asked. The first is that of partitions[first].
     */
    enum { ASK_ALL, ASK_FIRST, ASK_OTHERS } asks;
    size_t first;
    /* Of the partitions whose records were dropped, the one that has waited longest. */
    bool has_dropped;
    size_t dropped;
    bool is_paused;  /* set by the mode: what is fetched now is dropped */
    bool is_blocked; /* it waits for memory or quota; `resume` follows */
    size_t fetches;
    int64_t fetch_took_ms; /* the one that has ended last, unless it was shared */
    uint64_t advances;     /* counts the times that a position has moved */

    /* private */
    bool is_delayed;
    bool cursor_had_epochs; /* so the cluster has that level, even if this broker lags */
    size_t budget, share_count, share_bytes, decoded_bytes;
    size_t output_max;  /* no further record is added */
    size_t batch_bytes; /* of the latest batch that was read */
    struct allowance allowance;
    struct gateway_step *allowance_wait;
};

/* reading_start.c: finds the positions that the request asks for. `r` is zero but for
 * `call`, `mode` and `records_left`. Ends in mode->resume, or the call fails. */
void reading_start(struct reading *r);
/* Before it reads `count` partitions, or begins to wait for records. False: memory.limit
 * has no room for its state, and the call has failed. */
bool reading_admit(struct reading *r, size_t count, bool waits);

/* Fetches the idle partitions; with `only_with_more`, those known to have more. Does
 * nothing if the reading is blocked, and may block it. */
void reading_fetch(struct reading *r, int64_t wait_ms, bool only_with_more);
/* The same after ROUTE_RETRY_MS, through mode->resume. */
void reading_resume_later(struct reading *r);

/* reading_job.c. With `decode` or `where`, or any filter of a stream, records do not go
 * to mode->put but into call->job. False: the call has failed. */
bool reading_read_filters(struct reading *r, bool writes_events);
void reading_deliver(struct reading *r, const struct held_record *held);
/* False if no record is held, so that the positions are those behind call->out. Otherwise
 * the mode does nothing until mode->job_returned; what is fetched meanwhile is dropped.
 */
bool reading_start_job(struct reading *r);
bool reading_awaits_job(const struct reading *r);
/* Fails the call, after a job that has not run. */
void reading_fail_job(struct reading *r);
/* With the records that are held. */
size_t reading_output_bytes(const struct reading *r);

/* As an element or a document. */
void reading_put_record(struct reading *r, int32_t partition,
                        const struct record *record);
/* Also empties the range. */
void reading_put_range(struct reading *r, int32_t partition, struct reading_range *range);
/* A short cursor has no older epochs, so a rewind from it may repeat more records. */
void reading_put_cursor(const struct reading *r, bool is_short);
/* Whether cursors carry leader epochs, and those of committed offsets are used. */
bool reading_stores_epochs(const struct reading *r);
