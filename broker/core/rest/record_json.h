/* SPDX-License-Identifier: Apache-2.0
 *
 * A record as the HTTP API returns it. Any thread may write one. */
#pragma once

#include "proto/record/iterate.h"
#include "proto/schema/record_decoder.h"

struct record_json {
    const char *topic;
    int32_t partition;
    const struct record *record;
    bool embeds_json; /* format=json */
    /* With decode=true; else NULL and false. */
    const struct decoded *key, *value;
    bool is_transactional;
};

/* As an element or a document. */
void record_json_write(struct writer *out, const struct record_json *j);
