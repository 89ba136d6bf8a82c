/* SPDX-License-Identifier: Apache-2.0
 *
 * What MQTT devices have sent and received, compared with what is committed. The
 * invariants are Q1 to Q3 of README.md.
 *
 * Every PUBLISH packet and every will has a number of its own, which is its payload. So a
 * record names the connection that brought it, also if its message was sent again. */
#pragma once

#include "tests/sim/oracle.h"

/* A name is DEVICE/TOPIC/FILTER, each a digit. The filter +/+/FILTER matches it. */
enum {
    DEVICES_MAX = 6,
    DEVICE_TOPICS = 2,
    DEVICE_FILTERS = 3,
    DEVICE_NAMES = DEVICES_MAX * DEVICE_TOPICS * DEVICE_FILTERS,
};

struct mqtt_ledger;

struct mqtt_sent {
    int device, connection, name;
    int original; /* the first packet with this message; 0: this one */
    uint8_t qos;
    bool is_retained, is_will;
};

void mqtt_name_text(int name, char out[static 8]);

struct mqtt_ledger *mqtt_ledger_new(struct oracle *o);
/* Returns its number, from 1 on. The number of a connection is that of its will. */
int mqtt_ledger_send(struct mqtt_ledger *l, struct mqtt_sent sent);
void mqtt_ledger_acknowledge(struct mqtt_ledger *l, int original);

/* The device has its CONNACK. */
void mqtt_ledger_accept(struct mqtt_ledger *l, int connection);
/* It has ended without DISCONNECT. */
void mqtt_ledger_expect_will(struct mqtt_ledger *l, int connection);
/* The broker may drop the will. */
void mqtt_ledger_excuse_will(struct mqtt_ledger *l, int connection);
/* The same for all of the device's connections so far. */
void mqtt_ledger_excuse_wills(struct mqtt_ledger *l, int device);

/* The device begins without subscriptions. */
void mqtt_ledger_new_session(struct mqtt_ledger *l, int device);
/* It has the SUBACK. */
void mqtt_ledger_subscribe(struct mqtt_ledger *l, int device, int filter);

struct mqtt_received {
    int device;
    struct bytes name, payload;
    uint8_t qos, subscribed_qos;
    bool is_retained;
};

/* The device passes a message on to its program. */
void mqtt_ledger_receive(struct mqtt_ledger *l, const struct mqtt_received *r);

/* All that is due is stored and delivered. */
bool mqtt_ledger_is_complete(struct mqtt_ledger *l, char why[static 200]);
