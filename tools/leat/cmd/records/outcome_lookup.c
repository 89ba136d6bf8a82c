/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/outcome_lookup.h"

#include "proto/base/check.h"
#include "tools/leat/cmd/records/partition_fetch.h"

#include <stdio.h>
#include <string.h>

static void outcome_take_batches(void *ctx, const Leat__FetchResult *result,
                                 struct partition_reader *reader)
{
    struct outcome_lookup *l = ctx;
    struct read_batch b;

    while (!partition_reader_next(reader, &b)) {
        const int64_t range[] = {b.header.base_offset, batch_next_offset(&b.header)};

        if (b.role == BATCH_SKIPPED && batch_role_of(&b.header) == BATCH_DELIVERED)
            write_bytes(&l->aborted, range, sizeof range);
    }
    CHECK(!l->aborted.failed);
    if (reader->offset > l->from) {
        l->to = reader->offset;
        l->rest = OUTCOME_COMMITTED;
    } else if (read_end_of(result, true) <= l->from) {
        l->rest = OUTCOME_OPEN;
    }
}

enum outcome outcome_lookup_find(struct outcome_lookup *l, const leat_record *record,
                                 int64_t last)
{
    int64_t range[2];

    if (record->partition != l->partition || record->offset < l->from ||
        record->offset >= l->to || strcmp(record->topic, l->topic) != 0) {
        writer_release(&l->aborted);
        *l = (struct outcome_lookup){l->i,
                                     "",
                                     record->partition,
                                     record->offset,
                                     last + 1,
                                     OUTCOME_UNKNOWN,
                                     writer_growing()};
        (void)snprintf(l->topic, sizeof l->topic, "%s", record->topic);
        partition_fetch(l->i,
                        &(leat_offset){.topic = l->topic,
                                       .partition = l->partition,
                                       .offset = l->from},
                        outcome_take_batches, l);
    }
    for (size_t low = 0, high = l->aborted.len / sizeof range; low < high;) {
        const size_t middle = (low + high) / 2;

        memcpy(range, l->aborted.data + middle * sizeof range, sizeof range);
        if (record->offset < range[0])
            high = middle;
        else if (record->offset >= range[1])
            low = middle + 1;
        else
            return OUTCOME_ABORTED;
    }
    return l->rest;
}

void outcome_lookup_release(struct outcome_lookup *l)
{
    writer_release(&l->aborted);
}
