/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/producers/aborted_rebuild.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "storage/store/store_inner.h"

THRESHOLD(PIECE_BYTES, LOG_READ_SMALL, 64);

/* Behind the segment only the transactions count that began in it. Data of another
 * producer epoch proves that the marker before it is missing. */
static void aborted_rebuild_take_batch(struct aborted_rebuild *b,
                                       const struct batch *batch)
{
    const struct transaction_range *open =
        transactions_find_open(b->seen, batch->producer_id);

    if (damage_is_marked_fill(batch)) {
        b->is_provisional = true;
        transactions_record_loss(b->seen, batch);
    }
    if (!batch_is_transactional(batch))
        return;
    if (open != NULL && !batch_is_marker(batch) &&
        batch->producer_epoch != open->producer_epoch)
        transactions_end_unknown(b->seen, batch->producer_id, batch->base_offset);
    if (batch->base_offset < b->segment->next || batch_is_marker(batch))
        transactions_record(&b->seen, batch);
}

static void aborted_rebuild_take_read(struct aborted_rebuild *b)
{
    struct batch batch;

    for (size_t i = 0; i < b->read.slice_count; i++) {
        struct bytes data = {b->read.slices[i].data, b->read.slices[i].len};

        for (; data.len > 0;
             data = (struct bytes){data.data + batch.size, data.len - batch.size}) {
            CHECK(batch_parse(data, &batch) == STATUS_OK);
            aborted_rebuild_take_batch(b, &batch);
            b->at = batch_next_offset(&batch);
        }
    }
    transactions_settle(b->seen, b->at, 0);
}

/* What is open at the log's end, and not in its table, has lost its marker. */
static void aborted_rebuild_keep_result(struct aborted_rebuild *b)
{
    struct transactions *table = producers_transactions(b->log->producers);
    const struct transaction_range *open = transactions_next_open(b->seen, NULL), *next;

    for (; open != NULL; open = next) {
        const struct transaction_range *known =
            transactions_find_open(table, open->producer_id);

        next = transactions_next_open(b->seen, open);
        if (known == NULL || known->first > open->first)
            transactions_end_unknown(b->seen, open->producer_id, b->segment->next);
    }
    if (transactions_first_unknown(b->seen) != NULL) {
        b->is_provisional = true;
        if (b->gap_changes == b->log->gap_changes)
            transactions_merge_unknown(table, b->seen);
    }
    b->result = transactions_copy_aborted(b->seen, b->segment->base, b->segment->next);
}

static void aborted_rebuild_on_read(struct log_read *read);

/* False if the read is cold, and ends later. */
static bool aborted_rebuild_read(struct aborted_rebuild *b)
{
    b->read = (struct log_read){.from = b->at,
                                .upto = b->log->end,
                                .max_bytes = PIECE_BYTES,
                                .first_whole = true,
                                .is_rebuild = true,
                                .done = aborted_rebuild_on_read};
    if (b->at >= b->log->flushed && log_read_hot(b->log, &b->read))
        return true;
    b->log->store->under_way++;
    log_read_cold(b->log, &b->read);
    return false;
}

/* AGAIN if there is more to read. */
static enum status aborted_rebuild_step(struct aborted_rebuild *b)
{
    const bool is_short = b->read.status == STATUS_OK && b->read.bytes == 0;
    enum status status = is_short ? STATUS_CORRUPT : b->read.status;

    if (b->segment->dropped || b->log->store->failed)
        status = STATUS_NOT_FOUND;
    if (status == STATUS_OK)
        aborted_rebuild_take_read(b);
    log_read_release(&b->read);
    return status == STATUS_OK && b->at < b->log->end &&
                   (b->at < b->segment->next || transactions_open_count(b->seen) > 0)
               ? STATUS_AGAIN
               : status;
}

static void aborted_rebuild_on_read(struct log_read *read)
{
    struct aborted_rebuild *b = container_of(read, struct aborted_rebuild, read);
    enum status status;

    store_done(b->log->store);
    while ((status = aborted_rebuild_step(b)) == STATUS_AGAIN)
        if (!aborted_rebuild_read(b))
            return;
    if (status == STATUS_OK)
        aborted_rebuild_keep_result(b);
    transactions_free(b->seen);
    b->done(b, status);
}

void aborted_rebuild_start(struct aborted_rebuild *b, struct log *log,
                           struct segment *segment)
{
    MARK("an aborted index is rebuilt");
    *b = (struct aborted_rebuild){.done = b->done,
                                  .log = log,
                                  .segment = segment,
                                  .at = segment->base,
                                  .gap_changes = log->gap_changes};
    CHECK(b->at < log->flushed);
    (void)aborted_rebuild_read(b);
}
