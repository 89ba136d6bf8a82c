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

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct transaction_probe {
    struct registration_check check;
    struct participant partition;
    int32_t leader_epoch;
};

/* The epoch of the producer's open transaction; -1 if it has none. */
static int32_t transaction_open_epoch(const struct node *n, const struct partition *p,
                                      int64_t producer_id)
{
    if (p->machine != NULL) {
        const struct pending_producer *pending = pending_find_producer(
            coordinator_groups(n->coordinators[p->number]), producer_id);

        return pending != NULL ? pending->epoch : -1;
    }
    const struct transaction_range *open =
        transactions_find_open(log_transactions(p->log), producer_id);

    return open != NULL ? open->producer_epoch : -1;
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
        transaction_open_epoch(n, p, abort.producer_id) == abort.producer_epoch) {
        node_log(n, LOG_LEVEL_WARN, "transaction_orphaned",
                 "%s/%d aborts a transaction of producer %" PRId64
                 " that is not open at its coordinator, as after an unclean election",
                 image_topic_by_id(n->image, p->topic_id)->name, (int)p->number,
                 abort.producer_id);
        markers_append(n, p, &abort);
    }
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
