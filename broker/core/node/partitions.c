/* SPDX-License-Identifier: Apache-2.0
 *
 * Partitions follow the image: a node keeps one for each that it owns, opens its log when
 * the metadata tells of it and deletes it when the metadata has forgotten it. */
#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image_deletion.h"
#include "broker/core/metadata/elect.h"
#include "broker/core/records/partition_invariant.h"
#include "broker/core/records/replica_start.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/node/inner.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/store/deletion/quarantine.h"

#include <stdlib.h>
#include <string.h>

struct log_id node_log_id(const struct uuid *topic, int32_t partition)
{
    struct log_id id = {.partition = partition};

    memcpy(id.topic, topic->id, sizeof id.topic);
    return id;
}

/* A file for every few milliseconds of records would wear the disk out. */
enum { SEGMENT_MS_MIN = 1000 };

/* Positions in a segment have 31 bits. Logged once per process. */
static void node_warn_of_segment_bytes(struct node *n, const struct topic *topic)
{
    const int64_t bytes = topic_config_get(&topic->config, &n->o.config->topic_defaults,
                                           TOPIC_KEY_SEGMENT_BYTES);

    if (bytes <= INT64_C(2) << 30 || n->o.shard > 0 ||
        inner(n)->has_warned_of_segment_bytes)
        return;
    inner(n)->has_warned_of_segment_bytes = true;
    node_log(n, LOG_LEVEL_WARN, "setting_capped",
             "segment.bytes of topic %s is %lld; segments are closed at 2 GiB, in this "
             "and every other topic",
             topic->name, (long long)bytes);
}

static int64_t node_topic_value(const struct node *n, const struct topic *topic,
                                enum topic_key key)
{
    return image_topic_value(n->image, n->o.config, n->o.node_id, topic, key);
}

static bool node_value_is_agreed(const struct node *n, const struct topic *topic,
                                 enum topic_key key)
{
    return node_level(n) >= LEVEL_OF_DELETION_SETTINGS ||
           (topic->config.set >> key & 1) != 0;
}

struct log_config node_log_config(const struct node *n, const struct topic *topic)
{
    const int64_t policy = node_topic_value(n, topic, TOPIC_KEY_CLEANUP_POLICY);
    const bool deletes = policy & CLEANUP_DELETE;
    const int64_t segment_ms = node_topic_value(n, topic, TOPIC_KEY_SEGMENT_MS);

    return (struct log_config){
        .segment_bytes = node_topic_value(n, topic, TOPIC_KEY_SEGMENT_BYTES),
        .segment_ms = segment_ms > SEGMENT_MS_MIN ? segment_ms : SEGMENT_MS_MIN,
        .retention_bytes =
            deletes ? node_topic_value(n, topic, TOPIC_KEY_RETENTION_BYTES) : -1,
        .retention_ms = deletes ? node_topic_value(n, topic, TOPIC_KEY_RETENTION_MS) : -1,
        .is_bytes_agreed = node_value_is_agreed(n, topic, TOPIC_KEY_RETENTION_BYTES),
        .is_ms_agreed = node_value_is_agreed(n, topic, TOPIC_KEY_RETENTION_MS),
        .index_interval_bytes =
            node_topic_value(n, topic, TOPIC_KEY_INDEX_INTERVAL_BYTES),
        .producer_expiration_ms = config_number(n->o.config, CONFIG_PRODUCER_EXPIRATION),
        .is_lenient = node_level(n) == LEVEL_OLDEST,
        .compacts = policy & CLEANUP_COMPACT,
        .dirty_ppm_min = node_topic_value(n, topic, TOPIC_KEY_MIN_CLEANABLE_DIRTY_RATIO),
        .compaction_lag_ms_max =
            node_topic_value(n, topic, TOPIC_KEY_MAX_COMPACTION_LAG_MS),
        .compaction_lag_ms_min =
            node_topic_value(n, topic, TOPIC_KEY_MIN_COMPACTION_LAG_MS),
        .delete_retention_ms = node_topic_value(n, topic, TOPIC_KEY_DELETE_RETENTION_MS),
    };
}

