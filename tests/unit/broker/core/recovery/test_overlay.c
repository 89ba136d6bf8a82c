/* SPDX-License-Identifier: Apache-2.0
 *
 * The overlay answers as a disk does, and leaves the disk below it alone. */
#include "broker/core/recovery/overlay.h"
#include "proto/base/prng.h"
#include "tests/support/simdisk.h"
#include "tests/support/suite.h"

#include <stdlib.h>
#include <string.h>

enum { FILE_BYTES = 5 * DISK_ALIGN + 100 };

static uint8_t content[FILE_BYTES];

static struct simdisk *disk_with_file(void)
{
    struct simdisk *s = simdisk_new(&(struct simdisk_options){.seed = 1});
    struct disk *d = simdisk_disk(s);

    for (size_t i = 0; i < sizeof content; i++)
        content[i] = (uint8_t)(i % 251 + 1);
    ck_assert(!disk_call(d, &(struct disk_op){.kind = DISK_MAKE_DIR, .path = "dir"}));
    ck_assert(!disk_replace(d, "dir", "dir/file", content, sizeof content));
    return s;
}

static void assert_file_is(struct disk *d, const char *path, const uint8_t *data,
                           size_t len)
{
    uint8_t *read;
    size_t read_len;

    ck_assert(!disk_read_all(d, path, SIZE_MAX, &read, &read_len));
    ck_assert_uint_eq(read_len, len);
    ck_assert_mem_eq(read, data, len);
    free(read);
}

static disk_file open_file(struct disk *d, const char *path)
{
    struct disk_op op = {.kind = DISK_OPEN, .path = path};

    ck_assert(!disk_call(d, &op));
    return op.file;
}

START_TEST(contents_equal_those_of_a_disk_that_got_the_same_operations)
{
    static const enum disk_kind kinds[] = {DISK_WRITE, DISK_WRITE, DISK_TRUNCATE,
                                           DISK_ALLOCATE};
    struct simdisk *lower = disk_with_file(), *model = disk_with_file();
    struct disk *disks[] = {overlay_open(simdisk_disk(lower)), simdisk_disk(model)};
    const disk_file files[] = {open_file(disks[0], "dir/file"),
                               open_file(disks[1], "dir/file")};
    struct prng random;

    prng_init(&random, (uint64_t)_i);
    for (int step = 0; step < 30; step++) {
        struct iovec iov[] = {{content + step, 1 + prng_below(&random, 5000)},
                              {content, 1 + prng_below(&random, 5000)}};
        const struct disk_op op = {.kind = kinds[prng_below(&random, 4)],
                                   .offset = prng_below(&random, FILE_BYTES + 9000),
                                   .length = 1 + prng_below(&random, 9000),
                                   .iov = iov,
                                   .iov_count = 2};
        uint64_t len;

        for (int i = 0; i < 2; i++) {
            struct disk_op copy = op;

            copy.file = files[i];
            ck_assert(!disk_call(disks[i], &copy));
        }
        const uint8_t *expected = simdisk_peek(model, "dir/file", &len);

        assert_file_is(disks[0], "dir/file", expected, len);
    }
    disk_close(disks[0]);
    assert_file_is(simdisk_disk(lower), "dir/file", content, sizeof content);
    simdisk_free(lower);
    simdisk_free(model);
}
END_TEST

static enum status on_path(struct disk *d, enum disk_kind kind, const char *path,
                           const char *path2)
{
    return disk_call(d, &(struct disk_op){.kind = kind, .path = path, .path2 = path2});
}

START_TEST(names_change_in_the_overlay_only)
{
    struct simdisk *lower = disk_with_file();
    struct disk *d = overlay_open(simdisk_disk(lower));
    struct disk_op list = {.kind = DISK_LIST, .path = "moved"};
    struct disk_op space = {.kind = DISK_SPACE};

    ck_assert_int_eq(on_path(d, DISK_MAKE_DIR, "dir", NULL), STATUS_EXISTS);
    ck_assert_int_eq(on_path(d, DISK_RENAME, "dir", "no/dir"), STATUS_NOT_FOUND);
    ck_assert_int_eq(on_path(d, DISK_LINK, "dir/file", "link"), STATUS_IO);
    ck_assert(!on_path(d, DISK_RENAME, "dir", "moved"));
    ck_assert_int_eq(on_path(d, DISK_STAT, "dir/file", NULL), STATUS_NOT_FOUND);
    assert_file_is(d, "moved/file", content, sizeof content);
    ck_assert(!disk_replace(d, "moved", "moved/file", "new", 3));
    assert_file_is(d, "moved/file", (const uint8_t *)"new", 3);
    ck_assert(!disk_replace(d, "moved", "moved/other", "", 0));
    ck_assert(!disk_remove(d, "moved/file"));
    ck_assert(!disk_call(d, &list));
    ck_assert_mem_eq(list.names, "other\0", 7);
    free(list.names);
    ck_assert(!disk_call(d, &space) && space.length > 0);
    ck_assert_uint_eq(disk_poll(d, false), 0);
    disk_close(d);
    assert_file_is(simdisk_disk(lower), "dir/file", content, sizeof content);
    simdisk_free(lower);
}
END_TEST

START_TEST(failures_of_the_lower_disk_are_passed_on)
{
    struct simdisk *lower = disk_with_file();
    struct disk *d = overlay_open(simdisk_disk(lower));
    struct iovec iov = {content, 1};
    struct disk_op write = {.kind = DISK_WRITE,
                            .file = open_file(d, "dir/file"),
                            .iov = &iov,
                            .iov_count = 1};

    simdisk_fail(lower, DISK_READ, 1, STATUS_IO);
    ck_assert_int_eq(disk_call(d, &write), STATUS_IO);
    disk_close(d);
    d = overlay_open(simdisk_disk(lower));
    simdisk_fail(lower, DISK_LIST, 1, STATUS_IO);
    ck_assert_int_eq(on_path(d, DISK_LIST, ".", NULL), STATUS_IO);
    disk_close(d);
    simdisk_free(lower);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, contents_equal_those_of_a_disk_that_got_the_same_operations,
                        0, 30);
    tcase_add_test(tc, names_change_in_the_overlay_only);
    tcase_add_test(tc, failures_of_the_lower_disk_are_passed_on);
}
