/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/coordinator/internal_topic.h"

#include "proto/base/murmur2.h"

#include <stdio.h>
#include <string.h>

const struct internal_topic internal_groups = {&groups_topic_id, GROUPS_TOPIC, "groups"};

void internal_machine_name(const struct internal_topic *t, int32_t partition,
                           char out[static INTERNAL_MACHINE_NAME])
{
    if (partition == 0)
        snprintf(out, INTERNAL_MACHINE_NAME, "%s", t->machine);
    else
        snprintf(out, INTERNAL_MACHINE_NAME, "%s.%d", t->machine, (int)partition);
}

int32_t internal_partition_count(const struct internal_topic *t,
                                 const struct image *image)
{
    const struct topic *topic = image_topic_by_id(image, *t->id);

    return topic != NULL && topic->partition_count > 1 ? INTERNAL_PARTITIONS : 1;
}

int32_t internal_partition_after_split(const char *key)
{
    return murmur2_partition(key, strlen(key), INTERNAL_PARTITIONS);
}

int32_t internal_partition_of(const struct internal_topic *t, const struct image *image,
                              const char *key)
{
    return internal_partition_count(t, image) > 1 ? internal_partition_after_split(key)
                                                  : 0;
}

const struct image_broker *internal_leader(const struct internal_topic *t,
                                           const struct image *image, int32_t partition)
{
    const struct topic *topic = image_topic_by_id(image, *t->id);

    if (topic == NULL || partition < 0 || partition >= topic->partition_count)
        return NULL;
    return image_broker(image, topic->partitions[partition].leader);
}
