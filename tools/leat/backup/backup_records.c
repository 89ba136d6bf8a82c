/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches several partitions at a time, each with one request in flight. */
#include "tools/leat/backup/backup.h"

#include "proto/base/check.h"
#include "proto/reader/partition_reader.h"
#include "proto/reader/read_position.h"
#include "storage/segment/damage.h"
#include "tools/leat/backup/compaction_gap.h"
#include "tools/leat/output/screen.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

enum {
    FETCH_BYTES = 2 * 1024 * 1024,
    FETCHES_MAX = 8,
    /* For responses. One is always allowed, however large a batch of its topic may be. */
    MEMORY_BYTES = 32 * 1024 * 1024,
    WRITEBACK_BYTES = 8 * 1024 * 1024,
};

/* A partition that is being read. */
struct partition_copy {
    struct source_topic *topic; /* NULL: the slot is free */
    int32_t number;
    struct read_position at;
    int64_t end;       /* that it must reach */
    int64_t watermark; /* that it reaches unless a transaction is open */
    int64_t asked_ms;  /* monotonic; of the request under way */
    /* Records were missing (compaction_gap.h): the next response tells the new end. */
    bool needs_new_end;
};

struct records_copy {
    struct backup *backup;
    struct tail_reader *tail; /* NULL: stable batches are read, and written at once */
    struct partition_copy slots[FETCHES_MAX];
    size_t reserved_bytes;
    size_t next_topic;
    int32_t next_partition;
    uint64_t written_back;
};

static int64_t copy_max(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static size_t copy_response_bytes_max(const struct source_topic *t)
{
    return t->batch_bytes_max > FETCH_BYTES ? t->batch_bytes_max : FETCH_BYTES;
}

static const Leat__FetchResult *copy_result(const struct backup_call *call)
{
    const Leat__FetchResponse *a = (const void *)call->response;

    return a->n_topics == 1 && a->topics[0]->n_partitions == 1
               ? a->topics[0]->partitions[0]
               : NULL;
}

static struct partition_reader copy_reader(const struct partition_copy *c,
                                           const struct backup_call *call)
{
    return partition_reader_of(copy_result(call),
                               (struct bytes){call->payload, call->payload_len},
                               c->at.offset);
}

/* What is written must be restorable, and must not overlap what was written before. */
static bool copy_may_write(const struct partition_copy *c, const struct read_batch *read)
{
    const struct batch *b = &read->header;

    return batch_checksum_ok(b, read->data) && b->count >= 0 &&
           b->count - 1 <= b->last_offset_delta && b->base_offset <= INT64_MAX / 2 &&
           batch_next_offset(b) > c->at.offset &&
           (b->count == 0 ||
            b->base_offset >= c->topic->topic.partitions[c->number].next);
}

static enum status copy_check_batches(const struct partition_copy *c,
                                      const struct backup_call *call)
{
    struct partition_reader reader = copy_reader(c, call);
    struct read_batch b;
    enum status st;

    do
        st = partition_reader_next(&reader, &b);
    while (!st && copy_may_write(c, &b));
    partition_reader_release(&reader);
    return st == STATUS_AGAIN ? STATUS_OK : st ? st : STATUS_CORRUPT_MESSAGE;
}

/* Where the copy ends, given the last stable offset in this response. */
static int64_t copy_end_for(const struct partition_copy *c, const Leat__FetchResult *r)
{
    const int64_t stable_end = read_end_of(r, true);

    if (c->needs_new_end)
        return copy_max(c->end, copy_max(stable_end, r->unstable > 0 ? 0 : c->watermark));
    return copy_max(c->end, r->unstable > 0 && stable_end < c->watermark ? stable_end
                                                                         : c->watermark);
}

static enum status copy_check_response(struct backup_call *call)
{
    const struct partition_copy *c = call->spec.owner;
    const Leat__FetchResult *r = copy_result(call);

    if (r == NULL)
        return STATUS_PROTOCOL;
    const enum read_verdict verdict = read_verdict_of(r, c->at.offset);

    if (verdict == READ_DELETED)
        return STATUS_OK;
    if (verdict == READ_DIVERGED || r->error == STATUS_OFFSET_OUT_OF_RANGE) {
        snprintf(call->text, sizeof call->text,
                 "the log was truncated during the backup, as after an unclean election");
        return STATUS_OFFSET_OUT_OF_RANGE;
    }
    if (r->error)
        return (enum status)r->error;
    if (r->batch_bytes != call->payload_len || r->unstable < 0 ||
        (r->unstable > 0 && r->unstable > r->high_watermark))
        return STATUS_PROTOCOL;
    if (r->batch_bytes == 0 && c->at.offset < copy_end_for(c, r))
        return STATUS_OFFSET_NOT_AVAILABLE; /* a new leader's high watermark lags */
    return copy_check_batches(c, call);
}

static void copy_fetch(struct records_copy *all, struct partition_copy *c)
{
    Leat__FetchPartition row = LEAT__FETCH_PARTITION__INIT, *rows = &row;
    Leat__FetchTopic t = LEAT__FETCH_TOPIC__INIT, *topics = &t;
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;

    row.partition = c->number;
    row.offset = c->at.offset;
    row.max_bytes = q.max_bytes = FETCH_BYTES;
    row.last_epoch = c->at.epoch;
    t.name = (char *)c->topic->topic.name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, c->topic->id.id};
    t.partitions = &rows;
    t.n_partitions = 1;
    q.topics = &topics;
    q.n_topics = 1;
    q.read_committed = all->tail == NULL;
    c->asked_ms = monotonic_ms();
    calls_start(&all->backup->calls,
                &(struct backup_call_spec){.api = RPC_FETCH,
                                           .message = &q.base,
                                           .target = LEAT_RAW_LEADER,
                                           .topic = t.name,
                                           .partition = c->number,
                                           .check = copy_check_response,
                                           .owner = c});
}

