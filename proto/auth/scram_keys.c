/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/scram_keys.h"

#include "proto/auth/scram_inner.h"
#include "proto/base/check.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>

static const EVP_MD *digest_of(enum scram_hash hash)
{
    return hash == SCRAM_SHA_512 ? EVP_sha512() : EVP_sha256();
}

size_t scram_digest_size(enum scram_hash hash)
{
    return hash == SCRAM_SHA_512 ? 64 : 32;
}

bool scram_sign(enum scram_hash hash, const uint8_t *key, struct bytes data,
                uint8_t out[static SCRAM_DIGEST_MAX])
{
    return HMAC(digest_of(hash), key, (int)scram_digest_size(hash), data.data, data.len,
                out, NULL) != NULL;
}

bool scram_stored_key(enum scram_hash hash, const uint8_t *client_key,
                      uint8_t out[static SCRAM_DIGEST_MAX])
{
    return EVP_Digest(client_key, scram_digest_size(hash), out, NULL, digest_of(hash),
                      NULL) == 1;
}

enum refusal scram_salt_password(enum scram_hash hash, struct bytes password,
                                 const struct scram_salt *salt, struct scram_salted *out)
{
    CHECK(salt->len <= SCRAM_SALT_MAX && salt->iterations > 0);
    return PKCS5_PBKDF2_HMAC((const char *)password.data, (int)password.len, salt->bytes,
                             (int)salt->len, (int)salt->iterations, digest_of(hash),
                             (int)scram_digest_size(hash), out->bytes) == 1
               ? REFUSAL_NONE
               : REFUSAL_NO_MEMORY;
}

enum refusal scram_keys_make(enum scram_hash hash, const struct scram_salt *salt,
                             const struct scram_salted *salted, struct scram_keys *out)
{
    uint8_t client_key[SCRAM_DIGEST_MAX];
    struct scram_keys keys = {.hash = hash, .salt = *salt};
    const bool made =
        scram_sign(hash, salted->bytes, bytes_of("Client Key"), client_key) &&
        scram_stored_key(hash, client_key, keys.stored_key) &&
        scram_sign(hash, salted->bytes, bytes_of("Server Key"), keys.server_key);

    OPENSSL_cleanse(client_key, sizeof client_key);
    if (!made)
        return REFUSAL_NO_MEMORY;
    *out = keys;
    return REFUSAL_NONE;
}

enum refusal scram_keys_decoy(enum scram_hash hash, struct bytes user,
                              const uint8_t secret[static SCRAM_SECRET],
                              uint32_t iterations, struct scram_keys *out)
{
    struct scram_keys keys = {.hash = hash,
                              .salt = {.iterations = iterations, .len = SCRAM_SALT_OURS}};
    uint8_t seed[SCRAM_DIGEST_MAX], salt[SCRAM_DIGEST_MAX];

    /* One seed per name and hash, then a word of its own for each thing made from it. */
    if (HMAC(digest_of(hash), secret, SCRAM_SECRET, user.data, user.len, seed, NULL) ==
            NULL ||
        !scram_sign(hash, seed, bytes_of("salt"), salt) ||
        !scram_sign(hash, seed, bytes_of("stored"), keys.stored_key) ||
        !scram_sign(hash, seed, bytes_of("server"), keys.server_key))
        return REFUSAL_NO_MEMORY;
    memcpy(keys.salt.bytes, salt, SCRAM_SALT_OURS);
    *out = keys;
    return REFUSAL_NONE;
}

enum refusal scram_password_check(const struct scram_keys *keys, struct bytes password)
{
    struct scram_salted salted;
    struct scram_keys made;
    enum refusal r = scram_salt_password(keys->hash, password, &keys->salt, &salted);

    if (!r)
        r = scram_keys_make(keys->hash, &keys->salt, &salted, &made);
    OPENSSL_cleanse(&salted, sizeof salted);
    if (r)
        return r;
    return CRYPTO_memcmp(made.stored_key, keys->stored_key,
                         scram_digest_size(keys->hash)) == 0
               ? REFUSAL_NONE
               : REFUSAL_CREDENTIALS;
}

const char *scram_keys_refusal(enum scram_hash hash, int64_t iterations, size_t salt_len,
                               size_t key_len)
{
    if (iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX)
        return "SCRAM needs 4096 to 16384 iterations";
    if (salt_len == 0 || salt_len > SCRAM_SALT_MAX)
        return "SCRAM needs a salt of 1 to 128 bytes";
    if (key_len != scram_digest_size(hash))
        return "a salted password has 32 bytes for SCRAM-SHA-256, and 64 for "
               "SCRAM-SHA-512";
    return NULL;
}
