/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/consumer.h"

#include "client/consumer/past_reads.h"
#include "proto/base/check.h"
#include "proto/base/name.h"

#include <stdlib.h>
#include <string.h>

enum { REPORT_AGAIN_MS = 5000 };

struct engine *consumer_engine(const leat_consumer *c)
{
    return &c->client->engine;
}

static void forget_former(leat_consumer *c);

/* ---- who is inside ---- */

bool consumer_is_calling(const leat_consumer *c)
{
    return c->calling && pthread_equal(c->caller, pthread_self());
}

void consumer_begin_callback(leat_consumer *c)
{
    c->calling = true;
    c->caller = pthread_self();
    engine_unlock(consumer_engine(c));
}

void consumer_end_callback(leat_consumer *c)
{
    engine_lock(consumer_engine(c));
    c->calling = false;
}

int consumer_enter(leat_consumer *c, leat_error *error)
{
    int code = client_check(c->client, error);

    if (code)
        return code;
    engine_enter(consumer_engine(c));
    if (c->depth > 0 && !pthread_equal(c->owner, pthread_self()) &&
        !consumer_is_calling(c)) {
        engine_leave(consumer_engine(c));
        return error_set(error, LEAT_E_BAD_STATE, "another thread is using this consumer",
                         "consumer");
    }
    if (c->depth++ == 0) {
        c->owner = pthread_self();
        forget_former(c);
    }
    return LEAT_OK;
}

void consumer_exit(leat_consumer *c)
{
    struct engine *e = consumer_engine(c);

    c->depth--;
    if (c->evicted)
        engine_changed(e);
    engine_leave(e);
}

/* ---- what the next poll reports ---- */

void consumer_clear_fatal(leat_error *error)
{
    if (error && error->fatal) {
        error->retriable = true;
        error->fatal = false;
    }
}

void consumer_report(leat_consumer *c, enum status status, const char *text,
                     const char *where, const char *what)
{
    const int64_t now_ms = engine_now_ms();

    if (c->failed ||
        (c->reported_code == (int)status && now_ms < c->reported_ms + REPORT_AGAIN_MS))
        return;
    error_set(&c->error, (int)status, text, "%s%s%s", where, *what ? " " : "", what);
    consumer_clear_fatal(&c->error);
    c->failed = true;
    c->reported_code = (int)status;
    c->reported_ms = now_ms;
    notice_post(consumer_engine(c), &c->arrived);
    engine_changed(consumer_engine(c));
}

/* ---- shares ---- */

enum { SHARE_KEY_MAX = TOPIC_NAME_MAX + 1 + sizeof(int32_t) };

/* The topic's name, a NUL, the partition. Empty for what can be no topic's name. */
static struct bytes share_key(const char *topic, int32_t partition,
                              uint8_t out[static SHARE_KEY_MAX])
{
    const size_t len = topic ? strnlen(topic, TOPIC_NAME_MAX + 1) : 0;

    if (len == 0 || len > TOPIC_NAME_MAX)
        return (struct bytes){0};
    memcpy(out, topic, len);
    out[len] = 0;
    store_u32(out + len + 1, (uint32_t)partition);
    return (struct bytes){out, len + 1 + sizeof(int32_t)};
}

static bool share_is(const struct share *s, const char *topic, int32_t partition)
{
    return s->source.partition == partition && strcmp(s->source.topic->name, topic) == 0;
}

struct share *consumer_share(const leat_consumer *c, const char *topic, int32_t partition)
{
    uint8_t key[SHARE_KEY_MAX];

    if (c->out && topic && share_is(c->out, topic, partition))
        return c->out;
    return map_get(&c->shares, share_key(topic, partition, key));
}

struct share *consumer_add(leat_consumer *c, const char *topic, int32_t partition)
{
    struct topic *known = cluster_topic(&c->client->cluster, topic);
    uint8_t key_bytes[SHARE_KEY_MAX];
    const struct bytes key = share_key(topic, partition, key_bytes);
    struct share *s;

    if (!known || key.len == 0)
        return NULL;
    s = calloc(1, sizeof *s + key.len);
    if (!s)
        return NULL;
    memcpy(s->key_bytes, key.data, key.len);
    s->key = (struct bytes){s->key_bytes, key.len};
    if (!map_put(&c->shares, s->key, s)) {
        free(s);
        return NULL;
    }
    progress_start(&s->progress, -1, -1);
    s->topic_id = known->id;
    s->stage = SHARE_ARRIVED;
    s->rewind_offset = s->told_end = -1;
    fetcher_add(&c->fetcher, &s->source, known, partition);
    return s;
}

