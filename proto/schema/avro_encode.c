/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/uuid.h"
#include "proto/json/json_text.h"
#include "proto/record/varint.h"
#include "proto/schema/avro.h"
#include "proto/schema/schema_value.h"

#include <string.h>

struct avro_encoder {
    struct schema_walk *w;
    bool is_default; /* the JSON is from the schema, where bytes are code points */
};

static bool avro_encode_value(struct avro_encoder *e, const struct avro_type *type,
                              struct bytes value);

static void avro_insert_long(struct writer *out, size_t at, size_t number)
{
    uint8_t prefix[VARLONG_MAX];

    value_insert(
        out, at,
        (struct bytes){prefix, (size_t)(varlong_put(prefix, (int64_t)number) - prefix)});
}

static bool avro_encode_string(struct schema_walk *w, struct bytes value)
{
    struct bytes text;

    if (json_text_kind(value) != JSON_KIND_STRING)
        return walk_fail_expecting(w, "a string", value);
    text = json_text_content(value, &w->scratch);
    write_varlong(w->out, (int64_t)text.len);
    write_bytes(w->out, text.data, text.len);
    return true;
}

/* A timestamp without a zone is taken as UTC. Digits below the type's unit are dropped.
 */
static bool avro_parse_time(const struct avro_type *type, struct bytes text, int64_t *out)
{
    struct calendar_time t;

    if (!(type->logical == AVRO_TIME ? calendar_parse_clock : calendar_parse)(text, &t))
        return false;
    if (type->logical == AVRO_DATE) {
        *out = t.seconds / SECONDS_PER_DAY;
        return !t.has_time;
    }
    if (t.seconds < 0) { /* or the earliest time would overflow on the way */
        t.seconds++;
        *out = t.nanos / (1000000000 / type->per_second) - type->per_second;
    } else {
        *out = t.nanos / (1000000000 / type->per_second);
    }
    return !__builtin_mul_overflow(t.seconds, type->per_second, &t.seconds) &&
           !__builtin_add_overflow(t.seconds, *out, out);
}

/* A table's Unix seconds would become a day of 1970, and 20261122 one beyond the year
 * 9999. */
static bool avro_has_other_unit(const struct avro_type *type, int64_t number)
{
    enum { DAYS_TO_YEAR_10000 = 2932897 };

    if (type->logical == AVRO_DATE)
        return number >= DAYS_TO_YEAR_10000;
    return type->logical >= AVRO_TIMESTAMP && number >= 100000000 &&
           number / type->per_second / SECONDS_PER_DAY < 365;
}

static bool avro_encode_integer(struct schema_walk *w, const struct avro_type *type,
                                struct bytes value)
{
    const int64_t max = type->kind == AVRO_INT ? INT32_MAX : INT64_MAX;
    const struct bytes text = json_text_content(value, &w->scratch);
    int64_t number;

    if (type->logical != AVRO_PLAIN && !json_text_is_numeric(text)) {
        if (!avro_parse_time(type, text, &number))
            return walk_fail_expecting(
                w,
                type->logical == AVRO_DATE   ? "a date such as 2026-11-22"
                : type->logical == AVRO_TIME ? "a time such as 08:00:00"
                                             : "a time such as 2026-11-22T08:00:00Z",
                value);
    } else if (!value_take_signed(w, value, -max - 1, max, &number)) {
        return false;
    } else if (json_text_kind(value) == JSON_KIND_STRING &&
               avro_has_other_unit(type, number)) {
        return walk_fail_expecting(w, "ISO 8601, or a number in the unit of the schema",
                                   value);
    }
    write_varlong(w->out, number);
    return true;
}

static bool avro_take_code_points(struct schema_walk *w, struct bytes value)
{
    const struct bytes text = json_text_content(value, &w->scratch);
    uint32_t code = 0;

    for (size_t at = 0, len; at < text.len; at += len) {
        len = bytes_character(text.data + at, text.len - at, &code);
        if (len == 0 || code > UINT8_MAX)
            return walk_fail_expecting(w, "bytes as its default", value);
        write_u8(w->out, (uint8_t)code);
    }
    return true;
}

