/* SPDX-License-Identifier: Apache-2.0
 *
 * A coordinator's request for markers. Each shard appends those of its partitions, and
 * waits until they are committed. A client's barrier, which waits for markers, also
 * enters here. */
#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image.h"
#include "broker/core/node/group_route.h"
#include "broker/core/node/transactions.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/records/registration.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/lease_confirm.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/segment/transactions.h"
#include "storage/store/store.h"

enum { MARKERS_WAIT_MS = 3000 }; /* less than the coordinator waits */

struct markers_shard {
    struct errand errand;
    struct lease_wait lease;
    struct markers *all;
    struct node *node;
    struct timer deadline;
    size_t waiting;
};

struct markers_row {
    struct ack_waiter waiter;
    struct markers_shard *shard; /* only that shard touches the waiter and the error */
};

/* In the request's arena. */
struct markers {
    struct request *request;
    Leat__TransactionMarkersResponse answer;
    struct participants partitions;
    struct markers_row *rows;
    size_t away;
    struct markers_shard shards[];
};

enum status markers_admit(const struct node *n, const struct partition *p)
{
    if (n->stopping || n->failed || !lease_may_answer_for(n, p->topic_id, p->number) ||
        partition_ready(p))
        return STATUS_NOT_LEADER;
    if (p->machine != NULL && !coordinator_is_ready(n->coordinators[p->number]))
        return STATUS_COORDINATOR_LOADING;
    return p->in_sync_count < p->min_in_sync ? STATUS_NOT_ENOUGH_REPLICAS : STATUS_OK;
}

/* A marker that ends nothing is written as Kafka does, unless that could do harm. */
static bool markers_may_append_unneeded(const struct node *n, const struct partition *p)
{
    return !store_admit(n->store) && log_admit_transaction(p->log) != STATUS_AGAIN &&
           !topic_is_restoring(image_topic_by_id(n->image, p->topic_id));
}

void markers_append(struct node *n, struct partition *p,
                    const Leat__TransactionMarkersRequest *q)
{
    const struct transaction_range *open =
        transactions_find_open(log_transactions(p->log), q->producer_id);
    struct marker marker = {q->producer_id, (int16_t)q->producer_epoch,
                            transaction_watch_marker(n, p, q)};

    if (p->machine != NULL) {
        coordinator_append_marker(n->coordinators[p->number], marker, node_stamp_time(n));
    } else if (open != NULL || markers_may_append_unneeded(n, p)) {
        marker.producer_epoch = (int16_t)(q->producer_epoch + (q->raises_epoch ? 1 : 0));
        partition_append_numbered_marker(p, marker,
                                         q->is_numbered ? q->number : MARKER_UNNUMBERED,
                                         node_stamp_time(n).wall_ms);
    }
    registration_end(n, p, q->producer_id, q->number);
}

static void markers_end_wait(struct markers_shard *shard)
{
    CHECK(shard->waiting > 0);
    if (--shard->waiting > 0)
        return;
    timer_stop(shard->node, &shard->deadline);
    errand_return(shard->node, &shard->errand);
}

static void markers_on_committed(struct ack_waiter *w, enum status status)
{
    const struct markers_row *row = container_of(w, struct markers_row, waiter);
    const struct markers *all = row->shard->all;

    all->answer.errors[row - all->rows] = status;
    markers_end_wait(row->shard);
}

static void markers_on_deadline(struct node *n, struct timer *t)
{
    struct markers_shard *shard = container_of(t, struct markers_shard, deadline);

    for (size_t i = 0; i < shard->all->partitions.count; i++) {
        struct markers_row *row = &shard->all->rows[i];

        if (row->shard == shard && row->waiter.partition != NULL)
            partition_forget(row->waiter.partition, ACK_ALL, &row->waiter);
    }
    errand_return(n, &shard->errand);
}

/* A row that waits counts as timed out until its marker is committed. */
static enum status markers_write_row(struct node *n, struct markers *all, size_t i)
{
    const Leat__TransactionMarkersRequest *q =
        REQUEST_AS(Leat__TransactionMarkersRequest, all->request);
    const struct participant *at = &all->partitions.items[i];
    struct partition *p = node_partition(n, at->topic_id, participant_number(at));
    const struct image_partition *coordinator =
        registration_coordinator(n->image, q->producer_id);
    struct markers_row *row = &all->rows[i];
    /* The coordinator may have applied the new feature level before this shard. */
    const bool may_write = !q->is_numbered || node_level(n) >= LEVEL_OF_NUMBERED_MARKERS;
    const enum status st =
        p != NULL && may_write ? markers_admit(n, p) : STATUS_NOT_LEADER;

