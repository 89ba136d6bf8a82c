/* SPDX-License-Identifier: Apache-2.0
 *
 * Commits: asked for by the program, by the clock, and before partitions are given up. */
#include "client/consumer/consumer.h"

#include "proto/base/check.h"
#include "proto/base/name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { COMMITS_MAX = 10000 }; /* that the program has not heard of */

/* ---- what is committed ---- */

/* `s` is the share that the offset is of, or NULL. */
static enum status offset_copy(struct commit *commit, const struct share *s,
                               const char *topic, int32_t partition, int64_t offset,
                               const char *metadata)
{
    leat_offset *o = &commit->offsets[commit->count];
    int32_t epoch;

    *o = (leat_offset){.partition = partition, .offset = offset};
    o->topic = commit->count > 0 && strcmp(o[-1].topic, topic) == 0
                   ? o[-1].topic
                   : arena_text(&commit->memory, topic, strlen(topic));
    if (!o->topic)
        return STATUS_NO_MEMORY;
    if (metadata) {
        o->metadata = arena_text(&commit->memory, metadata, strlen(metadata));
        if (!o->metadata)
            return STATUS_NO_MEMORY;
    }
    if (s)
        commit->topic_ids[commit->count] = s->topic_id;
    epoch = s ? progress_epoch_at(&s->progress, offset) : 0;
    commit->epochs[commit->count] = epoch > 0 ? epoch : -1;
    commit->count++;
    return STATUS_OK;
}

static enum status given_copy(struct commit *commit, const leat_offset *offsets,
                              size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const leat_offset *o = &offsets[i];

        if (!o->topic || !topic_name_is_valid(o->topic) || o->partition < 0 ||
            o->offset < 0 || (o->metadata && !bytes_are_text(bytes_of(o->metadata))))
            return STATUS_INVALID_ARGUMENT;
        if (offset_copy(commit, consumer_share(commit->consumer, o->topic, o->partition),
                        o->topic, o->partition, o->offset, o->metadata))
            return STATUS_NO_MEMORY;
        commit->topic_ids[commit->count - 1] =
            consumer_topic_of_offset(commit->consumer, o);
    }
    return STATUS_OK;
}

/* What is to be committed of a share; -1: nothing. */
static int64_t share_to_commit(const struct share *s, bool automatic, bool leaving)
{
    if ((leaving && !s->leaving) || (automatic && !s->committed_known))
        return -1;
    return progress_to_commit(&s->progress, automatic);
}

static size_t done_count(const leat_consumer *c, bool automatic, bool leaving)
{
    const struct share *s;
    size_t count = 0;

    for (size_t i = 0; (s = map_next(&c->shares, &i));)
        count += share_to_commit(s, automatic, leaving) >= 0;
    return count;
}

static enum status done_copy(struct commit *commit, bool automatic, bool leaving)
{
    const struct map *shares = &commit->consumer->shares;
    struct share *s;

    for (size_t i = 0; (s = map_next(shares, &i));) {
        const int64_t offset = share_to_commit(s, automatic, leaving);

        if (offset < 0)
            continue;
        if (offset_copy(commit, s, s->source.topic->name, s->source.partition, offset,
                        NULL))
            return STATUS_NO_MEMORY;
    }
    return STATUS_OK;
}

static int offset_order(const void *a, const void *b)
{
    const leat_offset *x = *(const leat_offset *const *)a;
    const leat_offset *y = *(const leat_offset *const *)b;
    const int names = x->topic == y->topic ? 0 : strcmp(x->topic, y->topic);

    return names ? names : (x->partition > y->partition) - (x->partition < y->partition);
}

static enum status commit_sort(struct commit *commit)
{
    commit->sorted = arena_alloc(&commit->memory, commit->count * sizeof(leat_offset *));
    if (!commit->sorted)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < commit->count; i++)
        commit->sorted[i] = &commit->offsets[i];
    qsort(commit->sorted, commit->count, sizeof(leat_offset *), offset_order);
    return STATUS_OK;
}

