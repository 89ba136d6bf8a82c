/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/disasters/scene.h"

#include "broker/core/metadata/elect.h"
#include "broker/core/quorum/quorum_inner.h"
#include "broker/core/recovery/recovery.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/rpc/optional_id.h"
#include "broker/core/balance/balance_plan.h"
#include "storage/store/store_inner.h"

static const struct quorum *operator_quorum(const struct sim_broker *b)
{
    return b->shards[0].node->quorum;
}

struct sim_broker *operator_find_controller(struct scene *s)
{
    struct sim_broker *best = NULL;

    for (int i = 0; i < scene_brokers(s); i++) {
        struct sim_broker *b = &s->cluster.brokers[i];

        if (b->life == BROKER_UP && quorum_is_active(operator_quorum(b)) &&
            (best == NULL ||
             quorum_epoch(operator_quorum(b)) > quorum_epoch(operator_quorum(best))))
            best = b;
    }
    return best;
}

static bool operator_sees_all_voters(const struct scene *s, const struct image *image)
{
    for (size_t i = 0; i < image->voter_count; i++)
        if (!uuid_equal(
                image->voters[i].directory,
                s->cluster.brokers[sim_number(image->voters[i].node_id)].directory))
            return false;
    return (int64_t)image->voter_count == s->cluster.swarm.voters;
}

static bool operator_sees_health(struct scene *s)
{
    const struct sim_broker *controller = operator_find_controller(s);
    const struct image *image;

    if (controller == NULL)
        return false;
    image = node_image(controller->shards[0].node);
    for (int i = 0; i < scene_brokers(s); i++) {
        const struct sim_broker *b = &s->cluster.brokers[i];

        if (b->life != BROKER_UP || !lease_has_joined(b->shards[0].node) ||
            !image_is_active(image, sim_id(i)))
            return false;
        /* The ledger would take the log of a moved replica for a current one. */
        for (int64_t shard = 0; shard < s->cluster.swarm.shards; shard++)
            if (node_store(b->shards[shard].node)->quarantine.surplus_logs > 0)
                return false;
    }
    for (int lane = 0; lane < LANES; lane++) {
        const struct image_partition *p = lane_partition(image, lane);

        if (p == NULL || p->leader < 0 || p->in_sync_count != 3 || p->replica_count != 3)
            return false;
    }
    return operator_sees_all_voters(s, image);
}

/* The controller may not have noticed a failure yet, so health must last. */
bool operator_await_health(struct scene *s, moment patience)
{
    const moment end = s->cluster.world.now + patience;
    int streak = 0;

    while (streak < 6 && (streak > 0 || s->cluster.world.now < end)) {
        sim_cluster_pass(&s->cluster, 500 * MILLISECOND);
        streak = operator_sees_health(s) ? streak + 1 : 0;
    }
    return streak > 0;
}

void operator_start_broker(struct scene *s, int broker)
{
    if (s->cluster.brokers[broker].life != BROKER_DOWN)
        return;
    s->up_since[broker] = s->cluster.world.now;
    sim_broker_start(&s->cluster.brokers[broker]);
}

/* ---- commands ------------------------------------------------------------------------
 */

static void operator_on_answer(struct ask *a)
{
}

static bool operator_ask(struct scene *s, enum rpc_api api, const ProtobufCMessage *m)
{
    const struct sim_broker *controller = operator_find_controller(s);
    struct ask ask = {.api = api, .timeout_ms = 2000, .done = operator_on_answer};

    if (controller == NULL)
        return false;
    net_ask(s->cluster.net, BROKERS_MAX + 1, controller->number, 0, &ask, m,
            (struct bytes){0});
    while (ask.call != NULL) {
        /* A replica can be moved away and back between two requests of its lane. */
        for (int i = 0; api == RPC_MOVE_PARTITIONS && i < PARTITIONS; i++)
            lane_note_replicas(&s->lanes[i],
                               lane_partition(node_image(controller->shards[0].node), i));
        sim_cluster_pass(&s->cluster, MILLISECOND);
    }
    note(&s->cluster.world, 0, rpc_api_row((uint16_t)api)->name, ask.status, 0, 0);
    return ask.status == STATUS_OK;
}

