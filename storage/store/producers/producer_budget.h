/* SPDX-License-Identifier: Apache-2.0
 *
 * Bounds the memory of a broker's producer tables, and with it the size of its
 * checkpoints. An entry is one producer on one partition. Each shard has an equal part of
 * the bound. */
#pragma once

#include "storage/store/store.h"

/* Once per tick: while the store's logs have more entries than its part, evicts the one
 * that was silent for longest. From 5/8 of store_options.producer_bytes on it also evicts
 * those older than PRODUCER_RETRY_MS, and younger ones only at twice those bytes: a
 * follower cannot refuse what its leaders admit. Tells on_producers_evicted. */
void producer_budget_tick(struct store *s);
