/* SPDX-License-Identifier: Apache-2.0
 *
 * What followers have on disk: each shard hears of the partitions that it leads. */
#include "broker/core/records/leader.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/shard/tour.h"
#include "proto/base/check.h"

#include <string.h>

struct acks {
    struct tour tour;
    struct request *request;
    Leat__ReplicaAckResponse answer;
};

static void hear(struct node *n, const Leat__ReplicaAckRequest *q,
                 const Leat__ReplicaAckPartition *a)
{
    struct partition *p;
    struct uuid id;

    if (!uuid_from((struct bytes){a->topic_id.data, a->topic_id.len}, &id) ||
        node_shard_of(&id, a->partition, n->o.shards) != n->o.shard)
        return;
    p = node_partition(n, id, a->partition);
    if (p == NULL || p->role != ROLE_LEADER || p->leader_epoch != a->leader_epoch)
        return;
    if (leader_on_ack(p->leader, q->node_id, q->broker_epoch, a->durable))
        partition_evidence(p);
}

static void visit(struct node *n, struct tour *tour)
{
    const struct acks *acks = container_of(tour, struct acks, tour);
    const Leat__ReplicaAckRequest *q = REQUEST_AS(Leat__ReplicaAckRequest, acks->request);

    for (size_t i = 0; i < q->n_partitions; i++)
        hear(n, q, q->partitions[i]);
}

static void on_visited(struct node *n, struct tour *tour)
{
    struct acks *acks = container_of(tour, struct acks, tour);

    request_answer(acks->request, &acks->answer.base);
}

void handle_replica_ack(struct node *n, struct request *r)
{
    const Leat__ReplicaAckRequest *q = REQUEST_AS(Leat__ReplicaAckRequest, r);
    struct acks *acks;

    if (q->node_id != r->peer) {
        request_refuse(r, STATUS_INVALID_REQUEST,
                       "the broker id in the request is not the sender's");
        return;
    }
    acks = request_alloc(r, sizeof *acks);
    if (acks != NULL) {
        acks->tour = (struct tour){.visit = visit, .done = on_visited};
        acks->request = r;
        leat__replica_ack_response__init(&acks->answer);
    }
    if (acks == NULL || !tour_start(n, r, &acks->tour))
        request_refuse_memory(r);
}
