/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/token_keys.h"

#include "proto/base/base64.h"

#include <jansson.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    RSA_BITS_MIN = 2048, /* RFC 7518, section 3.3 */
    NUMBER_MAX = 1025,   /* bytes of a key's number: 8192 bits and a leading zero */
    COORDINATE_MAX = 66, /* bytes, on P-521 */
    ID_MAX = 255,
    RSA_ALGORITHMS = 1 << TOKEN_RS256 | 1 << TOKEN_RS384 | 1 << TOKEN_RS512 |
                     1 << TOKEN_PS256 | 1 << TOKEN_PS384 | 1 << TOKEN_PS512,
};

struct token_key {
    unsigned algorithms; /* a bit for each that it may verify */
    EVP_PKEY *key;
    char id[ID_MAX + 1]; /* empty: it has none */
};

struct token_keys {
    size_t count, skipped;
    char first_skipped[112];
    struct token_key rows[TOKEN_KEYS_MAX];
};

struct kind {
    const char *type, *curve; /* "kty", "crv" */
    unsigned algorithms;
    size_t coordinate_bytes;
    EVP_PKEY *(*read)(const struct kind *kind, const json_t *row); /* NULL: unusable */
    const char *expected;                                          /* for messages */
};

/* ---- one key ----------------------------------------------------------------------- */

static const char *text_at(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

/* Some providers publish padding or the standard alphabet instead of base64url. */
static struct writer number_at(const json_t *object, const char *name,
                               uint8_t room[static NUMBER_MAX])
{
    const struct bytes padded = bytes_of(text_at(object, name));
    struct bytes text = padded;
    struct writer w = writer_fixed(room, NUMBER_MAX);

    while (text.len > 0 && text.data[text.len - 1] == '=')
        text.len--;
    if (base64_read(&w, BASE64_URL, text))
        return w;
    w = writer_fixed(room, NUMBER_MAX);
    if (!base64_read(&w, BASE64_PADDED, padded))
        w.len = 0;
    return w;
}

static EVP_PKEY *key_of(const char *type, OSSL_PARAM_BLD *parts)
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(parts);
    EVP_PKEY *key = NULL;

    if (ctx == NULL || params == NULL || EVP_PKEY_fromdata_init(ctx) != 1 ||
        EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params) != 1)
        key = NULL;
    OSSL_PARAM_free(params);
    EVP_PKEY_CTX_free(ctx);
    return key;
}

static EVP_PKEY *rsa_key(const struct kind *kind, const json_t *row)
{
    uint8_t room[2][NUMBER_MAX];
    const struct writer n = number_at(row, "n", room[0]),
                        e = number_at(row, "e", room[1]);
    BIGNUM *modulus = BN_bin2bn(n.data, (int)n.len, NULL);
    BIGNUM *exponent = BN_bin2bn(e.data, (int)e.len, NULL);
    OSSL_PARAM_BLD *parts = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = NULL;

    if (modulus != NULL && exponent != NULL && parts != NULL &&
        BN_num_bits(modulus) >= RSA_BITS_MIN && BN_num_bytes(modulus) < NUMBER_MAX &&
        BN_is_odd(exponent) && !BN_is_one(exponent) && BN_num_bits(exponent) <= 64 &&
        OSSL_PARAM_BLD_push_BN(parts, OSSL_PKEY_PARAM_RSA_N, modulus) == 1 &&
        OSSL_PARAM_BLD_push_BN(parts, OSSL_PKEY_PARAM_RSA_E, exponent) == 1)
        key = key_of("RSA", parts);
    OSSL_PARAM_BLD_free(parts);
    BN_free(exponent);
    BN_free(modulus);
    return key;
}

/* Providers that encode big integers add or omit leading zeros. `out` is zeroed. */
static bool coordinate_at(const json_t *row, const char *name, uint8_t *out, size_t size)
{
    uint8_t room[NUMBER_MAX];
    const struct writer number = number_at(row, name, room);
    const size_t extra = number.len == size + 1 && room[0] == 0 ? 1 : 0;
    const size_t len = number.len - extra;

    if (len == 0 || len > size)
        return false;
    memcpy(out + size - len, room + extra, len);
    return true;
}

