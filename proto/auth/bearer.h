/* SPDX-License-Identifier: Apache-2.0
 *
 * OAUTHBEARER (RFC 7628): a client logs in with a token that somebody else signed
 * (token.h). It takes one message, or three when the broker refuses:
 *
 *     client                    broker
 *     bearer_write           -> bearer_read, then token_check
 *                            <- nothing: welcome
 *                            <- bearer_refuse
 *     BEARER_FAREWELL        -> and only now the error */
#pragma once

#include "proto/auth/refusal.h"
#include "proto/base/bytes.h"

enum {
    BEARER_TOKEN_MAX = 32 * 1024,
    BEARER_MESSAGE_MAX = BEARER_TOKEN_MAX + 4096, /* with extensions */
    /* Listeners that offer OAUTHBEARER read requests of this size before a login, so that
     * the client of an oversized token receives the reason. */
    BEARER_REQUEST_MAX = 60 * 1024,
};

#define BEARER_FAREWELL "\x01"

struct bearer {
    struct bytes token;     /* of the message */
    struct bytes acted_for; /* empty, or the token's principal: anybody else is refused */
};

REFUSAL_MUST_CHECK enum refusal bearer_read(struct bytes message, struct bearer *out);
REFUSAL_MUST_CHECK enum refusal bearer_write(struct writer *message, struct bytes token);
void bearer_refuse(struct writer *answer);
