/* SPDX-License-Identifier: Apache-2.0 */
#include "client/producer/producer.h"

#include "client/net/security.h"
#include "proto/base/check.h"
#include "proto/base/murmur2.h"
#include "proto/base/name.h"

#include <stdio.h>
#include <string.h>

/* The cluster may be told of a new topic a moment before its brokers are. */
enum { MISSES_MAX = 3, TOPIC_IDLE_MS = 60 * 1000 };
/* A batch that may be stored waits longer, for its leader to confirm a deletion. */
enum { MISSES_IN_DOUBT_MAX = 15 };

/* ---- topics ---- */

struct lanes *producer_lanes(struct leat_producer *p, const char *name)
{
    struct lanes *t = p->last;
    struct topic *topic;

    if (t != NULL && strcmp(t->name, name) == 0)
        return t;
    t = map_get(&p->topics, bytes_of(name));
    if (t != NULL)
        return p->last = t;
    topic = topic_name_is_valid(name) ? cluster_topic(&p->client->cluster, name) : NULL;
    t = topic != NULL ? lanes_new(&p->accumulator, name) : NULL;
    if (t == NULL)
        return NULL;
    if ((topic->known && !topic->status && lanes_grow(t, topic->partition_count)) ||
        !map_put(&p->topics, bytes_of(t->name), t)) {
        lanes_free(t);
        return NULL;
    }
    return p->last = t;
}

bool lanes_unsettled(const struct lanes *t)
{
    return t->count == 0 || t->moving != NULL || !TAILQ_EMPTY(&t->stage);
}

/* Records without a key stay together until a batch is full or has left. */
static int32_t stick(struct leat_producer *p, struct lanes *t)
{
    size_t open = lane_open_bytes(t->at[t->sticky]);

    if (open == 0 || open >= p->accumulator.batch_bytes)
        t->sticky = (t->sticky + 1) % t->count;
    return t->sticky;
}

int32_t producer_pick(struct leat_producer *p, struct lanes *t, struct bytes key)
{
    CHECK(t->count > 0);
    if (key.data == NULL)
        return stick(p, t);
    return murmur2_partition(key.data, key.len, t->count);
}

/* ---- into a lane ---- */

static void wake_by(struct leat_producer *p, int64_t at_ms)
{
    if (!timer_is_set(&p->timer) || at_ms < p->timer.node.at_ms)
        timer_set_at(&p->client->engine, &p->timer, at_ms);
}

enum status producer_append(struct leat_producer *p, struct lane *lane,
                            const struct item *item, int64_t opened_ms)
{
    struct parcel *opened;
    enum status st = accumulator_append(&p->accumulator, lane, item, &opened);

    if (st)
        return st;
    if (lane->queue == &p->accumulator.lingering &&
        (opened != NULL || lane_open_bytes(lane) >= p->accumulator.batch_bytes))
        lane_touch(lane);
    if (opened != NULL) {
        opened->opened_ms = opened_ms > 0 ? opened_ms : engine_now_ms();
        if (lane->sending)
            return STATUS_OK; /* the answer will look at what has gathered */
        if (p->linger_ms > 0 && opened == lane_first(lane) && !p->closing &&
            opened->opened_ms > p->flush_ms)
            wake_by(p, opened->opened_ms + p->linger_ms);
        else
            task_queue(&p->client->engine, &p->task);
    } else if (!lane->sending && lane_open_bytes(lane) >= p->accumulator.batch_bytes) {
        task_queue(&p->client->engine, &p->task);
    }
    return STATUS_OK;
}

/* ---- the stage ---- */

enum status producer_stage(struct leat_producer *p, struct lanes *t, int32_t partition,
                           const struct item *item)
{
    struct staged *s = staged_new(&p->accumulator, t, partition, item);

    if (s == NULL)
        return STATUS_NO_MEMORY;
    s->staged_ms = engine_now_ms();
    if (s->ticket != NULL)
        s->ticket->staged = s;
    if (t->count == 0)
        cluster_ask(&p->client->cluster, t->name);
    wake_by(p, s->staged_ms + p->delivery_ms);
    return STATUS_OK;
}

