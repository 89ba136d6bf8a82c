/* SPDX-License-Identifier: Apache-2.0
 *
 * Fields may come in any order, and several times. So a message's fields are first listed
 * on the walk's stack, and sorted; runs of that list are then written as members. */
#include "proto/schema/protobuf.h"
#include "proto/schema/schema_value.h"

#include <stdlib.h>

struct occurrence {
    const uint8_t *data;
    uint64_t value; /* or the length of `data` */
    uint32_t slot;  /* of an unknown field: the count of known ones, plus its number */
    uint32_t index; /* of a known field */
    uint32_t order : 29, type : 3;
};

/* Indexes into the stack, which moves. */
struct run {
    size_t from, to;
};

static bool pb_decode_message(struct schema_walk *w, const struct protobuf_type *type,
                              struct run parts);

static struct occurrence *pb_decode_at(const struct schema_walk *w, size_t index)
{
    return (struct occurrence *)(void *)w->stack.data + index;
}

static size_t pb_decode_stack_top(const struct schema_walk *w)
{
    return w->stack.len / sizeof(struct occurrence);
}

static struct bytes pb_decode_data_of(const struct occurrence *o)
{
    return (struct bytes){o->data, (size_t)o->value};
}

static bool pb_decode_is_packed(const struct protobuf_field *f, enum wire_type type)
{
    const enum wire_type own = protobuf_wire_type(f->kind);

    return f->is_repeated && type == WIRE_SIZED && own != WIRE_SIZED && own != WIRE_GROUP;
}

/* A field with another wire type than its schema's is an unknown one. */
static bool pb_decode_push(struct schema_walk *w, const struct protobuf_type *type,
                           const struct wire_field *sent)
{
    const struct protobuf_field *f = protobuf_field_of(type, sent->number);
    const bool is_known = f != NULL && (f->kind == PROTOBUF_UNRESOLVED ||
                                        protobuf_wire_type(f->kind) == sent->type ||
                                        pb_decode_is_packed(f, sent->type));
    const size_t top = pb_decode_stack_top(w);

    if (!walk_push_zeros(w, sizeof(struct occurrence)))
        return false;
    *pb_decode_at(w, top) = (struct occurrence){
        .data = sent->data.data,
        .value = sent->type == WIRE_GROUP ? sent->data.len : sent->value,
        .slot = is_known ? f->slot
                         : (uint32_t)(type != NULL ? type->count : 0) + sent->number,
        .index = is_known ? (uint32_t)(f - type->fields) : 0,
        .order = top & 0x1fffffff,
        .type = sent->type & 7U};
    return true;
}

static int pb_decode_compare(const void *left, const void *right)
{
    const struct occurrence *a = left, *b = right;

    if (a->slot != b->slot)
        return a->slot < b->slot ? -1 : 1;
    return (a->order > b->order) - (a->order < b->order);
}

/* Lists the fields of all `parts`, which are merged into one message. */
static struct run pb_decode_list_fields(struct schema_walk *w,
                                        const struct protobuf_type *type,
                                        struct run parts)
{
    struct run list = {pb_decode_stack_top(w), 0};
    struct wire_field sent;

    for (size_t n = parts.from; n < parts.to; n++)
        for (struct bytes rest = pb_decode_data_of(pb_decode_at(w, n));
             wire_next(w, &rest, &sent);)
            pb_decode_push(w, type, &sent);
    list.to = pb_decode_stack_top(w);
    for (size_t n = list.from + 1; n < list.to; n++) {
        if (pb_decode_at(w, n - 1)->slot > pb_decode_at(w, n)->slot) {
            qsort(pb_decode_at(w, list.from), list.to - list.from,
                  sizeof(struct occurrence), pb_decode_compare);
            break;
        }
    }
    return list;
}

/* Removes the occurrences of this slot from the front of `list`; there may be none. */
static struct run pb_decode_take_slot(const struct schema_walk *w, struct run *list,
                                      uint32_t slot)
{
    struct run run = {list->from, list->from};

    while (run.to < list->to && pb_decode_at(w, run.to)->slot == slot)
        run.to++;
    list->from = run.to;
    return run;
}

static void pb_decode_enum(struct schema_walk *w, const struct protobuf_type *type,
                           int32_t number)
{
    const struct protobuf_field *value = protobuf_field_of(type, number);

    if (type != NULL && type->shape == SHAPE_NULL)
        write_text(w->out, "null");
    else if (value != NULL)
        write_bytes(w->out, value->label.data, value->label.len - 1);
    else
        value_put_signed(w, number);
}

