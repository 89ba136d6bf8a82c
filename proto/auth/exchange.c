/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/exchange.h"

#include "proto/auth/bearer.h"
#include "proto/auth/scram_shapes.h"
#include "proto/base/check.h"

#include <openssl/crypto.h>
#include <string.h>

void exchange_begin(struct exchange *e, enum mechanism mechanism)
{
    *e = (struct exchange){.mechanism = mechanism, .until_ms = INT64_MAX};
}

static enum exchange_step refuse(struct exchange *e, enum refusal r)
{
    e->refusal = r;
    return EXCHANGE_REFUSED;
}

static enum exchange_step welcome(struct exchange *e, const char *user)
{
    memmove(e->user, user, strlen(user) + 1);
    return EXCHANGE_WELCOME;
}

/* The keys of a user, or of nobody. The decoy is made in any case: it takes time. */
static enum refusal find_keys(const struct exchange_users *users, const char *user,
                              enum scram_hash hash, struct scram_keys *out, bool *found)
{
    enum refusal r =
        scram_keys_decoy(hash, bytes_of(user), users->secret, users->iterations, out);

    if (!r && users->shapes != NULL)
        r = scram_shapes_disguise(&users->shapes[hash - 1], out);
    *found = !r && users->find(users->ctx, user, hash, out);
    return r;
}

/* ---- SCRAM ------------------------------------------------------------------------- */

static enum exchange_step scram(struct exchange *e, const struct exchange_users *users,
                                struct bytes message, const uint8_t *random,
                                struct writer *answer)
{
    const enum scram_hash hash =
        e->mechanism == MECHANISM_SCRAM_SHA_512 ? SCRAM_SHA_512 : SCRAM_SHA_256;
    char nonce[SCRAM_NONCE_TEXT];
    struct scram_keys keys;
    enum refusal r;
    bool found;

    if (e->messages > 1) {
        r = scram_server_finish(&e->scram, message, answer);
        return r ? refuse(e, r) : welcome(e, e->scram.user);
    }
    scram_nonce(random, nonce);
    r = scram_server_begin(&e->scram, message);
    if (!r)
        r = find_keys(users, e->scram.user, hash, &keys, &found);
    if (!r)
        r = scram_server_challenge(&e->scram, &keys, nonce, answer);
    return r ? refuse(e, r) : EXCHANGE_GOES_ON;
}

/* ---- PLAIN ------------------------------------------------------------------------- */

/* A user may have keys for either hash, and any will do. */
static enum exchange_step plain(struct exchange *e, const struct exchange_users *users,
                                struct bytes message)
{
    struct scram_keys other;
    struct plain p;
    bool found, found_other;
    enum refusal r = plain_read(message, &p);

    if (r)
        return refuse(e, r);
    memcpy(e->user, p.user.data, p.user.len);
    e->user[p.user.len] = 0;
    r = find_keys(users, e->user, SCRAM_SHA_256, &e->password.keys, &found);
    if (!r)
        r = find_keys(users, e->user, SCRAM_SHA_512, &other, &found_other);
    if (r)
        return refuse(e, r);
    if (!found && found_other)
        e->password.keys = other;
    memcpy(e->password.bytes, p.password.data, p.password.len);
    e->password.len = (uint32_t)p.password.len;
    return EXCHANGE_PASSWORD;
}

enum refusal password_check(struct password *p)
{
    const enum refusal r =
        scram_password_check(&p->keys, (struct bytes){p->bytes, p->len});

    OPENSSL_cleanse(p->bytes, sizeof p->bytes);
    return r;
}

enum exchange_step exchange_password(struct exchange *e, enum refusal checked)
{
    CHECK(e->mechanism == MECHANISM_PLAIN);
    OPENSSL_cleanse(e->password.bytes, sizeof e->password.bytes);
    if (e->step == EXCHANGE_PASSWORD)
        e->step = checked ? refuse(e, checked) : EXCHANGE_WELCOME;
    return e->step;
}

/* ---- OAUTHBEARER ------------------------------------------------------------------- */

static enum refusal check_bearer(const struct exchange_users *users, struct bytes message,
                                 int64_t now_ms, struct token_user *out)
{
    struct bearer b;
    enum refusal r = bearer_read(message, &b);

    if (r)
        return r;
    if (users->token_keys == NULL)
        return REFUSAL_TOKEN_KEY;
    r = token_check(b.token, users->token_keys, users->token_rules, now_ms, out);
    if (!r && b.acted_for.len > 0 && !bytes_equal(b.acted_for, bytes_of(out->name)))
        return REFUSAL_OTHER_USER;
    return r;
}

/* Who is refused hears it first in the mechanism's own words, and says farewell. */
static enum exchange_step bearer(struct exchange *e, const struct exchange_users *users,
                                 struct bytes message, int64_t now_ms,
                                 struct writer *answer)
{
    struct token_user user;

    if (e->messages > 1)
        return EXCHANGE_REFUSED;
    e->refusal = check_bearer(users, message, now_ms, &user);
    if (e->refusal) {
        bearer_refuse(answer);
        return EXCHANGE_GOES_ON;
    }
    e->until_ms = user.until_ms;
    return welcome(e, user.name);
}

const char *exchange_user(const struct exchange *e)
{
    const bool is_scram = e->mechanism == MECHANISM_SCRAM_SHA_256 ||
                          e->mechanism == MECHANISM_SCRAM_SHA_512;

    return is_scram ? e->scram.user : e->user;
}

/* ---- any of them ------------------------------------------------------------------- */

static enum exchange_step take(struct exchange *e, const struct exchange_users *users,
                               struct bytes message, const uint8_t *random,
                               int64_t now_ms, struct writer *answer)
{
    switch (e->mechanism) {
    case MECHANISM_PLAIN: return plain(e, users, message);
    case MECHANISM_SCRAM_SHA_256:
    case MECHANISM_SCRAM_SHA_512: return scram(e, users, message, random, answer);
    case MECHANISM_OAUTHBEARER: return bearer(e, users, message, now_ms, answer);
    case MECHANISMS: break;
    }
    return refuse(e, REFUSAL_MECHANISM);
}

enum exchange_step exchange_message(struct exchange *e,
                                    const struct exchange_users *users,
                                    struct bytes message,
                                    const uint8_t random[static SCRAM_RANDOM],
                                    int64_t now_ms, struct writer *answer)
{
    e->messages++;
    e->step = e->step == EXCHANGE_GOES_ON
                  ? take(e, users, message, random, now_ms, answer)
                  : refuse(e, REFUSAL_MALFORMED);
    return e->step;
}
