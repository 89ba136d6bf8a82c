/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/image.h"
#include "broker/core/records/offsets.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/permit.h"
#include "proto/base/check.h"
#include "proto/base/map.h"

#include <string.h>

struct listing {
    struct offset_query query;
    struct request *request;
    struct offset_question *questions;
    Leat__ListOffsetsResult **results; /* the result of each question */
    Leat__ListOffsetsResponse answer;
};

static void on_answered(struct offset_query *query)
{
    struct listing *l = container_of(query, struct listing, query);

    for (size_t i = 0; i < query->count; i++) {
        const struct offset_question *q = &query->questions[i];
        Leat__ListOffsetsResult *result = l->results[i];

        result->error = q->status;
        result->offset = q->status ? -1 : q->offset;
        result->timestamp_ms = q->status ? -1 : q->found_timestamp_ms;
        result->leader_epoch = q->status ? -1 : q->leader_epoch;
        result->previous_epoch = q->previous_epoch;
        result->log_start = q->status ? -1 : q->log_start;
        result->high_watermark = q->status ? -1 : q->high_watermark;
    }
    request_answer(l->request, &l->answer.base);
}

static bool add_topic(struct node *n, struct listing *l, const Leat__ListOffsetsTopic *q,
                      Leat__ListOffsetsTopicResult *out)
{
    const struct bytes id = {q->topic_id.data, q->topic_id.len};
    struct topic *topic = NULL;
    const enum status found =
        permit_topic(l->request, n->image, bytes_of(q->name), id, &topic);

    out->name = q->name;
    out->n_partitions = q->n_partitions;
    out->partitions = ANSWER_ARRAY(Leat__ListOffsetsResult, leat__list_offsets_result,
                                   l->request, q->n_partitions);
    if (out->partitions == NULL)
        return false;
    for (size_t i = 0; i < q->n_partitions; i++) {
        const Leat__ListOffsetsPartition *p = q->partitions[i];
        Leat__ListOffsetsResult *result = out->partitions[i];

        result->partition = p->partition;
        result->offset = -1;
        result->timestamp_ms = -1;
        result->leader_epoch = -1;
        result->log_start = -1;
        result->high_watermark = -1;
        if (found || p->partition < 0 || p->partition >= topic->partition_count) {
            result->error = found ? found : STATUS_UNKNOWN_TOPIC_OR_PARTITION;
            continue;
        }
        if (p->timestamp_ms < OFFSET_QUERY_NEWEST) {
            result->error = STATUS_INVALID_TIMESTAMP;
            continue;
        }
        l->results[l->query.count] = result;
        l->questions[l->query.count++] =
            (struct offset_question){.topic_id = topic->id,
                                     .partition = p->partition,
                                     .timestamp_ms = p->timestamp_ms,
                                     .of_epoch = p->of_epoch,
                                     .known_epoch = p->leader_epoch,
                                     .at_most = p->at_most};
    }
    return true;
}

static bool add_topics(struct node *n, struct listing *l)
{
    const Leat__ListOffsetsRequest *q = REQUEST_AS(Leat__ListOffsetsRequest, l->request);
    size_t count = 0;

    for (size_t i = 0; i < q->n_topics; i++)
        count += q->topics[i]->n_partitions;
    l->questions = request_alloc(l->request, count * sizeof *l->questions + 1);
    l->results = request_alloc(l->request, count * sizeof *l->results + 1);
    l->answer.topics =
        ANSWER_ARRAY(Leat__ListOffsetsTopicResult, leat__list_offsets_topic_result,
                     l->request, q->n_topics);
    if (l->questions == NULL || l->results == NULL || l->answer.topics == NULL)
        return false;
    for (; l->answer.n_topics < q->n_topics; l->answer.n_topics++)
        if (!add_topic(n, l, q->topics[l->answer.n_topics],
                       l->answer.topics[l->answer.n_topics]))
            return false;
    return true;
}

static struct bytes partition_of(const struct offset_question *q)
{
    enum { NAME = UUID_BYTES + sizeof q->partition };

    _Static_assert(offsetof(struct offset_question, partition) == UUID_BYTES,
                   "what names a partition lies together");
    return (struct bytes){(const uint8_t *)q, NAME};
}

/* Looking a time up is work, and once is enough: a partition that is named twice is
 * refused each time, as Kafka does. The ends of epochs may be asked for as they come. */
static bool refuse_repeated(struct listing *l)
{
    struct offset_question *q = l->questions, *first;
    size_t count = l->query.count;
    struct map seen;
    bool ok = true;

    map_init(&seen);
    for (size_t i = 0; i < count && ok; i++) {
        first = q[i].of_epoch == 0 ? map_get(&seen, partition_of(&q[i])) : NULL;
        if (first != NULL)
            first->status = q[i].status = STATUS_INVALID_REQUEST;
        else if (q[i].of_epoch == 0)
            ok = map_put(&seen, partition_of(&q[i]), &q[i]);
    }
    map_release(&seen);
    l->query.count = 0;
    for (size_t i = 0; i < count; i++) {
        l->results[i]->error = q[i].status;
        if (q[i].status)
            continue;
        l->results[l->query.count] = l->results[i];
        q[l->query.count++] = q[i];
    }
    return ok;
}

void handle_list_offsets(struct node *n, struct request *r)
{
    struct listing *l = request_alloc(r, sizeof *l);

    if (l != NULL) {
        leat__list_offsets_response__init(&l->answer);
        l->request = r;
    }
    if (l == NULL || !add_topics(n, l) || !refuse_repeated(l)) {
        request_refuse_memory(r);
        return;
    }
    l->query.questions = l->questions;
    l->query.done = on_answered;
    l->query.read_committed = REQUEST_AS(Leat__ListOffsetsRequest, r)->read_committed;
    l->query.after_last_record =
        REQUEST_AS(Leat__ListOffsetsRequest, r)->after_last_record;
    l->query.reads_last_batch = r->peer < 0; /* brokers ask periodically, for lag */
    offset_query_start(n, &l->query);
}
