/* SPDX-License-Identifier: Apache-2.0
 *
 * The broker's own certificate: read at the start, renewed while it runs, and never
 * exchanged for a bad one. */
#include "broker/io/net/certificates.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/problems.h"
#include "broker/io/sys/clock.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/sys/reload.h"
#include "tests/support/identity.h"
#include "tests/support/suite.h"
#include "tests/unit/broker/io/fake_node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { DAY_S = 24 * 60 * 60 };

static const int64_t now_ms = IDENTITY_NOW * 1000LL;
static char folder[] = "/tmp/leat-certificates-XXXXXX", chain[64], key[64];
static struct config config;
static struct identity *root;

static void put(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");

    ck_assert_ptr_nonnull(f);
    ck_assert_int_ge(fputs(text, f), 0);
    ck_assert_int_eq(fclose(f), 0);
}

/* A new certificate for so many days; the key of which one? */
static void write_files(int days, bool with_its_key)
{
    struct identity *one = identity_new(root, .cn = "broker", .names = "IP:127.0.0.1",
                                        .to_s = IDENTITY_NOW + (int64_t)days * DAY_S);
    struct identity *other = identity_new(root, .cn = "broker");

    put(chain, one->certificate);
    put(key, with_its_key ? one->key : other->key);
    identity_free(one);
    identity_free(other);
}

static void set(const char *name, const char *value)
{
    char why[160];

    ck_assert_msg(!config_set(&config, bytes_of(name), value, CONFIG_FROM_FILE, why),
                  "%s", why);
}

static void begin(void)
{
    sink_init(STDERR_FILENO, LOG_FORMAT_TEXT, LOG_LEVEL_ERROR + 1);
    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(chain, sizeof chain, "%s/chain", folder);
    snprintf(key, sizeof key, "%s/key", folder);
    root = identity_new(NULL, .cn = "root", .is_authority = true);
    config_init(&config);
    set("tls", "optional");
    set("ssl.keystore.certificate.chain", chain);
    set("ssl.keystore.key", key);
}

static void end(void)
{
    config_release(&config);
    identity_free(root);
    unlink(chain);
    unlink(key);
    rmdir(folder);
    snprintf(folder, sizeof folder, "/tmp/leat-certificates-XXXXXX");
}

static struct certificates *read_them(void)
{
    struct certificates *c;
    char why[TLS_WHY];

    ck_assert_msg(!certificates_new(&c, &config, 2, now_ms, why), "%s", why);
    return c;
}

/* New connections get the new certificate on every shard, and a bad pair changes nothing.
 */
START_TEST(good_ones_are_taken_over)
{
    struct tls_context *first;
    struct certificates *c;

    write_files(100, true);
    c = read_them();
    ck_assert_int_eq(certificates_days_left(c, now_ms), 100);
    first = tls_context_ref(certificates_of(c, 1, TLS_SERVER));
    ck_assert_ptr_eq(certificates_of(c, 1, TLS_SERVER), first);

    write_files(200, false);
    certificates_renew(c, now_ms);
    ck_assert_int_eq(certificates_days_left(c, now_ms), 100);
    ck_assert_ptr_eq(certificates_of(c, 1, TLS_SERVER), first);

    write_files(200, true);
    certificates_renew(c, now_ms);
    ck_assert_int_eq(certificates_days_left(c, now_ms), 200);
    for (unsigned shard = 0; shard < 2; shard++)
        for (int side = 0; side < 2; side++) {
            struct tls_context *now = certificates_of(c, shard, (enum tls_side)side);

            ck_assert_ptr_ne(now, first);
            ck_assert_int_eq(tls_context_seconds_left(now, now_ms), 200 * DAY_S);
        }
    tls_context_unref(first);
    certificates_free(c);
}
END_TEST

/* It is a problem in time, and none any more once there is a new one. */
START_TEST(the_end_comes_into_sight)
{
    struct node *n = fake_node_new();
    struct certificates *c;

    write_files(100, true);
    c = read_them();
    certificates_mind(c, n, now_ms);
    ck_assert_uint_eq(fake_node(n)->problems, 0);
    certificates_mind(c, n, now_ms + 71LL * DAY_S * 1000);
    ck_assert_uint_eq(fake_node(n)->problems, 1ULL << PROBLEM_CERTIFICATE_EXPIRES);
    write_files(300, true);
    certificates_renew(c, now_ms);
    certificates_mind(c, n, now_ms + 71LL * DAY_S * 1000);
    ck_assert_uint_eq(fake_node(n)->problems, 0);
    certificates_free(c);
    fake_node_free(n);
}
END_TEST

