/* SPDX-License-Identifier: Apache-2.0
 *
 * Questions to the leaders of many partitions. Offsets are first asked for in bulk, one
 * request for each leader. A partition that this leaves without an outcome, and each one
 * that is trimmed, gets a call of its own, which follows its leader and retries. */
#include "client/admin/admin.h"

#include "client/net/request_space.h"
#include "client/net/security.h"
#include "proto/base/check.h"
#include "proto/base/name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SILENT_MS = 1000 }; /* without an answer: does another broker lead by now? */

struct row {
    leat_offset *offset;
    const char *topic; /* our copy; NULL: not a valid name */
    struct fan *fan;
    int32_t leader; /* while the rows are divided into bulks; else -1 */
    struct single *single;
};

struct single {
    struct call call;
    struct row *row;
};

struct bulk {
    LIST_ENTRY(bulk) link;
    struct call call;
    struct fan *fan;
    size_t count;
    struct row *rows[]; /* NULL: it has its outcome, or a call of its own */
};

struct fan {
    struct later later; /* if nobody waits */
    bool deferred;
    leat_client *client;
    const char *where;
    bool trims;
    unsigned flags; /* enum leat_offsets_flag */
    int64_t timestamp_ms, deadline_ms;
    size_t left;
    enum status failed; /* that of no single partition: the first */
    char text[256];
    struct arena names; /* the caller's may go before the calls end */

    bool watches; /* the listener and the timer are in use */
    bool awaits_metadata;
    struct cluster_listener listener;
    struct engine_timer timer;
    LIST_HEAD(, bulk) bulks;

    size_t count;
    struct row rows[];
};

static void finish(struct row *row, int code, const char *text)
{
    struct fan *fan = row->fan;

    row->offset->code = code;
    if ((code < 0 || security_has_refused(code)) && !fan->failed) {
        fan->failed = (enum status)code;
        snprintf(fan->text, sizeof fan->text, "%s", text);
    }
    if (--fan->left == 0 && fan->deferred)
        later_finish(&fan->later, (int)fan->failed, NULL, fan->text, fan->where);
}

/* ---- one call for one partition ---- */

static void settle(struct row *row, int code, int64_t offset)
{
    if (code != 0 && call_again(&row->single->call, (enum status)code))
        return;
    if (code == 0)
        row->offset->offset = offset;
    finish(row, code, "");
}

static void on_listed(struct call *call, const struct answer *answer)
{
    struct row *row = container_of(call, struct single, call)->row;
    const Leat__ListOffsetsResponse *m = (const void *)answer->message;

    if (m == NULL)
        finish(row, (int)answer->status, answer->text);
    else if (m->n_topics != 1 || m->topics[0]->n_partitions != 1)
        finish(row, LEAT_E_PROTOCOL, "");
    else
        settle(row, m->topics[0]->partitions[0]->error,
               m->topics[0]->partitions[0]->offset);
}

static void on_trimmed(struct call *call, const struct answer *answer)
{
    struct row *row = container_of(call, struct single, call)->row;
    const Leat__TrimResponse *m = (const void *)answer->message;

    if (m == NULL)
        finish(row, (int)answer->status, answer->text);
    else if (m->n_partitions != 1)
        finish(row, LEAT_E_PROTOCOL, "");
    else
        settle(row, m->partitions[0]->error, m->partitions[0]->log_start);
}

static enum status list_offsets_start(struct call *call, struct row *const *rows,
                                      size_t count)
{
    const struct fan *fan = rows[0]->fan;
    Leat__ListOffsetsRequest m = LEAT__LIST_OFFSETS_REQUEST__INIT;
    struct {
        Leat__ListOffsetsTopic topic;
        Leat__ListOffsetsPartition partition, *partitions[1];
    } *entries = calloc(count, sizeof *entries);
    enum status st = STATUS_NO_MEMORY;

    m.read_committed = (fan->flags & LEAT_OFFSETS_COMMITTED) != 0;
    m.after_last_record = (fan->flags & LEAT_OFFSETS_AFTER_LAST_RECORD) != 0;
    m.topics = calloc(count, sizeof(void *));
    if (entries != NULL && m.topics != NULL) {
        for (size_t i = 0; i < count; i++) {
            leat__list_offsets_partition__init(&entries[i].partition);
            entries[i].partition.partition = rows[i]->offset->partition;
            entries[i].partition.timestamp_ms = fan->timestamp_ms;
            entries[i].partitions[0] = &entries[i].partition;
            leat__list_offsets_topic__init(&entries[i].topic);
            entries[i].topic.name = (char *)rows[i]->topic;
            entries[i].topic.partitions = entries[i].partitions;
            entries[i].topic.n_partitions = 1;
            m.topics[m.n_topics++] = &entries[i].topic;
        }
        st = call_start(call, RPC_LIST_OFFSETS, &m.base, fan->deadline_ms);
    }
    free(m.topics);
    free(entries);
    return st;
}

