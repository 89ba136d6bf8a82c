/* SPDX-License-Identifier: Apache-2.0
 *
 * The balance planner on seeded clusters. Small ones are compared with an exhaustive
 * search. The index of a failing loop test is its seed. */
#include "proto/base/prng.h"
#include "tests/support/suite.h"
#include "broker/core/balance/balance_plan.h"

#include <string.h>

enum { BROKERS_MAX = 16, PARTITIONS_MAX = 10000, FACTOR_MAX = 4, CASES_PER_SEED = 20 };

static struct balance_broker brokers[BROKERS_MAX];
static size_t broker_count, count;
static int32_t replicas[PARTITIONS_MAX][BALANCE_REPLICAS_MAX];
static struct balance_partition partitions[PARTITIONS_MAX];

/* One letter per broker: its rack; '-' for none. Broker N has bit N - 1 in a mask. */
static void set_brokers(const char *racks)
{
    static const char *const names[] = {"a", "b", "c"};

    broker_count = strlen(racks);
    for (size_t b = 0; b < broker_count; b++)
        brokers[b] = (struct balance_broker){
            (int32_t)b + 1, racks[b] == '-' ? "" : names[racks[b] - 'a']};
    count = 0;
}

static void add_partition(const int32_t *ids, size_t factor)
{
    memcpy(replicas[count], ids, factor * sizeof *ids);
    partitions[count] =
        (struct balance_partition){.replicas = replicas[count], .count = factor};
    count++;
}

static unsigned mask_of(const int32_t *ids, size_t n)
{
    unsigned mask = 0;

    for (size_t i = 0; i < n; i++)
        mask |= 1U << (ids[i] - 1);
    return mask;
}

static void draw_cluster(struct prng *prng, size_t most_brokers, size_t most_partitions)
{
    const size_t size = 1 + prng_below(prng, most_brokers);
    const size_t used = 1 + prng_below(prng, size), kinds = 1 + prng_below(prng, 4);
    char racks[BROKERS_MAX + 1] = "";

    for (size_t b = 0; b < size; b++)
        racks[b] = "-abc"[prng_below(prng, kinds)];
    set_brokers(racks);
    for (size_t left = 1 + prng_below(prng, most_partitions); left > 0; left--) {
        const size_t factor = 1 + prng_below(prng, used < FACTOR_MAX ? used : FACTOR_MAX);
        int32_t ids[FACTOR_MAX];

        for (size_t n = 0; n < factor;) {
            ids[n] = 1 + (int32_t)prng_below(prng, used);
            n += !(mask_of(ids, n) >> (ids[n] - 1) & 1);
        }
        add_partition(ids, factor);
    }
}

/* Pairs of these brokers that share a rack. */
static int64_t count_rack_pairs(unsigned mask)
{
    int64_t pairs = 0;

    for (size_t a = 0; a < broker_count; a++)
        for (size_t b = 0; b < a; b++)
            pairs += (mask >> a & 1) && (mask >> b & 1) && brokers[a].rack[0] != '\0' &&
                     strcmp(brokers[a].rack, brokers[b].rack) == 0;
    return pairs;
}

/* The goals in one number, lower is better: racks, squares of the loads, changes. */
static int64_t score(const unsigned *masks, const unsigned *before)
{
    int64_t pairs = 0, squares = 0, changes = 0;

    for (size_t b = 0; b < broker_count; b++) {
        int64_t load = 0;

        for (size_t i = 0; i < count; i++)
            load += masks[i] >> b & 1;
        squares += load * load;
    }
    for (size_t i = 0; i < count; i++) {
        pairs += count_rack_pairs(masks[i]);
        changes += __builtin_popcount(masks[i] & ~before[i]);
    }
    return pairs * 1000000 + squares * 1000 + changes;
}

enum { SMALL = 4 };

struct search {
    unsigned before[SMALL], planned[SMALL], within[SMALL], needs[SMALL], tried[SMALL];
};

/* The best score of all sets that are as large as the planned ones. */
static int64_t search_best(struct search *s, size_t at)
{
    int64_t best = INT64_MAX;

    if (at == count)
        return score(s->tried, s->before);
    for (unsigned mask = 1; mask < 1U << broker_count; mask++) {
        int64_t found;

        if (__builtin_popcount(mask) != __builtin_popcount(s->planned[at]) ||
            (mask & ~s->within[at]) || (s->needs[at] & ~mask))
            continue;
        s->tried[at] = mask;
        found = search_best(s, at + 1);
        best = found < best ? found : best;
    }
    return best;
}

static void check_against_search(size_t replication)
{
    struct search sets = {0}, leaders = {0};

    balance_plan(brokers, broker_count, partitions, count, replication);
    for (size_t i = 0; i < count; i++) {
        const struct balance_partition *p = &partitions[i];

        sets.before[i] = mask_of(p->replicas, p->count);
        sets.planned[i] = mask_of(p->target, p->target_count);
        sets.within[i] = replication > 0 && replication < p->count ? sets.before[i] : ~0U;
        sets.needs[i] = replication >= p->count ? sets.before[i] : 0;
        ck_assert_uint_eq((size_t)__builtin_popcount(sets.planned[i]),
                          replication > 0 ? replication : p->count);
        ck_assert(!(sets.planned[i] & ~sets.within[i]));
        ck_assert(!(sets.needs[i] & ~sets.planned[i]));
        leaders.before[i] = mask_of(p->replicas, 1);
        leaders.planned[i] = mask_of(p->target, 1);
        leaders.within[i] = sets.planned[i];
    }
    ck_assert_int_eq(score(sets.planned, sets.before), search_best(&sets, 0));
    ck_assert_int_eq(score(leaders.planned, leaders.before), search_best(&leaders, 0));
}

