/* SPDX-License-Identifier: Apache-2.0
 *
 * Who speaks there? The first bytes of a connection tell whether it is encrypted, and
 * then, decrypted if need be, which language it speaks. */
#include "broker/io/server/recognise.h"

#include "broker/core/settings/config.h"
#include "broker/io/net/certificates.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/server/connection_inner.h"
#include "proto/auth/bearer.h"
#include "proto/auth/login.h"
#include "proto/base/memory.h"
#include "proto/tls/begins.h"

#include <stdlib.h>
#include <string.h>

enum { RECORD_HEAD = 5 };

static const struct protocol *const protocols[] = {&native_protocol, &kafka_protocol};

static struct bytes first_bytes(const struct connection *c)
{
    return (struct bytes){c->in->data + c->in_begin, c->in_end - c->in_begin};
}

/* What the first bytes look like, for whoever knocked at the wrong door. */
static const char *guess(struct bytes first)
{
    switch (tls_begins(first)) {
    case BEGINS_HTTP:
        return "the client speaks HTTP, which is served on http.listen, not on this port";
    case BEGINS_TLS:
        return "the client speaks TLS, which this port does not: 'tls' is off";
    case BEGINS_TOO_SHORT:
    case BEGINS_PLAIN: break;
    }
    return "the client speaks neither Leat's protocol nor Kafka's";
}

/* ---- encryption ----------------------------------------------------------------------
 */

/* Half a hello costs no more than its bytes: OpenSSL hears of whole ones only. */
static bool has_whole_hello(struct connection *c, struct bytes first)
{
    size_t whole;

    if (first.len < RECORD_HEAD)
        return false;
    whole = RECORD_HEAD + load_u16(first.data + 3);
    if (whole <= first.len || whole > TLS_HELLO_MAX)
        return true;
    c->in_whole = whole;
    return false;
}

void connection_start_tls(struct connection *c)
{
    struct connections *s = c->set;
    const enum tls_client_auth asked =
        (enum tls_client_auth)door_number(c->door, CONFIG_CLIENT_AUTH);
    struct tls *tls = NULL;

    c->is_beyond_budget = memory_room(s->account, MEMORY_TLS) == 0;
    if (c->is_beyond_budget && !connection_may_be_broker(c)) {
        connection_abort(c, MEMORY_REFUSAL);
        return;
    }
    if (tls_new(&tls, certificates_of(s->o.certificates, s->o.shard, TLS_SERVER), NULL,
                NULL, s->now.wall_ms) ||
        !tls_ask_client(tls, asked)) {
        tls_free(tls);
        connection_abort(c, "no memory for an encrypted connection");
        return;
    }
    output_encrypt(&c->out, secure_new(tls, first_bytes(c)));
    greetings_begin(s, c);
    connection_release_input(c);
    /* What it has said is read again, as that of a socket. */
    c->readable = true;
    connection_make_runnable(c);
}

/* Whether the language can be told now: not before it is known whether it is encrypted.
 */
static bool is_in_clear(struct connection *c, struct bytes first)
{
    const enum encryption wanted = (enum encryption)door_number(c->door, CONFIG_TLS);

    if (c->out.secure != NULL || wanted == ENCRYPTION_OFF)
        return true;
    switch (tls_begins(first)) {
    case BEGINS_TOO_SHORT: return false;
    case BEGINS_HTTP:
        if (c->door->protocol == NULL)
            return true;
        break;
    case BEGINS_TLS:
        if (has_whole_hello(c, first))
            greetings_enqueue(c);
        return false;
    case BEGINS_PLAIN: break;
    }
    if (wanted != ENCRYPTION_REQUIRED)
        return true;
    connection_abort(c, c->door->protocol != NULL
                            ? "TLS required, and the client uses plaintext"
                            : "TLS required, and the client uses plaintext: it needs "
                              "security.protocol=ssl, or sasl_ssl");
    return false;
}

bool connection_is_encrypted(const struct connection *c)
{
    return c->out.secure != NULL;
}

