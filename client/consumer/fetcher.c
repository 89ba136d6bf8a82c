/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/fetcher.h"

#include "client/consumer/fetch.h"
#include "proto/base/check.h"

#include <stdlib.h>

enum {
    FETCHES_PER_NODE = 3,
    ANSWER_BYTES = CONNECTION_FRAME_MAX / 2, /* with one batch more it is still read */
    AVOID_REPLICAS_MS = 10000,
    SILENT_MS = 1000, /* beyond the time that the broker was given */
};

/* ---- membership of sources in fetches ---- */

void fetch_free(struct fetch *x)
{
    TAILQ_REMOVE(&x->fetcher->fetches, x, link);
    x->fetcher->reserved -= x->reserved;
    free(x->sources);
    free(x);
}

static struct fetch *fetch_new(struct fetcher *f, int32_t node_id)
{
    struct fetch *x = calloc(1, sizeof *x);

    if (!x)
        return NULL;
    x->fetcher = f;
    x->node_id = node_id;
    x->space = request_space_of(f->cluster, SIZE_MAX);
    TAILQ_INSERT_TAIL(&f->fetches, x, link);
    return x;
}

static enum status fetch_add(struct fetch *x, struct source *s)
{
    if (x->count == x->capacity) {
        const size_t capacity = x->capacity ? 2 * x->capacity : 8;
        struct source **grown = realloc(x->sources, capacity * sizeof *grown);

        if (!grown)
            return STATUS_NO_MEMORY;
        x->sources = grown;
        x->capacity = capacity;
    }
    s->asked = x;
    s->asked_at = x->count;
    x->sources[x->count++] = s;
    x->live++;
    return STATUS_OK;
}

void source_leave_fetch(struct source *s)
{
    struct fetch *x = s->asked;

    if (!x)
        return;
    s->asked = NULL;
    x->sources[s->asked_at] = NULL;
    x->live--;
    if (x->live == 0 && x->request) {
        request_abandon(x->request);
        fetch_free(x);
    }
}

/* ---- asking ---- */

void fetcher_pump_later(struct fetcher *f)
{
    task_queue(f->cluster->engine, &f->task);
}

static int32_t source_leader(const struct source *s)
{
    return s->partition < s->topic->partition_count
               ? s->topic->partitions[s->partition].leader
               : -1;
}

/* The broker that it is read from now; -1: none. */
static int32_t source_node(const struct fetcher *f, const struct source *s,
                           int64_t now_ms)
{
    return now_ms < s->replica_until_ms && now_ms >= f->rack_after_ms ? s->replica
                                                                      : source_leader(s);
}

bool source_leave_replica(struct fetcher *f, struct source *s, int32_t node_id)
{
    if (s->replica_until_ms == 0 || s->replica != node_id || node_id == source_leader(s))
        return false;
    s->replica_until_ms = 0;
    f->rack_after_ms = engine_now_ms() + AVOID_REPLICAS_MS;
    fetcher_pump_later(f);
    return true;
}

static bool source_is_full(const struct fetcher *f, const struct source *s)
{
    return s->buffered >= (size_t)conf_number(f->conf, CONF_PARTITION_FETCH_BYTES);
}

static bool source_is_idle(const struct source *s)
{
    return s->offset >= 0 && !s->paused && !s->asked;
}

/* The bytes of `s` in a request, behind `before` (NULL: as the first one). */
static size_t source_request_bytes(const struct source *s, const struct source *before)
{
    return request_row_bytes(before && before->topic == s->topic ? NULL : s->topic->name);
}

/* One request for each leader, and more where its sources do not fit into one. */
static size_t fetcher_count_lanes(const struct fetcher *f)
{
    enum { LEADERS_MAX = 256 };
    const struct source *s, *before = NULL;
    int32_t leaders[LEADERS_MAX];
    size_t count = 0, bytes = 0;

    TAILQ_FOREACH (s, &f->sources, link) {
        const int32_t leader = source_leader(s);
        size_t at = 0;

        while (at < count && leaders[at] != leader)
            at++;
        if (at == count && count < LEADERS_MAX && leader >= 0)
            leaders[count++] = leader;
        bytes += source_request_bytes(s, before);
        before = s;
    }
    return (count > 0 ? count : 1) + bytes / request_space_of(f->cluster, 1).bytes_max;
}

/* How much a new request may bring; 0: none now. */
static size_t room(struct fetcher *f)
{
    const size_t limit = (size_t)conf_number(f->conf, CONF_FETCH_BUFFER_BYTES);
    const size_t part = limit > f->lanes ? limit / f->lanes : 1;
    size_t most = (size_t)conf_number(f->conf, CONF_FETCH_MAX_BYTES);
    size_t used, left;

    if (most > part)
        most = part;
    /* Ask first, look second: what is given back in between is not missed. */
    atomic_store(&f->budget->wanted, true);
    used = atomic_load(&f->budget->used) + f->reserved;
    left = used < limit ? limit - used : 0;
    /* Many tiny requests would serve nobody. */
    f->lacks_room = used > 0 && left < limit / 8 && left < part;
    if (f->lacks_room)
        return 0;
    atomic_store(&f->budget->wanted, false);
    return left < most ? left : most;
}

