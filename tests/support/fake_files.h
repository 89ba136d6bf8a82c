/* SPDX-License-Identifier: Apache-2.0
 *
 * A few small files in memory: what the fake store's disk does with an operation. */
#pragma once

#include "storage/disk/disk.h"

#include <sys/queue.h>

struct fake_files {
    TAILQ_HEAD(, file) list;
    disk_file newest;
};

void fake_files_init(struct fake_files *all);
void fake_files_release(struct fake_files *all);

/* Carry it out. NO_SPACE for a write when the disk is `full`. */
enum status fake_files_do(struct fake_files *all, struct disk_op *op, bool full);