size_t commit_index(const struct commit *commit, const char *topic, int32_t partition)
{
    const leat_offset wanted = {.topic = topic, .partition = partition}, *key = &wanted;
    const leat_offset *const *found =
        bsearch(&key, commit->sorted, commit->count, sizeof(leat_offset *), offset_order);

    return found ? (size_t)(*found - commit->offsets) : commit->count;
}

static enum status commit_alloc(leat_consumer *c, size_t most, struct commit **out)
{
    struct commit *commit = calloc(1, sizeof *commit);

    if (!commit)
        return STATUS_NO_MEMORY;
    commit->consumer = c;
    arena_init(&commit->memory, 0);
    TAILQ_INSERT_TAIL(&c->commits, commit, link);
    c->commit_count++;
    commit->offsets = arena_zalloc(&commit->memory, (most + 1) * sizeof *commit->offsets);
    commit->topic_ids =
        arena_zalloc(&commit->memory, (most + 1) * sizeof *commit->topic_ids);
    commit->epochs = arena_zalloc(&commit->memory, (most + 1) * sizeof *commit->epochs);
    if (!commit->offsets || !commit->topic_ids || !commit->epochs) {
        commit_free(commit);
        return STATUS_NO_MEMORY;
    }
    *out = commit;
    return STATUS_OK;
}

void commit_free(struct commit *commit)
{
    leat_consumer *c = commit->consumer;
    struct commit *older;

    TAILQ_FOREACH (older, &c->commits, link) {
        if (older->heir != commit)
            continue;
        older->heir = NULL; /* on its own again */
        older->sent = false;
    }

    if (c->automatic == commit)
        c->automatic = NULL;
    TAILQ_REMOVE(&c->commits, commit, link);
    c->commit_count--;
    commit_parts_release(commit);
    arena_release(&commit->memory);
    free(commit);
}

enum status commit_new(leat_consumer *c, const leat_offset *offsets, size_t count,
                       bool automatic, bool leaving, struct commit **out)
{
    struct commit *commit;
    enum status st;

    st = commit_alloc(c, offsets ? count : done_count(c, automatic, leaving), &commit);
    if (st)
        return st;
    st = offsets ? given_copy(commit, offsets, count)
                 : done_copy(commit, automatic, leaving);
    if (!st && commit->count > 0)
        st = commit_sort(commit);
    if (!st)
        st = commit_parts_init(commit);
    if (st || commit->count == 0) {
        commit_free(commit);
        *out = NULL;
        return st;
    }
    *out = commit;
    return STATUS_OK;
}

/* ---- the end ---- */

bool share_is_of_topic(const struct share *s, struct uuid id)
{
    return uuid_is_zero(id) || uuid_equal(s->topic_id, id);
}

static void progress_follow(struct commit *commit, bool begin)
{
    for (size_t i = 0; i < commit->count; i++) {
        const leat_offset *o = &commit->offsets[i];
        struct share *s = consumer_share(commit->consumer, o->topic, o->partition);

        if (!s || !share_is_of_topic(s, commit->topic_ids[i]) ||
            commit->sequence <= s->rewound_sequence)
            continue;
        if (begin)
            progress_commit_begin(&s->progress, o->offset);
        else
            progress_commit_end(&s->progress, o->offset, commit->epochs[i], o->code == 0);
        if (!begin && o->code == 0)
            share_note_committed(s, o->offset);
    }
}

/* Where `b` speaks of the partition that is the `i`th of `a`; `b->count` if it does not.
 */
static size_t commit_find(const struct commit *b, const struct commit *a, size_t i)
{
    const size_t k = commit_index(b, a->offsets[i].topic, a->offsets[i].partition);

    return k < b->count && uuid_equal(a->topic_ids[i], b->topic_ids[k]) ? k : b->count;
}

static void commit_finish(struct commit *commit, enum status status, const char *text)
{
    struct engine *e = consumer_engine(commit->consumer);

    for (size_t i = 0; status && i < commit->count; i++)
        commit->offsets[i].code = (int)status;
    for (size_t i = 0; !status && i < commit->count; i++)
        status = (enum status)commit->offsets[i].code;
    commit->code = (int)status;
    if (text != commit->text)
        snprintf(commit->text, sizeof commit->text, "%s", text);
    commit->finished = true;
    progress_follow(commit, false);
    if (commit->done)
        commit->done(commit);
    else if (commit->fn)
        notice_post(e, &commit->consumer->committed);
    else if (!commit->awaited)
        commit_free(commit);
    engine_changed(e);
}

