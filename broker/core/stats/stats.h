/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects figures of topics, groups and brokers from the whole cluster, as steps of a
 * gateway call. The result has only the topics and groups that the call's client may
 * describe, and lives until gateway_finish. It is no snapshot of one moment.
 *
 * A broker that is fenced, or leaves a request unanswered for
 * STATS_ANSWER_MS, is not asked again, and what only it knows is -1. */
#pragma once

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/gateway/call.h"
#include "broker/core/metadata/image.h"

enum {
    STATS_ANSWER_MS = 1000,
    STATS_WAIT_MS = 5000,   /* behind other collections */
    STATS_TOTAL_MS = 20000, /* for all requests of one collection */
};

/* How many items one slice of work handles, here and where results are written. */
extern uint32_t STATS_SLICE_ITEMS;

enum stats_part {
    STATS_BROKERS = 1 << 0,   /* every broker's totals */
    STATS_LOGS = 1 << 1,      /* offsets and sizes, from the leaders */
    STATS_TRAFFIC = 1 << 2,   /* per topic, from the brokers with a replica */
    STATS_GROUPS = 1 << 3,    /* with their lag in records */
    STATS_LAG_TIMES = 1 << 4, /* and in time */
    /* Logs and traffic of this broker's replicas only, and groups only if this broker is
     * their coordinator. The call's carrier needs no connection. */
    STATS_LOCAL = 1 << 5,
    STATS_OFFSETS = 1 << 6,        /* each partition of a group, and not only the sums */
    STATS_COMMITTED_ONLY = 1 << 7, /* a group has only partitions with a commit */
    /* For one group: only its topics are copied, internal ones too, and its coordinator
     * has GATEWAY_TIMEOUT_MS to answer. */
    STATS_ONE_GROUP = 1 << 8,
};

/* A shard runs few collections of each kind at a time. */
enum stats_kind {
    STATS_UNLIMITED, /* it has only brokers or STATS_ONE_GROUP, or the caller makes one at
                        a time */
    STATS_SMALL,     /* of one topic or group */
    STATS_LARGE,
    STATS_STREAMED, /* large, and kept while the client reads */
};

struct stats_partition {
    int32_t leader; /* -1: none */
    uint16_t replicas, in_sync;
    bool is_leader_preferred, is_under_replicated;
    int64_t start_offset, end_offset, size_bytes;
};

struct stats_topic {
    struct uuid id;
    const char *name;
    struct stats_partition *partitions;
    int32_t partition_count, under_replicated, offline;
    /* Sums, and the number of partitions that each covers. */
    int64_t records, size_bytes;
    int32_t records_known, sizes_known;
    struct traffic traffic;
    int32_t traffic_brokers;  /* that reported it */
    bool is_omitted;          /* for series.h */
    struct stats_topic *next; /* in the order of creation */
};

/* Of some partitions: their lag (proto/reader/lag.h), and the age of the oldest first
 * record behind a commit. A partition without one has no age: its consumer may have
 * started at the end. */
struct stats_lag {
    int64_t records, ms;
    size_t partitions, records_known;
    size_t committed, ms_known; /* partitions with a commit */
};

struct stats_offset {
    int32_t partition;
    int64_t offset; /* -1: none is committed */
    int64_t end_offset, lag, lag_ms;
    STAILQ_ENTRY(stats_offset) link;
};

struct stats_group;

/* One group in one topic. */
struct stats_group_topic {
    struct stats_group_topic_key {
        struct stats_group *group;
        struct stats_topic *topic;
    } key;
    STAILQ_HEAD(, stats_offset) offsets; /* with STATS_OFFSETS; by partition */
    int32_t last_partition;
    int64_t offset_sum;
    struct stats_lag lag;
    bool is_omitted; /* for series.h */
    struct stats_group_topic *next;
};

struct stats_group {
    const char *name, *state;
    uint32_t members;
    struct stats_group_topic *topics;
    struct stats_lag lag;
    bool is_omitted;          /* for series.h */
    struct stats_group *next; /* oldest first */
};

struct stats_question;

struct stats_broker {
    int32_t id;
    const char *address; /* HOST:PORT */
    bool is_fenced;
    enum stats_contact {
        STATS_NOT_ASKED,
        STATS_ANSWERED, /* so far; the totals are set by LOG_STATS */
        STATS_UNREACHABLE,
        STATS_UNSUPPORTED, /* it runs an older release */
    } contact;
    uint64_t disk_bytes, free_bytes, log_bytes; /* disk_bytes 0: not known yet */
    struct traffic traffic;

    /* private */
    struct stats *stats;
    STAILQ_HEAD(, stats_question) questions;
    size_t asked_count;               /* of the first questions */
    const struct gateway_step *asked; /* the request that is waited for, or NULL */
    int64_t asked_ms;                 /* mono */
    const struct stats_topic *latest; /* whose traffic was last asked for */
};

struct stats_filter {
    const char *name;   /* only this one; or NULL */
    const char *prefix; /* only names that begin with it; or NULL */
};

/* The caller sets the first members and zeroes the rest. */
struct stats {
    struct gateway_call *call;
    unsigned parts; /* enum stats_part */
    enum stats_kind kind;
    struct stats_filter topic_filter, group_filter;
    void (*then)(struct stats *s); /* once, in a later step */

    /* BUSY: it could not begin because of other collections. TIMED_OUT, SHUTTING_DOWN: it
     * ended early, through no fault of a broker that it asked. */
    enum status failure;
    struct stats_broker *brokers; /* by id */
    size_t broker_count;
    struct stats_topic *topics;
    struct stats_group *groups;
    bool has_coordinators; /* each partition of __groups that matters has a leader */
    bool asks_for_groups;  /* one of these leaders was to be asked */
    bool has_groups;       /* they have listed all of their groups */

    /* private */
    enum stats_stage {
        STATS_IDLE,
        STATS_READING_TOPICS,
        STATS_LISTING_GROUPS,
        STATS_ASKING_LOGS,
        STATS_DONE,
    } stage;
    struct gateway_cleanup cleanup;
    struct arena result_memory, round_memory;
    bool is_admitted, has_reserved;
    struct gateway_step *wait; /* while it is in its queue */
    TAILQ_ENTRY(stats) link;
    int64_t deadline_ms;
    size_t topic_position;
    struct stats_topic *unfinished; /* its partitions are being copied, */
    int32_t next_partition;         /* from this one on */
    struct map topics_by_id, topics_by_name, groups_by_name, group_topics;
    Leat__GroupStatsCursor group_cursor;
    bool has_group_cursor;     /* further pages follow */
    uint32_t group_partitions; /* a bit for each partition that has yet to be listed */
    int32_t coordinators[INTERNAL_PARTITIONS];
    bool is_split;
    size_t round_offsets;
    size_t busy_brokers;
};

/* The broker knows its cluster. The caller must not finish the call before `then`. */
void stats_collect(struct stats *s);

/* Whether further collections of its kind wait for this one to end. */
bool stats_has_waiters(const struct stats *s);

/* NULL if there is none of this id. */
struct stats_broker *stats_find_broker(const struct stats *s, int32_t id);
bool stats_has_failed(const struct stats_broker *b);

/* -1 unless it is known of all partitions. */
int64_t stats_lag_records(const struct stats_lag *lag);
int64_t stats_lag_ms(const struct stats_lag *lag);
