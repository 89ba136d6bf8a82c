/* SPDX-License-Identifier: Apache-2.0
 *
 * A question travels to the shard that owns its partition and is answered there: at once
 * for the log's ends, after looking into a few batches for a time. That is long work
 * where producers' clocks or records are odd, so it is done in slices, and one question
 * unfolds only so much. */
#include "broker/core/records/offsets.h"

#include "broker/core/records/offsets_remote.h"
#include "broker/core/records/records_inner.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/record/skim.h"

#include <stdlib.h>

THRESHOLD(READ_BYTES, 64 * 1024, 64);
THRESHOLD(UNDER_WAY_MAX, 16, 1);     /* questions of one query, so many reads */
THRESHOLD(EMPTY_BATCHES_MAX, 64, 2); /* that are skipped at the end of a log */

enum {
    UNFOLDED_MAX = 64 * 1024 * 1024, /* for one question */
    READS_REPEATED_MAX = 8,          /* because the log changed during them */
};

struct lookup {
    struct errand errand;
    struct node *node; /* where the partition is */
    struct offset_query *query;
    struct offset_question *question;
    int64_t target; /* looking for a record at or after this time */
    bool newest;    /* for the largest time, rather */
    int64_t before; /* the largest one before what is read */

    struct work work;
    struct log_read read;
    unsigned reads_repeated, empty_batches;
    size_t slice;      /* which one of what was read is being looked at */
    struct bytes rest; /* of it */
    bool skims;        /* is within a batch */
    struct skim skim;
    size_t unfold_max; /* what may still be unfolded */
};

static int32_t lookup_previous_epoch(const struct lookup *l)
{
    const struct offset_question *q = l->question;
    const struct partition *p = node_partition(l->node, q->topic_id, q->partition);

    return p != NULL && !partition_ready(p) && q->of_epoch == 0
               ? partition_epoch_before(p, q->offset)
               : 0;
}

static void answer(struct lookup *l, enum status status)
{
    l->question->previous_epoch = status ? 0 : lookup_previous_epoch(l);
    /* Statuses below UNKNOWN are internal to storage. */
    l->question->status = status < STATUS_UNKNOWN ? STATUS_STORAGE_FAILED : status;
    errand_return(l->node, &l->errand);
}

/* ---- looking into what was read ------------------------------------------------------
 */

static void found(struct lookup *l, const struct batch *b, int64_t offset,
                  int64_t timestamp)
{
    l->question->offset = offset;
    l->question->found_timestamp_ms = timestamp;
    l->question->leader_epoch = b->leader_epoch;
}

static void found_batch(struct lookup *l, const struct batch *b)
{
    const int64_t start = l->question->log_start;

    found(l, b, b->base_offset > start ? b->base_offset : start, b->max_timestamp);
}

/* Whether the batch may hold what is looked for. The newest so far is the one to beat. */
static bool is_promising(struct lookup *l, const struct batch *b)
{
    if (!l->newest)
        return b->max_timestamp >= l->target;
    l->target = b->max_timestamp;
    return l->target > l->question->found_timestamp_ms;
}

enum search { SEARCH_PAUSES, SEARCH_HIT, SEARCH_MISSED };

/* The first record of the batch that is late enough. A batch that cannot be looked into,
 * or not for so little, is found as a whole: too early is safe, too late would skip
 * records. */
static enum search search_batch(struct lookup *l, int64_t *bytes)
{
    enum search result = SEARCH_MISSED;
    enum skim_step step;
    struct skimmed r;

    do {
        step = skim_next(&l->skim, &r, bytes);
    } while (step == SKIM_RECORD &&
             (r.timestamp < l->target || r.offset < l->question->log_start));
    if (step == SKIM_PAUSE)
        return SEARCH_PAUSES;
    if (step != SKIM_END)
        result = SEARCH_HIT;
    if (step == SKIM_RECORD)
        found(l, &l->skim.batch, r.offset, r.timestamp);
    else if (step == SKIM_FAILED)
        found_batch(l, &l->skim.batch);
    l->unfold_max = l->skim.limit;
    l->skims = false;
    skim_end(&l->skim);
    return result;
}

