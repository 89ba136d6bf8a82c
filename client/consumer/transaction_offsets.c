/* SPDX-License-Identifier: Apache-2.0
 *
 * The coordinator refuses offsets of partitions that a member does not own. It cannot see
 * that a transaction has results of a partition that was revoked, or revoked and assigned
 * again, before its offset was sent. The consumer detects that by `unsent_end`. */
#include "client/consumer/transaction_offsets.h"

#include "client/consumer/consumer.h"

#include <stdatomic.h>
#include <stdlib.h>

struct transaction_outcome {
    atomic_size_t references;
    atomic_bool is_committed;
};

/* NULL without memory. */
static struct transaction_outcome *transaction_outcome_new(void)
{
    struct transaction_outcome *outcome = malloc(sizeof *outcome);

    if (outcome) {
        atomic_init(&outcome->references, 1);
        atomic_init(&outcome->is_committed, false);
    }
    return outcome;
}

static void transaction_outcome_unref(struct transaction_outcome *outcome)
{
    if (atomic_fetch_sub(&outcome->references, 1) == 1)
        free(outcome);
}

void transaction_outcome_end(struct transaction_outcome *outcome, bool is_committed)
{
    if (!outcome)
        return;
    atomic_store(&outcome->is_committed, is_committed);
    transaction_outcome_unref(outcome);
}

static bool share_sent_is_committed(const struct share *s)
{
    return s->sent_outcome && atomic_load(&s->sent_outcome->is_committed);
}

void share_settle_sent(struct share *s)
{
    if (share_sent_is_committed(s) && s->rewind_offset >= 0)
        s->rewind_offset = s->sent_offset;
    if (s->sent_outcome)
        transaction_outcome_unref(s->sent_outcome);
    s->sent_outcome = NULL;
}

void share_note_committed(struct share *s, int64_t offset)
{
    if (share_sent_is_committed(s))
        share_settle_sent(s);
    if (s->rewind_offset >= 0)
        s->rewind_offset = offset;
}

static void share_note_sent(struct share *s, int64_t offset,
                            struct transaction_outcome *outcome)
{
    share_settle_sent(s);
    atomic_fetch_add(&outcome->references, 1);
    s->sent_outcome = outcome;
    s->sent_offset = offset;
    if (offset >= s->unsent_end)
        s->unsent_end = 0;
}

static int consumer_check_unsent(leat_consumer *c, leat_error *error)
{
    if (!c->dropped_unsent)
        return LEAT_OK;
    c->dropped_unsent = false;
    return error_set(error, LEAT_E_NOT_ASSIGNED,
                     "a partition was revoked or reset after records of it were read",
                     "commit");
}

/* `*out` stays NULL if no position is known. */
static int commit_of_positions(leat_consumer *c, struct commit **out, leat_error *error)
{
    leat_offset *offsets = calloc(c->shares.count + 1, sizeof *offsets);
    const struct share *s;
    size_t count = 0;
    int code;

    if (!offsets)
        return error_set(error, LEAT_E_NO_MEMORY, NULL, "commit");
    for (size_t i = 0; (s = map_next(&c->shares, &i));) {
        if (s->progress.at.offset >= 0)
            offsets[count++] = (leat_offset){.topic = s->source.topic->name,
                                             .partition = s->source.partition,
                                             .offset = s->progress.at.offset};
        else if (s->unsent_end > 0)
            c->dropped_unsent = true;
    }
    code = count > 0 ? commit_ask(c, offsets, count, out, error) : LEAT_OK;
    free(offsets);
    return code;
}

/* It is never `started`, so it neither replaces plain commits nor waits for them. */
static int commit_in_transaction(struct commit *commit,
                                 struct transaction_offsets *request, leat_error *error)
{
    int code;

    commit->transaction = request->producer;
    commit->transaction_sequence = request->sequence;
    commit->deadline_ms = request->deadline_ms;
    commit->awaited = request->was_sent = true;
    code = (int)commit_send(commit);
    code = code ? error_set(error, code, NULL, "commit")
                : commit_await(commit, request->deadline_ms, error);
    for (size_t i = 0; !code && i < commit->count; i++) {
        const leat_offset *o = &commit->offsets[i];
        struct share *s = consumer_share(commit->consumer, o->topic, o->partition);

        if (s && share_is_of_topic(s, commit->topic_ids[i]))
            share_note_sent(s, o->offset, request->outcome);
    }
    commit_free(commit);
    return code;
}

int consumer_send_transaction_offsets(leat_consumer *c,
                                      struct transaction_offsets *request,
                                      leat_error *error)
{
    struct commit *commit = NULL;
    int code;

    if (!c || (request->count > 0 && !request->offsets))
        return error_set(error, LEAT_E_INVALID_ARGUMENT, NULL, "commit");
    if (!request->outcome)
        request->outcome = transaction_outcome_new();
    if (!request->outcome)
        return error_set(error, LEAT_E_NO_MEMORY, NULL, "commit");
    code = consumer_enter(c, error);
    if (code)
        return code;
    if (!c->grouped || consumer_commits_by_itself(c))
        code = error_set(error, LEAT_E_INVALID_ARGUMENT,
                         "the consumer needs a group.id and enable.auto.commit=false",
                         "commit");
    else if (request->count > 0)
        code = commit_ask(c, request->offsets, request->count, &commit, error);
    else
        code = commit_of_positions(c, &commit, error);
    if (commit)
        code = commit_in_transaction(commit, request, error);
    /* Last, because a rebalance may have been dispatched during the wait. */
    if (!code)
        code = consumer_check_unsent(c, error);
    consumer_exit(c);
    return code;
}

static void share_rewind(leat_consumer *c, struct share *s)
{
    s->unsent_end = 0;
    if (share_sent_is_committed(s))
        share_settle_sent(s);
    if (s->leaving) {
        progress_seek(&s->progress, -1);
    } else if (s->rewind_offset >= 0) {
        share_begin(c, s, LEAT_OFFSET_COMMITTED);
        s->is_rewinding = true;
    }
}

int leat_consumer_rewind(leat_consumer *c, leat_error *error)
{
    struct share *s;
    int code = consumer_enter(c, error);

    if (code)
        return code;
    code = c->grouped ? error_clear(error)
                      : error_set(error, LEAT_E_INVALID_ARGUMENT,
                                  "committed offsets need a group.id", "rewind");
    for (size_t i = 0; !code && (s = map_next(&c->shares, &i));)
        share_rewind(c, s);
    c->dropped_unsent = false;
    consumer_exit(c);
    return code;
}