    if (st)
        return st;
    if (p->leader_epoch != q->leader_epochs[i] || coordinator == NULL ||
        coordinator->leader_epoch != q->coordinator_epoch)
        return STATUS_FENCED_LEADER_EPOCH;
    if (registration_is_newer(p, q->producer_id, q->number) && !PLANT(47))
        return STATUS_OK; /* a late duplicate */
    markers_append(n, p, q);
    if (p->high_watermark == log_end(p->log))
        return STATUS_OK;
    row->waiter =
        (struct ack_waiter){.upto = log_end(p->log), .done = markers_on_committed};
    partition_await(p, ACK_ALL, &row->waiter);
    row->shard->waiting++;
    return STATUS_REQUEST_TIMED_OUT;
}

static void markers_write_rows(struct node *n, struct errand *e)
{
    struct markers_shard *shard = container_of(e, struct markers_shard, lease.errand);
    struct markers *all = shard->all;

    shard->node = n;
    shard->waiting = 1;
    shard->deadline.fire = markers_on_deadline;
    timer_set(n, &shard->deadline, n->now.mono_ms + MARKERS_WAIT_MS);
    for (size_t i = 0; i < all->partitions.count; i++)
        if (all->rows[i].shard == shard)
            all->answer.errors[i] = markers_write_row(n, all, i);
    markers_end_wait(shard);
}

/* Where no marker is appended, no follower confirms that this broker still leads. */
static void markers_run_on_shard(struct node *n, struct errand *e)
{
    struct markers_shard *shard = container_of(e, struct markers_shard, errand);
    bool appends_all = true;

    for (size_t i = 0; i < shard->all->partitions.count; i++) {
        const struct participant *at = &shard->all->partitions.items[i];
        const struct partition *p =
            node_partition(n, at->topic_id, participant_number(at));

        if (p != NULL && p->machine == NULL && !markers_admit(n, p))
            appends_all &= markers_may_append_unneeded(n, p);
    }
    if (appends_all || lease_confirm(n, &shard->lease, markers_write_rows))
        markers_write_rows(n, &shard->lease.errand);
}

static void markers_on_return(struct node *n, struct errand *e)
{
    struct markers *all = container_of(e, struct markers_shard, errand)->all;

    if (--all->away == 0)
        request_answer(all->request, &all->answer.base);
}

void handle_transaction_markers(struct node *n, struct request *r)
{
    const Leat__TransactionMarkersRequest *q =
        REQUEST_AS(Leat__TransactionMarkersRequest, r);
    const struct participants partitions =
        participants_from(q->partitions.data, q->partitions.len);
    const bool is_valid =
        partitions.count > 0 && partitions.count == q->n_leader_epochs &&
        producer_is_transactional(q->producer_id) && q->producer_epoch >= 0 &&
        q->producer_epoch < INT16_MAX && q->number >= 0;
    struct markers *all =
        request_alloc(r, sizeof *all + n->o.shards * sizeof *all->shards);
    struct markers_row *rows = request_alloc(r, partitions.count * sizeof *rows + 1);
    int32_t *errors = request_alloc(r, partitions.count * sizeof *errors + 1);

    if (!is_valid || all == NULL || rows == NULL || errors == NULL) {
        request_refuse(r, is_valid ? STATUS_THROTTLED : STATUS_INVALID_REQUEST, NULL);
        return;
    }
    *all = (struct markers){.request = r,
                            .answer = LEAT__TRANSACTION_MARKERS_RESPONSE__INIT,
                            .partitions = partitions,
                            .rows = rows};
    all->answer.errors = errors;
    all->answer.n_errors = partitions.count;
    for (size_t i = 0; i < partitions.count; i++) {
        const struct participant *at = &partitions.items[i];

        rows[i].shard = &all->shards[node_shard_of(&at->topic_id, participant_number(at),
                                                   n->o.shards)];
        rows[i].shard->all = all;
    }
    for (unsigned i = 0; i < n->o.shards; i++) {
        if (all->shards[i].all == NULL)
            continue;
        all->shards[i].errand =
            (struct errand){.run = markers_run_on_shard, .back = markers_on_return};
        all->away++;
        errand_send(n, i, &all->shards[i].errand);
    }
}

/* The level is checked before forwarding: an older coordinator does not know the request.
 */
void handle_transaction_barrier(struct node *n, struct request *r)
{
    if (node_level(n) >= LEVEL_OF_NUMBERED_MARKERS)
        handle_group(n, r);
    else
        request_refuse(r,
                       node_level_is_known(n) ? STATUS_UNSUPPORTED_VERSION
                                              : STATUS_COORDINATOR_LOADING,
                       "a barrier for transactions is possible once " LEVEL_WAY);
}
