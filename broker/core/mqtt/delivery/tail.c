/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/delivery/tail.h"

#include "broker/core/gateway/open_batch.h"
#include "broker/core/gateway/shared_fetch.h"
#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/packets/filter.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"
#include "proto/reader/partition_reader.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

THRESHOLD(TAIL_FETCH_BYTES, 256 * 1024, 256);

enum {
    TAIL_WAIT_MS = 2000,
    TAIL_MARGIN_MS = 3000,
    TAIL_WATCH_MS = 250,                 /* for leaders that have changed */
    DECODED_BYTES_MAX = 4 * 1024 * 1024, /* no further batch of a fetch is opened */
};

struct tail_fetch {
    struct mqtt_job job;
    int32_t leader;
    bool waits;
    size_t decoded;
};

static int32_t tail_leader(const struct mqtt_tail *t, int32_t partition)
{
    return route_leader_of(t->node, image_topic_by_id(t->node->image, t->topic_id),
                           partition);
}

/* ---- responses ---- */

/* A batch that no broker can open is passed, or it would stop the partition for all. */
static enum status tail_take_batch(struct tail_fetch *f, int32_t partition,
                                   const struct read_batch *b)
{
    struct mqtt_tail *t = f->job.owner;
    struct iterate it;
    struct record record;
    enum status status = gateway_open_batch(t->node, &it, b->data);

    if (!status) {
        f->decoded += reader_left(&it.reader);
        while (!(status = iterate_next(&it, &record)))
            if (record.offset >= t->partitions[partition].at.offset &&
                mqtt_name_is_valid(record.key))
                t->verbs->record(t, partition, &it.batch, &record);
        gateway_close_batch(t->node, &it);
    }
    if (status == STATUS_RECORD_LIST_TOO_LARGE)
        node_log(t->node, LOG_LEVEL_WARN, "mqtt.batch_too_large",
                 "subscribers cannot pass the batch at offset %" PRId64
                 " of %s/%d: raise memory.limit, or trim the topic",
                 b->header.base_offset, t->topic, partition);
    if (status == STATUS_AGAIN || status == STATUS_NO_MEMORY ||
        status == STATUS_RECORD_LIST_TOO_LARGE)
        return status == STATUS_AGAIN ? STATUS_OK : status;
    metric_add(t->node->o.metrics, METRIC_MQTT_SKIPPED, (uint64_t)b->header.count);
    node_log(t->node, LOG_LEVEL_WARN, "mqtt.skipped",
             "subscribers do not get the batch at offset %" PRId64 " of %s/%d: %s",
             b->header.base_offset, t->topic, partition,
             status == STATUS_MESSAGE_TOO_LARGE
                 ? "the batch decompresses to more than 64 MiB"
                 : status_text(status));
    return STATUS_OK;
}

static enum status tail_take_batches(struct tail_fetch *f,
                                     const Leat__FetchResult *result, struct bytes data)
{
    struct mqtt_tail *t = f->job.owner;
    struct read_position *at = &t->partitions[result->partition].at;
    struct partition_reader reader = partition_reader_of(result, data, at->offset);
    enum status status = STATUS_OK;
    struct read_batch b;

    while (f->decoded < DECODED_BYTES_MAX &&
           !(status = partition_reader_next(&reader, &b))) {
        if (!batch_checksum_ok(&b.header, b.data)) {
            status = STATUS_CORRUPT_MESSAGE;
            break;
        }
        if (b.role == BATCH_DELIVERED &&
            (status = tail_take_batch(f, result->partition, &b)))
            break;
        read_position_advance(at, reader.offset, b.header.leader_epoch);
    }
    partition_reader_release(&reader);
    return status == STATUS_AGAIN ? STATUS_OK : status;
}

static enum status tail_take_result(struct tail_fetch *f, const Leat__FetchResult *result,
                                    struct bytes data)
{
    struct mqtt_tail *t = f->job.owner;
    struct read_position *at = &t->partitions[result->partition].at;
    struct mqtt_advance a = {.partition = result->partition, .from = at->offset};
    const enum read_verdict verdict = read_verdict_of(result, at->offset);
    enum status status = STATUS_OK;

