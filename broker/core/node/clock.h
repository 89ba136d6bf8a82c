/* SPDX-License-Identifier: Apache-2.0
 *
 * Shard 0 checks the broker's wall clock (cluster/clock_check.h), logs its steps, keeps
 * their history in the file `clock`, and sends the result to all shards. Each shard
 * compares its own reading with that result whenever it uses the clock, so a step takes
 * effect before shard 0 has noticed it. */
#pragma once

#include "broker/core/cluster/clock_check.h"
#include "broker/core/shard/node_state.h"

struct clock_monitor;

/* Reads the history, synchronously. An unreadable one is logged and ignored. */
struct clock_monitor *clock_monitor_open(struct node *n);
/* Waits until the history is written. */
void clock_monitor_close(struct clock_monitor *m);

/* At the end of each turn. `is_alone`: this broker is the whole cluster. */
void clock_monitor_turn(struct clock_monitor *m, bool is_alone);
/* The answer to the heartbeat that was sent at `sent`. */
void clock_monitor_on_comparison(struct clock_monitor *m,
                                 const struct clock_comparison *c, struct instant sent);

/* Any shard: nothing may be deleted by time now. */
bool node_clock_is_suspect(const struct node *n);
