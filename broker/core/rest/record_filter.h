/* SPDX-License-Identifier: Apache-2.0
 *
 * The query parameters `key`, `contains` and `where` of a read. */
#pragma once

#include "broker/core/rest/handler.h"
#include "proto/record/iterate.h"
#include "proto/schema/where.h"

/* All live as long as the call. NULL: the parameter was not given. */
struct record_filter {
    struct bytes key, text;
    const struct where *where;
};

/* False: the call has failed. */
bool record_filter_read(struct rest_call *c, struct record_filter *out);
/* For the stored key. */
bool record_filter_accepts_key(const struct record_filter *f, struct bytes key);
/* Whether `text` occurs in the key, the value or a header, and `where` holds. */
enum where_result record_filter_test_content(const struct record_filter *f,
                                             int32_t partition,
                                             const struct record *record);
/* The value of the last header with this name; data NULL without one. */
struct bytes record_find_header(const struct record *record, struct bytes name);
