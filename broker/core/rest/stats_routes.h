/* SPDX-License-Identifier: Apache-2.0
 *
 * For the routes that answer from broker/core/stats. */
#pragma once

#include "broker/core/rest/handler.h"
#include "broker/core/stats/stats.h"

/* Whether this broker knows its cluster and its ACLs. False: the call has failed. */
bool rest_stats_are_available(struct rest_call *c);
/* First in a collection's `then`. True: the call has failed. */
bool rest_stats_failed(const struct stats *s);
/* Ends the open object with the offsets and the lag of a group that the client may
 * describe. */
void rest_respond_with_lag(struct rest_call *c, const char *group);
