/* SPDX-License-Identifier: Apache-2.0
 *
 * The command table, and the commands that are read from it. */
#pragma once

#include "tools/leat/cli/command.h"

/* All commands, in the order of the help; the last row has noun NULL. */
extern const struct command commands[];
/* Flags that every command takes, the last with name NULL. */
extern const struct flag global_flags[];

extern const struct grammar grammar; /* both */

void help_print(const struct command *command); /* NULL: the overview */
bool help_noun(const char *noun);               /* its verbs; false: it has none */
void help_json(void);
void help_man(void);

int run_completion(struct invocation *i);
int run_complete(struct invocation *i);
int run_help(struct invocation *i);
int run_man(struct invocation *i);
int run_version(struct invocation *i);
