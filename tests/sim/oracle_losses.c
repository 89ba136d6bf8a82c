/* SPDX-License-Identifier: Apache-2.0
 *
 * What may be lost: by an unclean election, which a topic must allow, and on the disk of
 * one replica, which others must make good. */
#include "tests/sim/oracle_inner.h"

#include "broker/core/metadata/image.h"
#include "proto/base/check.h"
#include "storage/store/store.h"

#include <string.h>
#include <stdlib.h>

/* Up to where this copy is the committed history, on its disk. */
static int64_t agrees_until(const struct history *committed, const struct replica *r)
{
    for (size_t i = 0; i < committed->count; i++) {
        const struct entry *e = &committed->entries[i];
        const struct entry *copy = history_at(&r->log, e->base);

        if (e->next > r->durable || copy == NULL || !entry_same(e, copy) ||
            e->epoch != copy->epoch)
            return e->base;
    }
    return history_end(committed);
}

/* Producers go on from where the new leader knows them, or wherever they are. A replica
 * that was truncated by more than five of their batches expects the oldest of those. */
static void count_sequences_again(struct sim_partition *p)
{
    const struct sequences before = p->sequences;

    p->sequences = (struct sequences){0};
    for (size_t i = 0; i < p->committed.count; i++)
        sequences_follow(&p->sequences, &p->committed.entries[i]);
    for (size_t i = 0; i < p->sequences.count; i++)
        for (size_t k = 0; k < before.count; k++) {
            struct sequence *now = &p->sequences.of[i];
            const struct sequence *was = &before.of[k];

            if (now->producer == was->producer && now->epoch == was->epoch)
                now->lost_end = was->next > was->lost_end ? was->next : was->lost_end;
        }
    free(before.of);
}

static void forget_promises(struct oracle *o, const struct sim_partition *p, int64_t from)
{
    size_t kept = 0;

    for (size_t i = 0; i < o->promise_count; i++)
        if (o->promises[i].partition != p || o->promises[i].base < from)
            o->promises[kept++] = o->promises[i];
    o->promise_count = kept;
}

void oracle_lose(struct oracle *o, struct sim_partition *p, int32_t leader, int32_t epoch)
{
    const int64_t from = agrees_until(&p->committed, &p->replicas[sim_number(leader)]);

    CHECK(p->loss_count < LOSSES_MAX);
    note(o->world, 0, "unclean election", leader, from, history_end(&p->committed));
    o->unclean_elections++;
    p->losses[p->loss_count++] = (struct loss){from, epoch};
    p->transactions_at_loss = o->transaction_count;
    history_cut(&p->committed, from);
    count_sequences_again(p);
    forget_promises(o, p, from);
    if (o->mqtt != NULL)
        oracle_mqtt_lose(o, p, from);
    for (int i = 0; i < BROKERS_MAX; i++) {
        struct replica *r = &p->replicas[i];

        r->compared = r->compared < from ? r->compared : from;
        r->judged = r->judged < from ? r->judged : from;
    }
}

bool may_be_lost(const struct sim_partition *p, int64_t base, int32_t epoch)
{
    for (size_t i = 0; i < p->loss_count; i++)
        if (base >= p->losses[i].from && epoch < p->losses[i].before)
            return true;
    return false;
}

bool was_perhaps_lost(const struct sim_partition *p, int64_t base, uint32_t crc)
{
    const int32_t newest = p->loss_count > 0 ? p->losses[p->loss_count - 1].before : 0;

    for (int32_t epoch = 0; epoch < newest; epoch++) {
        const struct entry *e = seen_at(&p->seen, base, epoch);

        if (e != NULL && e->crc == crc && may_be_lost(p, base, epoch))
            return true;
    }
    return false;
}

bool oracle_may_lose(struct oracle *o, struct uuid topic, int32_t partition, int64_t from,
                     int32_t epoch)
{
    return may_be_lost(oracle_partition(o, topic, partition), from, epoch);
}

bool must_hold(const struct sim_partition *p, int32_t broker)
{
    return image_has(p->in_sync, p->in_sync_count, broker) ||
           image_has(p->eligible, p->eligible_count, broker);
}

bool counts(const struct sim_partition *p, int32_t broker)
{
    return p->loss_count == 0 || must_hold(p, broker);
}

int64_t oracle_readable_start(const struct sim_partition *p, int32_t broker,
                              const struct log *log)
{
    int64_t from, next, others = INT64_MAX;

    if (p->topic < 0 || !log_first_gap(log, &from, &next))
        return log_start(log);
    for (size_t i = 0; i < p->member_count; i++) {
        const int64_t start = p->replicas[sim_number(p->members[i])].start;

        if (p->members[i] != broker && start < others)
            others = start;
    }
    return others != INT64_MAX && others >= next ? others : log_start(log);
}

bool is_excused(const struct replica *r)
{
    return r->wiped || r->torn;
}

static struct replica *oracle_replica(struct oracle *o, const struct sim_broker *b,
                                      const struct log_id *id)
{
    struct uuid topic;

    memcpy(topic.id, id->topic, sizeof topic.id);
    return &oracle_partition(o, topic, id->partition)->replicas[b->number];
}

void oracle_torn(struct oracle *o, struct sim_broker *b, const struct log_id *id)
{
    struct replica *r = oracle_replica(o, b, id);

    r->torn = true;
    r->noted = 0;
}

void oracle_tail_ruined(struct oracle *o, struct sim_broker *b, const struct log_id *id)
{
    struct replica *r = oracle_replica(o, b, id);

    r->torn |= r->noted < r->durable;
}
