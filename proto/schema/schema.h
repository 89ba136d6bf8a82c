/* SPDX-License-Identifier: Apache-2.0
 *
 * A parsed schema, and the conversion between its binary form and JSON, as described in
 * docs/develop/schema-registry.md. Schemas and data are untrusted: memory, depth and
 * output are bounded. A function that returns false has put a sentence into `why`. */
#pragma once

#include "proto/base/arena.h"
#include "proto/base/map.h"

enum schema_format { SCHEMA_AVRO = 1, SCHEMA_PROTOBUF, SCHEMA_JSON };

enum {
    SCHEMA_WHY = 320,
    SCHEMA_DEPTH_MAX = 100,              /* of a schema, and of a record */
    SCHEMA_TEXT_MAX = 1024 * 1024,       /* of one document or file */
    SCHEMA_MEMORY_MAX = 4 * 1024 * 1024, /* of a parsed schema with its references */
    SCHEMA_NAME_MAX = 1024,              /* with its namespace */
};

struct avro_type;
struct protobuf_type;

struct schema {
    enum schema_format format;
    struct arena arena;
    struct map types; /* by full name */
    /* Of the document that was added last. */
    const struct avro_type *avro;
    struct bytes properties;          /* of a JSON Schema; empty if it has none */
    const struct protobuf_type *file; /* its `nested` are the top-level messages */
};

/* "avro", "protobuf" or "json". */
const char *schema_format_name(enum schema_format format);

struct schema *schema_new(enum schema_format format);
void schema_free(struct schema *s); /* NULL is ignored */
/* Adds a document after those that it refers to: JSON, or a FileDescriptorProto. It is
 * copied. After a failure the schema may only be freed. */
bool schema_add(struct schema *s, struct bytes document, char why[static SCHEMA_WHY]);
/* From a file with an Avro schema, a JSON Schema or a FileDescriptorSet. NULL with `why`.
 */
struct schema *schema_from_file(struct bytes content, char why[static SCHEMA_WHY]);

/* A Protobuf message, by its indexes in the last file and in each enclosing message. */
struct message_path {
    uint32_t count;
    uint32_t at[SCHEMA_DEPTH_MAX];
};

/* `name` is a full name, or its end after a dot; NULL: the first message. */
bool schema_find_message(const struct schema *s, const char *name,
                         struct message_path *out, char why[static SCHEMA_WHY]);

/* Both append at most `bytes_max` to `out`, or nothing if they fail. Only Protobuf uses
 * `path`. */
bool schema_decode(const struct schema *s, const struct message_path *path,
                   struct bytes data, size_t bytes_max, struct writer *out,
                   char why[static SCHEMA_WHY]);
bool schema_encode(const struct schema *s, const struct message_path *path,
                   struct bytes json, size_t bytes_max, struct writer *out,
                   char why[static SCHEMA_WHY]);
