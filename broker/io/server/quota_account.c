/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/server/quota_account.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

enum {
    IDLE_CHECK_MS = QUOTA_BURST_S * 1000,
    IDLE_CHECKS_MAX = 16, /* in one call, which adds one account at most */
};

struct quota_account {
    pthread_mutex_t lock; /* for the next four */
    struct quota_bucket bucket;
    double prepaid; /* charged, and not redeemed yet */
    bool is_acquired;
    int64_t report_ms; /* no log line before */

    size_t holders;                  /* from here on under quotas.lock */
    int64_t idle_ms;                 /* when it was put on the idle list */
    TAILQ_ENTRY(quota_account) link; /* quotas.idle */
    struct bytes name;
    uint8_t text[];
};

struct quotas {
    pthread_mutex_t lock;
    struct map accounts;
    TAILQ_HEAD(, quota_account) idle; /* without holders, by idle_ms */
    size_t idle_count;
};

struct quotas *quotas_new(void)
{
    struct quotas *q = must_zalloc(sizeof *q);

    CHECK(pthread_mutex_init(&q->lock, NULL) == 0);
    map_init(&q->accounts);
    TAILQ_INIT(&q->idle);
    return q;
}

static void quota_account_free(struct quota_account *a)
{
    pthread_mutex_destroy(&a->lock);
    free(a);
}

void quotas_free(struct quotas *q)
{
    struct quota_account *a;

    for (size_t i = 0; (a = map_next(&q->accounts, &i)) != NULL;)
        quota_account_free(a);
    map_release(&q->accounts);
    pthread_mutex_destroy(&q->lock);
    free(q);
}

/* An idle account has no holder that could use its bucket, so its lock is not needed. */
static void quota_accounts_expire(struct quotas *q, int64_t now_ms)
{
    for (unsigned i = 0; i < IDLE_CHECKS_MAX && q->idle_count > 0; i++) {
        struct quota_account *a = TAILQ_FIRST(&q->idle);
        const bool too_many = q->idle_count > QUOTA_IDLE_ACCOUNTS_MAX;

        if (!too_many && now_ms - a->idle_ms < IDLE_CHECK_MS)
            return;
        TAILQ_REMOVE(&q->idle, a, link);
        quota_refill(&a->bucket, a->bucket.rate, now_ms);
        if (too_many || (a->bucket.balance >= a->bucket.rate * (double)QUOTA_BURST_S &&
                         now_ms >= a->report_ms)) {
            q->idle_count--;
            map_remove(&q->accounts, a->name);
            quota_account_free(a);
        } else {
            a->idle_ms = now_ms;
            TAILQ_INSERT_TAIL(&q->idle, a, link);
        }
    }
}

struct quota_account *quota_account_open(struct quotas *q, enum quota_key key,
                                         const struct quota_who *whose, int64_t now_ms)
{
    struct writer name = writer_growing();
    struct quota_account *a;

    write_u8(&name, (uint8_t)key);
    quota_who_write(&name, whose);
    CHECK(!name.failed);
    pthread_mutex_lock(&q->lock);
    quota_accounts_expire(q, now_ms);
    a = map_get(&q->accounts, (struct bytes){name.data, name.len});
    if (a == NULL) {
        a = must_zalloc(sizeof *a + name.len);
        CHECK(pthread_mutex_init(&a->lock, NULL) == 0);
        memcpy(a->text, name.data, name.len);
        a->name = (struct bytes){a->text, name.len};
        CHECK(map_put(&q->accounts, a->name, a));
    } else if (a->holders == 0) {
        TAILQ_REMOVE(&q->idle, a, link);
        q->idle_count--;
    }
    a->holders++;
    pthread_mutex_unlock(&q->lock);
    writer_release(&name);
    return a;
}

void quota_account_close(struct quotas *q, struct quota_account *a, int64_t now_ms)
{
    if (a == NULL)
        return;
    pthread_mutex_lock(&q->lock);
    if (--a->holders == 0) {
        a->idle_ms = now_ms;
        TAILQ_INSERT_TAIL(&q->idle, a, link);
        q->idle_count++;
    }
    pthread_mutex_unlock(&q->lock);
}

/* Returns the refilled bucket; the caller unlocks. */
static struct quota_bucket *quota_account_lock(struct quota_share s, int64_t now_ms)
{
    pthread_mutex_lock(&s.account->lock);
    quota_refill(&s.account->bucket, s.rate, now_ms);
    return &s.account->bucket;
}

double quota_account_charge(struct quota_share s, double amount, int64_t now_ms)
{
    struct quota_bucket *b = quota_account_lock(s, now_ms);
    const double balance = b->balance -= amount;

    pthread_mutex_unlock(&s.account->lock);
    return balance;
}

int64_t quota_account_reserve(struct quota_share s, double amount, int64_t patience_ms,
                              int64_t limit_ms, int64_t now_ms)
{
    struct quota_bucket *b = quota_account_lock(s, now_ms);
    const int64_t delay_ms = quota_delay_ms(b, amount, patience_ms);

    if (delay_ms <= limit_ms)
        b->balance -= amount;
    pthread_mutex_unlock(&s.account->lock);
    return delay_ms;
}

int64_t quota_account_prepay(struct quota_share s, double amount, int64_t patience_ms,
                             int64_t now_ms)
{
    struct quota_bucket *b = quota_account_lock(s, now_ms);
    const int64_t delay_ms = quota_delay_ms(b, amount, patience_ms);

    b->balance -= amount;
    s.account->prepaid += amount;
    pthread_mutex_unlock(&s.account->lock);
    return delay_ms;
}

int64_t quota_account_redeem(struct quota_share s, double amount, int64_t now_ms)
{
    struct quota_bucket used = *quota_account_lock(s, now_ms);
    int64_t delay_ms;

    used.balance += s.account->prepaid;
    delay_ms = quota_delay_ms(&used, amount, 0);
    if (delay_ms == 0)
        s.account->prepaid -= amount;
    pthread_mutex_unlock(&s.account->lock);
    return delay_ms;
}

int64_t quota_account_debt_ms(struct quota_share s, int64_t now_ms)
{
    return quota_account_reserve(s, 0, 0, 0, now_ms);
}

bool quota_account_acquire(struct quota_share s, int64_t now_ms)
{
    const struct quota_bucket *b = quota_account_lock(s, now_ms);
    const bool is_free = !s.account->is_acquired && quota_delay_ms(b, 0, 0) == 0;

    if (is_free)
        s.account->is_acquired = true;
    pthread_mutex_unlock(&s.account->lock);
    return is_free;
}

void quota_account_release(struct quota_account *a)
{
    pthread_mutex_lock(&a->lock);
    CHECK(a->is_acquired);
    a->is_acquired = false;
    pthread_mutex_unlock(&a->lock);
}

bool quota_account_should_report(struct quota_account *a, int64_t now_ms)
{
    bool is_due;

    pthread_mutex_lock(&a->lock);
    is_due = now_ms >= a->report_ms;
    if (is_due)
        a->report_ms = now_ms + QUOTA_REPORT_MS;
    pthread_mutex_unlock(&a->lock);
    return is_due;
}
