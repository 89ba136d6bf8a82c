/* SPDX-License-Identifier: Apache-2.0
 *
 * Outcomes of transactions: what producers request and are told, what coordinators
 * decide, what markers say and what readers get. */
#include "tests/sim/oracle_inner.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <inttypes.h>

/* Producers never use a sequence twice, and compaction keeps these fields. */
struct batch_key {
    const struct sim_partition *partition;
    int64_t producer;
    int32_t epoch, sequence;
};

static const char *const outcome_names[] = {[OUTCOME_NONE] = "undecided",
                                            [OUTCOME_ABORT] = "aborted",
                                            [OUTCOME_COMMIT] = "committed"};

char *sim_transactional_id(int id)
{
    static char names[TRANSACTIONAL_IDS][3] = {"x0", "x1", "x2", "x3", "x4"};

    return names[id];
}

/* The last one has the name, and so the coordinator, of its transactional id. */
char *sim_transactional_group(int id)
{
    static char names[TRANSACTIONAL_IDS][3] = {"y0", "y1", "x2"};

    return names[id];
}

struct sim_transaction *oracle_transaction_begin(struct oracle *o, int id)
{
    struct sim_transaction *t = must_zalloc(sizeof *t);

    t->id = id;
    t->serial = ++o->transaction_count;
    t->previous = o->ids[id].newest;
    o->ids[id].newest = t;
    return t;
}

void oracle_transaction_add_batch(struct oracle *o, struct sim_transaction *t,
                                  struct participant at, const struct batch *b)
{
    struct batch_key *key = must_zalloc(sizeof *key);
    const struct bytes bytes = {(const uint8_t *)key, sizeof *key};

    key->partition = oracle_partition(o, at.topic_id, participant_number(&at));
    key->producer = b->producer_id;
    key->epoch = b->producer_epoch;
    key->sequence = b->base_sequence;
    if (map_get(&o->transaction_batches, bytes) != NULL)
        oracle_violation(o, "T5", "epoch %d of producer %" PRId64 " was given out twice",
                         b->producer_epoch, b->producer_id);
    CHECK(map_put(&o->transaction_batches, bytes, t));
}

static const struct sim_transaction *oracle_transaction_of_batch(
    const struct oracle *o, const struct sim_partition *p, const struct entry *e)
{
    const struct sim_transaction *t;
    struct batch_key key;

    memset(&key, 0, sizeof key);
    key.partition = p;
    key.producer = e->producer;
    key.epoch = e->producer_epoch;
    key.sequence = e->sequence;
    t = map_get(&o->transaction_batches,
                (struct bytes){(const uint8_t *)&key, sizeof key});
    CHECK(t != NULL);
    return t;
}

static void oracle_expect_outcome(struct oracle *o, const struct sim_transaction *t,
                                  enum outcome seen, const char *where)
{
    if (t->outcome != seen)
        oracle_refresh_coordinators(o);
    if (t->outcome != seen && !t->is_excused)
        oracle_violation(o, "T1",
                         "transaction %" PRId64 " of %s (producer %" PRId64
                         ", epoch %d, version %d) is %s, but %s in %s",
                         t->serial, sim_transactional_id(t->id), t->producer.id,
                         (int)t->producer.epoch, t->is_version_1 ? 1 : 2,
                         outcome_names[t->outcome], outcome_names[seen], where);
}

/* A topic's offsets are deleted with it. */
static void oracle_count_input(struct oracle *o, const struct sim_transaction *t)
{
    struct sim_transactional_id *id = &o->ids[t->id];

    if (t->input_from != id->input_end && !oracle_was_deleted(o, 0))
        oracle_violation(o, "T9",
                         "transaction %" PRId64 " of %s commits output for %" PRId64
                         "..%" PRId64 ", after output for all before %" PRId64,
                         t->serial, sim_transactional_id(t->id), t->input_from,
                         t->input_to, id->input_end);
    id->input_end = t->input_to;
}

/* Only an end request of version 1 decides without a new epoch. A late request to add
 * partitions opens an empty transaction, whose decision changes no outcome. */
