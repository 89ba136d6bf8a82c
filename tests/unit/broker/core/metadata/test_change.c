/* SPDX-License-Identifier: Apache-2.0
 *
 * Somebody asks for a change of the metadata; it is refused with a sentence, or the image
 * that its records make is what was asked for. */
#include "broker/core/metadata/change.h"
#include "broker/core/metadata/elect.h"
#include "broker/core/settings/levels.h"
#include "proto/rpc/metadata.pb-c.h"
#include "tests/support/suite.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct image image;
static struct topic_config defaults;
static struct change_rules rules;
static struct arena arena;
static struct prng prng;
static char said[512];

static void begin(void)
{
    image_init(&image);
    arena_init(&arena, 0);
    prng_init(&prng, 7);
    defaults = topic_config_fallback();
    rules = (struct change_rules){.topics_max = 3,
                                  .partitions_max = 20,
                                  .default_partitions = 2,
                                  .default_replication = 1,
                                  .node_id = 4,
                                  .topic_defaults = &defaults};
}

static void end(void)
{
    image_release(&image);
    arena_release(&arena);
}

/* "OK" or the status' name and the sentence. */
static const char *verdict(const struct change *c, enum status st)
{
    if (st)
        snprintf(said, sizeof said, "%s: %s", status_name(st), c->why);
    for (size_t i = 0; i < c->count && !st; i++)
        ck_assert(!image_apply(&image, image.applied, c->records[i], NULL));
    return st ? said : "OK";
}

struct wish {
    const char *name;
    int32_t partitions, replication;
    const char *keys[4]; /* key, value, key, value */
};

static const char *create(const struct wish *w)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry entries[2] = {LEAT__CONFIG_ENTRY__INIT, LEAT__CONFIG_ENTRY__INIT};
    Leat__ConfigEntry *list[2] = {&entries[0], &entries[1]};
    struct change c = change_of(&arena);
    int32_t partitions, replication;

    q.name = (char *)w->name;
    q.partitions = w->partitions;
    q.replication = w->replication;
    q.config = list;
    for (; q.n_config < 2 && w->keys[2 * q.n_config] != NULL; q.n_config++) {
        entries[q.n_config].key = (char *)w->keys[2 * q.n_config];
        entries[q.n_config].value = (char *)w->keys[2 * q.n_config + 1];
    }
    return verdict(&c, change_create(&c, &image, &rules, &q, uuid_random(&prng), 1000,
                                     &partitions, &replication));
}

START_TEST(topics_are_created_or_refused_with_a_sentence)
{
    static const struct {
        struct wish wish;
        const char *verdict;
    } rows[] = {
        {{"orders", 0, 0, {0}}, "OK"},
        {{"orders", 1, 1, {0}}, "TOPIC_EXISTS: topic 'orders' exists already"},
        {{"a/b", 1, 1, {0}},
         "INVALID_TOPIC: the topic name is not valid: use 1 to 249 of [a-zA-Z0-9._-], "
         "not '.', '..' or an internal topic"},
        {{"..", 1, 1, {0}},
         "INVALID_TOPIC: the topic name is not valid: use 1 to 249 of [a-zA-Z0-9._-], "
         "not '.', '..' or an internal topic"},
        {{"__groups", 1, 1, {0}}, "INVALID_TOPIC: '__groups' is an internal topic"},
        {{"p", -1, 1, {0}},
         "INVALID_PARTITIONS: a topic has at least one partition, not -1"},
        {{"p", 19, 1, {0}},
         "TOO_MANY: 2 partitions exist and 19 more would exceed "
         "partitions.max, which is 20"},
        {{"p", 1, 3, {0}},
         "INVALID_REPLICATION_FACTOR: replication factor 3 is not "
         "possible: the cluster has 1 broker"},
        {{"p", 1, -1, {0}},
         "INVALID_REPLICATION_FACTOR: replication factor -1 is not "
         "possible: the cluster has 1 broker"},
        {{"p", 1, 1, {"retention.ms", "soon"}},
         "INVALID_CONFIG: retention.ms: 'soon' is not a valid duration: use -1 or more, "
         "with ms, s, m, h or d (7d, 1h30m)"},
        {{"p", 1, 1, {"retention.ms", "1d", "retention.ms", "2d"}},
         "INVALID_CONFIG: retention.ms is named twice"},
        {{"p", 1, 1, {"min.insync.replicas", "2"}},
         "INVALID_CONFIG: min.insync.replicas is 2 but the topic has 1 replicas; set at "
         "most that"},
        {{"clicks", 3, 1, {"retention.ms", "1d", "segment.bytes", "1M"}}, "OK"},
        {{"third", 1, 1, {0}}, "OK"},
        {{"fourth", 1, 1, {0}}, "TOO_MANY: there are 3 topics and topics.max is 3"},
    };
    struct topic *clicks;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        ck_assert_str_eq(create(&rows[i].wish), rows[i].verdict);

    ck_assert_int_eq(image_topic(&image, bytes_of("orders"))->partition_count, 2);
    clicks = image_topic(&image, bytes_of("clicks"));
    ck_assert_int_eq(clicks->partition_count, 3);
    ck_assert_int_eq(clicks->partitions[2].leader, 4);
    ck_assert_int_eq(topic_config_get(&clicks->config, &defaults, TOPIC_KEY_RETENTION_MS),
                     86400000);
    ck_assert_int_eq(image.partition_count, 6);
}
END_TEST