/* What fits the link to this node beside the requests that are under way; but no less
 * than the broker shall wait for. */
static size_t piece(const struct fetcher *f, int32_t node_id, size_t under_way)
{
    const size_t fits = cluster_node(f->cluster, node_id)->fetch_piece / (under_way + 1);
    const size_t least = (size_t)conf_number(f->conf, CONF_FETCH_MIN_BYTES);
    const size_t bytes = fits > least ? fits : least;

    return bytes < ANSWER_BYTES ? bytes : ANSWER_BYTES;
}

/* Whether `s` goes into the request that is being put together. */
static bool fetch_admits(struct fetch *x, const struct source *s)
{
    if (x->request || x->is_full || x->is_single || s->oversized_bytes > 0)
        return false;
    x->is_full = !request_space_take(
        &x->space,
        source_request_bytes(s, x->count > 0 ? x->sources[x->count - 1] : NULL));
    return !x->is_full;
}

/* The request to `node_id` that has space for `s`, or a new one. AGAIN if there must be
 * none now: then whatever ends that also pumps. */
static enum status draft(struct fetcher *f, const struct source *s, int32_t node_id,
                         struct fetch **out)
{
    struct fetch *x;
    size_t under_way = 0, bytes;

    TAILQ_FOREACH (x, &f->fetches, link) {
        if (x->node_id != node_id)
            continue;
        if (fetch_admits(x, s)) {
            *out = x;
            return STATUS_OK;
        }
        under_way += !x->is_full;
    }
    bytes = under_way < FETCHES_PER_NODE ? room(f) : 0;
    if (bytes == 0)
        return STATUS_AGAIN;
    if (bytes > piece(f, node_id, under_way))
        bytes = piece(f, node_id, under_way);
    x = fetch_new(f, node_id);
    if (!x)
        return STATUS_NO_MEMORY;
    request_space_take(&x->space, source_request_bytes(s, NULL));
    x->is_single = s->oversized_bytes > 0;
    x->max_bytes = bytes;
    x->reserved = bytes > s->oversized_bytes ? bytes : s->oversized_bytes;
    f->reserved += x->reserved;
    *out = x;
    return STATUS_OK;
}

static void pause_at(struct fetcher *f, int64_t at_ms)
{
    if (!timer_is_set(&f->timer) || f->timer.node.at_ms > at_ms)
        timer_set_at(f->cluster->engine, &f->timer, at_ms);
}

void source_pause(struct fetcher *f, struct source *s)
{
    const int64_t most = conf_number(f->conf, CONF_RETRY_BACKOFF_MAX);
    int64_t pause = conf_number(f->conf, CONF_RETRY_BACKOFF)
                    << (s->failures < 10 ? s->failures : 10);

    if (pause > most)
        pause = most;
    s->failures++;
    s->not_before_ms = engine_now_ms() + pause;
    pause_at(f, s->not_before_ms);
}

static void source_lacks_leader(struct fetcher *f, struct source *s, int64_t now_ms)
{
    const bool is_missing = s->topic->known && s->partition >= s->topic->partition_count;

    /* Our metadata may lag behind a new partition, so this waits as a retry does. */
    if (s->failing_since_ms == 0)
        s->failing_since_ms = now_ms;
    if (now_ms - s->failing_since_ms >= conf_number(f->conf, CONF_REQUEST_TIMEOUT))
        f->failed(f, s,
                  is_missing ? STATUS_UNKNOWN_TOPIC_OR_PARTITION
                             : STATUS_LEADER_NOT_AVAILABLE,
                  "");
}

static void draft_all(struct fetcher *f)
{
    const int64_t now_ms = engine_now_ms();
    bool leaderless = false;
    struct source *s;

    TAILQ_FOREACH (s, &f->sources, link) {
        struct fetch *x;
        int32_t leader;
        enum status st;

        if (!source_is_idle(s))
            continue;
        s->is_full = source_is_full(f, s);
        if (s->is_full)
            continue;
        if (s->not_before_ms > now_ms) {
            pause_at(f, s->not_before_ms);
            continue;
        }
        leader = source_node(f, s, now_ms);
        if (leader < 0 || !cluster_node(f->cluster, leader)) {
            source_leave_replica(f, s, leader);
            leaderless = true;
            source_lacks_leader(f, s, now_ms);
            continue;
        }
        st = draft(f, s, leader, &x);
        if (!st)
            st = fetch_add(x, s);
        if (st == STATUS_NO_MEMORY)
            source_pause(f, s);
    }
    if (leaderless)
        cluster_refresh(f->cluster);
}

