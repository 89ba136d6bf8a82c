/* SPDX-License-Identifier: Apache-2.0
 *
 * LOG_STATS: every shard fills in the rows of its partitions and adds its counters.
 * Nothing here waits for a disk. */
#include "broker/core/api/api.h"
#include "broker/core/metadata/image.h"
#include "broker/core/records/record_time.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/tour.h"
#include "proto/base/check.h"

#include <string.h>

enum { LOG_STATS_ROWS_MAX = 4096 };

struct log_stats {
    struct tour tour;
    struct request *request;
    const Leat__LogStatsRequest *asked;
    Leat__LogStatsResponse answer;
};

static struct uuid log_stats_id(ProtobufCBinaryData ids, size_t index)
{
    struct uuid id;

    memcpy(id.id, ids.data + index * UUID_BYTES, UUID_BYTES);
    return id;
}

static int64_t log_stats_first_unread(const struct log_stats *s, size_t row)
{
    const int64_t offset = s->asked->offsets[row], start = s->answer.start_offsets[row];

    return offset > start ? offset : start;
}

static void log_stats_fill_row(struct log_stats *s, size_t row, struct node *n,
                               struct partition *p)
{
    Leat__LogStatsResponse *a = &s->answer;

    a->sizes[row] = (int64_t)log_bytes(p->log);
    if (partition_ready(p) || !lease_may_answer_for(n, p->topic_id, p->number) ||
        partition_settled(p))
        return;
    a->start_offsets[row] = log_start(p->log);
    a->end_offsets[row] = p->high_watermark;
    if (s->asked->offsets[row] < 0 || log_stats_first_unread(s, row) >= p->high_watermark)
        return;
    a->timestamps_ms[row] = record_time_find(n, p, log_stats_first_unread(s, row));
}

/* Shards add at the same time. */
#define LOG_STATS_ADD(sum, value) __atomic_fetch_add(&(sum), (value), __ATOMIC_RELAXED)

static void log_stats_visit(struct node *n, struct tour *tour)
{
    struct log_stats *s = container_of(tour, struct log_stats, tour);
    const Leat__LogStatsRequest *q = s->asked;
    const struct metrics *m = n->o.metrics;
    Leat__LogStatsResponse *a = &s->answer;
    const struct topic *topic = NULL;

    for (size_t i = 0; i < q->n_partitions; i++) {
        struct partition *p = node_next_partition(
            n, &topic, log_stats_id(q->topic_ids, i), q->partitions[i]);

        if (p != NULL && p->log != NULL)
            log_stats_fill_row(s, i, n, p);
    }
    for (size_t i = 0; i < a->n_produced_records; i++) {
        topic = image_topic_by_id(n->image, log_stats_id(q->traffic_topic_ids, i));
        if (topic == NULL)
            continue;
        LOG_STATS_ADD(a->produced_records[i], topic->traffic.produced_records);
        LOG_STATS_ADD(a->produced_bytes[i], topic->traffic.produced_bytes);
        LOG_STATS_ADD(a->fetched_bytes[i], topic->traffic.fetched_bytes);
    }
    LOG_STATS_ADD(a->disk_bytes, metric_get(m, METRIC_DISK_SIZE));
    LOG_STATS_ADD(a->free_bytes, metric_get(m, METRIC_DISK_FREE));
    LOG_STATS_ADD(a->log_bytes, metric_get(m, METRIC_LOG_BYTES));
    LOG_STATS_ADD(a->total_produced_records, metric_get(m, METRIC_RECORDS_IN));
    LOG_STATS_ADD(a->total_produced_bytes, metric_get(m, METRIC_RECORD_BYTES_IN));
    LOG_STATS_ADD(a->total_fetched_bytes, metric_get(m, METRIC_FETCHED_BYTES));
}

static void log_stats_on_visited(struct node *n, struct tour *tour)
{
    struct log_stats *s = container_of(tour, struct log_stats, tour);

    request_answer(s->request, &s->answer.base);
}

/* `count` numbers whose bytes are all `fill`. */
static void *log_stats_column(struct request *r, size_t *length, size_t count, int fill)
{
    void *column = request_alloc(r, count * sizeof(int64_t) + 1);

    *length = count;
    return column != NULL ? memset(column, fill, count * sizeof(int64_t)) : NULL;
}

static bool log_stats_allocate(struct log_stats *s, size_t rows, size_t topics)
{
    enum { UNKNOWN = 0xff }; /* -1 */
    Leat__LogStatsResponse *a = &s->answer;
    struct request *r = s->request;

    leat__log_stats_response__init(a);
    a->start_offsets = log_stats_column(r, &a->n_start_offsets, rows, UNKNOWN);
    a->end_offsets = log_stats_column(r, &a->n_end_offsets, rows, UNKNOWN);
    a->sizes = log_stats_column(r, &a->n_sizes, rows, UNKNOWN);
    a->timestamps_ms = log_stats_column(r, &a->n_timestamps_ms, rows, UNKNOWN);
    a->produced_records = log_stats_column(r, &a->n_produced_records, topics, 0);
    a->produced_bytes = log_stats_column(r, &a->n_produced_bytes, topics, 0);
    a->fetched_bytes = log_stats_column(r, &a->n_fetched_bytes, topics, 0);
    return a->start_offsets && a->end_offsets && a->sizes && a->timestamps_ms &&
           a->produced_records && a->produced_bytes && a->fetched_bytes;
}

void handle_log_stats(struct node *n, struct request *r)
{
    const Leat__LogStatsRequest *q = REQUEST_AS(Leat__LogStatsRequest, r);
    const size_t rows = q->n_partitions, topics = q->traffic_topic_ids.len / UUID_BYTES;
    struct log_stats *s;

    if (rows + topics > LOG_STATS_ROWS_MAX || q->n_offsets != rows ||
        q->topic_ids.len != rows * UUID_BYTES ||
        q->traffic_topic_ids.len % UUID_BYTES != 0) {
        request_refuse(r, STATUS_INVALID_REQUEST,
                       "the columns must have the same length, and at most %d rows",
                       LOG_STATS_ROWS_MAX);
        return;
    }
    s = request_alloc(r, sizeof *s);
    if (s != NULL)
        *s = (struct log_stats){
            .tour = {.visit = log_stats_visit, .done = log_stats_on_visited},
            .request = r,
            .asked = q};
    if (s == NULL || !log_stats_allocate(s, rows, topics) || !tour_start(n, r, &s->tour))
        request_refuse_memory(r);
}
