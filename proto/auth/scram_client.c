/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/base64.h"
#include "proto/auth/scram_inner.h"
#include "proto/base/check.h"

#include <openssl/crypto.h>
#include <string.h>

static const char header[] = "n,,"; /* no channel binding, nobody to act for */

enum refusal scram_client_begin(struct scram_client *c, enum scram_hash hash,
                                struct bytes user, const char *nonce,
                                struct writer *message)
{
    struct writer said;
    enum refusal r;

    CHECK(scram_is_nonce(bytes_of(nonce)));
    if (user.len == 0 || !bytes_are_text(user))
        return REFUSAL_MALFORMED;
    if (user.len > USER_NAME_MAX)
        return REFUSAL_TOO_LONG;
    *c = (struct scram_client){.hash = hash, .said.header = sizeof header - 1};
    said = scram_saying(&c->said);
    write_text(&said, header);
    write_text(&said, "n=");
    scram_write_name(&said, user);
    write_text(&said, ",r=");
    write_text(&said, nonce);
    r = scram_keep(&c->said, &said);
    if (r)
        return r;
    scram_keep_nonce(&c->said, (struct bytes){c->said.text + c->said.len - strlen(nonce),
                                              strlen(nonce)});
    write_bytes(message, c->said.text, c->said.len);
    return REFUSAL_NONE;
}

static bool read_number(struct bytes text, uint32_t *out)
{
    uint32_t n = 0;

    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        n = n * 10 + (uint32_t)(text.data[i] - '0');
    }
    *out = n;
    return text.len > 0 && text.len < 10; /* so that it does not overflow */
}

/* The broker's nonce begins with ours and goes on. */
static bool continues(struct bytes whole, struct bytes ours)
{
    return whole.len > ours.len && memcmp(whole.data, ours.data, ours.len) == 0;
}

enum refusal scram_client_challenged(struct scram_client *c, struct bytes answer)
{
    const struct bytes ours = scram_nonce_of(&c->said);
    struct writer salt = writer_fixed(c->salt.bytes, sizeof c->salt.bytes);
    struct writer said = scram_saying(&c->said);
    struct bytes rest, nonce, text, iterations;
    enum refusal r = scram_is_message(answer);

    if (r)
        return r;
    write_u8(&said, ',');
    write_bytes(&said, answer.data, answer.len);
    rest = (struct bytes){c->said.text + c->said.len + 1, answer.len};
    r = scram_keep(&c->said, &said);
    if (r)
        return r;
    if (!scram_take(&rest, "r", &nonce) || !continues(nonce, ours) ||
        !scram_take(&rest, "s", &text) || !base64_read(&salt, BASE64_PADDED, text) ||
        !scram_take(&rest, "i", &iterations) ||
        !read_number(iterations, &c->salt.iterations))
        return REFUSAL_MALFORMED;
    c->salt.len = (uint32_t)salt.len;
    scram_keep_nonce(&c->said, nonce);
    return c->salt.iterations < SCRAM_ITERATIONS_MIN ||
                   c->salt.iterations > SCRAM_ITERATIONS_PATIENCE
               ? REFUSAL_SERVER_ITERATIONS
               : REFUSAL_NONE;
}

/* The proof is the client's key, hidden under a signature that only the stored key makes.
 */
static enum refusal prove(struct scram_client *c, const struct scram_salted *salted,
                          uint8_t proof[static SCRAM_DIGEST_MAX])
{
    const struct bytes said = scram_signed(&c->said);
    uint8_t signature[SCRAM_DIGEST_MAX];
    struct scram_keys keys;
    enum refusal r = scram_keys_make(c->hash, &c->salt, salted, &keys);

    if (r)
        return r;
    if (!scram_sign(c->hash, salted->bytes, bytes_of("Client Key"), proof) ||
        !scram_sign(c->hash, keys.stored_key, said, signature) ||
        !scram_sign(c->hash, keys.server_key, said, c->expected))
        return REFUSAL_NO_MEMORY;
    for (size_t i = 0; i < scram_digest_size(c->hash); i++)
        proof[i] ^= signature[i];
    return REFUSAL_NONE;
}

enum refusal scram_client_prove(struct scram_client *c, const struct scram_salted *salted,
                                struct writer *message)
{
    const struct bytes nonce = scram_nonce_of(&c->said);
    struct writer said = scram_saying(&c->said);
    const size_t from = said.len + 1;
    uint8_t proof[SCRAM_DIGEST_MAX];
    enum refusal r;

    write_text(&said, ",c=");
    base64_write(&said, BASE64_PADDED, bytes_of(header));
    write_text(&said, ",r=");
    write_bytes(&said, nonce.data, nonce.len);
    r = scram_keep(&c->said, &said);
    if (!r)
        r = prove(c, salted, proof);
    if (r)
        return r;
    write_bytes(message, c->said.text + from, c->said.len - from);
    write_text(message, ",p=");
    base64_write(message, BASE64_PADDED,
                 (struct bytes){proof, scram_digest_size(c->hash)});
    return REFUSAL_NONE;
}

enum refusal scram_client_finish(struct scram_client *c, struct bytes answer)
{
    uint8_t signature[SCRAM_DIGEST_MAX];
    struct writer w = writer_fixed(signature, sizeof signature);
    struct bytes rest = answer, text;

    if (scram_take(&rest, "e", &text)) /* what a broker may say in place of a signature */
        return REFUSAL_CREDENTIALS;
    if (!scram_take(&rest, "v", &text) || !base64_read(&w, BASE64_PADDED, text))
        return REFUSAL_MALFORMED;
    return w.len == scram_digest_size(c->hash) &&
                   CRYPTO_memcmp(signature, c->expected, w.len) == 0
               ? REFUSAL_NONE
               : REFUSAL_SERVER;
}
