/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/broker/core/mqtt/cluster.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/node/inner.h"
#include "broker/core/settings/config.h"
#include "tests/support/thresholds.h"

#include <stdio.h>

enum { BROKERS = 3, DEVICES_MAX = 32 };
enum { STEP_MS = 2, SETTLE_MS = 40, LONG_STEP_MS = 100, AWAIT_MS = 600, MOVE_MS = 10000 };

struct fleet *fleet;
static struct memory_account *accounts[BROKERS + 1];
static struct device devices[DEVICES_MAX], *publisher;
static size_t device_count;
static const ProtobufCMessageDescriptor *lost_type;

static void cluster_pass_in_steps(int64_t ms, int64_t step_ms)
{
    for (; ms > 0; ms -= step_ms) {
        for (size_t i = 0; i < device_count; i++)
            device_serve(&devices[i]);
        for (int32_t id = 1; id <= BROKERS; id++)
            memory_run(memory_account_shard(accounts[id], 0),
                       fake_wire_now(fleet_wire(fleet, id)).mono_ms);
        fleet_pass_in_steps(fleet, step_ms, step_ms);
    }
}

void cluster_settle(void)
{
    cluster_pass_in_steps(SETTLE_MS, STEP_MS);
}

void cluster_pass_ms(int64_t ms)
{
    cluster_pass_in_steps(ms, LONG_STEP_MS);
}

/* ---- brokers ---- */

struct node *cluster_node(int32_t broker)
{
    return fake_wire_node(fleet_wire(fleet, broker), 0);
}

uint64_t cluster_metric(int32_t broker, enum metric_id id)
{
    return metric_get(cluster_node(broker)->o.metrics, id);
}

bool cluster_has_problem(int32_t broker, enum problem_kind kind)
{
    return problems_find(&inner(cluster_node(broker))->problems, kind, "mqtt") != NULL;
}

void cluster_configure(const char *key, const char *value)
{
    char why[160];

    for (int32_t id = 1; id <= BROKERS; id++)
        ck_assert_msg(!config_set(fake_wire_config(fleet_wire(fleet, id)), bytes_of(key),
                                  value, CONFIG_FROM_FLAG, why),
                      "%s", why);
}

const char *cluster_call(int32_t broker, enum rpc_api api, const void *header)
{
    const bool is_internal = rpc_api_row((uint16_t)api)->senders == RPC_FROM_BROKERS;
    struct call c = {.api = api, .header = header, .peer = is_internal ? GATEWAY : 0};
    const char *text;

    call_send(&c, fleet_wire(fleet, broker));
    cluster_settle();
    for (int ms = 0; !c.is_finished && ms < MQTT_ASK_MS; ms += LONG_STEP_MS)
        cluster_pass_ms(LONG_STEP_MS);
    text = call_text(&c);
    call_release(&c);
    return text;
}

const char *cluster_describe_session(const char *client_id)
{
    Leat__MqttSessionsRequest q = LEAT__MQTT_SESSIONS_REQUEST__INIT;

    q.client_id = (char *)client_id;
    return cluster_call(mqtt_coordinator_of(cluster_node(COORDINATOR), client_id),
                        RPC_MQTT_SESSIONS, &q);
}

void cluster_create_topic(const char *name)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__Replicas replicas = LEAT__REPLICAS__INIT;

    replicas.brokers = (int32_t[]){LEADER};
    replicas.n_brokers = q.n_assignments = 1;
    q.assignments = (Leat__Replicas *[]){&replicas};
    q.name = (char *)name;
    cluster_call(COORDINATOR, RPC_CREATE_TOPIC, &q);
    ck_assert_ptr_nonnull(fleet_partition(fleet, LEADER, name));
}

void cluster_delete_topic(const char *name)
{
    ask_delete(fleet_wire(fleet, COORDINATOR), name);
    cluster_settle();
}

void cluster_add_partitions(int32_t count)
{
    ask_alter(fleet_wire(fleet, COORDINATOR), "mqtt", count, "retention.ms", "-1");
    cluster_settle();
}

