/* SPDX-License-Identifier: Apache-2.0
 *
 * A connection in the memory account (core/shard/memory_account.h). It reserves before
 * each read. A request reserves its whole size only after a prefix has arrived, so a slow
 * sender holds little. A connection that waits is paused: its bytes stay in the kernel.
 *
 * What only waits must not fill a lane, so it is MEMORY_UNQUEUED: the beginning of a
 * request, and reads that wait for records or for memory. So is all of other brokers, and
 * of clients before their login, which may be brokers. Neither ever waits. But responses
 * to relayed requests stay MEMORY_WORK until they are sent, so further reads wait. */
#pragma once

#include "broker/io/server/connection.h"

enum {
    MEMORY_STALL_MS = 4000, /* a slow reader's TCP window opens in large steps */
    MEMORY_CHECK_MS = 100,
};

/* Updates its holds after any change. */
void connection_account(struct connection *c);
/* Returns everything but the memory of its calls. */
void connection_memory_leave(struct connection *c);
/* A new connection without room is kept to tell its client why it is refused, or to find
 * that it is a broker. Only the newest of those are. */
void connection_memory_admit(struct connection *c);

/* How many bytes it may read now. 0: it waits, and is resumed later. */
size_t connection_reserve_input(struct connection *c);
/* Ends that reservation or wait; connection_account follows. */
void connection_return_input(struct connection *c);
/* Reserves up to `most` bytes of the call's allowance. False: its `ready` runs later. */
bool connection_reserve_output(struct call *call, size_t most);
/* Ends that reservation or wait. `is_waiting`: the call now waits for something else. */
void connection_return_output(struct call *call, bool is_waiting);

/* It holds more than is left for others, so it gets no further request. */
bool connection_exceeds_share(const struct connection *c);
/* Whether a message that no request has reserved may be added to its output. A broadcast
 * is copied for each connection, so beyond the plan's `cache` each gets only an equal
 * share. */
bool connection_admits_output(struct connection *c);

/* Charges what is only measured. At the start of each turn, and inside a long one. */
void connections_measure_memory(struct connections *s, int64_t now_ms);
/* Closes clients by rules 5 and 6, at most once in MEMORY_CHECK_MS. */
void connections_reclaim_memory(struct connections *s);
