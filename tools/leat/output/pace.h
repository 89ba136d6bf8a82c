/* SPDX-License-Identifier: Apache-2.0
 *
 * How long something will take that was looked at twice. */
#pragma once

#include <stdint.h>

/* So much was left, and `elapsed_ms` later so much. -1: it does not come nearer. */
int64_t pace_left_ms(int64_t before, int64_t now, int64_t elapsed_ms);

/* The same in words: "rising 310/s", "falling 1 200/s, 4m12s left", "steady". */
const char *pace_text(int64_t before, int64_t now, int64_t elapsed_ms,
                      char out[static 96]);
