/* SPDX-License-Identifier: Apache-2.0
 *
 * What the connections of a client have in common when they are encrypted, or log in: the
 * certificates that they show and trust, and the password, salted. Made once, when the
 * client is opened; a client whose security.protocol is plaintext has none. */
#pragma once

#include "client/runtime/conf.h"
#include "client/runtime/engine.h"
#include "proto/auth/scram.h"
#include "proto/tls/tls.h"

enum { SECURITY_CIPHER = 64 * 1024 };

struct security {
    struct tls_context *tls; /* NULL: not encrypted */
    bool logs_in;
    /* The newest salted password: brokers have the same salt for a user, and salting it
     * again for each connection would take milliseconds. With the engine's lock held. */
    struct {
        bool known;
        enum scram_hash hash;
        struct scram_salt salt;
        struct scram_salted password;
    } salted;
    /* For whoever moves bytes at the moment: there is only one, the turner. */
    uint8_t cipher[SECURITY_CIPHER]; /* received, and not decrypted yet */
    uint8_t record[TLS_RECORD];      /* small pieces that are encrypted together */
};

/* NULL if nothing of that is wanted. INVALID_CONFIG and a sentence that names the setting
 * and its file; NO_MEMORY. Reads files. */
STATUS_MUST_CHECK enum status security_new(struct security **out,
                                           const struct leat_conf *conf,
                                           char why[static TLS_WHY]);
void security_free(struct security *s); /* NULL is fine */

/* The password as this user's keys want it; false: it was not salted so yet. */
bool security_recall(const struct security *s, enum scram_hash hash,
                     const struct scram_salt *salt, struct scram_salted *out);
void security_remember(struct security *s, enum scram_hash hash,
                       const struct scram_salt *salt, const struct scram_salted *salted);

/* A certificate or a login was refused: another attempt would meet with the same, so
 * nobody waits for one. */
bool security_has_refused(int code);

/* proto/tls speaks of brokers' settings; here they have other names. */
void security_rename(char text[static TLS_WHY]);
