/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/transactor_inner.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdio.h>

enum { FAILURES_MAX = 12, POLL_MS = 100, PAUSE_ONE_IN = 150, RESTART_ONE_IN = 200 };

static void transactor_wait(struct transactor *p, int64_t low_ms, int64_t high_ms)
{
    struct world *w = p->client.town->world;

    world_set(w, &p->timer,
              w->now + chance_log(&p->client.random, low_ms * 1000 + 20, high_ms * 1000) *
                           MICROSECOND);
}

static void transactor_go(struct transactor *p, enum transactor_step step)
{
    p->step = step;
    p->failures = 0;
    /* Rebalances get time to happen before and after a member's offsets are sent. */
    if (p->member_offsets != NULL && (step == STEP_COMMIT_OFFSET || step == STEP_END))
        transactor_wait(p, 10, p->timeout_ms / 2);
    else
        transactor_wait(p, 0, 100);
}

/* Never while the town rests. */
static bool transactor_chance(struct transactor *p, uint64_t one_in)
{
    return p->rest == REST_NO && chance_one_in(&p->client.random, one_in);
}

/* As a new process. The last transaction must not time out on a slow cluster. */
static void transactor_restart(struct transactor *p)
{
    struct client *c = &p->client;
    const int64_t version = c->town->swarm->txn_version;

    p->producer = (struct producer_epoch){0};
    p->is_version_1 = version == 0 ? chance_one_in(&c->random, 2) : version == 1;
    /* Kafka's version 1 has no topic ids, which kafka_records.c may need. */
    c->speaks_kafka = p->prefers_kafka && !(p->is_version_1 && c->town->swarm->admins);
    p->timeout_ms =
        p->rest == REST_NO ? (int32_t)chance_log(&c->random, 200, 5000) : 10000;
    transactor_go(p, STEP_INIT);
}

static void transactor_begin(struct transactor *p)
{
    struct sim_transaction *t = oracle_transaction_begin(p->client.town->oracle, p->id);

    t->producer = p->producer;
    t->is_version_1 = p->is_version_1;
    t->late_ends = p->late_ends;
    t->has_input = p->has_input;
    t->input_from = p->input.offset;
    p->transaction = t;
    p->member_offsets = NULL;
    p->rounds_left = chance_range(&p->client.random, 1, 3);
    transactor_go(p, p->has_input ? STEP_READ : STEP_BUILD);
}

static void transactor_on_read(struct committed_read *r)
{
    struct transactor *p = container_of(r, struct transactor, input);

    p->transaction->input_to = r->offset;
    transactor_go(p, STEP_BUILD);
}

static void transactor_end(struct transactor *p, enum outcome outcome)
{
    p->transaction->requested = outcome;
    transactor_go(p, STEP_END);
}

/* A request may still be in flight, and sequences have a gap (KIP-360). */
static void transactor_give_up(struct transactor *p)
{
    p->needs_epoch = true;
    transactor_end(p, OUTCOME_ABORT);
}

static void transactor_choose_end(struct transactor *p)
{
    transactor_end(p, transactor_chance(p, 4) ? OUTCOME_ABORT : OUTCOME_COMMIT);
}

static void transactor_on_last_round(struct transactor *p)
{
    if (p->member != NULL && p->rest == REST_NO)
        p->member_offsets = p->member->take(p->member, p->transaction);
    if (p->has_input || p->member_offsets != NULL)
        transactor_go(p, p->is_version_1 ? STEP_ADD_GROUP : STEP_COMMIT_OFFSET);
    else
        transactor_choose_end(p);
}

static void transactor_on_produced(struct transactor *p)
{
    if (transactor_first_unacknowledged(p) != NULL)
        transactor_go(p, STEP_PRODUCE);
    else if (--p->rounds_left > 0)
        transactor_go(p, STEP_BUILD);
    else
        transactor_on_last_round(p);
}

static void transactor_on_ended(struct transactor *p)
{
    const bool is_commit = p->transaction->requested == OUTCOME_COMMIT;

    oracle_transaction_ended(p->client.town->oracle, p->transaction);
    if (is_commit)
        MARK("a producer commits a transaction");
    if (is_commit && p->member_offsets != NULL)
        p->member->committed(p->member);
    if (is_commit && p->rest == REST_COMMITTING)
        p->rest = REST_DONE;
    if (p->needs_epoch)
        transactor_go(p, STEP_INIT);
    else if (p->has_input && (!is_commit || transactor_chance(p, 2)))
        transactor_go(p, STEP_FETCH_OFFSET);
    else
        transactor_go(p, STEP_BEGIN);
    if (transactor_chance(p, 2))
        transactor_wait(p, 1, 1 + p->client.town->swarm->think_us / 200);
}

