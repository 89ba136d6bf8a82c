/* SPDX-License-Identifier: Apache-2.0
 *
 * The requests about committed offsets, and their expiry. */
#pragma once

#include "broker/core/group/operation/operation.h"

void request_commit(struct coordinator *c, struct request *r);
void request_offsets(struct coordinator *c, struct request *r);
void request_reset(struct coordinator *c, struct request *r);
void request_offset_delete(struct coordinator *c, struct request *r);

struct lobby;

/* The topics that members subscribe to, also those who wait to join, as keys. */
struct map group_wants(const struct group *g, const struct lobby *l);
/* Its members do not speak as Kafka's consumers do: nobody knows what they read. */
bool group_is_opaque(const struct group *g, const struct lobby *l);
/* Now and then: offsets of topics that a living group has left expire. */
void wanted_sweep(struct coordinator *c);

/* What committed offsets of topics take that living groups have left, and that are kept
 * before feature level 2 though they are older than offsets.retention.ms. */
uint64_t coordinator_overdue_bytes(const struct coordinator *c);
