/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/base64.h"
#include "proto/auth/scram_inner.h"
#include "proto/base/check.h"

#include <openssl/crypto.h>
#include <string.h>

/* `n,,` or `n,a=user,`: whether there is channel binding, and who is to be acted for. */
static enum refusal read_header(struct bytes *rest, struct bytes *acted_for)
{
    const uint8_t *at = rest->data;
    const uint8_t *comma;

    if (rest->len < 3)
        return REFUSAL_MALFORMED;
    if (*at == 'p')
        return REFUSAL_BINDING;
    if ((*at != 'n' && *at != 'y') || at[1] != ',')
        return REFUSAL_MALFORMED;
    at += 2;
    comma = memchr(at, ',', rest->len - 2);
    if (comma == NULL)
        return REFUSAL_MALFORMED;
    *acted_for = (struct bytes){at, (size_t)(comma - at)};
    if (acted_for->len > 0) {
        if (acted_for->len < 2 || memcmp(at, "a=", 2) != 0)
            return REFUSAL_MALFORMED;
        acted_for->data += 2;
        acted_for->len -= 2;
    }
    rest->len -= (size_t)(comma + 1 - rest->data);
    rest->data = comma + 1;
    return REFUSAL_NONE;
}

/* Nobody needs to understand extensions but those that are mandatory, named `m`. */
static enum refusal read_extensions(struct bytes rest)
{
    struct scram_attribute a;

    while (rest.len > 0) {
        if (!scram_next(&rest, &a) || bytes_equal(a.name, bytes_of("m")))
            return REFUSAL_MALFORMED;
        if (bytes_equal(a.name, bytes_of("tokenauth")) &&
            bytes_equal(a.value, bytes_of("true")))
            return REFUSAL_DELEGATION;
    }
    return REFUSAL_NONE;
}

enum refusal scram_server_begin(struct scram_server *s, struct bytes message)
{
    struct writer said;
    struct bytes rest, acted_for, name, nonce;
    enum refusal r = scram_is_message(message);

    if (r)
        return r;
    *s = (struct scram_server){0};
    said = scram_saying(&s->said);
    write_bytes(&said, message.data, message.len);
    r = scram_keep(&s->said, &said);
    if (r)
        return r;
    rest = (struct bytes){s->said.text, s->said.len};
    r = read_header(&rest, &acted_for);
    if (r)
        return r;
    s->said.header = (size_t)(rest.data - s->said.text);
    if (!scram_take(&rest, "n", &name) || !scram_take(&rest, "r", &nonce) ||
        !scram_is_nonce(nonce))
        return REFUSAL_MALFORMED;
    if (acted_for.len > 0 && !bytes_equal(acted_for, name))
        return REFUSAL_OTHER_USER;
    scram_keep_nonce(&s->said, nonce);
    r = read_extensions(rest);
    return r ? r : scram_read_name(name, s->user);
}

enum refusal scram_server_challenge(struct scram_server *s, const struct scram_keys *keys,
                                    const char *nonce, struct writer *answer)
{
    const struct bytes theirs = scram_nonce_of(&s->said);
    struct writer said = scram_saying(&s->said);
    const size_t from = said.len + 1;
    enum refusal r;

    CHECK(scram_is_nonce(bytes_of(nonce)));
    s->keys = *keys;
    write_text(&said, ",r=");
    write_bytes(&said, theirs.data, theirs.len);
    write_text(&said, nonce);
    write_text(&said, ",s=");
    base64_write(&said, BASE64_PADDED, (struct bytes){keys->salt.bytes, keys->salt.len});
    write_format(&said, ",i=%u", keys->salt.iterations);
    r = scram_keep(&s->said, &said);
    if (r)
        return r;
    scram_keep_nonce(&s->said,
                     (struct bytes){s->said.text + from + 2, theirs.len + strlen(nonce)});
    write_bytes(answer, s->said.text + from, s->said.len - from);
    return REFUSAL_NONE;
}

