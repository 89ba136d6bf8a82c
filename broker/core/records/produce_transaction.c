/* SPDX-License-Identifier: Apache-2.0
 *
 * What a leader demands of transactional batches. */
#include "broker/core/records/produce.h"
#include "broker/core/records/registration.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "storage/segment/transactions.h"

struct produce_transaction {
    struct registration_check check;
    struct produce_group *group;
    struct participant partitions[];
};

static void produce_transaction_on_checked(struct node *n,
                                           struct registration_check *check)
{
    struct produce_group *g =
        container_of(check, struct produce_transaction, check)->group;

    if (!produce_look_first(n, g) && produce_enter(n, g))
        produce_group_done(g);
}

/* The batches are not verified yet. A bad one at worst gets its partition a marker. */
static void produce_transaction_add_part(struct produce_transaction *t,
                                         const struct produce_part *part)
{
    struct batch b;

    if (batch_parse((struct bytes){part->batch, part->batch_bytes}, &b) ||
        (b.attributes & BATCH_TRANSACTIONAL) == 0)
        return;
    t->check.producer.producer_id = b.producer_id;
    t->check.producer.producer_epoch = b.producer_epoch;
    t->partitions[t->check.partitions.count++] =
        participant_of(part->topic_id, part->partition);
}

bool produce_transaction_plan(struct produce *p)
{
    const Leat__ProduceRequest *q = REQUEST_AS(Leat__ProduceRequest, p->request);

    for (struct produce_group *g = p->groups; g < p->groups + p->group_count; g++) {
        struct produce_transaction *t =
            request_alloc(p->request, sizeof *t + g->count * sizeof *t->partitions);

        if (t == NULL)
            return false;
        leat__transaction_producer__init(&t->check.producer);
        t->check.producer.transactional_id = q->transactional_id;
        t->check.producer.is_version_1 = q->is_version_1;
        t->check.partitions.items = t->partitions;
        t->check.done = produce_transaction_on_checked;
        t->group = g;
        for (size_t i = 0; i < g->count; i++)
            produce_transaction_add_part(t, g->parts[i]);
        g->transaction = t;
    }
    return true;
}

bool produce_transaction_register(struct node *n, struct produce_group *g)
{
    return registration_begin(n, &g->transaction->check);
}

bool produce_transaction_is_denied(const struct produce_group *g)
{
    return g->transaction != NULL && g->transaction->check.status != STATUS_OK &&
           g->transaction->check.status != STATUS_AGAIN;
}

static enum status produce_transaction_refuse(struct produce_part *part,
                                              enum status status, const char *reason)
{
    part->reason = reason;
    return status;
}

/* All clients retry NOT_ENOUGH_REPLICAS, which Kafka also uses here. */
static enum status produce_transaction_check_request(const struct node *n,
                                                     const struct partition *p,
                                                     struct produce_part *part)
{
    const struct produce_transaction *t = part->group->transaction;
    const struct batch *b = &part->head;

    if (node_level(n) < LEVEL_OF_TRANSACTIONS)
        return produce_transaction_refuse(part, STATUS_TRANSACTIONS_NOT_ALLOWED,
                                          "transactions are possible once " LEVEL_WAY);
    if ((b->attributes & BATCH_TRANSACTIONAL) == 0)
        return produce_transaction_refuse(
            part, STATUS_INVALID_TRANSACTION_STATE,
            "a transactional producer can write only within a transaction");
    if (t == NULL)
        return produce_transaction_refuse(
            part, STATUS_TRANSACTIONS_NOT_ALLOWED,
            "a transactional batch needs a transactional id in its request");
    if (part->group->produce->ack != ACK_ALL)
        return produce_transaction_refuse(part, STATUS_INVALID_REQUIRED_ACKS,
                                          "transactions need acks=all");
    if (b->producer_id != t->check.producer.producer_id ||
        b->producer_epoch != t->check.producer.producer_epoch)
        return produce_transaction_refuse(
            part, STATUS_INVALID_RECORD,
            "the batches of a transactional request need one producer id and epoch");
    if (produce_transaction_is_denied(part->group))
        return t->check.status;
    if (registration_number(p, &t->check.producer) == 0)
        return produce_transaction_refuse(
            part, STATUS_NOT_ENOUGH_REPLICAS,
            "the transaction's coordinator has not confirmed the partition yet");
    return STATUS_OK;
}

enum status produce_transaction_admit(struct node *n, struct partition *p,
                                      struct produce_part *part)
{
    const struct batch *b = &part->head;
    const struct transaction_range *open =
        transactions_find_open(log_transactions(p->log), b->producer_id);
    enum status st = produce_transaction_check_request(n, p, part);
    int64_t base, next;

    if (st)
        return st;
    /* An unclean election has lost that marker; the records must not join this
     * transaction. */
    if (open != NULL && open->producer_epoch != b->producer_epoch) {
        registration_log_orphan(n, p, b->producer_id);
        partition_append_marker(
            p, (struct marker){b->producer_id, open->producer_epoch, false},
            node_stamp_time(n).wall_ms);
        return STATUS_OK;
    }
    /* These may be this transaction's own records, so they stay open until its marker:
     * a retry must not succeed without them. OUT_OF_ORDER_SEQUENCE would be fatal for
     * librdkafka, and kafka-python would commit its unsent batches with the next one. */
    if (open != NULL && part->group->transaction->check.producer.is_version_1 &&
        registration_may_lack_marker(n, p, registration_began_epoch(p, open)))
        return produce_transaction_refuse(
            part, STATUS_TRANSACTION_ABORTABLE,
            "the producer has open records from before an unclean election; abort the "
            "transaction");
    st = log_check_producer(p->log, b, &base, &next);
    if (st == STATUS_UNKNOWN_PRODUCER &&
        !part->group->transaction->check.producer.is_version_1)
        return STATUS_OUT_OF_ORDER_SEQUENCE;
    /* A batch of an ended transaction must not be acknowledged for this one. */
    if (st == STATUS_DUPLICATE_SEQUENCE && base >= log_start(p->log) &&
        (open == NULL || base < open->first))
        return STATUS_OUT_OF_ORDER_SEQUENCE;
    st = open == NULL ? log_admit_transaction(p->log) : STATUS_OK;
    if (st == STATUS_TOO_MANY)
        return produce_transaction_refuse(
            part, STATUS_POLICY_VIOLATION,
            "the partition has too many aborted transactions; shorten its retention, or "
            "trim it");
    return st ? STATUS_NOT_ENOUGH_REPLICAS : STATUS_OK;
}
