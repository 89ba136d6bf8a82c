/* SPDX-License-Identifier: Apache-2.0
 *
 * How many processors and how much memory this process may use: those of the machine (of
 * its affinity), or less where its control group, or one above it, has a limit, as those
 * of containers have. Both versions of control groups are understood. */
#pragma once

#include <stdint.h>

/* At least one. */
unsigned processors_usable(void);

/* What the quotas allow, from the files of proc and sys below `root`, rounded up;
 * UINT_MAX without one. */
unsigned processors_by_quota(const char *root);

/* In bytes. */
uint64_t memory_usable(void);

/* What the groups allow, from the same files; UINT64_MAX without a limit. */
uint64_t memory_by_limit(const char *root);
