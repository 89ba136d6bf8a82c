/* SPDX-License-Identifier: Apache-2.0
 *
 * leat verify --compact: one process writes keyed records and tombstones, and meanwhile
 * scans the topic from its beginning again and again. One model for each partition
 * (verify_model.h) judges what the scans find. */
#include "tools/leat/cli/session.h"
#include "tools/leat/cli/units.h"
#include "tools/leat/verify/verify.h"
#include "tools/leat/verify/verify_model.h"

#include <stdlib.h>
#include <string.h>

enum {
    TURN_MS = 10,
    BURST_MS = 250,
    RECORDS_PER_TURN = 2000,
    BATCHES_PER_TURN = 16,
    FLUSH_MS = 150000,    /* longer than the library tries */
    PATIENCE_MS = 120000, /* longer than a broker holds readers back before a gap */
    CLOSE_MS = 2000,
    LAST_SCANS_MAX = 3,
};

struct compact_run {
    struct verify *v;
    leat_conf *conf;
    leat_client *client;
    leat_producer *producer;
    leat_consumer *consumer; /* NULL: no scan is under way */
    struct model *models[PARTITIONS_MAX];
    int64_t begins[PARTITIONS_MAX];
    void *buffer;
    uint64_t sent;     /* record n goes to partition n % partitions */
    uint64_t skipped;  /* records that the rate allowed and that were not sent in time */
    int64_t scan_ms;   /* by verify_clock: when the next scan begins */
    int64_t active_ms; /* the same: when the scan last got a record */
};

static void compact_remember_error(struct compact_run *r, const leat_error *error)
{
    snprintf(r->v->said, sizeof r->v->said, "%.60s: %s", error->where, error->text);
}

/* ---- writing ---- */

static void compact_delivered(const leat_delivery *d, void *arg)
{
    struct compact_run *r = arg;
    const uint64_t index = (uintptr_t)d->arg,
                   partitions = (uint64_t)r->v->plan.partitions;
    struct model *m = r->models[index % partitions];

    if (d->code == LEAT_OK) {
        model_acknowledged(m, index / partitions, d->offset);
        return;
    }
    model_failed(m, index / partitions, d->code != LEAT_E_MAYBE_PERSISTED);
    compact_remember_error(r, d->error);
}

/* How many records may have been sent by now. What an outage has held up is not made up
 * for. */
static uint64_t compact_records_due(struct compact_run *r, int64_t elapsed_ms)
{
    const uint64_t scheduled = (uint64_t)(elapsed_ms * r->v->rate / 1000);
    const uint64_t burst = (uint64_t)(BURST_MS * r->v->rate / 1000) + 1;

    if (r->v->rate == 0)
        return UINT64_MAX;
    if (scheduled - r->skipped > r->sent + burst)
        r->skipped = scheduled - r->sent - burst;
    return scheduled - r->skipped;
}

/* Sends what is due. False if a model can follow no more records. */
static bool compact_send(struct compact_run *r, int64_t elapsed_ms)
{
    const struct verify *v = r->v;
    const uint64_t partitions = (uint64_t)v->plan.partitions;
    const uint64_t due = compact_records_due(r, elapsed_ms);

    for (int n = 0; n < RECORDS_PER_TURN && r->sent < due; n++) {
        struct model *m = r->models[r->sent % partitions];
        const int64_t sent_ms = monotonic_ms();
        struct model_record next;
        leat_error error;
        int code;

        if (!model_next(m, r->buffer, &next))
            return false;
        next.record.topic = v->plan.topic;
        code = leat_producer_send(r->producer, &next.record, (void *)(uintptr_t)r->sent,
                                  &error);
        if (code == LEAT_E_QUEUE_FULL)
            break;
        model_sent(m, sent_ms);
        r->sent++;
        if (code != LEAT_OK) {
            model_failed(m, next.number, true);
            compact_remember_error(r, &error);
        }
    }
    return true;
}

/* ---- scanning ---- */

static void compact_scan_close(struct compact_run *r)
{
    if (r->consumer != NULL)
        leat_consumer_close(r->consumer, CLOSE_MS);
    r->consumer = NULL;
    r->scan_ms = verify_clock(r->v) + r->v->plan.every_ms;
}

