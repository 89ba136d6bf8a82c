/* SPDX-License-Identifier: Apache-2.0
 *
 * The JSON body of an administrative request. Each function that returns false or NULL
 * has failed the call. */
#pragma once

#include "broker/core/rest/handler.h"

#include <jansson.h>

enum {
    DOCUMENT_BYTES_MAX = 1024 * 1024,
    DOCUMENT_TREE_GROWTH = 80, /* bytes of memory for each byte of [{},{},...] */
};

/* The body, which must be an object; the caller releases it. */
json_t *document_load(struct rest_call *c);
/* json_unpack with no other members allowed. */
bool document_unpack(struct rest_call *c, json_t *value, const char *format, ...);
bool document_check_range(struct rest_call *c, const char *name, json_int_t value,
                          json_int_t min, json_int_t max);
