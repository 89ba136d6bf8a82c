/* SPDX-License-Identifier: Apache-2.0
 *
 * Offset delete: forget what was committed for some partitions. Members keep what they
 * subscribe to. */
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/permit.h"
#include "broker/core/group/offsets/requests.h"

static const Leat__OffsetDeleteRequest *wishes(const struct operation *op)
{
    return (const Leat__OffsetDeleteRequest *)op->request->header;
}

/* ---- the answer ------------------------------------------------------------------- */

static bool blank_topic(struct request *r, const Leat__TopicPartitions *q,
                        Leat__OffsetCommitTopicResult *t)
{
    t->name = q->topic;
    t->partitions = ANSWER_ARRAY(Leat__OffsetCommitResult, leat__offset_commit_result, r,
                                 q->n_partitions);
    if (t->partitions == NULL)
        return false;
    for (; t->n_partitions < q->n_partitions; t->n_partitions++)
        t->partitions[t->n_partitions]->partition = q->partitions[t->n_partitions];
    return true;
}

static Leat__OffsetDeleteResponse *blank(struct request *r,
                                         const Leat__OffsetDeleteRequest *q)
{
    Leat__OffsetDeleteResponse *a =
        ANSWER_NEW(Leat__OffsetDeleteResponse, leat__offset_delete_response, r);

    if (a == NULL)
        return NULL;
    a->topics = ANSWER_ARRAY(Leat__OffsetCommitTopicResult,
                             leat__offset_commit_topic_result, r, q->n_topics);
    if (a->topics == NULL)
        return NULL;
    for (; a->n_topics < q->n_topics; a->n_topics++)
        if (!blank_topic(r, q->topics[a->n_topics], a->topics[a->n_topics]))
            return NULL;
    return a;
}

/* ---- doing it --------------------------------------------------------------------- */

struct offset_deletion {
    Leat__OffsetDeleteResponse *answer;
    struct topic_partition *partitions; /* that have an offset to remove */
    size_t count, next;
};

static void judge_topic(struct operation *op, const struct map *keep,
                        Leat__OffsetCommitTopicResult *rows)
{
    const struct group *g = operation_group(op);
    struct offset_deletion *d = op->work;
    struct topic *t = NULL;
    const enum status found = permit_topic(op->request, op->c->o.image,
                                           bytes_of(rows->name), (struct bytes){0}, &t);
    bool kept = map_get(keep, bytes_of(rows->name)) != NULL;

    for (size_t i = 0; i < rows->n_partitions; i++) {
        Leat__OffsetCommitResult *row = rows->partitions[i];

        if (found)
            row->error = found;
        else if (row->partition < 0 || row->partition >= t->partition_count)
            row->error = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
        else if (kept)
            row->error = STATUS_GROUP_SUBSCRIBED;
        else if (group_offset(g, &(struct topic_partition){t->id, row->partition}))
            d->partitions[d->count++] = (struct topic_partition){t->id, row->partition};
    }
}

static void offset_delete_next_batch(struct operation *op)
{
    struct offset_deletion *d = op->work;
    struct records records;

    if (d->next == d->count) {
        operation_answer(op, &d->answer->base);
        return;
    }
    records_init(&records);
    for (; d->next < d->count && records.arena.used < GROUP_BATCH_BYTES; d->next++)
        records_remove_offset(&records, op->line->key, d->partitions[d->next].topic,
                              d->partitions[d->next].partition);
    operation_propose(op, &records, offset_delete_next_batch);
}

static size_t offset_delete_count(const Leat__OffsetDeleteRequest *q)
{
    size_t count = 0;

    for (size_t i = 0; i < q->n_topics; i++)
        count += q->topics[i]->n_partitions;
    return count;
}

static void forget(struct operation *op, struct group *g)
{
    const size_t count = offset_delete_count(wishes(op));
    struct offset_deletion *d = operation_alloc(op, sizeof *d);
    struct map keep;

    limits_reserve_rows(op->request, count);
    d->answer = blank(op->request, wishes(op));
    if (d->answer == NULL) {
        operation_answer(op, NULL);
        return;
    }
    d->partitions = operation_alloc(op, (count + 1) * sizeof *d->partitions);
    op->work = d;
    keep = group_wants(g, lobby_find(op->c, g->name));
    for (size_t i = 0; i < d->answer->n_topics; i++)
        judge_topic(op, &keep, d->answer->topics[i]);
    map_release(&keep);
    offset_delete_next_batch(op);
}

static void start(struct operation *op)
{
    struct group *g = operation_group(op);

    if (g == NULL)
        operation_refuse(op, STATUS_GROUP_NOT_FOUND, NULL);
    else if (group_is_opaque(g, lobby_find(op->c, g->name)))
        operation_refuse(op, STATUS_NON_EMPTY_GROUP, NULL);
    else
        forget(op, g);
}

void request_offset_delete(struct coordinator *c, struct request *r)
{
    const Leat__OffsetDeleteRequest *q = (const Leat__OffsetDeleteRequest *)r->header;

    if (coordinator_admit_name(r, q->group) &&
        limits_admit_partitions(c, r, q->group, offset_delete_count(q)))
        operation_begin(c, q->group, r, true, NULL, start);
}
