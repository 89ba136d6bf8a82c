/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/io/net/certificate_problems.h"

#include "broker/core/settings/listener_config.h"
#include "broker/core/shard/problems.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum { SOON_S = CERTIFICATES_SOON_DAYS * 24 * 60 * 60, DATE_TEXT = 32 };

void certificate_state_init(struct certificate_state *s, struct tls_context *server,
                            int64_t wall_ms)
{
    *s = (struct certificate_state){
        .server = tls_context_ref(server),
        .expires_s = wall_ms / 1000 + tls_context_seconds_left(server, wall_ms)};
    tls_context_report(server, wall_ms / 1000 - SOON_S, &s->report);
    if (gethostname(s->machine, sizeof s->machine - 1) != 0)
        snprintf(s->machine, sizeof s->machine, "localhost");
}

void certificate_state_release(struct certificate_state *s)
{
    tls_context_unref(s->server);
    s->server = NULL;
}

/* The first advertised host of a TLS listener that `s` does not cover, although `before`
 * (may be NULL) does. */
static bool certificate_lacks_host(const struct certificate_state *s,
                                   const struct certificate_state *before,
                                   const struct config *config,
                                   char host[static ENDPOINT_HOST])
{
    struct listeners l;
    char why[160];

    /* Errors in these two settings are reported where they are applied. */
    if (listeners_parse(config_text(config, CONFIG_LISTEN), &l, why) ||
        listeners_advertise(&l, config_text(config, CONFIG_ADVERTISE), s->machine, why))
        return false;
    for (size_t i = 0; i < l.count; i++) {
        const char *advertised = l.list[i].at.host;

        if (listener_number(config, l.list[i].name, CONFIG_TLS) != ENCRYPTION_OFF &&
            !tls_context_covers_host(s->server, advertised) &&
            (before == NULL || tls_context_covers_host(before->server, advertised))) {
            snprintf(host, ENDPOINT_HOST, "%s", advertised);
            return true;
        }
    }
    return false;
}

bool certificate_renewal_breaks_clients(const struct certificate_state *now,
                                        const struct certificate_state *next,
                                        const struct config *config, int64_t wall_ms,
                                        char why[static TLS_WHY])
{
    char host[ENDPOINT_HOST];

    if (now->expires_s <= wall_ms / 1000 || now->report.is_revoked)
        return false;
    if (now->report.is_for_servers && !next->report.is_for_servers) {
        snprintf(why, TLS_WHY,
                 "the new certificate in ssl.keystore.certificate.chain is not for "
                 "servers: its extendedKeyUsage needs serverAuth");
        return true;
    }
    if (!certificate_lacks_host(next, now, config, host))
        return false;
    snprintf(why, TLS_WHY,
             "the new certificate in ssl.keystore.certificate.chain is not for the "
             "advertised host %s: add it to subjectAltName, or change 'advertise'",
             host);
    return true;
}

static const char *certificate_date(int64_t at_s, char out[static DATE_TEXT])
{
    const time_t at = (time_t)at_s;
    struct tm tm = {0};

    gmtime_r(&at, &tm);
    strftime(out, DATE_TEXT, "%Y-%m-%d %H:%M UTC", &tm);
    return out;
}

static void certificate_update_validity(const struct certificate_state *s, struct node *n,
                                        int64_t now_s)
{
    char date[DATE_TEXT];

    if (s->expires_s - now_s < SOON_S)
        problem_begin(n, PROBLEM_CERTIFICATE_EXPIRES, "",
                      "the earliest expiry in its chain is on %s",
                      certificate_date(s->expires_s, date));
    else
        problem_end(n, PROBLEM_CERTIFICATE_EXPIRES, "");
    if (s->report.is_revoked)
        problem_begin(n, PROBLEM_CERTIFICATE_INVALID, "",
                      "a certificate of its chain is on a revocation list");
    else if (s->expires_s <= now_s)
        problem_begin(n, PROBLEM_CERTIFICATE_INVALID, "", "expired on %s",
                      certificate_date(s->expires_s, date));
    else
        problem_end(n, PROBLEM_CERTIFICATE_INVALID, "");
}

/* Other brokers are assumed to have the same truststore and client.auth as this one. */
static void certificate_update_mismatch(const struct certificate_state *s,
                                        const struct config *config, struct node *n)
{
    const bool has_peers = config_text(config, CONFIG_CLUSTER_SECRET)[0] != '\0' &&
                           listener_number(config, "", CONFIG_TLS) != ENCRYPTION_OFF;
    char host[ENDPOINT_HOST];

    if (certificate_lacks_host(s, NULL, config, host))
        problem_begin(n, PROBLEM_CERTIFICATE_MISMATCH, "",
                      "the advertised host %s is not in subjectAltName", host);
    else if (!s->report.is_for_servers)
        problem_begin(n, PROBLEM_CERTIFICATE_MISMATCH, "",
                      "the key usage does not allow serverAuth");
    else if (has_peers && !s->report.is_for_clients &&
             listener_number(config, "", CONFIG_CLIENT_AUTH) != 0)
        problem_begin(
            n, PROBLEM_CERTIFICATE_MISMATCH, "",
            "the key usage does not allow clientAuth, which other brokers need");
    else if (has_peers && s->report.untrusted != NULL)
        problem_begin(n, PROBLEM_CERTIFICATE_MISMATCH, "",
                      "ssl.truststore.certificates does not verify it: %s",
                      s->report.untrusted);
    else
        problem_end(n, PROBLEM_CERTIFICATE_MISMATCH, "");
}

static void certificate_update_deadline(struct node *n, enum problem_kind kind,
                                        const struct tls_deadline *d, int64_t horizon_s)
{
    char date[DATE_TEXT];

    if (d->at_s < horizon_s)
        problem_begin(n, kind, "", "%s, valid until %s", d->name,
                      certificate_date(d->at_s, date));
    else
        problem_end(n, kind, "");
}

void certificate_problems_update(const struct certificate_state *s,
                                 const struct config *config, struct node *n,
                                 int64_t wall_ms)
{
    const int64_t now_s = wall_ms / 1000;

    certificate_update_validity(s, n, now_s);
    certificate_update_mismatch(s, config, n);
    certificate_update_deadline(n, PROBLEM_AUTHORITY_EXPIRES, &s->report.authority,
                                now_s + SOON_S);
    certificate_update_deadline(n, PROBLEM_CRL_OUTDATED, &s->report.crl, now_s);
    if (s->renewal_error[0] != '\0')
        problem_begin(n, PROBLEM_CERTIFICATE_NOT_RENEWED, "", "%s", s->renewal_error);
    else
        problem_end(n, PROBLEM_CERTIFICATE_NOT_RENEWED, "");
}
