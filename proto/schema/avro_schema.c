/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/check.h"
#include "proto/json/json_text.h"
#include "proto/schema/avro.h"
#include "proto/schema/schema_value.h"

#include <string.h>

enum attribute {
    TYPE,
    NAME,
    NAMESPACE,
    FIELDS,
    SYMBOLS,
    ITEMS,
    VALUES,
    SIZE,
    DEFAULT,
    LOGICAL,
    SCALE,
    PRECISION,
    ATTRIBUTES
};

static const char *const attribute_names[ATTRIBUTES] = {
    "type",   "name", "namespace", "fields",      "symbols", "items",
    "values", "size", "default",   "logicalType", "scale",   "precision"};

static const char *const kind_names[] = {"",      "null",   "boolean", "int",    "long",
                                         "float", "double", "bytes",   "string", "record",
                                         "enum",  "fixed",  "array",   "map"};

static const struct {
    const char *name;
    enum avro_kind kind;
    enum avro_logical logical;
    int64_t digits;
} logical_types[] = {
    {"decimal", AVRO_BYTES, AVRO_DECIMAL, 0},
    {"decimal", AVRO_FIXED, AVRO_DECIMAL, 0},
    {"uuid", AVRO_FIXED, AVRO_UUID, 0},
    {"date", AVRO_INT, AVRO_DATE, 0},
    {"time-millis", AVRO_INT, AVRO_TIME, 3},
    {"time-micros", AVRO_LONG, AVRO_TIME, 6},
    {"timestamp-millis", AVRO_LONG, AVRO_TIMESTAMP, 3},
    {"timestamp-micros", AVRO_LONG, AVRO_TIMESTAMP, 6},
    {"timestamp-nanos", AVRO_LONG, AVRO_TIMESTAMP, 9},
    {"local-timestamp-millis", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 3},
    {"local-timestamp-micros", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 6},
    {"local-timestamp-nanos", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 9},
};

struct avro_parser {
    struct schema_walk *w;
    struct schema *schema;
};

/* The functions return NULL or false once the walk has failed. */
static const struct avro_type *avro_parse_type(struct avro_parser *p, struct bytes json,
                                               struct bytes scope);

static void avro_read_attributes(struct bytes object, struct bytes out[static ATTRIBUTES])
{
    struct bytes rest = json_text_inside(object), name, value;

    while (json_text_next(&rest, &name) && json_text_next(&rest, &value))
        for (size_t n = 0; n < ATTRIBUTES; n++)
            if (json_text_equals(name, bytes_of(attribute_names[n])))
                out[n] = value;
}

/* 0 if `name` is none of them. */
static enum avro_kind avro_kind_of(struct bytes name)
{
    for (size_t kind = AVRO_NULL; kind <= AVRO_MAP; kind++)
        if (json_text_equals(name, bytes_of(kind_names[kind])))
            return (enum avro_kind)kind;
    return json_text_equals(name, bytes_of("error")) ? AVRO_RECORD : 0;
}

static struct avro_type *avro_new_type(struct avro_parser *p, enum avro_kind kind)
{
    struct avro_type *type = walk_alloc(p->w, p->schema, sizeof *type);

    type->kind = kind;
    type->name = bytes_of(kind == AVRO_UNION ? "union" : kind_names[kind]);
    return type;
}

/* A name with a dot is a full name. */
static struct bytes avro_parse_name(struct avro_parser *p, struct bytes json,
                                    struct bytes scope)
{
    struct bytes name;

    if (json_text_kind(json) != JSON_KIND_STRING) {
        walk_fail(p->w, "a name is missing");
        return bytes_of("");
    }
    name = json_text_content(json, &p->w->scratch);
    if (memchr(name.data, '.', name.len) != NULL)
        scope.len = 0;
    if (name.len > 0 && name.data[0] == '.')
        name = (struct bytes){name.data + 1, name.len - 1};
    return walk_full_name(p->w, p->schema, scope, name);
}

static const struct avro_type *avro_find_type(struct avro_parser *p, struct bytes json,
                                              struct bytes scope)
{
    const struct avro_type *type =
        map_get(&p->schema->types, avro_parse_name(p, json, scope));

    if (type == NULL)
        type = map_get(&p->schema->types, json_text_content(json, &p->w->scratch));
    if (type == NULL)
        walk_fail(p->w, "the type %.*s is not defined", WALK_SHOWN(json));
    return type;
}

/* Returns the namespace of the types inside it. Two references may define the same type.
 */
static struct bytes avro_define_type(struct avro_parser *p, struct avro_type *type,
                                     const struct bytes *attributes, struct bytes scope)
{
    const uint8_t *dot;

    if (json_text_kind(attributes[NAMESPACE]) == JSON_KIND_STRING)
        scope = avro_parse_name(p, attributes[NAMESPACE], (struct bytes){0});
    type->name = avro_parse_name(p, attributes[NAME], scope);
    map_remove(&p->schema->types, type->name);
    CHECK(map_put(&p->schema->types, type->name, type));
    dot = memrchr(type->name.data, '.', type->name.len);
    return (struct bytes){type->name.data,
                          dot != NULL ? (size_t)(dot - type->name.data) : 0};
}

static void avro_parse_member(struct avro_parser *p, enum avro_kind owner,
                              struct bytes json, struct bytes scope,
                              struct avro_member *out)
{
    struct bytes attributes[ATTRIBUTES] = {0};

