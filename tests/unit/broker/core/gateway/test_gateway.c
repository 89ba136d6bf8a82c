/* SPDX-License-Identifier: Apache-2.0
 *
 * Calls, publishes and offset lookups of a client of broker 1, among three brokers. */
#include "broker/core/gateway/offset_lookup.h"
#include "broker/core/gateway/publish.h"
#include "broker/core/metadata/image.h"
#include "broker/core/records/records.h"
#include "broker/core/settings/config.h"
#include "proto/base/murmur2.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

enum { STEP_MS = 50, SMALL_FRAME_BYTES = 65536 };

static struct fleet *f;
static struct node *node; /* of broker 1 */
static struct acl_client alice;
static const uint8_t zeros[SMALL_FRAME_BYTES];

static struct client {
    struct request carrier;
    struct gateway_call call;
    int64_t took_ms;
    bool has_response, is_done;
    /* Of the step that ended the call. */
    enum status status;
    const char *message;
    int32_t fetched_records;
} client;

static struct gateway_message message;
static struct publish publish;
static struct publish_record records[4];
static struct offset_lookup lookup;

static void (*fleet_call)(struct wire *w, struct peer_call *c);
static bool holds_relay; /* the next one, for answer_held_relay */
static struct peer_call *held_relay;

static void intercept_call(struct wire *w, struct peer_call *c)
{
    if (holds_relay && c->api == RPC_RELAY) {
        holds_relay = false;
        held_relay = c;
    } else {
        fleet_call(w, c);
    }
}

static void answer_held_relay(enum status status, const char *text, const char *packed)
{
    ck_assert(!holds_relay);
    held_relay->status = status;
    held_relay->message = text;
    held_relay->answer = bytes_of(packed);
    held_relay->done(held_relay);
}

static void pass_ms(int64_t ms)
{
    fleet_pass_in_steps(f, ms, STEP_MS);
}

/* Topic "t". Partition i has `replication` replicas, from leaders[i] on. */
static void create_topic(const int32_t leaders[static 2], size_t replication)
{
    static int32_t ring[] = {1, 2, 3, 1, 2};
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    struct arena arena = {0};

    q.name = "t";
    q.n_assignments = 2;
    q.assignments = gateway_messages(&arena, &leat__replicas__descriptor, 2);
    for (size_t i = 0; i < 2; i++) {
        q.assignments[i]->brokers = &ring[leaders[i] - 1];
        q.assignments[i]->n_brokers = replication;
    }
    fake_wire_ask(fleet_wire(f, 1), 0, RPC_CREATE_TOPIC, &q.base, (struct bytes){0});
    arena_release(&arena);
    pass_ms(500);
}

static void configure_topic(const char *key, const char *value)
{
    ask_alter(fleet_wire(f, 1), "t", 0, key, value);
    pass_ms(1000);
    ASSERT_CONTAINS(fake_wire_said(fleet_wire(f, 1)), "partitions_before=2");
}

static void configure_broker(const char *key, const char *value)
{
    char why[160];

    ck_assert_msg(!config_set(fake_wire_config(fleet_wire(f, 1)), bytes_of(key), value,
                              CONFIG_FROM_FLAG, why),
                  "%s", why);
}

static struct topic *topic_of_broker_1(void)
{
    return image_topic(node->image, bytes_of("t"));
}

static int64_t stored_records(int32_t broker, int32_t partition)
{
    return log_end(node_partition(fake_wire_node(fleet_wire(f, broker), 0),
                                  topic_of_broker_1()->id, partition)
                       ->log);
}

static void stop_until_fenced(int32_t broker)
{
    fleet_stop(f, broker);
    pass_ms(3000);
    ck_assert(!image_is_active(node->image, broker));
}

static void client_respond(struct gateway_call *c)
{
    ck_assert(!client.has_response);
    client.has_response = true;
    client.took_ms = node->now.mono_ms - client.carrier.arrived.mono_ms;
}

static void client_on_done(struct gateway_call *c)
{
    ck_assert(client.has_response && !client.is_done);
    client.is_done = true;
}

