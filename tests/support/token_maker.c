/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/token_maker.h"

#include "proto/base/base64.h"
#include "proto/base/check.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <string.h>

#define X "gUnNDeHhThqc_BvoIPMRqIOwdkoYK4p0mpp8f5CLT-0"
#define Y "qsXkuwKDfBGT2DplRJrrXM2izC8T0pZwg7Uj3QGe358"
#define D "eTigb2ZYRIR4XsXNsdyeoUCvyAlX6ISYPr4paFLx4Hw"

enum { NUMBER = 32 };

const char token_maker_keys[] =
    "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"kid\":\"test\","
    "\"x\":\"" X "\",\"y\":\"" Y "\"}]}";

static void read_number(uint8_t out[static NUMBER], const char *text)
{
    struct writer w = writer_fixed(out, NUMBER);

    CHECK(base64_read(&w, BASE64_URL, bytes_of(text)) && w.len == NUMBER);
}

static EVP_PKEY *private_key(void)
{
    uint8_t point[1 + 2 * NUMBER] = {POINT_CONVERSION_UNCOMPRESSED}, secret[NUMBER];
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
    OSSL_PARAM_BLD *parts = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = NULL;
    OSSL_PARAM *params;
    BIGNUM *number;

    read_number(point + 1, X);
    read_number(point + 1 + NUMBER, Y);
    read_number(secret, D);
    number = BN_bin2bn(secret, NUMBER, NULL);
    CHECK(OSSL_PARAM_BLD_push_utf8_string(parts, OSSL_PKEY_PARAM_GROUP_NAME, "prime256v1",
                                          0) == 1);
    CHECK(OSSL_PARAM_BLD_push_octet_string(parts, OSSL_PKEY_PARAM_PUB_KEY, point,
                                           sizeof point) == 1);
    CHECK(OSSL_PARAM_BLD_push_BN(parts, OSSL_PKEY_PARAM_PRIV_KEY, number) == 1);
    params = OSSL_PARAM_BLD_to_param(parts);
    CHECK(EVP_PKEY_fromdata_init(ctx) == 1);
    CHECK(EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_KEYPAIR, params) == 1);
    OSSL_PARAM_free(params);
    OSSL_PARAM_BLD_free(parts);
    BN_free(number);
    EVP_PKEY_CTX_free(ctx);
    return key;
}

static void sign(struct bytes text, uint8_t out[static 2 * NUMBER])
{
    static EVP_PKEY *key; /* as long as the process */
    uint8_t der[128];
    const uint8_t *at = der;
    size_t len = sizeof der;
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    ECDSA_SIG *pair;

    if (key == NULL)
        key = private_key();
    CHECK(EVP_DigestSignInit(ctx, NULL, EVP_sha256(), NULL, key) == 1);
    CHECK(EVP_DigestSign(ctx, der, &len, text.data, text.len) == 1);
    EVP_MD_CTX_free(ctx);
    pair = d2i_ECDSA_SIG(NULL, &at, (long)len);
    CHECK(BN_bn2binpad(ECDSA_SIG_get0_r(pair), out, NUMBER) == NUMBER);
    CHECK(BN_bn2binpad(ECDSA_SIG_get0_s(pair), out + NUMBER, NUMBER) == NUMBER);
    ECDSA_SIG_free(pair);
}

void token_make(struct writer *to, struct bytes header, struct bytes claims)
{
    const size_t from = to->len;
    uint8_t signature[2 * NUMBER];

    base64_write(to, BASE64_URL, header);
    write_u8(to, '.');
    base64_write(to, BASE64_URL, claims);
    CHECK(!to->failed);
    sign((struct bytes){to->data + from, to->len - from}, signature);
    write_u8(to, '.');
    base64_write(to, BASE64_URL, (struct bytes){signature, sizeof signature});
}
