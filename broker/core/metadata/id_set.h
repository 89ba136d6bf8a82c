/* SPDX-License-Identifier: Apache-2.0
 *
 * Ordered sets of at most PARTITION_REPLICAS_MAX broker ids, in the caller's arrays. */
#pragma once

#include "broker/core/metadata/elect.h"
#include "proto/base/check.h"

#include <string.h>

static inline void set_copy(int32_t *to, size_t *to_count, const int32_t *from,
                            size_t count)
{
    CHECK(count <= PARTITION_REPLICAS_MAX);
    if (count > 0)
        memmove(to, from, count * sizeof *to);
    *to_count = count;
}

static inline void set_remove(int32_t *set, size_t *count, int32_t id)
{
    size_t kept = 0;

    for (size_t i = 0; i < *count; i++)
        if (set[i] != id)
            set[kept++] = set[i];
    *count = kept;
}

static inline void set_add(int32_t *set, size_t *count, int32_t id)
{
    CHECK(!image_has(set, *count, id));
    CHECK(*count < PARTITION_REPLICAS_MAX);
    set[(*count)++] = id;
}

/* Keep those that are also in `other`. */
static inline void set_keep(int32_t *set, size_t *count, const int32_t *other,
                            size_t others)
{
    size_t kept = 0;

    for (size_t i = 0; i < *count; i++)
        if (image_has(other, others, set[i]))
            set[kept++] = set[i];
    *count = kept;
}

static inline bool set_equal(const int32_t *a, size_t an, const int32_t *b, size_t bn)
{
    return an == bn && (an == 0 || memcmp(a, b, an * sizeof *a) == 0);
}

static inline bool set_covers(const int32_t *set, size_t count, const int32_t *all,
                              size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (!image_has(set, count, all[i]))
            return false;
    return true;
}
