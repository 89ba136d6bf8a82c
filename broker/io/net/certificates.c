/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/certificates.h"

#include "broker/core/settings/listener_config.h"
#include "broker/io/net/certificate_problems.h"
#include "broker/io/sys/clock.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/sys/reload.h"
#include "proto/base/memory.h"
#include "proto/tls/setting_value.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { SIDES = 2, DAY_S = 24 * 60 * 60 };

/* Of one thread and one side. */
struct slot {
    _Atomic(struct tls_context *) next; /* newer, and not taken yet; or NULL */
    struct tls_context *now;            /* the thread's own */
};

struct certificates {
    const struct config *config;
    struct principal_rules *rules;
    struct reload *reload; /* NULL: the files are not watched */
    _Atomic int64_t expires_s;
    atomic_uint generation;
    pthread_mutex_t lock; /* of `state`, which only the main thread writes */
    struct certificate_state state;
    unsigned threads;
    struct slot slots[]; /* SIDES for each thread */
};

/* ---- files ---- */

/* Others could take our place. */
static void mind_key_file(const struct config *config)
{
    const char *key = config_text(config, CONFIG_SSL_KEY);
    /* Without the setting, the key is in the PKCS#12 file of the chain. */
    const char *path = key[0] != '\0' ? key : config_text(config, CONFIG_SSL_CHAIN);
    struct stat st;

    if (tls_value_is_path(path) && stat(path, &st) == 0 && (st.st_mode & S_IROTH) != 0)
        SAY(WARN, "tls.key_readable",
            "every user on this machine can read the broker's private key: fix that with "
            "'chmod o-r'",
            TEXT("file", path));
}

/* ---- reading ---- */

static enum status read_both(const struct config *config, int64_t wall_ms,
                             struct tls_context *made[static SIDES],
                             char why[static TLS_WHY])
{
    const struct tls_settings s = {
        .chain = config_text(config, CONFIG_SSL_CHAIN),
        .key = config_text(config, CONFIG_SSL_KEY),
        .trust = config_text(config, CONFIG_SSL_TRUST),
        .crl = config_text(config, CONFIG_SSL_CRL),
        .trust_password = config_text(config, CONFIG_SSL_TRUST_PASSWORD),
        .key_password = config_text(config, CONFIG_SSL_KEY_PASSWORD),
        /* How much is asked of a client depends on its listener (recognise.c). */
        .client_auth = listener_number_anywhere(config, CONFIG_CLIENT_AUTH) != 0
                           ? TLS_CLIENT_AUTH_REQUESTED
                           : TLS_CLIENT_AUTH_NONE,
        .trust_own = true,
    };
    enum status st = tls_context_new(&made[TLS_SERVER], TLS_SERVER, &s, wall_ms, why);

    if (st)
        return st;
    st = tls_context_new(&made[TLS_CLIENT], TLS_CLIENT, &s, wall_ms, why);
    if (st)
        tls_context_unref(made[TLS_SERVER]);
    return st;
}

static enum status give_all(struct certificates *c, enum tls_side side,
                            const struct tls_context *made)
{
    for (unsigned i = 0; i < c->threads; i++) {
        struct tls_context *twin;
        const enum status st = tls_context_twin(&twin, made);

        if (st)
            return st;
        tls_context_unref(atomic_exchange(&c->slots[i * SIDES + side].next, twin));
    }
    return STATUS_OK;
}

/* Exchanges `c->state` and `*next`. */
static void certificates_publish(struct certificates *c, struct certificate_state *next)
{
    const struct certificate_state before = c->state;

    pthread_mutex_lock(&c->lock);
    c->state = *next;
    pthread_mutex_unlock(&c->lock);
    atomic_store(&c->expires_s, next->expires_s);
    atomic_fetch_add(&c->generation, 1);
    *next = before;
}

static enum status read_all(struct certificates *c, int64_t wall_ms,
                            char why[static TLS_WHY])
{
    struct tls_context *made[SIDES];
    struct certificate_state next;
    enum status st;

    st = read_both(c->config, wall_ms, made, why);
    if (st)
        return st;
    certificate_state_init(&next, made[TLS_SERVER], wall_ms);
    if (c->state.server != NULL &&
        certificate_renewal_breaks_clients(&c->state, &next, c->config, wall_ms, why))
        st = STATUS_INVALID_CONFIG;
    if (!st)
        st = give_all(c, TLS_SERVER, made[TLS_SERVER]);
    if (!st)
        st = give_all(c, TLS_CLIENT, made[TLS_CLIENT]);
    if (!st)
        certificates_publish(c, &next);
    certificate_state_release(&next);
    tls_context_unref(made[TLS_SERVER]);
    tls_context_unref(made[TLS_CLIENT]);
    return st;
}

