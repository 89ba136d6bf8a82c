/* SPDX-License-Identifier: Apache-2.0
 *
 * Every request that is served says what it needs, and clients get no further. */
#include "broker/core/security/needs.h"

#include "proto/kafka/messages.h"
#include "proto/rpc/codec.h"
#include "tests/support/suite.h"

static struct acl_table table;

static void begin(void)
{
    acl_table_init(&table);
}

static void end(void)
{
    acl_table_release(&table);
}

/* A request that somebody adds without a thought for who may send it fails here. */
START_TEST(every_request_has_a_row)
{
    const struct rpc_api_row *row;
    static const struct {
        int key;
        const char *name;
    } served[] = {
#define KAFKA_ROW(key, stem) {KAFKA_##key, #key},
#include "broker/core/kafka/handlers.def"
#undef KAFKA_ROW
    };

    for (size_t i = 0; i < sizeof served / sizeof *served; i++)
        ck_assert_msg(needs_of_kafka(served[i].key) != NULL, "%s", served[i].name);
    for (size_t i = 0; (row = rpc_api_at(i)) != NULL; i++)
        ck_assert_msg(needs_of_leat(row->api) != NULL, "%s", row->name);
}
END_TEST

START_TEST(what_is_not_served_has_none)
{
    unsigned served = 0, rows = 0;

#define KAFKA_ROW(key, stem) served++;
#include "broker/core/kafka/handlers.def"
#undef KAFKA_ROW
    for (int key = -1; key < 1000; key++)
        rows += needs_of_kafka(key) != NULL;
    ck_assert_uint_eq(rows, served);
    for (unsigned api = 0; api < 1000; api++)
        ck_assert((needs_of_leat(api) != NULL) == (rpc_api_row((uint16_t)api) != NULL));
}
END_TEST

static void allow(enum acl_operation operation, enum acl_resource resource,
                  const char *name)
{
    const struct acl acl = {resource, ACL_LITERAL, name,     "User:a",
                            "*",      operation,   ACL_ALLOW};

    ck_assert(acl_table_add(&table, &acl));
}

static struct needs_answer ask(const struct need *needs, enum acl_operation part,
                               enum acl_resource resource, const char *name)
{
    struct origin from;
    struct acl_client who;

    ck_assert(origin_parse("192.0.2.1", &from));
    who = acl_client("User:a", from, "");
    return needs_ask(needs, &table, &who, part, resource, bytes_of(name));
}

static int kafka(int key, enum acl_resource resource, const char *name)
{
    return ask(needs_of_kafka(key), ACL_ANY_OPERATION, resource, name).error;
}

START_TEST(each_thing_is_asked_for)
{
    allow(ACL_READ, ACL_GROUP, "g");
    allow(ACL_READ, ACL_TOPIC, "t");
    allow(ACL_WRITE, ACL_TOPIC, "u");

    ck_assert_int_eq(kafka(KAFKA_OFFSET_COMMIT, ACL_GROUP, "g"), 0);
    ck_assert_int_eq(kafka(KAFKA_OFFSET_COMMIT, ACL_GROUP, "h"), 30);
    ck_assert_int_eq(kafka(KAFKA_OFFSET_COMMIT, ACL_TOPIC, "t"), 0);
    ck_assert_int_eq(kafka(KAFKA_OFFSET_COMMIT, ACL_TOPIC, "u"), 29);
    ck_assert_int_eq(kafka(KAFKA_METADATA, ACL_TOPIC, "u"), 0);
    ck_assert_int_eq(kafka(KAFKA_PRODUCE, ACL_TRANSACTIONAL_ID, "x"), 53);
    ck_assert_int_eq(kafka(KAFKA_CREATE_ACLS, ACL_CLUSTER, ""), 31);
    ck_assert_int_eq(kafka(KAFKA_API_VERSIONS, ACL_CLUSTER, ""), 0);
}
END_TEST

