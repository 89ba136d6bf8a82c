/* SPDX-License-Identifier: Apache-2.0
 *
 * The kernel's socket buffers in the memory budget. They are measured at intervals, and
 * writes in between are added. While a shard's buffers are above their part of the
 * budget, writes to clients are throttled: each socket holds only its share of output for
 * which the client's window has no room. Writes to brokers are never throttled. */
#pragma once

#include "broker/io/server/connection.h"

enum { SOCKET_SHARE_MIN = 4096 };

/* The output that may wait for one connection if all have as much: together a 16th of
 * memory.limit, but at least SOCKET_SHARE_MIN each. */
size_t socket_budget_share(const struct connections *s);

/* Charges the shard's buffers, at most once in MEMORY_CHECK_MS. */
void socket_budget_measure(struct connections *s, int64_t now_ms);

/* As output_write. If output remains, the socket becomes writable when more may follow.
 */
STATUS_MUST_CHECK bool socket_budget_write(struct connection *c, size_t *written);

/* Bytes in the socket that wait for room in the client's window; 0 if not known. */
size_t socket_budget_waiting_bytes(const struct connection *c);
