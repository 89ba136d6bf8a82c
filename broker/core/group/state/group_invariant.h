/* SPDX-License-Identifier: Apache-2.0
 *
 * The invariant of a consumer group (proto/base/invariant.h). The cheap part compares its
 * indexes and counts; the full one adds its newest members and their partitions. Both
 * hold after any sequence of records, whether groups_apply accepted them or not. */
#pragma once

#include "proto/base/invariant.h"

struct group;
struct groups;

const char *group_invariant(const struct groups *gs, const struct group *g,
                            enum invariant_depth depth);
