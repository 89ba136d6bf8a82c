/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/password.h"

#include "tools/leat/cli/lines.h"
#include "tools/leat/output/screen.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

/* The first line, as editors save it; false if there is none, or it cannot be a password.
 */
static bool read_line(FILE *from, char out[static PASSWORD_MAX + 1])
{
    struct lines lines = {.from = from};
    const char *line = "";
    size_t len = 0;

    if (lines_next(&lines, &line, &len) != LINES_NEXT || len > PASSWORD_MAX ||
        memchr(line, '\0', len) != NULL)
        len = 0;
    memcpy(out, line, len);
    out[len] = '\0';
    if (lines.buffer != NULL)
        explicit_bzero(lines.buffer, lines.size);
    lines_release(&lines);
    return len > 0;
}

/* Whoever interrupts at the prompt finds the terminal as it was: the signal waits until
 * then. */
static bool prompt(FILE *terminal, const char *what, const char *user,
                   char out[static PASSWORD_MAX + 1])
{
    const int fd = fileno(terminal);
    struct termios before, silent;
    char *safe = screen_text(user);
    sigset_t keys, others;
    bool read;

    sigemptyset(&keys);
    sigaddset(&keys, SIGINT);
    sigaddset(&keys, SIGTSTP);
    if (tcgetattr(fd, &before) != 0) {
        free(safe);
        return false;
    }
    silent = before;
    silent.c_lflag &= ~(tcflag_t)(ECHO);
    sigprocmask(SIG_BLOCK, &keys, &others);
    tcsetattr(fd, TCSAFLUSH, &silent);
    fprintf(terminal, "%s %s: ", what, safe != NULL ? safe : "");
    fflush(terminal);
    read = read_line(terminal, out);
    fputc('\n', terminal);
    fflush(terminal);
    tcsetattr(fd, TCSAFLUSH, &before);
    sigprocmask(SIG_SETMASK, &others, NULL);
    free(safe);
    return read;
}

static FILE *open_terminal(void)
{
    return isatty(STDERR_FILENO) ? fopen("/dev/tty", "r+e") : NULL;
}

bool password_ask(const char *user, char out[static PASSWORD_MAX + 1])
{
    FILE *terminal = open_terminal();
    const bool given = terminal != NULL && prompt(terminal, "Password of", user, out);

    if (terminal != NULL)
        fclose(terminal);
    return given;
}

static int ask_twice(struct invocation *i, FILE *terminal, const char *user, char *out)
{
    char again[PASSWORD_MAX + 1];
    bool same;

    if (!prompt(terminal, "New password of", user, out) ||
        !prompt(terminal, "Repeat the password of", user, again))
        return fail(i->output, EXIT_USAGE, "no password, nothing was done");
    same = strcmp(out, again) == 0;
    explicit_bzero(again, sizeof again);
    return same ? EXIT_DONE
                : fail(i->output, EXIT_USAGE,
                       "the two passwords differ, nothing was done");
}

int password_new(struct invocation *i, const char *user,
                 char out[static PASSWORD_MAX + 1])
{
    const char *file = flag_text(i, "password-file", NULL);
    const char *path = file != NULL && strcmp(file, "-") != 0 ? file : NULL;
    FILE *terminal = file == NULL && isatty(STDIN_FILENO) ? open_terminal() : NULL;
    FILE *from = path != NULL ? fopen(path, "re") : stdin;
    int code = EXIT_DONE;

    if (from == NULL)
        return fail(i->output, EXIT_USAGE, "%s: %s", path, strerror(errno));
    if (terminal != NULL)
        code = ask_twice(i, terminal, user, out);
    else if (!read_line(from, out))
        code =
            fail(i->output, EXIT_USAGE,
                 "%s does not begin with a password: a line of UTF-8, %d bytes at most",
                 path != NULL ? path : "stdin", PASSWORD_MAX);
    if (terminal != NULL)
        fclose(terminal);
    if (path != NULL)
        fclose(from);
    return code;
}