START_TEST(no_placement_is_better_than_the_plan)
{
    struct prng prng;

    prng_init(&prng, (uint64_t)_i);
    for (int n = 0; n < CASES_PER_SEED; n++) {
        draw_cluster(&prng, 5, SMALL);
        check_against_search(0);
        check_against_search(1 + prng_below(&prng, broker_count));
    }
}
END_TEST

static void apply_plan(void)
{
    for (size_t i = 0; i < count; i++) {
        partitions[i].count = partitions[i].target_count;
        memcpy(replicas[i], partitions[i].target, sizeof replicas[i]);
    }
}

START_TEST(planning_the_result_again_changes_nothing)
{
    struct prng prng;
    size_t changed = 0;

    prng_init(&prng, (uint64_t)_i);
    draw_cluster(&prng, BROKERS_MAX, 300);
    balance_plan(brokers, broker_count, partitions, count, 0);
    apply_plan();
    balance_plan(brokers, broker_count, partitions, count, 0);
    for (size_t i = 0; i < count; i++)
        changed += balance_is_changed(&partitions[i]);
    ck_assert_uint_eq(changed, 0);
}
END_TEST

static int count_at(size_t from, size_t upto, size_t place, int32_t id)
{
    int found = 0;

    for (size_t i = from; i < upto; i++)
        found += partitions[i].target[place] == id;
    return found;
}

/* Neighbours in the array are partitions of one topic. */
START_TEST(a_fourth_broker_gets_a_quarter_of_each_topic_and_nothing_else_is_copied)
{
    size_t copies = 0;

    set_brokers("----");
    for (int32_t n = 0; n < PARTITIONS_MAX; n++)
        add_partition((int32_t[]){1 + n % 3, 1 + (n + 1) % 3, 1 + (n + 2) % 3}, 3);
    balance_plan(brokers, broker_count, partitions, count, 0);
    for (size_t i = 0; i < count; i++)
        copies += balance_count_copies(&partitions[i]);
    ck_assert_uint_eq(copies, 7500);
    for (int32_t id = 1; id <= 4; id++)
        ck_assert_int_eq(count_at(0, count, 0, id), 2500);
    for (size_t from = 0; from < count; from += 1000) {
        int held = 0;

        for (size_t place = 0; place < 3; place++)
            held += count_at(from, from + 1000, place, 4);
        ck_assert_int_ge(held, 700);
        ck_assert_int_le(held, 800);
    }
}
END_TEST

START_TEST(the_partitions_of_a_leader_get_different_second_replicas)
{
    set_brokers("---");
    for (int32_t n = 0; n < 30; n++)
        add_partition((int32_t[]){1 + n / 10, 1 + (n / 10 + 1) % 3, 1 + (n / 10 + 2) % 3},
                      3);
    balance_plan(brokers, broker_count, partitions, count, 0);
    ck_assert_int_eq(count_at(0, 10, 0, 1), 10);
    ck_assert_int_eq(count_at(0, 10, 1, 2), 5);
    ck_assert_int_eq(count_at(0, 10, 1, 3), 5);
}
END_TEST

START_TEST(a_partition_on_an_unlisted_broker_stays_and_counts)
{
    set_brokers("--");
    add_partition((int32_t[]){1, 9}, 2);
    add_partition((int32_t[]){1}, 1);
    balance_plan(brokers, broker_count, partitions, count, 0);
    ck_assert(!balance_is_changed(&partitions[0]));
    ck_assert_int_eq(partitions[1].target[0], 2);
}
END_TEST

START_TEST(the_most_brokers_are_planned_for)
{
    static struct balance_broker many[BALANCE_BROKERS_MAX];
    bool leads[BALANCE_BROKERS_MAX + 1] = {false};

    set_brokers("");
    for (int32_t b = 0; b < BALANCE_BROKERS_MAX; b++) {
        many[b] = (struct balance_broker){b + 1, ""};
        add_partition((int32_t[]){b < 250 ? b + 1 : 1}, 1);
    }
    balance_plan(many, BALANCE_BROKERS_MAX, partitions, count, 0);
    for (size_t i = 0; i < count; i++) {
        ck_assert(!leads[partitions[i].target[0]]);
        leads[partitions[i].target[0]] = true;
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_set_timeout(tc, 120);
    tcase_add_loop_test(tc, no_placement_is_better_than_the_plan, 0, 40);
    tcase_add_loop_test(tc, planning_the_result_again_changes_nothing, 0, 60);
    tcase_add_test(
        tc, a_fourth_broker_gets_a_quarter_of_each_topic_and_nothing_else_is_copied);
    tcase_add_test(tc, the_partitions_of_a_leader_get_different_second_replicas);
    tcase_add_test(tc, a_partition_on_an_unlisted_broker_stays_and_counts);
    tcase_add_test(tc, the_most_brokers_are_planned_for);
}
