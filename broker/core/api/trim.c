/* SPDX-License-Identifier: Apache-2.0
 *
 * Giving up records is a fact of the cluster, so it goes through the metadata log; each
 * shard trims when the record reaches its image. First the owners are asked how far their
 * logs reach, because nothing above the watermark may be given up. */
#include "broker/core/api/topic_change.h"
#include "broker/core/metadata/image_deletion.h"
#include "broker/core/records/offsets.h"
#include "broker/core/settings/config.h"

#include "proto/base/check.h"

#include <string.h>

struct trimming {
    struct topic_change change;
    struct offset_query query;
    struct uuid topic_id;
    Leat__TrimResponse answer;
};

static enum status decide(struct proposal *p, struct change *c)
{
    struct trimming *t = container_of(p, struct trimming, change.proposal);
    struct request *r = t->change.request;
    const Leat__TrimRequest *q = REQUEST_AS(Leat__TrimRequest, r);
    const struct topic *topic = image_topic_by_id(r->node->image, t->topic_id);

    for (size_t i = 0; i < t->query.count; i++) {
        const Leat__TrimResult *result = t->answer.partitions[i];
        const int64_t asked = q->partitions[i]->before_offset;
        const int64_t before = asked == -1 ? result->log_start : asked;
        enum status st;

        /* Followers may keep what the leader has deleted, until a record says otherwise.
         */
        if (result->error ||
            (before <= t->query.questions[i].log_start &&
             (topic == NULL || result->partition >= topic->partition_count ||
              before <= topic->partitions[result->partition].start)))
            continue;
        st = change_trim(c, r->node->image, t->topic_id, result->partition, before);
        if (st)
            return st;
    }
    return STATUS_OK;
}

static void on_ends(struct offset_query *query)
{
    struct trimming *t = container_of(query, struct trimming, query);
    struct request *r = t->change.request;
    const Leat__TrimRequest *q = REQUEST_AS(Leat__TrimRequest, r);

    for (size_t i = 0; i < query->count; i++) {
        const struct offset_question *ends = &query->questions[i];
        Leat__TrimResult *result = t->answer.partitions[i];
        int64_t before = q->partitions[i]->before_offset;

        result->partition = ends->partition;
        result->error = ends->status;
        if (before == -1)
            before = ends->high_watermark;
        if (!result->error && (before < 0 || before > ends->high_watermark))
            result->error = STATUS_OFFSET_OUT_OF_RANGE;
        result->log_start = result->error              ? -1
                            : before > ends->log_start ? before
                                                       : ends->log_start;
    }
    t->change.metadata_offset = &t->answer.metadata_offset;
    topic_change_start(r->node, r, &t->change, q->topic, &t->answer.base, decide);
}

void handle_trim(struct node *n, struct request *r)
{
    const Leat__TrimRequest *q = REQUEST_AS(Leat__TrimRequest, r);
    struct trimming *t = request_alloc(r, sizeof *t);
    struct offset_question *questions =
        request_alloc(r, q->n_partitions * sizeof *questions + 1);
    struct topic *topic;
    enum status st =
        image_find(n->image, bytes_of(q->topic),
                   (struct bytes){q->topic_id.data, q->topic_id.len}, &topic);

    if (st) {
        request_refuse(r, st, "there is no topic '%.64s'", q->topic);
        return;
    }
    if (topic_is_internal(topic)) {
        request_refuse(r, STATUS_INVALID_TOPIC,
                       "'%s' is an internal topic: only brokers trim it", topic->name);
        return;
    }
    if (!(image_topic_value(n->image, n->o.config, n->o.node_id, topic,
                            TOPIC_KEY_CLEANUP_POLICY) &
          CLEANUP_DELETE)) {
        request_refuse(r, STATUS_POLICY_VIOLATION,
                       "records of '%.64s' cannot be deleted: its cleanup.policy does "
                       "not include delete",
                       q->topic);
        return;
    }
    if (t != NULL) {
        leat__trim_response__init(&t->answer);
        t->answer.partitions =
            ANSWER_ARRAY(Leat__TrimResult, leat__trim_result, r, q->n_partitions);
    }
    if (t == NULL || questions == NULL || t->answer.partitions == NULL) {
        request_refuse_memory(r);
        return;
    }
    t->answer.n_partitions = q->n_partitions;
    t->change.request = r;
    t->topic_id = topic->id;
    for (size_t i = 0; i < q->n_partitions; i++)
        questions[i] = (struct offset_question){.topic_id = topic->id,
                                                .partition = q->partitions[i]->partition,
                                                .timestamp_ms = OFFSET_QUERY_LATEST};
    t->query = (struct offset_query){.questions = questions,
                                     .count = q->n_partitions,
                                     .done = on_ends,
                                     .anywhere = true};
    offset_query_start(n, &t->query);
}
