/* SPDX-License-Identifier: Apache-2.0
 *
 * The real back ends in sandboxes, with odd descriptors, and without the page cache. */
#include "proto/base/check.h"
#include "storage/disk/disk_loan.h"
#include "storage/disk/disk_posix.h"
#include "storage/disk/disk_uring.h"
#include "tests/support/opaque_batch.h"
#include "tests/support/suite.h"
#include "tests/support/syscall_faults.h"

#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BYTES = 4 * DISK_ALIGN };

static char root[64], path[80];
static _Alignas(DISK_ALIGN) uint8_t data[BYTES], back[2 * BYTES];

/* Returns the descriptor of an empty file "f" in a new root. */
static int begin(void)
{
    int fd;

    syscall_faults_reset();
    snprintf(root, sizeof root, "/var/tmp/leat-test-disk-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
    snprintf(path, sizeof path, "%s/f", root);
    fd = open(path, O_RDWR | O_CREAT, 0600);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static void end(int fd)
{
    syscall_faults_reset();
    close(fd);
    ck_assert_int_eq(remove(path), 0);
    ck_assert_int_eq(remove(root), 0);
}

START_TEST(a_durable_write_works_where_pwritev2_is_refused)
{
    static const int errors[] = {EOPNOTSUPP, ENOSYS, EPERM};
    const int fd = begin();
    struct iovec iov = {data, BYTES};
    struct disk_op op = {
        .kind = DISK_WRITE, .file = fd, .iov = &iov, .iov_count = 1, .sync = true};
    struct disk *disk;

    ck_assert_int_eq(disk_posix_open(root, &disk), STATUS_OK);
    syscall_fail(CALL_PWRITEV2, 0, 1, errors[_i]);
    syscall_fail(CALL_FDATASYNC, 0, 0, 0);
    ck_assert_int_eq(disk_call(disk, &op), STATUS_OK);
    ck_assert_int_eq(lseek(fd, 0, SEEK_END), BYTES);
    ck_assert_uint_eq(syscall_count(CALL_FDATASYNC), 1);
    disk_close(disk);
    end(fd);
}
END_TEST

START_TEST(a_failed_listing_leaves_no_names_to_be_freed)
{
    const int fd = begin();
    struct disk_op op = {.kind = DISK_LIST, .path = "missing", .names = root};
    struct disk *disk;

    ck_assert_int_eq(disk_posix_open(root, &disk), STATUS_OK);
    ck_assert_int_eq(disk_call(disk, &op), STATUS_NOT_FOUND);
    ck_assert_ptr_null(op.names);
    disk_close(disk);
    end(fd);
}
END_TEST

START_TEST(the_size_of_the_file_system_is_told_with_its_free_space)
{
    const int fd = begin();
    struct disk_op op = {.kind = DISK_SPACE};
    struct disk *disk;

    ck_assert_int_eq(disk_posix_open(root, &disk), STATUS_OK);
    ck_assert_int_eq(disk_call(disk, &op), STATUS_OK);
    ck_assert(op.length > 0 && op.offset >= op.length);
    disk_close(disk);
    end(fd);
}
END_TEST

/* Where this machine refuses io_uring, there is nothing to test. */
START_TEST(the_root_may_get_descriptor_zero)
{
    const int fd = begin(), input = dup(0);
    struct io_uring ring;
    struct disk *disk;

    if (io_uring_queue_init(64, &ring, 0) == 0) {
        close(0);
        ck_assert_int_eq(disk_uring_open_on(&ring, root, &disk), STATUS_OK);
        disk_close(disk);
        dup2(input, 0);
    }
    close(input);
    end(fd);
}
END_TEST

/* No file system caches a hole that was never read. */
START_TEST(pages_are_present_only_once_they_were_touched)
{
    const int fd = begin();

    ck_assert_int_eq(ftruncate(fd, 64 * 1024 * 1024), 0);
    ck_assert_int_eq(pwrite(fd, data, BYTES, 0), BYTES);
    syscall_fail(CALL_CACHESTAT, 0, _i == 0 ? 0 : 100, ENOSYS);
    ck_assert(disk_pages_present(fd, 1, BYTES - 1));
    ck_assert(!disk_pages_present(fd, 32 * 1024 * 1024, BYTES));
    ck_assert(!disk_pages_present(fd, 0, 32 * 1024 * 1024));
    end(fd);
}
END_TEST

/* Where the pages cannot be evicted, it is sent from the page cache. */
START_TEST(a_loan_that_was_evicted_is_sent_once)
{
    const int fd = begin();
    struct disk_loan *loan;
    struct slice lent;
    int ends[2];

    opaque_batch_write(data, BYTES, 0);
    ck_assert_int_eq(pwrite(fd, data, BYTES, 0), BYTES);
    ck_assert_int_eq(fsync(fd), 0);
    lent = disk_loan_new(fd, 0, BYTES);
    loan = container_of(lent.buf, struct disk_loan, buf);
    loan->next_offset = loan->last_epoch = 1;
    ck_assert_int_eq(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    while (loan->position < BYTES) {
        const ssize_t n = disk_loan_send(loan, ends[0], BYTES - loan->position);

        ck_assert_int_ge(n, 0);
        loan->position += (size_t)n;
    }
    ck_assert_int_eq(read(ends[1], back, sizeof back), BYTES);
    ck_assert_mem_eq(back, data, BYTES);
    slice_release(&lent);
    close(ends[0]);
    close(ends[1]);
    end(fd);
}
END_TEST

START_TEST(a_durable_write_that_fails_is_not_tried_in_another_way)
{
    const int fd = begin();
    struct iovec iov = {data, BYTES};
    struct disk_op op = {
        .kind = DISK_WRITE, .file = fd, .iov = &iov, .iov_count = 1, .sync = true};
    struct disk *disk;

    ck_assert_int_eq(disk_posix_open(root, &disk), STATUS_OK);
    syscall_fail(CALL_PWRITEV2, 0, 1, EIO);
    ck_assert_int_eq(disk_call(disk, &op), STATUS_IO);
    disk_close(disk);
    end(fd);
}
END_TEST

START_TEST(a_loan_fails_on_a_socket_that_cannot_be_written)
{
    const int fd = begin();
    struct disk_loan *loan;
    struct slice lent;

    opaque_batch_write(data, BYTES, 0);
    ck_assert_int_eq(pwrite(fd, data, BYTES, 0), BYTES);
    lent = disk_loan_new(fd, 0, BYTES);
    loan = container_of(lent.buf, struct disk_loan, buf);
    loan->next_offset = loan->last_epoch = 1;
    ck_assert_int_eq(disk_loan_send(loan, -1, BYTES), -1);
    slice_release(&lent);
    end(fd);
}
END_TEST

START_TEST(a_look_at_the_page_cache_leaves_nothing_mapped)
{
    const int fd = begin();
    char line[512];
    FILE *maps;

    ck_assert_int_eq(pwrite(fd, data, BYTES, 0), BYTES);
    syscall_fail(CALL_CACHESTAT, 0, 1, ENOSYS);
    ck_assert(disk_pages_present(fd, 0, BYTES));
    maps = fopen("/proc/self/maps", "r");
    ck_assert_ptr_nonnull(maps);
    while (fgets(line, sizeof line, maps) != NULL)
        ck_assert_ptr_null(strstr(line, path));
    fclose(maps);
    end(fd);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_durable_write_works_where_pwritev2_is_refused, 0, 3);
    tcase_add_test(tc, a_failed_listing_leaves_no_names_to_be_freed);
    tcase_add_test(tc, the_size_of_the_file_system_is_told_with_its_free_space);
    tcase_add_test(tc, the_root_may_get_descriptor_zero);
    tcase_add_loop_test(tc, pages_are_present_only_once_they_were_touched, 0, 2);
    tcase_add_test(tc, a_loan_that_was_evicted_is_sent_once);
    tcase_add_test(tc, a_durable_write_that_fails_is_not_tried_in_another_way);
    tcase_add_test(tc, a_loan_fails_on_a_socket_that_cannot_be_written);
    tcase_add_test(tc, a_look_at_the_page_cache_leaves_nothing_mapped);
}
