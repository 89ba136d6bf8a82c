/* SPDX-License-Identifier: Apache-2.0
 *
 * The coordinator refuses offsets of partitions that a member does not own. It cannot see
 * that a transaction has results of a partition that was revoked, or revoked and assigned
 * again, before its offset was sent. The consumer detects that by `unsent_end`. */
#include "client/consumer/transaction_offsets.h"

#include "client/consumer/consumer.h"

#include <stdlib.h>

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
        if (s->progress.position >= 0)
            offsets[count++] = (leat_offset){.topic = s->source.topic->name,
                                             .partition = s->source.partition,
                                             .offset = s->progress.position};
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

        if (s && o->offset >= s->unsent_end)
            s->unsent_end = 0;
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
    if (s->leaving) {
        progress_seek(&s->progress, -1);
    } else if (s->first_read >= 0) {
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