static const char *alter(const char *name, int32_t partitions, const char *set_key,
                         const char *set_value, const char *unset)
{
    Leat__AlterTopicRequest q = LEAT__ALTER_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT;
    Leat__ConfigEntry *list[1] = {&entry};
    char *unsets[1] = {(char *)unset};
    struct change c = change_of(&arena);
    int32_t total;

    q.name = (char *)name;
    q.partitions = partitions;
    entry.key = (char *)set_key;
    entry.value = (char *)set_value;
    q.set = list;
    q.n_set = set_key != NULL;
    q.unset = unsets;
    q.n_unset = unset != NULL;
    return verdict(&c, change_alter(&c, &image, &rules, &q, &total));
}

START_TEST(topics_grow_and_change_their_settings)
{
    struct topic *topic;

    ck_assert_str_eq(create(&(struct wish){.name = "t", .partitions = 2}), "OK");
    topic = image_topic(&image, bytes_of("t"));
    ck_assert_str_eq(alter("t", 5, "retention.ms", "1h", NULL), "OK");
    ck_assert_int_eq(topic->partition_count, 5);
    ck_assert_int_eq(topic->config.value[TOPIC_KEY_RETENTION_MS], 3600000);
    ck_assert_str_eq(alter("t", 0, NULL, NULL, "retention.ms"), "OK");
    ck_assert_uint_eq(topic->config.set, 0);
    ck_assert_int_eq(topic->partition_count, 5);

    ck_assert_str_eq(alter("t", 4, NULL, NULL, NULL),
                     "INVALID_PARTITIONS: topic 't' has 5 partitions; their number can "
                     "only grow, not become 4");
    ck_assert_str_eq(alter("t", 99, NULL, NULL, NULL),
                     "TOO_MANY: 5 partitions exist and 94 more would exceed "
                     "partitions.max, which is 20");
    ck_assert_str_eq(alter("u", 4, NULL, NULL, NULL),
                     "UNKNOWN_TOPIC_OR_PARTITION: there is no topic 'u'");
    ck_assert_str_eq(alter("t", 0, "retention.ms", "1h", "retention.ms"),
                     "INVALID_CONFIG: retention.ms is named twice");
}
END_TEST

