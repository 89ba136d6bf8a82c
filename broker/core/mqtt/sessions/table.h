/* SPDX-License-Identifier: Apache-2.0
 *
 * The MQTT sessions and retained messages of one partition of __groups: the fold over its
 * MqttRecords. */
#pragma once

#include "broker/core/mqtt/packets/record.h"
#include "broker/core/mqtt/sessions/position.h"

struct mqtt_job;

struct mqtt_session {
    Leat__MqttSession *state;
    size_t bytes;
    struct mqtt_session *next; /* with the same client id */

    /* The leader's (coordinator.c). */
    struct heap_node due;
    int64_t heard_ms;     /* mono: the last request of its owner, or the loss of it */
    int64_t offline_ms;   /* mono: `since_ms` of an offline session */
    struct mqtt_job *job; /* that settles an intent or publishes the will */
    enum mqtt_settled {
        SETTLED_NOTHING,
        SETTLED_STORED,
        SETTLED_NOT_STORED
    } settled; /* by it */
};

struct mqtt_origin {
    /* The latest known time of a message with this name (wall, of the coordinator; 0:
     * none), and its producer. */
    int64_t admitted_ms;
    uint32_t producer_hash;
    uint32_t will_hash;   /* of that message's client, if its will has this name; or 0 */
    uint32_t client_hash; /* of this message's user and client id; 0: unknown */
};

/* What orders the messages of one MQTT topic (retained/versions.h). */
struct retained_version {
    int32_t partition;
    int64_t offset; /* -1: it was imported from a backup */
    int64_t timestamp_ms;
    struct mqtt_origin origin;
};

struct mqtt_retained {
    struct mqtt_content content; /* an empty payload removes the message */
    struct retained_version version;
    uint8_t bytes[];
};

enum { MQTT_HOLDER_BUCKETS = 4096 };

struct mqtt_retained_topic {
    char *name;
    struct uuid id;
    struct read_place *places; /* by partition: the records before them are applied */
    size_t place_count;
    struct mqtt_retained **messages; /* sorted by name */
    size_t count, capacity, bytes;
    uint32_t *held; /* bytes by client, as a count-min sketch; NULL without messages */
};

/* Zero is an empty one. */
struct mqtt_table {
    struct map sessions, topics; /* by key (`state->client_id`), and by name */
    /* The first session of each client id. Those that can reserve it precede the others.
     */
    struct map client_ids;
    struct heap due;
    size_t persistent_count, offline_count, retained_count;
    size_t session_bytes, retained_bytes;
};

/* The id that its client sends. */
const char *mqtt_session_client_id(const Leat__MqttSession *state);
/* It is neither secondary nor anonymous (client_ids.h). */
bool mqtt_session_can_reserve(const Leat__MqttSession *state);

/* No session has a job. */
void mqtt_table_release(struct mqtt_table *t);
/* Takes a packed MqttRecord; fails as machine_verbs.apply. */
enum status mqtt_table_apply(struct mqtt_table *t, struct bytes record);
/* Emits records of __groups. */
void mqtt_table_snapshot(const struct mqtt_table *t,
                         void (*emit)(void *to, struct bytes record), void *to);
/* Appends `r` as a record of __groups. */
void mqtt_record_pack(const Leat__MqttRecord *r, struct writer *out);

/* A copy, for free(). */
struct mqtt_retained *mqtt_retained_new(const struct mqtt_content *content,
                                        const struct retained_version *version);
/* What a message with so many bytes counts against the limit. */
size_t mqtt_retained_cost(size_t message_bytes);
void mqtt_retained_to_wire(const struct mqtt_retained *m, Leat__MqttMessage *out);
/* The place of the first message whose name is not less. */
size_t mqtt_retained_seek(const struct mqtt_retained_topic *t, struct bytes name);
/* NULL if there is none. `t` may be NULL. */
struct mqtt_retained *mqtt_retained_find(const struct mqtt_retained_topic *t,
                                         struct bytes name);
/* 0 if there is none. `t` may be NULL. */
size_t mqtt_retained_cost_of(const struct mqtt_retained_topic *t, struct bytes name);
/* At least the cost of that client's messages, and rarely more. `t` may be NULL. */
size_t mqtt_retained_held_by(const struct mqtt_retained_topic *t, uint32_t client_hash);
