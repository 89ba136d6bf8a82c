/* SPDX-License-Identifier: Apache-2.0 */
#include "client/net/request_space.h"

#include <string.h>

/* The frame's head and the fields beside the list: group, member id, waits. */
enum { FIXED_BYTES = 1024 };

struct request_space request_space_of(const struct cluster *c, size_t rows_max)
{
    const size_t frame = cluster_frame_bytes_max(c);
    size_t bytes = REQUEST_BYTES_MAX;

    if (frame > 0 && frame < REQUEST_BYTES_MAX + FIXED_BYTES)
        bytes = frame > FIXED_BYTES ? frame - FIXED_BYTES : 1;
    return (struct request_space){.rows_max = rows_max, .bytes_max = bytes};
}

size_t request_row_bytes(const char *topic)
{
    return REQUEST_ROW_BYTES + (topic ? REQUEST_TOPIC_BYTES + strlen(topic) : 0);
}

bool request_space_take(struct request_space *s, size_t bytes)
{
    if (s->rows > 0 && (s->rows == s->rows_max || s->bytes + bytes > s->bytes_max))
        return false;
    s->rows++;
    s->bytes += bytes;
    return true;
}
