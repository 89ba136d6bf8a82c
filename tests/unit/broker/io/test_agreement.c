/* SPDX-License-Identifier: Apache-2.0
 *
 * Two brokers that encrypt what they say to each other, or cannot agree to. */
#include "broker/io/net/certificates.h"
#include "tests/support/identity.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/fake_node.h"
#include "tests/unit/broker/io/pair.h"

#include <string.h>

static void set(struct config *c, const char *key, const char *value)
{
    char why[160];

    ck_assert_msg(!config_set(c, bytes_of(key), value, CONFIG_FROM_FLAG, why), "%s", why);
}

static struct certificates *certify(struct config *c, const struct identity *root,
                                    const struct identity *who, const char *tls)
{
    struct certificates *made;
    char why[TLS_WHY];

    set(c, "tls", tls);
    set(c, "ssl.keystore.certificate.chain", who->certificate);
    set(c, "ssl.keystore.key", who->key);
    set(c, "ssl.truststore.certificates", root->certificate);
    ck_assert_msg(!certificates_new(&made, c, 1, pair->now.wall_ms, why), "%s", why);
    return made;
}

/* The caller's `tls` and the listener's, whose certificate is for this name. */
static void encrypt(const char *ours, const char *theirs, const char *name)
{
    struct identity *root = identity_new(NULL, .cn = "root", .is_authority = true);
    struct identity *one = identity_new(root, .cn = "one", .names = "IP:127.0.0.1");
    struct identity *other = identity_new(root, .cn = "other", .names = name);

    pair->now.wall_ms = IDENTITY_NOW * 1000LL;
    config_copy(&pair->their_config, &pair->config);
    set(&pair->their_config, "client.auth", strcmp(theirs, "off") ? "required" : "none");
    pair->certificates = certify(&pair->config, root, one, ours);
    pair->their_certificates = certify(&pair->their_config, root, other, theirs);
    peers_free(pair->peers);
    pair_open_peers();
    pair->set.o.config = &pair->their_config;
    pair->set.o.certificates = pair->their_certificates;
    identity_free(root);
    identity_free(one);
    identity_free(other);
}

static void begin_encrypted(void)
{
    pair_begin();
    config_init(&pair->their_config);
}

static void end_encrypted(void)
{
    struct certificates *ours = pair->certificates, *theirs = pair->their_certificates;
    struct config c = pair->their_config;

    pair_end();
    config_release(&c);
    certificates_free(ours);
    certificates_free(theirs);
}

/* Brokers show each other their certificates; then all is as ever. */
START_TEST(encrypted_calls_are_answered)
{
    struct asked *a;

    encrypt("required", "required", "IP:127.0.0.1");
    a = ask_records(7 << 20);
    assert_end(ask_vote(), STATUS_OK);
    ck_assert_int_eq(fake_node(pair->node)->peer, CALLER);
    assert_end(a, STATUS_OK);
    ck_assert_uint_eq(a->kept.len, 7 << 20);
    for (size_t at = 0; at < a->kept.len; at++)
        if (a->kept.data[at] != 'f')
            ck_abort_msg("byte %zu is another", at);
    ck_assert_uint_eq(pair->accepted, 2);
    ck_assert(connection_is_encrypted(TAILQ_FIRST(&pair->set.all)));
}
END_TEST

/* What becomes of a call, by what both want and for whom the listener's certificate is.
 */
static const struct agreement {
    const char *ours, *theirs, *name;
    enum status status;
    unsigned accepted;
    bool is_encrypted;
} agreements[] = {
    {"optional", "required", "IP:127.0.0.1", STATUS_OK, 1, true},
    {"optional", "off", "IP:127.0.0.1", STATUS_OK, 2, false},
    {"optional", "optional", "DNS:elsewhere", STATUS_OK, 2, false},
    {"off", "optional", "IP:127.0.0.1", STATUS_OK, 1, false},
    {"required", "off", "IP:127.0.0.1", STATUS_UNREACHABLE, 1, false},
    {"required", "required", "DNS:elsewhere", STATUS_UNREACHABLE, 1, false},
    {"off", "required", "IP:127.0.0.1", STATUS_UNREACHABLE, 1, false},
};

START_TEST(brokers_agree_on_encryption)
{
    const struct agreement *row = &agreements[_i];

    encrypt(row->ours, row->theirs, row->name);
    assert_end(ask_vote(), row->status);
    ck_assert_uint_eq(pair->accepted, row->accepted);
    if (row->status == STATUS_OK)
        ck_assert_int_eq(
            connection_is_encrypted(TAILQ_LAST(&pair->set.all, connection_list)),
            row->is_encrypted);
}
END_TEST

void add_tests(TCase *c)
{
    tcase_add_checked_fixture(c, begin_encrypted, end_encrypted);
    tcase_add_test(c, encrypted_calls_are_answered);
    tcase_add_loop_test(c, brokers_agree_on_encryption, 0,
                        sizeof agreements / sizeof agreements[0]);
}
