/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/offsets/transactional.h"

#include "broker/core/group/state/pending.h"
#include "broker/core/metadata/image.h"
#include "broker/core/records/records.h"
#include "broker/core/records/registration.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"

struct transactional_commit {
    struct registration_check check;
    struct participant partition;
    struct coordinator *c;
    struct request *request;
    void (*resume)(struct coordinator *c, struct request *r, struct instant now);
    int64_t number;
};

static int64_t transactional_commit_number(const struct transactional_commit *t)
{
    const struct partition *p =
        node_partition(t->request->node, groups_topic_id, t->c->replica.partition);

    return p != NULL ? registration_number(p, &t->check.producer) : 0;
}

/* As for batches in records/produce_transaction.c. */
static bool transactional_commit_follows_orphans(const struct transactional_commit *t)
{
    const struct node *n = t->request->node;
    const Leat__TransactionProducer *producer = &t->check.producer;
    const struct pending_producer *pending =
        pending_find_producer(&t->c->groups, producer->producer_id);

    return t->number != 0 && producer->is_version_1 && pending != NULL &&
           pending->epoch == producer->producer_epoch &&
           registration_may_lack_marker(
               n, node_partition(n, groups_topic_id, t->c->replica.partition),
               pending->began_epoch);
}

static void transactional_commit_on_checked(struct node *n,
                                            struct registration_check *check)
{
    struct transactional_commit *t =
        container_of(check, struct transactional_commit, check);

    t->number = transactional_commit_number(t);
    if (check->status)
        request_refuse(t->request,
                       check->status == STATUS_AGAIN ? STATUS_COORDINATOR_LOADING
                                                     : check->status,
                       NULL);
    else if (transactional_commit_follows_orphans(t))
        request_refuse(
            t->request, STATUS_TRANSACTION_ABORTABLE,
            "the producer has pending offsets from before an unclean election; "
            "abort the transaction");
    else
        t->resume(t->c, t->request, node_stamp_time(n));
}

void transactional_commit_register(struct coordinator *c, struct request *r,
                                   void (*resume)(struct coordinator *c,
                                                  struct request *r, struct instant now))
{
    const Leat__TransactionProducer *producer =
        REQUEST_AS(Leat__OffsetCommitRequest, r)->transaction;
    struct transactional_commit *t = r->work = request_alloc(r, sizeof *t);

    if (t == NULL || producer->transactional_id[0] == '\0') {
        request_refuse(r, t == NULL ? STATUS_THROTTLED : STATUS_INVALID_REQUEST, NULL);
        return;
    }
    *t = (struct transactional_commit){
        .check = {.producer = *producer,
                  .partitions = {&t->partition, 1},
                  .done = transactional_commit_on_checked},
        .partition = participant_of(groups_topic_id, c->replica.partition),
        .c = c,
        .request = r,
        .resume = resume};
    t->check.producer.base.n_unknown_fields = 0; /* they are not passed on */
    if (registration_begin(r->node, &t->check))
        transactional_commit_on_checked(r->node, &t->check);
}

bool transactional_commit_is_registered(const struct request *r)
{
    const struct transactional_commit *t = r->work;

    return t->number != 0 && t->number == transactional_commit_number(t);
}

void transactional_commit_add(struct records *records, const struct request *r,
                              Leat__Group__Offset *offset, struct uuid topic)
{
    const Leat__OffsetCommitRequest *q = REQUEST_AS(Leat__OffsetCommitRequest, r);
    const Leat__TransactionProducer *producer = q->transaction;
    const struct coordinator *c = ((const struct transactional_commit *)r->work)->c;
    Leat__Group__PendingOffset pending = LEAT__GROUP__PENDING_OFFSET__INIT;

    offset->sequence = 0; /* its member may join again before it counts */
    pending.offset = offset;
    pending.producer_id = producer->producer_id;
    pending.producer_epoch = producer->producer_epoch;
    if (c->o.image->level >= LEVEL_OF_PENDING_ORDER) {
        pending.leader_epoch = c->replica.leader_epoch;
        pending.sequence = q->sequence;
    }
    records_pending_offset(records, &pending, topic);
}