void share_end_read(leat_consumer *c, struct share *s)
{
    const int64_t position = s->progress.at.offset;

    if (s->returned_end > 0)
        past_reads_put(&c->past_reads, s->key,
                       (struct past_read){s->topic_id, position > s->returned_end
                                                           ? position
                                                           : s->returned_end});
    s->returned_end = 0;
}

/* An offset that the present read has reached is taken to be its own. */
struct uuid consumer_topic_of_offset(const leat_consumer *c, const leat_offset *o)
{
    const struct share *s = consumer_share(c, o->topic, o->partition);
    uint8_t key[SHARE_KEY_MAX];
    const struct past_read *past =
        past_reads_get(&c->past_reads, share_key(o->topic, o->partition, key));

    if (past && o->offset > 0 && o->offset <= past->end &&
        (!s || (o->offset > s->progress.at.offset && o->offset > s->returned_end)))
        return past->topic_id;
    return s ? s->topic_id : (struct uuid){0};
}

void consumer_remove(leat_consumer *c, struct share *s)
{
    c->has_lost_returned |= consumer_works_on(c, s);
    if (c->out == s) {
        c->out = NULL;
        c->out_since_ms = 0;
    }
    if (s->lost_to != 0)
        TAILQ_REMOVE(&c->losses, s, lost_link);
    if (s->has_queued_end)
        TAILQ_REMOVE(&c->ends, s, end_link);
    c->dropped_unsent |= s->unsent_end > 0;
    share_end_read(c, s);
    share_settle_sent(s);
    map_remove(&c->shares, s->key);
    topic_hold(s->source.topic);
    fetcher_remove(&c->fetcher, &s->source);
    SLIST_INSERT_HEAD(&c->former, s, former);
}

static void forget_former(leat_consumer *c)
{
    struct share *s;

    while ((s = SLIST_FIRST(&c->former))) {
        SLIST_REMOVE_HEAD(&c->former, former);
        topic_release(s->source.topic);
        free(s);
    }
}

static void consumer_patterns_failed(struct patterns *p, enum status why,
                                     const char *text)
{
    consumer_report(container_of(p, leat_consumer, patterns), why, text, "list topics",
                    "");
}

/* ---- life ---- */

static void close_attached(struct attachment *a, int timeout_ms);
static void bury(struct attachment *a);

static enum status timers_init(leat_consumer *c)
{
    struct engine *e = consumer_engine(c);
    enum status st;

    st = timer_init(e, &c->idle_timer, consumer_idle_timer);
    if (st)
        return st;
    st = timer_init(e, &c->commit_timer, consumer_commit_timer);
    if (st)
        goto fail_idle;
    st = timer_init(e, &c->lookup_timer, consumer_lookup_timer);
    if (st)
        goto fail_commit;
    return STATUS_OK;

fail_commit:
    timer_release(e, &c->commit_timer);
fail_idle:
    timer_release(e, &c->idle_timer);
    return st;
}

static void timers_release(leat_consumer *c)
{
    struct engine *e = consumer_engine(c);

    timer_release(e, &c->idle_timer);
    timer_release(e, &c->commit_timer);
    timer_release(e, &c->lookup_timer);
}

static void parts_init(leat_consumer *c)
{
    c->attachment.close = close_attached;
    c->attachment.bury = bury;
    map_init(&c->shares);
    map_init(&c->past_reads);
    map_init(&c->known);
    SLIST_INIT(&c->former);
    TAILQ_INIT(&c->losses);
    TAILQ_INIT(&c->ends);
    TAILQ_INIT(&c->commits);
    TAILQ_INIT(&c->lookups);
    atomic_init(&c->woken, false);
    notice_init(&c->rebalance, consumer_rebalance);
    notice_init(&c->arrived, consumer_arrived_notice);
    notice_init(&c->committed, consumer_committed_notice);
    task_init(&c->lookup_task, consumer_lookup_task);
    c->listener.changed = consumer_metadata;
    c->grouped = conf_text(c->conf, CONF_GROUP_ID)[0] != 0;
}

/* With the lock held. */
static enum status consumer_init(leat_consumer *c)
{
    struct cluster *cluster = &c->client->cluster;
    enum status st;

