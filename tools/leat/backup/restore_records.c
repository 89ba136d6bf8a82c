/* SPDX-License-Identifier: Apache-2.0
 *
 * Each partition has a queue of what was read, and one produce request in flight. A
 * request is repeated unchanged, so the leader recognises by its offsets what it has
 * already (broker/core/records/produce_restore.h). */
#include "tools/leat/backup/restore.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/record/batch.h"
#include "tools/leat/output/screen.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum {
    BUFFERED_BYTES_MAX = 16 * 1024 * 1024, /* reading pauses above it */
    CHUNK_OVERHEAD = 256,
    REQUEST_BATCHES_MAX = 4096,
    FILL_BYTES_MIN = 4096, /* room for empty batches in any request */
};

/* ---- batches ---- */

struct restore_request {
    struct slice payload;
    uint32_t sizes[REQUEST_BATCHES_MAX];
    size_t count;
};

/* An empty batch for the offsets from `from` to before `to`, or for as many as one can
 * hold. Returns the offset after it. Its base timestamp is not -1, which would mark lost
 * records (storage/segment/damage.h). */
static int64_t restore_write_empty_batch(uint8_t *out, int64_t from, int64_t to)
{
    const int64_t count = to - from < INT32_MAX ? to - from : INT32_MAX;

    CHECK(count > 0);
    memset(out, 0, BATCH_HEADER);
    store_u32(out + BATCH_AT_LENGTH, BATCH_HEADER - BATCH_LENGTH_OVERHEAD);
    out[BATCH_AT_MAGIC] = BATCH_MAGIC;
    store_u32(out + BATCH_AT_LAST_OFFSET_DELTA, (uint32_t)(count - 1));
    store_u64(out + BATCH_AT_MAX_TIMESTAMP, UINT64_MAX);
    batch_stamp(out, from, 0);
    batch_stamp_producer(out, BATCH_HEADER, -1, -1, -1);
    return from + count;
}

/* Takes the first batch off the chunk. The source's producer ids may be assigned again in
 * the target, so they are removed. */
static const uint8_t *restore_take_batch(struct restore *r, struct target_partition *p,
                                         struct restore_chunk *c, const struct batch *b)
{
    uint8_t *data = (uint8_t *)c->batches.data;

    CHECK(b->base_offset == p->next);
    if (b->producer_id != -1)
        batch_stamp_producer(data, b->size, -1, -1, -1);
    c->batches.data += b->size;
    c->batches.len -= b->size;
    p->next = batch_next_offset(b);
    r->records += (uint64_t)b->count;
    r->bytes += b->size;
    return data;
}

static bool restore_peek_batch(const struct restore_chunk *c, struct batch *b)
{
    if (c->batches.len == 0)
        return false;
    CHECK(batch_parse((struct bytes){c->batches.data, c->batches.len}, b) == STATUS_OK);
    return true;
}

/* At least one batch of the chunk, with empty ones for the gaps. A batch that fills a
 * request by itself is not copied. */
static void restore_build_request(struct restore *r, struct target_partition *p,
                                  struct restore_chunk *c, struct restore_request *q)
{
    const size_t wanted = 2 * c->batches.len + FILL_BYTES_MIN;
    const size_t room = wanted < r->request_bytes_max ? wanted : r->request_bytes_max;
    struct batch b;
    struct buf *buf;
    size_t len = 0;

    q->count = 0;
    if (restore_peek_batch(c, &b) && b.base_offset == p->next && b.size > room) {
        q->payload = slice_of(c->batches.buf, restore_take_batch(r, p, c, &b), b.size);
        q->sizes[q->count++] = (uint32_t)b.size;
        return;
    }
    buf = buf_new(room);
    CHECK(buf != NULL);
    while (q->count < REQUEST_BATCHES_MAX) {
        const bool has_batch = restore_peek_batch(c, &b);
        const int64_t gap_end = has_batch ? b.base_offset : c->fill_to;
        const bool has_gap = p->next < gap_end;
        const size_t size = has_gap ? BATCH_HEADER : has_batch ? b.size : 0;

        if (size == 0 || size > room - len)
            break;
        if (has_gap)
            p->next = restore_write_empty_batch(buf->data + len, p->next, gap_end);
        else
            memcpy(buf->data + len, restore_take_batch(r, p, c, &b), size);
        q->sizes[q->count++] = (uint32_t)size;
        len += size;
    }
    CHECK(q->count > 0);
    q->payload = (struct slice){buf, buf->data, len};
}

static enum status restore_check_produce(struct backup_call *call)
{
    const Leat__ProduceResponse *a = (const void *)call->response;
    const struct target_partition *p = call->spec.owner;