void cluster_produce(struct ask_batch batch)
{
    const struct node *n = cluster_node(LEADER);
    const int32_t leader =
        route_leader_of(n, image_topic(n->image, bytes_of("mqtt")), batch.partition);

    batch.records = 1;
    batch.time_ms = batch.time_ms != 0 ? batch.time_ms : n->now.wall_ms;
    ask_produce(fleet_wire(fleet, leader), &(struct ask_produce){.topic = "mqtt",
                                                                 .acks = -1,
                                                                 .timeout_ms = 1000,
                                                                 .batches = &batch,
                                                                 .count = 1});
    cluster_settle();
}

int64_t cluster_log_end(const char *topic)
{
    return log_end(fleet_partition(fleet, LEADER, topic)->log);
}

void cluster_allow_reading(const char *topic, bool is_allowed)
{
    Leat__AlterAclsRequest q = LEAT__ALTER_ACLS_REQUEST__INIT;
    Leat__Acl acl = LEAT__ACL__INIT;

    acl.resource = ACL_TOPIC;
    acl.pattern = ACL_LITERAL;
    acl.name = (char *)topic;
    acl.principal = "User:alice";
    acl.host = "*";
    acl.operation = ACL_READ;
    acl.permission = ACL_ALLOW;
    q.add = q.remove = (Leat__Acl *[]){&acl};
    q.n_add = is_allowed;
    q.n_remove = !is_allowed;
    ASSERT_CONTAINS(cluster_call(COORDINATOR, RPC_ALTER_ACLS, &q), "outcomes");
    cluster_configure("acl", "enforce");
}

static bool cluster_has_coordinator(int32_t broker)
{
    const struct topic *t =
        image_topic(cluster_node(COORDINATOR)->image, bytes_of("__groups"));

    for (int32_t i = 0; i < INTERNAL_PARTITIONS; i++)
        if (t->partitions[i].leader != broker)
            return false;
    return true;
}

void cluster_move_coordinator(int32_t broker)
{
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    struct arena arena = {0};

    q.n_moves = INTERNAL_PARTITIONS;
    q.moves = gateway_messages(&arena, &leat__partition_move__descriptor, q.n_moves);
    for (int32_t i = 0; i < INTERNAL_PARTITIONS; i++) {
        q.moves[i]->topic = "__groups";
        q.moves[i]->partition = i;
        q.moves[i]->replicas = &broker;
        q.moves[i]->n_replicas = 1;
    }
    ck_assert_pstr_eq(strstr(cluster_call(COORDINATOR, RPC_MOVE_PARTITIONS, &q), "error"),
                      NULL);
    arena_release(&arena);
    for (int ms = 0; !cluster_has_coordinator(broker); ms += LONG_STEP_MS) {
        ck_assert_int_lt(ms, MOVE_MS);
        cluster_pass_ms(LONG_STEP_MS);
    }
    cluster_settle();
}

size_t cluster_delivery_bytes(void)
{
    struct node *n = cluster_node(GATEWAY);

    return memory_held(node_memory(n), MEMORY_OUTPUT) - n->mqtt->queues.bytes;
}

void cluster_exhaust_memory(bool is_exhausted)
{
    static size_t counted;

    if (memory_used(accounts[COORDINATOR], MEMORY_MQTT) < counted)
        counted = 0; /* of an earlier test */
    memory_charge(accounts[COORDINATOR], MEMORY_MQTT, &counted,
                  is_exhausted ? MEMORY_LIMIT : 0);
}

static enum status cluster_filter_call(int32_t caller, int32_t callee,
                                       ProtobufCMessage *m)
{
    return m->descriptor == lost_type ? STATUS_TIMED_OUT : STATUS_OK;
}

void cluster_lose(const ProtobufCMessageDescriptor *type)
{
    lost_type = type;
    fleet_filter_calls(fleet, cluster_filter_call);
}

static void cluster_give_account(struct node_options *o)
{
    o->memory = accounts[o->node_id];
}