/* The whole nonce. librdkafka before 2.6.1 writes its own half once more in front of it,
 * and Kafka takes that as well. */
static bool is_whole_nonce(const struct scram_server *s, struct bytes nonce)
{
    const struct bytes whole = scram_nonce_of(&s->said);
    const size_t more = nonce.len - whole.len;

    return nonce.len >= whole.len && more <= whole.len &&
           memcmp(nonce.data, whole.data, more) == 0 &&
           memcmp(nonce.data + more, whole.data, whole.len) == 0;
}

/* `c=` repeats the first message's header, and `r=` the whole nonce: a client that sends
 * back only its own half has not heard this broker, or answers another login. */
static enum refusal read_final(struct scram_server *s, struct bytes message,
                               struct bytes *unproven, struct bytes *proof)
{
    uint8_t header[SCRAM_MESSAGE_MAX * 4 / 3 + 4];
    struct writer w = writer_fixed(header, sizeof header);
    struct bytes rest = message, binding, nonce;
    struct scram_attribute a;

    base64_write(&w, BASE64_PADDED, (struct bytes){s->said.text, s->said.header});
    CHECK(!w.failed);
    if (!scram_take(&rest, "c", &binding) || !scram_take(&rest, "r", &nonce))
        return REFUSAL_MALFORMED;
    if (!bytes_equal(binding, (struct bytes){w.data, w.len}))
        return REFUSAL_BINDING;
    if (!is_whole_nonce(s, nonce))
        return REFUSAL_MALFORMED;
    do {
        *unproven = (struct bytes){message.data, (size_t)(rest.data - 1 - message.data)};
        if (!scram_next(&rest, &a) || bytes_equal(a.name, bytes_of("m")))
            return REFUSAL_MALFORMED;
    } while (!bytes_equal(a.name, bytes_of("p")));
    *proof = a.value;
    return rest.len == 0 ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

/* The client's key is what turns its signature into the proof. */
static enum refusal judge(const struct scram_server *s, const uint8_t *proof,
                          uint8_t signature[static SCRAM_DIGEST_MAX])
{
    const enum scram_hash hash = s->keys.hash;
    const struct bytes said = scram_signed(&s->said);
    uint8_t key[SCRAM_DIGEST_MAX], stored[SCRAM_DIGEST_MAX];

    if (!scram_sign(hash, s->keys.stored_key, said, key))
        return REFUSAL_NO_MEMORY;
    for (size_t i = 0; i < scram_digest_size(hash); i++)
        key[i] ^= proof[i];
    if (!scram_stored_key(hash, key, stored) ||
        !scram_sign(hash, s->keys.server_key, said, signature))
        return REFUSAL_NO_MEMORY;
    return CRYPTO_memcmp(stored, s->keys.stored_key, scram_digest_size(hash)) == 0
               ? REFUSAL_NONE
               : REFUSAL_CREDENTIALS;
}

enum refusal scram_server_finish(struct scram_server *s, struct bytes message,
                                 struct writer *answer)
{
    uint8_t proof[SCRAM_DIGEST_MAX], signature[SCRAM_DIGEST_MAX];
    struct writer said = scram_saying(&s->said), w = writer_fixed(proof, sizeof proof);
    const size_t size = scram_digest_size(s->keys.hash);
    struct bytes unproven, text;
    enum refusal r = scram_is_message(message);

    if (!r)
        r = read_final(s, message, &unproven, &text);
    if (r)
        return r;
    if (!base64_read(&w, BASE64_PADDED, text) || w.len != size)
        return REFUSAL_MALFORMED;
    write_u8(&said, ',');
    write_bytes(&said, unproven.data, unproven.len);
    r = scram_keep(&s->said, &said);
    if (!r)
        r = judge(s, proof, signature);
    if (r)
        return r;
    write_text(answer, "v=");
    base64_write(answer, BASE64_PADDED, (struct bytes){signature, size});
    return REFUSAL_NONE;
}
