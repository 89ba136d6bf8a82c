/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/produce_restore.h"

#include "broker/core/records/produce.h"
#include "proto/base/check.h"
#include "storage/segment/damage.h"

enum { RESTORED_PRODUCER_EPOCH = -2 };

enum status restore_check_topic(struct produce_part *part, const struct topic *topic)
{
    const bool is_restore = part->group->produce->is_restore;

    if (is_restore == topic_is_restoring(topic))
        return STATUS_OK;
    part->reason = is_restore
                       ? "the topic is not being restored: it has no restore.started.ms"
                       : "'leat restore' has not completed this topic; if it is not "
                         "running any more, delete the topic and restore it again";
    return STATUS_POLICY_VIOLATION;
}

static bool restore_header_is_valid(const struct batch *b)
{
    const unsigned allowed = BATCH_CODEC_MASK | BATCH_LOG_APPEND_TIME;

    if (b->base_offset < 0 || b->base_offset > INT64_MAX / 2 ||
        b->last_offset_delta < 0 || b->count < 0 || b->count - 1 > b->last_offset_delta)
        return false;
    if (b->count == 0 && b->base_timestamp == -1)
        return false; /* reserved for lost records: storage/segment/damage.h */
    return (b->attributes & ~allowed) == 0 && b->producer_id == -1;
}

enum status restore_verify_header(struct bytes data, struct batch *out)
{
    struct batch b;
    const enum status st = batch_parse(data, &b);

    if (st)
        return st;
    if (b.size > DAMAGE_BATCH_MAX)
        return STATUS_INVALID_RECORD;
    if (!batch_checksum_ok(&b, data))
        return STATUS_CORRUPT_MESSAGE;
    if (b.size != data.len || !restore_header_is_valid(&b))
        return STATUS_INVALID_RECORD;
    if ((b.attributes & BATCH_CODEC_MASK) >= CODEC_COUNT)
        return STATUS_UNSUPPORTED_COMPRESSION;
    *out = b;
    return STATUS_OK;
}

enum status restore_check_offset(struct produce_part *part, int64_t log_end,
                                 int64_t *next)
{
    const struct batch *b = &part->head;

    CHECK(part->is_verified && part->verified == STATUS_OK);
    if (b->base_offset == log_end)
        return STATUS_OK;
    if (batch_next_offset(b) > log_end) {
        part->reason = "the restored batch does not begin at the end of the log";
        return STATUS_OFFSET_OUT_OF_RANGE;
    }
    part->base_offset = b->base_offset;
    *next = batch_next_offset(b);
    return STATUS_DUPLICATE_SEQUENCE;
}

void restore_prepare_append(struct produce_part *part, int64_t log_end)
{
    struct batch *b = &part->head;

    CHECK(b->base_offset == log_end);

    if (!(b->attributes & BATCH_LOG_APPEND_TIME) &&
        b->max_timestamp != part->records.latest)
        batch_stamp_latest(part->batch, b, part->records.latest);
}

bool restore_has_marked(const struct batch *b)
{
    return b->producer_id == -1 && b->producer_epoch == RESTORED_PRODUCER_EPOCH;
}

void restore_mark(struct produce_part *part, const struct topic *topic)
{
    const bool is_restore = part->group->produce->is_restore;
    struct batch *b = &part->head;

    if (!topic->is_restored || is_restore == restore_has_marked(b))
        return;
    b->producer_epoch = is_restore ? RESTORED_PRODUCER_EPOCH : -1;
    batch_stamp_producer(part->batch, b->size, -1, b->producer_epoch, b->base_sequence);
    b->crc = load_u32(part->batch + BATCH_AT_CRC);
}
