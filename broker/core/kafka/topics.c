/* SPDX-License-Identifier: Apache-2.0
 *
 * DeleteTopics, CreatePartitions, DeleteRecords: each topic is a question of its own. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"

#include <string.h>

/* ---- DeleteTopics --------------------------------------------------------------------
 */

struct deletion {
    struct kafka_rows rows;
    const struct kafka_named *named;
    struct kafka_delete_topics_response answer;
};

static void on_deleted(struct kafka_call *c, struct kafka_ask *a)
{
    struct deletion *d = c->work;
    struct kafka_delete_topic_result *out = &d->answer.topics[a->index];

    out->error = kafka_change_error(a, &out->error_message);
    if (!out->error) {
        const Leat__DeleteTopicResponse *in = KAFKA_TOLD(Leat__DeleteTopicResponse, a);

        out->name = in->name;
        memcpy(out->topic_id.id, in->topic_id.data, UUID_BYTES);
    }
    kafka_rows_go_on(c, &d->rows);
}

static bool has_id(const struct kafka_delete_topic_result *row)
{
    return !uuid_equal(row->topic_id, (struct uuid){0});
}

static const char *objection(const struct deletion *d, size_t i)
{
    const struct kafka_delete_topic_result *row = &d->answer.topics[i];

    if (row->name != NULL && has_id(row))
        return "the topic has both a name and an id: give only one";
    if (row->name == NULL && !has_id(row))
        return "the topic has neither a name nor an id";
    return d->named[i].twice ? "the topic is named twice" : NULL;
}

static void delete_topic(struct kafka_call *c, size_t i)
{
    const struct deletion *d = c->work;
    struct kafka_delete_topic_result *row = &d->answer.topics[i];
    Leat__DeleteTopicRequest *q =
        KAFKA_NATIVE(Leat__DeleteTopicRequest, leat__delete_topic_request, c);

    row->error_message = objection(d, i);
    if (row->error_message != NULL) {
        row->error = STATUS_INVALID_REQUEST;
        return;
    }
    if (row->name != NULL)
        q->name = (char *)(uintptr_t)row->name;
    else
        q->topic_id =
            (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)(uintptr_t)row->topic_id.id};
    kafka_ask(c, RPC_DELETE_TOPIC, &q->base, on_deleted)->index = i;
}

/* Names until version 5, names or ids from then on: never both lists. */
static struct kafka_delete_topic_result asked(const struct kafka_delete_topics_request *q,
                                              size_t i)
{
    if (i < q->n_names)
        return (struct kafka_delete_topic_result){.name = q->names[i]};
    return (struct kafka_delete_topic_result){.name = q->topics[i - q->n_names].name,
                                              .topic_id =
                                                  q->topics[i - q->n_names].topic_id};
}

/* One may be named by its name and by its id, too. */
static const char *identity(struct kafka_call *c,
                            const struct kafka_delete_topic_result *r)
{
    const struct topic *topic = image_topic_by_id(c->node->image, r->topic_id);
    char id[UUID_TEXT];

    if (r->name != NULL || topic != NULL)
        return r->name != NULL ? r->name : kafka_format(c, "%s", topic->name);
    uuid_format(r->topic_id, id);
    return kafka_format(c, "id %s", id);
}

KAFKA_HANDLER(delete_topics)
{
    const struct kafka_delete_topics_request *q = KAFKA_BODY(delete_topics_request, c);
    struct deletion *d = c->work = kafka_alloc(c, sizeof *d);
    size_t count = q->n_names + q->n_topics;
    const char **names = kafka_alloc(c, count * sizeof *names);

    d->answer.topics = KAFKA_ANSWER(delete_topic_result, c, count);
    for (size_t i = 0; i < count; i++) {
        d->answer.topics[i] = asked(q, i);
        names[i] = identity(c, &d->answer.topics[i]);
    }
    d->named = kafka_rows_named(c, names, &count);
    for (size_t i = 0; i < count; i++)
        d->answer.topics[i] = asked(q, d->named[i].at);
    d->answer.n_topics = count;
    d->rows =
        (struct kafka_rows){.count = count, .begin = delete_topic, .answer = &d->answer};
    kafka_rows_go_on(c, &d->rows);
}

/* ---- CreatePartitions ----------------------------------------------------------------
 */

struct growth {
    struct kafka_rows rows;
    const struct kafka_named *named;
    struct kafka_create_partitions_response answer;
};

/* For us as many as there are is no change; for Kafka it is a mistake. */
static void on_grown(struct kafka_call *c, struct kafka_ask *a)
{
    struct growth *g = c->work;
    struct kafka_create_partitions_topic_result *out = &g->answer.topics[a->index];

    out->error = kafka_change_error(a, &out->error_message);
    if (!out->error) {
        const Leat__AlterTopicResponse *in = KAFKA_TOLD(Leat__AlterTopicResponse, a);

        if (in->partitions == in->partitions_before) {
            out->error = STATUS_INVALID_PARTITIONS;
            out->error_message = "the topic already has that number of partitions";
        }
    }
    kafka_rows_go_on(c, &g->rows);
}

