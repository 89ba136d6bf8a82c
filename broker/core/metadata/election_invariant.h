/* SPDX-License-Identifier: Apache-2.0
 *
 * The invariant of a partition's leader and replica sets (proto/base/invariant.h). */
#pragma once

#include "proto/base/invariant.h"

struct image_partition;

/* The cheap part looks at `p` alone. image_apply refuses a record that violates it, so it
 * must accept all that any release has written. The full part checks the step from
 * `before`, which is NULL if there is none to compare with. */
const char *election_invariant(const struct image_partition *before,
                               const struct image_partition *p,
                               enum invariant_depth depth);
