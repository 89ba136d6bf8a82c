/* SPDX-License-Identifier: Apache-2.0
 *
 * The broker's current keys for tokens, from the file or the https:// URL in
 * sasl.oauthbearer.jwks.endpoint.url. A good key set replaces the whole previous one;
 * after any failure the previous one stays in use. */
#pragma once

#include "proto/auth/token_keys.h"

struct config;
struct jwks;
struct node;
struct reload;

/* A file is read at once; a URL is fetched in the background, and there are no keys until
 * then. NULL, with a sentence, if a setting or the file is wrong. */
struct jwks *jwks_new(const struct config *config, char why[static 256]);
void jwks_free(struct jwks *j); /* NULL is fine */
/* Read the file again when it changes, and fetch the URL on SIGHUP. */
void jwks_watch(struct jwks *j, struct reload *reload);

/* From any thread. Never NULL; valid until jwks_return, which must follow soon. */
const struct token_keys *jwks_borrow(struct jwks *j);
void jwks_return(struct jwks *j);
/* From any thread, without waiting: a token has an unknown key. True if its client should
 * try again, as the key may arrive shortly. */
bool jwks_request_key(struct jwks *j);

/* On the node's thread, now and then: token_keys_stale and token_keys_missing. */
void jwks_update_problems(struct jwks *j, struct node *n);
