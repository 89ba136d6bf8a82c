/* SPDX-License-Identifier: Apache-2.0
 *
 * The records that a change consists of, packed one after the other. */
#include "broker/core/metadata/change.h"

#include "broker/core/metadata/image_deletion.h"
#include "broker/core/metadata/partition_record.h"
#include "proto/rpc/metadata.pb-c.h"

#include <stdio.h>
#include <string.h>

struct change change_of(struct arena *arena)
{
    return (struct change){.arena = arena};
}

static void add(struct change *c, const Leat__Metadata__Record *r)
{
    size_t size = leat__metadata__record__get_packed_size(r);
    uint8_t *data = arena_alloc(c->arena, size);

    if (c->count == c->capacity) {
        size_t capacity = c->capacity > 0 ? 2 * c->capacity : 8;
        struct bytes *records = arena_alloc(c->arena, capacity * sizeof *records);

        if (records == NULL) {
            c->failed = true;
            return;
        }
        if (c->count > 0)
            memcpy(records, c->records, c->count * sizeof *records);
        c->records = records;
        c->capacity = capacity;
    }
    if (data == NULL) {
        c->failed = true;
        return;
    }
    leat__metadata__record__pack(r, data);
    c->records[c->count++] = (struct bytes){data, size};
}

static void change_add_optional(struct change *c, const Leat__Metadata__Record *r,
                                bool grows)
{
    c->is_optional = true;
    c->grows |= grows;
    add(c, r);
}

static ProtobufCBinaryData id_bytes(const struct uuid *id)
{
    return (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)id->id};
}

/* ---- topics --------------------------------------------------------------------------
 */

void change_new_topic(struct change *c, struct uuid id, const char *name, int64_t wall_ms)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Topic topic = LEAT__METADATA__TOPIC__INIT;

    topic.topic_id = id_bytes(&id);
    topic.name = (char *)name;
    topic.created_ms = wall_ms;
    r.kind_case = LEAT__METADATA__RECORD__KIND_TOPIC;
    r.topic = &topic;
    add(c, &r);
}

void change_remove_topic(struct change *c, struct uuid id)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__RemoveTopic removal = LEAT__METADATA__REMOVE_TOPIC__INIT;

    removal.topic_id = id_bytes(&id);
    r.kind_case = LEAT__METADATA__RECORD__KIND_REMOVE_TOPIC;
    r.remove_topic = &removal;
    add(c, &r);
}

void change_topic_setting(struct change *c, struct uuid topic, const char *key,
                          const char *value)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__TopicConfig config = LEAT__METADATA__TOPIC_CONFIG__INIT;

    config.topic_id = id_bytes(&topic);
    config.key = (char *)key;
    config.value = (char *)(value ? value : "");
    config.unset = value == NULL;
    r.kind_case = LEAT__METADATA__RECORD__KIND_TOPIC_CONFIG;
    r.topic_config = &config;
    change_add_optional(c, &r, value != NULL);
}

void change_min_in_sync(struct change *c, struct uuid topic, int32_t value,
                        enum min_in_sync_origin origin)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__TopicConfig config = LEAT__METADATA__TOPIC_CONFIG__INIT;
    char text[16] = "";

    if (value > 0)
        snprintf(text, sizeof text, "%d", value);
    config.topic_id = id_bytes(&topic);
    config.key = (char *)topic_key_row(TOPIC_KEY_MIN_INSYNC_REPLICAS)->name;
    config.value = text;
    config.unset = value == 0;
    config.origin = origin;
    r.kind_case = LEAT__METADATA__RECORD__KIND_TOPIC_CONFIG;
    r.topic_config = &config;
    add(c, &r);
}

void change_partition(struct change *c, struct uuid topic, int32_t number,
                      const struct image_partition *p)
{
    struct partition_record r;

    partition_record_init(&r, &topic, number, p);
    add(c, &r.record);
}

void change_log_start(struct change *c, struct uuid topic, int32_t number, int64_t offset)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Trim trim = LEAT__METADATA__TRIM__INIT;

    trim.topic_id = id_bytes(&topic);
    trim.partition = number;
    trim.offset = offset;
    r.kind_case = LEAT__METADATA__RECORD__KIND_TRIM;
    r.trim = &trim;
    add(c, &r);
}

/* ---- the cluster ---------------------------------------------------------------------
 */

void change_broker(struct change *c, const Leat__RegisterBrokerRequest *wish)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Broker broker = LEAT__METADATA__BROKER__INIT;

    broker.node_id = wish->node_id;
    broker.incarnation = wish->incarnation;
    broker.directory_id = wish->directory_id;
    broker.host = wish->host;
    broker.port = wish->port;
    broker.rack = wish->rack;
    broker.software_version = wish->software_version;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER;
    r.broker = &broker;
    add(c, &r);
}

void change_broker_state(struct change *c, int32_t node_id, enum broker_state state,
                         bool draining)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__BrokerState to = LEAT__METADATA__BROKER_STATE__INIT;

    to.node_id = node_id;
    to.state = (Leat__Metadata__BrokerState__State)state;
    to.draining = draining;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER_STATE;
    r.broker_state = &to;
    add(c, &r);
}

void change_deletion_settings(struct change *c, int32_t node_id,
                              const struct deletion_settings *s, bool must_restore)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__DeletionSettings to =
        deletion_settings_record(s, node_id, must_restore);

    r.kind_case = LEAT__METADATA__RECORD__KIND_DELETION_SETTINGS;
    r.deletion_settings = &to;
    add(c, &r);
}

