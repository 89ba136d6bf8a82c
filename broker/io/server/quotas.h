/* SPDX-License-Identifier: Apache-2.0
 *
 * Quotas of the connections of one shard (docs/secure/quotas.md). Clients may ignore the
 * throttle time of an answer, so a limit is enforced before the work is done:
 *
 * - The first request of a connection waits for connection_creation_rate. Before that
 *   request a client cannot be told from a broker.
 * - A produce request reserves its size and waits until the reservation is due. Only the
 *   oldest of a connection has a reservation, so connections take turns.
 * - A fetch reserves what it has found. If that is not due yet, the records are released
 *   and read again later; meanwhile fetches end empty when their own wait is over.
 * - Mutations run one at a time for each account, and only while it has no debt.
 * - Thread time is charged afterwards, and the connection is not read for a while.
 *
 * Nothing waits longer than its client would (quota_demand.h). What cannot be served in
 * that time is not carried out, and the client retries. A native connection is read
 * while its requests wait, because heartbeats and metadata share it.
 *
 * Brokers have no limits, from the moment at which they claim to be one: until they have
 * proved it they can ask for nothing else. */
#pragma once

#include "broker/io/server/protocol.h"
#include "broker/io/server/quota_account.h"
#include "broker/io/server/quota_demand.h"
#include "proto/base/check.h"

#include <sys/queue.h>

struct connection;
struct connections;
struct quota_client; /* a connection's limits, and what waits for them */

enum {
    QUOTA_CONNECTION_WAIT_MS = 1000, /* as in Kafka */
    QUOTA_MEMORY_SHARE = 4,          /* waiting requests get 1/4 of memory.requests */
};

enum quota_verdict {
    QUOTA_UNDECIDED,
    QUOTA_RESERVED, /* it is dispatched at due_ms */
    QUOTA_TOO_LATE, /* it is refused at due_ms */
};

/* Every call is allocated as one of these. All but `call` is private to quotas.c. */
struct quota_call {
    struct call call;
    struct quota_demand demand;
    enum quota_verdict verdict;
    int64_t arrived_ms, due_ms;
    int64_t throttle_ms; /* for its answer */
    size_t queued_bytes; /* its part of connections.throttled_bytes */
    bool is_metered;     /* `demand` is set */
    bool is_delayed;     /* it was counted as throttled */
    STAILQ_ENTRY(quota_call) link;
};

static inline struct quota_call *quota_call_of(struct call *call)
{
    return container_of(call, struct quota_call, call);
}

/* Take a kept call. It is dispatched, answered with a refusal or ended without an answer,
 * inside this function or in a later quotas_run. */
void quotas_submit(struct connection *c, struct call *call, size_t message_bytes);

/* A fetch asks for call->allowance (core/records/fetch.h): how many bytes it may read.
 * 0: it has to wait, and the allowance's `ready` runs in a later quotas_run. */
size_t quotas_allow_fetch(struct call *call);

/* The node has finished the call, whether or not its connection is still there. */
void quotas_charge(struct connection *c, struct call *call);
/* HTTP: charges request.used.fetched, which is what it has delivered, and clears it. */
void quotas_charge_read(struct call *call);
/* Its records have `bytes`: charges what that is more than the request had. */
void quotas_charge_published(struct connection *c, struct call *call, size_t bytes);
/* MQTT: charges bytes that no call has. Returns how long the account is in debt. */
int64_t quotas_charge_afterwards(struct connection *c, enum quota_key key, size_t bytes);
/* The answer is about to be written: the throttle time that it reports. */
int32_t quotas_throttle_ms(struct connection *c, struct call *call);
/* The call is about to be freed, with or without an answer. */
void quotas_call_ended(struct connection *c, struct call *call);

/* How long this thread works for a connection, if somebody wants to know: 0 if not. */
int64_t quotas_work_begins(const struct connection *c);
void quotas_work_ends(struct connection *c, int64_t began_ns);

void quotas_renamed(struct connection *c);    /* it is somebody else's from now on */
bool quotas_hold(const struct connection *c); /* it is not to be read from now */

/* Once a turn: look whether there are quotas, and continue what is due. */
void quotas_run(struct connections *s);
int64_t quotas_deadline(const struct connections *s);
/* The broker stops, and all connections are closing: nothing waits any longer. */
void quotas_end_waits(struct connections *s);

/* The connection moves to another shard; it is read from by nobody meanwhile. */
void quotas_leave(struct connection *c);
void quotas_join(struct connection *c);
/* It is closing or gone: the next quotas_run looks at what still waits. */
void quotas_closed(struct connection *c);
void quotas_forget(struct connection *c); /* it is freed, and has no calls */
