/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks through JSON one value at a time, and builds no tree. So a large document can be
 * read in slices, and the caller gets the text of a value exactly as it was sent.
 *
 * After an error all functions return false, and `error` says what and where. */
#pragma once

#include "proto/base/bytes.h"

#include <jansson.h>

/* Of one value, which is checked without interruption. */
enum { JSON_VALUE_BYTES_MAX = 2 * 1024 * 1024 };

struct json_scan {
    struct bytes text;
    size_t at;
    json_t *name;     /* of the current member */
    json_t *value;    /* the last one if it is null or a string, else not one of these */
    struct bytes raw; /* its text */
    bool is_first, is_too_large;
    char error[200]; /* empty: none */
};

/* Starts on `text`. `s` is zero or has been used before. */
void json_scan_begin(struct json_scan *s, struct bytes text);
void json_scan_release(struct json_scan *s);

/* Steps into an object or array if `bracket` comes next. */
bool json_scan_enter(struct json_scan *s, char bracket);
/* Moves to the next element, or to the value of the next member. False at the closing
 * bracket, which is skipped. */
bool json_scan_element(struct json_scan *s);
bool json_scan_member(struct json_scan *s);
bool json_scan_name_is(const struct json_scan *s, const char *name);
/* Parses the value that comes next. */
bool json_scan_value(struct json_scan *s);
/* The same, but it sets only `raw`. */
bool json_scan_skip_value(struct json_scan *s);

/* Only white space is left. */
bool json_scan_is_at_end(struct json_scan *s);
/* The same, and an error if not. */
bool json_scan_end(struct json_scan *s);
/* Sets the error, unless there is one. Returns false. */
bool json_scan_fail(struct json_scan *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static inline struct bytes json_bytes_of(const json_t *string)
{
    return (struct bytes){(const uint8_t *)json_string_value(string),
                          json_string_length(string)};
}
