/* SPDX-License-Identifier: Apache-2.0
 *
 * What the controller's files share: the controller, the sessions of the brokers, and the
 * task, a decision on its way: asked for by a request or by the controller itself,
 * decided on the newest image, committed, answered. */
#pragma once

#include "broker/core/cluster/controller.h"
#include "broker/core/cluster/log_faults.h"
#include "broker/core/metadata/min_in_sync.h"
#include "broker/core/metadata/elect.h"

struct broker_ids {
    int32_t *list;
    size_t count;
};

/* A broker as the controller hears it. Soft. */
struct session {
    int32_t node_id;
    int64_t heard_ms;
    int64_t applied;
    bool is_stale; /* its present process started on a copy that was recognised as old */
    int64_t former_applied; /* `applied` when its present process registered */
    int64_t left; /* what others must have applied before it stops; -1: not known yet */
    struct log_faults faults;    /* by its newest heartbeat: logs that do not open, */
    struct log_faults conflicts; /* logs with committed records that a leader lacks, */
    struct log_faults doubts;    /* and doubtful ones, */
    bool has_more_doubts;        /* `doubts` holds only the first of them */
    bool omits_doubts;           /* and none about partitions that had a leader */
    struct log_faults tails;     /* where its logs of partitions without a leader end */
    bool reports_tails;          /* its release does, and the missing ones will follow */
    bool is_full;
    struct broker_ids unconfirmed, unreachable; /* by its newest heartbeat */
    int64_t resumed_ms;    /* its last heartbeat that was overdue, or its first */
    int64_t active_offset; /* metadata that includes its activation; 0: not by us */
    int64_t reachable_ms;  /* since when it is active, and not reported as unreachable */
    int64_t doubted_ms;    /* since when; INT64_MAX: there are none, or no more waiting */
    bool told;             /* there was such a heartbeat; else it may be in doubt, too */
    uint8_t *problems;     /* by its newest heartbeat, a packed leat.Problems */
    size_t problems_bytes;
    bool reports_time;       /* its newest heartbeat had a wall time, */
    int64_t clock_offset_ms; /* which was this much more than our monotonic time */
    /* Processes: whose place the registered one has taken, who runs beside it on a copy
     * of its directory, and who was last told why it is not let in. */
    struct uuid former, second, refused;
};

struct task;

struct controller {
    struct controller_options o;
    bool active;
    bool stopped;
    struct instant now;
    struct session *sessions; /* by node id */
    size_t session_count;
    int64_t active_ms;    /* when it became the controller */
    int64_t balance_ms;   /* when leaders go home next */
    int64_t look_ms;      /* when the gauges may be looked at next */
    int64_t gauged;       /* the image that they show */
    int64_t seen;         /* the image at which there was nothing to do */
    int64_t seen_minimum; /* min.insync.replicas of the configuration, then */
    /* The default min.insync.replicas that all topics follow; value -1: not checked. */
    struct min_in_sync min_in_sync_followed;
    struct task *busy; /* our own task under way; one at a time */
    unsigned tasks;    /* all of them */
    struct prng random;
};

/* Embedded in what it is about; from the request's arena, or our own. */
struct task {
    struct proposal proposal;
    struct controller *controller;
    struct request *request; /* NULL: our own wish */
    struct arena arena;      /* without a request */
    struct map claimed;      /* during `decide`: see task_claim_partition */
    /* Write records; the status refuses the request. */
    enum status (*decide)(struct task *t, struct change *c);
    /* Committed: answer. Not called when it was refused. */
    void (*finish)(struct task *t);
    void (*release)(struct task *t); /* our own: free it */
};

/* For a request: `t` comes from its arena. */
void task_start(struct controller *c, struct request *r, struct task *t);
/* Our own: `t` is ours to release. */
void task_start_own(struct controller *c, struct task *t);
/* In `decide` of a request. False if it has named the partition before, or without memory
 * (the change fails then). Each record is derived from the same image, so a second one
 * for a partition could lower its leader epoch, and no broker could apply that. */
bool task_claim_partition(struct task *t, struct change *change,
                          const struct image_partition *p);
/* How many replicas the brokers' own topics shall have now. */
int32_t controller_internal_replication(const struct controller *c);

