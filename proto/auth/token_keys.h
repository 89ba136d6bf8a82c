/* SPDX-License-Identifier: Apache-2.0
 *
 * The public keys of those who sign tokens, as they publish them: a JSON web key set (RFC
 * 7517). Read once, then only looked at, by any number of threads; a newer set takes the
 * place of the whole. */
#pragma once

#include "proto/auth/token_signature.h"
#include "proto/base/status.h"

enum { TOKEN_KEYS_MAX = 64, TOKEN_KEYS_BYTES_MAX = 1 << 18 };

struct token_keys;

/* Keys that cannot verify tokens are skipped (RFC 7517, section 5). INVALID_CONFIG with a
 * sentence if none is left or the set exceeds a limit; NO_MEMORY. */
STATUS_MUST_CHECK enum status token_keys_read(struct bytes text, struct token_keys **out,
                                              char why[static 160]);
/* A set that knows no key. NULL without memory. */
struct token_keys *token_keys_new_empty(void);
void token_keys_free(struct token_keys *keys); /* NULL is fine */

size_t token_keys_count(const struct token_keys *keys);
/* The number of signing keys that were skipped as damaged or weak. `*first` (borrowed)
 * names the first of them and the reason. */
size_t token_keys_skipped(const struct token_keys *keys, const char **first);
/* Appends the ids of the keys, separated by commas. */
void token_keys_write_ids(const struct token_keys *keys, struct writer *out);

/* Whether `signature` is that of `text`, by the key named `id`. With `id` NULL there must
 * be one key alone for the algorithm. TOKEN_KEY: there is none, so the set may be old.
 * RS256 takes 30 microseconds, ES256 a hundred. */
REFUSAL_MUST_CHECK enum refusal token_keys_verify(const struct token_keys *keys,
                                                  enum token_algorithm algorithm,
                                                  const char *id, struct bytes text,
                                                  struct bytes signature);
