/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/leat/verify/verify_stamp.h"
#include "tests/support/suite.h"

START_TEST(what_is_written_is_read)
{
    static const uint64_t numbers[] = {0, 1, 999, 123456789012345};
    char value[STAMP_MAX];

    for (size_t n = 0; n < 4; n++)
        for (unsigned writer = 0; writer < 12; writer++) {
            size_t len = stamp_write(value, 0xfeedfacecafe, writer, numbers[n]);
            uint64_t number;
            unsigned who;

            ck_assert_uint_le(len, STAMP_MAX);
            ck_assert(stamp_read(0xfeedfacecafe, value, len, &who, &number));
            ck_assert_uint_eq(who, writer);
            ck_assert_uint_eq(number, numbers[n]);
        }
}
END_TEST

START_TEST(each_byte_counts)
{
    char value[STAMP_MAX];
    size_t len = stamp_write(value, 7, 3, 42);
    uint64_t number;
    unsigned who;

    for (size_t at = 0; at < len; at++) {
        value[at] ^= 1;
        ck_assert(!stamp_read(7, value, len, &who, &number));
        value[at] ^= 1;
    }
    ck_assert(!stamp_read(8, value, len, &who, &number)); /* of another run */
    for (size_t less = 0; less < len; less++)
        ck_assert(!stamp_read(7, value, less, &who, &number));
    ck_assert(!stamp_read(7, NULL, 0, &who, &number));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, what_is_written_is_read);
    tcase_add_test(tc, each_byte_counts);
}
