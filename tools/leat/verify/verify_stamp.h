/* SPDX-License-Identifier: Apache-2.0
 *
 * The value of a record that leat verify writes: in which run, by which producer, as
 * which number, and that repeated to its end, so that each byte that is not its own
 * shows. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { STAMP_MAX = 1024 };

size_t stamp_length(uint64_t number);
/* Writes the value, returns its length: some are short, some long. */
size_t stamp_write(char out[static STAMP_MAX], uint64_t run, unsigned writer,
                   uint64_t number);
/* False if this is not, byte by byte, what stamp_write has written in this run. */
bool stamp_read(uint64_t run, const void *value, size_t len, unsigned *writer,
                uint64_t *number);