bool operator_create_topic(struct scene *s, const char *name, int32_t partitions)
{
    Leat__CreateTopicRequest q = LEAT__CREATE_TOPIC_REQUEST__INIT;
    Leat__ConfigEntry min = LEAT__CONFIG_ENTRY__INIT, segment = min, retention = min;
    Leat__ConfigEntry *config[] = {&min, &segment, &retention};

    min.key = (char *)"min.insync.replicas";
    min.value = (char *)(s->min_in_sync == 1 ? "1" : "2");
    segment.key = (char *)"segment.bytes";
    segment.value = (char *)"65536";
    retention.key = (char *)"retention.ms";
    retention.value = (char *)"-1";
    q.name = (char *)name;
    q.partitions = partitions;
    q.replication = 3;
    q.config = config;
    q.n_config = 3;
    return operator_ask(s, RPC_CREATE_TOPIC, &q.base);
}

void operator_mark_metadata(struct scene *s)
{
    const size_t entry = s->entry_count++;
    char marker[LEDGER_MARKER_BYTES + 1];

    CHECK(entry < ENTRIES_MAX);
    s->entries[entry].lane = METADATA_LANE;
    marker_format(entry, marker);
    if (operator_create_topic(s, marker, 1))
        s->entries[entry].acked = s->cluster.world.now;
}

static void operator_alter_broker(struct scene *s, int32_t node_id,
                                  Leat__AlterBrokerRequest__Action action)
{
    Leat__AlterBrokerRequest q = LEAT__ALTER_BROKER_REQUEST__INIT;

    q.node_id = node_id;
    q.action = action;
    operator_ask(s, RPC_ALTER_BROKER, &q.base);
}

/* Returns the partition. */
static int operator_move(struct scene *s, int first)
{
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    Leat__PartitionMove m = LEAT__PARTITION_MOVE__INIT, *moves[] = {&m};
    int32_t replicas[3];

    for (int i = 0; i < 3; i++)
        replicas[i] = sim_id((first + i) % scene_brokers(s));
    m.topic = (char *)"t";
    m.partition = (int32_t)prng_below(&s->random, PARTITIONS);
    m.replicas = replicas;
    m.n_replicas = 3;
    q.moves = moves;
    q.n_moves = 1;
    operator_ask(s, RPC_MOVE_PARTITIONS, &q.base);
    return m.partition;
}

void operator_finish_move(struct scene *s, int first)
{
    const int lane = operator_move(s, first);
    const moment end = s->cluster.world.now + 10 * SECOND;
    const struct sim_broker *controller;

    while (s->cluster.world.now < end &&
           (controller = operator_find_controller(s)) != NULL &&
           lane_partition(node_image(controller->shards[0].node), lane)->removing_count >
               0)
        sim_cluster_pass(&s->cluster, 1);
}

/* As `leat cluster balance`: the plan is made from the replicas that the partitions have
 * now, and may be outdated when it arrives. */
