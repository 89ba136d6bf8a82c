/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists and describes transactional ids. The limits of a page and of a transaction bound
 * the answers. */
#include "broker/core/shard/permit.h"
#include "broker/core/transaction/coordinator_inner.h"
#include "proto/base/threshold.h"

#include <stdlib.h>

THRESHOLD(PAGE_IDS, 2048, 1);

static const char *const phase_names[] = {
    [TRANSACTION_EMPTY] = "empty",           [TRANSACTION_ONGOING] = "ongoing",
    [TRANSACTION_COMMITTING] = "committing", [TRANSACTION_ABORTING] = "aborting",
    [TRANSACTION_COMMITTED] = "committed",   [TRANSACTION_ABORTED] = "aborted",
};

/* These return false without memory. */
static bool transaction_fill_info(struct request *r, const struct transaction *t,
                                  Leat__TransactionInfo *out)
{
    const struct transaction_state s = transaction_current(t);

    out->transactional_id = answer_text(r, t->id);
    out->producer_id = s.producer.id;
    out->producer_epoch = s.producer.epoch;
    out->state = answer_constant(phase_names[s.phase]);
    out->timeout_ms = s.timeout_ms;
    out->started_ms = s.phase == TRANSACTION_EMPTY || s.number == 0 ? -1 : s.started_ms;
    out->updated_ms = s.updated_ms;
    out->coordinator = r->node->o.node_id;
    out->partition_count = t->is_delivered ? 0 : (uint32_t)t->partitions.count;
    return out->transactional_id != NULL;
}

static bool transaction_fill_topic(struct request *r, struct participants of_topic,
                                   Leat__TransactionInfo *out)
{
    const struct topic *topic =
        image_topic_by_id(r->node->image, of_topic.items->topic_id);
    Leat__TopicPartitions *row;

    if (topic == NULL || !permit_shows(r, ACL_TOPIC, bytes_of(topic->name)))
        return true;
    row = out->topics[out->n_topics++];
    row->topic = answer_text(r, topic->name);
    row->partitions = request_alloc(r, of_topic.count * sizeof *row->partitions);
    for (size_t i = 0; row->partitions != NULL && i < of_topic.count; i++)
        row->partitions[row->n_partitions++] = participant_number(&of_topic.items[i]);
    return row->topic != NULL && row->partitions != NULL;
}

static bool transaction_fill_topics(struct request *r, const struct transaction *t,
                                    Leat__TransactionInfo *out)
{
    struct participant *all = request_alloc(r, t->partitions.count * sizeof *all + 1);
    const struct transaction_partition *p;
    size_t count = 0;

    out->topics = ANSWER_ARRAY(Leat__TopicPartitions, leat__topic_partitions, r,
                               t->partitions.count);
    bool fits = all != NULL && out->topics != NULL;

    for (size_t i = 0; fits && (p = map_next(&t->partitions, &i)) != NULL;)
        if (!p->has_marker)
            all[count++] = p->at;
    if (fits)
        qsort(all, count, sizeof *all, participant_compare);
    for (size_t first = 0, end = 0; fits && first < count; first = end) {
        while (end < count && uuid_equal(all[end].topic_id, all[first].topic_id))
            end++;
        fits = transaction_fill_topic(r, (struct participants){all + first, end - first},
                                      out);
    }
    return fits;
}

void transaction_describe(struct request *r, const struct transaction *t)
{
    const char *id =
        t != NULL ? t->id
                  : REQUEST_AS(Leat__TransactionDescribeRequest, r)->transactional_id;
    const enum status st = permit(r, ACL_TRANSACTIONAL_ID, bytes_of(id));
    Leat__TransactionDescribeResponse *a;

    if (st || t == NULL) {
        request_refuse(r, st ? st : STATUS_TRANSACTIONAL_ID_NOT_FOUND, NULL);
        return;
    }
    arena_lift(&r->arena);
    a = ANSWER_NEW(Leat__TransactionDescribeResponse, leat__transaction_describe_response,
                   r);
    if (a != NULL)
        a->transaction = ANSWER_NEW(Leat__TransactionInfo, leat__transaction_info, r);
    if (a != NULL && a->transaction != NULL &&
        transaction_fill_info(r, t, a->transaction) &&
        transaction_fill_topics(r, t, a->transaction))
        request_answer(r, &a->base);
    else
        request_refuse_memory(r);
}

void transaction_list(const struct transaction_coordinator *tc, struct request *r)
{
    const Leat__TransactionListRequest *q = REQUEST_AS(Leat__TransactionListRequest, r);
    const struct map *ids = &tc->table->by_id;
    const size_t max = ids->count < PAGE_IDS ? ids->count + 1 : PAGE_IDS;
    size_t at = q->cursor > 0 ? (size_t)q->cursor : SIZE_MAX;
    const struct map_entry *e = NULL;
    Leat__TransactionListResponse *a;

    arena_lift(&r->arena);
    a = ANSWER_NEW(Leat__TransactionListResponse, leat__transaction_list_response, r);
    if (a != NULL)
        a->transactions =
            ANSWER_ARRAY(Leat__TransactionInfo, leat__transaction_info, r, max);
    bool fits = a != NULL && a->transactions != NULL;

    while (fits && a->n_transactions < max && (e = map_previous(ids, &at)) != NULL) {
        const struct transaction_state s = transaction_current(e->value);

        if ((!q->only_unfinished || transaction_is_unfinished(&s)) &&
            permit_shows(r, ACL_TRANSACTIONAL_ID, e->key))
            fits =
                transaction_fill_info(r, e->value, a->transactions[a->n_transactions++]);
    }
    if (fits) {
        a->cursor = e != NULL ? at : 0;
        request_answer(r, &a->base);
    } else {
        request_refuse_memory(r);
    }
}
