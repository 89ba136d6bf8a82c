/* SPDX-License-Identifier: Apache-2.0
 *
 * What the answer to a FETCH request, or its failure, does to the sources in it. */
#include "client/consumer/fetch.h"

#include "proto/rpc/optional_id.h"

#include <string.h>

/* What is allocated beside the records of an answer, with malloc's own headers. */
enum { HAUL_OVERHEAD = 128, CHUNK_OVERHEAD = 96 };

/* ---- failures ---- */

/* FRAME_TOO_LARGE passes: the next request knows the broker's limit. */
static bool failure_may_pass(enum status why)
{
    return why == STATUS_FRAME_TOO_LARGE ||
           (status_is_retriable(why) && why != STATUS_UNKNOWN_TOPIC_OR_PARTITION &&
            why != STATUS_NO_MEMORY && why != STATUS_CORRUPT_MESSAGE);
}

/* An attempt that was due at `due_ms` has failed. */
static void source_note_failure(struct fetcher *f, struct source *s, enum status why,
                                const char *text, int64_t due_ms)
{
    const int64_t now_ms = engine_now_ms();

    if (s->failing_since_ms == 0)
        s->failing_since_ms = due_ms < now_ms ? due_ms : now_ms;
    if (!failure_may_pass(why) ||
        now_ms - s->failing_since_ms >= conf_number(f->conf, CONF_REQUEST_TIMEOUT))
        f->failed(f, s, why, text);
}

void fetch_fail(struct fetch *x, enum status why, const char *text)
{
    for (size_t i = 0; i < x->count; i++) {
        struct source *s = x->sources[i];

        if (!s)
            continue;
        s->asked = NULL;
        if (source_leave_replica(x->fetcher, s, x->node_id))
            continue;
        source_pause(x->fetcher, s);
        source_note_failure(x->fetcher, s, why, text, x->due_ms);
    }
    fetch_free(x);
}

static void source_fail(struct fetch *x, struct source *s, enum status why)
{
    struct fetcher *f = x->fetcher;

    source_pause(f, s);
    if (status_retry(why) == STATUS_RETRY_REFRESH)
        cluster_refresh(f->cluster);
    if (why == STATUS_OFFSET_OUT_OF_RANGE)
        f->out_of_range(f, s);
    else
        source_note_failure(f, s, why, "", x->due_ms);
}

/* ---- results ---- */

static void source_rotate(struct fetcher *f, struct source *s)
{
    TAILQ_REMOVE(&f->sources, s, link);
    TAILQ_INSERT_TAIL(&f->sources, s, link);
}

static enum status source_fill(struct fetcher *f, struct source *s, struct haul *haul,
                               const Leat__FetchResult *r, struct bytes data)
{
    struct chunk *c;
    const enum status st = chunk_new(haul, r, data, s->offset, &c);

    if (st)
        return st;
    STAILQ_INSERT_TAIL(&s->chunks, c, link);
    s->buffered += c->data.len;
    s->offset = c->next;
    s->last_epoch = c->epoch;
    source_rotate(f, s);
    if (!s->ready) {
        s->ready = true;
        TAILQ_INSERT_TAIL(&f->ready, s, ready_link);
    }
    return STATUS_OK;
}

/* An answer that is being applied. */
struct fetch_walk {
    struct fetch *fetch;
    struct haul *haul;    /* NULL: no records, or no memory for them */
    struct bytes payload; /* what is left of it */
    bool payload_dropped;
    bool is_complete; /* it has a result for each source that was asked for */
    size_t cursor;
};

/* The source that a result speaks of. Results come in the order of the request, so this
 * is the one at the cursor, or none if that one has left. */
static struct source *fetch_find(struct fetch_walk *w, const char *topic,
                                 int32_t partition)
{
    const struct fetch *x = w->fetch;

    if (w->is_complete && !x->sources[w->cursor % x->count]) {
        w->cursor++;
        return NULL;
    }
    for (size_t i = 0; i < x->count; i++) {
        const size_t at = (w->cursor + i) % x->count;
        struct source *s = x->sources[at];

        if (s && s->partition == partition && strcmp(s->topic->name, topic) == 0) {
            w->cursor = at + 1;
            return s;
        }
    }
    return NULL;
}

