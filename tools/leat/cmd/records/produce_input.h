/* SPDX-License-Identifier: Apache-2.0
 *
 * The flags of `leat produce` that choose and describe the format of its input. */
#pragma once

#include "tools/leat/cli/command.h"
#include "tools/leat/input/record_reader.h"

/* EXIT_DONE, or EXIT_USAGE after a message. `out->format` is 0 for plain lines. */
int produce_input_from_flags(const struct invocation *i,
                             struct record_reader_options *out);
