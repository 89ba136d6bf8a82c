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
