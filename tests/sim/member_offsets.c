/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/member_inner.h"

#include "proto/base/check.h"

#include <string.h>

/* ---- lists of partitions -------------------------------------------------------------
 */

void owned_add(struct owned_list *l, int topic, int32_t partition)
{
    Leat__TopicPartitions *row = l->count > 0 ? l->topics[l->count - 1] : NULL;

    topic_name(topic, l->names[topic]);
    if (row == NULL || row->topic != l->names[topic]) {
        row = l->topics[l->count++] = &l->rows[topic];
        leat__topic_partitions__init(row);
        row->topic = l->names[topic];
        row->partitions = l->numbers[topic];
    }
    row->partitions[row->n_partitions++] = partition;
}

struct portion *member_portion(struct member *m, const char *topic, int32_t partition)
{
    int t = topic[0] == 't' ? topic[1] - '0' : -1;

    CHECK(t >= 0 && t < TOPICS_MAX && partition >= 0 && partition < PARTITIONS_MAX);
    return &m->portions[t][partition];
}

struct portion *member_next_held(struct member *m, int *i)
{
    while (*i < TOPICS_MAX * PARTITIONS_MAX) {
        struct portion *p = &m->portions[*i / PARTITIONS_MAX][*i % PARTITIONS_MAX];

        ++*i;
        if (p->hold.on)
            return p;
    }
    return NULL;
}

/* ---- commits -------------------------------------------------------------------------
 */

bool portion_is_dirty(const struct portion *p)
{
    const struct client *c = p->page.client;
    const int t = p->page.topic;

    /* A topic that was created again may lack this partition, which is then never read.
     */
    if (c->topics[t].known && p->page.partition >= c->topics[t].count &&
        !uuid_equal(c->topics[t].id, p->id))
        return false;
    return p->begun && uuid_equal(p->page.id, p->id) && p->done > p->committed;
}

bool member_any(struct member *m, bool (*is_so)(const struct portion *p))
{
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;)
        if (is_so(p))
            return true;
    return false;
}

bool portion_made_commit(const struct portion *p, const struct commit *c)
{
    return p->hold.on && p->hold.life == c->life && p->hold.first == c->first;
}

static void was_committed(struct member *m, struct portion *p, enum status st)
{
    const struct commit *c = &p->commit;

    p->committing = false;
    crew_committed(m->crew, p->page.topic, p->page.partition, c, st);
    if (st)
        client_refresh(&m->client); /* the topic may be another one now */
    if (!st && portion_made_commit(p, c))
        p->committed = c->offset;
}

static void take_rows(struct member *m, const Leat__OffsetCommitResponse *r)
{
    for (size_t i = 0; i < r->n_topics; i++)
        for (size_t j = 0; j < r->topics[i]->n_partitions; j++) {
            const Leat__OffsetCommitResult *row = r->topics[i]->partitions[j];

            was_committed(m, member_portion(m, r->topics[i]->name, row->partition),
                          (enum status)row->error);
        }
}

/* The newest commit said all that there is to say about it. */
static bool is_said(const struct portion *p)
{
    return p->commit.life == p->hold.life && p->commit.first == p->hold.first &&
           p->commit.offset == p->done;
}

/* What is to go is committed once; if the group did not hear of it, again. */
static void on_committed(struct ask *a)
{
    struct member *m = container_of(a, struct member, book);
    const bool heard = a->status != STATUS_CLOSED && !status_is_retriable(a->status);
    struct arena arena;

    if (!a->status) {
        take_rows(m, answer_unpack(a, &arena));
        arena_release(&arena);
    }
    for (int i = 0; i < TOPICS_MAX * PARTITIONS_MAX; i++) {
        struct portion *p = &m->portions[i / PARTITIONS_MAX][i % PARTITIONS_MAX];

        if (p->committing)
            was_committed(m, p, a->status ? a->status : STATUS_PROTOCOL);
        if (p->leaving && heard && is_said(p))
            p->begun = false;
    }
    member_tell(m, "committed", m->epoch, (int64_t)a->status);
    if (a->status == STATUS_UNKNOWN_MEMBER || a->status == STATUS_FENCED_MEMBER_EPOCH)
        member_speak_in(m, 0); /* the next heartbeat tells why */
    member_write_in(m, member_soon(m));
}

void member_build_commit(struct member *m, struct commit_request *r)
{
    Leat__OffsetCommitRequest *q = &r->q;
    struct portion *p;

    leat__offset_commit_request__init(q);
    for (int i = 0; (p = member_next_held(m, &i)) != NULL;) {
        const int t = p->page.topic;
        Leat__OffsetTopic *topic = &r->topics[t];
        Leat__OffsetPartition *row = &r->rows[t][p->page.partition];

        if (!portion_is_dirty(p))
            continue;
        if (q->n_topics == 0 || r->topic_list[q->n_topics - 1] != topic) {
            leat__offset_topic__init(topic);
            topic_name(t, r->names[t]);
            r->ids[t] = p->id;
            topic->name = r->names[t];
            topic->topic_id = (ProtobufCBinaryData){UUID_BYTES, r->ids[t].id};
            topic->partitions = r->lists[t];
            r->topic_list[q->n_topics++] = topic;
        }
        topic->partitions[topic->n_partitions++] = row;
        leat__offset_partition__init(row);
        row->partition = p->page.partition;
        row->offset = p->done;
        row->leader_epoch = p->done_epoch > 0 ? p->done_epoch : -1;
    }
    q->group = CREW;
    q->member_id = memcpy(r->member_id, m->id, sizeof r->member_id);
    q->member_epoch = m->epoch;
    q->classic = m->speaks != SPEAKS_NATIVE;
    q->topics = r->topic_list;
}

