/* SPDX-License-Identifier: Apache-2.0
 *
 * The receiving side of RelayRequest (leat.proto). The senders are gateway/call.h and
 * group_route.h. */
#pragma once

#include "broker/core/shard/request.h"
#include "proto/rpc/frame.h"

/* Of an enclosed message; the rest of a frame's header is for the client's identity. */
enum { RELAY_HEADER_MAX = FRAME_HEADER_MAX - 64 * 1024 };

/* Carries out the enclosed request with the rights of the client that it names. */
void handle_relay(struct node *n, struct request *r);
