/* SPDX-License-Identifier: Apache-2.0
 *
 * How a table fits on a terminal. Columns of numbers keep their width, columns of text
 * give way, the widest first, and their cells go on in the next line. Pure. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

enum { LAYOUT_GAP = 2 }; /* between columns */

struct layout {
    size_t natural; /* the widest cell, or the heading */
    size_t least;   /* narrower than that it cannot be read; `natural` if it is rigid */
    size_t width;   /* what it gets */
};

/* False: it does not fit into `room`, however the columns are shared. */
bool layout_share(struct layout *columns, size_t count, size_t room);

/* How many bytes of `text` go into a line of `width`: up to the last blank or comma that
 * fits, else as many as fit, at least one character. `*next` is where the next line
 * begins. */
size_t layout_line(const char *text, size_t width, size_t *next);
