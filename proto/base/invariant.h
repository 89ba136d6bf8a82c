/* SPDX-License-Identifier: Apache-2.0
 *
 * An invariant function states what holds for an object between two transitions. It
 * changes nothing, takes an `enum invariant_depth` as its last argument, and returns the
 * text of the first condition that is false, or NULL. */
#pragma once

#include "proto/base/check.h"

#include <stdbool.h>
#include <stddef.h>

enum invariant_depth {
    /* O(1) or O(replicas), and true whatever a client, a peer or a disk has supplied. */
    INVARIANT_CHEAP = 1,
    INVARIANT_FULL,
};

/* A full check visits at most this many entries of each list, so that its cost does not
 * grow with the object. */
enum { INVARIANT_WALK_MAX = 16 };

/* Whether full checks run. True from the start in debug and sanitized builds. Unit tests
 * and the simulator set it, before any thread starts. */
extern bool full_checks_enabled;

/* One condition of an invariant function. */
#define INVARIANT(cond)   \
    do {                  \
        if (!(cond))      \
            return #cond; \
    } while (0)

/* Before a deletion or truncation, in every build. Fails like a CHECK. */
#define CHECK_INVARIANT(function, ...)                                                 \
    invariant_require(                                                                 \
        function(__VA_ARGS__, full_checks_enabled ? INVARIANT_FULL : INVARIANT_CHEAP), \
        __FILE__, __LINE__, __func__)

/* After a transition. Without full checks it costs one branch. */
#define DEBUG_INVARIANT(function, ...)                                                 \
    (__builtin_expect(full_checks_enabled, 0) ? CHECK_INVARIANT(function, __VA_ARGS__) \
                                              : (void)0)

/* Aborts unless `violated` is NULL. */
void invariant_require(const char *violated, const char *file, int line,
                       const char *func);

/* The index at which a walk over the last entries of an array begins. */
static inline size_t invariant_walk_start(size_t count)
{
    return count > INVARIANT_WALK_MAX ? count - INVARIANT_WALK_MAX : 0;
}
