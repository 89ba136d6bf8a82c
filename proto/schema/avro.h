/* SPDX-License-Identifier: Apache-2.0
 *
 * Avro schemas and data, by version 1.12 of the specification. Only for schema.c. */
#pragma once

#include "proto/schema/schema_walk.h"

enum avro_kind {
    AVRO_NULL = 1,
    AVRO_BOOLEAN,
    AVRO_INT,
    AVRO_LONG,
    AVRO_FLOAT,
    AVRO_DOUBLE,
    AVRO_BYTES,
    AVRO_STRING,
    AVRO_RECORD,
    AVRO_ENUM,
    AVRO_FIXED,
    AVRO_ARRAY,
    AVRO_MAP,
    AVRO_UNION,
};

enum avro_logical {
    AVRO_PLAIN,
    AVRO_DECIMAL,
    AVRO_UUID,
    AVRO_DATE,
    AVRO_TIME,
    AVRO_TIMESTAMP,
    AVRO_LOCAL_TIMESTAMP,
};

/* A record's field, an enum's symbol or a union's branch. */
struct avro_member {
    struct bytes name, label;     /* not of a branch; label: walk_label */
    const struct avro_type *type; /* not of a symbol */
    struct bytes fallback;        /* a field's default, as JSON; may be empty */
};

struct avro_type {
    enum avro_kind kind;
    enum avro_logical logical;
    struct bytes name; /* the full name, or that of the kind */
    struct avro_member *members;
    size_t count;                  /* of members, or a fixed's bytes */
    const struct avro_type *items; /* of an array or a map */
    int64_t scale; /* digits after the point: of a decimal, or of a time's seconds */
    int64_t per_second, precision;
};

/* `json` is valid, and lives as long as the schema. Sets s->avro. */
bool avro_parse(struct schema_walk *w, struct schema *s, struct bytes json);
bool avro_decode(struct schema_walk *w, const struct avro_type *type, struct bytes data);
/* `json` is valid. */
bool avro_encode(struct schema_walk *w, const struct avro_type *type, struct bytes json);
