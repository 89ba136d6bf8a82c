/* SPDX-License-Identifier: Apache-2.0
 *
 * A cluster's own authority: it signs itself, and then a certificate for each broker.
 * Its key is needed for nothing else and can be kept elsewhere. */
#pragma once

#include "tools/leat/cli/command.h"

struct authority;

/* What to write into files: PEM, to be freed by pair_release, which forgets the key. */
struct pair {
    char *certificate, *key;
};
void pair_release(struct pair *p);

/* NULL without memory. Valid for ten years from now. */
struct authority *authority_new(const char *name, struct pair *out);
/* From the files that it was written to. NULL: there is none, or the key is another's. */
struct authority *authority_open(const char *certificate, const char *key);
void authority_free(struct authority *a); /* NULL is fine */

/* A broker's certificate, for `host` (a name or an address) and for this machine by
 * itself, so that it can be asked on the spot. As long as that of the authority. */
bool authority_sign(const struct authority *a, const char *host, struct pair *out);
