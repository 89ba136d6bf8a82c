/* SPDX-License-Identifier: Apache-2.0
 *
 * One record of the metadata log after the other. The log is ours, so a record that
 * cannot follow the ones before it is damage, not a request to be refused. */
#include "broker/core/metadata/election_invariant.h"
#include "broker/core/metadata/image.h"
#include "broker/core/metadata/image_groups.h"
#include "broker/core/metadata/image_topic.h"
#include "broker/core/metadata/partition_record.h"
#include "broker/core/settings/levels.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/name.h"
#include "proto/rpc/optional_id.h"

#include <stdlib.h>
#include <string.h>

static void tell(const struct image_watcher *watcher, enum image_change change,
                 struct topic *topic, int32_t partition, int64_t offset)
{
    if (watcher != NULL)
        watcher->changed(watcher->ctx, change, topic, partition, offset);
}

static struct topic *find(const struct image *image, const ProtobufCBinaryData *id)
{
    struct uuid uuid;

    if (!uuid_from((struct bytes){id->data, id->len}, &uuid))
        return NULL;
    return image_topic_by_id(image, uuid);
}

static enum status apply_topic(struct image *image, const Leat__Metadata__Topic *r,
                               const struct image_watcher *watcher)
{
    struct bytes name = bytes_of(r->name);
    struct topic *topic;
    struct uuid id;

    if (!uuid_from((struct bytes){r->topic_id.data, r->topic_id.len}, &id) ||
        !topic_name_is_valid(r->name) || image_topic(image, name) != NULL ||
        image_topic_by_id(image, id) != NULL)
        return STATUS_CORRUPT;
    topic = must_zalloc(sizeof *topic);
    topic->id = id;
    topic->name = must_text(r->name);
    topic->created_ms = r->created_ms;
    topic->is_restored = r->is_restored;
    image->internal_count += topic_is_internal(topic);
    CHECK(map_put(&image->by_name, bytes_of(topic->name), topic));
    CHECK(map_put(&image->by_id, (struct bytes){topic->id.id, UUID_BYTES}, topic));
    tell(watcher, IMAGE_TOPIC_ADDED, topic, -1, 0);
    return STATUS_OK;
}

static void copy_numbers(const int32_t *numbers, size_t count, int32_t **to,
                         size_t *to_count)
{
    free(*to);
    *to = must_alloc(count * sizeof **to + 1);
    if (count > 0)
        memcpy(*to, numbers, count * sizeof **to);
    *to_count = count;
}

static void partition_copy_directories(struct image_partition *p,
                                       const struct former_directory *list, size_t count)
{
    free(p->former_directories);
    p->former_directories = count > 0 ? must_alloc(count * sizeof *list) : NULL;
    for (size_t i = 0; i < count; i++)
        p->former_directories[i] = list[i];
    p->former_directory_count = count;
}

static bool partition_record_is_valid(const Leat__Metadata__Partition *r)
{
    const struct image_partition p = {.leader = r->leader,
                                      .replicas = r->replicas,
                                      .replica_count = r->n_replicas,
                                      .in_sync = r->in_sync,
                                      .in_sync_count = r->n_in_sync,
                                      .eligible = r->eligible,
                                      .eligible_count = r->n_eligible,
                                      .adding = r->adding,
                                      .adding_count = r->n_adding,
                                      .removing = r->removing,
                                      .removing_count = r->n_removing};

    return election_invariant(NULL, &p, INVARIANT_CHEAP) == NULL;
}

/* Partitions come in order, so a new one is the next number. */
static struct image_partition *partition_slot(struct image *image, struct topic *topic,
                                              int32_t number)
{
    if (number < 0 || number > topic->partition_count)
        return NULL;
    if (number == topic->partition_count) {
        if ((number & (number - 1)) == 0) /* full at every power of two */
            topic->partitions =
                must_realloc(topic->partitions, (number > 0 ? 2 * (size_t)number : 1) *
                                                    sizeof *topic->partitions);
        memset(&topic->partitions[number], 0, sizeof *topic->partitions);
        topic->partition_count++;
        image->partition_count += !topic_is_internal(topic);
    }
    return &topic->partitions[number];
}

