/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/output/terminal.h"

#include "proto/base/memory.h"
#include "tools/leat/output/exit_code.h"
#include "tools/leat/output/screen.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

enum { ROWS_USUAL = 24, SEQUENCE_WAIT_MS = 50, SEQUENCE_MAX = 16 };

/* The alternate screen, without a cursor and without line wrapping; and back. */
static const char enter_codes[] = "\033[?1049h\033[?25l\033[?7l";
static const char leave_codes[] = "\033[m\033[?7h\033[?25h\033[?1049l";

static struct termios original_modes;
static volatile sig_atomic_t is_entered, wants_suspend, has_resumed, has_resized;
/* The signals behind those flags are blocked except while waiting, with this mask. */
static sigset_t waiting_mask;
static char *painted; /* the frame on the screen; NULL: not known */

bool terminal_is_interactive(void)
{
    const char *type = getenv("TERM");

    return screen_is(STDOUT_FILENO) && isatty(STDIN_FILENO) && type != NULL &&
           type[0] != '\0' && strcmp(type, "dumb") != 0;
}

bool terminal_has_unicode(void)
{
    static const char *const names[] = {"LC_ALL", "LC_CTYPE", "LANG"};

    for (size_t n = 0; n < sizeof names / sizeof names[0]; n++) {
        const char *locale = getenv(names[n]);

        if (locale != NULL && locale[0] != '\0')
            return strcasestr(locale, "utf-8") != NULL ||
                   strcasestr(locale, "utf8") != NULL;
    }
    return false;
}

/* ---- modes and signals ---- */

static void terminal_write(const char *text, size_t len)
{
    while (len > 0) {
        const ssize_t n = write(STDOUT_FILENO, text, len);

        if (n < 0 && errno != EINTR)
            return;
        text += n > 0 ? n : 0;
        len -= n > 0 ? (size_t)n : 0;
    }
}

/* In the background, tcsetattr stops the process until it is in the foreground. */
static bool terminal_enter(void)
{
    struct termios modes = original_modes;

    modes.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    modes.c_iflag &= ~(tcflag_t)IXON;
    modes.c_cc[VMIN] = 1;
    modes.c_cc[VTIME] = 0;
    if (tcsetattr(STDIN_FILENO, TCSANOW, &modes) != 0)
        return false;
    is_entered = 1;
    terminal_write(enter_codes, sizeof enter_codes - 1);
    return true;
}

/* Safe in a signal handler. */
static void terminal_leave(void)
{
    if (!is_entered)
        return;
    terminal_write(leave_codes, sizeof leave_codes - 1);
    tcsetattr(STDIN_FILENO, TCSANOW, &original_modes);
    is_entered = 0;
}

static void terminal_on_fatal_signal(int number)
{
    terminal_leave();
    if (number == SIGINT || number == SIGTERM)
        _exit(EXIT_INTERRUPTED);
    signal(number, SIG_DFL);
    raise(number);
}

static void terminal_on_job_signal(int number)
{
    if (number == SIGTSTP)
        wants_suspend = 1;
    else if (number == SIGCONT)
        has_resumed = 1;
    else
        has_resized = 1;
}

/* A signal that the parent ignores stays ignored. */
static void terminal_catch(int number, void (*handler)(int))
{
    const struct sigaction action = {.sa_handler = handler};
    struct sigaction before;

    if (sigaction(number, NULL, &before) == 0 && before.sa_handler != SIG_IGN)
        sigaction(number, &action, NULL);
}

bool terminal_open(void)
{
    static const int fatal[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGILL,  SIGTRAP, SIGABRT,
                                SIGBUS,  SIGFPE,  SIGUSR1, SIGSEGV, SIGUSR2, SIGALRM,
                                SIGTERM, SIGXCPU, SIGXFSZ, SIGSYS};
    static const int job[] = {SIGTSTP, SIGCONT, SIGWINCH};
    sigset_t deferred;

    /* tcdrain waits for the foreground: until then the modes are the shell's. */
    if (tcdrain(STDIN_FILENO) != 0 || tcgetattr(STDIN_FILENO, &original_modes) != 0)
        return false;
    sigemptyset(&deferred);
    for (size_t n = 0; n < sizeof job / sizeof job[0]; n++) {
        sigaddset(&deferred, job[n]);
        terminal_catch(job[n], terminal_on_job_signal);
    }
    pthread_sigmask(SIG_BLOCK, &deferred, &waiting_mask);
    for (size_t n = 0; n < sizeof fatal / sizeof fatal[0]; n++)
        terminal_catch(fatal[n], terminal_on_fatal_signal);
    atexit(terminal_leave);
    return terminal_enter();
}

