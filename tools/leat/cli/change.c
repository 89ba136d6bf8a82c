/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/cli/change.h"

#include "proto/base/check.h"
#include "tools/leat/cli/session.h"
#include "tools/leat/output/screen.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PLAN_BYTES = 2048, NAMES_SHOWN = 4 };

void change_announce(const struct invocation *i)
{
    char cluster[SESSION_CLUSTER_BYTES];

    if (i->command->changes & CHANGES_CLUSTER && change_is_dry_run(i))
        say(i->output, "dry run on %s", session_cluster(i->session, cluster));
}

bool change_is_dry_run(const struct invocation *i)
{
    CHECK(i->command->changes != CHANGES_NOTHING);
    return flag_given(i, "dry-run");
}

bool change_stops_at_plan(const struct invocation *i, const char *plan, ...)
{
    char text[PLAN_BYTES];
    va_list args;

    if (!change_is_dry_run(i))
        return false;
    va_start(args, plan);
    vsnprintf(text, sizeof text, plan, args);
    va_end(args);
    say(i->output, "would: %s", text);
    return true;
}

static bool change_ask(const char *question)
{
    char *safe = screen_text(question), answer[16];

    (void)fprintf(stderr, "%s. Continue? [y/N] ", safe != NULL ? safe : "");
    free(safe);
    return fgets(answer, sizeof answer, stdin) != NULL &&
           (strcmp(answer, "y\n") == 0 || strcmp(answer, "yes\n") == 0);
}

bool change_can_ask(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

int change_confirm(const struct invocation *i, bool *go, const char *plan, ...)
{
    char text[PLAN_BYTES], cluster[SESSION_CLUSTER_BYTES];
    char question[sizeof text + sizeof cluster + 8];
    va_list args;

    va_start(args, plan);
    vsnprintf(text, sizeof text, plan, args);
    va_end(args);
    *go = false;
    if (change_stops_at_plan(i, "%s", text))
        return EXIT_DONE;
    *go = flag_given(i, "yes");
    if (*go)
        return EXIT_DONE;
    if (i->command->changes & CHANGES_CLUSTER)
        snprintf(question, sizeof question, "on %s: %s",
                 session_cluster(i->session, cluster), text);
    else
        snprintf(question, sizeof question, "%s", text);
    if (!change_can_ask())
        return fail(i->output, EXIT_USAGE, "%s: not a terminal: pass -y to confirm",
                    question);
    *go = change_ask(question);
    return *go ? EXIT_DONE : fail(i->output, EXIT_USAGE, "nothing was done");
}

const char *change_names(const struct invocation *i, char out[static CHANGE_NAMES_BYTES])
{
    size_t len = 0;

    out[0] = '\0';
    for (unsigned n = 0; n < i->argument_count && n < NAMES_SHOWN; n++)
        len += (size_t)snprintf(out + len, CHANGE_NAMES_BYTES - len, "%s%.110s",
                                n > 0 ? ", " : "", i->arguments[n]);
    if (i->argument_count > NAMES_SHOWN)
        snprintf(out + len, CHANGE_NAMES_BYTES - len, " and %u more",
                 i->argument_count - NAMES_SHOWN);
    return out;
}