    parts_init(c);
    st = c->client->closing ? STATUS_CLOSED : timers_init(c);
    if (st)
        return st;
    st = membership_init(&c->membership, cluster, c->conf, &c->client->random);
    if (st)
        goto fail_timers;
    st = patterns_init(&c->patterns, cluster, consumer_matched);
    if (st)
        goto fail_membership;
    st = fetcher_init(&c->fetcher, cluster, c->conf);
    if (st)
        goto fail_patterns;
    consumer_membership(c);
    c->fetcher.arrived = consumer_arrived;
    consumer_watch_fetcher(c);
    c->patterns.failed = consumer_patterns_failed;
    cluster_listen(cluster, &c->listener);
    client_attach(c->client, &c->attachment);
    if (consumer_commits_by_itself(c))
        timer_set_at(consumer_engine(c), &c->commit_timer,
                     engine_now_ms() + conf_number(c->conf, CONF_AUTO_COMMIT_INTERVAL));
    return STATUS_OK;

fail_patterns:
    patterns_release(&c->patterns);
fail_membership:
    membership_release(&c->membership);
fail_timers:
    timers_release(c);
    return st;
}

leat_consumer *leat_consumer_open(leat_client *client, const leat_conf *conf,
                                  leat_error *error)
{
    leat_consumer *c;
    enum status st = STATUS_NO_MEMORY;

    if (client_check(client, error))
        return NULL;
    c = calloc(1, sizeof *c);
    if (!c)
        goto fail;
    c->client = client;
    c->conf = conf_copy(conf ? conf : client->conf);
    if (!c->conf)
        goto fail_consumer;
    engine_lock(&client->engine);
    st = consumer_init(c);
    engine_unlock(&client->engine);
    if (st)
        goto fail_conf;
    error_clear(error);
    return c;

fail_conf:
    leat_conf_free(c->conf);
fail_consumer:
    free(c);
fail:
    error_set(error, (int)st, NULL, "open consumer");
    return NULL;
}

void leat_consumer_on_rebalance(leat_consumer *c, leat_rebalance_fn *fn, void *arg)
{
    if (consumer_enter(c, NULL))
        return;
    c->on_rebalance = fn;
    c->on_rebalance_arg = arg;
    consumer_exit(c);
}

/* ---- close ---- */

static bool commit_is_finished(void *arg)
{
    const struct commit *commit = arg;

    return commit->finished;
}

static bool member_is_out(void *arg)
{
    const leat_consumer *c = arg;

    return c->membership.state == MEMBER_OUT;
}

/* What the program has done, for the last time. Lets go of the lock meanwhile. */
static int close_commit(leat_consumer *c, int64_t deadline_ms)
{
    struct engine *e = consumer_engine(c);
    struct commit *commit = NULL;
    int code;

    if (!consumer_commits_by_itself(c) || c->lost ||
        (c->topic_count > 0 && c->membership.state != MEMBER_IN))
        return LEAT_OK;
    if (commit_new(c, NULL, 0, true, false, &commit))
        return LEAT_E_NO_MEMORY;
    if (!commit)
        return LEAT_OK;
    commit->awaited = true;
    commit_start(commit, deadline_ms);
    engine_unlock(e);
    engine_wait_for(e, commit_is_finished, commit, deadline_ms);
    engine_lock(e);
    code = commit->finished ? commit->code : LEAT_E_TIMED_OUT;
    commit_free(commit);
    return code;
}

static int close_membership(leat_consumer *c, int64_t deadline_ms)
{
    struct engine *e = consumer_engine(c);
    bool out;

    if (c->membership.state == MEMBER_OUT)
        return LEAT_OK;
    membership_leave(&c->membership, false);
    engine_unlock(e);
    out = engine_wait_for(e, member_is_out, c, deadline_ms);
    engine_lock(e);
    return out ? LEAT_OK : LEAT_E_TIMED_OUT;
}

void consumer_forget_topics(leat_consumer *c)
{
    for (size_t i = 0; i < c->topic_count; i++)
        free(c->topics[i]);
    free(c->topics);
    free(c->wishes);
    patterns_clear(&c->patterns);
    consumer_known_clear(c);
    c->wishes = NULL;
    c->topics = NULL;
    c->topic_count = 0;
}

void consumer_remove_all(leat_consumer *c)
{
    struct share *s;

    for (size_t i = 0; (s = map_next(&c->shares, &i));)
        consumer_remove(c, s);
}

/* No callback of ours runs, on whatever thread. */
static bool is_quiet(void *arg)
{
    const leat_consumer *c = arg;
    const struct engine *e = consumer_engine(c);

    return !c->calling && !notice_is_running(e, &c->rebalance) &&
           !notice_is_running(e, &c->arrived) && !notice_is_running(e, &c->committed);
}

static bool is_deserted(void *arg)
{
    return ((const leat_consumer *)arg)->depth == 0 && is_quiet(arg);
}

/* Lets go of the lock meanwhile. */
static bool quiet_by(leat_consumer *c, int64_t deadline_ms)
{
    struct engine *e = consumer_engine(c);
    bool quiet;

    engine_unlock(e);
    quiet = engine_wait_for(e, is_quiet, c, deadline_ms);
    engine_lock(e);
    return quiet && is_quiet(c);
}

