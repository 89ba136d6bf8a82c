/* SPDX-License-Identifier: Apache-2.0
 *
 * Handing out records, and noting what became of them. */
#include "client/consumer/consumer.h"

#include "proto/base/check.h"

#include <limits.h>

enum { TURN_EVERY_MS = 50, SKIPPED_CHUNKS_MAX = 64 };

/* ---- what the program works on ---- */

bool consumer_is_in_batch(const leat_consumer *c)
{
    return c->out && c->out->progress.done != c->out->progress.at.offset;
}

bool consumer_works_on(const leat_consumer *c, const struct share *s)
{
    return c->out == s && consumer_is_in_batch(c);
}

/* What had to wait for the program's records may go on. */
static void consumer_note_done(leat_consumer *c)
{
    if (c->defers_rebalance)
        notice_post(consumer_engine(c), &c->rebalance);
    c->defers_rebalance = false;
    if (c->out)
        share_note_end(c, c->out);
    if (!TAILQ_EMPTY(&c->ends))
        notice_post(consumer_engine(c), &c->arrived);
}

static void rest(leat_consumer *c)
{
    c->out = NULL;
    c->out_since_ms = 0;
}

void consumer_finish(leat_consumer *c)
{
    if (c->out)
        progress_finish(&c->out->progress);
    consumer_note_done(c);
    rest(c);
}

/* The group's members may let the program wait for their partitions' records for so long,
 * and not longer. */
static void watch_idleness(leat_consumer *c, int64_t since_ms)
{
    const int64_t interval_ms = conf_number(c->conf, CONF_MAX_POLL_INTERVAL);

    if (c->topic_count > 0 && !timer_is_set(&c->idle_timer))
        timer_set_at(consumer_engine(c), &c->idle_timer, since_ms + interval_ms);
}

static void hand_out(leat_consumer *c, struct share *s, int64_t next, int32_t epoch)
{
    if (s->rewind_offset < 0)
        s->rewind_offset = s->progress.at.offset;
    progress_hand_out(&s->progress, next, epoch);
    c->out = s;
    c->out_since_ms = engine_now_ms();
    watch_idleness(c, c->out_since_ms);
}

void consumer_waits(leat_consumer *c)
{
    if (c->waits_since_ms == 0)
        c->waits_since_ms = engine_now_ms();
    watch_idleness(c, c->waits_since_ms);
}

void consumer_is_served(leat_consumer *c)
{
    c->waits_since_ms = 0;
    if (!TAILQ_EMPTY(&c->fetcher.ready) || (c->current && leat_batch_len(c->current) > 0))
        consumer_waits(c);
}

/* Since when the program has owed us a call; 0: it does not. */
static int64_t idle_since(const leat_consumer *c)
{
    if (c->out_since_ms == 0)
        return c->waits_since_ms;
    return c->waits_since_ms > 0 && c->waits_since_ms < c->out_since_ms
               ? c->waits_since_ms
               : c->out_since_ms;
}

void consumer_idle_timer(struct engine_timer *t)
{
    leat_consumer *c = container_of(t, leat_consumer, idle_timer);
    const int64_t interval_ms = conf_number(c->conf, CONF_MAX_POLL_INTERVAL);
    const int64_t since_ms = c->depth > 0 ? engine_now_ms() : idle_since(c);

    if (since_ms == 0 || c->membership.state != MEMBER_IN)
        return;
    if (engine_now_ms() < since_ms + interval_ms) {
        timer_set_at(consumer_engine(c), t, since_ms + interval_ms);
        return;
    }
    c->has_lost_returned |= consumer_is_in_batch(c);
    rest(c);
    c->waits_since_ms = 0;
    consumer_report(c, STATUS_UNKNOWN_MEMBER,
                    "no poll for max.poll.interval.ms: the consumer has left its group",
                    "poll", conf_text(c->conf, CONF_GROUP_ID));
    consumer_lose_all(c);
    membership_leave(&c->membership, true); /* others shall go on with its work */
}

/* ---- waiting ---- */

static bool something_to_return(void *arg)
{
    const leat_consumer *c = arg;

    return atomic_load(&c->woken) || c->failed || c->evicted ||
           !TAILQ_EMPTY(&c->fetcher.ready);
}

void consumer_arrived(struct fetcher *f)
{
    leat_consumer *c = container_of(f, leat_consumer, fetcher);

    consumer_waits(c);
    notice_post(consumer_engine(c), &c->arrived);
    engine_changed(consumer_engine(c));
}

/* ---- decoding ---- */

static void read_failed(leat_consumer *c, struct share *s, enum status why)
{
    source_retry(&c->fetcher, &s->source, s->progress.at.offset, s->progress.at.epoch);
    share_report(c, s, why, "");
}

