/* SPDX-License-Identifier: Apache-2.0
 *
 * Whether this broker reaches the others. Shard 0 keeps one long poll (PEER_WATCH) open
 * to each active broker. A closed connection fails the poll, and the next one follows at
 * once, so a dead process shows as a refused port within milliseconds.
 *
 * The results only choose leaders and end sessions early. A firewall refuses too, so
 * none of them proves that a broker has stopped. */
#pragma once

#include "broker/core/shard/node_state.h"

struct peer_watch;

/* `on_change` runs when the result of peer_watch_report has improved. */
struct peer_watch *peer_watch_new(struct node *n, void (*on_change)(struct node *n));
/* Answers the polls of other brokers, and sends none from now on. */
void peer_watch_stop(struct peer_watch *w);
/* After peer_watch_stop, and after the wire has ended the last call. */
void peer_watch_free(struct peer_watch *w);

/* The metadata has changed. What is known about a broker is forgotten when it stops being
 * active, registers again or changes its address. */
void peer_watch_update(struct peer_watch *w);
/* Takes the poll of another broker, and answers it when its wait is over. */
void peer_watch_serve(struct peer_watch *w, struct request *r);

/* Fills in `unconfirmed` and `unreachable`, from an arena without a limit. */
void peer_watch_report(const struct peer_watch *w, Leat__BrokerHeartbeatRequest *q,
                       struct arena *arena);
/* The broker whose connection has closed last, unless it has answered since. Until
 * `until_ms` (mono), its partitions are expected to get other leaders. */
struct failover peer_watch_failover(const struct peer_watch *w);
/* When the broker's port first refused a connection after its last answer (mono_ms).
 * INT64_MIN if it has not, or if the broker never answered. */
int64_t peer_watch_refused_ms(const struct peer_watch *w, int32_t node_id);
