/* SPDX-License-Identifier: Apache-2.0
 *
 * A data directory that lasts as long as its broker: for trying things out, and for
 * tests. Whatever ends the broker, a crash and kill -9 included, takes the directory with
 * it: a small process of its own, which holds nothing but the end of a pipe, waits for
 * that and removes it.
 *
 * In memory it lies in a file system that keeps nothing on a disk (tmpfs). When that is
 * full the broker does what it does on a full disk. */
#pragma once

#include <stdbool.h>

struct config;

/* What the setting `data` says for it. */
#define DATA_IN_MEMORY ":memory:"

/* Where the data are to be: as the settings say, or, where these or `dev` ask for it, in
 * a new directory, `*made` then, which the caller frees. In memory the settings change,
 * too: small journals, no reserve, no ring for what takes no time, unless they say
 * something else. NULL, and the log says why. Before there are threads. */
const char *temporary_or_not(struct config *config, bool dev, char **made);
/* Such a directory; the caller frees the path. NULL with a sentence. */
char *temporary_new(bool in_memory, char why[static 160]);
/* Now, rather than a moment after the process has ended. */
void temporary_remove(const char *path);
