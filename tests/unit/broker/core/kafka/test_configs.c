/* SPDX-License-Identifier: Apache-2.0
 *
 * Kafka's tools read all settings of a topic or a broker, change one, and write back one
 * or all of them. */
#include "broker/core/kafka/settings.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/node_state.h"
#include "storage/store/log/log_inner.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TOPIC = KAFKA_RESOURCE_TOPIC, BROKER = KAFKA_RESOURCE_BROKER };
enum { SET, DELETE, APPEND, SUBTRACT };

static void begin(void)
{
    scene_begin();
    ask_create_with(w, "t", "retention.ms", "1h");
    fake_wire_run(w);
    fake_wire_said(w);
}

/* ---- DescribeConfigs -----------------------------------------------------------------
 */

static void describe(int8_t type, const char *name, const char *key)
{
    struct kafka_describe_configs_request *q = KAFKA_ASK(k, describe_configs_request, 1);
    struct kafka_describe_configs_resource *r =
        KAFKA_ASK(k, describe_configs_resource, 1);

    r->type = type;
    r->name = name;
    r->keys = &key;
    r->n_keys = key != NULL;
    r->keys_is_null = key == NULL;
    q->resources = r;
    q->n_resources = 1;
    q->include_synonyms = true;
    kafka_client_ask(k, KAFKA_DESCRIBE_CONFIGS, 4, q);
}

static const struct kafka_described_config *described(const char *name)
{
    const struct kafka_describe_configs_response *a = kafka_client_answer(k);

    for (size_t i = 0; i < a->resources[0].n_configs; i++)
        if (strcmp(a->resources[0].configs[i].name, name) == 0)
            return &a->resources[0].configs[i];
    return NULL;
}

START_TEST(quantities_are_plain_numbers)
{
    describe(TOPIC, "t", "retention.ms");
    describe(TOPIC, "t", "cleanup.policy");
    describe(TOPIC, "t", "min.cleanable.dirty.ratio");
    describe(TOPIC, "t", "no.such.key");
    describe(TOPIC, "u", NULL);
    describe(BROKER, "1", "log.retention.hours");
    describe(BROKER, "1", "listeners");
    describe(BROKER, "2", NULL);
    describe(8, "1", NULL);
    ck_assert_str_eq(
        hear(),
        "DescribeConfigs#1: resources={type=2 name='t' configs={name='retention.ms' "
        "value='3600000' source=1 synonyms={name='retention.ms' value='3600000' "
        "source=1} {name='log.retention.ms' value='604800000' source=5} type=5}}\n"
        "DescribeConfigs#2: resources={type=2 name='t' configs={name='cleanup.policy' "
        "value='delete' source=5 synonyms={name='log.cleanup.policy' value='delete' "
        "source=5} type=7}}\n"
        "DescribeConfigs#3: resources={type=2 name='t' "
        "configs={name='min.cleanable.dirty.ratio' value='0.5' source=5 "
        "synonyms={name='log.cleaner.min.cleanable.ratio' value='0.5' source=5} "
        "type=6}}\n"
        "DescribeConfigs#4: resources={type=2 name='t'}\n"
        "DescribeConfigs#5: resources={error=UNKNOWN_TOPIC_OR_PARTITION type=2 "
        "name='u'}\n"
        "DescribeConfigs#6: resources={type=4 name='1' "
        "configs={name='log.retention.hours' value='168' source=5 "
        "synonyms={name='log.retention.hours' value='168' source=5} type=5}}\n"
        "DescribeConfigs#7: resources={type=4 name='1' configs={name='listeners' "
        "value='PLAINTEXT://127.0.0.1:9092' read_only=true source=5 "
        "synonyms={name='listeners' value='PLAINTEXT://127.0.0.1:9092' source=5} "
        "type=2}}\n"
        "DescribeConfigs#8: resources={error=INVALID_REQUEST error_message='this is "
        "broker 1: ask broker '2' itself' type=4 name='2'}\n"
        "DescribeConfigs#9: resources={type=8 name='1' configs={name='root' "
        "value='INFO' source=6 synonyms={name='root' value='INFO' source=6} type=2}}\n");
}
END_TEST

