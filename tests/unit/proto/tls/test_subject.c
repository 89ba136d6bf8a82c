/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/subject.h"

#include "tests/support/suite.h"

#include <openssl/x509.h>

/* Names in DER, and what X500Principal.getName() of Java 25 returns for them. */
static const struct {
    const char *der, *kafka;
} rows[] = {
    {"3051310b3009060355040613024445310b300906035504080c024259310c300a06035504070c"
     "03556c6d310d300b060355040a0c0453686f70310a3008060355040b0c0178310c300a060355"
     "04030c03617070",
     "CN=app,OU=x,O=Shop,L=Ulm,ST=BY,C=DE"},
    {"302c310c300a06035504030c03617070311c301a06092a864886f70d010901160d6140657861"
     "6d706c652e6f7267",
     "1.2.840.113549.1.9.1=#160d61406578616d706c652e6f7267,CN=app"},
    {"303c310b3009060355040513023132310e300c06035504110c053839303733310f300d060355"
     "04090c064d61696e2031310c300a06035504030c03617070",
     "CN=app,STREET=Main 1,2.5.4.17=#0c053839303733,2.5.4.5=#13023132"},
    {"303531133011060a0992268993f22c64011916036f7267311e300a06035504030c0361707030"
     "10060a0992268993f22c6401010c027537",
     "CN=app+UID=u7,DC=org"},
    {"301c311a301806035504030c112020613d6223632c2b3c3e3b225c200020",
     "CN=\\ \\ a\\=b\\#c\\,\\+\\<\\>\\;\\\"\\\\ \\00\\ "},
    {"3028310f300d060355040a14064afc7267656e3115301306035504031e0c004a00fc00720067"
     "0065006e",
     "CN=J\u00fcrgen,O=J\u00fcrgen"},
    {"300f310d300b06035504031c0400000061", "CN=#1c0400000061"},
};

static void expect_subject(const char *hex, enum subject_spelling spelling,
                           const char *expected)
{
    long len;
    unsigned char *der = OPENSSL_hexstr2buf(hex, &len);
    const unsigned char *at = der;
    X509_NAME *name = d2i_X509_NAME(NULL, &at, len);
    struct writer w = writer_growing();

    ck_assert_ptr_nonnull(name);
    subject_write(name, spelling, &w);
    write_u8(&w, 0);
    ck_assert(!w.failed);
    ck_assert_str_eq((const char *)w.data, expected);
    writer_release(&w);
    X509_NAME_free(name);
    OPENSSL_free(der);
}

START_TEST(subjects_are_written_as_in_kafka)
{
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        expect_subject(rows[i].der, SUBJECT_KAFKA, rows[i].kafka);
}
END_TEST

START_TEST(the_spelling_of_earlier_releases_is_kept)
{
    expect_subject(rows[0].der, SUBJECT_OPENSSL, rows[0].kafka);
    expect_subject(rows[1].der, SUBJECT_OPENSSL, "emailAddress=a@example.org,CN=app");
    expect_subject(rows[2].der, SUBJECT_OPENSSL,
                   "CN=app,street=Main 1,postalCode=89073,serialNumber=12");
    expect_subject(rows[3].der, SUBJECT_OPENSSL, "UID=u7+CN=app,DC=org");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, subjects_are_written_as_in_kafka);
    tcase_add_test(tc, the_spelling_of_earlier_releases_is_kept);
}
