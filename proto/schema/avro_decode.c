/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/uuid.h"
#include "proto/record/varint.h"
#include "proto/schema/avro.h"
#include "proto/schema/schema_value.h"

#include <inttypes.h>

struct avro_decoder {
    struct schema_walk *w;
    const uint8_t *at, *end;
};

static bool avro_decode_value(struct avro_decoder *d, const struct avro_type *type);

static bool avro_read_long(struct avro_decoder *d, int64_t *out)
{
    return varlong_take(&d->at, d->end, out) ||
           walk_fail(d->w, "the data ends early, or a number is too long");
}

static bool avro_read_fixed(struct avro_decoder *d, uint64_t len, struct bytes *out)
{
    if (len > (uint64_t)(d->end - d->at))
        return walk_fail(d->w, "the data ends early");
    *out = (struct bytes){d->at, (size_t)len};
    d->at += len;
    return true;
}

static bool avro_read_sized(struct avro_decoder *d, struct bytes *out)
{
    int64_t len = 0;

    return avro_read_long(d, &len) && avro_read_fixed(d, (uint64_t)len, out);
}

/* False if the number is no such time. */
static bool avro_put_time(struct schema_walk *w, const struct avro_type *type,
                          int64_t number)
{
    const int64_t rest = number % type->per_second,
                  seconds = number / type->per_second - (rest < 0);
    const int64_t fraction = rest < 0 ? rest + type->per_second : rest;

    if (type->logical != AVRO_DATE && type->logical != AVRO_TIME)
        return value_put_time(w, seconds, fraction, (unsigned)type->scale,
                              type->logical == AVRO_TIMESTAMP);
    if (type->logical == AVRO_DATE ? !calendar_has_day(number)
                                   : number < 0 || seconds >= SECONDS_PER_DAY)
        return false;
    write_u8(w->out, '"');
    if (type->logical == AVRO_DATE)
        calendar_write_date(w->out, number);
    else
        calendar_write_clock(w->out, seconds, fraction, (unsigned)type->scale);
    write_u8(w->out, '"');
    return true;
}

static bool avro_decode_integer(struct avro_decoder *d, const struct avro_type *type)
{
    int64_t number = 0;

    if (!avro_read_long(d, &number))
        return false;
    if (type->kind == AVRO_INT && number != (int32_t)number)
        return walk_fail(d->w, "%" PRId64 " is no int", number);
    if (type->logical == AVRO_PLAIN || !avro_put_time(d->w, type, number))
        value_put_signed(d->w, number);
    return true;
}

static bool avro_put_bytes(struct schema_walk *w, const struct avro_type *type,
                           struct bytes data)
{
    if (type->logical == AVRO_DECIMAL)
        return value_put_decimal(w, data, type->scale);
    if (type->logical != AVRO_UUID)
        return value_put_base64(w, data);
    write_u8(w->out, '"');
    uuid_write_dashed(w->out, data.data);
    write_u8(w->out, '"');
    return true;
}

static bool avro_decode_record(struct avro_decoder *d, const struct avro_type *type)
{
    const struct bytes outer = d->w->field;

    write_u8(d->w->out, '{');
    for (size_t n = 0; n < type->count; n++) {
        const struct avro_member *field = &type->members[n];

        if (n > 0)
            write_u8(d->w->out, ',');
        write_bytes(d->w->out, field->label.data, field->label.len);
        d->w->field = field->name;
        if (!avro_decode_value(d, field->type))
            return false;
    }
    write_u8(d->w->out, '}');
    d->w->field = outer;
    return true;
}

/* An array or a map. Elements may take no bytes, so it is the output that bounds a count.
 */
static bool avro_decode_blocks(struct avro_decoder *d, const struct avro_type *type)
{
    const bool is_map = type->kind == AVRO_MAP;
    bool is_first = true;
    int64_t count = 0, size;
    struct bytes key = {0};

    write_u8(d->w->out, is_map ? '{' : '[');
    while (avro_read_long(d, &count) && count != 0) {
        if (count < 0 && !avro_read_long(d, &size))
            return false;
        for (; count != 0; count += count < 0 ? 1 : -1, is_first = false) {
            if (!is_first)
                write_u8(d->w->out, ',');
            if (is_map && (!avro_read_sized(d, &key) || !value_put_string(d->w, key)))
                return false;
            if (is_map)
                write_u8(d->w->out, ':');
            if (!avro_decode_value(d, type->items))
                return false;
        }
    }
    write_u8(d->w->out, is_map ? '}' : ']');
    return !d->w->has_failed;
}

/* An enum's symbol, or a union's branch. */
static bool avro_decode_choice(struct avro_decoder *d, const struct avro_type *type)
{
    int64_t index = 0;

    if (!avro_read_long(d, &index))
        return false;
    if ((uint64_t)index >= type->count)
        return walk_fail(d->w, "'%.*s' has no member %" PRId64, WALK_SHOWN(type->name),
                         index);
    if (type->kind == AVRO_UNION)
        return avro_decode_value(d, type->members[index].type);
    write_bytes(d->w->out, type->members[index].label.data,
                type->members[index].label.len - 1);
    return true;
}

static bool avro_decode_nested(struct avro_decoder *d, const struct avro_type *type)
{
    bool is_done;

    if (!walk_enter(d->w))
        return false;
    is_done = type->kind == AVRO_RECORD ? avro_decode_record(d, type)
                                        : avro_decode_blocks(d, type);
    d->w->depth--;
    return is_done;
}

static bool avro_decode_value(struct avro_decoder *d, const struct avro_type *type)
{
    struct bytes data = {0};

    if (!walk_has_room(d->w, 1))
        return false;
    switch (type->kind) {
    case AVRO_NULL: write_text(d->w->out, "null"); return true;
    case AVRO_BOOLEAN:
        if (d->at == d->end || *d->at > 1)
            return walk_fail(d->w, "the data ends early, or is no boolean");
        write_text(d->w->out, *d->at++ ? "true" : "false");
        return true;
    case AVRO_INT:
    case AVRO_LONG: return avro_decode_integer(d, type);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        if (!avro_read_fixed(d, type->kind == AVRO_FLOAT ? 4 : 8, &data))
            return false;
        value_put_real(d->w, value_load_fixed(data), data.len);
        return true;
    case AVRO_STRING: return avro_read_sized(d, &data) && value_put_string(d->w, data);
    case AVRO_BYTES: return avro_read_sized(d, &data) && avro_put_bytes(d->w, type, data);
    case AVRO_FIXED:
        return avro_read_fixed(d, type->count, &data) && avro_put_bytes(d->w, type, data);
    case AVRO_ENUM:
    case AVRO_UNION: return avro_decode_choice(d, type);
    case AVRO_RECORD:
    case AVRO_ARRAY:
    case AVRO_MAP: return avro_decode_nested(d, type);
    }
    return false;
}

bool avro_decode(struct schema_walk *w, const struct avro_type *type, struct bytes data)
{
    struct avro_decoder d = {w, data.data, data.data + data.len};

    if (type->kind == AVRO_BYTES &&
        type->logical == AVRO_PLAIN) /* Confluent's has no length */
        return value_put_base64(w, data);
    return avro_decode_value(&d, type) &&
           (d.at == d.end ||
            walk_fail(w, "%zu bytes follow the data", (size_t)(d.end - d.at)));
}