static enum search enter_batch(struct lookup *l, struct bytes data, const struct batch *b)
{
    l->skims = !(b->attributes & BATCH_LOG_APPEND_TIME) &&
               skim_begin(&l->skim, data, l->unfold_max) == STATUS_OK;
    if (l->skims)
        return SEARCH_PAUSES;
    found_batch(l, b);
    return SEARCH_HIT;
}

/* The next batch of what was read; false if there is none. */
static bool next_batch(struct lookup *l, struct bytes *data, struct batch *b)
{
    while (l->rest.len == 0) {
        if (l->slice == l->read.slice_count)
            return false;
        l->rest =
            (struct bytes){l->read.slices[l->slice].data, l->read.slices[l->slice].len};
        l->slice++;
    }
    CHECK(!batch_parse(l->rest, b)); /* a read gives whole batches */
    *data = (struct bytes){l->rest.data, b->size};
    l->rest = (struct bytes){l->rest.data + b->size, l->rest.len - b->size};
    l->read.from = batch_next_offset(b);
    return true;
}

static enum search search(struct lookup *l, int64_t *bytes)
{
    enum search result = SEARCH_MISSED;
    struct bytes data;
    struct batch b;

    while (*bytes > 0) {
        if (l->skims)
            result = search_batch(l, bytes);
        else if (!next_batch(l, &data, &b))
            return SEARCH_MISSED;
        else if (is_promising(l, &b))
            result = enter_batch(l, data, &b);
        *bytes -= BATCH_HEADER;
        if (result == SEARCH_HIT && !l->newest)
            return SEARCH_HIT;
    }
    return SEARCH_PAUSES;
}

/* ---- reading -------------------------------------------------------------------------
 */

static void on_read(struct log_read *read)
{
    struct lookup *l = container_of(read, struct lookup, read);

    work_start(l->node, &l->work);
}

static void look_for(struct lookup *l, const struct log *log, int64_t time)
{
    l->target = time;
    l->read.from = log_offset_for_time(log, time);
    if (l->read.from < l->question->log_start)
        l->read.from = l->question->log_start;
}

/* The last stretch was read: is the newest there, or before it? */
static void turn_back(struct lookup *l, const struct log *log)
{
    l->newest = false;
    if (l->before > l->question->found_timestamp_ms)
        look_for(l, log, l->before);
}

/* True: there is something to look at. Else it was answered, or comes from disk. */
static bool read_on(struct lookup *l)
{
    struct offset_question *q = l->question;
    struct partition *p = node_partition(l->node, q->topic_id, q->partition);
    enum status st =
        p ? partition_ready(p) : node_absent(l->node, q->topic_id, q->partition);

    /* The log may have been trimmed since the last read. */
    if (!st && q->log_start < log_start(p->log))
        q->log_start = log_start(p->log);
    if (l->read.from < q->log_start)
        l->read.from = q->log_start;
    if (!st && l->newest && l->read.from >= q->high_watermark)
        turn_back(l, p->log);
    if (st || l->read.from >= q->high_watermark) {
        answer(l, st);
        return false;
    }
    l->slice = 0;
    l->rest = (struct bytes){0};
    l->read = (struct log_read){.from = l->read.from,
                                .upto = q->high_watermark,
                                .max_bytes = READ_BYTES,
                                .first_whole = true,
                                .done = on_read};
    if (log_read_hot(p->log, &l->read))
        return true;
    log_read_cold(p->log, &l->read);
    return false;
}

static void end(struct lookup *l, enum status status)
{
    if (l->skims)
        skim_end(&l->skim);
    log_read_release(&l->read);
    answer(l, status == STATUS_NOT_FOUND ? STATUS_NOT_LEADER : status);
}

