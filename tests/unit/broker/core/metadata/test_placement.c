/* SPDX-License-Identifier: Apache-2.0
 *
 * Where replicas go. Whatever the cluster looks like: on different brokers, in as many
 * racks as there are, spread evenly, on nobody who is leaving or silent while others are
 * there. */
#include "broker/core/metadata/change.h"
#include "broker/core/metadata/placement.h"
#include "proto/base/prng.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

enum { BROKERS_MAX = 9, PARTITIONS = 36, REPLICAS_MAX = 3 };

static struct image_broker brokers[BROKERS_MAX];
static struct image image;
static struct arena arena;
static int32_t placed[PARTITIONS * REPLICAS_MAX];

/* One letter per broker: its rack; '-' for none. */
static void begin(const char *racks)
{
    static char names[128][2];

    image_init(&image);
    arena_init(&arena, 0);
    image.brokers = brokers;
    for (image.broker_count = 0; racks[image.broker_count] != '\0';
         image.broker_count++) {
        char *name = names[(unsigned char)racks[image.broker_count]];

        name[0] = racks[image.broker_count] == '-' ? '\0' : racks[image.broker_count];
        brokers[image.broker_count] =
            (struct image_broker){.node_id = (int32_t)image.broker_count + 1,
                                  .state = BROKER_ACTIVE,
                                  .rack = name};
    }
}

static void end(void)
{
    image.brokers = NULL;
    image.broker_count = 0;
    image_release(&image);
    arena_release(&arena);
}

/* Make a topic of what was placed. */
static void create(const char *name, int32_t count, int32_t replication)
{
    struct change c = change_of(&arena);
    struct uuid id = {.id = {(uint8_t)name[0]}};

    change_new_topic(&c, id, name, 0);
    for (int32_t n = 0; n < count; n++) {
        int32_t *replicas = placed + n * replication;

        change_partition(&c, id, n,
                         &(struct image_partition){.replicas = replicas,
                                                   .replica_count = (size_t)replication,
                                                   .in_sync = replicas,
                                                   .in_sync_count = (size_t)replication,
                                                   .leader = replicas[0],
                                                   .leader_epoch = 1});
    }
    for (size_t i = 0; i < c.count; i++)
        ck_assert(!image_apply(&image, image.applied, c.records[i], NULL));
}

static int32_t replicas_of(int32_t id, int32_t count, int32_t replication, int32_t every)
{
    int32_t sum = 0;

    for (int32_t n = 0; n < count * replication; n += every)
        sum += placed[n] == id;
    return sum;
}

/* The difference between who has most and who has fewest. */
static int32_t spread(int32_t count, int32_t replication, int32_t every)
{
    int32_t least = INT32_MAX, most = 0;

    for (size_t i = 0; i < image.broker_count; i++) {
        int32_t has = replicas_of(brokers[i].node_id, count, replication, every);

        least = has < least ? has : least;
        most = has > most ? has : most;
    }
    return most - least;
}

static size_t distinct_racks(const int32_t *replicas, int32_t replication)
{
    bool seen[128] = {false};
    size_t count = 0;

    for (int32_t r = 0; r < replication; r++) {
        unsigned char rack = (unsigned char)brokers[replicas[r] - 1].rack[0];

        count += !seen[rack];
        seen[rack] = true;
    }
    return count;
}

static const struct {
    const char *racks;
    int32_t replication;
    size_t racks_each; /* that every partition is in */
    int32_t uneven;    /* replicas by which brokers may differ */
} clusters[] = {
    {"-", 1, 1, 0},
    {"---", 3, 1, 0},
    {"------", 3, 1, 1},
    {"-----", 2, 1, 1},
    {"aabbcc", 3, 3, 1},
    {"abcabcabc", 3, 3, 1},
    {"aabb", 2, 2, 1},
    {"aabb", 3, 2, 1},
    {"aaab", 2, 2, PARTITIONS}, /* b has one of each: racks come before balance */
};

