/* SPDX-License-Identifier: Apache-2.0
 *
 * What `leat produce` reads: lines, as people's programs save them. The first line tells:
 * a byte-order mark in front of it is no part of the text, and if it ends with CR LF, a
 * CR at the end of any line is no part of it either. UTF-16 is refused, since its lines
 * cannot be told apart byte by byte. With `raw` only the LF is left out. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct lines {
    FILE *from;
    bool raw;
    bool windows; /* lines end with CR LF */
    uint64_t count;
    char *buffer;
    size_t size;
};

enum lines_result { LINES_NEXT, LINES_END, LINES_FAILED, LINES_UTF16 };

/* The next line without its end, good until the next call. LINES_FAILED leaves errno. */
enum lines_result lines_next(struct lines *l, const char **line, size_t *len);
void lines_release(struct lines *l); /* closes nothing */