    if (verdict == READ_FAILED &&
        (result->error != STATUS_OFFSET_OUT_OF_RANGE || result->high_watermark < 0))
        return (enum status)result->error;
    if (t->verbs->begin != NULL)
        t->verbs->begin(t, a.partition, a.from);
    switch (verdict) {
    case READ_DELETED: *at = read_position_at(result->log_start); break;
    case READ_FAILED: *at = read_position_at(result->high_watermark); break;
    case READ_DIVERGED:
        read_position_rewind(at, result->diverging_epoch, result->diverging_end,
                             result->log_start);
        break;
    case READ_BATCHES:
        status = tail_take_batches(f, result, data);
        a.is_at_end = at->offset >= read_end_of(result, true);
        break;
    }
    t->partitions[a.partition].is_at_end = a.is_at_end;
    a.to = at->offset;
    a.is_too_large = status == STATUS_RECORD_LIST_TOO_LARGE;
    a.is_deleted = verdict == READ_DELETED;
    t->verbs->advanced(t, &a);
    return status;
}

static void tail_on_fetched(struct gateway_call *c, struct gateway_step *s)
{
    const Leat__FetchResponse *answer = GATEWAY_ANSWER(Leat__FetchResponse, s);
    const Leat__FetchTopicResult *topic =
        !s->request.status && answer->n_topics == 1 ? answer->topics[0] : NULL;
    struct tail_fetch *f = container_of(c, struct tail_fetch, job.call);
    struct mqtt_tail *t = f->job.owner;
    struct reader payload = {0};
    const int64_t began_ms = c->carrier->arrived.mono_ms;
    const bool is_empty = topic == NULL || gateway_payload(s).len == 0;
    bool has_failed = topic == NULL;

    if (topic != NULL)
        payload = reader_of(gateway_payload(s).data, gateway_payload(s).len);
    gateway_finish(c);
    for (size_t i = 0; topic != NULL && i < topic->n_partitions; i++) {
        const Leat__FetchResult *result = topic->partitions[i];
        const struct bytes data = read_bytes(&payload, result->batch_bytes);

        if (!payload.failed && (uint32_t)result->partition < (uint32_t)t->count &&
            t->partitions[result->partition].fetch == &f->job)
            has_failed |= tail_take_result(f, result, data) != STATUS_OK;
    }
    for (int32_t i = 0; i < t->count; i++)
        if (t->partitions[i].fetch == &f->job)
            t->partitions[i].fetch = NULL;
    /* A leader with too many waiting fetches answers at once. */
    if (f->waits && is_empty && t->retry_ms < began_ms + ROUTE_RETRY_MS)
        t->retry_ms = began_ms + ROUTE_RETRY_MS;
    if (has_failed && (topic == NULL || f->decoded == 0))
        t->retry_ms = t->node->now.mono_ms + ROUTE_RETRY_MS;
    t->verbs->fetched(t);
    mqtt_tail_wake(t);
}

/* ---- requests ---- */

static bool tail_is_due(const struct mqtt_tail *t, int32_t partition)
{
    return t->partitions[partition].is_followed && t->partitions[partition].fetch == NULL;
}

/* With the metadata's leader epoch, a deposed leader refuses instead of reporting a
 * divergence. */
