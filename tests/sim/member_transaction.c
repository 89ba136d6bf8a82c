/* SPDX-License-Identifier: Apache-2.0
 *
 * A member whose offsets are committed by a transactional producer (KIP-447). The
 * producer goes on with what it has taken, whatever happens to the member meanwhile. */
#include "tests/sim/member_inner.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

struct member_transaction {
    struct offset_source source;
    struct member *member;
    struct commit_request request;
    struct commit commits[TOPICS_MAX][PARTITIONS_MAX]; /* life 0: not in the request */
    struct uuid ids[TOPICS_MAX][PARTITIONS_MAX];
};

static struct member_transaction *member_transaction_of(struct offset_source *s)
{
    return container_of(s, struct member_transaction, source);
}

static const Leat__OffsetCommitRequest *member_transaction_take(struct offset_source *s,
                                                                struct sim_transaction *t)
{
    struct member_transaction *mt = member_transaction_of(s);
    struct member *m = mt->member;
    struct portion *p;

    if (m->stage != STAGE_IN || ask_is_pending(&m->book) ||
        !member_any(m, portion_is_dirty))
        return NULL;
    memset(mt->commits, 0, sizeof mt->commits);
    for (int i = 0; (p = member_next_held(m, &i)) != NULL;) {
        if (!portion_is_dirty(p))
            continue;
        mt->ids[p->page.topic][p->page.partition] = p->id;
        crew_commit(m->crew, p->page.topic, p->page.partition, &p->hold, p->done, t,
                    &mt->commits[p->page.topic][p->page.partition]);
    }
    member_build_commit(m, &mt->request);
    return &mt->request.q;
}

static void member_transaction_on_committed(struct offset_source *s)
{
    const struct member_transaction *mt = member_transaction_of(s);
    struct member *m = mt->member;

    MARK("a member commits offsets in a transaction");
    for (int t = 0; t < TOPICS_MAX; t++)
        for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
            const struct commit *c = &mt->commits[t][i];
            struct portion *p = &m->portions[t][i];

            if (c->life == 0)
                continue;
            crew_transaction_committed(m->crew, t, i, c, ask_is_pending(&m->book));
            if (portion_made_commit(p, c) && uuid_equal(p->id, mt->ids[t][i]) &&
                p->committed < c->offset)
                p->committed = c->offset;
        }
}

struct offset_source *member_use_transactions(struct member *m)
{
    struct member_transaction *mt = must_zalloc(sizeof *mt);

    m->uses_transactions = true;
    mt->member = m;
    mt->source =
        (struct offset_source){member_transaction_take, member_transaction_on_committed};
    return &mt->source;
}
