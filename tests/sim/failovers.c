/* SPDX-License-Identifier: Apache-2.0
 *
 * leat-failovers FIRST..LAST [--log faults|full] [--plant Mn]: one fault in an otherwise
 * healthy cluster, which random runs cannot guarantee. Consecutive seeds take the rows of
 * `scenes`, each for the controller and for another broker. */
#include "broker/core/quorum/quorum.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "tests/sim/probe.h"
#include "tests/sim/seeds.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { STEP_MS = 10 };

struct failover_run;

struct failover_scene {
    const char *id, *name;
    void (*run)(struct failover_run *f);
    enum net_block block;
    bool restarts;
};

struct failover_run {
    const struct failover_scene *scene;
    uint64_t seed;
    struct probe *probe;
    struct sim_broker *victim;
    bool was_controller;
    int32_t partition; /* that the victim led */
    int64_t acked_end; /* of that partition, when `query` was sent */
    struct ask query;
    moment session, balance_interval;
};

typedef bool failover_condition(const struct failover_run *f);

static void failover_expect(const struct failover_run *f, bool holds,
                            const char *otherwise)
{
    if (holds)
        return;
    printf("seed %" PRIu64 ": %s %s of %s %d: %s (%.3f s)\n", f->seed, f->scene->id,
           f->scene->name, f->was_controller ? "controller" : "broker",
           f->victim->number + 1, otherwise, (double)f->victim->world->now / 1e9);
    _exit(1);
}

/* False if the condition does not become true within `limit`. */
static bool failover_await(struct failover_run *f, failover_condition *holds,
                           moment limit)
{
    const moment end = f->victim->world->now + limit;

    while (!holds(f) && f->victim->world->now < end)
        sim_cluster_pass(&f->probe->cluster, STEP_MS * MILLISECOND);
    return holds(f);
}

static bool victim_leads(const struct failover_run *f)
{
    for (int32_t i = 0; i < PROBE_PARTITIONS; i++)
        if (probe_partition(f->probe, i)->leader == sim_id(f->victim->number))
            return true;
    return false;
}

static bool victim_is_replaced(const struct failover_run *f)
{
    for (int32_t i = 0; i < PROBE_PARTITIONS; i++)
        if (probe_partition(f->probe, i)->leader < 0)
            return false;
    return !victim_leads(f);
}

static bool victim_is_fenced(const struct failover_run *f)
{
    return image_broker(probe_image(f->probe), sim_id(f->victim->number))->state ==
           BROKER_FENCED;
}

static void failover_expect_writes(struct failover_run *f, moment within)
{
    const moment since = f->victim->world->now;

    sim_cluster_pass(&f->probe->cluster, within);
    for (int32_t i = 0; i < PROBE_PARTITIONS; i++)
        failover_expect(f, f->probe->writings[i].acked > since,
                        "a partition takes no writes");
}

/* Grows with every election of a partition's leader, and optionally of the controller. */
static int64_t failover_sum_epochs(const struct failover_run *f, bool with_quorum)
{
    const struct sim_cluster *c = &f->probe->cluster;
    int64_t sum = 0;

    for (int i = 0; with_quorum && i < c->swarm.brokers; i++)
        sum += quorum_epoch(c->brokers[i].shards[0].node->quorum);
    for (int32_t i = 0; i < PROBE_PARTITIONS; i++)
        sum += probe_partition(f->probe, i)->leader_epoch;
    return sum;
}

static void failover_kill(struct failover_run *f)
{
    sim_broker_kill(f->victim, SIMDISK_PROCESS, -1);
    failover_expect(f, failover_await(f, victim_is_fenced, f->session / 4),
                    "it is not fenced within a quarter of a session");
    failover_expect_writes(f, f->session / 8);
}

/* The quorum replaces a paused controller after quorum.fetch.timeout.ms, which is
 * shorter. */
static void failover_pause(struct failover_run *f)
{
    const int64_t epochs = failover_sum_epochs(f, !f->was_controller);

    sim_broker_pause(f->victim);
    sim_cluster_pass(&f->probe->cluster, f->session / 2);
    sim_broker_resume(f->victim);
    failover_expect_writes(f, 2 * f->session);
    failover_expect(f, failover_sum_epochs(f, !f->was_controller) == epochs,
                    "there was an election");
}

