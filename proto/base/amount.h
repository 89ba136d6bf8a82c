/* SPDX-License-Identifier: Apache-2.0
 *
 * Arithmetic on sizes and counts. */
#pragma once

#include <stdint.h>

static inline uint64_t amount_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline uint64_t amount_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* 0 if `b` is the larger. */
static inline uint64_t amount_minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}
