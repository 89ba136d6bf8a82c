/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/record_time.h"

#include "broker/core/records/skipped_tail.h"
#include "broker/core/records/records_inner.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/record/marker.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(RECORD_TIMES_MAX, 256, 1); /* of one partition */
THRESHOLD(SKIPS_MAX, 8, 1);          /* markers and aborted batches before a record */

enum {
    UNUSED_MS = 60000, /* several periods of the sampler */
    PAUSE_MIN_MS = 5,
    READ_BYTES_PER_MS = 2000,
};

struct record_time {
    int64_t offset;
    int64_t timestamp_ms; /* -1: unknown */
    int64_t asked_ms;     /* mono; the last time */
    int64_t skips_to;     /* the end of its batch, if consumers skip that; else 0 */
    uint32_t ask_count;
    bool is_read; /* also if in vain */
};

struct record_times {
    struct partition *partition;
    struct record_time_reader *reader;
    int32_t leader_epoch;     /* under another one the log may have been truncated */
    struct record_time *list; /* by offset */
    size_t count, capacity;
    struct skipped_tail tails[2]; /* by read_committed */
    bool is_queued;
    TAILQ_ENTRY(record_times) link;
};

/* Compaction in Kafka replaces the first timestamp with a later one. */
static int64_t record_time_of_batch(const struct batch *b)
{
    const bool has_first = !(b->attributes & BATCH_LOG_APPEND_TIME) &&
                           b->base_timestamp >= 0 && b->base_timestamp < b->max_timestamp;

    return has_first ? b->base_timestamp : b->max_timestamp;
}

static void record_time_set(struct record_time *e, struct log *log, const struct batch *b)
{
    const bool is_skipped = batch_is_transactional(b) && skipped_tail_takes(log, b, true);

    e->timestamp_ms = record_time_of_batch(b);
    e->skips_to = is_skipped ? batch_next_offset(b) : 0;
    e->is_read = true;
}

