/* SPDX-License-Identifier: Apache-2.0
 *
 * The part of <leat/leat.h>, which includes it, that manages a cluster: topics, settings,
 * groups, and what operators need. */
#ifndef LEAT_ADMIN_H
#define LEAT_ADMIN_H

#include <leat/leat.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- administration ------------------------------------------------------------------
 */

/* All of these wait for the answer, at most `timeout_ms`. Lists come back in a
 * leat_reply, which owns everything in it and is to be freed; its rows are read with the
 * accessor of the row's type (NULL past the end). */
typedef struct leat_reply leat_reply;

LEAT_API size_t leat_reply_len(const leat_reply *reply);
LEAT_API void leat_reply_free(leat_reply *reply);

/* The same calls without waiting: pass leat_async(client, done, arg) for the client. They
 * return LEAT_OK once they are under way, and `done` runs from a later dispatch, once,
 * with what the call would have returned; its rows are valid until `done` returns.
 * `timeout_ms` is then the time that it may take. What a call fills besides (offsets,
 * counts) must stay until then. If it does not return LEAT_OK `done` will not run.
 *
 *     leat_topic_delete(leat_async(client, deleted, NULL), "orders", 10000, &error);
 */
typedef void leat_done_fn(int code, leat_reply *reply, const leat_error *error,
                          void *arg);
LEAT_API leat_client *leat_async(leat_client *client, leat_done_fn *done, void *arg);

typedef struct leat_cluster_row { /* one row per broker */
    const char *cluster_id;       /* 32 hex digits */
    int32_t node_id;
    const char *host;
    uint16_t port;
    const char *rack;
    bool controller;
    const char *version;
} leat_cluster_row;

LEAT_API LEAT_MUST_CHECK int leat_cluster_describe(leat_client *client,
                                                   leat_reply **reply, int timeout_ms,
                                                   leat_error *error);
LEAT_API const leat_cluster_row *leat_reply_broker(const leat_reply *reply, size_t index);

typedef struct leat_connection_row { /* one row per address that the client knows */
    const char *host;
    uint16_t port;
    int32_t node_id;   /* -1: not known yet */
    const char *state; /* "ready", "connecting", "pause" before another attempt, "idle" */
    uint64_t connects, losses, requests, bytes_out, bytes_in;
    uint32_t in_flight;  /* requests that wait for an answer */
    uint32_t waiting;    /* and those that wait to be sent */
    int64_t answer_us;   /* how long answers take lately; fetches, which wait, left out */
    const char *failure; /* the last one; "" if there was none */
} leat_connection_row;

/* The client's own connections; asks nobody. */
LEAT_API LEAT_MUST_CHECK int leat_connections_describe(leat_client *client,
                                                       leat_reply **reply,
                                                       leat_error *error);
LEAT_API const leat_connection_row *leat_reply_connection(const leat_reply *reply,
                                                          size_t index);

typedef struct leat_partition_row { /* one row per partition */
    int code;                       /* the topic's or the partition's own failure */
    const char *topic;
    const char *topic_id; /* 32 hex digits */
    bool internal;
    int32_t partition;
    int32_t leader; /* -1: none */
    int32_t leader_epoch;
    const int32_t *replicas;
    size_t replica_count;
    const int32_t *in_sync;
    size_t in_sync_count;
    /* With `logs` asked for; else, or while no leader can be asked, -1 and 0. */
    int64_t log_start, high_watermark, log_end;
    uint64_t bytes;
    uint32_t segments;
    int64_t last_append_ms;
    const int32_t *eligible; /* not in sync, but hold everything committed (KIP-966) */
    size_t eligible_count;
    const int32_t *adding; /* replicas that a move brings */
    size_t adding_count;
    const int32_t *removing; /* and those that it takes away */
    size_t removing_count;
    int32_t min_in_sync; /* with fewer in sync acks=all is refused */
    int64_t copied;      /* with `logs`: up to there all of `adding` have it; else -1 */
    uint64_t upgrade_deletes; /* with `logs`: bytes that leat_cluster_upgrade deletes */
    /* With `logs`: where read_committed consumers stop, else -1; and the producer of the
     * oldest open transaction, else 0. */
    int64_t stable_offset, blocking_producer;
} leat_partition_row;

/* The partitions of these topics, or of all with NULL, 0. A topic that does not exist has
 * one row with its code and partition -1. */
