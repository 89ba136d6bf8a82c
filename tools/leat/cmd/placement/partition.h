/* SPDX-License-Identifier: Apache-2.0
 *
 * What `leat partition` shares with the commands that move many partitions. */
#pragma once

#include "leat/leat.h"
#include "tools/leat/cli/command.h"

/* The controller's memory for one request is limited. */
enum { MOVES_PER_REQUEST = 500 };

enum { PARTITION_TOPIC_BYTES = 256 };

/* "orders/3": the name goes to `topic`, which has PARTITION_TOPIC_BYTES. False with the
 * error printed. */
bool parse_partition(struct invocation *i, const char *text, char *topic,
                     int32_t *partition);

bool partition_is_moving(const leat_partition_row *row);
/* An estimate of what the slowest new replica lacks; -1 if it is not known. The row must
 * have been described with its logs. */
int64_t partition_move_bytes_left(const leat_partition_row *row);

/* Cancels every move and prints the outcomes; returns an exit code. */
int partition_cancel_all(struct invocation *i);
