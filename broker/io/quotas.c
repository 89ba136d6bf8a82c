/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/quotas.h"

#include "broker/core/metadata/image.h"
#include "broker/core/node/node.h"
#include "broker/core/shard/metrics.h"
#include "broker/io/connection_inner.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    LOOK_MS = 1000,
    /* Nobody owes more than QUOTA_BURST_US, and after as much again all is forgotten. */
    FORGET_MS = 2 * QUOTA_BURST_US / 1000,
    NS_PER_PERCENT = 10000000, /* of a second */
};

/* Shards spend from it without a lock, holders come and go under one. */
struct quota_account {
    _Atomic int64_t paid_us;
    size_t holders;
    int64_t left_ms;                 /* when the last one went */
    TAILQ_ENTRY(quota_account) link; /* quotas.idle */
    struct bytes name;
    uint8_t text[];
};

struct quotas {
    pthread_mutex_t lock;
    struct map accounts;
    TAILQ_HEAD(, quota_account) idle; /* in the order in which they were left */
};

struct quotas *quotas_new(void)
{
    struct quotas *q = must_zalloc(sizeof *q);

    CHECK(pthread_mutex_init(&q->lock, NULL) == 0);
    map_init(&q->accounts);
    TAILQ_INIT(&q->idle);
    return q;
}

void quotas_free(struct quotas *q)
{
    struct quota_account *a;

    for (size_t i = 0; (a = map_next(&q->accounts, &i)) != NULL;)
        free(a);
    map_release(&q->accounts);
    pthread_mutex_destroy(&q->lock);
    free(q);
}

/* ---- accounts ------------------------------------------------------------------------
 */

static struct bytes name_of(struct writer *w, enum quota_key key,
                            const struct quota_who *whose)
{
    write_u8(w, (uint8_t)key);
    quota_who_write(w, whose);
    CHECK(!w->failed);
    return (struct bytes){w->data, w->len};
}

static void forget_idle(struct quotas *q, int64_t now_ms)
{
    struct quota_account *a;

    while ((a = TAILQ_FIRST(&q->idle)) != NULL && now_ms - a->left_ms >= FORGET_MS) {
        TAILQ_REMOVE(&q->idle, a, link);
        map_remove(&q->accounts, a->name);
        free(a);
    }
}

static struct quota_account *account_open(struct quotas *q, enum quota_key key,
                                          const struct quota_who *whose, int64_t now_ms)
{
    struct writer w = writer_growing();
    const struct bytes name = name_of(&w, key, whose);
    struct quota_account *a;

    pthread_mutex_lock(&q->lock);
    forget_idle(q, now_ms);
    a = map_get(&q->accounts, name);
    if (a == NULL) {
        a = must_zalloc(sizeof *a + name.len);
        memcpy(a->text, name.data, name.len);
        a->name = (struct bytes){a->text, name.len};
        CHECK(map_put(&q->accounts, a->name, a));
    } else if (a->holders == 0) {
        TAILQ_REMOVE(&q->idle, a, link);
    }
    a->holders++;
    pthread_mutex_unlock(&q->lock);
    writer_release(&w);
    return a;
}

static void account_close(struct quotas *q, struct quota_account *a, int64_t now_ms)
{
    if (a == NULL)
        return;
    pthread_mutex_lock(&q->lock);
    if (--a->holders == 0) {
        a->left_ms = now_ms;
        TAILQ_INSERT_TAIL(&q->idle, a, link);
    }
    pthread_mutex_unlock(&q->lock);
}

static int64_t spend(struct quota_account *a, double rate, double amount, int64_t now_ms)
{
    int64_t before = atomic_load(&a->paid_us), wait_us;
    struct quota_use use;

    do {
        use.paid_us = before;
        wait_us = quota_spend(&use, rate, amount, now_ms * 1000);
    } while (!atomic_compare_exchange_weak(&a->paid_us, &before, use.paid_us));
    return wait_us / 1000;
}

/* ---- a connection's limits -----------------------------------------------------------
 */

/* Quotas know users by their names alone. */
static struct quota_who quotas_who(const struct connection *c, struct bytes principal)
{
    static const char type[] = "User:";
    const char *name = (const char *)principal.data;

    if (strncmp(name, type, sizeof type - 1) == 0)
        name += sizeof type - 1;
    return (struct quota_who){name, c->client_id, NULL};
}

/* A limit for the other spelling of a certificate's subject applies if the principal has
 * none of its own. */
static const char *user_of(const struct connection *c)
{
    const struct quota_table *t = &node_image(c->set->o.node)->security.quotas;
    const struct quota_who own = quotas_who(c, c->who.principal);
    struct quota_who alias;

    if (c->who.alias.len == 0 || quota_names_user(t, &own))
        return own.user;
    alias = quotas_who(c, c->who.alias);
    return quota_names_user(t, &alias) ? alias.user : own.user;
}

static void look_up(struct connection *c, struct ration *r)
{
    const struct connections *s = c->set;
    const struct quota_who who = {user_of(c), c->client_id, NULL};
    struct quota_who whose;

    r->looked_ms = s->now.mono_ms;
    for (unsigned key = 0; key < QUOTA_CONNECTIONS; key++) {
        struct quota_account *before = r->limits[key].account;

        r->limits[key].account = NULL;
        if (quota_find(&node_image(s->o.node)->security.quotas, &who, (enum quota_key)key,
                       &r->limits[key].rate, &whose))
            r->limits[key].account =
                account_open(s->o.quotas, (enum quota_key)key, &whose, r->looked_ms);
        account_close(s->o.quotas, before, r->looked_ms);
    }
}

