/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns the body of a publish request into records, in slices. The records point into the
 * body where they can, and else into the arena. */
#pragma once

#include "broker/core/gateway/publish.h"
#include "broker/core/rest/json_scan.h"

enum { BODY_RECORDS_MAX = 100000 };

enum body_format {
    BODY_BYTES,      /* one record */
    BODY_LINES,      /* a record for each line */
    BODY_JSON,       /* one record, which must be JSON */
    BODY_JSON_LINES, /* the same for each line that is not blank */
    BODY_ENVELOPES,  /* objects with key, value and so on: an array, or one after another
                      */
    BODY_PROXY_JSON, /* {"records": [...]} whose keys and values are any JSON */
    BODY_PROXY_BINARY, /* the same with base64 */
};

enum body_result { BODY_MORE, BODY_DONE, BODY_INVALID, BODY_TOO_LARGE };

/* The caller sets the first members and zeroes the rest. */
struct body {
    struct arena *arena; /* without a limit */
    struct bytes text;
    enum body_format format;
    struct publish_record defaults;
    const char
        *key_field; /* BODY_JSON, BODY_JSON_LINES: the member with the key; or NULL */

    struct publish_record *records;
    uint32_t count;
    bool has_changed_key; /* BODY_PROXY_JSON: one is not spelled as it was sent */
    char error[256];

    /* private */
    uint32_t capacity, line;
    size_t at;
    bool has_begun, is_array;
};

/* What the records may take beyond the body and one copy of it, if each gets
 * `shared_bytes` from the defaults. */
size_t body_memory_bound(const struct body *b, size_t shared_bytes);

/* Parses about `bytes` more. After BODY_DONE there is at least one record; after the two
 * errors `error` says what and where. */
enum body_result body_parse(struct body *b, size_t bytes);
