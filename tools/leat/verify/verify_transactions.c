/* SPDX-License-Identifier: Apache-2.0
 *
 * leat verify --transactions: one thread interleaves the transactions of several
 * producers and reads them. Each has records and a group's offset, and is committed,
 * aborted, fenced or left to time out. verify_round.h checks the results. */
#include "tools/leat/cli/session.h"
#include "tools/leat/verify/verify.h"
#include "tools/leat/verify/verify_round.h"

#include <inttypes.h>

enum {
    TURN_MS = 10,
    CALL_MS = 2000,
    PATIENCE_MS = 180000, /* for one step; longer than the library tries */
    BATCHES_PER_TURN = 64,
    ABORT_EVERY = 4, /* these two have no factor in common with ROUND_WRITERS */
    FENCE_EVERY = 17,
};

_Static_assert((int)ROUND_PARTITIONS_MAX == (int)PARTITIONS_MAX,
               "the model has room for all partitions");

struct transaction_writer {
    char name[48]; /* its transactional id and its group */
    leat_producer *producer;
    leat_consumer *group;           /* paused; only for the group's offset */
    struct round_transaction *open; /* NULL: none */
};

struct transaction_run {
    struct verify *v;
    leat_conf *conf;
    leat_client *client;
    leat_consumer *reader;
    leat_error error;
    struct transaction_writer writers[ROUND_WRITERS];
    struct round round;
    int64_t due_us;     /* by verify_clock: when the rate allows the next transaction */
    int64_t abandon_ms; /* likewise: when the next one is left to time out */
};

/* Functions that return bool return false when the run cannot go on. */
static bool transactions_may_wait(struct transaction_run *r, int64_t since_ms)
{
    if (r->error.code != LEAT_OK)
        snprintf(r->v->said, sizeof r->v->said, "%.60s: %s", r->error.where,
                 r->error.text);
    r->v->stalled |= verify_clock(r->v) - since_ms >= PATIENCE_MS;
    return !r->v->stalled && !session_interrupted();
}

static int transactions_complete(struct transaction_run *r, leat_producer *p,
                                 int (*step)(leat_producer *, int, leat_error *))
{
    const int64_t since_ms = verify_clock(r->v);
    int code;

    while ((code = step(p, CALL_MS, &r->error)) != LEAT_OK &&
           transactions_may_wait(r, since_ms) && r->error.retriable)
        leat_client_wait(r->client, TURN_MS);
    return code;
}

/* ---- writing ---- */

/* The first writer is the one whose transactions are left to time out. */
static bool writer_open_producer(struct transaction_run *r, struct transaction_writer *w)
{
    if (leat_conf_set(r->conf, "transactional.id", w->name, &r->error) ||
        leat_conf_set(r->conf, "transaction.timeout.ms", w == r->writers ? "1s" : "30s",
                      &r->error))
        return false;
    w->producer = leat_producer_open(r->client, r->conf, NULL, NULL, &r->error);
    return w->producer != NULL &&
           transactions_complete(r, w->producer, leat_producer_init_transactions) ==
               LEAT_OK;
}

/* A failed record or offset shows at the transaction's end. */
static bool writer_begin(struct transaction_run *r, struct transaction_writer *w)
{
    const struct crew_plan *plan = &r->v->plan;
    struct round_transaction *t = round_begin(&r->round, (unsigned)(w - r->writers));
    const unsigned records = 1 + (unsigned)(t->number % 67 * 29 % ROUND_RECORDS_MAX);
    const leat_offset offset = {.topic = plan->topic, .offset = (int64_t)t->number};
    char value[ROUND_VALUE_BYTES + 1];
    leat_record record = {
        .size = sizeof record, .topic = plan->topic, .value = {value, ROUND_VALUE_BYTES}};

    if (leat_producer_begin(w->producer, &r->error))
        return false;
    w->open = t;
    for (; t->records < records; t->records++) {
        record.partition =
            (int32_t)((t->number + t->records) % (uint64_t)plan->partitions);
        round_value(&r->round, t->number, t->records, value);
        if (leat_producer_send(w->producer, &record, NULL, &r->error))
            break;
    }
    if (r->v->rate > 0)
        r->due_us = verify_clock(r->v) * 1000 + INT64_C(1000000) * records / r->v->rate;
    return leat_producer_send_offsets(w->producer, w->group, &offset, 1, CALL_MS,
                                      &r->error) == LEAT_OK ||
           r->error.code == LEAT_E_TRANSACTION_ABORTABLE;
}

