/* SPDX-License-Identifier: Apache-2.0
 *
 * Schemas from a registry with Confluent's API, and their cache. Lookups block in the
 * caller's `get`. A registry belongs to one thread. */
#pragma once

#include "proto/schema/schema_frame.h"

enum {
    REGISTRY_CACHE_BYTES = 8 * 1024 * 1024,
    REGISTRY_CACHE_ENTRIES = 1000,
    REGISTRY_RETRY_MS = 5000, /* for so long a failure is remembered */
    REGISTRY_MISSES_MAX =
        8, /* between two calls of registry_renew, for keys and for values */
    REGISTRY_REFERENCES_MAX = 100,
};

struct registry_response {
    int status;        /* 0: there was none */
    const char *error; /* why not */
    struct bytes body;
};

/* GET of a path below the registry's URL. The response is valid until the next call. */
typedef void registry_get_fn(void *ctx, const char *path, struct registry_response *out);

enum registry_outcome {
    REGISTRY_FOUND,
    REGISTRY_NOT_FOUND, /* or the schema is not valid */
    REGISTRY_POSTPONED, /* after REGISTRY_MISSES_MAX: ask again after registry_renew */
    REGISTRY_FORBIDDEN,
    REGISTRY_UNAVAILABLE, /* no lookup is tried for REGISTRY_RETRY_MS */
};

/* Valid until the next lookup. */
struct registry_result {
    enum registry_outcome outcome;
    const struct schema *schema;
    const char *why; /* unless it was found */
};

struct registry;

struct registry *registry_new(registry_get_fn *get, void *ctx);
void registry_free(struct registry *r); /* NULL is ignored */

/* Tells the time, and allows more misses: any bytes that begin with a zero look like an
 * id. */
void registry_renew(struct registry *r, int64_t now_ms);
struct registry_result registry_find(struct registry *r, const struct schema_id *id,
                                     const char *topic, bool is_key);
/* The newest version of a subject, and its id. */
struct registry_result registry_find_latest(struct registry *r, const char *subject,
                                            int32_t *id);