static enum status trim_start(struct call *call, const struct row *row)
{
    Leat__TrimPartition p = LEAT__TRIM_PARTITION__INIT;
    Leat__TrimPartition *partitions[] = {&p};
    Leat__TrimRequest m = LEAT__TRIM_REQUEST__INIT;

    p.partition = row->offset->partition;
    p.before_offset = row->offset->offset;
    m.topic = (char *)row->topic;
    m.partitions = partitions;
    m.n_partitions = 1;
    return call_start(call, RPC_TRIM, &m.base, row->fan->deadline_ms);
}

static enum status single_start(struct row *row)
{
    const struct fan *fan = row->fan;
    struct single *s = malloc(sizeof *s);

    if (s == NULL ||
        call_init(&s->call, &fan->client->cluster, fan->trims ? on_trimmed : on_listed)) {
        free(s);
        return STATUS_NO_MEMORY;
    }
    row->single = s;
    s->row = row;
    s->call.target = CALL_LEADER;
    s->call.topic = row->topic;
    s->call.partition = row->offset->partition;
    s->call.repeat = true;
    return fan->trims ? trim_start(&s->call, row) : list_offsets_start(&s->call, &row, 1);
}

static void row_ask_alone(struct row *row)
{
    const enum status st = single_start(row);

    if (st)
        finish(row, (int)st, "");
}

/* ---- one request for many partitions of a leader ---- */

static void bulk_free(struct bulk *b)
{
    LIST_REMOVE(b, link);
    call_release(&b->call);
    free(b);
}

/* The rows that are left go on alone. */
static void bulk_dissolve(struct bulk *b)
{
    for (size_t i = 0; i < b->count; i++)
        if (b->rows[i] != NULL)
            row_ask_alone(b->rows[i]);
    bulk_free(b);
}

/* Results come in the order of the request. */
static void bulk_read(struct bulk *b, const Leat__ListOffsetsResponse *m)
{
    size_t at = 0;

    for (size_t i = 0; i < m->n_topics; i++)
        for (size_t k = 0; k < m->topics[i]->n_partitions && at < b->count; k++, at++) {
            const Leat__ListOffsetsResult *r = m->topics[i]->partitions[k];
            struct row *row = b->rows[at];

            if (r->partition != row->offset->partition ||
                strcmp(m->topics[i]->name, row->topic) != 0 ||
                (r->error && status_is_retriable(r->error)))
                continue;
            if (!r->error)
                row->offset->offset = r->offset;
            b->rows[at] = NULL;
            finish(row, r->error, "");
        }
}

static void bulk_done(struct call *call, const struct answer *answer)
{
    struct bulk *b = container_of(call, struct bulk, call);

    if (answer->status && engine_now_ms() >= b->fan->deadline_ms) {
        for (size_t i = 0; i < b->count; i++)
            finish(b->rows[i], (int)answer->status, answer->text);
        bulk_free(b);
        return;
    }
    if (!answer->status)
        bulk_read(b, (const void *)answer->message);
    bulk_dissolve(b);
}

/* Take the rows from `first` on that have its leader, as many as fit. With `b` NULL they
 * are only counted. */
static size_t bulk_gather(struct fan *fan, size_t first, struct bulk *b)
{
    struct request_space space =
        request_space_of(&fan->client->cluster, REQUEST_ROWS_MAX);
    const int32_t leader = fan->rows[first].leader;

    for (size_t i = first; i < fan->count; i++) {
        struct row *row = &fan->rows[i];

        if (row->leader != leader)
            continue;
        if (!request_space_take(&space, request_row_bytes(row->topic)))
            break;
        if (b != NULL) {
            row->leader = -1;
            b->rows[b->count++] = row;
        }
    }
    return space.rows;
}

static void bulk_start(struct fan *fan, size_t first)
{
    struct bulk *b =
        calloc(1, sizeof *b + bulk_gather(fan, first, NULL) * sizeof(struct row *));

    if (b == NULL || call_init(&b->call, &fan->client->cluster, bulk_done)) {
        free(b);
        fan->rows[first].leader = -1;
        row_ask_alone(&fan->rows[first]);
        return;
    }
    LIST_INSERT_HEAD(&fan->bulks, b, link);
    b->fan = fan;
    b->call.target = CALL_NODE;
    b->call.node = fan->rows[first].leader;
    b->call.once = true;
    bulk_gather(fan, first, b);
    if (list_offsets_start(&b->call, b->rows, b->count))
        bulk_dissolve(b);
}

