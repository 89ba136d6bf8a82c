/* SPDX-License-Identifier: Apache-2.0
 *
 * The check of one compacted file, before it replaces anything. It is pure, and shares no
 * decision with the key map, the keep rule, the filter or the writer, so that a bug in
 * one of them fails the check instead of losing a record.
 *
 * The source side sees every record of the old files with the verdict on it. A record may
 * be removed only if it has no key, is an expired tombstone, or the key map's witness
 * proves that a newer committed record has the same key. That record is subject to the
 * same rule, so the newest one of each key stays. What stays enters a digest.
 *
 * The result side parses the new file as it is read back from the disk, checks each
 * batch's checksum and offsets, and must arrive at the same counts and digest. */
#pragma once

#include "proto/record/iterate.h"
#include "storage/store/compaction/key_map.h"

struct compact_digest {
    uint64_t batches, records, hash;
};

/* What the run has mapped, and what it may remove. */
struct compact_audit_range {
    int64_t mapped_from, mapped_end; /* the key map has seen these offsets */
    int64_t expired_end;             /* tombstones before it may be removed */
};

/* The source batch whose records are being seen. */
struct compact_audit_batch {
    bool stays_whole; /* superseded values may stay in it */
    int32_t seen, kept;
    int64_t max_timestamp; /* of those that are kept */
    uint64_t hash;
};

struct compact_audit {
    struct compact_audit_range range;
    struct compact_audit_batch batch;
    uint64_t source_bytes, records_removed;
    struct compact_digest expected, found;
    int64_t next; /* the offset after the last batch that was read back */
    /* The first discrepancy, a static string, and the offset at which it was noticed.
     * NULL: none so far. */
    const char *fault;
    int64_t fault_offset;
};

/* A checksum that ties a key to the offset and kind of one of its records. */
uint32_t compact_audit_witness(struct bytes key, int64_t offset, bool is_tombstone);

/* For a file that begins at offset `base`. */
void compact_audit_init(struct compact_audit *a, struct compact_audit_range range,
                        int64_t base);
void compact_audit_fail(struct compact_audit *a, const char *fault, int64_t offset);

/* Source side, for each batch in order: begin, each record, end. A second begin discards
 * the records seen since the first. `newest` is the key map's entry for the record's key.
 * `is_needed`: the batch is written even if no record of it stays. */
void compact_audit_begin_batch(struct compact_audit *a, bool stays_whole);
void compact_audit_record(struct compact_audit *a, const struct record *r,
                          struct key_entry newest, bool stays);
/* Instead, for a marker or an aborted record, whose key decides nothing. */
void compact_audit_count_record(struct compact_audit *a, const struct record *r,
                                bool stays);
void compact_audit_end_batch(struct compact_audit *a, const struct batch *source,
                             bool is_needed);

/* Result side: `data` is the next batch of the new file, as long as its length field
 * says. Returns the bytes that it had to decode. */
size_t compact_audit_read_batch(struct compact_audit *a, struct bytes data);
/* The new file was read to its end, which must be at offset `end`. */
void compact_audit_finish(struct compact_audit *a, int64_t end);
