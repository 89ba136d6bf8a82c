/* SPDX-License-Identifier: Apache-2.0
 *
 * One fetch of stored batches, for what a consumer's records do not show. */
#pragma once

#include "leat/leat.h"
#include "proto/reader/partition_reader.h"
#include "tools/leat/cli/command.h"

typedef void partition_fetch_fn(void *ctx, const Leat__FetchResult *result,
                                struct partition_reader *reader);

/* Fetches from `at` with read_committed, and calls `take` with the response. False,
 * without a message, if the fetch has failed. */
bool partition_fetch(struct invocation *i, const leat_offset *at,
                     partition_fetch_fn *take, void *ctx);
