/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/delivery/tail.h"

#include "broker/core/mqtt/packets/filter.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

THRESHOLD(TAIL_FETCH_BYTES, 256 * 1024, 256);

enum {
    TAIL_WAIT_MS = 2000,
    TAIL_WATCH_MS = 250,                 /* for leaders that have changed */
    DECODED_BYTES_MAX = 4 * 1024 * 1024, /* no further batch of a fetch is opened */
};

struct tail_fetch {
    struct mqtt_job job;
    int32_t leader;
    bool waits;
    size_t decoded;
    struct fetch_reader reader;
    int32_t partition; /* whose result is being read */
};

static int32_t tail_leader(const struct mqtt_tail *t, int32_t partition)
{
    return route_leader_of(t->node, image_topic_by_id(t->node->image, t->topic_id),
                           partition);
}

/* ---- responses ---- */

static struct tail_fetch *tail_fetch_of(struct fetch_reader *reader)
{
    return container_of(reader, struct tail_fetch, reader);
}

static bool tail_wants_batch(struct fetch_reader *reader)
{
    return tail_fetch_of(reader)->decoded < DECODED_BYTES_MAX;
}

static void tail_on_batch(struct fetch_reader *reader, const struct read_batch *b,
                          size_t decoded_bytes)
{
    struct tail_fetch *f = tail_fetch_of(reader);
    struct mqtt_tail *t = f->job.owner;

    f->decoded += decoded_bytes;
    if (t->verbs->batch != NULL)
        t->verbs->batch(t, f->partition, &b->header);
}

static enum status tail_on_record(struct fetch_reader *reader, const struct batch *b,
                                  const struct record *record)
{
    const struct tail_fetch *f = tail_fetch_of(reader);
    struct mqtt_tail *t = f->job.owner;

    if (mqtt_name_is_valid(record->key))
        t->verbs->record(t, f->partition, b, record);
    return STATUS_OK;
}

/* A batch that no broker can open is passed, or it would stop the partition for all. */
static enum status tail_on_unreadable(struct fetch_reader *reader, const struct batch *b,
                                      enum status status)
{
    const struct tail_fetch *f = tail_fetch_of(reader);
    const struct mqtt_tail *t = f->job.owner;

    if (status == STATUS_RECORD_LIST_TOO_LARGE)
        node_log(t->node, LOG_LEVEL_WARN, "mqtt.batch_too_large",
                 "subscribers cannot pass the batch at offset %" PRId64
                 " of %s/%d: raise memory.limit, or trim the topic",
                 b->base_offset, t->topic, f->partition);
    if (status == STATUS_NO_MEMORY || status == STATUS_RECORD_LIST_TOO_LARGE)
        return status;
    metric_add(t->node->o.metrics, METRIC_MQTT_SKIPPED, (uint64_t)b->count);
    node_log(t->node, LOG_LEVEL_WARN, "mqtt.skipped",
             "subscribers do not get the batch at offset %" PRId64 " of %s/%d: %s",
             b->base_offset, t->topic, f->partition,
             status == STATUS_MESSAGE_TOO_LARGE
                 ? "the batch decompresses to more than 64 MiB"
                 : status_text(status));
    return STATUS_OK;
}

/* A position that 0.18.0 has stored has no epoch, and can only go on at the log's end. */
static enum status tail_take_result(struct tail_fetch *f, const Leat__FetchResult *result,
                                    struct bytes data)
{
    static const struct fetch_reader_ops ops = {tail_wants_batch, tail_on_batch,
                                                tail_on_record, tail_on_unreadable};
    struct mqtt_tail *t = f->job.owner;
    struct mqtt_tail_partition *p = &t->partitions[result->partition];
    struct mqtt_advance a = {result, read_verdict_of(result, p->at.offset),
                             .began_ms = f->job.call.carrier->arrived.mono_ms};
    const bool is_past_end = a.verdict == READ_FAILED &&
                             result->error == STATUS_OFFSET_OUT_OF_RANGE &&
                             result->high_watermark >= 0;
    enum status status = STATUS_OK;

    f->partition = result->partition;
    f->reader = (struct fetch_reader){&ops,   t->node,           t->topic_id,
                                      &p->at, &p->epoch_retries, false};
    p->is_at_end = false;
    if (a.verdict == READ_FAILED && !is_past_end)
        return fetch_take_result(&f->reader, result, data);
    if (t->verbs->begin != NULL)
        t->verbs->begin(t, f->partition);
    if (is_past_end)
        p->at = read_place_at(result->high_watermark, 0);
    else
        status = fetch_take_result(&f->reader, result, data);
    p->is_at_end = a.verdict == READ_BATCHES && p->at.offset >= read_end_of(result, true);
    a.is_too_large = status == STATUS_RECORD_LIST_TOO_LARGE;
    if (t->verbs->advanced != NULL)
        t->verbs->advanced(t, &a);
    return status;
}

static void tail_on_fetched(struct gateway_call *c, struct gateway_step *s)
{
    const Leat__FetchTopicResult *topic = fetch_topic_result(s);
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

static void tail_send(struct gateway_call *c)
{
    struct tail_fetch *f = container_of(c, struct tail_fetch, job.call);
    struct mqtt_tail *t = f->job.owner;
    struct fetch_request q;

    fetch_request_init(&q, c, f->leader, t->topic, &t->topic_id, (size_t)t->count, true);
    for (int32_t i = 0; i < t->count; i++) {
        struct mqtt_tail_partition *p = &t->partitions[i];

        if (!tail_is_due(t, i) || tail_leader(t, i) != f->leader)
            continue;
        p->fetch = &f->job;
        f->waits &= p->is_at_end;
        fetch_request_add(&q, i, &p->at, p->epoch_retries);
    }
    /* Part of the key, so that a scan joins no fetch that waits, nor one of HTTP. */
    q.header.max_wait_ms = f->waits ? TAIL_WAIT_MS : 0;
    q.header.max_bytes = TAIL_FETCH_BYTES;
    if (fetch_request_share(&q, tail_on_fetched) == NULL)
        fetch_request_send(&q, q.header.max_wait_ms, TAIL_FETCH_BYTES, TAIL_FETCH_BYTES,
                           tail_on_fetched);
    fetch_request_release(&q);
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

void mqtt_tail_follow(struct mqtt_tail *t, int32_t partition, struct read_place at,
                      bool is_at_end)
{
    struct mqtt_tail_partition *p = &t->partitions[partition];

    *p = (struct mqtt_tail_partition){.at = at,
                                      .is_followed = true,
                                      .is_at_end = is_at_end,
                                      .epoch_retries =
                                          at.epoch == p->at.epoch ? p->epoch_retries : 0};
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
