/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cmd/records/partition_fetch.h"

#include "tools/leat/backup/calls.h"

enum { FETCH_BYTES = 512 * 1024 };

/* NULL unless the response has exactly one partition. */
static const Leat__FetchResult *fetch_result_of(const struct backup_call *call)
{
    const Leat__FetchResponse *response = (const void *)call->response;

    return response->n_topics == 1 && response->topics[0]->n_partitions == 1
               ? response->topics[0]->partitions[0]
               : NULL;
}

static enum status fetch_check_response(struct backup_call *call)
{
    const Leat__FetchResult *result = fetch_result_of(call);

    return result == NULL || result->batch_bytes > call->payload_len
               ? STATUS_PROTOCOL
               : (enum status)result->error;
}

bool partition_fetch(struct invocation *i, const leat_offset *at,
                     partition_fetch_fn *take, void *ctx)
{
    Leat__FetchPartition row = LEAT__FETCH_PARTITION__INIT, *rows = &row;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    Leat__FetchRequest request = LEAT__FETCH_REQUEST__INIT;
    struct backup_call *call;
    struct calls calls;
    bool is_fetched;

    row.partition = at->partition;
    row.offset = at->offset;
    row.max_bytes = request.max_bytes = FETCH_BYTES;
    topic.name = (char *)at->topic;
    topic.partitions = &rows;
    topic.n_partitions = 1;
    request.topics = &topics;
    request.n_topics = 1;
    request.read_committed = true;
    if (!calls_init(&calls, i))
        return false;
    call = calls_ask(&calls, &(struct backup_call_spec){.api = RPC_FETCH,
                                                        .message = &request.base,
                                                        .target = LEAT_RAW_LEADER,
                                                        .topic = at->topic,
                                                        .partition = at->partition,
                                                        .accepts_unknown_topic = true,
                                                        .check = fetch_check_response});
    is_fetched = !call->status;
    if (is_fetched) {
        const Leat__FetchResult *result = fetch_result_of(call);
        struct partition_reader reader = partition_reader_of(
            result, (struct bytes){call->payload, result->batch_bytes}, at->offset);

        take(ctx, result, &reader);
        partition_reader_release(&reader);
    }
    backup_call_free(call);
    return is_fetched;
}
