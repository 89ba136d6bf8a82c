/* SPDX-License-Identifier: Apache-2.0
 *
 * Filters on the fields of records, as in: temp > 30 and not (room = "lab" or $key = 7).
 * docs/develop/filters.md has the syntax. */
#pragma once

#include "proto/base/arena.h"
#include "proto/base/bytes.h"

enum {
    WHERE_BYTES_MAX = 1024,
    WHERE_STEPS_MAX = 64, /* conditions, parentheses, and dots in names */
    WHERE_WHY = 200,
};

struct where;

struct where_record {
    int32_t partition;
    int64_t offset, timestamp_ms;
    struct bytes key, value; /* decoded, if they have a schema; data NULL: none */
    /* The value of the last header with this name; data NULL without one. */
    struct bytes (*header)(const void *ctx, struct bytes name);
    const void *ctx;
};

/* Lives in `arena`, which has no limit. NULL with a sentence in `why`. */
const struct where *where_parse(struct arena *arena, struct bytes text,
                                char why[static WHERE_WHY]);
/* Takes at most a pass over the record for each step. Any thread may call it. */
bool where_matches(const struct where *where, const struct where_record *record);

/* Whether `text` occurs in `in`, also in JSON's escapes; ASCII letters in either case.
 * `text` has from 1 to WHERE_BYTES_MAX bytes. Takes time linear in the size of `in`. */
bool where_finds_text(struct bytes text, struct bytes in);
