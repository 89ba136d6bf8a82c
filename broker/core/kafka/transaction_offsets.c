/* SPDX-License-Identifier: Apache-2.0
 *
 * TxnOffsetCommit. */
#include "broker/core/kafka/transactions.h"

enum { KNOWS_LOADING = 2, KNOWS_STALE_EPOCH = 6, TOPICS_BY_ID = 6 }; /* versions */

static int16_t txn_offsets_error(const struct kafka_call *c, int status,
                                 struct uuid topic)
{
    const int16_t error = kafka_unregistered_error(c, kafka_transaction_error(c, status));

    if (error == STATUS_COORDINATOR_LOADING && c->version < KNOWS_LOADING)
        return STATUS_COORDINATOR_NOT_AVAILABLE;
    if (error == STATUS_STALE_MEMBER_EPOCH && c->version < KNOWS_STALE_EPOCH)
        return STATUS_ILLEGAL_GENERATION;
    if (error == STATUS_FENCED_MEMBER_EPOCH || error == STATUS_NON_EMPTY_GROUP)
        return STATUS_UNKNOWN_MEMBER;
    if (c->version >= TOPICS_BY_ID)
        return kafka_topic_id_error(c, error, topic);
    return error;
}

static void txn_offsets_on_answer(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_txn_offset_commit_request *q =
        KAFKA_BODY(txn_offset_commit_request, c);
    const Leat__OffsetCommitResponse *in = KAFKA_TOLD(Leat__OffsetCommitResponse, a);
    struct kafka_txn_offset_commit_response *out =
        KAFKA_ANSWER(txn_offset_commit_response, c, 1);
    const int refusal = a->request.status;

    out->n_topics = q->n_topics;
    out->topics = KAFKA_ANSWER(txn_offset_topic_result, c, q->n_topics);
    for (size_t t = 0; t < q->n_topics; t++) {
        const struct kafka_txn_offset_topic *topic = &q->topics[t];
        struct kafka_txn_partition_result *rows =
            KAFKA_ANSWER(txn_partition_result, c, topic->n_partitions);

        for (size_t i = 0; i < topic->n_partitions; i++) {
            rows[i].partition = topic->partitions[i].partition;
            rows[i].error = txn_offsets_error(
                c, refusal ? refusal : in->topics[t]->partitions[i]->error,
                topic->topic_id);
        }
        out->topics[t] = (struct kafka_txn_offset_topic_result){
            topic->name, topic->topic_id, topic->n_partitions, rows};
    }
    kafka_answer(c, out);
}

static void txn_offsets_translate_topic(struct kafka_call *c,
                                        const struct kafka_txn_offset_topic *in,
                                        Leat__OffsetTopic *out)
{
    out->name = kafka_text(in->name);
    if (c->version >= TOPICS_BY_ID)
        out->topic_id = kafka_topic_id(&in->topic_id);
    out->partitions =
        KAFKA_NATIVES(Leat__OffsetPartition, leat__offset_partition, c, in->n_partitions);
    for (; out->n_partitions < in->n_partitions; out->n_partitions++) {
        const struct kafka_txn_offset_partition *from =
            &in->partitions[out->n_partitions];
        Leat__OffsetPartition *to = out->partitions[out->n_partitions];

        to->partition = from->partition;
        to->offset = from->offset;
        to->leader_epoch = from->leader_epoch;
        to->any_metadata = kafka_data(from->metadata);
    }
}

/* Unlike in OffsetCommit, a member id counts even without a generation: a commit without
 * one is accepted in a live group, and a member that lost its partitions must not be. */
KAFKA_HANDLER(txn_offset_commit)
{
    const struct kafka_txn_offset_commit_request *q =
        KAFKA_BODY(txn_offset_commit_request, c);
    Leat__OffsetCommitRequest *m =
        KAFKA_NATIVE(Leat__OffsetCommitRequest, leat__offset_commit_request, c);

    m->transaction = kafka_transaction_producer(c, q->transactional_id, q->producer_id,
                                                q->producer_epoch);
    m->group = kafka_text(q->group_id);
    m->member_id = kafka_text(q->member_id);
    m->member_epoch = q->generation < 0 ? -1 : q->generation;
    m->instance_id = kafka_text(q->instance_id);
    m->classic = true;
    m->topics = KAFKA_NATIVES(Leat__OffsetTopic, leat__offset_topic, c, q->n_topics);
    for (; m->n_topics < q->n_topics; m->n_topics++)
        txn_offsets_translate_topic(c, &q->topics[m->n_topics], m->topics[m->n_topics]);
    kafka_ask(c, RPC_OFFSET_COMMIT, &m->base, txn_offsets_on_answer);
}
