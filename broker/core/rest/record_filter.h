/* SPDX-License-Identifier: Apache-2.0
 *
 * The query parameters `key` and `contains` of a read. */
#pragma once

#include "broker/core/rest/handler.h"
#include "proto/record/iterate.h"

/* Both live as long as the call. Data NULL: the parameter was not given. */
struct record_filter {
    struct bytes key;
    struct bytes text; /* in lower case */
};

/* False: the call has failed. */
bool record_filter_read(struct rest_call *c, struct record_filter *out);
/* The key is equal, and the text occurs in the key, the value or a header. ASCII letters
 * match in either case. Takes time linear in the record's size. */
bool record_filter_matches(const struct record_filter *f, const struct record *record);
