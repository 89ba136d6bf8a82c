/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/rest.h"

#include "broker/core/quorum/quorum.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/amount.h"
#include "tests/sim/bounds.h"

#include <inttypes.h>

/* Each second, from each shard to each broker; requests that one broker has at a time
 * from each party: a few long polls and heartbeats. */
enum { QUESTIONS_MAX = 20, REQUESTS_MAX = 8 };

static const struct quorum *quorum_of(const struct sim_broker *b)
{
    return b->shards[0].node->quorum;
}

static int32_t leader_of(const struct quorum *q)
{
    struct endpoint at;

    return quorum_leader(q, &at);
}

/* A broker that has just come back may not know the newest epoch yet. */
void rest_start(struct rest *t, struct net_requests requests)
{
    t->epoch = t->leader = -1;
    for (int64_t i = 0; i < t->swarm->brokers; i++) {
        const struct quorum *q = quorum_of(&t->brokers[i]);

        if (quorum_epoch(q) > t->epoch)
            t->leader = -1;
        if (quorum_epoch(q) >= t->epoch && leader_of(q) >= 0)
            t->leader = leader_of(q);
        if (quorum_epoch(q) > t->epoch)
            t->epoch = quorum_epoch(q);
    }
    t->requests = requests;
}

static void judge_leader(const struct rest *t)
{
    for (int64_t i = 0; i < t->swarm->brokers; i++) {
        const struct quorum *q = quorum_of(&t->brokers[i]);

        if (quorum_epoch(q) != t->epoch || leader_of(q) != t->leader)
            oracle_violation(t->oracle, "L1",
                             "%d leads the quorum in epoch %d, and %d seconds later, by "
                             "broker %d, %d in epoch %d",
                             (int)t->leader, (int)t->epoch, REST_SECONDS, (int)i + 1,
                             (int)leader_of(q), (int)quorum_epoch(q));
    }
}

static void judge_talk(const struct rest *t, struct net_requests requests)
{
    const uint64_t relayed = requests.relayed - t->requests.relayed;
    const uint64_t of_clients = requests.of_clients - t->requests.of_clients;
    const uint64_t polls = requests.voter_polls - t->requests.voter_polls;
    /* A client's request may be relayed once, and have the lease confirmed once. */
    const uint64_t asked = requests.of_brokers - t->requests.of_brokers -
                           amount_min(relayed, of_clients) -
                           amount_min(polls, of_clients * (uint64_t)t->swarm->brokers);
    const int64_t most = t->swarm->brokers * t->swarm->brokers * t->swarm->shards *
                         QUESTIONS_MAX * REST_SECONDS;

    if ((int64_t)asked > most)
        oracle_violation(t->oracle, "L5",
                         "brokers ask each other %" PRIu64
                         " questions in %d idle seconds",
                         asked, REST_SECONDS);
}

static void judge_shard(const struct rest *t, const struct sim_broker *b, unsigned shard)
{
    const struct node *n = b->shards[shard].node;
    const uint64_t budget = (uint64_t)config_number(b->config, CONFIG_HOT_BYTES);
    struct store_stats stats;

    store_stats(node_store(n), &stats);
    if (stats.journal.hot_bytes > budget + JOURNAL_BUFFER)
        oracle_violation(t->oracle, "S18",
                         "broker %d holds %" PRIu64 " bytes of %" PRIu64 " at rest",
                         b->number + 1, stats.journal.hot_bytes, budget);
    if (metric_get(b->shards[shard].metrics, METRIC_PRODUCES_WAITING) > 0)
        oracle_violation(t->oracle, "S18", "broker %d has waiting produces at rest",
                         b->number + 1);
    if (!lease_may_delete(n))
        oracle_violation(t->oracle, "L6", "broker %d has stale settings at rest",
                         b->number + 1);
}

static void judge_holdings(const struct rest *t)
{
    const int64_t parties = t->swarm->brokers + t->swarm->producers + t->swarm->careless +
                            t->swarm->readers + t->swarm->keepers + t->swarm->members +
                            (t->swarm->transactions > 0) + t->swarm->http + 1;

    for (int64_t i = 0; i < t->swarm->brokers; i++) {
        const struct sim_broker *b = &t->brokers[i];

        for (int64_t shard = 0; shard < t->swarm->shards; shard++)
            judge_shard(t, b, (unsigned)shard);
        bounds_judge_rest(t->oracle, b, REST_SECONDS * 1000 / 2);
        if (b->in_server > parties * REQUESTS_MAX)
            oracle_violation(t->oracle, "S18", "broker %d has %u requests at rest",
                             b->number + 1, b->in_server);
    }
}

/* Kinds that are true of a cluster at rest, or are kept for a while after their cause. */
static bool rest_allows_problem(const struct rest *t, size_t kind)
{
    const struct swarm *s = t->swarm;
    bool has_damage = false;

    for (int64_t i = 0; i < s->brokers; i++)
        has_damage |= t->brokers[i].was_damaged;
    const bool allowed[PROBLEM_KINDS] = {
        [PROBLEM_VOTER_MISSING] = true,
        [PROBLEM_VOTERS_FEW] = true,
        [PROBLEM_VOTER_SINGLE] = true,
        [PROBLEM_DRAIN_BLOCKED] = s->admins > 0,
        [PROBLEM_DELETION_REFUSED] = oracle_deletion_may_be_refused(t->oracle),
        [PROBLEM_LOG_DAMAGED] = has_damage,
        [PROBLEM_RECORDS_MISSING] = has_damage,
        [PROBLEM_CHECKPOINT_DAMAGED] = has_damage,
        [PROBLEM_CLOCK_DISAGREES] = s->clock + s->leap + s->drift_ppm > 0,
        [PROBLEM_GROUP_LAGGING] = true,
        [PROBLEM_GROUP_UNSTABLE] = s->members > 0,
        [PROBLEM_DISK_SLOW] = true,
        [PROBLEM_JOURNAL_FULL] = true,
        [PROBLEM_FILES_SHORT] = s->files > 0,
        [PROBLEM_SETTINGS_DIFFER] = true,
        [PROBLEM_MQTT_MESSAGES_EXPIRED] =
            swarm_mqtt_topic(s) >= 0 && s->admins + s->brief > 0,
    };

    return allowed[kind];
}

static void rest_judge_problems(const struct rest *t)
{
    for (int64_t i = 0; i < t->swarm->brokers; i++)
        for (int64_t shard = 0; shard < t->swarm->shards; shard++)
            for (size_t kind = 0; kind < PROBLEM_KINDS; kind++)
                if (!rest_allows_problem(t, kind) &&
                    t->brokers[i].shards[shard].metrics->problems[kind] > 0)
                    oracle_violation(t->oracle, "L7", "broker %d reports %s at rest",
                                     (int)i + 1, problem_rows[kind].name);
}

void rest_judge(const struct rest *t, struct net_requests requests)
{
    judge_leader(t);
    judge_talk(t, requests);
    judge_holdings(t);
    rest_judge_problems(t);
}
