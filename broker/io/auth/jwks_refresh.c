/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/auth/jwks_refresh.h"

#include "broker/core/settings/config.h"
#include "broker/io/sys/clock.h"
#include "broker/io/sys/fatal.h"
#include "broker/io/net/http_get.h"
#include "broker/io/net/resolver.h"
#include "proto/auth/token_keys.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/tls/context.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct jwks_refresh {
    const struct config *config;
    struct http_url url;
    jwks_refresh_cb *fetched;
    void *ctx;
    pthread_t thread;
    int wake_fd;

    /* The thread's own. Times are monotonic. */
    struct event_base *base;
    struct event *wake, *timer;
    struct resolver *resolver;
    struct tls_context *tls; /* NULL: the authorities have to be read */
    struct http_get *get;    /* NULL: no fetch is running */
    bool get_is_for_key;     /* it started after `key_is_wanted` was set */
    int64_t due_ms;
    int64_t backoff_ms; /* 0: the last fetch succeeded */

    pthread_mutex_t lock; /* of all below */
    bool is_stopping, is_forced;
    bool is_current;        /* the last fetch succeeded */
    bool key_is_wanted;     /* a token had an unknown key */
    int64_t key_allowed_ms; /* no fetch for that reason starts earlier */
};

static void jwks_refresh_wake(const struct jwks_refresh *r)
{
    CHECK(eventfd_write(r->wake_fd, 1) == 0);
}

static bool jwks_refresh_read_trust(struct jwks_refresh *r, char why[static TLS_WHY])
{
    const struct tls_settings s = {.trust = config_text(r->config, CONFIG_TOKEN_KEYS_CA),
                                   .trust_name = config_row(CONFIG_TOKEN_KEYS_CA)->name};
    const enum status st =
        tls_context_new(&r->tls, TLS_CLIENT, &s, clock_now().wall_ms, why);

    if (st && why[0] == '\0')
        snprintf(why, TLS_WHY, "%s", status_text(st));
    return !st;
}

/* ---- the thread ---- */

static void jwks_refresh_on_fetched(void *ctx, int status, const char *error,
                                    struct bytes body)
{
    struct jwks_refresh *r = ctx;
    const int64_t backoff_max_ms =
        config_number(r->config, CONFIG_TOKEN_KEYS_BACKOFF_MAX);
    const bool is_good = r->fetched(r->ctx, error, body);
    const int64_t now_ms = clock_now().mono_ms;

    r->get = NULL;
    if (is_good)
        r->backoff_ms = 0;
    else if (r->backoff_ms == 0)
        r->backoff_ms = config_number(r->config, CONFIG_TOKEN_KEYS_BACKOFF);
    else
        r->backoff_ms *= 2;
    if (r->backoff_ms > backoff_max_ms)
        r->backoff_ms = backoff_max_ms;
    r->due_ms = now_ms + (is_good ? config_number(r->config, CONFIG_TOKEN_KEYS_REFRESH)
                                  : r->backoff_ms);
    pthread_mutex_lock(&r->lock);
    r->is_current = is_good;
    if (r->get_is_for_key) {
        r->key_is_wanted = false;
        r->key_allowed_ms = now_ms + backoff_max_ms;
    }
    pthread_mutex_unlock(&r->lock);
    jwks_refresh_wake(r);
}

static void jwks_refresh_fetch(struct jwks_refresh *r)
{
    char why[TLS_WHY];

    if (r->tls == NULL && !jwks_refresh_read_trust(r, why)) {
        jwks_refresh_on_fetched(r, 0, why, (struct bytes){0});
        return;
    }
    r->get = http_get_start(&(struct http_get_options){
        .base = r->base,
        .resolver = r->resolver,
        .tls = r->tls,
        .url = &r->url,
        .body_bytes_max = TOKEN_KEYS_BYTES_MAX,
        .timeout_ms = JWKS_FETCH_TIMEOUT_MS,
        .done = jwks_refresh_on_fetched,
        .ctx = r,
    });
}

/* Starts the next fetch if it is due, else sets the timer. No fetch is running. */
static void jwks_refresh_schedule(struct jwks_refresh *r)
{
    int64_t due_ms = r->due_ms, wait_ms;
    bool is_forced;

    pthread_mutex_lock(&r->lock);
    is_forced = r->is_forced;
    r->is_forced = false;
    r->get_is_for_key = r->key_is_wanted;
    if (r->key_is_wanted && r->is_current && r->key_allowed_ms < due_ms)
        due_ms = r->key_allowed_ms;
    pthread_mutex_unlock(&r->lock);
    if (is_forced) {
        tls_context_unref(r->tls);
        r->tls = NULL;
    }
    wait_ms = due_ms - clock_now().mono_ms;
    if (is_forced || wait_ms <= 0)
        jwks_refresh_fetch(r);
    else
        event_add(r->timer, &(struct timeval){wait_ms / 1000, wait_ms % 1000 * 1000});
}