static void tail_send(struct gateway_call *c)
{
    struct tail_fetch *f = container_of(c, struct tail_fetch, job.call);
    struct mqtt_tail *t = f->job.owner;
    const struct topic *known = image_topic_by_id(t->node->image, t->topic_id);
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    Leat__FetchTopic topic = LEAT__FETCH_TOPIC__INIT, *topics = &topic;
    struct writer key = writer_growing();
    struct arena scratch = {0};

    topic.name = answer_constant(t->topic);
    topic.topic_id = (ProtobufCBinaryData){UUID_BYTES, t->topic_id.id};
    topic.partitions =
        gateway_messages(&scratch, &leat__fetch_partition__descriptor, (size_t)t->count);
    for (int32_t i = 0; i < t->count; i++) {
        Leat__FetchPartition *p;

        if (!tail_is_due(t, i) || tail_leader(t, i) != f->leader)
            continue;
        t->partitions[i].fetch = &f->job;
        f->waits &= t->partitions[i].is_at_end;
        p = topic.partitions[topic.n_partitions++];
        p->partition = i;
        p->offset = t->partitions[i].at.offset;
        p->last_epoch = t->partitions[i].at.epoch;
        p->leader_epoch = known != NULL && i < known->partition_count
                              ? known->partitions[i].leader_epoch
                              : 0;
        p->leader_epoch =
            p->leader_epoch > p->last_epoch ? p->leader_epoch : p->last_epoch;
        p->max_bytes = TAIL_FETCH_BYTES;
    }
    q.min_bytes = 1;
    q.max_bytes = TAIL_FETCH_BYTES;
    q.max_wait_ms = f->waits ? TAIL_WAIT_MS : 0;
    q.read_committed = true;
    q.topics = &topics;
    q.n_topics = 1;
    write_bytes(&key, &f->leader, sizeof f->leader);
    rpc_pack(&q.base, &key);
    CHECK(!key.failed);
    if (shared_fetch_join(c, (struct bytes){key.data, key.len}, tail_on_fetched) == NULL)
        shared_fetch_start(
            c, (struct bytes){key.data, key.len},
            &(struct gateway_message){.to = f->leader,
                                      .api = RPC_FETCH,
                                      .header = &q.base,
                                      .timeout_ms = TAIL_WAIT_MS + TAIL_MARGIN_MS},
            tail_on_fetched);
    writer_release(&key);
    arena_release(&scratch);
}

static void tail_on_timer(struct node *n, struct timer *timer)
{
    struct mqtt_tail *t = container_of(timer, struct mqtt_tail, timer);
    bool is_following = false;

    if (n->stopping) /* which has cancelled the fetches that the partitions refer to */
        return;
    for (int32_t i = 0; i < t->count; i++) {
        struct mqtt_tail_partition *p = &t->partitions[i];

        if (p->fetch != NULL &&
            container_of(p->fetch, const struct tail_fetch, job)->leader !=
                tail_leader(t, i))
            p->fetch = NULL;
        is_following |= p->is_followed;
    }
    for (int32_t i = 0; i < t->count && !t->is_paused; i++) {
        struct tail_fetch *f;

        if (!tail_is_due(t, i))
            continue;
        f = mqtt_job_new(n, sizeof *f, t, NULL);
        f->leader = tail_leader(t, i);
        f->waits = t->waits;
        mqtt_job_begin(&f->job, tail_send);
    }
    if (is_following)
        timer_set(n, &t->timer, n->now.mono_ms + TAIL_WATCH_MS);
}

void mqtt_tail_wake(struct mqtt_tail *t)
{
    const int64_t now_ms = t->node->now.mono_ms;

    t->timer.fire = tail_on_timer;
    if (!t->node->stopping)
        timer_set(t->node, &t->timer, t->retry_ms > now_ms ? t->retry_ms : now_ms);
}

void mqtt_tail_follow(struct mqtt_tail *t, int32_t partition, int64_t offset)
{
    t->partitions[partition] =
        (struct mqtt_tail_partition){.at = read_position_at(offset), .is_followed = true};
    mqtt_tail_wake(t);
}

void mqtt_tail_stop(struct mqtt_tail *t, int32_t partition)
{
    t->partitions[partition].is_followed = false;
    t->partitions[partition].fetch = NULL;
}

void mqtt_tail_set_topic(struct mqtt_tail *t, struct uuid id, int32_t count)
{
    if (!uuid_equal(id, t->topic_id))
        t->count = 0;
    t->topic_id = id;
    if (count <= t->count)
        return;
    t->partitions = must_realloc(t->partitions, (size_t)count * sizeof *t->partitions);
    memset(t->partitions + t->count, 0,
           (size_t)(count - t->count) * sizeof *t->partitions);
    t->count = count;
}

void mqtt_tail_release(struct mqtt_tail *t)
{
    mqtt_jobs_cancel(t->node, t);
    timer_stop(t->node, &t->timer);
    free(t->partitions);
}