static bool is_mine(const struct node *n, const struct topic *topic, int32_t number)
{
    return node_shard_of(&topic->id, number, n->o.shards) == n->o.shard;
}

/* A partition whose log does not open exists all the same: requests for it are told. */
static struct partition *open_partition(struct node *n, struct topic *topic,
                                        int32_t number)
{
    enum status why = STATUS_OK;
    struct log *log = node_open_log(n, topic, number, &why);
    struct partition *p = partition_new(topic->id, number, log, &inner(n)->host);

    node_note_fault(n, p, why);
    return p;
}

/* groups_damage.c replaces it; the log is not retried. */
static struct partition *open_damaged_groups(struct node *n, int32_t number)
{
    struct partition *p = partition_new(groups_topic_id, number, NULL, &inner(n)->host);

    node_note_fault(n, p, STATUS_CORRUPT);
    p->retry_ms = INT64_MAX;
    inner(n)->faults_changed = true;
    return p;
}

/* The groups' log is their machine's. What the machine has applied was committed. */
static struct partition *open_groups(struct node *n, struct topic *topic, int32_t number)
{
    const struct coordinator *c = node_coordinator_of(n, topic->id, number);

    if (c == NULL)
        return open_damaged_groups(n, number);
    struct machine *m = coordinator_machine(c);
    struct partition *p =
        partition_new(topic->id, number, machine_log(m), &inner(n)->host);

    p->machine = m;
    p->snapshot_epochs = coordinator_snapshot_epochs(c);
    p->recovering = true; /* there may have been an unclean election meanwhile */
    if (p->high_watermark < machine_applied(m))
        p->high_watermark = machine_applied(m);
    return p;
}

/* The replica is gone from here, and so is its log, unless it is a machine's. */
static void drop_partition(struct node *n, struct topic *topic, int32_t number,
                           enum deletion_reason reason)
{
    const enum status why = reason == DELETION_TOPIC_DELETED
                                ? STATUS_UNKNOWN_TOPIC_OR_PARTITION
                                : STATUS_NOT_LEADER;
    struct image_partition *ip = &topic->partitions[number];
    struct partition *p = ip->local;
    const struct log_id id = node_log_id(&p->topic_id, p->number);
    struct log *log = p->log;
    bool is_machine = p->machine != NULL;
    /* A replica that was out of sync may have the last copy of what the leader has lost,
     * and one that has not accepted a deletion has the last copy of that. */
    const bool is_kept = reason != DELETION_TOPIC_DELETED &&
                         (log == NULL || p->damaged_ms > 0 || p->is_left_behind ||
                          p->peer_start > log_start(log));

    CHECK_INVARIANT(partition_invariant, p);
    CHECK(reason != DELETION_REPLICA_MOVED ||
          !image_has(ip->replicas, ip->replica_count, n->o.node_id));
    node_forget_damage(n, topic, number);
    node_forget_conflict(n, topic, p);
    node_forget_replica_problems(n, topic, p);
    ip->local = NULL;
    partition_free(p, why);
    if (log == NULL) {
        node_forget_fault(n, topic, number);
        if (topic_is_internal(topic))
            return;
        node_log(n, LOG_LEVEL_WARN, "records_deleted",
                 "%s/%d: the log cannot be opened and is deleted: %s", topic->name,
                 number, deletion_row(reason)->sentence);
        if (is_kept)
            quarantine_unopened_log(n->store, id, reason);
        else
            store_log_discard(n->store, id);
        return;
    }
    log_set_owner(log, NULL);
    if (is_machine)
        return;
    if (log_start(log) < log_end(log))
        node_log_deletion(n, topic,
                          &(struct deletion_report){.event = DELETION_RECORDS,
                                                    .id = id,
                                                    .reason = reason,
                                                    .from = log_start(log),
                                                    .next = log_end(log)});
    /* A move can end on reports that its targets sent just before they were lost. */
    if (reason == DELETION_REPLICA_MOVED && !is_kept) {
        quarantine_surplus_log(log);
        return;
    }
    if (reason == DELETION_REPLICA_MOVED && log_start(log) < log_end(log))
        quarantine_log_files(log, reason);
    store_log_delete(n->store, log);
}

