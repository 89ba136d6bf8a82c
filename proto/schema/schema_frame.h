/* SPDX-License-Identifier: Apache-2.0
 *
 * How Confluent's serializers name a record's schema: by a zero and a 32-bit id, or by a
 * one and a GUID. For Protobuf the path of the message follows. It stands before the
 * data, or in a header. */
#pragma once

#include "proto/base/uuid.h"
#include "proto/schema/schema.h"

struct schema_id {
    int32_t number; /* 0: it has a GUID instead */
    struct uuid guid;
};

/* Removes the id from the front of `*rest`. Only a header may hold a GUID. */
bool schema_frame_take_id(struct bytes *rest, bool is_header, struct schema_id *out);
bool schema_frame_take_path(struct bytes *rest, struct message_path *out);
/* `path` is NULL unless the format is Protobuf. */
void schema_frame_write(struct writer *out, int32_t id, const struct message_path *path);
