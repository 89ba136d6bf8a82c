/* SPDX-License-Identifier: Apache-2.0
 *
 * Nobody could log in to a new cluster to make its first user. So that one stands in a
 * file, as keys of a password (proto/auth/scram_line.h), and becomes a record of the
 * metadata log with the first ones. Afterwards the file means nothing any more. */
#pragma once

#include "broker/core/metadata/change.h"

struct config;

struct first_users {
    struct arena arena;
    struct change change; /* its records */
};

/* INVALID_CONFIG with a sentence. */
STATUS_MUST_CHECK enum status first_users_read(struct first_users *u, const char *path,
                                               char why[static 256]);
/* As the settings say, for the broker with this data directory. False, and the log says
 * why, when a new cluster would have other users than it should; once the broker has
 * voted the file does not matter any more, and may be gone. */
bool first_users_open(struct first_users *u, const struct config *config,
                      const char *data);
void first_users_release(struct first_users *u);