/* A closed connection alone does not show that a process has ended. */
static void failover_reset(struct failover_run *f)
{
    const int64_t epochs = failover_sum_epochs(f, true);

    net_break(f->victim->net, f->victim->number, false);
    failover_expect_writes(f, 2 * f->session);
    failover_expect(f, failover_sum_epochs(f, true) == epochs, "there was an election");
}

static void failover_set_block(struct failover_run *f, bool is_blocked)
{
    struct net *net = f->victim->net;
    const int to = f->victim->number;

    for (int from = 0; from < f->victim->swarm->brokers; from++) {
        if (from != to && is_blocked) {
            net_block(net, from, to, f->scene->block);
            net_reset(net, from, to, f->scene->block == NET_DROP);
        } else if (from != to) {
            net_unblock(net, from, to, f->scene->block);
        }
    }
}

/* The victim's own connections work, so it sends heartbeats and stays in sync. */
static void failover_block_inbound(struct failover_run *f)
{
    if (f->scene->restarts)
        sim_broker_kill(f->victim, SIMDISK_PROCESS, f->session / 4);
    failover_set_block(f, true);
    failover_expect(f, failover_await(f, victim_is_replaced, 3 * f->session),
                    "it is not replaced within three sessions");
    failover_expect_writes(f, f->session);
    f->probe->longest = 0;
    failover_expect(f, !failover_await(f, victim_leads, 4 * f->balance_interval),
                    "it leads again while it is unreachable");
    failover_expect_writes(f, f->session / 4);
    failover_expect(f, f->probe->longest < f->session / 4,
                    "writes pause after the handover");
    failover_set_block(f, false);
    failover_expect(f, !failover_await(f, victim_leads, f->balance_interval),
                    "it leads again before clients' cached names have expired");
    failover_expect(f, failover_await(f, victim_leads, 3 * f->balance_interval),
                    "it is reachable, and does not lead again");
}

static void failover_on_end_offset(struct ask *a)
{
    const struct failover_run *f = container_of(a, struct failover_run, query);
    Leat__ListOffsetsResponse *r;
    const Leat__ListOffsetsResult *p;

    failover_expect(f, a->status == STATUS_OK, "ListOffsets gets no response");
    r = leat__list_offsets_response__unpack(NULL, a->answer.len, a->answer.data);
    p = r->topics[0]->partitions[0];
    failover_expect(f, p->error != 0 || p->offset >= f->acked_end,
                    "it reports an end before an acknowledged record");
    leat__list_offsets_response__free_unpacked(r, NULL);
}

static void failover_on_fetched(struct ask *a)
{
    const struct failover_run *f = container_of(a, struct failover_run, query);
    Leat__FetchResponse *r;

    failover_expect(f, a->status == STATUS_OK, "a fetch gets no response");
    r = leat__fetch_response__unpack(NULL, a->answer.len, a->answer.data);
    failover_expect(f, r->topics[0]->partitions[0]->error != STATUS_OFFSET_OUT_OF_RANGE,
                    "it calls an acknowledged offset out of range");
    leat__fetch_response__free_unpacked(r, NULL);
}

/* Afterwards a successor has acknowledged records, and the victim still has its lease. */
static void failover_depose(struct failover_run *f)
{
    while (probe_partition(f->probe, f->partition)->leader != sim_id(f->victim->number))
        f->partition++;
    failover_set_block(f, true);
    for (int to = 0; to < f->victim->swarm->brokers; to++) {
        net_block(f->victim->net, f->victim->number, to, NET_REFUSE);
        net_reset(f->victim->net, f->victim->number, to, false);
    }
    failover_expect(f, failover_await(f, victim_is_replaced, f->session / 4),
                    "it is not replaced within a quarter of a session");
    failover_expect_writes(f, f->session / 8);
    failover_expect(f, lease_may_answer(f->victim->shards[0].node),
                    "its lease has ended, so the scene misses its case");
    f->acked_end = f->probe->writings[f->partition].acked_end;
}

static void failover_query_victim(struct failover_run *f, enum rpc_api api,
                                  const ProtobufCMessage *q, void (*done)(struct ask *a))
{
    f->query = (struct ask){
        .api = api, .timeout_ms = 2 * f->session / MILLISECOND, .done = done};
    net_ask(f->victim->net, BROKERS_MAX + 1, f->victim->number, 0, &f->query, q,
            (struct bytes){0});
    while (ask_is_pending(&f->query))
        sim_cluster_pass(&f->probe->cluster, STEP_MS * MILLISECOND);
}

