/* SPDX-License-Identifier: Apache-2.0
 *
 * A threshold is a size or count at which code takes another path: a buffer is full, a
 * batch of work ends, a table is thinned. The product never changes one. Tests lower them
 * per seed (tests/support/thresholds.h), so that small loads run the paths that otherwise
 * only gigabytes reach.
 *
 * A test may choose `value / 2^n` for any n that leaves at least `least`, independently
 * for each threshold, and only while no store or node is open. The code must be correct
 * for every such combination. Sizes that a format or a protocol fixes are not thresholds.
 *
 * The variable is unsigned and has 32 bits: widen it before negating it or using it as a
 * mask. */
#pragma once

#include <stdint.h>

struct threshold {
    const char *file, *name;
    uint32_t *current;
    uint32_t value, least;
};

/* Every threshold of the program; the linker collects them. */
extern const struct threshold *const __start_leat_thresholds[];
extern const struct threshold *const __stop_leat_thresholds[];

/* At file scope. A header declares it as `extern uint32_t NAME;`. */
#define SHARED_THRESHOLD(name, value, least)                                             \
    uint32_t name = (value);                                                             \
    static const struct threshold threshold_##name = {__FILE__, #name, &(name), (value), \
                                                      (least)};                          \
    static const struct threshold *const threshold_row_##name                            \
        __attribute__((section("leat_thresholds"), used)) = &threshold_##name

/* At file scope, for one file. */
#define THRESHOLD(name, value, least) static SHARED_THRESHOLD(name, value, least)