static void grow(struct kafka_call *c, size_t i)
{
    const struct kafka_create_partitions_request *in =
        KAFKA_BODY(create_partitions_request, c);
    struct growth *g = c->work;
    const struct kafka_create_partitions_topic *topic = &in->topics[g->named[i].at];
    struct kafka_create_partitions_topic_result *out = &g->answer.topics[i];
    Leat__AlterTopicRequest *q =
        KAFKA_NATIVE(Leat__AlterTopicRequest, leat__alter_topic_request, c);

    if (g->named[i].twice || topic->count < 1) {
        out->error =
            g->named[i].twice ? STATUS_INVALID_REQUEST : STATUS_INVALID_PARTITIONS;
        out->error_message = g->named[i].twice ? "the topic is named twice"
                                               : "the number of partitions can only grow";
        return;
    }
    q->name = (char *)(uintptr_t)topic->name;
    q->partitions = topic->count;
    q->validate_only = in->validate_only;
    q->assignments =
        KAFKA_NATIVES(Leat__Replicas, leat__replicas, c, topic->n_assignments);
    for (; q->n_assignments < topic->n_assignments; q->n_assignments++) {
        q->assignments[q->n_assignments]->brokers =
            topic->assignments[q->n_assignments].broker_ids;
        q->assignments[q->n_assignments]->n_brokers =
            topic->assignments[q->n_assignments].n_broker_ids;
    }
    kafka_ask(c, RPC_ALTER_TOPIC, &q->base, on_grown)->index = i;
}

KAFKA_HANDLER(create_partitions)
{
    const struct kafka_create_partitions_request *q =
        KAFKA_BODY(create_partitions_request, c);
    struct growth *g = c->work = kafka_alloc(c, sizeof *g);
    const char **names = kafka_alloc(c, q->n_topics * sizeof *names);
    size_t count = q->n_topics;

    for (size_t i = 0; i < count; i++)
        names[i] = q->topics[i].name;
    g->named = kafka_rows_named(c, names, &count);
    g->answer.topics = KAFKA_ANSWER(create_partitions_topic_result, c, count);
    g->answer.n_topics = count;
    for (size_t i = 0; i < count; i++)
        g->answer.topics[i].name = names[g->named[i].at];
    g->rows = (struct kafka_rows){.count = count, .begin = grow, .answer = &g->answer};
    kafka_rows_go_on(c, &g->rows);
}

/* ---- DeleteRecords -------------------------------------------------------------------
 */

struct trimming {
    struct kafka_rows rows;
    struct kafka_delete_records_response answer;
};

static void on_trimmed(struct kafka_call *c, struct kafka_ask *a)
{
    struct trimming *t = c->work;
    struct kafka_delete_records_topic_result *out = &t->answer.topics[a->index];

    for (size_t i = 0; i < out->n_partitions; i++) {
        struct kafka_delete_records_partition_result *p = &out->partitions[i];
        const Leat__TrimResult *in =
            a->request.status ? NULL : KAFKA_TOLD(Leat__TrimResponse, a)->partitions[i];

        p->error = kafka_error(in != NULL ? in->error : (int)a->request.status);
        p->low_watermark = p->error ? -1 : in->log_start;
    }
    kafka_rows_go_on(c, &t->rows);
}

static void trim(struct kafka_call *c, size_t i)
{
    const struct kafka_delete_records_topic *topic =
        &KAFKA_BODY(delete_records_request, c)->topics[i];
    Leat__TrimRequest *q = KAFKA_NATIVE(Leat__TrimRequest, leat__trim_request, c);

    q->topic = (char *)(uintptr_t)topic->name;
    q->partitions =
        KAFKA_NATIVES(Leat__TrimPartition, leat__trim_partition, c, topic->n_partitions);
    for (; q->n_partitions < topic->n_partitions; q->n_partitions++) {
        q->partitions[q->n_partitions]->partition =
            topic->partitions[q->n_partitions].partition;
        q->partitions[q->n_partitions]->before_offset =
            topic->partitions[q->n_partitions].offset;
    }
    kafka_ask(c, RPC_TRIM, &q->base, on_trimmed)->index = i;
}

KAFKA_HANDLER(delete_records)
{
    const struct kafka_delete_records_request *q = KAFKA_BODY(delete_records_request, c);
    struct trimming *t = c->work = kafka_alloc(c, sizeof *t);

    t->answer.topics = KAFKA_ANSWER(delete_records_topic_result, c, q->n_topics);
    for (; t->answer.n_topics < q->n_topics; t->answer.n_topics++) {
        const struct kafka_delete_records_topic *topic = &q->topics[t->answer.n_topics];
        struct kafka_delete_records_topic_result *out =
            &t->answer.topics[t->answer.n_topics];

        out->name = topic->name;
        out->partitions =
            KAFKA_ANSWER(delete_records_partition_result, c, topic->n_partitions);
        out->n_partitions = topic->n_partitions;
        for (size_t i = 0; i < topic->n_partitions; i++)
            out->partitions[i].partition = topic->partitions[i].partition;
    }
    t->rows =
        (struct kafka_rows){.count = q->n_topics, .begin = trim, .answer = &t->answer};
    kafka_rows_go_on(c, &t->rows);
}