/* Older brokers stop at a value in the metadata log that they cannot parse. */
START_TEST(new_spellings_are_written_as_plain_numbers)
{
    static const char *const rows[][3] = {
        {"retention.ms", "1w", "604800000"},
        {"retention.ms", "5min", "300000"},
        {"retention.ms", "+5", "5"},
        {"retention.ms", "-1ms", "-1"},
        {"retention.ms", "1h30m", "1h30m"},
        {"retention.ms", "-1", "-1"},
        {"retention.bytes", "1Mi", "1048576"},
        {"retention.bytes", "-1B", "-1"},
        {"retention.bytes", "1MiB", "1MiB"},
        {"cleanup.policy", "delete", "delete"},
        {"min.cleanable.dirty.ratio", "1.0E-4", "0.0001"},
    };

    ck_assert_str_eq(create(&(struct wish){.name = "t"}), "OK");
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        Leat__AlterTopicRequest q = LEAT__ALTER_TOPIC_REQUEST__INIT;
        Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *set = &entry;
        struct change c = change_of(&arena);
        Leat__Metadata__Record *record;
        int32_t total;

        entry.key = (char *)rows[i][0];
        entry.value = (char *)rows[i][1];
        q.name = (char *)"t";
        q.set = &set;
        q.n_set = 1;
        ck_assert(!change_alter(&c, &image, &rules, &q, &total));
        record =
            leat__metadata__record__unpack(NULL, c.records[0].len, c.records[0].data);
        ck_assert_str_eq(record->topic_config->value, rows[i][2]);
        leat__metadata__record__free_unpacked(record, NULL);
    }
}
END_TEST

static const char *edit_list(const char *key, const char *append, const char *subtract,
                             bool replace)
{
    Leat__AlterTopicRequest q = LEAT__ALTER_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry entries[2] = {LEAT__CONFIG_ENTRY__INIT, LEAT__CONFIG_ENTRY__INIT};
    Leat__ConfigEntry *list[2] = {&entries[0], &entries[1]};
    struct change c = change_of(&arena);
    int32_t total;

    q.name = (char *)"t";
    entries[0].key = entries[1].key = (char *)key;
    entries[0].value = (char *)append;
    entries[1].value = (char *)subtract;
    q.append = &list[0];
    q.n_append = append != NULL;
    q.subtract = &list[1];
    q.n_subtract = subtract != NULL;
    q.replace = replace;
    return verdict(&c, change_alter(&c, &image, &rules, &q, &total));
}

static const char *setting(enum topic_key key)
{
    static char scratch[96];

    return topic_setting(image_topic(&image, bytes_of("t")), &defaults, key, scratch);
}

START_TEST(lists_grow_and_shrink_by_items)
{
    static const char throttled[] = "leader.replication.throttled.replicas";

    ck_assert_str_eq(create(&(struct wish){.name = "t"}), "OK");
    ck_assert_str_eq(edit_list("cleanup.policy", "compact,delete", NULL, false), "OK");
    ck_assert_str_eq(setting(TOPIC_KEY_CLEANUP_POLICY), "compact,delete");
    ck_assert_str_eq(edit_list("cleanup.policy", NULL, "delete", false), "OK");
    ck_assert_str_eq(setting(TOPIC_KEY_CLEANUP_POLICY), "compact");
    ck_assert_str_eq(edit_list("cleanup.policy", NULL, "compact", false),
                     "INVALID_CONFIG: cleanup.policy can be '' once all brokers run this "
                     "release and 'leat cluster upgrade' has been run");
    ck_assert_str_eq(edit_list(throttled, "0:1, 1:2", NULL, false), "OK");
    ck_assert_str_eq(edit_list(throttled, "1:2,2:3", NULL, false), "OK");
    ck_assert_str_eq(setting(TOPIC_KEY_LEADER_THROTTLED), "0:1,1:2,2:3");
    ck_assert_str_eq(edit_list(throttled, NULL, "1:2", false), "OK");
    ck_assert_str_eq(setting(TOPIC_KEY_LEADER_THROTTLED), "0:1,2:3");
    ck_assert_str_eq(edit_list("retention.ms", "1", NULL, false),
                     "INVALID_CONFIG: retention.ms is not a list: it can be set, but not "
                     "appended to or subtracted from");
}
END_TEST

