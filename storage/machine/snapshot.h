/* SPDX-License-Identifier: Apache-2.0
 *
 * A machine's state in one file: `machines/<name>-<offset>.snapshot`, the records that
 * build the state as it was when everything before `offset` was applied, and the epoch of
 * the last of those. It is written whole under another name, synced, read back, and
 * renamed; the newest one that is whole counts. It may have any size. The same state at
 * the same offset gives the same bytes, so that replicas can be compared. */
#pragma once

#include "proto/base/bytes.h"
#include "storage/disk/disk.h"

#define SNAPSHOT_DIR "machines"

enum { SNAPSHOT_PATH = 160 };

/* Encoding: begin, any number of records, finish. */
void snapshot_begin(struct writer *w, int64_t offset, int32_t epoch);
void snapshot_add(struct writer *w, struct bytes record);
void snapshot_finish(struct writer *w);

void snapshot_path(char out[static SNAPSHOT_PATH], const char *name, int64_t offset);

/* What a snapshot says of itself. Offset 0: there is none. */
struct snapshot_head {
    int64_t offset;
    int32_t epoch;
    uint64_t size; /* of the file */
};

/* Takes magic and checksum off the beginning of a file, and leaves the bytes that the
 * checksum covers. False if it is no snapshot. */
bool snapshot_take_checksum(struct bytes *data, uint32_t *checksum);
/* CORRUPT unless `data` is a whole snapshot. */
STATUS_MUST_CHECK enum status snapshot_check(struct bytes data,
                                             struct snapshot_head *head);
/* Its records, one after the other. */
STATUS_MUST_CHECK enum status snapshot_each(
    struct bytes data,
    enum status (*apply)(void *ctx, int64_t offset, struct bytes record), void *ctx);

/* What snapshot_load found. */
struct snapshot_found {
    struct snapshot_head head; /* of the one that was applied */
    unsigned damaged;          /* newer ones that were skipped */
    size_t files;              /* all of this name, temporary ones included */
};

/* Find the newest whole snapshot of `name` and hand its records to `apply`. CORRUPT when
 * there are some but none is whole. Removes nothing. Synchronous. */
STATUS_MUST_CHECK enum status snapshot_load(struct disk *d, const char *name,
                                            enum status (*apply)(void *ctx,
                                                                 int64_t offset,
                                                                 struct bytes record),
                                            void *ctx, struct snapshot_found *found);

enum snapshot_step {
    SNAPSHOT_IDLE,
    SNAPSHOT_CREATE,
    SNAPSHOT_RESIZE,
    SNAPSHOT_WRITE,
    SNAPSHOT_SYNC,
    SNAPSHOT_CLOSE,
    SNAPSHOT_REOPEN,
    SNAPSHOT_READ_BACK,
    SNAPSHOT_CLOSE_VERIFIED,
    SNAPSHOT_RENAME,
    SNAPSHOT_OPEN_DIR,
    SNAPSHOT_SYNC_DIR,
    SNAPSHOT_CLOSE_DIR,
    SNAPSHOT_ABORT,
};

/* A snapshot on its way to disk. Before the rename the file is read back past the page
 * cache, a piece per disk_poll, and compared with the content. */
struct snapshot_write {
    /* Each record that was read back, in order; then once with a NULL `record`. A status
     * ends the write. */
    enum status (*verify)(struct snapshot_write *w, const struct bytes *record);
    /* Runs once, later. OK: the snapshot is durable under its name. CORRUPT: the file
     * differs from the content. A failure may leave the temporary file to a sweep. */
    void (*done)(struct snapshot_write *w, enum status status);

    /* Private. */
    struct disk *disk;
    struct bytes content;
    enum snapshot_step step;
    enum status status;
    size_t compared;       /* bytes of the file that equal the content */
    struct reader records; /* of the content, not verified yet */
    uint32_t checksum;     /* of the compared bytes */
    uint8_t *piece;
    char path[SNAPSHOT_PATH];
    char tmp[SNAPSHOT_PATH + 8];
    disk_file file;
    struct disk_op op;
    struct iovec iov;
};

/* `content` is a finished snapshot, borrowed until `done` runs. */
void snapshot_write(struct snapshot_write *w, struct disk *d, const char *name,
                    struct bytes content);

struct snapshot_file {
    int64_t offset;
    bool is_temporary;
};

/* Removes, durably, the temporary files of `name` and its snapshots before an offset,
 * oldest first. It must not run beside a snapshot_write of that name. */
struct snapshot_sweep {
    const char *name;
    int64_t before;
    /* If not NULL, each snapshot is offered first: the owner may move the file away, and
     * calls snapshot_sweep_resume later. What is still there then is removed. */
    void (*offer)(struct snapshot_sweep *s, const char *path);
    /* Runs for each file that the sweep has removed. */
    void (*removed)(struct snapshot_sweep *s, const struct snapshot_file *file,
                    const char *path);
    void (*done)(struct snapshot_sweep *s, enum status status); /* once, later */

    /* Private. */
    struct disk *disk;
    struct snapshot_file *files;
    size_t count, next;
    enum status status;
    char path[SNAPSHOT_PATH + 8];
    disk_file dir;
    struct disk_op op;
};

void snapshot_sweep(struct snapshot_sweep *s, struct disk *d);
void snapshot_sweep_resume(struct snapshot_sweep *s);
