/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests about groups among three brokers. Clients ask broker 2, which forwards them to
 * the coordinator or gathers the answer from all partitions of __groups. */
#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/node/inner.h"
#include "broker/core/node/relay.h"
#include "broker/core/settings/config.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <stdio.h>
#include <string.h>

enum { BROKERS = 3, SHARDS = 2, ASKED = 2, REMOTE = 3 };

static struct fleet *f;
static char groups[BROKERS + 1][16]; /* by their coordinator */
static struct acl_client alice;

static struct node *node_of(int32_t id, unsigned shard)
{
    return fake_wire_node(fleet_wire(f, id), shard);
}

static int32_t leader_of(int32_t partition)
{
    return internal_leader(&internal_groups, node_of(1, 0)->image, partition)->node_id;
}

static void begin(void)
{
    const Leat__ElectLeadersRequest preferred = LEAT__ELECT_LEADERS_REQUEST__INIT;

    f = fleet_new(BROKERS, SHARDS);
    fleet_create(f, "t", (const int32_t[]){1, 2, 3}, 3, "2");
    fake_wire_ask(fleet_wire(f, 1), 0, RPC_ELECT_LEADERS, &preferred.base,
                  (struct bytes){0});
    fleet_pass_ms(f, 1500);
    memset(groups, 0, sizeof groups);
    for (int32_t i = 0; i < INTERNAL_PARTITIONS; i++)
        snprintf(groups[leader_of(i)], sizeof groups[0], "%s", group_in_partition(i, 0));
    for (int32_t id = 1; id <= BROKERS; id++)
        ck_assert_str_ne(groups[id], "");
    fleet_calls(f, RPC_RELAY);
}

static void end(void)
{
    fleet_free(f);
}

static void run(void)
{
    fleet_pass_ms(f, 5);
}

static const char *said(void)
{
    return fake_wire_said(fleet_wire(f, ASKED));
}

static const char *ask(enum rpc_api api, const void *q)
{
    fake_wire_ask(fleet_wire(f, ASKED), 1, api, q, (struct bytes){0});
    run();
    return said();
}

static const char *commit_with(const char *group, char *metadata)
{
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics[] = {&t};
    Leat__OffsetPartition p = LEAT__OFFSET_PARTITION__INIT, *rows[] = {&p};

    q.group = (char *)group;
    q.member_epoch = -1;
    q.topics = topics;
    q.n_topics = 1;
    t.name = "t";
    t.partitions = rows;
    t.n_partitions = 1;
    p.offset = 42;
    p.metadata = metadata;
    return strchr(ask(RPC_OFFSET_COMMIT, &q), ':');
}

static const char *commit(const char *group)
{
    return commit_with(group, "");
}

#define COMMITTED ": topics={name='t' partitions={}}\n"

static const char *fetch(const char *group)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;

    q.group = (char *)group;
    return ask(RPC_OFFSET_FETCH, &q);
}

static const char *list(void)
{
    const Leat__GroupListRequest q = LEAT__GROUP_LIST_REQUEST__INIT;

    return ask(RPC_GROUP_LIST, &q);
}

static size_t count_in(const char *text, const char *part)
{
    size_t count = 0;

    for (; (text = strstr(text, part)) != NULL; text++)
        count++;
    return count;
}

static Leat__GroupDescribeRequest describe_request(void)
{
    static char *names[] = {groups[3], groups[2], "unknown", groups[1], groups[3]};
    Leat__GroupDescribeRequest q = LEAT__GROUP_DESCRIBE_REQUEST__INIT;

    q.groups = names;
    q.n_groups = sizeof names / sizeof names[0];
    return q;
}

static void commit_everywhere(void)
{
    for (int32_t id = 1; id <= BROKERS; id++)
        ck_assert_str_eq(commit(groups[id]), COMMITTED);
}

/* Broker 1 sends it to broker 2 as a request that is not to be forwarded. Returns the
 * enclosed answer, or NULL; `call` is to be released. */
static const void *ask_directly(struct call *call, enum rpc_api api, const void *q)
{
    Leat__RelayRequest relay = LEAT__RELAY_REQUEST__INIT;
    struct writer packed = writer_growing();
    const Leat__RelayResponse *a;
    ProtobufCMessage *answer;

    rpc_pack(q, &packed);
    relay.api = api;
    relay.header = (ProtobufCBinaryData){packed.len, packed.data};
    relay.is_direct = true;
    *call = (struct call){.api = RPC_RELAY, .header = &relay, .peer = 1};
    call_send(call, fleet_wire(f, ASKED));
    run();
    writer_release(&packed);
    ck_assert(call->is_finished);
    if (call->request.status)
        return NULL;
    a = (const void *)call->request.answer;
    ck_assert(!rpc_unpack(rpc_api_row((uint16_t)api)->response,
                          (struct bytes){a->header.data, a->header.len},
                          &call->request.arena, &answer));
    return answer;
}

