/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/compaction/compact_audit.h"

#include "proto/base/crc32c.h"
#include "storage/store/compaction/compact.h"

/* For a given `value` this permutes `hash`, so one differing input always shows. */
static uint64_t compact_audit_mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

static uint64_t compact_audit_mix_bytes(uint64_t hash, struct bytes b)
{
    const uint64_t crc = b.len > 0 ? crc32c(0, b.data, b.len) : b.data != NULL;

    return compact_audit_mix(hash, (uint64_t)b.len << 32 | crc);
}

static uint64_t compact_audit_mix_record(uint64_t hash, const struct record *r)
{
    hash = compact_audit_mix(hash, (uint64_t)r->offset);
    hash = compact_audit_mix(hash, (uint64_t)r->timestamp);
    hash = compact_audit_mix_bytes(hash, r->key);
    hash = compact_audit_mix_bytes(hash, r->value);
    return compact_audit_mix_bytes(hash, r->headers);
}

/* A batch with a record at each of its offsets was never filtered. Its own checksum
 * stands for its records, which then need not be decompressed again. */
static bool compact_audit_is_unfiltered(const struct batch *b)
{
    return b->count > b->last_offset_delta;
}

/* The codec is left out: the filter may change it. */
static void compact_audit_add_batch(struct compact_digest *d, const struct batch *b,
                                    uint64_t records_hash)
{
    const int64_t fields[] = {
        b->base_offset,    b->last_offset_delta,
        b->leader_epoch,   b->attributes & ~BATCH_CODEC_MASK,
        b->base_timestamp, b->max_timestamp,
        b->producer_id,    b->producer_epoch,
        b->base_sequence,  b->count,
    };

    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        d->hash = compact_audit_mix(d->hash, (uint64_t)fields[i]);
    d->hash = compact_audit_mix(d->hash,
                                compact_audit_is_unfiltered(b) ? b->crc : records_hash);
    d->batches++;
    d->records += (uint64_t)b->count;
}

uint32_t compact_audit_witness(struct bytes key, int64_t offset, bool is_tombstone)
{
    const uint64_t hash = compact_audit_mix(0, (uint64_t)offset << 1 | is_tombstone);

    return (uint32_t)compact_audit_mix_bytes(hash, key);
}

void compact_audit_init(struct compact_audit *a, struct compact_audit_range range,
                        int64_t base)
{
    *a = (struct compact_audit){.range = range, .next = base};
}

void compact_audit_fail(struct compact_audit *a, const char *fault, int64_t offset)
{
    if (a->fault != NULL)
        return;
    a->fault = fault;
    a->fault_offset = offset;
}

void compact_audit_begin_batch(struct compact_audit *a, bool stays_whole)
{
    a->batch = (struct compact_audit_batch){.stays_whole = stays_whole};
}

/* NULL if the verdict on a record with a key is right. */
static const char *compact_audit_verdict(const struct compact_audit *a,
                                         const struct record *r, struct key_entry newest,
                                         bool stays)
{
    const struct compact_audit_range *range = &a->range;

    if (newest.offset > r->offset) {
        if (newest.offset >= range->mapped_end ||
            newest.witness !=
                compact_audit_witness(r->key, newest.offset, newest.is_tombstone))
            return "the key map names a newer record that does not have the key";
        if (stays && (newest.is_tombstone || !a->batch.stays_whole))
            return "a superseded record would stay";
        return NULL;
    }
    if (newest.offset < r->offset && r->offset >= range->mapped_from &&
        r->offset < range->mapped_end)
        return "the key map lacks a record";
    if (!stays && (r->value.data != NULL || r->offset >= range->expired_end))
        return "the newest record of a key would be removed";
    return NULL;
}

void compact_audit_record(struct compact_audit *a, const struct record *r,
                          struct key_entry newest, bool stays)
{
    const char *fault =
        r->key.data != NULL ? compact_audit_verdict(a, r, newest, stays) : NULL;

    if (fault != NULL)
        compact_audit_fail(a, fault, r->offset);
    compact_audit_count_record(a, r, stays);
}

void compact_audit_count_record(struct compact_audit *a, const struct record *r,
                                bool stays)
{
    struct compact_audit_batch *b = &a->batch;

    b->seen++;
    if (!stays)
        return;
    if (b->kept == 0 || r->timestamp > b->max_timestamp)
        b->max_timestamp = r->timestamp;
    b->kept++;
    b->hash = compact_audit_mix_record(b->hash, r);
}

void compact_audit_end_batch(struct compact_audit *a, const struct batch *source,
                             bool is_needed)
{
    struct batch expected = *source;

    if (a->batch.seen != source->count)
        compact_audit_fail(a, "records of an old batch were skipped",
                           source->base_offset);
    a->source_bytes += source->size;
    a->records_removed += (uint64_t)(a->batch.seen - a->batch.kept);
    expected.count = a->batch.kept;
    if (expected.count > 0 && expected.count < source->count)
        expected.max_timestamp = a->batch.max_timestamp;
    if (expected.count == 0 && source->count > 0 && source->base_timestamp == -1)
        expected.base_timestamp = 0;
    if (expected.count > 0 || is_needed)
        compact_audit_add_batch(&a->expected, &expected, a->batch.hash);
}

/* Returns the bytes that the records decode to. */
static size_t compact_audit_read_records(struct compact_audit *a, struct bytes data,
                                         uint64_t *hash)
{
    struct iterate it;
    struct record r;
    size_t decoded = 0;
    enum status st = iterate_begin(&it, data, COMPACT_RECORDS_MAX);

    if (st == STATUS_OK) {
        decoded = reader_left(&it.reader);
        while ((st = iterate_next(&it, &r)) == STATUS_OK)
            *hash = compact_audit_mix_record(*hash, &r);
        iterate_end(&it);
    }
    if (st != STATUS_AGAIN)
        compact_audit_fail(a, "the records of a new batch cannot be decoded", a->next);
    return decoded;
}

size_t compact_audit_read_batch(struct compact_audit *a, struct bytes data)
{
    struct batch b;
    uint64_t hash = 0;
    size_t decoded = 0;

    if (batch_parse(data, &b) != STATUS_OK || !batch_checksum_ok(&b, data)) {
        compact_audit_fail(a, "a new batch fails its checksum", a->next);
        return 0;
    }
    if (b.base_offset < a->next || b.last_offset_delta < 0 ||
        b.base_offset >= INT64_MAX - b.last_offset_delta) {
        compact_audit_fail(a, "the offsets of the new batches do not ascend", a->next);
        return 0;
    }
    if (!compact_audit_is_unfiltered(&b))
        decoded = compact_audit_read_records(a, data, &hash);
    compact_audit_add_batch(&a->found, &b, hash);
    a->next = batch_next_offset(&b);
    return decoded;
}

void compact_audit_finish(struct compact_audit *a, int64_t end)
{
    if (a->next != end)
        compact_audit_fail(a, "the new file ends at another offset", a->next);
    if (a->found.batches != a->expected.batches ||
        a->found.records != a->expected.records)
        compact_audit_fail(a, "the new file has too few or too many records", a->next);
    if (a->found.hash != a->expected.hash)
        compact_audit_fail(a, "the new file has altered records", a->next);
}