LEAT_API LEAT_MUST_CHECK int leat_topics_describe(leat_client *client,
                                                  const char *const *topics, size_t count,
                                                  bool internal, bool logs,
                                                  leat_reply **reply, int timeout_ms,
                                                  leat_error *error);
LEAT_API const leat_partition_row *leat_reply_partition(const leat_reply *reply,
                                                        size_t index);

typedef struct leat_setting { /* key and value; NULL value: back to the default */
    const char *key;
    const char *value;
} leat_setting;

/* partitions and replication 0: the broker's defaults. */
LEAT_API LEAT_MUST_CHECK int leat_topic_create(leat_client *client, const char *topic,
                                               int32_t partitions, int32_t replication,
                                               const leat_setting *settings, size_t count,
                                               bool validate_only, int timeout_ms,
                                               leat_error *error);
LEAT_API LEAT_MUST_CHECK int leat_topic_delete(leat_client *client, const char *topic,
                                               int timeout_ms, leat_error *error);
/* New total of partitions (0: as it is) and settings, all or nothing. */
LEAT_API LEAT_MUST_CHECK int leat_topic_alter(leat_client *client, const char *topic,
                                              int32_t partitions,
                                              const leat_setting *settings, size_t count,
                                              bool validate_only, int timeout_ms,
                                              leat_error *error);
/* Give up records before `offset` (LEAT_OFFSET_LATEST: all) in each partition; `code` of
 * each row is filled, `offset` becomes the new start. */
LEAT_API LEAT_MUST_CHECK int leat_topic_trim(leat_client *client, leat_offset *offsets,
                                             size_t count, int timeout_ms,
                                             leat_error *error);

typedef struct leat_config_row {
    const char *key;
    const char *value;
    const char *fallback; /* the default in force */
    const char *origin;
    const char *type;
    const char *range;
    const char *text;
    bool dynamic;
} leat_config_row;

enum leat_resource {
    LEAT_BROKER,        /* `name` is ignored: the broker that answers */
    LEAT_TOPIC,         /* `name` is the topic */
    LEAT_TOPIC_OPTIONS, /* what may be set on topics */
};

LEAT_API LEAT_MUST_CHECK int leat_config_describe(leat_client *client,
                                                  enum leat_resource resource,
                                                  const char *name, leat_reply **reply,
                                                  int timeout_ms, leat_error *error);
LEAT_API const leat_config_row *leat_reply_config(const leat_reply *reply, size_t index);
/* Settings of the broker; for topics use leat_topic_alter. */
LEAT_API LEAT_MUST_CHECK int leat_config_alter(leat_client *client,
                                               const leat_setting *settings, size_t count,
                                               bool validate_only, int timeout_ms,
                                               leat_error *error);

/* The same on all brokers, also of what topics follow on which it is not set. */
LEAT_API LEAT_MUST_CHECK int leat_config_alter_all(leat_client *client,
                                                   const leat_setting *settings,
                                                   size_t count, bool validate_only,
                                                   int timeout_ms, leat_error *error);

/* `timestamp_ms`: LEAT_OFFSET_EARLIEST, LEAT_OFFSET_LATEST, or a time. Fills `offset` and
 * `code` of each row. */
LEAT_API LEAT_MUST_CHECK int leat_offsets_list(leat_client *client, int64_t timestamp_ms,
                                               leat_offset *offsets, size_t count,
                                               int timeout_ms, leat_error *error);

enum leat_offsets_flag {
    LEAT_OFFSETS_COMMITTED = 1, /* a partition ends at its last stable offset */
    /* LEAT_OFFSET_LATEST lies before the transaction markers at the end, and with
     * LEAT_OFFSETS_COMMITTED also before the aborted records there. */
    LEAT_OFFSETS_AFTER_LAST_RECORD = 2,
};

/* As leat_offsets_list, with any of these flags. */
LEAT_API LEAT_MUST_CHECK int leat_offsets_list_with(leat_client *client,
                                                    int64_t timestamp_ms, unsigned flags,
                                                    leat_offset *offsets, size_t count,
                                                    int timeout_ms, leat_error *error);

typedef struct leat_group_row {
    const char *group;
    const char *state; /* "empty", "reconciling", "stable"; also "joining", "syncing" */
    const char *assignor;
    int32_t epoch;
    uint32_t members;
    const char *protocol_type; /* of Kafka's clients ("consumer", "connect"), or "" */
} leat_group_row;

