/* SPDX-License-Identifier: Apache-2.0
 *
 * What storage needs from a disk, and nothing else of the world. There are three behind
 * this port: io_uring (disk_uring.h), plain system calls where io_uring is refused
 * (disk_posix.h), and the simulated one of the tests, which forgets what was not synced.
 *
 * An operation is a request structure that the caller embeds in whatever waits for it. It
 * belongs to the disk from disk_submit until `done` runs; so do its path and buffers.
 * `done` runs exactly once, inside a later disk_poll, never inside disk_submit.
 * Operations are not ordered among each other: who needs order starts the second when the
 * first is done.
 *
 * Paths are relative to the root directory that the disk was opened on. A write is
 * durable when it was submitted with `sync`, or when a DISK_SYNC that was submitted after
 * its completion has completed. A name (create, rename, remove) is durable once its
 * directory was synced: open the directory, DISK_SYNC it. A failed write or sync leaves
 * its bytes in an unknown state: the owner of a failed sync must stop.
 *
 * When the process may open no more files, or the system has no memory, an operation is
 * tried again with later polls until it works: nobody has to stop for that. disk_call
 * reports it at once. */
#pragma once

#include "proto/base/buf.h"
#include "proto/base/status.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <sys/uio.h>

struct disk;
struct disk_op;

enum disk_kind {
    DISK_OPEN,     /* path, flags, -> file */
    DISK_CLOSE,    /* file */
    DISK_READ,     /* file, offset, iov -> bytes read (short only at the file's end) */
    DISK_WRITE,    /* file, offset, iov, sync; all of it or an error */
    DISK_SYNC,     /* file: its data, its size and, of a directory, its names */
    DISK_ALLOCATE, /* file, offset, length: reserve blocks, growing the file */
    DISK_TRUNCATE, /* file, offset: the new length */
    DISK_STAT,     /* path -> length, made_ms, written_ms; NOT_FOUND */
    DISK_MAKE_DIR, /* path; EXISTS */
    DISK_RENAME,   /* path -> path2, replacing it */
    DISK_LINK,     /* path2 becomes another name of the file at path; EXISTS */
    DISK_REMOVE,   /* path: a file or an empty directory */
    DISK_LIST,     /* path -> names: all of them or an error */
    DISK_SPACE,    /* -> free bytes of the file system in `length`, all in `offset` */
};

enum disk_flag {
    DISK_CREATE = 1,    /* make the file if there is none */
    DISK_EXCLUSIVE = 2, /* with DISK_CREATE: EXISTS if there is one */
    DISK_READ_ONLY = 4,
    DISK_DIRECT = 8, /* past the page cache: offsets, lengths and memory must be
                      * multiples of DISK_ALIGN. Where the file system refuses, the file
                      * is opened without and `direct` says so */
    DISK_DIRECTORY = 16,
};

enum { DISK_ALIGN = 4096, DISK_IOV_MAX = 64 };

/* Rounded up to whole blocks. */
static inline uint64_t disk_padded(uint64_t bytes)
{
    return (bytes + DISK_ALIGN - 1) & ~(uint64_t)(DISK_ALIGN - 1);
}

/* An open file. Negative: none. */
typedef int32_t disk_file;
enum { DISK_NO_FILE = -1 };

typedef void disk_done(struct disk_op *op);

struct disk_op {
    /* Set by the caller. */
    enum disk_kind kind;
    unsigned flags; /* DISK_OPEN */
    disk_file file; /* in; DISK_OPEN: out */
    bool sync;      /* DISK_WRITE: durable when done */
    const char *path;
    const char *path2;
    uint64_t offset;
    uint64_t length;   /* in: DISK_ALLOCATE; out: DISK_STAT, DISK_SPACE */
    struct iovec *iov; /* at most DISK_IOV_MAX */
    unsigned iov_count;
    disk_done *done;

    /* Set by the disk, valid in `done`. IO, NOT_FOUND, EXISTS, NO_SPACE; NO_MEMORY and
     * NO_FILES only where patience did not help. */
    enum status status;
    size_t bytes;     /* DISK_READ: read; DISK_WRITE: written */
    bool direct;      /* DISK_OPEN: DISK_DIRECT was granted */
    uint64_t took_us; /* DISK_WRITE with `sync`: until it was durable; 0: nobody knows */
    int64_t made_ms;  /* DISK_STAT: wall time at which the file was made, */
    int64_t written_ms; /* and last written to; -1: the disk does not know */
    char *names;        /* DISK_LIST: NUL-terminated names one after the other, an
                         * empty one last; the caller frees it */

    /* The disk's own. */
    TAILQ_ENTRY(disk_op) link;
    uint64_t progress;
    struct iovec rest;
    int error;
    struct disk *disk;
    disk_done *then; /* the caller's `done` */
    uint64_t begun_us;
    bool at_once; /* tell what is short instead of trying again */
    struct disk_op *next_deferred;
};

struct disk_verbs {
    void (*submit)(struct disk *d, struct disk_op *op);
    size_t (*poll)(struct disk *d, bool wait);
    void (*close)(struct disk *d);
    uint64_t (*clock_us)(void); /* NULL: it has none */
};

