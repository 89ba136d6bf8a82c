/* SPDX-License-Identifier: Apache-2.0
 *
 * Reading batch headers from the files: after compaction, and when the disk fails. */
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/table_scene.h"

enum { SEGMENT_BYTES = 64 * 1024 };

static struct table *t;
static struct batch found; /* the first with records at or after the offset */
static bool is_found, is_done;

static void on_header(struct log_header_read *read, int64_t from,
                      const struct batch *header)
{
    ck_assert_int_gt(header->count, 0);
    ck_assert_int_le(from, header->base_offset);
    if (from > read->offset || batch_next_offset(header) <= read->offset)
        return;
    ck_assert(!is_found);
    found = *header;
    is_found = true;
}

static void on_done(struct log_header_read *read)
{
    ck_assert(!is_done && !read->is_interrupted);
    is_done = true;
}

static bool find_batch(int64_t offset)
{
    struct log_header_read read = {.offset = offset, .visit = on_header, .done = on_done};

    is_found = is_done = false;
    log_read_headers(t->log, &read);
    while (!is_done)
        scene_turn(&t->scene);
    return is_found;
}

static void setup(void)
{
    t = table_open(1, SEGMENT_BYTES);
    t->keys = 10;
    table_fill(t, 4);
    table_restart(t);
}

static void teardown(void)
{
    table_close(t);
}

START_TEST(a_removed_offset_leads_to_the_next_batch_with_records)
{
    int64_t first = INT64_MAX;

    t->scene.config.compacts = true;
    log_configure(t->log, &t->scene.config);
    table_compact(t);
    for (int64_t offset = 0; offset < log_end(t->log); offset++) {
        ck_assert(find_batch(offset));
        first = offset == 0 ? found.base_offset : first;
        ck_assert(offset >= first || found.base_offset == first);
    }
    ck_assert_int_gt(first, 0);
}
END_TEST

START_TEST(a_file_that_cannot_be_opened_or_read_ends_only_that_read)
{
    simdisk_fail(t->scene.sim, _i == 0 ? DISK_OPEN : DISK_READ, 1, STATUS_IO);
    ck_assert(!find_batch(0));
    ck_assert(find_batch(0));
}
END_TEST

START_TEST(a_damaged_header_is_not_visited)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];

    path_segment(path, &id, 0);
    ck_assert(simdisk_flip(t->scene.sim, path, 0, 1)); /* the base offset */
    ck_assert(!find_batch(0));
    ck_assert(simdisk_flip(t->scene.sim, path, 0, 1));
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, a_removed_offset_leads_to_the_next_batch_with_records);
    tcase_add_loop_test(tc, a_file_that_cannot_be_opened_or_read_ends_only_that_read, 0,
                        2);
    tcase_add_test(tc, a_damaged_header_is_not_visited);
}
