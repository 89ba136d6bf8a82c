/* SPDX-License-Identifier: Apache-2.0
 *
 * Where to begin: first what the group has committed, then, if that is nothing, what
 * auto.offset.reset says. Shares that need the same are asked for together. */
#include "client/consumer/consumer.h"

#include "client/net/request_space.h"
#include "proto/base/check.h"

#include <stdlib.h>
#include <string.h>

/* One question under way. Shares that wait for its answer point to it. */
struct lookup {
    TAILQ_ENTRY(lookup) link;
    struct leat_consumer *consumer;
    struct call call;
};

static void look_later(leat_consumer *c)
{
    task_queue(consumer_engine(c), &c->lookup_task);
}

static void look_again(leat_consumer *c, enum conf_key pause)
{
    const int64_t at_ms = engine_now_ms() + conf_number(c->conf, pause);

    if (!timer_is_set(&c->lookup_timer) || c->lookup_timer.node.at_ms > at_ms)
        timer_set_at(consumer_engine(c), &c->lookup_timer, at_ms);
}

static void look_after_pause(leat_consumer *c)
{
    look_again(c, CONF_RETRY_BACKOFF);
}

void share_ask_nothing(struct share *s)
{
    s->asks_committed = NULL;
    s->asks_time = NULL;
}

/* From the position, which is known now. */
static void share_read(leat_consumer *c, struct share *s)
{
    s->stage = SHARE_READING;
    fetcher_seek(&c->fetcher, &s->source, s->progress.at.offset, s->progress.at.epoch);
}

static void share_look(leat_consumer *c, struct share *s, enum share_stage stage,
                       int64_t time_ms)
{
    s->stage = stage;
    s->time_ms = time_ms;
    s->lookup_since_ms = engine_now_ms();
    s->lookup_error = STATUS_OK;
    look_later(c);
}

/* `is_first`: nothing was committed or read before. */
static void share_look_as_configured(leat_consumer *c, struct share *s, bool is_first)
{
    const char *reset = conf_text(c->conf, CONF_AUTO_OFFSET_RESET);
    const bool is_latest = strcmp(reset, "latest") == 0;
    int64_t time_ms = LEAT_OFFSET_EARLIEST;

    if (is_latest && !(is_first && share_is_new(c, s)))
        time_ms = LEAT_OFFSET_LATEST;
    else if (reset[0] == '@')
        time_ms = strtoll(reset + 1, NULL, 10);
    progress_seek(&s->progress, -1);
    fetcher_seek(&c->fetcher, &s->source, -1, 0);
    s->keeps_start = is_latest || reset[0] == '@';
    share_look(c, s, strcmp(reset, "error") == 0 ? SHARE_NO_OFFSET : SHARE_TIME, time_ms);
}

/* A broker may refuse the offset that it has just listed. The pause comes before the
 * lookup, since the log's start may move meanwhile. */
void share_reset(leat_consumer *c, struct share *s)
{
    const int64_t earliest_ms = s->reset_ms + conf_number(c->conf, CONF_RETRY_BACKOFF);
    const int64_t now_ms = engine_now_ms();

    s->reset_ms = s->reset_ms > 0 && earliest_ms > now_ms ? earliest_ms : now_ms;
    share_look_as_configured(c, s, false);
}

void share_begin(leat_consumer *c, struct share *s, int64_t offset)
{
    /* Automatic commits never go back, but a start is no record that was worked on. */
    if (s->kept_start > 0 && s->progress.committed <= s->kept_start &&
        s->progress.committing <= s->kept_start) {
        progress_void_committed(&s->progress);
        s->rewound_sequence = c->commit_sequence;
    }
    if (s->stage == SHARE_NO_OFFSET)
        c->reported_code = 0; /* the next such partition is reported at once */
    s->asks_time = NULL;
    s->keeps_start = s->is_rewinding = false;
    s->kept_start = 0;
    s->told_end = -1;
    progress_seek(&s->progress, offset >= 0 ? offset : -1);
    fetcher_seek(&c->fetcher, &s->source, offset >= 0 ? offset : -1, 0);
    if (offset >= 0) {
        s->stage = SHARE_READING;
        look_later(c);
    } else if (offset != LEAT_OFFSET_COMMITTED) {
        share_look(c, s, SHARE_TIME, offset);
    } else if (c->grouped) {
        s->committed_known = false;
        s->asks_committed = NULL;
        share_look(c, s, SHARE_COMMITTED, 0);
    } else {
        share_look_as_configured(c, s, true);
    }
}

