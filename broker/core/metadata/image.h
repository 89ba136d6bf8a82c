/* SPDX-License-Identifier: Apache-2.0
 *
 * The image is what the metadata log says so far: brokers, topics, their partitions,
 * their configuration. It is the fold of leat.metadata.Record over the log; the same
 * function builds it on the shard that owns the log, on the other shards, and on other
 * brokers. Nobody writes to it but image_apply. */
#pragma once

#include "broker/core/metadata/image_security.h"
#include "broker/core/metadata/image_tally.h"
#include "broker/core/metadata/terms.h"
#include "broker/core/settings/deletion_settings.h"
#include "broker/core/settings/listeners.h"
#include "broker/core/settings/topic_config.h"
#include "broker/core/metadata/voter.h"
#include "proto/base/map.h"
#include "proto/base/uuid.h"

struct partition;

/* A data directory that holds all committed records of a partition, and whose broker has
 * registered with another one since. */
struct former_directory {
    int32_t node_id;
    struct uuid directory;
    int64_t served_epoch; /* as in image_broker */
};

struct image_partition {
    struct partition *local; /* set by the node, on the shard that owns it; else NULL */
    int32_t leader;          /* -1: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    int32_t *replicas;
    size_t replica_count;
    int32_t *in_sync;
    size_t in_sync_count;
    int32_t *eligible; /* not in sync, but they hold everything committed (KIP-966) */
    size_t eligible_count;
    int32_t *adding; /* of `replicas`: those that a move brings */
    size_t adding_count;
    int32_t *removing; /* and those that it takes away */
    size_t removing_count;
    int64_t move_rate; /* bytes per second at which these are copied; 0: any */
    bool recovering;   /* led uncleanly: nobody may come in sync */
    /* This, `conflict_holder` and `last_left` are encoded (proto/rpc/optional_id.h). */
    int32_t last_leader;   /* when there is none: who it was; 0 if nobody */
    int32_t unclean_epoch; /* leader epoch of the last unclean election; 0: none known */
    int64_t unclean_end;   /* where the log that won it ended; 0: unknown */
    struct former_directory *former_directories; /* only without a leader */
    size_t former_directory_count;
    /* Without a leader: who has committed records that the last one lacked; 0: nobody. */
    int32_t conflict_holder;
    /* The replica that last left the in-sync set without becoming eligible, and the
     * offset of that record; 0 and -1 if none did since the last join, unclean election
     * or snapshot. */
    int32_t last_left;
    int64_t last_left_at;
    int64_t created_at; /* offset of its first record; -1: it came with a snapshot */
    int64_t start;      /* records before it were given up (a trim); 0: none */
    /* The trim spares records of later leader epochs: a leader that was restored from an
     * older copy writes new records below `start`. */
    int32_t start_epoch;
};

/* A broker that has registered, whether it is up or not. */
struct image_broker {
    int32_t node_id;
    enum broker_state { BROKER_FENCED, BROKER_ACTIVE, BROKER_STOPPING } state;
    bool draining;
    int64_t epoch;        /* offset of its newest registration */
    int64_t served_epoch; /* the newest under which this directory was active; 0: none */
    /* No record from there on has taken a leadership from it. 0: as `applied`, after a
     * snapshot. */
    int64_t leadership_applied;
    struct uuid incarnation;
    struct uuid directory;
    struct endpoint at;
    const char *rack;    /* "" if none */
    const char *version; /* of its software */
    /* Where clients find it that came by a listener with a name. */
    struct image_address *addresses;
    size_t address_count;
    /* They outlive its process and its directory (image_deletion.h). */
    struct deletion_settings settings;
    bool has_settings;
    bool must_restore_settings; /* its directory was replaced since it reported them */
};

struct image_address {
    char *listener;
    struct endpoint at;
};

/* Where a topic's min.insync.replicas comes from (min_in_sync.h). The numbers are stored.
 */
enum min_in_sync_origin {
    MIN_IN_SYNC_FROM_TOPIC,
    MIN_IN_SYNC_FROM_BROKER,
    MIN_IN_SYNC_FROM_CLUSTER,
};

struct traffic {
    uint64_t produced_records, produced_bytes, fetched_bytes;
};

struct topic {
    struct uuid id;
    const char *name;
    int64_t created_ms;
    bool is_restored;              /* from a backup, at feature level 4 or later */
    struct topic_config config;    /* overrides on top of the broker's defaults */
    char *texts[TOPIC_TEXT_COUNT]; /* of its lists; NULL: empty */
    struct image_partition *partitions;
    int32_t partition_count;
    enum min_in_sync_origin min_in_sync_origin; /* if `config` has the key */
    struct traffic traffic; /* no metadata: counted by the shard whose image this is */
};

