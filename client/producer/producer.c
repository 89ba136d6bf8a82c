/* SPDX-License-Identifier: Apache-2.0
 *
 * The program's side of the producer. */
#include "client/producer/producer.h"

#include "proto/base/check.h"
#include "proto/base/name.h"

#include <stdio.h>
#include <stdlib.h>

enum { CLOSE_GRACE_MS = 50 };

/* A public header is the same two views as ours. */
STATIC_CHECK(sizeof(leat_header) == sizeof(struct record_header));
STATIC_CHECK(offsetof(leat_header, value) == offsetof(struct record_header, value));
STATIC_CHECK(offsetof(leat_bytes, len) == offsetof(struct bytes, len));

/* ---- life ---- */

static void on_client_close(struct attachment *a, int timeout_ms)
{
    leat_producer_close(container_of(a, struct leat_producer, attachment), timeout_ms);
}

static void release(struct leat_producer *p);

static void bury(struct attachment *a)
{
    release(container_of(a, struct leat_producer, attachment));
}

static void read_conf(struct leat_producer *p)
{
    static const int acks[] = {0, 1, -1}; /* of none|leader|all|0|1|-1 */

    p->acks = acks[conf_number(p->conf, CONF_ACKS) % 3];
    p->codec =
        (enum codec)conf_number(p->conf, CONF_COMPRESSION_TYPE); /* in their order */
    p->linger_ms = conf_number(p->conf, CONF_LINGER);
    p->delivery_ms = conf_number(p->conf, CONF_DELIVERY_TIMEOUT);
    p->in_flight_max = (size_t)conf_number(p->conf, CONF_MAX_IN_FLIGHT);
    p->idempotent = p->acks == -1 && conf_number(p->conf, CONF_IDEMPOTENCE) != 0;
    p->id = -1;
    accumulator_init(&p->accumulator, (size_t)conf_number(p->conf, CONF_BATCH_BYTES),
                     (size_t)conf_number(p->conf, CONF_BUFFER_BYTES),
                     p->delivered != NULL);
}

static enum status producer_reserve_timers(struct leat_producer *p)
{
    enum status st = timer_init(&p->client->engine, &p->timer, producer_on_timer);

    if (st)
        return st;
    st = call_init(&p->id_call, &p->client->cluster, producer_on_id);
    if (st)
        goto fail_timer;
    st = producer_transaction_init(p);
    if (!st)
        return STATUS_OK;
    call_release(&p->id_call);
fail_timer:
    timer_release(&p->client->engine, &p->timer);
    return st;
}

leat_producer *leat_producer_open(leat_client *client, const leat_conf *conf,
                                  leat_delivery_fn *delivered, void *producer_arg,
                                  leat_error *error)
{
    struct leat_producer *p;
    enum status st = STATUS_NO_MEMORY;
    const char *why = NULL;

    if (client_check(client, error))
        return NULL;
    p = calloc(1, sizeof *p);
    if (p == NULL)
        goto fail;
    p->conf = conf_copy(conf != NULL ? conf : client->conf);
    if (p->conf == NULL)
        goto fail_producer;
    p->attachment.close = on_client_close;
    p->attachment.bury = bury;
    p->client = client;
    p->delivered = delivered;
    p->arg = producer_arg;
    p->flush_ms = -1;
    read_conf(p);
    if (!p->idempotent && conf_text(p->conf, CONF_TRANSACTIONAL_ID)[0] != '\0') {
        st = STATUS_INVALID_ARGUMENT;
        why = "a transactional.id needs acks=all and enable.idempotence=true";
        goto fail_conf;
    }
    map_init(&p->topics);
    task_init(&p->task, producer_ship);
    notice_init(&p->failed_notice, producer_tell_failed);
    notice_init(&p->stage_notice, producer_unstage_notice);
    notice_init(&p->space_notice, producer_tell_space);
    TAILQ_INIT(&p->failed);
    LIST_INIT(&p->shipments);
    p->listener.changed = producer_on_metadata;
    engine_lock(&client->engine);
    st = client->closing ? STATUS_CLOSED : producer_reserve_timers(p);
    if (!st) {
        cluster_listen(&client->cluster, &p->listener);
        client_attach(client, &p->attachment);
    }
    engine_unlock(&client->engine);
    if (st)
        goto fail_conf;
    error_clear(error);
    return p;

fail_conf:
    leat_conf_free(p->conf);
fail_producer:
    free(p);
fail:
    error_set(error, (int)st, why, "open producer");
    return NULL;
}

void producer_enter(struct leat_producer *p)
{
    engine_enter(&p->client->engine);
    p->inside++;
}

