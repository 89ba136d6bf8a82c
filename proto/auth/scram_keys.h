/* SPDX-License-Identifier: Apache-2.0
 *
 * What a broker keeps of a password (RFC 5802): enough to check a login, not enough to
 * log in. A password is salted, which is slow on purpose (1 to 12 ms), and two keys are
 * made from the result. Both are for the broker to store, the salted password is as good
 * as the password itself and for nobody to keep but the client, who saves the time at its
 * next connection. */
#pragma once

#include "proto/auth/refusal.h"
#include "proto/base/bytes.h"

enum scram_hash { SCRAM_SHA_256 = 1, SCRAM_SHA_512 = 2 }; /* Kafka's numbers */

enum {
    SCRAM_DIGEST_MAX = 64,
    SCRAM_SALT_MAX = 128,
    SCRAM_SALT_OURS = 16, /* random bytes, for users that we make */
    SCRAM_SECRET = 32,
    SCRAM_ITERATIONS_MIN = 4096,
    SCRAM_ITERATIONS_MAX = 16384,
};

struct scram_salt {
    uint32_t iterations;
    uint32_t len;
    uint8_t bytes[SCRAM_SALT_MAX];
};

struct scram_salted {
    uint8_t bytes[SCRAM_DIGEST_MAX];
};

struct scram_keys {
    enum scram_hash hash;
    struct scram_salt salt;
    uint8_t stored_key[SCRAM_DIGEST_MAX], server_key[SCRAM_DIGEST_MAX];
};

size_t scram_digest_size(enum scram_hash hash); /* 32 or 64 */

/* Why keys with these parameters are not stored, as a static text; NULL if they are.
 * `key_len`: of the salted password, or of a key that is made from it. */
const char *scram_keys_refusal(enum scram_hash hash, int64_t iterations, size_t salt_len,
                               size_t key_len);

/* PBKDF2, milliseconds of work: never on a thread that serves others. */
REFUSAL_MUST_CHECK enum refusal scram_salt_password(enum scram_hash hash,
                                                    struct bytes password,
                                                    const struct scram_salt *salt,
                                                    struct scram_salted *out);
/* The keys to store: from a password that was salted here, or by somebody who asks for a
 * user with it (Kafka's AlterUserScramCredentials). Quick. */
REFUSAL_MUST_CHECK enum refusal scram_keys_make(enum scram_hash hash,
                                                const struct scram_salt *salt,
                                                const struct scram_salted *salted,
                                                struct scram_keys *out);
/* Keys for a name that has none. No password fits them, and the same name always gets the
 * same salt, so that who asks sees a user like any other. `secret` is the cluster's, or
 * brokers would disagree; `iterations` is what new users get. */
REFUSAL_MUST_CHECK enum refusal scram_keys_decoy(
    enum scram_hash hash, struct bytes user, const uint8_t secret[static SCRAM_SECRET],
    uint32_t iterations, struct scram_keys *out);
/* Whether it is the password: what PLAIN asks. As slow as scram_salt_password; with a
 * decoy's keys for an unknown user it takes as long and says the same. */
REFUSAL_MUST_CHECK enum refusal scram_password_check(const struct scram_keys *keys,
                                                     struct bytes password);