void share_follow_topic(leat_consumer *c, struct share *s)
{
    const bool known = !uuid_is_zero(s->topic_id);

    /* What a leaving share has done is committed to the topic that it was done in. */
    if (s->leaving || uuid_equal(s->topic_id, s->source.topic->id))
        return;
    if (s->returned_end > 0)
        share_report(c, s, STATUS_UNKNOWN_TOPIC_OR_PARTITION,
                     "the topic was deleted and created again; offsets of earlier "
                     "records are not valid in it");
    share_end_read(c, s);
    s->topic_id = s->source.topic->id;
    if (!known || s->stage == SHARE_ARRIVED)
        return;
    s->is_new = true;
    share_settle_sent(s);
    s->rewind_offset = -1;
    s->unsent_end = 0;
    progress_start(&s->progress, -1, -1);
    share_begin(c, s, LEAT_OFFSET_COMMITTED);
}

/* ---- answers ---- */

/* What a share was told: true if that was an answer to its question. */
static bool result_ok(struct lookup *l, struct share *s, int32_t error)
{
    struct leat_consumer *c = l->consumer;

    if (!error)
        return true;
    s->lookup_error = (enum status)error;
    if (status_retry(error) == STATUS_RETRY_REFRESH)
        cluster_refresh(&c->client->cluster);
    if (error == STATUS_UNKNOWN_TOPIC_OR_PARTITION || !status_is_retriable(error))
        consumer_report(c, (enum status)error, NULL, "look up", s->source.topic->name);
    return false;
}

static void committed_is(leat_consumer *c, struct share *s,
                         const Leat__OffsetFetchResult *r)
{
    const int64_t offset = r->offset;
    const int32_t epoch = r->leader_epoch;

    s->committed_known = true;
    s->progress.committed = offset >= 0 ? offset : -1;
    s->progress.committed_epoch = epoch;
    if (s->stage != SHARE_COMMITTED)
        return; /* sought meanwhile */
    if (offset < 0 && s->is_rewinding) {
        share_begin(c, s, s->rewind_offset);
        return;
    }
    if (offset < 0) {
        share_look_as_configured(c, s, true);
        return;
    }
    if (r->is_earliest) {
        share_look(c, s, SHARE_TIME, LEAT_OFFSET_EARLIEST);
        return;
    }
    share_note_committed(s, offset);
    progress_resume(&s->progress, offset, epoch > 0 ? epoch : 0);
    share_read(c, s);
}

static void share_start_at(leat_consumer *c, struct share *s,
                           const Leat__ListOffsetsResult *r)
{
    s->asks_time = NULL;
    progress_seek(&s->progress, r->offset);
    /* Without an epoch, a log that is cut below the position and grows again before the
     * first record is read would pass for the same one. */
    progress_set_epoch(&s->progress, r->previous_epoch > 0 ? r->previous_epoch : 0);
    share_read(c, s);
    if (s->keeps_start) {
        s->kept_start = r->offset;
        progress_keep_position(&s->progress);
        consumer_commit_soon(c);
    }
}

/* A coordinator that is ahead of our metadata, or behind it, may speak of another topic
 * of that name. */
static bool is_of_topic(const struct share *s, const Leat__OffsetFetchTopic *t)
{
    struct uuid id;

    return !uuid_from((struct bytes){t->topic_id.data, t->topic_id.len}, &id) ||
           uuid_is_zero(s->topic_id) || uuid_equal(id, s->topic_id);
}