/* ---- forwarding ---- */

START_TEST(request_is_forwarded_only_if_the_coordinator_is_elsewhere)
{
    ck_assert_str_eq(commit(groups[ASKED]), COMMITTED);
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 0);
    ck_assert_str_eq(commit(groups[REMOTE]), COMMITTED);
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 1);
    ASSERT_CONTAINS(fetch(groups[REMOTE]), "offset=42");
}
END_TEST

START_TEST(request_that_waits_for_other_members_is_not_forwarded)
{
    Leat__ClassicJoinRequest join = LEAT__CLASSIC_JOIN_REQUEST__INIT;
    Leat__ClassicSyncRequest sync = LEAT__CLASSIC_SYNC_REQUEST__INIT;

    join.group = sync.group = groups[REMOTE];
    ASSERT_CONTAINS(ask(RPC_CLASSIC_JOIN, &join), "NOT_COORDINATOR");
    ASSERT_CONTAINS(ask(RPC_CLASSIC_SYNC, &sync), "NOT_COORDINATOR");
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 0);
}
END_TEST

START_TEST(request_too_large_for_a_relay_is_refused)
{
    static char long_id[RELAY_HEADER_MAX + 1];
    Leat__GroupLeaveRequest q = LEAT__GROUP_LEAVE_REQUEST__INIT;

    memset(long_id, 'm', RELAY_HEADER_MAX);
    q.group = groups[REMOTE];
    q.member_id = long_id;
    ASSERT_CONTAINS(ask(RPC_GROUP_LEAVE, &q), "FRAME_TOO_LARGE");
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 0);
}
END_TEST

START_TEST(response_too_large_for_a_relay_is_refused)
{
    static char metadata[4096];
    static int32_t zeros[RELAY_HEADER_MAX / (sizeof metadata - 1) + 1];
    Leat__TopicPartitions topic = LEAT__TOPIC_PARTITIONS__INIT, *topics[] = {&topic};
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;

    memset(metadata, 'm', sizeof metadata - 1);
    ck_assert_str_eq(commit_with(groups[REMOTE], metadata), COMMITTED);
    topic.topic = "t";
    topic.partitions = zeros;
    topic.n_partitions = sizeof zeros / sizeof zeros[0];
    q.group = groups[REMOTE];
    q.topics = topics;
    q.n_topics = 1;
    ASSERT_CONTAINS(ask(RPC_OFFSET_FETCH, &q), "FRAME_TOO_LARGE");
    ck_assert_str_eq(commit(groups[REMOTE]), COMMITTED);
}
END_TEST

START_TEST(broker_fails_if_its_metadata_is_older_than_its_groups)
{
    struct node *n = node_of(ASKED, 0);
    struct topic *topic = image_topic_by_id(n->image, groups_topic_id);

    commit_everywhere();
    topic->partition_count = 1;
    node_groups_turn(n);
    topic->partition_count = INTERNAL_PARTITIONS;
    ASSERT_CONTAINS(fake_wire_failure(fleet_wire(f, ASKED)),
                    "recovered from older metadata");
}
END_TEST

START_TEST(forwarded_request_is_not_forwarded_again)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;
    struct call call;

    q.group = groups[REMOTE];
    ask_directly(&call, RPC_OFFSET_FETCH, &q);
    ck_assert_int_eq(call.request.status, STATUS_NOT_COORDINATOR);
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 0);
    call_release(&call);
}
END_TEST

static void allow(int32_t id, enum acl_resource resource, const char *name)
{
    const struct acl acl = {resource,   ACL_LITERAL, name,     "User:alice",
                            "10.0.0.7", ACL_ALL,     ACL_ALLOW};

    for (unsigned shard = 0; shard < SHARDS; shard++)
        acl_table_add(&node_of(id, shard)->image->security.acls, &acl);
}

static void enforce_acls_for_alice(void)
{
    struct origin from;
    char why[160];

    for (int32_t id = 1; id <= BROKERS; id++)
        ck_assert(!config_set(fake_wire_config(fleet_wire(f, id)), bytes_of("acl"),
                              "enforce", CONFIG_FROM_FLAG, why));
    ck_assert(origin_parse("10.0.0.7", &from));
    alice = acl_client("User:alice", from, "User:root");
    fake_wire_ask_as(fleet_wire(f, ASKED), &alice);
    fake_wire_ask_from(fleet_wire(f, ASKED), "10.0.0.7:5000");
}