LEAT_API LEAT_MUST_CHECK int leat_groups_list(leat_client *client, leat_reply **reply,
                                              int timeout_ms, leat_error *error);
LEAT_API const leat_group_row *leat_reply_group(const leat_reply *reply, size_t index);

typedef struct leat_member_row {
    const char *group;
    const char *group_state;
    int32_t group_epoch;
    const char *assignor;
    int32_t coordinator;
    const char *member_id; /* NULL: the group has no members, this row is the group's */
    const char *client_id;
    const char *host;
    int32_t epoch;
    int64_t heartbeat_age_ms;
    int32_t session_timeout_ms;
    const leat_partition *assigned;
    size_t assigned_count;
    const leat_partition *target;
    size_t target_count;
    const char *protocol_type; /* the group's, as in leat_group_row */
    const char *instance_id;   /* "" if it has none */
    /* These three are "" or 0 from brokers before 0.16.0. */
    const char *protocol;         /* the member's: "native", "classic" or "consumer" */
    const char *rebalance_reason; /* why the group last rebalanced; "" if not known */
    int64_t rebalance_ms;         /* when it did, in milliseconds since 1970 */
} leat_member_row;

LEAT_API LEAT_MUST_CHECK int leat_group_describe(leat_client *client, const char *group,
                                                 leat_reply **reply, int timeout_ms,
                                                 leat_error *error);
LEAT_API const leat_member_row *leat_reply_member(const leat_reply *reply, size_t index);

LEAT_API LEAT_MUST_CHECK int leat_group_delete(leat_client *client, const char *group,
                                               int timeout_ms, leat_error *error);
/* Deletes the committed offsets of these partitions. The reply has a
 * leat_group_offset_row for each, in their order; its `code` is GROUP_SUBSCRIBED if a
 * member reads the topic. */
LEAT_API LEAT_MUST_CHECK int leat_group_offsets_delete(leat_client *client,
                                                       const char *group,
                                                       const leat_offset *partitions,
                                                       size_t count, leat_reply **reply,
                                                       int timeout_ms, leat_error *error);

typedef struct leat_group_offset_row {
    const char *topic;
    int32_t partition;
    int code;
    int64_t offset; /* committed; -1: nothing. Of a reset: the new one */
    int64_t before; /* of a reset: the old one, -1 if none */
    const char *metadata;
    int64_t committed_ms;
} leat_group_offset_row;

/* What the group has committed. */
LEAT_API LEAT_MUST_CHECK int leat_group_offsets(leat_client *client, const char *group,
                                                leat_reply **reply, int timeout_ms,
                                                leat_error *error);
LEAT_API const leat_group_offset_row *leat_reply_group_offset(const leat_reply *reply,
                                                              size_t index);

enum leat_reset {
    LEAT_TO_EARLIEST,
    LEAT_TO_LATEST,
    LEAT_TO_TIME,   /* `value` in ms since 1970 */
    LEAT_TO_OFFSET, /* `value` */
    LEAT_SHIFT,     /* `value` records forward, or back when negative */
    LEAT_EXPLICIT,  /* the offsets in `partitions` */
};

/* Move the offsets of a group without members; `partitions` NULL, 0: all that it has
 * committed; a row with partition -1: the whole topic. The rows of `reply` are the plan,
 * which is also carried out unless `validate_only`. */
LEAT_API LEAT_MUST_CHECK int leat_group_reset(leat_client *client, const char *group,
                                              enum leat_reset to, int64_t value,
                                              const leat_offset *partitions, size_t count,
                                              bool validate_only, leat_reply **reply,
                                              int timeout_ms, leat_error *error);

typedef struct leat_transaction_row { /* a transactional id and its newest transaction */
    const char *transactional_id;
    /* "empty", "ongoing", "committing", "aborting", "committed" or "aborted" */
    const char *state;
    int64_t producer_id;
    int32_t producer_epoch;
    int32_t timeout_ms;
    int64_t started_ms; /* since 1970; -1: it has had no transaction */
    int64_t updated_ms;
    int32_t coordinator;
    uint32_t partition_count; /* 0 once it is finished */
    /* Only from leat_transaction_describe: the partitions without a marker yet, of topics
     * that the user may describe. Those of __groups stand for committed offsets. */
    const leat_partition *pending;
    size_t pending_count;
} leat_transaction_row;

