/* SPDX-License-Identifier: Apache-2.0
 *
 * What MQTT devices have sent and received, compared with what is committed. The
 * invariants are Q1 to Q3 and Q5 of README.md.
 *
 * Every PUBLISH packet and every will has a number of its own, which is its payload. So a
 * record names the connection that brought it, also if its message was sent again. Only a
 * repeated QoS 2 packet keeps its number, because other content is another message. */
#pragma once

#include "tests/sim/oracle.h"

/* A name is DEVICE/TOPIC/FILTER, each a digit. The filter +/+/FILTER matches it. */
enum {
    DEVICES_MAX = 6,
    DEVICE_USERS = 2,
    DEVICE_TOPICS = 2,
    DEVICE_FILTERS = 3,
    DEVICE_NAMES = DEVICES_MAX * DEVICE_TOPICS * DEVICE_FILTERS,
    DEVICE_SUBSCRIBERS = DEVICES_MAX * DEVICE_USERS, /* each has one session at a time */
};

struct mqtt_ledger;

struct mqtt_sent {
    int device, connection, name;
    int client;   /* numbers the pairs of client id and user, over all devices */
    int original; /* the first packet with this message; 0: this one */
    uint8_t qos;
    bool is_retained, is_will, is_bridged;
};

/* The broker's side of a connection. Its link keeps it up to date. */
struct mqtt_lifetime {
    int broker;
    moment began;           /* the device has sent CONNECT */
    moment last_open;       /* the broker's last turn in which it took packets */
    moment last_served;     /* its last turn before it closed the socket, or died */
    int64_t connect_age_ms; /* how long the broker has worked on the CONNECT */
};

/* Heartbeats are QoS 2 messages with this name and no payload. The broker can tell them
 * apart by their packet ids only, and the ledger counts them. No filter matches them. */
#define MQTT_HEARTBEAT_NAME "0/0/9"

void mqtt_name_text(int name, char out[static 8]);

struct mqtt_ledger *mqtt_ledger_new(struct oracle *o);
/* Returns its number, from 1 on. The number of a connection is that of its will. */
int mqtt_ledger_send(struct mqtt_ledger *l, struct mqtt_sent sent);
/* A QoS 2 packet is sent again, on a later connection. */
void mqtt_ledger_repeat(struct mqtt_ledger *l, int original, int connection);
void mqtt_ledger_acknowledge(struct mqtt_ledger *l, int original);
void mqtt_ledger_send_heartbeat(struct mqtt_ledger *l);
void mqtt_ledger_acknowledge_heartbeat(struct mqtt_ledger *l);

/* `lifetime` stays valid for the rest of the run. */
void mqtt_ledger_connect(struct mqtt_ledger *l, int connection,
                         const struct mqtt_lifetime *lifetime);
/* The device has its CONNACK. */
void mqtt_ledger_accept(struct mqtt_ledger *l, int connection);
/* It has ended without DISCONNECT. */
void mqtt_ledger_expect_will(struct mqtt_ledger *l, int connection);
/* The broker may drop the will. */
void mqtt_ledger_excuse_will(struct mqtt_ledger *l, int connection);
/* The same for all connections of this one's client so far. */
void mqtt_ledger_excuse_wills(struct mqtt_ledger *l, int connection);

/* The subscriber begins without subscriptions. */
void mqtt_ledger_new_session(struct mqtt_ledger *l, int subscriber, int client,
                             bool is_bridge);
/* Its device uses the other user's session meanwhile, so nothing can be delivered. */
void mqtt_ledger_set_away(struct mqtt_ledger *l, int subscriber, bool is_away);
/* It sends SUBSCRIBE. */
void mqtt_ledger_ask(struct mqtt_ledger *l, int subscriber, int filter);
/* It has the SUBACK. */
void mqtt_ledger_subscribe(struct mqtt_ledger *l, int subscriber, int filter,
                           int connection);

struct mqtt_received {
    int subscriber, connection;
    struct bytes name, payload;
    uint8_t qos, subscribed_qos;
    bool is_retained;
    bool is_duplicate; /* QoS 2 with an open packet id: the program does not get it */
};

/* A PUBLISH arrives at a device. */
void mqtt_ledger_receive(struct mqtt_ledger *l, const struct mqtt_received *r);

/* All that is due is stored and delivered. */
bool mqtt_ledger_is_complete(struct mqtt_ledger *l, char why[static 200]);