static void client_on_published(struct publish *p)
{
    gateway_finish(p->call);
}

/* Prepares a new call, and a publish of one record without key or partition. */
static void client_reset(void)
{
    arena_release(&client.carrier.arena);
    client = (struct client){.carrier = {.who = &alice,
                                         .client_id = "test",
                                         .host = "127.0.0.1:1",
                                         .peer = -1},
                             .call = {.carrier = &client.carrier,
                                      .may_create_topics = true,
                                      .respond = client_respond,
                                      .done = client_on_done}};
    publish = (struct publish){.call = &client.call,
                               .topic = "t",
                               .records = records,
                               .count = 1,
                               .then = client_on_published};
    for (size_t i = 0; i < 4; i++)
        records[i] = (struct publish_record){
            .value = {zeros, 10}, .timestamp_ms = -1, .partition = -1};
}

static void client_begin(void (*handler)(struct gateway_call *c))
{
    gateway_begin(node, &client.call, fake_wire_now(fleet_wire(f, 1)), handler);
}

static void client_await_response(void)
{
    for (int ms = 0; !client.has_response; ms += STEP_MS) {
        ck_assert_int_le(ms, PUBLISH_TIMEOUT_MS);
        pass_ms(STEP_MS);
    }
}

static void client_run(void (*handler)(struct gateway_call *c))
{
    client_begin(handler);
    client_await_response();
}

static void setup(void)
{
    f = fleet_new(3, 1);
    ask_from(0);
    node = fake_wire_node(fleet_wire(f, 1), 0);
    fleet_call = node->o.wire->call;
    node->o.wire->call = intercept_call;
    alice = acl_client("User:alice", origin_of_host("127.0.0.1:1"), "");
    client_reset();
}

static void teardown(void)
{
    fleet_free(f);
    ck_assert(client.is_done);
    client_reset();
}

/* ---- calls ---- */

static void client_on_step(struct gateway_call *c, struct gateway_step *s)
{
    struct bytes payload = gateway_payload(s);
    struct batch batch;

    client.status = s->request.status;
    client.message = s->request.message;
    while (payload.len > 0) {
        ck_assert(!batch_parse(payload, &batch));
        ck_assert_int_eq(batch.base_offset, 0);
        client.fetched_records += batch.count;
        payload = (struct bytes){payload.data + batch.size, payload.len - batch.size};
    }
    gateway_keep_answer(s);
    gateway_finish(c);
}

static void start_send(struct gateway_call *c)
{
    gateway_send(c, &message, client_on_step);
}

static void start_request(struct gateway_call *c)
{
    gateway_request(c, message.api, message.header, client_on_step);
}

static void start_broker_request(struct gateway_call *c)
{
    gateway_ask_broker(c, &message, client_on_step);
}

static void set_message(int32_t to, enum rpc_api api, const ProtobufCMessage *header)
{
    message = (struct gateway_message){
        .to = to, .api = api, .header = header, .timeout_ms = 1000};
}

START_TEST(fetched_batches_arrive_in_one_piece_from_any_broker)
{
    const int32_t leader = 1 + _i / 2, partitions = 1 + _i % 2;
    struct arena *arena = &client.carrier.arena;
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;

    create_topic((int32_t[]){leader, leader}, 1);
    q.topics = &topics;
    q.n_topics = 1;
    topic.name = "t";
    topic.n_partitions = (size_t)partitions;
    topic.partitions = gateway_messages(arena, &leat__fetch_partition__descriptor, 2);
    for (int32_t i = 0; i < partitions; i++) {
        ask_produce_to(fleet_wire(f, leader), "t", i, 3 + i);
        topic.partitions[i]->partition = i;
        topic.partitions[i]->max_bytes = q.max_bytes = 10000;
    }
    pass_ms(STEP_MS);
    set_message(leader, RPC_FETCH, &q.base);
    client_run(start_send);
    ck_assert_int_eq(client.status, STATUS_OK);
    ck_assert_int_eq(client.fetched_records, partitions == 1 ? 3 : 7);
}
END_TEST

