/* SPDX-License-Identifier: Apache-2.0
 *
 * An operator writes settings in a file, in the environment and on the command line, and
 * mistypes some. */
#include "broker/core/settings/config.h"

#include "broker/core/settings/levels.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static struct config config;
static char why[160];

static void begin(void)
{
    config_init(&config);
    why[0] = '\0';
}

static void end(void)
{
    config_release(&config);
}

static enum status set(const char *key, const char *value, enum config_origin origin)
{
    return config_set(&config, bytes_of(key), value, origin, why);
}

/* What --print-config shows can be fed back, for every key and its limits. */
START_TEST(every_value_reads_back_as_it_is_written)
{
    for (unsigned i = 0; i < CONFIG_COUNT; i++) {
        const struct config_row *row = config_row((enum config_key)i);
        const int64_t values[] = {row->quantity.min, row->quantity.max,
                                  config_number(&config, (enum config_key)i)};
        char text[256];

        if (unit_is_text(row->quantity.unit))
            continue;
        for (size_t v = 0; v < 3; v++) {
            config.values[i].number = values[v];
            config_format(&config, (enum config_key)i, text, sizeof text);
            ck_assert_msg(!set(row->name, text, CONFIG_FROM_FLAG), "%s = %s: %s",
                          row->name, text, why);
            ck_assert_int_eq(config_number(&config, (enum config_key)i), values[v]);
        }
    }
}
END_TEST

START_TEST(people_write_quantities_in_units)
{
    static const struct {
        const char *key, *text;
        int64_t value; /* -1: refused */
    } rows[] = {
        {"memory.hot", "64M", 64 << 20},
        {"memory.hot", "64MiB", 64 << 20},
        {"memory.hot", "64mb", 64 << 20},
        {"memory.hot", "67108864", 64 << 20},
        {"memory.hot", "1G", 1 << 30},
        {"memory.hot", "1.5G", -1},
        {"memory.hot", "64 M", -1},
        {"memory.hot", "64X", -1},
        {"memory.hot", "", -1},
        {"memory.hot", "1K", -1},
        {"memory.hot", "99999999999999999999", -1},
        {"memory.hot", "99999999T", -1},
        {"stop.timeout.ms", "30s", 30000},
        {"stop.timeout.ms", "1500", 1500},
        {"stop.timeout.ms", "1m30s", 90000},
        {"stop.timeout.ms", "1s500ms", 1500},
        {"stop.timeout.ms", "1h", 3600000},
        {"stop.timeout.ms", "1h1ms", -1},
        {"stop.timeout.ms", "5x", -1},
        {"stop.timeout.ms", "m", -1},
        {"stop.timeout.ms", "-1", -1},
        {"log.level", "warn", LOG_LEVEL_WARN},
        {"log.level", "loud", -1},
        {"topics.max", "5", 5},
        {"topics.max", "5k", -1},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        enum config_key key;
        enum status st = set(rows[i].key, rows[i].text, CONFIG_FROM_FLAG);

        ck_assert(config_find(bytes_of(rows[i].key), &key));
        ck_assert_msg((st == STATUS_INVALID_CONFIG) == (rows[i].value == -1), "%s = %s",
                      rows[i].key, rows[i].text);
        if (!st)
            ck_assert_int_eq(config_number(&config, key), rows[i].value);
    }
}
END_TEST

START_TEST(refusals_say_what_to_write_instead)
{
    ck_assert(set("topics.mux", "5", CONFIG_FROM_FILE) == STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why, "unknown setting 'topics.mux'; did you mean 'topics.max'?");
    ck_assert(set("qwertyuiop", "5", CONFIG_FROM_FILE) == STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why, "unknown setting 'qwertyuiop'");
    ck_assert(set("group.max.size", "0", CONFIG_FROM_FILE) == STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why, "group.max.size: '0' is not a valid int: use 1 .. 100000");
    ck_assert(set("disk.io", "uring", CONFIG_FROM_FILE) == STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why,
                     "disk.io: 'uring' is not a valid choice: use auto|io_uring|posix");
}
END_TEST

/* Flag beats environment beats file beats default, in whatever order they are read. */
START_TEST(higher_origin_wins)
{
    ck_assert(!set("topics.max", "3", CONFIG_FROM_FLAG));
    ck_assert(!set("topics.max", "1", CONFIG_FROM_FILE));
    ck_assert(!set("topics.max", "2", CONFIG_FROM_ENVIRONMENT));
    ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 3);
    ck_assert_str_eq(config_origin_name(config.values[CONFIG_TOPICS_MAX].origin), "flag");
}
END_TEST

