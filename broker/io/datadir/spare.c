/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/datadir/spare.h"

#include "storage/segment/paths.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Less than FULL is no room to start in; SPARE is what a journal holds at most of the
 * time, and a disk should have many times as much free before it is taken. */
enum { FULL = 8 << 20, SPARE = 32 << 20, TIMES = 16 };

static uint64_t free_bytes(const char *data)
{
    struct statvfs st;

    return statvfs(data, &st) == 0 ? (uint64_t)st.f_bavail * st.f_frsize : UINT64_MAX;
}

static bool path_of(const char *data, char out[static PATH_MAX])
{
    return snprintf(out, PATH_MAX, "%s/%s", data, PATH_SPARE) < PATH_MAX;
}

bool spare_use(const char *data)
{
    char path[PATH_MAX];

    return path_of(data, path) && free_bytes(data) < FULL && unlink(path) == 0;
}

/* Where the file system cannot reserve room there is none.
 */
bool spare_keep(const char *data)
{
    struct statfs fs;
    char path[PATH_MAX];
    struct stat st;
    int fd;

    if (!path_of(data, path) || stat(path, &st) == 0 ||
        (statfs(data, &fs) == 0 &&
         fs.f_type == TMPFS_MAGIC)) /* nobody starts there again */
        return true;
    if (free_bytes(data) < (uint64_t)SPARE * TIMES)
        return false;
    fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (fd < 0)
        return true;
    if (fallocate(fd, 0, 0, SPARE) != 0)
        unlink(path);
    close(fd);
    return true;
}
