/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/reader/partition_reader.h"

#include "proto/record/marker.h"

enum read_verdict read_verdict_of(const Leat__FetchResult *result, int64_t offset)
{
    if (result->error == STATUS_OFFSET_OUT_OF_RANGE && offset < result->log_start)
        return READ_DELETED;
    if (result->error)
        return READ_FAILED;
    return result->diverging_epoch != 0 ? READ_DIVERGED : READ_BATCHES;
}

int64_t read_end_of(const Leat__FetchResult *result, bool read_committed)
{
    const bool has_unstable = read_committed && result->unstable > 0 &&
                              result->unstable <= result->high_watermark;

    return result->high_watermark - (has_unstable ? result->unstable : 0);
}

enum batch_role batch_role_of(const struct batch *header)
{
    if (header->attributes & BATCH_CONTROL)
        return BATCH_SKIPPED;
    return header->count == 0 ? BATCH_EMPTY : BATCH_DELIVERED;
}

struct partition_reader partition_reader_of(const Leat__FetchResult *result,
                                            struct bytes data, int64_t offset)
{
    return (struct partition_reader){
        .rest = data, .offset = offset, .result = result, .previous_end = -1};
}

void partition_reader_release(struct partition_reader *r)
{
    map_release(&r->aborting);
}

static struct bytes partition_reader_key(const int64_t *producer_id)
{
    return (struct bytes){(const uint8_t *)producer_id, sizeof *producer_id};
}

static bool partition_reader_has_valid_aborts(const Leat__FetchResult *result)
{
    for (size_t i = 1; i < result->n_aborted_offsets; i++)
        if (result->aborted_offsets[i] < result->aborted_offsets[i - 1])
            return false;
    return result->n_aborted_producers == result->n_aborted_offsets;
}

/* Notes the aborted transactions that begin before `end`. False without memory. */
static bool partition_reader_begin_aborts(struct partition_reader *r, int64_t end)
{
    const Leat__FetchResult *result = r->result;

    for (; r->next_abort < result->n_aborted_offsets &&
           result->aborted_offsets[r->next_abort] < end;
         r->next_abort++) {
        const struct bytes key =
            partition_reader_key(&result->aborted_producers[r->next_abort]);

        if (map_get(&r->aborting, key) == NULL && !map_put(&r->aborting, key, r))
            return false;
    }
    return true;
}

static bool partition_reader_is_aborted(struct partition_reader *r, const struct batch *b)
{
    const struct bytes key = partition_reader_key(&b->producer_id);

    if (!batch_is_transactional(b))
        return false;
    return (batch_is_marker(b) ? map_remove(&r->aborting, key)
                               : map_get(&r->aborting, key)) != NULL;
}

enum status partition_reader_next(struct partition_reader *r, struct read_batch *out)
{
    const bool is_first = r->previous_end < 0;
    const int64_t size = batch_size(r->rest);
    struct batch *b = &out->header;

    /* The broker may cut the last one where the response ends. */
    if (r->rest.len == 0 || (!is_first && (size == 0 || size > (int64_t)r->rest.len)))
        return STATUS_AGAIN;
    if (batch_parse(r->rest, b) || b->base_offset < 0 || b->last_offset_delta < 0 ||
        b->base_offset > INT64_MAX - INT32_MAX - 1 || b->base_offset < r->previous_end ||
        (is_first && !partition_reader_has_valid_aborts(r->result)))
        return STATUS_CORRUPT_MESSAGE;
    r->previous_end = batch_next_offset(b);
    if (!partition_reader_begin_aborts(r, r->previous_end))
        return STATUS_NO_MEMORY;
    out->data = (struct bytes){r->rest.data, b->size};
    out->follows_gap = b->base_offset > r->offset;
    out->role = partition_reader_is_aborted(r, b) || r->previous_end <= r->offset
                    ? BATCH_SKIPPED
                    : batch_role_of(b);
    r->rest = (struct bytes){r->rest.data + b->size, r->rest.len - b->size};
    if (r->previous_end > r->offset)
        r->offset = r->previous_end;
    return STATUS_OK;
}
