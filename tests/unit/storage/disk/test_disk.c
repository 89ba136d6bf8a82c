/* SPDX-License-Identifier: Apache-2.0
 *
 * One behaviour behind one port: the same stories on io_uring, on plain system calls and
 * on the simulated disk. */
#include "proto/base/check.h"
#include "storage/disk/disk_posix.h"
#include "storage/disk/disk_uring.h"
#include "tests/support/simdisk.h"
#include "tests/support/suite.h"

#include <liburing.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

struct scene {
    struct disk *disk;
    struct simdisk *sim; /* NULL: a real one */
    char root[64];
};

/* The last ones are rings that refuse an operation each, as those of older kernels do. */
enum { POSIX, SIMULATED, URING, KINDS = URING + 6 };

static const enum io_uring_op ring_ops[] = {
    IORING_OP_READV,     IORING_OP_WRITEV,   IORING_OP_FSYNC,
    IORING_OP_FALLOCATE, IORING_OP_UNLINKAT, IORING_OP_NOP,
};

/* A ring that carries out all operations but one. */
static enum status open_restricted(const char *root, enum io_uring_op refused,
                                   struct disk **out)
{
    struct io_uring_params params = {
        .flags = IORING_SETUP_CQSIZE | IORING_SETUP_R_DISABLED, .cq_entries = 2048};
    struct io_uring_restriction allowed[5];
    struct io_uring ring;
    unsigned count = 0;

    if (io_uring_queue_init_params(256, &ring, &params) != 0)
        return STATUS_UNSUPPORTED_VERSION;
    for (size_t i = 0; i < sizeof ring_ops / sizeof *ring_ops; i++)
        if (ring_ops[i] != refused)
            allowed[count++] = (struct io_uring_restriction){
                .opcode = IORING_RESTRICTION_SQE_OP, .sqe_op = (uint8_t)ring_ops[i]};
    /* Not every liburing exports what it declares for these two. */
    ck_assert_int_eq(syscall(SYS_io_uring_register, ring.ring_fd,
                             IORING_REGISTER_RESTRICTIONS, allowed, count),
                     0);
    ck_assert_int_eq(
        syscall(SYS_io_uring_register, ring.ring_fd, IORING_REGISTER_ENABLE_RINGS, 0, 0),
        0);
    return disk_uring_open_on(&ring, root, out);
}

