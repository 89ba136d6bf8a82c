/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/token_signature.h"

#include <openssl/bn.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>
#include <string.h>

enum scheme { SCHEME_RSA_PKCS1, SCHEME_RSA_PSS, SCHEME_ECDSA, SCHEME_EDDSA };

static const struct algorithm {
    const char *name;
    enum scheme scheme;
    const char *digest;
} algorithms[TOKEN_ALGORITHMS] = {
#define TOKEN_ALGORITHM(id, name, scheme, digest) \
    [TOKEN_##id] = {name, SCHEME_##scheme, digest},
#include "proto/auth/token_algorithms.def"
#undef TOKEN_ALGORITHM
};

bool token_algorithm_parse(const char *name, enum token_algorithm *out)
{
    for (enum token_algorithm a = 0; name != NULL && a < TOKEN_ALGORITHMS; a++)
        if (strcmp(name, algorithms[a].name) == 0) {
            *out = a;
            return true;
        }
    return false;
}

/* Tokens have r and s side by side; OpenSSL expects them in DER. Negative on failure. */
static int signature_to_der(struct bytes signature, uint8_t **der)
{
    const size_t half = signature.len / 2;
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature.data, (int)half, NULL);
    BIGNUM *s = BN_bin2bn(signature.data + half, (int)half, NULL);
    int len = -1;

    if (pair != NULL && r != NULL && s != NULL && ECDSA_SIG_set0(pair, r, s) == 1) {
        len = i2d_ECDSA_SIG(pair, der);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(pair);
    return len;
}

/* RFC 7518, section 3.5: the salt is as long as the digest. */
static bool signature_use_pss(EVP_PKEY_CTX *ctx)
{
    return EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) > 0 &&
           EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, RSA_PSS_SALTLEN_DIGEST) > 0;
}

static enum refusal signature_verify(EVP_PKEY *key, const struct algorithm *a,
                                     struct bytes text, struct bytes signature)
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    EVP_PKEY_CTX *key_ctx = NULL;
    enum refusal r = REFUSAL_NO_MEMORY;

    if (ctx != NULL &&
        EVP_DigestVerifyInit_ex(ctx, &key_ctx, a->digest, NULL, NULL, key, NULL) == 1 &&
        (a->scheme != SCHEME_RSA_PSS || signature_use_pss(key_ctx)))
        r = EVP_DigestVerify(ctx, signature.data, signature.len, text.data, text.len) == 1
                ? REFUSAL_NONE
                : REFUSAL_TOKEN_SIGNATURE;
    EVP_MD_CTX_free(ctx);
    return r;
}

static enum refusal signature_verify_ecdsa(EVP_PKEY *key, const struct algorithm *a,
                                           struct bytes text, struct bytes signature)
{
    const size_t number_bytes = ((size_t)EVP_PKEY_get_bits(key) + 7) / 8;
    uint8_t *der = NULL;
    enum refusal r;
    int len;

    if (signature.len != 2 * number_bytes)
        return REFUSAL_TOKEN_SIGNATURE;
    len = signature_to_der(signature, &der);
    if (len < 0)
        return REFUSAL_NO_MEMORY;
    r = signature_verify(key, a, text, (struct bytes){der, (size_t)len});
    OPENSSL_free(der);
    return r;
}

enum refusal token_signature_verify(EVP_PKEY *key, enum token_algorithm algorithm,
                                    struct bytes text, struct bytes signature)
{
    const struct algorithm *a = &algorithms[algorithm];
    const enum refusal r = a->scheme == SCHEME_ECDSA
                               ? signature_verify_ecdsa(key, a, text, signature)
                               : signature_verify(key, a, text, signature);

    /* The error queue is per thread: the next TLS connection would read these errors. */
    ERR_clear_error();
    return r;
}
