/* SPDX-License-Identifier: Apache-2.0
 *
 * Loans of a real file deliver the bytes that were lent, or fail. */
#include "storage/disk/disk_files.h"
#include "storage/disk/disk_loan.h"
#include "proto/base/check.h"
#include "tests/support/opaque_batch.h"
#include "tests/support/suite.h"
#include "tests/support/syscall_faults.h"
#include "tests/support/thresholds.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { BATCH = 2 * DISK_ALIGN, BATCHES = 8, BYTES = BATCH * BATCHES };

static _Alignas(DISK_ALIGN) uint8_t data[BYTES], back[BYTES];
static int direct, cached, ends[2];

static void fill_cache(void)
{
    ck_assert_int_eq(pread(cached, back, BYTES, 0), BYTES);
}

/* A direct write also evicts the pages that it touches. */
static void write_file(void)
{
    ck_assert_int_eq(pwrite(direct, data, BYTES, 0), BYTES);
}

/* False where the file system has no O_DIRECT or keeps everything in memory. */
static bool begin(void)
{
    char path[] = "/var/tmp/leat-test-loan-XXXXXX";

    syscall_faults_reset();
    thresholds_draw(0);
    cached = mkstemp(path);
    ck_assert_int_ge(cached, 0);
    direct = open(path, O_RDWR | O_DIRECT);
    unlink(path);
    if (direct < 0)
        return false;
    for (size_t i = 0; i < BYTES; i++)
        data[i] = (uint8_t)(1 + i % 251);
    for (int64_t i = 0; i < BATCHES; i++)
        opaque_batch_write(data + i * BATCH, BATCH, i);
    write_file();
    if (disk_pages_present(cached, 0, BYTES))
        return false;
    fill_cache();
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    return true;
}

static void end(void)
{
    close(ends[0]);
    close(ends[1]);
    close(direct);
    close(cached);
}

static struct disk_loan *loan_of(const struct slice *s)
{
    return container_of(s->buf, struct disk_loan, buf);
}

static struct slice lend_batches(size_t count)
{
    struct slice s = disk_loan_new(cached, 0, count * BATCH);

    ck_assert(disk_is_lent(&s));
    loan_of(&s)->next_offset = (int64_t)count;
    loan_of(&s)->last_epoch = 1;
    return s;
}

/* Moves the rest of the loan to `back`, and releases it. False if it fails. */
static bool deliver(struct slice *s, bool through_socket)
{
    struct disk_loan *loan = loan_of(s);
    ssize_t n = 0;

    memset(back, 0, sizeof back);
    for (int calls = 0; n >= 0 && loan->position < s->len; calls++) {
        uint8_t *to = back + loan->position;
        const size_t len =
            s->len - loan->position < 5000 ? s->len - loan->position : 5000;

        ck_assert_int_lt(calls, 100000);
        n = through_socket ? disk_loan_send(loan, ends[0], len)
                           : disk_loan_read(loan, to, len);
        if (n > 0 && through_socket)
            ck_assert_int_eq(read(ends[1], to, len), n);
        loan->position += n > 0 ? (size_t)n : 0;
    }
    if (n < 0) /* for good */
        ck_assert_int_eq(disk_loan_read(loan, back, 1), -1);
    slice_release(s);
    return n >= 0;
}

START_TEST(a_truncation_revokes_only_the_loans_that_it_cuts)
{
    struct slice before, across;

    if (!begin())
        return;
    before = lend_batches(3);
    across = lend_batches(4);
    ck_assert_int_eq(disk_loans_truncate(direct, 3 * BATCH), 0);
    data[3 * BATCH + 100] ^= 1; /* another history with the same offsets */
    opaque_batch_write(data + 3 * BATCH, BATCH, 3);
    write_file();
    if (_i / 2 == 1)
        fill_cache();
    ck_assert(!deliver(&across, _i % 2));
    ck_assert(deliver(&before, _i % 2));
    ck_assert_mem_eq(back, data, 3 * BATCH);
    end();
}
END_TEST

/* The socket references the pages after the loan has ended. */
START_TEST(a_truncation_leaves_bytes_in_a_socket_unchanged)
{
    const uint64_t length = _i == 0 ? BATCH + 100 : BATCH + DISK_ALIGN;
    struct slice s;

    if (!begin())
        return;
    s = lend_batches(BATCHES);
    ck_assert_int_eq(disk_loan_send(loan_of(&s), ends[0], BYTES), BYTES);
    slice_release(&s);
    ck_assert_int_eq(disk_loans_truncate(direct, length), 0);
    ck_assert_int_eq(read(ends[1], back, BYTES), BYTES);
    ck_assert(memcmp(back, data, BYTES) == 0);
    ck_assert_int_eq(pread(direct, back, BYTES, 0), (ssize_t)length);
    ck_assert(memcmp(back, data, length) == 0);
    end();
}
END_TEST