/* First whatever could wake us again, then what was woken. Leaves the engine. */
static void consumer_free(leat_consumer *c)
{
    struct engine *e = consumer_engine(c);
    struct commit *commit;

    membership_release(&c->membership);
    patterns_release(&c->patterns);
    cluster_unlisten(&c->client->cluster, &c->listener);
    consumer_remove_all(c);
    forget_former(c);
    lookup_cancel_all(c);
    timers_release(c);
    TAILQ_FOREACH (commit, &c->commits, link)
        commit_cancel(commit);
    task_cancel(e, &c->lookup_task);
    notice_cancel(e, &c->rebalance);
    notice_cancel(e, &c->arrived);
    notice_cancel(e, &c->committed);
    while ((commit = TAILQ_FIRST(&c->commits)))
        commit_free(commit);
    consumer_drop_current(c);
    engine_unlock(e);
    fetcher_release(&c->fetcher);
    map_release(&c->shares);
    past_reads_release(&c->past_reads);
    consumer_forget_topics(c);
    leat_conf_free(c->conf);
    free(c);
    engine_lock(e);
    engine_leave(e);
}

static void bury(struct attachment *a)
{
    leat_consumer *c = container_of(a, leat_consumer, attachment);

    engine_enter(consumer_engine(c));
    consumer_free(c);
}

/* Another thread is inside and does not come out, or another object's callback may still
 * ask: they find a consumer that does nothing any more. */
static void strand(leat_consumer *c, bool quiet)
{
    c->closing = c->silent = true;
    consumer_leave_all(c);
    if (c->membership.state != MEMBER_OUT)
        membership_leave(&c->membership, false);
    client_strand(c->client, &c->attachment, quiet);
}

static void close_attached(struct attachment *a, int timeout_ms)
{
    leat_consumer *c = container_of(a, leat_consumer, attachment);
    struct engine *e = consumer_engine(c);
    const int64_t deadline_ms = engine_deadline(timeout_ms);

    engine_lock(e);
    c->evicted = true;
    engine_unlock(e);
    engine_kick(e);
    if (engine_wait_for(e, is_deserted, c, deadline_ms)) {
        leat_consumer_close(c, engine_left_ms(deadline_ms));
        return;
    }
    engine_lock(e);
    strand(c, false);
    engine_unlock(e);
}

static bool has_parted(void *arg)
{
    return ((const leat_consumer *)arg)->parting == 0;
}

/* Tell the program, by a callback like any other. Lets go of the lock meanwhile. */
static void part(leat_consumer *c, enum leat_rebalance what, int64_t deadline_ms)
{
    struct engine *e = consumer_engine(c);

    if (!c->on_rebalance)
        return;
    c->parting = what;
    notice_post(e, &c->rebalance);
    engine_unlock(e);
    engine_wait_for(e, has_parted, c, deadline_ms);
    engine_lock(e);
    c->parting = 0;
}

/* Say good-bye: to the group, and to the program. Lets go of the lock meanwhile. */
static int take_leave(leat_consumer *c, int64_t deadline_ms)
{
    int code = close_commit(c, deadline_ms);
    int left;

    if (c->lost) {
        part(c, LEAT_LOST, deadline_ms);
    } else if (c->membership.state == MEMBER_IN) {
        consumer_leave_all(c);
        part(c, LEAT_REVOKED, deadline_ms);
        if (!code)
            code = close_commit(c, deadline_ms);
    }
    consumer_await_commits(c, deadline_ms);
    left = close_membership(c, deadline_ms);
    consumer_end_commits(c, deadline_ms);
    return code ? code : left;
}

int leat_consumer_close(leat_consumer *c, int timeout_ms)
{
    const int64_t deadline_ms = engine_deadline(timeout_ms);
    bool quiet;
    int code;

    if (!c)
        return LEAT_OK;
    code = client_check(c->client, NULL);
    if (!code && engine_is_dispatching(consumer_engine(c)))
        code = LEAT_E_BAD_STATE;
    if (!code)
        code = consumer_enter(c, NULL);
    if (code)
        return code;
    c->closing = true;
    code = quiet_by(c, deadline_ms) ? take_leave(c, deadline_ms) : LEAT_E_TIMED_OUT;
    quiet = quiet_by(c, deadline_ms);
    if (quiet && !c->client->closing) {
        client_detach(c->client, &c->attachment);
        consumer_free(c);
    } else {
        strand(c, quiet && !consumer_untold(c));
        consumer_exit(c);
    }
    return code;
}
