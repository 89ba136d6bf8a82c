/* SPDX-License-Identifier: Apache-2.0
 *
 * OpenSSL's reasons, said so that somebody who has to repair a setting knows which. */
#include "proto/tls/inner.h"

#include <openssl/err.h>
#include <openssl/x509_vfy.h>
#include <stdio.h>
#include <string.h>

struct row {
    long code;
    const char *text;
};

#define UNTRUSTED "was not signed by a CA in ssl.truststore.certificates"

/* "the server's certificate ..." */
static const struct row certificate_rows[] = {
    {X509_V_ERR_CERT_HAS_EXPIRED, "has expired"},
    {X509_V_ERR_CERT_REVOKED, "was revoked, or its issuer's was"},
    {X509_V_ERR_CERT_NOT_YET_VALID, "is not valid yet: one of the clocks is wrong"},
    {X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, UNTRUSTED},
    {X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN, UNTRUSTED},
    {X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT, UNTRUSTED},
    {X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, UNTRUSTED},
    {X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE, UNTRUSTED},
    {X509_V_ERR_CERT_SIGNATURE_FAILURE, UNTRUSTED},
    {X509_V_ERR_INVALID_PURPOSE,
     "is not valid for this side of a connection: see its extendedKeyUsage"},
};

#define VERSIONS     "no TLS version in common: this side speaks 1.2 and 1.3"
#define NOT_ACCEPTED "the peer does not accept our certificate; its log may say why"

static const struct row reason_rows[] = {
    {SSL_R_UNSUPPORTED_PROTOCOL, VERSIONS},
    {SSL_R_VERSION_TOO_LOW, VERSIONS},
    {SSL_R_WRONG_SSL_VERSION, VERSIONS},
    {SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, VERSIONS},
    {SSL_R_NO_SHARED_CIPHER, "no cipher in common"},
    {SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE,
     "the peer refused the handshake: there is no cipher in common, or it requires a "
     "certificate (ssl.keystore.certificate.chain)"},
    {SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE,
     "the client has no certificate, and ssl.client.auth requires one"},
    {SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED,
     "the server requires a certificate: set ssl.keystore.certificate.chain and "
     "ssl.keystore.key"},
    {SSL_R_TLSV1_ALERT_UNKNOWN_CA,
     "the peer does not trust the CA that signed our certificate"},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED,
     "the peer says that our certificate has expired"},
    {SSL_R_SSLV3_ALERT_BAD_CERTIFICATE, NOT_ACCEPTED},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, NOT_ACCEPTED},
    {SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED,
     "the peer says that our certificate was revoked"},
    {SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE, NOT_ACCEPTED},
    {SSL_R_DECRYPTION_FAILED_OR_BAD_RECORD_MAC, "a TLS record was corrupted in transit"},
    {SSL_R_SSLV3_ALERT_BAD_RECORD_MAC, "a TLS record was corrupted in transit"},
};

static const char *find(const struct row *rows, size_t count, long code)
{
    for (size_t i = 0; i < count; i++)
        if (rows[i].code == code)
            return rows[i].text;
    return NULL;
}

static void explain_certificate(long result, enum tls_side side, const char *host,
                                char why[static TLS_WHY])
{
    const char *whose = side == TLS_CLIENT ? "server" : "client";
    const char *text = find(certificate_rows,
                            sizeof certificate_rows / sizeof certificate_rows[0], result);

    if (result == X509_V_ERR_HOSTNAME_MISMATCH ||
        result == X509_V_ERR_IP_ADDRESS_MISMATCH)
        snprintf(why, TLS_WHY,
                 "the server's certificate is not for %.255s: this must be among its "
                 "subjectAltName entries",
                 host);
    else if (text != NULL)
        snprintf(why, TLS_WHY, "the %s's certificate %s", whose, text);
    else
        snprintf(why, TLS_WHY, "the %s's certificate is not accepted: %s", whose,
                 X509_verify_cert_error_string(result));
}

void tls_explain(SSL *ssl, enum tls_side side, const char *host, char why[static TLS_WHY])
{
    const unsigned long error = ERR_peek_error();
    const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
    const char *text =
        find(reason_rows, sizeof reason_rows / sizeof reason_rows[0], reason);

    if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED) {
        explain_certificate(SSL_get_verify_result(ssl), side, host, why);
        return;
    }
    if (text == NULL && (text = ERR_reason_error_string(error)) == NULL)
        text = "the peer does not follow the protocol";
    snprintf(why, TLS_WHY, "%s", text);
}