START_TEST(a_failed_relay_gets_the_status_and_message_for_clients)
{
    static const struct {
        enum status relayed, expected;
        const char *packed, *message;
    } cases[] = {
        {STATUS_THROTTLED, STATUS_THROTTLED, "", "the reason"},
        {STATUS_UNKNOWN_API, STATUS_UNKNOWN_API, "", "broker 2 runs an older release"},
        {STATUS_CLOSED, STATUS_LEADER_NOT_AVAILABLE, "", "(broker 2) cannot be reached"},
        {STATUS_OK, STATUS_UNKNOWN, "\xff", "malformed"},
        {STATUS_OK, STATUS_UNKNOWN, "\x0a\x01\xff",
         "malformed"}, /* the enclosed answer is cut */
    };
    const Leat__MetadataRequest q = LEAT__METADATA_REQUEST__INIT;

    set_message(2, RPC_METADATA, &q.base);
    holds_relay = true;
    client_begin(start_send);
    answer_held_relay(cases[_i].relayed, "the reason", cases[_i].packed);
    ck_assert_int_eq(client.status, cases[_i].expected);
    ASSERT_CONTAINS(client.message, cases[_i].message);
}
END_TEST

START_TEST(a_broker_that_is_not_in_the_metadata_is_unavailable_at_once)
{
    const Leat__LogStatsRequest q = LEAT__LOG_STATS_REQUEST__INIT;

    set_message(9, RPC_LOG_STATS, &q.base);
    client_begin(_i == 0 ? start_send : start_broker_request);
    ck_assert_int_eq(client.status,
                     _i == 0 ? STATUS_LEADER_NOT_AVAILABLE : STATUS_UNREACHABLE);
}
END_TEST

START_TEST(a_request_between_brokers_keeps_the_status_of_its_call)
{
    const Leat__LogStatsRequest q = LEAT__LOG_STATS_REQUEST__INIT;

    set_message(2, RPC_LOG_STATS, &q.base);
    fleet_cut(f, 1, 2);
    client_run(start_broker_request);
    ck_assert_int_eq(client.status, STATUS_TIMED_OUT);
}
END_TEST

START_TEST(a_request_with_invalid_utf8_is_refused)
{
    Leat__DeleteTopicRequest q = LEAT__DELETE_TOPIC_REQUEST__INIT;

    q.name = "\xff";
    set_message(1, RPC_DELETE_TOPIC, &q.base);
    client_run(start_request);
    ck_assert_int_eq(client.status, STATUS_INVALID_REQUEST);
}
END_TEST

/* Below feature level 3 __groups has one partition, whose leader gets the request. */
START_TEST(a_group_request_is_repeated_until_there_is_a_coordinator)
{
    struct topic *groups = image_topic_by_id(node->image, groups_topic_id);
    const int32_t count = groups->partition_count, leader = groups->partitions[0].leader;
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;

    q.group = "g";
    set_message(1, RPC_OFFSET_FETCH, &q.base);
    holds_relay = _i == 1;
    groups->partition_count = 1;
    groups->partitions[0].leader = holds_relay ? 2 : -1;
    client_begin(start_request);
    groups->partition_count = count;
    groups->partitions[0].leader = leader;
    if (_i == 1) {
        ck_assert_int_eq(held_relay->to, 2);
        answer_held_relay(STATUS_NOT_COORDINATOR, "", "");
    }
    client_await_response();
    ck_assert_int_eq(client.status, STATUS_OK);
    ck_assert_int_eq(client.took_ms, ROUTE_RETRY_MS + 2 * STEP_MS); /* lease_confirm */
}
END_TEST

static void assert_cleanup_precedes_response(struct gateway_cleanup *cleanup)
{
    ck_assert(!client.has_response);
    client.call.cleanup = NULL;
}

static void start_reservation(struct gateway_call *c)
{
    static struct gateway_cleanup cleanup = {assert_cleanup_precedes_response};

    c->cleanup = &cleanup;
    gateway_reserve(c, 1000, client_on_step);
}

