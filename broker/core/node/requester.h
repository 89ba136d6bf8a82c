/* SPDX-License-Identifier: Apache-2.0
 *
 * A forwarded request names the client that sent it (Requester in leat.proto), so that
 * the broker that carries it out authorizes it with its own metadata. */
#pragma once

#include "broker/core/shard/request.h"

/* Describes the client of `r` in `requester`, which borrows from `r`, and puts that into
 * `header`, a copy of the request's message. What the client itself sent there is
 * replaced. */
void requester_attach(const struct request *r, Leat__Requester *requester,
                      ProtobufCMessage *header);

/* If another broker sent `r` for a client, it becomes that client's request: sets `who`
 * and `host`. */
void requester_adopt(struct request *r);
