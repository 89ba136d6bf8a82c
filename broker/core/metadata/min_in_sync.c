/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/metadata/min_in_sync.h"

#include "broker/core/metadata/election_invariant.h"
#include "proto/base/check.h"

#include <string.h>

static const enum topic_key min_in_sync_key = TOPIC_KEY_MIN_INSYNC_REPLICAS;

int32_t min_in_sync_of_cluster(const struct image *image)
{
    const char *name = topic_key_row(min_in_sync_key)->name;
    struct topic_config parsed = {0};
    char why[160];

    for (size_t i = 0; i < image->setting_count; i++)
        if (strcmp(image->settings[i].key, name) == 0 &&
            !topic_config_set(&parsed, bytes_of(name), image->settings[i].value, why))
            return (int32_t)parsed.value[min_in_sync_key];
    return 0;
}

struct min_in_sync min_in_sync_of_topic(const struct topic *topic)
{
    if (!(topic->config.set >> min_in_sync_key & 1))
        return (struct min_in_sync){0, MIN_IN_SYNC_FROM_BROKER};
    return (struct min_in_sync){(int32_t)topic->config.value[min_in_sync_key],
                                topic->min_in_sync_origin};
}

struct min_in_sync min_in_sync_default(int32_t cluster, int32_t broker)
{
    if (cluster > 0)
        return (struct min_in_sync){cluster, MIN_IN_SYNC_FROM_CLUSTER};
    return (struct min_in_sync){broker > 1 ? broker : 0, MIN_IN_SYNC_FROM_BROKER};
}

bool min_in_sync_is_outdated(const struct topic *topic, struct min_in_sync to)
{
    const struct min_in_sync now = min_in_sync_of_topic(topic);

    if (topic_is_internal(topic) || now.origin == MIN_IN_SYNC_FROM_TOPIC)
        return false;
    if (now.origin != to.origin)
        return true;
    return to.origin == MIN_IN_SYNC_FROM_CLUSTER ? now.value != to.value
                                                 : now.value < to.value;
}

bool min_in_sync_is_met(const struct topic *topic, int32_t minimum)
{
    for (int32_t n = 0; n < topic->partition_count; n++) {
        const struct image_partition *p = &topic->partitions[n];

        if (p->in_sync_count < p->replica_count && (int32_t)p->in_sync_count < minimum)
            return false;
    }
    return true;
}

void min_in_sync_renew_partitions(struct change *c, const struct topic *topic,
                                  size_t minimum)
{
    for (int32_t n = 0; n < topic->partition_count; n++) {
        struct image_partition p = topic->partitions[n];

        /* Commits resume without the eligible replicas. Below the new minimum they stay
         * stopped, so the eligible replicas still hold everything. */
        if (p.in_sync_count >= minimum)
            p.eligible_count = 0;
        p.partition_epoch++;
        DEBUG_INVARIANT(election_invariant, &topic->partitions[n], &p);
        change_partition(c, topic->id, n, &p);
    }
}

size_t min_in_sync_change(struct change *c, const struct topic *topic,
                          struct min_in_sync to)
{
    const int32_t before = min_in_sync_of_topic(topic).value;
    const size_t minimum = to.value > 1 ? (size_t)to.value : 1;

    CHECK(to.value >= 0);
    change_min_in_sync(c, topic->id, to.value, to.origin);
    if (minimum == (before > 1 ? (size_t)before : 1))
        return 1;
    min_in_sync_renew_partitions(c, topic, minimum);
    return 1 + (size_t)topic->partition_count;
}
