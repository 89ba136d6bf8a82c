/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker's id in a field whose 0 means "none": an absent protobuf field, or a member
 * of a struct that is still zero. Ids from 1 on are stored as they are, and broker 0 as
 * OPTIONAL_ID_ZERO. Everywhere else an id is plain, and -1 means "none". */
#pragma once

#include <stdint.h>

enum { OPTIONAL_ID_ZERO = -2 };

/* A negative `id` is none. */
static inline int32_t optional_id_encode(int32_t id)
{
    return id > 0 ? id : id == 0 ? OPTIONAL_ID_ZERO : 0;
}

/* -1 if `field` names no broker. */
static inline int32_t optional_id_decode(int32_t field)
{
    return field > 0 ? field : field == OPTIONAL_ID_ZERO ? 0 : -1;
}
