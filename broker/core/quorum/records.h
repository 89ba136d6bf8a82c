/* SPDX-License-Identifier: Apache-2.0
 *
 * The quorum's own records in the metadata log. */
#pragma once

#include "broker/core/metadata/terms.h"
#include "broker/core/quorum/raft.h"

/* The voters that a record names, up to RAFT_VOTERS_MAX; 0: it is another record, or none
 * that makes sense. */
size_t voters_unpack(struct bytes record, struct voter out[static RAFT_VOTERS_MAX]);
void voters_pack(struct writer *out, const struct voter *voters, size_t count);
void leader_change_pack(struct writer *out, int32_t leader, int32_t epoch,
                        uint64_t token);
/* False for any other record. The term's offset is -1. */
bool leader_change_unpack(struct bytes record, struct term *out);

struct broker_event {
    int32_t node_id;
    bool is_registration, is_activation;
    struct uuid directory; /* of a registration */
};

/* False unless the record registers a broker or changes its state. */
bool broker_event_unpack(struct bytes record, struct broker_event *out);
/* The feature level that a record names; 0: it is another record. */
int level_unpack(struct bytes record);
void level_pack(struct writer *out, int level);