START_TEST(replaced_settings_are_all_that_is_left)
{
    ck_assert_str_eq(
        create(&(struct wish){"t", 1, 1, {"retention.ms", "1h", "flush.ms", "9"}}), "OK");
    ck_assert_str_eq(edit_list("cleanup.policy", "compact", NULL, true), "OK");
    ck_assert_uint_eq(image_topic(&image, bytes_of("t"))->config.set,
                      UINT64_C(1) << TOPIC_KEY_CLEANUP_POLICY);
}
END_TEST

/* Clusters demand two in-sync replicas of all topics; a topic with one replica is made
 * all the same, and can have all of its settings written back. */
START_TEST(inherited_minimum_never_keeps_a_topic_from_being_made)
{
    const struct topic *topic;

    defaults.value[TOPIC_KEY_MIN_INSYNC_REPLICAS] = 2;
    ck_assert_str_eq(create(&(struct wish){"t", 1, 1, {"retention.ms", "1h"}}), "OK");
    topic = image_topic(&image, bytes_of("t"));
    ck_assert_int_eq(partition_min_in_sync(topic, &topic->partitions[0]), 1);
    ck_assert_str_eq(alter("t", 0, "min.insync.replicas", "2", NULL), "OK");
    ck_assert_str_eq(edit_list("cleanup.policy", "compact", NULL, true), "OK");
    ck_assert_str_eq(alter("t", 0, "min.insync.replicas", "3", NULL),
                     "INVALID_CONFIG: min.insync.replicas is 3 but the topic has 1 "
                     "replicas; set at most that");
}
END_TEST

/* Releases of the first feature level stop for good at a record that they do not know. */
START_TEST(new_values_wait_for_the_upgrade)
{
    static const char *const news[][2] = {
        {"segment.ms", "1"},
        {"max.message.bytes", "0"},
        {"max.message.bytes", "104857600"},
        {"index.interval.bytes", "0"},
        {"cleanup.policy", ""},
        {"remote.log.copy.disable", "true"},
        {"remote.log.delete.on.disable", "true"},
        {"remote.copy.lag.ms", "1"},
        {"remote.copy.lag.bytes", "1"},
        {"max.decompressed.message.bytes", "1"},
        {"errors.deadletterqueue.group.enable", "true"}};
    char expected[200];

    ck_assert_str_eq(create(&(struct wish){.name = "t"}), "OK");
    for (size_t i = 0; i < sizeof news / sizeof news[0]; i++) {
        snprintf(expected, sizeof expected,
                 "INVALID_CONFIG: %s can be '%s' once all brokers run this release and "
                 "'leat cluster upgrade' has been run",
                 news[i][0], news[i][1]);
        image.level = LEVEL_OLDEST;
        ck_assert_str_eq(alter("t", 0, news[i][0], news[i][1], NULL), expected);
        image.level = LEVEL_NEWEST;
        ck_assert_str_eq(alter("t", 0, news[i][0], news[i][1], NULL), "OK");
    }
}
END_TEST

/* What tools have read they may write back, and blanks are nobody's business: neither
 * gets into the log. */
START_TEST(nothing_new_is_written_where_nothing_new_is_meant)
{
    const struct topic_config *config;

    ck_assert_str_eq(create(&(struct wish){.name = "t"}), "OK");
    config = &image_topic(&image, bytes_of("t"))->config;
    ck_assert_str_eq(alter("t", 0, "remote.log.copy.disable", "false", NULL), "OK");
    ck_assert_str_eq(alter("t", 0, NULL, NULL, "remote.log.copy.disable"), "OK");
    ck_assert_uint_eq(config->set, 0);
    ck_assert_str_eq(alter("t", 0, "retention.ms", " 1000\t", NULL), "OK");
    ck_assert_int_eq(config->value[TOPIC_KEY_RETENTION_MS], 1000);
}
END_TEST

