/* SPDX-License-Identifier: Apache-2.0
 *
 * A piece has the bytes that it was given, wherever they lay, in whole blocks. */
#include "storage/segment/piece.h"
#include "proto/base/prng.h"
#include "storage/journal/hot_buffer.h"
#include "tests/support/suite.h"

#include <string.h>

enum { BYTES = 2 * 1024 * 1024, BLOCK = DISK_ALIGN };

static struct hot_pool *pool;
static struct buf *staging, *memory;
static struct piece piece;
static uint8_t expected[BYTES];

static void set_up(void)
{
    struct prng random;

    pool = hot_pool_open(BYTES, 0);
    staging = &hot_buffer_new(pool, BYTES)->buf;
    memory = &hot_buffer_new(pool, BYTES)->buf;
    prng_init(&random, 1);
    for (size_t i = 0; i < BYTES; i++)
        memory->data[i] = (uint8_t)prng_next(&random);
    memset(staging->data, 0xee, BYTES);
    memset(expected, 0, BYTES);
}

static void tear_down(void)
{
    piece_release(&piece);
    ck_assert(buf_is_unique(memory));
    buf_unref(memory);
    buf_unref(staging);
    hot_pool_close(pool);
}

static void begin(size_t len)
{
    memset(expected, 0xee, len);
    piece_begin(&piece, staging, len);
}

static void add(size_t at, size_t len)
{
    memcpy(expected + piece.len, memory->data + at, len);
    piece_add(&piece, (struct slice){memory, memory->data + at, len});
}

/* Returns how much of it is written from where it lay. */
static size_t end(void)
{
    size_t at = 0, lent = 0;

    piece_end(&piece);
    ck_assert_uint_le(piece.iov_count, DISK_IOV_MAX);
    for (unsigned i = 0; i < piece.iov_count; i++) {
        const uintptr_t from = (uintptr_t)piece.iov[i].iov_base;
        const size_t len = piece.iov[i].iov_len;

        ck_assert(from % BLOCK == 0 && len % BLOCK == 0 && len > 0);
        ck_assert(memcmp(piece.iov[i].iov_base, expected + at, len) == 0);
        lent += from - (uintptr_t)memory->data < BYTES ? len : 0;
        at += len;
    }
    ck_assert_uint_eq(at, piece_padded(&piece));
    ck_assert(memcmp(piece_tail(&piece), expected + piece.len / BLOCK * BLOCK,
                     piece.len % BLOCK) == 0);
    return lent;
}

/* The last block is a copy: the next batch comes to lie there while it is written. */
START_TEST(only_the_edges_are_copied)
{
    begin(100);
    add(piece_gap(0, 7 * BLOCK + 100, 0), 10 * BLOCK);
    ck_assert_uint_eq(end(), 9 * BLOCK);
    ck_assert(!buf_is_unique(memory));
}
END_TEST

START_TEST(what_lies_askew_is_copied)
{
    begin(100);
    add(101, 10 * BLOCK);
    ck_assert_uint_eq(end(), 0);
    ck_assert(buf_is_unique(memory));
}
END_TEST

START_TEST(gaps_waste_little)
{
    ck_assert_uint_eq(piece_gap(0, 4000, 100), 4000); /* once for a buffer */
    ck_assert_uint_eq(piece_gap(4100, 8196, 100), 0); /* behind its predecessor */
    ck_assert_uint_eq(piece_gap(5000, 4, 16000), 3196);
    ck_assert_uint_eq(piece_gap(5000, 4, 1000), 0);
}
END_TEST

/* More batches than a write has places for, of all sizes, some of them askew. */
START_TEST(any_batches_come_out_whole)
{
    const size_t step = _i % 3 == 0 ? BLOCK : 1;
    struct prng random;
    size_t at = 0;

    prng_init(&random, (uint64_t)_i);
    begin(prng_below(&random, BLOCK) / step * step);
    for (;;) {
        const size_t len = prng_below(&random, 6 * BLOCK) / step * step;

        at += prng_below(&random, 8) == 0 ? 1 : piece_gap(at, piece.len, SIZE_MAX);
        if (at + len > BYTES || len > piece_room(&piece))
            break;
        add(at, len);
        at += len;
    }
    ck_assert_uint_gt(end(), 0);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, set_up, tear_down);
    tcase_add_test(tc, only_the_edges_are_copied);
    tcase_add_test(tc, what_lies_askew_is_copied);
    tcase_add_test(tc, gaps_waste_little);
    tcase_add_loop_test(tc, any_batches_come_out_whole, 0, 30);
}
