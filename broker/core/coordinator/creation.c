/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/coordinator/creation.h"

#include "broker/core/metadata/placement.h"
#include "proto/base/check.h"

static const struct topic *creation_topic(const struct creation *c)
{
    return image_topic_by_id(c->image, *c->topic->id);
}

bool creation_is_due(const struct creation *c)
{
    return creation_topic(c) == NULL && c->replication > 0;
}

void creation_add_topic(const struct creation *c, int64_t wall_ms, struct change *change)
{
    int32_t replicas[PARTITION_REPLICAS_MAX];
    struct image_partition p = {
        .replicas = replicas, .in_sync = replicas, .leader_epoch = 1};

    CHECK(creation_is_due(c));
    p.replica_count = p.in_sync_count = (size_t)c->replication;
    /* There are that many active brokers, and placement prefers them. */
    CHECK(!placement_choose(c->image, NULL, 1, c->replication, replicas));
    p.leader = replicas[0];
    change_new_topic(change, *c->topic->id, c->topic->name, wall_ms);
    change_topic_setting(change, *c->topic->id, "min.insync.replicas", "2");
    change_partition(change, *c->topic->id, 0, &p);
}

bool creation_growth_is_due(const struct creation *c, int32_t partition)
{
    const struct topic *topic = creation_topic(c);
    const struct image_partition *p = topic ? &topic->partitions[partition] : NULL;

    return p != NULL && p->adding_count == 0 && p->removing_count == 0 &&
           p->leader >= 0 && (int32_t)p->replica_count < c->replication;
}

size_t creation_grown_replicas(const struct creation *c, int32_t partition,
                               int32_t target[static PARTITION_REPLICAS_MAX])
{
    const struct image_partition *p = &creation_topic(c)->partitions[partition];
    size_t count;

    CHECK(creation_growth_is_due(c, partition));
    for (count = 0; count < p->replica_count; count++)
        target[count] = p->replicas[count];
    for (; (int32_t)count < c->replication; count++) {
        target[count] = placement_replace(c->image, NULL, target, count, -1);
        CHECK(target[count] >= 0); /* more brokers are free than there are replicas */
    }
    return count;
}

bool creation_minimum_is_due(const struct creation *c, struct min_in_sync *to)
{
    const struct topic *topic = creation_topic(c);
    const struct image_partition *p = topic ? &topic->partitions[0] : NULL;
    int32_t now;

    if (p == NULL)
        return false;
    now = min_in_sync_of_topic(topic).value;
    *to = (struct min_in_sync){now == 0 ? 2 : 0, MIN_IN_SYNC_FROM_TOPIC};
    if (now == 0)
        return p->in_sync_count >= 2;
    return now == 2 && p->replica_count == 2 && p->adding_count == 0 &&
           p->in_sync_count == 1;
}
