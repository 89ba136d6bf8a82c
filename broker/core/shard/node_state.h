/* SPDX-License-Identifier: Apache-2.0
 *
 * What the rooms of a node share: its options, the time, the metadata, the store, timers
 * and errands, and for each room one pointer to what that room alone looks into. What
 * only the node itself needs lies around this structure (node/inner.h). */
#pragma once

#include "broker/core/settings/choices.h"
#include "broker/core/shard/errand.h"
#include "broker/core/shard/memory_account.h"
#include "broker/core/shard/options.h"
#include "broker/core/shard/request.h"
#include "broker/core/shard/slices.h"
#include "proto/base/heap.h"
#include "proto/base/map.h"
#include "proto/base/prng.h"
#include "storage/segment/clock_steps.h"

struct controller;
struct coordinator;
struct dynamic;
struct fetch_sessions;
struct image;
struct lease_waits;
struct mqtt_shard;
struct producer_ids;
struct quorum;
struct records;
struct snapshot_link;
struct store;

enum { NODE_COORDINATORS = 16 };

/* Something that happens at a time unless it is stopped. */
struct timer {
    struct heap_node at;
    void (*fire)(struct node *n, struct timer *t);
};

void timer_set(struct node *n, struct timer *t, int64_t at_ms);
void timer_stop(struct node *n, struct timer *t);

struct node {
    struct node_options o;
    struct instant opened, now;
    struct image *image;
    struct store *store;
    struct prng random;
    bool stopping;
    bool failed; /* the disk allows no promise any more: no acknowledgement leaves */

    struct errand *errands; /* to this shard itself, for the end of the turn */
    struct errand **errands_last;
    struct slices slices; /* long work */
    int64_t worked;       /* bytes, in this turn, without a place there */
    struct heap timers;
    LIST_HEAD(, client_call) client_calls; /* peer.c */

    /* What shard 0 told about the cluster. */
    struct cluster_view {
        int32_t controller;
        struct endpoint controller_at;
        int64_t broker_epoch;
        int64_t registered_ms; /* mono: when it first had one; 0: not yet */
        int64_t controller_applied;
        /* Read only through lease.h. Times are monotonic; see cluster/member.h. */
        int64_t heard_until_ms, leads_until_ms, settings_until_ms;
        int64_t redirect_ms; /* from then on; 0: never */
        bool has_joined;
        struct failover { /* see peer_watch_failover */
            int32_t node_id;
            int64_t until_ms;
        } failover;
    } view;
    /* What shard 0 told about the wall clock (node/clock.h). */
    struct clock_view {
        bool has_reference;
        bool is_confirmed;    /* a clock that is close to the reference may delete */
        int64_t reference_ms; /* the best known wall time, minus monotonic time */
        struct clock_steps steps;
    } clock;

    struct listeners told; /* where clients find this broker (addresses.h) */
    struct records *records;
    struct coordinator
        *coordinators[NODE_COORDINATORS]; /* by partition; NULL: another shard's */
    struct snapshot_link *snapshot_links[NODE_COORDINATORS]; /* NULL until needed */
    uint64_t audited_requests;                               /* audit.h */
    struct stats_queue {                                     /* stats/stats_queue.c */
        TAILQ_HEAD(, stats) waiting; /* valid while `waiting_count` is not 0 */
        uint32_t waiting_count, running_count;
    } stats_queues[3];

    struct mqtt_shard *mqtt;       /* mqtt/shard.h; NULL until it is needed */
    struct map shared_fetches;     /* gateway/shared_fetch.h */
    struct memory_wait batch_wait; /* gateway/open_batch.c */
    struct memory_hold batch_hold;
    uint32_t batch_crc;   /* of the latest large batch, */
    size_t batch_exceeds; /* which decompresses to more than this */

    size_t charged[MEMORY_PARTS];

    /* Shard 0 only. */
    struct quorum *quorum;
    struct controller *controller;
    struct dynamic *dynamic;
    struct producer_ids *producer_ids;
    struct lease_waits *lease_waits; /* lease_confirm.c; NULL until it is needed */

    /* Kafka's, above the node: made when it is needed, and let go with the node. */
    struct fetch_sessions *fetch_sessions;
    void (*free_fetch_sessions)(struct fetch_sessions *s);

    /* What rooms ask of the node above them: */
    void (*serve)(struct node *n, struct request *r,
                  struct instant now);        /* its own call */
    void (*settings_changed)(struct node *n); /* this broker's: tell all shards */
};

/* The active controller, -1 if none is known. */
int32_t node_controller(const struct node *n, struct endpoint *at);
/* Of this broker's registration, -1 before the first. */
int64_t node_broker_epoch(const struct node *n);
/* This shard lacks metadata that the controller had at the last heartbeat. */
bool node_image_is_behind(const struct node *n);
/* This shard's metadata includes the registration of this process, and so everything that
 * was committed before the start. */
bool node_is_known(const struct node *n);
/* The feature level in force. Until node_is_known it is at least the level that the data
 * directory's format proves. `image->level` is for code that runs only after that. */
int node_level(const struct node *n);
/* False while replaying the metadata may still raise node_level. No answer may deny a
 * feature then: clients keep such answers. */
bool node_level_is_known(const struct node *n);

/* `now` for timestamps that are replicated. While this broker's clock is known to be
 * behind, it has the cluster's wall time: other brokers would expire the data early. */
struct instant node_stamp_time(const struct node *n);

static inline struct memory_shard *node_memory(const struct node *n)
{
    return memory_account_shard(n->o.memory, n->o.shard);
}

/* For durations in metrics only. */
int64_t node_metrics_time_us(const struct node *n);

/* Ask a broker, this one perhaps, as wire->call does. */
void node_call(struct node *n, struct peer_call *c);
/* The same for a call that a client waits for. */
void node_call_for_client(struct node *n, struct peer_call *c);
/* Those that went to other brokers up to `sent_ms` end now, as TIMED_OUT. */
void node_abandon_client_calls(struct node *n, int64_t sent_ms);

void node_log(struct node *n, enum log_level level, const char *event, const char *format,
              ...) __attribute__((format(printf, 4, 5)));
