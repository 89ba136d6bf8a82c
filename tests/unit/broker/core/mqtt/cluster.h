/* SPDX-License-Identifier: Apache-2.0
 *
 * Three brokers for MQTT clients, each with one role, so that every request between the
 * roles crosses the network. Subscriptions are on, and the topic "mqtt" has one
 * partition. The teardown asserts that all counted memory is returned. */
#pragma once

#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "broker/core/shard/problems.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/core/cluster/calls.h"
#include "tests/unit/broker/core/mqtt/devices.h"
#include "tests/unit/broker/core/replication/fleet.h"

#include <string.h>

enum {
    COORDINATOR = 1, /* of all sessions and retained messages; also the controller */
    GATEWAY = 2,     /* has the connections */
    LEADER = 3,      /* of all topics */
};

enum { MEMORY_LIMIT = 256 << 20, HOUR_S = 3600 };
enum { SAVE_MS = 2000 }; /* includes a tick and the periodic save that follows it */

extern struct fleet *fleet;

void cluster_setup(void);
void cluster_teardown(void);
void cluster_pass_ms(int64_t ms);
/* Long enough for a request that meets no failure. */
void cluster_settle(void);
struct node *cluster_node(int32_t broker);
uint64_t cluster_metric(int32_t broker, enum metric_id id);
/* Of the topic "mqtt". */
bool cluster_has_problem(int32_t broker, enum problem_kind kind);
void cluster_configure(const char *key, const char *value);
void cluster_create_topic(const char *name);
void cluster_delete_topic(const char *name);
/* Of the topic "mqtt". */
void cluster_add_partitions(int32_t count);
/* One record, at the partition's leader. Without `time_ms` it has the present time. */
void cluster_produce(struct ask_batch batch);
int64_t cluster_log_end(const char *topic);
/* Adds or removes the ACL that lets alice read the topic, and enforces ACLs. */
void cluster_allow_reading(const char *topic, bool is_allowed);
void cluster_move_coordinator(int32_t broker);
/* The output that GATEWAY holds, without the queues' entries. */
size_t cluster_delivery_bytes(void);
/* The coordinator has no memory for further state, or has some again. */
void cluster_exhaust_memory(bool is_exhausted);
/* Calls with a request or response of this type time out. NULL: none. */
void cluster_lose(const ProtobufCMessageDescriptor *type);
#define LOSE(type) cluster_lose(&leat__##type##__descriptor)
/* A request of GATEWAY, or of a client if it is for clients; returns call_text. */
const char *cluster_call(int32_t broker, enum rpc_api api, const void *header);
const char *cluster_describe_session(const char *client_id);
/* A text of that length, valid until the next call. */
const char *text_of_length(size_t len);

/* Zero: alice's connection of version 5 to GATEWAY, without limits. */
struct connect_options {
    const char *id, *principal;
    int32_t broker;
    bool is_3_1_1, is_bridge, clean_start;
    uint32_t expiry_s, packet_bytes_max;
    uint16_t keep_alive_s, receive_max;
    const char *will;       /* its payload */
    const char *will_topic; /* NULL: "will" */
    uint32_t will_delay_s;
    bool will_retain;
};

/* The device lives until the teardown. */
struct device *cluster_open(struct connect_options o);
/* The same, and asserts that it gets a new session. */
struct device *cluster_connect(struct connect_options o);
#define OPEN(...)    cluster_open((struct connect_options){.id = __VA_ARGS__})
#define CONNECT(...) cluster_connect((struct connect_options){.id = __VA_ARGS__})
/* Asserts that one filter is granted, and that no message follows. Returns `d`. */
struct device *cluster_subscribe(struct device *d, const char *filter, uint8_t options);
/* Closes the socket without DISCONNECT, and settles. */
void cluster_drop(struct device *d);

#define MESSAGE(topic, ...) \
    ((struct device_message){.name = (topic), .payload = __VA_ARGS__})
#define PUBLISH(d, ...) device_publish(d, MESSAGE(__VA_ARGS__))
/* Publishes as a super user at COORDINATOR, and asserts that the message is accepted. */
void cluster_store(struct device_message m);
#define STORE(...) cluster_store(MESSAGE(__VA_ARGS__))

/* The transcript, once it has `len` bytes and the cluster has settled. Waits for less
 * than a tick. */
const char *cluster_await(struct device *d, size_t len);
#define EXPECT(d, text) ck_assert_str_eq(cluster_await(d, strlen(text)), text)
