/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/pkcs12.h"

#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

/* The configured password, else the empty one. NULL: neither passes the file's MAC. */
static const char *pkcs12_password(PKCS12 *file, const char *configured)
{
    const char *password = configured != NULL ? configured : "";

    if (!PKCS12_mac_present(file) || PKCS12_verify_mac(file, password, -1))
        return password;
    return PKCS12_verify_mac(file, "", 0) || PKCS12_verify_mac(file, NULL, 0) ? "" : NULL;
}

static bool pkcs12_cipher_is_missing(void)
{
    for (unsigned long e; (e = ERR_get_error()) != 0;)
        if (ERR_GET_REASON(e) == ERR_R_UNSUPPORTED)
            return true;
    return false;
}

static enum status pkcs12_refuse_password(const struct source *s,
                                          char why[static TLS_WHY])
{
    return s->password != NULL && s->password[0] != '\0'
               ? source_refuse(s, why,
                               "is a PKCS#12 file that cannot be decrypted with %s",
                               s->password_name)
               : source_refuse(s, why, "is an encrypted PKCS#12 file: set %s",
                               s->password_name);
}

static enum status pkcs12_parse(const struct source *s, PKCS12 *file,
                                STACK_OF(X509) * certificates, EVP_PKEY **key,
                                char why[static TLS_WHY])
{
    const char *password = pkcs12_password(file, s->password);
    STACK_OF(X509) *others = NULL;
    X509 *own = NULL;
    bool ok;

    if (password == NULL)
        return pkcs12_refuse_password(s, why);
    ERR_clear_error();
    if (!PKCS12_parse(file, password, key, &own, &others)) {
        sk_X509_pop_free(others, X509_free);
        if (!pkcs12_cipher_is_missing())
            return pkcs12_refuse_password(s, why);
        return source_refuse(
            s, why,
            "is a PKCS#12 file with an obsolete cipher such as RC2: convert "
            "it with 'openssl pkcs12 -legacy -in FILE -out NEW.pem'");
    }
    ok = (own == NULL || X509_add_cert(certificates, own, X509_ADD_FLAG_UP_REF)) &&
         X509_add_certs(certificates, others, X509_ADD_FLAG_UP_REF);
    X509_free(own);
    sk_X509_pop_free(others, X509_free);
    return ok ? STATUS_OK : STATUS_NO_MEMORY;
}

enum status pkcs12_read(const struct source *s, STACK_OF(X509) * certificates,
                        EVP_PKEY **key, char why[static TLS_WHY])
{
    const unsigned char *at = s->data.data;
    PKCS12 *file = d2i_PKCS12(NULL, &at, (long)s->data.len);
    enum status st;

    *key = NULL;
    /* source_read has parsed it once. */
    st = file != NULL ? pkcs12_parse(s, file, certificates, key, why) : STATUS_NO_MEMORY;
    PKCS12_free(file);
    return st;
}

void pkcs12_order_chain(STACK_OF(X509) * certificates)
{
    int ordered = 1;

    for (int i = 1; i < sk_X509_num(certificates); i++) {
        X509 *x = sk_X509_value(certificates, i);

        if (X509_check_issued(x, sk_X509_value(certificates, ordered - 1)) != X509_V_OK)
            continue;
        sk_X509_set(certificates, i, sk_X509_value(certificates, ordered));
        sk_X509_set(certificates, ordered, x);
        i = ordered++;
    }
    while (sk_X509_num(certificates) > ordered)
        X509_free(sk_X509_pop(certificates));
}