/* How many of the partitions of `older` the newer one speaks of, too. */
static size_t commits_overlap(const struct commit *newer, const struct commit *older)
{
    size_t common = 0;

    for (size_t i = 0; i < older->count; i++)
        common += commit_find(newer, older, i) < newer->count;
    return common;
}

static void share_outcome(const struct commit *newer, struct commit *older)
{
    for (size_t i = 0; i < older->count; i++)
        older->offsets[i].code = newer->offsets[commit_find(newer, older, i)].code;
}

static bool has_heritage(const struct commit *commit)
{
    const struct commit *older;

    TAILQ_FOREACH (older, &commit->consumer->commits, link)
        if (older->heir == commit)
            return true;
    return false;
}

/* It is through, and with it those whose place it has taken. */
void commit_end(struct commit *commit, enum status status, const char *text)
{
    leat_consumer *c = commit->consumer;
    struct commit *older, *next;

    for (older = TAILQ_FIRST(&c->commits); older != commit; older = next) {
        next = TAILQ_NEXT(older, link);
        if (older->heir != commit)
            continue;
        older->heir = NULL;
        share_outcome(commit, older);
        commit_finish(older, status, text);
    }
    commit_finish(commit, status, text);
    consumer_commits_go_on(c);
}

/* ---- one after the other ---- */

static bool is_open(const struct commit *commit)
{
    return commit->started && !commit->finished;
}

/* Something before it speaks of the same partitions, and has no heir. */
static bool is_blocked(const struct commit *commit)
{
    const struct commit *older;

    TAILQ_FOREACH (older, &commit->consumer->commits, link) {
        if (older == commit)
            return false;
        if (is_open(older) && !older->heir && commits_overlap(commit, older) > 0)
            return true;
    }
    return false;
}

static struct commit *next_in_turn(const leat_consumer *c)
{
    struct commit *commit;

    TAILQ_FOREACH (commit, &c->commits, link)
        if (is_open(commit) && !commit->sent && !commit->heir && !is_blocked(commit))
            return commit;
    return NULL;
}

void consumer_commits_go_on(leat_consumer *c)
{
    struct commit *commit;

    while ((commit = next_in_turn(c))) {
        enum status st = STATUS_TIMED_OUT;

        commit->sent = true;
        if (engine_now_ms() < commit->deadline_ms)
            st = commit_send(commit);
        if (st)
            commit_end(commit, st, "");
    }
}

/* Those before it that it makes superfluous, and the time that they had. Of what they
 * sent already nothing is repeated any more. */
static void inherit(struct commit *commit)
{
    struct commit *older;

    TAILQ_FOREACH (older, &commit->consumer->commits, link) {
        if (older == commit)
            return;
        if (!is_open(older) || commits_overlap(commit, older) < older->count)
            continue;
        commit_cancel(older);
        older->heir = commit;
        if (older->deadline_ms > commit->deadline_ms)
            commit->deadline_ms = older->deadline_ms;
    }
}

void commit_start(struct commit *commit, int64_t deadline_ms)
{
    commit->sequence = ++commit->consumer->commit_sequence;
    progress_follow(commit, true);
    commit->deadline_ms = deadline_ms;
    commit->started = true;
    inherit(commit);
    consumer_commits_go_on(commit->consumer);
}

/* ---- telling the program ---- */

struct commit *consumer_untold(const leat_consumer *c)
{
    struct commit *commit;

    TAILQ_FOREACH (commit, &c->commits, link)
        if (commit->finished && commit->fn)
            return commit;
    return NULL;
}

/* Lets go of the lock meanwhile. */
static void tell(leat_consumer *c, struct commit *commit)
{
    struct engine *e = consumer_engine(c);

    c->calling = true;
    c->caller = pthread_self();
    engine_unlock(e);
    commit->fn(commit->offsets, commit->count, commit->code, commit->arg);
    engine_lock(e);
    c->calling = false;
    commit_free(commit);
}