START_TEST(only_a_failed_write_prevents_a_truncation)
{
    if (!begin())
        return;
    syscall_fail(CALL_PWRITE, 0, 1, EIO);
    ck_assert_int_eq(disk_loans_truncate(direct, 7 * BATCH), EIO);
    ck_assert_int_eq(lseek(direct, 0, SEEK_END), BYTES);
    syscall_fail(CALL_PWRITE, 0, 1, ENOSPC);
    ck_assert_int_eq(disk_loans_truncate(direct, 5 * BATCH), 0);
    syscall_fail(CALL_PWRITE, 0, 0, 0);
    syscall_fail(CALL_PREAD, 0, 1, EIO);
    ck_assert_int_eq(disk_loans_truncate(direct, BATCH + 100), 0);
    ck_assert_uint_eq(syscall_count(CALL_PWRITE), 0);
    ck_assert_int_eq(lseek(direct, 0, SEEK_END), BATCH + 100);
    end();
}
END_TEST

START_TEST(evicted_pages_are_read_again_and_sent)
{
    const unsigned refills = atomic_load(&disk_loan_refills);
    struct slice s;

    if (!begin())
        return;
    thresholds_set("storage/disk/disk_loan.c", "COPY_STEP", 3 * DISK_ALIGN);
    thresholds_set("storage/disk/disk_loan.c", "COPY_TRIES", 3);
    if (_i / 2 == 1) {
        syscall_fail(CALL_PREADV2, 0, 1000, EAGAIN);
        syscall_fail(CALL_PREAD, 0, 1, EINTR);
    }
    s = lend_batches(BATCHES);
    loan_of(&s)->position = 100;
    write_file();
    ck_assert(deliver(&s, _i % 2));
    ck_assert(memcmp(back + 100, data + 100, BYTES - 100) == 0);
    ck_assert_uint_ne(atomic_load(&disk_loan_refills), refills);
    end();
}
END_TEST

static const struct {
    size_t at;
    uint8_t mask;
} damages[] = {
    {3 * BATCH + 500, 1},
    {3 * BATCH + BATCH_AT_LENGTH + 1, 1},
    {BATCH_AT_BASE_OFFSET + 7, 1},
    {3 * BATCH + BATCH_AT_BASE_OFFSET + 7, 4},
    {3 * BATCH + BATCH_AT_LEADER_EPOCH + 3, 1},
    {7 * BATCH + BATCH_AT_LEADER_EPOCH + 3, 2},
};

START_TEST(damage_in_evicted_pages_is_not_sent)
{
    struct slice s;

    if (!begin())
        return;
    s = lend_batches(BATCHES);
    data[damages[_i].at] ^= damages[_i].mask;
    write_file();
    ck_assert(!deliver(&s, true));
    ck_assert_int_eq(read(ends[1], back, 1), -1);
    end();
}
END_TEST

START_TEST(offsets_may_be_missing_only_where_the_log_is_sparse)
{
    struct slice s;

    if (!begin())
        return;
    s = lend_batches(2);
    loan_of(&s)->next_offset = 6;
    loan_of(&s)->sparse_end = 4 + _i;
    opaque_batch_write(data + BATCH, BATCH, 5);
    write_file();
    ck_assert_int_eq(deliver(&s, false), _i == 1);
    end();
}
END_TEST

/* The pages are back when the loan is sent: read by this broker, or by another process.
 */
START_TEST(damage_in_pages_that_came_back_is_not_sent)
{
    struct slice s;

    if (!begin())
        return;
    s = lend_batches(BATCHES);
    data[500] ^= 1;
    write_file();
    disk_loans_note_eviction(-1); /* no file, no effect */
    if (_i == 0)
        ck_assert_uint_eq(disk_files_cache.holds(NULL, cached, BYTES - 1, 1), 0);
    else
        thresholds_set("storage/disk/disk_loan.c", "LOAN_TRUSTED_US", 1);
    fill_cache();
    ck_assert(!deliver(&s, true));
    end();
}
END_TEST

START_TEST(a_file_shortened_by_another_process_fails_the_loan)
{
    struct slice s;

    if (!begin())
        return;
    s = lend_batches(BATCHES);
    ck_assert_int_eq(ftruncate(direct, BATCH), 0);
    ck_assert(!deliver(&s, _i));
    end();
}
END_TEST

START_TEST(residency_is_known_without_cachestat)
{
    if (!begin())
        return;
    syscall_fail(CALL_CACHESTAT, 0, 100, ENOSYS);
    ck_assert_uint_eq(disk_files_cache.holds(NULL, cached, 100, BYTES - 100),
                      BYTES - 100);
    syscall_fail(CALL_MMAP, 0, 1, ENOMEM);
    ck_assert(!disk_pages_present(cached, 0, BYTES));
    ck_assert_int_eq(pwrite(direct, data + BATCH, DISK_ALIGN, BATCH), DISK_ALIGN);
    ck_assert(!disk_pages_present(cached, 100, BYTES - 100));
    ck_assert(!disk_pages_present(cached, BATCH - 1, 2));
    end();
}
END_TEST