static void transactor_on_success(struct transactor *p)
{
    switch (p->step) {
    case STEP_INIT:
        transactor_go(p, p->has_input ? STEP_FETCH_OFFSET : STEP_BEGIN);
        break;
    case STEP_FETCH_OFFSET: transactor_go(p, STEP_BEGIN); break;
    case STEP_ADD_PARTITIONS: transactor_go(p, STEP_PRODUCE); break;
    case STEP_PRODUCE: transactor_on_produced(p); break;
    case STEP_ADD_GROUP: transactor_go(p, STEP_COMMIT_OFFSET); break;
    case STEP_COMMIT_OFFSET: transactor_choose_end(p); break;
    case STEP_END: transactor_on_ended(p); break;
    case STEP_BEGIN:
    case STEP_READ:
    case STEP_BUILD: break;
    }
}

static void transactor_on_refusal(struct transactor *p)
{
    if (p->step == STEP_INIT) {
        MARK("a transactional producer is fenced");
        transactor_restart(p);
        transactor_wait(p, 50, 4000);
    } else if (p->step != STEP_END) {
        transactor_give_up(p);
    } else if (!p->is_version_1 && p->transaction->requested == OUTCOME_COMMIT) {
        transactor_end(p, OUTCOME_ABORT);
    } else {
        transactor_go(p, STEP_INIT);
    }
}

/* The request may still arrive. Version 1 cannot tell it from one of the next
 * transaction, so a producer with input gets a new epoch first: T9 has no exception. */
static void transactor_on_failure(struct transactor *p)
{
    if (p->step == STEP_END)
        p->late_ends |= p->transaction->requested;
    p->needs_epoch |= (p->has_input || p->member != NULL) &&
                      (p->step == STEP_END || p->step == STEP_COMMIT_OFFSET);
    client_refresh(&p->client);
    if (++p->failures > FAILURES_MAX && p->step > STEP_BUILD && p->step < STEP_END)
        transactor_give_up(p);
    else
        transactor_wait(p, p->failures > 3 ? 100 : 1, 300);
}

static bool transactor_is_refused(enum status st)
{
    return st == STATUS_PRODUCER_FENCED || st == STATUS_INVALID_PRODUCER_EPOCH ||
           st == STATUS_INVALID_PRODUCER_ID_MAPPING ||
           st == STATUS_INVALID_TRANSACTION_STATE || st == STATUS_UNKNOWN_MEMBER ||
           st == STATUS_ILLEGAL_GENERATION || st == STATUS_FENCED_MEMBER_EPOCH ||
           st == STATUS_STALE_MEMBER_EPOCH;
}

static void transactor_finish_step(struct transactor *p, enum status st)
{
    p->last = st;
    note(p->client.town->world, p->client.party + 95, "transaction step", p->step, st,
         p->transaction != NULL ? p->transaction->serial : 0);
    if (!st)
        transactor_on_success(p);
    else if (transactor_is_refused(st))
        transactor_on_refusal(p);
    else
        transactor_on_failure(p);
}

static void transactor_on_answer(struct ask *a)
{
    struct transactor *p = container_of(a, struct transactor, ask);

    transactor_finish_step(p, transactor_take_answer(p, a));
}

static bool transactor_is_waiting(const struct transactor *p)
{
    for (int i = 0; i < ROUND_BATCHES; i++)
        if (ask_is_pending(&p->batches[i].ask))
            return true;
    return ask_is_pending(&p->ask);
}

static void transactor_on_pipelined_answer(struct ask *a)
{
    struct transactor *p = container_of(a, struct transactor_batch, ask)->owner;
    const enum status st = transactor_take_answer(p, a);

    if (st && !transactor_is_refused(p->pipeline_error))
        p->pipeline_error = st;
    if (!transactor_is_waiting(p))
        transactor_finish_step(p, p->pipeline_error);
    else if (!st)
        MARK("a transactional batch is acknowledged with others in flight");
}

