/* SPDX-License-Identifier: Apache-2.0
 *
 * Passwords come from a prompt that does not show them, from a file, or from stdin; never
 * from the command line, which every user of the machine can read. */
#pragma once

#include "tools/leat/cli/command.h"
#include "tools/leat/output/output.h"

enum { PASSWORD_MAX = 1024 };

/* The new password of `user`: the first line of --password-file, or of stdin if that is
 * no terminal; else asked for, twice. EXIT_USAGE with a message if there is none. */
int password_new(struct invocation *i, const char *user,
                 char out[static PASSWORD_MAX + 1]);

/* The password of `user`, asked for at the terminal even if stdin is something else.
 * False if there is none to ask at. */
bool password_ask(const char *user, char out[static PASSWORD_MAX + 1]);
