/* SPDX-License-Identifier: Apache-2.0
 *
 * What the releases write but cannot read is read, at its real size, from a real disk.
 * The large files are sparse. */
#include "proto/base/crc32c.h"
#include "storage/store/flush/checkpoint.h"
#include "storage/segment/damage.h"
#include "storage/disk/disk_posix.h"
#include "storage/machine/machine.h"
#include "storage/segment/paths.h"
#include "tests/support/suite.h"
#include "storage/recovery/store_recover.h"

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MIB = 1024 * 1024, GIB = 1024 * MIB };

static char root[64];
static struct disk *disk;
static size_t applied_bytes;

static void setup(void)
{
    snprintf(root, sizeof root, "large-files-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(root));
    ck_assert_int_eq(disk_posix_open(root, &disk), STATUS_OK);
    applied_bytes = 0;
}

static int remove_entry(const char *path, const struct stat *s, int type, struct FTW *f)
{
    return remove(path);
}

static void teardown(void)
{
    disk_close(disk);
    ck_assert_int_eq(nftw(root, remove_entry, 8, FTW_DEPTH), 0);
}

/* `head` and 1 GiB of zeros; `sum` is the checksum up to the end of the head. */
static void write_with_zeros(const char *name, struct writer head, uint32_t sum)
{
    static const uint8_t zeros[MIB];
    char path[256];
    int fd;

    for (int i = 0; i < GIB / MIB; i++)
        sum = crc32c(sum, zeros, MIB);
    store_u32(head.data + 4, sum);
    snprintf(path, sizeof path, "%s/%s", root, name);
    fd = open(path, O_WRONLY | O_CREAT, 0600);
    ck_assert_int_eq(write(fd, head.data, head.len), (ssize_t)head.len);
    ck_assert_int_eq(ftruncate(fd, (off_t)head.len + GIB), 0);
    close(fd);
    writer_release(&head);
}

static enum status count_bytes(void *ctx, int64_t offset, struct bytes record)
{
    applied_bytes += record.len;
    return STATUS_OK;
}

START_TEST(a_snapshot_above_1_gib_is_loaded)
{
    struct writer head = writer_growing();
    struct snapshot_found found;
    char path[SNAPSHOT_PATH];

    ck_assert_int_eq(snapshot_load(disk, "groups", count_bytes, NULL, &found), STATUS_OK);
    snapshot_begin(&head, 7, 1);
    write_u32(&head, GIB);
    snapshot_path(path, "groups", 7);
    write_with_zeros(path, head, crc32c(0, head.data + 8, head.len - 8));
    ck_assert_int_eq(snapshot_load(disk, "groups", count_bytes, NULL, &found), STATUS_OK);
    ck_assert_int_eq(found.head.offset, 7);
    ck_assert_uint_eq(applied_bytes, GIB);
}
END_TEST

START_TEST(a_checkpoint_above_1_gib_is_read)
{
    struct writer head = writer_growing();
    struct map logs;

    checkpoint_begin(&head, 2);
    checkpoint_add(&head, &(struct log_id){0}, &(struct log_state){.next = 5},
                   &(struct epochs){0}, NULL);
    write_u16(&head, 999); /* an optional section */
    write_u16(&head, 0);
    write_u32(&head, GIB);
    write_with_zeros(CHECKPOINT_COMMON, head,
                     crc32c(crc32c(0, head.data, 4), head.data + 8, head.len - 8));
    map_init(&logs);
    ck_assert_int_eq(checkpoint_read(disk, CHECKPOINT_COMMON, NULL, &logs), STATUS_OK);
    ck_assert_int_eq(checkpoint_get(&logs, &(struct log_id){0})->state.next, 5);
    checkpoint_free(&logs);
}
END_TEST

static void on_durable(void *ctx, struct log *log)
{
}

static struct machine *open_metadata(struct store **store)
{
    static const struct machine_verbs verbs = {.apply = count_bytes};
    const struct machine_options mo = {.id.topic[15] = 1,
                                       .name = "metadata",
                                       .verbs = &verbs,
                                       .snapshot_bytes = UINT64_MAX};
    struct store_options so = store_options_default;
    struct store_recovery recovery;
    struct machine *m;
    char why[256];

    so.on_durable = on_durable;
    ck_assert_msg(!store_recover(disk, &recovery, why), "%s", why);
    ck_assert_int_eq(store_open(store, disk, &so), STATUS_OK);
    ck_assert_msg(!machine_open(&m, *store, disk, &mo, why), "%s", why);
    return m;
}

/* The second start has no checkpoint, and scans the segment. */
START_TEST(a_metadata_batch_above_65_mib_is_read)
{
    const struct bytes record = {calloc(1, DAMAGE_BATCH_MAX), DAMAGE_BATCH_MAX};
    struct store *store;
    struct machine *m = open_metadata(&store);

    machine_propose(m, &record, 1, 1, (struct instant){1, 1}, NULL);
    for (size_t start = 1; start <= 2; start++) {
        machine_close(m);
        ck_assert_int_eq(store_close(store), STATUS_OK);
        if (start == 2)
            ck_assert(!disk_remove(disk, "checkpoint") &&
                      !disk_remove(disk, "checkpoint-0"));
        m = open_metadata(&store);
        machine_commit(m, log_end(machine_log(m)));
        ck_assert_uint_eq(applied_bytes, start * record.len);
    }
    machine_close(m);
    ck_assert_int_eq(store_close(store), STATUS_OK);
    free((void *)record.data);
}
END_TEST

START_TEST(only_internal_logs_have_larger_batches)
{
    uint8_t header[BATCH_HEADER] = {[BATCH_AT_MAGIC] = BATCH_MAGIC};
    const struct bytes data = {header, sizeof header};
    char path[PATH_BYTES];

    store_u32(header + 8, DAMAGE_BATCH_MAX);
    for (uint8_t n = 0; n < 8; n++) {
        const struct log_id id = {.topic = {[0] = n / 4, [15] = n % 4}};
        const int64_t size = n == 1 || n == 2 ? DAMAGE_BATCH_MAX + 12 : -1;

        path_segment(path, &id, 0);
        ck_assert_int_eq(damage_batch_size_in_log(&id, data), size);
        ck_assert_int_eq(damage_batch_size_in_file(path, data), size);
    }
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_set_timeout(tc, 300);
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, a_snapshot_above_1_gib_is_loaded);
    tcase_add_test(tc, a_checkpoint_above_1_gib_is_read);
    tcase_add_test(tc, a_metadata_batch_above_65_mib_is_read);
    tcase_add_test(tc, only_internal_logs_have_larger_batches);
}
