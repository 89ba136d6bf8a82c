/* SPDX-License-Identifier: Apache-2.0
 *
 * The flag -p where it selects partitions and may be repeated. */
#pragma once

#include "tools/leat/cli/session.h"

/* `partitions` describes the command's topics. Fails, with a message, for a topic that
 * could not be described, a value that is no number, or if no partition is selected.
 * Warns of any other number that none of the topics has. Returns an exit code. */
int partition_flag_check(const struct invocation *i, const leat_reply *partitions);
/* Without the flag, every partition is selected. */
bool partition_flag_selects(const struct invocation *i, int32_t partition);