START_TEST(dynamic_change_can_be_taken_back)
{
    ck_assert(!set("topics.max", "3", CONFIG_FROM_FILE));
    ck_assert(!set("topics.max", "9", CONFIG_FROM_DYNAMIC));
    ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 9);
    ck_assert(!config_unset_dynamic(&config, bytes_of("topics.max"), why));
    ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 3);
    ck_assert(config.values[CONFIG_TOPICS_MAX].origin == CONFIG_FROM_FILE);

    ck_assert(set("listen", "x:1", CONFIG_FROM_DYNAMIC) == STATUS_INVALID_CONFIG);
    ck_assert(config_unset_dynamic(&config, bytes_of("listen"), why));
}
END_TEST

/* What holds for all brokers beats the file and gives way to this broker's own change. */
START_TEST(cluster_stands_between_file_and_broker)
{
    const struct setting settings[] = {{(char *)"topics.max", (char *)"5"},
                                       {(char *)"retention.ms", (char *)"1h"},
                                       {(char *)"from.the.future", (char *)"1"},
                                       {(char *)"listen", (char *)"x:1"}};

    ck_assert(!set("topics.max", "3", CONFIG_FROM_FLAG));
    ck_assert(!set("retention.ms", "2h", CONFIG_FROM_FILE));
    config_follow_cluster(&config, settings, 4);
    ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 5);
    ck_assert_int_eq(config.topic_defaults.value[TOPIC_KEY_RETENTION_MS], 3600000);
    ck_assert_str_eq(config_text(&config, CONFIG_LISTEN), "127.0.0.1:9092");

    ck_assert(!set("topics.max", "9", CONFIG_FROM_DYNAMIC));
    config_follow_cluster(&config, settings, 1);
    ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 9);
    ck_assert_int_eq(config.topic_defaults.value[TOPIC_KEY_RETENTION_MS], 7200000);
    ck_assert(config.topic_origins[TOPIC_KEY_RETENTION_MS] == CONFIG_FROM_FILE);
    ck_assert(!config_unset_dynamic(&config, bytes_of("topics.max"), why));
    ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 5);
    config_follow_cluster(&config, NULL, 0);
    ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 3);
    ck_assert(config.values[CONFIG_TOPICS_MAX].origin == CONFIG_FROM_FLAG);
}
END_TEST

/* What topics follow has the same layers. */
START_TEST(topics_follow_their_broker)
{
    const struct setting setting = {(char *)"retention.ms", (char *)"1h"};
    const int64_t *ms = &config.topic_defaults.value[TOPIC_KEY_RETENTION_MS];

    ck_assert(!set("retention.ms", "2h", CONFIG_FROM_FILE));
    ck_assert(!set("retention.ms", "3h", CONFIG_FROM_DYNAMIC));
    config_follow_cluster(&config, &setting, 1);
    ck_assert_int_eq(*ms, 3 * 3600000);
    ck_assert(!config_unset_dynamic(&config, bytes_of("retention.ms"), why));
    ck_assert_int_eq(*ms, 3600000);
    ck_assert(!set("retention.ms", "3h", CONFIG_FROM_DYNAMIC));
    config_follow_cluster(&config, NULL, 0);
    ck_assert_int_eq(*ms, 3 * 3600000);
    ck_assert(!config_unset_dynamic(&config, bytes_of("retention.ms"), why));
    ck_assert_int_eq(*ms, 2 * 3600000);
    ck_assert(config.topic_origins[TOPIC_KEY_RETENTION_MS] == CONFIG_FROM_FILE);
}
END_TEST

START_TEST(file_is_read_line_by_line)
{
    static const char good[] = "# a comment\n"
                               "\n"
                               "  listen = \"0.0.0.0:9092\" # all\r\n"
                               "retention.ms = 1d\n"
                               "topics.max=7";

    ck_assert(!config_parse(&config, bytes_of(good), CONFIG_FROM_FILE, why));
    ck_assert_str_eq(config_text(&config, CONFIG_LISTEN), "0.0.0.0:9092");
    ck_assert_int_eq(config_number(&config, CONFIG_TOPICS_MAX), 7);
    ck_assert_int_eq(config.topic_defaults.value[TOPIC_KEY_RETENTION_MS], 86400000);

    ck_assert(config_parse(&config, bytes_of("topics.max = 1\n\nnonsense\n"),
                           CONFIG_FROM_FILE, why) == STATUS_INVALID_CONFIG);
    ck_assert_str_eq(why, "line 3: not of the form 'key = value'");
    ck_assert(config_parse(&config, (struct bytes){(const uint8_t *)"a=\0b", 4},
                           CONFIG_FROM_FILE, why) == STATUS_INVALID_CONFIG);
}
END_TEST

