/* SPDX-License-Identifier: Apache-2.0
 *
 * Protobuf descriptors and messages. Only for this folder. */
#pragma once

#include "proto/schema/schema_walk.h"

enum wire_type {
    WIRE_VARINT,
    WIRE_FIXED64,
    WIRE_SIZED,
    WIRE_GROUP,
    WIRE_GROUP_END,
    WIRE_FIXED32
};

/* One field as it is sent. */
struct wire_field {
    uint32_t number;
    enum wire_type type;
    uint64_t value;    /* of a varint or a fixed */
    struct bytes data; /* of a sized field, or inside a group */
};

/* Removes the next field from `rest`. False at the end, or if the walk has failed. */
bool wire_next(struct schema_walk *w, struct bytes *rest, struct wire_field *out);
/* The same for a value without a tag, of the type in `out`, as in a packed field. */
bool wire_next_value(struct schema_walk *w, struct bytes *rest, struct wire_field *out);

/* The numbers of FieldDescriptorProto.Type. */
enum protobuf_kind {
    PROTOBUF_UNRESOLVED,
    PROTOBUF_DOUBLE,
    PROTOBUF_FLOAT,
    PROTOBUF_INT64,
    PROTOBUF_UINT64,
    PROTOBUF_INT32,
    PROTOBUF_FIXED64,
    PROTOBUF_FIXED32,
    PROTOBUF_BOOL,
    PROTOBUF_STRING,
    PROTOBUF_GROUP,
    PROTOBUF_MESSAGE,
    PROTOBUF_BYTES,
    PROTOBUF_UINT32,
    PROTOBUF_ENUM,
    PROTOBUF_SFIXED32,
    PROTOBUF_SFIXED64,
    PROTOBUF_SINT32,
    PROTOBUF_SINT64,
};

enum wire_type protobuf_wire_type(enum protobuf_kind kind);

/* How a type looks in JSON. */
enum protobuf_shape {
    SHAPE_MESSAGE,
    SHAPE_ENUM,
    SHAPE_MAP_ENTRY,
    SHAPE_WRAPPER, /* as the field that is set */
    SHAPE_TIMESTAMP,
    SHAPE_DURATION,
    SHAPE_DECIMAL,
    SHAPE_NULL,
};

/* Also an enum's value. */
struct protobuf_field {
    int64_t number;
    struct bytes name, json_name, label, type_name;
    enum protobuf_kind kind;
    const struct protobuf_type *type; /* NULL: a scalar, or a type that is not known */
    int64_t oneof;                    /* -1: none */
    uint32_t slot; /* its index, or that of the first field of its oneof */
    bool is_repeated, is_required;
    bool is_proto3;
    bool has_zero; /* it is shown when absent: as its zero, or empty */
};

struct protobuf_type {
    struct bytes name;
    enum protobuf_shape shape;
    struct protobuf_field *fields; /* by number; a map entry has exactly 1 and 2 */
    size_t count;
    uint32_t *zeros; /* the indexes of the fields with has_zero */
    size_t zero_count;
    struct protobuf_type **nested; /* messages, in the order of the file */
    size_t nested_count;
};

/* NULL if there is none. */
const struct protobuf_field *protobuf_field_of(const struct protobuf_type *type,
                                               int64_t number);

/* protobuf_known.c: the types that clients import without registering them. */
void protobuf_add_known_types(struct schema_walk *w, struct schema *s);
/* Resolves the types of its fields, and sets `slot`, `has_zero` and `zeros`. */
void protobuf_link_type(struct schema_walk *w, struct schema *s,
                        struct protobuf_type *type);
/* `file` is a FileDescriptorProto that lives as long as the schema. Sets s->file. */
bool protobuf_parse(struct schema_walk *w, struct schema *s, struct bytes file);
bool protobuf_decode(struct schema_walk *w, const struct protobuf_type *type,
                     struct bytes data);
/* `json` is valid. */
bool protobuf_encode(struct schema_walk *w, const struct protobuf_type *type,
                     struct bytes json);