START_TEST(a_reservation_waits_for_memory)
{
    client_begin(start_reservation);
    ck_assert(client.is_done);

    client_reset();
    fake_wire_allow(fleet_wire(f, 1), 0);
    client_begin(start_reservation);
    ck_assert(!client.has_response);
    fake_wire_allow(fleet_wire(f, 1), SIZE_MAX);
    ck_assert(client.is_done);
    ck_assert_ptr_null(client.call.cleanup);
}
END_TEST

/* ---- publishes ---- */

static void start_publish(struct gateway_call *c)
{
    publish_start(&publish);
}

static void assert_publish_ends(enum status status, const char *text)
{
    if (client.call.node == NULL)
        client_begin(start_publish);
    client_await_response();
    ck_assert_str_eq(status_name(publish.status), status_name(status));
    if (status)
        ASSERT_CONTAINS(publish.message, text);
}

static int64_t offset_of_record(size_t i)
{
    ck_assert_int_eq(records[i].batch->status, STATUS_OK);
    return records[i].batch->base_offset + records[i].offset_delta;
}

static void set_partitions(const int32_t *partitions, uint32_t count)
{
    publish.count = count;
    for (uint32_t i = 0; i < count; i++)
        records[i].partition = partitions[i];
}

START_TEST(records_reach_their_leaders_in_order)
{
    const struct record_header header = {bytes_of("name"), bytes_of("value")};
    const int32_t hashed = murmur2_partition("key", 3, 2);

    create_topic((int32_t[]){1, 2}, 1);
    set_partitions((int32_t[]){1, 0, 1, -1}, 4);
    records[3].key = bytes_of("key");
    records[3].headers = &header;
    records[3].header_count = 1;
    assert_publish_ends(STATUS_OK, NULL);
    ck_assert_int_eq(offset_of_record(0), 0);
    ck_assert_int_eq(offset_of_record(1), 0);
    ck_assert_int_eq(offset_of_record(2), 1);
    ck_assert_int_eq(offset_of_record(3), 1 + hashed);
    ck_assert_int_eq(stored_records(1, 0), 2 - hashed);
    ck_assert_int_eq(stored_records(2, 1), 2 + hashed);
    ck_assert_uint_eq(client.call.published_bytes, 40 + strlen("keynamevalue"));
}
END_TEST

START_TEST(a_publish_with_an_identity_is_stored_once)
{
    create_topic((int32_t[]){1, 2}, 1);
    for (int i = 0; i < 3; i++) {
        const struct siphash identity = {.low = i == 2, .high = 1};

        client_reset();
        publish.identity = &identity;
        assert_publish_ends(STATUS_OK, NULL);
        ck_assert_int_eq(offset_of_record(0), i == 2);
    }
    ck_assert_int_eq(stored_records(2, 1), 2);
}
END_TEST

START_TEST(one_bad_record_prevents_the_whole_publish)
{
    create_topic((int32_t[]){1, 1}, 1);
    configure_topic("max.message.bytes", "2000");
    configure_topic("cleanup.policy", "compact");
    set_partitions((int32_t[]){0, _i == 0 ? 2 : 1}, 2);
    publish.checks_all_first = true;
    records[0].key = bytes_of("key");
    records[1].value.len = _i == 1 ? 2000 : 10;
    if (_i == 0)
        assert_publish_ends(STATUS_UNKNOWN_TOPIC_OR_PARTITION, "has no partition 2");
    else if (_i == 1)
        assert_publish_ends(STATUS_MESSAGE_TOO_LARGE, "exceeds the 2000 bytes");
    else
        assert_publish_ends(STATUS_INVALID_RECORD, "record 2 has no key");
    ck_assert_int_eq(stored_records(1, 0), 0);
}
END_TEST

