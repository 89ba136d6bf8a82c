/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/image.h"
#include "broker/core/metadata/image_groups.h"
#include "broker/core/metadata/image_topic.h"
#include "broker/core/metadata/partition_record.h"
#include "broker/core/settings/levels.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

const struct uuid groups_topic_id = {{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2}};

void image_init(struct image *image)
{
    *image = (struct image){.controller = -1, .level = LEVEL_OLDEST};
    map_init(&image->by_name);
    map_init(&image->by_id);
    image_security_init(&image->security);
}

void topic_free(struct topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct image_partition *p = &topic->partitions[i];

        free(p->replicas);
        free(p->in_sync);
        free(p->eligible);
        free(p->adding);
        free(p->removing);
        free(p->former_directories);
    }
    free(topic->partitions);
    for (size_t i = 0; i < TOPIC_TEXT_COUNT; i++)
        free(topic->texts[i]);
    free((char *)(uintptr_t)topic->name);
    free(topic);
}

void image_release(struct image *image)
{
    struct topic *topic;

    for (size_t i = 0; (topic = map_next(&image->by_name, &i));)
        topic_free(topic);
    map_release(&image->by_name);
    map_release(&image->by_id);
    tally_release(&image->tally);
    while (image->broker_count > 0)
        image_broker_free(&image->brokers[--image->broker_count]);
    free(image->brokers);
    while (image->setting_count > 0)
        image_setting_free(&image->settings[--image->setting_count]);
    free(image->settings);
    free(image->voters);
    terms_release(&image->terms);
    image_release_groups(image);
    image_security_release(&image->security);
    *image = (struct image){0};
}

struct topic *image_topic(const struct image *image, struct bytes name)
{
    return map_get(&image->by_name, name);
}

struct topic *image_topic_by_id(const struct image *image, struct uuid id)
{
    return map_get(&image->by_id, (struct bytes){id.id, UUID_BYTES});
}

enum status image_find(const struct image *image, struct bytes name, struct bytes id,
                       struct topic **out)
{
    struct topic *topic;
    struct uuid wanted;

    if (id.len > 0 && !uuid_from(id, &wanted))
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    topic = name.len == 0 && id.len > 0 ? image_topic_by_id(image, wanted)
                                        : image_topic(image, name);
    if (topic == NULL || (id.len > 0 && !uuid_equal(wanted, topic->id)))
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    *out = topic;
    return STATUS_OK;
}

bool image_has(const int32_t *numbers, size_t count, int32_t node_id)
{
    for (size_t i = 0; i < count; i++)
        if (numbers[i] == node_id)
            return true;
    return false;
}

size_t image_topic_count(const struct image *image)
{
    return image->by_name.count - image->internal_count;
}

bool topic_is_internal(const struct topic *topic)
{
    return strcmp(topic->name, GROUPS_TOPIC) == 0;
}

bool topic_is_restoring(const struct topic *topic)
{
    const enum topic_key key = TOPIC_KEY_RESTORE_STARTED_MS;

    return (topic->config.set >> key & 1) && topic->config.value[key] != 0;
}

int64_t topic_value(const struct topic *topic, const struct topic_config *defaults,
                    enum topic_key key)
{
    static const struct topic_config nothing;

    if (topic != NULL && key == TOPIC_KEY_MIN_INSYNC_REPLICAS &&
        !(topic->config.set >> key & 1))
        return 1;
    return topic_config_get(topic != NULL ? &topic->config : &nothing, defaults, key);
}

const char *topic_setting(const struct topic *topic, const struct topic_config *defaults,
                          enum topic_key key, char scratch[static 96])
{
    const bool own = topic != NULL && (topic->config.set >> key & 1);

    if (own && key >= TOPIC_TEXT_FIRST && topic->texts[key - TOPIC_TEXT_FIRST] != NULL)
        return topic->texts[key - TOPIC_TEXT_FIRST];
    topic_config_format(key, topic_value(topic, defaults, key), scratch, 96);
    return scratch;
}

