/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/cluster/stopped_broker.h"

#include "broker/io/datadir/data_dir.h"
#include "storage/disk/disk_posix.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { IDENTITY_BYTES_MAX = 4096 };

static enum status stopped_broker_explain_errno(const char *what, char why[static 256])
{
    const enum status st =
        errno == ENOENT || errno == ENOTDIR ? STATUS_NOT_FOUND : STATUS_IO;

    snprintf(why, 256, "%s: %s", what, strerror(errno));
    return st;
}

/* Files written by another user, root above all, would keep the broker from starting. */
static enum status stopped_broker_check_owner(int dir_fd, bool writes,
                                              char why[static 256])
{
    struct stat identity;

    if (fstatat(dir_fd, "identity", &identity, 0) != 0)
        return stopped_broker_explain_errno(
            "cannot read a data directory's file 'identity'", why);
    if (!writes || identity.st_uid == geteuid())
        return STATUS_OK;
    snprintf(why, 256,
             "the files belong to user %u; run the command as that user: sudo -u '#%u' "
             "leat ...",
             (unsigned)identity.st_uid, (unsigned)identity.st_uid);
    return STATUS_IO;
}

/* No broker runs on a directory without a lock file, such as a copy. */
static enum status stopped_broker_lock(struct stopped_broker *b, int dir_fd, bool writes,
                                       char why[static 256])
{
    b->lock_fd =
        openat(dir_fd, "lock", O_CLOEXEC | (writes ? O_RDWR | O_CREAT : O_RDONLY), 0640);
    if (b->lock_fd < 0 && errno == ENOENT && !writes)
        return STATUS_OK;
    if (b->lock_fd >= 0 && flock(b->lock_fd, (writes ? LOCK_EX : LOCK_SH) | LOCK_NB) == 0)
        return STATUS_OK;
    if (errno != EWOULDBLOCK)
        return stopped_broker_explain_errno("cannot lock the directory", why);
    snprintf(why, 256, "the directory is in use; stop the broker that runs on it");
    return STATUS_BUSY;
}

static enum status stopped_broker_identify(struct stopped_broker *b, char why[static 256])
{
    uint8_t *text;
    size_t len;
    int version = 0;
    enum status st = disk_posix_open(b->path, &b->dir.disk);

    if (!st)
        st = disk_read_all(b->dir.disk, "identity", IDENTITY_BYTES_MAX, &text, &len);
    if (st) {
        snprintf(why, 256, "cannot read the file 'identity': %s", status_text(st));
        return st;
    }
    st = identity_parse((const char *)text, len, &version, &b->cluster_id, &b->dir.id,
                        &b->dir.node_id, why);
    free(text);
    b->dir.format = (unsigned)version;
    if (!st && version < DATA_DIR_OLDEST) {
        snprintf(why, 256, "the file 'identity' names no valid format");
        return STATUS_CORRUPT;
    }
    return st;
}

enum status stopped_broker_open(struct stopped_broker *b, const char *path, bool writes,
                                char why[static 256])
{
    const int dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum status st;

    *b = (struct stopped_broker){.path = path, .lock_fd = -1};
    if (dir_fd < 0)
        return stopped_broker_explain_errno("cannot open the directory", why);
    st = stopped_broker_check_owner(dir_fd, writes, why);
    if (!st)
        st = stopped_broker_lock(b, dir_fd, writes, why);
    close(dir_fd);
    if (!st)
        st = stopped_broker_identify(b, why);
    if (!st && getrandom(&b->dir.seed, sizeof b->dir.seed, 0) != sizeof b->dir.seed)
        st = stopped_broker_explain_errno("cannot get random bytes", why);
    b->dir.wall_ms = (int64_t)time(NULL) * 1000;
    if (st)
        stopped_broker_close(b);
    return st;
}

void stopped_broker_close(struct stopped_broker *b)
{
    if (b->dir.disk != NULL)
        disk_close(b->dir.disk);
    if (b->lock_fd >= 0)
        close(b->lock_fd);
}
