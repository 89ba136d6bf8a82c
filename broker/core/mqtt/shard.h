/* SPDX-License-Identifier: Apache-2.0
 *
 * What a shard has of MQTT. It is made at its first use, so a broker without MQTT has
 * none. */
#pragma once

#include "broker/core/mqtt/job.h"
#include "broker/core/shard/problems.h"
#include "broker/core/mqtt/delivery/trie.h"

struct mqtt_client;
TAILQ_HEAD(mqtt_clients, mqtt_client);

extern uint32_t MQTT_SLICE_CLIENTS; /* that are ticked or served between two turns */

struct mqtt_shard {
    struct node *node;
    LIST_HEAD(, mqtt_job) jobs;
    size_t question_count; /* jobs of mqtt_ask */
    struct map clients;    /* by their connection's number, until they are freed */
    size_t active;         /* clients that have not ended */
    bool is_draining;

    /* delivery/hub.h */
    struct map topics; /* by name; they stay */
    struct mqtt_trie subscriptions;
    size_t trie_bytes;                 /* as counted in the memory budget */
    uint64_t matches;                  /* records that were matched */
    SLIST_HEAD(, mqtt_client) matched; /* by the present one */
    struct memory_hold queues;         /* of all outboxes, without their messages */
    struct map retained;               /* buffers of retained deliveries, by name */
    struct map deliveries;             /* those of the others, by their record */

    /* delivery/served.h */
    struct mqtt_clients served, ready, lingering;
    struct work sending;
    bool is_sending;

    struct map problems;              /* by kind and topic */
    struct writer output, properties; /* scratch */
    struct timer tick, refresh;
    int64_t ticked_ms, checked_metadata;
    bool was_unheard;
    /* A tick takes the clients in slices. */
    struct work ticking;
    size_t tick_cursor; /* in `clients` */
    bool is_ticking, must_check_in, has_new_metadata;
};

struct mqtt_shard *mqtt_shard_of(struct node *n);
/* Its tick runs while it has clients. */
void mqtt_shard_wake(struct mqtt_shard *s);

/* The topic has that problem, until some time after the last call. */
void mqtt_note_problem(struct node *n, enum problem_kind kind, const char *topic);

/* For the node. */

/* Reports each noted problem, a last time when it is over. */
void mqtt_report_problems(struct node *n,
                          void (*report)(struct node *n, enum problem_kind kind,
                                         const char *topic, bool is_over));

void mqtt_topics_changed(struct node *n);
/* The broker is about to stop: clients are refused, and those that are there are closed
 * and save their sessions. True once all have. May be repeated. */
bool mqtt_drain(struct node *n);
void mqtt_stop(struct node *n);
/* All clients have been detached. */
void mqtt_release(struct node *n);

void handle_mqtt_close(struct node *n, struct request *r);
void handle_mqtt_seal(struct node *n, struct request *r);
