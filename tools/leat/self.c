/* SPDX-License-Identifier: Apache-2.0
 *
 * What the tool says about itself: help, man page, version. */
#include "tools/leat/output/output.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/commands.h"

#include <stdio.h>
#include <string.h>

int run_help(struct invocation *i)
{
    const struct command *command;
    char why[256], *words[2];
    int taken;

    if (flag_given(i, "json")) {
        help_json();
        return EXIT_DONE;
    }
    if (i->argument_count == 0) {
        help_print(NULL);
        return EXIT_DONE;
    }
    for (unsigned n = 0; n < i->argument_count; n++)
        words[n] = (char *)i->arguments[n];
    command = command_find(&grammar, words, (int)i->argument_count, &taken, why);
    if (command != NULL) {
        help_print(command);
        return EXIT_DONE;
    }
    if (i->argument_count == 1 && help_noun(i->arguments[0]))
        return EXIT_DONE;
    return fail(i->output, EXIT_USAGE, "%s", why);
}

int run_man(struct invocation *i)
{
    (void)i;
    help_man();
    return EXIT_DONE;
}

int run_version(struct invocation *i)
{
    if (i->output->format == OUTPUT_JSON)
        printf("{\"tool\":\"%s\",\"library\":\"%s\"}\n", LEAT_VERSION, leat_version());
    else
        printf("leat %s, libleat %s\n", LEAT_VERSION, leat_version());
    return EXIT_DONE;
}
