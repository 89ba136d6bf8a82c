/* SPDX-License-Identifier: Apache-2.0
 *
 * Values of any size for leat verify. A value names its run, its writer and its number;
 * the rest follows from these and from the position, so that bytes of another record, or
 * from another place in the same one, show. Nothing is stored to check one. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { VALUE_BYTES_MIN = 30, VALUE_BYTES_MAX = 16 << 20 };

struct value_id {
    uint64_t run;
    uint64_t number;
    uint32_t writer;
};

/* A well mixed number for one record; each `purpose` gives another. */
uint64_t value_hash(struct value_id id, uint64_t purpose);

/* From VALUE_BYTES_MIN to `largest`. Most values are small, but each order of magnitude
 * has a similar share of the bytes. Number 0 is the smallest, number 1 the largest. */
size_t value_length(struct value_id id, size_t largest);

/* `len` is at least VALUE_BYTES_MIN. */
void value_write(void *out, size_t len, struct value_id id);
/* False unless these `len` bytes are what value_write gives for `*id` in this run.
 * Whether the length is right is the caller's question. */
bool value_read(uint64_t run, const void *value, size_t len, struct value_id *id);