/* A change is tried on a copy before it is made. */
START_TEST(copy_is_independent)
{
    struct config copy;

    config_init(&copy);
    ck_assert(!set("listen", "a:1", CONFIG_FROM_FILE));
    config_copy(&copy, &config);
    ck_assert(!set("listen", "b:2", CONFIG_FROM_FLAG));
    ck_assert_str_eq(config_text(&copy, CONFIG_LISTEN), "a:1");
    config_release(&copy);
}
END_TEST

/* What the first release takes while it runs, for a broker and for topics. */
static const char *const oldest[] = {
    "replica.lag.time.max.ms",
    "replica.fetch.wait.max.ms",
    "replica.fetch.bytes",
    "follower.replication.throttled.rate",
    "internal.replication.factor",
    "leader.balance.interval.ms",
    "producer.id.expiration.ms",
    "num.partitions",
    "default.replication.factor",
    "auto.create.topics.enable",
    "topics.max",
    "partitions.max",
    "connections.max",
    "connections.max.idle.ms",
    "offsets.retention.ms",
    "group.session.timeout.ms",
    "group.min.session.timeout.ms",
    "group.max.session.timeout.ms",
    "group.heartbeat.interval.ms",
    "group.rebalance.timeout.ms",
    "group.initial.rebalance.delay.ms",
    "group.max.size",
    "groups.max",
    "stop.timeout.ms",
    "log.level",
    "leader.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
    "segment.bytes",
    "segment.ms",
    "retention.bytes",
    "retention.ms",
    "max.message.bytes",
    "index.interval.bytes",
    "cleanup.policy",
    "delete.retention.ms",
    "min.compaction.lag.ms",
    "max.compaction.lag.ms",
    "min.cleanable.dirty.ratio",
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "flush.messages",
    "message.timestamp.type",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "compression.type",
    "compression.gzip.level",
    "compression.lz4.level",
    "compression.zstd.level",
    "file.delete.delay.ms",
    "flush.ms",
    "preallocate",
    "segment.index.bytes",
    "segment.jitter.ms",
    "remote.storage.enable",
    "local.retention.bytes",
    "local.retention.ms",
    "message.format.version",
    "message.downconversion.enable",
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
};

static bool is_oldest(const char *name)
{
    for (size_t i = 0; i < sizeof oldest / sizeof oldest[0]; i++)
        if (strcmp(name, oldest[i]) == 0)
            return true;
    return false;
}

/* Brokers of older releases stop where they meet a setting that they do not know. */
START_TEST(new_settings_wait_for_the_upgrade)
{
    static const struct {
        const char *name;
        bool dynamic;
    } rows[] = {
#define CONFIG(id, name, type, min, max, fallback, dynamic, text) {name, dynamic},
#include "broker/core/settings/config.def"
#undef CONFIG
    };

    for (int i = 0; i < CONFIG_COUNT; i++)
        ck_assert_msg(!rows[i].dynamic || is_oldest(rows[i].name) ||
                          level_of_setting((enum config_key)i) > LEVEL_OLDEST,
                      "%s needs a level: broker/core/settings/levels.c", rows[i].name);
    for (int i = 0; i < TOPIC_KEY_COUNT; i++) {
        const struct topic_key_row *row = topic_key_row((enum topic_key)i);

        ck_assert_msg(is_oldest(row->name) ||
                          level_of_topic_setting((enum topic_key)i, row->fallback) >
                              LEVEL_OLDEST,
                      "%s needs a level: broker/core/settings/levels.c", row->name);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, every_value_reads_back_as_it_is_written);
    tcase_add_test(tc, people_write_quantities_in_units);
    tcase_add_test(tc, refusals_say_what_to_write_instead);
    tcase_add_test(tc, higher_origin_wins);
    tcase_add_test(tc, dynamic_change_can_be_taken_back);
    tcase_add_test(tc, cluster_stands_between_file_and_broker);
    tcase_add_test(tc, topics_follow_their_broker);
    tcase_add_test(tc, file_is_read_line_by_line);
    tcase_add_test(tc, copy_is_independent);
    tcase_add_test(tc, new_settings_wait_for_the_upgrade);
}