void oracle_transaction_decided(struct oracle *o, int id,
                                const struct transaction_state *s)
{
    const enum outcome outcome =
        s->phase == TRANSACTION_COMMITTING ? OUTCOME_COMMIT : OUTCOME_ABORT;
    const bool keeps_epoch = producer_epoch_equal(s->writer, s->producer);
    struct sim_transaction *t = o->ids[id].newest;

    while (t != NULL && !producer_epoch_equal(t->producer, s->writer))
        t = t->previous;
    CHECK(t != NULL);
    note(o->world, 0, "transaction decided", id, t->serial, outcome);
    if (t->outcome == OUTCOME_NONE) {
        t->outcome = outcome;
        if (outcome == OUTCOME_COMMIT && t->has_input)
            oracle_count_input(o, t);
        if (outcome == OUTCOME_COMMIT && t->is_superseded)
            oracle_violation(o, "T10",
                             "transaction %" PRId64
                             " of %s commits an offset after the partition's next owner "
                             "has fetched it",
                             t->serial, sim_transactional_id(id));
    }
    if (outcome == t->requested || (outcome == OUTCOME_ABORT && !keeps_epoch))
        return;
    if (!t->is_version_1 || (t->late_ends & outcome) == 0)
        oracle_violation(o, "T1", "transaction %" PRId64 " of %s is %s without a request",
                         t->serial, sim_transactional_id(id), outcome_names[outcome]);
    MARK("a late end request of version 1 ends another transaction");
    t->is_excused = true;
}

enum outcome oracle_transaction_outcome(struct oracle *o, const struct sim_transaction *t)
{
    oracle_refresh_coordinators(o);
    return t->outcome;
}

void oracle_transaction_ended(struct oracle *o, struct sim_transaction *t)
{
    oracle_refresh_coordinators(o);
    /* It may never have reached the coordinator. */
    if (t->outcome == OUTCOME_NONE && t->requested == OUTCOME_ABORT)
        t->outcome = OUTCOME_ABORT;
    oracle_expect_outcome(o, t, t->requested, "the answer to its producer");
}

void oracle_transaction_offset_fetched(struct oracle *o, int id, int64_t serial)
{
    const struct sim_transaction *t = o->ids[id].newest;

    while (t != NULL && t->serial != serial)
        t = t->previous;
    CHECK(t != NULL);
    oracle_expect_outcome(o, t, OUTCOME_COMMIT, "its group");
}

/* An unclean election has followed the batch. */
static bool oracle_marker_may_be_lost(const struct sim_partition *p, int32_t leader_epoch)
{
    return may_be_lost(p, INT64_MAX, leader_epoch);
}

/* The marker ends records of a transaction that began before an unclean election. */
static bool oracle_marker_spans_loss(const struct oracle *o,
                                     const struct sim_partition *p,
                                     const struct entry *marker)
{
    const struct entry *e = marker;

    while ((e = history_previous_of_producer(&p->committed, e)) != NULL &&
           e->kind == ENTRY_TRANSACTIONAL)
        if (oracle_transaction_of_batch(o, p, e)->serial <= p->transactions_at_loss)
            return true;
    return false;
}

/* Records that have lost their marker are aborted, or in version 1 join the next
 * transaction. In version 1, so may a late retry of a batch that was lost. */
void oracle_marker_committed(struct oracle *o, struct sim_partition *p,
                             const struct entry *marker)
{
    const enum outcome seen =
        marker->kind == ENTRY_COMMIT ? OUTCOME_COMMIT : OUTCOME_ABORT;

    for (const struct entry *e = history_previous_of_producer(&p->committed, marker);
         e != NULL && e->kind == ENTRY_TRANSACTIONAL;
         e = history_previous_of_producer(&p->committed, e)) {
        const struct sim_transaction *t = oracle_transaction_of_batch(o, p, e);
        const bool may_differ =
            (seen == OUTCOME_ABORT && oracle_marker_may_be_lost(p, e->epoch)) ||
            (t->is_version_1 && p->loss_count > 0 &&
             oracle_marker_spans_loss(o, p, marker));

        if (!p->removed && !may_differ)
            oracle_expect_outcome(o, t, seen, oracle_name(p));
        if (seen == OUTCOME_COMMIT)
            keys_committed(p, e);
    }
}

void oracle_transaction_read(struct oracle *o, struct participant at,
                             const struct batch *b, bool is_skipped)
{
    const struct sim_partition *p =
        oracle_partition(o, at.topic_id, participant_number(&at));
    const enum entry_kind end = history_outcome(&p->committed, b->base_offset);

    if (p->removed || oracle_marker_may_be_lost(p, b->leader_epoch) ||
        (end == ENTRY_TRANSACTIONAL && oracle_is_reading(p)))
        return;
    if (end != (is_skipped ? ENTRY_ABORT : ENTRY_COMMIT))
        oracle_violation(o, "T2", "%s: a reader %s the batch at %" PRId64 ", which is %s",
                         oracle_name(p), is_skipped ? "skips" : "takes", b->base_offset,
                         end == ENTRY_COMMIT  ? "committed"
                         : end == ENTRY_ABORT ? "aborted"
                                              : "without a committed marker");
}
