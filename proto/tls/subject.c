/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/subject.h"

#include <openssl/x509.h>
#include <string.h>

static const struct {
    int nid;
    const char *keyword;
} keywords[] = {
    {NID_commonName, "CN"},        {NID_countryName, "C"},
    {NID_localityName, "L"},       {NID_stateOrProvinceName, "ST"},
    {NID_organizationName, "O"},   {NID_organizationalUnitName, "OU"},
    {NID_streetAddress, "STREET"}, {NID_domainComponent, "DC"},
    {NID_userId, "UID"},
};

static const char *subject_keyword(const ASN1_OBJECT *type)
{
    const int nid = OBJ_obj2nid(type);

    for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++)
        if (keywords[i].nid == nid)
            return keywords[i].keyword;
    return NULL;
}

static void subject_write_oid(const ASN1_OBJECT *type, struct writer *out)
{
    const int len = OBJ_obj2txt(NULL, 0, type, 1);
    char *text = len > 0 ? (char *)write_reserve(out, (size_t)len + 1) : NULL;

    if (text == NULL || OBJ_obj2txt(text, len + 1, type, 1) != len)
        out->failed = true;
    else
        out->len--; /* the NUL */
}

/* The string types that Java writes as text. */
static bool subject_is_text(const ASN1_STRING *value)
{
    const int type = ASN1_STRING_type(value);

    return type == V_ASN1_UTF8STRING || type == V_ASN1_PRINTABLESTRING ||
           type == V_ASN1_IA5STRING || type == V_ASN1_T61STRING ||
           type == V_ASN1_BMPSTRING;
}

static void subject_write_hex(const ASN1_STRING *value, struct writer *out)
{
    unsigned char *der = NULL;
    const int len = i2d_ASN1_PRINTABLE(value, &der);

    out->failed |= len < 0;
    write_u8(out, '#');
    for (int i = 0; i < len; i++)
        write_format(out, "%02x", der[i]);
    OPENSSL_free(der);
}

static bool subject_is_blank(unsigned char c)
{
    return c == ' ' || c == '\r';
}

static void subject_write_text(const ASN1_STRING *value, struct writer *out)
{
    unsigned char *text = NULL;
    const int len = ASN1_STRING_to_UTF8(&text, value);
    int begin = 0, end = len; /* without the blanks at both ends, which are escaped */

    out->failed |= len < 0;
    while (begin < end && subject_is_blank(text[begin]))
        begin++;
    while (end > begin && subject_is_blank(text[end - 1]))
        end--;
    for (int i = 0; i < len; i++) {
        if (text[i] == '\0') {
            write_text(out, "\\00");
            continue;
        }
        if (i < begin || i >= end || strchr(",=+<>#;\"\\", text[i]) != NULL)
            write_u8(out, '\\');
        write_u8(out, text[i]);
    }
    OPENSSL_free(text);
}

static void subject_write_attribute(const X509_NAME_ENTRY *entry, struct writer *out)
{
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *keyword = subject_keyword(type);

    if (keyword != NULL)
        write_text(out, keyword);
    else
        subject_write_oid(type, out);
    write_u8(out, '=');
    if (keyword != NULL && subject_is_text(value))
        subject_write_text(value, out);
    else
        subject_write_hex(value, out);
}

static int subject_rdn_of(const X509_NAME *name, int entry)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, entry));
}

/* The last RDN comes first; the attributes within one RDN keep their order. */
static void subject_write_kafka(const X509_NAME *name, struct writer *out)
{
    for (int end = X509_NAME_entry_count(name), begin; end > 0; end = begin) {
        begin = end - 1;
        while (begin > 0 &&
               subject_rdn_of(name, begin - 1) == subject_rdn_of(name, begin))
            begin--;
        for (int i = begin; i < end; i++) {
            write_text(out, i > begin ? "+" : "");
            subject_write_attribute(X509_NAME_get_entry(name, i), out);
        }
        write_text(out, begin > 0 ? "," : "");
    }
}

static void subject_write_openssl(const X509_NAME *name, struct writer *out)
{
    const unsigned long flags = XN_FLAG_RFC2253 & ~(unsigned long)ASN1_STRFLGS_ESC_MSB;
    BIO *text = BIO_new(BIO_s_mem());
    char *data = NULL;
    long len;

    if (text == NULL || X509_NAME_print_ex(text, name, 0, flags) < 0) {
        out->failed = true;
    } else {
        len = BIO_get_mem_data(text, &data);
        write_bytes(out, data, (size_t)len);
    }
    BIO_free(text);
}

void subject_write(const X509_NAME *name, enum subject_spelling spelling,
                   struct writer *out)
{
    switch (spelling) {
    case SUBJECT_KAFKA: subject_write_kafka(name, out); break;
    case SUBJECT_OPENSSL: subject_write_openssl(name, out); break;
    }
}