static void partition_note_departure(struct image_partition *p, int64_t offset,
                                     const Leat__Metadata__Partition *r)
{
    /* A replica that an unclean election removes has not followed the new leader. */
    const bool is_unclean = r->recovering && r->leader >= 0;

    if (r->n_in_sync > p->in_sync_count || is_unclean) {
        p->last_left = 0;
        p->last_left_at = -1;
    }
    for (size_t i = 0; i < p->in_sync_count && !is_unclean; i++)
        if (!image_has(r->in_sync, r->n_in_sync, p->in_sync[i]) &&
            !image_has(r->eligible, r->n_eligible, p->in_sync[i])) {
            p->last_left = optional_id_encode(p->in_sync[i]);
            p->last_left_at = offset;
        }
}

static void image_note_lost_leadership(struct image *image, int32_t leader,
                                       int64_t offset)
{
    struct image_broker *b = image_broker(image, leader);

    if (b != NULL)
        b->leadership_applied = offset + 1;
}

static enum status apply_partition(struct image *image, int64_t offset,
                                   const Leat__Metadata__Partition *r,
                                   const struct image_watcher *watcher)
{
    struct topic *topic = find(image, &r->topic_id);
    struct former_directory directories[PARTITION_REPLICAS_MAX];
    struct image_partition *p;
    bool is_new;

    if (topic == NULL || !partition_record_is_valid(r) ||
        !partition_record_read_directories(r, directories))
        return STATUS_CORRUPT;
    is_new = r->partition == topic->partition_count;
    p = partition_slot(image, topic, r->partition);
    if (p == NULL || r->leader_epoch < p->leader_epoch ||
        r->partition_epoch < p->partition_epoch)
        return STATUS_CORRUPT;
    if (is_new)
        p->created_at = offset;
    else
        tally_take(&image->tally, topic, p);
    partition_note_departure(p, offset, r);
    copy_numbers(r->replicas, r->n_replicas, &p->replicas, &p->replica_count);
    copy_numbers(r->in_sync, r->n_in_sync, &p->in_sync, &p->in_sync_count);
    copy_numbers(r->eligible, r->n_eligible, &p->eligible, &p->eligible_count);
    copy_numbers(r->adding, r->n_adding, &p->adding, &p->adding_count);
    copy_numbers(r->removing, r->n_removing, &p->removing, &p->removing_count);
    partition_copy_directories(p, directories, r->n_former_directories);
    p->move_rate = r->move_rate;
    p->recovering = r->recovering;
    if (r->recovering) /* an unclean leader may give these offsets again */
        p->start = 0;
    if (r->unclean_epoch > 0)
        p->unclean_epoch = r->unclean_epoch;
    else if (r->recovering && r->leader >= 0)
        p->unclean_epoch = r->leader_epoch;
    p->unclean_end = r->unclean_end;
    p->conflict_holder = r->conflict_holder;
    p->last_leader = r->last_leader;
    if (!is_new && p->leader != r->leader)
        image_note_lost_leadership(image, p->leader, offset);
    p->leader = r->leader;
    p->leader_epoch = r->leader_epoch;
    p->partition_epoch = r->partition_epoch;
    tally_put(&image->tally, topic, p);
    tell(watcher, IMAGE_PARTITION, topic, r->partition, 0);
    return STATUS_OK;
}

static void tally_topic(struct tally *t, const struct topic *topic,
                        void (*count)(struct tally *t, const struct topic *topic,
                                      const struct image_partition *p))
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        count(t, topic, &topic->partitions[i]);
}

static void keep_text(struct topic *topic, enum topic_key key, const char *value)
{
    char **text = &topic->texts[key - TOPIC_TEXT_FIRST];

    free(*text);
    *text = value && *value != '\0' ? must_text(value) : NULL;
}

static enum status apply_config(struct image *image, const Leat__Metadata__TopicConfig *r,
                                const struct image_watcher *watcher)
{
    struct topic *topic = find(image, &r->topic_id);
    const char *value = r->unset ? NULL : r->value;
    enum topic_key key;
    enum status st;
    char why[160];

    if (topic == NULL)
        return STATUS_CORRUPT;
    tally_topic(&image->tally, topic, tally_take);
    st = topic_config_set(&topic->config, bytes_of(r->key), value, why);
    tally_topic(&image->tally, topic, tally_put);
    if (st) /* the controller knew the setting and took the value */
        return STATUS_UNSUPPORTED_VERSION;
    CHECK(topic_key_find(bytes_of(r->key), &key));
    if (key >= TOPIC_TEXT_FIRST)
        keep_text(topic, key, value);
    if (key == TOPIC_KEY_MIN_INSYNC_REPLICAS)
        topic->min_in_sync_origin = r->origin <= MIN_IN_SYNC_FROM_CLUSTER
                                        ? (enum min_in_sync_origin)r->origin
                                        : MIN_IN_SYNC_FROM_TOPIC;
    topic->is_restored |=
        image->level >= LEVEL_OF_MQTT_SESSIONS && topic_is_restoring(topic);
    tell(watcher, IMAGE_CONFIG, topic, -1, 0);
    return STATUS_OK;
}

