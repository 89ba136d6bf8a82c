/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads descriptors with the walker that reads messages, since protobuf-c's parser has no
 * limit on depth. The numbers are those of google/protobuf/descriptor.proto. */
#include "proto/base/check.h"
#include "proto/schema/protobuf.h"

#include <stdlib.h>
#include <string.h>

enum { FILE_PACKAGE = 2, FILE_MESSAGE = 4, FILE_ENUM = 5, FILE_SYNTAX = 12 };
enum { MESSAGE_NESTED = 3, MESSAGE_ENUM = 4, MESSAGE_OPTIONS = 7 };
enum {
    FIELD_NUMBER = 3,
    FIELD_LABEL = 4,
    FIELD_TYPE = 5,
    FIELD_TYPE_NAME = 6,
    FIELD_ONEOF = 9,
    FIELD_JSON_NAME = 10
};
enum {
    ANY_NAME = 1,
    ANY_MEMBER = 2,
    VALUE_NUMBER = 2,
    OPTION_MAP_ENTRY = 7,
    LABEL_REQUIRED = 2,
    LABEL_REPEATED = 3
};

struct descriptor_parser {
    struct schema_walk *w;
    struct schema *schema;
    bool is_proto3;
};

/* The last field with this number, and how many there are. */
static size_t descriptor_find(struct descriptor_parser *p, struct bytes message,
                              uint32_t number, struct wire_field *out)
{
    struct wire_field field;
    size_t count = 0;

    *out = (struct wire_field){.data = bytes_of("")};
    while (wire_next(p->w, &message, &field)) {
        if (field.number == number) {
            *out = field;
            count++;
        }
    }
    return count;
}

static struct wire_field descriptor_get(struct descriptor_parser *p, struct bytes message,
                                        uint32_t number)
{
    struct wire_field field;

    descriptor_find(p, message, number, &field);
    return field;
}

static void descriptor_parse_field(struct descriptor_parser *p, struct bytes data,
                                   bool is_enum_value, struct protobuf_field *out)
{
    const uint64_t kind = descriptor_get(p, data, FIELD_TYPE).value;
    const uint64_t label = descriptor_get(p, data, FIELD_LABEL).value;
    struct wire_field oneof;

    *out = (struct protobuf_field){
        .number =
            (int32_t)descriptor_get(p, data, is_enum_value ? VALUE_NUMBER : FIELD_NUMBER)
                .value,
        .name = descriptor_get(p, data, ANY_NAME).data,
        .json_name = descriptor_get(p, data, FIELD_JSON_NAME).data,
        .type_name = descriptor_get(p, data, FIELD_TYPE_NAME).data,
        .kind = kind <= PROTOBUF_SINT64 ? (enum protobuf_kind)kind : PROTOBUF_UNRESOLVED,
        .oneof = descriptor_find(p, data, FIELD_ONEOF, &oneof) > 0
                     ? (int64_t)(uint32_t)oneof.value
                     : -1,
        .is_repeated = label == LABEL_REPEATED,
        .is_required = label == LABEL_REQUIRED,
        .is_proto3 = p->is_proto3};
    if (out->is_repeated)
        out->oneof = -1;
    if (!is_enum_value && (out->number < 1 || out->number >= 1 << 29))
        walk_fail(p->w, "the number of '%.*s' is not valid", WALK_SHOWN(out->name));
    out->label = walk_label(p->w, p->schema, out->name);
}

/* Of an enum's aliases the first one counts. */
static int descriptor_compare_fields(const void *left, const void *right)
{
    const struct protobuf_field *a = left, *b = right;

    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    return (a->slot > b->slot) - (a->slot < b->slot);
}

static void descriptor_parse_fields(struct descriptor_parser *p, struct bytes data,
                                    struct protobuf_type *type)
{
    const bool is_enum = type->shape == SHAPE_ENUM;
    struct wire_field field;

    type->count = descriptor_find(p, data, ANY_MEMBER, &field);
    type->fields = walk_alloc_array(p->w, p->schema, &type->count, sizeof *type->fields);
    for (uint32_t n = 0; wire_next(p->w, &data, &field);) {
        if (field.number == ANY_MEMBER) {
            descriptor_parse_field(p, field.data, is_enum, &type->fields[n]);
            type->fields[n].slot = n;
            n++;
        }
    }
    qsort(type->fields, type->count, sizeof *type->fields, descriptor_compare_fields);
}

static void descriptor_parse_scope(struct descriptor_parser *p, struct bytes data,
                                   struct protobuf_type *scope, uint32_t message_number,
                                   uint32_t enum_number);

static struct protobuf_type *descriptor_parse_type(struct descriptor_parser *p,
                                                   struct bytes data, struct bytes scope,
                                                   bool is_enum)
{
    struct protobuf_type *type = walk_alloc(p->w, p->schema, sizeof *type);

    type->name =
        walk_full_name(p->w, p->schema, scope, descriptor_get(p, data, ANY_NAME).data);
    type->shape = is_enum ? SHAPE_ENUM : SHAPE_MESSAGE;
    if (map_get(&p->schema->types, type->name) == NULL)
        CHECK(map_put(&p->schema->types, type->name, type));
    descriptor_parse_fields(p, data, type);
    if (is_enum)
        return type;
    if (descriptor_get(p, descriptor_get(p, data, MESSAGE_OPTIONS).data, OPTION_MAP_ENTRY)
                .value != 0 &&
        type->count == 2 && type->fields[0].number == 1 && type->fields[1].number == 2 &&
        !type->fields[0].is_repeated && !type->fields[1].is_repeated &&
        type->fields[0].type_name.len == 0 && type->fields[0].kind >= PROTOBUF_INT64 &&
        type->fields[0].kind != PROTOBUF_GROUP &&
        type->fields[0].kind != PROTOBUF_MESSAGE)
        type->shape = SHAPE_MAP_ENTRY;
    descriptor_parse_scope(p, data, type, MESSAGE_NESTED, MESSAGE_ENUM);
    return type;
}

