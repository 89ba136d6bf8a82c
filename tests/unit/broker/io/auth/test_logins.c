/* SPDX-License-Identifier: Apache-2.0
 *
 * What a broker reads about users from files: the first ones of a new cluster, and the
 * keys of those who sign tokens. */
#include "broker/core/settings/config.h"
#include "broker/io/auth/first_users.h"
#include "broker/io/sys/log_sink.h"
#include "broker/io/auth/logins.h"
#include "broker/io/sys/reload.h"
#include "tests/support/suite.h"
#include "tests/support/token_maker.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char folder[64], path[80], state[96];

static void write_file(const char *name, const char *text)
{
    FILE *f = fopen(name, "we");

    ck_assert_ptr_nonnull(f);
    fputs(text, f);
    fclose(f);
}

static void begin(void)
{
    sink_init(STDERR_FILENO, LOG_FORMAT_TEXT, LOG_LEVEL_ERROR);
    snprintf(folder, sizeof folder, "/tmp/leat-logins-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/file", folder);
    snprintf(state, sizeof state, "%s/quorum-state", folder);
}

static void end(void)
{
    unlink(path);
    unlink(state);
    rmdir(folder);
}

/* ---- the first users -----------------------------------------------------------------
 */

#define ALICE                                            \
    "alice SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$" \
    "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:"      \
    "wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU="

START_TEST(first_users_are_records)
{
    struct first_users u;
    char why[256];

    write_file(path, "# made by hand\n\n" ALICE "\r\nbob" ALICE);
    ck_assert(!first_users_read(&u, path, why));
    ck_assert_uint_eq(u.change.count, 2);
    first_users_release(&u);
    write_file(path, ALICE "\nalice pencil\n");
    ck_assert(first_users_read(&u, path, why));
    ck_assert_ptr_nonnull(strstr(why, "line 2"));
    first_users_release(&u);
}
END_TEST

/* Later the file may be gone, but a new cluster would have nobody who can log in. */
START_TEST(first_users_matter_to_a_new_cluster)
{
    struct first_users u = {0};
    struct config config;
    char why[160];

    config_init(&config);
    ck_assert(first_users_open(&u, &config, folder));
    ck_assert(
        !config_set(&config, bytes_of("first.users.file"), path, CONFIG_FROM_FLAG, why));
    ck_assert(!first_users_open(&u, &config, folder));
    write_file(state, "it has voted");
    ck_assert(first_users_open(&u, &config, folder));
    ck_assert_uint_eq(u.change.count, 0);
    config_release(&config);
}
END_TEST

/* ---- tokens --------------------------------------------------------------------------
 */

static bool takes_token(struct logins *l)
{
    static const char claims[] =
        "{\"iss\":\"https://issuer.test\",\"aud\":\"leat\",\"sub\":\"carol\","
        "\"exp\":2000000000}";
    char room[1024];
    struct writer w = writer_fixed(room, sizeof room);
    const struct exchange_users users = logins_borrow(l);
    struct token_user user;
    enum refusal r;

    token_make(&w, bytes_of("{\"alg\":\"ES256\",\"kid\":\"test\"}"), bytes_of(claims));
    r = token_check((struct bytes){w.data, w.len}, users.token_keys, users.token_rules,
                    INT64_C(1700000000000), &user);
    logins_return(l);
    return !r && strcmp(user.name, "carol") == 0;
}

static struct logins *open_logins(const char *settings, struct config *config,
                                  char why[static 256])
{
    config_init(config);
    ck_assert(!config_parse(config, bytes_of(settings), CONFIG_FROM_FILE, why));
    return logins_new(config, bytes_of("secret"), why);
}

/* A token that was made for any other service must not open this door. */
START_TEST(tokens_need_an_issuer_and_an_audience)
{
    struct config config;
    char why[256];

    ck_assert_ptr_null(open_logins("login = OAUTHBEARER\n"
                                   "sasl.oauthbearer.jwks.endpoint.url = /tmp/x\n",
                                   &config, why));
    ck_assert_ptr_nonnull(strstr(why, "expected.audience"));
    config_release(&config);
}
END_TEST

START_TEST(keys_of_tokens_are_replaced)
{
    struct event_base *base = event_base_new();
    struct reload *reload = reload_new(base, 1000);
    char settings[512], why[256], other[1024], *id;
    struct config config;
    struct logins *l;

    write_file(path, token_maker_keys);
    snprintf(settings, sizeof settings,
             "login = OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url = file://%s\n"
             "sasl.oauthbearer.expected.issuer = https://issuer.test\n"
             "sasl.oauthbearer.expected.audience = other, leat\n",
             path);
    l = open_logins(settings, &config, why);
    ck_assert_msg(l != NULL, "%s", why);
    logins_watch(l, reload);
    ck_assert(takes_token(l));

    write_file(path, "{\"keys\":");
    ck_assert_uint_eq(reload_all(reload), 1);
    ck_assert(takes_token(l));

    snprintf(other, sizeof other, "%s", token_maker_keys);
    id = strstr(other, "\"test\"");
    ck_assert_ptr_nonnull(id);
    id[1] = 'b';
    write_file(path, other);
    reload_all(reload);
    ck_assert(!takes_token(l));

    logins_free(l);
    reload_free(reload);
    event_base_free(base);
    config_release(&config);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, end);
    tcase_add_test(tc, first_users_are_records);
    tcase_add_test(tc, first_users_matter_to_a_new_cluster);
    tcase_add_test(tc, tokens_need_an_issuer_and_an_audience);
    tcase_add_test(tc, keys_of_tokens_are_replaced);
}
