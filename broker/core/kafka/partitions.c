/* SPDX-License-Identifier: Apache-2.0
 *
 * DescribeTopicPartitions: what Metadata tells, in pages. A page begins where the cursor
 * of the one before stands, topics in the order of their names. */
#include "broker/core/kafka/kafka.h"

#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(PAGE, 2000, 1); /* partitions at a time, whatever the client would take */

static void tell_partition(struct kafka_call *c, const Leat__MetadataResponse *in,
                           const Leat__PartitionInfo *p,
                           struct kafka_describe_partitions_partition *out)
{
    const bool led = kafka_is_up(in, p->leader);

    out->error = led ? STATUS_OK : STATUS_LEADER_NOT_AVAILABLE;
    out->partition = p->partition;
    out->leader_id = led ? p->leader : -1;
    out->leader_epoch = p->leader_epoch;
    out->replicas = p->replicas;
    out->n_replicas = p->n_replicas;
    out->isr = p->in_sync;
    out->n_isr = p->n_in_sync;
    out->eligible_leader_replicas = p->eligible;
    out->n_eligible_leader_replicas = p->n_eligible;
    out->offline_replicas = kafka_offline(c, in, p, &out->n_offline_replicas);
}

/* As many partitions as there is room for, from `first` on; the next one, or 0 after the
 * last. */
static int32_t tell_topic(struct kafka_call *c, const Leat__MetadataResponse *in,
                          const Leat__TopicInfo *t, int32_t first, size_t room,
                          struct kafka_describe_partitions_topic_result *out)
{
    const size_t from = (size_t)kafka_positive(first);
    const size_t left = from < t->n_partitions ? t->n_partitions - from : 0;
    const size_t count = left < room ? left : room;

    out->error = kafka_error(t->error);
    out->name = t->name;
    if (t->topic_id.len == UUID_BYTES)
        memcpy(out->topic_id.id, t->topic_id.data, UUID_BYTES);
    out->is_internal = t->internal;
    if (out->error != STATUS_TOPIC_AUTHORIZATION_FAILED)
        out->authorized_operations = kafka_operations(c, ACL_TOPIC, t->name);
    out->partitions = KAFKA_ANSWER(describe_partitions_partition, c, count);
    for (; out->n_partitions < count; out->n_partitions++)
        tell_partition(c, in, t->partitions[from + out->n_partitions],
                       &out->partitions[out->n_partitions]);
    return count < left ? (int32_t)(from + count) : 0;
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(Leat__TopicInfo *const *)a)->name,
                  (*(Leat__TopicInfo *const *)b)->name);
}

static struct kafka_topic_cursor *cursor(struct kafka_call *c, const char *topic,
                                         int32_t partition)
{
    struct kafka_topic_cursor *at = KAFKA_ANSWER(topic_cursor, c, 1);

    at->name = topic;
    at->partition = partition;
    return at;
}

static void tell_page(struct kafka_call *c, const Leat__MetadataResponse *in,
                      struct kafka_describe_topic_partitions_response *out)
{
    const struct kafka_describe_topic_partitions_request *q =
        KAFKA_BODY(describe_topic_partitions_request, c);
    const struct kafka_topic_cursor *from = q->cursor;
    const size_t wanted = q->partition_limit < 1 ? 1 : (size_t)q->partition_limit;
    size_t room = wanted < PAGE ? wanted : PAGE;

    out->topics = KAFKA_ANSWER(describe_partitions_topic_result, c, in->n_topics);
    for (size_t i = 0; i < in->n_topics && out->next_cursor == NULL; i++) {
        const Leat__TopicInfo *t = in->topics[i];
        const int order = from != NULL ? strcmp(t->name, from->name) : 1;
        struct kafka_describe_partitions_topic_result *topic =
            &out->topics[out->n_topics];
        int32_t next;

        if (order < 0)
            continue;
        if (room == 0) {
            out->next_cursor = cursor(c, t->name, 0);
            break;
        }
        next = tell_topic(c, in, t, order == 0 ? from->partition : 0, room, topic);
        room -= topic->n_partitions;
        out->n_topics++;
        if (next > 0)
            out->next_cursor = cursor(c, t->name, next);
    }
}

static void on_described(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_describe_topic_partitions_response *out =
        KAFKA_ANSWER(describe_topic_partitions_response, c, 1);

    if (!a->request.status) {
        const Leat__MetadataResponse *in = KAFKA_TOLD(Leat__MetadataResponse, a);

        qsort(in->topics, in->n_topics, sizeof(Leat__TopicInfo *), by_name);
        tell_page(c, in, out);
    }
    kafka_answer(c, out);
}

/* Nobody can go on before the first partition, or behind a topic that was not asked for.
 */
static bool is_lost(const struct kafka_describe_topic_partitions_request *in)
{
    if (in->cursor == NULL)
        return false;
    for (size_t i = 0; i < in->n_topics; i++)
        if (strcmp(in->topics[i].name, in->cursor->name) == 0)
            return in->cursor->partition < 0;
    return in->n_topics > 0 || in->cursor->partition < 0;
}

static void refuse(struct kafka_call *c)
{
    const struct kafka_describe_topic_partitions_request *in =
        KAFKA_BODY(describe_topic_partitions_request, c);
    struct kafka_describe_topic_partitions_response *out =
        KAFKA_ANSWER(describe_topic_partitions_response, c, 1);

    out->topics = KAFKA_ANSWER(describe_partitions_topic_result, c, in->n_topics);
    for (; out->n_topics < in->n_topics; out->n_topics++) {
        out->topics[out->n_topics].error = STATUS_INVALID_REQUEST;
        out->topics[out->n_topics].name = in->topics[out->n_topics].name;
    }
    kafka_answer(c, out);
}

/* No topics are all of them; one that is named twice is one. */
KAFKA_HANDLER(describe_topic_partitions)
{
    const struct kafka_describe_topic_partitions_request *in =
        KAFKA_BODY(describe_topic_partitions_request, c);
    const char **names = kafka_alloc(c, in->n_topics * sizeof *names);
    size_t count = in->n_topics;
    const struct kafka_named *named;
    Leat__MetadataRequest *q;

    if (is_lost(in)) {
        refuse(c);
        return;
    }
    for (size_t i = 0; i < count; i++)
        names[i] = in->topics[i].name;
    named = kafka_rows_named(c, names, &count);
    q = KAFKA_NATIVE(Leat__MetadataRequest, leat__metadata_request, c);
    q->all_topics = count == 0;
    q->topics = kafka_alloc(c, count * sizeof *q->topics);
    for (; q->n_topics < count; q->n_topics++)
        q->topics[q->n_topics] = (char *)(uintptr_t)names[named[q->n_topics].at];
    kafka_ask(c, RPC_METADATA, &q->base, on_described);
}
