/* SPDX-License-Identifier: Apache-2.0
 *
 * From the bytes of a fetch answer to the records that the program reads. A *haul* is
 * what one answer brought, in the buffer that it was received into. A *chunk* is one
 * partition's share of it: whole record batches, taken off the front. A *leat_batch* is
 * what the program gets: records that point into hauls, or into memory of their own
 * where a batch had been compressed. All of them count against one *budget*, until the
 * last one is given back; batches may outlive the consumer, so the budget may as well. */
#pragma once

#include "client/include/leat/leat.h"
#include "client/consumer/record_reader.h"
#include "proto/base/arena.h"
#include "proto/base/buf.h"
#include "proto/reader/partition_reader.h"

#include <pthread.h>
#include <sys/queue.h>

/* ---- budget ---- */

struct budget {
    atomic_uint refs;
    atomic_size_t used;   /* bytes */
    atomic_bool wanted;   /* somebody waits for room */
    pthread_mutex_t lock; /* guards `owner` */
    void *owner;          /* NULL: nobody is interested any more */
    void (*freed)(void *owner);
};

/* `freed(owner)` runs, on any thread and without a lock of ours but the budget's, when
 * something was given back while `wanted`. NULL without memory. */
struct budget *budget_new(void *owner, void (*freed)(void *owner));
/* The owner is about to give something back itself, and will look for room by itself. */
void budget_hush(struct budget *b);
/* The owner goes: `freed` is not running and will not run. Gives back its reference. */
void budget_leave(struct budget *b);
/* The owner is not called any more, but keeps its reference until budget_leave. */
void budget_detach(struct budget *b);

/* ---- haul and chunk ---- */

struct haul {
    atomic_uint refs;
    struct budget *budget;
    struct buf *buf;
    size_t bytes;
};

/* Shares the buffer; one reference. NULL without memory. */
struct haul *haul_new(struct budget *budget, struct buf *buf, size_t bytes);
struct haul *haul_ref(struct haul *h);
void haul_unref(struct haul *h);

/* A haul with the records of an answer, and `overhead` bytes more on the budget. Records
 * that fill most of their buffer share it; others are copied, so that a small answer does
 * not keep a large receive buffer alive. `*payload` is moved to where they are then. NULL
 * without memory. */
struct haul *haul_from_answer(struct budget *budget, struct slice *payload,
                              size_t overhead);

struct chunk {
    STAILQ_ENTRY(chunk) link;
    struct haul *haul;
    struct bytes data; /* record batches that were not read yet */
    int64_t next;      /* the offset after its last batch, */
    int32_t epoch;     /* whose leader epoch this is */
    /* Of the first batch in `data`, if that was read in part; else NULL. */
    struct record_reader *reader;
    bool *is_skipped; /* one for each of its batches; NULL if none is aborted */
    size_t batches_read;
};

/* The whole batches at the front of `data`, which a fetch from `from` has brought. Errors
 * of partition_reader_next; CORRUPT_MESSAGE also if none reaches past `from`. Shares the
 * haul. */
STATUS_MUST_CHECK enum status chunk_new(struct haul *haul,
                                        const Leat__FetchResult *result,
                                        struct bytes data, int64_t from,
                                        struct chunk **out);
void chunk_free(struct chunk *c);

/* ---- batch ---- */

enum {
    BATCH_RECORDS_WANTED = 1000, /* small record batches are joined up to this */
    BATCH_DECODED_WANTED =
        512 * 1024, /* all are split at so many decompressed and header bytes */
};

struct leat_batch {
    leat_record *records;
    size_t first; /* records before it were handed out one by one */
    size_t count;
    size_t capacity, count_max;
    int64_t next;           /* the offset at which reading goes on after it */
    int32_t epoch;          /* the leader epoch of all of them */
    bool *is_transactional; /* for `count_max` records; NULL while none is */
    struct arena headers;   /* arrays of leat_header */
    struct haul **hauls;    /* the answers and windows that records point into */
    size_t haul_count;
    size_t fetched_bytes; /* of the record batches that were read to their end */
    size_t decoded_bytes; /* of windows and headers */
    int32_t partition;
    char topic[]; /* its own copy: it may outlive everything else */
};

/* Take record batches off the front of `c`, verify them, and decode the records from
 * offset `from` on, at most `records_max`; a large batch takes several calls. `*out` is
 * NULL if the whole chunk has none. CORRUPT_MESSAGE, NO_MEMORY, UNSUPPORTED_COMPRESSION,
 * MESSAGE_TOO_LARGE (see record_reader_next): the chunk is left before the batch that
 * could not be read; the ones before it come out first. */
STATUS_MUST_CHECK enum status chunk_decode(struct chunk *c, int64_t from,
                                           size_t records_max, const char *topic,
                                           int32_t partition, struct leat_batch **out);
/* The same for the next chunk of the partition, into the batch that the previous one has
 * left room in, up to `records_max` in all. What does not fit or cannot be read stays in
 * the chunk. */
void chunk_decode_more(struct chunk *c, size_t records_max, struct leat_batch *b);
