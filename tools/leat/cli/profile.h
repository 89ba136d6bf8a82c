/* SPDX-License-Identifier: Apache-2.0
 *
 * Profiles: named sets of settings in ~/.config/leat/profiles.conf (XDG_CONFIG_HOME is
 * obeyed), one [section] each with `key = value` lines; `current = NAME` before the first
 * section says which one is in use. */
#pragma once

#include "tools/leat/output/output.h"

/* As the value of -P or LEAT_PROFILE: not even the current one. No profile has this name.
 */
#define NO_PROFILE "#none"

/* Hand each setting of the profile (NULL: the current one, if any) to `each`. A profile
 * that was named but does not exist is EXIT_NOT_FOUND with a message; a file that cannot
 * be read or does not parse is EXIT_USAGE. */
int profile_each(const struct output *o, const char *name,
                 void (*each)(void *to, const char *key, const char *value), void *to);

/* For commands that can do without profiles: false, with a warning, if there is a file
 * that cannot be read. */
bool profile_is_readable(const struct output *o);

bool profile_is_there(const struct output *o, const char *name);
/* In place of one of this name; `pairs` are key=value. An exit code, with a message. */
int profile_save(const struct output *o, const char *name, const char *const *pairs,
                 size_t count);
