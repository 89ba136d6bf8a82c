/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches several partitions at a time, each with one request in flight. */
#include "tools/leat/backup/backup.h"

#include "proto/base/check.h"
#include "proto/record/aborted.h"
#include "storage/segment/damage.h"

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

/* A partition that is being copied. */
struct partition_copy {
    struct source_topic *topic; /* NULL: the slot is free */
    int32_t number;
    struct backup_range range;
    int64_t position;
    int32_t last_epoch;
    /* Records were missing. Compaction may have removed them because of records beyond
     * `range.end`, which the backup must include then: the next response tells how far.
     */
    bool needs_new_end;
};

struct records_copy {
    struct backup *backup;
    struct partition_copy slots[FETCHES_MAX];
    size_t reserved_bytes;
    size_t next_topic;
    int32_t next_partition;
    uint64_t written_back;
};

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

static enum status copy_check_batches(const struct partition_copy *c, struct bytes data)
{
    int64_t next = -1;

    while (data.len > 0) {
        struct batch b;

        if (batch_parse(data, &b) || !batch_checksum_ok(&b, data) || b.count < 0 ||
            b.last_offset_delta < 0 || b.count - 1 > b.last_offset_delta ||
            b.base_offset < 0 || b.base_offset < next || b.base_offset > INT64_MAX / 2)
            return STATUS_CORRUPT_MESSAGE;
        next = batch_next_offset(&b);
        if (next <= c->position ||
            (b.count > 0 && b.base_offset < c->topic->topic.partitions[c->number].next))
            return STATUS_CORRUPT_MESSAGE;
        data = (struct bytes){data.data + b.size, data.len - b.size};
    }
    return STATUS_OK;
}

static enum status copy_check_response(struct backup_call *call)
{
    const struct partition_copy *c = call->spec.owner;
    const Leat__FetchResult *r = copy_result(call);

    if (r == NULL)
        return STATUS_PROTOCOL;
    if (r->error == STATUS_OFFSET_OUT_OF_RANGE && r->log_start > c->position)
        return STATUS_OK;
    if (r->error == STATUS_OFFSET_OUT_OF_RANGE || r->diverging_epoch != 0) {
        snprintf(call->text, sizeof call->text,
                 "the log was truncated during the backup, as after an unclean election");
        return STATUS_OFFSET_OUT_OF_RANGE;
    }
    if (r->error)
        return (enum status)r->error;
    if (r->batch_bytes != call->payload_len ||
        r->n_aborted_producers != r->n_aborted_offsets || r->unstable < 0 ||
        (r->unstable > 0 && r->unstable > r->high_watermark))
        return STATUS_PROTOCOL;
    if (r->batch_bytes == 0 && c->position < c->range.end)
        return STATUS_OFFSET_NOT_AVAILABLE; /* a new leader's high watermark lags */
    return copy_check_batches(c, (struct bytes){call->payload, call->payload_len});
}

static void copy_fetch(struct backup *b, struct partition_copy *c)
{
    Leat__FetchPartition row = LEAT__FETCH_PARTITION__INIT, *rows = &row;
    Leat__FetchTopic t = LEAT__FETCH_TOPIC__INIT, *topics = &t;
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;

    row.partition = c->number;
    row.offset = c->position;
    row.max_bytes = q.max_bytes = FETCH_BYTES;
    row.last_epoch = c->last_epoch;
    t.name = (char *)c->topic->topic.name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, c->topic->id.id};
    t.partitions = &rows;
    t.n_partitions = 1;
    q.topics = &topics;
    q.n_topics = 1;
    q.read_committed = true;
    calls_start(&b->calls, &(struct backup_call_spec){.api = RPC_FETCH,
                                                      .message = &q.base,
                                                      .target = LEAT_RAW_LEADER,
                                                      .topic = t.name,
                                                      .partition = c->number,
                                                      .check = copy_check_response,
                                                      .owner = c});
}

/* Retention or a trim has overtaken the backup. The restored partition starts where the
 * source does now, so that it has no hole. */
static void copy_skip_deleted(struct backup *b, struct partition_copy *c, int64_t start)
{
    progress_end(&b->progress);
    say(b->invocation->output,
        "%s/%d: offsets %" PRId64 " to %" PRId64 " were deleted during the backup; the "
        "partition will be restored from offset %" PRId64,
        c->topic->topic.name, c->number, c->position, start - 1, start);
    c->position = c->range.start = start;
    c->last_epoch = 0;
    if (c->range.end < start)
        c->range.end = start;
}

