/* SPDX-License-Identifier: Apache-2.0
 *
 * What an output is given leaves in order and whole, however little the socket takes at a
 * time: small pieces, memory, and bytes that lie in files. */
#include "broker/io/net/output.h"
#include "proto/base/check.h"
#include "storage/disk/disk_loan.h"
#include "tests/support/opaque_batch.h"
#include "tests/support/suite.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum { FILE_BYTES = 3 * 1024 * 1024 };

/* The file's content. The parts that tests lend are batches. */
static uint8_t content[FILE_BYTES];

static int file_of(size_t len)
{
    int file = memfd_create("records", MFD_CLOEXEC);

    for (size_t i = 0; i < len; i++)
        content[i] = (uint8_t)(i * 7 + i / 251);
    opaque_batch_write(content + 10, 500, 0);
    opaque_batch_write(content + 200510, 1000000, 0);
    opaque_batch_write(content + 1200510, FILE_BYTES - 1200510 - 7, 0);
    ck_assert_int_eq(write(file, content, len), (ssize_t)len);
    return file;
}

static void put_memory(struct output *o, size_t from, size_t len)
{
    struct buf *buf = buf_new(len);
    struct slice slice = slice_of(buf, buf->data, len);

    memcpy(buf->data, content + from, len);
    output_slice(o, &slice);
    buf_unref(buf);
}

static void put_file(struct output *o, int file, size_t from, size_t len)
{
    struct slice slice = disk_loan_new(file, from, len);
    struct disk_loan *loan = container_of(slice.buf, struct disk_loan, buf);

    loan->next_offset = 1;
    loan->last_epoch = 1;
    output_slice(o, &slice);
    ck_assert_ptr_null(slice.buf);
}

START_TEST(all_leaves_in_order)
{
    static const size_t limits[] = {SIZE_MAX, 510, 4096, 100000};
    static uint8_t piece[300000];
    const int file = file_of(FILE_BYTES);
    struct output o;
    size_t taken = 0, written, sent = 0;
    int ends[2];

    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    output_init(&o);
    put_memory(&o, 0, 10);
    put_file(&o, file, 10, 500);
    put_memory(&o, 510, 200000);
    put_file(&o, file, 200510, 1000000);
    put_file(&o, file, 1200510, FILE_BYTES - 1200510 - 7);
    put_memory(&o, FILE_BYTES - 7, 7);
    ck_assert_uint_eq(o.bytes, FILE_BYTES);
    while (taken < FILE_BYTES) {
        ssize_t n;

        ck_assert(output_write_up_to(&o, ends[0], limits[_i], &written));
        ck_assert_uint_le(written, limits[_i]);
        sent += written;
        ck_assert_uint_eq(o.bytes, FILE_BYTES - sent);
        n = read(ends[1], piece, sizeof piece);
        ck_assert_int_gt(n, 0);
        ck_assert(memcmp(piece, content + taken, (size_t)n) == 0);
        taken += (size_t)n;
    }
    ck_assert_uint_eq(o.bytes, 0);
    output_release(&o);
    close(ends[0]);
    close(ends[1]);
    close(file);
}
END_TEST

/* Whoever has got the beginning of an answer cannot be told that the rest is gone: the
 * connection ends. */
START_TEST(a_file_that_was_cut_ends_the_connection)
{
    const int file = file_of(FILE_BYTES);
    struct output o;
    size_t written;
    int ends[2];

    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    output_init(&o);
    put_file(&o, file, 1000000, 2000000);
    ck_assert_int_eq(ftruncate(file, 500000), 0);
    for (int tries = 0; output_write(&o, ends[0], &written); tries++) {
        ck_assert_uint_eq(written, 0);
        ck_assert_int_lt(tries, 100000);
    }
    output_release(&o);
    close(ends[0]);
    close(ends[1]);
    close(file);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, all_leaves_in_order, 0, 4);
    tcase_add_test(tc, a_file_that_was_cut_ends_the_connection);
}
