/* SPDX-License-Identifier: Apache-2.0
 *
 * Who may use how much: limits are set, found by what they are for, and taken away. */
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <string.h>

static void begin(void)
{
    scene_begin();
}

static const char *alter(const char *user, const char *client_id, const char *key,
                         double value, bool remove)
{
    struct kafka_alter_client_quotas_request *q =
        KAFKA_ASK(k, alter_client_quotas_request, 1);
    struct kafka_quota_change *change = KAFKA_ASK(k, quota_change, 1);

    change->entity = KAFKA_ASK(k, quota_part, 2);
    if (user != NULL)
        change->entity[change->n_entity++] = (struct kafka_quota_part){"user", user};
    if (client_id != NULL)
        change->entity[change->n_entity++] = (struct kafka_quota_part){
            "client-id", client_id[0] != '\0' ? client_id : NULL};
    change->ops = KAFKA_ASK(k, quota_op, 1);
    change->n_ops = 1;
    *change->ops = (struct kafka_quota_op){key, value, remove};
    q->entries = change;
    q->n_entries = 1;
    kafka_client_ask(k, KAFKA_ALTER_CLIENT_QUOTAS, 1, q);
    return strchr(hear(), ':');
}

static const char *describe(const char *type, int8_t match, const char *name, bool strict)
{
    struct kafka_describe_client_quotas_request *q =
        KAFKA_ASK(k, describe_client_quotas_request, 1);

    q->components = KAFKA_ASK(k, quota_filter, 1);
    q->n_components = type != NULL;
    *q->components = (struct kafka_quota_filter){type ? type : "", match, name};
    q->strict = strict;
    kafka_client_ask(k, KAFKA_DESCRIBE_CLIENT_QUOTAS, 1, q);
    return strchr(hear(), ':');
}

START_TEST(limits_are_found_by_what_they_are_for)
{
    ck_assert_str_eq(alter("alice", NULL, "producer_byte_rate", 1e6, false),
                     ": entries={entity={entity_type='user' entity_name='alice'}}\n");
    alter("alice", NULL, "request_percentage", 12.5, false);
    alter("alice", "", "consumer_byte_rate", 2048, false);
    alter(NULL, "app", "consumer_byte_rate", 1024, false);
    ck_assert_str_eq(describe("user", 0, "alice", true),
                     ": entries={entity={entity_type='user' entity_name='alice'} values="
                     "{key='producer_byte_rate' value=1e+06} {key='request_percentage' "
                     "value=12.5}}\n");
    ck_assert_str_eq(describe("client-id", 1, NULL, false),
                     ": entries={entity={entity_type='user' entity_name='alice'} "
                     "{entity_type='client-id'} values="
                     "{key='consumer_byte_rate' value=2048}}\n");
    ck_assert(strstr(describe("client-id", 2, NULL, false), "value=1024") != NULL);
    ck_assert(strstr(describe(NULL, 0, NULL, false), "value=1024") != NULL);
    alter("alice", NULL, "producer_byte_rate", 0, true);
    alter("alice", NULL, "request_percentage", 0, true);
    ck_assert(strstr(describe("user", 0, "alice", true), "value") == NULL);
    for (unsigned s = 0; s < 2; s++)
        ck_assert_uint_eq(fake_wire_node(w, s)->image->security.quotas.entries.count, 2);
}
END_TEST

START_TEST(what_makes_no_sense_is_refused_with_a_reason)
{
    ck_assert(strstr(alter("alice", NULL, "speed", 1, false), "unknown quota") != NULL);
    ck_assert(strstr(alter("alice", NULL, "producer_byte_rate", -1, false),
                     "INVALID_REQUEST") != NULL);
    ck_assert(strstr(alter(NULL, NULL, "producer_byte_rate", 1, false),
                     "INVALID_REQUEST") != NULL);
    ck_assert(strstr(describe("colour", 0, "red", false),
                     "a user, a client-id or an ip") != NULL);
    ck_assert(strstr(describe("user", 7, "red", false), "the match type must be") !=
              NULL);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, limits_are_found_by_what_they_are_for);
    tcase_add_test(tc, what_makes_no_sense_is_refused_with_a_reason);
}
