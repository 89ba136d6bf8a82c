/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/kafka/consumers.h"

#include "broker/core/kafka/settings.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/node_state.h"
#include "tests/support/thresholds.h"
#include "tests/unit/broker/core/group/fold.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SHARDS = 2, TEXT = 512, STEP_MS = 500 };

struct fake_wire *wire;
struct kafka_client *client;

/* ---- the broker ---- */

void consumers_create_topic(const char *name, int32_t partitions)
{
    const struct acl_client *who = fake_wire_asker(wire);

    fake_wire_ask_as(wire, NULL);
    ask_create(wire, name, partitions);
    fake_wire_run(wire);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(wire), "topic_id="));
    fake_wire_ask_as(wire, who);
}

void consumers_begin(void)
{
    wire = fake_wire_new(SHARDS);
    client = kafka_client_new(wire);
    ask_from(0);
    consumers_create_topic("t", 4);
}

void consumers_end(void)
{
    kafka_client_free(client);
    fake_wire_free(wire);
    thresholds_draw(0);
}

void consumers_restart_broker(void)
{
    fake_wire_close(wire);
    fake_wire_open(wire);
    fake_wire_run(wire);
}

void consumers_pass_ms(int64_t ms)
{
    for (; ms > 0; ms -= STEP_MS)
        fake_wire_pass_ms(wire, ms < STEP_MS ? ms : STEP_MS);
}

void consumers_set_level(int level)
{
    for (unsigned shard = 0; shard < SHARDS; shard++)
        fake_wire_node(wire, shard)->image->level = level;
}

void consumers_add_acl(enum acl_permission permission, enum acl_resource resource,
                       const char *name)
{
    const struct acl acl = {resource, ACL_LITERAL, name,      "User:alice",
                            "*",      ACL_ALL,     permission};

    for (unsigned shard = 0; shard < SHARDS; shard++)
        acl_table_add(&fake_wire_node(wire, shard)->image->security.acls, &acl);
}

void consumers_enforce_acls(void)
{
    static struct acl_client alice;
    struct origin from;
    char why[160];

    ck_assert(origin_parse("127.0.0.1", &from));
    alice = acl_client("User:alice", from, "User:root");
    ck_assert(!config_set(fake_wire_config(wire), bytes_of("acl"), "enforce",
                          CONFIG_FROM_FLAG, why));
    consumers_add_acl(ACL_ALLOW, ACL_GROUP, "g");
    fake_wire_ask_as(wire, &alice);
}

struct coordinator *consumers_coordinator(void)
{
    const int32_t partition = internal_partition_after_split("g");

    return fake_wire_node(wire, node_shard_of(&groups_topic_id, partition,
                                              fake_wire_node(wire, 0)->o.shards))
        ->coordinators[partition];
}

const void *consumers_ask(enum kafka_key key, int16_t version, const void *body)
{
    kafka_client_heard(client);
    kafka_client_ask(client, key, version, body);
    fake_wire_run(wire);
    ck_assert_str_ne(kafka_client_heard(client), "");
    return kafka_client_answer(client);
}

/* ---- heartbeats ---- */

heartbeat_request *consumer_bare_request(const struct consumer *c)
{
    heartbeat_request *q = KAFKA_ASK(client, consumer_group_heartbeat_request, 1);

    *q = (heartbeat_request){.group_id = "g",
                             .member_id = c->id,
                             .member_epoch = c->epoch,
                             .instance_id = c->instance,
                             .rebalance_timeout_ms = -1,
                             .topics_is_null = true,
                             .owned_is_null = true};
    return q;
}

heartbeat_request *consumer_report_request(const struct consumer *c)
{
    heartbeat_request *q = consumer_bare_request(c);

    q->owned_is_null = false;
    q->owned = KAFKA_ASK(client, member_partitions, CONSUMER_TOPICS);
    q->n_owned = c->topic_count;
    for (size_t i = 0; i < c->topic_count; i++) {
        q->owned[i].topic_id = c->owned[i].id;
        q->owned[i].partitions = (int32_t *)c->owned[i].partitions;
        q->owned[i].n_partitions = c->owned[i].count;
    }
    return q;
}

heartbeat_request *consumer_join_request(const struct consumer *c)
{
    static const char *usual = "t";
    heartbeat_request *q = consumer_bare_request(c);

    q->member_epoch = 0;
    q->rack_id = c->rack;
    q->assignor = c->assignor;
    q->rebalance_timeout_ms = CONSUMER_REBALANCE_MS;
    q->owned_is_null = false;
    q->topic_regex = c->pattern;
    q->topics_is_null = c->topic == NULL && c->pattern != NULL;
    q->topics = c->topic != NULL ? (const char **)&c->topic : &usual;
    q->n_topics = !q->topics_is_null;
    return q;
}

static int compare_rows(const void *a, const void *b)
{
    return strcmp(a, b);
}

