/* SPDX-License-Identifier: Apache-2.0
 *
 * Every request carries its credentials. They are checked once for a connection, and
 * again when they, or the user's stored keys, change or the login expires. */
#include "broker/io/gateway/http_connection.h"

#include "broker/core/metadata/image.h"
#include "broker/core/node/node.h"
#include "broker/io/gateway/credentials.h"
#include "broker/io/server/recognise.h"
#include "proto/base/base64.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <string.h>
#include <strings.h>

static void login_digest_keys(const struct image *image, const char *user,
                              uint8_t digest[static HTTP_DIGEST])
{
    uint8_t stored[2][SCRAM_DIGEST_MAX] = {0};
    struct scram_keys keys;

    if (image_user_keys(&image->security, user, SCRAM_SHA_256, &keys))
        memcpy(stored[0], keys.stored_key, scram_digest_size(SCRAM_SHA_256));
    if (image_user_keys(&image->security, user, SCRAM_SHA_512, &keys))
        memcpy(stored[1], keys.stored_key, scram_digest_size(SCRAM_SHA_512));
    SHA256(stored[0], sizeof stored, digest);
}

bool http_login_is_current(struct connection *c, const struct http_head *head)
{
    const struct image *image = node_image(c->set->o.node);
    struct http_state *state = c->protocol_state;
    uint8_t digest[HTTP_DIGEST];

    if (!state->has_login || credentials_have_expired(c))
        return false;
    SHA256(head->authorization.data, head->authorization.len, digest);
    if (CRYPTO_memcmp(digest, state->authorization, sizeof digest) != 0)
        return false;
    if (c->session->login.mechanism == MECHANISM_OAUTHBEARER ||
        state->keys_checked_at == image->applied)
        return true;
    login_digest_keys(image, c->session->login.user, digest);
    if (memcmp(digest, state->keys, sizeof digest) != 0)
        return false;
    state->keys_checked_at = image->applied;
    return true;
}

void http_login_end(struct connection *c)
{
    struct http_state *state = c->protocol_state;
    const char *refusal;

    if (!state->has_login)
        return;
    state->has_login = false;
    login_begin(&c->session->login);
    refusal = connection_name_by_certificate(c);
    if (refusal != NULL)
        connection_abort(c, refusal);
}

/* What follows the scheme; empty if the header has another one. */
static struct bytes login_parameter(struct bytes header, const char *scheme)
{
    size_t at = strlen(scheme);

    if (header.len <= at || strncasecmp((const char *)header.data, scheme, at) != 0 ||
        header.data[at] != ' ')
        return (struct bytes){0};
    while (at < header.len && header.data[at] == ' ')
        at++;
    return (struct bytes){header.data + at, header.len - at};
}

/* The credentials lie in `to`. */
static bool login_parse(struct bytes header, struct writer *to, struct credentials *out)
{
    const struct bytes token = login_parameter(header, "Bearer");
    const struct bytes basic = login_parameter(header, "Basic");
    const uint8_t *colon;

    if (token.len > 0) {
        write_bytes(to, token.data, token.len);
        *out = (struct credentials){.is_token = true, .secret = {to->data, to->len}};
        return true;
    }
    if (basic.len == 0 || !base64_read(to, BASE64_PADDED, basic) ||
        (colon = memchr(to->data, ':', to->len)) == NULL)
        return false;
    *out = (struct credentials){.user = {to->data, (size_t)(colon - to->data)}};
    out->secret = (struct bytes){colon + 1, to->len - out->user.len - 1};
    return true;
}

static struct rest_error login_error(enum refusal refusal, bool is_token)
{
    if (credentials_may_retry(refusal))
        return (struct rest_error){503, status_name(STATUS_NOT_READY),
                                   refusal_text(refusal),
                                   "try again, or use another broker"};
    if (refusal == REFUSAL_UNENCRYPTED)
        return (struct rest_error){403, "TLS_REQUIRED", "a password needs TLS",
                                   "use https://, or set login.plain.without.tls=true"};
    if (refusal == REFUSAL_MECHANISM)
        return (struct rest_error){401, "AUTHENTICATION_FAILED",
                                   is_token
                                       ? "the setting 'login' does not have OAUTHBEARER"
                                       : "the setting 'login' has no password mechanism",
                                   "send the other kind of credentials"};
    return (struct rest_error){
        401, "AUTHENTICATION_FAILED",
        refusal == REFUSAL_MALFORMED
            ? "Authorization must be Bearer, or Basic with UTF-8 (RFC 7617)"
            : refusal_text(refusal),
        is_token ? "get a new token from its issuer"
                 : "'leat user list' shows the users"};
}

static void login_on_checked(struct call *call, enum refusal refusal)
{
    struct http_call *h = call->request.work;
    struct connection *c = call->connection;
    struct http_state *state = c->protocol_state;

    h->has_responded = true;
    state->is_busy = false;
    state->has_login = !refusal;
    if (refusal) {
        const struct rest_error e = login_error(refusal, h->credentials->is_token);

        http_respond_error(c, &h->reply, &e);
    }
    connection_answer(&call->request);
}

/* The digest is taken before the check, so that a change during it is noticed. */
void http_login_run(struct connection *c, struct http_call *h)
{
    const struct image *image = node_image(c->set->o.node);
    struct http_state *state = c->protocol_state;
    const struct bytes user = h->credentials->user;
    const char *name =
        arena_text(&h->call->request.arena,
                   user.len > 0 ? user.data : (const uint8_t *)"", user.len);

    CHECK(name != NULL);
    login_digest_keys(image, name, state->keys);
    state->keys_checked_at = image->applied;
    credentials_check(c, h->call, h->credentials, login_on_checked);
}

void http_login_start(struct connection *c, const struct http_head *head)
{
    struct http_state *state = c->protocol_state;
    struct http_call *h = http_call_new(c, head);
    const size_t size = head->authorization.len;
    struct credentials *cr = arena_zalloc(&h->call->request.arena, sizeof *cr + size);
    struct writer decoded;
    struct rest_error e;
    enum refusal refusal;

    CHECK(cr != NULL);
    decoded = writer_fixed(cr + 1, size);
    h->credentials = cr;
    h->reply.is_last = true;
    refusal = login_parse(head->authorization, &decoded, cr)
                  ? credentials_are_accepted(c, cr->is_token)
                  : REFUSAL_MALFORMED;
    state->has_login = false;
    if (!refusal) {
        SHA256(head->authorization.data, head->authorization.len, state->authorization);
        connection_ask(c, h->call, size);
        return;
    }
    e = login_error(refusal, cr->is_token);
    credentials_audit_refusal(c, e.message);
    state->is_busy = false;
    http_respond_error(c, &h->reply, &e);
    connection_forget(c, h->call);
}