static bool bulk_has_moved(const struct bulk *b)
{
    for (size_t i = 0; i < b->count; i++)
        if (cluster_leader(&b->fan->client->cluster, b->rows[i]->topic,
                           b->rows[i]->offset->partition) != b->call.node)
            return true;
    return false;
}

/* ---- all partitions ---- */

/* Asks for the metadata of topics that are not known. */
static bool fan_knows_topics(const struct fan *fan)
{
    bool all = true;

    for (size_t i = 0; i < fan->count; i++) {
        const char *name = fan->rows[i].topic;
        const struct topic *t = name ? cluster_topic(&fan->client->cluster, name) : NULL;

        all = all && (t == NULL || t->known);
    }
    return all;
}

static void fan_send(struct fan *fan, bool in_bulk)
{
    fan->awaits_metadata = false;
    for (size_t i = 0; i < fan->count; i++) {
        struct row *row = &fan->rows[i];

        if (row->topic != NULL && in_bulk)
            row->leader =
                cluster_leader(&fan->client->cluster, row->topic, row->offset->partition);
        if (row->topic != NULL && row->leader < 0)
            row_ask_alone(row);
    }
    for (size_t i = 0; i < fan->count; i++)
        if (fan->rows[i].leader >= 0)
            bulk_start(fan, i);
}

static void fan_on_metadata(struct cluster_listener *l, enum status status)
{
    struct fan *fan = container_of(l, struct fan, listener);
    struct bulk *b, *next;

    if (fan->awaits_metadata) {
        if (status ? !status_is_retriable(status) : fan_knows_topics(fan))
            fan_send(fan, true);
        return;
    }
    for (b = LIST_FIRST(&fan->bulks); b != NULL; b = next) {
        next = LIST_NEXT(b, link);
        if (bulk_has_moved(b))
            bulk_dissolve(b);
    }
}

static void fan_set_timer(struct fan *fan)
{
    const int64_t at_ms = engine_now_ms() + SILENT_MS;

    timer_set_at(&fan->client->engine, &fan->timer,
                 fan->awaits_metadata && fan->deadline_ms < at_ms ? fan->deadline_ms
                                                                  : at_ms);
}

/* At the deadline the calls of single partitions say why there are no metadata. */
static void fan_on_timer(struct engine_timer *t)
{
    struct fan *fan = container_of(t, struct fan, timer);

    if (fan->awaits_metadata && engine_now_ms() >= fan->deadline_ms)
        fan_send(fan, false);
    if (!fan->awaits_metadata && LIST_EMPTY(&fan->bulks))
        return;
    cluster_refresh(&fan->client->cluster);
    fan_set_timer(fan);
}

static enum status fan_copy_rows(struct fan *fan, leat_offset *offsets)
{
    const char *name = NULL;

    for (size_t i = 0; i < fan->count; i++) {
        const char *topic = offsets[i].topic;

        fan->rows[i] = (struct row){.offset = &offsets[i], .fan = fan, .leader = -1};
        if (!topic_name_is_valid(topic)) {
            offsets[i].code = LEAT_E_INVALID_TOPIC;
            continue;
        }
        if (name == NULL || strcmp(name, topic) != 0)
            name = arena_text(&fan->names, topic, strlen(topic));
        if (name == NULL)
            return STATUS_NO_MEMORY;
        fan->rows[i].topic = name;
        offsets[i].code = LEAT_E_TIMED_OUT;
        fan->left++;
    }
    return STATUS_OK;
}

static enum status fan_start(struct fan *fan, leat_offset *offsets)
{
    enum status st = fan_copy_rows(fan, offsets);

    if (st)
        return st;
    if (fan->trims || fan->left <= 1) {
        fan_send(fan, false);
        return fan->failed;
    }
    st = timer_init(&fan->client->engine, &fan->timer, fan_on_timer);
    if (st)
        return st;
    fan->watches = fan->awaits_metadata = true;
    fan->listener.changed = fan_on_metadata;
    cluster_listen(&fan->client->cluster, &fan->listener);
    if (fan_knows_topics(fan))
        fan_send(fan, true);
    fan_set_timer(fan);
    return fan->failed;
}

static bool all_finished(void *fan)
{
    return ((const struct fan *)fan)->left == 0;
}

