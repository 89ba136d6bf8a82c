/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/placement.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/prng.h"

#include <stdlib.h>
#include <string.h>

/* What speaks against a broker, the weightiest first. */
struct candidate {
    const struct image_broker *broker;
    int64_t replicas, leaders;         /* that it has, or was given just now */
    int64_t new_replicas, new_leaders; /* of these, given just now */
    int64_t draw;                      /* breaks ties; differs for each partition */
};

static struct candidate *candidates(const struct image *image, const struct tally *more)
{
    struct candidate *list = must_zalloc(image->broker_count * sizeof *list + 1);

    for (size_t i = 0; i < image->broker_count; i++) {
        const struct image_broker *b = &image->brokers[i];
        const struct broker_load has = tally_load(&image->tally, b->node_id);
        const struct broker_load gets =
            more ? tally_load(more, b->node_id) : (struct broker_load){0};

        list[i] = (struct candidate){.broker = b,
                                     .replicas = has.replicas + gets.replicas,
                                     .leaders = has.preferred + gets.preferred};
    }
    return list;
}

/* How often the broker's rack is among those chosen already. */
static size_t rack_mates(const struct image *image, const struct image_broker *b,
                         const int32_t *chosen, size_t count)
{
    size_t mates = 0;

    for (size_t i = 0; i < count && b->rack[0] != '\0'; i++) {
        const struct image_broker *other = image_broker(image, chosen[i]);

        mates += other != NULL && !strcmp(other->rack, b->rack);
    }
    return mates;
}

static bool is_free(const struct image_broker *b)
{
    return b->state == BROKER_ACTIVE && !b->draining;
}

