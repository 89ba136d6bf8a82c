/* SPDX-License-Identifier: Apache-2.0
 *
 * leat dev: a broker that is there for one command, or for one shell. It keeps everything
 * in memory, and when the command ends, or we do, it is gone without a trace. */
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/command.h"
#include "tools/leat/cli/profile.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/output/output.h"
#include "tools/leat/cmd/run.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { ADDRESS = 64, BROKER_FLAGS = 16, SIGNALLED = 128, NOT_FOUND = 127 };

/* Names under which programs look for their brokers. */
static const char *const variables[] = {"LEAT_BROKERS", "BOOTSTRAP_SERVERS",
                                        "KAFKA_BOOTSTRAP_SERVERS"};

/* ---- the broker ----------------------------------------------------------------------
 */

/* leatd lies where this one does, or where programs lie. Ordinary users have no sbin in
 * their PATH. */
static void become_broker(char *const *arguments)
{
    static const char *const places[] = {"leatd", "../sbin/leatd",
                                         "../../broker/io/leatd"};
    char self[PATH_MAX], path[PATH_MAX + 32];
    const ssize_t len = readlink("/proc/self/exe", self, sizeof self - 1);

    if (len > 0) {
        self[len] = '\0';
        *strrchr(self, '/') = '\0';
        for (size_t n = 0; n < sizeof places / sizeof places[0]; n++) {
            snprintf(path, sizeof path, "%s/%s", self, places[n]);
            execv(path, arguments);
        }
    }
    execvp("leatd", arguments);
    fprintf(stderr, "leat: leatd was not found, neither next to leat nor in PATH\n");
    _exit(NOT_FOUND);
}

/* ^C is for the command. */
static void run_broker(const struct invocation *i, int ready_fd, pid_t parent)
{
    char descriptor[16];
    const char *arguments[BROKER_FLAGS + 2 * FLAGS_MAX] = {
        "leatd",
        "--data",
        ":memory:",
        "--listen",
        "127.0.0.1:0",
        "--http.listen",
        "",
        "--log.level",
        "warn",
        "--ready-fd",
        descriptor,
        "--set",
        "group.initial.rebalance.delay.ms=0", /* a test's first consumer is alone */
        "--set",
        "audit.log.file=/dev/null", /* log.level does not apply to it */
    };
    size_t count = 15;

    for (unsigned n = 0; flag_nth(i, "config", n) != NULL; n++) {
        arguments[count++] = "--set";
        arguments[count++] = flag_nth(i, "config", n);
    }
    snprintf(descriptor, sizeof descriptor, "%d", ready_fd);
    setsid();
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent)
        _exit(0);
    dup2(open("/dev/null", O_WRONLY), STDOUT_FILENO);
    become_broker((char *const *)(uintptr_t)arguments);
}

/* Its address comes once it serves; if it does not, it has said why. */
static pid_t start_broker(const struct invocation *i, char address[static ADDRESS])
{
    const pid_t self = getpid();
    size_t len = 0;
    int ends[2];
    ssize_t n;
    pid_t pid;

    if (pipe(ends) != 0)
        return -1;
    pid = fork();
    if (pid == 0) {
        close(ends[0]);
        run_broker(i, ends[1], self);
    }
    close(ends[1]);
    while (pid > 0 && len < ADDRESS - 1 &&
           ((n = read(ends[0], address + len, ADDRESS - 1 - len)) > 0 ||
            (n < 0 && errno == EINTR)))
        len += n > 0 ? (size_t)n : 0;
    close(ends[0]);
    address[len] = '\0';
    address[strcspn(address, "\n")] = '\0';
    return pid;
}

/* ---- the command ---------------------------------------------------------------------
 */

static int wait_for(pid_t pid)
{
    int status;

    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return EXIT_REFUSED;
    return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNALLED + WTERMSIG(status);
}

static int run_command(const struct invocation *i, const char *address)
{
    const char *shell = getenv("SHELL");
    const char *arguments[sizeof i->arguments / sizeof i->arguments[0] + 1] = {
        shell != NULL ? shell : "/bin/sh"};
    pid_t pid;

    memcpy(arguments, i->arguments, i->argument_count * sizeof *arguments);
    if (i->argument_count == 0)
        say(i->output, "a broker listens on %s until this shell exits", address);
    for (size_t n = 0; n < sizeof variables / sizeof variables[0]; n++)
        setenv(variables[n], address, 1);
    setenv("LEAT_PROFILE", NO_PROFILE, 1); /* its TLS or login is for another cluster */
    pid = fork();
    if (pid == 0) {
        signal(SIGPIPE, SIG_DFL);
        execvp(arguments[0], (char *const *)(uintptr_t)arguments);
        fprintf(stderr, "leat: %s: %s\n", arguments[0], strerror(errno));
        _exit(NOT_FOUND);
    }
    /* Who is at the terminal speaks to the command. */
    signal(SIGINT, SIG_IGN);
    signal(SIGQUIT, SIG_IGN);
    return pid > 0 ? wait_for(pid)
                   : fail(i->output, EXIT_REFUSED, "cannot start a process");
}

int run_dev(struct invocation *i)
{
    char address[ADDRESS] = "";
    pid_t broker;
    int code;

    if (change_stops_at_plan(i, "start a temporary broker and run the command"))
        return EXIT_DONE;
    broker = start_broker(i, address);
    if (broker < 0)
        return fail(i->output, EXIT_REFUSED, "cannot start a process");
    if (address[0] == '\0') {
        wait_for(broker);
        return fail(i->output, EXIT_REFUSED, "the broker did not start");
    }
    code = run_command(i, address);
    kill(broker, SIGTERM);
    wait_for(broker);
    return code;
}