/* The ids that the user may describe, sorted. Fails unless all coordinators answer. */
LEAT_API LEAT_MUST_CHECK int leat_transactions_list(leat_client *client,
                                                    bool only_unfinished,
                                                    leat_reply **reply, int timeout_ms,
                                                    leat_error *error);
/* One row: that of `transactional_id` or, if it is NULL, of `producer_id`. */
LEAT_API LEAT_MUST_CHECK int leat_transaction_describe(leat_client *client,
                                                       const char *transactional_id,
                                                       int64_t producer_id,
                                                       leat_reply **reply, int timeout_ms,
                                                       leat_error *error);
LEAT_API const leat_transaction_row *leat_reply_transaction(const leat_reply *reply,
                                                            size_t index);
/* Aborts another program's open transaction as its timeout would; fails if none is open.
 * Needs ALTER on the cluster. */
LEAT_API LEAT_MUST_CHECK int leat_transaction_force_abort(leat_client *client,
                                                          const char *transactional_id,
                                                          int timeout_ms,
                                                          leat_error *error);

typedef struct leat_mqtt_session_row {
    const char *client_id; /* any UTF-8, also control characters */
    const char *principal;
    const char *host; /* address and port of its last connection */
    int32_t node;     /* the broker that it is connected to; -1: it is offline */
    bool has_will;
    int64_t since_ms;  /* when it connected, or went offline; since 1970 */
    int64_t expiry_ms; /* how long it is kept after its connection has ended */
    int64_t in_flight; /* messages to it that it has not acknowledged */
    /* Records that its filters have not been tried on yet; -1: unknown. */
    int64_t backlog;
    size_t filter_count;
    /* Only from leat_mqtt_session_describe; NULL if there are none. */
    const char *const *filters;
} leat_mqtt_session_row;

/* All sessions, sorted by client id and principal: several users may have the same id.
 * Fails unless all coordinators answer. It needs DESCRIBE on the cluster and feature
 * level 4, as does the next function. */
LEAT_API LEAT_MUST_CHECK int leat_mqtt_sessions_list(leat_client *client,
                                                     leat_reply **reply, int timeout_ms,
                                                     leat_error *error);
/* One row, or LEAT_E_RESOURCE_NOT_FOUND. Of several users' sessions, this and
 * leat_mqtt_session_delete take the one that reserves the id, or else the first. */
LEAT_API LEAT_MUST_CHECK int leat_mqtt_session_describe(leat_client *client,
                                                        const char *client_id,
                                                        leat_reply **reply,
                                                        int timeout_ms,
                                                        leat_error *error);
LEAT_API const leat_mqtt_session_row *leat_reply_mqtt_session(const leat_reply *reply,
                                                              size_t index);
/* Closes the client's connection, and deletes its subscriptions and its will, which is
 * not published. Needs ALTER on the cluster. */
LEAT_API LEAT_MUST_CHECK int leat_mqtt_session_delete(leat_client *client,
                                                      const char *client_id,
                                                      int timeout_ms, leat_error *error);
/* The same for the session of one principal, as in "User:alice". NULL: as above. */
LEAT_API LEAT_MUST_CHECK int leat_mqtt_user_session_describe(
    leat_client *client, const char *client_id, const char *principal, leat_reply **reply,
    int timeout_ms, leat_error *error);
LEAT_API LEAT_MUST_CHECK int leat_mqtt_user_session_delete(leat_client *client,
                                                           const char *client_id,
                                                           const char *principal,
                                                           int timeout_ms,
                                                           leat_error *error);

/* ---- the cluster, for operators ------------------------------------------------------
 */

typedef struct leat_broker_row { /* one row per registered broker, up or not */
    int32_t node_id;
    const char *host;
    uint16_t port;
    const char *rack;
    const char *state; /* "active", "fenced" (silent), "stopping" */
    bool draining;
    bool voter; /* of the metadata quorum */
    bool controller;
    const char *version;
    int64_t broker_epoch;
    int64_t silent_ms; /* since its last heartbeat; -1: unknown */
    uint64_t replicas, leaders, out_of_sync;
    uint64_t homeless; /* replicas that no other broker could take now */
    uint64_t faulty;   /* replicas whose logs do not open; 0 while it is silent */
} leat_broker_row;