/* Retention or a trim has overtaken the backup. The restored partition starts where the
 * source does now, so that it has no hole. One that was complete keeps its records,
 * unless the hole could hide their tombstones. */
static void copy_skip_deleted(struct backup *b, struct partition_copy *c, int64_t start)
{
    struct source_partition *p = &c->topic->partitions[c->number];
    const bool keeps = b->is_catching_up && c->topic->tombstone_retention_ms == INT64_MAX;

    progress_end(&b->progress);
    print_error("%s/%d: offsets %" PRId64 " to %" PRId64
                " were deleted during the backup; the "
                "partition will be restored %s offset %" PRId64,
                c->topic->topic.name, c->number, c->at.offset, start - 1,
                keeps ? "with a gap before" : "from", start);
    if (keeps)
        p->skipped_end = start;
    else
        p->moved_start = p->copied.start = start;
    c->at = read_position_at(start);
    p->copied.end = start;
    p->last_epoch = 0;
    p->guard = (struct tombstone_guard){0};
}

/* An empty batch without the mark is from a release that sends the same for compacted
 * records. */
static void copy_report_loss(struct backup *b, const struct batch_selection *s,
                             const struct batch *fill)
{
    const bool is_certain = (fill->attributes & DAMAGE_FILL_MARK) ||
                            s->topic->tombstone_retention_ms == INT64_MAX;

    s->topic->partitions[s->number].has_loss |= is_certain;
    progress_end(&b->progress);
    print_error(
        "leat: warning: %s/%d: the cluster has lost offsets %" PRId64 " to %" PRId64
        " to %s; the backup lacks them, too",
        s->topic->topic.name, s->number, fill->base_offset, batch_next_offset(fill) - 1,
        is_certain ? "disk damage"
                   : "compaction or damage (this broker's release does not tell which)");
}

/* A backup has no markers, so committed records must not look like an open transaction.
 */
static void copy_make_plain(uint8_t *data, const struct batch *b)
{
    store_u16(data + BATCH_AT_ATTRIBUTES,
              (uint16_t)(b->attributes & ~BATCH_TRANSACTIONAL));
    batch_stamp_producer(data, b->size, -1, -1, -1);
}

void backup_select_batch(struct backup *b, struct batch_selection *s,
                         const struct batch *batch, bool is_included)
{
    struct source_partition *p = &s->topic->partitions[s->number];
    struct backup_topic *t = &s->topic->topic;
    uint8_t *data = s->data + s->at;

    s->at += batch->size;
    p->copied.end = batch_next_offset(batch);
    p->last_epoch = batch->leader_epoch > 0 ? batch->leader_epoch : 0;
    b->has_transactions |= batch_is_transactional(batch);
    if (damage_is_fill(batch))
        copy_report_loss(b, s, batch);
    else if (!is_included)
        p->skipped_end = p->copied.end;
    if (!is_included || batch->count == 0)
        return;
    if (batch->attributes & BATCH_TRANSACTIONAL)
        copy_make_plain(data, batch);
    if (s->data + s->kept != data)
        memmove(s->data + s->kept, data, batch->size);
    s->kept += batch->size;
    t->partitions[s->number].next = p->copied.end;
    t->records += (uint64_t)batch->count;
    t->bytes += batch->size;
    b->records += (uint64_t)batch->count;
}

