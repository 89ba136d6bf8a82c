/* SPDX-License-Identifier: Apache-2.0
 *
 * A group's offsets that an unfinished transaction may change. A consumer that starts
 * from such an offset waits. These are diagnostics: a failed request finds nothing. */
#pragma once

#include "tools/leat/cli/session.h"

bool pending_offset_exists(struct invocation *i, const char *group, const char *topic,
                           int32_t partition);

/* Prints the first partition with a pending offset, and the candidate transactions. */
void pending_offsets_explain(struct invocation *i, const char *group);