static enum status fetch_send(struct fetch *x)
{
    const struct leat_conf *conf = x->fetcher->conf;
    const int64_t due_ms = engine_now_ms() + conf_number(conf, CONF_FETCH_MAX_WAIT);
    const int64_t expires_ms = due_ms + conf_number(conf, CONF_REQUEST_TIMEOUT);
    struct connection *connection = cluster_node(x->fetcher->cluster, x->node_id);
    struct writer header = writer_growing();
    enum status st;

    st = fetch_request_pack(conf,
                            engine_now_ms() < x->fetcher->rack_after_ms
                                ? ""
                                : conf_text(conf, CONF_CLIENT_RACK),
                            x->sources, x->count, x->max_bytes, !x->is_single, &header);
    if (!st)
        st = connection_send(connection, RPC_FETCH, 0,
                             (struct bytes){header.data, header.len}, NULL, 0, expires_ms,
                             x, fetch_done, &x->request);
    writer_release(&header);
    x->due_ms = due_ms;
    x->silent_ms = due_ms + SILENT_MS;
    return st;
}

/* Who owes an answer for long may lead no more: the metadata tells (on_metadata). */
static void watch_silence(struct fetcher *f, struct fetch *x)
{
    const int64_t now_ms = engine_now_ms();

    if (now_ms >= x->silent_ms) {
        cluster_refresh(f->cluster);
        x->silent_ms = now_ms + SILENT_MS;
    }
    pause_at(f, x->silent_ms);
}

static bool fetcher_has_idle_source(const struct fetcher *f)
{
    const struct source *s;

    TAILQ_FOREACH (s, &f->sources, link)
        if (source_is_idle(s))
            return true;
    return false;
}

/* Without room, requests and buffered records, only the program can end the wait. */
static void fetcher_watch_held(struct fetcher *f)
{
    const int64_t timeout_ms = conf_number(f->conf, CONF_REQUEST_TIMEOUT);
    const int64_t now_ms = engine_now_ms();

    if (!f->lacks_room || !TAILQ_EMPTY(&f->fetches) || !TAILQ_EMPTY(&f->ready) ||
        !fetcher_has_idle_source(f)) {
        f->held_since_ms = 0;
        return;
    }
    if (f->held_since_ms == 0)
        f->held_since_ms = now_ms;
    if (now_ms - f->held_since_ms >= timeout_ms)
        f->blocked(f);
    pause_at(f, now_ms + (timeout_ms < SILENT_MS ? timeout_ms : SILENT_MS));
}

static void pump(struct engine_task *t)
{
    struct fetcher *f = container_of(t, struct fetcher, task);
    struct fetch *x, *next;

    if (f->lanes == 0)
        f->lanes = fetcher_count_lanes(f);
    if (room(f) > 0) {
        f->held_since_ms = 0;
        draft_all(f);
    }
    for (x = TAILQ_FIRST(&f->fetches); x; x = next) {
        enum status st = STATUS_OK;

        next = TAILQ_NEXT(x, link);
        if (!x->request)
            st = x->count > 0 ? fetch_send(x) : STATUS_NO_MEMORY;
        if (st)
            fetch_fail(x, st, "");
        else
            watch_silence(f, x);
    }
    fetcher_watch_held(f);
}

/* ---- life ---- */

static void on_timer(struct engine_timer *t)
{
    fetcher_pump_later(container_of(t, struct fetcher, timer));
}

static void leave_former_leaders(struct fetcher *f)
{
    struct source *s;

    TAILQ_FOREACH (s, &f->sources, link) {
        const int32_t leader = source_node(f, s, engine_now_ms());

        if (s->asked && leader >= 0 && leader != s->asked->node_id)
            source_leave_fetch(s);
    }
}

static void on_metadata(struct cluster_listener *l, enum status status)
{
    struct fetcher *f = container_of(l, struct fetcher, listener);

    if (status)
        return;
    f->lanes = 0;
    leave_former_leaders(f);
    fetcher_pump_later(f);
}

static void on_room(void *owner)
{
    struct fetcher *f = owner;
    struct engine *e = f->cluster->engine;

    if (engine_forked(e))
        return;
    engine_lock(e);
    fetcher_pump_later(f);
    engine_unlock(e);
}

enum status fetcher_init(struct fetcher *f, struct cluster *cluster,
                         const struct leat_conf *conf)
{
    *f = (struct fetcher){.cluster = cluster, .conf = conf};
    TAILQ_INIT(&f->sources);
    TAILQ_INIT(&f->ready);
    TAILQ_INIT(&f->fetches);
    f->budget = budget_new(f, on_room);
    if (!f->budget)
        return STATUS_NO_MEMORY;
    if (timer_init(cluster->engine, &f->timer, on_timer)) {
        budget_leave(f->budget);
        return STATUS_NO_MEMORY;
    }
    task_init(&f->task, pump);
    f->listener.changed = on_metadata;
    cluster_listen(cluster, &f->listener);
    return STATUS_OK;
}

