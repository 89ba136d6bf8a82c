/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/superseded.h"

#include "proto/base/check.h"
#include "storage/segment/paths.h"
#include "storage/segment/scan.h"

static bool superseded_on_batch(void *ctx, uint64_t position, const struct batch *b)
{
    *(struct batch *)ctx = *b;
    return true;
}

/* `last->size` is 0 if the file is empty or not whole. */
static enum status superseded_read_last_batch(struct disk *d, const struct log_id *id,
                                              int64_t base, struct batch *last)
{
    char path[PATH_BYTES];
    struct disk_op stat = {.kind = DISK_STAT, .path = path};
    struct scan scan = {.disk = d,
                        .path = path,
                        .base = base,
                        .checksums = true,
                        .visit = superseded_on_batch,
                        .ctx = last};
    enum scan_end end;
    enum status st;

    *last = (struct batch){0};
    path_segment(path, id, base);
    st = disk_call(d, &stat);
    if (st)
        return st;
    scan.limit = stat.length;
    st = scan_run(&scan, &end);
    if (end != SCAN_LIMIT)
        last->size = 0;
    return st;
}

/* Compaction copies a batch unchanged, or removes records and keeps these fields. */
static bool superseded_batch_derives_from(const struct batch *b, const struct batch *old)
{
    return b->base_offset == old->base_offset && b->leader_epoch == old->leader_epoch &&
           b->base_timestamp == old->base_timestamp &&
           b->producer_id == old->producer_id && b->base_sequence == old->base_sequence &&
           (b->count < old->count || b->crc == old->crc);
}

enum status superseded_prove(struct disk *d, const struct log_id *id, int64_t merged,
                             int64_t newest, int64_t next, bool *is_proven)
{
    struct batch last, old;
    enum status st;

    CHECK(merged < newest && newest < next);
    *is_proven = false;
    st = superseded_read_last_batch(d, id, merged, &last);
    if (st == STATUS_OK)
        st = superseded_read_last_batch(d, id, newest, &old);
    if (st || last.size == 0 || old.size == 0 || batch_next_offset(&last) != next)
        return st;
    /* Either the removal of the old files had begun, and no other file has the offsets
     * before `next`, or both files end with the same batch. */
    *is_proven =
        batch_next_offset(&old) < next ||
        (batch_next_offset(&old) == next && superseded_batch_derives_from(&last, &old));
    return STATUS_OK;
}
