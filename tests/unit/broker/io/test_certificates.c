/* SPDX-License-Identifier: Apache-2.0
 *
 * The broker's own certificate: read at the start, renewed while it runs, and never
 * exchanged for a bad one. */
#include "broker/io/certificates.h"

#include "broker/core/settings/config.h"
#include "broker/core/shard/problems.h"
#include "broker/io/log_sink.h"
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
    struct identity *one =
        identity_new(root, .cn = "broker", .to_s = IDENTITY_NOW + (int64_t)days * DAY_S);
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

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, good_ones_are_taken_over);
    tcase_add_test(tc, the_end_comes_into_sight);
    tcase_add_test(tc, bad_ones_are_refused_at_the_start);
}
