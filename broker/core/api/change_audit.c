/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/api/change_audit.h"

#include "broker/core/api/acls.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/group_config.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/audit.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/rpc/optional_id.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* ---- results ---- */

struct item_counts {
    size_t all, failed;
};

/* Answers name the result of an item in a field `error`. Their depth is fixed by
 * leat.proto. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static void change_audit_count_items(const ProtobufCMessage *m,
                                     struct item_counts *counts)
{
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        const ProtobufCMessage *const *items;
        int32_t error;
        size_t count;

        if (f->type == PROTOBUF_C_TYPE_INT32 && strcmp(f->name, "error") == 0) {
            memcpy(&error, (const char *)m + f->offset, sizeof error);
            counts->all++;
            counts->failed += error != 0;
        }
        if (f->type != PROTOBUF_C_TYPE_MESSAGE || f->label != PROTOBUF_C_LABEL_REPEATED)
            continue;
        memcpy(&count, (const char *)m + f->quantifier_offset, sizeof count);
        memcpy((void *)&items, (const char *)m + f->offset, sizeof items);
        for (size_t k = 0; k < count; k++)
            change_audit_count_items(items[k], counts);
    }
}

static void change_audit_removed_rules(struct request *r,
                                       const Leat__AlterAclsResponse *a)
{
    char rule[4 * AUDIT_NAME_MAX];

    for (size_t i = 0; i < a->n_outcomes; i++)
        for (size_t k = 0; k < a->outcomes[i]->n_removed; k++) {
            const struct acl acl = acl_from(a->outcomes[i]->removed[k]);

            acl_format(&acl, rule, sizeof rule);
            audit_write(r, LOG_LEVEL_INFO, "rule_removed", NULL, "removed the ACL: %s",
                        rule);
        }
}

static void change_audit_finish(struct request *r)
{
    struct item_counts counts = {0};

    if (r->status) {
        audit_write(r, LOG_LEVEL_WARN, "change_finished", NULL, "got %s for %s: %s",
                    status_name(r->status), r->row->name,
                    r->message != NULL ? r->message : status_text(r->status));
        return;
    }
    if (r->row->api == RPC_ALTER_ACLS)
        change_audit_removed_rules(r, (const void *)r->answer);
    change_audit_count_items(r->answer, &counts);
    if (counts.failed > 0)
        audit_write(r, LOG_LEVEL_WARN, "change_finished", NULL,
                    "completed %s, but %zu of %zu items failed", r->row->name,
                    counts.failed, counts.all);
    else
        audit_write(r, LOG_LEVEL_INFO, "change_finished", NULL, "completed %s",
                    r->row->name);
}

/* ---- requests ---- */

