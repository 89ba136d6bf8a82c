/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/token.h"

#include "proto/base/base64.h"
#include "proto/base/check.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

enum { SIGNATURE_MAX = 1024 };

/* header.claims.signature, each in base64 */
struct parts {
    struct bytes header, claims, signature;
    struct bytes signed_text; /* the first two */
};

static bool split(struct bytes token, struct parts *out)
{
    const uint8_t *const end = token.data + token.len;
    const uint8_t *first, *second;

    first = token.len > 0 ? memchr(token.data, '.', token.len) : NULL;
    if (first == NULL)
        return false;
    second = memchr(first + 1, '.', (size_t)(end - first - 1));
    if (second == NULL)
        return false;
    out->header = (struct bytes){token.data, (size_t)(first - token.data)};
    out->claims = (struct bytes){first + 1, (size_t)(second - first - 1)};
    out->signature = (struct bytes){second + 1, (size_t)(end - second - 1)};
    out->signed_text = (struct bytes){token.data, (size_t)(second - token.data)};
    return true;
}

/* NULL unless it is an object. */
static json_t *object_of(struct bytes text)
{
    struct writer w = writer_growing();
    json_t *object = NULL;

    if (base64_read(&w, BASE64_URL, text))
        object = json_loadb((const char *)w.data, w.len, JSON_REJECT_DUPLICATES, NULL);
    writer_release(&w);
    if (json_is_object(object))
        return object;
    json_decref(object);
    return NULL;
}

/* ---- mismatches -------------------------------------------------------------------- */

/* One call of token_check. */
struct check {
    const struct token_keys *keys;
    const struct token_rules *rules;
    int64_t now_ms;
};

static void token_copy_value(char out[static TOKEN_VALUE_TEXT], struct bytes text)
{
    if (text.len >= TOKEN_VALUE_TEXT)
        text.len = TOKEN_VALUE_TEXT - 1;
    text.len = bytes_text_len(text); /* do not end inside a UTF-8 sequence */
    if (text.len > 0)
        memcpy(out, text.data, text.len);
    out[text.len] = '\0';
}

static void token_write_expected(const struct check *c, enum refusal r,
                                 struct writer *out)
{
    if (r == REFUSAL_TOKEN_ALGORITHM) {
#define TOKEN_ALGORITHM(id, name, scheme, digest) \
    write_format(out, "%s%s", out->len > 0 ? "," : "", name);
#include "proto/auth/token_algorithms.def"
#undef TOKEN_ALGORITHM
    } else if (r == REFUSAL_TOKEN_KEY || r == REFUSAL_TOKEN_SIGNATURE) {
        token_keys_write_ids(c->keys, out);
    } else if (r == REFUSAL_TOKEN_EXPIRED) {
        write_format(out, "after %" PRId64, (c->now_ms - TOKEN_SKEW_MS) / 1000);
    } else if (r == REFUSAL_TOKEN_EARLY) {
        write_format(out, "at most %" PRId64, (c->now_ms + TOKEN_SKEW_MS) / 1000);
    } else if (r == REFUSAL_TOKEN_ISSUER) {
        write_text(out, c->rules->issuer);
    } else if (r == REFUSAL_TOKEN_AUDIENCE) {
        for (const char *const *a = c->rules->audiences; *a != NULL; a++)
            write_format(out, "%s%s", out->len > 0 ? "," : "", *a);
    } else {
        CHECK(r == REFUSAL_TOKEN_PRINCIPAL);
        write_format(out, "a string of 1 to %d bytes", USER_NAME_MAX);
    }
}

/* `field` of `object`, the header or the claims, is the cause of `r`. */
static enum refusal token_refuse(const struct check *c, enum refusal r,
                                 const json_t *object, const char *field)
{
    struct token_mismatch m = {.field = field};
    struct writer expected = writer_growing();
    char *actual;

    if (c->rules->on_mismatch == NULL)
        return r;
    token_write_expected(c, r, &expected);
    token_copy_value(m.expected, (struct bytes){expected.data, expected.len});
    writer_release(&expected);
    actual = json_dumps(json_object_get(object, field), JSON_ENCODE_ANY | JSON_COMPACT);
    token_copy_value(m.actual, bytes_of(actual != NULL ? actual : "null"));
    free(actual);
    r = c->rules->on_mismatch(c->rules->ctx, r, &m);
    CHECK(r != REFUSAL_NONE);
    return r;
}

/* ---- the signature ----------------------------------------------------------------- */

