/* SPDX-License-Identifier: Apache-2.0
 *
 * What those who apply records share: group.c makes and frees, apply.c and
 * apply_classic.c say what a record changes. */
#pragma once

#include "broker/core/group/state/group.h"
#include "proto/rpc/group.pb-c.h"

struct group *group_new(struct groups *gs, const char *name);
void group_free(struct groups *gs, struct group *g);
struct member *group_add_member(struct groups *gs, struct group *g, const char *id);
/* It is in its group's map no more. */
void member_free(struct groups *gs, struct member *m);
void member_forget_wishes(struct groups *gs, struct member *m);
void member_forget_protocols(struct groups *gs, struct member *m);
struct committed *offset_new(struct groups *gs, struct group *g,
                             const struct topic_partition *at);
/* NULL if there is none. */
struct committed *offset_remove(struct groups *gs, struct group *g,
                                const struct topic_partition *at);
void offset_free(struct groups *gs, struct committed *o);
/* Sets the committed offset, and leaves pending ones alone. */
void apply_offset_value(struct groups *gs, struct group *g,
                        const struct topic_partition *at, const Leat__Group__Offset *r);
/* It has gained or lost members or offsets. */
void group_update_unused(struct groups *gs, struct group *g);
void offsets_remove_topic(struct groups *gs, struct group *g, struct uuid topic);

/* The records from which this group is made again. */
void group_snapshot(const struct group *g, void (*emit)(void *to, struct bytes record),
                    void *to);

/* Every record about a member carries an epoch that the group has not seen; a snapshot's
 * carry older ones, after the group's own. */
void group_advance(struct group *g, int32_t epoch);
/* The group's members speak for themselves no more, or never did. */
void group_forget_generation(struct group *g);

/* `r` may be NULL. */
void apply_rebalance(struct group *g, const Leat__Group__Rebalance *r);

/* Of classic members (apply_classic.c). */
void apply_protocols(struct groups *gs, struct member *m, const Leat__Group__Member *r);
/* `r` takes the place of another member; false if there is none, or it is there itself.
 */
bool apply_former(struct group *g, const Leat__Group__Member *r);
void apply_departure(struct group *g, const struct member *m);
enum status apply_generation(struct groups *gs, const Leat__Group__Generation *r);
enum status apply_shares(struct groups *gs, const Leat__Group__Shares *r);
enum status apply_convert(struct groups *gs, const Leat__Group__Convert *r);