static void committed_apply(struct lookup *l, const Leat__OffsetFetchResponse *m)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        const Leat__OffsetFetchTopic *t = m->topics[i];

        for (size_t k = 0; k < t->n_partitions; k++) {
            const Leat__OffsetFetchResult *r = t->partitions[k];
            struct share *s = consumer_share(l->consumer, t->name, r->partition);

            if (!s || s->asks_committed != l || !result_ok(l, s, r->error))
                continue;
            if (!is_of_topic(s, t)) {
                cluster_refresh(&l->consumer->client->cluster);
                continue;
            }
            s->asks_committed = NULL;
            committed_is(l->consumer, s, r);
        }
    }
}

static void times_apply(struct lookup *l, const Leat__ListOffsetsResponse *m)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        const Leat__ListOffsetsTopicResult *t = m->topics[i];

        for (size_t k = 0; k < t->n_partitions; k++) {
            const Leat__ListOffsetsResult *r = t->partitions[k];
            struct share *s = consumer_share(l->consumer, t->name, r->partition);

            if (!s || s->asks_time != l || !result_ok(l, s, r->error) || r->offset < 0)
                continue;
            share_start_at(l->consumer, s, r);
        }
    }
}

static void lookup_free(struct lookup *l)
{
    TAILQ_REMOVE(&l->consumer->lookups, l, link);
    call_release(&l->call);
    free(l);
}

/* Whoever got no answer asks again, after a pause. */
static void lookup_end(struct lookup *l, enum status why)
{
    struct leat_consumer *c = l->consumer;
    struct share *s;

    for (size_t i = 0; (s = map_next(&c->shares, &i));) {
        if (s->asks_committed != l && s->asks_time != l)
            continue;
        if (s->asks_committed == l)
            s->asks_committed = NULL;
        else
            s->asks_time = NULL;
        if (why)
            s->lookup_error = why;
        look_after_pause(c);
    }
    lookup_free(l);
}

static void lookup_done(struct call *call, const struct answer *answer)
{
    struct lookup *l = container_of(call, struct lookup, call);

    if (answer->status) {
        cluster_refresh(&l->consumer->client->cluster);
        /* FRAME_TOO_LARGE: the next request knows the broker's limit. */
        if (!status_is_retriable(answer->status) &&
            answer->status != STATUS_FRAME_TOO_LARGE)
            consumer_report(l->consumer, answer->status, answer->text, "look up offsets",
                            "");
    } else if (call->target == CALL_COORDINATOR) {
        committed_apply(l, (const Leat__OffsetFetchResponse *)answer->message);
    } else {
        times_apply(l, (const Leat__ListOffsetsResponse *)answer->message);
    }
    lookup_end(l, answer->status);
}

/* ---- questions ---- */

static struct lookup *lookup_new(leat_consumer *c)
{
    struct lookup *l = calloc(1, sizeof *l);

    if (!l)
        return NULL;
    if (call_init(&l->call, &c->client->cluster, lookup_done)) {
        free(l);
        return NULL;
    }
    l->consumer = c;
    TAILQ_INSERT_TAIL(&c->lookups, l, link);
    return l;
}

static int32_t share_leader(const struct share *s)
{
    const struct topic *t = s->source.topic;

    return s->source.partition < t->partition_count
               ? t->partitions[s->source.partition].leader
               : -1;
}

static bool needs_committed(const leat_consumer *c, const struct share *s)
{
    return c->grouped && !s->committed_known && !s->asks_committed && !s->leaving &&
           s->stage != SHARE_ARRIVED;
}

static bool needs_time(const struct share *s)
{
    return s->stage == SHARE_TIME && !s->asks_time && !s->leaving &&
           engine_now_ms() >= s->reset_ms;
}

static Leat__TopicPartitions *committed_topic(const struct share *s, struct arena *arena)
{
    Leat__TopicPartitions *t = arena_alloc(arena, sizeof *t);

    if (!t)
        return NULL;
    leat__topic_partitions__init(t);
    t->topic = s->source.topic->name;
    t->partitions = arena_alloc(arena, sizeof *t->partitions);
    if (!t->partitions)
        return NULL;
    t->partitions[t->n_partitions++] = s->source.partition;
    return t;
}