/* The system's cache of what was read from files, which all who read them share. It grows
 * and shrinks as memory allows. What it holds can be sent from there without being read.
 */
struct disk_cache {
    disk_file (*open)(struct disk *d, disk_file file);
    void (*read_ahead)(struct disk *d, disk_file file, bool on);
    uint64_t (*holds)(struct disk *d, disk_file file, uint64_t offset, uint64_t length);
    struct slice (*lend)(struct disk *d, disk_file file, uint64_t offset, size_t length);
};

/* The buf of a slice that lies in a file: it has no `data`, nor has the slice. Whoever
 * sends it moves `position` on. */
struct disk_loan {
    struct buf buf;
    int fd;
    uint64_t position;
    unsigned tries; /* to send what is not in memory any more */

    /* Set by the lender, for checking the batches again (disk_loan.h). */
    int64_t next_offset; /* after the last batch */
    int64_t sparse_end;  /* offsets before it may be missing */
    int32_t last_epoch;  /* of the last batch; -1: unknown */
};

enum { DISK_TROUBLE = 160 };

struct disk {
    const struct disk_verbs *verbs;
    const struct disk_cache *cache; /* NULL: there is none */
    /* Changes when the sender of a loan has read evicted pages of some file back into the
     * cache. NULL: senders never do. */
    const atomic_uint *refills;
    const char *kind;           /* "io_uring", "posix", "simulated" */
    char trouble[DISK_TROUBLE]; /* see disk_why */
    /* Private: operations that found no memory or no free descriptor. */
    struct disk_op **held;
    size_t held_count;
    unsigned tries; /* in vain, while somebody did nothing but wait for them */
    /* Private: operations that completed during a disk_call, oldest first. */
    struct disk_op *deferred, *deferred_last;
    bool is_calling;
};

/* Whether operations wait for memory or descriptors. */
bool disk_is_short(const struct disk *d);

/* Why something ended with this status, for people: if the disk was the reason, what it
 * refused last, where, and in the system's words. Lasts until the next disk_poll. */
const char *disk_why(const struct disk *d, enum status status);

/* Hand over one operation. It may be held back until the next disk_poll. */
void disk_submit(struct disk *d, struct disk_op *op);

/* Pass on what was submitted, run `done` of what has completed; with `wait`, block until
 * at least one has. Returns how many ran. With `wait` there must be one under way. */
size_t disk_poll(struct disk *d, bool wait);

/* Submit, then block until it is done: for start, stop, opening a log and offline tools.
 * Returns op->status. No other operation's `done` runs meanwhile, so the caller's
 * pointers stay valid; those that complete are deferred to the next disk_poll. */
STATUS_MUST_CHECK enum status disk_call(struct disk *d, struct disk_op *op);
/* Completions are deferred: the owner must poll before it sleeps. */
bool disk_has_deferred(const struct disk *d);

/* The same open file once more, for reading through the cache: what is read comes to lie
 * there. DISK_NO_FILE where that is impossible. DISK_CLOSE it. */
disk_file disk_open_cached(struct disk *d, disk_file file);
/* Whether the cache may take in more than is read: what follows, in larger pieces, which
 * makes it cheaper. At first it may. */
void disk_read_ahead(struct disk *d, disk_file file, bool on);
/* Of a file from disk_open_cached: at least so many bytes from `offset` on are in the
 * cache, or on their way there. `length` is not 0. Reads nothing into the cache. */
uint64_t disk_cache_holds(struct disk *d, disk_file file, uint64_t offset,
                          uint64_t length);
/* A slice for those who do nothing but send it: it may lie in the file (disk_loan). The
 * bytes are whole record batches. The file may be closed, renamed and removed meanwhile.
 * DISK_TRUNCATE revokes the loans that end behind the new length, whose sender must break
 * its answer off; only after that may these bytes be written to, and only with
 * DISK_DIRECT. Without a `buf` if no descriptor is available. */
struct slice disk_lend(struct disk *d, disk_file file, uint64_t offset, size_t length);
static inline bool disk_is_lent(const struct slice *s)
{
    return s->buf != NULL && s->buf->data == NULL;
}

/* Nothing may be under way. */
void disk_close(struct disk *d);

/* Remove a file, if it is there. For start and stop. */
STATUS_MUST_CHECK enum status disk_remove(struct disk *d, const char *path);

/* Make the names in a directory durable; "." is the root. For start and stop. */
STATUS_MUST_CHECK enum status disk_sync_dir(struct disk *d, const char *dir);

/* Replace a small file as a whole: write path.tmp, sync, rename, sync the directory. What
 * a crash leaves is the old or the new content, never a mixture. For start and stop; the
 * asynchronous form is checkpoint.c's business. */
STATUS_MUST_CHECK enum status disk_replace(struct disk *d, const char *dir,
                                           const char *path, const void *data,
                                           size_t len);

/* The whole file in memory that the caller frees; `limit` bytes at most (TOO_MANY). */
STATUS_MUST_CHECK enum status disk_read_all(struct disk *d, const char *path,
                                            size_t limit, uint8_t **data, size_t *len);