/* The asked broker allows everything, so each refusal is the coordinator's. */
START_TEST(coordinator_checks_the_principal_of_a_forwarded_request)
{
    enforce_acls_for_alice();
    allow(ASKED, ACL_GROUP, groups[REMOTE]);
    allow(ASKED, ACL_TOPIC, "t");
    ASSERT_CONTAINS(commit(groups[REMOTE]), "GROUP_AUTHORIZATION_FAILED");
    allow(REMOTE, ACL_GROUP, groups[REMOTE]);
    ASSERT_CONTAINS(commit(groups[REMOTE]), "TOPIC_AUTHORIZATION_FAILED");
    allow(REMOTE, ACL_TOPIC, "t");
    ck_assert_str_eq(commit(groups[REMOTE]), COMMITTED);
}
END_TEST

/* The shard of the connection allows it, that of the partition has newer metadata. */
START_TEST(shard_of_the_coordinator_checks_the_principal_again)
{
    const unsigned own = node_shard_of(
        &groups_topic_id, internal_partition_after_split(groups[ASKED]), SHARDS);
    const struct acl denial = {ACL_GROUP, ACL_LITERAL, groups[ASKED], "User:alice",
                               "*",       ACL_ALL,     ACL_DENY};
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;

    enforce_acls_for_alice();
    allow(ASKED, ACL_GROUP, groups[ASKED]);
    acl_table_add(&node_of(ASKED, own)->image->security.acls, &denial);
    q.group = groups[ASKED];
    fake_wire_ask(fleet_wire(f, ASKED), 1 - own, RPC_OFFSET_FETCH, &q.base,
                  (struct bytes){0});
    run();
    ASSERT_CONTAINS(said(), "GROUP_AUTHORIZATION_FAILED");
}
END_TEST

START_TEST(unreachable_coordinator_is_reported_as_not_coordinator)
{
    commit_everywhere();
    fleet_stop(f, REMOTE);
    ASSERT_CONTAINS(fetch(groups[REMOTE]), "NOT_COORDINATOR");
    ASSERT_CONTAINS(fetch(groups[1]), "offset=42");
    fleet_pass_ms(f, 4000);
    ASSERT_CONTAINS(fetch(groups[REMOTE]), "offset=42");
}
END_TEST

START_TEST(forward_is_abandoned_when_the_partition_gets_a_new_leader)
{
    fleet_freeze(f, REMOTE, true);
    ck_assert_str_eq(fetch(groups[REMOTE]), "");
    fleet_pass_ms(f, 5000);
    ASSERT_CONTAINS(said(), "NOT_COORDINATOR");
    fleet_freeze(f, REMOTE, false);
    fleet_pass_ms(f, 100);
    ck_assert_str_eq(said(), "");
}
END_TEST

START_TEST(isolated_broker_refuses_instead_of_forwarding)
{
    fleet_cut(f, ASKED, 1);
    fleet_cut(f, ASKED, REMOTE);
    fleet_pass_in_steps(f, 20000, 20);
    ASSERT_CONTAINS(fetch(groups[REMOTE]), "NOT_COORDINATOR");
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 0);
}
END_TEST

static enum status damage_enclosed_answer(int32_t caller, int32_t callee,
                                          ProtobufCMessage *m)
{
    static uint8_t truncated[] = {0x0a, 0x7f};

    if (m->descriptor == &leat__relay_response__descriptor)
        ((Leat__RelayResponse *)(void *)m)->header = (ProtobufCBinaryData){2, truncated};
    return STATUS_OK;
}

/* Adds the field `header` as a number. */
static enum status damage_relay_answer(int32_t caller, int32_t callee,
                                       ProtobufCMessage *m)
{
    static uint8_t number = 1;
    static ProtobufCMessageUnknownField field = {1, PROTOBUF_C_WIRE_TYPE_VARINT, 1,
                                                 &number};

    if (m->descriptor == &leat__relay_response__descriptor) {
        m->unknown_fields = &field;
        m->n_unknown_fields = 1;
    }
    return STATUS_OK;
}

START_TEST(undecodable_answer_is_a_retriable_refusal)
{
    fleet_filter_calls(f, _i == 0 ? damage_enclosed_answer : damage_relay_answer);
    ASSERT_CONTAINS(fetch(groups[REMOTE]), "THROTTLED");
}
END_TEST

/* ---- gathering ---- */