/* False where this machine refuses io_uring. */
static bool begin(struct scene *s, int kind)
{
    enum status st = STATUS_OK;

    *s = (struct scene){0};
    if (kind == SIMULATED) {
        s->sim = simdisk_new(&(struct simdisk_options){.seed = 1});
        s->disk = simdisk_disk(s->sim);
        return true;
    }
    snprintf(s->root, sizeof s->root, "/var/tmp/leat-test-disk-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(s->root));
    if (kind == POSIX)
        st = disk_posix_open(s->root, &s->disk);
    else if (kind == URING)
        st = disk_uring_open(s->root, &s->disk);
    else
        st = open_restricted(s->root, ring_ops[kind - URING - 1], &s->disk);
    if (st == STATUS_UNSUPPORTED_VERSION) {
        printf("io_uring is refused here: not tested\n");
        remove(s->root);
        return false;
    }
    ck_assert_int_eq(st, STATUS_OK);
    return true;
}

static void end(struct scene *s)
{
    disk_close(s->disk);
    if (s->sim != NULL)
        simdisk_free(s->sim);
    else
        ck_assert_int_eq(remove(s->root), 0);
}

static enum status call(struct scene *s, struct disk_op op)
{
    return disk_call(s->disk, &op);
}

static disk_file open_file(struct scene *s, const char *path, unsigned flags)
{
    struct disk_op op = {.kind = DISK_OPEN, .path = path, .flags = flags};

    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    return op.file;
}

static void close_file(struct scene *s, disk_file file)
{
    ck_assert_int_eq(call(s, (struct disk_op){.kind = DISK_CLOSE, .file = file}),
                     STATUS_OK);
}

static void write_at(struct scene *s, disk_file file, uint64_t offset, void *data,
                     size_t len, bool sync)
{
    struct iovec iov[2] = {{data, len / 2}, {(char *)data + len / 2, len - len / 2}};
    struct disk_op op = {.kind = DISK_WRITE,
                         .file = file,
                         .offset = offset,
                         .iov = iov,
                         .iov_count = 2,
                         .sync = sync};

    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    ck_assert_uint_eq(op.bytes, len);
}

static size_t read_at(struct scene *s, disk_file file, uint64_t offset, void *data,
                      size_t len)
{
    struct iovec iov = {data, len};
    struct disk_op op = {
        .kind = DISK_READ, .file = file, .offset = offset, .iov = &iov, .iov_count = 1};

    ck_assert_int_eq(disk_call(s->disk, &op), STATUS_OK);
    return op.bytes;
}

static enum status remove_path(struct scene *s, const char *path)
{
    return call(s, (struct disk_op){.kind = DISK_REMOVE, .path = path});
}

/* What is written at a place is read there; reading ends at the end of the file. */
START_TEST(written_bytes_are_read_back)
{
    struct scene s;
    char text[] = "a channel cut to carry a stream", back[64] = {0};
    disk_file file;

    if (!begin(&s, _i))
        return;
    file = open_file(&s, "file", DISK_CREATE | DISK_EXCLUSIVE);
    write_at(&s, file, 5, text, sizeof text, false);
    ck_assert_uint_eq(read_at(&s, file, 5, back, sizeof back), sizeof text);
    ck_assert_str_eq(back, text);
    ck_assert_uint_eq(read_at(&s, file, 5 + sizeof text, back, 10), 0);
    ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_SYNC, .file = file}),
                     STATUS_OK);
    close_file(&s, file);
    ck_assert_int_eq(remove_path(&s, "file"), STATUS_OK);
    end(&s);
}
END_TEST

START_TEST(a_durable_write_outlasts_an_earlier_truncation)
{
    struct scene s;
    char text[] = "0123456789", back[sizeof text];

    ck_assert(begin(&s, SIMULATED));
    for (int round = 0; round < 16; round++) {
        disk_file file = open_file(&s, "file", DISK_CREATE);

        ck_assert_int_eq(disk_sync_dir(s.disk, "."), STATUS_OK);
        ck_assert_int_eq(
            call(&s, (struct disk_op){.kind = DISK_TRUNCATE, .file = file, .offset = 4}),
            STATUS_OK);
        write_at(&s, file, 0, text, sizeof text, true);
        simdisk_crash(s.sim, SIMDISK_POWER);
        file = open_file(&s, "file", 0);
        ck_assert_uint_eq(read_at(&s, file, 0, back, sizeof back), sizeof text);
        close_file(&s, file);
    }
    end(&s);
}
END_TEST

/* Direct files take aligned blocks, durable one by one, and can be preallocated and cut.
 */
START_TEST(direct_files_take_aligned_blocks)
{
    struct scene s;
    struct disk_op stat = {.kind = DISK_STAT, .path = "direct"};
    void *block = NULL, *back = NULL;
    disk_file file;

    if (!begin(&s, _i))
        return;
    ck_assert_int_eq(posix_memalign(&block, DISK_ALIGN, 2 * DISK_ALIGN), 0);
    ck_assert_int_eq(posix_memalign(&back, DISK_ALIGN, 4 * DISK_ALIGN), 0);
    memset(block, 'x', 2 * DISK_ALIGN);
    file = open_file(&s, "direct", DISK_CREATE | DISK_DIRECT);
    ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_ALLOCATE,
                                               .file = file,
                                               .length = 8 * DISK_ALIGN}),
                     STATUS_OK);
    write_at(&s, file, DISK_ALIGN, block, 2 * DISK_ALIGN, true);
    ck_assert_uint_eq(read_at(&s, file, 0, back, 4 * DISK_ALIGN), 4 * DISK_ALIGN);
    ck_assert_int_eq(((char *)back)[0], 0);
    ck_assert_mem_eq((char *)back + DISK_ALIGN, block, 2 * DISK_ALIGN);
    ck_assert_int_eq(disk_call(s.disk, &stat), STATUS_OK);
    ck_assert_uint_eq(stat.length, 8 * DISK_ALIGN);
    ck_assert_int_eq(
        call(&s, (struct disk_op){.kind = DISK_TRUNCATE, .file = file, .offset = 5000}),
        STATUS_OK);
    ck_assert_int_eq(disk_call(s.disk, &stat), STATUS_OK);
    ck_assert_uint_eq(stat.length, 5000);
    close_file(&s, file);
    ck_assert_int_eq(remove_path(&s, "direct"), STATUS_OK);
    free(block);
    free(back);
    end(&s);
}
END_TEST