/* Tools ask for them, and go on when there is nothing. */
START_TEST(groups_and_metrics_are_described)
{
    describe(KAFKA_RESOURCE_GROUP, "g", "consumer.session.timeout.ms");
    describe(KAFKA_RESOURCE_METRICS, "m", NULL);
    describe(KAFKA_RESOURCE_METRICS, "", NULL);
    describe(64, "x", NULL);
    ck_assert_str_eq(hear(), "DescribeConfigs#1: resources={type=32 name='g' "
                             "configs={name='consumer.session.timeout.ms' value='45000' "
                             "source=5 synonyms={name='group.session.timeout.ms' "
                             "value='45000' source=5} type=3}}\n"
                             "DescribeConfigs#2: resources={type=16 name='m'}\n"
                             "DescribeConfigs#3: resources={error=INVALID_REQUEST "
                             "error_message='the resource has no name' type=16}\n"
                             "DescribeConfigs#4: resources={error=INVALID_REQUEST "
                             "error_message='unknown resource type' type=64 name='x'}\n");
}
END_TEST

/* What Terraform, UIs and Kafka's own scripts look for. */
START_TEST(nothing_that_tools_look_for_is_missing)
{
    static const char *const topic_keys[] = {
        "cleanup.policy",
        "compression.type",
        "compression.gzip.level",
        "compression.lz4.level",
        "compression.zstd.level",
        "delete.retention.ms",
        "file.delete.delay.ms",
        "flush.messages",
        "flush.ms",
        "follower.replication.throttled.replicas",
        "index.interval.bytes",
        "leader.replication.throttled.replicas",
        "local.retention.bytes",
        "local.retention.ms",
        "max.compaction.lag.ms",
        "max.message.bytes",
        "message.downconversion.enable",
        "message.format.version",
        "message.timestamp.after.max.ms",
        "message.timestamp.before.max.ms",
        "message.timestamp.type",
        "min.cleanable.dirty.ratio",
        "min.compaction.lag.ms",
        "min.insync.replicas",
        "preallocate",
        "remote.storage.enable",
        "retention.bytes",
        "retention.ms",
        "segment.bytes",
        "segment.index.bytes",
        "segment.jitter.ms",
        "segment.ms",
        "unclean.leader.election.enable",
    };
    static const char *const broker_keys[] = {
        "advertised.listeners",
        "auto.create.topics.enable",
        "broker.id",
        "broker.rack",
        "default.replication.factor",
        "delete.topic.enable",
        "inter.broker.protocol.version",
        "listeners",
        "log.dirs",
        "log.retention.bytes",
        "log.retention.hours",
        "log.retention.ms",
        "message.max.bytes",
        "num.partitions",
        "offsets.retention.minutes",
        "offsets.topic.replication.factor",
    };

    describe(TOPIC, "t", NULL);
    hear();
    for (size_t i = 0; i < sizeof topic_keys / sizeof topic_keys[0]; i++)
        ck_assert_msg(described(topic_keys[i]) != NULL, "%s", topic_keys[i]);
    describe(BROKER, "1", NULL);
    hear();
    for (size_t i = 0; i < sizeof broker_keys / sizeof broker_keys[0]; i++)
        ck_assert_msg(described(broker_keys[i]) != NULL, "%s", broker_keys[i]);
}
END_TEST

/* ---- IncrementalAlterConfigs ---------------------------------------------------------
 */

struct edit {
    int8_t type;
    const char *name;
    int8_t operation;
    const char *key, *value;
};

static void edit(const struct edit *edits, size_t count)
{
    struct kafka_incremental_alter_configs_request *q =
        KAFKA_ASK(k, incremental_alter_configs_request, 1);

    q->resources = KAFKA_ASK(k, incremental_alter_configs_resource, count);
    q->n_resources = count;
    for (size_t i = 0; i < count; i++) {
        q->resources[i].type = edits[i].type;
        q->resources[i].name = edits[i].name;
        q->resources[i].configs = KAFKA_ASK(k, incremental_alter_config, 1);
        q->resources[i].n_configs = 1;
        q->resources[i].configs[0] = (struct kafka_incremental_alter_config){
            edits[i].key, edits[i].operation, edits[i].value};
    }
    kafka_client_ask(k, KAFKA_INCREMENTAL_ALTER_CONFIGS, 1, q);
}