void producer_leave(struct leat_producer *p)
{
    struct engine *e = &p->client->engine;

    p->inside--;
    if (p->closing)
        engine_changed(e);
    engine_leave(e);
}

void leat_producer_partitioner(leat_producer *p, leat_partitioner_fn *fn, void *arg)
{
    engine_lock(&p->client->engine);
    p->partitioner = fn;
    p->partitioner_arg = arg;
    engine_unlock(&p->client->engine);
}

/* ---- sending ---- */

static bool well_formed(const leat_record *r)
{
    if (r == NULL || r->size < sizeof *r || r->topic == NULL || r->topic[0] == '\0' ||
        r->partition < LEAT_PARTITION_ANY || r->timestamp_ms < 0 ||
        (r->headers == NULL && r->header_count > 0))
        return false;
    for (size_t i = 0; i < r->header_count; i++)
        if (r->headers[i].name.data == NULL)
            return false;
    return true;
}

static struct bytes view(leat_bytes b)
{
    return (struct bytes){b.data, b.data != NULL ? b.len : 0};
}

/* Which partition, for a topic whose partitions are known. May let go of the lock. */
static int32_t partition_of(struct leat_producer *p, struct lanes *t,
                            const leat_record *record, struct bytes key)
{
    int32_t count = t->count;
    int32_t partition;

    if (record->partition != LEAT_PARTITION_ANY)
        return record->partition;
    if (p->partitioner == NULL)
        return producer_pick(p, t, key);
    engine_unlock(&p->client->engine);
    partition = p->partitioner(t->name, record->key, count, p->partitioner_arg);
    engine_lock(&p->client->engine);
    return partition;
}

/* Room for one more record, or a promise to tell when there is. */
static enum status admit(struct leat_producer *p, const struct lanes *t,
                         const struct item *item)
{
    size_t size =
        sizeof(struct entry) +
        build_record_bound(item->key, item->value, item->headers, item->header_count);
    enum status st;

    if (lanes_unsettled(t))
        size += sizeof(struct staged);
    st = accumulator_admit(&p->accumulator, size);
    if (st == STATUS_QUEUE_FULL) {
        p->space_wanted = p->delivered == NULL;
        p->flush_ms = engine_now_ms(); /* what lingers now only costs room */
        task_queue(&p->client->engine, &p->task);
    }
    return st;
}

static enum status producer_accepts_records(const struct leat_producer *p)
{
    if (p->closing)
        return STATUS_CLOSED;
    return !producer_has_transactions(p) || p->transaction.stage == TRANSACTION_OPEN
               ? STATUS_OK
               : STATUS_BAD_STATE;
}

