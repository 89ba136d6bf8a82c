/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/layout.h"

#include "tools/leat/output/screen.h"

#include <string.h>

/* With no column wider than `cap`, unless it has to be. */
static size_t total(struct layout *columns, size_t count, size_t cap)
{
    size_t sum = count > 0 ? (count - 1) * LAYOUT_GAP : 0;

    for (size_t i = 0; i < count; i++) {
        struct layout *c = &columns[i];

        c->width = c->natural < cap ? c->natural : cap;
        if (c->width < c->least)
            c->width = c->least;
        sum += c->width;
    }
    return sum;
}

bool layout_share(struct layout *columns, size_t count, size_t room)
{
    size_t cap = room;

    while (total(columns, count, cap) > room)
        if (cap-- == 0)
            return false;
    return true;
}

size_t layout_line(const char *text, size_t width, size_t *next)
{
    size_t len = strlen(text), fits = 0, good = 0, used = 0;

    while (fits < len) {
        size_t n = 1;

        while (fits + n < len && ((unsigned char)text[fits + n] & 0xc0) == 0x80)
            n++;
        used += screen_width(text + fits, n);
        if (used > width && fits > 0)
            break;
        fits += n;
        if (text[fits - 1] == ',' || text[fits] == ' ')
            good = fits;
    }
    if (fits < len && good > 0)
        fits = good;
    *next = fits;
    while (text[*next] == ' ')
        ++*next;
    return fits;
}