/* A broker does not start with what would keep everybody out. */
START_TEST(bad_ones_are_refused_at_the_start)
{
    struct certificates *c;
    char why[TLS_WHY];

    write_files(100, false);
    ck_assert_int_eq(certificates_new(&c, &config, 1, now_ms, why),
                     STATUS_INVALID_CONFIG);
    ck_assert_ptr_nonnull(strstr(why, "does not match"));
    write_files(100, true);
    set("ssl.principal.mapping.rules", "RULE:(/x/");
    ck_assert_int_eq(certificates_new(&c, &config, 1, now_ms, why),
                     STATUS_INVALID_CONFIG);
    set("tls", "off");
    ck_assert(!certificates_new(&c, &config, 1, now_ms, why));
    ck_assert_ptr_null(c);
}
END_TEST

static void install(struct identity *i)
{
    put(chain, i->certificate);
    put(key, i->key);
    identity_free(i);
}

#define INSTALL(...)                                                            \
    install(identity_new(root, .to_s = IDENTITY_NOW + 100LL * DAY_S, .cn = "b", \
                         __VA_ARGS__))
#define PROBLEM_BIT(id) (1ULL << PROBLEM_##id)

static uint64_t problems_after(struct certificates *c, int days)
{
    struct node *n = fake_node_new();
    uint64_t problems;

    certificates_mind(c, n, now_ms + 1000LL * days * DAY_S);
    problems = fake_node(n)->problems;
    fake_node_free(n);
    return problems;
}

/* The certificate in use stays, unless it is of no use either. */
START_TEST(renewals_that_clients_would_reject_are_refused)
{
    struct certificates *c;

    write_files(50, true);
    c = read_them();
    INSTALL(.names = "DNS:elsewhere");
    certificates_renew(c, now_ms);
    ck_assert_uint_eq(problems_after(c, 0), PROBLEM_BIT(CERTIFICATE_NOT_RENEWED));
    INSTALL(.names = "IP:127.0.0.1", .usage = "clientAuth");
    certificates_renew(c, now_ms);
    ck_assert_int_eq(certificates_days_left(c, now_ms), 50);
    ck_assert_uint_eq(problems_after(c, 50), PROBLEM_BIT(CERTIFICATE_NOT_RENEWED) |
                                                 PROBLEM_BIT(CERTIFICATE_EXPIRES) |
                                                 PROBLEM_BIT(CERTIFICATE_INVALID));
    certificates_renew(c, now_ms + 50000LL * DAY_S);
    ck_assert_uint_eq(problems_after(c, 50), PROBLEM_BIT(CERTIFICATE_MISMATCH));
    certificates_free(c);
}
END_TEST

START_TEST(every_advertised_host_of_a_tls_listener_is_checked)
{
    struct certificates *c;

    set("listen", "127.0.0.1:9092, OUT://127.0.0.1:9093");
    INSTALL(.names = "IP:127.0.0.1,DNS:*.leat.test");
    c = read_them();
    ck_assert_uint_eq(problems_after(c, 0), 0);
    set("advertise", "OUT://a.leat.test:9093");
    ck_assert_uint_eq(problems_after(c, 0), 0);
    set("advertise", "OUT://a.other.test:9093");
    ck_assert_uint_eq(problems_after(c, 0), PROBLEM_BIT(CERTIFICATE_MISMATCH));
    set("listener.out.tls", "off");
    ck_assert_uint_eq(problems_after(c, 0), 0);
    certificates_free(c);
}
END_TEST

