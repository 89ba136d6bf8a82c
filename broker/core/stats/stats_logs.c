/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends the queued questions: to all brokers at once, and to each one page at a time. */
#include "broker/core/stats/stats_inner.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/reader/lag.h"

#include <stdlib.h>
#include <string.h>

static void stats_lag_add(struct stats_lag *sum, const struct stats_offset *o)
{
    sum->records += o->lag;
    sum->records_known++;
    sum->ms = o->lag_ms > sum->ms ? o->lag_ms : sum->ms;
    sum->ms_known += o->lag_ms >= 0;
}

static void stats_take_offset(const struct stats_question *q,
                              const Leat__LogStatsResponse *a, size_t row, int64_t now_ms)
{
    const int64_t start = a->start_offsets[row], timestamp_ms = a->timestamps_ms[row];
    struct stats_offset *o = q->offset;

    if (a->end_offsets[row] < 0)
        return;
    o->end_offset = a->end_offsets[row];
    o->lag = lag_of_partition(o->offset, start, o->end_offset);
    if (o->offset >= 0 && (o->lag == 0 || timestamp_ms > now_ms))
        o->lag_ms = 0;
    else if (timestamp_ms >= 0)
        o->lag_ms = now_ms - timestamp_ms;
    stats_lag_add(&q->group_topic->lag, o);
    stats_lag_add(&q->group_topic->key.group->lag, o);
}

static void stats_take_log(const struct stats_question *q,
                           const Leat__LogStatsResponse *a, size_t row)
{
    struct stats_partition *p = q->partition;
    struct stats_topic *t = q->topic;

    p->start_offset = a->start_offsets[row];
    p->end_offset = a->end_offsets[row];
    p->size_bytes = a->sizes[row];
    if (p->size_bytes >= 0) {
        t->size_bytes += p->size_bytes;
        t->sizes_known++;
    }
    if (p->end_offset >= 0) {
        t->records +=
            p->end_offset > p->start_offset ? p->end_offset - p->start_offset : 0;
        t->records_known++;
    }
}

static void stats_take_traffic(struct stats_topic *t, const Leat__LogStatsResponse *a,
                               size_t row)
{
    t->traffic.produced_records += a->produced_records[row];
    t->traffic.produced_bytes += a->produced_bytes[row];
    t->traffic.fetched_bytes += a->fetched_bytes[row];
    t->traffic_brokers++;
}

/* False if the answer does not have the rows that were asked for. */
static bool stats_take_page(struct stats_broker *b, const Leat__LogStatsResponse *a)
{
    const size_t rows = a->n_sizes, topics = a->n_fetched_bytes;
    const int64_t now_ms = node_stamp_time(b->stats->call->node).wall_ms;
    size_t row = 0, topic = 0;

    if (a->n_start_offsets != rows || a->n_end_offsets != rows ||
        a->n_timestamps_ms != rows || a->n_produced_records != topics ||
        a->n_produced_bytes != topics)
        return false;
    for (; b->asked_count > 0; b->asked_count--) {
        const struct stats_question *q = STAILQ_FIRST(&b->questions);

        if (q->partition != NULL ? row == rows : topic == topics)
            return false;
        if (q->offset != NULL)
            stats_take_offset(q, a, row++, now_ms);
        else if (q->partition != NULL)
            stats_take_log(q, a, row++);
        else
            stats_take_traffic(q->topic, a, topic++);
        STAILQ_REMOVE_HEAD(&b->questions, link);
    }
    b->disk_bytes = a->disk_bytes;
    b->free_bytes = a->free_bytes;
    b->log_bytes = a->log_bytes;
    b->traffic = (struct traffic){a->total_produced_records, a->total_produced_bytes,
                                  a->total_fetched_bytes};
    return true;
}

static void stats_end_broker(struct stats *s)
{
    CHECK(s->busy_brokers > 0);
    if (--s->busy_brokers == 0)
        stats_advance(s);
}

void stats_logs_give_up(struct stats *s)
{
    stats_end_broker(s);
}

static void stats_ask_log_page(struct gateway_call *c, struct gateway_step *step);

static void stats_on_log_page(struct gateway_call *c, struct gateway_step *step)
{
    struct stats_broker *b = step->ctx;

    if (!stats_receive(b, step))
        return;
    if (!step->request.status &&
        !stats_take_page(b, GATEWAY_ANSWER(Leat__LogStatsResponse, step)))
        b->contact = STATS_UNREACHABLE;
    if (step->request.status || STAILQ_EMPTY(&b->questions))
        stats_end_broker(b->stats);
    else
        gateway_yield(c, stats_ask_log_page)->ctx = b;
}

static void stats_append_id(ProtobufCBinaryData *ids, const struct stats_topic *t)
{
    memcpy(ids->data + ids->len, t->id.id, UUID_BYTES);
    ids->len += UUID_BYTES;
}

static void stats_ask_log_page(struct gateway_call *c, struct gateway_step *step)
{
    Leat__LogStatsRequest header = LEAT__LOG_STATS_REQUEST__INIT;
    struct stats_broker *b = step->ctx;
    const bool wants_times = b->stats->parts & STATS_LAG_TIMES;
    const size_t most = STATS_SLICE_ITEMS;
    const struct stats_question *q = STAILQ_FIRST(&b->questions);

    header.topic_ids.data = must_alloc(most * UUID_BYTES);
    header.traffic_topic_ids.data = must_alloc(most * UUID_BYTES);
    header.partitions = must_alloc(most * sizeof *header.partitions);
    header.offsets = must_alloc(most * sizeof *header.offsets);
    for (b->asked_count = 0; q != NULL && b->asked_count < most;
         q = STAILQ_NEXT(q, link), b->asked_count++) {
        if (q->partition == NULL) {
            stats_append_id(&header.traffic_topic_ids, q->topic);
            continue;
        }
        stats_append_id(&header.topic_ids, q->topic);
        header.partitions[header.n_partitions++] =
            (int32_t)(q->partition - q->topic->partitions);
        header.offsets[header.n_offsets++] =
            q->offset != NULL && wants_times ? q->offset->offset : -1;
    }
    if (!stats_send(b, RPC_LOG_STATS, &header.base, stats_on_log_page))
        stats_end_broker(b->stats);
    free(header.offsets);
    free(header.partitions);
    free(header.traffic_topic_ids.data);
    free(header.topic_ids.data);
}

void stats_ask_logs(struct stats *s)
{
    s->busy_brokers = 1;
    for (struct stats_broker *b = s->brokers; b < s->brokers + s->broker_count; b++) {
        if (STAILQ_EMPTY(&b->questions) &&
            (!(s->parts & STATS_BROKERS) || s->has_group_cursor))
            continue;
        s->busy_brokers++;
        gateway_yield(s->call, stats_ask_log_page)->ctx = b;
    }
    stats_end_broker(s);
}
