/* SPDX-License-Identifier: Apache-2.0
 *
 * What `leat cluster format` and `leat broker add` share. Failures come with a message.
 */
#pragma once

#include "tools/leat/cli/command.h"

enum { MEMBER_HOST_BYTES = 256 };

/* A broker as the command line names it. */
struct member {
    long id;
    char host[MEMBER_HOST_BYTES];
    long port;
};

/* From ID@HOST:PORT. */
bool member_parse(struct invocation *i, const char *text, struct member *m);
/* Whether only this machine reaches the host. */
bool member_is_loopback(const char *host);

/* A new random secret, in a file that must not exist. */
bool cluster_secret_write(struct invocation *i, const char *path);
