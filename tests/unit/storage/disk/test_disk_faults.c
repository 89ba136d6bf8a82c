/* SPDX-License-Identifier: Apache-2.0
 *
 * The real back ends when system calls fail, are interrupted or move too little. */
#include "storage/disk/disk_posix.h"
#include "storage/disk/disk_uring.h"
#include "tests/support/suite.h"
#include "tests/support/syscall_faults.h"

#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { POSIX, URING, KINDS };
enum { BYTES = 6 * DISK_ALIGN, HALF = BYTES / 2 };

static char root[64];
static struct disk *disk;
static disk_file file;
static _Alignas(DISK_ALIGN) uint8_t data[BYTES], back[BYTES];

static enum status call(struct disk_op op)
{
    return disk_call(disk, &op);
}

/* Where this machine refuses io_uring, the plain back end runs twice. */
static void begin(int kind, unsigned flags)
{
    struct disk_op open = {.kind = DISK_OPEN, .path = "f", .flags = DISK_CREATE | flags};

    syscall_faults_reset();
    snprintf(root, sizeof root, "/var/tmp/leat-test-disk-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
    if (kind == POSIX || disk_uring_open(root, &disk) == STATUS_UNSUPPORTED_VERSION)
        ck_assert_int_eq(disk_posix_open(root, &disk), STATUS_OK);
    ck_assert_int_eq(disk_call(disk, &open), STATUS_OK);
    file = open.file;
    for (size_t i = 0; i < BYTES; i++)
        data[i] = (uint8_t)(i * 7 + i / 251);
    memset(back, 0, sizeof back);
}

static void end(void)
{
    syscall_faults_reset();
    ck_assert_int_eq(call((struct disk_op){.kind = DISK_CLOSE, .file = file}), STATUS_OK);
    ck_assert_int_eq(disk_remove(disk, "f"), STATUS_OK);
    disk_close(disk);
    ck_assert(!disk_uring_is_in_use(root));
    ck_assert_int_eq(remove(root), 0);
}

/* The caller's offset and vector must come back unchanged. */
static enum status transfer(enum disk_kind kind, bool sync, size_t *bytes)
{
    uint8_t *memory = kind == DISK_READ ? back : data;
    struct iovec iov[2] = {{memory, HALF}, {memory + HALF, HALF}};
    struct disk_op op = {
        .kind = kind, .file = file, .iov = iov, .iov_count = 2, .sync = sync};
    const enum status st = disk_call(disk, &op);

    ck_assert_uint_eq(op.offset, 0);
    ck_assert_uint_eq(op.iov_count, 2);
    ck_assert(iov[0].iov_base == memory && iov[0].iov_len == HALF);
    ck_assert(iov[1].iov_base == memory + HALF && iov[1].iov_len == HALF);
    *bytes = op.bytes;
    return st;
}

static void write_and_read_back(bool sync)
{
    size_t bytes;

    ck_assert_int_eq(transfer(DISK_WRITE, sync, &bytes), STATUS_OK);
    ck_assert_uint_eq(bytes, BYTES);
    ck_assert_int_eq(transfer(DISK_READ, false, &bytes), STATUS_OK);
    ck_assert_uint_eq(bytes, BYTES);
    ck_assert_mem_eq(back, data, BYTES);
}

static int count_open_descriptors(void)
{
    int count = 0;

    for (int fd = 0; fd < 256; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

START_TEST(a_listing_that_fails_anywhere_is_an_error)
{
    struct disk_op list = {.kind = DISK_LIST, .path = "."};
    int open_before;

    begin(_i, 0);
    open_before = count_open_descriptors();
    for (unsigned skip = 0; skip < 8; skip++) { /* ".", "..", "f" and the end */
        syscall_fail(CALL_READDIR, skip / 2, 1, skip % 2 ? EIO : ENOENT);
        ck_assert_int_eq(disk_call(disk, &list), STATUS_IO);
        ck_assert_ptr_null(list.names);
    }
    syscall_fail(CALL_FDOPENDIR, 0, 1, ENOMEM);
    ck_assert_int_eq(disk_call(disk, &list), STATUS_NO_MEMORY);
    ck_assert_int_eq(count_open_descriptors(), open_before);
    syscall_fail(CALL_READDIR, 3, 1, EINTR);
    ck_assert_int_eq(disk_call(disk, &list), STATUS_OK);
    ck_assert_mem_eq(list.names, "f\0", 3);
    free(list.names);
    end();
}
END_TEST

START_TEST(short_transfers_are_completed)
{
    const bool direct = _i / KINDS == 1;

    begin(_i % KINDS, direct ? DISK_DIRECT : 0);
    syscall_shorten(direct ? 2 * DISK_ALIGN : 5000);
    write_and_read_back(direct);
    end();
}
END_TEST

START_TEST(a_read_ends_where_the_file_does)
{
    const uint64_t lengths[] = {BYTES - 1, HALF, HALF - 100, DISK_ALIGN, 0};
    size_t bytes;

    begin(_i, DISK_DIRECT);
    write_and_read_back(false);
    for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
        ck_assert_int_eq(call((struct disk_op){
                             .kind = DISK_TRUNCATE, .file = file, .offset = lengths[i]}),
                         STATUS_OK);
        ck_assert_int_eq(transfer(DISK_READ, false, &bytes), STATUS_OK);
        ck_assert_uint_eq(bytes, lengths[i]);
    }
    end();
}
END_TEST

START_TEST(a_write_without_progress_fails)
{
    size_t bytes;

    begin(_i, 0);
    syscall_shorten(0);
    ck_assert_int_eq(transfer(DISK_WRITE, false, &bytes), STATUS_IO);
    end();
}
END_TEST

static const struct {
    enum faulty_call call;
    enum disk_kind kind;
    const char *path, *said;
} operations[] = {
    {CALL_OPENAT, DISK_OPEN, "f", "cannot open f: "},
    {CALL_OPENAT, DISK_LIST, ".", "cannot list .: "},
    {CALL_PREADV, DISK_READ, NULL, "cannot read /"},
    {CALL_PWRITEV, DISK_WRITE, NULL, "cannot write /"},
    {CALL_FSYNC, DISK_SYNC, NULL, "cannot sync /"},
    {CALL_FALLOCATE, DISK_ALLOCATE, NULL, "cannot reserve room in /"},
    {CALL_FTRUNCATE, DISK_TRUNCATE, NULL, "cannot cut /"},
    {CALL_FSTAT, DISK_TRUNCATE, NULL, "cannot cut /"},
    {CALL_FSTATVFS, DISK_SPACE, NULL, "cannot ask for the free space of "},
};

START_TEST(an_interrupted_call_is_repeated_and_a_failed_one_reported)
{
    struct iovec iov = {data, BYTES};
    struct disk_op op;

    begin(POSIX, 0);
    op = (struct disk_op){.kind = operations[_i].kind,
                          .path = operations[_i].path,
                          .file = file,
                          .length = BYTES,
                          .iov = &iov,
                          .iov_count = 1};
    syscall_fail(operations[_i].call, 0, 1, EIO);
    ck_assert_int_eq(call(op), STATUS_IO);
    ck_assert_ptr_nonnull(strstr(disk_why(disk, STATUS_IO), operations[_i].said));
    syscall_fail(operations[_i].call, 0, 1, EDQUOT);
    ck_assert_int_eq(call(op), STATUS_NO_SPACE);
    ck_assert_ptr_nonnull(strstr(disk_why(disk, STATUS_NO_SPACE), strerror(EDQUOT)));
    syscall_fail(operations[_i].call, 0, 1, ENOENT);
    ck_assert_int_eq(call(op), op.path != NULL ? STATUS_NOT_FOUND : STATUS_IO);
    syscall_fail(operations[_i].call, 0, 2, EINTR);
    ck_assert_int_eq(disk_call(disk, &op), STATUS_OK);
    ck_assert_uint_eq(syscall_count(operations[_i].call), 3);
    /* Neither a missing file nor a success replaces the last failure. */
    ck_assert_ptr_nonnull(
        strstr(disk_why(disk, STATUS_IO), strerror(op.path != NULL ? EDQUOT : ENOENT)));
    if (op.kind == DISK_OPEN)
        close(op.file);
    free(op.names);
    end();
}
END_TEST

START_TEST(failures_on_paths_name_the_operation)
{
    static const struct {
        enum disk_kind kind;
        const char *said;
    } cases[] = {{DISK_STAT, "cannot look at f/x: "},
                 {DISK_MAKE_DIR, "cannot make the directory f/x: "},
                 {DISK_RENAME, "cannot rename f/x: "},
                 {DISK_LINK, "cannot link f/x: "},
                 {DISK_REMOVE, "cannot remove f/x: "}};

    begin(_i, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_int_eq(
            call((struct disk_op){.kind = cases[i].kind, .path = "f/x", .path2 = "g"}),
            STATUS_IO);
        ck_assert_ptr_nonnull(strstr(disk_why(disk, STATUS_IO), cases[i].said));
    }
    end();
}
END_TEST

START_TEST(a_durable_write_syncs_where_the_flag_is_unknown)
{
    size_t bytes;

    begin(POSIX, 0);
    syscall_fail(CALL_PWRITEV2, 0, 2, ENOSYS);
    syscall_fail(CALL_FDATASYNC, 0, 1, EINTR);
    write_and_read_back(true);
    ck_assert_uint_eq(syscall_count(CALL_FDATASYNC), 2);
    syscall_fail(CALL_FDATASYNC, 0, 1, EIO);
    ck_assert_int_eq(transfer(DISK_WRITE, true, &bytes), STATUS_IO);
    end();
}
END_TEST

START_TEST(optional_features_may_be_missing)
{
    struct disk_op open = {.kind = DISK_OPEN,
                           .path = "g",
                           .flags = DISK_CREATE | DISK_EXCLUSIVE | DISK_DIRECT};
    struct disk_op stat = {.kind = DISK_STAT, .path = "f"};

    begin(POSIX, 0);
    syscall_fail(CALL_DIRECT_OPEN, 0, 1, EINVAL);
    ck_assert_int_eq(disk_call(disk, &open), STATUS_OK);
    ck_assert(!open.direct);
    close(open.file);
    ck_assert_int_eq(call(open), STATUS_EXISTS);
    ck_assert_int_eq(disk_remove(disk, "g"), STATUS_OK);
    syscall_fail(CALL_FALLOCATE, 0, 1, EOPNOTSUPP);
    ck_assert_int_eq(
        call((struct disk_op){.kind = DISK_ALLOCATE, .file = file, .length = BYTES}),
        STATUS_OK);
    syscall_fail(CALL_STATX, 0, 1, ENOSYS);
    ck_assert_int_eq(disk_call(disk, &stat), STATUS_OK);
    ck_assert_int_eq(stat.made_ms, -1);
    ck_assert_int_gt(stat.written_ms, 0);
    end();
}
END_TEST

static void mark_done(struct disk_op *op)
{
    op->file = DISK_NO_FILE;
}

/* A second close could hit a file that another thread has just opened. */
START_TEST(a_close_is_never_repeated)
{
    begin(_i, 0);
    for (int interrupted = 0; interrupted < 2; interrupted++) {
        struct disk_op op = {.kind = DISK_CLOSE, .file = dup(file), .done = mark_done};

        syscall_fail(CALL_CLOSE, 0, 1, interrupted ? EINTR : ENOMEM);
        disk_submit(disk, &op);
        while (op.file != DISK_NO_FILE)
            disk_poll(disk, true);
        ck_assert_int_eq(op.status, interrupted ? STATUS_OK : STATUS_NO_MEMORY);
        ck_assert_uint_eq(syscall_count(CALL_CLOSE), 1);
    }
    end();
}
END_TEST

START_TEST(a_ring_repeats_interrupted_operations)
{
    size_t bytes;

    begin(URING, 0);
    if (strcmp(disk->kind, "io_uring") == 0) {
        syscall_fail(CALL_RING_RESULT, 0, 2, _i == 0 ? EINTR : EAGAIN);
        write_and_read_back(false);
        ck_assert_uint_eq(syscall_count(CALL_RING_RESULT), 4);
        syscall_fail(CALL_RING_RESULT, 0, 1, EIO);
        ck_assert_int_eq(transfer(DISK_READ, false, &bytes), STATUS_IO);
        syscall_fail(CALL_RING_RESULT, 0, 2, ECANCELED); /* no worker thread */
        write_and_read_back(false);
    }
    end();
}
END_TEST

START_TEST(a_directory_is_in_use_while_its_ring_is_open)
{
    ck_assert(!disk_uring_is_in_use("/no/such/directory"));
    begin(URING, 0);
    ck_assert_int_eq(disk_uring_is_in_use(root), strcmp(disk->kind, "io_uring") == 0);
    end();
}
END_TEST

/* An event loop polls only when the descriptor is readable. More operations than a ring
 * holds, and a submission that is refused, must not leave any waiting unseen. */
START_TEST(the_descriptor_announces_every_completion)
{
    enum { COUNT = 3000 };
    static struct disk_op ops[COUNT];
    struct pollfd p = {.events = POLLIN};

    begin(_i % KINDS, 0);
    p.fd = strcmp(disk->kind, "posix") == 0 ? disk_posix_fd(disk) : disk_uring_fd(disk);
    syscall_fail(CALL_RING_SUBMIT, 0, (unsigned)_i / KINDS, EAGAIN);
    for (size_t i = 0; i < COUNT; i++) {
        ops[i] = (struct disk_op){.kind = DISK_SPACE, .done = mark_done};
        disk_submit(disk, &ops[i]);
    }
    for (size_t done = disk_poll(disk, false); done < COUNT;
         done += disk_poll(disk, false))
        ck_assert_int_eq(poll(&p, 1, 120000), 1);
    for (size_t i = 0; i < COUNT; i++)
        ck_assert_int_eq(ops[i].file, DISK_NO_FILE);
    end();
}
END_TEST

START_TEST(helpers_report_a_failed_close_or_read)
{
    uint8_t *content = NULL;
    size_t len;

    begin(POSIX, 0);
    write_and_read_back(false);
    ck_assert_int_eq(disk_replace(disk, "none", "none/f", "new", 3), STATUS_NOT_FOUND);
    ck_assert_int_eq(disk_sync_dir(disk, "none"), STATUS_NOT_FOUND);
    syscall_fail(CALL_CLOSE, 0, 3, EIO);
    ck_assert_int_eq(disk_read_all(disk, "f", BYTES, &content, &len), STATUS_IO);
    ck_assert_int_eq(disk_sync_dir(disk, "."), STATUS_IO);
    ck_assert_int_eq(disk_replace(disk, ".", "f", "new", 3), STATUS_IO);
    ck_assert_ptr_nonnull(strstr(disk_why(disk, STATUS_IO), "cannot close"));
    ck_assert_int_eq(disk_remove(disk, "f.tmp"), STATUS_OK);
    syscall_fail(CALL_PREADV, 0, 1, EIO);
    ck_assert_int_eq(disk_read_all(disk, "f", BYTES, &content, &len), STATUS_IO);
    ck_assert_ptr_null(content);
    ck_assert_int_eq(disk_read_all(disk, "f", BYTES, &content, &len), STATUS_OK);
    ck_assert_uint_eq(len, BYTES);
    free(content);
    end();
}
END_TEST

START_TEST(a_disk_that_cannot_be_opened_leaks_nothing)
{
    const int open_before = count_open_descriptors();
    enum status st;

    syscall_faults_reset();
    ck_assert_int_eq(disk_posix_open("/var/tmp/leat-test-none/x", &disk),
                     STATUS_NOT_FOUND);
    st = disk_uring_open("/var/tmp/leat-test-none/x", &disk);
    ck_assert(st == STATUS_NOT_FOUND || st == STATUS_UNSUPPORTED_VERSION);
    syscall_fail(CALL_EVENTFD, 0, 1, EMFILE);
    ck_assert_int_eq(disk_posix_open(".", &disk), STATUS_NO_FILES);
    syscall_fail(CALL_PTHREAD_CREATE, 0, 1, EAGAIN);
    ck_assert_int_eq(disk_posix_open(".", &disk), STATUS_NO_MEMORY);
    syscall_fail(CALL_RING_SETUP, 0, 2, EPERM);
    ck_assert_int_eq(disk_uring_open(".", &disk), STATUS_UNSUPPORTED_VERSION);
    syscall_fail(CALL_RING_SUBMIT, 2, 1, EAGAIN);
    ck_assert_int_eq(disk_uring_open(".", &disk), STATUS_UNSUPPORTED_VERSION);
    ck_assert_int_eq(count_open_descriptors(), open_before);
}
END_TEST

START_TEST(a_kernel_without_the_newer_ring_flags_gets_a_ring)
{
    syscall_faults_reset();
    if (disk_uring_open(".", &disk) == STATUS_UNSUPPORTED_VERSION)
        return;
    disk_close(disk);
    syscall_fail(CALL_RING_SETUP, 0, 1, EINVAL);
    ck_assert_int_eq(disk_uring_open(".", &disk), STATUS_OK);
    ck_assert_int_ge(fcntl(disk_uring_fd(disk), F_GETFD), 0);
    ck_assert_int_eq(call((struct disk_op){.kind = DISK_SPACE}), STATUS_OK);
    disk_close(disk);
}
END_TEST

START_TEST(a_closed_disk_leaves_no_descriptor)
{
    const int open_before = count_open_descriptors();

    begin(_i, 0);
    write_and_read_back(false);
    end();
    ck_assert_int_eq(count_open_descriptors(), open_before);
}
END_TEST

START_TEST(a_file_is_opened_only_as_its_flags_say)
{
    static const struct {
        const char *path;
        unsigned flags;
        enum status status;
        int access;
    } cases[] = {
        {"missing", 0, STATUS_NOT_FOUND, 0},
        {"missing", DISK_READ_ONLY | DISK_DIRECT, STATUS_NOT_FOUND, 0},
        {"f", DISK_CREATE | DISK_EXCLUSIVE, STATUS_EXISTS, 0},
        {"f", DISK_DIRECTORY, STATUS_IO, 0},
        {"f", DISK_CREATE, STATUS_OK, O_RDWR},
        {"f", DISK_READ_ONLY, STATUS_OK, O_RDONLY},
        {"f", DISK_DIRECT, STATUS_OK, O_RDWR},
        {".", DISK_DIRECTORY, STATUS_OK, O_RDONLY},
    };

    begin(_i, 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct disk_op op = {
            .kind = DISK_OPEN, .path = cases[i].path, .flags = cases[i].flags};

        ck_assert_int_eq(disk_call(disk, &op), cases[i].status);
        if (op.status != STATUS_OK)
            continue;
        ck_assert_int_eq(fcntl(op.file, F_GETFL) & (O_ACCMODE | O_DIRECT),
                         cases[i].access | (op.direct ? O_DIRECT : 0));
        ck_assert_int_eq(fcntl(op.file, F_GETFD), FD_CLOEXEC);
        close(op.file);
    }
    end();
}
END_TEST

START_TEST(a_reused_operation_keeps_no_earlier_result)
{
    struct iovec iov = {data, BYTES};
    struct disk_op op = {
        .kind = DISK_WRITE, .file = DISK_NO_FILE, .iov = &iov, .iov_count = 1};

    begin(_i, 0);
    ck_assert_int_eq(disk_call(disk, &op), STATUS_IO);
    op.file = file;
    for (; op.offset < 2 * BYTES; op.offset += BYTES) {
        ck_assert_int_eq(disk_call(disk, &op), STATUS_OK);
        ck_assert_uint_eq(op.bytes, BYTES);
    }
    ck_assert_int_eq(lseek(file, 0, SEEK_END), 2 * BYTES);
    op.kind = DISK_SYNC;
    ck_assert_int_eq(disk_call(disk, &op), STATUS_OK);
    ck_assert_uint_eq(op.bytes, 0);
    end();
}
END_TEST

/* The fallback to system calls gives the same results, but blocks the shard. */
START_TEST(a_ring_makes_no_blocking_call_and_submits_nothing_when_idle)
{
    struct io_uring_probe *probe = io_uring_get_probe();

    begin(URING, 0);
    if (strcmp(disk->kind, "io_uring") == 0 && probe != NULL &&
        io_uring_opcode_supported(probe, IORING_OP_FALLOCATE)) {
        write_and_read_back(true);
        ck_assert_int_eq(
            call((struct disk_op){.kind = DISK_ALLOCATE, .file = file, .length = BYTES}),
            STATUS_OK);
        ck_assert_int_eq(call((struct disk_op){.kind = DISK_SYNC, .file = file}),
                         STATUS_OK);
        for (enum faulty_call c = CALL_PREAD; c <= CALL_FALLOCATE; c++)
            ck_assert_uint_eq(syscall_count(c), 0);
        syscall_faults_reset();
        ck_assert_uint_eq(disk_poll(disk, false), 0);
        ck_assert_uint_eq(syscall_count(CALL_RING_SUBMIT), 0);
    }
    io_uring_free_probe(probe);
    end();
}
END_TEST

/* A signal that the disk's thread does not block would end this process. SIGTERM and
 * SIGINT are left out: libcheck would forward them to the whole process group. */
START_TEST(signals_are_left_to_the_thread_that_opened_the_disk)
{
    static const int signals[] = {SIGHUP, SIGQUIT, SIGPIPE, SIGUSR1, SIGUSR2};
    sigset_t all, original, after_open;

    sigemptyset(&all);
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        sigaddset(&all, signals[i]);
    pthread_sigmask(SIG_UNBLOCK, &all, &original);
    begin(POSIX, 0);
    pthread_sigmask(SIG_BLOCK, &all, &after_open);
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) {
        ck_assert(!sigismember(&after_open, signals[i]));
        ck_assert_int_eq(kill(getpid(), signals[i]), 0);
        ck_assert_int_eq(call((struct disk_op){.kind = DISK_SPACE}), STATUS_OK);
        ck_assert_int_eq(sigtimedwait(&all, NULL, &(struct timespec){0}), signals[i]);
    }
    pthread_sigmask(SIG_SETMASK, &original, NULL);
    end();
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_listing_that_fails_anywhere_is_an_error, 0, KINDS);
    tcase_add_loop_test(tc, short_transfers_are_completed, 0, 2 * KINDS);
    tcase_add_loop_test(tc, a_read_ends_where_the_file_does, 0, KINDS);
    tcase_add_loop_test(tc, a_write_without_progress_fails, 0, KINDS);
    tcase_add_loop_test(tc, an_interrupted_call_is_repeated_and_a_failed_one_reported, 0,
                        sizeof operations / sizeof *operations);
    tcase_add_loop_test(tc, failures_on_paths_name_the_operation, 0, KINDS);
    tcase_add_test(tc, a_durable_write_syncs_where_the_flag_is_unknown);
    tcase_add_test(tc, optional_features_may_be_missing);
    tcase_add_loop_test(tc, a_close_is_never_repeated, 0, KINDS);
    tcase_add_loop_test(tc, a_ring_repeats_interrupted_operations, 0, 2);
    tcase_add_test(tc, a_directory_is_in_use_while_its_ring_is_open);
    tcase_add_loop_test(tc, the_descriptor_announces_every_completion, 0, 2 * KINDS);
    tcase_add_test(tc, helpers_report_a_failed_close_or_read);
    tcase_add_test(tc, a_disk_that_cannot_be_opened_leaks_nothing);
    tcase_add_test(tc, a_kernel_without_the_newer_ring_flags_gets_a_ring);
    tcase_add_loop_test(tc, a_closed_disk_leaves_no_descriptor, 0, KINDS);
    tcase_add_loop_test(tc, a_file_is_opened_only_as_its_flags_say, 0, KINDS);
    tcase_add_loop_test(tc, a_reused_operation_keeps_no_earlier_result, 0, KINDS);
    tcase_add_test(tc, a_ring_makes_no_blocking_call_and_submits_nothing_when_idle);
    tcase_add_test(tc, signals_are_left_to_the_thread_that_opened_the_disk);
}
