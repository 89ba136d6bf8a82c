/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/transactions.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "tests/sim/committed_read.h"
#include "tests/sim/oracle_transactions.h"
#include "tests/sim/transactor.h"

struct transaction_clients {
    struct client client; /* of the reader and the operator */
    struct committed_read read;
    struct ask abort;
    struct event next_read, next_abort;
    struct transactor *producers[TRANSACTIONAL_IDS]; /* without the rivals */
};

static void transaction_reader_schedule(struct committed_read *r)
{
    struct transaction_clients *all = container_of(r, struct transaction_clients, read);
    struct world *w = all->client.town->world;

    world_set(w, &all->next_read,
              w->now + chance_log(&all->client.random, 10, 400) * MILLISECOND);
}

static void transaction_reader_on_step(struct event *e)
{
    struct transaction_clients *all =
        container_of(e, struct transaction_clients, next_read);
    struct client *c = &all->client;
    const int topic = (int)chance_range(&c->random, 0, c->town->swarm->topics - 1);
    const int32_t partition =
        (int32_t)chance_range(&c->random, 0, c->town->swarm->partitions - 1);

    if (!c->topics[topic].known) {
        client_refresh(c);
        transaction_reader_schedule(&all->read);
        return;
    }
    const int64_t end = oracle_committed(c->town->oracle, c->topics[topic].id, partition);

    all->read.offset = chance_one_in(&c->random, 2)
                           ? chance_range(&c->random, 0, end)
                           : end + 1 - chance_log(&c->random, 1, end + 1);
    committed_read_start(&all->read, topic, partition);
}

static void transaction_operator_on_answer(struct ask *a)
{
    if (!a->status)
        MARK("an operator aborts a transaction");
}

static void transaction_operator_on_step(struct event *e)
{
    struct transaction_clients *all =
        container_of(e, struct transaction_clients, next_abort);
    struct client *c = &all->client;
    const struct town *t = c->town;
    Leat__TransactionAbortRequest q = LEAT__TRANSACTION_ABORT_REQUEST__INIT;

    if (t->resting)
        return;
    world_set(t->world, e,
              t->world->now + chance_log(&c->random, 100, 4000) * MILLISECOND);
    net_forget(t->net, &all->abort);
    q.transactional_id = sim_transactional_id(
        (int)chance_range(&c->random, 0, swarm_transactional_ids(t->swarm) - 1));
    all->abort = (struct ask){.api = RPC_TRANSACTION_ABORT,
                              .timeout_ms = 2000,
                              .done = transaction_operator_on_answer};
    client_ask(c, client_any(c), 2, &all->abort, &q.base, (struct bytes){0});
}

struct transaction_clients *transaction_clients_new(struct town *town, int number,
                                                    uint64_t seed,
                                                    struct member *const *members)
{
    struct transaction_clients *all = must_zalloc(sizeof *all);
    const struct swarm *s = town->swarm;

    client_init(&all->client, town, number++, seed);
    all->read = (struct committed_read){.client = &all->client,
                                        .done = transaction_reader_schedule};
    all->next_read.run = transaction_reader_on_step;
    all->next_abort.run = transaction_operator_on_step;
    transaction_reader_schedule(&all->read);
    if (s->admins)
        world_set(town->world, &all->next_abort, SECOND);
    for (int id = 0; id < s->transactions; id++) {
        all->producers[id] = transactor_new(town, number++, seed, id, false, NULL);
        if (id < s->rivals)
            transactor_new(town, number++, seed, id, true, NULL);
    }
    for (int id = (int)s->transactions; id < swarm_transactional_ids(s); id++)
        all->producers[id] = transactor_new(town, number++, seed, id, false,
                                            member_use_transactions(*members++));
    for (int broker = 0; broker < s->brokers; broker++) {
        net_disturb(town->net, broker, RPC_TRANSACTION_CHECK, s->late,
                    s->seconds * SECOND);
        net_disturb(town->net, broker, RPC_TRANSACTION_MARKERS, s->late,
                    s->seconds * SECOND);
    }
    return all;
}

bool transaction_clients_are_done(const struct transaction_clients *all,
                                  char why[static 200])
{
    if (!oracle_transactions_are_settled(all->client.town->oracle, why))
        return false;
    for (int id = 0; id < swarm_transactional_ids(all->client.town->swarm); id++)
        if (!transactor_is_done(all->producers[id], why))
            return false;
    return true;
}