/* Counts over the whole cluster. */
typedef struct leat_cluster_health {
    int32_t controller_id; /* -1: none at the moment */
    int32_t controller_epoch;
    uint64_t topics, partitions;
    uint64_t leaderless;        /* partitions without a leader */
    uint64_t offline;           /* of these: no replica that could lead is up */
    uint64_t under_replicated;  /* fewer in sync than replicas */
    uint64_t under_min_in_sync; /* acks=all is refused */
    uint64_t moving;            /* on their way to other brokers */
} leat_cluster_health;

LEAT_API LEAT_MUST_CHECK int leat_brokers_describe(leat_client *client,
                                                   leat_reply **reply,
                                                   leat_cluster_health *health,
                                                   int timeout_ms, leat_error *error);
LEAT_API const leat_broker_row *leat_reply_broker_state(const leat_reply *reply,
                                                        size_t index);

/* Stands for broker 0 where 0 means "none": in leat_problems_describe_local and
 * leat_quorum_alter. Everywhere else its id is 0. */
enum { LEAT_BROKER_ZERO = -2 };

typedef struct leat_problem_row { /* something that is wrong, in one place */
    int32_t node_id;    /* the broker that it concerns, else the one that reports it */
    const char *kind;   /* "disk_full": as in the log and the metric leat_problems */
    const char *place;  /* "orders/3", "group billing"; "": the whole broker */
    int64_t since_ms;   /* since 1970 */
    const char *text;   /* what is wrong, and what was seen */
    const char *advice; /* what to do next */
    /* "warning": the cluster is healthy all the same; "degraded": data is damaged, or the
     * next failure may not be survived; "unavailable": requests fail now. */
    const char *severity;
    bool of_cluster; /* about the quorum, partitions or an absent broker */
} leat_problem_row;

/* All that the brokers say is wrong. `unlisted` (may be NULL): there are so many more. */
LEAT_API LEAT_MUST_CHECK int leat_problems_describe(leat_client *client,
                                                    leat_reply **reply,
                                                    uint64_t *unlisted, int timeout_ms,
                                                    leat_error *error);
/* What the broker that receives the request knows by itself, also if it cannot reach a
 * controller. One attempt is made; to choose the broker, use a new client with only its
 * address. `node_id` (may be NULL) is that broker's, or LEAT_BROKER_ZERO; 0 if it runs
 * 0.8.0 or older, and then the rows are those of leat_problems_describe. */
LEAT_API LEAT_MUST_CHECK int leat_problems_describe_local(
    leat_client *client, leat_reply **reply, uint64_t *unlisted, int32_t *node_id,
    int timeout_ms, leat_error *error);
/* Tells the controller that, of all active brokers, these do not answer at the addresses
 * that they advertise. It lists them as address_unreachable until the next report, for
 * five minutes at most. */
LEAT_API LEAT_MUST_CHECK int leat_unreachable_report(leat_client *client,
                                                     const int32_t *node_ids,
                                                     size_t count, int timeout_ms,
                                                     leat_error *error);
LEAT_API const leat_problem_row *leat_reply_problem(const leat_reply *reply,
                                                    size_t index);

typedef struct leat_diagnostics_row { /* the only row */
    const char *metrics;              /* the text of /metrics; "" unless requested */
    const char *const *log_lines;     /* JSON objects, audit lines too, oldest first */
    size_t log_line_count;
} leat_diagnostics_row;

/* The metrics and the newest `log_lines` (a broker keeps at most 1000) of the broker that
 * receives the request, also if it has no controller. One attempt is made; to choose the
 * broker, use a new client with only its address. Needs DESCRIBE_CONFIGS on the cluster.
 * Brokers up to 0.13 refuse it as an unknown request. */
LEAT_API LEAT_MUST_CHECK int leat_diagnostics_describe(leat_client *client, bool metrics,
                                                       uint32_t log_lines,
                                                       leat_reply **reply, int timeout_ms,
                                                       leat_error *error);
LEAT_API const leat_diagnostics_row *leat_reply_diagnostics(const leat_reply *reply,
                                                            size_t index);

/* The cluster's feature level says what brokers may write into logs and data directories.
 * During an upgrade older brokers run beside newer ones, so it stays what all of them
 * know; then it is raised, and there is no way back. */
typedef struct leat_level_row { /* the level in force, then those that could come */
    int level;
    bool in_force;
    const char *brings;  /* what changes with it */
    const char *missing; /* why it cannot be in force yet, and what to do; "": it can */
} leat_level_row;

