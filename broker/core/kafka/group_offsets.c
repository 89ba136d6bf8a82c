/* SPDX-License-Identifier: Apache-2.0
 *
 * OffsetCommit, OffsetFetch, OffsetDelete. */
#include "broker/core/kafka/groups.h"
#include "broker/core/records/offsets.h"

#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/threshold.h"

#include <string.h>

/* From this version on OffsetCommit and OffsetFetch name topics by id. */
enum { OFFSETS_BY_ID = 10 };
/* From this one on they carry the epochs of the consumer protocol. */
enum { MEMBER_EPOCHS = 9 };

/* ---- OffsetCommit --------------------------------------------------------------------
 */

/* Who is no member may commit while there are none; Kafka calls that an unknown member,
 * or one without a generation. */
static int16_t whole_error(const struct kafka_offset_commit_request *q, int status)
{
    if (status == STATUS_NON_EMPTY_GROUP && q->member_id[0] != '\0')
        return STATUS_ILLEGAL_GENERATION;
    return status == STATUS_NON_EMPTY_GROUP || status == STATUS_FENCED_MEMBER_EPOCH
               ? STATUS_UNKNOWN_MEMBER
               : kafka_group_error(status);
}

static void on_committed(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_offset_commit_request *q = KAFKA_BODY(offset_commit_request, c);
    struct kafka_offset_commit_response *out = KAFKA_ANSWER(offset_commit_response, c, 1);
    const Leat__OffsetCommitResponse *in =
        a->request.status ? NULL : KAFKA_TOLD(Leat__OffsetCommitResponse, a);

    out->n_topics = q->n_topics;
    out->topics = KAFKA_ANSWER(offset_commit_topic_result, c, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++) {
        const struct kafka_offset_commit_topic *t = &q->topics[i];
        struct kafka_offset_commit_partition_result *rows =
            KAFKA_ANSWER(offset_commit_partition_result, c, t->n_partitions);

        out->topics[i].name = t->name;
        out->topics[i].topic_id = t->topic_id;
        out->topics[i].n_partitions = t->n_partitions;
        out->topics[i].partitions = rows;
        for (size_t k = 0; k < t->n_partitions; k++) {
            rows[k].partition = t->partitions[k].partition;
            rows[k].error = in != NULL
                                ? whole_error(q, in->topics[i]->partitions[k]->error)
                                : whole_error(q, a->request.status);
            if (c->version >= OFFSETS_BY_ID)
                rows[k].error = kafka_topic_id_error(c, rows[k].error, t->topic_id);
        }
    }
    kafka_answer(c, out);
}

static void list_offsets(struct kafka_call *c, const struct kafka_offset_commit_topic *t,
                         Leat__OffsetTopic *out)
{
    out->name = kafka_text(t->name);
    if (c->version >= OFFSETS_BY_ID)
        out->topic_id = kafka_topic_id(&t->topic_id);
    out->n_partitions = t->n_partitions;
    out->partitions =
        KAFKA_NATIVES(Leat__OffsetPartition, leat__offset_partition, c, t->n_partitions);
    for (size_t i = 0; i < t->n_partitions; i++) {
        out->partitions[i]->partition = t->partitions[i].partition;
        out->partitions[i]->offset = t->partitions[i].offset;
        out->partitions[i]->leader_epoch = t->partitions[i].leader_epoch;
        out->partitions[i]->any_metadata = kafka_data(t->partitions[i].metadata);
    }
}

/* Consumers that choose their partitions themselves have no generation. */
KAFKA_HANDLER(offset_commit)
{
    const struct kafka_offset_commit_request *q = KAFKA_BODY(offset_commit_request, c);
    Leat__OffsetCommitRequest *m =
        KAFKA_NATIVE(Leat__OffsetCommitRequest, leat__offset_commit_request, c);
    bool outside = q->generation < 0;

    m->group = kafka_text(q->group_id);
    m->member_epoch = outside ? -1 : q->generation;
    m->member_id = kafka_text(outside ? "" : q->member_id);
    m->instance_id = kafka_text(q->instance_id);
    m->classic = true;
    m->lacks_member_epochs = c->version < MEMBER_EPOCHS;
    m->n_topics = q->n_topics;
    m->topics = KAFKA_NATIVES(Leat__OffsetTopic, leat__offset_topic, c, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++)
        list_offsets(c, &q->topics[i], m->topics[i]);
    kafka_ask(c, RPC_OFFSET_COMMIT, &m->base, on_committed);
}

