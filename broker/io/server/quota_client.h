/* SPDX-License-Identifier: Apache-2.0
 *
 * The quotas of one connection, for quotas.c and quota_gateway.c. */
#pragma once

#include "broker/io/server/connection_inner.h"
#include "broker/io/server/quotas.h"

STAILQ_HEAD(quota_queue, quota_call);

struct quota_client {
    struct connection *connection;
    int64_t lookup_ms; /* when the limits are looked up again */
    struct quota_share limits[QUOTA_CONNECTIONS];

    /* Calls that wait, the oldest first. */
    struct quota_call *first; /* for the connection rate, until paused_until_ms */
    struct quota_queue produces, mutations, fetches;

    const struct call *mutation; /* has acquired the account of mutations; or NULL */
    size_t fetch_reserved;       /* bytes that are charged and not sent yet, */
    int64_t fetch_due_ms;        /* and from when they may be sent */
    size_t read_paid;            /* HTTP: charged for records that are being delivered */

    int64_t paused_until_ms;  /* 0: it is not paused */
    const char *close_reason; /* it is closed when the pause ends; or NULL */

    bool is_listed; /* in connections.throttled */
    int64_t due_ms;
    TAILQ_ENTRY(quota_client) link;
};

static inline int64_t quota_now_ms(const struct quota_client *q)
{
    return q->connection->set->now.mono_ms;
}

/* With its present limits; NULL if it has none. */
struct quota_client *quota_client_of(struct connection *c);
