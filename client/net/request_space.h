/* SPDX-License-Identifier: Apache-2.0
 *
 * The space that is left in a request that names many partitions. A list that does not
 * fit is split over several requests, within the limits of every released broker. */
#pragma once

#include "client/net/cluster.h"

enum {
    REQUEST_ROWS_MAX = 10000,        /* partitions of a request about offsets */
    REQUEST_BYTES_MAX = 1024 * 1024, /* of the protobuf header */
    REQUEST_ROW_BYTES = 40,          /* at most: a partition's numbers */
    REQUEST_TOPIC_BYTES = 28,        /* at most: a topic's entry without its name */
};

struct request_space {
    size_t rows; /* taken so far */
    size_t bytes;
    size_t rows_max;
    size_t bytes_max;
};

/* Of an empty request that every broker known so far accepts (frame.bytes.max). With the
 * engine's lock held. */
struct request_space request_space_of(const struct cluster *c, size_t rows_max);

/* At most the bytes of one partition: with an entry for `topic` unless that is NULL. */
size_t request_row_bytes(const char *topic);

/* Take one row of `bytes`; false if it does not fit. The first one always fits. */
bool request_space_take(struct request_space *s, size_t bytes);
