/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/codec.h"

#include "proto/base/check.h"

#include <string.h>

static const struct rpc_api_row rows[] = {
#define API(name, number, stem, senders, route, handler, metadata, quota, subject, \
            effect, ...)                                                           \
    {number,                                                                       \
     #stem,                                                                        \
     &leat__##stem##_request__descriptor,                                          \
     &leat__##stem##_response__descriptor,                                         \
     RPC_FROM_##senders,                                                           \
     RPC_WAIT_##metadata,                                                          \
     RPC_QUOTA_##quota,                                                            \
     RPC_ON_##subject,                                                             \
     RPC_##effect},
#include "proto/rpc/api.def"
#undef API
};

bool rpc_changes_cluster(enum rpc_api api, const ProtobufCMessage *request)
{
    const ProtobufCFieldDescriptor *field;

    if (rpc_api_row((uint16_t)api)->effect == RPC_READS)
        return false;
    field = protobuf_c_message_descriptor_get_field_by_name(request->descriptor,
                                                            "validate_only");
    return field == NULL ||
           !*(const protobuf_c_boolean *)(const void *)((const char *)request +
                                                        field->offset);
}

const char *rpc_subject_name(const ProtobufCMessage *request)
{
    const ProtobufCFieldDescriptor *f = request->descriptor->fields;

    CHECK(f->type == PROTOBUF_C_TYPE_STRING && f->label != PROTOBUF_C_LABEL_REPEATED);
    return *(const char *const *)(const void *)((const char *)request + f->offset);
}

ProtobufCBinaryData *rpc_topic_id(const ProtobufCMessage *request)
{
    const ProtobufCFieldDescriptor *f =
        protobuf_c_message_descriptor_get_field_by_name(request->descriptor, "topic_id");

    CHECK(f != NULL && f->type == PROTOBUF_C_TYPE_BYTES);
    return (ProtobufCBinaryData *)(void *)((char *)request + f->offset);
}

const struct rpc_api_row *rpc_api_at(size_t index)
{
    return index < sizeof rows / sizeof rows[0] ? &rows[index] : NULL;
}

const struct rpc_api_row *rpc_api_row(uint16_t api)
{
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (rows[i].api == api)
            return &rows[i];
    return NULL;
}

static void *take(void *arena, size_t size)
{
    return arena_alloc(arena, size);
}

/* The arena gives everything back at once. */
static void give_back(void *arena, void *p)
{
    (void)arena;
    (void)p;
}

static bool item_is_valid(const ProtobufCFieldDescriptor *f, const void *item)
{
    if (item == NULL)
        return true;
    return f->type == PROTOBUF_C_TYPE_STRING ? bytes_are_text(bytes_of(item))
                                             : rpc_texts_are_valid(item);
}

/* A single field's pointer, or a repeated one's array. */
static const void *pointer_at(const void *member)
{
    const void *p;

    memcpy(&p, member, sizeof p);
    return p;
}

static bool field_is_valid(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f)
{
    const char *member = (const char *)m + f->offset;
    const char *quantifier = (const char *)m + f->quantifier_offset;
    size_t count = 1;

    if (f->type != PROTOBUF_C_TYPE_STRING && f->type != PROTOBUF_C_TYPE_MESSAGE)
        return true;
    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        uint32_t chosen;

        memcpy(&chosen, quantifier, sizeof chosen);
        return chosen != f->id || item_is_valid(f, pointer_at(member));
    }
    if (f->label != PROTOBUF_C_LABEL_REPEATED)
        return item_is_valid(f, pointer_at(member));
    memcpy(&count, quantifier, sizeof count);
    member = pointer_at(member);
    for (size_t n = 0; n < count; n++)
        if (!item_is_valid(f, pointer_at(member + n * sizeof(void *))))
            return false;
    return true;
}

/* As deep as the messages of our own .proto files, whatever was sent. */
bool rpc_texts_are_valid(const ProtobufCMessage *m)
{
    for (unsigned i = 0; i < m->descriptor->n_fields; i++)
        if (!field_is_valid(m, &m->descriptor->fields[i]))
            return false;
    return true;
}

static bool has_cut_text(const ProtobufCMessageDescriptor *type, struct bytes in);

static bool cuts_text(const ProtobufCFieldDescriptor *f, struct bytes value)
{
    if (f == NULL || value.len == 0)
        return false;
    if (f->type == PROTOBUF_C_TYPE_STRING)
        return memchr(value.data, '\0', value.len) != NULL;
    return f->type == PROTOBUF_C_TYPE_MESSAGE && has_cut_text(f->descriptor, value);
}

/* A text with a NUL would end there: another name than the one that was sent. `in` has
 * been unpacked, so it is a message; most have no such byte at all. */
static bool has_cut_text(const ProtobufCMessageDescriptor *type, struct bytes in)
{
    enum { VARINT, EIGHT_BYTES, LENGTH, FOUR_BYTES = 5 };
    struct reader r = reader_of(in.data, in.len);

    if (in.len == 0 || memchr(in.data, '\0', in.len) == NULL)
        return false;
    while (reader_left(&r) > 0) {
        uint32_t tag = read_uvarint(&r);

        switch (tag & 7) {
        case VARINT:
            while (read_u8(&r) & 0x80)
                ;
            break;
        case EIGHT_BYTES: read_u64(&r); break;
        case FOUR_BYTES: read_u32(&r); break;
        case LENGTH:
            if (cuts_text(protobuf_c_message_descriptor_get_field(type, tag >> 3),
                          read_bytes(&r, read_uvarint(&r))))
                return true;
            break;
        default: return false;
        }
    }
    return false;
}

enum status rpc_unpack(const ProtobufCMessageDescriptor *type, struct bytes in,
                       struct arena *arena, ProtobufCMessage **out)
{
    ProtobufCAllocator allocator = {take, give_back, arena};
    ProtobufCMessage *m = protobuf_c_message_unpack(
        type, &allocator, in.len, in.data ? in.data : (const uint8_t *)"");

    if (m == NULL)
        return arena->dry ? STATUS_NO_MEMORY : STATUS_INVALID_REQUEST;
    if (!rpc_texts_are_valid(m) || has_cut_text(type, in))
        return STATUS_INVALID_REQUEST;
    *out = m;
    return STATUS_OK;
}

size_t rpc_packed_size(const ProtobufCMessage *m)
{
    return protobuf_c_message_get_packed_size(m);
}

void rpc_pack(const ProtobufCMessage *m, struct writer *out)
{
    size_t size = rpc_packed_size(m);
    uint8_t *at = write_reserve(out, size);

    if (at != NULL)
        CHECK(protobuf_c_message_pack(m, at) == size);
}
