/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subscribers of each record of the topics that a shard's clients follow.
 *
 * A client has a cursor in each partition. A live one is where the topic's tail is, which
 * is read and decoded once for all. A cursor whose client cannot take a record stays
 * behind, and is served by scans: each reads from one such cursor on, for all that lie in
 * its range. */
#pragma once

#include "broker/core/mqtt/packets/record.h"
#include "broker/core/mqtt/shard.h"
#include "broker/core/mqtt/delivery/tail.h"

enum mqtt_cursor_state {
    CURSOR_BEHIND,
    CURSOR_SCANNED /* by the present fetch */,
    CURSOR_LIVE
};

struct mqtt_cursor {
    int64_t next;       /* a live one is at least there */
    int64_t sent_below; /* by an earlier connection: only unacknowledged ones are due */
    int64_t retained_below; /* newer retained messages come as ordinary ones */
    enum mqtt_cursor_state state;
    bool is_backlog; /* it has not been live since the session was resumed */
};

struct mqtt_topic {
    char *name;
    struct mqtt_shard *shard;
    uint32_t generation; /* rises when it is created or deleted */
    bool is_restored;
    struct mqtt_tail live, scan;
    size_t *live_counts; /* cursors, by partition */
    LIST_HEAD(, mqtt_interest) interests;
    TAILQ_HEAD(, mqtt_interest) behind; /* with a cursor that is not live */
    struct heap missing; /* interests that the present scan serves, by `missing` */
    struct timer schedule;
    uint64_t scans;
};

/* A client's cursors in one topic. */
struct mqtt_interest {
    struct mqtt_client *client;
    struct mqtt_topic *topic;
    bool is_located; /* it has a cursor for each partition that the tails know */
    struct mqtt_cursor *cursors;
    int32_t behind_count;
    struct heap_node missing; /* the next offset that its client needs again */
    bool is_denied;           /* by the ACLs, or suspended: its cursors stand still */
    bool is_suspended;        /* the settings allow none of the filters that need it */
    int64_t since_ms; /* wall: where it begins once it is located; 0: at the end */
    bool needs_offsets, has_retained; /* subscriber.c */
    SLIST_ENTRY(mqtt_interest) of_client;
    LIST_ENTRY(mqtt_interest) of_topic;
    TAILQ_ENTRY(mqtt_interest) behind;
};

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

/* As the metadata has it now. */
struct mqtt_topic *mqtt_hub_topic(struct mqtt_shard *s, struct bytes name);
void mqtt_hub_refresh(struct mqtt_shard *s);
void mqtt_hub_release(struct mqtt_shard *s);

/* NULL if the client has none in that topic. */
struct mqtt_interest *mqtt_interest_find(const struct mqtt_client *c,
                                         const struct mqtt_topic *t);
struct mqtt_interest *mqtt_interest_new(struct mqtt_client *c, struct mqtt_topic *t);
void mqtt_interest_free(struct mqtt_interest *in);
/* Gives it cursors, all behind. Partitions without an offset begin at 0. */
void mqtt_interest_locate(struct mqtt_interest *in, const int64_t *offsets, size_t count);
/* The first record that the cursor has not been offered. */
int64_t mqtt_interest_position(const struct mqtt_interest *in, int32_t partition);
/* The same, or what an earlier connection has reached. */
int64_t mqtt_interest_sent(const struct mqtt_interest *in, int32_t partition);
/* The cursor is behind afterwards, at `offset` or where it was if that is earlier. */
void mqtt_interest_rewind(struct mqtt_interest *in, int32_t partition, int64_t offset);
/* Its client may take more: cursors become live, or get scans. */
void mqtt_interest_resume(struct mqtt_interest *in);
/* Schedules scans for the messages that the client needs again, if it has room. */
void mqtt_hub_seek_missing(struct mqtt_client *c);
