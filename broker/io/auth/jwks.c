/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/auth/jwks.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/problems.h"
#include "broker/io/auth/jwks_refresh.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/sys/reload.h"
#include "broker/io/sys/small_file.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/tls/setting_value.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_URL "file://"

/* Only one thread writes it: the main one for a file, jwks_refresh's for a URL. */
struct jwks {
    const struct config *config;
    const char *location; /* the path or the URL */
    bool is_url;
    struct jwks_refresh *refresh; /* of a URL */
    struct reload *reload;
    struct writer text; /* of `keys` */

    pthread_rwlock_t lock; /* of all below */
    struct token_keys *keys;
    char error[256]; /* of the last attempt; "": it succeeded */
};

static struct sink_field jwks_location_field(const struct jwks *j)
{
    return TEXT(j->is_url ? "url" : "file", j->location);
}

static void jwks_log_keys(const struct jwks *j)
{
    struct writer ids = writer_growing();
    const char *first;
    const size_t skipped = token_keys_skipped(j->keys, &first);

    token_keys_write_ids(j->keys, &ids);
    write_u8(&ids, 0);
    SAY(INFO, "login.keys", "new token signing keys are in use", jwks_location_field(j),
        TEXT("kids", ids.failed ? "" : (const char *)ids.data));
    writer_release(&ids);
    if (skipped > 0)
        SAY(WARN, "login.keys_skipped",
            "the key set has damaged or weak keys; tokens signed with them are refused",
            jwks_location_field(j), NUM("keys", skipped), TEXT("first", first));
}

/* A fetch that brings the same text again is not logged. */
static enum status jwks_replace(struct jwks *j, struct bytes text, char why[static 160])
{
    const bool is_news = !j->is_url || j->error[0] != '\0' ||
                         !bytes_equal(text, (struct bytes){j->text.data, j->text.len});
    struct token_keys *keys = NULL, *before = j->keys;
    const enum status st = token_keys_read(text, &keys, why);

    if (st)
        return st;
    pthread_rwlock_wrlock(&j->lock);
    j->keys = keys;
    j->error[0] = '\0';
    pthread_rwlock_unlock(&j->lock);
    token_keys_free(before);
    j->text.len = 0;
    write_bytes(&j->text, text.data, text.len);
    if (is_news)
        jwks_log_keys(j);
    return STATUS_OK;
}

/* A retry that fails for the same reason is not logged. */
static void jwks_fail(struct jwks *j, const char *error, bool is_retry)
{
    if (!is_retry || strncmp(error, j->error, sizeof j->error - 1) != 0)
        SAY(ERROR, "login.keys",
            token_keys_count(j->keys) > 0
                ? "the old token signing keys stay in use: the new ones cannot be loaded"
                : "tokens are refused: the signing keys cannot be loaded",
            jwks_location_field(j), TEXT("error", error));
    pthread_rwlock_wrlock(&j->lock);
    snprintf(j->error, sizeof j->error, "%s", error);
    pthread_rwlock_unlock(&j->lock);
}

/* ---- a URL ---- */

static bool jwks_on_fetched(void *ctx, const char *error, struct bytes body)
{
    char why[160];

    if (error == NULL && !jwks_replace(ctx, body, why))
        return true;
    jwks_fail(ctx, error != NULL ? error : why, true);
    return false;
}

static void jwks_fetch_again(void *ctx)
{
    const struct jwks *j = ctx;

    jwks_refresh_now(j->refresh);
}

/* ---- a file ---- */

static enum status jwks_read_file(struct jwks *j, char why[static 160])
{
    struct writer text = writer_growing();
    enum status st = small_file_read(j->location, &text, why);

    if (!st)
        st = jwks_replace(j, (struct bytes){text.data, text.len}, why);
    writer_release(&text);
    return st;
}

static void jwks_retry_file(void *ctx);

static void jwks_reread_file(struct jwks *j, bool is_retry)
{
    char why[160];

    if (!jwks_read_file(j, why))
        return;
    jwks_fail(j, why, is_retry);
    reload_retry(j->reload, jwks_retry_file, j);
}

static void jwks_retry_file(void *ctx)
{
    jwks_reread_file(ctx, true);
}

static void jwks_on_file_changed(void *ctx)
{
    jwks_reread_file(ctx, false);
}

/* ---- both ---- */

struct jwks *jwks_new(const struct config *config, char why[static 256])
{
    const char *value = config_text(config, CONFIG_TOKEN_KEYS);
    const bool is_file_url = strncmp(value, FILE_URL, strlen(FILE_URL)) == 0;
    struct jwks *j = must_zalloc(sizeof *j);
    char reason[160];

    j->config = config;
    j->location = is_file_url ? value + strlen(FILE_URL) : value;
    j->is_url = !is_file_url && value[0] != '/' && strstr(value, "://") != NULL;
    j->text = writer_growing();
    pthread_rwlock_init(&j->lock, NULL);
    j->keys = token_keys_new_empty();
    CHECK(j->keys != NULL);
    if (j->is_url) {
        j->refresh = jwks_refresh_new(config, jwks_on_fetched, j, why);
        if (j->refresh != NULL)
            return j;
    } else if (jwks_read_file(j, reason)) {
        snprintf(why, 256, "sasl.oauthbearer.jwks.endpoint.url: %.160s", reason);
    } else {
        return j;
    }
    jwks_free(j);
    return NULL;
}

void jwks_free(struct jwks *j)
{
    if (j == NULL)
        return;
    jwks_refresh_free(j->refresh);
    token_keys_free(j->keys);
    pthread_rwlock_destroy(&j->lock);
    writer_release(&j->text);
    free(j);
}

void jwks_watch(struct jwks *j, struct reload *reload)
{
    const char *authorities = config_text(j->config, CONFIG_TOKEN_KEYS_CA);

    j->reload = reload;
    if (!j->is_url)
        reload_watch(reload, j->location, jwks_on_file_changed, j);
    else if (tls_value_is_path(authorities))
        reload_watch(reload, authorities, jwks_fetch_again, j);
    else
        reload_watch_requests(reload, jwks_fetch_again, j);
}

const struct token_keys *jwks_borrow(struct jwks *j)
{
    pthread_rwlock_rdlock(&j->lock);
    return j->keys;
}

void jwks_return(struct jwks *j)
{
    pthread_rwlock_unlock(&j->lock);
}

bool jwks_request_key(struct jwks *j)
{
    return j->is_url && jwks_refresh_for_unknown_key(j->refresh);
}

void jwks_update_problems(struct jwks *j, struct node *n)
{
    char error[sizeof j->error];
    const bool has_keys = token_keys_count(jwks_borrow(j)) > 0;

    memcpy(error, j->error, sizeof error);
    jwks_return(j);
    if (error[0] != '\0' && has_keys)
        problem_begin(n, PROBLEM_TOKEN_KEYS_STALE, "", "%s", error);
    else
        problem_end(n, PROBLEM_TOKEN_KEYS_STALE, "");
    if (error[0] != '\0' && !has_keys)
        problem_begin(n, PROBLEM_TOKEN_KEYS_MISSING, "", "%s", error);
    else
        problem_end(n, PROBLEM_TOKEN_KEYS_MISSING, "");
}
