/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/input/recoded_input.h"

#include "proto/base/memory.h"

#include <errno.h>
#include <iconv.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { CHARACTER_BYTES_MAX = 16 }; /* of one step, in either encoding */

struct recoded_input {
    FILE *from;
    iconv_t converter;
    char pending[CHARACTER_BYTES_MAX]; /* the beginning of a character */
    size_t pending_len;
    bool is_invalid;
};

static void recoded_input_convert(struct recoded_input *r, char **out, size_t *room)
{
    char *in = r->pending;

    r->is_invalid = iconv(r->converter, &in, &r->pending_len, out, room) == (size_t)-1 &&
                    (errno != EINVAL || r->pending_len == sizeof r->pending);
    memmove(r->pending, in, r->pending_len);
}

static ssize_t recoded_input_read(void *cookie, char *buffer, size_t size)
{
    struct recoded_input *r = cookie;
    char *out = buffer;

    while (!r->is_invalid && size >= CHARACTER_BYTES_MAX &&
           (out == buffer || out[-1] != '\n')) {
        const int c = getc_unlocked(r->from);

        if (c == EOF) {
            r->is_invalid = r->pending_len > 0 && !ferror(r->from);
            (void)iconv(r->converter, NULL, NULL, &out,
                        &size); /* what waits for an accent */
            break;
        }
        r->pending[r->pending_len++] = (char)c;
        recoded_input_convert(r, &out, &size);
    }
    if (out > buffer)
        return out - buffer;
    if (r->is_invalid)
        errno = EILSEQ;
    return r->is_invalid || ferror(r->from) ? -1 : 0;
}

static int recoded_input_close(void *cookie)
{
    iconv_close(((struct recoded_input *)cookie)->converter);
    free(cookie);
    return 0;
}

FILE *recoded_input_open(FILE *from, const char *encoding)
{
    iconv_t converter = iconv_open("UTF-8", encoding);
    struct recoded_input *r;
    FILE *file;

    if ((intptr_t)converter == -1)
        return NULL;
    r = must_alloc(sizeof *r);
    *r = (struct recoded_input){.from = from, .converter = converter};
    file = fopencookie(r, "r",
                       (cookie_io_functions_t){.read = recoded_input_read,
                                               .close = recoded_input_close});
    if (file == NULL)
        recoded_input_close(r);
    return file;
}