bool consumer_committed_notice(struct notice *n, int max, int *ran)
{
    leat_consumer *c = container_of(n, leat_consumer, committed);
    struct engine *e = consumer_engine(c);
    struct commit *commit;
    bool finished;

    engine_lock(e);
    for (int i = 0; i < max && !c->silent && (commit = consumer_untold(c)); i++) {
        tell(c, commit);
        ++*ran;
    }
    finished = c->silent || !consumer_untold(c);
    engine_unlock(e);
    return finished;
}

static bool all_through(void *arg)
{
    const leat_consumer *c = arg;
    const struct commit *commit;

    TAILQ_FOREACH (commit, &c->commits, link)
        if (commit->fn && !commit->finished)
            return false;
    return true;
}

void consumer_await_commits(leat_consumer *c, int64_t deadline_ms)
{
    struct engine *e = consumer_engine(c);

    engine_unlock(e);
    engine_wait_for(e, all_through, c, deadline_ms);
    engine_lock(e);
}

static bool all_told(void *arg)
{
    return !consumer_untold(arg);
}

void consumer_end_commits(leat_consumer *c, int64_t deadline_ms)
{
    struct engine *e = consumer_engine(c);
    struct commit *commit;

    c->ended = true;
    TAILQ_FOREACH (commit, &c->commits, link) {
        if (commit->finished || !commit->fn)
            continue;
        commit_cancel(commit);
        commit->finished = true;
        commit->code = LEAT_E_CLOSED;
    }
    if (!consumer_untold(c))
        return;
    notice_post(e, &c->committed);
    engine_unlock(e);
    engine_wait_for(e, all_told, c, deadline_ms);
    engine_lock(e);
}

/* ---- by the clock ---- */

bool consumer_commits_by_itself(const leat_consumer *c)
{
    return c->grouped && conf_number(c->conf, CONF_AUTO_COMMIT);
}

/* Nobody asked for it, so a failure is only told when it is not just a matter of time. */
static void automatic_done(struct commit *commit)
{
    leat_consumer *c = commit->consumer;

    if (c->commit_is_urgent)
        consumer_commit_soon(c);
    if (commit->code && !status_is_retriable(commit->code) &&
        status_retry(commit->code) != STATUS_RETRY_FATAL)
        consumer_report(commit->consumer, (enum status)commit->code, commit->text,
                        "commit", conf_text(commit->consumer->conf, CONF_GROUP_ID));
    commit_free(commit);
}

void consumer_commit_soon(leat_consumer *c)
{
    if (!consumer_commits_by_itself(c))
        return;
    c->commit_is_urgent = true;
    timer_set_at(consumer_engine(c), &c->commit_timer, engine_now_ms());
}

void consumer_commit_timer(struct engine_timer *t)
{
    leat_consumer *c = container_of(t, leat_consumer, commit_timer);
    const bool member = c->topic_count == 0 || c->membership.state == MEMBER_IN;

    timer_set_at(consumer_engine(c), t,
                 engine_now_ms() + conf_number(c->conf, CONF_AUTO_COMMIT_INTERVAL));
    if (c->automatic || c->step != REBALANCE_NONE || !member || c->lost || c->closing)
        return;
    c->commit_is_urgent = false;
    if (commit_new(c, NULL, 0, true, false, &c->automatic) || !c->automatic)
        return;
    c->automatic->done = automatic_done;
    commit_start(c->automatic,
                 engine_now_ms() + conf_number(c->conf, CONF_REQUEST_TIMEOUT));
}

/* ---- by the program ---- */

static bool commit_is_over(void *arg)
{
    const struct commit *commit = arg;

    return commit->finished || commit->consumer->evicted;
}

