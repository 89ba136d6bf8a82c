/* SPDX-License-Identifier: Apache-2.0
 *
 * A disk that forgets. It behaves like the real ones behind storage/disk/disk.h, from one
 * seed and without a clock: operations complete in a random order, a few per poll, and
 * what was not synced may be gone, whole, or in pieces after a crash. The same simdisk
 * lives through any number of crashes; what is opened on it afterwards finds what
 * survived.
 *
 * After a power cut, synced bytes and names survive. Of every other write nothing, all or
 * some sectors do; of the other name changes a prefix (or any, if chaotic). A length that
 * was not synced may survive. After a process kill everything that had completed is still
 * there, but no more durable than before: a later power cut may take it.
 *
 * A planned crash makes the disk dead at a given operation: from then on every operation
 * ends with STATUS_IO, so that the code under test winds up; then simdisk_crash decides
 * what survived, and the disk is alive again. */
#pragma once

#include "storage/disk/disk.h"

struct simdisk;

struct simdisk_options {
    uint64_t seed;
    bool chaotic_names; /* name changes survive a power cut in any combination */
    uint64_t capacity;  /* bytes of all files; 0: no limit */
    unsigned patience;  /* one in so many pending operations completes per poll; 0: 2 */
};

enum simdisk_ruin {
    SIMDISK_RUIN_NONE,
    SIMDISK_RUIN_BLANK, /* only sectors that held nothing durable */
    SIMDISK_RUIN_ANY,
};

/* What else real disks do. All of it is off at first; a rate of 0 means never. */
struct simdisk_behaviour {
    /* An operation sits out 24 to 192 polls, while others complete. */
    unsigned straggle_one_in;
    /* A transfer moves only some of its blocks, and is resumed in a later poll. */
    unsigned short_one_in;
    /* A listing fails. */
    unsigned list_error_one_in;
    /* Files opened without DISK_DIRECT are read through a page cache, which hides damage
     * to the medium until it evicts the page. Direct transfers must be aligned. */
    bool page_cache;
    unsigned evict_one_in; /* polls */
    /* Lent slices have no data and hold a descriptor: see simdisk_loan_read. */
    bool late_loans;
    unsigned descriptors_max; /* 0: 4096 */
    /* A power cut may fill one sector of each file's unsynced writes with noise. */
    enum simdisk_ruin ruin;
};

struct simdisk_counts {
    uint64_t
        errors; /* injected failures, and refusals for lack of space or descriptors */
    uint64_t flips, ruined_sectors;
    uint64_t transfers, transferred_bytes; /* submitted reads and writes */
};

struct simdisk *simdisk_new(const struct simdisk_options *o);
void simdisk_free(struct simdisk *s);
struct disk *simdisk_disk(struct simdisk *s); /* disk_close on it does nothing */

/* May be changed at any time. */
struct simdisk_behaviour *simdisk_behaviour(struct simdisk *s);
const struct simdisk_counts *simdisk_counts(const struct simdisk *s);
/* The files and positions of the sectors that the last power cut ruined, for a report. */
const char *simdisk_ruined(const struct simdisk *s);
/* Whether the last power cut ruined a sector of this file. */
bool simdisk_is_ruined(const struct simdisk *s, const char *path);
/* Open files, and files that have loans. */
unsigned simdisk_descriptors(const struct simdisk *s);

/* Runs for each completed read, with the path and flags that its file was opened by. */
typedef void simdisk_observer(void *ctx, const char *path, unsigned flags,
                              const struct disk_op *op);
void simdisk_observe(struct simdisk *s, simdisk_observer *observer, void *ctx);

enum simdisk_sent {
    SIMDISK_SENT,
    SIMDISK_BROKEN_OFF,  /* revoked, damaged on the medium, or its process has ended */
    SIMDISK_OVERWRITTEN, /* other bytes than were lent: a fault of the product */
};

