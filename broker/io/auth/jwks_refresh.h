/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the key set of an https:// JWKS endpoint, on a thread of its own: at the start,
 * at the refresh interval, with backoff after a failure, and when a token has an unknown
 * key. One fetch runs at a time. */
#pragma once

#include "proto/base/bytes.h"

struct config;
struct jwks_refresh;

enum { JWKS_FETCH_TIMEOUT_MS = 10000 };

/* On that thread, after each fetch. `error` is NULL if `body` has arrived. Returns
 * whether the key set is good; if not, the fetch is repeated. */
typedef bool jwks_refresh_cb(void *ctx, const char *error, struct bytes body);

/* `fetched` may run before this returns. NULL, with a sentence, if a setting is wrong. */
struct jwks_refresh *jwks_refresh_new(const struct config *config,
                                      jwks_refresh_cb *fetched, void *ctx,
                                      char why[static 256]);
/* Abandons a running fetch. NULL is fine. */
void jwks_refresh_free(struct jwks_refresh *r);

/* From any thread: read the trusted authorities again, and fetch at once. */
void jwks_refresh_now(struct jwks_refresh *r);
/* From any thread, without waiting: a token has an unknown key. Such fetches are at least
 * retry.backoff.max.ms apart. True if the key may arrive shortly: a fetch for it is under
 * way, or the endpoint has not answered yet. */
bool jwks_refresh_for_unknown_key(struct jwks_refresh *r);
