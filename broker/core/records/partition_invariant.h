/* SPDX-License-Identifier: Apache-2.0
 *
 * The invariant of a partition's local replica (proto/base/invariant.h). The cheap part
 * ties its role and high watermark to its log; the full one adds what each role keeps,
 * and the waiting producers. It also holds inside the callbacks of waiters. */
#pragma once

#include "proto/base/invariant.h"

struct partition;

const char *partition_invariant(const struct partition *p, enum invariant_depth depth);
