/* SPDX-License-Identifier: Apache-2.0
 *
 * Files that are written once: whole, on disk, and never over one that is there. */
#pragma once

#include "proto/base/bytes.h"
#include "tools/leat/cli/command.h"

#include <sys/types.h>

/* False with a message. Takes what was written, and forgets it if others may not read the
 * file either. */
bool new_file(struct invocation *i, const char *path, mode_t mode, struct writer *text);
