/* SPDX-License-Identifier: Apache-2.0
 *
 * Sessions and retained messages as the fold over their records. */
#include "broker/core/mqtt/sessions/table.h"
#include "proto/rpc/group.pb-c.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/mqtt/literal.h"

static void apply_group_record(void *table, struct bytes record)
{
    Leat__Group__Record *r = leat__group__record__unpack(NULL, record.len, record.data);

    ck_assert_int_eq(mqtt_table_apply(table, mqtt_bytes(r->mqtt)), STATUS_OK);
    leat__group__record__free_unpacked(r, NULL);
}

/* Packed MqttRecords, since stored ones must stay readable. */
#define SESSION_A \
    LITERAL("\x0a\7\x0a\1a\x12\0\x28\5") /* offline, with an expiry of 5 s */
#define PROGRESS_A LITERAL("\x12\11\x0a\1a\x18\7\x22\2xy") /* number 7 */
#define REMOVE_A   LITERAL("\x1a\1a")
/* Topic "t" up to offset 9; the message "x" from offset 4 under a name of one byte. */
#define RETAINED(name)                                                                  \
    LITERAL("\x22\x24\x0a\x18\x0a\1t\x12\20topic-identifier\x1a\1\11\x12\10\x0a\1" name \
            "\x12\1x\x40\4")

START_TEST(a_snapshot_restores_sessions_and_retained_messages)
{
    struct mqtt_table table = {0}, copy = {0};
    const struct mqtt_retained_topic *t;
    const struct mqtt_session *s;

    ck_assert(!mqtt_table_apply(&table, SESSION_A) &&
              !mqtt_table_apply(&table, PROGRESS_A));
    ck_assert(!mqtt_table_apply(&table, RETAINED("n")) &&
              !mqtt_table_apply(&table, RETAINED("m")));
    ck_assert(!mqtt_table_apply(&table, RETAINED("n")));
    mqtt_table_snapshot(&table, apply_group_record, &copy);
    s = map_get(&copy.sessions, LITERAL("a"));
    ck_assert(s->state->number == 7 && copy.persistent_count == 1 &&
              copy.offline_count == 1);
    ASSERT_BYTES(mqtt_bytes(s->state->progress), "xy");
    t = map_get(&copy.topics, LITERAL("t"));
    ck_assert(t->place_count == 1 && t->places[0].offset == 9 &&
              t->messages[0]->version.offset == 4);
    ASSERT_BYTES(t->messages[0]->content.message.topic, "m");
    ck_assert_uint_eq(copy.retained_count, 2);
    ck_assert_uint_eq(table.retained_bytes, 2 * mqtt_retained_cost(2));
    mqtt_table_release(&table);
    mqtt_table_release(&copy);
}
END_TEST

START_TEST(a_removed_session_counts_no_more)
{
    struct mqtt_table t = {0};

    ck_assert(!mqtt_table_apply(&t, SESSION_A) && !mqtt_table_apply(&t, PROGRESS_A));
    ck_assert_uint_gt(t.session_bytes, sizeof(Leat__MqttSession));
    for (int i = 0; i < 2; i++)
        ck_assert(!mqtt_table_apply(&t, REMOVE_A));
    ck_assert_uint_eq(
        t.sessions.count | t.persistent_count | t.offline_count | t.session_bytes, 0);
    mqtt_table_release(&t);
}
END_TEST

START_TEST(a_damaged_record_differs_from_one_of_a_newer_release)
{
    struct mqtt_table t = {0};

    ck_assert_int_eq(mqtt_table_apply(&t, PROGRESS_A), STATUS_CORRUPT);
    ck_assert_int_eq(mqtt_table_apply(&t, LITERAL("\xff")), STATUS_INVALID_RECORD);
    ck_assert_int_eq(mqtt_table_apply(&t, LITERAL("\x0a\0")), STATUS_INVALID_RECORD);
    ck_assert_int_eq(mqtt_table_apply(&t, LITERAL("\x22\0")), STATUS_INVALID_RECORD);
    ck_assert_int_eq(mqtt_table_apply(&t, LITERAL("\x7a\0")), STATUS_UNSUPPORTED_VERSION);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, a_snapshot_restores_sessions_and_retained_messages);
    tcase_add_test(tc, a_removed_session_counts_no_more);
    tcase_add_test(tc, a_damaged_record_differs_from_one_of_a_newer_release);
}
