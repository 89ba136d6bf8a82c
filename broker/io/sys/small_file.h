/* SPDX-License-Identifier: Apache-2.0
 *
 * Files that operators give the broker, read as a whole. */
#pragma once

#include "proto/base/bytes.h"

enum { SMALL_FILE_MAX = 1 << 20 };

/* Behind what `out` holds. INVALID_CONFIG with a sentence when it cannot be read, or is
 * no small file. */
STATUS_MUST_CHECK enum status small_file_read(const char *path, struct writer *out,
                                              char why[static 160]);