/* `ends` NULL: writing goes on. */
static void compact_scan_begin(struct compact_run *r, const int64_t *ends)
{
    const struct crew_plan *plan = &r->v->plan;
    leat_offset rows[PARTITIONS_MAX];
    leat_error error;

    compact_scan_close(r);
    r->active_ms = verify_clock(r->v);
    for (int32_t p = 0; p < plan->partitions; p++) {
        rows[p] =
            (leat_offset){.topic = plan->topic, .partition = p, .offset = r->begins[p]};
        model_scan_begin(r->models[p], ends != NULL ? ends[p] : -1);
    }
    r->consumer = leat_consumer_open(r->client, r->conf, &error);
    if (r->consumer != NULL &&
        leat_consumer_assign(r->consumer, rows, (size_t)plan->partitions, &error) ==
            LEAT_OK)
        return;
    tally_note(&r->v->tally, TALLY_ENDED, 1, "a scan could not begin: %s", error.text);
    compact_scan_close(r);
}

/* Offsets without records are passed in silence, so the positions are asked for. */
static void compact_scan_positions(struct compact_run *r)
{
    const struct crew_plan *plan = &r->v->plan;
    bool is_done = true;
    int64_t offset;

    for (int32_t p = 0; p < plan->partitions; p++) {
        if (leat_consumer_position(r->consumer, plan->topic, p, &offset) == LEAT_OK)
            model_scan_position(r->models[p], offset, monotonic_ms());
        is_done &= model_scan_is_done(r->models[p]);
    }
    if (is_done) {
        tally_add(&r->v->tally, TALLY_SCANS, 1);
        compact_scan_close(r);
    }
}

static void compact_scan_batch(struct compact_run *r, leat_batch *batch)
{
    const int64_t now_ms = monotonic_ms();

    for (size_t n = 0; n < leat_batch_len(batch); n++) {
        const leat_record *record = leat_batch_at(batch, n);

        model_scan_record(r->models[record->partition], record, now_ms);
    }
    leat_batch_free(batch);
    r->active_ms = verify_clock(r->v);
}

static void compact_scan_read(struct compact_run *r)
{
    leat_batch *batch;
    leat_error error;
    int count = 1;

    for (int n = 0; n < BATCHES_PER_TURN && count > 0; n++) {
        count = leat_consumer_poll(r->consumer, &batch, n == 0 ? TURN_MS : 0, &error);
        if (count > 0)
            compact_scan_batch(r, batch);
    }
    if (count >= 0) {
        compact_scan_positions(r);
        return;
    }
    compact_remember_error(r, &error);
    if (error.fatal) {
        tally_note(&r->v->tally, TALLY_ENDED, 1, "a scan gave up: %s", error.text);
        compact_scan_close(r);
    }
}

/* ---- the phases ---- */

static void compact_turn(struct compact_run *r)
{
    const struct tally *tally = &r->v->tally;
    char written[32], scanned[32], removed[32];

    if (r->consumer != NULL)
        compact_scan_read(r);
    else
        leat_client_wait(r->client, TURN_MS);
    leat_client_dispatch(r->client, RECORDS_PER_TURN);
    progress_tell(&r->v->progress,
                  "%s written, %s records scanned, %s compacted away; %s",
                  bytes_text(tally->counts[TALLY_BYTES], written),
                  count_text(tally->counts[TALLY_SCANNED], scanned),
                  count_text(tally->counts[TALLY_COMPACTED], removed),
                  tally_is_clean(tally) ? "all guarantees held" : "GUARANTEES VIOLATED");
}

static void compact_write(struct compact_run *r)
{
    struct verify *v = r->v;
    const int64_t began_ms = verify_clock(v);
    int64_t end_ms;

    r->scan_ms = began_ms + v->plan.every_ms;
    while (verify_writes_on(v)) {
        if (!compact_send(r, verify_clock(v) - began_ms)) {
            v->stalled = true;
            break;
        }
        if (r->consumer == NULL && verify_clock(v) >= r->scan_ms)
            compact_scan_begin(r, NULL);
        compact_turn(r);
    }
    compact_scan_close(r);
    end_ms = verify_clock(v) + FLUSH_MS;
    while (leat_producer_pending(r->producer) > 0 && verify_clock(v) < end_ms &&
           !session_interrupted())
        compact_turn(r);
    leat_producer_close(r->producer, CLOSE_MS);
}