static bool pb_decode_scalar(struct schema_walk *w, const struct protobuf_field *f,
                             const struct occurrence *o)
{
    const uint64_t v = o->value;

    switch (f->kind) {
    case PROTOBUF_DOUBLE: value_put_real(w, v, 8); break;
    case PROTOBUF_FLOAT: value_put_real(w, v, 4); break;
    case PROTOBUF_INT64:
    case PROTOBUF_SFIXED64: value_put_signed(w, (int64_t)v); break;
    case PROTOBUF_UINT64:
    case PROTOBUF_FIXED64: value_put_unsigned(w, v); break;
    case PROTOBUF_INT32:
    case PROTOBUF_SFIXED32: value_put_signed(w, (int32_t)v); break;
    case PROTOBUF_UINT32:
    case PROTOBUF_FIXED32: value_put_unsigned(w, (uint32_t)v); break;
    case PROTOBUF_SINT32:
        value_put_signed(w, (int32_t)((uint32_t)v >> 1) ^ -(int32_t)(v & 1));
        break;
    case PROTOBUF_SINT64:
        value_put_signed(w, (int64_t)(v >> 1) ^ -(int64_t)(v & 1));
        break;
    case PROTOBUF_BOOL: write_text(w->out, v != 0 ? "true" : "false"); break;
    case PROTOBUF_ENUM: pb_decode_enum(w, f->type, (int32_t)v); break;
    case PROTOBUF_STRING: return value_put_string(w, pb_decode_data_of(o));
    case PROTOBUF_BYTES: return value_put_base64(w, pb_decode_data_of(o));
    case PROTOBUF_GROUP:
    case PROTOBUF_MESSAGE:
    case PROTOBUF_UNRESOLVED:
        if (o->type == WIRE_SIZED || o->type == WIRE_GROUP)
            return value_put_base64(w, pb_decode_data_of(o));
        value_put_unsigned(w, v);
        break;
    }
    return walk_has_room(w, 0);
}

/* The last of a run, or its zero; messages are merged. */
static bool pb_decode_single(struct schema_walk *w, const struct protobuf_field *f,
                             struct run run)
{
    const struct occurrence zero = {.data = (const uint8_t *)""};

    if (f->kind == PROTOBUF_MESSAGE || f->kind == PROTOBUF_GROUP)
        return pb_decode_message(w, f->type, run);
    return pb_decode_scalar(w, f,
                            run.to > run.from ? pb_decode_at(w, run.to - 1) : &zero);
}

static void pb_decode_separate(struct schema_walk *w, size_t opened_at)
{
    if (w->out->len > opened_at)
        write_u8(w->out, ',');
}

static bool pb_decode_map_entry(struct schema_walk *w, const struct protobuf_type *type,
                                size_t at)
{
    const size_t base = w->stack.len, key_at = w->out->len;
    struct run list = pb_decode_list_fields(w, type, (struct run){at, at + 1});

    if (w->has_failed ||
        !pb_decode_single(w, &type->fields[0], pb_decode_take_slot(w, &list, 0)))
        return false;
    if (w->out->data[key_at] != '"') {
        value_insert(w->out, key_at, bytes_of("\""));
        write_u8(w->out, '"');
    }
    write_u8(w->out, ':');
    pb_decode_single(w, &type->fields[1], pb_decode_take_slot(w, &list, 1));
    w->stack.len = base;
    return !w->has_failed;
}

static bool pb_decode_repeated(struct schema_walk *w, const struct protobuf_field *f,
                               struct run run)
{
    const bool is_map = f->kind == PROTOBUF_MESSAGE && f->type != NULL &&
                        f->type->shape == SHAPE_MAP_ENTRY;
    const size_t opened_at = w->out->len + 1;

    write_u8(w->out, is_map ? '{' : '[');
    for (size_t n = run.from; n < run.to && !w->has_failed; n++) {
        struct wire_field element = {.type = protobuf_wire_type(f->kind)};

        if (!pb_decode_is_packed(f, pb_decode_at(w, n)->type)) {
            pb_decode_separate(w, opened_at);
            (void)(is_map ? pb_decode_map_entry(w, f->type, n)
                          : pb_decode_single(w, f, (struct run){n, n + 1}));
            continue;
        }
        for (struct bytes rest = pb_decode_data_of(pb_decode_at(w, n));
             rest.len > 0 && !w->has_failed && wire_next_value(w, &rest, &element);) {
            pb_decode_separate(w, opened_at);
            pb_decode_scalar(w, f, &(struct occurrence){.value = element.value});
        }
    }
    write_u8(w->out, is_map ? '}' : ']');
    return !w->has_failed;
}

/* The field of a slot. In a oneof that is the last one, and `run` becomes its part. */
static const struct protobuf_field *pb_decode_choose_field(
    const struct schema_walk *w, const struct protobuf_type *type, uint32_t slot,
    struct run *run)
{
    const uint32_t index =
        run->to > run->from ? pb_decode_at(w, run->to - 1)->index : slot;
    size_t from = run->to;

