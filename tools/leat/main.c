/* SPDX-License-Identifier: Apache-2.0
 *
 * leat NOUN VERB: find the command, read its flags, run it. */
#include "proto/base/check.h"
#include "proto/base/report.h"
#include "tools/leat/cli/change.h"
#include "tools/leat/cli/command.h"
#include "tools/leat/output/output.h"
#include "tools/leat/output/screen.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/commands.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const struct flag global_flags[] = {
    {'b', "brokers", "HOST:PORT[,...]", "brokers to connect to first (LEAT_BROKERS)",
     false},
    {'P', "profile", "NAME", "settings from this profile (LEAT_PROFILE)", false},
    {'X', "set", "KEY=VALUE", "a setting of the client library", true},
    {'o', "output", "text|json|tsv", "output format (LEAT_OUTPUT)", false},
    {'q', "quiet", NULL, "print only results, errors and warnings about the data", false},
    {0, "timeout", "DURATION", "how long to wait for brokers, default 10s", false},
    {'y', "yes", NULL, "do not ask for confirmation", false},
    {'n', "dry-run", NULL, "show what would be done, and change nothing", false},
    {0, "no-header", NULL, "omit the header line of tables", false},
    {'h', "help", NULL, "show this help", false},
    {0, NULL, NULL, NULL, false},
};

static int read_output(const struct invocation *i, struct output *o)
{
    const char *format = flag_text(i, "output", getenv("LEAT_OUTPUT"));

    if (format == NULL || strcmp(format, "text") == 0)
        o->format = OUTPUT_TEXT;
    else if (strcmp(format, "json") == 0)
        o->format = OUTPUT_JSON;
    else if (strcmp(format, "tsv") == 0)
        o->format = OUTPUT_TSV;
    else
        return fail(o, EXIT_USAGE, "output '%s': choose text, json or tsv", format);
    o->quiet = flag_given(i, "quiet");
    o->header = o->format == OUTPUT_TEXT && !flag_given(i, "no-header");
    return EXIT_DONE;
}

/* Whoever read our output has gone (head): that is no failure, and nobody is left to be
 * told. */
static int finish_output(const struct output *o, int code)
{
    bool written = fflush(stdout) == 0 && !ferror(stdout);

    if (written || screen_is_gone())
        return code;
    return code != EXIT_DONE ? code : fail(o, EXIT_REFUSED, "could not write to stdout");
}

static int run(struct invocation *i, char **words, int count)
{
    struct output output = {.header = true};
    char why[256];
    int code;

    i->output = &output;
    if (invocation_parse(&grammar, i, words, count, why) != EXIT_DONE)
        return fail(&output, EXIT_USAGE, "%s", why);
    if (flag_given(i, "help")) {
        help_print(i->command);
        return finish_output(&output, EXIT_DONE);
    }
    code = read_output(i, &output);
    if (code == EXIT_DONE)
        code = session_open(&i->session, i);
    if (code != EXIT_DONE)
        return code;
    change_announce(i);
    code = i->command->run(i);
    session_close(i->session);
    return finish_output(&output, code);
}

static bool is_word(const char *word, const char *first, const char *second)
{
    return strcmp(word, first) == 0 || strcmp(word, second) == 0;
}

/* Without a command, or with half of one: -h and --help show what there is. */
static bool help_without_command(char **words, int count)
{
    if (count == 0 || is_word(words[0], "--help", "-h")) {
        help_print(NULL);
        return true;
    }
    return count == 2 && is_word(words[1], "--help", "-h") && help_noun(words[0]);
}

/* Whoever starts us may have closed stdin, stdout or stderr. They go on failing: else the
 * next file or connection would get their number, and what is meant for people. */
static void keep_closed(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
}

int main(int argc, char **argv)
{
    static struct invocation invocation;
    struct output plain = {.header = true};
    char **words = argv + 1, why[256];
    int count = argc - 1, taken = 0;

    check_on_failure(report_check);
    keep_closed();
    /* A reader that goes away (head) is found out by the failing write. */
    signal(SIGPIPE, SIG_IGN);
    command_bring_forward(&grammar, words, count);
    if (help_without_command(words, count))
        return count == 0 ? EXIT_USAGE : finish_output(&plain, EXIT_DONE);
    if (strcmp(words[0], "--version") == 0)
        words[0] = "version";
    invocation.command = command_find(&grammar, words, count, &taken, why);
    if (invocation.command == NULL)
        return fail(&plain, EXIT_USAGE, "%s", why);
    return run(&invocation, words + taken, count - taken);
}
