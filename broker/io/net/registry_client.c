/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/registry_client.h"

#include "broker/io/net/http_get.h"
#include "broker/io/net/resolver.h"
#include "broker/io/sys/clock.h"
#include "proto/base/base64.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/tls/context.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RESPONSE_BYTES_MAX = 2 * SCHEMA_TEXT_MAX }; /* it is escaped, or in base64 */

struct registry_client {
    struct http_url base;
    struct tls_context *tls;
    struct writer authorization; /* with a NUL; or empty */
    int64_t left_ms;
    bool is_answered;
    int status;
    char error[200];
    struct writer body;
};

static bool registry_client_configure(struct registry_client *c,
                                      const struct registry_settings *s,
                                      char why[static SCHEMA_WHY])
{
    const struct tls_settings tls = {.trust = s->ca != NULL ? s->ca : "",
                                     .trust_name = "schema.registry.ssl.ca.location"};
    char reason[TLS_WHY] = "the URL must have no query";
    size_t len;

    if (strstr(s->url, "://") == NULL) {
        (void)snprintf(
            why, SCHEMA_WHY,
            "schema.registry.url: the URL must begin with http:// or https://");
        return false;
    }
    if (strchr(s->url, '?') != NULL || http_url_parse(s->url, true, &c->base, reason)) {
        (void)snprintf(why, SCHEMA_WHY, "schema.registry.url: %.160s%s", reason,
                       strchr(s->url, '@') != NULL
                           ? "; they go into schema.registry.basic.auth.user.info"
                           : "");
        return false;
    }
    for (len = strlen(c->base.target); len > 0 && c->base.target[len - 1] == '/';)
        c->base.target[--len] = '\0';
    if (s->user_info != NULL && s->user_info[0] != '\0') {
        write_text(&c->authorization, "Basic ");
        base64_write(&c->authorization, BASE64_PADDED, bytes_of(s->user_info));
        write_u8(&c->authorization, 0);
        CHECK(!c->authorization.failed);
    }
    if (c->base.is_plain ||
        !tls_context_new(&c->tls, TLS_CLIENT, &tls, clock_now().wall_ms, reason))
        return true;
    (void)snprintf(why, SCHEMA_WHY, "%.300s", reason);
    return false;
}

struct registry_client *registry_client_new(const struct registry_settings *settings,
                                            char why[static SCHEMA_WHY])
{
    struct registry_client *c = must_zalloc(sizeof *c);

    c->authorization = writer_growing();
    c->body = writer_growing();
    if (registry_client_configure(c, settings, why))
        return c;
    registry_client_free(c);
    return NULL;
}

void registry_client_free(struct registry_client *c)
{
    if (c == NULL)
        return;
    writer_release(&c->body);
    writer_release(&c->authorization);
    tls_context_unref(c->tls);
    free(c);
}

void registry_client_allow(struct registry_client *c, int64_t ms)
{
    c->left_ms = ms;
    writer_release(&c->body);
}

static void registry_client_on_response(void *ctx, int status, const char *error,
                                        struct bytes body)
{
    struct registry_client *c = ctx;

    c->is_answered = true;
    c->status = status;
    (void)snprintf(c->error, sizeof c->error, "%s", error != NULL ? error : "");
    write_bytes(&c->body, body.data, body.len);
    CHECK(!c->body.failed);
}

static void registry_client_exchange(struct registry_client *c, struct event_base *base,
                                     const struct http_url *url)
{
    struct resolver *resolver = resolver_new(base);
    const int64_t began_ms = clock_now().mono_ms;

    c->is_answered = false;
    http_get_start(
        &(struct http_get_options){.base = base,
                                   .resolver = resolver,
                                   .tls = c->tls,
                                   .authorization = (const char *)c->authorization.data,
                                   .url = url,
                                   .body_bytes_max = RESPONSE_BYTES_MAX,
                                   .timeout_ms = (int)c->left_ms,
                                   .done = registry_client_on_response,
                                   .ctx = c});
    while (!c->is_answered)
        event_base_loop(base, EVLOOP_ONCE);
    c->left_ms -= clock_now().mono_ms - began_ms;
    resolver_free(resolver);
}

void registry_client_get(void *ctx, const char *path, struct registry_response *out)
{
    struct registry_client *c = ctx;
    struct http_url url = c->base;
    const size_t len = strlen(url.target);
    struct event_base *base;

    if (len + strlen(path) >= sizeof url.target) {
        *out = (struct registry_response){.status = 404};
        return;
    }
    memcpy(url.target + len, path, strlen(path) + 1);
    base = c->left_ms > 0 ? event_base_new() : NULL;
    if (base == NULL) {
        *out = (struct registry_response){.error = c->left_ms > 0
                                                       ? "no descriptor is left"
                                                       : "the answers take too long"};
        return;
    }
    c->body.len = 0;
    registry_client_exchange(c, base, &url);
    event_base_free(base);
    *out = (struct registry_response){c->status, c->error, {c->body.data, c->body.len}};
}