/* Reads a lent slice as sendfile would: from the file as it is now. */
enum simdisk_sent simdisk_loan_read(const struct slice *lent, uint8_t *to);
/* Empties the page cache. */
void simdisk_evict(struct simdisk *s);

/* Operations that took effect so far: the places at which a crash can be planned. */
uint64_t simdisk_ops(const struct simdisk *s);

/* Operations that are under way. */
unsigned simdisk_pending(const struct simdisk *s);
/* Bytes of all files in view. */
uint64_t simdisk_used(const struct simdisk *s);

enum simdisk_moment { SIMDISK_BEFORE, SIMDISK_TORN, SIMDISK_AFTER };

/* Die at the operation with this number (from simdisk_ops): before it has any effect, in
 * the middle of it (writes only; others: before), or right after it, with its completion
 * never told. Of the other writes under way each may have arrived as a whole, in part or
 * not at all. */
void simdisk_die_at(struct simdisk *s, uint64_t op, enum simdisk_moment moment);
bool simdisk_is_dead(const struct simdisk *s);

/* The next `count` operations of that kind end with `status` and have no effect. */
void simdisk_fail(struct simdisk *s, enum disk_kind kind, unsigned count,
                  enum status status);
/* The operation with this number (from simdisk_ops) ends with `status`. It has no effect,
 * except that IO leaves any sectors of a write. */
void simdisk_fail_at(struct simdisk *s, uint64_t op, enum status status);
/* From now on, reads that touch these bytes of a file whose path contains `part` fail
 * with IO. NULL ends that. It outlasts crashes. */
void simdisk_refuse_reads(struct simdisk *s, const char *part, uint64_t from,
                          uint64_t upto);
void simdisk_set_capacity(struct simdisk *s, uint64_t bytes);
/* Files are made and written to at this time from now on. Before the first call nobody
 * knows when they were. */
void simdisk_clock(struct simdisk *s, int64_t wall_ms);
/* The time by which all simulated disks measure their operations; 0 at first. */
void simdisk_set_time_us(uint64_t now_us);

/* Holds back the next `count` submitted operations of that kind whose path starts with
 * `prefix` (for an open file: the path it was opened by). They have no effect and do not
 * count as pending, while all others go on. A crash discards them and ends the hold.
 * A poll that waits while nothing else is pending releases them. */
void simdisk_hold(struct simdisk *s, enum disk_kind kind, const char *prefix,
                  unsigned count);
/* The number of operations that are held back now. */
unsigned simdisk_held(const struct simdisk *s);
/* Ends the hold: the held operations become pending and complete in later polls. */
void simdisk_release(struct simdisk *s);

/* Before a process is killed: a write that is held back outlives it, as a request of
 * io_uring does. False if there is none, or one has outlived a process already. */
bool simdisk_detach_held_write(struct simdisk *s);
/* What disk_uring_is_in_use says of a real directory. A power cut ends it. */
bool simdisk_has_late_write(const struct simdisk *s);
void simdisk_land_late_write(struct simdisk *s);

enum simdisk_crash_kind { SIMDISK_POWER, SIMDISK_PROCESS };

/* The machine or the process went down: keep what survives, forget what was under way
 * (its completions never run), and be alive again. */
void simdisk_crash(struct simdisk *s, enum simdisk_crash_kind kind);

/* Damage a byte of a file, on the medium and in view, but not in the page cache. False if
 * there is no such byte. */
bool simdisk_flip(struct simdisk *s, const char *path, uint64_t offset, uint8_t mask);
/* Look at a file as it is in view; NULL if there is none. */
const uint8_t *simdisk_peek(const struct simdisk *s, const char *path, uint64_t *length);
bool simdisk_is_directory(const struct simdisk *s, const char *path);
/* The names in a directory, as DISK_LIST gives them. The caller frees them. */
char *simdisk_peek_names(const struct simdisk *s, const char *dir);
