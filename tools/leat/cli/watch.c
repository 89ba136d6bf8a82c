/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/watch.h"

#include "proto/base/memory.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static const char repaint[] = "\033[H\033[J";

/* Both lines end with a newline. */
static int watch_compare_lines(const void *left, const void *right)
{
    const char *a = *(const char *const *)left, *b = *(const char *const *)right;

    for (; *a == *b && *a != '\n'; a++)
        b++;
    return (unsigned char)*a - (unsigned char)*b;
}

static void print_new_lines(const char *text, const char *before)
{
    const char **lines, *end;
    size_t count = 0;

    for (const char *at = before; (end = strchr(at, '\n')) != NULL; at = end + 1)
        count++;
    lines = must_alloc((count + 1) * sizeof *lines);
    for (size_t n = 0; n < count; n++, before = strchr(before, '\n') + 1)
        lines[n] = before;
    qsort((void *)lines, count, sizeof *lines, watch_compare_lines);
    for (; (end = strchr(text, '\n')) != NULL; text = end + 1)
        if (!bsearch(&text, (void *)lines, count, sizeof *lines, watch_compare_lines))
            fwrite(text, 1, (size_t)(end - text) + 1, stdout);
    free((void *)lines);
}

/* One look, with what it prints caught in `*text`, to be freed. */
static int catch (struct invocation *i, watch_look *look, bool *over, char **text)
{
    FILE *real = stdout;
    size_t size = 0;
    int code;

    stdout = open_memstream(text, &size);
    if (stdout == NULL) {
        stdout = real;
        *over = true;
        return fail(i->output, EXIT_REFUSED, "no memory");
    }
    code = look(i, over);
    fclose(stdout);
    stdout = real;
    return code;
}

/* `closed_code`: the result if stdout is closed before it is over. */
static int watch_loop(struct invocation *i, watch_look *look, int closed_code)
{
    const struct timespec pause = {.tv_sec = 1};
    bool over = false, paint = screen_is(STDOUT_FILENO);
    char *before = NULL;
    int code = EXIT_DONE;

    if (!flag_given(i, "watch"))
        return look(i, &over);
    session_on_interrupt(NULL);
    while (!over && !session_interrupted()) {
        char *text = NULL;

        code = catch (i, look, &over, &text);
        if (text == NULL)
            break;
        /* Who was there may come back. */
        over = over || (before == NULL && code == EXIT_UNREACHABLE);
        if (paint)
            printf("%s%s", repaint, text);
        else
            print_new_lines(text, before != NULL ? before : "");
        free(before);
        before = text;
        if (fflush(stdout) != 0 || screen_is_gone()) {
            code = over ? code : closed_code;
            break;
        }
        if (!over)
            nanosleep(&pause, NULL);
    }
    free(before);
    return session_interrupted() && !over ? EXIT_INTERRUPTED : code;
}

int watch(struct invocation *i, watch_look *look)
{
    return watch_loop(i, look, EXIT_DONE);
}

int watch_until_over(struct invocation *i, watch_look *look)
{
    return watch_loop(i, look, EXIT_UNMET);
}