/* With the lock held. */
static void fan_stop(struct fan *fan)
{
    struct bulk *b, *next;

    if (fan->watches) {
        cluster_unlisten(&fan->client->cluster, &fan->listener);
        timer_release(&fan->client->engine, &fan->timer);
    }
    fan->watches = false;
    for (b = LIST_FIRST(&fan->bulks); b != NULL; b = next) {
        next = LIST_NEXT(b, link);
        bulk_free(b);
    }
    for (size_t i = 0; i < fan->count; i++) {
        if (fan->rows[i].single != NULL)
            call_release(&fan->rows[i].single->call);
        free(fan->rows[i].single);
    }
    fan->count = 0;
    arena_release(&fan->names);
}

static void cancel(struct later *l)
{
    fan_stop(container_of(l, struct fan, later));
}

static void free_fan(struct later *l)
{
    struct fan *fan = container_of(l, struct fan, later);

    engine_lock(&fan->client->engine);
    fan_stop(fan);
    engine_unlock(&fan->client->engine);
    free(fan);
}

/* Nobody waits; with the lock held. */
static void defer(struct fan *fan, const struct async *async)
{
    fan->deferred = true;
    fan->later.cancel = cancel;
    fan->later.free = free_fan;
    later_begin(&fan->later, async, fan->client);
    if (fan->left == 0)
        later_finish(&fan->later, LEAT_OK, NULL, "", fan->where);
}

/* Until all have an outcome, or the time is over. The calls end at their deadline by
 * themselves, and know why. */
static enum status await(struct fan *fan, int64_t deadline_ms)
{
    struct engine *e = &fan->client->engine;

    engine_unlock(e);
    engine_wait_for(e, all_finished, fan, admin_patience(deadline_ms));
    engine_lock(e);
    if (fan->failed || fan->left == 0)
        return fan->failed;
    return e->stopping ? STATUS_CLOSED : STATUS_TIMED_OUT;
}

static int fan_out(struct fan *fan, struct async *async, leat_offset *offsets,
                   leat_error *error)
{
    struct engine *e = &fan->client->engine;
    const char *where = fan->where;
    enum status st;
    int code;

    engine_enter(e);
    st = async != NULL && fan->client->closing ? STATUS_CLOSED : fan_start(fan, offsets);
    if (!st && async != NULL) {
        defer(fan, async);
        engine_leave(e);
        return error_clear(error);
    }
    if (!st)
        st = await(fan, fan->deadline_ms);
    fan_stop(fan);
    code = st ? error_set(error, (int)st, fan->text, "%s", where) : error_clear(error);
    free(fan);
    engine_leave(e);
    return code;
}

static int ask_leaders(leat_client *client, leat_offset *offsets, size_t count,
                       bool trims, int64_t timestamp_ms, unsigned flags, int timeout_ms,
                       leat_error *error, const char *where)
{
    struct async *async = async_of(&client);
    struct fan *fan = NULL;
    int code = client != NULL ? client_check(client, error) : LEAT_OK;

    if (!code && flags > (LEAT_OFFSETS_COMMITTED | LEAT_OFFSETS_AFTER_LAST_RECORD))
        code =
            error_set(error, LEAT_E_INVALID_ARGUMENT, "a flag is unknown", "%s", where);
    for (size_t i = 0; i < count && !code; i++)
        if (offsets[i].topic == NULL)
            code = error_set(error, LEAT_E_INVALID_ARGUMENT, "a topic is missing", "%s",
                             where);
    if (!code && client != NULL)
        fan = calloc(1, sizeof *fan + count * sizeof fan->rows[0]);
    if (!code && fan == NULL)
        code = error_set(error, LEAT_E_NO_MEMORY, NULL, "%s", where);
    if (!code) {
        arena_init(&fan->names, 0);
        fan->client = client;
        fan->where = where;
        fan->count = count;
        fan->trims = trims;
        fan->flags = flags;
        fan->timestamp_ms = timestamp_ms;
        fan->deadline_ms = engine_deadline(timeout_ms);
        LIST_INIT(&fan->bulks);
        code = fan_out(fan, async, offsets, error);
    }
    async_free(async);
    return code;
}

int leat_offsets_list(leat_client *client, int64_t timestamp_ms, leat_offset *offsets,
                      size_t count, int timeout_ms, leat_error *error)
{
    return leat_offsets_list_with(client, timestamp_ms, 0, offsets, count, timeout_ms,
                                  error);
}

int leat_offsets_list_with(leat_client *client, int64_t timestamp_ms, unsigned flags,
                           leat_offset *offsets, size_t count, int timeout_ms,
                           leat_error *error)
{
    return ask_leaders(client, offsets, count, false, timestamp_ms, flags, timeout_ms,
                       error, "list offsets");
}

int leat_topic_trim(leat_client *client, leat_offset *offsets, size_t count,
                    int timeout_ms, leat_error *error)
{
    return ask_leaders(client, offsets, count, true, 0, 0, timeout_ms, error, "trim");
}
