/* SPDX-License-Identifier: Apache-2.0
 *
 * Records the operations that are submitted to a disk, for tests of their number and
 * order. One disk is traced at a time. */
#pragma once

#include "storage/disk/disk.h"

/* `hook`, unless NULL, runs before the disk receives each operation. */
void disk_trace_begin(struct disk *d, void (*hook)(const struct disk_op *op));
/* Call before the disk is closed. */
void disk_trace_end(struct disk *d);

/* A NULL `path` matches every operation of the kind. */
unsigned disk_trace_count(enum disk_kind kind, const char *path);
/* The sequence number of the first such operation. The test fails if there is none. */
unsigned disk_trace_first(enum disk_kind kind, const char *path);
