/* SPDX-License-Identifier: Apache-2.0
 *
 * Users come, change their passwords and go, by Kafka's requests. */
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"
#include "tests/unit/broker/core/kafka/scene.h"
#include "tests/support/suite.h"

#include <string.h>

static void begin(void)
{
    scene_begin();
    kafka_client_encrypt(k);
}

static const char *after_colon(void)
{
    return strchr(hear(), ':') + 2;
}

/* With the password "pencil", salted for it. */
static struct kafka_scram_upsertion upsertion(const char *user, enum scram_hash hash,
                                              int32_t iterations)
{
    struct scram_salted *salted =
        arena_zalloc(kafka_client_arena(k), sizeof(struct scram_salted));
    const struct scram_salt salt = {(uint32_t)iterations, 4, "salt"};

    ck_assert(!scram_salt_password(hash, bytes_of("pencil"), &salt, salted));
    return (struct kafka_scram_upsertion){user,
                                          (int8_t)hash,
                                          iterations,
                                          bytes_of("salt"),
                                          {salted->bytes, scram_digest_size(hash)}};
}

static const char *put(struct kafka_scram_upsertion one)
{
    struct kafka_alter_user_scram_credentials_request *q =
        KAFKA_ASK(k, alter_user_scram_credentials_request, 1);

    q->upsertions = &one;
    q->n_upsertions = 1;
    kafka_client_ask(k, KAFKA_ALTER_USER_SCRAM_CREDENTIALS, 0, q);
    return after_colon();
}

static const char *take(const char *user, int8_t mechanism)
{
    struct kafka_alter_user_scram_credentials_request *q =
        KAFKA_ASK(k, alter_user_scram_credentials_request, 1);
    struct kafka_scram_deletion one = {user, mechanism};

    q->deletions = &one;
    q->n_deletions = 1;
    kafka_client_ask(k, KAFKA_ALTER_USER_SCRAM_CREDENTIALS, 0, q);
    return after_colon();
}

/* NULL: all. */
static const char *describe(const char *user, size_t times)
{
    struct kafka_describe_user_scram_credentials_request *q =
        KAFKA_ASK(k, describe_user_scram_credentials_request, 1);
    struct kafka_scram_user_name names[2] = {{user}, {user}};

    q->users = names;
    q->n_users = user != NULL ? times : 0;
    q->users_is_null = user == NULL;
    kafka_client_ask(k, KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, q);
    return after_colon();
}

static bool can_log_in(unsigned shard, const char *user, enum scram_hash hash)
{
    struct scram_keys keys;

    return image_user_keys(&fake_wire_node(w, shard)->image->security, user, hash,
                           &keys) &&
           !scram_password_check(&keys, bytes_of("pencil"));
}

START_TEST(users_come_and_go)
{
    ck_assert_str_eq(put(upsertion("alice", SCRAM_SHA_256, 4096)),
                     "results={user='alice'}\n");
    put(upsertion("alice", SCRAM_SHA_512, 8192));
    put(upsertion("bob", SCRAM_SHA_512, 4096));
    for (unsigned s = 0; s < 2; s++) {
        ck_assert(can_log_in(s, "alice", SCRAM_SHA_256));
        ck_assert(can_log_in(s, "alice", SCRAM_SHA_512));
        ck_assert(!can_log_in(s, "bob", SCRAM_SHA_256));
    }
    ck_assert_str_eq(describe(NULL, 0),
                     "results={user='alice' credentials={mechanism=1 iterations=4096} "
                     "{mechanism=2 iterations=8192}} {user='bob' "
                     "credentials={mechanism=2 iterations=4096}}\n");
    ck_assert_str_eq(take("alice", 2), "results={user='alice'}\n");
    ck_assert_str_eq(
        describe("alice", 1),
        "results={user='alice' credentials={mechanism=1 iterations=4096}}\n");
    take("alice", 1);
    ck_assert(strstr(describe("alice", 1), "error=RESOURCE_NOT_FOUND") != NULL);
    ck_assert(strstr(take("alice", 1), "error=RESOURCE_NOT_FOUND") != NULL);
    ck_assert(strstr(describe("bob", 2), "error=DUPLICATE_RESOURCE") != NULL);
}
END_TEST

