/* SPDX-License-Identifier: Apache-2.0
 *
 * Whom a signed token lets in, and until when: a JSON web token (RFC 7519) from an issuer
 * whose keys the broker has. Nothing in it is read before its signature has been found
 * right, but for the header, which says by which key. */
#pragma once

#include "proto/auth/scram.h"
#include "proto/auth/token_keys.h"

enum { TOKEN_SKEW_MS = 30000 }; /* by which two clocks may differ */

enum { TOKEN_VALUE_TEXT = 256 };

/* Why a token was refused, for the log. Both values are cut to fit. `actual` comes from
 * the client, and is JSON ("null" if the field is absent). */
struct token_mismatch {
    const char *field; /* "alg", "kid", "iss", "aud", "exp", ... */
    char expected[TOKEN_VALUE_TEXT], actual[TOKEN_VALUE_TEXT];
};

/* What the broker expects; the texts are the caller's. */
struct token_rules {
    const char *issuer;           /* NULL: any */
    const char *const *audiences; /* one of them; ends with NULL. NULL: any */
    const char *principal;        /* the claim that names the user: "sub" */
    /* NULL, or called inside token_check when a field of the token causes refusal `r`.
     * token_check returns its result, which must be a refusal too. */
    enum refusal (*on_mismatch)(void *ctx, enum refusal r,
                                const struct token_mismatch *m);
    void *ctx;
};

struct token_user {
    char name[USER_NAME_MAX + 1];
    int64_t until_ms; /* since 1970: when the token would be refused */
};

REFUSAL_MUST_CHECK enum refusal token_check(struct bytes token,
                                            const struct token_keys *keys,
                                            const struct token_rules *rules,
                                            int64_t now_ms, struct token_user *out);
