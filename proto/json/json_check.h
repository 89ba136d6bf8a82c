/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates JSON in one pass, without building it. fuzz_rest.c checks that jansson
 * accepts the same texts. */
#pragma once

#include "proto/base/bytes.h"

enum { JSON_DEPTH_MAX = 2048 };

struct json_checked {
    size_t len;        /* of the value; with an error, of what precedes that */
    const char *error; /* NULL: the value is valid */
};

/* Checks the value that `text` begins with. Besides RFC 8259, it may be nested
 * JSON_DEPTH_MAX deep, its numbers must be in the range of a double, and its strings must
 * have no unpaired surrogate. */
struct json_checked json_check_value(struct bytes text);

/* The code unit of the \uXXXX that `text` begins with; -1 if there is none. */
int32_t json_code_unit(struct bytes text);
/* The nearest double to a valid number; infinite if it is out of range. */
double json_parse_double(struct bytes number);