static enum refusal verify(const struct check *c, const struct parts *parts,
                           const json_t *header)
{
    const json_t *id = json_object_get(header, "kid");
    uint8_t room[SIGNATURE_MAX];
    struct writer signature = writer_fixed(room, sizeof room);
    enum token_algorithm algorithm;
    enum refusal r;

    if (!token_algorithm_parse(json_string_value(json_object_get(header, "alg")),
                               &algorithm))
        return token_refuse(c, REFUSAL_TOKEN_ALGORITHM, header, "alg");
    /* `crit` lists what must be understood, and nothing is that could stand there. */
    if (json_object_get(header, "crit") != NULL || (id != NULL && !json_is_string(id)) ||
        !base64_read(&signature, BASE64_URL, parts->signature))
        return REFUSAL_TOKEN_MALFORMED;
    r = token_keys_verify(c->keys, algorithm, json_string_value(id), parts->signed_text,
                          (struct bytes){signature.data, signature.len});
    return r == REFUSAL_TOKEN_KEY || r == REFUSAL_TOKEN_SIGNATURE
               ? token_refuse(c, r, header, "kid")
               : r;
}

/* ---- the claims -------------------------------------------------------------------- */

/* Seconds since 1970, perhaps with a fraction, as milliseconds; `absent` if there are
 * none. False when it is no time. */
static bool time_at(const json_t *claims, const char *name, int64_t absent, int64_t *out)
{
    const json_t *claim = json_object_get(claims, name);
    const double seconds = json_number_value(claim);

    *out = claim != NULL ? (int64_t)(seconds > 0 && seconds < 1e12 ? seconds * 1000 : 0)
                         : absent;
    return claim == NULL || (json_is_number(claim) && seconds >= 0 && seconds < 1e12);
}

static bool is_text(const json_t *claim, const char *expected)
{
    const char *text = json_string_value(claim);

    return text != NULL && strcmp(text, expected) == 0;
}

/* One text or several of them. */
static bool is_for(const json_t *audience, const char *const *expected)
{
    for (; *expected != NULL; expected++) {
        if (is_text(audience, *expected))
            return true;
        for (size_t i = 0; i < json_array_size(audience); i++)
            if (is_text(json_array_get(audience, i), *expected))
                return true;
    }
    return false;
}

static enum refusal judge(const struct check *c, const json_t *claims,
                          struct token_user *out)
{
    const struct token_rules *rules = c->rules;
    const json_t *name = json_object_get(claims, rules->principal);
    int64_t until_ms, from_ms, made_ms;

    /* A token without an end has ended at any time. */
    if (!time_at(claims, "exp", -TOKEN_SKEW_MS, &until_ms) ||
        !time_at(claims, "nbf", 0, &from_ms) || !time_at(claims, "iat", 0, &made_ms))
        return REFUSAL_TOKEN_MALFORMED;
    if (c->now_ms >= until_ms + TOKEN_SKEW_MS)
        return token_refuse(c, REFUSAL_TOKEN_EXPIRED, claims, "exp");
    if (c->now_ms < from_ms - TOKEN_SKEW_MS)
        return token_refuse(c, REFUSAL_TOKEN_EARLY, claims, "nbf");
    if (c->now_ms < made_ms - TOKEN_SKEW_MS)
        return token_refuse(c, REFUSAL_TOKEN_EARLY, claims, "iat");
    if (rules->issuer != NULL && !is_text(json_object_get(claims, "iss"), rules->issuer))
        return token_refuse(c, REFUSAL_TOKEN_ISSUER, claims, "iss");
    if (rules->audiences != NULL &&
        !is_for(json_object_get(claims, "aud"), rules->audiences))
        return token_refuse(c, REFUSAL_TOKEN_AUDIENCE, claims, "aud");
    if (json_string_length(name) == 0 || json_string_length(name) > USER_NAME_MAX)
        return token_refuse(c, REFUSAL_TOKEN_PRINCIPAL, claims, rules->principal);
    memcpy(out->name, json_string_value(name), json_string_length(name) + 1);
    out->until_ms = until_ms + TOKEN_SKEW_MS;
    return REFUSAL_NONE;
}

enum refusal token_check(struct bytes token, const struct token_keys *keys,
                         const struct token_rules *rules, int64_t now_ms,
                         struct token_user *out)
{
    const struct check c = {keys, rules, now_ms};
    struct parts parts;
    json_t *header, *claims = NULL;
    enum refusal r;

    if (!split(token, &parts))
        return REFUSAL_TOKEN_MALFORMED;
    header = object_of(parts.header);
    r = header != NULL ? verify(&c, &parts, header) : REFUSAL_TOKEN_MALFORMED;
    json_decref(header);
    if (r)
        return r;
    claims = object_of(parts.claims);
    r = claims != NULL ? judge(&c, claims, out) : REFUSAL_TOKEN_MALFORMED;
    json_decref(claims);
    return r;
}
