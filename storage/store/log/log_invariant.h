/* SPDX-License-Identifier: Apache-2.0
 *
 * The invariant of an open log (proto/base/invariant.h). The cheap part orders its
 * offsets; the full one adds its newest segments, epochs and batches in memory, and its
 * open transactions. Both hold for a log with damaged files too. */
#pragma once

#include "proto/base/invariant.h"

struct log;

const char *log_invariant(const struct log *log, enum invariant_depth depth);
