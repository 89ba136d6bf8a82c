/* SPDX-License-Identifier: Apache-2.0
 *
 * The requests of classic groups, and what they share. */
#pragma once

#include "broker/core/group/operation/operation.h"

void request_classic_join(struct coordinator *c, struct request *r);
void request_classic_sync(struct coordinator *c, struct request *r);
void request_classic_heartbeat(struct coordinator *c, struct request *r);
void request_classic_leave(struct coordinator *c, struct request *r);

/* Alone in the line: do what is due (generation.c). */
void lobby_visit(struct operation *op);
/* The part of a description that only classic members have. False if memory ran out. */
bool describe_classic(const struct coordinator *c, struct request *r,
                      const struct member *m, Leat__MemberInfo *info);

/* Who speaks as a member of a group that there is not is told so. */
bool classic_finds_group(const struct coordinator *c, struct request *r,
                         const char *group);
/* The record of a member as its join describes it. */
void classic_record(const struct operation *join, const char *group, int32_t epoch,
                    struct records *records);
/* The answer to a join, with the member's id and nothing else so far; or NULL. */
Leat__ClassicJoinResponse *classic_greet(struct operation *op);
/* Answer a join: this is the generation. `former_id` is that of a member that came back
 * with another one, and NULL otherwise. */
void classic_tell(struct operation *op, struct member *m, const char *former_id);
/* The joiner shall only be told its id, and join again under that. */
bool classic_join_is_nameless(const struct operation *op);
void classic_join_give_name(struct operation *op);

/* In a group that follows the consumer protocol and has members (converted.c). */
void converted_join(struct operation *op);
/* For a join: makes the group classic, and starts the operation again. False if it has to
 * stay as it is. */
bool convert_back(struct operation *op);
void converted_sync(struct operation *op, struct member *m);
/* If so, its rebalance timeout runs. */
bool converted_must_rejoin(struct coordinator *c, struct member *m);