static void descriptor_parse_scope(struct descriptor_parser *p, struct bytes data,
                                   struct protobuf_type *scope, uint32_t message_number,
                                   uint32_t enum_number)
{
    struct wire_field field;
    size_t count = descriptor_find(p, data, message_number, &field);

    if (!walk_enter(p->w))
        return;
    scope->nested = (struct protobuf_type **)walk_alloc_array(p->w, p->schema, &count,
                                                              sizeof(void *));
    while (wire_next(p->w, &data, &field)) {
        if (field.number == message_number)
            scope->nested[scope->nested_count++] =
                descriptor_parse_type(p, field.data, scope->name, false);
        else if (field.number == enum_number)
            descriptor_parse_type(p, field.data, scope->name, true);
    }
    p->w->depth--;
}

/* A name without a leading dot is looked for from the innermost scope outwards. */
static const struct protobuf_type *descriptor_resolve(const struct schema *s,
                                                      struct bytes scope,
                                                      struct bytes name)
{
    uint8_t full[2 * SCHEMA_NAME_MAX + 1];

    if (name.len == 0 || name.len > SCHEMA_NAME_MAX)
        return NULL;
    if (name.data[0] == '.')
        return map_get(&s->types, (struct bytes){name.data + 1, name.len - 1});
    memcpy(full, scope.data, scope.len);
    for (size_t tries = 0; scope.len > 0 && tries < SCHEMA_DEPTH_MAX; tries++) {
        const uint8_t *dot = memrchr(scope.data, '.', scope.len);
        const struct protobuf_type *type;

        full[scope.len] = '.';
        memcpy(full + scope.len + 1, name.data, name.len);
        type = map_get(&s->types, (struct bytes){full, scope.len + 1 + name.len});
        if (type != NULL)
            return type;
        scope.len = dot != NULL ? (size_t)(dot - scope.data) : 0;
    }
    return map_get(&s->types, name);
}

static void descriptor_link_field(const struct schema *s,
                                  const struct protobuf_type *owner,
                                  struct protobuf_field *f)
{
    bool is_message;

    if (f->kind == PROTOBUF_UNRESOLVED || f->kind == PROTOBUF_MESSAGE ||
        f->kind == PROTOBUF_GROUP || f->kind == PROTOBUF_ENUM)
        f->type = descriptor_resolve(s, owner->name, f->type_name);
    if (f->type != NULL && (f->type->shape == SHAPE_ENUM || f->type->shape == SHAPE_NULL))
        f->kind = PROTOBUF_ENUM;
    else if (f->type != NULL && f->kind != PROTOBUF_GROUP)
        f->kind = PROTOBUF_MESSAGE;
    is_message = f->kind == PROTOBUF_UNRESOLVED || f->kind == PROTOBUF_MESSAGE ||
                 f->kind == PROTOBUF_GROUP;
    f->has_zero = f->is_repeated || (f->is_proto3 && f->oneof < 0 && !is_message);
}

void protobuf_link_type(struct schema_walk *w, struct schema *s,
                        struct protobuf_type *type)
{
    struct map oneofs;

    map_init(&oneofs);
    type->zeros = walk_alloc(w, s, type->count * sizeof *type->zeros);
    for (uint32_t n = 0; n < type->count; n++) {
        struct protobuf_field *f = &type->fields[n];
        const struct bytes oneof = {(const uint8_t *)&f->oneof, sizeof f->oneof};
        const struct protobuf_field *first = f->oneof >= 0 ? map_get(&oneofs, oneof) : f;

        if (first == NULL)
            CHECK(map_put(&oneofs, oneof, f));
        f->slot = n;
        f->slot = first != NULL ? first->slot : n;
        descriptor_link_field(s, type, f);
        if (f->has_zero)
            type->zeros[type->zero_count++] = n;
    }
    map_release(&oneofs);
    for (size_t n = 0; n < type->nested_count && !w->has_failed; n++)
        protobuf_link_type(w, s, type->nested[n]);
}

const struct protobuf_field *protobuf_field_of(const struct protobuf_type *type,
                                               int64_t number)
{
    size_t low = 0, high = type != NULL ? type->count : 0;
    const size_t count = high;

    while (low < high) {
        const size_t middle = (low + high) / 2;

        if (type->fields[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low < count && type->fields[low].number == number ? &type->fields[low] : NULL;
}

bool protobuf_parse(struct schema_walk *w, struct schema *s, struct bytes file)
{
    struct descriptor_parser p = {w, s, false};
    struct protobuf_type *scope = walk_alloc(w, s, sizeof *scope);

    if (s->types.count == 0)
        protobuf_add_known_types(w, s);
    p.is_proto3 =
        bytes_equal(descriptor_get(&p, file, FILE_SYNTAX).data, bytes_of("proto3"));
    scope->name = walk_full_name(w, s, (struct bytes){0},
                                 descriptor_get(&p, file, FILE_PACKAGE).data);
    descriptor_parse_scope(&p, file, scope, FILE_MESSAGE, FILE_ENUM);
    if (!w->has_failed)
        protobuf_link_type(w, s, scope);
    s->file = scope;
    return !w->has_failed;
}
