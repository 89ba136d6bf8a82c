/* SPDX-License-Identifier: Apache-2.0
 *
 * The topics of a member that subscribes by a pattern. The coordinator matches each
 * pattern against all topic names, a slice per turn, and again after topics have come or
 * gone. A member takes the result at its next heartbeat, as far as its principal may
 * describe these topics. Its record lists them, so they outlast a failover. */
#pragma once

#include "broker/core/group/operation/operation.h"

/* False: the request has been refused. */
bool subscription_admit_topics(const struct coordinator *c, struct request *r,
                               char *const *topics, size_t count);
bool subscription_admit_pattern(struct request *r, const char *pattern);

/* Whether subscription_resolve could give the member other topics than it has. */
bool subscription_is_due(struct coordinator *c, const struct member *m);
/* Sets the topics of `j`, in the operation's memory, from its pattern and the topics that
 * it names. While a new pattern is being matched those are all. `m` may be NULL. */
void subscription_resolve(struct operation *op, const struct member *m,
                          struct topic_names named, struct join *j);
/* The member's topics are those that subscription_resolve has just given. */
void subscription_confirm(const struct coordinator *c, struct member *m);

/* One slice of matching; `scanning` of the coordinator says whether any is due. */
void subscriptions_scan(struct coordinator *c);
/* Forgets patterns that nobody has used lately; all of them if it does not serve. */
void subscriptions_sweep(struct coordinator *c);
