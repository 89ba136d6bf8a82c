/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of the MQTT ledger. oracle_mqtt.c follows packets into the logs,
 * oracle_mqtt_order.c decides which of two is older, oracle_mqtt_wills.c whether a will
 * belongs in the log, and oracle_mqtt_deliveries.c checks what subscribers get. */
#pragma once

#include "tests/sim/oracle_inner.h"
#include "tests/sim/oracle_mqtt.h"

/* Packets refer to each other by number; 0 is none. */
struct packet {
    struct mqtt_sent sent;
    moment sent_at;
    int last_connection;                   /* that has sent it */
    bool is_acknowledged, has_stored_copy; /* of an original */

    /* Of a will, which stands for its connection: */
    const struct mqtt_lifetime *lifetime;
    int previous_connection; /* of its client */
    bool is_accepted, is_due, is_excused;
    moment accepted_at;

    /* Of the copies of its record on any replica, committed or not: */
    const struct sim_partition *seen_in;
    int64_t seen_offset; /* the highest */
    int32_t seen_epoch;  /* the lowest */
    bool was_lost;       /* by an unclean election: it or, of an original, a copy */

    /* Of its committed record: */
    int64_t end; /* behind it; 0: there is none */
    const struct sim_partition *partition;
    int32_t epoch;
    size_t rank; /* its place in `stored` */
    moment stored_at;
    bool has_former_mapping;         /* see oracle_mqtt_order.c */
    int previous, previous_retained; /* the records of its name before it */
    int newest_connection;           /* of its client, in its partition up to here */

    /* The session that has received it: */
    int got[DEVICE_SUBSCRIBERS], got_live[DEVICE_SUBSCRIBERS];
};

/* The newest messages of one name that a subscriber has. */
struct newest_messages {
    int any, retained;
};

struct subscribed_name {
    int newest_owed; /* that it has received after SUBACK */
    struct newest_messages of_session, of_connection;
    int connection;
    int replaced, replaced_by; /* the last message was the repetition of an older one */
};

struct subscriber {
    int session, client;
    bool is_bridge, is_away;
    struct {
        bool was_asked;
        int owed_from;  /* the first packet after the first SUBACK; 0: no subscription */
        int granted_on; /* the connection of the last SUBACK */
    } filters[DEVICE_FILTERS];
    struct subscribed_name names[DEVICE_NAMES];
};

struct receipt {
    int subscriber, session, connection, packet;
    bool is_retained, is_exactly_once, is_duplicate, follows_suback;
};

struct partition_counts {
    uint32_t known; /* bit N: the topic has had N partitions */
    int32_t in_use; /* the highest by which a record was committed; 0: none yet */
};

struct mqtt_ledger {
    struct oracle *oracle;
    struct packet *packets;
    int count;
    int *stored; /* the committed packets, in the order of their commits */
    size_t stored_count;
    struct {
        int sent, acknowledged, stored;
    } heartbeats;
    bool is_shared_topic_deleted;
    int newest[DEVICE_NAMES], newest_retained[DEVICE_NAMES];
    bool has_repeated_will[DEVICE_NAMES]; /* in another partition */
    struct partition_counts counts[DEVICE_TOPICS];
    moment broker_lost_at[BROKERS_MAX]; /* it was last seen down or fenced */
    struct clock_skew clocks;           /* of all brokers */
    struct subscriber subscribers[DEVICE_SUBSCRIBERS];
    /* They wait while the oracle has not seen the record of the first. */
    struct receipt *receipts;
    size_t receipt_count, checked;
};

/* ---- oracle_mqtt.c ---- */

int mqtt_name_topic(int name);
/* The packet with this name and payload; if there is none, `id` is violated. */
int ledger_identify(struct mqtt_ledger *l, struct bytes name, struct bytes payload,
                    const char *id);
/* The name's topic was deleted. */
bool ledger_is_excused(struct mqtt_ledger *l, int name);
/* An unclean election may have lost a record with this packet. */
bool packet_may_be_lost(const struct packet *p);
/* The client's latest connection before the packet `before`, or 0. */
int ledger_last_connection(const struct mqtt_ledger *l, int client, int before);

/* ---- oracle_mqtt_order.c ---- */

/* `p` has just been committed. */
void ledger_note_mapping(struct mqtt_ledger *l, struct packet *p);
/* Both have one name. False also if one is 0 or not committed, or they have no order. */
bool ledger_is_older(const struct mqtt_ledger *l, int older, int newer);
/* What the retained state must hold for the name; 0: nothing, or one of several. */
int ledger_retained_message(const struct mqtt_ledger *l, int name);

/* ---- oracle_mqtt_wills.c ---- */

/* The will has just been committed. */
void ledger_check_stored_will(struct mqtt_ledger *l, int will);
/* Another connection may have retained a newer message with its name. */
bool ledger_will_may_be_outdated(const struct mqtt_ledger *l, int will);

/* ---- oracle_mqtt_deliveries.c ---- */

bool ledger_is_delivered(struct mqtt_ledger *l, char why[static 200]);