/* The bytes of a slice for sending, wherever they lie. */
static void fetch_slice(const struct slice *slice, char *back)
{
    if (disk_is_lent(slice)) {
        const struct disk_loan *loan = container_of(slice->buf, struct disk_loan, buf);

        ck_assert_int_eq(pread(loan->fd, back, slice->len, (off_t)loan->position),
                         (ssize_t)slice->len);
    } else {
        memcpy(back, slice->data, slice->len);
    }
}

/* What was read once can be sent without being read again, also when the file is gone. */
START_TEST(what_was_read_can_be_lent)
{
    enum { BLOCKS = 64, LEN = 40 * DISK_ALIGN };
    struct scene s;
    char *block = NULL, *back = malloc(BLOCKS * DISK_ALIGN);
    struct slice lent;
    disk_file file, cached;

    if (!begin(&s, _i)) {
        free(back);
        return;
    }
    ck_assert_int_eq(posix_memalign((void **)&block, DISK_ALIGN, BLOCKS * DISK_ALIGN), 0);
    for (int i = 0; i < BLOCKS * DISK_ALIGN; i++)
        block[i] = (char)(i * 31 / 7);
    file = open_file(&s, "lent", DISK_CREATE | DISK_DIRECT);
    write_at(&s, file, 0, block, BLOCKS * DISK_ALIGN, true);
    cached = disk_open_cached(s.disk, file);
    ck_assert_int_ne(cached, DISK_NO_FILE);
    disk_read_ahead(s.disk, cached, false);
    disk_read_ahead(s.disk, cached, true);
    ck_assert_uint_eq(read_at(&s, cached, 0, back, BLOCKS * DISK_ALIGN),
                      BLOCKS * DISK_ALIGN);
    ck_assert_mem_eq(back, block, BLOCKS * DISK_ALIGN);
    ck_assert_uint_le(disk_cache_holds(s.disk, cached, 100, LEN), LEN);
    do {
        lent = disk_lend(s.disk, cached, 100, LEN);
    } while (lent.buf == NULL);
    close_file(&s, cached);
    close_file(&s, file);
    ck_assert_int_eq(remove_path(&s, "lent"), STATUS_OK);
    ck_assert_uint_eq(lent.len, LEN);
    fetch_slice(&lent, back);
    ck_assert_mem_eq(back, block + 100, LEN);
    slice_release(&lent);
    free(block);
    free(back);
    end(&s);
}
END_TEST

/* Names: directories, listing, renaming over a file, and what is refused. */
START_TEST(names_come_move_and_go)
{
    struct scene s;
    struct disk_op list = {.kind = DISK_LIST, .path = "dir"};

    if (!begin(&s, _i))
        return;
    ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_MAKE_DIR, .path = "dir"}),
                     STATUS_OK);
    ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_MAKE_DIR, .path = "dir"}),
                     STATUS_EXISTS);
    close_file(&s, open_file(&s, "dir/a", DISK_CREATE));
    close_file(&s, open_file(&s, "dir/b", DISK_CREATE));
    ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_OPEN,
                                               .path = "dir/a",
                                               .flags = DISK_CREATE | DISK_EXCLUSIVE}),
                     STATUS_EXISTS);
    ck_assert_int_eq(
        call(&s,
             (struct disk_op){.kind = DISK_RENAME, .path = "dir/a", .path2 = "dir/b"}),
        STATUS_OK);
    ck_assert_int_eq(disk_call(s.disk, &list), STATUS_OK);
    ck_assert_mem_eq(list.names, "b\0", 3);
    free(list.names);
    ck_assert_int_eq(disk_sync_dir(s.disk, "dir"), STATUS_OK);
    ck_assert_int_eq(remove_path(&s, "dir"), STATUS_EXISTS);
    ck_assert_int_eq(remove_path(&s, "dir/a"), STATUS_NOT_FOUND);
    ck_assert_int_eq(
        call(&s, (struct disk_op){.kind = DISK_LINK, .path = "dir/b", .path2 = "dir/c"}),
        STATUS_OK);
    ck_assert_int_eq(remove_path(&s, "dir/b"), STATUS_OK);
    ck_assert_int_eq(remove_path(&s, "dir/c"), STATUS_OK);
    ck_assert_int_eq(remove_path(&s, "dir"), STATUS_OK);
    ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_OPEN, .path = "dir/b"}),
                     STATUS_NOT_FOUND);
    ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_LIST, .path = "dir"}),
                     STATUS_NOT_FOUND);
    ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_SPACE}), STATUS_OK);
    end(&s);
}
END_TEST

