/* SPDX-License-Identifier: Apache-2.0
 *
 * The internal topics whose partitions hold state machines. Pure. */
#pragma once

#include "broker/core/metadata/image.h"

enum { INTERNAL_MACHINE_NAME = 32 };

struct internal_topic {
    const struct uuid *id;
    const char *name;
    const char *machine; /* name of partition 0's snapshots */
};

extern const struct internal_topic internal_groups;

/* The name of a partition's snapshots: "groups", "groups.1", ... */
void internal_machine_name(const struct internal_topic *t, int32_t partition,
                           char out[static INTERNAL_MACHINE_NAME]);
