/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads JSON as text, without building a tree, so numbers keep their digits. The text
 * must be valid, unless a function takes any bytes. Results point into it.
 */
#pragma once

#include "proto/base/bytes.h"

enum json_kind {
    JSON_KIND_MISSING, /* an empty text */
    JSON_KIND_NULL,
    JSON_KIND_BOOL,
    JSON_KIND_NUMBER,
    JSON_KIND_STRING,
    JSON_KIND_ARRAY,
    JSON_KIND_OBJECT,
};

/* The one value in any bytes, without white space around it; empty if it is not valid
 * JSON.
 */
struct bytes json_text_check(struct bytes text);
enum json_kind json_text_kind(struct bytes value);

/* Whether any bytes are a decimal number, also one that JSON forbids: "007", "+1", ".5".
 */
bool json_text_is_numeric(struct bytes text);

/* What json_text_next takes the content of an array or an object from. */
struct bytes json_text_inside(struct bytes container);
/* Removes the next element from `rest`; of an object, a name or a value in turn. */
bool json_text_next(struct bytes *rest, struct bytes *value);

/* The content of a string, or any other value as it is written. If the string has
 * escapes, the result is in `buffer`, which is overwritten. */
struct bytes json_text_content(struct bytes value, struct writer *buffer);
/* Appends any bytes with JSON's escapes replaced by their characters. */
void json_text_unescape(struct writer *out, struct bytes text);
/* Whether a string, such as a member's name, has this content. */
bool json_text_equals(struct bytes string, struct bytes content);

/* The member of that name or, if there is none, the value at a path with dots through
 * members and array indexes: "customer.id", "items.0.sku". Of equal names the last
 * counts. Takes one pass over the value. */
struct bytes json_text_field(struct bytes value, struct bytes path);

/* A record's key from a field: a string's content, a number or a boolean as it is
 * written, and for null no key (data NULL). Returns NULL, or what is wrong, to follow
 * "the field X". */
const char *json_text_key(struct bytes value, struct bytes path, struct writer *buffer,
                          struct bytes *key);