int commit_await(struct commit *commit, int64_t deadline_ms, leat_error *error)
{
    const char *group = conf_text(commit->consumer->conf, CONF_GROUP_ID);
    struct engine *e = consumer_engine(commit->consumer);

    engine_unlock(e);
    engine_wait_for(e, commit_is_over, commit, deadline_ms);
    engine_lock(e);
    if (!commit->finished)
        return error_set(error, LEAT_E_TIMED_OUT, commit_cause(commit), "commit %s",
                         group);
    if (!commit->code)
        return error_clear(error);
    error_set(error, commit->code, commit->text, "commit %s", group);
    if (commit->code == STATUS_UNKNOWN_MEMBER ||
        commit->code == STATUS_FENCED_MEMBER_EPOCH)
        consumer_clear_fatal(error);
    return commit->code;
}

int commit_ask(leat_consumer *c, const leat_offset *offsets, size_t count,
               struct commit **out, leat_error *error)
{
    enum status st;

    if (!c->grouped)
        return error_set(error, LEAT_E_INVALID_ARGUMENT, "commits need a group.id",
                         "commit");
    if (c->ended)
        return error_set(error, LEAT_E_CLOSED, NULL, "commit");
    if (c->lost)
        return error_set(error, LEAT_E_NOT_ASSIGNED, NULL, "commit");
    st = commit_new(c, count ? offsets : NULL, count, false, false, out);
    if (st)
        return error_set(error, (int)st, NULL, "commit");
    /* Between memberships we are nobody, and must not pass for an outsider. */
    if (*out && c->topic_count > 0 && c->membership.state != MEMBER_IN) {
        commit_free(*out);
        *out = NULL;
        return error_set(error, LEAT_E_NOT_ASSIGNED, NULL, "commit");
    }
    return error_clear(error);
}

/* After consumer_enter. */
static int commit_and_exit(leat_consumer *c, const leat_offset *offsets, size_t count,
                           int timeout_ms, leat_error *error)
{
    const int64_t deadline_ms = engine_deadline(timeout_ms);
    struct commit *commit = NULL;
    int code = commit_ask(c, offsets, count, &commit, error);

    if (!code && commit) {
        commit->awaited = true;
        commit_start(commit, deadline_ms);
        code = commit_await(commit, deadline_ms, error);
        commit->awaited = false; /* with heritage it goes on by itself */
        if (commit->finished) {
            commit_free(commit);
        } else if (!has_heritage(commit)) {
            commit_cancel(commit);
            commit_end(commit, STATUS_TIMED_OUT, "");
        }
    }
    consumer_exit(c);
    return code;
}

int leat_consumer_commit(leat_consumer *c, const leat_offset *offsets, size_t count,
                         int timeout_ms, leat_error *error)
{
    const int code = consumer_enter(c, error);

    return code ? code : commit_and_exit(c, offsets, count, timeout_ms, error);
}

int leat_consumer_commit_returned(leat_consumer *c, int timeout_ms, leat_error *error)
{
    const int code = consumer_enter(c, error);

    if (code)
        return code;
    if (c->has_lost_returned) {
        consumer_exit(c);
        return error_set(
            error, LEAT_E_NOT_ASSIGNED,
            "the partition was taken away; its records will be delivered again",
            "commit");
    }
    consumer_finish(c);
    return commit_and_exit(c, NULL, 0, timeout_ms, error);
}

static void nothing_committed(const leat_offset *offsets, size_t count, int code,
                              void *arg)
{
}

int leat_consumer_commit_async(leat_consumer *c, const leat_offset *offsets, size_t count,
                               leat_commit_fn *committed, void *arg)
{
    struct commit *commit = NULL;
    int code = consumer_enter(c, NULL);

    if (code)
        return code;
    code = c->commit_count < COMMITS_MAX ? commit_ask(c, offsets, count, &commit, NULL)
                                         : LEAT_E_QUEUE_FULL;
    /* With nothing to commit the callback still runs, so an empty one is made. */
    if (!code && !commit)
        code = (int)commit_alloc(c, 0, &commit);
    if (!code) {
        commit->fn = committed ? committed : nothing_committed;
        commit->arg = arg;
        if (commit->count > 0)
            commit_start(commit,
                         engine_now_ms() + conf_number(c->conf, CONF_REQUEST_TIMEOUT));
        else
            commit_finish(commit, STATUS_OK, "");
    }
    consumer_exit(c);
    return code;
}
