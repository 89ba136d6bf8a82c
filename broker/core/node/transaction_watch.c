/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/coordinator.h"
#include "broker/core/group/state/pending.h"
#include "broker/core/node/inner.h"
#include "broker/core/node/transactions.h"
#include "broker/core/records/records.h"
#include "broker/core/records/registration.h"
#include "broker/core/transaction/coordinator.h"
#include "proto/base/memory.h"
#include "storage/segment/transactions.h"

#include <stdio.h>
#include <stdlib.h>

struct transaction_probe {
    struct registration_check check;
    struct participant partition;
    int32_t leader_epoch;
};

struct open_transaction {
    int32_t producer_epoch; /* -1: there is none */
    int32_t began_epoch;    /* as for registration_may_lack_marker */
};

static struct open_transaction transaction_find_open(const struct node *n,
                                                     const struct partition *p,
                                                     int64_t producer_id)
{
    const struct open_transaction none = {.producer_epoch = -1};

    if (p->machine != NULL) {
        const struct pending_producer *pending = pending_find_producer(
            coordinator_groups(n->coordinators[p->number]), producer_id);

        return pending != NULL
                   ? (struct open_transaction){pending->epoch, pending->began_epoch}
                   : none;
    }
    const struct transaction_range *open =
        transactions_find_open(log_transactions(p->log), producer_id);

    return open != NULL ? (struct open_transaction){open->producer_epoch,
                                                    registration_began_epoch(p, open)}
                        : none;
}

/* A commit that raises the epoch is of version 2, where no other transaction has that
 * epoch. An abort that raises it may be a timeout in version 1. */
bool transaction_watch_marker(struct node *n, const struct partition *p,
                              const Leat__TransactionMarkersRequest *q)
{
    const struct open_transaction open = transaction_find_open(n, p, q->producer_id);
    const bool is_probe = q->number == 0;
    const bool is_orphan = open.producer_epoch >= 0 &&
                           (is_probe || open.producer_epoch != q->producer_epoch ||
                            (!(q->commit && q->raises_epoch) &&
                             registration_may_lack_marker(n, p, open.began_epoch)));

    if (is_orphan)
        registration_log_orphan(n, p, q->producer_id);
    return q->commit && !is_orphan;
}

/* A producer's checks are made one at a time, so no transaction was registered during
 * the call. One that was registered before has another epoch, or was what the coordinator
 * has denied. */
static void transaction_probe_on_checked(struct node *n, struct registration_check *check)
{
    struct transaction_probe *probe =
        container_of(check, struct transaction_probe, check);
    struct partition *p = node_partition(n, probe->partition.topic_id,
                                         participant_number(&probe->partition));
    const Leat__TransactionMarkersRequest abort = {
        .producer_id = check->producer.producer_id,
        .producer_epoch = check->producer.producer_epoch};

    if (check->status != STATUS_OK && check->status != STATUS_AGAIN && p != NULL &&
        p->leader_epoch == probe->leader_epoch && !markers_admit(n, p) &&
        transaction_find_open(n, p, abort.producer_id).producer_epoch ==
            abort.producer_epoch)
        markers_append(n, p, &abort);
    inner(n)->transaction_probes--;
    free(probe);
}

static void transaction_probe_start(struct node *n, const struct partition *p,
                                    int64_t producer_id, int32_t epoch)
{
    struct transaction_probe *probe;

    if (registration_is_current(n, p, producer_id))
        return;
    probe = must_zalloc(sizeof *probe);
    probe->partition = participant_of(p->topic_id, p->number);
    probe->leader_epoch = p->leader_epoch;
    leat__transaction_producer__init(&probe->check.producer);
    probe->check.producer.producer_id = producer_id;
    probe->check.producer.producer_epoch = epoch;
    probe->check.producer.is_version_1 = true;
    probe->check.partitions = (struct participants){&probe->partition, 1};
    probe->check.done = transaction_probe_on_checked;
    if (registration_begin(n, &probe->check))
        free(probe);
    else
        inner(n)->transaction_probes++;
}

void transaction_watch_partition(struct node *n, struct partition *p)
{
    const struct transaction_range *open = NULL;
    const struct pending_producer *pending;

    while ((open = transactions_next_open(log_transactions(p->log), open)) != NULL)
        transaction_probe_start(n, p, open->producer_id, open->producer_epoch);
    if (p->machine == NULL || markers_admit(n, p))
        return;
    for (size_t i = 0;
         (pending =
              map_next(&coordinator_groups(n->coordinators[p->number])->pending_producers,
                       &i)) != NULL;)
        transaction_probe_start(n, p, pending->id, pending->epoch);
}

void transaction_watch_coordinator(struct node *n, int32_t partition)
{
    char place[PROBLEM_PLACE], detail[PROBLEM_DETAIL];

    snprintf(place, sizeof place, GROUPS_TOPIC "/%d", (int)partition);
    if (transaction_coordinator_report(
            coordinator_replica(n->coordinators[partition])->transactions, detail,
            sizeof detail))
        problem_begin(n, PROBLEM_TRANSACTION_OLD, place, "%s", detail);
    else
        problem_end(n, PROBLEM_TRANSACTION_OLD, place);
}
