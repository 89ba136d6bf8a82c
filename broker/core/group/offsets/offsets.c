/* SPDX-License-Identifier: Apache-2.0
 *
 * Offset fetch: what is committed and applied, hence durable; answered at once. */
#include "broker/core/group/operation/limits.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/permit.h"
#include "broker/core/group/offsets/requests.h"
#include "broker/core/group/state/pending.h"
#include "proto/base/mark.h"

#include <string.h>

static bool tell_metadata(struct request *r, struct bytes metadata,
                          Leat__OffsetFetchResult *row)
{
    size_t text_len = bytes_text_len(metadata);

    row->metadata = arena_text(&r->arena, metadata.data, text_len);
    return row->metadata != NULL &&
           (text_len == metadata.len || answer_bytes(r, metadata, &row->any_metadata));
}

static Leat__OffsetFetchResult *row_of(struct request *r, int32_t partition,
                                       const struct committed *o)
{
    Leat__OffsetFetchResult *row = request_alloc(r, sizeof *row);

    if (row == NULL)
        return NULL;
    leat__offset_fetch_result__init(row);
    row->partition = partition;
    row->offset = -1;
    row->leader_epoch = -1;
    if (o == NULL)
        return row;
    row->offset = o->offset;
    row->is_earliest = strcmp(o->committer, COMMITTER_EARLIEST) == 0;
    row->leader_epoch = o->leader_epoch;
    row->committed_at_ms = o->committed_ms;
    return tell_metadata(r, o->metadata, row) ? row : NULL;
}

/* Of a partition that exists; `g` may be NULL. */
static Leat__OffsetFetchResult *offsets_stable_row(struct request *r,
                                                   const struct group *g,
                                                   struct topic_partition at)
{
    const bool is_unstable = g != NULL &&
                             REQUEST_AS(Leat__OffsetFetchRequest, r)->require_stable &&
                             pending_exists(g, &at) && !PLANT(55);
    Leat__OffsetFetchResult *row =
        row_of(r, at.partition, g == NULL || is_unstable ? NULL : group_offset(g, &at));

    if (row != NULL && is_unstable)
        row->error = STATUS_UNSTABLE_OFFSET_COMMIT;
    return row;
}

/* `topic` is NULL where there is none of that name. */
static Leat__OffsetFetchTopic *topic_of(struct request *r, const char *name,
                                        const struct topic *topic, size_t rows)
{
    Leat__OffsetFetchTopic *t = request_alloc(r, sizeof *t);

    if (t == NULL)
        return NULL;
    leat__offset_fetch_topic__init(t);
    t->name = answer_text(r, name);
    t->partitions = request_alloc(r, (rows + 1) * sizeof(Leat__OffsetFetchResult *));
    return t->name != NULL && t->partitions != NULL &&
                   (topic == NULL || answer_id(r, &topic->id, &t->topic_id))
               ? t
               : NULL;
}

static Leat__OffsetFetchTopic *asked(const struct coordinator *c, struct request *r,
                                     const struct group *g,
                                     const Leat__TopicPartitions *q)
{
    struct topic *topic = NULL;
    const enum status found =
        permit_topic(r, c->o.image, bytes_of(q->topic), (struct bytes){0}, &topic);
    Leat__OffsetFetchTopic *t = topic_of(r, q->topic, topic, q->n_partitions);

    for (size_t i = 0; t != NULL && i < q->n_partitions; i++) {
        int32_t partition = q->partitions[i];
        bool exists =
            topic != NULL && partition >= 0 && partition < topic->partition_count;

        t->partitions[i] =
            exists
                ? offsets_stable_row(r, g, (struct topic_partition){topic->id, partition})
                : row_of(r, partition, NULL);
        if (t->partitions[i] == NULL)
            return NULL;
        if (!exists)
            t->partitions[i]->error = found ? found : STATUS_UNKNOWN_TOPIC_OR_PARTITION;
        t->n_partitions++;
    }
    return t;
}

