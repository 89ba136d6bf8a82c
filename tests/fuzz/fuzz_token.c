/* SPDX-License-Identifier: Apache-2.0
 *
 * What else a login may bring: PLAIN's message, a bearer's, a token as it comes, the
 * claims of one that an issuer did sign, and the issuer's key set. The first byte says
 * which. */
#include "proto/auth/bearer.h"
#include "proto/auth/plain.h"
#include "proto/auth/token.h"
#include "proto/base/check.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/token_maker.h"

#include <string.h>

enum { PLAIN, BEARER, TOKEN, CLAIMS, KEYS, KINDS };

static const char header[] = "{\"alg\":\"ES256\",\"kid\":\"test\"}";
static const char claims[] = "{\"exp\":1700000001,\"nbf\":1.5,\"iat\":0,\"iss\":\"us\","
                             "\"aud\":[\"x\",\"leat\"],\"sub\":\"alice\"}";
static const char *const audiences[] = {"leat", NULL};
static const struct token_rules rules = {
    .issuer = "us", .audiences = audiences, .principal = "sub"};

static void try_plain(struct bytes message)
{
    struct writer w = writer_growing();
    struct plain p;

    if (!plain_read(message, &p)) {
        CHECK(!plain_write(&w, &p)); /* the same, but for whom it acts */
        CHECK(w.len <= message.len &&
              memcmp(w.data + 1, message.data + message.len - w.len + 1, w.len - 1) == 0);
    }
    writer_release(&w);
}

static void try_bearer(struct bytes message)
{
    struct writer w = writer_growing();
    struct bearer b, again;

    if (!bearer_read(message, &b)) {
        CHECK(!bearer_write(&w, b.token));
        CHECK(!bearer_read((struct bytes){w.data, w.len}, &again));
        CHECK(bytes_equal(b.token, again.token));
    }
    writer_release(&w);
}

static enum refusal check_token(struct bytes token)
{
    static struct token_keys *keys; /* as long as the process */
    struct token_user user;
    char why[160];
    enum refusal r;

    if (keys == NULL)
        CHECK(!token_keys_read(bytes_of(token_maker_keys), &keys, why));
    r = token_check(token, keys, &rules, 1700000000000, &user);
    if (!r)
        CHECK(strlen(user.name) > 0 && user.until_ms > 1700000000000);
    return r;
}

static void try_claims(struct bytes text)
{
    struct writer w = writer_growing();

    token_make(&w, bytes_of(header), text);
    CHECK(check_token((struct bytes){w.data, w.len}) != REFUSAL_TOKEN_SIGNATURE);
    writer_release(&w);
}

static void try_keys(struct bytes text)
{
    struct token_keys *keys = NULL;
    char why[160] = "";

    if (token_keys_read(text, &keys, why))
        CHECK(keys == NULL && strlen(why) > 0);
    token_keys_free(keys);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes rest;

    if (size < 1)
        return 0;
    rest = (struct bytes){data + 1, size - 1};
    switch (data[0] % KINDS) {
    case PLAIN: try_plain(rest); break;
    case BEARER: try_bearer(rest); break;
    case TOKEN: (void)!check_token(rest); break;
    case CLAIMS: try_claims(rest); break;
    case KEYS: try_keys(rest); break;
    }
    return 0;
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    if (n >= KINDS)
        return false;
    write_u8(out, (uint8_t)n);
    switch (n) {
    case PLAIN: write_bytes(out, "user\0user\0pencil", 16); break;
    case BEARER: write_text(out, "n,a=alice,\1auth=Bearer a.b.c\1x=1\1\1"); break;
    case TOKEN: token_make(out, bytes_of(header), bytes_of(claims)); break;
    case CLAIMS: write_text(out, claims); break;
    case KEYS: write_text(out, token_maker_keys); break;
    }
    return true;
}