/* What is here is damaged, and others have it whole: an empty log takes its place, and is
 * filled by the leader. */
static void give_up(struct node *n, struct topic *topic, int32_t number)
{
    const struct image_partition *ip = &topic->partitions[number];

    CHECK(ip->leader >= 0 && ip->leader != n->o.node_id);
    CHECK(!image_has(ip->in_sync, ip->in_sync_count, n->o.node_id));
    if (ip->local->log != NULL && !quarantine_log(ip->local->log, DELETION_DAMAGED))
        return;
    MARK("damaged replica copied anew");
    node_log(n, LOG_LEVEL_WARN, "replica_copied_anew",
             "the damaged log of %s/%d is quarantined and re-replicated from broker %d",
             topic->name, number, ip->leader);
    drop_partition(n, topic, number, DELETION_DAMAGED);
}

/* Before this process has registered, what the metadata says of this broker is about the
 * one before it. Its leaderships must not be continued: its log may have been longer, and
 * one epoch would name two different records. Nor may an old leader be followed, or a
 * replica be dropped that went and came back since: what is on disk belongs to the newest
 * state, not to those that are replayed on the way there. */
static void node_follow_replica(struct node *n, struct topic *topic, int32_t number)
{
    struct image_partition *ip = &topic->partitions[number];
    const struct partition_news news = {n->o.node_id, node_is_known(n), n->image, ip,
                                        partition_min_in_sync(topic, ip)};

    if (image_has(ip->replicas, ip->replica_count, n->o.node_id)) {
        if (ip->local != NULL && news.known && !topic_is_internal(topic) &&
            node_may_copy_anew(n, ip))
            give_up(n, topic, number);
        if (ip->local == NULL) {
            ip->local = topic_is_internal(topic) ? open_groups(n, topic, number)
                                                 : open_partition(n, topic, number);
            node_note_start(ip);
        }
        ip->local->predates_start |= !news.known;
        ip->local->is_left_behind =
            !news.known || (!image_has(ip->in_sync, ip->in_sync_count, n->o.node_id) &&
                            (ip->local->predates_start ||
                             !image_has(ip->adding, ip->adding_count, n->o.node_id)));
        partition_update(ip->local, &news, n->now);
        node_note_leader(n, ip);
        replica_start_advance(n, ip->local);
        node_see_damage(n, topic, number);
    } else if (ip->local != NULL && news.known) {
        drop_partition(n, topic, number, DELETION_REPLICA_MOVED);
    }
}

void node_follow_partition(struct node *n, struct topic *topic, int32_t number)
{
    if (is_mine(n, topic, number))
        node_follow_replica(n, topic, number);
    if (topic_is_internal(topic))
        node_follow_groups_partition(n, number);
}

void node_stop_partitions(struct node *n)
{
    struct topic *topic;

    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        for (int32_t number = 0; number < topic->partition_count; number++)
            if (topic->partitions[number].local != NULL)
                partition_stop(topic->partitions[number].local);
}

static void remove_topic(struct node *n, struct topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (topic->partitions[i].local != NULL)
            drop_partition(n, topic, i, DELETION_TOPIC_DELETED);
    }
}

static void configure(struct node *n, struct topic *topic)
{
    const struct log_config config = node_log_config(n, topic);

    node_warn_of_segment_bytes(n, topic);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *p = topic->partitions[i].local;

        if (p != NULL && p->log != NULL && p->machine == NULL)
            log_configure(p->log, &config);
    }
}

void node_note_start(const struct image_partition *ip)
{
    replica_start_schedule_trim(ip->local, ip, INT64_MAX);
}