static enum status committed_ask(struct lookup *l, struct arena *arena,
                                 int64_t deadline_ms)
{
    Leat__OffsetFetchRequest m = LEAT__OFFSET_FETCH_REQUEST__INIT;
    struct leat_consumer *c = l->consumer;
    struct request_space space = request_space_of(&c->client->cluster, REQUEST_ROWS_MAX);
    struct share *s;

    m.group = (char *)conf_text(c->conf, CONF_GROUP_ID);
    /* At any isolation level: the previous owner's transaction may still commit. */
    m.require_stable = true;
    m.topics = arena_alloc(arena, c->shares.count * sizeof(void *));
    if (!m.topics)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; (s = map_next(&c->shares, &i));) {
        if (!needs_committed(c, s))
            continue;
        if (!request_space_take(&space, request_row_bytes(s->source.topic->name)))
            break;
        m.topics[m.n_topics] = committed_topic(s, arena);
        if (!m.topics[m.n_topics++])
            return STATUS_NO_MEMORY;
        s->asks_committed = l;
    }
    l->call.target = CALL_COORDINATOR;
    l->call.group = m.group;
    l->call.repeat = true;
    return call_start(&l->call, RPC_OFFSET_FETCH, &m.base, deadline_ms);
}

static Leat__ListOffsetsTopic *time_topic(const struct share *s, struct arena *arena)
{
    Leat__ListOffsetsTopic *t = arena_alloc(arena, sizeof *t);
    Leat__ListOffsetsPartition *p = arena_alloc(arena, sizeof *p);

    if (!t || !p)
        return NULL;
    leat__list_offsets_topic__init(t);
    leat__list_offsets_partition__init(p);
    t->name = s->source.topic->name;
    if (!uuid_is_zero(s->topic_id))
        t->topic_id = (ProtobufCBinaryData){UUID_BYTES, (uint8_t *)s->topic_id.id};
    t->partitions = arena_alloc(arena, sizeof(void *));
    if (!t->partitions)
        return NULL;
    p->partition = s->source.partition;
    p->timestamp_ms = s->time_ms;
    t->partitions[t->n_partitions++] = p;
    return t;
}

static enum status times_ask(struct lookup *l, int32_t leader, struct arena *arena,
                             int64_t deadline_ms)
{
    Leat__ListOffsetsRequest m = LEAT__LIST_OFFSETS_REQUEST__INIT;
    struct leat_consumer *c = l->consumer;
    struct request_space space = request_space_of(&c->client->cluster, REQUEST_ROWS_MAX);
    struct share *s;

    m.topics = arena_alloc(arena, c->shares.count * sizeof(void *));
    if (!m.topics)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; (s = map_next(&c->shares, &i));) {
        if (!needs_time(s) || share_leader(s) != leader)
            continue;
        if (!request_space_take(&space, request_row_bytes(s->source.topic->name)))
            break;
        m.topics[m.n_topics] = time_topic(s, arena);
        if (!m.topics[m.n_topics++])
            return STATUS_NO_MEMORY;
        s->asks_time = l;
    }
    m.read_committed = conf_reads_committed(c->conf);
    l->call.target = CALL_NODE;
    l->call.node = leader;
    l->call.once = true; /* the leader may be another one when we ask again */
    return call_start(&l->call, RPC_LIST_OFFSETS, &m.base, deadline_ms);
}

/* Ask for the shares that need the same, as many as fit: what is committed (`leader` -1),
 * or offsets that this leader knows. */
static void ask(leat_consumer *c, int32_t leader)
{
    const int64_t deadline_ms =
        engine_now_ms() + conf_number(c->conf, CONF_REQUEST_TIMEOUT);
    struct lookup *l = lookup_new(c);
    struct arena arena;
    enum status st;

    if (!l) {
        look_after_pause(c);
        return;
    }
    arena_init(&arena, 0);
    st = leader < 0 ? committed_ask(l, &arena, deadline_ms)
                    : times_ask(l, leader, &arena, deadline_ms);
    arena_release(&arena);
    if (st) {
        look_after_pause(c);
        lookup_end(l, st);
    }
}