/* The chunk was decoded without the lock, so much may have happened. True if the batch
 * still is what comes next. */
static bool decoded(leat_consumer *c, const struct topic *topic, int32_t partition,
                    uint32_t epoch, struct chunk *chunk, enum status st,
                    struct leat_batch *batch)
{
    struct share *s = consumer_share(c, topic->name, partition);
    int32_t last_epoch;
    int64_t next;

    if (!s || s->source.epoch != epoch) {
        fetcher_drop(&c->fetcher, chunk);
        return false;
    }
    if (st) {
        fetcher_drop(&c->fetcher, chunk);
        read_failed(c, s, st);
        return false;
    }
    next = batch ? batch->next : chunk->next;
    last_epoch = chunk->epoch;
    source_give_back(&c->fetcher, &s->source, chunk);
    if (!batch && next > s->progress.at.offset) {
        /* Nothing for the program in it, so nothing that it could leave undone. */
        hand_out(c, s, next, last_epoch);
        consumer_finish(c);
    }
    return batch != NULL;
}

/* The program must finish a batch well within its poll interval. */
static size_t consumer_joined_records_max(const leat_consumer *c)
{
    enum { JOINED_RECORDS_MAX = 500 }; /* Kafka's max.poll.records */
    const int64_t budget_ms = conf_number(c->conf, CONF_MAX_POLL_INTERVAL) / 4;

    return c->record_ms * JOINED_RECORDS_MAX > budget_ms
               ? (size_t)(budget_ms / c->record_ms)
               : JOINED_RECORDS_MAX;
}

/* The next batch, from as many chunks of one partition as fit; NULL if they have no
 * record to return. Releases the lock meanwhile. */
static struct leat_batch *decode_next(leat_consumer *c, uint32_t *epoch)
{
    struct source *source = fetcher_next(&c->fetcher);
    struct share *s = container_of(source, struct share, source);
    struct topic *topic = source->topic;
    const int32_t partition = source->partition;
    const int64_t from = s->progress.at.offset;
    const size_t records_max = (size_t)conf_number(c->conf, CONF_MAX_POLL_RECORDS);
    const size_t joined_max = consumer_joined_records_max(c);
    /* A half-read record batch extends its partition's turn, which must end. */
    const bool may_join = STAILQ_FIRST(&source->chunks)->reader == NULL;
    struct leat_batch *batch = NULL;
    bool valid, is_used_up;

    *epoch = source->epoch;
    topic_hold(topic);
    do {
        struct chunk *chunk = source_take(&c->fetcher, source);
        enum status st = STATUS_OK;

        engine_unlock(consumer_engine(c));
        if (batch)
            chunk_decode_more(chunk, joined_max, batch);
        else
            st = chunk_decode(chunk, from, records_max, topic->name, partition, &batch);
        engine_lock(consumer_engine(c));
        is_used_up = chunk->data.len == 0;
        valid = decoded(c, topic, partition, *epoch, chunk, st, batch);
    } while (valid && may_join && is_used_up &&
             source_next_chunk_fits(&c->fetcher, source, batch->fetched_bytes));
    topic_release(topic);
    if (!valid && batch) {
        engine_unlock(consumer_engine(c));
        leat_batch_free(batch);
        engine_lock(consumer_engine(c));
    }
    return valid ? batch : NULL;
}

/* ---- the batch that is handed out record by record ---- */

void consumer_drop_current(leat_consumer *c)
{
    struct leat_batch *batch = c->current;

    if (!batch)
        return;
    c->current = NULL;
    engine_unlock(consumer_engine(c));
    leat_batch_free(batch);
    engine_lock(consumer_engine(c));
}

/* The share whose records are left in `current`; drops it if nothing is, or if they have
 * been overtaken. */
static struct share *current_share(leat_consumer *c)
{
    struct share *s;

    if (!c->current)
        return NULL;
    s = consumer_share(c, c->current->topic, c->current->partition);
    if (s && s->source.epoch == c->current_epoch && leat_batch_len(c->current) > 0)
        return s;
    consumer_drop_current(c);
    return NULL;
}

/* ---- polling ---- */

static int give_error(leat_consumer *c, leat_error *error)
{
    c->failed = false;
    if (error)
        *error = c->error;
    consumer_report_losses(c);
    return -1;
}