START_TEST(a_new_password_for_one_mechanism_ends_the_old_one_for_the_other)
{
    put(upsertion("alice", SCRAM_SHA_256, 4096));
    put(upsertion("alice", SCRAM_SHA_512, 4096));
    put(upsertion("alice", SCRAM_SHA_512, 8192));
    ck_assert(!can_log_in(0, "alice", SCRAM_SHA_256));
    put(upsertion("alice", SCRAM_SHA_256, 8192));
    ck_assert(can_log_in(0, "alice", SCRAM_SHA_256));
    ck_assert(can_log_in(0, "alice", SCRAM_SHA_512));
}
END_TEST

START_TEST(what_makes_no_sense_is_refused)
{
    struct kafka_scram_upsertion odd = upsertion("", SCRAM_SHA_256, 4096);

    ck_assert(strstr(put(odd), "error=UNACCEPTABLE_CREDENTIAL") != NULL);
    odd = upsertion("alice", SCRAM_SHA_256, 4095);
    ck_assert(strstr(put(odd), "error=UNACCEPTABLE_CREDENTIAL") != NULL);
    odd = upsertion("alice", SCRAM_SHA_256, 16385);
    ck_assert(strstr(put(odd), "error=UNACCEPTABLE_CREDENTIAL") != NULL);
    odd = upsertion("alice", SCRAM_SHA_256, 4096);
    odd.salted_password.len--;
    ck_assert(strstr(put(odd), "error=UNACCEPTABLE_CREDENTIAL") != NULL);
    odd.mechanism = 3;
    ck_assert(strstr(put(odd), "error=UNSUPPORTED_SASL_MECHANISM") != NULL);
    ck_assert(strstr(take("alice", -1), "error=UNSUPPORTED_SASL_MECHANISM") != NULL);
    ck_assert_uint_eq(fake_wire_node(w, 0)->image->security.users.count, 0);
}
END_TEST

/* One answer for each user, and nothing is done for who has a row that is wrong. */
START_TEST(a_users_rows_stand_together)
{
    struct kafka_alter_user_scram_credentials_request *q =
        KAFKA_ASK(k, alter_user_scram_credentials_request, 1);
    struct kafka_scram_upsertion rows[] = {
        upsertion("alice", SCRAM_SHA_256, 4096), upsertion("bob", SCRAM_SHA_256, 4096),
        upsertion("alice", SCRAM_SHA_512, 4096), upsertion("bob", SCRAM_SHA_256, 8192)};

    q->upsertions = rows;
    q->n_upsertions = 4;
    kafka_client_ask(k, KAFKA_ALTER_USER_SCRAM_CREDENTIALS, 0, q);
    ck_assert_str_eq(after_colon(),
                     "results={user='alice'} {user='bob' error=DUPLICATE_RESOURCE "
                     "error_message='the request names the same thing twice'}\n");
    ck_assert(can_log_in(0, "alice", SCRAM_SHA_256) &&
              can_log_in(0, "alice", SCRAM_SHA_512));
    ck_assert(!can_log_in(0, "bob", SCRAM_SHA_256));
}
END_TEST

/* Whoever reads a salted password can log in with it. */
START_TEST(passwords_do_not_travel_openly)
{
    struct kafka_client *encrypted = k;

    k = kafka_client_new(w);
    ck_assert(strstr(put(upsertion("alice", SCRAM_SHA_256, 4096)),
                     "error=INVALID_REQUEST") != NULL);
    kafka_client_free(k);
    k = encrypted;
    ck_assert_uint_eq(fake_wire_node(w, 0)->image->security.users.count, 0);
}
END_TEST

START_TEST(refused_description_has_a_row_for_each_user)
{
    node_stop(fake_wire_node(w, 0), fake_wire_now(w));
    ck_assert_str_eq(describe("ann", 1),
                     "error=NOT_CONTROLLER error_message='the broker is stopping' "
                     "results={user='ann' error=NOT_CONTROLLER}\n");
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, begin, scene_end);
    tcase_add_test(tc, users_come_and_go);
    tcase_add_test(tc, a_new_password_for_one_mechanism_ends_the_old_one_for_the_other);
    tcase_add_test(tc, what_makes_no_sense_is_refused);
    tcase_add_test(tc, a_users_rows_stand_together);
    tcase_add_test(tc, passwords_do_not_travel_openly);
    tcase_add_test(tc, refused_description_has_a_row_for_each_user);
}
