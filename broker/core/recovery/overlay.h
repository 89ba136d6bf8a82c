/* SPDX-License-Identifier: Apache-2.0
 *
 * A copy-on-write disk. It shows the files of a lower disk and keeps all changes in
 * memory, so that a data directory can be recovered and opened without being written to.
 * Its memory is what was written, in blocks, and the names of the directories visited. */
#pragma once

#include "storage/disk/disk.h"

/* `lower` is borrowed until disk_close, and must not change meanwhile. */
struct disk *overlay_open(struct disk *lower);