static bool writer_end(struct transaction_run *r, struct transaction_writer *w,
                       bool commits)
{
    int code = commits ? transactions_complete(r, w->producer, leat_producer_commit)
                       : LEAT_E_TRANSACTION_ABORTABLE;
    enum round_outcome outcome = code == LEAT_OK ? OUTCOME_COMMITTED : OUTCOME_UNKNOWN;

    if (code == LEAT_E_TRANSACTION_ABORTABLE) {
        outcome = OUTCOME_ABORTED;
        code = transactions_complete(r, w->producer, leat_producer_abort);
    }
    round_end(&r->round, w->open, outcome);
    w->open = NULL;
    if (code != LEAT_E_PRODUCER_FENCED)
        return code == LEAT_OK;
    /* A delayed copy of its own init request can fence a producer. */
    leat_producer_close(w->producer, 0);
    return writer_open_producer(r, w);
}

static bool writer_fence(struct transaction_run *r, struct transaction_writer *w)
{
    leat_producer *old = w->producer;

    if (!writer_open_producer(r, w))
        return false;
    if (transactions_complete(r, old, leat_producer_commit) == LEAT_OK)
        tally_note(&r->v->tally, TALLY_FENCED_COMMIT, 1,
                   "transaction %" PRIu64 ", after a newer producer had its id",
                   w->open->number);
    leat_producer_close(old, 0);
    tally_add(&r->v->tally, TALLY_FENCED, 1);
    round_end(&r->round, w->open, OUTCOME_ABORTED);
    w->open = NULL;
    return true;
}

static bool writer_finish(struct transaction_run *r, struct transaction_writer *w)
{
    if (w->open == NULL)
        return true;
    if (w->open->number % FENCE_EVERY == 2)
        return writer_fence(r, w);
    return writer_end(r, w, w->open->number % ABORT_EVERY != 0);
}

/* ---- reading ---- */

static void transactions_read(struct transaction_run *r, int timeout_ms)
{
    const struct tally *tally = &r->v->tally;
    leat_batch *batch;

    for (int n = 0;
         n < BATCHES_PER_TURN &&
         leat_consumer_poll(r->reader, &batch, n == 0 ? timeout_ms : 0, &r->error) > 0;
         n++) {
        for (size_t i = 0; i < leat_batch_len(batch); i++)
            round_read(&r->round, leat_batch_at(batch, i));
        leat_batch_free(batch);
    }
    progress_tell(&r->v->progress,
                  "%" PRIu64 " transactions committed, %" PRIu64 " aborted; %s",
                  tally->counts[TALLY_COMMITTED], tally->counts[TALLY_ABORTED],
                  tally_is_clean(tally) ? "all guarantees held" : "GUARANTEES VIOLATED");
}

static bool transactions_list_ends(struct transaction_run *r, int64_t *ends)
{
    const struct crew_plan *plan = &r->v->plan;
    const int64_t since_ms = verify_clock(r->v);

    while (!keeper_list_ends(plan, r->client, plan->partitions, ends, &r->error)) {
        if (!transactions_may_wait(r, since_ms))
            return false;
        leat_client_wait(r->client, 10 * TURN_MS);
    }
    return true;
}

/* Up to the high watermarks, which no transaction may block for long. */
static bool transactions_read_to_end(struct transaction_run *r)
{
    const struct crew_plan *plan = &r->v->plan;
    int64_t ends[PARTITIONS_MAX], since_ms;

    if (!transactions_list_ends(r, ends))
        return false;
    since_ms = verify_clock(r->v);
    for (int32_t p = 0; p < plan->partitions;) {
        int64_t at = 0;

        if (leat_consumer_position(r->reader, plan->topic, p, &at) == LEAT_OK &&
            at >= ends[p]) {
            p++;
        } else if (transactions_may_wait(r, since_ms)) {
            transactions_read(r, TURN_MS);
        } else {
            if (r->v->stalled)
                tally_note(&r->v->tally, TALLY_UNREAD, (uint64_t)(ends[p] - at),
                           "partition %d: the consumer does not get past offset %" PRId64,
                           (int)p, at);
            return false;
        }
    }
    return true;
}

static bool writer_fetch_offset(struct transaction_run *r,
                                const struct transaction_writer *w, int64_t *out)
{
    const char *topic = r->v->plan.topic;
    const int64_t since_ms = verify_clock(r->v);

    if (leat_consumer_seek(w->group, topic, 0, LEAT_OFFSET_COMMITTED, &r->error))
        return false;
    while (leat_consumer_position(w->group, topic, 0, out) != LEAT_OK) {
        if (!transactions_may_wait(r, since_ms))
            return false;
        transactions_read(r, 1);
    }
    return true;
}

/* ---- rounds ---- */