START_TEST(a_record_above_the_frame_size_fails_alone_in_any_position)
{
    const int32_t leader = 1 + _i / 3;

    create_topic((int32_t[]){leader, leader}, 1);
    configure_broker("frame.bytes.max", "64KiB");
    set_partitions((int32_t[]){0, 0, 0}, 3);
    records[_i % 3].value.len = SMALL_FRAME_BYTES;
    assert_publish_ends(STATUS_MESSAGE_TOO_LARGE, "t/0: ");
    ck_assert_int_eq(records[_i % 3].batch->status, STATUS_MESSAGE_TOO_LARGE);
    ck_assert_int_eq(stored_records(leader, 0), 2);
}
END_TEST

START_TEST(batches_that_exceed_a_frame_are_relayed_one_after_the_other)
{
    create_topic((int32_t[]){2, 2}, 1);
    configure_broker("frame.bytes.max", "64KiB");
    set_partitions((int32_t[]){0, 0}, 2);
    records[0].value.len = records[1].value.len = SMALL_FRAME_BYTES / 2;
    client_begin(start_publish);
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 1);
    assert_publish_ends(STATUS_OK, NULL);
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 1);
    ck_assert_int_eq(offset_of_record(1), 1);
}
END_TEST

/* In the second case partition 0 is sent to the same leader in the next round. */
START_TEST(nothing_is_stored_behind_a_refused_batch)
{
    create_topic((int32_t[]){1, 1}, 1);
    configure_topic("max.message.bytes", "2000");
    configure_topic("message.timestamp.before.max.ms", "1000");
    set_partitions((int32_t[]){0, 1, 1}, 3);
    publish.checks_all_first = true;
    records[1].value.len = records[2].value.len = 1500;
    records[1].timestamp_ms = 1;
    topic_of_broker_1()->partitions[0].leader = _i == 0 ? 1 : -1;
    client_begin(start_publish);
    topic_of_broker_1()->partitions[0].leader = 1;
    assert_publish_ends(STATUS_INVALID_TIMESTAMP, "t/1: ");
    ck_assert_int_eq(stored_records(1, 0), 1);
    ck_assert_int_eq(stored_records(1, 1), 0);
    ck_assert_int_eq(records[2].batch->status, STATUS_INVALID_TIMESTAMP);
}
END_TEST

START_TEST(keyless_records_avoid_a_partition_without_a_leader)
{
    create_topic((int32_t[]){2, 1}, 1);
    stop_until_fenced(2);
    for (int i = 0; i < 16; i++) {
        client_reset();
        assert_publish_ends(STATUS_OK, NULL);
    }
    ck_assert_int_eq(stored_records(1, 1), 16);
}
END_TEST

START_TEST(the_wait_for_a_leader_ends_with_one_or_the_timeout_or_the_topic)
{
    create_topic((int32_t[]){2, 2}, 1);
    stop_until_fenced(2);
    client_begin(start_publish);
    if (_i == 0) {
        fleet_start(f, 2);
        assert_publish_ends(STATUS_OK, NULL);
    } else if (_i == 1) {
        assert_publish_ends(STATUS_LEADER_NOT_AVAILABLE, "t/");
        ck_assert_int_eq(client.took_ms, PUBLISH_TIMEOUT_MS - ROUTE_RETRY_MS);
    } else {
        ask_delete(fleet_wire(f, 1), "t");
        assert_publish_ends(STATUS_UNKNOWN_TOPIC_OR_PARTITION, "t/");
        ck_assert_int_eq(client.took_ms, ROUTE_RETRY_MS);
    }
}
END_TEST

START_TEST(only_the_batch_of_a_failed_request_is_sent_again)
{
    create_topic((int32_t[]){2, 3}, 1);
    set_partitions((int32_t[]){0, 1}, 2);
    holds_relay = true;
    client_begin(start_publish);
    answer_held_relay(STATUS_CLOSED, "", "");
    assert_publish_ends(STATUS_OK, NULL);
    ck_assert_int_eq(stored_records(2, 0), 1);
    ck_assert_int_eq(stored_records(3, 1), 1);
}
END_TEST