struct image {
    struct map by_name; /* struct topic, in the order of creation */
    struct map by_id;
    int64_t partition_count; /* of all topics but the brokers' own */
    size_t internal_count;   /* topics that are those */
    struct tally tally;      /* of all partitions, the brokers' own included */
    int64_t applied;         /* next offset of the metadata log */
    /* No record from there on has changed a setting. 0: as `applied`, after a snapshot.
     */
    int64_t settings_applied;
    struct image_broker *brokers; /* by node id */
    size_t broker_count;
    struct voter *voters; /* committed; empty before the first set was written */
    size_t voter_count;
    struct setting *settings; /* the same for all brokers, in order of arrival */
    size_t setting_count;
    struct map group_configs; /* struct image_group by name (image_groups.h) */
    int64_t next_producer_id;
    int32_t controller;       /* who led the quorum by the newest LeaderChange; -1 */
    int32_t controller_epoch; /* and its epoch */
    struct terms terms;       /* of the applied records */
    int level;                /* the cluster's feature level (levels.h) */
    struct image_security security;
};

/* What a record changed, for those who keep something per topic or partition. */
enum image_change {
    IMAGE_TOPIC_ADDED,
    IMAGE_TOPIC_REMOVED,
    IMAGE_PARTITION,
    IMAGE_CONFIG,
    IMAGE_TRIM,
    IMAGE_SETTINGS, /* of all brokers, or the feature level; `topic` is NULL */
    IMAGE_BROKER,   /* `topic` is NULL, `partition` the node id */
    IMAGE_SECURITY, /* users, rules or quotas; `topic` is NULL */
};

struct image_watcher {
    /* Runs after the change; for REMOVED when the image does not find the topic any more,
     * but before its memory goes. `partition` is
     * -1 unless the change is one partition's. `offset` is IMAGE_TRIM's. */
    void (*changed)(void *ctx, enum image_change change, struct topic *topic,
                    int32_t partition, int64_t offset);
    void *ctx;
};

void image_init(struct image *image);
void image_release(struct image *image);

/* Apply one record of the metadata log. CORRUPT if it cannot follow what was before;
 * UNSUPPORTED_VERSION if its kind, feature level, setting or state is unknown. */
STATUS_MUST_CHECK enum status image_apply(struct image *image, int64_t offset,
                                          struct bytes record,
                                          const struct image_watcher *watcher);
/* The records from which an empty image becomes this one. */
void image_snapshot(const struct image *image,
                    void (*emit)(void *to, struct bytes record), void *to);

/* How much an image holds, for comparing it with one that its snapshot makes. */
struct image_counts {
    uint64_t topics, partitions, brokers, voters, settings, users, rules, group_configs;
    int64_t next_producer_id, level;
};

struct image_counts image_count(const struct image *image);

struct image_broker *image_broker(const struct image *image,
                                  int32_t node_id); /* or NULL */
/* Where it is found by who came by the listener of this name (NULL or "": the one
 * without). One that has no such listener is found by the address that brokers use. */
const struct endpoint *image_address(const struct image_broker *b, const char *listener);
/* The metadata have exactly these addresses of it. */
bool image_has_addresses(const struct image_broker *b, const struct listeners *l);
/* It has registered and is neither fenced nor stopping. */
bool image_is_active(const struct image *image, int32_t node_id);

/* Is `node_id` among `count` numbers? */
bool image_has(const int32_t *numbers, size_t count, int32_t node_id);

struct topic *image_topic(const struct image *image, struct bytes name);
struct topic *image_topic_by_id(const struct image *image, struct uuid id);
/* By name, and if `id` is not empty it must be the topic's; or, without a name, by its id
 * alone. UNKNOWN_TOPIC_OR_PARTITION. */
STATUS_MUST_CHECK enum status image_find(const struct image *image, struct bytes name,
                                         struct bytes id, struct topic **out);

/* A setting's value in force: the topic's own or the default; without a topic the latter.
 * How many must be in sync is always the topic's own (partition_min_in_sync). */
int64_t topic_value(const struct topic *topic, const struct topic_config *defaults,
                    enum topic_key key);
/* The same as it can be set again: in `scratch`, or the topic's own text. */
const char *topic_setting(const struct topic *topic, const struct topic_config *defaults,
                          enum topic_key key, char scratch[static 96]);
/* The brokers' own left out. */
size_t image_topic_count(const struct image *image);
/* The one topic that is the brokers' own: the group log. Random ids are of version 4, so
 * its id is nobody else's. */
#define GROUPS_TOPIC "__groups"
extern const struct uuid groups_topic_id;
bool topic_is_internal(const struct topic *topic);
/* Only the topic's own setting counts, never a default of the broker or the cluster. */
bool topic_is_restoring(const struct topic *topic);