START_TEST(loans_share_descriptors_within_a_budget)
{
    enum { LIMIT = 64, FILES = LIMIT / 16 };
    struct slice all[FILES + 1], many[2 * LIMIT];
    struct rlimit before, low;

    if (!begin())
        return;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    low = (struct rlimit){LIMIT, before.rlim_max};
    if (_i == 0)
        ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &low), 0);
    else
        thresholds_set("storage/disk/disk_loan.c", "LENT_FILES_MAX", FILES);
    for (size_t i = 0; i < 2 * LIMIT; i++) {
        many[i] = lend_batches(1);
        ck_assert_int_eq(loan_of(&many[i])->fd, loan_of(&many[0])->fd);
    }
    for (size_t i = 1; i <= FILES; i++) {
        char path[] = "/var/tmp/leat-test-loan-XXXXXX";
        const int fd = mkstemp(path);

        unlink(path);
        all[i] = disk_loan_new(fd, 0, 1);
        ck_assert_int_eq(all[i].buf != NULL, i < FILES);
        if (i == FILES) {
            for (size_t j = 0; j < 2 * LIMIT; j++)
                slice_release(&many[j]);
            all[i] = disk_loan_new(fd, 0, 1);
            ck_assert_ptr_nonnull(all[i].buf);
        }
        close(fd);
    }
    for (size_t i = 1; i <= FILES; i++)
        slice_release(&all[i]);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    end();
}
END_TEST

START_TEST(nothing_is_lent_without_a_descriptor)
{
    enum { LIMIT = 32 };
    struct rlimit before, low;
    int taken[LIMIT], count = 0;

    if (!begin())
        return;
    ck_assert_ptr_null(disk_loan_new(-1, 0, 1).buf);
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    low = (struct rlimit){LIMIT, before.rlim_max};
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &low), 0);
    while ((taken[count] = dup(cached)) >= 0)
        count++;
    ck_assert_ptr_null(disk_loan_new(cached, 0, 1).buf);
    while (count > 0)
        close(taken[--count]);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    end();
}
END_TEST

START_TEST(a_full_socket_takes_nothing_and_the_loan_stays_valid)
{
    struct slice s;

    if (!begin())
        return;
    s = lend_batches(BATCHES);
    while (write(ends[0], data, BYTES) > 0)
        continue;
    ck_assert_int_eq(disk_loan_send(loan_of(&s), ends[0], BYTES), 0);
    while (read(ends[1], back, BYTES) > 0)
        continue;
    ck_assert(deliver(&s, true));
    ck_assert_mem_eq(back, data, BYTES);
    end();
}
END_TEST

START_TEST(a_read_error_fails_the_loan_but_an_interruption_does_not)
{
    struct slice s;

    if (!begin())
        return;
    s = lend_batches(1);
    write_file();
    syscall_fail(CALL_PREADV2, 0, 1, EOPNOTSUPP);
    syscall_fail(CALL_PREAD, 0, 1, _i == 0 ? EIO : EINTR);
    ck_assert_int_eq(disk_loan_read(loan_of(&s), back, BATCH), _i == 0 ? -1 : 0);
    slice_release(&s);
    end();
}
END_TEST

/* The sender reads nothing into the cache here. The counter makes readers check again. */
START_TEST(only_damage_in_cached_pages_invalidates_earlier_checks)
{
    const unsigned refills = atomic_load(&disk_loan_refills);
    const bool is_damaged = _i == 1;
    struct slice s;

    if (!begin())
        return;
    s = lend_batches(BATCHES);
    data[500] ^= is_damaged;
    write_file();
    disk_loans_note_eviction(cached);
    fill_cache();
    ck_assert_int_eq(deliver(&s, false), !is_damaged);
    ck_assert_uint_eq(atomic_load(&disk_loan_refills) - refills, is_damaged);
    end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_truncation_revokes_only_the_loans_that_it_cuts, 0, 4);
    tcase_add_loop_test(tc, a_truncation_leaves_bytes_in_a_socket_unchanged, 0, 2);
    tcase_add_test(tc, only_a_failed_write_prevents_a_truncation);
    tcase_add_loop_test(tc, evicted_pages_are_read_again_and_sent, 0, 4);
    tcase_add_loop_test(tc, damage_in_evicted_pages_is_not_sent, 0,
                        sizeof damages / sizeof *damages);
    tcase_add_loop_test(tc, offsets_may_be_missing_only_where_the_log_is_sparse, 0, 2);
    tcase_add_loop_test(tc, damage_in_pages_that_came_back_is_not_sent, 0, 2);
    tcase_add_loop_test(tc, a_file_shortened_by_another_process_fails_the_loan, 0, 2);
    tcase_add_test(tc, residency_is_known_without_cachestat);
    tcase_add_loop_test(tc, loans_share_descriptors_within_a_budget, 0, 2);
    tcase_add_test(tc, nothing_is_lent_without_a_descriptor);
    tcase_add_test(tc, a_full_socket_takes_nothing_and_the_loan_stays_valid);
    tcase_add_loop_test(tc, a_read_error_fails_the_loan_but_an_interruption_does_not, 0,
                        2);
    tcase_add_loop_test(tc, only_damage_in_cached_pages_invalidates_earlier_checks, 0, 2);
}
