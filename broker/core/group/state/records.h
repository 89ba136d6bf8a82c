/* SPDX-License-Identifier: Apache-2.0
 *
 * Records on their way into the group log: what a decision produces, packed, in order, to
 * be proposed as one batch. */
#pragma once

#include "broker/core/group/state/protocols.h"
#include "broker/core/group/state/share.h"
#include "proto/base/arena.h"
#include "proto/rpc/group.pb-c.h"

struct records {
    struct arena arena;
    struct bytes *items;
    size_t count, capacity;
};

/* What a classic group's leader gave to a member. */
struct given {
    char *member_id;
    struct bytes what;
};

void records_init(struct records *r);
void records_release(struct records *r);

/* As records hold them; borrowed. */
static inline ProtobufCBinaryData records_bytes(struct bytes b)
{
    return (ProtobufCBinaryData){b.len, (uint8_t *)b.data};
}

void records_group(struct records *r, Leat__Group__Group *group);
void records_remove_group(struct records *r, const char *name);
void records_member(struct records *r, Leat__Group__Member *member);
/* For a classic member's record, which they make it. */
void records_protocols(struct records *r, Leat__Group__Member *member,
                       const struct protocols *protocols);
void records_generation(struct records *r, Leat__Group__Generation *generation);
void records_shares(struct records *r, const char *group, int32_t generation,
                    const struct given *items, size_t count);
void records_remove_member(struct records *r, Leat__Group__RemoveMember *remove);
/* `assignment` without its two lists, which are made from the shares. */
void records_assignment(struct records *r, Leat__Group__Assignment *assignment,
                        const struct share *assigned, const struct share *revoking);
void records_offset(struct records *r, Leat__Group__Offset *offset, struct uuid topic);
void records_pending_offset(struct records *r, Leat__Group__PendingOffset *pending,
                            struct uuid topic);
void records_resolve_offsets(struct records *r, Leat__Group__ResolveOffsets *resolve);
void records_remove_offset(struct records *r, const char *group, struct uuid topic,
                           int32_t partition);
void records_remove_topic(struct records *r, struct uuid topic);
void records_split(struct records *r, Leat__Group__Split *step);
void records_served(struct records *r, int64_t at_ms);
void records_convert(struct records *r, const char *group);
/* One that is packed already; it is borrowed. */
void records_packed(struct records *r, struct bytes record);
/* For a record that is about to be added; `reason` is borrowed until then. */
Leat__Group__Rebalance *records_rebalance(struct records *r, const char *reason,
                                          int64_t at_ms);
