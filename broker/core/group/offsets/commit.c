/* SPDX-License-Identifier: Apache-2.0
 *
 * Commit: a member's offsets, answered once they are durable.
 * Commits of one group share its line, so many of them ride in one group commit. A large
 * one stands alone, and is written a batch at a time. Kafka's clients commit -2 to read
 * from the earliest record, and any other negative offset to remove the committed one. */
#include "broker/core/group/operation/limits.h"
#include "broker/core/group/operation/lobby.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/permit.h"
#include "proto/base/mark.h"
#include "broker/core/group/offsets/requests.h"
#include "broker/core/group/offsets/transactional.h"

#include <string.h>

enum { OFFSET_RECORD_BYTES = 96 }; /* at most, without names and metadata */

struct commit {
    Leat__OffsetCommitResponse *answer;
    bool by_member;    /* whose partitions the broker has assigned, and checks */
    bool has_searched; /* its partitions, for one of a deleted topic */
    bool holds_deleted_topic;
    size_t topic, row; /* the next one to judge */
};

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
static enum status judge(const struct topic *t, const struct member *m, int32_t epoch,
                         const Leat__OffsetPartition *row, bool forgets)
{
    struct topic_partition at;

    if (row->partition < 0 || row->partition >= t->partition_count)
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    at = (struct topic_partition){t->id, row->partition};
    if (m != NULL && !PLANT(21) && m->kind == MEMBER_CONSUMER && epoch < m->epoch &&
        partition_epochs_find(&m->owned_since, &at) > epoch)
        return STATUS_STALE_MEMBER_EPOCH;
    if (m != NULL && !PLANT(21) && m->kind != MEMBER_CONSUMER &&
        !member_may_commit(m, member_claim(m, epoch), &at))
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
    offset.group = op->line->key;
    offset.partition = row->partition;
    offset.offset = row->offset;
    offset.leader_epoch = row->leader_epoch;
    offset.metadata = records_bytes(metadata);
    offset.committed_ms = op->c->replica.now.wall_ms;
    offset.committer = rows(op)->member_id;
    offset.sequence = rows(op)->sequence;
    if (row->offset == OFFSET_QUERY_EARLIEST) {
        offset.offset = 0;
        offset.committer = (char *)COMMITTER_EARLIEST;
    }
    if (rows(op)->transaction != NULL)
        transactional_commit_add(records, op->request, &offset, t->id);
    else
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

static bool commit_share_has_deleted_topic(const struct image *image,
                                           const struct share *s)
{
    for (size_t i = 0; i < s->count; i++)
        if ((i == 0 || !uuid_equal(s->items[i].topic, s->items[i - 1].topic)) &&
            image_topic_by_id(image, s->items[i].topic) == NULL)
            return true;
    return false;
}

/* Clients commit before they release a deleted topic, by a name that may be a new
 * topic's, or with that one's id. Java's consumer retries UNKNOWN_TOPIC_OR_PARTITION, and
 * before a revocation STALE_MEMBER_EPOCH too, and meanwhile releases nothing. So members
 * with the consumer protocol get UNKNOWN_MEMBER_ID, which fails only that commit. */
static bool commit_may_mean_deleted_topic(struct operation *op, const struct member *m,
                                          const struct topic *t)
{
    struct commit *commit = op->work;

    if (!commit->has_searched)
        commit->holds_deleted_topic =
            commit_share_has_deleted_topic(op->c->o.image, &m->owned_since.partitions);
    commit->has_searched = true;
    return commit->holds_deleted_topic &&
           share_of_topic(&m->owned_since.partitions, t->id).count == 0;
}

/* A commit that replaces an offset, with no more metadata, is never refused for the size
 * of the state. */
static bool commit_row_grows(const struct group *g, const struct topic_partition *at,
                             const Leat__OffsetPartition *row)
{
    const struct committed *o = g != NULL ? group_offset(g, at) : NULL;

    return o == NULL || metadata_of(row).len > o->metadata.len;
}

/* Only a commit that stands alone is split: another one could come between its batches.
 */
static bool commit_batch_is_full(const struct operation *op,
                                 const struct records *records)
{
    return op->alone && records->arena.used >= GROUP_BATCH_BYTES;
}

/* Goes on in the current topic until it ends or the batch is full. The topic is looked up
 * for each batch, so that no offset follows the record of its removal. */
static void judge_topic(struct operation *op, struct records *records,
                        enum machine_growth *growth)
{
    struct commit *commit = op->work;
    const Leat__OffsetTopic *q = rows(op)->topics[commit->topic];
    Leat__OffsetCommitTopicResult *a = commit->answer->topics[commit->topic];
    const struct group *g = operation_group(op);
    const struct member *m = commit->by_member ? operation_member(op) : NULL;
    const struct bytes id = {q->topic_id.data, q->topic_id.len};
    /* A transaction must fail if its offsets are not stored. */
    const bool is_plain = rows(op)->transaction == NULL;
    const bool forgets =
        is_plain && rows(op)->classic && (m == NULL || m->kind == MEMBER_CONSUMER);
    struct topic *t = NULL;
    enum status found =
        permit_topic(op->request, op->c->o.image, bytes_of(q->name), id, &t);

    if (!found && m != NULL && commit_may_mean_deleted_topic(op, m, t))
        found = m->kind == MEMBER_CONSUMER ? STATUS_UNKNOWN_MEMBER
                                           : STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    while (commit->row < q->n_partitions) {
        const Leat__OffsetPartition *row = q->partitions[commit->row];
        const enum status st =
            found ? found : judge(t, m, rows(op)->member_epoch, row, forgets);
        struct topic_partition at;

        a->partitions[commit->row++]->error = st;
        if (st != STATUS_OK)
            continue;
        at = (struct topic_partition){t->id, row->partition};
        if (is_plain && is_overtaken(op, m, &at))
            continue;
        if (row->offset < 0 && row->offset != OFFSET_QUERY_EARLIEST) {
            records_remove_offset(records, op->line->key, t->id, row->partition);
        } else {
            add_row(op, t, row, records);
            if (commit_row_grows(g, &at, row))
                *growth = GROWTH_STORED;
            else if (!is_plain && *growth == GROWTH_NONE)
                *growth = GROWTH_MEMBERS; /* pending, as long as its transaction lasts */
        }
        if (commit_batch_is_full(op, records))
            return;
    }
    commit->topic++;
    commit->row = 0;
}

static void commit_next_batch(struct operation *op)
{
    const struct commit *commit = op->work;
    const bool is_new = operation_group(op) == NULL;
    enum machine_growth growth = GROWTH_NONE;
    struct records records;
    size_t accepted = 0;

    if (rows(op)->transaction != NULL && commit->topic < rows(op)->n_topics &&
        !transactional_commit_is_registered(op->request)) {
        operation_refuse(op, STATUS_COORDINATOR_LOADING, NULL);
        return;
    }
    records_init(&records);
    if (is_new)
        decide_group(op->line->key, "", op->c->replica.now.wall_ms, &records);
    while (commit->topic < rows(op)->n_topics &&
           (accepted == 0 || !commit_batch_is_full(op, &records))) {
        judge_topic(op, &records, &growth);
        accepted = records.count - is_new;
    }
    if (accepted == 0) {
        records_release(&records);
        operation_answer(op, &commit->answer->base);
    } else if (operation_admit(op, records.count,
                               machine_batch_bytes(records.items, records.count),
                               growth)) {
        metric_add(op->c->o.metrics, METRIC_COMMITS, accepted);
        operation_propose(op, &records, commit_next_batch);
    } else {
        records_release(&records);
    }
}

static void accept_rows(struct operation *op, const struct member *m)
{
    struct commit *commit = request_alloc(op->request, sizeof *commit);

    if (commit != NULL)
        commit->answer = blank(op->request, rows(op));
    if (commit == NULL || commit->answer == NULL) {
        operation_answer(op, NULL);
        return;
    }
    commit->by_member = m != NULL;
    op->work = commit;
    commit_next_batch(op);
}

/* The committer is refused for `status`. Kafka checks topics and partitions before the
 * committer, so its clients are told of a missing or forbidden one in that row. */
static void commit_refuse(struct operation *op, enum status status, const char *why)
{
    const Leat__OffsetCommitRequest *q = rows(op);
    Leat__OffsetCommitResponse *a = q->classic ? blank(op->request, q) : NULL;
    bool has_row_error = false;

    for (size_t i = 0; a != NULL && i < q->n_topics; i++) {
        const Leat__OffsetTopic *topic = q->topics[i];
        const struct bytes id = {topic->topic_id.data, topic->topic_id.len};
        struct topic *t = NULL;
        const enum status found =
            permit_topic(op->request, op->c->o.image, bytes_of(topic->name), id, &t);

        for (size_t k = 0; k < topic->n_partitions; k++) {
            Leat__OffsetCommitResult *row = a->topics[i]->partitions[k];
            enum status st = found;

            if (!st && (row->partition < 0 || row->partition >= t->partition_count))
                st = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
            has_row_error |= st != STATUS_OK;
            row->error = st ? st : status;
        }
    }
    if (has_row_error)
        operation_answer(op, &a->base);
    else
        operation_refuse(op, status, why != NULL ? "%s" : NULL, why);
}

/* Classic groups: the broker does not check that the member owns the partition. A commit
 * counts as a heartbeat, as some clients send none while they commit. */
static void start_classic(struct operation *op, const struct group *g)
{
    const Leat__OffsetCommitRequest *q = rows(op);
    bool gathers = lobby_gathers(lobby_find(op->c, g->name));
    struct member *m;
    enum status st = classic_may_commit(
        g,
        g->is_consumer || q->transaction != NULL ? PHASE_STABLE
                                                 : classic_phase(g, gathers),
        &(struct claimant){q->member_id, q->instance_id, q->member_epoch}, &m);

    if (st != STATUS_OK) {
        commit_refuse(op, st, NULL);
        return;
    }
    member_heard(op->c, m);
    accept_rows(op, NULL);
}

static void start_member(struct operation *op);

/* One that comes behind a newer one waits until that is applied, and then compares. */
static void accept_in_order(struct operation *op, struct member *m)
{
    /* In a transaction the producer numbers the requests: state/pending.h. */
    const int64_t sequence = rows(op)->transaction == NULL ? rows(op)->sequence : 0;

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
    else if (g != NULL &&
             (group_is_classic(g) || (m != NULL && m->kind == MEMBER_CONVERTED)))
        start_classic(op, g);
    else if (m == NULL)
        commit_refuse(op,
                      g == NULL && rows(op)->classic ? STATUS_ILLEGAL_GENERATION
                                                     : STATUS_UNKNOWN_MEMBER,
                      NULL);
    else if (m->kind == MEMBER_CONSUMER && rows(op)->lacks_member_epochs)
        commit_refuse(op, STATUS_UNSUPPORTED_VERSION, NULL);
    else if (m->kind == MEMBER_CONSUMER && rows(op)->member_epoch > m->epoch)
        commit_refuse(op, STATUS_STALE_MEMBER_EPOCH, NULL);
    else if (m->kind != MEMBER_CONSUMER &&
             member_claim(m, rows(op)->member_epoch) == CLAIM_FENCED)
        commit_refuse(op, STATUS_FENCED_MEMBER_EPOCH, NULL);
    else
        accept_in_order(op, m);
}

static void start_outside(struct operation *op)
{
    if (rows(op)->member_epoch != -1)
        commit_refuse(op, STATUS_UNKNOWN_MEMBER,
                      "a commit from outside of the group has member epoch -1");
    else if ((rows(op)->transaction == NULL || rows(op)->instance_id[0] != '\0') &&
             lobby_is_attended(op->c, op->line->key))
        commit_refuse(op, STATUS_NON_EMPTY_GROUP, NULL);
    else if (operation_group(op) != NULL || limits_admit_group(op))
        accept_rows(op, NULL);
}

void request_commit(struct coordinator *c, struct request *r)
{
    const Leat__OffsetCommitRequest *q = (const Leat__OffsetCommitRequest *)r->header;
    const size_t row_bytes =
        OFFSET_RECORD_BYTES + strlen(q->group) + strlen(q->member_id);
    size_t count = 0, bytes = 0;

    for (size_t i = 0; i < q->n_topics; i++) {
        count += q->topics[i]->n_partitions;
        for (size_t k = 0; k < q->topics[i]->n_partitions; k++)
            bytes += row_bytes + metadata_of(q->topics[i]->partitions[k]).len;
    }
    if (!coordinator_takes_name(c, r, q->group) ||
        !limits_admit_partitions(c, r, q->group, count))
        return;
    limits_reserve_rows(r, count);
    operation_begin(c, q->group, r, bytes > GROUP_BATCH_BYTES, q->member_id,
                    q->member_id[0] == '\0' ? start_outside : start_member);
}
