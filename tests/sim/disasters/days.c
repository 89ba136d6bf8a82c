/* SPDX-License-Identifier: Apache-2.0
 *
 * What goes wrong. A seed has several days; each begins and ends with a healthy cluster.
 */
#include "tests/sim/disasters/scene.h"

#include "broker/core/metadata/image.h"
#include "broker/core/quorum/quorum.h"

enum { DAYS = 2, HANDOVER_SECONDS = 10, HEALING_SECONDS = 50 };

static int day_any_broker(struct scene *s)
{
    return (int)chance_range(&s->random, 0, scene_brokers(s) - 1);
}

static void day_pass_ms(struct scene *s, int64_t least, int64_t most)
{
    sim_cluster_pass(&s->cluster, chance_log(&s->random, least, most) * MILLISECOND);
}

static void day_expect_health(struct scene *s, const char *id)
{
    if (!operator_await_health(s, HEALING_SECONDS * SECOND))
        scene_violation(s, id, "the cluster does not become healthy");
}

/* In good order, by a kill or by a power cut. */
static void day_stop_broker(struct scene *s, int broker)
{
    struct sim_broker *b = &s->cluster.brokers[broker];

    if (b->life == BROKER_DOWN)
        return;
    s->frozen_at[broker] = s->cluster.world.now;
    if (chance_one_in(&s->random, 3))
        sim_broker_leave(b, 2 * SECOND, -1);
    else
        sim_broker_kill(b, chance_one_in(&s->random, 2) ? SIMDISK_POWER : SIMDISK_PROCESS,
                        -1);
    while (b->life != BROKER_DOWN)
        sim_cluster_pass(&s->cluster, MILLISECOND);
}

/* ---- lost and restored volumes -------------------------------------------------------
 */

struct damage {
    int count;
    int brokers[BROKERS_MAX];
    struct volume_copy copies[BROKERS_MAX]; /* none: the volume is emptied */
};

/* One configured voter always keeps its disk. */
static void damage_draw(struct scene *s, struct damage *d)
{
    const int spared = (int)chance_range(&s->random, 0, s->cluster.swarm.voters - 1);

    d->count = chance_one_in(&s->random, 2)
                   ? 1
                   : (int)chance_range(&s->random, 2, scene_brokers(s) - 1);
    for (int i = 0; i < d->count; i++)
        d->brokers[i] = (spared + 1 + i) % scene_brokers(s);
}

/* Of a running broker, or of one that is stopped for it. */
static void damage_take_copy(struct scene *s, int broker, struct volume_copy *copy)
{
    const struct sim_broker *b = &s->cluster.brokers[broker];

    if (chance_one_in(&s->random, 2))
        day_stop_broker(s, broker);
    *copy = (struct volume_copy){.disk = volume_clone(b->disk, prng_next(&s->random)),
                                 .directory = b->directory,
                                 .format = b->format,
                                 .lives = b->lives,
                                 .taken = s->cluster.world.now,
                                 .up_since = s->up_since[broker]};
    operator_start_broker(s, broker);
    day_expect_health(s, "D3");
}

static void damage_apply(struct scene *s, struct damage *d)
{
    for (int i = 0; i < scene_brokers(s); i++)
        if (s->cluster.brokers[i].life != BROKER_DOWN)
            s->frozen_at[i] = s->cluster.world.now;
    for (int i = 0; i < d->count; i++) {
        const int broker = d->brokers[i];

        s->is_damaged[broker] = true;
        s->frozen_at[broker] = d->copies[i].taken;
        s->up_since[broker] = d->copies[i].up_since;
        if (d->copies[i].disk != NULL)
            volume_restore(&s->cluster.brokers[broker], &d->copies[i]);
        else
            sim_broker_wipe(&s->cluster.brokers[broker]);
    }
    s->damaged_at = s->cluster.world.now;
    ledger_note_damage(s);
}

