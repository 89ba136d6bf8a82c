/* SPDX-License-Identifier: Apache-2.0
 *
 * What the tool exits with; scripts rely on the numbers. */
#pragma once

enum exit_code {
    EXIT_DONE = 0,
    EXIT_REFUSED = 1,     /* the server refused, or at least one item failed */
    EXIT_USAGE = 2,       /* wrong usage, or a confirmation that was not given */
    EXIT_UNREACHABLE = 3, /* could not reach or timed out: trying again makes sense */
    EXIT_FORBIDDEN = 4,
    EXIT_NOT_FOUND = 5,
    EXIT_UNMET = 6,   /* a condition was not met */
    EXIT_WARNING = 7, /* leat cluster check: healthy, with warnings */
    EXIT_INTERRUPTED = 130,
};
