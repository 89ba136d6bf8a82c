/* SPDX-License-Identifier: Apache-2.0
 *
 * The receiving side of RelayRequest (leat.proto). The sender is shard/router.h. */
#pragma once

#include "broker/core/shard/router.h"

/* Carries out the enclosed request with the rights of the client that it names. */
void handle_relay(struct node *n, struct request *r);
