/* SPDX-License-Identifier: Apache-2.0
 *
 * What somebody wants changed, checked against the image and turned into records of the
 * metadata log. Pure: the same question on the same image gives the same records. Nothing
 * is changed here; the records are, once they are committed. */
#pragma once

#include "broker/core/metadata/image.h"
#include "proto/base/arena.h"
#include "proto/rpc/leat.pb-c.h"

/* What the broker allows at the moment. */
struct change_rules {
    int64_t topics_max;
    int64_t partitions_max;
    int32_t default_partitions;
    int32_t default_replication;
    int32_t node_id; /* who holds everything before any broker has registered */
    const struct topic_config *topic_defaults;
    unsigned
        shards; /* of the controller; the other brokers are assumed to have as many */
};

/* What other changes add that are decided at the same time, and are not in the image. */
struct round {
    int64_t topics, partitions;
    struct tally loads;
};

/* For the controller's log, once the change is committed. */
struct unclean_election {
    struct unclean_election *next;
    const char *topic;
    int32_t partition, leader;
};

/* Records to be proposed together; memory from the arena. */
struct change {
    struct arena *arena;
    struct bytes *records;
    size_t count;
    size_t capacity;
    uint64_t elections, unclean_elections; /* of leaders, for the metrics */
    struct unclean_election *unclean;      /* the latter, newest first */
    bool is_optional; /* it has records that a client asked for: they may be refused */
    bool grows;       /* some of those make the metadata larger */
    bool adds_partitions;
    bool failed;         /* the arena is at its limit */
    char why[256];       /* the sentence that belongs to a refusal */
    struct round *round; /* NULL: it is decided alone */
};

struct change change_of(struct arena *arena);

/* TOPIC_EXISTS, INVALID_TOPIC, INVALID_PARTITIONS, INVALID_REPLICATION_FACTOR,
 * INVALID_CONFIG, TOO_MANY, THROTTLED (no memory). The numbers that were chosen go into
 * `partitions` and `replication`. */
STATUS_MUST_CHECK enum status change_create(struct change *c, const struct image *image,
                                            const struct change_rules *rules,
                                            const Leat__CreateTopicRequest *wish,
                                            struct uuid id, int64_t wall_ms,
                                            int32_t *partitions, int32_t *replication);
STATUS_MUST_CHECK enum status change_delete(struct change *c, const struct image *image,
                                            const Leat__DeleteTopicRequest *wish,
                                            const struct topic **deleted);
STATUS_MUST_CHECK enum status change_alter(struct change *c, const struct image *image,
                                           const struct change_rules *rules,
                                           const Leat__AlterTopicRequest *wish,
                                           int32_t *partitions);
STATUS_MUST_CHECK enum status change_trim(struct change *c, const struct image *image,
                                          struct uuid id, int32_t partition,
                                          int64_t offset);

/* Single records, for the functions above and the controller. Those that find no memory
 * set `failed`. */
void change_new_topic(struct change *c, struct uuid id, const char *name,
                      int64_t wall_ms);
void change_remove_topic(struct change *c, struct uuid id);
/* NULL: back to the default. */
void change_topic_setting(struct change *c, struct uuid topic, const char *key,
                          const char *value);
/* min.insync.replicas with its origin; `value` 0 unsets it. */
void change_min_in_sync(struct change *c, struct uuid topic, int32_t value,
                        enum min_in_sync_origin origin);
void change_partition(struct change *c, struct uuid topic, int32_t number,
                      const struct image_partition *p);
void change_log_start(struct change *c, struct uuid topic, int32_t number,
                      int64_t offset);
void change_broker(struct change *c, const Leat__RegisterBrokerRequest *wish);
void change_broker_state(struct change *c, int32_t node_id, enum broker_state state,
                         bool draining);
void change_broker_addresses(struct change *c, int32_t node_id,
                             const struct listeners *l);
void change_deletion_settings(struct change *c, int32_t node_id,
                              const struct deletion_settings *s, bool must_restore);
void change_remove_broker(struct change *c, int32_t node_id);
/* For all brokers; NULL: each follows its own file again. */
void change_cluster_setting(struct change *c, const char *key, const char *value);
/* Of one consumer group, from feature level 3 on; NULL: back to the broker's. */
void change_group_setting(struct change *c, const char *group, const char *key,
                          const int64_t *value);
void change_producer_ids(struct change *c, int64_t next);
/* What is kept of a user's password, for one hash; NULL: nothing any more. From feature
 * level 2 on. */
void change_user_keys(struct change *c, const char *user, enum scram_hash hash,
                      const struct scram_keys *keys);
/* The cluster's feature level is another one from now on. */
void change_level(struct change *c, int level);
/* Rules of access control and quotas, from feature level 2 on; `removed`: as it was. */
void change_acl(struct change *c, const struct acl *acl, bool removed);
void change_quota(struct change *c, const struct quota_who *who, enum quota_key key,
                  double rate, bool removed);
