/* SPDX-License-Identifier: Apache-2.0
 *
 * Follows the transaction coordinators' committed state, and compares what is open in
 * partitions and groups with it (T4, T8). */
#include "tests/sim/oracle_inner.h"

#include "broker/core/group/coordinator.h"
#include "broker/core/group/state/pending.h"
#include "broker/core/records/records.h"
#include "proto/base/memory.h"
#include "storage/machine/machine.h"
#include "storage/segment/transactions.h"

#include <inttypes.h>
#include <stdio.h>

static void oracle_copy_transaction(struct oracle *o, int number,
                                    const struct transaction *t)
{
    struct sim_transactional_id *id = &o->ids[number];
    const struct transaction_state before = id->state;
    const struct transaction_partition *p;

    id->state = t != NULL ? t->state : (struct transaction_state){0};
    id->partition_count = 0;
    if (t == NULL)
        return;
    id->partitions =
        must_realloc(id->partitions, (t->partitions.count + 1) * sizeof *id->partitions);
    for (size_t i = 0; (p = map_next(&t->partitions, &i)) != NULL;)
        id->partitions[id->partition_count++] = p->at;
    if (transaction_is_decided(&t->state) &&
        (before.phase != t->state.phase || before.number != t->state.number))
        oracle_transaction_decided(o, number, &t->state);
}

/* A completion is appended after its decision was applied, and needs a later turn to be
 * committed, so no decision is missed. */
void oracle_follow_coordinators(struct oracle *o, const struct sim_broker *b)
{
    for (int i = 0; i < swarm_transactional_ids(o->swarm); i++) {
        const char *name = sim_transactional_id(i);
        const int32_t number = internal_partition_after_split(name);
        struct node *n =
            b->shards[node_shard_of(&groups_topic_id, number, (unsigned)o->swarm->shards)]
                .node;
        const struct partition *p = node_partition(n, groups_topic_id, number);

        if (p == NULL || p->machine == NULL ||
            machine_applied(p->machine) <= o->ids[i].applied)
            continue;
        o->ids[i].applied = machine_applied(p->machine);
        oracle_copy_transaction(
            o, i,
            transaction_find(&coordinator_groups(n->coordinators[number])->transactions,
                             name));
    }
}

void oracle_refresh_coordinators(struct oracle *o)
{
    for (int i = 0; i < o->swarm->brokers; i++)
        if (o->brokers[i].life != BROKER_DOWN)
            oracle_follow_coordinators(o, &o->brokers[i]);
}

static bool oracle_marker_is_due(const struct oracle *o, struct participant at,
                                 struct producer_epoch writer)
{
    for (const struct sim_transactional_id *id = o->ids; id < o->ids + TRANSACTIONAL_IDS;
         id++)
        for (size_t i = 0; i < id->partition_count; i++)
            if (producer_epoch_equal(id->state.writer, writer) &&
                memcmp(&id->partitions[i], &at, sizeof at) == 0)
                return true;
    return false;
}

static void oracle_expect_unfinished(struct oracle *o, const struct sim_partition *p,
                                     const struct partition *local,
                                     struct producer_epoch writer)
{
    const struct participant at = participant_of(local->topic_id, local->number);

    if (oracle_marker_is_due(o, at, writer))
        return;
    oracle_refresh_coordinators(o);
    if (!oracle_marker_is_due(o, at, writer))
        oracle_violation(
            o, "T4",
            "%s: producer %" PRId64
            " has an open transaction of epoch %d, and no coordinator owes a marker",
            oracle_name(p), writer.id, (int)writer.epoch);
}

/* A leader may inherit a batch that its predecessor lacked when the transaction ended.
 * It has to find that out by itself, which T8 checks. */
void oracle_check_open(struct oracle *o, struct sim_partition *p, const struct node *n,
                       const struct partition *local)
{
    struct replica *r = &p->replicas[sim_number(n->o.node_id)];
    const struct map *pending =
        local->machine != NULL
            ? &coordinator_groups(n->coordinators[local->number])->pending_producers
            : NULL;
    const struct transaction_range *open = NULL;
    const struct pending_producer *producer;

    r->is_unstable = pending != NULL
                         ? pending->count > 0
                         : partition_stable_end(local) != local->high_watermark;
    if (local->role != ROLE_LEADER || local->leader_epoch != p->leader_epoch ||
        p->removed)
        return;
    while ((open = transactions_next_open(log_transactions(local->log), open)) != NULL) {
        const struct entry *first = history_at(&r->log, open->first);

        if (first != NULL && first->epoch == p->leader_epoch)
            oracle_expect_unfinished(
                o, p, local,
                (struct producer_epoch){open->producer_id, open->producer_epoch});
    }
    if (pending == NULL || machine_applied(local->machine) < log_end(local->log))
        return;
    for (size_t i = 0; (producer = map_next(pending, &i)) != NULL;)
        oracle_expect_unfinished(o, p, local,
                                 (struct producer_epoch){producer->id, producer->epoch});
}

bool oracle_transaction_is_unfinished(const struct oracle *o, int id)
{
    return transaction_is_unfinished(&o->ids[id].state);
}

bool oracle_transactions_are_settled(struct oracle *o, char why[static 200])
{
    const struct sim_partition *p;
    struct uuid topic;

    for (int i = 0; i < TRANSACTIONAL_IDS; i++)
        if (oracle_transaction_is_unfinished(o, i))
            return snprintf(why, 200, "T8 the transaction of %s stays in phase %d",
                            sim_transactional_id(i), (int)o->ids[i].state.phase) < 0;
    for (size_t i = 0; (p = map_next(&o->partitions, &i)) != NULL;) {
        memcpy(topic.id, p->id.topic, sizeof topic.id);
        for (size_t k = 0; k < p->in_sync_count; k++)
            if (p->replicas[sim_number(p->in_sync[k])].is_unstable &&
                image_topic_by_id(oracle_image(o), topic) != NULL)
                return snprintf(why, 200, "T8 %s: a transaction stays open on broker %d",
                                oracle_name(p), (int)p->in_sync[k]) < 0;
    }
    return true;
}