static void edit_one(int8_t type, const char *name, int8_t operation, const char *key,
                     const char *value)
{
    edit(&(struct edit){type, name, operation, key, value}, 1);
}

static const char *value_of(int8_t type, const char *name, const char *key)
{
    const struct kafka_described_config *c;

    describe(type, name, key);
    hear();
    c = described(key);
    return c != NULL ? c->value : "absent";
}

START_TEST(one_setting_is_changed_and_the_others_stay)
{
    edit_one(TOPIC, "t", SET, "flush.ms", "1000");
    edit_one(TOPIC, "t", APPEND, "cleanup.policy", "compact");
    edit_one(TOPIC, "t", SUBTRACT, "cleanup.policy", "delete");
    ck_assert_str_eq(hear(), "IncrementalAlterConfigs#1: resources={type=2 name='t'}\n"
                             "IncrementalAlterConfigs#2: resources={type=2 name='t'}\n"
                             "IncrementalAlterConfigs#3: resources={type=2 name='t'}\n");
    edit_one(TOPIC, "t", APPEND, "flush.ms", "1");
    edit_one(TOPIC, "t", SET, "flush.ms", "soon");
    edit_one(TOPIC, "t", SET, "flush.ms", NULL);
    edit_one(TOPIC, "t", 4, "flush.ms", "1");
    edit_one(TOPIC, "u", SET, "flush.ms", "1");
    edit_one(TOPIC, "t", DELETE, "confluent.tier.enable", NULL); /* is gone already */
    edit_one(TOPIC, "u/v", SET, "flush.ms", "1");
    ck_assert_str_eq(
        hear(),
        "IncrementalAlterConfigs#6: resources={error=INVALID_REQUEST error_message='the "
        "operation must be 0 to 3, and all but 1 (delete) need a value' type=2 "
        "name='t'}\n"
        "IncrementalAlterConfigs#7: resources={error=INVALID_REQUEST error_message='the "
        "operation must be 0 to 3, and all but 1 (delete) need a value' type=2 "
        "name='t'}\n"
        "IncrementalAlterConfigs#10: resources={error=INVALID_TOPIC error_message='the "
        "topic name is not valid: use 1 to 249 of [a-zA-Z0-9._-], not '.', '..' or an "
        "internal topic' type=2 name='u/v'}\n"
        "IncrementalAlterConfigs#4: resources={error=INVALID_CONFIG "
        "error_message='flush.ms is not a list: it can be set, but not appended to or "
        "subtracted from' type=2 name='t'}\n"
        "IncrementalAlterConfigs#5: resources={error=INVALID_CONFIG "
        "error_message='flush.ms: 'soon' is not a valid duration: use 0 or more, with "
        "ms, s, m, h or d (7d, 1h30m)' type=2 name='t'}\n"
        "IncrementalAlterConfigs#8: resources={error=UNKNOWN_TOPIC_OR_PARTITION "
        "error_message='there is no topic 'u'' type=2 name='u'}\n"
        "IncrementalAlterConfigs#9: resources={type=2 name='t'}\n");
    ck_assert_str_eq(value_of(TOPIC, "t", "flush.ms"), "1000");
    ck_assert_str_eq(value_of(TOPIC, "t", "cleanup.policy"), "compact");
    ck_assert_str_eq(value_of(TOPIC, "t", "retention.ms"), "3600000");
    edit_one(TOPIC, "t", DELETE, "retention.ms", NULL);
    hear();
    ck_assert_str_eq(value_of(TOPIC, "t", "retention.ms"), "604800000");
}
END_TEST

