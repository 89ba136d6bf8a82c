/* SPDX-License-Identifier: Apache-2.0
 *
 * The consumer groups as the group log tells them: members with their epochs and shares,
 * committed offsets. groups_apply is the only writer of what is durable; decide.h and
 * classic.h turn requests into records for it. What stands under "soft" is not in the
 * log: it is worked out anew after a restart.
 *
 * Either the broker gives all members of a group their partitions (assigned, revoking,
 * target), or they are all classic ones, Kafka's, who agree among themselves in words
 * that the broker does not read. */
#pragma once

#include "broker/core/group/state/partition_epochs.h"
#include "broker/core/group/state/partition_set.h"
#include "broker/core/group/state/protocols.h"
#include "broker/core/group/state/share.h"
#include "broker/core/group/state/split.h"
#include "broker/core/group/state/topic_names.h"
#include "broker/core/group/state/unrest.h"
#include "broker/core/mqtt/sessions/table.h"
#include "proto/base/heap.h"
#include "proto/base/map.h"
#include "storage/segment/epochs.h"
#include "broker/core/transaction/table.h"

#include <sys/queue.h>

enum {
    GROUP_NAME_MAX = 32767, /* bytes, as in Kafka's protocol */
    GROUP_NAME_FIRST = 249, /* that the first release knows */
    /* Memory, with map entries and the allocator's overhead, but without texts: */
    GROUP_BYTES = 1280, /* a group or a member */
    GROUP_OFFSET_BYTES = 256,
    GROUP_ITEM_BYTES = 48, /* a member's topic, protocol or partition */
};

struct group;

/* The numbers are stored. */
enum member_kind {
    MEMBER_PLAIN,     /* native; or classic, in a classic group */
    MEMBER_CONSUMER,  /* Kafka's consumer protocol */
    MEMBER_CONVERTED, /* classic, but the broker assigns its partitions */
};

struct member {
    char *id;
    char *client_id;
    char *host;
    char **topics; /* ascending, each once */
    size_t topic_count;
    char *instance_id; /* "" if it has none: who comes back under it is the same one */
    int32_t session_ms;
    int32_t rebalance_ms;
    int32_t epoch;          /* the newest that it was told */
    int32_t previous_epoch; /* the one before: its answer may have been lost */
    struct share assigned;  /* what it was told to work on */
    struct share revoking;  /* what it was told to give up and has not confirmed */
    struct share gained;    /* of `assigned`: came with `epoch` */

    enum member_kind kind;
    char *pattern;            /* "" if it has none; else `topics` includes its matches, */
    struct topic_names named; /* and these are the ones that it has named */
    char *rack;
    char *assignor; /* CONSUMER: its vote, or ""; CONVERTED: its protocol's name */
    bool is_away;   /* CONSUMER: `away`, durably */
    struct partition_epochs owned_since; /* CONSUMER */

    /* Of a classic member. */
    struct protocols protocols;
    struct bytes given; /* by the leader, in this generation */

    /* Soft. */
    struct group *group;
    size_t bytes, share_bytes; /* its part of groups.member_bytes */
    int64_t sequence;          /* the largest of its commits that was begun */
    bool away;                 /* it has stopped, and said that it will be back */
    bool synced;               /* a classic member has asked what it was given */
    bool must_rejoin;          /* a CONVERTED one has been told to */
    int32_t converted_epoch;   /* classic again: its own epoch, until it gets another */
    bool has_lost_topic;       /* CONVERTED: `assigned` has shrunk without a new epoch */
    bool has_reported;         /* CONSUMER: this leader knows `reported`, */
    struct share reported;     /* which it last said that it owns */
    bool reported_at_step;     /* its last step answered a heartbeat with that list */
    uint64_t matched_version;  /* consumer/subscription.h */
    int64_t matched_ms;
    struct share target;      /* what it should have, see group_settle */
    int64_t joined_ms;        /* first sign of life, mono; 0: none yet */
    int64_t heard_ms;         /* last sign of life, mono */
    int64_t interval_ms;      /* of its heartbeats, by the settings at that time */
    struct heap_node session; /* in groups.sessions: out if silent until then */
    struct heap_node release; /* in groups.releases: out if still revoking then */
};

/* The committer of an offset that a Kafka client has set to -2, "earliest". It is stored
 * as 0, because older brokers and the native protocol know no negative offsets. No member
 * has this id. */
#define COMMITTER_EARLIEST "reset to earliest"

struct committed {
    uint8_t key[UUID_BYTES + 4];
    struct topic_partition at;
    int64_t offset;
    int32_t leader_epoch;
    uint32_t bytes;        /* its part of groups.stored_bytes */
    struct bytes metadata; /* the committer's own; its text, or whatever Kafka's say */
    char *committer;
    int64_t sequence; /* of the committer's commits; 0: it does not number them */
    int64_t committed_ms;
    int64_t left_ms; /* soft, mono: nobody wants its topic since; 0: somebody does */
    LIST_ENTRY(committed) of_topic; /* in group.offsets_by_topic */
};

/* What the members of a classic group have agreed on. */
struct generation {
    char *type; /* of their protocols: "consumer", "connect"; NULL: not a classic group */
    char *protocol; /* the chosen one */
    char *leader;
    int32_t number; /* the group's epoch when it began; if that has moved on, somebody has
                     * gone since, and another one must begin */
    bool given;     /* the leader has said who gets what */
};

