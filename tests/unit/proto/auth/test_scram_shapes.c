/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/auth/scram_shapes.h"
#include "tests/support/suite.h"

#include <string.h>

static const struct scram_salt ours = {4096, SCRAM_SALT_OURS, "\x01\x02"};
static const struct scram_salt kafkas = {8192, 26, "1d2xf9rjvst3diigb7c2bqbi4n"};
static const struct scram_salt longest = {16384, SCRAM_SALT_MAX, "\x03"};

static struct scram_salt decoy_of(const struct scram_shapes *s, uint8_t name)
{
    const uint8_t secret[SCRAM_SECRET] = {1};
    struct scram_keys keys;

    ck_assert(
        !scram_keys_decoy(SCRAM_SHA_256, (struct bytes){&name, 1}, secret, 4096, &keys));
    ck_assert(!scram_shapes_disguise(s, &keys));
    return keys.salt;
}

static bool is_same(struct scram_salt a, struct scram_salt b)
{
    return a.iterations == b.iterations &&
           bytes_equal((struct bytes){a.bytes, a.len}, (struct bytes){b.bytes, b.len});
}

START_TEST(unknown_users_get_each_shape_in_use_whatever_the_order)
{
    const struct scram_salt *salts[] = {&ours, &kafkas, &longest};
    struct scram_shapes forwards = {0}, backwards = {0};
    unsigned seen[3] = {0};

    for (size_t i = 0; i < 3; i++) {
        scram_shapes_add(&forwards, salts[i]);
        scram_shapes_add(&backwards, salts[2 - i]);
        scram_shapes_add(&backwards, salts[0]);
    }
    for (unsigned name = 0; name < 150; name++) {
        const struct scram_salt salt = decoy_of(&forwards, (uint8_t)name);

        ck_assert(is_same(salt, decoy_of(&backwards, (uint8_t)name)));
        for (size_t i = 0; i < 3; i++)
            seen[i] +=
                salt.iterations == salts[i]->iterations && salt.len == salts[i]->len;
        for (size_t i = 0; salt.iterations == kafkas.iterations && i < salt.len; i++)
            ck_assert_ptr_nonnull(
                memchr("0123456789abcdefghijklmnopqrstuvwxyz", salt.bytes[i], 36));
    }
    ck_assert(seen[0] > 10 && seen[1] > 10 && seen[2] > 10);
    scram_shapes_release(&forwards);
    scram_shapes_release(&backwards);
}
END_TEST

START_TEST(a_shape_goes_with_its_last_user)
{
    struct scram_shapes s = {0};
    const struct scram_salt plain = decoy_of(&s, 1);

    scram_shapes_add(&s, &kafkas);
    scram_shapes_add(&s, &kafkas);
    scram_shapes_remove(&s, &kafkas);
    ck_assert_uint_eq(decoy_of(&s, 1).iterations, kafkas.iterations);
    scram_shapes_remove(&s, &kafkas);
    ck_assert(is_same(decoy_of(&s, 1), plain));
    scram_shapes_release(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, unknown_users_get_each_shape_in_use_whatever_the_order);
    tcase_add_test(tc, a_shape_goes_with_its_last_user);
}