LEAT_API LEAT_MUST_CHECK int leat_levels_describe(leat_client *client, leat_reply **reply,
                                                  int timeout_ms, leat_error *error);
LEAT_API const leat_level_row *leat_reply_level(const leat_reply *reply, size_t index);
/* Raise it; `level` 0: to the highest that the controller's release knows. What is in
 * force already is no error. */
LEAT_API LEAT_MUST_CHECK int leat_cluster_upgrade(leat_client *client, int level,
                                                  bool validate_only, int timeout_ms,
                                                  leat_error *error);

typedef struct leat_quorum_row { /* one row per node that follows the metadata */
    int32_t node_id;
    const char *directory_id; /* 32 hex digits */
    const char *host;
    uint16_t port;
    bool voter, leader;
    int32_t epoch;     /* of the quorum */
    int64_t log_end;   /* -1: not heard of */
    int64_t lag;       /* records behind the leader; -1: unknown */
    int64_t silent_ms; /* since its last fetch; -1: not heard of */
} leat_quorum_row;

LEAT_API LEAT_MUST_CHECK int leat_quorum_describe(leat_client *client, leat_reply **reply,
                                                  int timeout_ms, leat_error *error);
LEAT_API const leat_quorum_row *leat_reply_quorum(const leat_reply *reply, size_t index);
/* Add a broker to the voters, or take one out; 0: none; LEAT_BROKER_ZERO: broker 0. One
 * at a time. */
LEAT_API LEAT_MUST_CHECK int leat_quorum_alter(leat_client *client, int32_t add,
                                               int32_t remove, int timeout_ms,
                                               leat_error *error);

enum leat_broker_action {
    LEAT_DRAIN,   /* move leaderships and replicas away, and keep them away */
    LEAT_UNDRAIN, /* it may have some again */
    LEAT_REMOVE,  /* forget a broker that is down and holds nothing */
};

/* What is still to be moved goes to `replicas_left` and `leaders_left` (may be NULL). */
LEAT_API LEAT_MUST_CHECK int leat_broker_alter(leat_client *client, int32_t node_id,
                                               enum leat_broker_action action,
                                               bool validate_only,
                                               uint64_t *replicas_left,
                                               uint64_t *leaders_left, int timeout_ms,
                                               leat_error *error);

typedef struct leat_move {
    const char *topic;
    int32_t partition;
    const int32_t *replicas; /* the first one is the preferred leader; NULL: cancel */
    size_t replica_count;
    int64_t rate; /* bytes per second that a broker copies for moves at most; 0: any */
} leat_move;

typedef struct leat_outcome_row { /* one row per partition that was asked for */
    const char *topic;
    int32_t partition;
    int code;
    const char *text; /* why, if the code is not LEAT_OK */
    int32_t leader;
} leat_outcome_row;

/* Place partitions on other brokers, or cancel that. It goes on after the answer. */
LEAT_API LEAT_MUST_CHECK int leat_partitions_move(leat_client *client,
                                                  const leat_move *moves, size_t count,
                                                  bool validate_only, leat_reply **reply,
                                                  int timeout_ms, leat_error *error);

typedef struct leat_replica_list {
    const int32_t *replicas;
    size_t replica_count; /* 0: any */
} leat_replica_list;

/* As leat_partitions_move. `expected` is NULL, or has for each move the replicas that it
 * was planned from, in order and without those being removed. If the partition has
 * neither these nor the move's, that move is refused. Controllers before 0.10 do not
 * check. */
LEAT_API LEAT_MUST_CHECK int leat_partitions_move_checked(
    leat_client *client, const leat_move *moves, const leat_replica_list *expected,
    size_t count, bool validate_only, leat_reply **reply, int timeout_ms,
    leat_error *error);

/* Let the first replica lead; or, `unclean`, any replica that is up where there is no
 * leader: records that only the others have are lost. `partitions` NULL, 0: wherever that
 * changes something. */
LEAT_API LEAT_MUST_CHECK int leat_leaders_elect(leat_client *client, bool unclean,
                                                const leat_offset *partitions,
                                                size_t count, leat_reply **reply,
                                                int timeout_ms, leat_error *error);
LEAT_API const leat_outcome_row *leat_reply_outcome(const leat_reply *reply,
                                                    size_t index);

#ifdef __cplusplus
}
#endif
#endif