/* The reader gets past the stored records only after the broker has aborted them. */
static bool writer_abandon(struct transaction_run *r, struct transaction_writer *w)
{
    const struct round_transaction *t;

    if (!writer_begin(r, w))
        return false;
    t = w->open;
    if (leat_producer_flush(w->producer, CALL_MS) > 0)
        return writer_end(r, w, false);
    if (!transactions_read_to_end(r) || !writer_end(r, w, true))
        return false;
    if (t->outcome == OUTCOME_COMMITTED)
        tally_note(&r->v->tally, TALLY_FENCED_COMMIT, 1,
                   "transaction %" PRIu64 ", after the consumer had passed it",
                   t->number);
    else
        tally_add(&r->v->tally, TALLY_TIMED_OUT, 1);
    r->abandon_ms = verify_clock(r->v) + r->v->plan.every_ms;
    return true;
}

static bool transactions_run_round(struct transaction_run *r)
{
    int64_t offsets[ROUND_WRITERS];
    bool ok = true;

    for (unsigned n = 0; ok && n < ROUND_TRANSACTIONS - 1 && verify_writes_on(r->v);
         n++) {
        struct transaction_writer *w = &r->writers[n % ROUND_WRITERS];

        ok = writer_finish(r, w) && writer_begin(r, w);
        transactions_read(r, 0);
        while (ok && verify_clock(r->v) < r->due_us / 1000 && verify_writes_on(r->v))
            transactions_read(r, 1);
    }
    for (unsigned n = 0; ok && n < ROUND_WRITERS; n++)
        ok = writer_finish(r, &r->writers[n]);
    if (ok && verify_clock(r->v) >= r->abandon_ms)
        ok = writer_abandon(r, r->writers);
    ok = ok && transactions_read_to_end(r);
    for (unsigned n = 0; ok && n < ROUND_WRITERS; n++)
        ok = writer_fetch_offset(r, &r->writers[n], &offsets[n]);
    if (ok)
        round_close(&r->round, offsets);
    return ok;
}

/* ---- setup and cleanup ---- */

static bool writer_open(struct transaction_run *r, struct transaction_writer *w)
{
    const leat_offset start = {.topic = r->v->plan.topic};

    snprintf(w->name, sizeof w->name, "leat-verify-%08x-%d", (unsigned)r->v->plan.run,
             (int)(w - r->writers));
    if (!writer_open_producer(r, w) ||
        leat_conf_set(r->conf, "group.id", w->name, &r->error))
        return false;
    w->group = leat_consumer_open(r->client, r->conf, &r->error);
    return w->group != NULL && !leat_consumer_assign(w->group, &start, 1, &r->error) &&
           !leat_consumer_pause(w->group, start.topic, 0, true) &&
           !leat_consumer_commit(w->group, &start, 1,
                                 session_timeout_ms(r->v->i->session), &r->error);
}

static bool transactions_open_reader(struct transaction_run *r)
{
    const struct crew_plan *plan = &r->v->plan;
    leat_offset rows[PARTITIONS_MAX];
    int64_t ends[PARTITIONS_MAX];

    if (!transactions_list_ends(r, ends))
        return false;
    for (int32_t p = 0; p < plan->partitions; p++)
        rows[p] = (leat_offset){.topic = plan->topic, .partition = p, .offset = ends[p]};
    r->reader = leat_consumer_open(r->client, r->conf, &r->error);
    return r->reader != NULL &&
           !leat_consumer_assign(r->reader, rows, (size_t)plan->partitions, &r->error);
}

static void transactions_delete_groups(struct transaction_run *r)
{
    const struct invocation *i = r->v->i;

    for (const struct transaction_writer *w = r->writers;
         w < r->writers + ROUND_WRITERS && w->group != NULL; w++) {
        leat_producer_close(w->producer, CALL_MS);
        if (leat_group_delete(r->client, w->name, session_timeout_ms(i->session),
                              &r->error) &&
            r->error.code != LEAT_E_GROUP_NOT_FOUND)
            say(i->output, "group %s was not deleted: %s", w->name, r->error.text);
    }
}

int verify_transactions(struct verify *v, leat_client *client, leat_conf *conf)
{
    struct transaction_run r = {.v = v,
                                .client = client,
                                .conf = conf,
                                .round = {.run = v->plan.run, .tally = &v->tally}};
    int code = keeper_count_partitions(&v->plan, client, &v->plan.partitions);
    bool ok;

    if (code != EXIT_DONE)
        return code;
    ok = transactions_open_reader(&r);
    for (unsigned n = 0; ok && n < ROUND_WRITERS; n++)
        ok = writer_open(&r, &r.writers[n]);
    if (!ok && !session_interrupted())
        code = fail_error(v->i->output, &r.error);
    while (ok && verify_writes_on(v))
        ok = transactions_run_round(&r);
    if (!ok && code == EXIT_DONE && !v->stalled && !session_interrupted())
        tally_note(&v->tally, TALLY_ENDED, 1, "%.60s: %.190s", r.error.where,
                   r.error.text);
    if (!v->plan.keep)
        transactions_delete_groups(&r);
    return code;
}