static EVP_PKEY *ec_key(const struct kind *kind, const json_t *row)
{
    uint8_t point[1 + 2 * COORDINATE_MAX] = {POINT_CONVERSION_UNCOMPRESSED};
    const size_t size = kind->coordinate_bytes;
    OSSL_PARAM_BLD *parts;
    EVP_PKEY *key = NULL;

    if (!coordinate_at(row, "x", point + 1, size) ||
        !coordinate_at(row, "y", point + 1 + size, size))
        return NULL;
    parts = OSSL_PARAM_BLD_new();
    if (parts != NULL &&
        OSSL_PARAM_BLD_push_utf8_string(parts, OSSL_PKEY_PARAM_GROUP_NAME, kind->curve,
                                        0) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(parts, OSSL_PKEY_PARAM_PUB_KEY, point,
                                         1 + 2 * size) == 1)
        key = key_of("EC", parts);
    OSSL_PARAM_BLD_free(parts);
    return key;
}

static EVP_PKEY *edwards_key(const struct kind *kind, const json_t *row)
{
    uint8_t room[NUMBER_MAX];
    const struct writer x = number_at(row, "x", room);

    if (x.len != kind->coordinate_bytes)
        return NULL;
    return EVP_PKEY_new_raw_public_key_ex(NULL, kind->curve, NULL, x.data, x.len);
}

/* ---- the set ----------------------------------------------------------------------- */

static const struct kind kinds[] = {
    {"RSA", "", RSA_ALGORITHMS, 0, rsa_key, "RSA key of 2048 to 8192 bits"},
    {"EC", "P-256", 1 << TOKEN_ES256, 32, ec_key, "P-256 key"},
    {"EC", "P-384", 1 << TOKEN_ES384, 48, ec_key, "P-384 key"},
    {"EC", "P-521", 1 << TOKEN_ES512, 66, ec_key, "P-521 key"},
    {"OKP", "Ed25519", 1 << TOKEN_EDDSA, 32, edwards_key, "Ed25519 key"},
    {"OKP", "Ed448", 1 << TOKEN_EDDSA, 57, edwards_key, "Ed448 key"},
};

/* NULL: the key's type is not supported. */
static const struct kind *kind_of(const json_t *row)
{
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (strcmp(text_at(row, "kty"), kinds[i].type) == 0 &&
            strcmp(text_at(row, "crv"), kinds[i].curve) == 0)
            return &kinds[i];
    return NULL;
}

/* By "use" and "key_ops", both of which are optional. */
static bool key_is_for_verifying(const json_t *row)
{
    const json_t *operations = json_object_get(row, "key_ops");
    const char *use = text_at(row, "use");

    if (*use != 0 && strcmp(use, "sig") != 0)
        return false;
    for (size_t i = 0; i < json_array_size(operations); i++) {
        const char *name = json_string_value(json_array_get(operations, i));

        if (name != NULL && strcmp(name, "verify") == 0)
            return true;
    }
    return json_array_size(operations) == 0;
}

/* A key that names its algorithm verifies no other. */
static unsigned key_algorithms(const struct kind *kind, const json_t *row)
{
    const char *name = text_at(row, "alg");
    enum token_algorithm only;

    if (*name == 0)
        return kind->algorithms;
    return token_algorithm_parse(name, &only) ? kind->algorithms & 1U << only : 0;
}

static enum status refuse(char why[static 160], const char *what, const char *detail)
{
    snprintf(why, 160, "the key set %s%.112s", what, detail);
    return STATUS_INVALID_CONFIG;
}

static void token_keys_skip(struct token_keys *keys, const char *id, const char *what,
                            const char *expected)
{
    const struct bytes shown = {(const uint8_t *)id, strnlen(id, 48)};

    if (keys->skipped++ == 0)
        snprintf(keys->first_skipped, sizeof keys->first_skipped, "key '%.*s' %s%s",
                 (int)bytes_text_len(shown), id, what, expected);
}

static enum status add(struct token_keys *keys, const json_t *row, char why[static 160])
{
    const struct kind *kind = kind_of(row);
    const char *id = text_at(row, "kid");
    struct token_key key = {.algorithms = kind != NULL ? key_algorithms(kind, row) : 0};