static void failover_list_at_old_leader(struct failover_run *f)
{
    Leat__ListOffsetsRequest q = LEAT__LIST_OFFSETS_REQUEST__INIT;
    Leat__ListOffsetsTopic t = LEAT__LIST_OFFSETS_TOPIC__INIT, *topics[] = {&t};
    Leat__ListOffsetsPartition p = LEAT__LIST_OFFSETS_PARTITION__INIT, *parts[] = {&p};

    failover_depose(f);
    q.topics = topics;
    q.n_topics = t.n_partitions = 1;
    t.name = (char *)"t";
    t.partitions = parts;
    p.partition = f->partition;
    p.timestamp_ms = -1;
    failover_query_victim(f, RPC_LIST_OFFSETS, &q.base, failover_on_end_offset);
}

/* Without a leader epoch, which would reveal the change. */
static void failover_fetch_at_old_leader(struct failover_run *f)
{
    Leat__FetchRequest q = LEAT__FETCH_REQUEST__INIT;
    Leat__FetchTopic t = LEAT__FETCH_TOPIC__INIT, *topics[] = {&t};
    Leat__FetchPartition p = LEAT__FETCH_PARTITION__INIT, *parts[] = {&p};

    failover_depose(f);
    q.topics = topics;
    q.n_topics = t.n_partitions = 1;
    q.max_bytes = p.max_bytes = 4096;
    t.name = (char *)"t";
    t.partitions = parts;
    p.partition = f->partition;
    p.offset = f->acked_end;
    failover_query_victim(f, RPC_FETCH, &q.base, failover_on_fetched);
}

static const struct failover_scene scenes[] = {
    {"F1", "kill", .run = failover_kill},
    {"F2", "pause", .run = failover_pause},
    {"F2", "reset connections", .run = failover_reset},
    {"F3", "dropping firewall", failover_block_inbound, NET_DROP, false},
    {"F3", "refusing firewall", failover_block_inbound, NET_REFUSE, false},
    {"F3", "unused old address", failover_block_inbound, NET_DROP, true},
    {"F3", "refusing old address", failover_block_inbound, NET_REFUSE, true},
    {"F3", "reused old address", failover_block_inbound, NET_WRONG_HOST, true},
    {"F4", "end offset", failover_list_at_old_leader, NET_REFUSE, false},
    {"F4", "fetch", failover_fetch_at_old_leader, NET_REFUSE, false},
};

static void failover_run_seed(uint64_t seed, const struct seed_options *o)
{
    struct prng random = world_stream(seed, "failovers", 0);
    struct swarm swarm = {.voters = 3,
                          .replication = PROBE_REPLICAS,
                          .think_us = 100000,
                          .patience = 1,
                          .zero = o->has_broker_zero};
    struct failover_run f = {
        .scene = &scenes[(seed - 1) / 2 % (sizeof scenes / sizeof *scenes)],
        .seed = seed,
        .was_controller = seed % 2 == 0};
    struct sim_cluster *c;
    struct endpoint at;
    int64_t victim;

    swarm.brokers = chance_one_in(&random, 2) ? 3 : chance_range(&random, 4, 5);
    swarm.shards = chance_range(&random, 1, 2);
    swarm.latency_us = chance_log(&random, 50, 1000);
    swarm.disk_us = chance_log(&random, 40, 1000);
    f.probe = probe_start(&swarm, seed);
    c = &f.probe->cluster;
    seeds_set_log(c, o);
    victim = sim_number(node_controller(c->brokers[0].shards[0].node, &at));
    CHECK(victim >= 0);
    if (!f.was_controller)
        victim += chance_range(&random, 1, swarm.brokers - 1);
    f.victim = &c->brokers[victim % swarm.brokers];
    f.session = config_number(f.victim->config, CONFIG_BROKER_SESSION) * MILLISECOND;
    f.balance_interval =
        config_number(f.victim->config, CONFIG_LEADER_BALANCE) * MILLISECOND;
    CHECK(victim_leads(&f));
    note(&c->world, 0, f.scene->name, f.victim->number + 1, 0, 0);
    f.scene->run(&f);
}

int main(int argc, char **argv)
{
    return seeds_main(argc, argv, failover_run_seed);
}
