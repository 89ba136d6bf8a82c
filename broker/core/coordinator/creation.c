/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/coordinator/creation.h"

#include "broker/core/metadata/image_topic.h"
#include "broker/core/metadata/placement.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"

static const struct topic *creation_topic(const struct creation *c)
{
    return image_topic_by_id(c->image, *c->topic->id);
}

static bool creation_may_split(const struct creation *c)
{
    const struct topic *topic = creation_topic(c);

    if (c->image->level < LEVEL_OF_COORDINATORS)
        return false;
    for (size_t i = 0; i < c->image->voter_count; i++)
        if (!image_is_active(c->image, c->image->voters[i].node_id))
            return false;
    return topic == NULL || c->replication == c->wanted ||
           (size_t)c->replication >= topic->partitions[0].replica_count;
}

bool creation_is_due(const struct creation *c)
{
    const struct topic *topic = creation_topic(c);

    return c->replication > 0 &&
           (topic == NULL || (topic->partition_count == 1 && creation_may_split(c)));
}

/* 1, as for any partition. After a recovery it is above the epochs of a split that was
 * lost, so that its logs count as diverged. */
static int32_t creation_first_epoch(const struct topic *topic)
{
    const int32_t seen = topic != NULL ? topic->partitions[0].leader_epoch : 0;

    return seen - seen % RECOVERY_EPOCH_GAP + 1;
}

void creation_add_partitions(const struct creation *c, int64_t wall_ms,
                             struct change *change)
{
    const int32_t first = creation_topic(c) != NULL;
    const int32_t end = creation_may_split(c) ? INTERNAL_PARTITIONS : 1;
    const int32_t epoch = creation_first_epoch(creation_topic(c));
    int32_t replicas[INTERNAL_PARTITIONS * PARTITION_REPLICAS_MAX];

    CHECK(creation_is_due(c) && c->replication <= PARTITION_REPLICAS_MAX);
    /* There are that many active brokers, and placement prefers them. */
    CHECK(!placement_choose(c->image, NULL, end - first, c->replication, replicas));
    if (first == 0) {
        change_new_topic(change, *c->topic->id, c->topic->name, wall_ms);
        change_topic_setting(change, *c->topic->id, "min.insync.replicas", "2");
    }
    for (int32_t number = first; number < end; number++) {
        int32_t *own = &replicas[(size_t)(number - first) * (size_t)c->replication];
        const struct image_partition p = {.replicas = own,
                                          .replica_count = (size_t)c->replication,
                                          .in_sync = own,
                                          .in_sync_count = (size_t)c->replication,
                                          .leader = own[0],
                                          .leader_epoch = epoch};

        change_partition(change, *c->topic->id, number, &p);
    }
}

bool creation_growth_is_due(const struct creation *c, int32_t partition)
{
    const struct topic *topic = creation_topic(c);
    const struct image_partition *p;

    if (topic == NULL || partition >= topic->partition_count)
        return false;
    p = &topic->partitions[partition];
    return p->adding_count == 0 && p->removing_count == 0 && p->leader >= 0 &&
           (int32_t)p->replica_count < c->replication;
}

static int creation_count_preferred(const struct creation *c, const int32_t *preferred,
                                    int32_t node_id)
{
    int count = 0;

    for (int32_t i = 0; i < creation_topic(c)->partition_count; i++)
        count += preferred[i] == node_id;
    return count;
}

size_t creation_grown_replicas(const struct creation *c, int32_t partition,
                               const struct tally *given,
                               int32_t preferred[static INTERNAL_PARTITIONS],
                               int32_t target[static PARTITION_REPLICAS_MAX])
{
    const struct image_partition *p = &creation_topic(c)->partitions[partition];
    size_t count, best = 0;

    CHECK(creation_growth_is_due(c, partition));
    for (count = 0; count < p->replica_count; count++)
        target[count] = p->replicas[count];
    for (; (int32_t)count < c->replication; count++) {
        target[count] = placement_replace(c->image, given, target, count, -1);
        CHECK(target[count] >= 0); /* more brokers are free than there are replicas */
    }
    for (size_t i = 1; i < count; i++)
        if (creation_count_preferred(c, preferred, target[i]) <
            creation_count_preferred(c, preferred, target[best]))
            best = i;
    if (creation_count_preferred(c, preferred, target[best]) + 1 <
        creation_count_preferred(c, preferred, target[0])) {
        preferred[partition] = target[best];
        target[best] = target[0];
        target[0] = preferred[partition];
    }
    return count;
}

bool creation_minimum_is_due(const struct creation *c, struct min_in_sync *to)
{
    const struct topic *topic = creation_topic(c);
    bool all_have_two = true, one_is_blocked = false;
    int32_t now;

    if (topic == NULL)
        return false;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct image_partition *p = &topic->partitions[i];

        all_have_two &= p->in_sync_count >= 2;
        one_is_blocked |=
            p->replica_count == 2 && p->adding_count == 0 && p->in_sync_count == 1;
    }
    now = min_in_sync_of_topic(topic).value;
    *to = (struct min_in_sync){now == 0 ? 2 : 0, MIN_IN_SYNC_FROM_TOPIC};
    return now == 0 ? all_have_two : now == 2 && one_is_blocked;
}