struct session *controller_session(struct controller *c, int32_t node_id);
/* NULL if it has none. */
const struct session *controller_find_session(const struct controller *c,
                                              int32_t node_id);
int64_t controller_session_ms(const struct controller *c);
struct elect_rules controller_elect_rules(const struct controller *c,
                                          const struct topic *topic,
                                          const struct image_partition *p);

/* Walk all partitions; `each` may add to the change. */
void controller_each(const struct controller *c, struct change *change,
                     void (*each)(const struct controller *c, struct change *change,
                                  struct topic *topic, int32_t number, void *ctx),
                     void *ctx);
/* Finish a draft and add its record if anything has changed. */
bool controller_put(struct change *change, struct topic *topic, int32_t number,
                    struct draft *d);

/* register.c */
void handle_registration(struct controller *c, struct request *r);
void handle_heartbeat(struct controller *c, struct request *r);
/* A session is over: fence it. False if none is. */
bool controller_fence_expired(struct controller *c);
int64_t controller_next_expiry(const struct controller *c);

/* doubts.c */
STATUS_MUST_CHECK enum status session_hear(const struct controller *c, struct session *s,
                                           const Leat__BrokerHeartbeatRequest *q,
                                           bool *changed);
/* This controller has no heartbeat of its present process, or none for half a session. */
bool session_is_overdue(const struct controller *c, const struct session *s);
void session_forget(struct session *s); /* what it said of its replicas and problems */
void controller_add_faults(const struct controller *c, const struct topic *topic,
                           const struct image_partition *p, struct elect_rules *r);
/* Nothing better has come for long enough: elect. False if nobody waits. */
bool controller_end_doubts(struct controller *c);
int64_t controller_next_doubt(const struct controller *c);

/* reachability.c. After session_hear. */
void session_hear_reachability(struct controller *c, struct session *s,
                               const Leat__BrokerHeartbeatRequest *q);
void controller_add_unreachable(const struct controller *c,
                                const struct image_partition *p, struct elect_rules *r);
/* The in-sync replicas have connected to the first replica, and it has been reachable for
 * two balance intervals, in which clients' cached addresses expire. */
bool controller_may_return_leadership(const struct controller *c,
                                      const struct image_partition *p);
/* The follower is up and has just lost its connection to the leader. It stays in sync for
 * the seconds until that is decided, or it could not take over. */
bool controller_may_hand_over_soon(const struct controller *c, int32_t leader,
                                   int32_t follower);
/* Its connection has closed and its port refuses, so its session ends now. */
bool controller_presumes_dead(const struct controller *c, int32_t node_id);

/* broker_settings.c. The heartbeat's broker is registered. */
bool heartbeat_has_new_settings(const struct controller *c,
                                const Leat__BrokerHeartbeatRequest *q);
void heartbeat_record_settings(const struct controller *c, struct change *change,
                               const Leat__BrokerHeartbeatRequest *q);
/* `b` registers with another directory, or an older copy: it is to restore its settings.
 */
void registration_keep_settings(struct change *change, const struct image_broker *b);

/* clocks.c */
void session_hear_clock(struct session *s, int64_t wall_ms, struct instant now);
/* `own` is the session of a registered broker. False if it reports no time. */
bool controller_compare_clocks(const struct controller *c, const struct session *own,
                               Leat__ClockComparison *out);

/* alter_partitions.c */
void handle_alter_partitions(struct controller *c, struct request *r);

/* operate.c */
void handle_elect_leaders(struct controller *c, struct request *r);
void handle_move_partitions(struct controller *c, struct request *r);
void handle_alter_broker(struct controller *c, struct request *r);

/* upkeep.c: what the controller does by itself; true if it began something. */
bool controller_upkeep(struct controller *c);
/* min.insync.replicas of this broker's configuration. */
int32_t controller_configured_minimum(const struct controller *c);
bool controller_balance(struct controller *c);

/* upgrade.c */
void handle_upgrade_cluster(struct controller *c, struct request *r);
/* The feature levels, in force and possible. False: the arena is at its limit. */
bool controller_tell_levels(struct controller *c, struct request *r,
                            Leat__DescribeClusterResponse *out);

/* status.c */
void handle_describe_cluster(struct controller *c, struct request *r);
/* Keep what a broker says is wrong there, in place of what it said before. */
void session_hear_problems(struct session *s, const Leat__Problems *problems);