/* In any order, some of them later than the controller waits. */
static void day_start_all(struct scene *s)
{
    const int64_t least_ms = chance_one_in(&s->random, 2) ? 1 : 3000;
    const int first = day_any_broker(s), step = chance_one_in(&s->random, 2) ? 1 : -1;

    for (int i = 0; i < scene_brokers(s); i++) {
        const int broker = (first + step * i + scene_brokers(s)) % scene_brokers(s);

        if (s->cluster.brokers[broker].life != BROKER_DOWN)
            continue;
        operator_start_broker(s, broker);
        if (chance_one_in(&s->random, 8)) {
            s->spares_records = s->is_survivable;
            day_pass_ms(s, 33000, 36000);
        } else {
            day_pass_ms(s, least_ms, 8000);
        }
    }
}

/* If they are a majority, they accept records for a while without the intact ones. */
static void day_start_damaged_first(struct scene *s, const struct damage *d)
{
    for (int i = 0; i < d->count; i++)
        operator_start_broker(s, d->brokers[i]);
    day_pass_ms(s, 10000, 60000);
}

/* Up to a month ahead or behind, until the day ends. */
static void day_set_wrong_clock(struct scene *s)
{
    const int broker = day_any_broker(s);
    const int64_t hours = chance_range(&s->random, -720, 720);

    note(&s->cluster.world, 0, "clock", broker + 1, hours, 0);
    s->cluster.brokers[broker].wall_offset = hours * 3600 * SECOND;
}

/* Some of these logs stay empty until day_resume_lanes. */
static void day_trim_some(struct scene *s)
{
    for (int lane = 0; lane < PARTITIONS; lane++) {
        if (!chance_one_in(&s->random, 4))
            continue;
        s->lanes[lane].is_paused = chance_one_in(&s->random, 2);
        operator_trim(s, lane);
    }
}

static void day_resume_lanes(struct scene *s)
{
    for (int lane = 0; lane < PARTITIONS; lane++)
        s->lanes[lane].is_paused = false;
}

static void day_cut_all_power(struct scene *s)
{
    for (int i = 0; i < scene_brokers(s); i++) {
        s->frozen_at[i] = s->cluster.world.now;
        sim_broker_kill(&s->cluster.brokers[i], SIMDISK_POWER, -1);
    }
}

static void day_stop_all(struct scene *s)
{
    const int first = day_any_broker(s);
    const bool is_at_once = chance_one_in(&s->random, 3);

    for (int i = 0; i < scene_brokers(s); i++) {
        day_stop_broker(s, (first + i) % scene_brokers(s));
        if (is_at_once)
            continue;
        day_pass_ms(s, 1, 6000);
        if (chance_one_in(&s->random, 2))
            operator_mark_metadata(s);
    }
}

/* The first damaged broker gets a copy from its current run. */
static bool damage_is_unrecognisable(const struct scene *s, const struct damage *d)
{
    return d->copies[0].disk != NULL &&
           d->copies[0].lives == s->cluster.brokers[d->brokers[0]].lives;
}

/* One lost disk is within the promise of two replicas in sync. So is one old copy, if it
 * can be recognised or if the others never stopped. */
static bool damage_is_survivable(const struct scene *s, const struct damage *d,
                                 bool stops_all)
{
    return d->count == 1 && s->min_in_sync == 2 &&
           (!stops_all || !damage_is_unrecognisable(s, d));
}

/* A voter's copy from its current run cannot be recognised. If a running voter has not
 * stored the newest metadata yet, these two are a majority without it. */
static bool damage_can_outvote(const struct scene *s, const struct damage *d)
{
    int64_t shortest = INT64_MAX, longest = 0;

    if (d->brokers[0] >= s->cluster.swarm.voters || !damage_is_unrecognisable(s, d))
        return false;
    for (int i = 0; i < s->cluster.swarm.voters; i++) {
        const struct sim_broker *b = &s->cluster.brokers[i];
        int64_t end;

        if (b->life != BROKER_UP)
            continue;
        end = log_durable(quorum_log(b->shards[0].node->quorum));
        shortest = end < shortest ? end : shortest;
        longest = end > longest ? end : longest;
    }
    return shortest < longest;
}

