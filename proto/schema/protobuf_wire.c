/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/record/varint.h"
#include "proto/schema/protobuf.h"
#include "proto/schema/schema_value.h"

enum { FIELD_NUMBER_MAX = (1 << 29) - 1 };

enum wire_type protobuf_wire_type(enum protobuf_kind kind)
{
    static const enum wire_type types[PROTOBUF_SINT64 + 1] = {
        [PROTOBUF_UNRESOLVED] = WIRE_SIZED, [PROTOBUF_DOUBLE] = WIRE_FIXED64,
        [PROTOBUF_FLOAT] = WIRE_FIXED32,    [PROTOBUF_FIXED64] = WIRE_FIXED64,
        [PROTOBUF_FIXED32] = WIRE_FIXED32,  [PROTOBUF_STRING] = WIRE_SIZED,
        [PROTOBUF_GROUP] = WIRE_GROUP,      [PROTOBUF_MESSAGE] = WIRE_SIZED,
        [PROTOBUF_BYTES] = WIRE_SIZED,      [PROTOBUF_SFIXED32] = WIRE_FIXED32,
        [PROTOBUF_SFIXED64] = WIRE_FIXED64};

    return types[kind]; /* the others are varints */
}

static bool wire_take_varint(struct schema_walk *w, struct bytes *rest, uint64_t *out)
{
    const uint8_t *const end = rest->data + rest->len;
    const bool is_taken = groups_take(&rest->data, end, 64, out);

    rest->len = (size_t)(end - rest->data);
    return is_taken || walk_fail(w, "the data ends early, or a number is too long");
}

static bool wire_take_bytes(struct schema_walk *w, struct bytes *rest, uint64_t len,
                            struct bytes *out)
{
    if (len > rest->len)
        return walk_fail(w, "the data ends early");
    *out = (struct bytes){rest->data, (size_t)len};
    *rest = (struct bytes){rest->data + len, rest->len - (size_t)len};
    return true;
}

bool wire_next_value(struct schema_walk *w, struct bytes *rest, struct wire_field *out)
{
    if (out->type == WIRE_VARINT)
        return wire_take_varint(w, rest, &out->value);
    if (out->type == WIRE_SIZED)
        return wire_take_varint(w, rest, &out->value) &&
               wire_take_bytes(w, rest, out->value, &out->data);
    if (!wire_take_bytes(w, rest, out->type == WIRE_FIXED32 ? 4 : 8, &out->data))
        return false;
    out->value = value_load_fixed(out->data);
    return true;
}

/* A group's tags have no value. */
static bool wire_take_tagged(struct schema_walk *w, struct bytes *rest,
                             struct wire_field *out)
{
    uint64_t tag = 0;

    *out = (struct wire_field){.data = {rest->data, 0}};
    if (!wire_take_varint(w, rest, &tag))
        return false;
    if (tag >> 3 == 0 || tag >> 3 > FIELD_NUMBER_MAX || (tag & 7) > WIRE_FIXED32)
        return walk_fail(w, "a field's tag is not valid");
    out->number = (uint32_t)(tag >> 3);
    out->type = (enum wire_type)(tag & 7);
    return out->type == WIRE_GROUP || out->type == WIRE_GROUP_END ||
           wire_next_value(w, rest, out);
}

bool wire_next(struct schema_walk *w, struct bytes *rest, struct wire_field *out)
{
    struct wire_field inner;

    if (rest->len == 0 || w->has_failed || !wire_take_tagged(w, rest, out))
        return false;
    if (out->type != WIRE_GROUP)
        return out->type != WIRE_GROUP_END ||
               walk_fail(w, "a group ends that has not begun");
    out->data.data = rest->data;
    for (size_t open = 1; open > 0;) {
        out->data.len = (size_t)(rest->data - out->data.data);
        if (!wire_take_tagged(w, rest, &inner))
            return false;
        open += inner.type == WIRE_GROUP;
        open -= inner.type == WIRE_GROUP_END;
    }
    return inner.number == out->number || walk_fail(w, "a group ends that has not begun");
}