static bool go_on(struct node *n, struct work *w, int64_t *bytes)
{
    struct lookup *l = container_of(w, struct lookup, work);
    enum search result = SEARCH_MISSED;
    bool is_end;

    while (result != SEARCH_PAUSES) {
        /* The log was trimmed, truncated or closed during the read. */
        if (!n->stopping && l->read.status == STATUS_NOT_FOUND &&
            l->reads_repeated++ < READS_REPEATED_MAX && !read_on(l))
            return false;
        if (n->stopping || l->read.status) {
            end(l, n->stopping ? STATUS_SHUTTING_DOWN : l->read.status);
            return false;
        }
        result = search(l, bytes);
        is_end = l->read.bytes == 0;
        if (result == SEARCH_HIT || (result == SEARCH_MISSED && is_end)) {
            end(l, STATUS_OK);
            return false;
        }
        if (result == SEARCH_MISSED) {
            log_read_release(&l->read);
            if (!read_on(l))
                return false;
        }
    }
    return true;
}

static void start_reading(struct lookup *l)
{
    l->unfold_max = UNFOLDED_MAX;
    l->work.run = go_on;
    if (read_on(l))
        work_start(l->node, &l->work);
}

/* ---- empty batches at the end, which a restore writes in place of markers ---- */

/* Moves the answer before the batch that was read, if that is empty. */
static bool lookup_skip_empty_batch(struct lookup *l)
{
    struct offset_question *q = l->question;
    const struct slice *s = l->read.slices;
    struct batch b;
    const bool is_empty = !l->read.status && l->read.slice_count > 0 &&
                          !batch_parse((struct bytes){s->data, s->len}, &b) &&
                          b.count == 0 && b.base_offset < q->offset;

    log_read_release(&l->read);
    if (is_empty)
        q->offset = b.base_offset > q->log_start ? b.base_offset : q->log_start;
    return is_empty && ++l->empty_batches < EMPTY_BATCHES_MAX;
}

static void lookup_read_last_batch(struct lookup *l)
{
    const struct offset_question *q = l->question;
    struct partition *p = node_partition(l->node, q->topic_id, q->partition);
    const enum status st =
        p ? partition_ready(p) : node_absent(l->node, q->topic_id, q->partition);

    while (!st && q->offset > q->log_start) {
        l->read = (struct log_read){.from = q->offset - 1,
                                    .upto = q->offset,
                                    .max_bytes = 1,
                                    .first_whole = true,
                                    .done = on_read};
        if (!log_read_hot(p->log, &l->read)) {
            log_read_cold(p->log, &l->read);
            return;
        }
        if (!lookup_skip_empty_batch(l))
            break;
    }
    answer(l, st);
}

static bool lookup_on_last_batch(struct node *n, struct work *w, int64_t *bytes)
{
    struct lookup *l = container_of(w, struct lookup, work);

    *bytes -= BATCH_HEADER;
    if (lookup_skip_empty_batch(l) && !n->stopping)
        lookup_read_last_batch(l);
    else
        answer(l, n->stopping ? STATUS_SHUTTING_DOWN : STATUS_OK);
    return false;
}

static void lookup_find_records_end(struct lookup *l, struct partition *p)
{
    if (l->query->reads_last_batch && log_transactions(p->log) == NULL) {
        l->work.run = lookup_on_last_batch;
        lookup_read_last_batch(l);
    } else {
        answer(l, record_time_find_end(l->node, p, l->query->read_committed,
                                       &l->question->offset));
    }
}

/* ---- questions -----------------------------------------------------------------------
 */

/* Where the log begins any leader knows. How far it goes knows only one that is the
 * leader still, as far as it can tell, and has caught up with what was committed before
 * it. */