static enum status enqueue(struct leat_producer *p, const leat_record *record,
                           const struct item *item)
{
    struct lanes *t;
    int32_t partition;
    enum status st;

    st = producer_accepts_records(p);
    if (st)
        return st;
    t = producer_lanes(p, record->topic);
    if (t == NULL)
        return topic_name_is_valid(record->topic) ? STATUS_NO_MEMORY
                                                  : STATUS_INVALID_TOPIC;
    t->used = true;
    st = admit(p, t, item);
    if (st)
        return st;
    if (lanes_unsettled(t))
        return producer_stage(p, t, record->partition, item);
    partition = partition_of(p, t, record, item->key);
    st = producer_accepts_records(p);
    if (st)
        return st;
    if (partition < 0)
        return STATUS_INVALID_ARGUMENT;
    if (partition >= t->count) {
        cluster_refresh(&p->client->cluster);
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return producer_append(p, t->at[partition], item, 0);
}

/* A record that is refused for good fails its transaction. `topic` may be empty. */
static int producer_refuse_record(struct leat_producer *p, enum status why,
                                  const char *topic, leat_error *error)
{
    if (!producer_has_transactions(p) || why == STATUS_QUEUE_FULL || why == STATUS_CLOSED)
        return error_set(error, (int)why, NULL, "send%s%s", *topic ? " " : "", topic);
    if (p->transaction.stage == TRANSACTION_OPEN)
        producer_transaction_fail(p, (int)why, *topic ? topic : "a record", "");
    return producer_transaction_refuse(p, "send", error);
}

static int send_record(struct leat_producer *p, const leat_record *record, void *arg,
                       struct ticket *ticket, leat_error *error)
{
    struct item item = {.arg = arg, .ticket = ticket};
    enum status st;
    int code;

    if (client_check(p->client, error))
        return LEAT_E_FORKED;
    if (!well_formed(record)) {
        producer_enter(p);
        code = producer_refuse_record(p, STATUS_INVALID_ARGUMENT, "", error);
        producer_leave(p);
        return code;
    }
    item.timestamp_ms =
        record->timestamp_ms > 0 ? record->timestamp_ms : engine_wall_ms();
    item.key = view(record->key);
    item.value = view(record->value);
    item.headers = (const struct record_header *)record->headers;
    item.header_count = record->header_count;
    producer_enter(p);
    st = enqueue(p, record, &item);
    p->client->records.queued += !st;
    p->transaction.has_writes |= !st && producer_has_transactions(p);
    code = st ? producer_refuse_record(p, st, record->topic, error) : LEAT_OK;
    producer_leave(p);
    return code;
}

int leat_producer_send(leat_producer *producer, const leat_record *record, void *arg,
                       leat_error *error)
{
    return send_record(producer, record, arg, NULL, error);
}

void producer_flush_from_now(struct leat_producer *p)
{
    p->flush_ms = engine_now_ms();
    task_queue(&p->client->engine, &p->task);
}

struct wait {
    struct leat_producer *producer;
    struct ticket ticket;
};

void producer_unstage_in_callback(struct leat_producer *p)
{
    struct engine *e = &p->client->engine;

    if (e->dispatching && p->stage_notice.queued) {
        notice_withdraw(e, &p->stage_notice);
        producer_unstage(p);
    }
}

static bool is_done(void *arg)
{
    struct wait *w = arg;

    if (!w->ticket.done)
        producer_unstage_in_callback(w->producer);
    return w->ticket.done;
}

/* Nobody has seen the record, it shares its batch with no other, and is the first. */
static bool can_go(struct leat_producer *p, const struct parcel *parcel)
{
    const struct lane *lane = parcel->lane;

    return parcel->count == 1 && !parcel->maybe_sent && lane_first(lane) == parcel &&
           (!lane->sending || producer_recall(p, lane));
}

/* The time is over. What nobody has seen is taken back; everything else goes its way, and
 * who would send it again might have it twice. */
static void take_back(struct leat_producer *p, struct ticket *t)
{
    struct staged *s = t->staged;

    if (s != NULL && s != s->topic->moving) {
        producer_why(p, t->code, t->text);
        TAILQ_REMOVE(&s->topic->stage, s, link);
        p->client->records.failed++;
        staged_free(&p->accumulator, s);
        producer_freed(p);
        return;
    }
    if (s == NULL && can_go(p, t->parcel)) {
        producer_fail_first(p, t->parcel->lane, LEAT_E_TIMED_OUT, t->parcel->text);
        return;
    }
    t->code = LEAT_E_MAYBE_PERSISTED;
    snprintf(t->text, sizeof t->text, "the record is still in flight");
    if (s == NULL) {
        LIST_REMOVE(t, link);
    } else {
        s->ticket = NULL;
        s->arg = &entry_silent;
    }
}

int leat_producer_send_sync(leat_producer *producer, const leat_record *record,
                            int32_t *partition, int64_t *offset, int timeout_ms,
                            leat_error *error)
{
    struct wait w = {producer, {.code = LEAT_E_TIMED_OUT, .partition = -1}};
    struct engine *e = &producer->client->engine;
    int64_t deadline_ms = engine_deadline(timeout_ms);
    int code = client_check(producer->client, error);

    if (code)
        return code;
    producer_enter(producer);
    engine_unlock(e);
    code = send_record(producer, record, NULL, &w.ticket, error);
    engine_lock(e);
    if (!code) {
        producer_flush_from_now(producer);
        engine_unlock(e);
        engine_wait_for(e, is_done, &w, deadline_ms);
        engine_lock(e);
        if (!w.ticket.done) {
            producer_transaction_fail(producer, LEAT_E_TIMED_OUT, record->topic, "");
            take_back(producer, &w.ticket);
        }
        if (w.ticket.code && !producer->closing &&
            producer->transaction.stage == TRANSACTION_MUST_ABORT)
            code = producer_transaction_refuse(producer, "send", error);
    }
    producer_leave(producer);
    if (code)
        return code;
    if (w.ticket.code)
        return error_set(error, w.ticket.code, w.ticket.text, "produce %s",
                         record->topic);
    if (partition != NULL)
        *partition = w.ticket.partition;
    if (offset != NULL)
        *offset = w.ticket.offset;
    return error_clear(error);
}

/* ---- flushing and closing ---- */

static bool nothing_pending(void *producer)
{
    return ((const struct leat_producer *)producer)->accumulator.records == 0;
}

size_t leat_producer_pending(const leat_producer *producer)
{
    struct engine *e = &producer->client->engine;
    size_t n;

    if (engine_forked(e))
        return 0;
    engine_lock(e);
    n = producer->accumulator.records;
    engine_unlock(e);
    return n;
}

/* Records that failed, and nobody was told. */
static size_t take_untold(struct leat_producer *p)
{
    size_t n = p->untold;

    p->untold = 0;
    return n;
}

size_t leat_producer_flush(leat_producer *producer, int timeout_ms)
{
    struct engine *e = &producer->client->engine;
    int64_t deadline_ms = engine_deadline(timeout_ms);
    size_t left;

    if (engine_forked(e))
        return 0;
    producer_enter(producer);
    producer_flush_from_now(producer);
    engine_unlock(e);
    /* Waiting for one's own callbacks inside of one would be in vain. */
    if (!engine_is_dispatching(e))
        engine_wait_for(e, nothing_pending, producer, deadline_ms);
    engine_lock(e);
    left = producer->accumulator.records + take_untold(producer);
    producer_leave(producer);
    return left;
}

size_t leat_producer_purge(leat_producer *producer, const char *topic)
{
    size_t n;

    if (engine_forked(&producer->client->engine))
        return 0;
    producer_enter(producer);
    n = producer_purge(producer, topic);
    producer_leave(producer);
    return n;
}

/* Nothing moves any more. */
static void release(struct leat_producer *p)
{
    struct engine *e = &p->client->engine;
    struct lanes *t;

    engine_lock(e);
    notice_withdraw(e, &p->failed_notice);
    notice_withdraw(e, &p->stage_notice);
    notice_withdraw(e, &p->space_notice);
    for (size_t i = 0; (t = map_next(&p->topics, &i)) != NULL;)
        lanes_free(t);
    map_release(&p->topics);
    accumulator_release(&p->accumulator);
    ready_release(&p->ready);
    engine_unlock(e);
    leat_conf_free(p->conf);
    free(p);
}

/* Nothing of the producer happens on the turner any more. */
static size_t stop(struct leat_producer *p, int64_t deadline_ms)
{
    struct engine *e = &p->client->engine;
    size_t left;

    engine_lock(e);
    producer_transaction_close(p, deadline_ms);
    p->stopped = true;
    cluster_unlisten(&p->client->cluster, &p->listener);
    task_cancel(e, &p->task);
    notice_withdraw(e, &p->stage_notice);
    left = take_untold(p);
    left += producer_fail_all(p, LEAT_E_CLOSED);
    task_cancel(e, &p->task);
    call_release(&p->id_call);
    producer_transaction_release(p);
    timer_release(e, &p->timer);
    engine_changed(e);
    engine_unlock(e);
    return left;
}

/* No callback is owed, none runs, and no thread is inside. */
static bool is_quiet(void *producer)
{
    const struct leat_producer *p = producer;
    const struct engine *e = &p->client->engine;

    return nothing_pending(producer) && p->inside == 0 &&
           !notice_is_running(e, &p->failed_notice) &&
           !notice_is_running(e, &p->stage_notice) &&
           !notice_is_running(e, &p->space_notice);
}

/* Off the client's list; or, if another thread does not come back from a callback, or the
 * whole client is closed, left to that. */
static bool detach(struct leat_producer *p)
{
    struct engine *e = &p->client->engine;
    bool quiet, free_now;

    engine_lock(e);
    quiet = is_quiet(p);
    free_now = quiet && !p->client->closing;
    atomic_store(&p->silent, true);
    if (free_now)
        client_detach(p->client, &p->attachment);
    else
        client_strand(p->client, &p->attachment, quiet);
    engine_unlock(e);
    return free_now;
}

size_t leat_producer_close(leat_producer *producer, int timeout_ms)
{
    int64_t deadline_ms = engine_deadline(timeout_ms);
    int64_t grace_ms = engine_now_ms() + CLOSE_GRACE_MS;
    struct engine *e;
    size_t failed;

    if (producer == NULL)
        return 0;
    e = &producer->client->engine;
    if (engine_forked(e))
        return 0;
    if (engine_is_dispatching(e))
        return leat_producer_pending(producer);
    engine_lock(e);
    producer->closing = true;
    producer_flush_from_now(producer);
    engine_unlock(e);
    engine_wait_for(e, nothing_pending, producer, deadline_ms);
    failed = stop(producer, deadline_ms);
    /* Those that failed just now are still to be told. */
    if (deadline_ms < grace_ms)
        deadline_ms = grace_ms;
    engine_wait_for(e, is_quiet, producer, deadline_ms);
    if (detach(producer))
        release(producer);
    return failed;
}