/* Records are staged because the metadata do not come: that is why their time ran out, or
 * why they were given up before. */
void producer_why(const struct leat_producer *p, int code, char out[static PARCEL_TEXT])
{
    const struct cluster *c = &p->client->cluster;

    out[0] = '\0';
    if (code == LEAT_E_TIMED_OUT || security_has_refused(code))
        snprintf(out, PARCEL_TEXT, "%.*s", PARCEL_TEXT - 1, c->last_text);
}

/* `s` is in no list. */
static void fail_staged(struct leat_producer *p, struct staged *s, int code)
{
    struct ticket *ticket = s->ticket;

    s->code = code;
    producer_transaction_fail(p, code, s->topic->name, "");
    p->client->records.failed++;
    if (ticket != NULL) {
        ticket->staged = NULL;
        ticket->done = true;
        ticket->code = code;
        ticket->partition = s->partition;
        ticket->offset = -1;
        producer_why(p, code, ticket->text);
    }
    if (ticket == NULL && p->delivered == NULL && s->arg != &entry_silent)
        p->untold++;
    if (ticket != NULL || p->delivered == NULL || s->arg == &entry_silent) {
        staged_free(&p->accumulator, s);
        producer_freed(p);
        return;
    }
    TAILQ_INSERT_TAIL(&p->failed, s, link);
    notice_post(&p->client->engine, &p->failed_notice);
}

void producer_fail_staged(struct leat_producer *p, struct lanes *t, int64_t before_ms,
                          int code)
{
    struct staged *s;

    while ((s = TAILQ_FIRST(&t->stage)) != NULL && s->staged_ms < before_ms) {
        TAILQ_REMOVE(&t->stage, s, link);
        fail_staged(p, s, code);
    }
}

/* The program's partitioner is called without the lock. */
static int32_t ask_partitioner(struct leat_producer *p, struct lanes *t, struct bytes key)
{
    int32_t count = t->count;
    int32_t partition;

    engine_unlock(&p->client->engine);
    partition = p->partitioner(t->name, (leat_bytes){key.data, key.len}, count,
                               p->partitioner_arg);
    engine_lock(&p->client->engine);
    return partition;
}

/* Its ticket may have been given back while the partitioner was asked. */
static enum status settle(struct leat_producer *p, struct lanes *t, struct staged *s)
{
    struct item item = {
        .timestamp_ms = s->timestamp_ms,
        .key = s->key,
        .value = s->value,
        .headers = s->headers,
        .header_count = s->header_count,
    };

    if (s->partition == LEAT_PARTITION_ANY)
        s->partition = p->partitioner != NULL ? ask_partitioner(p, t, s->key)
                                              : producer_pick(p, t, s->key);
    if (p->stopped)
        return STATUS_CLOSED;
    if (s->partition < 0 || s->partition >= t->count)
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    item.arg = s->arg;
    item.ticket = s->ticket;
    return producer_append(p, t->at[s->partition], &item, s->staged_ms);
}

/* True if there was anything. */
static bool unstage(struct leat_producer *p, struct lanes *t)
{
    struct staged *s;
    bool any = false;

    while (t->count > 0 && t->moving == NULL && (s = TAILQ_FIRST(&t->stage)) != NULL) {
        enum status st;

        TAILQ_REMOVE(&t->stage, s, link);
        t->moving = s;
        st = settle(p, t, s);
        t->moving = NULL;
        if (st)
            fail_staged(p, s, (int)st);
        else
            staged_free(&p->accumulator, s);
        any = true;
    }
    return any;
}

void producer_unstage(struct leat_producer *p)
{
    struct lanes *t;
    bool any;

    /* The map may move while the lock is free: until there is nothing left. */
    do {
        any = false;
        for (size_t i = 0; (t = map_next(&p->topics, &i)) != NULL;)
            any = unstage(p, t) || any;
    } while (any);
}