void change_broker_addresses(struct change *c, int32_t node_id, const struct listeners *l)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__BrokerAddresses to = LEAT__METADATA__BROKER_ADDRESSES__INIT;
    Leat__Metadata__BrokerAddress list[LISTENERS_MAX], *pointers[LISTENERS_MAX];

    for (size_t i = 0; i < l->count; i++) {
        leat__metadata__broker_address__init(&list[i]);
        list[i].listener = (char *)l->list[i].name;
        list[i].host = (char *)l->list[i].at.host;
        list[i].port = l->list[i].at.port;
        pointers[i] = &list[i];
    }
    to.node_id = node_id;
    to.addresses = pointers;
    to.n_addresses = l->count;
    r.kind_case = LEAT__METADATA__RECORD__KIND_BROKER_ADDRESSES;
    r.broker_addresses = &to;
    add(c, &r);
}

void change_remove_broker(struct change *c, int32_t node_id)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__RemoveBroker removal = LEAT__METADATA__REMOVE_BROKER__INIT;

    removal.node_id = node_id;
    r.kind_case = LEAT__METADATA__RECORD__KIND_REMOVE_BROKER;
    r.remove_broker = &removal;
    add(c, &r);
}

void change_cluster_setting(struct change *c, const char *key, const char *value)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__ClusterSetting setting = LEAT__METADATA__CLUSTER_SETTING__INIT;

    setting.key = (char *)key;
    setting.value = (char *)(value ? value : "");
    setting.unset = value == NULL;
    r.kind_case = LEAT__METADATA__RECORD__KIND_CLUSTER_SETTING;
    r.cluster_setting = &setting;
    change_add_optional(c, &r, value != NULL);
}

void change_group_setting(struct change *c, const char *group, const char *key,
                          const int64_t *value)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__GroupSetting setting = LEAT__METADATA__GROUP_SETTING__INIT;

    setting.group = (char *)group;
    setting.key = (char *)key;
    setting.value = value != NULL ? *value : 0;
    setting.unset = value == NULL;
    r.kind_case = LEAT__METADATA__RECORD__KIND_GROUP_SETTING;
    r.group_setting = &setting;
    change_add_optional(c, &r, value != NULL);
}

void change_producer_ids(struct change *c, int64_t next)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__ProducerIds ids = LEAT__METADATA__PRODUCER_IDS__INIT;

    ids.next = next;
    r.kind_case = LEAT__METADATA__RECORD__KIND_PRODUCER_IDS;
    r.producer_ids = &ids;
    add(c, &r);
}

static ProtobufCBinaryData view_of(const uint8_t *data, size_t len)
{
    return (ProtobufCBinaryData){len, (uint8_t *)(uintptr_t)data};
}

void change_user_keys(struct change *c, const char *user, enum scram_hash hash,
                      const struct scram_keys *keys)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__UserKeys k = LEAT__METADATA__USER_KEYS__INIT;

    k.user = (char *)(uintptr_t)user;
    k.hash = (int32_t)hash;
    k.removed = keys == NULL;
    if (keys != NULL) {
        k.iterations = keys->salt.iterations;
        k.salt = view_of(keys->salt.bytes, keys->salt.len);
        k.stored_key = view_of(keys->stored_key, scram_digest_size(hash));
        k.server_key = view_of(keys->server_key, scram_digest_size(hash));
    }
    r.kind_case = LEAT__METADATA__RECORD__KIND_USER_KEYS;
    r.user_keys = &k;
    change_add_optional(c, &r, keys != NULL);
}

void change_level(struct change *c, int level)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Level to = LEAT__METADATA__LEVEL__INIT;

    to.level = level;
    r.kind_case = LEAT__METADATA__RECORD__KIND_LEVEL;
    r.level = &to;
    add(c, &r);
}

/* ---- who may do what, and how much ---------------------------------------------------
 */

void change_acl(struct change *c, const struct acl *acl, bool removed)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Acl rule = LEAT__METADATA__ACL__INIT;

    rule.resource = (int32_t)acl->resource;
    rule.pattern = (int32_t)acl->pattern;
    rule.name = (char *)(uintptr_t)acl->name;
    rule.principal = (char *)(uintptr_t)acl->principal;
    rule.host = (char *)(uintptr_t)acl->host;
    rule.operation = (int32_t)acl->operation;
    rule.permission = (int32_t)acl->permission;
    rule.removed = removed;
    r.kind_case = LEAT__METADATA__RECORD__KIND_ACL;
    r.acl = &rule;
    change_add_optional(c, &r, !removed);
}

static char *text_of(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

void change_quota(struct change *c, const struct quota_who *who, enum quota_key key,
                  double rate, bool removed)
{
    Leat__Metadata__Record r = LEAT__METADATA__RECORD__INIT;
    Leat__Metadata__Quota quota = LEAT__METADATA__QUOTA__INIT;

    quota.has_user = who->user != NULL;
    quota.user = text_of(who->user);
    quota.has_client_id = who->client_id != NULL;
    quota.client_id = text_of(who->client_id);
    quota.has_address = who->address != NULL;
    quota.address = text_of(who->address);
    quota.key = text_of(quota_name(key));
    quota.rate = rate;
    quota.removed = removed;
    r.kind_case = LEAT__METADATA__RECORD__KIND_QUOTA;
    r.quota = &quota;
    change_add_optional(c, &r, !removed);
}
