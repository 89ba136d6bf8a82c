/* SPDX-License-Identifier: Apache-2.0
 *
 * The model of one partition of a compacted topic. It is told what one idempotent
 * producer sent and heard, and what scans of the partition found; it notes in the tally
 * whatever no correct compaction can have left:
 *
 *   - a record other than the one that was written at its offset;
 *   - a missing offset whose key has no newer record. A tombstone may go once
 *     delete.retention.ms have passed;
 *   - an old value of a key whose tombstone has gone.
 *
 * Key, size and content of a record follow from its number, and acknowledged numbers and
 * offsets rise together. So the model keeps one entry for each key and one for each
 * series of acknowledgements or failures, and none for each record. It has no clock and
 * no socket. */
#pragma once

#include "tools/leat/verify/verify_tally.h"
#include "tools/leat/verify/verify_value.h"

#include "leat/leat.h"

struct model_plan {
    uint64_t run;
    int32_t partition;
    int64_t begin; /* earlier offsets are not looked at */
    uint32_t keys;
    size_t largest; /* bytes of a value */
    int64_t delete_retention_ms;
};

/* A record to be sent; `record` points into the rest, and into the caller's buffer. */
struct model_record {
    leat_record record; /* without a topic */
    uint64_t number;
    char key[32];
    leat_header header; /* of a tombstone: it holds the number */
};

struct model;

/* `plan` is copied, `tally` is borrowed. NULL without memory. */
struct model *model_new(const struct model_plan *plan, struct tally *tally);
void model_free(struct model *m);

/* ---- writing ---- */

/* The next record; `buffer` has plan.largest bytes. False if so many records have failed
 * that no more can be followed. */
bool model_next(const struct model *m, void *buffer, struct model_record *out);
/* That record goes out. Each one is answered once, with one of the two calls below. */
void model_sent(struct model *m, int64_t now_ms);
void model_acknowledged(struct model *m, uint64_t number, int64_t offset);
/* `surely`: it was refused and is not stored; else nobody knows. */
void model_failed(struct model *m, uint64_t number, bool surely);

/* ---- scanning ---- */

/* A scan reads from plan.begin to behind the newest acknowledged record. `log_end` is -1
 * while writing goes on. Once all records are answered it is the partition's end: the
 * scan then also decides what depends on records of unknown outcome. A scan under way is
 * given up. */
void model_scan_begin(struct model *m, int64_t log_end);
/* The next record that the reader was given. */
void model_scan_record(struct model *m, const leat_record *record, int64_t now_ms);
/* The reader has come to `offset`: no more records lie before it. */
void model_scan_position(struct model *m, int64_t offset, int64_t now_ms);
bool model_scan_is_done(const struct model *m);
/* The reader gets no further, and the partition ends at `log_end` (-1: not known). */
void model_scan_give_up(struct model *m, int64_t log_end);
/* The last scan found an old value and then missed its tombstone. That also happens when
 * compaction overtakes a reader, so it counts only if the next scan finds the same. */
bool model_wants_scan(const struct model *m);