static bool avro_take_uuid(struct schema_walk *w, struct bytes value)
{
    const struct bytes text = json_text_content(value, &w->scratch);
    char digits[UUID_TEXT];
    struct uuid uuid;
    size_t len = 0;

    for (size_t at = 0; at < text.len && len < sizeof digits; at++)
        if (text.data[at] != '-')
            digits[len++] = (char)text.data[at];
    if (!uuid_parse(digits, len, &uuid))
        return walk_fail_expecting(w, "a UUID", value);
    write_bytes(w->out, uuid.id, sizeof uuid.id);
    return true;
}

/* Bytes or a fixed. */
static bool avro_encode_bytes(struct avro_encoder *e, const struct avro_type *type,
                              struct bytes value)
{
    struct writer *out = e->w->out;
    const size_t at = out->len;

    if (!(e->is_default ? avro_take_code_points(e->w, value)
          : type->logical == AVRO_DECIMAL
              ? value_take_decimal(e->w, value, type->scale, type->precision)
          : type->logical == AVRO_UUID ? avro_take_uuid(e->w, value)
                                       : value_take_base64(e->w, value)) ||
        !walk_has_room(e->w, 0))
        return false;
    if (type->kind == AVRO_BYTES) {
        avro_insert_long(out, at, out->len - at);
        return true;
    }
    if (type->logical == AVRO_DECIMAL && out->len > at && out->len - at < type->count &&
        type->count <= DECIMAL_BYTES_MAX) {
        uint8_t sign[DECIMAL_BYTES_MAX];

        memset(sign, out->data[at] >= 0x80 ? 0xff : 0, sizeof sign);
        value_insert(out, at, (struct bytes){sign, type->count - (out->len - at)});
    }
    return out->len - at == type->count ||
           walk_fail(e->w, "expected %zu bytes, found %.*s", type->count,
                     WALK_SHOWN(value));
}

/* type->count if there is none. Names mostly come in the schema's order, from `first` on.
 */
static size_t avro_find_member(struct schema_walk *w, const struct avro_type *type,
                               struct bytes name, size_t first)
{
    const struct bytes text = json_text_content(name, &w->scratch);

    for (size_t n = 0; n < type->count; n++)
        if (bytes_equal(type->members[(first + n) % type->count].name, text))
            return (first + n) % type->count;
    return type->count;
}

static bool avro_encode_field(struct avro_encoder *e, const struct avro_member *field,
                              struct bytes value)
{
    struct avro_encoder fallback = {e->w, true};

    e->w->field = field->name;
    if (value.len > 0)
        return avro_encode_value(e, field->type, value);
    if (field->fallback.len > 0)
        return avro_encode_value(&fallback, field->type, field->fallback);
    for (size_t n = 0; field->type->kind == AVRO_UNION && n < field->type->count; n++)
        if (field->type->members[n].type->kind == AVRO_NULL)
            return avro_encode_value(e, field->type, bytes_of("null"));
    return walk_fail(e->w, "it is missing, and has no default");
}

static bool avro_encode_record(struct avro_encoder *e, const struct avro_type *type,
                               struct bytes object)
{
    struct schema_walk *w = e->w;
    const size_t base = w->stack.len, size = type->count * sizeof(struct bytes);
    const struct bytes outer = w->field;
    struct bytes rest = json_text_inside(object), name, value;
    size_t at = SIZE_MAX;

