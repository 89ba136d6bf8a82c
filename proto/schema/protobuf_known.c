/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/check.h"
#include "proto/schema/protobuf.h"

enum { KNOWN_FIELDS_MAX = 6 };

/* Fields are numbered from 1. */
struct known_type {
    const char *name;
    enum protobuf_shape shape;
    struct {
        const char *name;
        enum protobuf_kind kind;
        const char *type_name;
        bool is_repeated;
    } fields[KNOWN_FIELDS_MAX];
};

#define GOOGLE "google.protobuf."
#define SCALAR(name, kind)               \
    {                                    \
        name, PROTOBUF_##kind, "", false \
    }
#define TYPED(name, type, is_repeated)                      \
    {                                                       \
        name, PROTOBUF_UNRESOLVED, GOOGLE type, is_repeated \
    }

static const struct known_type known_types[] = {
    {GOOGLE "Timestamp",
     SHAPE_TIMESTAMP,
     {SCALAR("seconds", INT64), SCALAR("nanos", INT32)}},
    {GOOGLE "Duration",
     SHAPE_DURATION,
     {SCALAR("seconds", INT64), SCALAR("nanos", INT32)}},
    {GOOGLE "DoubleValue", SHAPE_WRAPPER, {SCALAR("value", DOUBLE)}},
    {GOOGLE "FloatValue", SHAPE_WRAPPER, {SCALAR("value", FLOAT)}},
    {GOOGLE "Int64Value", SHAPE_WRAPPER, {SCALAR("value", INT64)}},
    {GOOGLE "UInt64Value", SHAPE_WRAPPER, {SCALAR("value", UINT64)}},
    {GOOGLE "Int32Value", SHAPE_WRAPPER, {SCALAR("value", INT32)}},
    {GOOGLE "UInt32Value", SHAPE_WRAPPER, {SCALAR("value", UINT32)}},
    {GOOGLE "BoolValue", SHAPE_WRAPPER, {SCALAR("value", BOOL)}},
    {GOOGLE "StringValue", SHAPE_WRAPPER, {SCALAR("value", STRING)}},
    {GOOGLE "BytesValue", SHAPE_WRAPPER, {SCALAR("value", BYTES)}},
    {GOOGLE "NullValue", SHAPE_NULL, {{0}}},
    {GOOGLE "Struct", SHAPE_WRAPPER, {TYPED("fields", "Struct.FieldsEntry", true)}},
    {GOOGLE "Struct.FieldsEntry",
     SHAPE_MAP_ENTRY,
     {SCALAR("key", STRING), TYPED("value", "Value", false)}},
    {GOOGLE "ListValue", SHAPE_WRAPPER, {TYPED("values", "Value", true)}},
    {GOOGLE "Value",
     SHAPE_WRAPPER,
     {TYPED("null_value", "NullValue", false), SCALAR("number_value", DOUBLE),
      SCALAR("string_value", STRING), SCALAR("bool_value", BOOL),
      TYPED("struct_value", "Struct", false), TYPED("list_value", "ListValue", false)}},
    {GOOGLE "Empty", SHAPE_MESSAGE, {{0}}},
    {GOOGLE "Any", SHAPE_MESSAGE, {SCALAR("type_url", STRING), SCALAR("value", BYTES)}},
    {GOOGLE "FieldMask", SHAPE_MESSAGE, {{"paths", PROTOBUF_STRING, "", true}}},
    {"google.type.Date",
     SHAPE_MESSAGE,
     {SCALAR("year", INT32), SCALAR("month", INT32), SCALAR("day", INT32)}},
    {"google.type.TimeOfDay",
     SHAPE_MESSAGE,
     {SCALAR("hours", INT32), SCALAR("minutes", INT32), SCALAR("seconds", INT32),
      SCALAR("nanos", INT32)}},
    {"google.type.LatLng",
     SHAPE_MESSAGE,
     {SCALAR("latitude", DOUBLE), SCALAR("longitude", DOUBLE)}},
    {"google.type.Money",
     SHAPE_MESSAGE,
     {SCALAR("currency_code", STRING), SCALAR("units", INT64), SCALAR("nanos", INT32)}},
    {"google.type.Decimal", SHAPE_MESSAGE, {SCALAR("value", STRING)}},
    {"confluent.type.Decimal",
     SHAPE_DECIMAL,
     {SCALAR("value", BYTES), SCALAR("precision", UINT32), SCALAR("scale", INT32)}},
};

static void protobuf_add_known_type(struct schema_walk *w, struct schema *s,
                                    const struct known_type *known)
{
    struct protobuf_type *type = walk_alloc(w, s, sizeof *type);

    *type = (struct protobuf_type){.name = bytes_of(known->name), .shape = known->shape};
    while (type->count < KNOWN_FIELDS_MAX && known->fields[type->count].name != NULL)
        type->count++;
    type->fields = walk_alloc(w, s, type->count * sizeof *type->fields);
    for (size_t n = 0; n < type->count; n++)
        type->fields[n] = (struct protobuf_field){
            .number = (int64_t)n + 1,
            .name = bytes_of(known->fields[n].name),
            .label = walk_label(w, s, bytes_of(known->fields[n].name)),
            .type_name = bytes_of(known->fields[n].type_name),
            .kind = known->fields[n].kind,
            .oneof = known->shape == SHAPE_WRAPPER && type->count > 1 ? 0 : -1,
            .is_repeated = known->fields[n].is_repeated,
            .is_proto3 = true};
    CHECK(map_put(&s->types, type->name, type));
}

void protobuf_add_known_types(struct schema_walk *w, struct schema *s)
{
    struct protobuf_type *type;

    for (size_t n = 0; n < sizeof known_types / sizeof *known_types; n++)
        protobuf_add_known_type(w, s, &known_types[n]);
    for (size_t at = 0; (type = map_next(&s->types, &at)) != NULL;)
        protobuf_link_type(w, s, type);
}
