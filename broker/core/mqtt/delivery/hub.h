/* SPDX-License-Identifier: Apache-2.0
 *
 * Brings the records of the topics that a shard's clients follow to their queues.
 *
 * A client has a cursor in each partition (cursors.h). Three tails read for all of them:
 * the live one at the partition's end, and two that scan for cursors behind it (scan.c).
 * Each record is matched and decoded once for the cursors that move with it (match.c). A
 * cursor whose client cannot take a record is parked before it. */
#pragma once

#include "broker/core/mqtt/delivery/cursors.h"
#include "broker/core/mqtt/delivery/tail.h"
#include "broker/core/mqtt/packets/record.h"
#include "broker/core/mqtt/shard.h"

enum { TAIL_LIVE, TAIL_SWEEP, TAIL_EXPRESS, TAILS };

struct mqtt_topic_partition {
    struct mqtt_cursors cursors;
    /* scan.c */
    int64_t end;      /* by the last response */
    int64_t swept;    /* where the sweep last fetched */
    int64_t repeated; /* offsets by which it has gone back since it began */
};

struct mqtt_topic {
    char *name;
    struct mqtt_shard *shard;
    uint32_t generation; /* rises when it is created or deleted */
    bool is_restored;
    struct mqtt_topic_tail {
        struct mqtt_topic *topic;
        struct mqtt_tail tail;
    } tails[TAILS];
    struct uuid id;
    int32_t count;
    struct mqtt_topic_partition *partitions;
    LIST_HEAD(, mqtt_interest) interests;
    struct timer schedule;
};

/* A client's cursors in one topic. */
struct mqtt_interest {
    struct mqtt_client *client;
    struct mqtt_topic *topic;
    bool is_located; /* it has a cursor for each partition of `topic` */
    struct mqtt_cursor *cursors;
    int32_t idle_count; /* of cursors that are parked or passive */
    /* order.h */
    int32_t ordered_count;
    enum mqtt_order_step {
        ORDER_FREE,
        ORDER_NEEDS_BARRIERS,
        ORDER_AWAITS_BARRIERS
    } order;
    int64_t located_ms; /* mono: when it last got barriers */

    bool is_denied;    /* by the ACLs, or suspended: its cursors stand still */
    bool is_suspended; /* the settings allow none of the filters that need it */
    int64_t since_ms;  /* wall: where it begins once it is located; 0: at the end */
    bool needs_offsets, has_retained; /* subscriber.c */
    SLIST_ENTRY(mqtt_interest) of_client;
    LIST_ENTRY(mqtt_interest) of_topic;
};

/* ---- hub.c ---- */

/* As the metadata has it now. */
struct mqtt_topic *mqtt_hub_topic(struct mqtt_shard *s, struct bytes name);
void mqtt_hub_refresh(struct mqtt_shard *s);
void mqtt_hub_release(struct mqtt_shard *s);

/* NULL if the client has none in that topic. */
struct mqtt_interest *mqtt_interest_find(const struct mqtt_client *c,
                                         const struct mqtt_topic *t);
struct mqtt_interest *mqtt_interest_new(struct mqtt_client *c, struct mqtt_topic *t);
void mqtt_interest_free(struct mqtt_interest *in);
/* Gives it parked cursors, which are at their barriers. */
void mqtt_interest_locate(struct mqtt_interest *in, const Leat__MqttPosition *at);
/* The first record that the cursor has not been offered. */
int64_t mqtt_interest_position(const struct mqtt_interest *in, int32_t partition);
/* The same, or what an earlier connection has reached. */
struct read_place mqtt_interest_sent(const struct mqtt_interest *in, int32_t partition);
/* Whether all its cursors are read by the live tail. */
bool mqtt_interest_is_live(const struct mqtt_interest *in);
/* The cursor is parked afterwards, at `offset` or where it was if that is earlier. */
void mqtt_interest_rewind(struct mqtt_interest *in, int32_t partition, int64_t offset);
/* Lets the cursors go on whose records the client can take. */
void mqtt_interest_resume(struct mqtt_interest *in);
/* For the next missing message from `from` on, the end of what was sent, or the barrier.
 */
void mqtt_interest_set_alarm(struct mqtt_interest *in, int32_t partition, int64_t from);

/* ---- scan.c ---- */

void mqtt_scan_init(struct mqtt_topic *t);
void mqtt_scan_release(struct mqtt_topic *t);
/* A group may need a fetch. */
void mqtt_scan_wake(struct mqtt_topic *t);
/* False for NULL. */
bool mqtt_group_is_live(const struct mqtt_topic *t, int32_t partition,
                        const struct mqtt_group *g);

/* ---- match.c ---- */

/* Offers a record to the moving cursors of its partition. */
void mqtt_match_record(struct mqtt_topic *t, int32_t partition, const struct batch *b,
                       const struct record *r);

/* A message on its way to clients, which share it. */
struct mqtt_delivery {
    struct slice bytes; /* its buffer has the struct, too, and counts the references */
    struct mqtt_content content; /* in `bytes` */
    struct mqtt_topic *topic;    /* NULL: a retained message for a new subscription */
    uint32_t generation;
    int32_t partition;
    int64_t offset;
};

/* Copies the content; it has one reference. */
struct mqtt_delivery *mqtt_delivery_new(struct node *n,
                                        const struct mqtt_content *content);
/* The same for a retained message, or a reference to a copy that is still in use. */
struct mqtt_delivery *mqtt_delivery_of_retained(struct mqtt_shard *s,
                                                const Leat__MqttMessage *m);
void mqtt_delivery_unref(struct mqtt_delivery *d); /* NULL is ignored */