static void jwks_refresh_on_event(evutil_socket_t fd, short what, void *ctx)
{
    struct jwks_refresh *r = ctx;
    eventfd_t count;
    bool is_stopping;

    if (what & EV_READ)
        (void)eventfd_read(r->wake_fd, &count);
    pthread_mutex_lock(&r->lock);
    is_stopping = r->is_stopping;
    pthread_mutex_unlock(&r->lock);
    if (is_stopping)
        event_base_loopexit(r->base, NULL);
    else if (r->get == NULL)
        jwks_refresh_schedule(r);
}

static void *jwks_refresh_run(void *ctx)
{
    struct jwks_refresh *r = ctx;

    pthread_setname_np(pthread_self(), "jwks");
    fatal_watch_thread();
    jwks_refresh_schedule(r);
    event_base_dispatch(r->base);
    http_get_cancel(r->get);
    return NULL;
}

/* ---- other threads ---- */

void jwks_refresh_now(struct jwks_refresh *r)
{
    pthread_mutex_lock(&r->lock);
    r->is_forced = true;
    pthread_mutex_unlock(&r->lock);
    jwks_refresh_wake(r);
}

bool jwks_refresh_for_unknown_key(struct jwks_refresh *r)
{
    const int64_t now_ms = clock_now().mono_ms;
    bool is_new, is_pending;

    pthread_mutex_lock(&r->lock);
    is_new = r->is_current && !r->key_is_wanted;
    r->key_is_wanted |= is_new;
    is_pending = !r->is_current || r->key_allowed_ms <= now_ms;
    pthread_mutex_unlock(&r->lock);
    if (is_new)
        jwks_refresh_wake(r);
    return is_pending;
}

/* The thread is not running. */
static void jwks_refresh_release(struct jwks_refresh *r)
{
    event_free(r->wake);
    event_free(r->timer);
    resolver_free(r->resolver);
    event_base_free(r->base);
    tls_context_unref(r->tls);
    close(r->wake_fd);
    pthread_mutex_destroy(&r->lock);
    free(r);
}

static bool jwks_refresh_start_thread(struct jwks_refresh *r)
{
    sigset_t all, before;
    int error;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    error = pthread_create(&r->thread, NULL, jwks_refresh_run, r);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error == 0;
}

struct jwks_refresh *jwks_refresh_new(const struct config *config,
                                      jwks_refresh_cb *fetched, void *ctx,
                                      char why[static 256])
{
    struct jwks_refresh *r = must_zalloc(sizeof *r);
    char reason[TLS_WHY];

    r->config = config;
    r->fetched = fetched;
    r->ctx = ctx;
    pthread_mutex_init(&r->lock, NULL);
    r->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    r->base = event_base_new();
    CHECK(r->wake_fd >= 0 && r->base != NULL);
    r->wake =
        event_new(r->base, r->wake_fd, EV_READ | EV_PERSIST, jwks_refresh_on_event, r);
    r->timer = evtimer_new(r->base, jwks_refresh_on_event, r);
    CHECK(r->wake != NULL && r->timer != NULL && event_add(r->wake, NULL) == 0);
    r->resolver = resolver_new(r->base);
    if (http_url_parse(config_text(config, CONFIG_TOKEN_KEYS), false, &r->url, reason))
        snprintf(why, 256, "sasl.oauthbearer.jwks.endpoint.url: %.160s", reason);
    else if (!jwks_refresh_read_trust(r, reason))
        snprintf(why, 256, "%.255s", reason);
    else if (!jwks_refresh_start_thread(r))
        snprintf(why, 256, "cannot start a thread to fetch the token signing keys");
    else
        return r;
    jwks_refresh_release(r);
    return NULL;
}

void jwks_refresh_free(struct jwks_refresh *r)
{
    if (r == NULL)
        return;
    pthread_mutex_lock(&r->lock);
    r->is_stopping = true;
    pthread_mutex_unlock(&r->lock);
    jwks_refresh_wake(r);
    pthread_join(r->thread, NULL);
    jwks_refresh_release(r);
}