static void commit(struct member *m)
{
    struct commit_request r;
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;) {
        if (!portion_is_dirty(p))
            continue;
        crew_commit(m->crew, p->page.topic, p->page.partition, &p->hold, p->done, NULL,
                    &p->commit);
        p->commit.is_numbered = m->speaks == SPEAKS_NATIVE && !m->uses_transactions;
        p->committing = true;
    }
    member_build_commit(m, &r);
    r.q.sequence = m->speaks == SPEAKS_NATIVE ? ++m->sequence : 0;
    member_ask(m, &m->book, RPC_OFFSET_COMMIT, m->coordinator, &r.q.base, on_committed);
}

/* ---- committed offsets ---------------------------------------------------------------
 */

/* Its offset is not known, or is that of a topic that is no more. */
static bool is_to_begin(const struct portion *p)
{
    return p->taken && !p->leaving && (!p->begun || !uuid_equal(p->page.id, p->id));
}

static void was_read(struct member *m, struct portion *p, int64_t offset, int32_t epoch)
{
    struct client *c = &m->client;
    const int t = p->page.topic;

    if (!p->hold.on || p->leaving || p->asked != p->hold.first || !c->topics[t].known)
        return;
    crew_read(m->crew, t, p->page.partition, &p->hold, offset);
    if (!is_to_begin(p))
        return;
    page_end(&p->page);
    p->begun = true;
    p->id = c->topics[t].id;
    p->committed = offset;
    p->done = offset < 0 ? 0 : offset;
    p->done_epoch = epoch;
    page_begin_at(&p->page, offset < 0 ? 0 : offset, epoch < 0 ? 0 : epoch);
}

static void on_read(struct ask *a)
{
    struct member *m = container_of(a, struct member, book);
    const Leat__OffsetFetchResponse *r;
    struct arena arena;

    m->last = a->status;
    if (a->status) {
        member_write_in(m, member_soon(m));
        return;
    }
    r = answer_unpack(a, &arena);
    for (size_t i = 0; i < r->n_topics; i++)
        for (size_t j = 0; j < r->topics[i]->n_partitions; j++) {
            const Leat__OffsetFetchResult *row = r->topics[i]->partitions[j];

            if (!row->error)
                was_read(m, member_portion(m, r->topics[i]->name, row->partition),
                         row->offset, row->leader_epoch);
        }
    arena_release(&arena);
    if (!member_any(m, portion_is_dirty) && !member_any(m, is_to_begin))
        m->agreed = member_world(m)->now;
    member_write_in(m, member_soon(m));
}

static void look(struct member *m)
{
    Leat__OffsetFetchRequest q = LEAT__OFFSET_FETCH_REQUEST__INIT;
    struct owned_list list = {.count = 0};
    struct portion *p;

    for (int i = 0; (p = member_next_held(m, &i)) != NULL;) {
        const int t = p->page.topic;

        p->asked = 0;
        if (!m->client.topics[t].known ||
            p->page.partition >= m->client.topics[t].count) {
            client_refresh(&m->client);
            continue;
        }
        p->asked = p->hold.first;
        owned_add(&list, t, p->page.partition);
    }
    q.group = CREW;
    q.require_stable = swarm_transactional_members(m->client.town->swarm) > 0;
    q.topics = list.topics;
    q.n_topics = list.count;
    if (list.count > 0)
        member_ask(m, &m->book, RPC_OFFSET_FETCH, m->coordinator, &q.base, on_read);
    else
        member_write_in(m, member_soon(m));
    if (list.count == 0 && !member_any(m, is_to_begin))
        m->agreed = member_world(m)->now;
}

static void on_described(struct ask *a)
{
    struct member *m = container_of(a, struct member, book);
    const Leat__GroupDescribeResponse *r;
    struct arena arena;

    if (!a->status) {
        r = answer_unpack(a, &arena);
        if (r->n_groups == 1 && strcmp(r->groups[0]->state, "stable") == 0 &&
            r->groups[0]->n_members == (size_t)m->client.town->swarm->members)
            m->stable = member_world(m)->now;
        arena_release(&arena);
    }
    member_write_in(m, member_soon(m));
}

static void describe(struct member *m)
{
    Leat__GroupDescribeRequest q = LEAT__GROUP_DESCRIBE_REQUEST__INIT;
    char name[] = CREW, *groups[] = {name};

    q.groups = groups;
    q.n_groups = 1;
    member_ask(m, &m->book, RPC_GROUP_DESCRIBE, m->coordinator, &q.base, on_described);
}

/* Giving up comes first, beginning second; by itself it commits every few seconds. In the
 * end it also asks what is committed, and how the group is, as an operator would. */
void member_write(struct event *e)
{
    struct member *m = container_of(e, struct member, write);
    const struct town *t = m->client.town;
    const bool hurries = member_any(m, portion_is_leaving) || m->quits || t->resting;

    if (ask_is_pending(&m->book) || member_is_still(m, e))
        return;
    if (m->stage != STAGE_IN || m->coordinator < 0) {
        member_write_in(m, member_soon(m));
    } else if (member_any(m, portion_is_dirty) && (!m->uses_transactions || t->resting) &&
               (hurries || t->world->now >= m->commits_at)) {
        m->commits_at =
            t->world->now + chance_log(&m->client.random, 100, 5000) * MILLISECOND;
        commit(m);
    } else if (member_any(m, is_to_begin)) {
        look(m);
    } else if (t->resting && chance_one_in(&m->client.random, 2)) {
        describe(m);
    } else if (t->resting) {
        look(m);
    } else {
        member_write_in(m, member_soon(m));
    }
}
