/* SPDX-License-Identifier: Apache-2.0
 *
 * Times on the command line, as in `@2026-11-22 08:00`. */
#pragma once

#include "tools/leat/output/output.h"

#include <stdint.h>

/* The time in what says where to begin or end: it stands behind an '@', which may be left
 * out of what can be no offset (`yesterday`, `2h`). NULL: there is none. */
const char *when_in(const char *where);
/* Where its zone had to be assumed, people are told which;
 * what is no time is refused with the forms that are, and false. */
bool when_read(const struct output *o, const char *text, int64_t *out_ms);