/* Reads the input, or builds a round. */
static void transactor_use_topic(struct transactor *p)
{
    struct client *c = &p->client;

    p->topic = p->step == STEP_READ
                   ? 0
                   : (int)chance_range(&c->random, 0, c->town->swarm->topics - 1);
    if (!c->topics[p->topic].known) {
        transactor_on_failure(p);
    } else if (p->step == STEP_READ) {
        committed_read_start(&p->input, 0, 0);
    } else {
        transactor_build_round(p);
        transactor_go(p, p->is_version_1 ? STEP_ADD_PARTITIONS : STEP_PRODUCE);
    }
}

static void transactor_run_step(struct transactor *p)
{
    switch (p->step) {
    case STEP_INIT: transactor_send_init(p); break;
    case STEP_FETCH_OFFSET: transactor_send_offset_fetch(p); break;
    case STEP_BEGIN: transactor_begin(p); break;
    case STEP_READ:
    case STEP_BUILD: transactor_use_topic(p); break;
    case STEP_ADD_PARTITIONS:
    case STEP_ADD_GROUP: transactor_send_add(p); break;
    case STEP_PRODUCE: transactor_send_produce(p); break;
    case STEP_COMMIT_OFFSET: transactor_send_offset_commit(p); break;
    case STEP_END: transactor_send_end(p); break;
    }
    /* The abort races with the write. */
    if (transactor_is_waiting(p) &&
        (p->step == STEP_PRODUCE || p->step == STEP_COMMIT_OFFSET) &&
        transactor_chance(p, 25)) {
        net_forget(p->client.town->net, &p->ask);
        for (int i = 0; i < ROUND_BATCHES; i++)
            net_forget(p->client.town->net, &p->batches[i].ask);
        transactor_give_up(p);
    }
}

static void transactor_on_timer(struct event *e)
{
    struct transactor *p = container_of(e, struct transactor, timer);
    const struct town *t = p->client.town;

    if (!t->resting)
        p->rest = REST_NO;
    else if (p->rest == REST_NO)
        p->rest = REST_WAITING;
    if (p->rest == REST_WAITING && !p->is_rival &&
        !oracle_transaction_is_unfinished(t->oracle, p->id)) {
        p->rest = REST_COMMITTING;
        p->paused_until = 0;
        transactor_restart(p);
    } else if (p->rest == REST_WAITING || p->rest == REST_DONE ||
               t->world->now < p->paused_until) {
        transactor_wait(p, POLL_MS, 2 * POLL_MS);
    } else if (transactor_chance(p, PAUSE_ONE_IN)) {
        p->paused_until =
            t->world->now +
            chance_range(&p->client.random, p->timeout_ms / 2, 2 * p->timeout_ms) *
                MILLISECOND;
        transactor_wait(p, POLL_MS, 2 * POLL_MS);
    } else if (transactor_chance(p, RESTART_ONE_IN)) {
        transactor_restart(p);
    } else {
        transactor_run_step(p);
    }
}

struct transactor *transactor_new(struct town *town, int number, uint64_t seed, int id,
                                  bool is_rival, struct offset_source *member)
{
    static const enum rpc_api disturbed[] = {RPC_TRANSACTION_INIT, RPC_TRANSACTION_ADD,
                                             RPC_TRANSACTION_END, RPC_PRODUCE,
                                             RPC_OFFSET_COMMIT};
    struct transactor *p = must_zalloc(sizeof *p);

    client_init(&p->client, town, number, seed);
    p->prefers_kafka = p->client.speaks_kafka;
    p->id = id;
    p->is_rival = is_rival;
    p->has_input = id % 2 == 0 && member == NULL;
    p->member = member;
    p->input = (struct committed_read){.client = &p->client, .done = transactor_on_read};
    p->ask.done = transactor_on_answer;
    p->timer.run = transactor_on_timer;
    for (int i = 0; i < ROUND_BATCHES; i++) {
        build_init(&p->batches[i].build);
        p->batches[i].owner = p;
        p->batches[i].ask.done = transactor_on_pipelined_answer;
    }
    for (size_t i = 0; i < sizeof disturbed / sizeof *disturbed; i++)
        net_disturb(town->net, p->client.party, disturbed[i], town->swarm->late,
                    town->swarm->seconds * SECOND);
    transactor_restart(p);
    return p;
}

bool transactor_is_done(const struct transactor *p, char why[static 200])
{
    return p->rest == REST_DONE ||
           oracle_image(p->client.town->oracle)->level < LEVEL_OF_TRANSACTIONS ||
           snprintf(why, 200, "L4 client %d cannot commit a transaction; step %d: %s",
                    p->client.party + 95, (int)p->step, status_name(p->last)) < 0;
}
