/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/json/json_text.h"
#include "proto/schema/protobuf.h"
#include "proto/schema/schema_value.h"

#include <string.h>

static bool pb_encode_message(struct schema_walk *w, const struct protobuf_type *type,
                              struct bytes value);

static void pb_encode_varint(struct writer *out, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        write_u8(out, (uint8_t)(number | 0x80));
    write_u8(out, (uint8_t)number);
}

static void pb_encode_tag(struct writer *out, int64_t number, enum wire_type type)
{
    pb_encode_varint(out, (uint64_t)number << 3 | type);
}

/* Before the output from `at` on. */
static void pb_encode_length(struct writer *out, size_t at)
{
    uint8_t room[10];
    struct writer prefix = writer_fixed(room, sizeof room);

    pb_encode_varint(&prefix, out->len - at);
    value_insert(out, at, (struct bytes){room, prefix.len});
}

/* "device_id" and "deviceId". */
static bool pb_encode_is_camel_case_of(struct bytes text, struct bytes name)
{
    size_t at = 0;

    for (size_t n = 0; n < name.len; n++) {
        const uint8_t c = name.data[n];

        if (c != '_' &&
            (at == text.len ||
             text.data[at++] !=
                 (n > 0 && name.data[n - 1] == '_' && c >= 'a' && c <= 'z' ? c - 32 : c)))
            return false;
    }
    return at == text.len;
}

/* NULL if there is none. Names mostly come in the schema's order, from `first` on. */
static const struct protobuf_field *pb_encode_find_field(const struct protobuf_type *type,
                                                         struct bytes name, size_t first)
{
    for (size_t n = 0; n < type->count; n++)
        if (bytes_equal(type->fields[(first + n) % type->count].name, name))
            return &type->fields[(first + n) % type->count];
    for (const struct protobuf_field *f = type->fields;
         type->shape != SHAPE_ENUM && f < type->fields + type->count; f++)
        if (f->json_name.len > 0 ? bytes_equal(f->json_name, name)
                                 : pb_encode_is_camel_case_of(name, f->name))
            return f;
    return NULL;
}

static void pb_encode_take_enum(struct schema_walk *w, const struct protobuf_type *type,
                                struct bytes value, int64_t *out)
{
    const struct bytes text = json_text_content(value, &w->scratch);
    const struct protobuf_field *symbol =
        type != NULL ? pb_encode_find_field(type, text, 0) : NULL;

    if (symbol != NULL)
        *out = symbol->number;
    else if (json_text_is_numeric(text))
        value_take_signed(w, value, INT32_MIN, INT32_MAX, out);
    else if (type == NULL || type->shape != SHAPE_NULL ||
             json_text_kind(value) != JSON_KIND_NULL)
        walk_fail_expecting(w, "a value of its enum", value);
}

/* The value of a varint or a fixed. */
static uint64_t pb_encode_take_number(struct schema_walk *w,
                                      const struct protobuf_field *f, struct bytes value)
{
    const bool is_short = f->kind == PROTOBUF_INT32 || f->kind == PROTOBUF_SINT32 ||
                          f->kind == PROTOBUF_SFIXED32;
    const int64_t max = is_short ? INT32_MAX : INT64_MAX;
    bool is_true = false;
    int64_t number = 0;
    uint64_t bits = 0;

    if (f->kind == PROTOBUF_DOUBLE || f->kind == PROTOBUF_FLOAT)
        value_take_real(w, value, f->kind == PROTOBUF_FLOAT ? 4 : 8, &bits);
    else if (f->kind == PROTOBUF_UINT64 || f->kind == PROTOBUF_FIXED64)
        value_take_unsigned(w, value, UINT64_MAX, &bits);
    else if (f->kind == PROTOBUF_UINT32 || f->kind == PROTOBUF_FIXED32)
        value_take_unsigned(w, value, UINT32_MAX, &bits);
    else if (f->kind == PROTOBUF_BOOL)
        value_take_bool(w, value, &is_true);
    else if (f->kind == PROTOBUF_ENUM)
        pb_encode_take_enum(w, f->type, value, &number);
    else
        value_take_signed(w, value, -max - 1, max, &number);
    if (f->kind == PROTOBUF_SINT32 || f->kind == PROTOBUF_SINT64)
        return (uint64_t)number << 1 ^ (number < 0 ? UINT64_MAX : 0);
    return bits | (uint64_t)number | is_true;
}

/* Without its tag, but with the one that ends a group. */
static bool pb_encode_value(struct schema_walk *w, const struct protobuf_field *f,
                            struct bytes value)
{
    const enum wire_type type = protobuf_wire_type(f->kind);
    const size_t at = w->out->len;