void fetcher_release(struct fetcher *f)
{
    struct engine *e = f->cluster->engine;

    CHECK(TAILQ_EMPTY(&f->sources));
    if (engine_forked(e)) {
        budget_leave(f->budget);
        return;
    }
    budget_detach(f->budget); /* a queued task still reads it */
    engine_lock(e);
    CHECK(TAILQ_EMPTY(&f->fetches));
    cluster_unlisten(f->cluster, &f->listener);
    task_cancel(e, &f->task);
    timer_release(e, &f->timer);
    engine_unlock(e);
    budget_leave(f->budget);
}

/* ---- sources ---- */

void fetcher_add(struct fetcher *f, struct source *s, struct topic *topic,
                 int32_t partition)
{
    *s = (struct source){
        .topic = topic,
        .partition = partition,
        .epoch = ++f->epoch,
        .offset = -1,
        .high_watermark = -1,
        .log_start = -1,
    };
    f->lanes = 0;
    STAILQ_INIT(&s->chunks);
    topic_hold(topic);
    TAILQ_INSERT_TAIL(&f->sources, s, link);
}

static void source_unready(struct fetcher *f, struct source *s)
{
    if (!s->ready)
        return;
    s->ready = false;
    TAILQ_REMOVE(&f->ready, s, ready_link);
}

static void source_forget(struct fetcher *f, struct source *s)
{
    struct chunk *c;

    s->epoch = ++f->epoch;
    source_leave_fetch(s);
    source_unready(f, s);
    budget_hush(f->budget);
    while ((c = STAILQ_FIRST(&s->chunks))) {
        STAILQ_REMOVE_HEAD(&s->chunks, link);
        chunk_free(c);
    }
    s->buffered = 0;
}

void fetcher_remove(struct fetcher *f, struct source *s)
{
    source_forget(f, s);
    TAILQ_REMOVE(&f->sources, s, link);
    topic_release(s->topic);
    f->lanes = 0;
    fetcher_pump_later(f);
}

void fetcher_seek(struct fetcher *f, struct source *s, int64_t offset, int32_t epoch)
{
    source_forget(f, s);
    s->offset = offset;
    s->last_epoch = epoch;
    s->failures = 0;
    s->failing_since_ms = 0;
    s->not_before_ms = 0;
    fetcher_pump_later(f);
}

struct source *fetcher_next(struct fetcher *f)
{
    return TAILQ_FIRST(&f->ready);
}

bool source_next_chunk_fits(const struct fetcher *f, const struct source *s, size_t bytes)
{
    const struct chunk *c = STAILQ_FIRST(&s->chunks);

    return c != NULL && bytes + c->data.len <=
                            (size_t)conf_number(f->conf, CONF_PARTITION_FETCH_BYTES);
}

struct chunk *source_take(struct fetcher *f, struct source *s)
{
    struct chunk *c = STAILQ_FIRST(&s->chunks);

    CHECK(s->ready);
    source_unready(f, s);
    STAILQ_REMOVE_HEAD(&s->chunks, link);
    s->buffered -= c->data.len;
    return c;
}

/* A pump looks at every source, so it runs only when it may find something to do. */
void fetcher_drop(struct fetcher *f, struct chunk *rest)
{
    budget_hush(f->budget);
    chunk_free(rest);
    if (f->lacks_room)
        fetcher_pump_later(f);
}

void source_give_back(struct fetcher *f, struct source *s, struct chunk *rest)
{
    /* A decompressor takes much memory: its batch is read to the end before any other. */
    const bool goes_on = rest->reader != NULL;

    if (rest->data.len > 0) {
        STAILQ_INSERT_HEAD(&s->chunks, rest, link);
        s->buffered += rest->data.len;
    } else {
        fetcher_drop(f, rest);
    }
    if (s->is_full && !source_is_full(f, s)) {
        s->is_full = false;
        fetcher_pump_later(f);
    }
    if (STAILQ_EMPTY(&s->chunks))
        return;
    source_unready(f, s);
    s->ready = true;
    if (goes_on)
        TAILQ_INSERT_HEAD(&f->ready, s, ready_link);
    else
        TAILQ_INSERT_TAIL(&f->ready, s, ready_link);
}

void source_retry(struct fetcher *f, struct source *s, int64_t offset, int32_t epoch)
{
    source_forget(f, s);
    s->offset = offset;
    s->last_epoch = epoch;
    source_pause(f, s);
    fetcher_pump_later(f);
}
