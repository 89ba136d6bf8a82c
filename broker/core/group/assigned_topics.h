/* SPDX-License-Identifier: Apache-2.0
 *
 * The topics in which a group's members are assigned partitions, for its lag. */
#pragma once

#include "broker/core/group/state/group.h"

struct image;

/* struct topic by id, in the order of the members. Valid until the metadata changes; the
 * caller releases the map. */
struct map group_assigned_topics(const struct group *g, const struct image *image);