    if (!walk_spend(w, value.len) || !walk_has_room(w, 0))
        return false;
    if (type == WIRE_VARINT)
        pb_encode_varint(w->out, pb_encode_take_number(w, f, value));
    else if (type == WIRE_FIXED32 || type == WIRE_FIXED64)
        value_write_fixed(w->out, pb_encode_take_number(w, f, value),
                          type == WIRE_FIXED32 ? 4 : 8);
    else if (f->kind == PROTOBUF_BYTES)
        value_take_base64(w, value);
    else if (f->kind != PROTOBUF_STRING && f->type == NULL)
        walk_fail(w, "its type '%.*s' is not known", WALK_SHOWN(f->type_name));
    else if (f->kind != PROTOBUF_STRING)
        pb_encode_message(w, f->type, value);
    else if (json_text_kind(value) == JSON_KIND_STRING)
        json_text_unescape(w->out, json_text_inside(value));
    else
        walk_fail_expecting(w, "a string", value);
    if (type == WIRE_SIZED)
        pb_encode_length(w->out, at);
    else if (type == WIRE_GROUP)
        pb_encode_tag(w->out, f->number, WIRE_GROUP_END);
    return !w->has_failed;
}

static bool pb_encode_tagged(struct schema_walk *w, const struct protobuf_field *f,
                             struct bytes value)
{
    pb_encode_tag(w->out, f->number, protobuf_wire_type(f->kind));
    return pb_encode_value(w, f, value);
}

static bool pb_encode_field(struct schema_walk *w, const struct protobuf_field *f,
                            struct bytes value)
{
    const bool is_map = f->kind == PROTOBUF_MESSAGE && f->type != NULL &&
                        f->type->shape == SHAPE_MAP_ENTRY;
    const enum wire_type type = protobuf_wire_type(f->kind);
    struct bytes rest, element, key;
    size_t at;

    if (!f->is_repeated)
        return pb_encode_tagged(w, f, value);
    if (json_text_kind(value) != (is_map ? JSON_KIND_OBJECT : JSON_KIND_ARRAY))
        return walk_fail_expecting(w, is_map ? "an object" : "an array", value);
    rest = json_text_inside(value);
    if (is_map) {
        while (!w->has_failed && json_text_next(&rest, &key) &&
               json_text_next(&rest, &element)) {
            pb_encode_tag(w->out, f->number, WIRE_SIZED);
            at = w->out->len;
            if (pb_encode_tagged(w, &f->type->fields[0], key) &&
                pb_encode_tagged(w, &f->type->fields[1], element))
                pb_encode_length(w->out, at);
        }
    } else if (!f->is_proto3 || type == WIRE_SIZED || type == WIRE_GROUP) {
        while (!w->has_failed && json_text_next(&rest, &element))
            pb_encode_tagged(w, f, element);
    } else if (json_text_next(&rest, &element)) {
        pb_encode_tag(w->out, f->number, WIRE_SIZED);
        at = w->out->len;
        while (pb_encode_value(w, f, element) && json_text_next(&rest, &element))
            continue;
        pb_encode_length(w->out, at);
    }
    return !w->has_failed;
}

/* null, and a table's empty cell where no string is expected. */
static bool pb_encode_is_unset(const struct protobuf_field *f, struct bytes value)
{
    const struct protobuf_type *type = f->is_repeated ? NULL : f->type;
    const enum protobuf_kind kind =
        type != NULL && type->shape == SHAPE_WRAPPER ? type->fields[0].kind : f->kind;

    if (type != NULL &&
        (type->shape == SHAPE_NULL || (type->shape == SHAPE_WRAPPER && type->count > 1)))
        return false;
    return json_text_kind(value) == JSON_KIND_NULL ||
           (bytes_equal(value, bytes_of("\"\"")) && kind != PROTOBUF_STRING &&
            kind != PROTOBUF_BYTES);
}

static void pb_encode_members(struct schema_walk *w, const struct protobuf_type *type,
                              struct bytes object)
{
    const size_t base = w->stack.len; /* a byte for each slot: it is set */
    const struct bytes outer = w->field;
    struct bytes rest = json_text_inside(object), name, value;
    size_t next = 0;

