/* SPDX-License-Identifier: Apache-2.0
 *
 * Memory for the disk: used again, shared in pairs, and gone once nobody has any of it.
 */
#include "storage/journal/hot_buffer.h"
#include "tests/support/suite.h"

#include <string.h>

enum { MEGABYTE = 1024 * 1024, COUNT = 7 };

static void take(struct hot_pool *p, struct hot_buffer *b[static COUNT])
{
    for (int i = 0; i < COUNT; i++) {
        b[i] = hot_buffer_new(p, MEGABYTE);
        memset(b[i]->buf.data, i, MEGABYTE);
    }
}

/* In any order, also after the pool was closed: the sanitizer knows what is left over. */
START_TEST(buffers_overlap_nowhere_and_go_in_any_order)
{
    static const int order[COUNT] = {3, 0, 6, 1, 5, 2, 4};
    struct hot_pool *p = hot_pool_open(MEGABYTE, 2);
    struct hot_buffer *b[COUNT];

    take(p, b);
    for (int i = 0; i < COUNT; i++) {
        ck_assert_uint_eq((uintptr_t)b[i]->buf.data % DISK_ALIGN, 0);
        ck_assert_int_eq(b[i]->buf.data[0], i);
        ck_assert_int_eq(b[i]->buf.data[MEGABYTE - 1], i);
    }
    for (int i = 0; i < COUNT; i++) {
        if (i == 4) {
            hot_pool_trim(p);
            hot_pool_trim(p);
            hot_pool_close(p);
        }
        buf_unref(&b[order[i]]->buf);
    }
}
END_TEST

START_TEST(what_came_home_is_used_again)
{
    struct hot_pool *p = hot_pool_open(MEGABYTE, 0);
    struct hot_buffer *b = hot_buffer_new(p, MEGABYTE);
    const uint8_t *at = b->buf.data;

    buf_unref(&b->buf);
    b = hot_buffer_new(p, MEGABYTE);
    struct hot_buffer *other = hot_buffer_new(p, 1);
    ck_assert(b->buf.data == at || other->buf.data == at);
    buf_unref(&b->buf);
    buf_unref(&other->buf);
    hot_pool_close(p);
}
END_TEST

START_TEST(nothing_is_kept_above_the_limit_of_the_cache)
{
    struct hot_pool *p = hot_pool_open(MEGABYTE, COUNT);
    const size_t before = hot_buffers_allocated();
    struct hot_buffer *b[COUNT];

    hot_buffers_limit_cache(before + 2 * (size_t)MEGABYTE);
    take(p, b);
    for (int i = 0; i < COUNT; i++)
        buf_unref(&b[i]->buf);
    ck_assert_uint_eq(hot_buffers_allocated() - before, 2 * (size_t)MEGABYTE);
    hot_pool_close(p);
    hot_buffers_limit_cache(SIZE_MAX);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_test(tc, buffers_overlap_nowhere_and_go_in_any_order);
    tcase_add_test(tc, what_came_home_is_used_again);
    tcase_add_test(tc, nothing_is_kept_above_the_limit_of_the_cache);
}