/* The batches of a response that begin before the copy's end. */
struct copy_extent {
    size_t len;
    bool has_gaps; /* compaction has removed records */
};

/* Moves the copy past them. */
static struct copy_extent copy_advance(struct partition_copy *c,
                                       const struct backup_call *call)
{
    struct partition_reader reader = copy_reader(c, call);
    struct copy_extent e = {0};
    struct read_batch b;

    while (c->at.offset < c->end && !partition_reader_next(&reader, &b)) {
        e.len += b.data.len;
        e.has_gaps |= compaction_gap_at(&b);
        read_position_advance(&c->at, reader.offset, b.header.leader_epoch);
    }
    partition_reader_release(&reader);
    return e;
}

/* Leaves the batches that belong in the backup in `s`. */
static int copy_take_stable(struct backup *b, struct partition_copy *c,
                            const struct backup_call *call, struct batch_selection *s)
{
    const Leat__FetchResult *r = copy_result(call);
    struct source_partition *p = &c->topic->partitions[c->number];
    struct partition_reader reader = copy_reader(c, call);
    struct guard_response response = {.source = {call->node, r->clean_end, r->buried_end},
                                      .offset = c->at.offset,
                                      .asked_ms = c->asked_ms,
                                      .now_ms = monotonic_ms()};
    struct read_batch batch;

    c->end = copy_end_for(c, r);
    const struct copy_extent e = copy_advance(c, call);

    c->needs_new_end = response.has_gaps = e.has_gaps;
    c->end = copy_end_for(c, r);
    p->has_open_transaction = c->end < c->watermark;
    b->has_transactions |= p->has_open_transaction;
    response.has_batches = e.len > 0;
    if (!guard_admit(&p->guard, &response, c->topic->tombstone_retention_ms)) {
        progress_end(&b->progress);
        return fail(
            b->invocation->output, EXIT_REFUSED,
            "%s/%d: compaction may have removed tombstones that the backup has not "
            "read, so deleted keys could return; run it again, or raise the "
            "topic's delete.retention.ms",
            c->topic->topic.name, c->number);
    }
    while (s->at < e.len) {
        CHECK(partition_reader_next(&reader, &batch) == STATUS_OK);
        backup_select_batch(b, s, &batch.header, batch.role != BATCH_SKIPPED);
    }
    partition_reader_release(&reader);
    return EXIT_DONE;
}

/* A gap may have held a marker, or a value whose successor is beyond the end. */
static void copy_take_tail(struct tail_reader *tail, struct partition_copy *c,
                           const struct backup_call *call)
{
    const struct copy_extent e = copy_advance(c, call);

    if (copy_result(call)->error || e.has_gaps)
        tail->is_intact = false;
    else
        tail->take(tail, c->topic, c->number, call->payload, e.len);
}

/* The final fsync has little left to do if the disk works meanwhile. */
static void copy_start_writeback(struct records_copy *all)
{
    const struct backup *b = all->backup;

    if (!b->is_regular_file || b->writer.bytes - all->written_back < WRITEBACK_BYTES)
        return;
    sync_file_range(fileno(b->writer.file), (off_t)all->written_back,
                    (off_t)(b->writer.bytes - all->written_back), SYNC_FILE_RANGE_WRITE);
    all->written_back = b->writer.bytes;
}

static void copy_free_slot(struct records_copy *all, struct partition_copy *c)
{
    all->reserved_bytes -= copy_response_bytes_max(c->topic);
    c->topic = NULL;
}

