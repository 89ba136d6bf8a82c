/* SPDX-License-Identifier: Apache-2.0
 *
 * One line of JSON: parsed within limits that bound the parser's stack and memory, and
 * searched for the field that holds a record's key. */
#pragma once

#include "tools/leat/input/text_reader.h"

#include <jansson.h>

enum {
    JSON_LINE_BYTES_MAX = 64 << 20,
    JSON_LINE_DEPTH_MAX = 1000,    /* arrays and objects inside each other */
    JSON_LINE_ITEMS_MAX = 1000000, /* elements and members, at all levels together */
};

/* `flags` are added to those for json_loadb. The caller releases `*value`. */
enum input_result json_line_parse(const struct text_line *line, size_t flags,
                                  json_t **value, struct input_error *error);

/* Validates the line, whose integers may exceed 64 bits. With a `field`, sets `*key` as
 * json_text_key does. */
enum input_result json_line_key(const struct text_line *line, const char *field,
                                struct writer *buffer, struct bytes *key,
                                struct input_error *error);
