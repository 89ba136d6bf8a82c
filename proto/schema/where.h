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
enum where_result {
    WHERE_MATCHES,
    WHERE_DIFFERS,
    WHERE_UNREADABLE, /* it does not match, and a field was sought in a value that is not
                         JSON */
};

/* Takes at most a pass over the record for each condition. Any thread may call it. */
enum where_result where_test(const struct where *where,
                             const struct where_record *record);
/* NULL does not. */
bool where_reads_key(const struct where *where);
/* A key as people write it: the content of a JSON string; a binary key of 4 or 8 bytes as
 * an integer, and of 16 as a UUID; else itself. The result may be in `buffer`. */
struct bytes where_key_text(struct bytes key, struct writer *buffer);

/* Whether `text` occurs in `in`, also in JSON's escapes; ASCII letters in either case.
 * `text` has from 1 to WHERE_BYTES_MAX bytes. Takes time linear in the size of `in`. */
bool where_finds_text(struct bytes text, struct bytes in);
