/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a line that `leat consume -o json` wrote (format_json in output/format.h). A
 * member NAME_base64 takes precedence over NAME. Topic, partition and offset are ignored.
 * Any other member is refused, because its content would be lost. */
#pragma once

#include "leat/leat.h"
#include "tools/leat/input/text_reader.h"

#include <jansson.h>

/* Starts zeroed. The results are valid until the next parse. */
struct json_record {
    leat_bytes key, value;
    bool has_timestamp;
    enum { JSON_RECORD_SETTLED, JSON_RECORD_ABORTED, JSON_RECORD_OPEN } transaction;
    int64_t timestamp_ms;
    leat_header *headers;
    size_t header_count;

    json_t *object;
    uint8_t *decoded; /* what base64 members hold */
};

enum input_result json_record_parse(struct json_record *r, const struct text_line *line,
                                    struct input_error *error);
void json_record_release(struct json_record *r);