__attribute__((format(printf, 2, 3))) static void change_audit_item(struct request *r,
                                                                    const char *format,
                                                                    ...)
{
    char text[4 * AUDIT_NAME_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    audit_write(r, LOG_LEVEL_INFO, "change_requested", NULL, "asks to %s", text);
    r->audit_result = change_audit_finish;
}

/* The value of an unknown key may be a secret under a mistyped name. */
static const char *change_audit_value(const Leat__ConfigEntry *e)
{
    enum config_key key;
    enum topic_key topic_key;
    enum group_key group_key;

    if (config_find(bytes_of(e->key), &key))
        return config_row(key)->quantity.unit == UNIT_SECRET ? CONFIG_HIDDEN : e->value;
    if (topic_key_find(bytes_of(e->key), &topic_key) ||
        group_key_find(e->key, &group_key))
        return e->value;
    return CONFIG_HIDDEN;
}

static void change_audit_entries(struct request *r, const char *verb, const char *target,
                                 Leat__ConfigEntry *const *entries, size_t count)
{
    for (size_t i = 0; i < count; i++)
        change_audit_item(r, "%s %.80s=%.256s on %s", verb, entries[i]->key,
                          change_audit_value(entries[i]), target);
}

static void change_audit_unset(struct request *r, const char *target, char *const *keys,
                               size_t count, bool replace)
{
    for (size_t i = 0; i < count; i++)
        change_audit_item(r, "unset %.80s on %s", keys[i], target);
    if (replace)
        change_audit_item(r, "unset all other settings on %s", target);
}

struct topic_text {
    char text[AUDIT_NAME_MAX + 16];
};

static struct topic_text change_audit_topic(const char *name, ProtobufCBinaryData id)
{
    struct topic_text topic;
    char id_text[UUID_TEXT];
    struct uuid uuid;

    if (name[0] == '\0' && uuid_from((struct bytes){id.data, id.len}, &uuid)) {
        uuid_format(uuid, id_text);
        snprintf(topic.text, sizeof topic.text, "the topic with id %s", id_text);
    } else {
        snprintf(topic.text, sizeof topic.text, "topic %.256s", name);
    }
    return topic;
}

static void change_audit_create_topic(struct request *r,
                                      const Leat__CreateTopicRequest *q)
{
    const struct topic_text topic = change_audit_topic(q->name, (ProtobufCBinaryData){0});

    change_audit_item(r, "create %s", topic.text);
    change_audit_entries(r, "set", topic.text, q->config, q->n_config);
}

static void change_audit_delete_topic(struct request *r,
                                      const Leat__DeleteTopicRequest *q)
{
    const struct topic_text topic = change_audit_topic(q->name, q->topic_id);

    change_audit_item(r, "delete %s", topic.text);
}

static void change_audit_alter_topic(struct request *r, const Leat__AlterTopicRequest *q)
{
    const struct topic_text topic = change_audit_topic(q->name, q->topic_id);

    if (q->partitions != 0)
        change_audit_item(r, "grow %s to %d partitions", topic.text, q->partitions);
    change_audit_entries(r, "set", topic.text, q->set, q->n_set);
    change_audit_entries(r, "append", topic.text, q->append, q->n_append);
    change_audit_entries(r, "subtract", topic.text, q->subtract, q->n_subtract);
    change_audit_unset(r, topic.text, q->unset, q->n_unset, q->replace);
}

static void change_audit_trim(struct request *r, const Leat__TrimRequest *q)
{
    const struct topic_text topic = change_audit_topic(q->topic, q->topic_id);

    for (size_t i = 0; i < q->n_partitions; i++)
        change_audit_item(r, "trim partition %d of %s before offset %" PRId64,
                          q->partitions[i]->partition, topic.text,
                          q->partitions[i]->before_offset);
}

static void change_audit_config(struct request *r, const Leat__AlterConfigRequest *q)
{
    change_audit_entries(r, "set", "this broker", q->set, q->n_set);
    change_audit_unset(r, "this broker", q->unset, q->n_unset, q->replace);
}

static void change_audit_cluster_config(struct request *r,
                                        const Leat__AlterClusterConfigRequest *q)
{
    change_audit_entries(r, "set", "all brokers", q->set, q->n_set);
    change_audit_unset(r, "all brokers", q->unset, q->n_unset, q->replace);
}

static void change_audit_group_config(struct request *r,
                                      const Leat__AlterGroupConfigRequest *q)
{
    char group[sizeof "group " + 256];

    snprintf(group, sizeof group, "group %.256s", q->group);
    change_audit_entries(r, "set", group, q->set, q->n_set);
    change_audit_unset(r, group, q->unset, q->n_unset, q->replace);
}

static void change_audit_quorum(struct request *r, const Leat__AlterQuorumRequest *q)
{
    if (q->add != 0)
        change_audit_item(r, "add broker %d to the voters", optional_id_decode(q->add));
    if (q->remove != 0)
        change_audit_item(r, "remove broker %d from the voters",
                          optional_id_decode(q->remove));
}

static void change_audit_broker(struct request *r, const Leat__AlterBrokerRequest *q)
{
    change_audit_item(r, "%s broker %d",
                      q->action == LEAT__ALTER_BROKER_REQUEST__ACTION__DRAIN ? "drain"
                      : q->action == LEAT__ALTER_BROKER_REQUEST__ACTION__UNDRAIN
                          ? "undrain"
                          : "remove",
                      q->node_id);
}

static void change_audit_move(struct request *r, const Leat__PartitionMove *m)
{
    char brokers[AUDIT_NAME_MAX] = "";
    size_t len = 0;

    for (size_t i = 0; i < m->n_replicas && len < sizeof brokers; i++)
        len += (size_t)snprintf(brokers + len, sizeof brokers - len, "%s%d",
                                i > 0 ? "," : "", m->replicas[i]);
    if (m->cancel)
        change_audit_item(r, "cancel the move of %.256s/%d", m->topic, m->partition);
    else
        change_audit_item(r, "move %.256s/%d to brokers %s", m->topic, m->partition,
                          brokers);
}

static void change_audit_moves(struct request *r, const Leat__MovePartitionsRequest *q)
{
    for (size_t i = 0; i < q->n_moves; i++)
        change_audit_move(r, q->moves[i]);
}

static void change_audit_elections(struct request *r, const Leat__ElectLeadersRequest *q)
{
    const char *kind =
        q->kind == LEAT__ELECT_LEADERS_REQUEST__KIND__UNCLEAN ? "unclean" : "preferred";

    if (q->n_topics == 0)
        change_audit_item(r, "elect %s leaders for all partitions", kind);
    for (size_t i = 0; i < q->n_topics; i++)
        change_audit_item(r, "elect %s leaders in topic %.256s", kind,
                          q->topics[i]->topic);
}

static void change_audit_users(struct request *r, const Leat__AlterUsersRequest *q)
{
    for (size_t i = 0; i < q->n_changes; i++)
        change_audit_item(r, "%s user %.256s",
                          q->changes[i]->keys != NULL ? "set a password of"
                          : q->changes[i]->remove < 0 ? "remove"
                                                      : "remove a password of",
                          q->changes[i]->user);
}

static void change_audit_export(struct request *r, const Leat__ExportUsersRequest *q)
{
    if (q->n_users == 0)
        change_audit_item(r, "read the stored keys of all users");
    for (size_t i = 0; i < q->n_users; i++)
        change_audit_item(r, "read the stored keys of user %.256s", q->users[i]);
}

static void change_audit_rules(struct request *r, const Leat__AlterAclsRequest *q)
{
    char rule[4 * AUDIT_NAME_MAX];

    for (size_t i = 0; i < q->n_add; i++) {
        const struct acl acl = acl_from(q->add[i]);

        if (acl_judge(&acl, rule)) {
            change_audit_item(r, "add an ACL that is not valid: %s", rule);
            continue;
        }
        acl_format(&acl, rule, sizeof rule);
        change_audit_item(r, "add the ACL: %s", rule);
    }
    for (size_t i = 0; i < q->n_remove; i++)
        change_audit_item(
            r, "remove ACLs by a filter with principal '%.256s' and name '%.256s'",
            q->remove[i]->principal, q->remove[i]->name);
}

static void change_audit_quota(struct request *r, const Leat__QuotaInfo *q)
{
    char whom[2 * AUDIT_NAME_MAX] = "";
    size_t len = 0;

    for (size_t i = 0; i < q->n_entity && len < sizeof whom; i++)
        len +=
            (size_t)snprintf(whom + len, sizeof whom - len, " %s %s", q->entity[i]->type,
                             q->entity[i]->name[0] ? q->entity[i]->name : "*");
    for (size_t i = 0; i < q->n_values; i++) {
        const Leat__QuotaValue *v = q->values[i];

        if (v->remove)
            change_audit_item(r, "remove the quota %.40s of%s", v->key, whom);
        else
            change_audit_item(r, "set the quota %.40s of%s to %.15g", v->key, whom,
                              v->value);
    }
}

static void change_audit_quotas(struct request *r, const Leat__AlterQuotasRequest *q)
{
    for (size_t i = 0; i < q->n_changes; i++)
        change_audit_quota(r, q->changes[i]);
}

/* Limits the lines of a request about a group. After the first AUDIT_ITEMS_MAX names only
 * existing topics get one, once each, so that made-up names hide no change. */
struct audited_topics {
    const struct image *image;
    struct map named;
    size_t count, omitted;
};

static bool change_audit_admit_topic(struct audited_topics *topics, const char *name)
{
    const struct bytes key = bytes_of(name);
    struct topic *topic;

    if (topics->count++ < AUDIT_ITEMS_MAX)
        return true;
    topic = image_topic(topics->image, key);
    if (topic != NULL && map_get(&topics->named, key) == NULL) {
        CHECK(map_put(&topics->named, key, topic));
        return true;
    }
    topics->omitted++;
    return false;
}

static void change_audit_end_topics(struct request *r, struct audited_topics *topics)
{
    if (topics->omitted > 0)
        change_audit_item(r, "do the same for %zu more names, unknown or repeated",
                          topics->omitted);
    map_release(&topics->named);
}

static void change_audit_offset_delete(struct request *r,
                                       const Leat__OffsetDeleteRequest *q)
{
    struct audited_topics topics = {.image = r->node->image};

    map_init(&topics.named);
    for (size_t i = 0; i < q->n_topics; i++)
        if (change_audit_admit_topic(&topics, q->topics[i]->topic))
            change_audit_item(r, "delete offsets of group %.256s in topic %.256s",
                              q->group, q->topics[i]->topic);
    change_audit_end_topics(r, &topics);
}

static void change_audit_reset(struct request *r, const Leat__GroupResetRequest *q)
{
    const ProtobufCEnumValue *target = protobuf_c_enum_descriptor_get_value(
        &leat__group_reset_request__target__descriptor, (int)q->target);
    struct audited_topics topics = {.image = r->node->image};

    change_audit_item(r, "reset the offsets of group %.256s: target %s, value %" PRId64,
                      q->group, target != NULL ? target->name : "unknown", q->value);
    map_init(&topics.named);
    for (size_t i = 0; i < q->n_topics; i++)
        if (change_audit_admit_topic(&topics, q->topics[i]->topic))
            change_audit_item(r, "reset group %.256s in topic %.256s", q->group,
                              q->topics[i]->topic);
    for (size_t i = 0; i < q->n_offsets; i++)
        if (change_audit_admit_topic(&topics, q->offsets[i]->name))
            change_audit_item(r,
                              "reset group %.256s to %zu given offsets in topic %.256s",
                              q->group, q->offsets[i]->n_partitions, q->offsets[i]->name);
    change_audit_end_topics(r, &topics);
}

static void change_audit_mqtt_retained(struct request *r,
                                       const Leat__MqttRetainedImportRequest *q)
{
    change_audit_item(r, "restore %zu retained MQTT messages in topic %.256s",
                      q->n_messages, q->topic);
}

static void change_audit_mqtt_session_restore(struct request *r,
                                              const Leat__MqttSessionRestoreRequest *q)
{
    change_audit_item(r, "restore the MQTT session of %.256s of %.256s", q->client_id,
                      q->session != NULL ? q->session->principal : "no user");
}

static void change_audit_mqtt_session(struct request *r,
                                      const Leat__MqttSessionDeleteRequest *q)
{
    change_audit_item(r, "delete the MQTT session of %.256s%s%.256s", q->client_id,
                      q->principal[0] != '\0' ? " of " : "", q->principal);
}

static void change_audit_abort(struct request *r, const Leat__TransactionAbortRequest *q)
{
    if (q->transactional_id[0] != '\0')
        change_audit_item(r, "abort the transaction of %.256s", q->transactional_id);
    else
        change_audit_item(r,
                          "abort the transaction of producer %" PRId64 " with epoch %d",
                          q->producer_id, q->producer_epoch);
}

static void change_audit_group_delete(struct request *r,
                                      const Leat__GroupDeleteRequest *q)
{
    change_audit_item(r, "delete group %.256s", q->group);
}

static void change_audit_upgrade(struct request *r, const Leat__UpgradeClusterRequest *q)
{
    change_audit_item(r, "raise the feature level");
}

static void change_audit_none(struct request *r, const void *q)
{
}

void change_audit_begin(struct request *r)
{
    const enum rpc_api api = (enum rpc_api)r->row->api;

    if (r->who == NULL || r->is_forwarded || api == RPC_PRODUCE || api == RPC_FETCH ||
        request_is_dry_run(r))
        return;
    switch (api) {
#define API(name, number, stem, senders, route, handler, metadata, quota, subject, \
            effect, audit, ...)                                                    \
    case RPC_##name:                                                               \
        change_audit_##audit(r, (const void *)r->header);                          \
        break;
#include "proto/rpc/api.def" /* NOLINT(bugprone-branch-clone) */
#undef API
    }
}