    if (a->n_topics != 1 || a->topics[0]->n_partitions != p->sent_count)
        return STATUS_PROTOCOL;
    for (size_t i = 0; i < p->sent_count; i++) {
        const Leat__ProduceResult *row = a->topics[0]->partitions[i];

        if (row->error) {
            snprintf(call->text, sizeof call->text, "%s", row->error_message);
            return (enum status)row->error;
        }
    }
    return STATUS_OK;
}

static void restore_send(struct restore *r, struct target_partition *p,
                         const struct restore_request *built)
{
    const int32_t number = (int32_t)(p - p->topic->partitions);
    Leat__ProducePartition *rows = must_alloc(built->count * sizeof *rows);
    Leat__ProducePartition *list[REQUEST_BATCHES_MAX];
    Leat__ProduceTopic t = LEAT__PRODUCE_TOPIC__INIT, *topics = &t;
    Leat__ProduceRequest q = LEAT__PRODUCE_REQUEST__INIT;

    for (size_t i = 0; i < built->count; i++) {
        leat__produce_partition__init(&rows[i]);
        rows[i].partition = number;
        rows[i].batch_bytes = built->sizes[i];
        list[i] = &rows[i];
    }
    t.name = p->topic->name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, p->topic->id.id};
    t.partitions = list;
    t.n_partitions = built->count;
    q.acks = -1;
    q.restore = true;
    q.topics = &topics;
    q.n_topics = 1;
    p->sent_count = built->count;
    r->buffered_bytes += built->payload.len;
    calls_start(&r->calls, &(struct backup_call_spec){.api = RPC_PRODUCE,
                                                      .message = &q.base,
                                                      .target = LEAT_RAW_LEADER,
                                                      .topic = t.name,
                                                      .partition = number,
                                                      .payload = built->payload,
                                                      .check = restore_check_produce,
                                                      .owner = p});
    free(rows);
}

static void restore_drop_chunk(struct restore *r, struct target_partition *p)
{
    struct restore_chunk *c = STAILQ_FIRST(&p->chunks);

    STAILQ_REMOVE_HEAD(&p->chunks, link);
    r->buffered_bytes -= c->charged_bytes;
    slice_release(&c->batches);
    free(c);
}

/* Starts one request at most. */
static void restore_send_next(struct restore *r, struct target_partition *p)
{
    struct restore_chunk *c;

    while (p->sent_count == 0 && (c = STAILQ_FIRST(&p->chunks)) != NULL) {
        struct restore_request built;

        if (c->batches.len > 0 || p->next < c->fill_to) {
            restore_build_request(r, p, c, &built);
            restore_send(r, p, &built);
            slice_release(&built.payload);
        }
        if (c->batches.len == 0 && p->next >= c->fill_to)
            restore_drop_chunk(r, p);
    }
}

static void restore_queue_frame(struct restore *r, const struct backup_frame *f)
{
    struct target_topic *t = &r->topics[f->topic];
    struct target_partition *p = &t->partitions[f->partition];
    struct restore_chunk *c = must_zalloc(sizeof *c);

    CHECK(t->state == TARGET_CREATED);
    if (f->kind == BACKUP_BATCHES)
        c->batches = slice_of(f->batches.buf, f->batches.data, f->batches.len);
    else
        c->fill_to = t->source->partitions[f->partition].range.end;
    c->charged_bytes = c->batches.len + CHUNK_OVERHEAD;
    r->buffered_bytes += c->charged_bytes;
    STAILQ_INSERT_TAIL(&p->chunks, c, link);
    restore_send_next(r, p);
}

/* ---- committed offsets ---- */

static enum status restore_check_commit(struct backup_call *call)
{
    const Leat__OffsetCommitResponse *a = (const void *)call->response;

    if (a->n_topics != 1)
        return STATUS_PROTOCOL;
    for (size_t i = 0; i < a->topics[0]->n_partitions; i++)
        if (a->topics[0]->partitions[i]->error)
            return (enum status)a->topics[0]->partitions[i]->error;
    return STATUS_OK;
}

/* An offset beyond the end would make the group skip the next records that are produced.
 * The source's leader epochs mean nothing in the target. */
