/* SPDX-License-Identifier: Apache-2.0
 *
 * Sets the product's thresholds (proto/base/threshold.h) for a test. They are global:
 * call these functions only while no store or node is open. */
#pragma once

#include <stdint.h>
#include <stdio.h>

/* Seed 0 restores the production values. Other seeds lower few, half or nearly all of
 * them. A threshold's value depends on the seed and its own name only. */
void thresholds_draw(uint64_t seed);

/* Sets one, named as in `thresholds_set("storage/store/compaction/rewrite.c", "STAGING",
 * 4096)`. Aborts if there is no such threshold or the value is outside its range. */
void thresholds_set(const char *file, const char *name, uint32_t value);

/* The current value. Aborts if there is no such threshold. */
uint32_t thresholds_get(const char *file, const char *name);

/* One line for each threshold that differs from its production value. */
void thresholds_print(FILE *to);
