/* SPDX-License-Identifier: Apache-2.0
 *
 * Who is let in: not a release that does not know the cluster's feature level, and of two
 * processes on copies of one data directory only the first. */
#include "broker/core/metadata/image.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/node_state.h"
#include "proto/rpc/leat.pb-c.h"
#include "tests/unit/broker/core/asks.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

static struct fake_wire *w;

static void begin(void)
{
    w = fake_wire_new(1);
    fake_wire_run(w);
    fake_wire_said(w);
    fake_wire_pose_as(w, 2);
}

static void end(void)
{
    fake_wire_free(w);
}

/* A process of broker 2 registers, always from the same directory. */
static const char *register_process(uint8_t process, int32_t level)
{
    Leat__RegisterBrokerRequest q = LEAT__REGISTER_BROKER_REQUEST__INIT;
    uint8_t incarnation[UUID_BYTES] = {process}, directory[UUID_BYTES] = {9};

    q.node_id = 2;
    q.incarnation = (ProtobufCBinaryData){UUID_BYTES, incarnation};
    q.directory_id = (ProtobufCBinaryData){UUID_BYTES, directory};
    q.host = (char *)"two";
    q.port = 9092;
    q.software_version = (char *)"0.0.9";
    q.level = level;
    fake_wire_ask(w, 0, RPC_REGISTER_BROKER, &q.base, (struct bytes){0});
    fake_wire_run(w);
    return fake_wire_said(w);
}

static bool is_in(const char *said)
{
    return strstr(said, "broker_epoch=") != NULL;
}

START_TEST(older_release_is_told_why_it_is_not_let_in)
{
    const char *said = register_process(1, 0);

    ck_assert_msg(strstr(said, "broker 2 (version 0.0.9) cannot join: it does not "
                               "support the cluster's feature level 5") != NULL,
                  "%s", said);
    ck_assert(!is_in(register_process(1, 2)));
    ck_assert(is_in(register_process(2, LEVEL_NEWEST)));
}
END_TEST

START_TEST(second_process_on_a_copy_is_kept_out)
{
    const char *said;

    ck_assert(is_in(register_process(1, LEVEL_NEWEST)));
    ck_assert(
        is_in(register_process(2, LEVEL_NEWEST))); /* the first one may have ended */
    said = register_process(1, LEVEL_NEWEST);      /* it has not */
    ck_assert_msg(is_in(said) && strstr(said, "rival=true") != NULL, "%s", said);
    said = register_process(2, LEVEL_NEWEST);
    ck_assert_msg(strstr(said, "on a copy of the same data directory") != NULL, "%s",
                  said);
    ck_assert(!is_in(register_process(2, LEVEL_NEWEST)));
    fake_wire_pass_ms(w, 10000); /* now it has */
    ck_assert(is_in(register_process(2, LEVEL_NEWEST)));
}
END_TEST

START_TEST(restarted_process_is_let_in_each_time)
{
    for (uint8_t process = 1; process < 20; process++)
        ck_assert(is_in(register_process(process, LEVEL_NEWEST)));
}
END_TEST

START_TEST(mqtt_sessions_are_refused_before_the_upgrade)
{
    Leat__MqttConnectRequest q = LEAT__MQTT_CONNECT_REQUEST__INIT;
    const char *said;

    fake_wire_node(w, 0)->image->level = LEVEL_OF_MQTT_SESSIONS - 1;
    q.client_id = (char *)"device";
    fake_wire_ask(w, 0, RPC_MQTT_CONNECT, &q.base, (struct bytes){0});
    fake_wire_run(w);
    said = fake_wire_said(w);
    ck_assert_msg(strstr(said, "UNSUPPORTED_VERSION, MQTT sessions are possible once") !=
                      NULL,
                  "%s", said);
}
END_TEST

/* The first release does not start with a setting in the data directory that it does not
 * know. */
START_TEST(broker_keeps_no_new_setting_before_the_upgrade)
{
    const char *said;

    fake_wire_node(w, 0)->image->level = LEVEL_OLDEST;
    ask_set(w, "scrub.bytes.per.second", "1MiB");
    ask_set(w, "topics.max", "7");
    fake_wire_run(w);
    said = fake_wire_said(w);
    ck_assert_str_eq(
        said,
        "alter_config#1: INVALID_CONFIG, scrub.bytes.per.second can be "
        "set on one broker while it runs once all brokers run this release and 'leat "
        "cluster upgrade' has been run\n"
        "alter_config#2: \n");
    fake_wire_node(w, 0)->image->level = LEVEL_NEWEST;
    ask_set(w, "scrub.bytes.per.second", "1MiB");
    fake_wire_run(w);
    ck_assert_str_eq(fake_wire_said(w), "alter_config#3: \n");
}
END_TEST