    if (key.algorithms == 0 || !key_is_for_verifying(row))
        return STATUS_OK;
    if (strlen(id) > ID_MAX) {
        token_keys_skip(keys, id, "has an id of more than 255 bytes", "");
        return STATUS_OK;
    }
    key.key = kind->read(kind, row);
    if (key.key == NULL) {
        token_keys_skip(keys, id, "is not a valid ", kind->expected);
        return STATUS_OK;
    }
    if (keys->count == TOKEN_KEYS_MAX) {
        EVP_PKEY_free(key.key);
        return refuse(why, "holds more than 64 keys", "");
    }
    memcpy(key.id, id, strlen(id) + 1);
    keys->rows[keys->count++] = key;
    return STATUS_OK;
}

static enum status add_all(struct token_keys *keys, const json_t *set,
                           char why[static 160])
{
    const json_t *rows = json_object_get(set, "keys");
    enum status st = STATUS_OK;

    if (!json_is_array(rows))
        return refuse(why, "is not JSON with an array named \"keys\"", "");
    for (size_t i = 0; !st && i < json_array_size(rows); i++)
        st = add(keys, json_array_get(rows, i), why);
    if (st || keys->count > 0)
        return st;
    return keys->skipped > 0
               ? refuse(why, "holds no usable key: ", keys->first_skipped)
               : refuse(why, "holds no RSA, EC or EdDSA key for verifying signatures",
                        "");
}

struct token_keys *token_keys_new_empty(void)
{
    return calloc(1, sizeof(struct token_keys));
}

enum status token_keys_read(struct bytes text, struct token_keys **out,
                            char why[static 160])
{
    static const uint8_t byte_order_mark[] = {0xef, 0xbb, 0xbf};
    const size_t mark = sizeof byte_order_mark;
    struct token_keys *keys;
    json_t *set;
    enum status st;

    if (text.len > TOKEN_KEYS_BYTES_MAX)
        return refuse(why, "is larger than 256 KiB", "");
    if (text.len >= mark && memcmp(text.data, byte_order_mark, mark) == 0)
        text = (struct bytes){text.data + mark, text.len - mark};
    keys = token_keys_new_empty();
    if (keys == NULL) {
        snprintf(why, 160, "%s", status_text(STATUS_NO_MEMORY));
        return STATUS_NO_MEMORY;
    }
    set = json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, NULL);
    st = add_all(keys, set, why);
    json_decref(set);
    ERR_clear_error(); /* see token_signature_verify */
    if (st) {
        token_keys_free(keys);
        return st;
    }
    *out = keys;
    return STATUS_OK;
}

void token_keys_free(struct token_keys *keys)
{
    if (keys == NULL)
        return;
    for (size_t i = 0; i < keys->count; i++)
        EVP_PKEY_free(keys->rows[i].key);
    free(keys);
}

size_t token_keys_count(const struct token_keys *keys)
{
    return keys->count;
}

size_t token_keys_skipped(const struct token_keys *keys, const char **first)
{
    *first = keys->first_skipped;
    return keys->skipped;
}

void token_keys_write_ids(const struct token_keys *keys, struct writer *out)
{
    for (size_t i = 0; i < keys->count; i++) {
        write_text(out, i > 0 ? "," : "");
        write_text(out, keys->rows[i].id);
    }
}

/* ---- signatures -------------------------------------------------------------------- */

static EVP_PKEY *find(const struct token_keys *keys, enum token_algorithm algorithm,
                      const char *id)
{
    EVP_PKEY *found = NULL;

    for (size_t i = 0; i < keys->count; i++) {
        const struct token_key *key = &keys->rows[i];

        if (!(key->algorithms >> algorithm & 1) ||
            (id != NULL && strcmp(id, key->id) != 0))
            continue;
        if (found != NULL)
            return NULL;
        found = key->key;
    }
    return found;
}

enum refusal token_keys_verify(const struct token_keys *keys,
                               enum token_algorithm algorithm, const char *id,
                               struct bytes text, struct bytes signature)
{
    EVP_PKEY *key = find(keys, algorithm, id);

    return key != NULL ? token_signature_verify(key, algorithm, text, signature)
                       : REFUSAL_TOKEN_KEY;
}
