/* SPDX-License-Identifier: Apache-2.0
 *
 * The internal topics whose partitions hold state machines. Pure. */
#pragma once

#include "broker/core/metadata/image.h"

enum {
    INTERNAL_PARTITIONS = 16, /* stored data and clients depend on it */
    INTERNAL_MACHINE_NAME = 32,
};

struct internal_topic {
    const struct uuid *id;
    const char *name;
    const char *machine; /* name of partition 0's snapshots */
};

extern const struct internal_topic internal_groups;

/* The name of a partition's snapshots: "groups", "groups.1", ... */
void internal_machine_name(const struct internal_topic *t, int32_t partition,
                           char out[static INTERNAL_MACHINE_NAME]);

/* 1 until the topic has been split, also before it exists; then INTERNAL_PARTITIONS. */
int32_t internal_partition_count(const struct internal_topic *t,
                                 const struct image *image);
/* The partition that holds a key, such as a group's name, by this image. */
int32_t internal_partition_of(const struct internal_topic *t, const struct image *image,
                              const char *key);
/* The same once the topic has been split. */
int32_t internal_partition_after_split(const char *key);
/* NULL if the partition does not exist, or has no leader. */
const struct image_broker *internal_leader(const struct internal_topic *t,
                                           const struct image *image, int32_t partition);
