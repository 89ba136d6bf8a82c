/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/skipped_tail.h"

#include "proto/base/check.h"
#include "proto/base/threshold.h"
#include "storage/segment/transactions.h"

THRESHOLD(SEARCH_BATCHES, 256, 1);

bool skipped_tail_takes(struct log *log, const struct batch *b, bool read_committed)
{
    return b->count == 0 || batch_is_marker(b) ||
           (read_committed && batch_is_transactional(b) && log_batch_is_aborted(log, b));
}

bool skipped_tail_peek(struct log *log, int64_t offset, struct batch *out)
{
    struct log_read read = {.from = offset,
                            .upto = log_end(log),
                            .max_bytes = 1,
                            .first_whole = true,
                            .aborts_max = 1};
    const bool is_hot = log_read_hot(log, &read) && read.slice_count > 0;

    if (is_hot)
        CHECK(!batch_parse((struct bytes){read.slices[0].data, read.slices[0].len}, out));
    log_read_release(&read);
    return is_hot;
}

void skipped_tail_extend(struct skipped_tail *t, const struct log *log, int64_t from)
{
    struct tail_range *r = &t->range;

    CHECK(r->is_partial && from <= r->from);
    r->is_partial = from < r->from;
    r->from = from;
    if (r->is_partial && t->earlier.from <= from && from <= t->earlier.to)
        *r = (struct tail_range){t->earlier.from, r->to, t->earlier.is_partial};
    r->is_partial &= r->from > log_start(log);
}

void skipped_tail_search(struct skipped_tail *t, struct log *log, int64_t end)
{
    struct tail_range *r = &t->range;
    struct batch b;

    if (end != r->to) {
        t->earlier = *r;
        *r = (struct tail_range){end, end, true};
    }
    r->is_partial &= r->from > log_start(log);
    for (size_t i = 0;
         i < SEARCH_BATCHES && r->is_partial && skipped_tail_peek(log, r->from - 1, &b);
         i++) {
        const bool is_skipped =
            b.base_offset < r->from && skipped_tail_takes(log, &b, t->read_committed);

        skipped_tail_extend(t, log, is_skipped ? b.base_offset : r->from);
    }
}