START_TEST(list_has_the_groups_of_all_partitions)
{
    Leat__GroupListRequest q = LEAT__GROUP_LIST_REQUEST__INIT;
    int32_t partition = internal_partition_after_split(groups[REMOTE]);

    for (int32_t i = 0; i < INTERNAL_PARTITIONS; i++)
        ck_assert_str_eq(commit(group_in_partition(i, 0)), COMMITTED);
    ck_assert_uint_eq(count_in(list(), "name='g"), INTERNAL_PARTITIONS);
    q.partitions = &partition;
    q.n_partitions = 1;
    ck_assert_uint_eq(count_in(ask(RPC_GROUP_LIST, &q), "name='g"), 1);
    partition = INTERNAL_PARTITIONS;
    ASSERT_CONTAINS(ask(RPC_GROUP_LIST, &q), "NOT_COORDINATOR");
}
END_TEST

START_TEST(list_hides_groups_that_the_principal_may_not_see)
{
    const char *text;

    commit_everywhere();
    enforce_acls_for_alice();
    for (int32_t id = 1; id <= BROKERS; id++)
        allow(id, ACL_GROUP, groups[REMOTE]);
    text = list();
    ck_assert_uint_eq(count_in(text, "name='g"), 1);
    ASSERT_CONTAINS(text, groups[REMOTE]);
}
END_TEST

START_TEST(descriptions_come_in_the_order_of_the_request)
{
    const Leat__GroupDescribeRequest q = describe_request();
    const Leat__GroupDescribeResponse *a;

    commit_everywhere();
    ask(RPC_GROUP_DESCRIBE, &q);
    a = (const void *)fake_wire_answer(fleet_wire(f, ASKED));
    ck_assert_uint_eq(a->n_groups, q.n_groups);
    for (size_t i = 0; i < q.n_groups; i++) {
        ck_assert_str_eq(a->groups[i]->name, q.groups[i]);
        ck_assert_int_eq(a->groups[i]->error,
                         i == 2 ? STATUS_GROUP_NOT_FOUND : STATUS_OK);
    }
}
END_TEST

START_TEST(native_request_fails_as_a_whole_if_one_partition_does)
{
    const Leat__GroupDescribeRequest q = describe_request();
    const char *text;

    commit_everywhere();
    fleet_stop(f, REMOTE);
    text = _i == 0 ? list() : ask(RPC_GROUP_DESCRIBE, &q);
    ASSERT_CONTAINS(text, "NOT_COORDINATOR");
    ck_assert_uint_eq(count_in(text, "name="), 0);
}
END_TEST

static enum status empty_enclosed_answer(int32_t caller, int32_t callee,
                                         ProtobufCMessage *m)
{
    if (m->descriptor == &leat__relay_response__descriptor)
        ((Leat__RelayResponse *)(void *)m)->header.len = 0;
    return STATUS_OK;
}

START_TEST(part_with_too_few_descriptions_fails_the_request)
{
    const Leat__GroupDescribeRequest q = describe_request();

    fleet_filter_calls(f, empty_enclosed_answer);
    ASSERT_CONTAINS(ask(RPC_GROUP_DESCRIBE, &q), "UNKNOWN");
}
END_TEST

START_TEST(direct_requests_answer_for_this_brokers_groups_only)
{
    const Leat__GroupListRequest all = LEAT__GROUP_LIST_REQUEST__INIT;
    const Leat__GroupDescribeRequest q = describe_request();
    const Leat__GroupListResponse *listed;
    const Leat__GroupDescribeResponse *a;
    struct call call;

    commit_everywhere();
    listed = ask_directly(&call, RPC_GROUP_LIST, &all);
    ck_assert_uint_eq(listed->n_groups, 1);
    ck_assert_str_eq(listed->groups[0]->name, groups[ASKED]);
    call_release(&call);
    a = ask_directly(&call, RPC_GROUP_DESCRIBE, &q);
    ck_assert_str_eq(a->groups[0]->name, groups[REMOTE]);
    ck_assert_int_eq(a->groups[0]->error, STATUS_NOT_COORDINATOR);
    ck_assert_int_eq(a->groups[1]->error, STATUS_OK);
    call_release(&call);
}
END_TEST

START_TEST(gathering_without_memory_is_refused)
{
    const Leat__GroupListRequest all = LEAT__GROUP_LIST_REQUEST__INIT;
    const Leat__GroupDescribeRequest q = describe_request();
    struct call call = {.api = _i == 0 ? RPC_GROUP_LIST : RPC_GROUP_DESCRIBE,
                        .header = _i == 0 ? (const void *)&all : (const void *)&q,
                        .arena_bytes = 16};

    call_send(&call, fleet_wire(f, ASKED));
    run();
    ck_assert_int_eq(call.request.status, STATUS_THROTTLED);
    call_release(&call);
}
END_TEST

