/* SPDX-License-Identifier: Apache-2.0
 *
 * MQTT connections: a stream in each direction, and the host of broker/core/mqtt/client.h
 * in place of broker/io. A stream keeps its order, and waits while the network is cut. */
#pragma once

#include "tests/sim/client.h"
#include "tests/sim/oracle_mqtt.h"

struct mqtt_links;
struct mqtt_link;

/* What a device hears of its connection. */
struct mqtt_link_hooks {
    /* These two do not run after the device has left the link. */
    void (*received)(void *ctx, struct bytes packets);
    void (*closed)(void *ctx);
    /* The broker has worked on the CONNECT for so long that it may drop a will. */
    void (*overdue)(void *ctx, int number);
    /* The broker stops in order, or redirects its clients, while it has this connection.
     */
    void (*drained)(void *ctx, int number);
};

/* All devices are at the party of `client`. */
struct mqtt_links *mqtt_links_new(struct client *client, struct sim_broker *brokers);
/* For the hooks `serves` and `died` of a broker. */
void mqtt_links_serve(struct mqtt_links *all, struct sim_broker *b, struct instant now);
void mqtt_links_on_died(struct mqtt_links *all, struct sim_broker *b);
/* No broker still works for a connection that it has closed. */
bool mqtt_links_are_settled(const struct mqtt_links *all, char why[static 200]);

struct mqtt_link *mqtt_link_open(struct mqtt_links *all, int broker, int user, int number,
                                 const struct mqtt_link_hooks *hooks, void *ctx);
const struct mqtt_lifetime *mqtt_link_lifetime(const struct mqtt_link *l);
/* One whole packet. */
void mqtt_link_send(struct mqtt_link *l, struct bytes packet);
/* What is sent from now on arrives that much later. */
void mqtt_link_delay(struct mqtt_link *l, moment delay);
/* What was sent still arrives. `silently`: the broker's side stays open. */
void mqtt_link_leave(struct mqtt_link *l, bool silently);
/* The broker has it, and has not closed it. */
bool mqtt_link_is_served(const struct mqtt_link *l);
