/* SPDX-License-Identifier: Apache-2.0
 *
 * A data directory with one log whose files, checkpoint and journal a test writes by
 * hand, and a start on it that counts its work and records what it removes. There is one
 * scene at a time. */
#pragma once

#include "storage/store/flush/checkpoint.h"
#include "storage/segment/paths.h"
#include "storage/store/store.h"
#include "tests/support/simdisk.h"
#include "storage/recovery/store_recover.h"

struct start_scene {
    struct simdisk *sim; /* NULL on a real disk */
    struct disk *disk;
    struct log_id id;
    struct epochs epochs; /* for start_checkpoint */
    struct store *store;
    struct log *log;
    struct store_recovery recovery;
    char why[256];
    /* Since start_open began: */
    unsigned listings;   /* of the log's directory */
    uint64_t bytes_read; /* by opening the log */
    unsigned cleanups[CLEANUP_REASONS];
    char last_cleanup[CLEANUP_TEXT];
    unsigned damages;
};

extern struct start_scene start;

/* On the simulated disk, or on `real`, which stays the caller's. */
void start_begin(uint64_t seed, struct disk *real);
void start_end(void);

/* Appends to `w` a batch of `size` bytes that covers `offsets` offsets and says that it
 * has `count` records. Its body is `fill` bytes. */
void start_batch(struct writer *w, int64_t base, int32_t offsets, int32_t count,
                 size_t size, uint8_t fill);
/* After a change to the body of the batch at `at`. */
void start_seal_batch(uint8_t *at, size_t size);

/* Writes into a file, which is made if need be. Nothing is synced. */
void start_write(const char *path, uint64_t position, const void *data, size_t len);
/* A durable segment file with the content of `w`, which is released. */
void start_segment(int64_t base, struct writer *w);
/* The same with batches of 100 bytes and 10 records from `base` to `next`. */
void start_plain_segment(int64_t base, int64_t next);
const char *start_segment_path(int64_t base); /* valid until the next call */
bool start_has_segment(int64_t base);

void start_checkpoint(struct log_state state);
/* A journal with these frames; their `log` is filled in. */
void start_journal(const struct journal_frame *frames, size_t count);

/* Recovers, opens the store, and opens the log if it exists. After a failure nothing is
 * open. */
enum status start_open(void);
void start_close(void);
/* The length of a segment file in the only quarantine folder, whose name must contain
 * `reason`. Lets a store move it there first. */
uint64_t start_quarantined_bytes(const char *reason, int64_t base);
/* Reads one batch from the files; `*b` is set if the status is OK. */
enum status start_read(int64_t offset, struct batch *b);
