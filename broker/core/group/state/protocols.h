/* SPDX-License-Identifier: Apache-2.0
 *
 * The ways of sharing that a classic member knows ("range", "cooperative-sticky",
 * "stream"), each with what the member tells the leader in case that it is chosen. The
 * broker reads the names only: it finds the one that all have in common. */
#pragma once

#include "proto/base/bytes.h"

enum { PROTOCOLS_MAX = 32 }; /* that one member may know */

struct protocol {
    char *name;
    struct bytes metadata;
};

struct protocols {
    struct protocol *items; /* the most wanted one first */
    size_t count;
};

const struct protocol *protocols_find(const struct protocols *p, const char *name);
/* The same names in the same order, with the same metadata. */
bool protocols_equal(const struct protocols *a, const struct protocols *b);
size_t protocols_bytes(const struct protocols *p);

/* The protocol that everybody knows and most prefer to the others that everybody knows;
 * of several the one that the first member prefers. NULL if they have none in common, or
 * there is nobody. */
const char *protocols_choose(const struct protocols *const *members, size_t count);