/* ---- OffsetFetch ---------------------------------------------------------------------
 */

enum { SEVERAL_GROUPS = 8, WHOLE_ERROR = 2 }; /* versions */

/* Groups are looked up one after the other, and refused once the call holds this much. */
THRESHOLD(OFFSET_FETCH_BYTES_MAX, 64 * 1024 * 1024, 1);

struct lookup {
    const struct kafka_offset_fetch_group *groups;
    struct kafka_offset_fetch_group_result *results;
    size_t count;
    Leat__OffsetFetchRequest **requests; /* NULL where nothing is asked for */
    struct map names; /* copies of topic names by id, while the handler runs */
};

/* Nothing committed and no such topic are the same to Kafka: no offset. */
static void tell_offsets(struct kafka_call *c, const Leat__OffsetFetchResponse *in,
                         struct kafka_offset_fetch_group_result *out)
{
    out->n_topics = in->n_topics;
    out->topics = KAFKA_ANSWER(offset_fetch_topic_result, c, in->n_topics);
    for (size_t i = 0; i < in->n_topics; i++) {
        const Leat__OffsetFetchTopic *t = in->topics[i];
        struct kafka_offset_fetch_partition_result *rows =
            KAFKA_ANSWER(offset_fetch_partition_result, c, t->n_partitions);

        out->topics[i].name = t->name;
        if (t->topic_id.len == UUID_BYTES)
            memcpy(out->topics[i].topic_id.id, t->topic_id.data, UUID_BYTES);
        out->topics[i].n_partitions = t->n_partitions;
        out->topics[i].partitions = rows;
        for (size_t k = 0; k < t->n_partitions; k++) {
            rows[k].partition = t->partitions[k]->partition;
            if (t->partitions[k]->error == STATUS_TOPIC_AUTHORIZATION_FAILED ||
                t->partitions[k]->error == STATUS_UNSTABLE_OFFSET_COMMIT)
                rows[k].error = kafka_error(t->partitions[k]->error);
            rows[k].offset = t->partitions[k]->is_earliest ? OFFSET_QUERY_EARLIEST
                                                           : t->partitions[k]->offset;
            rows[k].leader_epoch = t->partitions[k]->leader_epoch;
            rows[k].metadata = t->partitions[k]->any_metadata.len > 0
                                   ? kafka_bytes(t->partitions[k]->any_metadata)
                                   : bytes_of(t->partitions[k]->metadata);
        }
    }
}

/* The coordinator was asked by name. If it found no topic with the requested id, the rows
 * get an error: its offsets would be those of a topic that was created again, and "no
 * offset" would reset a consumer. */
static void offset_fetch_check_ids(const struct kafka_offset_fetch_group *q,
                                   struct kafka_offset_fetch_group_result *out)
{
    for (size_t i = 0; i < q->n_topics; i++) {
        struct kafka_offset_fetch_topic_result *t = &out->topics[i];

        if (!uuid_is_zero(t->topic_id) && uuid_equal(t->topic_id, q->topics[i].topic_id))
            continue;
        t->topic_id = q->topics[i].topic_id;
        for (size_t k = 0; k < t->n_partitions; k++) {
            struct kafka_offset_fetch_partition_result *row = &t->partitions[k];

            row->offset = row->leader_epoch = -1;
            row->metadata = bytes_of("");
            if (!row->error)
                row->error = STATUS_UNKNOWN_TOPIC_ID;
        }
    }
}

