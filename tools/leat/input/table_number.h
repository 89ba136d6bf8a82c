/* SPDX-License-Identifier: Apache-2.0
 *
 * Numbers as spreadsheets write them: 1,234.5 or 1.234,5. */
#pragma once

#include "proto/base/bytes.h"

/* Appends the number as 1234.5. `mark` is its decimal mark, '.' or ','; the other one, a
 * space or an apostrophe may separate groups of three digits. False, with nothing
 * appended, for any other text, and for one that could be an IPv4 address. */
bool table_number_normalize(struct writer *out, struct bytes text, char mark);
