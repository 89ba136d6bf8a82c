/* SPDX-License-Identifier: Apache-2.0
 *
 * Each shard tells whom the partitions that it leads remember. The answer has room for as
 * many producers as one log can have, and partitions share it evenly. */
#include "broker/core/api/api.h"
#include "broker/core/metadata/image.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/permit.h"
#include "broker/core/shard/tour.h"
#include "storage/store/store.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/name.h"
#include "storage/segment/producers.h"
#include "proto/base/threshold.h"

#include <stdlib.h>

THRESHOLD(ANSWER_PRODUCERS, PRODUCERS_MAX, 64);

/* About one partition. Its shard writes here, and the answer is made at home. */
struct census_row {
    struct uuid topic_id;
    Leat__ProducersResult *result;
    struct producer_seen *seen; /* NULL: nobody */
    size_t seen_count;
};

struct census {
    struct tour tour;
    struct request *request;
    struct census_row *rows;
    size_t count;
    Leat__DescribeProducersResponse answer;
};

static void look(const struct node *n, const struct partition *p, size_t room,
                 bool any_replica, struct census_row *row)
{
    enum status st = partition_ready(p);
    size_t count;

    row->result->error =
        st || lease_may_answer_for(n, p->topic_id, p->number) ? st : STATUS_NOT_LEADER;
    if (any_replica && p->role == ROLE_FOLLOWER)
        row->result->error = STATUS_OK;
    if (row->result->error)
        return;
    count = log_producer_count(p->log);
    row->result->count = (uint32_t)count;
    if (count > room)
        count = room;
    if (count == 0)
        return;
    row->seen = must_alloc(count * sizeof *row->seen);
    row->seen_count = log_producers(p->log, row->seen, count);
}

static void visit(struct node *n, struct tour *tour)
{
    struct census *c = container_of(tour, struct census, tour);

    for (size_t i = 0; i < c->count; i++) {
        struct census_row *row = &c->rows[i];
        const struct partition *p =
            node_partition(n, row->topic_id, row->result->partition);

        if (p != NULL)
            look(n, p, ANSWER_PRODUCERS / c->count,
                 REQUEST_AS(Leat__DescribeProducersRequest, c->request)->any_replica,
                 row);
    }
}

static bool tell(struct request *r, const struct census_row *row)
{
    Leat__ProducersResult *out = row->result;

    out->producers =
        ANSWER_ARRAY(Leat__ProducerInfo, leat__producer_info, r, row->seen_count);
    if (out->producers == NULL)
        return false;
    for (; out->n_producers < row->seen_count; out->n_producers++) {
        const struct producer_seen *seen = &row->seen[out->n_producers];
        Leat__ProducerInfo *info = out->producers[out->n_producers];

        info->producer_id = seen->id;
        info->producer_epoch = seen->epoch;
        info->last_sequence = seen->last_sequence;
        info->last_append_ms = seen->heard_ms;
        info->is_in_transaction = seen->transaction_start >= 0;
        info->transaction_start = info->is_in_transaction ? seen->transaction_start : 0;
    }
    return true;
}

static void on_visited(struct node *n, struct tour *tour)
{
    struct census *c = container_of(tour, struct census, tour);
    bool fits = true;

    for (size_t i = 0; i < c->count; i++) {
        fits = fits && tell(c->request, &c->rows[i]);
        free(c->rows[i].seen);
    }
    if (fits)
        request_answer(c->request, &c->answer.base);
    else
        request_refuse_memory(c->request);
}

/* Until a shard knows better, another broker has the partition. */
static bool add_topic(struct node *n, struct census *c, const Leat__ProducersTopic *q,
                      Leat__ProducersTopicResult *out)
{
    struct topic *topic = NULL;
    const enum status found =
        permit_topic(c->request, n->image, bytes_of(q->name), (struct bytes){0}, &topic);

    out->name = q->name;
    out->partitions = ANSWER_ARRAY(Leat__ProducersResult, leat__producers_result,
                                   c->request, q->n_partitions);
    if (out->partitions == NULL)
        return false;
    for (; out->n_partitions < q->n_partitions; out->n_partitions++) {
        Leat__ProducersResult *result = out->partitions[out->n_partitions];

        result->partition = q->partitions[out->n_partitions];
        if (found) {
            result->error =
                found != STATUS_UNKNOWN_TOPIC_OR_PARTITION || topic_name_is_valid(q->name)
                    ? found
                    : STATUS_INVALID_TOPIC;
            continue;
        }
        result->error = node_absent(n, topic->id, result->partition);
        c->rows[c->count++] =
            (struct census_row){.topic_id = topic->id, .result = result};
    }
    return true;
}

static struct census *census_of(struct node *n, struct request *r)
{
    const Leat__DescribeProducersRequest *q =
        REQUEST_AS(Leat__DescribeProducersRequest, r);
    struct census *c = request_alloc(r, sizeof *c);
    size_t count = 0;

    if (c == NULL)
        return NULL;
    for (size_t i = 0; i < q->n_topics; i++)
        count += q->topics[i]->n_partitions;
    leat__describe_producers_response__init(&c->answer);
    c->tour = (struct tour){.visit = visit, .done = on_visited};
    c->request = r;
    c->rows = request_alloc(r, count * sizeof *c->rows + 1);
    c->answer.topics = ANSWER_ARRAY(Leat__ProducersTopicResult,
                                    leat__producers_topic_result, r, q->n_topics);
    if (c->rows == NULL || c->answer.topics == NULL)
        return NULL;
    for (; c->answer.n_topics < q->n_topics; c->answer.n_topics++)
        if (!add_topic(n, c, q->topics[c->answer.n_topics],
                       c->answer.topics[c->answer.n_topics]))
            return NULL;
    return c;
}

void handle_describe_producers(struct node *n, struct request *r)
{
    struct census *c = census_of(n, r);

    if (c == NULL || !tour_start(n, r, &c->tour))
        request_refuse_memory(r);
}