    if (!walk_spend(w, type->count) || !walk_push_zeros(w, size))
        return false;
    while (!w->has_failed && json_text_next(&rest, &name) &&
           json_text_next(&rest, &value)) {
        at = avro_find_member(w, type, name, at + 1);
        if (at == type->count)
            walk_fail(w, "'%.*s' has no field %.*s", WALK_SHOWN(type->name),
                      WALK_SHOWN(name));
        else
            memcpy(w->stack.data + base + at * sizeof value, &value, sizeof value);
    }
    for (size_t n = 0; !w->has_failed && n < type->count; n++) {
        memcpy(&value, w->stack.data + base + n * sizeof value, sizeof value);
        avro_encode_field(e, &type->members[n], value);
    }
    w->stack.len = base;
    w->field = outer;
    return !w->has_failed;
}

/* An array or a map, as one block. */
static bool avro_encode_block(struct avro_encoder *e, const struct avro_type *type,
                              struct bytes container)
{
    struct bytes rest = json_text_inside(container), value;
    const size_t at = e->w->out->len;
    size_t count = 0;

    for (; json_text_next(&rest, &value); count++) {
        if (type->kind == AVRO_MAP && avro_encode_string(e->w, value))
            json_text_next(&rest, &value);
        if (!avro_encode_value(e, type->items, value))
            return false;
    }
    if (count > 0)
        avro_insert_long(e->w->out, at, count);
    write_u8(e->w->out, 0);
    return true;
}

static bool avro_encode_nested(struct avro_encoder *e, const struct avro_type *type,
                               struct bytes value)
{
    const bool is_array = type->kind == AVRO_ARRAY;
    bool is_done;

    if (json_text_kind(value) != (is_array ? JSON_KIND_ARRAY : JSON_KIND_OBJECT))
        return walk_fail_expecting(e->w, is_array ? "an array" : "an object", value);
    if (!walk_enter(e->w))
        return false;
    is_done = type->kind == AVRO_RECORD ? avro_encode_record(e, type, value)
                                        : avro_encode_block(e, type, value);
    e->w->depth--;
    return is_done;
}

/* A union tries its branches in this order, so that a value loses the least. */
enum union_round {
    ROUND_NEVER = -1,
    ROUND_USUAL,
    ROUND_CLOSE,
    ROUND_WIDE,
    ROUND_CONVERTED,
    ROUND_EMPTY_CELL,
    ROUND_NAMED
};

static enum union_round avro_branch_round(const struct avro_type *type,
                                          struct bytes value)
{
    const enum json_kind kind = json_text_kind(value);
    const bool is_integer = type->kind == AVRO_INT || type->kind == AVRO_LONG;
    const enum union_round converted =
        kind != JSON_KIND_STRING && kind != JSON_KIND_NUMBER ? ROUND_NEVER
        : is_integer ? (kind == JSON_KIND_STRING ? ROUND_CLOSE : ROUND_CONVERTED)
                     : ROUND_CONVERTED;

    switch (type->kind) {
    case AVRO_NULL:
        return kind == JSON_KIND_NULL                 ? ROUND_USUAL
               : bytes_equal(value, bytes_of("\"\"")) ? ROUND_EMPTY_CELL
                                                      : ROUND_NEVER;
    case AVRO_BOOLEAN: return kind == JSON_KIND_BOOL ? ROUND_USUAL : converted;
    case AVRO_INT:
    case AVRO_LONG:
        if (kind == JSON_KIND_STRING &&
            json_text_is_numeric((struct bytes){value.data + 1, value.len - 2}))
            return converted;
        return kind == (type->logical == AVRO_PLAIN ? JSON_KIND_NUMBER : JSON_KIND_STRING)
                   ? ROUND_USUAL
                   : converted;
    case AVRO_DOUBLE: return converted == ROUND_NEVER ? ROUND_NEVER : ROUND_WIDE;
    case AVRO_FLOAT: return converted;
    case AVRO_BYTES:
    case AVRO_FIXED:
        return kind == JSON_KIND_STRING && type->logical != AVRO_PLAIN ? ROUND_USUAL
                                                                       : converted;
    case AVRO_STRING:
    case AVRO_ENUM: return kind == JSON_KIND_STRING ? ROUND_USUAL : ROUND_NEVER;
    case AVRO_ARRAY: return kind == JSON_KIND_ARRAY ? ROUND_USUAL : ROUND_NEVER;
    case AVRO_RECORD:
    case AVRO_MAP: return kind == JSON_KIND_OBJECT ? ROUND_USUAL : ROUND_NEVER;
    case AVRO_UNION: break;
    }
    return ROUND_NEVER;
}