static enum status apply_remove(struct image *image, const Leat__Metadata__RemoveTopic *r,
                                const struct image_watcher *watcher)
{
    struct topic *topic = find(image, &r->topic_id);

    if (topic == NULL)
        return STATUS_CORRUPT;
    map_remove(&image->by_name, bytes_of(topic->name));
    map_remove(&image->by_id, (struct bytes){topic->id.id, UUID_BYTES});
    tally_topic(&image->tally, topic, tally_take);
    if (topic_is_internal(topic))
        image->internal_count--;
    else
        image->partition_count -= topic->partition_count;
    tell(watcher, IMAGE_TOPIC_REMOVED, topic, -1, 0);
    topic_free(topic);
    return STATUS_OK;
}

static enum status apply_trim(struct image *image, const Leat__Metadata__Trim *r,
                              const struct image_watcher *watcher)
{
    struct topic *topic = find(image, &r->topic_id);
    struct image_partition *p;
    int32_t epoch;

    if (topic == NULL || r->partition < 0 || r->partition >= topic->partition_count ||
        r->offset < 0)
        return STATUS_CORRUPT;
    p = &topic->partitions[r->partition];
    epoch = r->leader_epoch > 0 ? r->leader_epoch : p->leader_epoch;
    if (p->start < r->offset || p->start_epoch < epoch) {
        p->start = r->offset;
        p->start_epoch = epoch;
    }
    tell(watcher, IMAGE_TRIM, topic, r->partition, r->offset);
    return STATUS_OK;
}

static enum status told(enum status st, const struct image_watcher *watcher,
                        int32_t node_id)
{
    if (!st)
        tell(watcher, IMAGE_BROKER, NULL, node_id, 0);
    return st;
}

static enum status apply_ids(struct image *image, const Leat__Metadata__ProducerIds *r)
{
    if (r->next < image->next_producer_id)
        return STATUS_CORRUPT;
    image->next_producer_id = r->next;
    return STATUS_OK;
}

static enum status apply_leader(struct image *image, int64_t offset,
                                const Leat__Metadata__LeaderChange *r)
{
    if (r->epoch < image->controller_epoch)
        return STATUS_CORRUPT;
    image->controller = r->leader_id;
    image->controller_epoch = r->epoch;
    if (offset < 0 && r->next_offset > 0)
        offset = r->next_offset - 1;
    terms_append(&image->terms, (struct term){r->epoch, r->leader_id, offset, r->token});
    if (r->founding_token != 0)
        image->terms.founding_token = r->founding_token;
    return STATUS_OK;
}

static enum status apply_level(struct image *image, const Leat__Metadata__Level *r,
                               const struct image_watcher *watcher)
{
    if (r->level > LEVEL_NEWEST)
        return STATUS_UNSUPPORTED_VERSION;
    if (r->level < image->level)
        return STATUS_CORRUPT;
    image->level = r->level;
    tell(watcher, IMAGE_SETTINGS, NULL, -1, 0);
    return STATUS_OK;
}

static enum status told_settings(enum status st, const struct image_watcher *watcher)
{
    if (!st)
        tell(watcher, IMAGE_SETTINGS, NULL, -1, 0);
    return st;
}

static enum status told_security(enum status st, const struct image_watcher *watcher)
{
    if (!st)
        tell(watcher, IMAGE_SECURITY, NULL, -1, 0);
    return st;
}