static bool are_wanted(const struct config *config)
{
    return listener_number_anywhere(config, CONFIG_TLS) != ENCRYPTION_OFF ||
           config_number(config, CONFIG_HTTP_TLS) == ENCRYPTION_REQUIRED;
}

enum status certificates_new(struct certificates **out, const struct config *config,
                             unsigned threads, int64_t wall_ms, char why[static TLS_WHY])
{
    struct certificates *c;
    enum status st;

    *out = NULL;
    if (!are_wanted(config))
        return STATUS_OK;
    c = must_zalloc(sizeof *c + (size_t)threads * SIDES * sizeof c->slots[0]);
    c->config = config;
    c->threads = threads;
    pthread_mutex_init(&c->lock, NULL);
    st = principal_rules_new(&c->rules, config_text(config, CONFIG_SSL_PRINCIPALS), why);
    if (!st)
        st = read_all(c, wall_ms, why);
    if (st) {
        certificates_free(c);
        return st;
    }
    mind_key_file(config);
    *out = c;
    return STATUS_OK;
}

void certificates_free(struct certificates *c)
{
    if (c == NULL)
        return;
    for (unsigned i = 0; i < c->threads * SIDES; i++) {
        tls_context_unref(atomic_load(&c->slots[i].next));
        tls_context_unref(c->slots[i].now);
    }
    certificate_state_release(&c->state);
    pthread_mutex_destroy(&c->lock);
    principal_rules_free(c->rules);
    free(c);
}

/* ---- while the broker runs ---- */

static void certificates_retry(void *ctx);

/* A retry that fails for the same reason is not logged. */
static void certificates_reread(struct certificates *c, int64_t wall_ms, bool is_retry)
{
    char why[TLS_WHY] = "";
    const int crls_before = c->state.report.crl_count;
    const enum status st = read_all(c, wall_ms, why);
    const char *error = why[0] != '\0' ? why : status_text(st);

    if (!st) {
        mind_key_file(c->config);
        if (c->state.report.crl_count < crls_before)
            SAY(WARN, "tls.crl_missing",
                "the files hold fewer revocation lists than before; revoked certificates "
                "may be accepted again",
                NUM("before", crls_before), NUM("lists", c->state.report.crl_count));
        SAY(INFO, "tls.renewed",
            "new connections use the certificates that were just reloaded",
            NUM("days_left", certificates_days_left(c, wall_ms)));
        return;
    }
    if (!is_retry || strcmp(error, c->state.renewal_error) != 0)
        SAY(ERROR, "tls.not_renewed", error,
            NUM("days_left", certificates_days_left(c, wall_ms)));
    pthread_mutex_lock(&c->lock);
    snprintf(c->state.renewal_error, sizeof c->state.renewal_error, "%s", error);
    pthread_mutex_unlock(&c->lock);
    if (c->reload != NULL)
        reload_retry(c->reload, certificates_retry, c);
}

static void certificates_retry(void *ctx)
{
    certificates_reread(ctx, clock_now().wall_ms, true);
}

void certificates_renew(struct certificates *c, int64_t wall_ms)
{
    certificates_reread(c, wall_ms, false);
}

static void again(void *ctx)
{
    certificates_renew(ctx, clock_now().wall_ms);
}

void certificates_watch(struct certificates *c, struct reload *reload)
{
    static const enum config_key keys[] = {CONFIG_SSL_CHAIN, CONFIG_SSL_KEY,
                                           CONFIG_SSL_TRUST, CONFIG_SSL_CRL};

    if (c == NULL)
        return;
    c->reload = reload;
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        const char *value = config_text(c->config, keys[i]);

        if (tls_value_is_path(value))
            reload_watch(reload, value, again, c);
    }
}

struct tls_context *certificates_of(struct certificates *c, unsigned thread,
                                    enum tls_side side)
{
    struct slot *s = &c->slots[thread * SIDES + side];
    struct tls_context *next = NULL;

    if (atomic_load_explicit(&s->next, memory_order_relaxed) != NULL)
        next = atomic_exchange(&s->next, NULL);
    if (next != NULL) {
        tls_context_unref(s->now);
        s->now = next;
    }
    return s->now;
}

unsigned certificates_generation(const struct certificates *c)
{
    return atomic_load(&c->generation);
}

const struct principal_rules *certificates_rules(const struct certificates *c)
{
    return c->rules;
}

int64_t certificates_days_left(const struct certificates *c, int64_t wall_ms)
{
    return (atomic_load(&c->expires_s) - wall_ms / 1000) / DAY_S;
}

void certificates_mind(struct certificates *c, struct node *n, int64_t wall_ms)
{
    struct certificate_state state;

    if (c == NULL)
        return;
    pthread_mutex_lock(&c->lock);
    state = c->state;
    tls_context_ref(state.server);
    pthread_mutex_unlock(&c->lock);
    certificate_problems_update(&state, c->config, n, wall_ms);
    certificate_state_release(&state);
}