struct group {
    char *name;
    char *assignor;
    int32_t epoch; /* grows with every record about a member */
    struct generation generation;
    bool is_consumer;       /* it follows the consumer protocol, also while it is empty */
    char *rebalance_reason; /* of its last rebalance; NULL: not known */
    int64_t rebalance_ms;   /* wall time of that */
    int64_t active_ms;      /* wall time of the last commit or departure; see idle.c */
    struct map members;     /* struct member by id, in the order of joining */
    struct map offsets;     /* struct committed by key */
    struct map pending;     /* pending.h */

    /* Indexes of the above. */
    struct partition_set held;   /* what members are assigned or are giving up */
    struct map offsets_by_topic; /* lists of struct committed, by topic id */
    bool is_unused;              /* it has neither members nor offsets */
    TAILQ_ENTRY(group) unused;   /* in groups.unused, if so */

    /* Soft. */
    bool stale; /* members, subscriptions or topics changed: targets are out of date */
    bool has_targets;      /* they may be approached, even if they are out of date */
    bool has_new_reason;   /* recorded since they were computed */
    bool has_topic_change; /* seen since then */
    int32_t target_epoch;  /* the group's when they were computed, */
    int64_t targets_ms;    /* and the time, mono */
    int64_t matches_ms;    /* mono: since then the first member has new matches; or 0 */
    int64_t last_join_ms;  /* mono; 0: none under this leader */
    struct unrest unrest;
};

struct groups {
    struct map by_name;
    size_t member_count;
    size_t offset_count;
    TAILQ_HEAD(, group) unused; /* oldest first */
    size_t unused_count;
    size_t stored_bytes;  /* memory of groups and committed offsets */
    size_t member_bytes;  /* of members and pending offsets, without `classic_bytes` */
    size_t classic_bytes; /* what classic members said and were given */
    struct heap sessions; /* soft; a member that is removed leaves both */
    struct heap releases;
    struct epochs epochs; /* the newest ones of the log that the last snapshot covers */
    int64_t served_ms;    /* wall time of the last Served record; 0: there is none */
    struct split split;
    struct map pending_producers; /* pending.h */
    size_t pending_count;
    struct transaction_table transactions; /* they share the log */
    struct mqtt_table mqtt;                /* likewise */
};

void groups_init(struct groups *gs);
void groups_release(struct groups *gs);

/* Apply one record of the log. CORRUPT if it cannot follow what was before: somebody who
 * is not there, or a partition that another member has. UNSUPPORTED_VERSION if its kind
 * is unknown; INVALID_RECORD if it cannot be decoded. */
STATUS_MUST_CHECK enum status groups_apply(struct groups *gs, struct bytes record);
/* The last wall time at which, by the log, these groups had a coordinator. */
int64_t groups_served_ms(const struct groups *gs);
/* Before a snapshot that ends at `end`: adds the log's epochs that begin before it. */
void groups_note_epochs(struct groups *gs, const struct epochs *of_log, int64_t end);
/* The records from which empty groups become these. */
void groups_snapshot(const struct groups *gs, void (*emit)(void *to, struct bytes record),
                     void *to);

/* Applies a snapshot's records to scratch groups, one group at a time, and counts what
 * they make. `source` is the state that the snapshot was just made of, or NULL; it is not
 * kept. groups_trial_check says CORRUPT if the counts differ from its. */
struct groups_trial;
struct groups_trial *groups_trial_new(const struct groups *source);
STATUS_MUST_CHECK enum status groups_trial_apply(struct groups_trial *t,
                                                 struct bytes record);
STATUS_MUST_CHECK enum status groups_trial_check(const struct groups_trial *t);
void groups_trial_free(struct groups_trial *t);

struct group *groups_find(const struct groups *gs, const char *name);
struct member *group_member(const struct group *g, const char *id);
struct member *group_instance(const struct group *g, const char *instance_id);
const struct committed *group_offset(const struct group *g,
                                     const struct topic_partition *at);
/* 1 to GROUP_NAME_MAX bytes without control characters (that they are UTF-8 was checked
 * at the door): Kafka's users call theirs all sorts of things. */
bool group_name_is_valid(const char *name);
/* Why it is not, as in "is empty"; NULL if it is valid. */
const char *group_name_fault(const char *name);
bool group_is_classic(const struct group *g); /* also after its last member has gone */

/* "empty", "reconciling" (somebody has not yet what it should have) or "stable"; of a
 * group that is not classic. */
const char *group_state(const struct group *g);
/* Whether anybody but `except` has the partition, or is giving it up. */
bool group_holds(const struct group *g, const struct member *except,
                 const struct topic_partition *at);
bool member_subscribes(const struct member *m, const char *topic);
bool member_is_settled(const struct member *m);
/* Of a group that is not classic: the one that most members have voted for, else its own.
 */
const char *group_assignor(const struct group *g);

static inline struct topic_names member_topics(const struct member *m)
{
    return (struct topic_names){m->topics, m->topic_count};
}

static inline struct topic_names member_named_topics(const struct member *m)
{
    return m->pattern[0] != '\0' ? m->named : member_topics(m);
}

/* How groups learn about topics: false if there is none of that name. */
struct catalog {
    bool (*find)(const void *from, const char *name, struct uuid *id,
                 int32_t *partitions);
    const void *from;
};

/* Bring the targets up to date if they are stale. What members have is what counts as
 * "previous" for the assignor. True if a target changed; classic members have none. */
bool group_settle(struct group *g, const struct catalog *catalog);
