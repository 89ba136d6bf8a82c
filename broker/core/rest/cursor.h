/* SPDX-License-Identifier: Apache-2.0
 *
 * A cursor is a reader's position in a topic, as text: the beginning of the topic's id,
 * then entries KEY:VALUE with ascending keys. "3fa85f64.0:17,1:5,1000000:3"
 *
 * A key is a partition plus a million times an `enum cursor_field`. Every partition has
 * an entry for its offset. Another field has one only where its value differs from that
 * of the previous partition, or from 0 for the first.
 *
 * Below feature level 4 only the offsets are written. */
#pragma once

#include "broker/core/rest/rest.h"
#include "proto/base/uuid.h"
#include "proto/reader/read_position.h"

enum { CURSOR_PARTITIONS_MAX = 1000 }; /* so that it fits into a URL and a header */

/* The members of struct read_place. Clients store the numbers. */
enum cursor_field {
    CURSOR_OFFSET,
    CURSOR_EPOCH,
    CURSOR_UNVERIFIED,
    CURSOR_OLDER_EPOCH,
    CURSOR_OLDER_END
};

struct cursor {
    uint32_t topic; /* cursor_topic */
    size_t count;
    struct cursor_position {
        int32_t partition; /* ascending */
        struct read_place at;
    } positions[CURSOR_PARTITIONS_MAX];
};

/* For a cursor whose `topic` is not that of the request. */
extern const struct rest_error cursor_is_stale;

uint32_t cursor_topic(const struct uuid *id);
/* Fields that the text lacks are 0, and unknown ones are ignored. */
bool cursor_parse(struct bytes text, struct cursor *out);
/* Writes the fields up to `last`. Those after CURSOR_UNVERIFIED are left out if there
 * would be more than CURSOR_PARTITIONS_MAX entries with them. */
void cursor_write(struct writer *w, const struct cursor *cursor, enum cursor_field last);