START_TEST(logger_is_log_level)
{
    edit_one(KAFKA_RESOURCE_LOGGER, "1", SET, "root", "WARN");
    edit_one(KAFKA_RESOURCE_LOGGER, "1", SET, "num.partitions", "7");
    edit_one(KAFKA_RESOURCE_METRICS, "m", SET, "interval.ms", "7000");
    ck_assert_str_eq(
        hear(),
        "IncrementalAlterConfigs#2: resources={error=INVALID_CONFIG error_message='there "
        "is one logger here, 'root'' type=8 name='1'}\n"
        "IncrementalAlterConfigs#3: resources={error=INVALID_REQUEST error_message='only "
        "topics, groups, brokers and their loggers have settings that can be changed "
        "here' "
        "type=16 name='m'}\n"
        "IncrementalAlterConfigs#1: resources={type=8 name='1'}\n");
    ck_assert_str_eq(value_of(KAFKA_RESOURCE_LOGGER, "1", "root"), "WARN");
    ck_assert_str_eq(value_of(BROKER, "1", "num.partitions"), "1");
}
END_TEST

START_TEST(resource_named_twice_is_left_alone)
{
    const struct edit edits[] = {{TOPIC, "t", SET, "flush.ms", "1000"},
                                 {BROKER, "1", SET, "num.partitions", "3"},
                                 {TOPIC, "t", SET, "preallocate", "true"}};

    edit(edits, 3);
    ck_assert_str_eq(
        hear(),
        "IncrementalAlterConfigs#1: resources={error=INVALID_REQUEST "
        "error_message='the resource is named twice' type=2 name='t'} {type=4 "
        "name='1'} {error=INVALID_REQUEST error_message='the resource is named twice' "
        "type=2 name='t'}\n");
}
END_TEST

START_TEST(broker_changes_what_can_change_while_it_runs)
{
    const struct kafka_described_config *c;

    edit_one(BROKER, "1", SET, "num.partitions", "3");
    edit_one(BROKER, "1", SET, "offsets.retention.minutes", "60");
    edit_one(BROKER, "1", SET, "node.id", "3");
    edit_one(BROKER, "1", APPEND, "num.partitions", "3");
    edit_one(BROKER, "1", SET, "delete.topic.enable", "false");
    edit_one(BROKER, "2", SET, "num.partitions", "3");
    ck_assert_str_eq(
        hear(),
        "IncrementalAlterConfigs#4: resources={error=INVALID_CONFIG error_message='no "
        "list setting of a broker or a group can be changed at runtime' type=4 "
        "name='1'}\n"
        "IncrementalAlterConfigs#6: resources={error=INVALID_REQUEST "
        "error_message='this is broker 1: ask broker '2' itself' type=4 name='2'}\n"
        "IncrementalAlterConfigs#1: resources={type=4 name='1'}\n"
        "IncrementalAlterConfigs#2: resources={type=4 name='1'}\n"
        "IncrementalAlterConfigs#3: resources={error=INVALID_CONFIG "
        "error_message='node.id cannot change while the broker runs: set it in the "
        "file and restart' type=4 name='1'}\n"
        "IncrementalAlterConfigs#5: resources={error=INVALID_CONFIG "
        "error_message='unknown setting 'delete.topic.enable'' type=4 name='1'}\n");
    ck_assert_str_eq(value_of(BROKER, "1", "offsets.retention.ms"), "3600000");
    ck_assert_str_eq(value_of(BROKER, "1", "num.partitions"), "3");
    c = described("num.partitions");
    ck_assert_int_eq(c->source, KAFKA_SOURCE_DYNAMIC);
    ck_assert_uint_eq(c->n_synonyms, 2);
    ck_assert_str_eq(c->synonyms[1].value, "1");
}
END_TEST

/* Nobody asks whether they exist, so that must not be any number. */
START_TEST(no_more_groups_are_described_than_there_may_be)
{
    struct kafka_describe_configs_request *q = KAFKA_ASK(k, describe_configs_request, 1);
    const struct kafka_describe_configs_response *a;

    edit_one(BROKER, "1", SET, "groups.max", "1");
    hear();
    q->resources = KAFKA_ASK(k, describe_configs_resource, 2);
    q->n_resources = 2;
    for (size_t i = 0; i < 2; i++) {
        q->resources[i].type = KAFKA_RESOURCE_GROUP;
        q->resources[i].name = i == 0 ? "g" : "h";
        q->resources[i].keys_is_null = true;
    }
    kafka_client_ask(k, KAFKA_DESCRIBE_CONFIGS, 4, q);
    hear();
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->resources[0].n_configs, 3);
    ck_assert_int_eq(a->resources[1].error, STATUS_INVALID_REQUEST);
    ck_assert_uint_eq(a->resources[1].n_configs, 0);
}
END_TEST

