/* SPDX-License-Identifier: Apache-2.0
 *
 * The lag of a group is the sum of lag_of_partition over all partitions of the topics in
 * which it has a committed offset, or in which a member is assigned a partition. */
#pragma once

#include <stdint.h>

/* Without a commit (negative), and below what retention has left, the start counts. */
static inline int64_t lag_of_partition(int64_t committed, int64_t log_start, int64_t end)
{
    const int64_t next = committed > log_start ? committed : log_start;

    return end > next ? end - next : 0;
}