START_TEST(replicas_are_spread_over_brokers_and_racks)
{
    int32_t replication = clusters[_i].replication;

    begin(clusters[_i].racks);
    ck_assert(!placement_choose(&image, NULL, PARTITIONS, replication, placed));
    for (int32_t n = 0; n < PARTITIONS; n++) {
        const int32_t *replicas = placed + n * replication;

        for (int32_t r = 1; r < replication; r++)
            ck_assert(!image_has(replicas, (size_t)r, replicas[r]));
        ck_assert_uint_eq(distinct_racks(replicas, replication), clusters[_i].racks_each);
    }
    ck_assert_int_le(spread(PARTITIONS, replication, 1), clusters[_i].uneven);
    ck_assert_int_le(spread(PARTITIONS, replication, replication), 1);
    end();
}
END_TEST

/* A broker that has just come has nothing, so it gets the next. */
START_TEST(what_is_there_already_counts)
{
    begin("---");
    ck_assert(!placement_choose(&image, NULL, 4, 2, placed));
    create("a", 4, 2);
    brokers[3] = (struct image_broker){.node_id = 4, .state = BROKER_ACTIVE, .rack = ""};
    image.broker_count = 4;
    ck_assert(!placement_choose(&image, NULL, 1, 2, placed));
    ck_assert_int_eq(placed[0], 4);
    end();
}
END_TEST

START_TEST(a_new_broker_gets_no_more_than_its_share_of_a_topic)
{
    begin("---");
    ck_assert(!placement_choose(&image, NULL, PARTITIONS, 3, placed));
    create("a", PARTITIONS, 3);
    brokers[3] = (struct image_broker){.node_id = 4, .state = BROKER_ACTIVE, .rack = ""};
    image.broker_count = 4;
    ck_assert(!placement_choose(&image, NULL, 12, 3, placed));
    ck_assert_int_eq(spread(12, 3, 3), 0);
    ck_assert_int_le(spread(12, 3, 1), 1);
    end();
}
END_TEST

/* In one topic, or in topics of one partition. Each broker leads 60 partitions, and no
 * other takes over more than 1.5 times its share; twice where only the draw spreads them.
 */
START_TEST(the_partitions_of_a_failed_broker_are_shared_by_all_others)
{
    static const char *const racks[] = {"---", "----", "------", "aabbcc", "abcabcabc"};
    static const int32_t heirs[] = {2, 3, 5, 4, 6};
    static int32_t all[BROKERS_MAX * 60 * 3];
    int32_t count, taken[BROKERS_MAX + 1][BROKERS_MAX + 1] = {{0}};
    const int32_t at_once = _i % 2 ? 1 : (int32_t)strlen(racks[_i / 2]) * 60;
    struct tally more = {0};

    begin(racks[_i / 2]);
    count = (int32_t)image.broker_count * 60;
    for (int32_t n = 0; n < count; n++) {
        int32_t *replicas = all + n * 3;

        if (n % at_once == 0)
            ck_assert(!placement_choose(&image, &more, at_once, 3, replicas));
        tally_put(&more, &(struct topic){0},
                  &(struct image_partition){.replicas = replicas, .replica_count = 3});
        taken[replicas[0]][replicas[1]]++;
    }
    for (size_t leader = 1; leader <= image.broker_count; leader++)
        for (size_t heir = 1; heir <= image.broker_count; heir++)
            ck_assert_int_le(taken[leader][heir],
                             (at_once > 1 ? 90 : 120) / heirs[_i / 2]);
    tally_release(&more);
    end();
}
END_TEST

/* For 1 to 6 brokers and 1 to 8 shards; created at once, or grown by a round at a time.
 */
START_TEST(every_shard_of_every_broker_gets_a_leader)
{
    const int32_t count = _i % 6 + 1, shards = _i / 6 % 8 + 1, total = count * shards;
    const int32_t at_once = _i < 48 ? total : count, each = count < 3 ? count : 3;
    int32_t all[6 * 8 * 3], led[6 + 1][8] = {{0}}, held[6 + 1] = {0};

    begin(&"------"[6 - count]);
    for (int32_t first = 0; first < total; first += at_once) {
        ck_assert(!placement_choose(&image, NULL, at_once, each, all + first * each));
        for (int32_t i = 0; i < at_once * each; i++)
            held[all[first * each + i]]++;
        placement_spread_over_shards(all + first * each, first, at_once, each,
                                     (unsigned)shards);
    }
    for (int32_t n = 0; n < total; n++) {
        ck_assert_int_eq(++led[all[n * each]][n % shards], 1);
        for (int32_t r = 0; r < each; r++) {
            ck_assert(!image_has(all + n * each, (size_t)r, all[n * each + r]));
            ck_assert_int_ge(--held[all[n * each + r]], 0);
        }
    }
    end();
}
END_TEST

