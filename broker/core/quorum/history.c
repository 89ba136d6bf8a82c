/* SPDX-License-Identifier: Apache-2.0
 *
 * Raft assumes that a voter's disk never forgets. A volume that is emptied or restored
 * from an old copy does, so a leader can lack committed records. This file detects that:
 * the vote of a restored voter does not count towards a majority, and a broker whose
 * committed records the leader lacks leaves the quorum instead of truncating its log. */
#include "broker/core/quorum/quorum_inner.h"

#include "broker/core/quorum/records.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

#include <stdio.h>

/* ---- what this log holds -------------------------------------------------------------
 */

void history_appended(struct quorum *q, int64_t offset, struct bytes record)
{
    struct broker_event event;
    struct term term;

    if (leader_change_unpack(record, &term)) {
        term.offset = offset;
        terms_append(&q->terms, term);
    } else if (q->terms.count > 0 && broker_event_unpack(record, &event)) {
        /* A controller decides nothing before its term's first record is committed. */
        const int64_t end = q->terms.list[q->terms.count - 1].offset + 1;

        if (end > q->proven_committed)
            q->proven_committed = end;
    }
}

int64_t history_committed_end(const struct quorum *q)
{
    const int64_t known[] = {q->raft.high_watermark, machine_applied(q->machine),
                             log_committed(quorum_log(q)), q->proven_committed};
    int64_t end = 0;

    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (known[i] > end)
            end = known[i];
    return end;
}

/* ---- conflicts -----------------------------------------------------------------------
 */

void history_describe(const struct quorum *q, Leat__QuorumFetchRequest *f)
{
    const int64_t committed = history_committed_end(q);
    const struct term *last = terms_find(&q->terms, f->last_epoch);
    const struct term *term = committed > 0 ? terms_at(&q->terms, committed - 1) : NULL;

    f->last_token = last != NULL ? last->token : 0;
    f->founding_token = committed > 0 ? q->terms.founding_token : 0;
    if (term == NULL)
        return;
    f->committed_end = committed;
    f->committed_epoch = term->epoch;
    f->committed_token = term->token;
}

bool history_conflicts(const struct quorum *q, const Leat__QuorumFetchRequest *f)
{
    const struct term *last = terms_find(&q->terms, f->last_epoch);

    CHECK(q->raft.role == RAFT_LEADER && f->epoch == q->raft.state.epoch);
    if (PLANT(28))
        return false;
    return tokens_differ(f->founding_token, q->terms.founding_token) ||
           (last != NULL && tokens_differ(f->last_token, last->token)) ||
           (f->committed_end > 0 &&
            terms_lack(&q->terms, log_end(quorum_log(q)), f->committed_epoch,
                       f->committed_token, f->committed_end));
}

void history_enter_conflict(struct quorum *q)
{
    char text[160];

    CHECK(q->raft.role == RAFT_FOLLOWER && !q->has_conflict);
    MARK("metadata conflicts with the leader's");
    snprintf(text, sizeof text,
             "broker %d leads epoch %d with a different history; this broker has "
             "committed metadata up to offset %lld",
             q->raft.leader, q->raft.state.epoch, (long long)history_committed_end(q));
    q->has_conflict = true;
    raft_forget_leader(&q->raft, q->now);
    q->o.on_conflict(q->o.ctx, text);
}

bool quorum_has_conflict(const struct quorum *q)
{
    return q->has_conflict;
}

/* ---- restored voters -----------------------------------------------------------------
 */

/* A broker becomes active only after it has applied its own registration, so its disk
 * then held the log up to there. */
struct registration_search {
    const struct raft_key *key;
    int64_t registered, served; /* offsets of registrations; -1: none */
};

static void history_search_record(void *ctx, int64_t offset, int32_t epoch,
                                  struct bytes record)
{
    struct registration_search *s = ctx;
    struct broker_event event;

    if (!broker_event_unpack(record, &event) || event.node_id != s->key->node_id)
        return;
    if (event.is_registration)
        s->registered = uuid_equal(event.directory, s->key->directory) ? offset : -1;
    else if (event.is_activation && s->registered > s->served)
        s->served = s->registered;
}

int64_t history_voter_end(const struct quorum *q, const struct raft_key *key)
{
    const struct image_broker *b = image_broker(q->o.image, key->node_id);
    struct registration_search s = {key, -1, -1};

    if (b != NULL && uuid_equal(b->directory, key->directory)) {
        s.registered = b->epoch;
        s.served = b->served_epoch > 0 ? b->served_epoch : -1;
    }
    machine_each_pending(q->machine, history_search_record, &s);
    return s.served + 1;
}
