/* SPDX-License-Identifier: Apache-2.0
 *
 * Keys, values and headers of records in JSON. They may be any bytes, and JSON holds only
 * text: where some are no UTF-8, "value" shows U+FFFD in their place, and "value_base64"
 * beside it is the whole of it. */
#pragma once

#include <stddef.h>

/* A member of an object, with a comma before it; null for `data` NULL. */
void json_bytes(const char *name, const void *data, size_t len);
/* Only the member NAME_base64, with a comma before it; nothing if `data` is UTF-8. */
void json_bytes_base64(const char *name, const void *data, size_t len);