/* The index of the first entry at or after `offset`. */
static size_t record_times_search(const struct record_times *t, int64_t offset)
{
    size_t low = 0, high = t->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (t->list[middle].offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void record_times_drop_unused(struct record_times *t, int64_t now_ms)
{
    size_t kept = 0;

    for (size_t i = 0; i < t->count; i++)
        if (now_ms - t->list[i].asked_ms < UNUSED_MS)
            t->list[kept++] = t->list[i];
    t->count = kept;
}

/* ---- reading ---- */

static void record_time_note_tail(struct record_time_reader *r, int64_t from,
                                  const struct batch *header)
{
    if (r->skipped_from < 0)
        r->skipped_from = from;
    if (header->base_offset <= r->read.offset &&
        !skipped_tail_takes(r->reading->partition->log, header, r->tail->read_committed))
        r->skipped_from = batch_next_offset(header);
}

/* A read that finds no header completes the tail. */
static void record_time_extend_tail(const struct record_time_reader *r)
{
    const int64_t from = r->read.offset + 1;

    if (r->tail->range.is_partial && r->tail->range.from == from)
        skipped_tail_extend(
            r->tail, r->reading->partition->log,
            r->skipped_from >= 0 && r->skipped_from < from ? r->skipped_from : from);
}

static void record_time_on_header(struct log_header_read *read, int64_t from,
                                  const struct batch *header)
{
    struct record_time_reader *r = container_of(read, struct record_time_reader, read);
    struct record_times *t = r->reading;

    if (t == NULL || t->partition->log == NULL)
        return;
    if (r->tail != NULL)
        record_time_note_tail(r, from, header);
    if (from <= read->offset)
        r->passed_ms = record_time_of_batch(header);
    for (size_t i = record_times_search(t, from);
         i < t->count && t->list[i].offset < batch_next_offset(header); i++)
        record_time_set(&t->list[i], t->partition->log, header);
}

/* A read that did not reach its offset would not do so another time either. */
static void record_time_on_read(struct log_header_read *read)
{
    struct record_time_reader *r = container_of(read, struct record_time_reader, read);
    struct record_times *t = r->reading;
    const size_t i = t != NULL ? record_times_search(t, read->offset) : 0;
    const int64_t pause_ms = PAUSE_MIN_MS + (int64_t)(read->bytes / READ_BYTES_PER_MS);

    if (t != NULL && !read->is_interrupted && i < t->count &&
        t->list[i].offset == read->offset && !t->list[i].is_read) {
        t->list[i].timestamp_ms = r->passed_ms;
        t->list[i].is_read = true;
    }
    if (t != NULL && t->partition->log != NULL && !read->is_interrupted &&
        r->tail != NULL)
        record_time_extend_tail(r);
    r->reading = NULL;
    r->bytes_read += read->bytes;
    if (!r->node->stopping)
        timer_set(r->node, &r->timer, r->node->now.mono_ms + pause_ms);
}

/* The offset of a stalled group is asked for again and again, and so goes before those
 * that a group has left already. NULL if there is nothing to read. */
static const struct record_time *record_times_choose(const struct record_times *t,
                                                     int64_t now_ms)
{
    const struct record_time *best = NULL;

    for (size_t i = 0; i < t->count; i++) {
        const struct record_time *e = &t->list[i];

        if (!e->is_read && now_ms - e->asked_ms < UNUSED_MS &&
            (best == NULL || e->ask_count > best->ask_count))
            best = e;
    }
    return best;
}

/* False if there is nothing to read. */
static bool record_time_plan_read(struct record_time_reader *r, struct record_times *t,
                                  int64_t now_ms)
{
    const struct record_time *e = record_times_choose(t, now_ms);
    struct skipped_tail *tail = &t->tails[!t->tails[0].range.is_partial];

    r->tail = tail->range.is_partial ? tail : NULL;
    if (t->partition->log == NULL || t->partition->leader_epoch != t->leader_epoch ||
        (r->tail == NULL && e == NULL))
        return false;
    r->reading = t;
    r->passed_ms = r->skipped_from = -1;
    r->read.offset = r->tail != NULL ? tail->range.from - 1 : e->offset;
    return true;
}

/* A batch that is in memory may not be in its file yet. */
static void record_time_start_read(struct record_time_reader *r, struct log *log)
{
    struct batch b;

    if (r->tail == NULL || !skipped_tail_peek(log, r->read.offset, &b)) {
        log_read_headers(log, &r->read);
        return;
    }
    skipped_tail_search(r->tail, log, r->tail->range.to);
    r->reading = NULL;
    timer_set(r->node, &r->timer, r->node->now.mono_ms + 1);
}

static void record_time_read_next(struct node *n, struct timer *timer)
{
    struct record_time_reader *r = container_of(timer, struct record_time_reader, timer);
    struct record_times *t;

    while (!n->stopping && (t = TAILQ_FIRST(&r->queue)) != NULL) {
        TAILQ_REMOVE(&r->queue, t, link);
        t->is_queued = record_time_plan_read(r, t, n->now.mono_ms);
        if (!t->is_queued)
            continue;
        TAILQ_INSERT_TAIL(&r->queue, t, link);
        record_time_start_read(r, t->partition->log);
        return;
    }
    r->is_busy = false;
}

static void record_times_enqueue(struct node *n, struct record_times *t)
{
    struct record_time_reader *r = t->reader;

    if (!t->is_queued)
        TAILQ_INSERT_TAIL(&r->queue, t, link);
    t->is_queued = true;
    if (r->is_busy)
        return;
    r->is_busy = true;
    r->node = n;
    timer_set(n, &r->timer, n->now.mono_ms + 1);
}

void record_time_reader_init(struct record_time_reader *reader)
{
    *reader = (struct record_time_reader){
        .timer.fire = record_time_read_next,
        .read = {.visit = record_time_on_header, .done = record_time_on_read}};
    TAILQ_INIT(&reader->queue);
}

/* ---- asking ---- */

void record_time_forget(struct partition *p)
{
    struct record_times *t = p->record_times;

    if (t == NULL)
        return;
    if (t->is_queued)
        TAILQ_REMOVE(&t->reader->queue, t, link);
    if (t->reader->reading == t)
        t->reader->reading = NULL;
    free(t->list);
    free(t);
    p->record_times = NULL;
}

static struct record_times *record_times_of(struct node *n, struct partition *p)
{
    if (p->record_times != NULL && p->record_times->leader_epoch != p->leader_epoch)
        record_time_forget(p);
    if (p->record_times == NULL) {
        p->record_times = must_alloc(sizeof *p->record_times);
        *p->record_times = (struct record_times){.partition = p,
                                                 .reader = &n->records->time_reader,
                                                 .leader_epoch = p->leader_epoch,
                                                 .tails[true].read_committed = true};
    }
    return p->record_times;
}

/* Entries in use are not replaced, or they would be read again and again. The exception
 * is a new lowest offset, so that every offset has an entry at or before it. */
static bool record_times_make_room(struct record_times *t, int64_t offset, int64_t now_ms)
{
    if (t->count == t->capacity)
        record_times_drop_unused(t, now_ms);
    if (t->count < t->capacity)
        return true;
    if (t->capacity < RECORD_TIMES_MAX) {
        t->capacity = t->capacity > 0 ? 2 * t->capacity : 1;
        t->list = must_realloc(t->list, t->capacity * sizeof *t->list);
        return true;
    }
    t->count -= offset < t->list[0].offset;
    return t->count < t->capacity;
}

/* Finds or adds the offset's entry. NULL if there is no room. */
static struct record_time *record_times_entry(struct record_times *t, int64_t offset,
                                              int64_t now_ms)
{
    size_t i = record_times_search(t, offset);

    if (i < t->count && t->list[i].offset == offset)
        return &t->list[i];
    if (!record_times_make_room(t, offset, now_ms))
        return NULL;
    i = record_times_search(t, offset);
    memmove(&t->list[i + 1], &t->list[i], (t->count++ - i) * sizeof *t->list);
    t->list[i] = (struct record_time){.offset = offset, .timestamp_ms = -1};
    return &t->list[i];
}

/* The time of the nearest earlier record that an entry or the index has. One in the
 * future would hide the lag. */
static int64_t record_times_estimate(const struct record_times *t, int64_t offset,
                                     int64_t wall_ms)
{
    int64_t from, time_ms = log_indexed_time(t->partition->log, offset, &from);

    for (size_t i = record_times_search(t, offset);
         i-- > 0 && t->list[i].offset >= from;) {
        if (t->list[i].timestamp_ms >= 0) {
            time_ms = t->list[i].timestamp_ms;
            break;
        }
    }
    return time_ms <= wall_ms ? time_ms : -1;
}

static struct record_time record_time_find_on_disk(struct node *n, struct partition *p,
                                                   int64_t offset)
{
    struct record_times *t = record_times_of(n, p);
    struct record_time *e = record_times_entry(t, offset, n->now.mono_ms);

    if (e != NULL) {
        e->asked_ms = n->now.mono_ms;
        if (e->timestamp_ms >= 0)
            return *e;
        e->ask_count++;
        if (!e->is_read)
            record_times_enqueue(n, t);
    }
    return (struct record_time){
        .timestamp_ms = record_times_estimate(t, offset, node_stamp_time(n).wall_ms)};
}

enum status record_time_find_end(struct node *n, struct partition *p, bool read_committed,
                                 int64_t *end)
{
    *end = read_committed ? partition_stable_end(p) : p->high_watermark;
    if (log_transactions(p->log) == NULL)
        return STATUS_OK;
    struct record_times *t = record_times_of(n, p);
    struct skipped_tail *tail = &t->tails[read_committed];

    skipped_tail_search(tail, p->log, *end);
    *end = tail->range.from > log_start(p->log) ? tail->range.from : log_start(p->log);
    if (!tail->range.is_partial)
        return STATUS_OK;
    record_times_enqueue(n, t);
    return STATUS_OFFSET_NOT_AVAILABLE;
}

int64_t record_time_find(struct node *n, struct partition *p, int64_t offset)
{
    const int64_t stable_end = partition_stable_end(p);
    struct record_time found;
    int64_t records_end;
    struct batch b;

    record_time_find_end(n, p, true, &records_end);
    if (records_end <= offset && offset < stable_end)
        offset = stable_end;
    for (unsigned skips = 0; offset < p->high_watermark;
         skips++, offset = found.skips_to) {
        if (skipped_tail_peek(p->log, offset, &b))
            record_time_set(&found, p->log, &b);
        else
            found = record_time_find_on_disk(n, p, offset);
        if (found.skips_to == 0 || skips == SKIPS_MAX)
            return found.timestamp_ms;
    }
    return INT64_MAX;
}
