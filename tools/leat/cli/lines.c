/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/lines.h"

#include <stdlib.h>
#include <string.h>

static bool begins(const char *line, size_t len, const char *mark)
{
    return len >= strlen(mark) && memcmp(line, mark, strlen(mark)) == 0;
}

enum lines_result lines_next(struct lines *l, const char **line, size_t *len)
{
    ssize_t got = getline(&l->buffer, &l->size, l->from);
    const char *text = l->buffer;
    size_t left = (size_t)got;

    if (ferror(l->from)) /* getline returns the part of a line before an error */
        return LINES_FAILED;
    if (got < 0)
        return feof(l->from) ? LINES_END : LINES_FAILED;
    if (++l->count == 1 && !l->raw) {
        if (begins(text, left, "\xff\xfe") || begins(text, left, "\xfe\xff"))
            return LINES_UTF16;
        if (begins(text, left, "\ufeff")) {
            text += 3;
            left -= 3;
        }
        l->windows = left > 1 && memcmp(text + left - 2, "\r\n", 2) == 0;
    }
    if (left > 0 && text[left - 1] == '\n')
        left--;
    if (l->windows && left > 0 && text[left - 1] == '\r')
        left--;
    *line = text;
    *len = left;
    return LINES_NEXT;
}

void lines_release(struct lines *l)
{
    free(l->buffer);
}
