/* SPDX-License-Identifier: Apache-2.0
 *
 * Whether the backup of one partition may hold a value whose tombstone the source has
 * removed meanwhile (proto/record/compacted_copy.h). Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct guard_source {
    int32_t node;
    int64_t clean_end, buried_end; /* both 0 from releases before 0.18.0 */
};

/* Zeroed, the copy has no records. */
struct tombstone_guard {
    bool has_records;
    int64_t clean_end;          /* of the copy */
    struct guard_source source; /* of the last response */
    int64_t first_ms;           /* when the first records were requested */
};

struct guard_response {
    struct guard_source source;
    int64_t offset; /* that was fetched: the end of the copy */
    bool has_batches, has_gaps;
    int64_t asked_ms, now_ms; /* monotonic */
};

/* Notes a fetch response before its records are used. False: the copy may miss a
 * tombstone, and must not continue. `retention_ms` is the topic's delete.retention.ms, or
 * INT64_MAX if it is not compacted; it decides only if the source tells no offsets. */
bool guard_admit(struct tombstone_guard *g, const struct guard_response *r,
                 int64_t retention_ms);
