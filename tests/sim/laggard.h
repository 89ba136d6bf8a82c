/* SPDX-License-Identifier: Apache-2.0
 *
 * Readers that are behind. One client reads old offsets again, so that brokers read from
 * their disks and lend from the page cache. Each lent range is also sent to a slow
 * reader, which receives it up to 16 seconds later and must get the same bytes or none
 * (S23). */
#pragma once

#include "tests/sim/client.h"

/* Both live as long as the world. */
void laggard_new(struct town *town, int number, uint64_t seed);
/* Takes its own reference to `lent`. */
void laggard_read_slowly(struct town *town, struct prng *random,
                         const struct slice *lent);
