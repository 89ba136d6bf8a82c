/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/schema/schema_frame.h"

bool schema_frame_take_id(struct bytes *rest, bool is_header, struct schema_id *out)
{
    struct reader r = reader_of(rest->data, rest->len);
    const uint8_t version = read_u8(&r);

    *out = (struct schema_id){.number = version == 0 ? read_i32(&r) : 0};
    if (out->number <= 0 &&
        !(version == 1 && is_header && uuid_from(read_bytes(&r, UUID_BYTES), &out->guid)))
        return false;
    *rest = (struct bytes){r.at, reader_left(&r)};
    return true;
}

/* A count of 0 stands for the first message. */
bool schema_frame_take_path(struct bytes *rest, struct message_path *out)
{
    struct reader r = reader_of(rest->data, rest->len);
    const uint32_t count = (uint32_t)read_varint(&r);

    if (count > SCHEMA_DEPTH_MAX)
        return false;
    out->count = count > 0 ? count : 1;
    out->at[0] = 0;
    for (uint32_t n = 0; n < count; n++)
        out->at[n] = (uint32_t)read_varint(&r);
    *rest = (struct bytes){r.at, reader_left(&r)};
    return !r.failed;
}

void schema_frame_write(struct writer *out, int32_t id, const struct message_path *path)
{
    const uint32_t count =
        path == NULL || (path->count == 1 && path->at[0] == 0) ? 0 : path->count;

    write_u8(out, 0);
    write_i32(out, id);
    if (path != NULL)
        write_varint(out, (int32_t)count);
    for (uint32_t n = 0; n < count; n++)
        write_varint(out, (int32_t)path->at[n]);
}
