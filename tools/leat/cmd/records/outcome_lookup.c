/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/outcome_lookup.h"

#include "proto/base/check.h"
#include "proto/reader/partition_reader.h"
#include "tools/leat/backup/calls.h"

#include <stdio.h>
#include <string.h>

enum { FETCH_BYTES = 512 * 1024 };

/* NULL unless the response has exactly one partition. */
static const Leat__FetchResult *outcome_result_of(const struct backup_call *call)
{
    const Leat__FetchResponse *response = (const void *)call->response;

    return response->n_topics == 1 && response->topics[0]->n_partitions == 1
               ? response->topics[0]->partitions[0]
               : NULL;
}

static enum status outcome_check_response(struct backup_call *call)
{
    const Leat__FetchResult *result = outcome_result_of(call);

    return result == NULL || result->batch_bytes > call->payload_len
               ? STATUS_PROTOCOL
               : (enum status)result->error;
}

static void outcome_take_batches(struct outcome_lookup *l, const struct backup_call *call)
{
    const Leat__FetchResult *result = outcome_result_of(call);
    struct partition_reader reader = partition_reader_of(
        result, (struct bytes){call->payload, result->batch_bytes}, l->from);
    struct read_batch b;

    while (!partition_reader_next(&reader, &b)) {
        const int64_t range[] = {b.header.base_offset, batch_next_offset(&b.header)};

        if (b.role == BATCH_SKIPPED && batch_role_of(&b.header) == BATCH_DELIVERED)
            write_bytes(&l->aborted, range, sizeof range);
    }
    CHECK(!l->aborted.failed);
    if (reader.offset > l->from) {
        l->to = reader.offset;
        l->rest = OUTCOME_COMMITTED;
    } else if (read_end_of(result, true) <= l->from) {
        l->rest = OUTCOME_OPEN;
    }
    partition_reader_release(&reader);
}

static void outcome_fetch(struct outcome_lookup *l)
{
    Leat__FetchPartition row = LEAT__FETCH_PARTITION__INIT, *rows = &row;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    Leat__FetchRequest request = LEAT__FETCH_REQUEST__INIT;
    struct backup_call *call;
    struct calls calls;

    row.partition = l->partition;
    row.offset = l->from;
    row.max_bytes = request.max_bytes = FETCH_BYTES;
    topic.name = l->topic;
    topic.partitions = &rows;
    topic.n_partitions = 1;
    request.topics = &topics;
    request.n_topics = 1;
    request.read_committed = true;
    if (!calls_init(&calls, l->i))
        return;
    call = calls_ask(&calls, &(struct backup_call_spec){.api = RPC_FETCH,
                                                        .message = &request.base,
                                                        .target = LEAT_RAW_LEADER,
                                                        .topic = l->topic,
                                                        .partition = l->partition,
                                                        .accepts_unknown_topic = true,
                                                        .check = outcome_check_response});
    if (!call->status)
        outcome_take_batches(l, call);
    backup_call_free(call);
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
        outcome_fetch(l);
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