bool producer_unstage_notice(struct notice *n, int max, int *ran)
{
    struct leat_producer *p = container_of(n, struct leat_producer, stage_notice);

    engine_lock(&p->client->engine);
    producer_unstage(p);
    engine_unlock(&p->client->engine);
    ++*ran;
    return true;
}

/* ---- metadata ---- */

static void topic_is_known(struct leat_producer *p, struct lanes *t,
                           const struct topic *topic)
{
    t->misses = 0;
    if (lanes_grow(t, topic->partition_count))
        cluster_refresh(&p->client->cluster);
    if (TAILQ_EMPTY(&t->stage))
        return;
    if (p->partitioner != NULL)
        notice_post(&p->client->engine, &p->stage_notice);
    else
        unstage(p, t);
}

/* Where the metadata and the leader agree that the topic is gone, no record is stored,
 * whatever became of earlier attempts. */
static void lane_fail_missed(struct leat_producer *p, struct lane *lane,
                             enum status status)
{
    const bool is_missing = status == STATUS_UNKNOWN_TOPIC_OR_PARTITION;

    while (lane->active && !lane->sending) {
        struct parcel *first = lane_first(lane);

        if (is_missing && lane->is_unknown)
            first->maybe_sent = false;
        if (is_missing && first->maybe_sent &&
            lane->topic->misses < MISSES_IN_DOUBT_MAX) {
            cluster_ask(&p->client->cluster, lane->topic->name);
            return;
        }
        producer_fail_first(p, lane, (int)status,
                            is_missing && first->maybe_sent
                                ? "there is no such topic now; the record may have been "
                                  "stored before it was deleted"
                                : "");
    }
}

static void topic_is_missed(struct leat_producer *p, struct lanes *t, enum status status)
{
    bool waits = !TAILQ_EMPTY(&t->stage);

    for (int32_t i = 0; i < t->count; i++)
        waits = waits || t->at[i]->active;
    if (!waits)
        return;
    if (status_is_retriable((int)status) && ++t->misses < MISSES_MAX) {
        cluster_ask(&p->client->cluster, t->name);
        return;
    }
    producer_fail_staged(p, t, INT64_MAX, (int)status);
    for (int32_t i = 0; i < t->count; i++)
        lane_fail_missed(p, t->at[i], status);
}

static bool is_idle(struct lanes *t, int64_t now_ms)
{
    if (t->used || t->owed > 0)
        t->idle_ms = now_ms;
    t->used = false;
    return now_ms >= t->idle_ms + TOPIC_IDLE_MS;
}

void producer_forget_idle(struct leat_producer *p, int64_t now_ms)
{
    struct lanes *t;

    /* A thread that is inside may have been asked for a partition. */
    for (size_t i = 0; p->inside == 0 && (t = map_next(&p->topics, &i)) != NULL;) {
        if (!is_idle(t, now_ms) || producer_transaction_uses(p, t))
            continue;
        producer_retire_epochs(p, t);
        if (p->last == t)
            p->last = NULL;
        map_remove(&p->topics, bytes_of(t->name));
        lanes_free(t);
    }
}

void producer_on_metadata(struct cluster_listener *l, enum status status)
{
    struct leat_producer *p = container_of(l, struct leat_producer, listener);
    struct lanes *t;

    for (size_t i = 0;
         security_has_refused((int)status) && (t = map_next(&p->topics, &i)) != NULL;)
        producer_fail_staged(p, t, INT64_MAX, (int)status);
    ready_reset(p); /* an answer that failed may have been applied in part */
    task_queue(&p->client->engine, &p->task);
    if (status)
        return;
    producer_forget_idle(p, engine_now_ms());
    for (size_t i = 0; (t = map_next(&p->topics, &i)) != NULL;) {
        const struct topic *topic = cluster_topic(&p->client->cluster, t->name);

        if (topic == NULL || !topic->known || (topic->status && topic->due))
            continue; /* the news were of others */
        if (topic->status)
            topic_is_missed(p, t, topic->status);
        else
            topic_is_known(p, t, topic);
    }
    producer_leave_former_leaders(p);
}