/* How many logs of the topic delete what is older than so many milliseconds? */
static int logs_that_keep(const char *name, int64_t ms)
{
    int count = 0;

    for (unsigned shard = 0; shard < 2; shard++) {
        const struct node *n = fake_wire_node(w, shard);
        const struct topic *topic = image_topic(node_image(n), bytes_of(name));

        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct partition *p = node_partition(n, topic->id, i);

            count += p != NULL && p->log->config.retention_ms == ms;
        }
    }
    return count;
}

/* As kafka-configs does it; the logs of all shards follow. */
START_TEST(broker_has_defaults_of_its_own_for_topics)
{
    const struct kafka_described_config *c;

    ask_create(w, "new", 2); /* one on each shard */
    edit_one(BROKER, "", SET, "log.retention.ms", "7200000");
    edit_one(BROKER, "1", SET, "log.retention.ms", "1000");
    edit_one(BROKER, "1", SET, "log.cleaner.threads", "2");
    edit_one(BROKER, "", SET, "log.cleaner.backoff.ms", "100");
    hear();
    ck_assert_str_eq(value_of(TOPIC, "new", "retention.ms"), "1000");
    ck_assert_int_eq(logs_that_keep("new", 1000), 2);
    ck_assert_str_eq(value_of(BROKER, "1", "log.retention.ms"), "1000");
    c = described("log.retention.ms");
    ck_assert_int_eq(c->source, KAFKA_SOURCE_DYNAMIC);
    ck_assert_str_eq(c->synonyms[1].value, "7200000");
    ck_assert_str_eq(value_of(BROKER, "", "log.retention.ms"), "7200000");
    ck_assert_str_eq(value_of(BROKER, "1", "log.retention.hours"), "168");
    ck_assert_int_eq(described("log.retention.hours")->source, KAFKA_SOURCE_DEFAULT);

    fake_wire_close(w);
    fake_wire_open(w);
    hear();
    ck_assert_str_eq(value_of(BROKER, "1", "log.retention.ms"), "1000");
    ck_assert_str_eq(value_of(BROKER, "1", "log.cleaner.threads"), "2");
    ck_assert_str_eq(value_of(BROKER, "1", "log.cleaner.backoff.ms"), "100");
    edit_one(BROKER, "1", DELETE, "log.retention.ms", NULL);
    hear();
    ck_assert_str_eq(value_of(TOPIC, "new", "retention.ms"), "7200000");
}
END_TEST

/* 2 hours stay 2 hours: as milliseconds they would be the end of all records. */
START_TEST(blanks_around_a_number_do_not_change_its_unit)
{
    ask_create(w, "new", 1);
    edit_one(BROKER, "", SET, "log.retention.hours", " 2 ");
    hear();
    ck_assert_str_eq(value_of(TOPIC, "new", "retention.ms"), "7200000");
}
END_TEST

static void replace(int8_t type, const char *name, const char *key, const char *value)
{
    struct kafka_alter_configs_request *q = KAFKA_ASK(k, alter_configs_request, 1);

    q->resources = KAFKA_ASK(k, alter_configs_resource, 1);
    q->n_resources = 1;
    q->resources[0].type = type;
    q->resources[0].name = name;
    q->resources[0].configs = KAFKA_ASK(k, alter_config, 1);
    q->resources[0].n_configs = 1;
    q->resources[0].configs[0] = (struct kafka_alter_config){key, value};
    kafka_client_ask(k, KAFKA_ALTER_CONFIGS, 1, q);
}

