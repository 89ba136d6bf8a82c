/* SPDX-License-Identifier: Apache-2.0
 *
 * The protocol of one MQTT connection, from its authenticated CONNECT on. The host has
 * the socket: the shell, or the simulator. All of it happens on the connection's shard.
 *
 * The client is the shard's. It outlives its connection until it has saved its session,
 * and is freed some time after mqtt_client_detach. */
#pragma once

#include "broker/core/mqtt/packets/packet.h"
#include "broker/core/shard/request.h"

struct mqtt_client;

/* None of them may call mqtt_client_on_closed or mqtt_client_detach, except end_call. */
struct mqtt_host {
    /* Once: CONNACK was sent, or the connection is being closed. */
    void (*connected)(void *ctx, bool is_accepted);
    /* A packet, which is copied. */
    void (*send)(void *ctx, struct bytes packet);
    /* Parts with a buffer may be referenced; the others are copied. */
    void (*send_publish)(void *ctx, const struct mqtt_publish_parts *p);
    /* For messages. After false the host calls mqtt_client_on_room once there is some. */
    bool (*has_room)(void *ctx);
    /* After the output. `why` is for the log, or NULL. */
    void (*close)(void *ctx, const char *why);
    /* Nothing of the client waits to be read, except a packet that has stopped arriving.
     */
    bool (*is_silent)(void *ctx);
    void (*log_refusal)(void *ctx, const char *why);
    /* Packets that wait take so many bytes now. */
    void (*hold)(void *ctx, size_t bytes);

    /* To the client's quota. Returns how long the will has to wait for it. */
    int64_t (*charge_will)(void *ctx, size_t bytes);

    /* A request that will carry messages. The host must stay until it is ended. */
    struct request *(*new_call)(void *ctx);
    /* When quotas allow, mqtt_client_start_call follows; or else mqtt_client_drop_call.
     */
    void (*submit_call)(struct request *carrier, size_t bytes);
    void (*end_call)(struct request *carrier);
};

struct mqtt_client_options {
    const struct mqtt_host *host;
    void *ctx;
    const struct mqtt_connect *connect; /* is copied */
    const struct acl_client *who;       /* likewise */
    const char *address;                /* likewise */
};

/* Calls nothing of the host yet. */
struct mqtt_client *mqtt_client_new(struct node *n, const struct mqtt_client_options *o);

/* Whether it takes packets now. If that changes, the host hears `connected` or `hold`. */
bool mqtt_client_is_reading(const struct mqtt_client *c);
/* False once it ignores them. */
bool mqtt_client_is_open(const struct mqtt_client *c);
/* Bytes have arrived. Part of a packet counts for the keep-alive too. */
void mqtt_client_on_input(struct mqtt_client *c);
/* A whole packet, if it is reading. */
void mqtt_client_take(struct mqtt_client *c, const struct mqtt_frame *frame,
                      const uint8_t *packet);
/* After some of them: begins to store what they have brought. */
void mqtt_client_flush(struct mqtt_client *c);
/* Takes no more packets, handles those that it has, then tells the client and closes. */
void mqtt_client_fail(struct mqtt_client *c, struct mqtt_error e);
/* A message is not stored: it is logged and counted. */
void mqtt_client_count_refusal(const struct mqtt_client *c, struct mqtt_error e);

void mqtt_client_start_call(struct mqtt_client *c, bool may_create_topics);
void mqtt_client_drop_call(struct mqtt_client *c);
void mqtt_client_on_room(struct mqtt_client *c);
/* The reason for `close`, while that waits for earlier packets to be handled; or NULL. */
const char *mqtt_client_pending_refusal(const struct mqtt_client *c);
/* The socket is gone. Calls may still be made. */
void mqtt_client_on_closed(struct mqtt_client *c, bool may_publish_will);
/* After that, and after `connected` and the end of all calls: the host is gone. */
void mqtt_client_detach(struct mqtt_client *c);
