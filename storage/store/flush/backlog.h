/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a store's memory near its `hot_bytes`. Batches leave memory in the journal's
 * order, so one small batch that is not in its segment yet keeps all later ones of all
 * logs. When memory is over the limit, every log therefore writes what is durable,
 * without waiting for a checkpoint cycle. Nothing is synced or released by that. */
#pragma once

#include "storage/store/store_inner.h"

/* Once per turn, before flush_run. */
void backlog_queue_logs(struct store *s);

/* Sets the bytes that may be appended until batches take batch_bytes, and one or two
 * eighths more. 0 only while the disk has something to write. */
void backlog_memory_left(const struct store *s, struct store_fill *fill);

/* Whether a further job may start: the stagings of the first `jobs` take at most a
 * quarter of batch_bytes. A job that has none yet counts with `usual_bytes`. */
bool backlog_allows_flush(const struct store *s, unsigned jobs, uint64_t usual_bytes);
