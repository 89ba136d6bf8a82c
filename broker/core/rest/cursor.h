/* SPDX-License-Identifier: Apache-2.0
 *
 * A cursor is a reader's position in a topic, as text: the beginning of the topic's id,
 * then the next offset of each partition. "3fa85f64.0:17,1:5" */
#pragma once

#include "broker/core/rest/rest.h"
#include "proto/base/uuid.h"

enum { CURSOR_PARTITIONS_MAX = 1000 }; /* so that it fits into a URL and a header */

struct cursor {
    uint32_t topic; /* cursor_topic */
    size_t count;
    struct cursor_position {
        int32_t partition; /* ascending */
        int64_t offset;
    } positions[CURSOR_PARTITIONS_MAX];
};

/* For a cursor whose `topic` is not that of the request. */
extern const struct rest_error cursor_is_stale;

uint32_t cursor_topic(const struct uuid *id);
bool cursor_parse(struct bytes text, struct cursor *out);
/* The beginning, and then each position in order. */
void cursor_write_topic(struct writer *w, const struct uuid *id);
void cursor_write_position(struct writer *w, int32_t partition, int64_t offset);
