/* SPDX-License-Identifier: Apache-2.0
 *
 * What quotas need to know about a request before it is carried out, and how it is
 * refused, in both protocols. */
#pragma once

#include "broker/core/security/quota.h"

struct call;

enum {
    QUOTA_PATIENCE_MS = 25000, /* of a request that names no time-out */
    QUOTA_PATIENCE_MIN_MS = 5000,
    QUOTA_PATIENCE_MAX_MS = 300000,
    /* So that a consumer with a fetch.max.wait.ms of 0 does not spin. */
    QUOTA_FETCH_PATIENCE_MIN_MS = 100,
};

struct quota_demand {
    enum quota_key key;  /* PRODUCE, FETCH or MUTATIONS; QUOTA_KEYS: none of them */
    size_t bytes;        /* PRODUCE: the size of the request */
    int64_t patience_ms; /* how long it can wait without a time-out at its client */
    bool is_one_way;     /* acks=0: a refusal would lose its records silently */
    bool is_dry_run;     /* validate_only: it changes no partition */
};

/* Of a call that is decoded and not dispatched yet; `message_bytes` as in connection_ask.
 */
struct quota_demand quota_demand_of(const struct call *call, size_t message_bytes);

/* Whether it is a Kafka Metadata request that may create topics; and forbid that. */
bool quota_demand_creates_topics(const struct call *call);
void quota_demand_forbid_creation(struct call *call);

/* End a kept call that was not dispatched with THROTTLED and `why`, a static text. In
 * Kafka's protocol only mutations can be refused, and only after all earlier requests of
 * the connection are answered. */
void quota_demand_refuse(struct call *call, const char *why);