/* All ends are -1 if no leader answers in time. */
static void compact_list_ends(struct compact_run *r, int64_t *ends, int64_t patience_ms)
{
    const int64_t end_ms = verify_clock(r->v) + patience_ms;
    const struct crew_plan *plan = &r->v->plan;
    leat_error error;

    while (!keeper_list_ends(plan, r->client, plan->partitions, ends, &error)) {
        compact_remember_error(r, &error);
        if (verify_clock(r->v) >= end_ms || session_interrupted()) {
            for (int32_t p = 0; p < plan->partitions; p++)
                ends[p] = -1;
            return;
        }
        leat_client_wait(r->client, 10 * TURN_MS);
    }
}

/* True if a model wants another scan. */
static bool compact_last_scan(struct compact_run *r)
{
    const int32_t partitions = r->v->plan.partitions;
    int64_t ends[PARTITIONS_MAX];
    bool again = false;

    compact_list_ends(r, ends, PATIENCE_MS);
    compact_scan_begin(r, ends);
    while (r->consumer != NULL && verify_clock(r->v) < r->active_ms + PATIENCE_MS &&
           !session_interrupted())
        compact_turn(r);
    if (session_interrupted())
        return false;
    if (r->consumer != NULL)
        compact_list_ends(r, ends, 0);
    for (int32_t p = 0; p < partitions; p++) {
        model_scan_give_up(r->models[p], ends[p]);
        again |= model_wants_scan(r->models[p]);
    }
    return again;
}

/* ---- the beginning ---- */

static int compact_read_retention(struct compact_run *r, int64_t *out_ms)
{
    const struct invocation *i = r->v->i;
    const leat_config_row *row;
    leat_reply *reply;
    leat_error error;
    bool found = false;

    if (leat_config_describe(r->client, LEAT_TOPIC, r->v->plan.topic, &reply,
                             session_timeout_ms(i->session), &error) != LEAT_OK)
        return fail_error(i->output, &error);
    for (size_t n = 0; (row = leat_reply_config(reply, n)) != NULL; n++)
        if (strcmp(row->key, "delete.retention.ms") == 0)
            found = parse_duration(row->value, out_ms);
    leat_reply_free(reply);
    return found ? EXIT_DONE
                 : fail(i->output, EXIT_REFUSED,
                        "topic %s: the broker does not report its delete.retention.ms",
                        r->v->plan.topic);
}

static int compact_open_models(struct compact_run *r)
{
    struct verify *v = r->v;
    struct model_plan plan = {.run = v->plan.run, .largest = v->plan.largest};
    int code = keeper_count_partitions(&v->plan, r->client, &v->plan.partitions);

    if (code != EXIT_DONE)
        return code;
    compact_list_ends(r, r->begins, session_timeout_ms(v->i->session));
    if (r->begins[0] < 0)
        return fail(v->i->output, EXIT_UNREACHABLE, "%s", v->said);
    code = compact_read_retention(r, &plan.delete_retention_ms);
    if (code != EXIT_DONE)
        return code;
    plan.keys = (uint32_t)((v->keys + v->plan.partitions - 1) / v->plan.partitions);
    for (plan.partition = 0; plan.partition < v->plan.partitions; plan.partition++) {
        plan.begin = r->begins[plan.partition];
        r->models[plan.partition] = model_new(&plan, &v->tally);
        if (r->models[plan.partition] == NULL)
            return fail(v->i->output, EXIT_REFUSED, "out of memory");
    }
    r->buffer = malloc(plan.largest);
    return r->buffer != NULL ? EXIT_DONE
                             : fail(v->i->output, EXIT_REFUSED, "out of memory");
}

static int compact_check_topic(struct compact_run *r)
{
    leat_error error;
    const int code = compact_open_models(r);

    if (code != EXIT_DONE)
        return code;
    r->producer = leat_producer_open(r->client, r->conf, compact_delivered, r, &error);
    if (r->producer == NULL)
        return fail_error(r->v->i->output, &error);
    compact_write(r);
    for (int n = 0; n < LAST_SCANS_MAX && !session_interrupted(); n++)
        if (!compact_last_scan(r))
            break;
    compact_scan_close(r);
    return EXIT_DONE;
}

int verify_compact(struct verify *v, leat_client *client, leat_conf *conf)
{
    struct compact_run r = {.v = v, .client = client, .conf = conf};
    const int code = compact_check_topic(&r);

    for (int32_t p = 0; p < PARTITIONS_MAX && r.models[p] != NULL; p++)
        model_free(r.models[p]);
    free(r.buffer);
    return code;
}
