/* SPDX-License-Identifier: Apache-2.0
 *
 * The state of the simulated disk. simdisk.c decides when operations complete and which
 * fail, simdisk_ops.c carries them out, simdisk_medium.c keeps what is durable, and
 * simdisk_cache.c is the page cache. */
#pragma once

#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "tests/support/simdisk.h"
#include "tests/support/simdisk_content.h"
#include "tests/support/simdisk_names.h"

enum { SIMDISK_SECTOR = 512, SIMDISK_HANDLES_MAX = 4096, SIMDISK_TEXT = 160 };

struct unsynced_write;

struct inode {
    bool is_dir;
    struct content view; /* what a direct read returns */
    struct content durable;
    /* The shortest length since the last sync: durable bytes beyond it may be lost. */
    uint64_t cut;
    TAILQ_HEAD(, unsynced_write) unsynced;
    int64_t made_ms, written_ms;

    struct content cache;
    bool *cached; /* for each of the first `cached_count` pages: `cache` has it */
    uint64_t cached_count;
    unsigned loans; /* they share one descriptor */
    bool damaged;   /* by simdisk_flip */
    bool is_ruined; /* by the last power cut */

    /* A contiguous copy of `view`, kept from the first simdisk_peek on. */
    uint8_t *mirror;
    uint64_t mirror_capacity;
    TAILQ_ENTRY(inode) link;
};

struct handle {
    struct inode *inode; /* NULL: unused */
    char *path;
    unsigned flags;
};

TAILQ_HEAD(simdisk_queue, disk_op);

struct simdisk {
    struct disk disk;
    struct prng random;
    struct simdisk_options options;
    struct simdisk_behaviour behaviour;
    struct simdisk_counts counts;
    TAILQ_HEAD(, inode) inodes; /* all that were ever made; the root is the first */
    struct names names;
    struct handle handles[SIMDISK_HANDLES_MAX];
    unsigned handle_count, lent_files;
    LIST_HEAD(, simdisk_loan) loans;
    uint64_t ops, write_id;
    int64_t clock_ms;
    char ruined[SIMDISK_TEXT];
    simdisk_observer *observer;
    void *observer_ctx;

    struct simdisk_queue pending, held;
    unsigned pending_count, held_count;
    unsigned hold_count; /* still to be held */
    enum disk_kind hold_kind;
    char hold_prefix[SIMDISK_TEXT];

    uint64_t die_at;
    enum simdisk_moment moment;
    bool will_die, dead;
    enum disk_kind fail_kind;
    unsigned fail_count;
    enum status fail_status;
    uint64_t fail_at;
    enum status fail_at_status; /* OK: none planned */
    struct inode *late_file;    /* NULL: there is no late write */
    uint64_t late_position;
    struct writer late_bytes;
    char refused_part[SIMDISK_TEXT];
    uint64_t refused_from, refused_upto;
};

static inline struct simdisk *simdisk_of(struct disk *d)
{
    return container_of(d, struct simdisk, disk);
}

/* Never true, and draws nothing, if `n` is 0. */
static inline bool simdisk_one_in(struct simdisk *s, unsigned n)
{
    return n > 0 && prng_below(&s->random, n) == 0;
}

/* ---- simdisk_ops.c ---- */

struct handle *simdisk_handle(struct simdisk *s, disk_file file);
/* DISK_NO_FILE if no descriptor is free. */
disk_file simdisk_handle_open(struct simdisk *s, struct inode *n, const char *path,
                              unsigned flags);
void simdisk_handles_close(struct simdisk *s);
bool simdisk_has_descriptor(const struct simdisk *s);
/* Bytes of all its iovecs. */
uint64_t simdisk_op_bytes(const struct disk_op *op);
/* Reads or writes up to `most` bytes from `op->bytes` on, and adds them to it. */
enum status simdisk_transfer(struct simdisk *s, struct disk_op *op, uint64_t most);
enum status simdisk_carry_out(struct simdisk *s, struct disk_op *op);

/* ---- simdisk_medium.c ---- */

struct inode *medium_new_inode(struct simdisk *s, bool is_dir);
void medium_free_inode(struct simdisk *s, struct inode *n);
void medium_write(struct simdisk *s, struct inode *n, uint64_t position,
                  const uint8_t *data, uint64_t len, bool durable);
/* Writes some of the sectors that the operation has not written yet, none durably. */
void medium_tear(struct simdisk *s, const struct disk_op *op);
/* Makes the length durable, and the writes up to number `write_id`. */
void medium_sync(struct inode *n, uint64_t write_id);
void medium_extend(struct inode *n, uint64_t len);
void medium_truncate(struct simdisk *s, struct inode *n, uint64_t len);
void medium_lose_power(struct simdisk *s, struct inode *n);

/* ---- simdisk_cache.c ---- */

extern const struct disk_cache simdisk_cache;

/* Reads through the page cache, and fills it. The range lies within the file. */
void cache_read(struct simdisk *s, struct inode *n, uint64_t position, void *to,
                uint64_t len);
/* Evicts the pages that overlap the range. */
void cache_evict(struct inode *n, uint64_t position, uint64_t len);
/* Now and then evicts ranges of some files. */
void cache_age(struct simdisk *s);
/* Revokes the file's loans that end beyond `len`. */
void cache_revoke_loans(struct simdisk *s, const struct inode *n, uint64_t len);
void cache_release(struct inode *n);
/* The process has ended: its loans can only be released from now on. */
void cache_end_loans(struct simdisk *s);
