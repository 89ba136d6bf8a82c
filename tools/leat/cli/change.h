/* SPDX-License-Identifier: Apache-2.0
 *
 * The step before a command changes something: it names the cluster, asks, and stops a
 * dry run. Only commands whose row declares a change may call it. During a dry run the
 * session's client is read-only, so a command that skips the step fails instead of
 * acting.
 *
 * A plan says what is changed and how much: "delete orders with 12 records". */
#pragma once

#include "tools/leat/cli/command.h"

/* Runs before every command. Names the cluster of a dry run. */
void change_announce(const struct invocation *i);

/* For a change that the broker can validate without making it. */
bool change_is_dry_run(const struct invocation *i);
/* For a change without a question. True after printing the plan of a dry run. */
bool change_stops_at_plan(const struct invocation *i, const char *plan, ...)
    __attribute__((format(printf, 2, 3)));
/* Whether there is a terminal for a question. */
bool change_can_ask(void);
/* For a destructive change: `*go` is set after -y, or a yes on the terminal. Otherwise it
 * returns EXIT_DONE for a dry run, and EXIT_USAGE with a message. */
int change_confirm(const struct invocation *i, bool *go, const char *plan, ...)
    __attribute__((format(printf, 3, 4)));

enum { CHANGE_NAMES_BYTES = 512 };

/* The command's arguments for a plan: "a, b, c and 4 more". */
const char *change_names(const struct invocation *i, char out[static CHANGE_NAMES_BYTES]);