static void terminal_forget_frame(void)
{
    free(painted);
    painted = NULL;
}

void terminal_close(void)
{
    terminal_leave();
    terminal_forget_frame();
}

/* Returns when the process continues. */
static void terminal_suspend(void)
{
    sigset_t before;

    terminal_leave();
    signal(SIGTSTP, SIG_DFL);
    raise(SIGTSTP);
    pthread_sigmask(SIG_SETMASK, &waiting_mask, &before);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    terminal_catch(SIGTSTP, terminal_on_job_signal);
}

static void terminal_handle_job_signals(void)
{
    if (wants_suspend)
        terminal_suspend();
    if (wants_suspend || has_resumed)
        terminal_enter();
    if (wants_suspend || has_resumed || has_resized)
        terminal_forget_frame();
    wants_suspend = has_resumed = has_resized = 0;
}

size_t terminal_rows(void)
{
    struct winsize size;

    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0 ? size.ws_row
                                                                           : ROWS_USUAL;
}

/* ---- keys ---- */

/* -1 if none follows at once. */
static int terminal_next_byte(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    unsigned char byte;

    return poll(&input, 1, SEQUENCE_WAIT_MS) == 1 && read(STDIN_FILENO, &byte, 1) == 1
               ? byte
               : -1;
}

/* What follows an ESC. */
static int terminal_read_sequence(void)
{
    static const struct {
        const char *codes;
        enum terminal_key key;
    } known[] = {
        {"A", KEY_UP},       {"B", KEY_DOWN}, {"C", KEY_RIGHT},    {"D", KEY_LEFT},
        {"H", KEY_HOME},     {"F", KEY_END},  {"1~", KEY_HOME},    {"4~", KEY_END},
        {"7~", KEY_HOME},    {"8~", KEY_END}, {"5~", KEY_PAGE_UP}, {"6~", KEY_PAGE_DOWN},
        {"Z", KEY_BACK_TAB},
    };
    char codes[SEQUENCE_MAX + 1] = "";
    int byte = terminal_next_byte();

    if (byte != '[' && byte != 'O')
        return KEY_ESCAPE;
    for (size_t len = 0; len < SEQUENCE_MAX && (byte = terminal_next_byte()) >= 0;) {
        codes[len++] = (char)byte;
        if (byte >= '@')
            break;
    }
    for (size_t n = 0; n < sizeof known / sizeof known[0]; n++)
        if (strcmp(codes, known[n].codes) == 0)
            return (int)known[n].key;
    return KEY_NONE;
}

int terminal_read_key(int wake_fd, int timeout_ms)
{
    struct pollfd fds[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                           {.fd = wake_fd, .events = POLLIN}};
    const struct timespec limit = {timeout_ms / 1000, timeout_ms % 1000 * 1000000L};
    const int ready = ppoll(fds, 2, &limit, &waiting_mask);
    unsigned char byte;

    terminal_handle_job_signals();
    if (ready <= 0 || fds[0].revents == 0)
        return KEY_NONE;
    if (read(STDIN_FILENO, &byte, 1) != 1)
        return KEY_HANGUP;
    return byte == KEY_ESCAPE ? terminal_read_sequence() : byte;
}

/* ---- painting ---- */

void terminal_paint(const char *frame)
{
    const char *old = painted != NULL ? painted : "", *line = frame;
    char *codes = NULL;
    size_t size = 0;
    FILE *to = open_memstream(&codes, &size);

    if (to == NULL)
        return;
    if (painted == NULL)
        fputs("\033[2J", to);
    for (size_t row = 1; *line != '\0' || *old != '\0'; row++) {
        const size_t len = strcspn(line, "\n"), old_len = strcspn(old, "\n");

        if (len != old_len || memcmp(line, old, len) != 0)
            fprintf(to, "\033[%zuH\033[K%.*s", row, (int)len, line);
        line += len + (line[len] != '\0');
        old += old_len + (old[old_len] != '\0');
    }
    if (fclose(to) == 0)
        terminal_write(codes, size);
    free(codes);
    free(painted);
    painted = must_text(frame);
}