static void day_of_lost_volumes(struct scene *s)
{
    const bool stops_all = !chance_one_in(&s->random, 4);
    struct damage d = {0};
    bool must_heal;

    damage_draw(s, &d);
    if (chance_one_in(&s->random, 3)) {
        day_trim_some(s);
        day_pass_ms(s, 500, 7000);
    }
    for (int i = 0; i < d.count; i++)
        if (!chance_one_in(&s->random, 3))
            damage_take_copy(s, d.brokers[i], &d.copies[i]);
    day_resume_lanes(s);
    operator_mark_metadata(s);
    day_pass_ms(s, 2000, 30000);
    day_trim_some(s);
    if (chance_one_in(&s->random, 2)) {
        operator_change_something(s);
        day_pass_ms(s, 1, 3000);
    }
    if (d.count >= 3 && !stops_all) /* all targets of a move are lost as it ends */
        operator_finish_move(s, d.brokers[0]);
    s->is_survivable = damage_is_survivable(s, &d, stops_all);
    s->spares_records = d.count == 1 && s->min_in_sync == 2;
    if (stops_all && chance_one_in(&s->random, 3)) {
        /* Any two of three brokers have an intact replica, whatever the minimum. */
        s->is_survivable |=
            d.count == 1 && d.copies[0].disk != NULL && scene_brokers(s) == 3;
        s->has_hidden_copy = d.count == 1 && d.copies[0].disk != NULL &&
                             d.copies[0].lives == s->cluster.brokers[d.brokers[0]].lives;
        s->spares_records |= s->is_survivable;
        day_cut_all_power(s);
    } else if (stops_all) {
        day_stop_all(s);
    }
    for (int i = 0; i < d.count; i++)
        day_stop_broker(s, d.brokers[i]);
    must_heal = s->is_survivable && !damage_can_outvote(s, &d);
    damage_apply(s, &d);
    day_resume_lanes(s);
    if (chance_one_in(&s->random, 3))
        day_set_wrong_clock(s);
    if (d.count > 1 && chance_one_in(&s->random, 2))
        day_start_damaged_first(s, &d);
    day_start_all(s);
    operator_undrain(s);
    if (must_heal) {
        day_expect_health(s, "D3");
    } else if (!operator_await_health(s, HEALING_SECONDS * SECOND)) {
        ledger_check_kept(s);
        operator_repair(s);
        day_expect_health(s, "D5");
    }
}

/* ---- disks that take no writes -------------------------------------------------------
 */

enum { FULL_DISK_FREE_BYTES = 512 * 1024 }; /* less than disk.reserve */

/* A full disk stays full, also if its broker frees space. */
static void day_pass_unwritable(struct scene *s, int broker, int seconds)
{
    struct sim_broker *b = &s->cluster.brokers[broker];
    const moment end = s->cluster.world.now + seconds * SECOND;

    while (s->cluster.world.now < end) {
        if (b->capacity > 0 && b->capacity > simdisk_used(b->disk) + FULL_DISK_FREE_BYTES)
            sim_broker_fill(b, FULL_DISK_FREE_BYTES);
        sim_cluster_pass(&s->cluster, 1);
    }
}

