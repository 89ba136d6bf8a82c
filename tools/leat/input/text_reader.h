/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a text file as lines of UTF-8. A line ends with LF, CR LF or CR. A byte-order
 * mark selects UTF-8 or UTF-16; without one, the first line that is not ASCII selects
 * UTF-8 or, where allowed, Windows-1252. A line in another encoding than the selected one
 * is refused, and so is a NUL. The reader never waits for input behind a line's end. */
#pragma once

#include "proto/base/bytes.h"
#include "tools/leat/input/input_error.h"

#include <stdio.h>

enum text_encoding {
    TEXT_ASCII, /* so far */
    TEXT_UTF8,
    TEXT_UTF16_LE,
    TEXT_UTF16_BE,
    TEXT_WINDOWS_1252,
};

struct text_reader {
    FILE *from; /* borrowed */
    size_t line_bytes_max;
    bool allows_windows_1252;
    enum text_encoding encoding;
    uint64_t encoding_line; /* the line that selected the encoding */
    uint64_t lines;
    int32_t last_break; /* the CR or LF that ended the last line */
    struct writer line, converted;
};

struct text_line {
    uint64_t number;          /* from 1 */
    struct bytes text;        /* without its line break; valid until the next call */
    const char *break_before; /* the line break between the previous line and this one */
};

/* `line_bytes_max` counts UTF-16 after its conversion, and other text as it is stored. */
void text_reader_init(struct text_reader *r, FILE *from, size_t line_bytes_max,
                      bool allows_windows_1252);
enum input_result text_reader_next(struct text_reader *r, struct text_line *line,
                                   struct input_error *error);
void text_reader_release(struct text_reader *r);

/* Without spaces and tabs at either end. */
struct bytes text_trim(struct bytes text);
