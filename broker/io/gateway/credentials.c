/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/gateway/credentials.h"

#include "broker/io/sys/log_sink.h"
#include "proto/auth/bearer.h"
#include "proto/base/check.h"

#include <openssl/crypto.h>

enum { MESSAGE_OVERHEAD = 32 };

struct credentials_attempt {
    struct attempt attempt;
    struct writer message;
    void (*then)(struct call *call, enum refusal refusal);
};

enum refusal credentials_are_accepted(const struct connection *c, bool is_token)
{
    const int64_t token_bit = 1 << MECHANISM_OAUTHBEARER;

    if (c->session == NULL ||
        !(door_number(c->door, CONFIG_LOGIN) & (is_token ? token_bit : ~token_bit)))
        return REFUSAL_MECHANISM;
    return is_token || connection_is_encrypted(c) || origin_is_loopback(&c->who.from) ||
                   door_number(c->door, CONFIG_LOGIN_PLAIN_OPEN)
               ? REFUSAL_NONE
               : REFUSAL_UNENCRYPTED;
}

void credentials_audit_refusal(const struct connection *c, const char *why)
{
    AUDIT(WARN, "login.required", why, TEXT("user", ""), TEXT("mechanism", ""),
          TEXT("peer", c->host), TEXT("client", c->client_id));
}

static void credentials_on_result(struct attempt *a)
{
    struct credentials_attempt *ca = container_of(a, struct credentials_attempt, attempt);

    /* OAUTHBEARER gives its refusal only after one more message. */
    if (!a->refusal && !a->is_done) {
        session_message(a->call->connection, a, a->call, bytes_of(BEARER_FAREWELL),
                        credentials_on_result);
        return;
    }
    OPENSSL_cleanse(ca->message.data, ca->message.len);
    ca->then(a->call, a->refusal);
}

static void credentials_write(struct writer *message, const struct credentials *cr)
{
    if (cr->is_token) {
        write_text(message, "n,,\001auth=Bearer ");
        write_bytes(message, cr->secret.data, cr->secret.len);
        write_text(message, "\001\001");
    } else {
        write_u8(message, 0);
        write_bytes(message, cr->user.data, cr->user.len);
        write_u8(message, 0);
        write_bytes(message, cr->secret.data, cr->secret.len);
    }
}

void credentials_check(struct connection *c, struct call *call,
                       const struct credentials *cr,
                       void (*then)(struct call *call, enum refusal refusal))
{
    const enum mechanism mechanism =
        cr->is_token ? MECHANISM_OAUTHBEARER : MECHANISM_PLAIN;
    const struct login_rules rules = {.offered = 1U << mechanism};
    const size_t size = cr->user.len + cr->secret.len + MESSAGE_OVERHEAD;
    struct credentials_attempt *ca =
        arena_zalloc(&call->request.arena, sizeof *ca + size);
    struct session *s = c->session;

    CHECK(ca != NULL && s->exchange == NULL && !s->is_away);
    ca->then = then;
    ca->message = writer_fixed(ca + 1, size);
    credentials_write(&ca->message, cr);
    login_begin(&s->login);
    s->keys_read_at = 0;
    CHECK(!login_choose(&s->login, &rules, bytes_of(mechanism_name(mechanism)),
                        c->set->now.wall_ms));
    session_message(c, &ca->attempt, call,
                    (struct bytes){ca->message.data, ca->message.len},
                    credentials_on_result);
}

bool credentials_have_expired(const struct connection *c)
{
    return c->session != NULL && c->set->now.wall_ms >= c->session->login.until_ms;
}

bool credentials_may_retry(enum refusal refusal)
{
    return refusal == REFUSAL_BUSY || refusal == REFUSAL_EARLY ||
           refusal == REFUSAL_NO_MEMORY || refusal == REFUSAL_TOKEN_KEY_PENDING;
}
