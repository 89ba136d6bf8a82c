/* SPDX-License-Identifier: Apache-2.0
 *
 * This broker as a member of the cluster: it registers with the controller, whoever that
 * is, reports by heartbeats, and leaves in good order. A registration that the controller
 * does not know any more (STALE_BROKER_EPOCH) is made anew; a broker whose heartbeats
 * have not been answered for most of a session fences itself: it stops serving what only
 * a leader may say, because another may lead by now. A broker that is
 * the whole cluster is heard by itself, without heartbeats, until another one registers.
 */
#pragma once

#include "broker/core/cluster/clock_check.h"
#include "broker/core/cluster/log_faults.h"
#include "broker/core/shard/request.h"
#include "proto/base/prng.h"

struct image;
struct member_link;

struct member_options {
    const struct image *image;
    int32_t node_id;
    struct uuid incarnation;
    struct uuid directory;
    const struct listeners
        *told; /* where clients find it; may change: member_link_moved */
    const char *rack;
    bool doubtful;        /* replicas here may lack what was acknowledged last */
    int64_t metadata_end; /* of the metadata log at the start */
    int64_t heartbeat_ms;
    int64_t session_ms;
    struct prng random;
    /* The active controller, -1 if none is known. */
    int32_t (*controller)(void *ctx, struct endpoint *at);
    /* The quorum consists of this broker. */
    bool (*is_only_voter)(void *ctx);
    /* Add the replicas here that should not lead. */
    void (*faults)(void *ctx, struct log_faults *out);
    /* Where the logs of partitions without a leader end, sorted. */
    void (*tails)(void *ctx, struct log_faults *out);
    /* A part of it does not answer any more: others should lead what it leads. */
    bool (*is_stalled)(void *ctx);
    /* It can serve reads but not writes: others should lead whatever they can. */
    bool (*is_full)(void *ctx);
    /* peer_watch_report on the node. */
    void (*report_peers)(void *ctx, Leat__BrokerHeartbeatRequest *q, struct arena *arena);
    /* What is wrong here, for the controller; lives in `arena`. */
    Leat__Problems *(*problems)(void *ctx, struct arena *arena);
    /* Its deletion settings, packed in `arena`; empty if the metadata has them. */
    struct bytes (*deletion_settings)(void *ctx, struct arena *arena);
    /* node_call on the node. */
    void (*call)(void *ctx, struct peer_call *c);
    /* This broker was registered, fenced, unfenced, or may stop now. */
    void (*changed)(void *ctx);
    /* The controller has compared the wall clock as it was at `sent`. */
    void (*on_clock_comparison)(void *ctx, const struct clock_comparison *c,
                                struct instant sent);
    void (*on_log)(void *ctx, int level, const char *event, const char *text);
    void *ctx;
};

struct member_link *member_link_new(const struct member_options *o, struct instant now);
/* After member_link_stop, and the wire has ended the last call. */
void member_link_free(struct member_link *m);

/* Another controller, or it is ready only now: what failed before may succeed. */
void member_link_controller_changed(struct member_link *m, struct instant now);
/* Records were applied: look whether something follows. */
void member_link_look(struct member_link *m, struct instant now);
/* Other logs than before do not open: the controller should know at once. */
void member_link_faults_changed(struct member_link *m, struct instant now);
/* Likewise of where this broker is. */
void member_link_moved(struct member_link *m, struct instant now);
void member_link_tick(struct member_link *m, struct instant now);
int64_t member_link_deadline(const struct member_link *m);

/* Ask the controller to take our leaderships away; `changed` once member_link_may_stop.
 */
void member_link_leave(struct member_link *m, struct instant now);
bool member_link_may_stop(const struct member_link *m);
/* How many doubts fit into one heartbeat. */
size_t member_link_doubts_max(void);
/* Gives up the registration and its lease at once. */
void member_link_unregister(struct member_link *m);
/* No calls from now on. */
void member_link_stop(struct member_link *m);

/* -1 before the first registration. */
int64_t member_link_epoch(const struct member_link *m);
/* Registered, and active by our own image. */
bool member_link_is_active(const struct member_link *m);
/* The only broker and the only voter: it sends no heartbeats. */
bool member_link_is_alone(const struct member_link *m);
/* Expiry of this broker's leadership lease (mono_ms). Before it the controller does not
 * fence this broker as silent. INT64_MIN: expired. Compare with the current time at each
 * use: the process may have been suspended. */
int64_t member_link_heard_until(const struct member_link *m);
/* Likewise, but a renewal counts only once the last lost leadership is applied. Until
 * then the one before holds, so that a hand-over does not interrupt other partitions. */
int64_t member_link_leads_until(const struct member_link *m);
/* Likewise, whatever metadata is applied. */
int64_t member_link_answered_until(const struct member_link *m);
/* Likewise, until when the settings in this broker's metadata count as current. That does
 * not need the other metadata, which a full disk may keep it from storing. */
int64_t member_link_settings_until(const struct member_link *m);
/* How much metadata the controller had applied when it last renewed the lease. */
int64_t member_link_controller_applied(const struct member_link *m);
/* The metadata was behind the controller's for 5 s without advancing, as on a disk with
 * no room for it, and has not caught up since. Heartbeats and the lease go on. */
bool member_link_has_stalled_metadata(const struct member_link *m);