    if (owner == AVRO_UNION) {
        out->type = avro_parse_type(p, json, scope);
        if (out->type != NULL && out->type->kind == AVRO_UNION)
            walk_fail(p->w, "a union holds another union");
        return;
    }
    if (owner == AVRO_RECORD && json_text_kind(json) == JSON_KIND_OBJECT)
        avro_read_attributes(json, attributes);
    out->name = avro_parse_name(p, owner == AVRO_ENUM ? json : attributes[NAME],
                                (struct bytes){0});
    out->label = walk_label(p->w, p->schema, out->name);
    out->fallback = attributes[DEFAULT];
    if (owner == AVRO_RECORD)
        out->type = avro_parse_type(p, attributes[TYPE], scope);
}

static void avro_parse_members(struct avro_parser *p, struct avro_type *type,
                               struct bytes array, struct bytes scope)
{
    struct bytes rest, element;

    if (json_text_kind(array) != JSON_KIND_ARRAY) {
        walk_fail(p->w, "'%.*s' has no list of fields or symbols",
                  WALK_SHOWN(type->name));
        return;
    }
    for (rest = json_text_inside(array); json_text_next(&rest, &element);)
        type->count++;
    type->members =
        walk_alloc_array(p->w, p->schema, &type->count, sizeof *type->members);
    rest = json_text_inside(array);
    for (size_t n = 0; !p->w->has_failed && json_text_next(&rest, &element); n++)
        avro_parse_member(p, type->kind, element, scope, &type->members[n]);
}

/* The specification has a logical type that is not valid ignored. */
static void avro_parse_logical(struct avro_type *type, const struct bytes *attributes)
{
    char why[SCHEMA_WHY];
    struct schema_walk trial = {.scratch = writer_growing(), .why = why};

    for (size_t n = 0; json_text_kind(attributes[LOGICAL]) == JSON_KIND_STRING &&
                       n < sizeof logical_types / sizeof *logical_types;
         n++) {
        if (logical_types[n].kind == type->kind &&
            json_text_equals(attributes[LOGICAL], bytes_of(logical_types[n].name))) {
            type->logical = logical_types[n].logical;
            type->scale = logical_types[n].digits;
        }
    }
    type->per_second = type->scale == 3 ? 1000 : type->scale == 6 ? 1000000 : 1000000000;
    if (type->logical == AVRO_DECIMAL) {
        value_take_signed(&trial, attributes[PRECISION], 0, INT32_MAX, &type->precision);
        if (attributes[SCALE].len > 0)
            value_take_signed(&trial, attributes[SCALE], 0, DECIMAL_SCALE_MAX,
                              &type->scale);
    }
    if (trial.has_failed || (type->logical == AVRO_UUID && type->count != 16))
        type->logical = AVRO_PLAIN;
    writer_release(&trial.scratch);
}

static const struct avro_type *avro_parse_object(struct avro_parser *p, struct bytes json,
                                                 struct bytes scope)
{
    struct bytes attributes[ATTRIBUTES] = {0};
    struct avro_type *type;
    enum avro_kind kind;
    int64_t size = 0;

    avro_read_attributes(json, attributes);
    kind = json_text_kind(attributes[TYPE]) == JSON_KIND_STRING
               ? avro_kind_of(attributes[TYPE])
               : 0;
    if (kind == 0)
        return avro_parse_type(p, attributes[TYPE], scope);
    type = avro_new_type(p, kind);
    if (kind == AVRO_RECORD || kind == AVRO_ENUM || kind == AVRO_FIXED)
        scope = avro_define_type(p, type, attributes, scope);
    if (kind == AVRO_RECORD || kind == AVRO_ENUM)
        avro_parse_members(p, type, attributes[kind == AVRO_RECORD ? FIELDS : SYMBOLS],
                           scope);
    else if (kind == AVRO_ARRAY || kind == AVRO_MAP)
        type->items =
            avro_parse_type(p, attributes[kind == AVRO_ARRAY ? ITEMS : VALUES], scope);
    else if (kind == AVRO_FIXED &&
             value_take_signed(p->w, attributes[SIZE], 0, INT32_MAX, &size))
        type->count = (size_t)size;
    avro_parse_logical(type, attributes);
    return type;
}

static const struct avro_type *avro_parse_type(struct avro_parser *p, struct bytes json,
                                               struct bytes scope)
{
    const enum json_kind form = json_text_kind(json);
    const enum avro_kind kind = form == JSON_KIND_STRING ? avro_kind_of(json) : 0;
    const struct avro_type *type = NULL;

    if (p->w->has_failed || !walk_enter(p->w))
        return NULL;
    if (form == JSON_KIND_OBJECT) {
        type = avro_parse_object(p, json, scope);
    } else if (form == JSON_KIND_ARRAY) {
        struct avro_type *choice = avro_new_type(p, AVRO_UNION);

        avro_parse_members(p, choice, json, scope);
        type = choice;
    } else if (form != JSON_KIND_STRING) {
        walk_fail(p->w, "a type is missing");
    } else {
        type = kind != 0 && kind <= AVRO_STRING ? avro_new_type(p, kind)
                                                : avro_find_type(p, json, scope);
    }
    p->w->depth--;
    return p->w->has_failed ? NULL : type;
}

bool avro_parse(struct schema_walk *w, struct schema *s, struct bytes json)
{
    s->avro = avro_parse_type(&(struct avro_parser){w, s}, json, (struct bytes){0});
    return s->avro != NULL;
}