/* Without the mark it is from a release that sends the same for compacted records. */
static void copy_report_fill(struct backup *b, const struct partition_copy *c,
                             const struct batch *fill)
{
    progress_end(&b->progress);
    say(b->invocation->output,
        "%s/%d: the cluster has lost offsets %" PRId64 " to %" PRId64
        " to %s; the backup lacks them, too",
        c->topic->topic.name, c->number, fill->base_offset, batch_next_offset(fill) - 1,
        fill->attributes & DAMAGE_FILL_MARK
            ? "disk damage"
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

/* Moves the batches that belong in the backup to the front of `data`; returns their size.
 */
static size_t copy_select_batches(struct backup *b, struct partition_copy *c,
                                  uint8_t *data, size_t len, const Leat__FetchResult *r)
{
    const int64_t stable_end = r->high_watermark - r->unstable;
    struct aborted_filter aborted = {.producers = r->aborted_producers,
                                     .first_offsets = r->aborted_offsets,
                                     .count = r->n_aborted_offsets};
    struct backup_topic *t = &c->topic->topic;
    size_t kept = 0;
    struct batch batch;

    if (c->needs_new_end && c->range.end < stable_end)
        c->range.end = stable_end;
    c->needs_new_end = false;
    for (size_t at = 0; at < len && c->position < c->range.end; at += batch.size) {
        CHECK(batch_parse((struct bytes){data + at, len - at}, &batch) == STATUS_OK);
        if (batch.base_offset > c->position || batch.count <= batch.last_offset_delta)
            c->needs_new_end = true;
        if (damage_is_fill(&batch))
            copy_report_fill(b, c, &batch);
        c->position = batch_next_offset(&batch);
        c->last_epoch = batch.leader_epoch > 0 ? batch.leader_epoch : 0;
        if (aborted_filter_skips(&aborted, &batch)) {
            c->topic->partitions[c->number].skipped_end = c->position;
            continue;
        }
        if (batch.count == 0)
            continue;
        if (batch.attributes & BATCH_TRANSACTIONAL)
            copy_make_plain(data + at, &batch);
        if (kept != at)
            memmove(data + kept, data + at, batch.size);
        kept += batch.size;
        t->partitions[c->number].next = c->position;
        t->records += (uint64_t)batch.count;
        t->bytes += batch.size;
        b->records += (uint64_t)batch.count;
    }
    if (c->needs_new_end && c->range.end < stable_end)
        c->range.end = stable_end;
    if (c->range.end < c->position)
        c->range.end = c->position;
    aborted_filter_release(&aborted);
    return kept;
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

static int copy_end_partition(struct backup *b, const struct partition_copy *c)
{
    if (c->range.end > BACKUP_OFFSET_MAX)
        return fail(b->invocation->output, EXIT_REFUSED,
                    "%s/%d has offsets above %" PRId64 ", which a backup cannot hold",
                    c->topic->topic.name, c->number, BACKUP_OFFSET_MAX);
    if (c->range.start > c->topic->topic.partitions[c->number].range.start)
        c->topic->partitions[c->number].moved_start = c->range.start;
    backup_write_partition_end(&b->writer, c->topic->index, c->number, c->range);
    return EXIT_DONE;
}

static int copy_free_slot(struct records_copy *all, struct partition_copy *c)
{
    const int code = copy_end_partition(all->backup, c);

    all->reserved_bytes -= copy_response_bytes_max(c->topic);
    c->topic = NULL;
    return code;
}

static int copy_on_response(struct records_copy *all, struct backup_call *call)
{
    struct backup *b = all->backup;
    struct partition_copy *c = call->spec.owner;
    const Leat__FetchResult *r;
    bool is_complete;
    size_t len = 0;

    if (backup_call_shows_deleted_topic(&b->calls, call)) {
        backup_call_free(call);
        progress_end(&b->progress);
        b->calls.on_topic_deleted(&b->calls, c->topic->topic.name);
        c->range.start = c->range.end;
        return copy_free_slot(all, c);
    }
    if (call->status) {
        progress_end(&b->progress);
        return calls_fail(&b->calls, call, "read %s/%d at offset %" PRId64,
                          c->topic->topic.name, c->number, c->position);
    }
    r = copy_result(call);
    if (r->error)
        copy_skip_deleted(b, c, r->log_start);
    else
        len = copy_select_batches(b, c, call->payload, call->payload_len, r);
    is_complete = c->position >= c->range.end && !c->needs_new_end;
    /* The next response arrives while this one is written, unless it may be large. */
    if (!is_complete && copy_response_bytes_max(c->topic) == FETCH_BYTES)
        copy_fetch(b, c);
    if (len > 0)
        backup_write_batches(&b->writer, c->topic->index, c->number,
                             (struct bytes){call->payload, len});
    backup_call_free(call);
    if (!is_complete && copy_response_bytes_max(c->topic) > FETCH_BYTES)
        copy_fetch(b, c);
    copy_start_writeback(all);
    progress_update(&b->progress, b->records, b->writer.bytes);
    return is_complete ? copy_free_slot(all, c) : EXIT_DONE;
}

/* Begins further partitions while there are slots and memory. */
static int copy_fill_slots(struct records_copy *all)
{
    struct backup *b = all->backup;
    int code = EXIT_DONE;
    size_t slot = 0;

    while (slot < FETCHES_MAX && all->next_topic < b->topic_count && code == EXIT_DONE) {
        struct source_topic *t = &b->topics[all->next_topic];
        const struct backup_range listed = t->topic.partitions[all->next_partition].range;
        const struct backup_range range = {t->is_deleted ? listed.end : listed.start,
                                           listed.end};
        const struct partition_copy c = {.topic = t,
                                         .number = all->next_partition,
                                         .range = range,
                                         .position = range.start};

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
        if (range.start == range.end) {
            code = copy_end_partition(b, &c);
            continue;
        }
        all->slots[slot] = c;
        all->reserved_bytes += copy_response_bytes_max(t);
        copy_fetch(b, &all->slots[slot]);
    }
    return code;
}

int backup_copy_records(struct backup *b)
{
    struct records_copy all = {.backup = b};
    struct backup_call *call;
    int code = EXIT_DONE;

    while (code == EXIT_DONE && b->writer.error == 0) {
        code = copy_fill_slots(&all);
        if (code != EXIT_DONE || (call = calls_next(&b->calls, true)) == NULL)
            break;
        code = copy_on_response(&all, call);
    }
    calls_cancel(&b->calls);
    return code;
}
