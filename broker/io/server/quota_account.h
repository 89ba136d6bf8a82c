/* SPDX-License-Identifier: Apache-2.0
 *
 * An account is the token bucket (core/security/quota.h) of one key for one user, client
 * id or address. All connections that fall under the limit share it, on any shard: every
 * function here may be called from any thread. An account outlives its connections until
 * its bucket is full again, so reconnecting neither clears a debt nor renews the burst.
 */
#pragma once

#include "broker/core/security/quota.h"

enum {
    /* Accounts without a connection. Beyond that the oldest is dropped, with its debt. */
    QUOTA_IDLE_ACCOUNTS_MAX = 65536,
    QUOTA_REPORT_MS = 60000,
};

struct quota_account;

/* All accounts of the process. */
struct quotas;
struct quotas *quotas_new(void);
void quotas_free(struct quotas *q);

/* One holder's view of an account: the rate is that of its own copy of the metadata. */
struct quota_share {
    struct quota_account *account; /* NULL: there is no limit */
    double rate;
};

/* Each open is followed by one close. Closing NULL does nothing. */
struct quota_account *quota_account_open(struct quotas *q, enum quota_key key,
                                         const struct quota_who *whose, int64_t now_ms);
void quota_account_close(struct quotas *q, struct quota_account *a, int64_t now_ms);

/* Subtract `amount`, whatever the balance; a negative one is a refund. Returns the
 * balance after that. */
double quota_account_charge(struct quota_share s, double amount, int64_t now_ms);

/* Milliseconds until the account has no debt. */
int64_t quota_account_debt_ms(struct quota_share s, int64_t now_ms);

/* Returns quota_delay_ms of `amount`, and charges it if that is at most `limit_ms`. Later
 * reservations are due later, so they are served in order across shards. */
int64_t quota_account_reserve(struct quota_share s, double amount, int64_t patience_ms,
                              int64_t limit_ms, int64_t now_ms);

/* For reservations whose size may change before they are used. Prepay charges `amount`
 * (negative: a refund) and returns quota_delay_ms of it. Redeem uses up a prepaid amount
 * and returns 0 if the rate covers it, not counting what others have prepaid and not
 * used; otherwise it returns when to try again. */
int64_t quota_account_prepay(struct quota_share s, double amount, int64_t patience_ms,
                             int64_t now_ms);
int64_t quota_account_redeem(struct quota_share s, double amount, int64_t now_ms);

/* For requests whose cost is known only afterwards: one at a time, and none while the
 * account is in debt. A successful acquire is followed by one release. */
bool quota_account_acquire(struct quota_share s, int64_t now_ms);
void quota_account_release(struct quota_account *a);

/* True at most once in QUOTA_REPORT_MS: the caller logs that the limit was reached. */
bool quota_account_should_report(struct quota_account *a, int64_t now_ms);
