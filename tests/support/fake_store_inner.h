/* SPDX-License-Identifier: Apache-2.0
 *
 * The state of the fake store (fake_store.h). */
#pragma once

#include "storage/segment/epochs.h"
#include "storage/segment/producers.h"
#include "tests/support/fake_files.h"
#include "tests/support/fake_store.h"

struct stored_batch {
    int64_t base, next, max_timestamp;
    struct buf *buf;
    size_t size;
};

struct log {
    struct log_id id;
    struct log_config config;
    struct store *store; /* NULL: not open */
    void *owner;
    struct stored_batch *batches;
    size_t count, capacity;
    int64_t start, committed, durable, end, append_ms;
    int64_t sparse_end, buried_end, clean_end, expiry_limit;
    struct horizon horizon;
    int64_t gap_from, gap_next; /* equal: there is none */
    bool passes_gaps;
    int32_t tail_epoch;
    struct epochs epochs;
    struct producers *producers;
    bool dirty, damaged;
    TAILQ_ENTRY(log) link;
    TAILQ_ENTRY(log) dirty_link;
};

struct fake_media {
    struct fake_media_mood mood;
    struct fake_media_reads reads;
    TAILQ_HEAD(, log) logs;
    struct fake_files files;
    bool torn;
};

struct fake_disk {
    struct disk disk;
    struct fake_media *media;
    struct store *store;
    TAILQ_HEAD(, disk_op) ops;
};

struct cold_read {
    struct log_read *read;
    TAILQ_ENTRY(cold_read) link;
};

struct store {
    struct store_options o;
    struct fake_disk *disk;
    TAILQ_HEAD(, log) dirty;
    TAILQ_HEAD(, cold_read) cold;
    bool committing, failed;
};

/* fake_producers.c: fills `read->aborted` if the read wants that. */
void fake_list_aborted(const struct log *log, struct log_read *read);
