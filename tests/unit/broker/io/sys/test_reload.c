/* SPDX-License-Identifier: Apache-2.0
 *
 * Certificates, keys and secrets are replaced while the broker runs. */
#include "broker/io/sys/reload.h"
#include "tests/support/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { INTERVAL_MS = 5 };

static struct event_base *base;
static struct reload *reload;
static char folder[64], certificate[80], key[80];
static unsigned pairs, others;

static void write_file(const char *path, const char *text)
{
    char next[96];
    FILE *f;

    snprintf(next, sizeof next, "%s.new", path);
    f = fopen(next, "we");
    ck_assert_ptr_nonnull(f);
    fputs(text, f);
    fclose(f);
    ck_assert_int_eq(rename(next, path), 0);
}

static void count(void *ctx)
{
    ++*(unsigned *)ctx;
}

static void begin(void)
{
    snprintf(folder, sizeof folder, "/tmp/leat-reload-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(certificate, sizeof certificate, "%s/crt", folder);
    snprintf(key, sizeof key, "%s/key", folder);
    write_file(certificate, "old");
    write_file(key, "old");
    base = event_base_new();
    reload = reload_new(base, INTERVAL_MS);
    pairs = others = 0;
    reload_watch(reload, certificate, count, &pairs);
    reload_watch(reload, key, count, &pairs);
    reload_watch(reload, "", count, &others);
}

static void end(void)
{
    reload_free(reload);
    event_base_free(base);
    unlink(certificate);
    unlink(key);
    rmdir(folder);
}

static void look_often(void)
{
    for (unsigned i = 0; i < 5; i++)
        event_base_loop(base, EVLOOP_ONCE);
}

START_TEST(new_files_are_read_once)
{
    look_often();
    ck_assert_uint_eq(pairs, 0);
    write_file(certificate, "new one");
    write_file(key, "new one");
    look_often();
    ck_assert_uint_eq(pairs, 1);
    look_often();
    ck_assert_uint_eq(pairs, 1);
}
END_TEST

/* It was read, and is gone: what was read still counts. */
START_TEST(file_may_go)
{
    unlink(key);
    look_often();
    ck_assert_uint_eq(pairs, 0);
    write_file(key, "and comes back");
    look_often();
    ck_assert_uint_eq(pairs, 1);
}
END_TEST

START_TEST(operator_may_insist)
{
    ck_assert_uint_eq(reload_all(reload), 2);
    ck_assert_uint_eq(pairs, 1);
    ck_assert_uint_eq(others, 0);
}
END_TEST

static void count_retry(void *ctx)
{
    others++;
}

START_TEST(a_failed_read_is_retried_once_per_request)
{
    reload_retry(reload, count_retry, &pairs);
    look_often();
    ck_assert_uint_eq(others, 1);
    ck_assert_uint_eq(pairs, 0);
    /* Files that are being replaced are not read half-written. */
    reload_retry(reload, count_retry, &pairs);
    write_file(key, "new one");
    look_often();
    ck_assert_uint_eq(others, 1);
    ck_assert_uint_eq(pairs, 1);
}
END_TEST

START_TEST(readers_without_a_file_follow_requests_only)
{
    reload_watch_requests(reload, count, &others);
    look_often();
    ck_assert_uint_eq(others, 0);
    ck_assert_uint_eq(reload_all(reload), 2);
    ck_assert_uint_eq(others, 1);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, new_files_are_read_once);
    tcase_add_test(tc, file_may_go);
    tcase_add_test(tc, operator_may_insist);
    tcase_add_test(tc, a_failed_read_is_retried_once_per_request);
    tcase_add_test(tc, readers_without_a_file_follow_requests_only);
}
