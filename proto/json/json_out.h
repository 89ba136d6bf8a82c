/* SPDX-License-Identifier: Apache-2.0
 *
 * Appends JSON to a writer. `name` is the member's, a literal, or NULL for an element of
 * an array or a whole document. Commas are added as needed. Bytes that are no UTF-8
 * become U+FFFD. */
#pragma once

#include "proto/base/bytes.h"

/* `bracket` is '{' or '['; and '}' or ']'. */
void json_put_open(struct writer *w, const char *name, char bracket);
void json_put_close(struct writer *w, char bracket);

void json_put_number(struct writer *w, const char *name, int64_t value);
/* Only `before` and the digits; several times faster than write_format. */
void json_put_digits(struct writer *w, const char *before, int64_t value);
/* null for a negative one. */
void json_put_optional(struct writer *w, const char *name, int64_t value);
void json_put_numbers(struct writer *w, const char *name, const int32_t *values,
                      size_t count);
void json_put_bool(struct writer *w, const char *name, bool value);
/* null for NULL. */
void json_put_text(struct writer *w, const char *name, const char *text);
/* The same; false if something was replaced. */
bool json_put_bytes(struct writer *w, const char *name, struct bytes text);
void json_put_base64(struct writer *w, const char *name, struct bytes data);
/* Valid JSON, on one line. */
void json_put_raw(struct writer *w, const char *name, struct bytes json);
/* The name of a member that is no literal; its value follows with `name` NULL. */
void json_put_name(struct writer *w, const char *name);