    if (!walk_spend(w, type->count) || !walk_push_zeros(w, type->count))
        return;
    while (!w->has_failed && json_text_next(&rest, &name) &&
           json_text_next(&rest, &value)) {
        const struct protobuf_field *f =
            pb_encode_find_field(type, json_text_content(name, &w->scratch), next);

        w->field = f != NULL ? f->name : outer;
        if (f == NULL)
            walk_fail(w, "'%.*s' has no field %.*s", WALK_SHOWN(type->name),
                      WALK_SHOWN(name));
        else if (pb_encode_is_unset(f, value))
            continue;
        else if (w->stack.data[base + f->slot]++ > 0)
            walk_fail(w, "it is given twice, or with another field of its oneof");
        else if (pb_encode_field(w, f, value))
            next = (size_t)(f - type->fields) + 1;
    }
    w->field = outer;
    for (const struct protobuf_field *f = type->fields; f < type->fields + type->count;
         f++)
        if (f->is_required && w->stack.data[base + f->slot] == 0)
            walk_fail(w, "the required field '%.*s' is missing", WALK_SHOWN(f->name));
    w->stack.len = base;
}

/* "-1.5s" */
static bool pb_encode_parse_duration(struct bytes text, struct calendar_time *out)
{
    const int sign = text.len > 0 && text.data[0] == '-' ? -1 : 1;
    int32_t scale = 0;

    if (text.len < 2 || text.len > 24 || text.data[text.len - 1] != 's' ||
        !json_text_is_numeric((struct bytes){text.data, --text.len}))
        return false;
    for (size_t at = sign < 0; at < text.len; at++) {
        const int digit = text.data[at] - '0';

        if (text.data[at] == '.')
            scale = 1000000000;
        else if (digit < 0 || digit > 9 || scale == 1 || (scale == 0 && at > 12))
            return false;
        else if (scale == 0)
            out->seconds = out->seconds * 10 + (int64_t)sign * digit;
        else
            out->nanos += sign * digit * (scale /= 10);
    }
    return true;
}

static void pb_encode_time(struct schema_walk *w, const struct protobuf_type *type,
                           struct bytes value)
{
    const bool is_duration = type->shape == SHAPE_DURATION;
    struct calendar_time t = {0};

    if (!(is_duration ? pb_encode_parse_duration
                      : calendar_parse)(json_text_content(value, &w->scratch), &t))
        walk_fail_expecting(w,
                            is_duration ? "a duration such as 1.5s"
                                        : "a time such as 2026-11-22T08:00:00Z",
                            value);
    pb_encode_tag(w->out, 1, WIRE_VARINT);
    pb_encode_varint(w->out, (uint64_t)t.seconds);
    pb_encode_tag(w->out, 2, WIRE_VARINT);
    pb_encode_varint(w->out, (uint64_t)(int64_t)t.nanos);
}

static void pb_encode_decimal(struct schema_walk *w, struct bytes value)
{
    const struct bytes text = json_text_content(value, &w->scratch);
    const uint8_t *point = memchr(text.data, '.', text.len);
    const size_t digits = point != NULL ? (size_t)(text.data + text.len - point) - 1 : 0;
    const size_t scale = digits < DECIMAL_SCALE_MAX ? digits : DECIMAL_SCALE_MAX;
    size_t at;

    pb_encode_tag(w->out, 1, WIRE_SIZED);
    at = w->out->len;
    value_take_decimal(w, value, (int64_t)scale, 0);
    pb_encode_length(w->out, at);
    pb_encode_tag(w->out, 3, WIRE_VARINT);
    pb_encode_varint(w->out, scale);
}

static bool pb_encode_message(struct schema_walk *w, const struct protobuf_type *type,
                              struct bytes value)
{
    /* The fields of google.protobuf.Value. */
    static const size_t by_kind[] = {
        [JSON_KIND_NULL] = 0, [JSON_KIND_NUMBER] = 1, [JSON_KIND_STRING] = 2,
        [JSON_KIND_BOOL] = 3, [JSON_KIND_OBJECT] = 4, [JSON_KIND_ARRAY] = 5};
    const enum json_kind kind = json_text_kind(value);

    if (!walk_enter(w))
        return false;
    if (type->shape == SHAPE_WRAPPER)
        pb_encode_field(w, &type->fields[type->count > 1 ? by_kind[kind] : 0], value);
    else if (kind == JSON_KIND_OBJECT)
        pb_encode_members(w, type, value);
    else if (type->shape == SHAPE_TIMESTAMP || type->shape == SHAPE_DURATION)
        pb_encode_time(w, type, value);
    else if (type->shape == SHAPE_DECIMAL)
        pb_encode_decimal(w, value);
    else
        walk_fail_expecting(w, "an object", value);
    w->depth--;
    return !w->has_failed;
}

bool protobuf_encode(struct schema_walk *w, const struct protobuf_type *type,
                     struct bytes json)
{
    return pb_encode_message(w, type, json);
}