    while (from > run->from && pb_decode_at(w, from - 1)->index == index)
        from--;
    run->from = from;
    return &type->fields[index];
}

static void pb_decode_members(struct schema_walk *w, const struct protobuf_type *type,
                              struct run list)
{
    const size_t count = type != NULL ? type->count : 0,
                 zero_count = type != NULL ? type->zero_count : 0;
    const size_t opened_at = w->out->len + 1;
    const struct bytes outer = w->field;

    write_u8(w->out, '{');
    for (size_t zero = 0; !w->has_failed && (list.from < list.to || zero < zero_count);) {
        uint32_t slot =
            list.from < list.to ? pb_decode_at(w, list.from)->slot : UINT32_MAX;
        struct protobuf_field unknown = {.kind = PROTOBUF_UNRESOLVED};
        const struct protobuf_field *f = &unknown;
        struct run run;

        if (zero < zero_count && type->zeros[zero] <= slot)
            slot = type->zeros[zero++];
        run = pb_decode_take_slot(w, &list, slot);
        pb_decode_separate(w, opened_at);
        if (slot < count) {
            f = pb_decode_choose_field(w, type, slot, &run);
            write_bytes(w->out, f->label.data, f->label.len);
        } else {
            unknown.is_repeated = run.to - run.from > 1;
            write_format(w->out, "\"%zu\":", slot - count);
        }
        w->field = f->name;
        (f->is_repeated ? pb_decode_repeated : pb_decode_single)(w, f, run);
        walk_has_room(w, 0);
    }
    write_u8(w->out, '}');
    w->field = outer;
}

static void pb_decode_wrapper(struct schema_walk *w, const struct protobuf_type *type,
                              struct run list)
{
    struct run run = pb_decode_take_slot(w, &list, 0);
    const struct protobuf_field *f = pb_decode_choose_field(w, type, 0, &run);

    (f->is_repeated ? pb_decode_repeated : pb_decode_single)(w, f, run);
}

/* A timestamp, a duration or a decimal. False if it is out of range, with nothing
 * written. */
static bool pb_decode_as_text(struct schema_walk *w, const struct protobuf_type *type,
                              struct run list)
{
    struct occurrence last[3] = {{.data = (const uint8_t *)""}};
    int64_t seconds, nanos;
    unsigned digits = 9;

    for (size_t n = list.from; n < list.to && pb_decode_at(w, n)->slot < type->count; n++)
        last[pb_decode_at(w, n)->slot] = *pb_decode_at(w, n);
    if (type->shape == SHAPE_DECIMAL)
        return value_put_decimal(w, pb_decode_data_of(&last[0]), (int32_t)last[2].value);
    seconds = (int64_t)last[0].value;
    nanos = (int32_t)last[1].value;
    if (nanos <= -1000000000 || nanos >= 1000000000 || seconds == INT64_MIN)
        return false;
    for (; digits > 0 && nanos % 1000 == 0; digits -= 3)
        nanos /= 1000;
    if (type->shape == SHAPE_TIMESTAMP)
        return nanos >= 0 && value_put_time(w, seconds, nanos, digits, true);
    if ((seconds < 0 && nanos > 0) || (seconds > 0 && nanos < 0))
        return false;
    write_format(w->out, "\"%s%lld%s%.*llds\"", seconds < 0 || nanos < 0 ? "-" : "",
                 llabs(seconds), digits > 0 ? "." : "", (int)digits, llabs(nanos));
    return true;
}

/* `type` NULL: it is not known, and its fields are shown by number. */
static bool pb_decode_message(struct schema_walk *w, const struct protobuf_type *type,
                              struct run parts)
{
    const enum protobuf_shape shape = type != NULL ? type->shape : SHAPE_MESSAGE;
    const bool is_text =
        shape == SHAPE_TIMESTAMP || shape == SHAPE_DURATION || shape == SHAPE_DECIMAL;
    const size_t base = w->stack.len;
    struct run list;

    if (!walk_has_room(w, 1) || !walk_enter(w))
        return false;
    list = pb_decode_list_fields(w, type, parts);
    if (!w->has_failed && shape == SHAPE_WRAPPER)
        pb_decode_wrapper(w, type, list);
    else if (!w->has_failed && !(is_text && pb_decode_as_text(w, type, list)))
        pb_decode_members(w, type, list);
    w->stack.len = base;
    w->depth--;
    return !w->has_failed;
}

bool protobuf_decode(struct schema_walk *w, const struct protobuf_type *type,
                     struct bytes data)
{
    const struct wire_field whole = {1, WIRE_SIZED, data.len, data};

    return pb_decode_push(w, NULL, &whole) &&
           pb_decode_message(w, type, (struct run){0, 1});
}