START_TEST(a_request_to_a_replaced_leader_is_given_up_before_its_timeout)
{
    create_topic((int32_t[]){2, 1}, 3);
    set_partitions((int32_t[]){0, 1}, 2);
    holds_relay = true;
    client_begin(start_publish);
    stop_until_fenced(2);
    assert_publish_ends(STATUS_OK, NULL);
    ck_assert_int_eq(stored_records(3, 0), 1);
    ck_assert(!client.is_done);
    answer_held_relay(STATUS_TIMED_OUT, "", "");
    ck_assert(client.is_done);
}
END_TEST

START_TEST(a_request_is_awaited_while_its_receiver_leads_one_of_its_partitions)
{
    create_topic((int32_t[]){2, 2}, 1);
    set_partitions((int32_t[]){0, 1}, 2);
    holds_relay = true;
    client_begin(start_publish);
    fleet_move(f, "t", (int32_t[]){3}, 1);
    pass_ms(3000);
    ck_assert_int_eq(topic_of_broker_1()->partitions[0].leader, 3);
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 0);
    answer_held_relay(STATUS_CLOSED, "", "");
    assert_publish_ends(STATUS_OK, NULL);
    ck_assert_int_eq(stored_records(3, 0), 1);
}
END_TEST

START_TEST(a_publish_waits_for_the_metadata_and_creates_its_topic)
{
    node->view.has_joined = false;
    client_begin(start_publish);
    node->view.has_joined = true;
    pass_ms(ROUTE_RETRY_MS - STEP_MS);
    ck_assert_ptr_null(topic_of_broker_1());
    assert_publish_ends(STATUS_OK, NULL);
    ck_assert_int_eq(offset_of_record(0), 0);
}
END_TEST

START_TEST(a_created_topic_that_never_appears_is_not_created_again)
{
    publish.has_created = true;
    assert_publish_ends(STATUS_UNKNOWN_TOPIC_OR_PARTITION,
                        status_text(STATUS_UNKNOWN_TOPIC_OR_PARTITION));
    ck_assert_int_eq(client.took_ms, GATEWAY_TIMEOUT_MS - ROUTE_RETRY_MS);
    ck_assert_ptr_null(topic_of_broker_1());
}
END_TEST

START_TEST(a_publish_says_why_its_topic_is_not_created)
{
    const struct acl may_write = {ACL_TOPIC, ACL_LITERAL, "t",      "User:alice",
                                  "*",       ACL_WRITE,   ACL_ALLOW};

    publish.topic = "__t";
    assert_publish_ends(STATUS_UNKNOWN_TOPIC_OR_PARTITION, "there is no topic __t");

    client_reset();
    client.call.may_create_topics = false;
    assert_publish_ends(STATUS_THROTTLED, "controller_mutation_rate");

    client_reset();
    ask_create(fleet_wire(f, 1), "other", 1);
    pass_ms(STEP_MS);
    configure_broker("topics.max", "1");
    assert_publish_ends(STATUS_TOO_MANY, "topics.max");

    client_reset();
    configure_broker("acl", "enforce");
    assert_publish_ends(STATUS_TOPIC_AUTHORIZATION_FAILED, "User:alice may not write");

    client_reset();
    acl_table_add(&node->image->security.acls, &may_write);
    assert_publish_ends(STATUS_UNKNOWN_TOPIC_OR_PARTITION, "the user may not create it");

    client_reset();
    configure_broker("auto.create.topics.enable", "false");
    assert_publish_ends(STATUS_UNKNOWN_TOPIC_OR_PARTITION, "there is no topic t");
    ck_assert_int_eq(client.took_ms, 0);
    ck_assert_ptr_null(topic_of_broker_1());
}
END_TEST

/* ---- offset lookups ---- */

static void client_on_offsets(struct offset_lookup *l)
{
    gateway_finish(l->call);
}

static void start_lookup(struct gateway_call *c)
{
    lookup.call = c;
    lookup.deadline_ms = node->now.mono_ms + 1000;
    lookup.then = client_on_offsets;
    offset_lookup_start(&lookup);
}