/* No offsets. Version 1 has no place for an error but the partitions. */
static void tell_none(struct kafka_call *c, const struct kafka_offset_fetch_group *q,
                      struct kafka_offset_fetch_group_result *out)
{
    if (out->error && c->version >= WHOLE_ERROR)
        return;
    out->n_topics = q->n_topics;
    out->topics = KAFKA_ANSWER(offset_fetch_topic_result, c, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++) {
        const struct kafka_offset_fetch_topic *t = &q->topics[i];
        struct kafka_offset_fetch_partition_result *rows =
            KAFKA_ANSWER(offset_fetch_partition_result, c, t->n_partitions);

        out->topics[i].name = t->name;
        out->topics[i].topic_id = t->topic_id;
        out->topics[i].n_partitions = t->n_partitions;
        out->topics[i].partitions = rows;
        for (size_t k = 0; k < t->n_partitions; k++) {
            rows[k].partition = t->partitions[k];
            rows[k].offset = -1;
            rows[k].error = out->error;
        }
    }
}

static void tell_all(struct kafka_call *c)
{
    struct kafka_offset_fetch_response *out = KAFKA_ANSWER(offset_fetch_response, c, 1);
    const struct lookup *l = c->work;

    if (c->version >= SEVERAL_GROUPS) {
        out->groups = l->results;
        out->n_groups = l->count;
    } else {
        out->topics = l->results[0].topics;
        out->n_topics = l->results[0].n_topics;
        out->error = l->results[0].error;
    }
    kafka_answer(c, out);
}

static void on_offsets(struct kafka_call *c, struct kafka_ask *a);

static void offset_fetch_continue(struct kafka_call *c, size_t index)
{
    struct lookup *l = c->work;

    for (; index < l->count; index++) {
        if (l->requests[index] == NULL)
            continue;
        if (index == 0 || c->carrier->arena.used <= OFFSET_FETCH_BYTES_MAX) {
            kafka_ask(c, RPC_OFFSET_FETCH, &l->requests[index]->base, on_offsets)->index =
                index;
            return;
        }
        l->results[index].error = kafka_group_error(STATUS_TOO_MANY);
    }
    tell_all(c);
}

static void on_offsets(struct kafka_call *c, struct kafka_ask *a)
{
    struct lookup *l = c->work;
    struct kafka_offset_fetch_group_result *out = &l->results[a->index];

    /* A group that cannot exist has no offsets, as any that does not. */
    if (a->request.status != STATUS_INVALID_GROUP)
        out->error = kafka_group_error(a->request.status);
    if (a->request.status)
        tell_none(c, &l->groups[a->index], out);
    else
        tell_offsets(c, KAFKA_TOLD(Leat__OffsetFetchResponse, a), out);
    if (!a->request.status && c->version >= OFFSETS_BY_ID)
        offset_fetch_check_ids(&l->groups[a->index], out);
    offset_fetch_continue(c, a->index + 1);
}

/* The name by which the coordinator is asked, and authorizes; "" for an unknown id. Each
 * name is copied once, however often the request repeats its id. */
static char *offset_fetch_topic_name(struct kafka_call *c,
                                     const struct kafka_offset_fetch_topic *q)
{
    const struct bytes key = {q->topic_id.id, UUID_BYTES};
    struct lookup *l = c->work;
    const struct topic *topic;
    char *name;

    if (c->version < OFFSETS_BY_ID)
        return kafka_text(q->name);
    topic = image_topic_by_id(c->node->image, q->topic_id);
    if (topic == NULL)
        return kafka_text("");
    name = map_get(&l->names, key);
    if (name == NULL) {
        name = kafka_format(c, "%s", topic->name);
        CHECK(map_put(&l->names, key, name)); /* as must_alloc */
    }
    return name;
}

static Leat__OffsetFetchRequest *offset_fetch_translate(
    struct kafka_call *c, const struct kafka_offset_fetch_group *g)
{
    Leat__OffsetFetchRequest *m =
        KAFKA_NATIVE(Leat__OffsetFetchRequest, leat__offset_fetch_request, c);

    m->group = kafka_text(g->group_id);
    m->member_id = kafka_text(g->member_epoch >= 0 ? g->member_id : NULL);
    m->member_epoch = g->member_epoch;
    m->require_stable = KAFKA_BODY(offset_fetch_request, c)->require_stable;
    m->n_topics = g->n_topics;
    m->topics =
        KAFKA_NATIVES(Leat__TopicPartitions, leat__topic_partitions, c, g->n_topics);
    for (size_t i = 0; i < g->n_topics; i++) {
        m->topics[i]->topic = offset_fetch_topic_name(c, &g->topics[i]);
        m->topics[i]->partitions = g->topics[i].partitions;
        m->topics[i]->n_partitions = g->topics[i].n_partitions;
    }
    return m;
}

