/* SPDX-License-Identifier: Apache-2.0
 *
 * What the logs say about the split of __groups from one partition into sixteen.
 *
 * Partition 0 applies Frozen: the groups of other partitions leave its state and become
 * exports, packed records that nothing changes. Each other partition commits ImportBegin,
 * the records of its export, and Imported. Released then drops that export. */
#pragma once

#include "broker/core/coordinator/internal_topic.h"
#include "proto/rpc/group.pb-c.h"

struct groups;

struct split {
    bool is_frozen;           /* partition 0 */
    bool is_imported;         /* the others */
    int64_t frozen_served_ms; /* groups_served_ms at the freeze */
    /* Per partition: records, each behind its length in four bytes. */
    struct writer exports[INTERNAL_PARTITIONS];
};

void split_release(struct split *s);
size_t split_export_bytes(const struct split *s);

/* Whole records of an export from `position` on: at least one, and more until they take
 * `bytes`. False if no record begins there and it is not the end. */
bool split_export_page(const struct split *s, int32_t partition, uint64_t position,
                       size_t bytes, struct bytes *page);

/* A record of one of the kinds above, or Exported. */
STATUS_MUST_CHECK enum status split_apply(struct groups *gs,
                                          const Leat__Group__Record *r);
void split_snapshot(const struct groups *gs, void (*emit)(void *to, struct bytes record),
                    void *to);