static const char *set_for_all(const char *key, const char *value)
{
    Leat__AlterClusterConfigRequest q = LEAT__ALTER_CLUSTER_CONFIG_REQUEST__INIT;
    Leat__ConfigEntry entry = LEAT__CONFIG_ENTRY__INIT, *set = &entry;

    entry.key = (char *)key;
    entry.value = (char *)value;
    q.set = &set;
    q.n_set = 1;
    fake_wire_said(w);
    fake_wire_ask(w, 0, RPC_ALTER_CLUSTER_CONFIG, &q.base, (struct bytes){0});
    fake_wire_run(w);
    return fake_wire_said(w);
}

/* Older brokers would go on with something else. */
START_TEST(settings_for_all_are_known_to_all)
{
    static const char *const news[][2] = {{"scrub.bytes.per.second", "1MiB"},
                                          {"segment.ms", "500"},
                                          {"remote.copy.lag.ms", "1"}};

    fake_wire_pose_as(w, -1);
    for (size_t i = 0; i < sizeof news / sizeof news[0]; i++) {
        fake_wire_node(w, 0)->image->level = LEVEL_OLDEST;
        ck_assert_ptr_nonnull(
            strstr(set_for_all(news[i][0], news[i][1]), "on all brokers once"));
        fake_wire_node(w, 0)->image->level = LEVEL_NEWEST;
        ck_assert_ptr_null(strstr(set_for_all(news[i][0], news[i][1]), "INVALID"));
    }
}
END_TEST

START_TEST(settings_for_all_are_spelled_for_all)
{
    const struct image *image = fake_wire_node(w, 0)->image;

    fake_wire_pose_as(w, -1);
    set_for_all("retention.ms", "1w");
    set_for_all("replica.fetch.bytes", "1Mi");
    ck_assert_uint_eq(image->setting_count, 2);
    for (size_t i = 0; i < image->setting_count; i++)
        ck_assert_str_eq(image->settings[i].value,
                         strcmp(image->settings[i].key, "retention.ms") == 0 ? "604800000"
                                                                             : "1048576");
}
END_TEST

static void upgrade(void)
{
    Leat__UpgradeClusterRequest q = LEAT__UPGRADE_CLUSTER_REQUEST__INIT;

    q.level = LEVEL_NEWEST;
    fake_wire_ask(w, 0, RPC_UPGRADE_CLUSTER, &q.base, (struct bytes){0});
    fake_wire_run(w);
}

/* What the first release kept for too long goes with the upgrade, which says before how
 * much that is. */
START_TEST(retention_is_lenient_until_the_upgrade)
{
    struct node *n = fake_wire_node(w, 0);
    const struct partition *p;

    fake_wire_pose_as(w, -1);
    n->image->level = LEVEL_OLDEST;
    ask_create(w, "t", 1);
    fake_wire_run(w);
    ask_produce_to(w, "t", 0, 1);
    fake_wire_run(w);
    fake_wire_said(w);
    ask_logs(w);
    fake_wire_run(w);
    ck_assert_ptr_nonnull(strstr(fake_wire_said(w), "upgrade_deletes=78"));
    p = node_partition(n, image_topic(n->image, bytes_of("t"))->id, 0);
    ck_assert_uint_eq(log_overdue_bytes(p->log, 0), 78);
    upgrade();
    ck_assert_int_eq(n->image->level, LEVEL_NEWEST);
    ck_assert_uint_eq(log_overdue_bytes(p->log, 0), 0);
    fake_wire_said(w);
    ask_logs(w);
    fake_wire_run(w);
    ck_assert_ptr_null(strstr(fake_wire_said(w), "upgrade_deletes"));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, older_release_is_told_why_it_is_not_let_in);
    tcase_add_test(tc, second_process_on_a_copy_is_kept_out);
    tcase_add_test(tc, restarted_process_is_let_in_each_time);
    tcase_add_test(tc, mqtt_sessions_are_refused_before_the_upgrade);
    tcase_add_test(tc, broker_keeps_no_new_setting_before_the_upgrade);
    tcase_add_test(tc, settings_for_all_are_known_to_all);
    tcase_add_test(tc, settings_for_all_are_spelled_for_all);
    tcase_add_test(tc, retention_is_lenient_until_the_upgrade);
}