START_TEST(settings_must_make_sense_together)
{
    ck_assert_str_eq(create(&(struct wish){.name = "t"}), "OK");
    ck_assert_str_eq(alter("t", 0, "max.compaction.lag.ms", "1h", NULL), "OK");
    ck_assert_str_eq(
        alter("t", 0, "min.compaction.lag.ms", "2h", NULL),
        "INVALID_CONFIG: min.compaction.lag.ms is above max.compaction.lag.ms");
    ck_assert_str_eq(
        alter("t", 0, "min.compaction.lag.ms", "2h", "max.compaction.lag.ms"), "OK");
}
END_TEST

static void add_brokers(int32_t count)
{
    uint8_t incarnation[UUID_BYTES] = {1};
    struct change c = change_of(&arena);

    for (int32_t id = 1; id <= count; id++) {
        Leat__RegisterBrokerRequest q = LEAT__REGISTER_BROKER_REQUEST__INIT;

        q.node_id = id;
        q.host = (char *)"h";
        q.port = 9092;
        q.incarnation = q.directory_id =
            (ProtobufCBinaryData){sizeof incarnation, incarnation};
        change_broker(&c, &q);
        change_broker_state(&c, id, BROKER_ACTIVE, false);
    }
    ck_assert_str_eq(verdict(&c, STATUS_OK), "OK");
}

/* A partition without replicas in the log would stop every broker. */
START_TEST(assignment_names_somebody)
{
    Leat__Replicas nobody = LEAT__REPLICAS__INIT, *list = &nobody;
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    struct change c = change_of(&arena);
    int32_t partitions, replication;

    q.name = (char *)"t";
    q.assignments = &list;
    q.n_assignments = 1;
    ck_assert_str_eq(
        verdict(&c, change_create(&c, &image, &rules, &q, uuid_random(&prng), 1,
                                  &partitions, &replication)),
        "INVALID_REPLICA_ASSIGNMENT: a partition has 1 to 32 replicas, not 0");
}
END_TEST

/* Two brokers for each partition, ended by 0; one if the second is 0. With `existing`
 * partitions the topic is to get one more. */
static const char *assign(int32_t existing, const int32_t *brokers)
{
    Leat__Replicas each[4], *list[4];
    Leat__CreateTopicRequest new = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__AlterTopicRequest more = LEAT__ALTER_TOPIC_REQUEST__INIT;
    struct change c = change_of(&arena);
    int32_t partitions, replication;
    size_t n = 0;

    for (; brokers[2 * n] != 0; n++) {
        leat__replicas__init(&each[n]);
        each[n].brokers = (int32_t *)brokers + 2 * n;
        each[n].n_brokers = brokers[2 * n + 1] != 0 ? 2 : 1;
        list[n] = &each[n];
    }
    new.name = more.name = (char *)"t";
    new.assignments = more.assignments = list;
    new.n_assignments = more.n_assignments = n;
    more.partitions = existing + 1;
    if (existing > 0)
        return verdict(&c, change_alter(&c, &image, &rules, &more, &partitions));
    return verdict(&c, change_create(&c, &image, &rules, &new, uuid_random(&prng), 1,
                                     &partitions, &replication));
}

START_TEST(replicas_lie_where_they_were_assigned)
{
    const struct image_partition *p;

    add_brokers(3);
    ck_assert_str_eq(assign(0, (int32_t[]){2, 2, 0}),
                     "INVALID_REPLICA_ASSIGNMENT: broker 2 is named twice for one "
                     "partition");
    ck_assert_str_eq(assign(0, (int32_t[]){2, 9, 0}),
                     "INVALID_REPLICA_ASSIGNMENT: there is no broker 9");
    ck_assert_str_eq(assign(0, (int32_t[]){1, 2, 3, 0, 0}),
                     "INVALID_REPLICA_ASSIGNMENT: all partitions of a topic must have "
                     "the same number of replicas, not 2 and 1");
    ck_assert_str_eq(assign(0, (int32_t[]){3, 1, 2, 3, 0}), "OK");
    ck_assert_str_eq(
        assign(2, (int32_t[]){1, 2, 2, 1, 0}),
        "INVALID_REPLICA_ASSIGNMENT: the number of new partitions is 1, but 2 "
        "are assigned");
    ck_assert_str_eq(assign(2, (int32_t[]){1, 2, 0}), "OK");
    p = image_topic(&image, bytes_of("t"))->partitions;
    ck_assert_int_eq(p[0].leader, 3);
    ck_assert_int_eq(p[0].replicas[1], 1);
    ck_assert_int_eq(p[1].leader, 2);
    ck_assert_int_eq(p[2].leader, 1);
}
END_TEST