void cluster_setup(void)
{
    device_count = 0;
    publisher = NULL;
    for (int32_t id = 1; id <= BROKERS; id++)
        accounts[id] = memory_account_new(memory_plan_make(MEMORY_LIMIT, 1, 0), NULL);
    fleet_adjust = cluster_give_account;
    fleet = fleet_new(BROKERS, 1);
    cluster_configure("mqtt.subscriptions", "true");
    cluster_configure("internal.replication.factor", "1");
    cluster_create_topic("mqtt");
    cluster_move_coordinator(COORDINATOR);
}

void cluster_teardown(void)
{
    const struct mqtt_shard *s = mqtt_shard_of(cluster_node(GATEWAY));

    cluster_lose(NULL);
    for (size_t i = 0; i < device_count; i++)
        devices[i].is_closing = true;
    cluster_pass_ms(SAVE_MS);
    for (size_t i = 0; i < device_count; i++)
        device_release(&devices[i]);
    ck_assert_uint_eq(s->clients.count + s->active + s->question_count, 0);
    ck_assert_uint_eq(memory_used(accounts[GATEWAY], MEMORY_REQUESTS), 0);
    ck_assert_uint_eq(memory_used(accounts[GATEWAY], MEMORY_READERS), 0);
    fleet_free(fleet);
    for (int32_t id = 1; id <= BROKERS; id++)
        memory_account_free(accounts[id]);
    thresholds_draw(0);
}

/* ---- clients ---- */

const char *text_of_length(size_t len)
{
    static char text[2 << 20];

    ck_assert_uint_lt(len, sizeof text);
    text[len] = '\0';
    return memset(text, 'x', len);
}

const char *cluster_await(struct device *d, size_t len)
{
    for (int ms = 0; d->transcript.len < len && ms < AWAIT_MS; ms += STEP_MS)
        cluster_pass_in_steps(STEP_MS, STEP_MS);
    cluster_settle();
    return device_received(d);
}

struct device *cluster_open(struct connect_options o)
{
    const struct mqtt_connect connect = {
        .version = o.is_3_1_1 ? MQTT_3_1_1 : MQTT_5,
        .keep_alive_s = o.keep_alive_s,
        .client_id = bytes_of(o.id),
        .clean_start = o.clean_start,
        .is_bridge = o.is_bridge,
        .session_expiry_s = o.expiry_s,
        .receive_max = o.receive_max > 0 || o.is_3_1_1 ? o.receive_max : UINT16_MAX,
        .packet_bytes_max = o.packet_bytes_max > 0 ? o.packet_bytes_max : UINT32_MAX,
        .wants_reasons = true,
        .has_will = o.will != NULL,
        .will_delay_s = o.will_delay_s,
        .will = {.topic = bytes_of(o.will_topic != NULL ? o.will_topic : "will"),
                 .payload = bytes_of(o.will != NULL ? o.will : ""),
                 .is_retained = o.will_retain,
                 .is_will = true}};

    ck_assert_uint_lt(device_count, DEVICES_MAX);
    device_open(&devices[device_count], cluster_node(o.broker > 0 ? o.broker : GATEWAY),
                o.principal != NULL ? o.principal : "User:alice", &connect);
    return &devices[device_count++];
}

struct device *cluster_connect(struct connect_options o)
{
    struct device *d = cluster_open(o);

    EXPECT(d, "CONNACK");
    return d;
}

struct device *cluster_subscribe(struct device *d, const char *filter, uint8_t options)
{
    char granted[16];

    snprintf(granted, sizeof granted, "SUBACK %d", options & MQTT_OPTION_QOS);
    device_subscribe(d, filter, options, 0);
    EXPECT(d, granted);
    return d;
}

void cluster_drop(struct device *d)
{
    d->is_closing = true;
    cluster_settle();
}

void cluster_store(struct device_message m)
{
    if (publisher == NULL)
        publisher =
            CONNECT("publisher", .principal = "User:admin", .broker = COORDINATOR);
    device_publish(publisher, m);
    cluster_await(publisher, m.qos);
    ck_assert_uint_eq(publisher->calls + publisher->refusals, 0);
}
