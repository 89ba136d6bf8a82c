/* SPDX-License-Identifier: Apache-2.0
 *
 * A shard uses the large pieces of its requests again. */
#include "broker/io/sys/large.h"
#include "proto/base/arena.h"
#include "tests/support/suite.h"

#include <string.h>

enum { LARGE = 300000 };

START_TEST(piece_is_used_again)
{
    void *piece;

    large_keep(4 * LARGE);
    piece = large_alloc(LARGE);
    memset(piece, 1, LARGE);
    large_free(piece);
    ck_assert_ptr_eq(large_alloc(LARGE - 1000), piece);
    ck_assert_uint_eq(large_trim(), 0);
    large_free(piece);
    large_keep(0);
}
END_TEST

/* The smallest that is large enough; a small piece does not take the place of a large. */
START_TEST(piece_fits)
{
    void *small, *middle, *large;

    large_keep(20 * LARGE);
    small = large_alloc(LARGE);
    middle = large_alloc(2 * LARGE);
    large = large_alloc(8 * LARGE);
    large_free(small);
    large_free(large);
    large_free(middle);
    ck_assert_ptr_eq(large_alloc(LARGE + LARGE / 2), middle);
    ck_assert_ptr_eq(large_alloc(7 * LARGE), large);
    ck_assert_ptr_eq(large_alloc(LARGE), small);
    large_free(small);
    large_free(middle);
    large_free(large);
    large_keep(0);
}
END_TEST

/* What is busy stays, what was needed once goes back to the system, and never is more
 * kept than was said. */
START_TEST(pieces_go_when_nobody_wants_them)
{
    void *pieces[6];

    large_keep(3 * LARGE);
    for (int i = 0; i < 6; i++)
        pieces[i] = large_alloc(LARGE);
    for (int i = 0; i < 6; i++)
        large_free(pieces[i]);
    ck_assert_uint_le(large_trim(), 3 * LARGE);
    large_free(large_alloc(LARGE));
    ck_assert_uint_ge(large_trim(), LARGE);
    ck_assert_uint_eq(large_trim(), 0);
    large_free(large_alloc(LARGE));
    large_keep(0);
    ck_assert_uint_eq(large_trim(), 0);
}
END_TEST

/* A thread that has not said so keeps nothing. */
START_TEST(nobody_keeps_unasked)
{
    large_free(large_alloc(LARGE));
    ck_assert_uint_eq(large_trim(), 0);
}
END_TEST

/* Arenas ask for large pieces only, and their limit counts what was asked for. */
START_TEST(arenas_take_large_pieces_here)
{
    struct arena a;
    void *piece;

    arena_take_large_from(large_alloc, large_free);
    large_keep(4 * LARGE);
    arena_init(&a, LARGE + 5000);
    piece = arena_alloc(&a, LARGE);
    ck_assert_ptr_nonnull(arena_alloc(&a, 4000));
    arena_release(&a);
    ck_assert_uint_ge(large_trim(), LARGE);
    ck_assert_uint_lt(large_trim(), 1);

    large_keep(4 * LARGE);
    piece = arena_alloc(&a, LARGE);
    arena_release(&a);
    ck_assert_ptr_eq(arena_alloc(&a, LARGE - 16000), piece);
    ck_assert_uint_eq(a.used, LARGE - 16000);
    arena_release(&a);
    large_keep(0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, piece_is_used_again);
    tcase_add_test(tc, piece_fits);
    tcase_add_test(tc, pieces_go_when_nobody_wants_them);
    tcase_add_test(tc, nobody_keeps_unasked);
    tcase_add_test(tc, arenas_take_large_pieces_here);
}