static int compare(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* Below 0: `a` is the better home. */
static int prefer(const struct image *image, const struct candidate *a,
                  const struct candidate *b, const int32_t *chosen, size_t count)
{
    int by =
        compare(a->broker->state != BROKER_ACTIVE, b->broker->state != BROKER_ACTIVE);

    if (by == 0)
        by = compare(a->broker->draining, b->broker->draining);
    if (by == 0)
        by = compare((int64_t)rack_mates(image, a->broker, chosen, count),
                     (int64_t)rack_mates(image, b->broker, chosen, count));
    if (by == 0 && count == 0)
        by = compare(a->new_leaders, b->new_leaders);
    if (by == 0 && count == 0)
        by = compare(a->leaders, b->leaders);
    if (by == 0)
        by = compare(a->new_replicas, b->new_replicas);
    if (by == 0)
        by = compare(a->replicas, b->replicas);
    if (by == 0 && count > 0)
        by = compare(a->draw, b->draw);
    return by ? by : compare(a->broker->node_id, b->broker->node_id);
}

static struct candidate *best(const struct image *image, struct candidate *list,
                              const int32_t *chosen, size_t count)
{
    struct candidate *found = NULL;

    for (size_t i = 0; i < image->broker_count; i++) {
        struct candidate *c = &list[i];

        if (!image_has(chosen, count, c->broker->node_id) &&
            (found == NULL || prefer(image, c, found, chosen, count) < 0))
            found = c;
    }
    return found;
}

/* Without a draw, equally loaded brokers would always form the same replica sets. In the
 * last round, those that are still to get a replica as a leader lose ties. */
static void placement_draw_ties(const struct image *image, struct candidate *list,
                                int64_t partition_count, bool is_last_round)
{
    struct prng prng;

    prng_init(&prng, (uint64_t)partition_count);
    for (size_t i = 0; i < image->broker_count; i++) {
        list[i].draw = (int64_t)prng_below(&prng, INT32_MAX);
        if (is_last_round)
            list[i].draw -= list[i].new_leaders * INT32_MAX;
    }
}

/* Makes the follower second that has been second least often behind this leader;
 * `seconds` counts that by broker. Among equals they take turns by the number of
 * partitions that the leader has, which also spreads topics of one partition. */
static void placement_order_followers(const struct candidate *list,
                                      struct candidate **chosen, size_t count,
                                      uint32_t *seconds)
{
    size_t fit = 1, found;
    struct candidate *second;

    while (fit < count && is_free(chosen[fit]->broker))
        fit++;
    if (fit == 1)
        return;
    for (size_t i = 2; i < fit; i++)
        for (size_t k = i; k > 1 && chosen[k] < chosen[k - 1]; k--) {
            second = chosen[k];
            chosen[k] = chosen[k - 1];
            chosen[k - 1] = second;
        }
    found = 1 + (size_t)(chosen[0]->leaders - 1) % (fit - 1);
    for (size_t i = 1; i < fit; i++)
        if (seconds[chosen[i] - list] < seconds[chosen[found] - list])
            found = i;
    second = chosen[found];
    chosen[found] = chosen[1];
    chosen[1] = second;
    seconds[second - list]++;
}

enum status placement_choose(const struct image *image, const struct tally *more,
                             int32_t count, int32_t replication, int32_t *replicas)
{
    const size_t brokers = image->broker_count, each = (size_t)replication;
    const int64_t existing = image->tally.partitions + (more ? more->partitions : 0);
    struct candidate *list, **chosen;
    uint32_t *seconds; /* by leader, then by second replica */

    if (replication < 1 || each > brokers)
        return STATUS_INVALID_REPLICATION_FACTOR;
    list = candidates(image, more);
    chosen = must_alloc(each * sizeof(struct candidate *));
    seconds = must_zalloc(brokers * brokers * sizeof *seconds);
    for (int32_t n = 0; n < count; n++) {
        int32_t *ids = replicas + (size_t)n * each;

        placement_draw_ties(image, list, existing + n, (size_t)(count - n) <= brokers);
        for (size_t r = 0; r < each; r++) {
            chosen[r] = best(image, list, ids, r);
            ids[r] = chosen[r]->broker->node_id;
            chosen[r]->replicas++;
            chosen[r]->new_replicas++;
        }
        chosen[0]->leaders++;
        chosen[0]->new_leaders++;
        placement_order_followers(list, chosen, each,
                                  seconds + (size_t)(chosen[0] - list) * brokers);
        for (size_t r = 1; r < each; r++)
            ids[r] = chosen[r]->broker->node_id;
    }
    free(seconds);
    free(chosen);
    free(list);
    return STATUS_OK;
}

/* Moves the first of `count` replica lists that `leader` leads, if any, to the front. */
static void placement_move_to_front(int32_t *replicas, size_t count, size_t each,
                                    int32_t leader)
{
    size_t found = 0;

    while (found < count && replicas[found * each] != leader)
        found++;
    for (size_t r = 0; found < count && r < each; r++) {
        const int32_t id = replicas[r];

        replicas[r] = replicas[found * each + r];
        replicas[found * each + r] = id;
    }
}

void placement_spread_over_shards(int32_t *replicas, int32_t first, int32_t count,
                                  int32_t replication, unsigned shards)
{
    const size_t total = (size_t)count, each = (size_t)replication;
    int32_t *rotation;
    size_t leaders = 0, period, shifts;

    CHECK(first >= 0 && count >= 0 && replication > 0);
    if (shards < 2 || count < 2)
        return;
    rotation = must_alloc(total * sizeof *rotation);
    while (leaders < total && !image_has(rotation, leaders, replicas[leaders * each])) {
        rotation[leaders] = replicas[leaders * each];
        leaders++;
    }
    for (period = leaders; period % shards != 0;)
        period += leaders;
    shifts = leaders * shards / period; /* their greatest common divisor */
    for (size_t n = 0; n < total; n++) {
        const size_t round = n - n % leaders;
        const size_t end = round + leaders < total ? round + leaders : total;
        const size_t shift = ((size_t)first + round) / period % shifts;

        placement_move_to_front(replicas + n * each, end - n, each,
                                rotation[(n + shift) % leaders]);
    }
    free(rotation);
}

size_t placement_free(const struct image *image)
{
    size_t count = 0;

    for (size_t i = 0; i < image->broker_count; i++)
        count += is_free(&image->brokers[i]);
    return count;
}

static bool is_home(const struct image_broker *b, const int32_t *replicas, size_t count)
{
    return is_free(b) && !image_has(replicas, count, b->node_id);
}

bool placement_has_home(const struct image *image, const int32_t *replicas, size_t count)
{
    for (size_t i = 0; i < image->broker_count; i++)
        if (is_home(&image->brokers[i], replicas, count))
            return true;
    return false;
}

int32_t placement_replace(const struct image *image, const struct tally *more,
                          const int32_t *replicas, size_t count, int32_t leaving)
{
    struct candidate *list = candidates(image, more);
    const struct candidate *found = NULL;
    int32_t staying[32], id = -1;
    size_t kept = 0;

    CHECK(count <= 32);
    for (size_t i = 0; i < count; i++)
        if (replicas[i] != leaving)
            staying[kept++] = replicas[i];
    for (size_t i = 0; i < image->broker_count; i++) {
        const struct candidate *c = &list[i];

        if (is_home(c->broker, replicas, count) &&
            (found == NULL || prefer(image, c, found, staying, kept) < 0))
            found = c;
    }
    if (found != NULL)
        id = found->broker->node_id;
    free(list);
    return id;
}
