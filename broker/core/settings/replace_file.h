/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces a small file in the root of the data directory while the broker runs: the
 * asynchronous form of disk_replace. A crash leaves the old content or the new one. */
#pragma once

#include "proto/base/bytes.h"
#include "storage/disk/disk.h"

struct replace_file {
    /* Set by the caller. */
    struct disk *disk;
    const char *path, *temporary_path;
    struct bytes content;
    /* Runs once, inside a later disk_poll. After a failure either content may be there.
     */
    void (*done)(struct replace_file *r, enum status status);

    /* Private. */
    int step;
    enum status status; /* the first failure */
    disk_file file;
    struct disk_op op;
    struct iovec iov;
};

/* `r`, its paths and its content are borrowed until `done` runs. */
void replace_file_start(struct replace_file *r);