/* Who is silent or leaving gets something only if there are no others. */
START_TEST(the_unfit_come_last)
{
    begin("-----");
    brokers[0].draining = true;
    brokers[1].state = BROKER_FENCED;
    ck_assert(!placement_choose(&image, NULL, PARTITIONS, 3, placed));
    ck_assert_int_eq(replicas_of(1, PARTITIONS, 3, 1), 0);
    ck_assert_int_eq(replicas_of(2, PARTITIONS, 3, 1), 0);
    ck_assert(!placement_choose(&image, NULL, 1, 4, placed));
    ck_assert_int_eq(placed[3], 1); /* rather leaving than silent */
    ck_assert(!placement_choose(&image, NULL, 1, 5, placed));
    ck_assert_int_eq(placed[4], 2);
    ck_assert_int_eq(placement_choose(&image, NULL, 1, 6, placed),
                     STATUS_INVALID_REPLICATION_FACTOR);
    ck_assert_int_eq(placement_choose(&image, NULL, 1, 0, placed),
                     STATUS_INVALID_REPLICATION_FACTOR);
    end();
}
END_TEST

/* One replica goes, the others stay; its rack is taken by another broker of it if no rack
 * is free. */
START_TEST(a_new_home_keeps_racks_apart)
{
    begin("abcab");
    ck_assert_int_eq(placement_replace(&image, NULL, (int32_t[]){1, 2, 3}, 3, 2), 5);
    ck_assert_int_eq(placement_replace(&image, NULL, (int32_t[]){1, 2, 3}, 3, 1), 4);
    ck_assert_int_eq(placement_replace(&image, NULL, (int32_t[]){1, 2}, 2, 2), 3);
    brokers[4].draining = true;
    ck_assert_int_eq(placement_replace(&image, NULL, (int32_t[]){1, 2, 3}, 3, 2), 4);
    brokers[3].state = BROKER_STOPPING;
    ck_assert_int_eq(placement_replace(&image, NULL, (int32_t[]){1, 2, 3}, 3, 2), -1);
    ck_assert(!placement_has_home(&image, (int32_t[]){1, 2, 3}, 3));
    end();
}
END_TEST

/* The quick question and the thorough one agree. */
START_TEST(there_is_a_home_exactly_if_one_is_found)
{
    struct prng prng;

    prng_init(&prng, 11);
    for (int n = 0; n < 2000; n++) {
        int32_t replicas[REPLICAS_MAX], home;
        size_t count = 0;

        begin("aabbc");
        for (size_t i = 0; i < image.broker_count; i++) {
            brokers[i].state = (enum broker_state)prng_below(&prng, 3);
            brokers[i].draining = prng_below(&prng, 3) == 0;
            if (count < REPLICAS_MAX && prng_below(&prng, 2) == 0)
                replicas[count++] = brokers[i].node_id;
        }
        home = placement_replace(&image, NULL, replicas, count, count ? replicas[0] : -1);
        ck_assert_int_eq(placement_has_home(&image, replicas, count), home >= 0);
        ck_assert(home < 0 || !image_has(replicas, count, home));
        ck_assert(home < 0 || (image_is_active(&image, home) &&
                               !image_broker(&image, home)->draining));
        end();
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, replicas_are_spread_over_brokers_and_racks, 0,
                        (int)(sizeof clusters / sizeof clusters[0]));
    tcase_add_test(tc, what_is_there_already_counts);
    tcase_add_test(tc, a_new_broker_gets_no_more_than_its_share_of_a_topic);
    tcase_add_loop_test(tc, the_partitions_of_a_failed_broker_are_shared_by_all_others, 0,
                        10);
    tcase_add_loop_test(tc, every_shard_of_every_broker_gets_a_leader, 0, 2 * 48);
    tcase_add_test(tc, the_unfit_come_last);
    tcase_add_test(tc, a_new_home_keeps_racks_apart);
    tcase_add_test(tc, there_is_a_home_exactly_if_one_is_found);
}
