/* SPDX-License-Identifier: Apache-2.0
 *
 * What the leaders of a shard do about transactions, for topics and for __groups alike.
 */
#pragma once

#include "broker/core/shard/request.h"

struct partition;

/* markers.c */
void handle_transaction_markers(struct node *n, struct request *r);
void handle_transaction_barrier(struct node *n, struct request *r);
/* OK if `p` can take a marker now. */
enum status markers_admit(const struct node *n, const struct partition *p);
/* Then: ends the producer's transaction in `p`. The request's lists are not used. */
void markers_append(struct node *n, struct partition *p,
                    const Leat__TransactionMarkersRequest *q);

/* transaction_watch.c, once a second for each partition that the shard leads. Probes the
 * open transactions that the present coordinator has not confirmed, and aborts those
 * that it does not know: an unclean election has lost their marker or their state. */
void transaction_watch_partition(struct node *n, struct partition *p);
/* Whether the marker `q` may commit. It does not if the open records or offsets may
 * belong to an earlier transaction whose marker was lost; that is logged, also for an
 * abort. */
bool transaction_watch_marker(struct node *n, const struct partition *p,
                              const Leat__TransactionMarkersRequest *q);
/* Once a second for each coordinator: gauges, and the problem transaction_old. */
void transaction_watch_coordinator(struct node *n, int32_t partition);