/* The value inside {"type": value}, as Avro's own JSON names a branch; else empty. */
static struct bytes avro_unwrap_branch(const struct avro_type *type, struct bytes value)
{
    struct bytes rest, name, inner, more;

    if (json_text_kind(value) != JSON_KIND_OBJECT)
        return (struct bytes){0};
    rest = json_text_inside(value);
    return json_text_next(&rest, &name) && json_text_equals(name, type->name) &&
                   json_text_next(&rest, &inner) && !json_text_next(&rest, &more)
               ? inner
               : (struct bytes){0};
}

/* Takes the first branch that can hold the value. Otherwise reports the last failure. */
static bool avro_encode_union(struct avro_encoder *e, const struct avro_type *type,
                              struct bytes value)
{
    struct schema_walk *w = e->w;
    const size_t at = w->out->len;

    for (enum union_round round = ROUND_USUAL; round <= ROUND_NAMED; round++) {
        for (size_t n = 0; n < type->count && !w->is_exhausted && walk_spend(w, 0); n++) {
            const struct avro_type *branch = type->members[n].type;
            const struct bytes inner =
                round == ROUND_NAMED ? avro_unwrap_branch(branch, value) : value;

            if (round == ROUND_NAMED ? inner.len == 0
                                     : avro_branch_round(branch, value) != round)
                continue;
            w->has_failed = false;
            w->out->len = at;
            write_varlong(w->out, (int64_t)n);
            if (avro_encode_value(e, branch,
                                  branch->kind == AVRO_NULL ? bytes_of("null") : inner))
                return true;
        }
    }
    return walk_fail_expecting(w, "a value of one of its types", value);
}

static bool avro_encode_value(struct avro_encoder *e, const struct avro_type *type,
                              struct bytes value)
{
    struct schema_walk *w = e->w;
    const size_t real_len = type->kind == AVRO_FLOAT ? 4 : 8;
    bool is_true = false;
    uint64_t bits;

    if (!walk_spend(w, value.len) || !walk_has_room(w, 0))
        return false;
    switch (type->kind) {
    case AVRO_NULL:
        return json_text_kind(value) == JSON_KIND_NULL ||
               walk_fail_expecting(w, "null", value);
    case AVRO_BOOLEAN:
        value_take_bool(w, value, &is_true);
        write_u8(w->out, is_true);
        break;
    case AVRO_INT:
    case AVRO_LONG: return avro_encode_integer(w, type, value);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        value_take_real(w, value, real_len, &bits);
        value_write_fixed(w->out, bits, real_len);
        break;
    case AVRO_STRING: return avro_encode_string(w, value);
    case AVRO_BYTES:
    case AVRO_FIXED: return avro_encode_bytes(e, type, value);
    case AVRO_ENUM:
        bits = avro_find_member(w, type, value, 0);
        if (bits == type->count)
            return walk_fail(w, "'%.*s' has no symbol %.*s", WALK_SHOWN(type->name),
                             WALK_SHOWN(value));
        write_varlong(w->out, (int64_t)bits);
        break;
    case AVRO_UNION: return avro_encode_union(e, type, value);
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP: return avro_encode_nested(e, type, value);
    }
    return !w->has_failed;
}

bool avro_encode(struct schema_walk *w, const struct avro_type *type, struct bytes json)
{
    if (type->kind == AVRO_BYTES && type->logical == AVRO_PLAIN) /* as avro_decode */
        return value_take_base64(w, json);
    return avro_encode_value(&(struct avro_encoder){w, false}, type, json);
}