START_TEST(each_row_of_a_lookup_gets_its_own_result_despite_a_failed_request)
{
    struct lookup_row rows[] = {
        {.topic = "t", .partition = 1, .timestamp_ms = LOOKUP_LATEST},
        {.topic = "t", .partition = 0, .timestamp_ms = LOOKUP_EARLIEST},
        {.topic = "none", .timestamp_ms = LOOKUP_LATEST},
        {.topic = "t", .partition = 2, .timestamp_ms = LOOKUP_LATEST},
    };

    create_topic((int32_t[]){1, 2}, 1);
    ask_produce_to(fleet_wire(f, 1), "t", 0, 3);
    ask_produce_to(fleet_wire(f, 2), "t", 1, 5);
    pass_ms(STEP_MS);
    lookup = (struct offset_lookup){.rows = rows, .count = 4};
    holds_relay = true;
    client_begin(start_lookup);
    answer_held_relay(STATUS_CLOSED, "", "");
    client_await_response();
    ck_assert(!rows[0].status && !rows[1].status);
    ck_assert_int_eq(rows[0].offset, 5);
    ck_assert_int_eq(rows[1].offset, 0);
    ck_assert_int_eq(rows[1].high_watermark, 3);
    ck_assert_int_eq(rows[2].status, STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_int_eq(rows[3].status, STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    ck_assert_uint_eq(fleet_calls(f, RPC_RELAY), 1);
}
END_TEST

START_TEST(a_lookup_without_rows_ends_at_once)
{
    static struct lookup_row unused;

    lookup = (struct offset_lookup){.rows = &unused};
    client_begin(start_lookup);
    ck_assert(client.is_done);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_loop_test(tc, fetched_batches_arrive_in_one_piece_from_any_broker, 0, 4);
    tcase_add_loop_test(tc, a_failed_relay_gets_the_status_and_message_for_clients, 0, 5);
    tcase_add_loop_test(tc, a_broker_that_is_not_in_the_metadata_is_unavailable_at_once,
                        0, 2);
    tcase_add_test(tc, a_request_between_brokers_keeps_the_status_of_its_call);
    tcase_add_test(tc, a_request_with_invalid_utf8_is_refused);
    tcase_add_loop_test(tc, a_group_request_is_repeated_until_there_is_a_coordinator, 0,
                        2);
    tcase_add_test(tc, a_reservation_waits_for_memory);
    tcase_add_test(tc, records_reach_their_leaders_in_order);
    tcase_add_test(tc, a_publish_with_an_identity_is_stored_once);
    tcase_add_loop_test(tc, one_bad_record_prevents_the_whole_publish, 0, 3);
    tcase_add_loop_test(tc, a_record_above_the_frame_size_fails_alone_in_any_position, 0,
                        6);
    tcase_add_test(tc, batches_that_exceed_a_frame_are_relayed_one_after_the_other);
    tcase_add_loop_test(tc, nothing_is_stored_behind_a_refused_batch, 0, 2);
    tcase_add_test(tc, keyless_records_avoid_a_partition_without_a_leader);
    tcase_add_loop_test(
        tc, the_wait_for_a_leader_ends_with_one_or_the_timeout_or_the_topic, 0, 3);
    tcase_add_test(tc, only_the_batch_of_a_failed_request_is_sent_again);
    tcase_add_test(tc, a_request_to_a_replaced_leader_is_given_up_before_its_timeout);
    tcase_add_test(tc,
                   a_request_is_awaited_while_its_receiver_leads_one_of_its_partitions);
    tcase_add_test(tc, a_publish_waits_for_the_metadata_and_creates_its_topic);
    tcase_add_test(tc, a_created_topic_that_never_appears_is_not_created_again);
    tcase_add_test(tc, a_publish_says_why_its_topic_is_not_created);
    tcase_add_test(tc, each_row_of_a_lookup_gets_its_own_result_despite_a_failed_request);
    tcase_add_test(tc, a_lookup_without_rows_ends_at_once);
}