static enum status apply(struct image *image, int64_t offset,
                         const Leat__Metadata__Record *r,
                         const struct image_watcher *watcher)
{
    switch (r->kind_case) {
    case LEAT__METADATA__RECORD__KIND_TOPIC: return apply_topic(image, r->topic, watcher);
    case LEAT__METADATA__RECORD__KIND_PARTITION:
        return apply_partition(image, offset, r->partition, watcher);
    case LEAT__METADATA__RECORD__KIND_TOPIC_CONFIG:
        return apply_config(image, r->topic_config, watcher);
    case LEAT__METADATA__RECORD__KIND_REMOVE_TOPIC:
        return apply_remove(image, r->remove_topic, watcher);
    case LEAT__METADATA__RECORD__KIND_TRIM: return apply_trim(image, r->trim, watcher);
    case LEAT__METADATA__RECORD__KIND_BROKER:
        return told(image_apply_broker(image, offset, r->broker), watcher,
                    r->broker->node_id);
    case LEAT__METADATA__RECORD__KIND_BROKER_STATE:
        return told(image_apply_state(image, r->broker_state), watcher,
                    r->broker_state->node_id);
    case LEAT__METADATA__RECORD__KIND_REMOVE_BROKER:
        return told_settings(told(image_apply_removal(image, r->remove_broker), watcher,
                                  r->remove_broker->node_id),
                             watcher);
    case LEAT__METADATA__RECORD__KIND_PRODUCER_IDS:
        return apply_ids(image, r->producer_ids);
    case LEAT__METADATA__RECORD__KIND_VOTERS: return image_apply_voters(image, r->voters);
    case LEAT__METADATA__RECORD__KIND_LEADER_CHANGE:
        return apply_leader(image, offset, r->leader_change);
    case LEAT__METADATA__RECORD__KIND_CLUSTER_SETTING:
        image_apply_setting(image, r->cluster_setting);
        tell(watcher, IMAGE_SETTINGS, NULL, -1, 0);
        return STATUS_OK;
    case LEAT__METADATA__RECORD__KIND_LEVEL: return apply_level(image, r->level, watcher);
    case LEAT__METADATA__RECORD__KIND_USER_KEYS:
        return told_security(
            image_apply_user_keys(&image->security, offset, r->user_keys), watcher);
    case LEAT__METADATA__RECORD__KIND_ACL:
        return told_security(image_apply_acl(&image->security, r->acl), watcher);
    case LEAT__METADATA__RECORD__KIND_QUOTA:
        return told_security(image_apply_quota(&image->security, r->quota), watcher);
    case LEAT__METADATA__RECORD__KIND_BROKER_ADDRESSES:
        return told(image_apply_addresses(image, r->broker_addresses), watcher,
                    r->broker_addresses->node_id);
    case LEAT__METADATA__RECORD__KIND_GROUP_SETTING:
        return image_apply_group_setting(image, r->group_setting);
    case LEAT__METADATA__RECORD__KIND_DELETION_SETTINGS:
        return told_settings(image_apply_deletion_settings(image, r->deletion_settings),
                             watcher);
    case LEAT__METADATA__RECORD__KIND__NOT_SET:
    case _LEAT__METADATA__RECORD__KIND__CASE_IS_INT_SIZE: break;
    }
    return r->base.n_unknown_fields > 0 ? STATUS_UNSUPPORTED_VERSION : STATUS_CORRUPT;
}

static bool image_record_changes_settings(const Leat__Metadata__Record *r)
{
    return r->kind_case == LEAT__METADATA__RECORD__KIND_TOPIC_CONFIG ||
           r->kind_case == LEAT__METADATA__RECORD__KIND_CLUSTER_SETTING ||
           r->kind_case == LEAT__METADATA__RECORD__KIND_DELETION_SETTINGS ||
           r->kind_case == LEAT__METADATA__RECORD__KIND_REMOVE_BROKER ||
           r->kind_case == LEAT__METADATA__RECORD__KIND_LEVEL;
}

enum status image_apply(struct image *image, int64_t offset, struct bytes record,
                        const struct image_watcher *watcher)
{
    Leat__Metadata__Record *r =
        leat__metadata__record__unpack(NULL, record.len, record.data);
    enum status st;

    if (r == NULL)
        return STATUS_CORRUPT;
    st = apply(image, offset, r, watcher);
    if (!st && offset >= 0) {
        image->applied = offset + 1;
        /* The first record after a snapshot, which does not say when leaders changed. */
        for (size_t i = 0; image->settings_applied == 0 && i < image->broker_count; i++)
            image->brokers[i].leadership_applied = image->applied;
        if (image->settings_applied == 0 || image_record_changes_settings(r))
            image->settings_applied = image->applied;
    }
    leat__metadata__record__free_unpacked(r, NULL);
    return st;
}