void image_emit(struct image_emission *s, const Leat__Metadata__Record *r)
{
    size_t size = leat__metadata__record__get_packed_size(r);
    uint8_t *at;

    s->packed.len = 0;
    at = write_reserve(&s->packed, size);
    CHECK(at != NULL); /* control structures have memory or the process ends */
    leat__metadata__record__pack(r, at);
    s->emit(s->to, (struct bytes){at, size});
}

static void emit_config(struct image_emission *s, struct topic *topic)
{
    for (unsigned key = 0; key < TOPIC_KEY_COUNT; key++) {
        Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
        Leat__Metadata__TopicConfig config = LEAT__METADATA__TOPIC_CONFIG__INIT;
        char scratch[96];

        if (!(topic->config.set >> key & 1))
            continue;
        config.topic_id = (ProtobufCBinaryData){UUID_BYTES, topic->id.id};
        config.key = (char *)topic_key_row(key)->name;
        config.value = (char *)topic_setting(topic, &topic->config, key, scratch);
        if (key == TOPIC_KEY_MIN_INSYNC_REPLICAS)
            config.origin = topic->min_in_sync_origin;
        r.kind_case = LEAT__METADATA__RECORD__KIND_TOPIC_CONFIG;
        r.topic_config = &config;
        image_emit(s, &r);
    }
}

static void emit_start(struct image_emission *s, struct topic *topic, int32_t number)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Trim trim = LEAT__METADATA__TRIM__INIT;

    trim.topic_id = (ProtobufCBinaryData){UUID_BYTES, topic->id.id};
    trim.partition = number;
    trim.offset = topic->partitions[number].start;
    trim.leader_epoch = topic->partitions[number].start_epoch;
    r.kind_case = LEAT__METADATA__RECORD__KIND_TRIM;
    r.trim = &trim;
    image_emit(s, &r);
}

static void emit_partition(struct image_emission *s, struct topic *topic, int32_t number)
{
    const struct image_partition *p = &topic->partitions[number];
    struct partition_record r;

    partition_record_init(&r, &topic->id, number, p);
    r.partition.unclean_epoch = p->unclean_epoch;
    image_emit(s, &r.record);
    if (p->start > 0)
        emit_start(s, topic, number);
}

void image_snapshot(const struct image *image,
                    void (*emit)(void *to, struct bytes record), void *to)
{
    struct image_emission s = {writer_growing(), emit, to};
    struct topic *topic;

    image_emit_cluster(&s, image);
    image_emit_security(&s, &image->security);
    image_emit_groups(&s, image);
    for (size_t i = 0; (topic = map_next(&image->by_name, &i));) {
        Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
        Leat__Metadata__Topic t = LEAT__METADATA__TOPIC__INIT;

        t.topic_id = (ProtobufCBinaryData){UUID_BYTES, topic->id.id};
        t.name = (char *)(uintptr_t)topic->name;
        t.created_ms = topic->created_ms;
        t.is_restored = topic->is_restored;
        r.kind_case = LEAT__METADATA__RECORD__KIND_TOPIC;
        r.topic = &t;
        image_emit(&s, &r);
        emit_config(&s, topic);
        for (int32_t n = 0; n < topic->partition_count; n++)
            emit_partition(&s, topic, n);
    }
    writer_release(&s.packed);
}

struct image_counts image_count(const struct image *image)
{
    return (struct image_counts){
        .topics = image->by_name.count,
        .partitions = (uint64_t)image->partition_count,
        .brokers = image->broker_count,
        .voters = image->voter_count,
        .settings = image->setting_count,
        .users = image->security.users.count,
        .rules = image->security.acls.count,
        .group_configs = image->group_configs.count,
        .next_producer_id = image->next_producer_id,
        .level = image->level,
    };
}