bool connection_certificate_is_revoked(struct connection *c)
{
    struct certificates *certificates = c->set->o.certificates;
    struct secure *secure = c->out.secure;
    unsigned generation;

    /* Until the protocol is known, the greeter's thread may use the session. */
    if (secure == NULL || c->protocol == NULL)
        return false;
    generation = certificates_generation(certificates);
    if (secure->crl_generation == generation)
        return false;
    secure->crl_generation = generation;
    return tls_peer_is_revoked(
        secure->tls, certificates_of(certificates, c->set->o.shard, TLS_SERVER));
}

/* `*principal`: in `out`; NULL if no mapping rule matches. False without a certificate.
 */
static bool recognise_principal(const struct connection *c,
                                enum subject_spelling spelling, struct writer *out,
                                const char **principal)
{
    struct writer subject = writer_growing();
    const bool has_one = tls_subject(c->out.secure->tls, spelling, &subject);
    const bool matches =
        has_one && principal_of(certificates_rules(c->set->o.certificates),
                                (struct bytes){subject.data, subject.len}, out);

    write_u8(out, 0);
    out->failed |= subject.failed;
    *principal = matches ? (const char *)out->data : NULL;
    writer_release(&subject);
    return has_one;
}

const char *connection_name_by_certificate(struct connection *c)
{
    struct writer kafka = writer_growing(), openssl = writer_growing();
    const char *principal, *alias, *refusal = NULL;

    greetings_end(c->set, c->out.secure);
    c->has_certificate = recognise_principal(c, SUBJECT_KAFKA, &kafka, &principal) &&
                         recognise_principal(c, SUBJECT_OPENSSL, &openssl, &alias);
    if (c->has_certificate) {
        if (kafka.failed || openssl.failed)
            refusal = "no memory for the subject of the client's certificate";
        else if (principal == NULL && alias == NULL)
            refusal = "no rule of ssl.principal.mapping.rules matches the subject of the "
                      "client's certificate";
        else if (principal == NULL || alias == NULL || strcmp(principal, alias) == 0)
            connection_name(c, principal != NULL ? principal : alias);
        else
            connection_name_with_alias(c, principal, alias);
        if (refusal == NULL)
            AUDIT(INFO, "login.accepted", "a client has authenticated",
                  TEXT("user", (const char *)c->who.principal.data + strlen("User:")),
                  TEXT("mechanism", "certificate"), TEXT("peer", c->host));
        else
            AUDIT(WARN, "login.refused", refusal, TEXT("mechanism", "certificate"),
                  TEXT("peer", c->host));
    }
    writer_release(&kafka);
    writer_release(&openssl);
    return refusal;
}

size_t connection_greeting_bytes_max(const struct connection *c)
{
    return c->session != NULL &&
                   door_number(c->door, CONFIG_LOGIN) >> MECHANISM_OAUTHBEARER & 1
               ? BEARER_REQUEST_MAX
               : CONNECTION_GREETING_BYTES;
}

/* ---- languages -----------------------------------------------------------------------
 */

static void recognise_as(struct connection *c, const struct protocol *protocol)
{
    const char *refusal =
        c->out.secure != NULL ? connection_name_by_certificate(c) : NULL;

    if (refusal != NULL)
        connection_abort(c, refusal);
    else
        c->protocol = protocol;
}

void connection_recognise(struct connection *c)
{
    const struct bytes first = first_bytes(c);
    bool maybe = false;

    if (!is_in_clear(c, first))
        return;
    if (c->door->protocol != NULL) {
        recognise_as(c, c->door->protocol);
        return;
    }
    for (size_t i = 0; i < sizeof protocols / sizeof protocols[0]; i++) {
        enum protocol_match match = protocols[i]->match(first.data, first.len);

        if (match == MATCH_YES) {
            recognise_as(c, protocols[i]);
            return;
        }
        maybe |= match == MATCH_MAYBE;
    }
    if (!maybe)
        connection_abort(c, guess(first));
}