static void operator_balance(struct scene *s)
{
    const struct sim_broker *controller = operator_find_controller(s);
    Leat__MovePartitionsRequest q = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    Leat__PartitionMove moves[PARTITIONS], *list[PARTITIONS];
    int32_t replicas[PARTITIONS][PARTITION_REPLICAS_MAX];
    struct balance_partition plan[PARTITIONS];
    struct balance_broker brokers[BROKERS_MAX];

    if (controller == NULL)
        return;
    for (int i = 0; i < scene_brokers(s); i++)
        brokers[i] = (struct balance_broker){sim_id(i), ""};
    for (int i = 0; i < PARTITIONS; i++) {
        plan[i].replicas = replicas[i];
        plan[i].count = reassign_target(
            lane_partition(node_image(controller->shards[0].node), i), replicas[i]);
    }
    balance_plan(brokers, (size_t)scene_brokers(s), plan, PARTITIONS, 0);
    for (int i = 0; i < PARTITIONS; i++) {
        if (!balance_is_changed(&plan[i]))
            continue;
        leat__partition_move__init(&moves[i]);
        moves[i].topic = (char *)"t";
        moves[i].partition = i;
        moves[i].replicas = plan[i].target;
        moves[i].n_replicas = plan[i].target_count;
        moves[i].expected_replicas = replicas[i];
        moves[i].n_expected_replicas = plan[i].count;
        moves[i].rate = chance_log(&s->random, 4096, 1 << 20);
        list[q.n_moves++] = &moves[i];
    }
    q.moves = list;
    operator_ask(s, RPC_MOVE_PARTITIONS, &q.base);
}

void operator_trim(struct scene *s, int lane)
{
    Leat__TrimRequest q = LEAT__TRIM_REQUEST__INIT;
    Leat__TrimPartition p = LEAT__TRIM_PARTITION__INIT, *partitions[] = {&p};

    q.topic = (char *)"t";
    q.partitions = partitions;
    q.n_partitions = 1;
    p.partition = lane;
    p.before_offset = -1;
    operator_ask(s, RPC_TRIM, &q.base);
    for (size_t i = 0; i < s->entry_count; i++)
        if (s->entries[i].lane == lane) {
            s->entries[i].is_trimmed = true;
            s->entries[i].acked = 0;
        }
}

void operator_change_something(struct scene *s)
{
    const int broker = (int)chance_range(&s->random, 0, scene_brokers(s) - 1);

    switch (prng_below(&s->random, 4)) {
    case 0: operator_mark_metadata(s); break;
    case 1: operator_move(s, broker); break;
    case 2:
        for (int i = 0; i < PARTITIONS; i++)
            operator_move(s, broker);
        sim_cluster_pass(&s->cluster, chance_log(&s->random, 1, 3000) * MILLISECOND);
        operator_balance(s);
        break;
    default:
        operator_alter_broker(s, sim_id(broker),
                              LEAT__ALTER_BROKER_REQUEST__ACTION__DRAIN);
        break;
    }
}

void operator_undrain(struct scene *s)
{
    for (int i = 0; i < scene_brokers(s); i++)
        operator_alter_broker(s, sim_id(i), LEAT__ALTER_BROKER_REQUEST__ACTION__UNDRAIN);
}

/* ---- docs/operate/lost-quorum.md
 * -------------------------------------------------------------
 */

static struct recovery_directory operator_directory(struct scene *s, int broker)
{
    struct sim_broker *b = &s->cluster.brokers[broker];

    return (struct recovery_directory){.disk = simdisk_disk(b->disk),
                                       .node_id = sim_id(broker),
                                       .id = b->directory,
                                       .format = b->format > 0 ? b->format : 1,
                                       .seed = prng_next(&s->random),
                                       .wall_ms = sim_broker_now(b).wall_ms};
}

/* The newest metadata among the configured voters that have their own disks. */
static struct recovery *operator_choose_survivor(struct scene *s, int *chosen)
{
    struct recovery *best = NULL;

    for (int i = 0; i < s->cluster.swarm.voters; i++) {
        const struct recovery_directory dir = operator_directory(s, i);
        struct recovery *r;
        char why[256];

        if (s->is_damaged[i])
            continue;
        if (recovery_read(&r, &dir, why))
            scene_violation(s, "D5", "broker %d cannot be read: %s", i + 1, why);
        if (best != NULL && recovery_contains(best, r)) {
            recovery_free(r);
            continue;
        }
        if (best != NULL)
            recovery_free(best);
        best = r;
        *chosen = i;
    }
    CHECK(best != NULL);
    return best;
}

