/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends a request to another broker: finds the address, names the client for which it is
 * sent, sets the deadline, and turns a failure of the connection into the error that
 * tells a client where to look again. The receiver authorizes the client with its own
 * metadata.
 */
#pragma once

#include "broker/core/shard/request.h"
#include "proto/rpc/frame.h"

struct topic;

enum {
    ROUTE_TIMEOUT_MS = 30000,
    ROUTE_RETRY_MS = 100,
    /* Of an enclosed message; the rest of a frame's header is for the client's identity.
     */
    RELAY_HEADER_MAX = FRAME_HEADER_MAX - 64 * 1024,
};

/* What the destination is to the request. */
enum route_role { ROUTE_BROKER, ROUTE_CONTROLLER, ROUTE_COORDINATOR, ROUTE_LEADER };

/* Lives until `done`. What it points at is needed only inside route_send. */
struct route {
    enum route_role role;
    int32_t to;                /* only without a client may it be this broker */
    const struct endpoint *at; /* NULL: as the metadata says */
    enum rpc_api api;
    const ProtobufCMessage *header; /* or NULL with a client, and it is `packed` */
    struct bytes packed;
    struct bytes payload;          /* only with a client */
    const struct request *client;  /* NULL: in this broker's name */
    bool is_direct;                /* the receiver must not forward it again */
    int64_t timeout_ms;            /* 0: ROUTE_TIMEOUT_MS */
    void (*done)(struct route *r); /* once; inside route_send if `to` is unknown */

    struct peer_call call; /* its answer is valid inside `done` */
};

/* A client's request reaches the controller as it is, and others inside a RELAY. */
void route_send(struct node *n, struct route *r);

/* Inside `done`: the answer, or the error with its `*message` or NULL, both in `arena`.
 * THROTTLED if the answer does not fit. If the connection failed, the request may have
 * been carried out; only ROUTE_BROKER passes the status of the peer_call on. */
enum status route_result(const struct route *r, struct arena *arena,
                         ProtobufCMessage **answer, const char **message);

/* Whether another attempt after ROUTE_RETRY_MS may help, and its client still waits. */
bool route_may_retry(struct request *client, enum status status, int64_t deadline_ms);

/* Whom to ask about a partition; `topic` may be NULL. Without a leader it is this broker,
 * which tells the error. */
int32_t route_leader_of(const struct node *n, const struct topic *topic,
                        int32_t partition);

/* If another broker sent `r` for a client, it becomes that client's request: sets `who`
 * and `host`. */
void route_adopt_client(struct request *r);
