/* SPDX-License-Identifier: Apache-2.0
 *
 * The state of one pass over a schema or a record. The first failure is kept, and the
 * functions that report or find one return false. */
#pragma once

#include "proto/schema/schema.h"

struct schema_walk {
    struct writer *out; /* NULL while a schema is parsed */
    size_t out_end;     /* the length that `out` may reach */
    size_t out_max;
    struct writer scratch; /* for the content of one JSON string */
    struct writer stack;   /* each open record's fields */
    uint64_t work_left;    /* of an encoder, in bytes of JSON that it passes over */
    unsigned depth;
    struct bytes field; /* the innermost one, for messages */
    bool has_failed;
    bool
        is_exhausted; /* the failure is a limit, so no other branch of a union is tried */
    char *why;
};

bool walk_fail(struct schema_walk *w, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Fails with "expected WHAT, found VALUE". */
bool walk_fail_expecting(struct schema_walk *w, const char *what, struct bytes value);
/* Goes one level deeper; the caller decrements `depth` if it succeeds. */
bool walk_enter(struct schema_walk *w);
/* Whether `bytes` more fit into the output. */
bool walk_has_room(struct schema_walk *w, size_t bytes);
bool walk_spend(struct schema_walk *w, size_t work);
/* Grows `stack`, which may move, and may take as much as the output. */
bool walk_push_zeros(struct schema_walk *w, size_t bytes);

/* Zeroed, never NULL. Past SCHEMA_MEMORY_MAX it fails the walk. */
void *walk_alloc(struct schema_walk *w, struct schema *s, size_t size);
/* The same; `*count` becomes 0 if they do not fit. */
void *walk_alloc_array(struct schema_walk *w, struct schema *s, size_t *count,
                       size_t size);
/* "scope.name", or "name" for an empty scope, in the schema's memory. */
struct bytes walk_full_name(struct schema_walk *w, struct schema *s, struct bytes scope,
                            struct bytes name);
/* The name in quotes and a colon, in the schema's memory. */
struct bytes walk_label(struct schema_walk *w, struct schema *s, struct bytes name);

/* For "%.*s" in messages. */
#define WALK_SHOWN(text)                      \
    (int)((text).len < 60 ? (text).len : 60), \
        (text).len > 0 ? (const char *)(text).data : ""