/* A broker without a name is all of them. */
START_TEST(settings_of_all_brokers_are_kept_in_the_metadata)
{
    edit_one(BROKER, "", SET, "log.retention.ms", "7200000");
    edit_one(BROKER, "", SET, "num.partitions", "4");
    edit_one(BROKER, "", SET, "num.partitions", "0");
    edit_one(BROKER, "", SET, "node.id", "4");
    edit_one(BROKER, "", DELETE, "no.such.key", NULL);
    ck_assert_str_eq(
        hear(),
        "IncrementalAlterConfigs#1: resources={type=4}\n"
        "IncrementalAlterConfigs#2: resources={type=4}\n"
        "IncrementalAlterConfigs#3: resources={error=INVALID_CONFIG "
        "error_message='num.partitions: '0' is not a valid int: use 1 .. 100000' "
        "type=4}\n"
        "IncrementalAlterConfigs#4: resources={error=INVALID_CONFIG "
        "error_message='node.id cannot change while the broker runs: set it in the "
        "file and restart' type=4}\n"
        "IncrementalAlterConfigs#5: resources={error=INVALID_CONFIG "
        "error_message='unknown setting 'no.such.key'' type=4}\n");
    describe(BROKER, "", NULL);
    ck_assert_str_eq(
        hear(), "DescribeConfigs#6: resources={type=4 configs={name='num.partitions' "
                "value='4' source=3 synonyms={name='num.partitions' value='4' source=3} "
                "type=3} {name='log.retention.ms' value='7200000' source=3 "
                "synonyms={name='log.retention.ms' value='7200000' source=3} type=5}}\n");

    fake_wire_close(w);
    fake_wire_open(w);
    ask_create(w, "new", 0);
    hear();
    ck_assert_str_eq(value_of(TOPIC, "new", "retention.ms"), "7200000");
    ck_assert_str_eq(value_of(TOPIC, "t", "retention.ms"), "3600000");
    ck_assert_str_eq(value_of(BROKER, "1", "num.partitions"), "4");
    edit_one(BROKER, "", DELETE, "log.retention.ms", NULL);
    hear();
    ck_assert_str_eq(value_of(TOPIC, "new", "retention.ms"), "604800000");
    replace(BROKER, "", "groups.max", "5");
    hear();
    ck_assert_str_eq(value_of(BROKER, "1", "num.partitions"), "1");
    ck_assert_str_eq(value_of(BROKER, "1", "groups.max"), "5");
}
END_TEST

/* ---- AlterConfigs --------------------------------------------------------------------
 */

START_TEST(what_is_not_named_goes_back_to_its_default)
{
    edit_one(BROKER, "1", SET, "num.partitions", "3");
    replace(TOPIC, "t", "flush.ms", "1000");
    replace(BROKER, "1", "groups.max", "5");
    replace(TOPIC, "u", "flush.ms", "1000");
    ck_assert_str_eq(hear(),
                     "AlterConfigs#4: resources={error=UNKNOWN_TOPIC_OR_PARTITION "
                     "error_message='there is no topic 'u'' type=2 name='u'}\n"
                     "AlterConfigs#2: resources={type=2 name='t'}\n"
                     "IncrementalAlterConfigs#1: resources={type=4 name='1'}\n"
                     "AlterConfigs#3: resources={type=4 name='1'}\n");
    ck_assert_str_eq(value_of(TOPIC, "t", "flush.ms"), "1000");
    ck_assert_str_eq(value_of(TOPIC, "t", "retention.ms"), "604800000");
    ck_assert_str_eq(value_of(BROKER, "1", "num.partitions"), "1");
    ck_assert_str_eq(value_of(BROKER, "1", "groups.max"), "5");
}
END_TEST