START_TEST(direct_description_is_complete_or_refused_with_any_memory)
{
    char *names[] = {groups[1], groups[REMOTE]};
    Leat__GroupDescribeRequest q = LEAT__GROUP_DESCRIBE_REQUEST__INIT;
    struct call call = {.api = RPC_GROUP_DESCRIBE, .header = &q, .is_direct = true};

    q.groups = names;
    q.n_groups = 2;
    do {
        call.arena_bytes += 16;
        ck_assert_uint_lt(call.arena_bytes, 4096);
        call_send(&call, fleet_wire(f, ASKED));
        run();
        if (call.request.status)
            ck_assert(status_is_retriable(call.request.status));
        else
            ck_assert_uint_eq(count_in(call_text(&call), "error=NOT_COORDINATOR"), 2);
        call_release(&call);
    } while (call.request.status);
}
END_TEST

/* ---- limits ---- */

START_TEST(groups_max_counts_the_groups_of_all_brokers)
{
    Leat__GroupDeleteRequest q = LEAT__GROUP_DELETE_REQUEST__INIT;

    for (int32_t id = 1; id <= BROKERS; id++)
        fake_wire_config(fleet_wire(f, id))->values[CONFIG_GROUPS_MAX].number = BROKERS;
    commit_everywhere();
    for (int32_t i = 0; i < INTERNAL_PARTITIONS; i++)
        ASSERT_CONTAINS(commit(group_in_partition(i, 1)), "TOO_MANY");
    q.group = groups[REMOTE];
    ask(RPC_GROUP_DELETE, &q);
    ck_assert_str_eq(commit(group_in_partition(1, 1)), COMMITTED);
}
END_TEST

START_TEST(first_init_of_a_producer_is_not_forwarded)
{
    Leat__TransactionInitRequest q = LEAT__TRANSACTION_INIT_REQUEST__INIT;

    q.timeout_ms = 1000;
    q.transactional_id = groups[ASKED];
    ASSERT_CONTAINS(ask(RPC_TRANSACTION_INIT, &q), "producer_id=");
    q.transactional_id = groups[REMOTE];
    ASSERT_CONTAINS(ask(RPC_TRANSACTION_INIT, &q), "NOT_COORDINATOR");
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 0);
    q.has_producer = true;
    ASSERT_CONTAINS(ask(RPC_TRANSACTION_INIT, &q), "producer_id=");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, request_is_forwarded_only_if_the_coordinator_is_elsewhere);
    tcase_add_test(tc, request_that_waits_for_other_members_is_not_forwarded);
    tcase_add_test(tc, request_too_large_for_a_relay_is_refused);
    tcase_add_test(tc, response_too_large_for_a_relay_is_refused);
    tcase_add_test(tc, forwarded_request_is_not_forwarded_again);
    tcase_add_test(tc, broker_fails_if_its_metadata_is_older_than_its_groups);
    tcase_add_test(tc, coordinator_checks_the_principal_of_a_forwarded_request);
    tcase_add_test(tc, shard_of_the_coordinator_checks_the_principal_again);
    tcase_add_test(tc, unreachable_coordinator_is_reported_as_not_coordinator);
    tcase_add_test(tc, forward_is_abandoned_when_the_partition_gets_a_new_leader);
    tcase_add_test(tc, isolated_broker_refuses_instead_of_forwarding);
    tcase_add_loop_test(tc, undecodable_answer_is_a_retriable_refusal, 0, 2);
    tcase_add_test(tc, list_has_the_groups_of_all_partitions);
    tcase_add_test(tc, list_hides_groups_that_the_principal_may_not_see);
    tcase_add_test(tc, descriptions_come_in_the_order_of_the_request);
    tcase_add_loop_test(tc, native_request_fails_as_a_whole_if_one_partition_does, 0, 2);
    tcase_add_test(tc, part_with_too_few_descriptions_fails_the_request);
    tcase_add_test(tc, direct_requests_answer_for_this_brokers_groups_only);
    tcase_add_loop_test(tc, gathering_without_memory_is_refused, 0, 2);
    tcase_add_test(tc, groups_max_counts_the_groups_of_all_brokers);
    tcase_add_test(tc, direct_description_is_complete_or_refused_with_any_memory);
    tcase_add_test(tc, first_init_of_a_producer_is_not_forwarded);
}
