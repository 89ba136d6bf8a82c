/* SPDX-License-Identifier: Apache-2.0
 *
 * Commit: offsets of partitions that the member works on, answered once they are durable.
 * Commits of one group share its line, so many of them ride in one group commit. Kafka's
 * clients forget an offset by committing one below 0. */
#include "broker/core/group/lobby.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/permit.h"
#include "proto/base/mark.h"

#include <string.h>

static const Leat__OffsetCommitRequest *rows(const struct operation *op)
{
    return (const Leat__OffsetCommitRequest *)op->request->header;
}

static bool blank_topic(struct request *r, const Leat__OffsetTopic *q,
                        Leat__OffsetCommitTopicResult *t)
{
    t->name = q->name;
    t->partitions = ANSWER_ARRAY(Leat__OffsetCommitResult, leat__offset_commit_result, r,
                                 q->n_partitions);
    if (t->partitions == NULL)
        return false;
    for (; t->n_partitions < q->n_partitions; t->n_partitions++)
        t->partitions[t->n_partitions]->partition =
            q->partitions[t->n_partitions]->partition;
    return true;
}

/* The answer in the request's shape, all rows without error so far. */
static Leat__OffsetCommitResponse *blank(struct request *r,
                                         const Leat__OffsetCommitRequest *q)
{
    Leat__OffsetCommitResponse *a =
        ANSWER_NEW(Leat__OffsetCommitResponse, leat__offset_commit_response, r);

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

static struct bytes metadata_of(const Leat__OffsetPartition *row)
{
    return row->any_metadata.len > 0
               ? (struct bytes){row->any_metadata.data, row->any_metadata.len}
               : bytes_of(row->metadata);
}

/* `forgets`: it means something to commit an offset below 0. */
static enum status judge(const struct topic *t, const struct member *m, enum claim claim,
                         const Leat__OffsetPartition *row, bool forgets)
{
    struct topic_partition at;

    if (row->partition < 0 || row->partition >= t->partition_count)
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    at = (struct topic_partition){t->id, row->partition};
    if (m != NULL && !PLANT(21) && !member_may_commit(m, claim, &at))
        return STATUS_FENCED_MEMBER_EPOCH;
    if (row->offset < 0 && !forgets)
        return STATUS_OFFSET_OUT_OF_RANGE;
    if (metadata_of(row).len > GROUP_METADATA_MAX)
        return STATUS_OFFSET_METADATA_TOO_LARGE;
    return STATUS_OK;
}

static void add_row(struct operation *op, const struct topic *t,
                    const Leat__OffsetPartition *row, struct records *records)
{
    Leat__Group__Offset offset = LEAT__GROUP__OFFSET__INIT;
    struct bytes metadata = metadata_of(row);

    /* The first release's brokers would answer with what their clients cannot read. */
    if (op->c->o.image->level == LEVEL_OLDEST)
        metadata.len = bytes_text_len(metadata);
    offset.group = op->line->group;
    offset.partition = row->partition;
    offset.offset = row->offset;
    offset.leader_epoch = row->leader_epoch;
    offset.metadata = records_bytes(metadata);
    offset.committed_ms = op->c->now.wall_ms;
    offset.committer = rows(op)->member_id;
    offset.sequence = rows(op)->sequence;
    records_offset(records, &offset, t->id);
}

/* The member has committed there since: as if this one had come in time. */
static bool is_overtaken(const struct operation *op, const struct member *m,
                         const struct topic_partition *at)
{
    const struct committed *o = m != NULL ? group_offset(m->group, at) : NULL;

    return o != NULL && rows(op)->sequence > 0 && o->sequence > rows(op)->sequence &&
           strcmp(o->committer, m->id) == 0;
}

/* A commit that replaces an offset, with no more metadata, is never refused for the size
 * of the state. */
static bool commit_row_grows(const struct group *g, const struct topic_partition *at,
                             const Leat__OffsetPartition *row)
{
    const struct committed *o = g != NULL ? group_offset(g, at) : NULL;

    return o == NULL || metadata_of(row).len > o->metadata.len;
}

static void judge_topic(struct operation *op, const struct member *m,
                        const Leat__OffsetTopic *q, Leat__OffsetCommitTopicResult *a,
                        struct records *records, enum machine_growth *growth)
{
    const struct group *g = operation_group(op);
    const struct bytes id = {q->topic_id.data, q->topic_id.len};
    enum claim claim =
        m != NULL ? member_claim(m, rows(op)->member_epoch) : CLAIM_CURRENT;
    struct topic *t = NULL;
    const enum status found =
        permit_topic(op->request, op->c->o.image, bytes_of(q->name), id, &t);

    for (size_t i = 0; i < q->n_partitions; i++) {
        enum status st =
            found ? found
                  : judge(t, m, claim, q->partitions[i], m == NULL && rows(op)->classic);
        int32_t partition = q->partitions[i]->partition;

        a->partitions[i]->error = st;
        if (st != STATUS_OK ||
            is_overtaken(op, m, &(struct topic_partition){t->id, partition}))
            continue;
        if (q->partitions[i]->offset < 0) {
            records_remove_offset(records, op->line->group, t->id, partition);
            continue;
        }
        add_row(op, t, q->partitions[i], records);
        if (commit_row_grows(g, &(struct topic_partition){t->id, partition},
                             q->partitions[i]))
            *growth = GROWTH_STORED;
    }
}

static void committed(struct operation *op)
{
    operation_answer(op, op->request->work);
}

static void accept_rows(struct operation *op, const struct member *m)
{
    const Leat__OffsetCommitRequest *q = rows(op);
    Leat__OffsetCommitResponse *a = blank(op->request, q);
    bool is_new = operation_group(op) == NULL;
    struct records records;
    enum machine_growth growth = GROWTH_NONE;
    size_t accepted;

    if (a == NULL) {
        operation_answer(op, NULL);
        return;
    }
    records_init(&records);
    if (is_new)
        decide_group(op->line->group, "", op->c->now.wall_ms, &records);
    for (size_t i = 0; i < q->n_topics; i++)
        judge_topic(op, m, q->topics[i], a->topics[i], &records, &growth);
    op->request->work = a;
    accepted = records.count - is_new;
    if (!operation_admit(op, machine_batch_bytes(records.items, records.count), growth)) {
        records_release(&records);
        return;
    }
    metric_add(op->c->o.metrics, METRIC_COMMITS, accepted);
    if (accepted > 0) {
        operation_propose(op, &records, committed);
        return;
    }
    records_release(&records);
    committed(op);
}

/* Classic groups: the broker does not check that the member owns the partition. A commit
 * counts as a heartbeat, as some clients send none while they commit. */
static void start_classic(struct operation *op, const struct group *g)
{
    const Leat__OffsetCommitRequest *q = rows(op);
    bool gathers = lobby_gathers(lobby_find(op->c, g->name));
    struct member *m;
    enum status st = classic_may_commit(
        g, classic_phase(g, gathers),
        &(struct claimant){q->member_id, q->instance_id, q->member_epoch}, &m);

    if (st != STATUS_OK) {
        operation_refuse(op, st, NULL);
        return;
    }
    member_heard(op->c, m);
    accept_rows(op, NULL);
}

static void start_member(struct operation *op);

/* One that comes behind a newer one waits until that is applied, and then compares. */
static void accept_in_order(struct operation *op, struct member *m)
{
    int64_t sequence = rows(op)->sequence;

    if (sequence > 0 && sequence < m->sequence && !op->alone) {
        operation_stand_alone(op, start_member);
        return;
    }
    if (sequence > m->sequence)
        m->sequence = sequence;
    accept_rows(op, m);
}

static void start_member(struct operation *op)
{
    const struct group *g = operation_group(op);
    struct member *m = operation_member(op);

    if (PLANT(21))
        accept_rows(op, m);
    else if (g != NULL && group_is_classic(g))
        start_classic(op, g);
    else if (m == NULL)
        operation_refuse(op,
                         g == NULL && rows(op)->classic ? STATUS_ILLEGAL_GENERATION
                                                        : STATUS_UNKNOWN_MEMBER,
                         NULL);
    else if (member_claim(m, rows(op)->member_epoch) == CLAIM_FENCED)
        operation_refuse(op, STATUS_FENCED_MEMBER_EPOCH, NULL);
    else
        accept_in_order(op, m);
}

static void start_outside(struct operation *op)
{
    const struct group *g = operation_group(op);

    if (lobby_is_attended(op->c, op->line->group))
        operation_refuse(op, STATUS_NON_EMPTY_GROUP, NULL);
    else if (g == NULL && !coordinator_has_room(op->c))
        operation_refuse(op, STATUS_TOO_MANY,
                         "there are groups.max consumer groups already");
    else
        accept_rows(op, NULL);
}

static size_t count_rows(const Leat__OffsetCommitRequest *q)
{
    size_t n = 0;

    for (size_t i = 0; i < q->n_topics; i++)
        n += q->topics[i]->n_partitions;
    return n;
}

void request_commit(struct coordinator *c, struct request *r)
{
    const Leat__OffsetCommitRequest *q = (const Leat__OffsetCommitRequest *)r->header;
    bool outside = q->member_id[0] == '\0';

    if (!coordinator_takes_name(c, r, q->group))
        return;
    if (outside && q->member_epoch != -1)
        request_refuse(r, STATUS_UNKNOWN_MEMBER,
                       "a commit from outside of the group has member epoch -1");
    else if (count_rows(q) > (size_t)group_rows_max(q->group))
        request_refuse(r, STATUS_TOO_MANY, "a commit has at most %d partitions",
                       group_rows_max(q->group));
    else
        operation_begin(c, q->group, r, false, q->member_id,
                        outside ? start_outside : start_member);
}
