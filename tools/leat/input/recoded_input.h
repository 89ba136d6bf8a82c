/* SPDX-License-Identifier: Apache-2.0
 *
 * A stream in any encoding that iconv knows, read as UTF-8. */
#pragma once

#include <stdio.h>

/* NULL with errno set; EINVAL: the encoding is unknown. `from` is borrowed until the
 * result is closed. A read returns at the end of each line, and fails with EILSEQ at
 * invalid text. */
FILE *recoded_input_open(FILE *from, const char *encoding);
