/* SPDX-License-Identifier: Apache-2.0
 *
 * A shard's connections and the memory budget: what they report to it, what it lets them
 * have, and which are closed when memory stays short. Work for a client that has gone is
 * left out. */
#pragma once

#include "broker/io/server/connection.h"

enum {
    OVERLOAD_STALL_MS =
        1000, /* a client that reads nothing for this long holds others up */
    /* Its TCP window opens in large steps, so a slow reader gets longer, unless the
       budget is exhausted. */
    OVERLOAD_SLOW_READER_MS = 4000,
    /* Requests wait this long for the disk when socket buffers exhaust the budget. */
    OVERLOAD_DRAIN_MS = 250,
    OVERLOAD_SHED_MS = 100, /* between two searches for such clients */
    /* A client that has closed only its sending side may still want a prompt answer. */
    OVERLOAD_HALF_CLOSED_MS = 1000,
};

/* Reports the shard's memory, and takes the limit of its requests from the budget. At the
 * start of each turn, and inside a long one. */
void overload_follow_budget(struct connections *s, int64_t now_ms);

/* While requests wait for memory, output keeps new clients out, or socket buffers or MQTT
 * deliveries take too much: closes the clients that hold answers and read nothing. While
 * the process is out of memory, also the newest of those whose input waits. Waiting
 * readers that have caught up are no longer behind. */
void overload_shed(struct connections *s);

/* A connection has been accepted. Beyond the budget it is kept to tell its client why it
 * is refused, or to find that it is a broker; only the newest of those are: the plan's
 * `surplus_connections`, and up to twice as many. */
void overload_admit(struct connection *c);

/* Whether a message that no request has claimed memory for may be added to its output.
 * While the shard has much output, only up to the connection's share, and not behind a
 * full socket. Always true if the output is empty. */
bool overload_admits_output(struct connection *c);
/* Whether output waits for room in the client's window. Output of this turn, which has
 * not been offered to the socket yet, does not count. */
bool overload_has_unread_output(const struct connection *c);
/* Whether output has waited here since `since_ms` or longer, and the socket is still
 * full. One with room has been read, for example while the broker was paused. */
bool overload_output_is_blocked_since(const struct connection *c, int64_t since_ms);
/* Whether the client has closed the connection, read or not. */
bool overload_has_closed(const struct connection *c);
/* Its handshake or login has waited for its turn since `queued_ms`, which is not counted
 * as its own delay. False if nobody waits for it any more. */
bool overload_end_queue_wait(struct connection *c);
/* Once a second: its requests are abandoned if it was closed at the last time, too. */
void overload_notice_gone(struct connection *c);
/* Once a second: whether it has stopped in the middle of the one large request that the
 * broker reads at a time, while another waits. */
bool overload_blocks_large_requests(const struct connection *c);