static void restore_commit(struct restore *r, const struct backup_frame *f)
{
    struct target_topic *target = &r->topics[f->topic];
    Leat__OffsetPartition rows[BACKUP_COMMITS_MAX], *list[BACKUP_COMMITS_MAX];
    Leat__OffsetTopic t = LEAT__OFFSET_TOPIC__INIT, *topics = &t;
    Leat__OffsetCommitRequest q = LEAT__OFFSET_COMMIT_REQUEST__INIT;
    struct backup_call_spec spec = {.api = RPC_OFFSET_COMMIT,
                                    .message = &q.base,
                                    .target = LEAT_RAW_COORDINATOR,
                                    .check = restore_check_commit};

    for (size_t i = 0; i < f->commit_count; i++) {
        const struct backup_commit *c = &f->commits[i];
        const int64_t end = target->source->partitions[c->partition].range.end;

        leat__offset_partition__init(&rows[i]);
        rows[i].partition = c->partition;
        rows[i].offset = c->offset < end ? c->offset : end;
        rows[i].leader_epoch = -1;
        rows[i].any_metadata =
            (ProtobufCBinaryData){c->metadata.len, (uint8_t *)c->metadata.data};
        list[i] = &rows[i];
        if (c->offset > end)
            print_error("group %s: offset %" PRId64 " is beyond the end of %s/%" PRId32
                        "; %" PRId64 " is committed instead",
                        f->group, c->offset, target->name, c->partition, end);
    }
    t.name = target->name;
    t.topic_id = (ProtobufCBinaryData){UUID_BYTES, target->id.id};
    t.partitions = list;
    t.n_partitions = f->commit_count;
    q.group = (char *)f->group;
    q.member_epoch = -1;
    q.topics = &topics;
    q.n_topics = 1;
    snprintf(spec.group, sizeof spec.group, "%s", f->group);
    calls_start(&r->calls, &spec);
}

/* ---- the loop ---- */

static int restore_on_response(struct restore *r, struct backup_call *call)
{
    struct target_partition *p = call->spec.owner;

    if (call->status) {
        progress_end(&r->progress);
        return p != NULL ? calls_fail(&r->calls, call, "write %s/%" PRId32,
                                      p->topic->name, call->spec.partition)
                         : calls_fail(
                               &r->calls, call,
                               "commit offsets of group %s (--no-groups leaves them out)",
                               call->spec.group);
    }
    r->buffered_bytes -= call->spec.payload.len;
    backup_call_free(call);
    if (p != NULL) {
        p->sent_count = 0;
        restore_send_next(r, p);
    }
    progress_update(&r->progress, r->records, r->bytes);
    return EXIT_DONE;
}

/* Takes the responses that are there, and waits for more until another frame may be read
 * or, with `drains`, until nothing is under way. */
static int restore_take_responses(struct restore *r, bool drains)
{
    struct backup_call *call;
    int code = EXIT_DONE;

    while (code == EXIT_DONE &&
           (call = calls_next(&r->calls, drains || r->calls.count == CALLS_MAX ||
                                             r->buffered_bytes > BUFFERED_BYTES_MAX)))
        code = restore_on_response(r, call);
    return code;
}

static void restore_drop_chunks(struct restore *r)
{
    for (size_t i = 0; i < r->topic_count; i++) {
        const struct target_topic *t = &r->topics[i];

        for (int32_t n = 0; t->partitions != NULL && n < t->source->partition_count; n++)
            while (!STAILQ_EMPTY(&t->partitions[n].chunks))
                restore_drop_chunk(r, &t->partitions[n]);
    }
}

int restore_copy_records(struct restore *r, struct backup_frame *f)
{
    const bool has_groups = !flag_given(r->invocation, "no-groups");
    enum backup_kind last = BACKUP_TOPIC;
    int code = EXIT_DONE;

    progress_start(&r->progress, r->invocation->output, "restored");
    while (f->kind != BACKUP_END) {
        const bool is_selected = r->topics[f->topic].state != TARGET_SKIPPED;

        /* A deletion, or a commit that replaces an earlier one, must not overtake. */
        if ((f->kind == BACKUP_TOPIC_DELETED ||
             (f->kind == BACKUP_COMMITS && last != BACKUP_COMMITS)) &&
            (code = restore_take_responses(r, true)) != EXIT_DONE)
            break;
        last = f->kind;
        if (is_selected && f->kind == BACKUP_TOPIC_DELETED)
            code = restore_discard(r, &r->topics[f->topic]);
        else if (is_selected && f->kind != BACKUP_COMMITS)
            restore_queue_frame(r, f);
        else if (is_selected && has_groups)
            restore_commit(r, f);
        if (code == EXIT_DONE)
            code = restore_take_responses(r, false);
        if (code != EXIT_DONE || !restore_read(r, f, &code))
            break;
    }
    if (code == EXIT_DONE)
        code = restore_take_responses(r, true);
    CHECK(code != EXIT_DONE || r->buffered_bytes == 0);
    progress_end(&r->progress);
    calls_cancel(&r->calls);
    restore_drop_chunks(r);
    return code;
}