/* NULL: it has no limits. */
static struct ration *ration_of(struct connection *c)
{
    const struct connections *s = c->set;

    if (c->peer >= 0 || (c->ration == NULL && !s->has_quotas))
        return NULL;
    if (c->ration == NULL) {
        c->ration = must_zalloc(sizeof *c->ration);
        c->ration->of = c;
        look_up(c, c->ration);
    } else if (s->now.mono_ms - c->ration->looked_ms >= LOOK_MS) {
        look_up(c, c->ration);
    }
    return c->ration;
}

static void use(struct ration *r, enum quota_key key, double amount)
{
    const int64_t now_ms = r->of->set->now.mono_ms;
    int64_t wait_ms;

    if (amount <= 0 || r->limits[key].account == NULL)
        return;
    wait_ms = spend(r->limits[key].account, r->limits[key].rate, amount, now_ms);
    if (now_ms + wait_ms > r->until_ms)
        r->until_ms = now_ms + wait_ms;
}

static void hold(struct ration *r)
{
    if (r->is_held || !connection_reads(r->of))
        return;
    r->is_held = true;
    TAILQ_INSERT_TAIL(&r->of->set->throttled, r, link);
    metric_add(r->of->set->o.metrics, METRIC_THROTTLED, 1);
}

static void let_go(struct ration *r)
{
    if (r == NULL || !r->is_held)
        return;
    r->is_held = false;
    TAILQ_REMOVE(&r->of->set->throttled, r, link);
}

int32_t quotas_charge(struct connection *c, const struct call *call)
{
    const struct request *q = &call->request;
    struct ration *r = ration_of(c);
    const int64_t now_ms = c->set->now.mono_ms;

    if (r == NULL)
        return 0;
    use(r, QUOTA_PRODUCE, (double)q->used.produced);
    use(r, QUOTA_FETCH, (double)q->used.fetched);
    use(r, QUOTA_MUTATIONS, (double)q->used.mutations);
    if (r->until_ms <= now_ms)
        return 0;
    hold(r);
    return (int32_t)(r->until_ms - now_ms);
}

/* ---- time ----------------------------------------------------------------------------
 */

static int64_t clock_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

int64_t quotas_work_begins(const struct connection *c)
{
    return c->ration != NULL && c->ration->limits[QUOTA_TIME].account != NULL ? clock_ns()
                                                                              : 0;
}

void quotas_work_ends(struct connection *c, int64_t began_ns)
{
    if (began_ns > 0 && c->ration != NULL)
        use(c->ration, QUOTA_TIME, (double)(clock_ns() - began_ns) / NS_PER_PERCENT);
}

void quotas_renamed(struct connection *c)
{
    if (c->ration != NULL)
        c->ration->looked_ms = c->set->now.mono_ms - LOOK_MS;
}

/* ---- waiting -------------------------------------------------------------------------
 */

bool quotas_hold(const struct connection *c)
{
    return c->ration != NULL && c->ration->is_held;
}

void quotas_run(struct connections *s)
{
    struct ration *r = TAILQ_FIRST(&s->throttled), *next;

    s->has_quotas =
        s->o.quotas != NULL && node_image(s->o.node)->security.quotas.entries.count > 0;
    for (; r != NULL; r = next) {
        next = TAILQ_NEXT(r, link);
        if (r->until_ms > s->now.mono_ms)
            continue;
        let_go(r);
        connection_touch(r->of); /* it is read from again */
    }
}

int64_t quotas_deadline(const struct connections *s)
{
    const struct ration *r;
    int64_t first_ms = INT64_MAX;

    TAILQ_FOREACH (r, &s->throttled, link)
        if (r->until_ms < first_ms)
            first_ms = r->until_ms;
    return first_ms;
}

void quotas_leave(struct connection *c)
{
    let_go(c->ration);
}

void quotas_join(struct connection *c)
{
    if (c->ration != NULL && c->ration->until_ms > c->set->now.mono_ms)
        hold(c->ration);
}

void quotas_forget(struct connection *c)
{
    let_go(c->ration);
    if (c->ration == NULL)
        return;
    for (unsigned key = 0; key < QUOTA_KEYS; key++)
        account_close(c->set->o.quotas, c->ration->limits[key].account,
                      c->set->now.mono_ms);
    free(c->ration);
    c->ration = NULL;
}

bool quotas_admit(struct connections *s, const char *host)
{
    char address[CONNECTION_HOST];
    const struct quota_who who = {.address = address};
    const int64_t now_ms = s->now.mono_ms;
    struct quota_account *a;
    struct quota_who whose;
    int64_t wait_ms;
    double rate;

    if (!s->has_quotas)
        return true;
    origin_cut_port(host, sizeof address, address);
    if (!quota_find(&node_image(s->o.node)->security.quotas, &who, QUOTA_CONNECTIONS,
                    &rate, &whose))
        return true;
    a = account_open(s->o.quotas, QUOTA_CONNECTIONS, &whose, now_ms);
    wait_ms = spend(a, rate, 1, now_ms);
    account_close(s->o.quotas, a, now_ms);
    return wait_ms == 0;
}