/* A small file is replaced as a whole. */
START_TEST(a_small_file_is_replaced_as_a_whole)
{
    struct scene s;
    uint8_t *data;
    size_t len;

    if (!begin(&s, _i))
        return;
    ck_assert_int_eq(disk_replace(s.disk, ".", "small", "first version", 13), STATUS_OK);
    ck_assert_int_eq(disk_replace(s.disk, ".", "small", "second", 6), STATUS_OK);
    ck_assert_int_eq(disk_read_all(s.disk, "small", 5, &data, &len), STATUS_TOO_MANY);
    ck_assert_int_eq(disk_read_all(s.disk, "small", 100, &data, &len), STATUS_OK);
    ck_assert_uint_eq(len, 6);
    ck_assert_mem_eq(data, "second", 6);
    free(data);
    ck_assert_int_eq(disk_read_all(s.disk, "other", 100, &data, &len), STATUS_NOT_FOUND);
    ck_assert_int_eq(remove_path(&s, "small"), STATUS_OK);
    end(&s);
}
END_TEST

/* Many operations at once: each completes once, inside a poll and never inside its
 * submit. */
struct many {
    struct disk_op op;
    struct iovec iov;
    uint64_t number, back;
    bool submitting;
    unsigned completions;
};

static void count_done(struct disk_op *op)
{
    struct many *m = container_of(op, struct many, op);

    ck_assert(!m->submitting);
    ck_assert_int_eq(op->status, STATUS_OK);
    m->completions++;
}

START_TEST(every_operation_completes_once)
{
    enum { COUNT = 3000 };
    struct scene s;
    struct many *all = calloc(COUNT, sizeof *all);
    size_t done = 0;
    disk_file file;

    if (!begin(&s, _i)) {
        free(all);
        return;
    }
    file = open_file(&s, "many", DISK_CREATE);
    for (int round = 0; round < 2; round++) {
        for (uint64_t n = 0; n < COUNT; n++) {
            struct many *m = &all[n];

            m->number = n;
            m->iov = (struct iovec){round == 0 ? &m->number : &m->back, sizeof m->number};
            m->op = (struct disk_op){.kind = round == 0 ? DISK_WRITE : DISK_READ,
                                     .file = file,
                                     .offset = n * sizeof m->number,
                                     .iov = &m->iov,
                                     .iov_count = 1,
                                     .done = count_done};
            m->submitting = true;
            disk_submit(s.disk, &m->op);
            m->submitting = false;
        }
        for (done = 0; done < COUNT;)
            done += disk_poll(s.disk, true);
    }
    for (uint64_t n = 0; n < COUNT; n++) {
        ck_assert_uint_eq(all[n].completions, 2);
        ck_assert_uint_eq(all[n].back, n);
    }
    close_file(&s, file);
    ck_assert_int_eq(remove_path(&s, "many"), STATUS_OK);
    free(all);
    end(&s);
}
END_TEST

