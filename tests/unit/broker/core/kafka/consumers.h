/* SPDX-License-Identifier: Apache-2.0
 *
 * One broker with the topic "t" of four partitions, and members of group "g" that speak
 * Kafka's consumer protocol (KIP-848). Errors are Kafka's numbers. After each heartbeat
 * the group is compared with its snapshot. */
#pragma once

#include "broker/core/group/operation/operation.h"
#include "tests/support/kafka_client.h"
#include "tests/unit/broker/core/asks.h"

typedef struct kafka_consumer_group_heartbeat_request heartbeat_request;

enum { CONSUMER_TOPICS = 8, CONSUMER_PARTITIONS = 32, CONSUMER_REBALANCE_MS = 20000 };

struct consumer {
    /* Set by the test; all but `id` may be NULL. */
    const char *id, *instance, *rack, *assignor, *pattern;
    const char *topic; /* without a pattern, NULL means "t" */

    /* As it was last told. */
    int32_t epoch, interval_ms;
    size_t topic_count;
    struct {
        struct uuid id;
        int32_t partitions[CONSUMER_PARTITIONS];
        size_t count;
    } owned[CONSUMER_TOPICS];
};

extern struct fake_wire *wire;
extern struct kafka_client *client;

void consumers_begin(void);
void consumers_end(void);
void consumers_restart_broker(void);
/* In steps: the coordinator does not count a long jump against its members. */
void consumers_pass_ms(int64_t ms);
void consumers_create_topic(const char *name, int32_t partitions);
void consumers_set_level(int level);
/* Enforces ACLs; requests come from User:alice, who may use the group and no topic. */
void consumers_enforce_acls(void);
void consumers_add_acl(enum acl_permission permission, enum acl_resource resource,
                       const char *name);
struct coordinator *consumers_coordinator(void);

/* Sends a request; returns its answer, which is valid until the next one. */
const void *consumers_ask(enum kafka_key key, int16_t version, const void *body);

/* Heartbeats to change and send: all optional fields null; the same with the owned
 * partitions; and a join. */
heartbeat_request *consumer_bare_request(const struct consumer *c);
heartbeat_request *consumer_report_request(const struct consumer *c);
heartbeat_request *consumer_join_request(const struct consumer *c);
/* Returns "t 0 1, u 0", "" for an empty assignment, "unchanged" for a null one, or
 * "error 25". The consumer adopts the answer. */
const char *consumer_send(struct consumer *c, const heartbeat_request *q);

const char *consumer_join(struct consumer *c);
const char *consumer_report(struct consumer *c);
/* `epoch` is -1 or -2. */
const char *consumer_leave(struct consumer *c, int32_t epoch);
/* What it owns, in the same form. */
const char *consumer_owns(const struct consumer *c);
/* Both join; `a` ends with partitions 0 and 1 of "t", and `b` with 2 and 3. */
void consumers_share(struct consumer *a, struct consumer *b);

/* Commits offset 7 for a partition of "t"; returns the error. */
int consumers_commit(int16_t version, const char *member_id, int32_t epoch,
                     int32_t partition);
int consumers_commit_offset(int16_t version, const char *member_id, int32_t epoch,
                            int32_t partition, int64_t offset);
const struct kafka_consumer_group *consumers_describe(void);
/* "TYPE STATE" by ListGroups, or "" if the filter, which may be NULL, hides the group. */
const char *consumers_list(const char *type);
/* IncrementalAlterConfigs; `value` NULL deletes the key. Returns the error. */
int consumers_configure(const char *group, const char *key, const char *value);
