/* SPDX-License-Identifier: Apache-2.0
 *
 * Decompresses a fetched batch within the memory account. */
#pragma once

#include "broker/core/shard/node_state.h"
#include "proto/record/iterate.h"

/* As iterate_begin with a limit of 64 MiB, for one batch of a shard at a time.
 * RECORD_LIST_TOO_LARGE: for memory.limit. NO_MEMORY: fetch it again after a pause. */
enum status gateway_open_batch(struct node *n, struct iterate *it, struct bytes data);
void gateway_close_batch(struct node *n, struct iterate *it);