/* What is done aside still comes back through the ring. */
START_TEST(a_ring_without_empty_operations_is_refused)
{
    char root[] = "/var/tmp/leat-test-disk-XXXXXX";
    struct disk *disk;

    ck_assert_ptr_nonnull(mkdtemp(root));
    ck_assert_int_eq(open_restricted(root, IORING_OP_NOP, &disk),
                     STATUS_UNSUPPORTED_VERSION);
    ck_assert_int_eq(remove(root), 0);
}
END_TEST

static void note_done(struct disk_op *op)
{
    op->path = NULL;
}

/* A process that may open no more files has not lost its disk: who opens one waits until
 * it works. Whoever stands still for the answer is told at once. */
START_TEST(without_descriptors_files_wait)
{
    struct disk_op later = {
        .kind = DISK_OPEN, .path = "later", .flags = DISK_CREATE, .done = note_done};
    struct rlimit before, none;
    struct scene s;
    enum status st;

    if (!begin(&s, _i))
        return;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
    none = before;
    none.rlim_cur = 3;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
    st = call(&s, (struct disk_op){.kind = DISK_OPEN, .path = "x", .flags = DISK_CREATE});
    disk_submit(s.disk, &later);
    for (int i = 0; !disk_is_short(s.disk); i++) {
        ck_assert_int_lt(i, 10000);
        disk_poll(s.disk, true);
    }
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &before), 0);
    ck_assert_int_eq(st, STATUS_NO_FILES);
    ck_assert_ptr_nonnull(later.path);
    while (later.path != NULL)
        disk_poll(s.disk, true);
    ck_assert_int_eq(later.status, STATUS_OK);
    ck_assert(!disk_is_short(s.disk));
    close_file(&s, later.file);
    ck_assert_int_eq(remove_path(&s, "later"), STATUS_OK);
    end(&s);
}
END_TEST

/* Patience has an end where nobody does anything else: a broker must be able to stop. */
START_TEST(who_only_waits_is_told_in_the_end)
{
    struct disk_op op = {
        .kind = DISK_OPEN, .path = "x", .flags = DISK_CREATE, .done = note_done};
    struct scene s;

    begin(&s, SIMULATED);
    simdisk_fail(s.sim, DISK_OPEN, UINT32_MAX, STATUS_NO_MEMORY);
    disk_submit(s.disk, &op);
    while (op.path != NULL)
        disk_poll(s.disk, true);
    ck_assert_int_eq(op.status, STATUS_NO_MEMORY);
    end(&s);
}
END_TEST

START_TEST(no_other_completion_runs_inside_a_call)
{
    struct disk_op other = {.kind = DISK_STAT, .path = "none", .done = note_done};
    struct scene s;

    if (!begin(&s, _i))
        return;
    disk_submit(s.disk, &other);
    while (!disk_has_deferred(s.disk)) {
        ck_assert_int_eq(call(&s, (struct disk_op){.kind = DISK_SPACE}), STATUS_OK);
        ck_assert_ptr_nonnull(other.path);
    }
    ck_assert_uint_eq(disk_poll(s.disk, true), 1);
    ck_assert_ptr_null(other.path);
    ck_assert_int_eq(other.status, STATUS_NOT_FOUND);
    ck_assert(!disk_has_deferred(s.disk));
    end(&s);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, written_bytes_are_read_back, 0, KINDS);
    tcase_add_test(tc, a_durable_write_outlasts_an_earlier_truncation);
    tcase_add_loop_test(tc, direct_files_take_aligned_blocks, 0, KINDS);
    tcase_add_loop_test(tc, what_was_read_can_be_lent, 0, KINDS);
    tcase_add_loop_test(tc, names_come_move_and_go, 0, KINDS);
    tcase_add_loop_test(tc, a_small_file_is_replaced_as_a_whole, 0, KINDS);
    tcase_add_loop_test(tc, every_operation_completes_once, 0, KINDS);
    tcase_add_loop_test(tc, no_other_completion_runs_inside_a_call, 0, KINDS);
    tcase_add_test(tc, a_ring_without_empty_operations_is_refused);
    tcase_add_loop_test(tc, without_descriptors_files_wait, 0, SIMULATED);
    tcase_add_test(tc, who_only_waits_is_told_in_the_end);
}