/* A subscription waits for topics that do not exist yet; so does an assignment. */
static bool topics_missing(leat_consumer *c)
{
    bool missing = false;

    for (size_t i = 0; i < c->topic_count; i++) {
        const struct topic *t = is_pattern(c->topics[i])
                                    ? NULL
                                    : cluster_topic(&c->client->cluster, c->topics[i]);

        if (!t || !t->known || !t->status)
            continue;
        missing = true;
        consumer_report(c, t->status, NULL, "subscribe", t->name);
    }
    return missing;
}

/* A start position that is still unknown after request.timeout.ms is an error. */
static void share_watch_lookup(leat_consumer *c, const struct share *s, int64_t now_ms)
{
    const struct topic *t = s->source.topic;
    enum status why = s->lookup_error ? s->lookup_error : STATUS_TIMED_OUT;

    if (s->leaving || (s->stage != SHARE_COMMITTED && s->stage != SHARE_TIME) ||
        now_ms - s->lookup_since_ms < conf_number(c->conf, CONF_REQUEST_TIMEOUT))
        return;
    if (s->stage == SHARE_TIME && t->known && share_leader(s) < 0)
        why = s->source.partition < t->partition_count
                  ? STATUS_LEADER_NOT_AVAILABLE
                  : STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    share_report(c, s, why, "");
}

void consumer_lookup_task(struct engine_task *t)
{
    leat_consumer *c = container_of(t, leat_consumer, lookup_task);
    const int64_t now_ms = engine_now_ms();
    bool waiting = topics_missing(c);
    struct share *s;

    for (size_t i = 0; (s = map_next(&c->shares, &i));) {
        if (s->source.topic->known && s->source.topic->status) {
            waiting = true;
            consumer_report(c, s->source.topic->status, NULL, "read",
                            s->source.topic->name);
        }
        share_watch_lookup(c, s, now_ms);
        if (s->stage == SHARE_NO_OFFSET && !s->leaving) {
            waiting = true;
            share_report(c, s, STATUS_NO_OFFSET, "");
        }
        if (needs_committed(c, s))
            ask(c, -1);
        if (now_ms < s->reset_ms)
            look_after_pause(c);
        if (needs_time(s) && share_leader(s) < 0)
            waiting = true;
        else if (needs_time(s))
            ask(c, share_leader(s));
    }
    if (waiting)
        look_again(c, CONF_RETRY_BACKOFF_MAX);
    consumer_log_resets(c);
}

void consumer_lookup_timer(struct engine_timer *t)
{
    leat_consumer *c = container_of(t, leat_consumer, lookup_timer);
    struct share *s;
    bool stale = topics_missing(c);

    for (size_t i = 0; (s = map_next(&c->shares, &i));)
        stale = stale || share_leader(s) < 0;
    if (stale)
        cluster_refresh(&c->client->cluster);
    look_later(c);
}

void consumer_metadata(struct cluster_listener *l, enum status status)
{
    leat_consumer *c = container_of(l, leat_consumer, listener);
    const struct cluster *cluster = &c->client->cluster;
    struct share *s;

    /* The restart of one broker is no error: the request is repeated at another. */
    if (!status)
        consumer_known_update(c);
    else if (!status_is_retriable(status) || cluster->failures >= cluster->nodes.count)
        consumer_report(c, status, cluster->last_text, "metadata", "");
    for (size_t i = 0; (s = map_next(&c->shares, &i));)
        share_follow_topic(c, s);
    patterns_look(&c->patterns);
    look_later(c);
}

void lookup_cancel_all(leat_consumer *c)
{
    while (!TAILQ_EMPTY(&c->lookups)) {
        struct lookup *l = TAILQ_FIRST(&c->lookups);

        call_cancel(&l->call);
        lookup_end(l, STATUS_OK);
    }
}
