/* SPDX-License-Identifier: Apache-2.0
 *
 * The requests of a commit. One that is too large for a request is split into parts,
 * which are sent together so that all of them go ahead of a heartbeat that follows. */
#include "client/consumer/consumer.h"

#include "client/net/request_space.h"
#include "proto/base/check.h"

#include <stdio.h>
#include <string.h>

/* ---- requests ---- */

static Leat__OffsetTopic *offset_topic(const struct commit *commit, size_t i,
                                       struct arena *arena)
{
    const leat_offset *o = &commit->offsets[i];
    struct uuid *id = &commit->topic_ids[i];
    Leat__OffsetTopic *t = arena_alloc(arena, sizeof *t);
    Leat__OffsetPartition *p = arena_alloc(arena, sizeof *p);

    if (!t || !p)
        return NULL;
    leat__offset_topic__init(t);
    leat__offset_partition__init(p);
    t->name = (char *)o->topic;
    if (!uuid_is_zero(*id))
        t->topic_id = (ProtobufCBinaryData){UUID_BYTES, id->id};
    t->partitions = arena_alloc(arena, sizeof(void *));
    if (!t->partitions)
        return NULL;
    p->partition = o->partition;
    p->offset = o->offset;
    p->leader_epoch = commit->epochs[i];
    if (o->metadata)
        p->metadata = (char *)o->metadata;
    t->partitions[t->n_partitions++] = p;
    return t;
}

static enum status commit_part_send(struct commit_part *part)
{
    Leat__OffsetCommitRequest m = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    struct commit *commit = part->commit;
    const struct membership *member = &commit->consumer->membership;
    struct arena arena;
    enum status st = STATUS_OK;

    arena_init(&arena, 0);
    m.group = (char *)conf_text(commit->consumer->conf, CONF_GROUP_ID);
    m.transaction = commit->transaction;
    m.member_epoch = part->member_epoch = member->epoch;
    m.sequence = member->epoch >= 0 ? commit->sequence : 0;
    if (commit->transaction)
        m.sequence = commit->transaction_sequence;
    if (member->epoch >= 0)
        m.member_id = (char *)member->member_id;
    m.topics = arena_alloc(&arena, (part->end - part->begin) * sizeof(void *));
    if (!m.topics)
        st = STATUS_NO_MEMORY;
    for (size_t i = part->begin; i < part->end && !st; i++) {
        /* A transaction needs a result for each offset. */
        commit->offsets[i].code = commit->transaction ? LEAT_E_PROTOCOL : LEAT_OK;
        m.topics[m.n_topics] = offset_topic(commit, i, &arena);
        if (!m.topics[m.n_topics++])
            st = STATUS_NO_MEMORY;
    }
    part->call.target = CALL_COORDINATOR;
    part->call.group = m.group;
    part->call.repeat = true; /* the same offset twice is the same offset */
    if (!st)
        st = call_start(&part->call, RPC_OFFSET_COMMIT, &m.base, commit->deadline_ms);
    arena_release(&arena);
    return st;
}

enum status commit_send(struct commit *commit)
{
    enum status st = STATUS_OK;

    commit->text[0] = '\0';
    for (size_t i = 0; i < commit->part_count && !st; i++)
        st = commit_part_send(&commit->parts[i]);
    if (st)
        commit_cancel(commit);
    return st;
}

void commit_cancel(struct commit *commit)
{
    for (size_t i = 0; i < commit->part_count; i++)
        call_cancel(&commit->parts[i].call);
}

static const struct commit_part *commit_active_part(const struct commit *commit)
{
    for (size_t i = 0; i < commit->part_count; i++)
        if (call_is_active(&commit->parts[i].call))
            return &commit->parts[i];
    return NULL;
}

const char *commit_cause(const struct commit *commit)
{
    const struct commit_part *part = commit_active_part(commit);

    return part ? call_cause(&part->call) : "";
}

/* ---- answers ---- */

/* Results come in the order of the request; others are looked up. */
static void commit_part_read(struct commit_part *part,
                             const Leat__OffsetCommitResponse *m)
{
    struct commit *commit = part->commit;
    size_t next = part->begin;

    for (size_t i = 0; i < m->n_topics; i++) {
        const Leat__OffsetCommitTopicResult *t = m->topics[i];

        for (size_t k = 0; k < t->n_partitions; k++) {
            const Leat__OffsetCommitResult *r = t->partitions[k];
            size_t at = next++;

            if (at >= part->end || commit->offsets[at].partition != r->partition ||
                strcmp(commit->offsets[at].topic, t->name) != 0)
                at = commit_index(commit, t->name, r->partition);
            if (at >= part->begin && at < part->end)
                commit->offsets[at].code = r->error;
        }
    }
}

/* The group may have given us a new epoch while the commit was under way with the old
 * one: then it is sent again. */
static bool commit_part_is_overtaken(const struct commit_part *part, enum status st)
{
    const struct membership *m = &part->commit->consumer->membership;

    return (st == STATUS_FENCED_MEMBER_EPOCH || st == STATUS_ILLEGAL_GENERATION) &&
           m->state == MEMBER_IN && m->epoch != part->member_epoch;
}

static void commit_part_done(struct call *call, const struct answer *answer)
{
    struct commit_part *part = container_of(call, struct commit_part, call);
    struct commit *commit = part->commit;
    enum status st = answer->status;
    bool is_failed = st != STATUS_OK;

    if (!st)
        commit_part_read(part, (const Leat__OffsetCommitResponse *)answer->message);
    for (size_t i = part->begin; !st && i < part->end; i++)
        st = (enum status)commit->offsets[i].code;
    if (commit_part_is_overtaken(part, st)) {
        if (!commit_part_send(part))
            return;
        is_failed = true;
    }
    for (size_t i = part->begin; is_failed && i < part->end; i++)
        commit->offsets[i].code = (int)st;
    if (st && !commit->text[0])
        snprintf(commit->text, sizeof commit->text, "%s", answer->text);
    if (status_retry(st) == STATUS_RETRY_FATAL)
        membership_beat(&commit->consumer->membership);
    if (!commit_active_part(commit))
        commit_end(commit, STATUS_OK, commit->text);
}

/* ---- splitting ---- */

/* The end of the request that begins at `begin`. */
static size_t commit_part_end(const struct commit *commit, size_t begin)
{
    struct request_space space =
        request_space_of(&commit->consumer->client->cluster, REQUEST_ROWS_MAX);
    size_t end = begin;

    for (; end < commit->count; end++) {
        const leat_offset *o = &commit->offsets[end];

        if (!request_space_take(&space, request_row_bytes(o->topic) +
                                            (o->metadata ? strlen(o->metadata) : 0)))
            break;
    }
    return end;
}

enum status commit_parts_init(struct commit *commit)
{
    size_t count = 0;

    for (size_t at = 0; at < commit->count; count++)
        at = commit_part_end(commit, at);
    commit->parts = arena_alloc(&commit->memory, count * sizeof *commit->parts);
    if (!commit->parts)
        return STATUS_NO_MEMORY;
    for (size_t at = 0; at < commit->count; commit->part_count++) {
        struct commit_part *part = &commit->parts[commit->part_count];

        *part = (struct commit_part){
            .commit = commit, .begin = at, .end = commit_part_end(commit, at)};
        if (call_init(&part->call, &commit->consumer->client->cluster, commit_part_done))
            return STATUS_NO_MEMORY;
        at = part->end;
    }
    return STATUS_OK;
}

void commit_parts_release(struct commit *commit)
{
    for (size_t i = 0; i < commit->part_count; i++)
        call_release(&commit->parts[i].call);
}
