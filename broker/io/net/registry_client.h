/* SPDX-License-Identifier: Apache-2.0
 *
 * Blocking requests to a schema registry, for the tool and for the broker's decoder
 * thread. A client belongs to one thread at a time, and holds no descriptor between
 * requests. */
#pragma once

#include "proto/schema/registry.h"

/* Copied. The names are those of the settings, in the broker and in the tool. */
struct registry_settings {
    const char *url; /* schema.registry.url */
    const char
        *user_info; /* schema.registry.basic.auth.user.info; may be NULL or empty */
    const char *ca; /* schema.registry.ssl.ca.location; likewise */
};

struct registry_client;

/* NULL with a sentence that holds no secret. */
struct registry_client *registry_client_new(const struct registry_settings *settings,
                                            char why[static SCHEMA_WHY]);
void registry_client_free(struct registry_client *c); /* NULL is ignored */

/* The requests from now on may take so long together. */
void registry_client_allow(struct registry_client *c, int64_t ms);
/* With the client as `ctx`. */
registry_get_fn registry_client_get;