START_TEST(what_other_brokers_would_reject_is_a_problem)
{
    struct identity *other = identity_new(NULL, .cn = "other", .is_authority = true,
                                          .to_s = IDENTITY_NOW + 100LL * DAY_S);
    struct certificates *c;

    INSTALL(.names = "IP:127.0.0.1", .usage = "serverAuth");
    set("ssl.truststore.certificates", other->certificate);
    c = read_them();
    ck_assert_uint_eq(problems_after(c, 0), 0); /* there are no other brokers */
    set("cluster.secret.file", "secret");
    ck_assert_uint_eq(problems_after(c, 0), PROBLEM_BIT(CERTIFICATE_MISMATCH));
    set("ssl.truststore.certificates", root->certificate);
    certificates_renew(c, now_ms);
    ck_assert_uint_eq(problems_after(c, 0), 0);
    set("client.auth", "required");
    ck_assert_uint_eq(problems_after(c, 0), PROBLEM_BIT(CERTIFICATE_MISMATCH));
    certificates_free(c);
    identity_free(other);
}
END_TEST

START_TEST(authorities_and_lists_have_deadlines)
{
    struct identity *own = identity_new(root, .cn = "b", .names = "IP:127.0.0.1",
                                        .to_s = IDENTITY_NOW + 100LL * DAY_S);
    struct identity *successor = identity_new(NULL, .cn = "root", .is_authority = true,
                                              .to_s = IDENTITY_NOW + 100LL * DAY_S);
    struct identity *ancient = identity_new(NULL, .cn = "ancient", .is_authority = true,
                                            .to_s = IDENTITY_NOW - 31LL * DAY_S);
    char *brief = identity_crl(root, NULL, IDENTITY_NOW + 2LL * DAY_S);
    char *newer = identity_crl(root, own, IDENTITY_NOW + 9LL * DAY_S);
    struct certificates *c;
    char trust[8192];

    install(own);
    snprintf(trust, sizeof trust, "%s%s%s", ancient->certificate, root->certificate,
             brief);
    set("ssl.truststore.certificates", trust);
    c = read_them();
    ck_assert_uint_eq(problems_after(c, 0), 0);
    ck_assert_uint_eq(problems_after(c, 1), PROBLEM_BIT(AUTHORITY_EXPIRES));
    ck_assert_uint_eq(problems_after(c, 3),
                      PROBLEM_BIT(AUTHORITY_EXPIRES) | PROBLEM_BIT(CRL_OUTDATED));
    snprintf(trust, sizeof trust, "%s%s%s%s", root->certificate, successor->certificate,
             brief, newer);
    set("ssl.truststore.certificates", trust);
    certificates_renew(c, now_ms);
    ck_assert_uint_eq(problems_after(c, 3), PROBLEM_BIT(CERTIFICATE_INVALID));
    certificates_free(c);
    free(brief);
    free(newer);
    identity_free(successor);
    identity_free(ancient);
}
END_TEST

/* Its files do not change again, so only a retry can load it. */
START_TEST(a_certificate_that_was_early_is_loaded_later)
{
    const int64_t real_s = clock_now().wall_ms / 1000, before_ms = (real_s - 100) * 1000;
    struct event_base *base = event_base_new();
    struct reload *reload = reload_new(base, 1);
    struct certificates *c;
    char why[TLS_WHY];

    install(identity_new(root, .cn = "old", .from_s = real_s - DAY_S,
                         .to_s = real_s + DAY_S));
    ck_assert(!certificates_new(&c, &config, 1, before_ms, why));
    install(identity_new(root, .cn = "new", .from_s = real_s - 50,
                         .to_s = real_s + 9LL * DAY_S));
    certificates_watch(c, reload);
    certificates_renew(c, before_ms);
    ck_assert_int_eq(certificates_days_left(c, before_ms), 1);
    event_base_loop(base, EVLOOP_ONCE);
    ck_assert_int_eq(certificates_days_left(c, before_ms), 9);
    reload_free(reload);
    event_base_free(base);
    certificates_free(c);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, good_ones_are_taken_over);
    tcase_add_test(tc, the_end_comes_into_sight);
    tcase_add_test(tc, bad_ones_are_refused_at_the_start);
    tcase_add_test(tc, renewals_that_clients_would_reject_are_refused);
    tcase_add_test(tc, every_advertised_host_of_a_tls_listener_is_checked);
    tcase_add_test(tc, what_other_brokers_would_reject_is_a_problem);
    tcase_add_test(tc, authorities_and_lists_have_deadlines);
    tcase_add_test(tc, a_certificate_that_was_early_is_loaded_later);
}