/* A setting may have changed how many must be in sync. */
static void follow_topic(struct node *n, struct topic *topic)
{
    node_warn_of_segment_bytes(n, topic);
    for (int32_t number = 0; number < topic->partition_count; number++)
        node_follow_partition(n, topic, number);
}

void node_tell_groups(struct node *n)
{
    struct topic *topic;

    if (!inner(n)->topic_changed_pending)
        return;
    inner(n)->topic_changed_pending = false;
    topic = image_topic_by_id(n->image, inner(n)->topic_changed);
    if (topic != NULL)
        node_groups_topic_changed(n, topic, false);
}

void node_follow_settings(struct node *n)
{
    struct topic *topic;

    if (n->o.shard == 0) {
        config_follow_cluster(n->o.config, n->image->settings, n->image->setting_count);
        node_report_deletion_settings(n);
    }
    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        configure(n, topic);
}

/* A topic arrives as many records; groups hear of it once. */
static void note_change(struct node *n, const struct topic *topic)
{
    if (inner(n)->topic_changed_pending &&
        !uuid_equal(inner(n)->topic_changed, topic->id))
        node_tell_groups(n);
    inner(n)->topic_changed = topic->id;
    inner(n)->topic_changed_pending = true;
}

void node_watch_image(void *ctx, enum image_change change, struct topic *topic,
                      int32_t partition, int64_t offset)
{
    struct node *n = ctx;

    switch (change) {
    case IMAGE_TOPIC_ADDED:
        node_warn_of_segment_bytes(n, topic);
        node_groups_topic_names_changed(n, false);
        break;
    case IMAGE_SECURITY: break; /* is looked up when it is needed */
    case IMAGE_BROKER:
        if (partition == n->o.node_id && node_is_known(n))
            node_open_partitions(n);
        break;
    case IMAGE_PARTITION:
        node_follow_partition(n, topic, partition);
        note_change(n, topic);
        break;
    case IMAGE_CONFIG:
        configure(n, topic);
        follow_topic(n, topic);
        break;
    case IMAGE_TRIM: node_note_start(&topic->partitions[partition]); break;
    case IMAGE_SETTINGS: node_follow_settings(n); break;
    case IMAGE_TOPIC_REMOVED:
        remove_topic(n, topic);
        node_groups_topic_names_changed(n, false);
        node_groups_topic_changed(n, topic, true);
        break;
    }
}

void node_open_partitions(struct node *n)
{
    struct topic *topic;

    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        follow_topic(n, topic);
}

/* What stays of a topic that was there before: its partitions keep their logs. */
static void hand_over(struct node *n, struct topic *before)
{
    struct topic *now = image_topic_by_id(n->image, before->id);

    for (int32_t i = 0;
         now != NULL && i < before->partition_count && i < now->partition_count; i++) {
        now->partitions[i].local = before->partitions[i].local;
        before->partitions[i].local = NULL;
        if (now->partitions[i].start != before->partitions[i].start)
            node_note_start(&now->partitions[i]); /* the snapshot covers a trim */
    }
    if (now != NULL)
        return;
    remove_topic(n, before);
    node_groups_topic_changed(n, before, true);
}

void node_adopt_image(struct node *n, struct image *before)
{
    struct topic *topic;

    for (size_t i = 0; (topic = map_next(&before->by_name, &i));)
        hand_over(n, topic);
    inner(n)->may_have_orphans = true;
    node_groups_topic_names_changed(n, true);
    node_open_partitions(n);
    node_follow_settings(n);
    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        note_change(n, topic);
}

void node_close_partitions(struct node *n)
{
    struct topic *topic;

    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));) {
        for (int32_t number = 0; number < topic->partition_count; number++) {
            struct partition *p = topic->partitions[number].local;

            if (p == NULL)
                continue;
            if (p->log != NULL)
                log_set_owner(p->log, NULL);
            topic->partitions[number].local = NULL;
            partition_free(p, STATUS_SHUTTING_DOWN);
        }
    }
}
