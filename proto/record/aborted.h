/* SPDX-License-Identifier: Apache-2.0
 *
 * Tells which batches of one partition in one fetch response a consumer skips: markers,
 * and those of the aborted transactions that the response lists. */
#pragma once

#include "proto/base/map.h"
#include "proto/record/batch.h"

/* The caller sets the first three members and zeroes the rest. The lists are borrowed. */
struct aborted_filter {
    const int64_t *producers, *first_offsets; /* ordered by offset */
    size_t count;

    size_t next;
    struct map current; /* producers within an aborted transaction */
};

/* For each batch, in order. Ends the process without memory. */
bool aborted_filter_skips(struct aborted_filter *f, const struct batch *b);
void aborted_filter_release(struct aborted_filter *f);