const char *consumer_owns(const struct consumer *c)
{
    static char text[CONSUMER_TOPICS * TEXT];
    char rows[CONSUMER_TOPICS][TEXT];
    struct writer all = writer_fixed(text, sizeof text);

    for (size_t i = 0; i < c->topic_count; i++) {
        const struct topic *t =
            image_topic_by_id(fake_wire_node(wire, 0)->image, c->owned[i].id);
        struct writer row = writer_fixed(rows[i], TEXT);

        write_text(&row, t != NULL ? t->name : "deleted");
        for (size_t k = 0; k < c->owned[i].count; k++)
            write_format(&row, " %d", c->owned[i].partitions[k]);
        write_u8(&row, 0);
    }
    qsort(rows, c->topic_count, TEXT, compare_rows);
    for (size_t i = 0; i < c->topic_count; i++)
        write_format(&all, "%s%s", i > 0 ? ", " : "", rows[i]);
    write_u8(&all, 0);
    return text;
}

const char *consumer_send(struct consumer *c, const heartbeat_request *q)
{
    static char error[16];
    const struct kafka_consumer_group_heartbeat_response *a =
        consumers_ask(KAFKA_CONSUMER_GROUP_HEARTBEAT, 1, q);

    fold_check_snapshot(&consumers_coordinator()->groups);
    if (a->error) {
        snprintf(error, sizeof error, "error %d", a->error);
        return error;
    }
    ck_assert_str_eq(a->member_id, q->member_id);
    c->epoch = a->member_epoch;
    c->interval_ms = a->heartbeat_interval_ms;
    if (a->assignment == NULL)
        return "unchanged";
    c->topic_count = a->assignment->n_partitions;
    ck_assert_uint_le(c->topic_count, CONSUMER_TOPICS);
    for (size_t i = 0; i < c->topic_count; i++) {
        const struct kafka_member_partitions *p = &a->assignment->partitions[i];

        ck_assert(p->n_partitions > 0 && p->n_partitions <= CONSUMER_PARTITIONS);
        c->owned[i].id = p->topic_id;
        c->owned[i].count = p->n_partitions;
        memcpy(c->owned[i].partitions, p->partitions, p->n_partitions * sizeof(int32_t));
    }
    return consumer_owns(c);
}

const char *consumer_join(struct consumer *c)
{
    return consumer_send(c, consumer_join_request(c));
}

const char *consumer_report(struct consumer *c)
{
    return consumer_send(c, consumer_report_request(c));
}

const char *consumer_leave(struct consumer *c, int32_t epoch)
{
    heartbeat_request *q = consumer_bare_request(c);

    q->member_epoch = epoch;
    return consumer_send(c, q);
}

void consumers_share(struct consumer *a, struct consumer *b)
{
    ck_assert_str_eq(consumer_join(a), "t 0 1 2 3");
    ck_assert_str_eq(consumer_join(b), "");
    ck_assert_str_eq(consumer_report(a), "t 0 1");
    ck_assert_str_eq(consumer_report(a), "unchanged");
    ck_assert_str_eq(consumer_report(b), "t 2 3");
}

/* ---- other requests ---- */

int consumers_commit_offset(int16_t version, const char *member_id, int32_t epoch,
                            int32_t partition, int64_t offset)
{
    struct kafka_offset_commit_partition row = {
        .partition = partition, .offset = offset, .leader_epoch = -1};
    struct kafka_offset_commit_topic topic = {
        .name = "t", .partitions = &row, .n_partitions = 1};
    const struct kafka_offset_commit_request q = {.group_id = "g",
                                                  .generation = epoch,
                                                  .member_id = member_id,
                                                  .topics = &topic,
                                                  .n_topics = 1};
    const struct kafka_offset_commit_response *a =
        consumers_ask(KAFKA_OFFSET_COMMIT, version, &q);

    return a->topics[0].partitions[0].error;
}

int consumers_commit(int16_t version, const char *member_id, int32_t epoch,
                     int32_t partition)
{
    return consumers_commit_offset(version, member_id, epoch, partition, 7);
}

const struct kafka_consumer_group *consumers_describe(void)
{
    const char *name = "g";
    const struct kafka_consumer_group_describe_request q = {
        .groups = &name, .n_groups = 1, .include_authorized_operations = true};
    const struct kafka_consumer_group_describe_response *a =
        consumers_ask(KAFKA_CONSUMER_GROUP_DESCRIBE, 1, &q);

    ck_assert_uint_eq(a->n_groups, 1);
    ck_assert_str_eq(a->groups[0].group_id, "g");
    return &a->groups[0];
}

const char *consumers_list(const char *type)
{
    static char text[64];
    const struct kafka_list_groups_request q = {.types = &type, .n_types = type != NULL};
    const struct kafka_list_groups_response *a = consumers_ask(KAFKA_LIST_GROUPS, 5, &q);

    ck_assert_int_eq(a->error, 0);
    if (a->n_groups == 0)
        return "";
    snprintf(text, sizeof text, "%s %s", a->groups[0].type, a->groups[0].state);
    return text;
}

int consumers_configure(const char *group, const char *key, const char *value)
{
    enum { SET, DELETE };
    struct kafka_incremental_alter_config edit = {key, value != NULL ? SET : DELETE,
                                                  value};
    struct kafka_incremental_alter_configs_resource resource = {
        .type = KAFKA_RESOURCE_GROUP, .name = group, .configs = &edit, .n_configs = 1};
    const struct kafka_incremental_alter_configs_request q = {.resources = &resource,
                                                              .n_resources = 1};
    const struct kafka_incremental_alter_configs_response *a =
        consumers_ask(KAFKA_INCREMENTAL_ALTER_CONFIGS, 1, &q);

    return a->resources[0].error;
}