static enum status may_tell(const struct node *n, const struct offset_question *q,
                            const struct partition *p)
{
    enum status st = p ? partition_ready(p) : node_absent(n, q->topic_id, q->partition);

    if (!st && q->known_epoch != 0)
        st = partition_check_epoch(p, q->known_epoch);
    if (st || (q->of_epoch == 0 && q->timestamp_ms == OFFSET_QUERY_EARLIEST))
        return st;
    return lease_may_answer_for(n, p->topic_id, p->number) ? partition_settled(p)
                                                           : STATUS_NOT_LEADER;
}

/* Of an epoch from the future nothing is known. */
static void find_epoch(struct offset_question *q, const struct partition *p)
{
    q->offset = q->leader_epoch = -1;
    if (q->of_epoch <= p->leader_epoch)
        log_end_for_epoch(p->log, q->of_epoch, &q->leader_epoch, &q->offset);
}

static void ask(struct node *n, struct errand *e)
{
    struct lookup *l = container_of(e, struct lookup, errand);
    struct offset_question *q = l->question;
    struct partition *p = node_partition(n, q->topic_id, q->partition);
    enum status st = may_tell(n, q, p);

    l->node = n;
    q->found_timestamp_ms = -1;
    if (st) {
        answer(l, st);
        return;
    }
    q->leader_epoch = p->leader_epoch;
    q->log_start = log_start(p->log);
    q->high_watermark =
        l->query->read_committed ? partition_stable_end(p) : p->high_watermark;
    q->offset =
        q->timestamp_ms == OFFSET_QUERY_EARLIEST ? q->log_start : q->high_watermark;
    if (q->of_epoch != 0) {
        find_epoch(q, p);
        answer(l, STATUS_OK);
    } else if (q->timestamp_ms == OFFSET_QUERY_NEWEST) {
        l->newest = true;
        l->before = log_time_before(p->log, q->high_watermark, &l->read.from);
        start_reading(l);
    } else if (q->timestamp_ms >= 0) {
        if (l->query->after_last_record && !l->query->reads_last_batch)
            st = record_time_find_end(n, p, l->query->read_committed, &q->high_watermark);
        look_for(l, p->log, q->timestamp_ms);
        if (st)
            answer(l, st);
        else
            start_reading(l);
    } else if (l->query->after_last_record && q->timestamp_ms == OFFSET_QUERY_LATEST) {
        lookup_find_records_end(l, p);
    } else {
        if (q->at_most > 0 && q->at_most < q->offset)
            q->offset = q->at_most > q->log_start ? q->at_most : q->log_start;
        answer(l, STATUS_OK);
    }
}

static void start_next(struct node *n, struct offset_query *q);

static void end_one(struct node *n, struct offset_query *q)
{
    CHECK(q->pending > 0);
    q->pending--;
    if (q->next < q->count)
        start_next(n, q);
    else if (q->pending == 0)
        q->done(q);
}

static void come_home(struct node *n, struct errand *e)
{
    struct lookup *l = container_of(e, struct lookup, errand);
    struct offset_query *q = l->query;
    struct offset_question *question = l->question;

    free(l);
    if (q->anywhere && question != NULL && question->status == STATUS_NOT_LEADER)
        offset_ask_leader(n, q, question, end_one);
    else
        end_one(n, q);
}

/* No question at all is answered later as well. */
static void nothing(struct node *n, struct errand *e)
{
    errand_return(n, e);
}

static void start_next(struct node *n, struct offset_query *q)
{
    struct lookup *l = must_zalloc(sizeof *l);
    unsigned shard = n->o.shard;

    l->query = q;
    l->errand.run = nothing;
    l->errand.back = come_home;
    q->pending++;
    if (q->next < q->count) {
        l->errand.run = ask;
        l->question = &q->questions[q->next++];
        shard =
            node_shard_of(&l->question->topic_id, l->question->partition, n->o.shards);
    }
    errand_send(n, shard, &l->errand);
}

void offset_query_start(struct node *n, struct offset_query *q)
{
    q->next = q->pending = 0;
    do {
        start_next(n, q);
    } while (q->next < q->count && q->pending < UNDER_WAY_MAX);
}