static const char *drop(const char *name, const struct uuid *id)
{
    Leat__DeleteTopicRequest q = LEAT__DELETE_TOPIC_REQUEST__INIT;
    struct change c = change_of(&arena);
    const struct topic *topic;

    q.name = (char *)name;
    if (id != NULL)
        q.topic_id = (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)id->id};
    return verdict(&c, change_delete(&c, &image, &q, &topic));
}

/* Grow a topic called t; the one with this id is meant. */
static const char *grow(const struct uuid *id)
{
    Leat__AlterTopicRequest q = LEAT__ALTER_TOPIC_REQUEST__INIT;
    struct change c = change_of(&arena);
    int32_t total;

    q.name = (char *)"t";
    q.partitions = 4;
    q.topic_id = (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)id->id};
    return verdict(&c, change_alter(&c, &image, &rules, &q, &total));
}

START_TEST(deleted_name_is_free_again)
{
    struct uuid first, second;

    ck_assert_str_eq(create(&(struct wish){.name = "t"}), "OK");
    first = image_topic(&image, bytes_of("t"))->id;
    ck_assert_str_eq(drop("t", NULL), "OK");
    ck_assert_ptr_null(image_topic(&image, bytes_of("t")));
    ck_assert_int_eq(image.partition_count, 0);
    ck_assert_str_eq(drop("t", NULL),
                     "UNKNOWN_TOPIC_OR_PARTITION: there is no topic 't'");
    ck_assert_str_eq(create(&(struct wish){.name = "t"}), "OK");
    second = image_topic(&image, bytes_of("t"))->id;
    ck_assert(!uuid_equal(first, second));

    /* Who means the first one does not change or delete the second. */
    ck_assert_str_eq(grow(&first), "UNKNOWN_TOPIC_OR_PARTITION: there is no topic 't'");
    ck_assert_str_eq(grow(&second), "OK");
    ck_assert_str_eq(drop("t", &first),
                     "UNKNOWN_TOPIC_OR_PARTITION: there is no topic 't'");
    ck_assert_str_eq(drop("", &first),
                     "UNKNOWN_TOPIC_ID: there is no topic with this id");
    ck_assert_str_eq(drop("", &second), "OK");
}
END_TEST

/* A message that decodes into more than it weighs meets the arena's limit. */
START_TEST(change_without_memory_is_refused)
{
    arena_release(&arena);
    arena_init(&arena, 256);
    rules.partitions_max = 100000;
    ck_assert_str_eq(create(&(struct wish){.name = "t", .partitions = 1000}),
                     "THROTTLED: the change is too large for the request's memory");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, topics_are_created_or_refused_with_a_sentence);
    tcase_add_test(tc, topics_grow_and_change_their_settings);
    tcase_add_test(tc, new_spellings_are_written_as_plain_numbers);
    tcase_add_test(tc, lists_grow_and_shrink_by_items);
    tcase_add_test(tc, replaced_settings_are_all_that_is_left);
    tcase_add_test(tc, inherited_minimum_never_keeps_a_topic_from_being_made);
    tcase_add_test(tc, new_values_wait_for_the_upgrade);
    tcase_add_test(tc, nothing_new_is_written_where_nothing_new_is_meant);
    tcase_add_test(tc, settings_must_make_sense_together);
    tcase_add_test(tc, assignment_names_somebody);
    tcase_add_test(tc, replicas_lie_where_they_were_assigned);
    tcase_add_test(tc, deleted_name_is_free_again);
    tcase_add_test(tc, change_without_memory_is_refused);
}