static bool fill_asked(const struct coordinator *c, struct request *r,
                       const struct group *g, const Leat__OffsetFetchRequest *q,
                       Leat__OffsetFetchResponse *a)
{
    a->topics = request_alloc(r, q->n_topics * sizeof(Leat__OffsetFetchTopic *));
    for (size_t i = 0; a->topics != NULL && i < q->n_topics; i++) {
        a->topics[i] = asked(c, r, g, q->topics[i]);
        if (a->topics[i] == NULL)
            return false;
        a->n_topics++;
    }
    return a->topics != NULL;
}

/* Sorted, so a topic's rows stand together. */
static bool fill_all(const struct coordinator *c, struct request *r,
                     const struct group *g, Leat__OffsetFetchResponse *a)
{
    const struct committed **list = committed_sorted(r, g);
    const size_t n = g->offsets.count;

    a->topics = request_alloc(r, (g->offsets_by_topic.count + 1) *
                                     sizeof(Leat__OffsetFetchTopic *));
    if (list == NULL || a->topics == NULL)
        return false;
    for (size_t first = 0, end = 0; first < n; first = end) {
        const struct topic *topic = image_topic_by_id(c->o.image, list[first]->at.topic);
        Leat__OffsetFetchTopic *t;

        while (end < n && uuid_equal(list[end]->at.topic, list[first]->at.topic))
            end++;
        if (topic == NULL || !permit_shows(r, ACL_TOPIC, bytes_of(topic->name)))
            continue;
        t = topic_of(r, topic->name, topic, end - first);
        if (t == NULL)
            return false;
        a->topics[a->n_topics++] = t;
        for (size_t i = first; i < end; i++) {
            t->partitions[t->n_partitions] = offsets_stable_row(r, g, list[i]->at);
            if (t->partitions[t->n_partitions++] == NULL)
                return false;
        }
    }
    return true;
}

static size_t count_asked(const Leat__OffsetFetchRequest *q)
{
    size_t n = 0;

    for (size_t i = 0; i < q->n_topics; i++)
        n += q->topics[i]->n_partitions;
    return n;
}

/* False: the request has been refused. */
static bool offsets_admit_member(struct request *r, const struct group *g)
{
    const Leat__OffsetFetchRequest *q = REQUEST_AS(Leat__OffsetFetchRequest, r);
    const struct member *m;

    if (g == NULL || !g->is_consumer || q->member_id[0] == '\0')
        return true;
    m = group_member(g, q->member_id);
    if (m != NULL && member_claim(m, q->member_epoch) != CLAIM_FENCED)
        return true;
    request_refuse(r, m != NULL ? STATUS_STALE_MEMBER_EPOCH : STATUS_UNKNOWN_MEMBER,
                   NULL);
    return false;
}

void request_offsets(struct coordinator *c, struct request *r)
{
    const Leat__OffsetFetchRequest *q = (const Leat__OffsetFetchRequest *)r->header;
    const struct group *g = groups_find(&c->groups, q->group);
    const size_t asked_count = count_asked(q);
    Leat__OffsetFetchResponse *a;
    bool filled = true;

    if (!coordinator_admit_name(r, q->group) || !offsets_admit_member(r, g) ||
        !limits_admit_partitions(c, r, NULL, asked_count))
        return;
    if (q->n_topics > 0)
        limits_reserve_rows(
            r, asked_count + (q->n_topics < asked_count ? q->n_topics : asked_count));
    else if (g != NULL)
        limits_reserve_rows(r, g->offsets.count + g->offsets_by_topic.count);
    a = request_alloc(r, sizeof *a);
    if (a != NULL) {
        leat__offset_fetch_response__init(a);
        if (q->n_topics > 0)
            filled = fill_asked(c, r, g, q, a);
        else if (g != NULL)
            filled = fill_all(c, r, g, a);
    }
    if (a != NULL && filled)
        request_answer(r, (ProtobufCMessage *)a);
    else
        limits_refuse_answer(r, "ask for the offsets of fewer partitions at a time");
}
