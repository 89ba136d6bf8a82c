/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds fetched batches or MQTT state until they can be written: in memory, and
 * beyond SPOOL_MEMORY_BYTES in a file without a name in $TMPDIR. */
#pragma once

#include "proto/base/bytes.h"

#include <stdio.h>

enum { SPOOL_MEMORY_BYTES = 16 * 1024 * 1024 };

struct spool_entry {
    uint32_t topic;
    int32_t partition;
    size_t len;
    uint8_t *data;
};

/* Zeroed, it is empty. After a failure, entries are neither added nor returned. */
struct spool {
    int error; /* errno of the first failure */

    /* Private. */
    FILE *file; /* the newer entries */
    uint8_t *memory, *buffer;
    size_t len, read; /* of `memory` */
    bool is_rewound;
};

/* Leaves it empty. */
void spool_release(struct spool *s);
/* Copies the entry's data. Not after spool_next. */
void spool_add(struct spool *s, struct spool_entry entry);
/* The entries in the order in which they were added. The caller may change the data,
 * which is valid until the next call. */
bool spool_next(struct spool *s, struct spool_entry *entry);