static void day_expect_handover(struct scene *s, int broker)
{
    const struct sim_broker *controller;
    moment since;

    day_pass_unwritable(s, broker, HANDOVER_SECONDS - 2);
    since = s->cluster.world.now;
    day_pass_unwritable(s, broker, 2);
    controller = operator_find_controller(s);
    if (controller == NULL || controller->number == broker)
        scene_violation(s, "D4", "nobody has taken over the controller's role");
    for (int i = 0; i < LANES; i++) {
        const struct image_partition *p =
            lane_partition(node_image(controller->shards[0].node), i);

        if (p->leader < 0 || p->leader == sim_id(broker))
            scene_violation(s, "D4", "nobody has taken over lane %d", i);
    }
    sim_cluster_pass(&s->cluster, 4 * SECOND);
    for (int i = 0; i < LANES; i++)
        if (s->lanes[i].acked < since)
            scene_violation(s, "D4", "lane %d takes no records", i);
}

/* A request that a power cut left unanswered takes its whole timeout. */
static void day_await_clients(struct scene *s)
{
    const moment since = s->cluster.world.now;

    for (int i = 0; i < LANES; i++)
        while (s->lanes[i].acked < since) {
            if (s->cluster.world.now > since + HEALING_SECONDS * SECOND)
                scene_violation(s, "D3", "lane %d takes no records", i);
            sim_cluster_pass(&s->cluster, 100 * MILLISECOND);
        }
}

static void day_of_unwritable_disk(struct scene *s)
{
    const int broker = chance_one_in(&s->random, 2) ? operator_find_controller(s)->number
                                                    : day_any_broker(s);
    struct sim_broker *b = &s->cluster.brokers[broker];
    const struct image *image = node_image(b->shards[0].node);
    bool has_replica = false;

    for (int i = 0; i < LANES; i++)
        has_replica |= image_has(lane_partition(image, i)->replicas, 3, sim_id(broker));
    if (has_replica && chance_one_in(&s->random, 2)) {
        note(&s->cluster.world, 0, "hang", broker + 1, 0, 0);
        simdisk_hold(b->disk, DISK_WRITE, "", UINT32_MAX);
    } else {
        note(&s->cluster.world, 0, "full", broker + 1, 0, 0);
        sim_broker_fill(b, FULL_DISK_FREE_BYTES);
    }
    day_expect_handover(s, broker);
    simdisk_release(b->disk);
    sim_broker_fill(b, 0);
    sim_broker_wake(b);
    day_expect_health(s, "D3");
}

/* The commits of the first seconds may precede the measurement of the free space. */
static void day_of_full_disks(struct scene *s)
{
    const moment since = s->cluster.world.now + 5 * SECOND;

    note(&s->cluster.world, 0, "full", 0, 0, 0);
    while (s->lanes[GROUPS_LANE].acked < since) {
        if (s->cluster.world.now > since + HEALING_SECONDS * SECOND)
            scene_violation(s, "D7", "no offset is committed while all disks are full");
        for (int i = 0; i < scene_brokers(s); i++)
            sim_broker_fill(&s->cluster.brokers[i], FULL_DISK_FREE_BYTES);
        sim_cluster_pass(&s->cluster, 10 * MILLISECOND);
    }
    for (int i = 0; i < scene_brokers(s); i++)
        sim_broker_fill(&s->cluster.brokers[i], 0);
    day_expect_health(s, "D7");
    day_await_clients(s);
    ledger_check_served(s);
}

void days_run(struct scene *s)
{
    clients_start(s);
    sim_cluster_pass(&s->cluster, 4 * SECOND);
    operator_create_topic(s, "t", PARTITIONS);
    day_expect_health(s, "D3");
    for (int day = 0; day < DAYS; day++) {
        day_await_clients(s);
        if (chance_one_in(&s->random, 4))
            day_of_unwritable_disk(s);
        else
            day_of_lost_volumes(s);
        ledger_check_served(s);
        operator_undrain(s);
        day_expect_health(s, "D3");
        s->has_consented = s->is_survivable = s->spares_records = false;
        s->has_hidden_copy = false;
        for (int i = 0; i < scene_brokers(s); i++) {
            s->is_damaged[i] = false;
            s->cluster.brokers[i].wall_offset = 0;
        }
    }
    if (s->seed % 4 == 0)
        day_of_full_disks(s);
}
