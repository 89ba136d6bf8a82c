/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects that a file was rewritten or replaced, without reading it. */
#pragma once

#include <stdbool.h>
#include <sys/stat.h>

struct file_version {
    ino_t inode;
    off_t size;
    struct timespec written;
};

/* `absent` if the file cannot be found. */
static inline struct file_version file_version_of(const char *path,
                                                  struct file_version absent)
{
    struct stat st;

    return stat(path, &st) == 0 ? (struct file_version){st.st_ino, st.st_size, st.st_mtim}
                                : absent;
}

static inline bool file_version_equal(const struct file_version *a,
                                      const struct file_version *b)
{
    return a->inode == b->inode && a->size == b->size &&
           a->written.tv_sec == b->written.tv_sec &&
           a->written.tv_nsec == b->written.tv_nsec;
}
