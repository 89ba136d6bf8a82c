/* SPDX-License-Identifier: Apache-2.0
 *
 * Authentication with a password or a token that comes in one piece, as in HTTP and MQTT.
 * It goes through the connection's session as a SASL login does, with the same users,
 * delays and audit log. A password works with any of the password mechanisms in `login`.
 */
#pragma once

#include "broker/io/server/session.h"

struct credentials {
    bool is_token;
    struct bytes user;   /* of a password */
    struct bytes secret; /* the password or the token */
};

/* Whether the listener takes such credentials, or why not. */
enum refusal credentials_are_accepted(const struct connection *c, bool is_token);
/* For a client that is refused before any credentials are checked. */
void credentials_audit_refusal(const struct connection *c, const char *why);

/* They are accepted, and `call` is under way. `then` runs inside or later; without a
 * refusal the connection has the user's principal then. The credentials are copied. */
void credentials_check(struct connection *c, struct call *call,
                       const struct credentials *cr,
                       void (*then)(struct call *call, enum refusal refusal));

/* A token or connections.max.reauth.ms has limited the login, and that time is over. */
bool credentials_have_expired(const struct connection *c);
/* The client may succeed with the same credentials later. */
bool credentials_may_retry(enum refusal refusal);
