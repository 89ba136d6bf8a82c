/* SPDX-License-Identifier: Apache-2.0
 *
 * A compacted log in a store with the default options, and beside it a table of each
 * key's newest record. Keys are numbers; a value follows from its offset and length. */
#pragma once

#include "proto/base/prng.h"
#include "proto/record/compress.h"
#include "tests/unit/storage/store/store_scene.h"

enum { TABLE_KEYS_MAX = 30000, TABLE_TOMBSTONE = -1 };

struct table_row {
    int64_t offset; /* -1: the key was never written */
    int32_t len;    /* of the value, or TABLE_TOMBSTONE */
};

struct table {
    struct scene scene;
    struct log *log;
    struct prng prng;
    /* What table_append_batch writes. */
    uint32_t keys;
    int batch_records;
    int32_t value_min, value_max;
    enum codec codec;
    unsigned tombstone_one_in; /* 0: none */
    int16_t producer_epoch;    /* of table_append_record */

    struct table_row rows[TABLE_KEYS_MAX];
    unsigned runs, failed_runs;     /* of any log of the store */
    struct store_compaction report; /* of the last one */
};

/* Batches have 16 records of about 1 KB, with any of the keys. */
struct table *table_open(uint64_t seed, int64_t segment_bytes);
void table_close(struct table *t);
/* Closes the store and opens it again. */
void table_restart(struct table *t);

/* Appends a batch with random keys, and waits until it is durable. */
void table_append_batch(struct table *t);
/* Appends until the log has so many segments, and brings all into their files. Nothing is
 * compacted meanwhile. */
void table_fill(struct table *t, uint32_t segments);

/* One second passes, and the disk does all that it is given. */
void table_tick(struct table *t);
/* Ticks until one more run has ended, well or not. */
void table_compact(struct table *t);

/* Reads the log. Each key's newest value must be there unless it was trimmed, and a
 * deleted key has no value left. Returns the number of superseded records before
 * `clean_end`. */
int table_check(struct table *t, int64_t clean_end);

/* A transactional batch with one record, and a marker; the table does not follow them. */
void table_append_record(struct table *t, unsigned writer, uint8_t key, size_t bytes);
void table_append_marker(struct table *t, unsigned writer, bool is_commit);
/* All of the log is durable and committed; then so many seconds pass. */
void table_commit(struct table *t, int seconds);