/* Topics may be created by who may create any, and by who may create this one. */
START_TEST(one_of_two_is_enough)
{
    struct needs_answer answer;

    ck_assert_int_eq(kafka(KAFKA_CREATE_TOPICS, ACL_TOPIC, "t"), 29);
    allow(ACL_CREATE, ACL_TOPIC, "t");
    ck_assert_int_eq(kafka(KAFKA_CREATE_TOPICS, ACL_TOPIC, "t"), 0);
    ck_assert_int_eq(kafka(KAFKA_CREATE_TOPICS, ACL_TOPIC, "u"), 29);
    allow(ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    answer = ask(needs_of_kafka(KAFKA_CREATE_TOPICS), ACL_ANY_OPERATION, ACL_TOPIC, "u");
    ck_assert_int_eq(answer.error, 0);
    ck_assert_int_eq(answer.need->resource, ACL_CLUSTER);
    ck_assert_str_eq(answer.answer.rule->name, ACL_CLUSTER_NAME);

    ck_assert_int_eq(kafka(KAFKA_INIT_PRODUCER_ID, ACL_CLUSTER, ""), 31);
    allow(ACL_WRITE, ACL_TOPIC, "somewhere");
    ck_assert_int_eq(kafka(KAFKA_INIT_PRODUCER_ID, ACL_CLUSTER, ""), 0);
    ck_assert_int_eq(kafka(KAFKA_INIT_PRODUCER_ID, ACL_TRANSACTIONAL_ID, "x"), 53);
}
END_TEST

START_TEST(a_request_is_asked_for_what_it_does)
{
    const struct need *alter = needs_of_leat(RPC_ALTER_TOPIC);

    allow(ACL_ALTER_CONFIGS, ACL_TOPIC, "t");
    ck_assert_int_eq(ask(alter, ACL_ALTER_CONFIGS, ACL_TOPIC, "t").error, 0);
    ck_assert_int_eq(ask(alter, ACL_ALTER, ACL_TOPIC, "t").error, 29);
    ck_assert_int_eq(ask(alter, ACL_ANY_OPERATION, ACL_TOPIC, "t").error, 29);
}
END_TEST

/* No rule makes a client a broker. */
START_TEST(requests_between_brokers_are_theirs)
{
    allow(ACL_ALL, ACL_CLUSTER, ACL_CLUSTER_NAME);
    ck_assert_int_eq(
        ask(needs_of_leat(RPC_VOTE), ACL_ANY_OPERATION, ACL_CLUSTER, "").error, 31);
    ck_assert_int_eq(
        ask(needs_of_leat(RPC_ALTER_QUORUM), ACL_ANY_OPERATION, ACL_CLUSTER, "").error,
        0);
}
END_TEST

enum { HERE, FIRST, CONTROLLER, ANYWHERE };

static const bool is_forwarded[] = {
#define API(name, number, stem, senders, route, ...) [number] = (route) >= CONTROLLER,
#include "proto/rpc/api.def"
#undef API
};

START_TEST(the_columns_of_a_request_agree)
{
    const struct rpc_api_row *row;

    for (size_t i = 0; (row = rpc_api_at(i)) != NULL; i++) {
        const bool tells_offset = protobuf_c_message_descriptor_get_field_by_name(
                                      row->response, "metadata_offset") != NULL;
        const bool needs_broker = needs_of_leat(row->api)->kind == NEED_BROKER;

        ck_assert_msg(!is_forwarded[row->api] ||
                          protobuf_c_message_descriptor_get_field_by_name(
                              row->request, "requester") != NULL,
                      "%s", row->name);
        if (row->subject == RPC_ON_GROUP || row->subject == RPC_ON_MEMBERSHIP)
            ck_assert_str_eq(row->request->fields[0].name, "group");
        ck_assert_msg((row->subject == RPC_ON_BROKERS) == needs_broker, "%s", row->name);
        ck_assert_msg((row->subject == RPC_ON_TOPIC) ==
                          (is_forwarded[row->api] && row->subject != RPC_ON_NEW_TOPIC &&
                           protobuf_c_message_descriptor_get_field_by_name(
                               row->request, "topic_id") != NULL),
                      "%s", row->name);
        /* DESCRIBE_CLUSTER reports an offset, and changes nothing. */
        ck_assert_msg((row->metadata == RPC_WAIT_APPLIED) ==
                          (tells_offset && row->api != RPC_DESCRIBE_CLUSTER),
                      "%s", row->name);
        ck_assert_msg((row->senders == RPC_FROM_BROKERS) ==
                          (needs_broker || row->api == RPC_PEER_PROOF),
                      "%s", row->name);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, the_columns_of_a_request_agree);
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, every_request_has_a_row);
    tcase_add_test(tc, what_is_not_served_has_none);
    tcase_add_test(tc, each_thing_is_asked_for);
    tcase_add_test(tc, one_of_two_is_enough);
    tcase_add_test(tc, a_request_is_asked_for_what_it_does);
    tcase_add_test(tc, requests_between_brokers_are_theirs);
}
