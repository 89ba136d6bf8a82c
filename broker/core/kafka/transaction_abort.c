/* SPDX-License-Identifier: Apache-2.0
 *
 * WriteTxnMarkers, which Kafka's tools send to a partition's leader to abort a
 * transaction there. Here the coordinator aborts it in all its partitions, so it stays
 * atomic. */
#include "broker/core/kafka/transactions.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"

/* Clients retry only the errors of a partition's leader. */
static int16_t txn_markers_error(enum status status)
{
    if (status_is_retriable(status))
        return STATUS_NOT_LEADER;
    if (status == STATUS_TRANSACTIONAL_ID_NOT_FOUND)
        return STATUS_INVALID_TRANSACTION_STATE;
    return kafka_error(status);
}

static void txn_markers_on_aborted(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_rows *rows = c->work;
    const struct kafka_write_txn_markers_response *answer = rows->answer;
    const struct kafka_txn_marker_result *out = &answer->markers[a->index];

    for (size_t t = 0; t < out->n_topics; t++)
        for (size_t i = 0; i < out->topics[t].n_partitions; i++)
            if (!out->topics[t].partitions[i].error)
                out->topics[t].partitions[i].error = txn_markers_error(a->request.status);
    kafka_rows_go_on(c, rows);
}

/* Gives unknown partitions their error. True if a known one remains. */
static bool txn_markers_find_partitions(const struct image *image,
                                        const struct kafka_txn_marker_result *out)
{
    bool has_known = false;

    for (size_t t = 0; t < out->n_topics; t++) {
        const struct topic *topic = image_topic(image, bytes_of(out->topics[t].name));

        for (size_t i = 0; i < out->topics[t].n_partitions; i++) {
            struct kafka_txn_partition_result *row = &out->topics[t].partitions[i];

            if (topic == NULL || row->partition < 0 ||
                row->partition >= topic->partition_count)
                row->error = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
            has_known |= !row->error;
        }
    }
    return has_known;
}

static void txn_markers_begin_row(struct kafka_call *c, size_t row)
{
    const struct kafka_txn_marker *q =
        &KAFKA_BODY(write_txn_markers_request, c)->markers[row];
    const struct kafka_rows *rows = c->work;
    const struct kafka_write_txn_markers_response *answer = rows->answer;
    Leat__TransactionAbortRequest *m;

    if (q->commit || !txn_markers_find_partitions(c->node->image, &answer->markers[row]))
        return;
    m = KAFKA_NATIVE(Leat__TransactionAbortRequest, leat__transaction_abort_request, c);
    m->producer_id = q->producer_id;
    m->producer_epoch = q->producer_epoch;
    kafka_ask(c, RPC_TRANSACTION_ABORT, &m->base, txn_markers_on_aborted)->index = row;
}

KAFKA_HANDLER(write_txn_markers)
{
    const struct kafka_write_txn_markers_request *q =
        KAFKA_BODY(write_txn_markers_request, c);
    struct kafka_write_txn_markers_response *out =
        KAFKA_ANSWER(write_txn_markers_response, c, 1);
    struct kafka_rows *rows = c->work = kafka_alloc(c, sizeof *rows);
    const int16_t refusal = kafka_may_cluster(c);

    if (q->n_markers > KAFKA_GROUP_ROWS_MAX) {
        kafka_hang_up(c, "the request names too many transactions");
        return;
    }
    out->markers = KAFKA_ANSWER(txn_marker_result, c, q->n_markers);
    for (; out->n_markers < q->n_markers; out->n_markers++) {
        const struct kafka_txn_marker *m = &q->markers[out->n_markers];
        const int16_t error =
            (int16_t)(m->commit && !refusal ? STATUS_INVALID_REQUEST : refusal);

        out->markers[out->n_markers] = (struct kafka_txn_marker_result){
            m->producer_id, m->n_topics,
            kafka_transaction_results(c, m->topics, m->n_topics, error)};
    }
    *rows = (struct kafka_rows){.count = refusal ? 0 : q->n_markers,
                                .begin = txn_markers_begin_row,
                                .answer = out};
    kafka_rows_go_on(c, rows);
}
