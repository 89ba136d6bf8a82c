/* SPDX-License-Identifier: Apache-2.0
 *
 * The metadata record of a partition, as changes and snapshots write it. */
#pragma once

#include "broker/core/metadata/elect.h"
#include "proto/rpc/metadata.pb-c.h"

struct partition_record {
    Leat__Metadata__Record record;
    Leat__Metadata__Partition partition;
    Leat__Metadata__FormerDirectory directories[PARTITION_REPLICAS_MAX];
    Leat__Metadata__FormerDirectory *directory_pointers[PARTITION_REPLICAS_MAX];
};

/* `r->record` points into `r`, `topic` and `p`. It has no unclean_epoch, which only
 * snapshots carry. */
void partition_record_init(struct partition_record *r, const struct uuid *topic,
                           int32_t number, const struct image_partition *p);

/* Writes n_former_directories entries. False if they are malformed or contradict the
 * rest of the record. */
bool partition_record_read_directories(
    const Leat__Metadata__Partition *r,
    struct former_directory out[static PARTITION_REPLICAS_MAX]);
