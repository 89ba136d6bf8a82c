/* SPDX-License-Identifier: Apache-2.0
 *
 * What the oracle remembers of a log: its batches, without their bytes. */
#pragma once

#include "proto/record/batch.h"

enum entry_kind {
    ENTRY_PLAIN, /* or emptied by compaction */
    ENTRY_TRANSACTIONAL,
    ENTRY_COMMIT,
    ENTRY_ABORT,
};

struct entry {
    int64_t base, next, producer;
    int64_t time_ms; /* its timestamp, or when it was seen if that is earlier */
    uint32_t crc, size;
    int32_t epoch, sequence;
    int16_t producer_epoch;
    enum entry_kind kind;
    bool is_empty;
    bool rest;                     /* compaction has taken some of it */
    const struct content *content; /* if it was seen whole, with compaction or HTTP */
    struct bytes bytes;            /* if MQTT devices have sent it */
};

struct entry entry_of(const struct batch *b);
bool entry_is_marker(const struct entry *e);
/* But for the epoch. What is left of a batch is the same as all of it: who looks into it
 * is oracle_keys.c. */
bool entry_same(const struct entry *a, const struct entry *b);

struct history {
    struct entry *entries;
    size_t count, capacity;
    int64_t start; /* where it begins, if that is not its first entry */
};

void history_release(struct history *h);
int64_t history_end(const struct history *h);
void history_begin(struct history *h, int64_t start); /* empty */
void history_add(struct history *h, const struct entry *e);
void history_cut(struct history *h, int64_t end);
/* The batch that holds the offset, or NULL. */
const struct entry *history_at(const struct history *h, int64_t offset);
/* The first batch that ends behind the offset, or NULL. */
const struct entry *history_from(const struct history *h, int64_t offset);
/* The transactional batch or marker of the same producer before `e` in `h`, or NULL. */
const struct entry *history_previous_of_producer(const struct history *h,
                                                 const struct entry *e);
/* The producer's first marker from the offset on, or NULL. */
const struct entry *history_next_marker(const struct history *h, int64_t producer,
                                        int64_t offset);
/* The kind of the marker for the batch at the offset; ENTRY_TRANSACTIONAL if there is
 * none. */
enum entry_kind history_outcome(const struct history *h, int64_t offset);

/* All batches that were ever seen at an offset in a leader epoch. */
struct seen {
    struct entry *slots;
    size_t count, capacity;
};

/* The one that was seen there before, NULL if none was. */
const struct entry *seen_put(struct seen *s, const struct entry *e);
/* The batch of this leader epoch at this offset, NULL if none was. */
const struct entry *seen_at(const struct seen *s, int64_t base, int32_t epoch);

/* How far each producer has come. */
struct sequences {
    struct sequence {
        int64_t producer;
        int16_t epoch;
        int32_t next;
        int32_t
            lost_end; /* an unclean election has lost the sequences from `next` to here */
    } * of;
    size_t count, capacity;
};

/* Whether a committed batch may follow what its producer committed before. */
bool sequences_follow(struct sequences *s, const struct entry *e);
