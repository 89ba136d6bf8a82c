/* SPDX-License-Identifier: Apache-2.0
 *
 * Who may use how much of a broker: Kafka's quotas. A limit is set for a user, a client
 * id, both together, or an address; it may also be the default for all that have none of
 * their own. Here is decided which limit holds for a connection, and how long a request
 * waits until the limit allows it. */
#pragma once

#include "proto/base/map.h"

enum quota_key {
    QUOTA_PRODUCE,     /* producer_byte_rate */
    QUOTA_FETCH,       /* consumer_byte_rate */
    QUOTA_TIME,        /* request_percentage: of one thread's time */
    QUOTA_MUTATIONS,   /* controller_mutation_rate: partitions created or deleted */
    QUOTA_CONNECTIONS, /* connection_creation_rate, of an address */
    QUOTA_KEYS
};

/* NULL: whoever it is. In a limit QUOTA_DEFAULT is everybody without one of their own. */
struct quota_who {
    const char *user; /* "alice" */
    const char *client_id;
    const char *address;
};
#define QUOTA_DEFAULT ""

/* Its name among others: each part with a byte before it that says whether it is there,
 * and a NUL behind it, which no text holds. */
void quota_who_write(struct writer *w, const struct quota_who *who);

const char *quota_name(enum quota_key key);
bool quota_key_of(const char *name, enum quota_key *out);

/* From outside: an address goes with connections alone, and nothing else does.
 * INVALID_REQUEST, with the reason in `why`. */
STATUS_MUST_CHECK enum status quota_judge(const struct quota_who *who, enum quota_key key,
                                          double rate, char why[static 160]);

struct quota_table {
    struct map entries; /* private */
};

void quota_table_init(struct quota_table *t);
void quota_table_release(struct quota_table *t);
/* Of what quota_judge has passed; texts are copied. */
void quota_set(struct quota_table *t, const struct quota_who *who, enum quota_key key,
               double rate);
bool quota_unset(struct quota_table *t, const struct quota_who *who, enum quota_key key);

/* All limits, one after the other: begin with a zeroed one. Its texts live until the
 * table changes. False at the end. */
struct quota_limit {
    struct quota_who who;
    enum quota_key key;
    double rate;
    size_t next; /* private */
};

bool quota_next(const struct quota_table *t, struct quota_limit *limit);

/* The limit for a connection, all of whose parts are known. False: there is none. The
 * first of these that has one: user with client id, user with default client id, user;
 * default user with client id, with default client id, alone; client id, default client
 * id. `*whose` are the parts by which use is counted: with a limit for a user those that
 * connect as this user share it, whatever their client ids. */
bool quota_find(const struct quota_table *t, const struct quota_who *connection,
                enum quota_key key, double *rate, struct quota_who *whose);

/* Whether a limit names this connection's user, rather than the default user. */
bool quota_names_user(const struct quota_table *t, const struct quota_who *connection);

/* A token bucket, in the unit of its key: bytes, partitions, connections, percent of a
 * second. It holds QUOTA_BURST_S seconds of its rate, as Kafka's ten windows do. Users
 * subtract from `balance`; a debt is repaid at the rate, however large it is. A zeroed
 * bucket is full after its first refill. */
struct quota_bucket {
    double balance;
    double rate; /* per second; 0 allows nothing */
    int64_t refilled_ms;
    bool is_started;
};

enum { QUOTA_BURST_S = 10, QUOTA_DELAY_MAX_MS = 86400000 };

/* Add what the previous rate has earned until `now_ms`, then go on at `rate`. A time
 * before the last refill adds nothing. */
void quota_refill(struct quota_bucket *b, double rate, int64_t now_ms);

/* Milliseconds until the bucket covers `amount`, QUOTA_DELAY_MAX_MS at most. An amount
 * above the burst must not wait for ever: it is due after `patience_ms` if a whole burst
 * is covered by then. A result above `patience_ms` means that it cannot be had in time.
 */
int64_t quota_delay_ms(const struct quota_bucket *b, double amount, int64_t patience_ms);