static void operator_rebuild_quorum(struct scene *s)
{
    char prefix[RECOVERY_PREFIX], why[256];
    int32_t others[BROKERS_MAX];
    struct recovery *r;
    size_t count = 0;
    int chosen = 0;

    for (int i = 0; i < scene_brokers(s); i++) {
        sim_broker_kill(&s->cluster.brokers[i], SIMDISK_PROCESS, -1);
        if (s->is_damaged[i])
            sim_broker_wipe(&s->cluster.brokers[i]);
    }
    ledger_note_damage(s);
    r = operator_choose_survivor(s, &chosen);
    for (int i = 0; i < scene_brokers(s); i++)
        if (!s->is_damaged[i] && i != chosen)
            others[count++] = sim_id(i);
    ledger_note_recovery(s, chosen);
    note(&s->cluster.world, 0, "recover", chosen + 1, 0, 0);
    if (recovery_rebuild(r, (struct recovery_survivors){others, count}, prefix, why))
        scene_violation(s, "D5", "the recovery fails: %s", why);
    recovery_free(r);
    for (int i = 0; i < scene_brokers(s); i++) {
        operator_start_broker(s, (chosen + i) % scene_brokers(s));
        sim_cluster_pass(&s->cluster, 2 * SECOND);
    }
}

static bool operator_sees_new_records(const struct scene *s)
{
    for (int i = 0; i < PARTITIONS; i++)
        if (s->lanes[i].acked > s->damaged_at)
            return true;
    return false;
}

/* If both sides may have accepted records, the broker gets an empty directory. */
static void operator_join(struct scene *s, int broker, bool has_diverged)
{
    const struct recovery_directory dir = operator_directory(s, broker);
    char prefix[RECOVERY_PREFIX], why[256];

    sim_broker_kill(&s->cluster.brokers[broker], SIMDISK_PROCESS, -1);
    note(&s->cluster.world, 0, "join", broker + 1, 0, 0);
    if (has_diverged) {
        sim_broker_wipe(&s->cluster.brokers[broker]);
        ledger_note_damage(s);
    } else if (recovery_join(&dir, true, prefix, why)) {
        scene_violation(s, "D5", "broker %d cannot join: %s", broker + 1, why);
    }
    operator_start_broker(s, broker);
    sim_cluster_pass(&s->cluster, 2 * SECOND);
}

static bool operator_sees_conflict(const struct scene *s, int broker)
{
    return quorum_has_conflict(operator_quorum(&s->cluster.brokers[broker]));
}

void operator_repair(struct scene *s)
{
    Leat__ElectLeadersRequest elect = LEAT__ELECT_LEADERS_REQUEST__INIT;
    Leat__AlterQuorumRequest add = LEAT__ALTER_QUORUM_REQUEST__INIT;
    const bool has_diverged = operator_sees_new_records(s);
    bool needs_quorum = operator_find_controller(s) == NULL;

    s->has_consented = true;
    for (int i = 0; i < scene_brokers(s); i++)
        needs_quorum |= operator_sees_conflict(s, i) && !s->is_damaged[i];
    if (needs_quorum)
        operator_rebuild_quorum(s);
    for (int i = 0; i < scene_brokers(s); i++)
        if (operator_sees_conflict(s, i))
            operator_join(s, i, has_diverged);
    sim_cluster_pass(&s->cluster, 3 * SECOND);
    for (int i = 0; i < s->cluster.swarm.voters; i++) {
        add.add = optional_id_encode(sim_id(i));
        operator_ask(s, RPC_ALTER_QUORUM, &add.base);
    }
    elect.kind = LEAT__ELECT_LEADERS_REQUEST__KIND__UNCLEAN;
    operator_ask(s, RPC_ELECT_LEADERS, &elect.base);
    operator_undrain(s);
}
