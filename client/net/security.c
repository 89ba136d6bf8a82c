/* SPDX-License-Identifier: Apache-2.0 */
#include "client/net/security.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum protocol { PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL }; /* as in conf.def */

static const struct {
    const char *brokers, *ours;
} names[] = {
    {"ssl.keystore.certificate.chain", "ssl.certificate.location"},
    {"ssl.keystore.key", "ssl.key.location"},
    {"ssl.truststore.certificates", "ssl.ca.location"},
    {"ssl.truststore.password", "ssl.key.password"},
};

void security_rename(char text[static TLS_WHY])
{
    char said[TLS_WHY];
    char *at;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        while ((at = strstr(text, names[i].brokers)) != NULL) {
            snprintf(said, sizeof said, "%.*s%s%s", (int)(at - text), text, names[i].ours,
                     at + strlen(names[i].brokers));
            memcpy(text, said, sizeof said);
        }
}

bool security_has_refused(int code)
{
    return code == STATUS_TLS_FAILED || code == STATUS_SASL_AUTHENTICATION_FAILED ||
           code == STATUS_UNSUPPORTED_SASL_MECHANISM || code == STATUS_ILLEGAL_SASL_STATE;
}

static const char *text_of(const struct leat_conf *conf, enum conf_key key)
{
    const char *text = conf_text(conf, key);

    return text[0] != '\0' ? text : NULL;
}

static enum status read_certificates(struct security *s, const struct leat_conf *conf,
                                     char why[static TLS_WHY])
{
    const struct tls_settings settings = {
        .chain = text_of(conf, CONF_SSL_CERTIFICATE),
        .key = text_of(conf, CONF_SSL_KEY),
        .trust = text_of(conf, CONF_SSL_CA),
        .key_password = text_of(conf, CONF_SSL_KEY_PASSWORD),
        .any_host = conf_number(conf, CONF_SSL_IDENTIFICATION) != 0,
    };
    enum status st =
        tls_context_new(&s->tls, TLS_CLIENT, &settings, engine_wall_ms(), why);

    if (st)
        security_rename(why);
    return st;
}

enum status security_new(struct security **out, const struct leat_conf *conf,
                         char why[static TLS_WHY])
{
    const enum protocol protocol =
        (enum protocol)conf_number(conf, CONF_SECURITY_PROTOCOL);
    struct security *s;
    enum status st = STATUS_OK;

    *out = NULL;
    why[0] = '\0';
    if (protocol == PLAINTEXT)
        return STATUS_OK;
    s = calloc(1, sizeof *s);
    if (s == NULL)
        return STATUS_NO_MEMORY;
    s->logs_in = protocol == SASL_PLAINTEXT || protocol == SASL_SSL;
    if (protocol == SSL || protocol == SASL_SSL)
        st = read_certificates(s, conf, why);
    if (st)
        security_free(s);
    else
        *out = s;
    return st;
}

void security_free(struct security *s)
{
    if (s == NULL)
        return;
    tls_context_unref(s->tls);
    explicit_bzero(&s->salted, sizeof s->salted);
    free(s);
}

static bool is_same(const struct scram_salt *a, const struct scram_salt *b)
{
    return a->iterations == b->iterations && a->len == b->len &&
           memcmp(a->bytes, b->bytes, a->len) == 0;
}

bool security_recall(const struct security *s, enum scram_hash hash,
                     const struct scram_salt *salt, struct scram_salted *out)
{
    if (!s->salted.known || s->salted.hash != hash || !is_same(&s->salted.salt, salt))
        return false;
    *out = s->salted.password;
    return true;
}

void security_remember(struct security *s, enum scram_hash hash,
                       const struct scram_salt *salt, const struct scram_salted *salted)
{
    s->salted.known = true;
    s->salted.hash = hash;
    s->salted.salt = *salt;
    s->salted.password = *salted;
}