/* One group, as older versions ask for it. */
static struct kafka_offset_fetch_group *only_group(
    struct kafka_call *c, const struct kafka_offset_fetch_request *q)
{
    struct kafka_offset_fetch_group *g = kafka_alloc(c, sizeof *g);

    g->group_id = q->group_id;
    g->topics = q->topics;
    g->n_topics = q->n_topics;
    g->topics_is_null = q->topics_is_null;
    return g;
}

KAFKA_HANDLER(offset_fetch)
{
    const struct kafka_offset_fetch_request *q = KAFKA_BODY(offset_fetch_request, c);
    struct lookup *l = c->work = kafka_alloc(c, sizeof *l);
    bool several = c->version >= SEVERAL_GROUPS;

    if (q->n_groups > KAFKA_GROUP_ROWS_MAX) {
        kafka_hang_up(c, "the request names too many groups");
        return;
    }
    l->count = several ? q->n_groups : 1;
    l->groups = several ? q->groups : only_group(c, q);
    l->results = KAFKA_ANSWER(offset_fetch_group_result, c, l->count);
    l->requests = kafka_alloc(c, l->count * sizeof(Leat__OffsetFetchRequest *));
    map_init(&l->names);
    for (size_t i = 0; i < l->count; i++) {
        l->results[i].group_id = l->groups[i].group_id;
        /* Null asks for everything, nothing for nothing. */
        if (l->groups[i].n_topics > 0 || l->groups[i].topics_is_null)
            l->requests[i] = offset_fetch_translate(c, &l->groups[i]);
    }
    map_release(&l->names);
    offset_fetch_continue(c, 0);
}

/* ---- OffsetDelete --------------------------------------------------------------------
 */

static void on_forgotten(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_offset_delete_response *out = KAFKA_ANSWER(offset_delete_response, c, 1);
    const Leat__OffsetDeleteResponse *in;

    out->error = kafka_named_group_error(a->request.status);
    if (a->request.status) {
        kafka_answer(c, out);
        return;
    }
    in = KAFKA_TOLD(Leat__OffsetDeleteResponse, a);
    out->n_topics = in->n_topics;
    out->topics = KAFKA_ANSWER(offset_delete_topic_result, c, in->n_topics);
    for (size_t i = 0; i < in->n_topics; i++) {
        const Leat__OffsetCommitTopicResult *t = in->topics[i];
        struct kafka_offset_delete_partition_result *rows =
            KAFKA_ANSWER(offset_delete_partition_result, c, t->n_partitions);

        for (size_t k = 0; k < t->n_partitions; k++) {
            rows[k].partition = t->partitions[k]->partition;
            rows[k].error = kafka_group_error(t->partitions[k]->error);
        }
        out->topics[i] =
            (struct kafka_offset_delete_topic_result){t->name, t->n_partitions, rows};
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(offset_delete)
{
    const struct kafka_offset_delete_request *q = KAFKA_BODY(offset_delete_request, c);
    Leat__OffsetDeleteRequest *m =
        KAFKA_NATIVE(Leat__OffsetDeleteRequest, leat__offset_delete_request, c);

    m->group = kafka_text(q->group_id);
    m->n_topics = q->n_topics;
    m->topics =
        KAFKA_NATIVES(Leat__TopicPartitions, leat__topic_partitions, c, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++) {
        const struct kafka_offset_delete_topic *t = &q->topics[i];

        m->topics[i]->topic = kafka_text(t->name);
        m->topics[i]->n_partitions = t->n_partitions;
        m->topics[i]->partitions = kafka_alloc(c, t->n_partitions * sizeof(int32_t));
        for (size_t k = 0; k < t->n_partitions; k++)
            m->topics[i]->partitions[k] = t->partitions[k].partition;
    }
    kafka_ask(c, RPC_OFFSET_DELETE, &m->base, on_forgotten);
}