static enum status result_take_records(const struct fetch_walk *w, struct source *s,
                                       const Leat__FetchResult *r, struct bytes data)
{
    struct fetcher *f = w->fetch->fetcher;
    const bool is_oversized =
        w->payload_dropped || r->batch_bytes > conf_number(f->conf, CONF_FETCH_MAX_BYTES);

    s->high_watermark = read_end_of(r, conf_reads_committed(f->conf));
    s->oversized_bytes = is_oversized ? r->batch_bytes : 0;
    if (s->last_epoch == 0 && r->previous_epoch > 0)
        f->epoch_found(f, s, r->previous_epoch);
    if (w->payload_dropped)
        return w->fetch->count == 1 ? STATUS_MESSAGE_TOO_LARGE : STATUS_OK;
    if (data.len == 0)
        return STATUS_OK;
    return w->haul ? source_fill(f, s, w->haul, r, data) : STATUS_NO_MEMORY;
}

static void result_apply(struct fetch_walk *w, const char *topic,
                         const Leat__FetchResult *r, struct bytes data)
{
    struct fetcher *f = w->fetch->fetcher;
    struct source *s = fetch_find(w, topic, r->partition);
    enum status st = (enum status)r->error;
    enum read_verdict verdict;

    if (!s)
        return;
    verdict = read_verdict_of(r, s->offset);
    source_leave_fetch(s);
    if (verdict != READ_BATCHES && source_leave_replica(f, s, w->fetch->node_id))
        return;
    if (verdict == READ_BATCHES && r->preferred_replica != 0) {
        s->replica = optional_id_decode(r->preferred_replica);
        s->replica_until_ms =
            engine_now_ms() + conf_number(f->conf, CONF_METADATA_MAX_AGE);
        return;
    }
    s->log_start = r->log_start;
    if (verdict == READ_DIVERGED) {
        f->diverged(f, s, r->diverging_epoch, r->diverging_end);
        return;
    }
    if (!st)
        st = result_take_records(w, s, r, data);
    if (st) {
        source_fail(w->fetch, s, st);
        return;
    }
    s->failures = 0;
    s->failing_since_ms = 0;
    if (r->batch_bytes == 0)
        f->no_records(f, s);
}

static void fetch_walk_results(struct fetch_walk *w, const Leat__FetchResponse *m)
{
    for (size_t i = 0; i < m->n_topics; i++) {
        const Leat__FetchTopicResult *t = m->topics[i];

        for (size_t k = 0; k < t->n_partitions; k++) {
            const Leat__FetchResult *r = t->partitions[k];
            const struct bytes data = {w->payload.data,
                                       w->payload_dropped ? 0 : r->batch_bytes};

            /* A peer that contradicts itself: what is left is asked for again. */
            if (data.len > w->payload.len)
                return;
            w->payload = (struct bytes){data.data + data.len, w->payload.len - data.len};
            result_apply(w, t->name, r, data);
        }
    }
}

static void fetch_apply(struct fetch *x, const struct answer *answer)
{
    const Leat__FetchResponse *m = (const Leat__FetchResponse *)answer->message;
    struct fetch_walk w = {.fetch = x, .payload_dropped = answer->payload_dropped};
    struct slice payload = answer->payload;
    size_t results = 0, overhead = HAUL_OVERHEAD;

    for (size_t i = 0; i < m->n_topics; i++)
        for (size_t k = 0; k < m->topics[i]->n_partitions; k++, results++)
            overhead += m->topics[i]->partitions[k]->batch_bytes > 0 ? CHUNK_OVERHEAD : 0;
    if (payload.len > 0)
        w.haul = haul_from_answer(x->fetcher->budget, &payload, overhead);
    w.payload = (struct bytes){payload.data, payload.len};
    w.is_complete = results == x->count;
    fetch_walk_results(&w, m);
    budget_hush(x->fetcher->budget);
    if (w.haul)
        haul_unref(w.haul);
}

void fetch_done(void *owner, const struct answer *answer)
{
    struct fetch *x = owner;
    struct fetcher *f = x->fetcher;

    x->request = NULL;
    for (size_t i = 0; i < x->count; i++)
        if (x->sources[i])
            source_rotate(f, x->sources[i]);
    if (answer->status) {
        if (status_retry(answer->status) != STATUS_RETRY_NEVER)
            cluster_refresh(f->cluster);
        fetch_fail(x, answer->status, answer->text);
    } else {
        fetch_apply(x, answer);
        fetch_fail(x, STATUS_AGAIN,
                   "the broker's response does not mention the partition");
    }
    if (!TAILQ_EMPTY(&f->ready))
        f->arrived(f);
    fetcher_pump_later(f);
}
