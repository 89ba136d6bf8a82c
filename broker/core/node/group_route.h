/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes a request about groups to the coordinator of its partition: to another shard, or
 * to another broker. Released libleat sends all such requests to one broker, so native
 * ones are forwarded, with their client's principal. A request with `is_direct` set is
 * answered NOT_COORDINATOR instead. */
#pragma once

#include "broker/core/shard/request.h"

/* The handler of all these requests, on the shard where they arrive. */
void handle_group(struct node *n, struct request *r);

/* GROUP_LIST and GROUP_DESCRIBE for several partitions: asks one after the other through
 * handle_group (group_gather.c). */
void group_gather(struct node *n, struct request *r);

/* The leader of a partition of __groups may have changed: requests that were forwarded to
 * the former one are answered NOT_COORDINATOR, without waiting for their timeout. */
void group_forwards_abandon(struct node *n, int32_t partition);
