/* SPDX-License-Identifier: Apache-2.0
 *
 * Any bytes as the inside of a JSON string. Those that are no UTF-8 become U+FFFD. */
#pragma once

#include "proto/base/bytes.h"

enum { JSON_CHARACTER_BYTES_MAX = 12 };

struct json_string {
    struct bytes rest; /* not written yet */
    /* Whether to escape a character from U+007F on; U+FFFD for a bad byte is escaped,
     * too. NULL: only what JSON demands is. */
    bool (*is_unsafe)(uint32_t code);
    bool has_replaced; /* a byte was no UTF-8 */
};

/* Stops once the writer has `limit` bytes; it then has fewer than
 * JSON_CHARACTER_BYTES_MAX more. */
void json_string_write(struct json_string *s, struct writer *w, size_t limit);
/* The most that it writes without `is_unsafe`. */
size_t json_string_bound(struct bytes text);