static int copy_on_response(struct records_copy *all, struct backup_call *call)
{
    struct backup *b = all->backup;
    struct partition_copy *c = call->spec.owner;
    struct batch_selection s = {
        .topic = c->topic, .number = c->number, .data = call->payload};
    int code = EXIT_DONE;
    bool is_unread = false, goes_on;

    if (backup_call_shows_deleted_topic(&b->calls, call)) {
        backup_call_free(call);
        progress_end(&b->progress);
        b->calls.on_topic_deleted(&b->calls, c->topic->topic.name);
        copy_free_slot(all, c);
        return EXIT_DONE;
    }
    if (call->status) {
        progress_end(&b->progress);
        return calls_fail(&b->calls, call, "read %s/%d at offset %" PRId64,
                          c->topic->topic.name, c->number, c->at.offset);
    }
    if (all->tail != NULL) {
        copy_take_tail(all->tail, c, call);
    } else if (copy_result(call)->error) {
        copy_skip_deleted(b, c, copy_result(call)->log_start);
        is_unread = c->at.offset < c->watermark;
    } else {
        code = copy_take_stable(b, c, call, &s);
    }
    goes_on =
        code == EXIT_DONE && (c->at.offset < c->end || c->needs_new_end || is_unread);
    /* The next response arrives while this one is written, unless it may be large. */
    if (goes_on && copy_response_bytes_max(c->topic) == FETCH_BYTES)
        copy_fetch(all, c);
    if (s.kept > 0)
        backup_write_batches(&b->writer, c->topic->index, c->number,
                             (struct bytes){s.data, s.kept});
    backup_call_free(call);
    if (goes_on && copy_response_bytes_max(c->topic) > FETCH_BYTES)
        copy_fetch(all, c);
    copy_start_writeback(all);
    progress_update(&b->progress, b->records, b->writer.bytes);
    if (!goes_on)
        copy_free_slot(all, c);
    return code;
}

static struct partition_copy copy_begin(const struct records_copy *all,
                                        struct source_topic *t, int32_t number)
{
    const int64_t first_end = t->topic.partitions[number].range.end;
    const int64_t watermark =
        copy_max(first_end, t->watermarks.partitions[number].range.end);

    return (struct partition_copy){.topic = t,
                                   .number = number,
                                   .at.offset = t->partitions[number].copied.end,
                                   .at.epoch = t->partitions[number].last_epoch,
                                   .end = all->tail != NULL ? watermark : first_end,
                                   .watermark = watermark};
}

/* Begins further partitions while there are slots and memory. */
static void copy_fill_slots(struct records_copy *all)
{
    struct backup *b = all->backup;
    size_t slot = 0;

    while (slot < FETCHES_MAX && all->next_topic < b->topic_count) {
        struct source_topic *t = &b->topics[all->next_topic];
        const struct partition_copy c = copy_begin(all, t, all->next_partition);

        if (all->slots[slot].topic != NULL) {
            slot++;
            continue;
        }
        if (all->reserved_bytes > 0 &&
            all->reserved_bytes + copy_response_bytes_max(t) > MEMORY_BYTES)
            break;
        if (++all->next_partition == t->topic.partition_count) {
            all->next_topic++;
            all->next_partition = 0;
        }
        if (t->is_deleted || c.at.offset >= c.watermark)
            continue;
        all->slots[slot] = c;
        all->reserved_bytes += copy_response_bytes_max(t);
        copy_fetch(all, &all->slots[slot]);
    }
}

static int copy_all_partitions(struct backup *b, struct tail_reader *tail)
{
    struct records_copy all = {
        .backup = b, .tail = tail, .written_back = b->writer.bytes};
    struct backup_call *call;
    int code = EXIT_DONE;

    while (code == EXIT_DONE && b->writer.error == 0 &&
           (tail == NULL || tail->is_intact)) {
        copy_fill_slots(&all);
        call = calls_next(&b->calls, true);
        if (call == NULL)
            break;
        code = copy_on_response(&all, call);
    }
    calls_cancel(&b->calls);
    return code;
}

int backup_copy_stable(struct backup *b)
{
    return copy_all_partitions(b, NULL);
}

int backup_read_tails(struct backup *b, struct tail_reader *reader)
{
    reader->is_intact = true;
    return copy_all_partitions(b, reader);
}

int backup_end_partitions(struct backup *b)
{
    for (size_t i = 0; i < b->topic_count; i++) {
        const struct source_topic *t = &b->topics[i];

        if (t->is_deleted && !t->was_copied) {
            backup_write_topic_deleted(&b->writer, t->index);
            continue;
        }
        for (int32_t n = 0; n < t->topic.partition_count; n++) {
            if (t->partitions[n].copied.end > BACKUP_OFFSET_MAX)
                return fail(b->invocation->output, EXIT_REFUSED,
                            "%s/%d has offsets above %" PRId64
                            ", which a backup cannot hold",
                            t->topic.name, n, BACKUP_OFFSET_MAX);
            backup_write_partition_end(&b->writer, t->index, n, t->partitions[n].copied);
        }
    }
    return EXIT_DONE;
}