/* Go on until there is a batch in `current`. 1, 0 or -1. */
static int fill_current(leat_consumer *c, int64_t deadline_ms, leat_error *error)
{
    struct engine *e = consumer_engine(c);

    if (c->timed_count > 0)
        c->record_ms = (engine_now_ms() - c->timed_since_ms) / c->timed_count;
    c->timed_count = 0;
    for (size_t skipped = 0;;) {
        engine_unlock(e);
        engine_wait_for(e, something_to_return, c, deadline_ms);
        engine_lock(e);
        if (c->evicted)
            return error_set(error, LEAT_E_CLOSED, "the client was closed", "poll"), -1;
        if (atomic_exchange(&c->woken, false)) {
            error_clear(error);
            return 0;
        }
        if (c->failed)
            return give_error(c, error);
        if (!fetcher_next(&c->fetcher)) {
            error_clear(error);
            return 0;
        }
        c->current = decode_next(c, &c->current_epoch);
        if (c->current) {
            c->timed_since_ms = engine_now_ms();
            c->timed_count = (int64_t)c->current->count;
            return 1;
        }
        /* Aborted records may arrive as fast as they are skipped. */
        if (++skipped >= SKIPPED_CHUNKS_MAX && engine_left_ms(deadline_ms) == 0) {
            if (fetcher_next(&c->fetcher))
                notice_post(e, &c->arrived);
            error_clear(error);
            return 0;
        }
    }
}

/* Let happen what waits: heartbeats without a thread, rebalances in any case. */
static void look_around(leat_consumer *c)
{
    struct engine *e = consumer_engine(c);
    const int64_t now_ms = e->threaded ? 0 : engine_now_ms();

    if (TAILQ_EMPTY(&e->outbox) && (e->threaded || now_ms < c->turned_ms + TURN_EVERY_MS))
        return;
    c->turned_ms = now_ms;
    engine_unlock(e);
    engine_dispatch(e, INT_MAX);
    engine_lock(e);
}

/* Common to poll and next: 1 if there are records in `current`. */
static int next_records(leat_consumer *c, int timeout_ms, leat_error *error)
{
    const int64_t deadline_ms = engine_deadline(timeout_ms);

    consumer_finish(c);
    c->has_lost_returned = false;
    look_around(c);
    if (current_share(c))
        return 1;
    return fill_current(c, deadline_ms, error);
}

static int enter_to_read(leat_consumer *c, leat_error *error)
{
    if (consumer_enter(c, error))
        return -1;
    if (c->depth == 1 && !consumer_is_calling(c))
        return 0;
    consumer_exit(c);
    error_set(error, LEAT_E_BAD_STATE, "records cannot be read inside a callback",
              "poll");
    return -1;
}

int leat_consumer_poll(leat_consumer *c, leat_batch **batch, int timeout_ms,
                       leat_error *error)
{
    int n;

    *batch = NULL;
    if (enter_to_read(c, error))
        return -1;
    n = next_records(c, timeout_ms, error);
    if (n > 0) {
        hand_out(c, current_share(c), c->current->next, c->current->epoch);
        c->out->unsent_end = c->out->returned_end =
            c->current->records[c->current->count - 1].offset + 1;
        *batch = c->current;
        c->current = NULL;
        n = (int)leat_batch_len(*batch);
        c->client->records.read += (uint64_t)n;
        error_clear(error);
    }
    consumer_is_served(c);
    consumer_exit(c);
    return n;
}

int leat_consumer_next(leat_consumer *c, const leat_record **record, int timeout_ms,
                       leat_error *error)
{
    int n;

    *record = NULL;
    if (enter_to_read(c, error))
        return -1;
    n = next_records(c, timeout_ms, error);
    if (n > 0) {
        struct share *s = current_share(c);

        *record = leat_batch_at(c->current, 0);
        c->client->records.read++;
        c->current->first++;
        s->unsent_end = s->returned_end = (*record)->offset + 1;
        hand_out(c, s,
                 leat_batch_len(c->current) > 0 ? (*record)->offset + 1
                                                : c->current->next,
                 c->current->epoch);
        error_clear(error);
    }
    consumer_is_served(c);
    consumer_exit(c);
    return n;
}

int leat_consumer_ack(leat_consumer *c, const leat_record *record)
{
    struct share *s;
    int code = consumer_enter(c, NULL);

    if (code)
        return code;
    s = consumer_share(c, record->topic, record->partition);
    if (!s || c->lost) {
        code = LEAT_E_NOT_ASSIGNED;
    } else {
        progress_ack(&s->progress, record->offset);
        if (s->progress.done == s->returned_end) /* only markers can follow */
            progress_finish(&s->progress);
        if (!consumer_is_in_batch(c)) {
            c->out_since_ms = 0;
            consumer_note_done(c);
        }
    }
    consumer_exit(c);
    return code;
}

void leat_consumer_wakeup(leat_consumer *c)
{
    atomic_store(&c->woken, true);
    engine_kick(consumer_engine(c));
}