/* What a tool has read can be written as it stands. */
START_TEST(all_settings_can_be_written_back)
{
    struct kafka_alter_configs_request *q = KAFKA_ASK(k, alter_configs_request, 1);
    const struct kafka_describe_configs_response *a;

    describe(TOPIC, "t", NULL);
    hear();
    a = kafka_client_answer(k);
    q->resources = KAFKA_ASK(k, alter_configs_resource, 1);
    q->n_resources = 1;
    q->resources[0].type = TOPIC;
    q->resources[0].name = "t";
    q->resources[0].n_configs = a->resources[0].n_configs;
    q->resources[0].configs = KAFKA_ASK(k, alter_config, a->resources[0].n_configs);
    for (size_t i = 0; i < a->resources[0].n_configs; i++)
        q->resources[0].configs[i] = (struct kafka_alter_config){
            a->resources[0].configs[i].name, a->resources[0].configs[i].value};
    kafka_client_ask(k, KAFKA_ALTER_CONFIGS, 1, q);
    ck_assert_str_eq(hear(), "AlterConfigs#2: resources={type=2 name='t'}\n");
    ck_assert_str_eq(value_of(TOPIC, "t", "retention.ms"), "3600000");
}
END_TEST

/* Each address is a URL there, and may go back as it came. */
START_TEST(addresses_are_urls)
{
    ck_assert_str_eq(value_of(BROKER, "1", "listeners"), "PLAINTEXT://127.0.0.1:9092");
    edit_one(BROKER, "1", SET, "advertised.listeners", "PLAINTEXT://gate:30001");
    edit_one(BROKER, "1", SET, "advertised.listeners", "OUT://gate:30001");
    ck_assert_str_eq(
        hear(), "IncrementalAlterConfigs#2: resources={type=4 name='1'}\n"
                "IncrementalAlterConfigs#3: resources={error=INVALID_CONFIG "
                "error_message='advertise: 'listen' has no listener OUT: give it one "
                "(NAME://HOST:PORT)' type=4 name='1'}\n");
    ck_assert_str_eq(value_of(BROKER, "1", "advertised.listeners"),
                     "PLAINTEXT://gate:30001");
    ck_assert_str_eq(value_of(BROKER, "1", "advertise"), "gate:30001");
}
END_TEST

START_TEST(resource_named_again_has_the_keys_of_all_its_rows)
{
    const char *keys[] = {"retention.ms", "segment.ms", "cleanup.policy", "flush.ms",
                          "segment.bytes"};
    struct kafka_describe_configs_resource rows[6];
    struct kafka_describe_configs_request q = {.resources = rows, .n_resources = 5};
    const struct kafka_describe_configs_response *a;

    ask_create(w, "again", 1);
    hear();
    for (size_t i = 0; i < 6; i++)
        rows[i] = (struct kafka_describe_configs_resource){
            .type = TOPIC, .name = "again", .keys = &keys[i], .n_keys = i < 5};
    kafka_client_ask(k, KAFKA_DESCRIBE_CONFIGS, 4, &q);
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->n_resources, 1);
    ck_assert_uint_eq(a->resources[0].n_configs, 5);
    q.n_resources = 6; /* the last row asks for all keys */
    kafka_client_ask(k, KAFKA_DESCRIBE_CONFIGS, 4, &q);
    a = kafka_client_answer(k);
    ck_assert_uint_eq(a->resources[0].n_configs, TOPIC_KEY_COUNT);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, quantities_are_plain_numbers);
    tcase_add_test(tc, groups_and_metrics_are_described);
    tcase_add_test(tc, logger_is_log_level);
    tcase_add_test(tc, broker_has_defaults_of_its_own_for_topics);
    tcase_add_test(tc, blanks_around_a_number_do_not_change_its_unit);
    tcase_add_test(tc, nothing_that_tools_look_for_is_missing);
    tcase_add_test(tc, one_setting_is_changed_and_the_others_stay);
    tcase_add_test(tc, resource_named_twice_is_left_alone);
    tcase_add_test(tc, broker_changes_what_can_change_while_it_runs);
    tcase_add_test(tc, no_more_groups_are_described_than_there_may_be);
    tcase_add_test(tc, settings_of_all_brokers_are_kept_in_the_metadata);
    tcase_add_test(tc, what_is_not_named_goes_back_to_its_default);
    tcase_add_test(tc, all_settings_can_be_written_back);
    tcase_add_test(tc, addresses_are_urls);
    tcase_add_test(tc, resource_named_again_has_the_keys_of_all_its_rows);
}
