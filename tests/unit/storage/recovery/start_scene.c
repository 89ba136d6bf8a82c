/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/storage/recovery/start_scene.h"

#include "proto/base/crc32c.h"
#include "storage/store/deletion/quarantine.h"
#include "storage/recovery/store_recover.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct start_scene start;

static const struct disk_verbs *inner_verbs;
static struct disk_verbs counting_verbs;
static char log_dir[PATH_BYTES];

static void start_submit(struct disk *d, struct disk_op *op)
{
    start.listings += op->kind == DISK_LIST && strcmp(op->path, log_dir) == 0;
    for (unsigned i = 0; op->kind == DISK_READ && i < op->iov_count; i++)
        start.bytes_read += op->iov[i].iov_len;
    inner_verbs->submit(d, op);
}

static void start_make_dir(const char *path, const char *parent)
{
    struct disk_op op = {.kind = DISK_MAKE_DIR, .path = path};

    ck_assert_int_eq(disk_call(start.disk, &op), STATUS_OK);
    ck_assert_int_eq(disk_sync_dir(start.disk, parent), STATUS_OK);
}

void start_begin(uint64_t seed, struct disk *real)
{
    start = (struct start_scene){.disk = real, .id = {.topic = {7}}};
    if (real == NULL) {
        start.sim =
            simdisk_new(&(struct simdisk_options){.seed = seed, .chaotic_names = true});
        start.disk = simdisk_disk(start.sim);
    }
    inner_verbs = start.disk->verbs;
    counting_verbs = *inner_verbs;
    counting_verbs.submit = start_submit;
    start.disk->verbs = &counting_verbs;
    path_log(log_dir, &start.id);
    start_make_dir(PATH_LOGS, ".");
    start_make_dir(log_dir, PATH_LOGS);
}

void start_end(void)
{
    if (start.store != NULL)
        start_close();
    epochs_release(&start.epochs);
    start.disk->verbs = inner_verbs;
    if (start.sim != NULL)
        simdisk_free(start.sim);
}

void start_seal_batch(uint8_t *at, size_t size)
{
    store_u32(at + BATCH_AT_CRC,
              crc32c(0, at + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES));
}

void start_batch(struct writer *w, int64_t base, int32_t offsets, int32_t count,
                 size_t size, uint8_t fill)
{
    uint8_t *at = write_reserve(w, size);

    ck_assert_ptr_nonnull(at);
    memset(at, 0, BATCH_HEADER);
    memset(at + BATCH_HEADER, fill, size - BATCH_HEADER);
    store_u64(at + BATCH_AT_BASE_OFFSET, (uint64_t)base);
    store_u32(at + BATCH_AT_LENGTH, (uint32_t)(size - BATCH_LENGTH_OVERHEAD));
    at[BATCH_AT_MAGIC] = BATCH_MAGIC;
    store_u32(at + BATCH_AT_LAST_OFFSET_DELTA, (uint32_t)(offsets - 1));
    memset(at + BATCH_AT_PRODUCER_ID, 0xff, BATCH_AT_COUNT - BATCH_AT_PRODUCER_ID);
    store_u32(at + BATCH_AT_COUNT, (uint32_t)count);
    start_seal_batch(at, size);
}

void start_write(const char *path, uint64_t position, const void *data, size_t len)
{
    struct iovec iov = {(void *)(uintptr_t)data, len};
    struct disk_op open = {.kind = DISK_OPEN, .path = path, .flags = DISK_CREATE};
    struct disk_op write = {
        .kind = DISK_WRITE, .offset = position, .iov = &iov, .iov_count = 1};
    struct disk_op close = {.kind = DISK_CLOSE};

    ck_assert_int_eq(disk_call(start.disk, &open), STATUS_OK);
    write.file = close.file = open.file;
    ck_assert_int_eq(disk_call(start.disk, &write), STATUS_OK);
    ck_assert_int_eq(disk_call(start.disk, &close), STATUS_OK);
}

const char *start_segment_path(int64_t base)
{
    static char path[PATH_BYTES];

    path_segment(path, &start.id, base);
    return path;
}

bool start_has_segment(int64_t base)
{
    struct disk_op stat = {.kind = DISK_STAT, .path = start_segment_path(base)};

    return disk_call(start.disk, &stat) == STATUS_OK;
}

void start_segment(int64_t base, struct writer *w)
{
    ck_assert_int_eq(
        disk_replace(start.disk, log_dir, start_segment_path(base), w->data, w->len),
        STATUS_OK);
    writer_release(w);
}

void start_plain_segment(int64_t base, int64_t next)
{
    struct writer w = writer_growing();

    for (int64_t offset = base; offset < next; offset += 10)
        start_batch(&w, offset, 10, 10, 100, (uint8_t)(offset / 10 + 1));
    start_segment(base, &w);
}

void start_checkpoint(struct log_state state)
{
    struct writer w = writer_growing();

    checkpoint_begin(&w, 2);
    checkpoint_add(&w, &start.id, &state, &start.epochs, NULL);
    checkpoint_finish(&w);
    ck_assert_int_eq(disk_replace(start.disk, ".", CHECKPOINT_COMMON, w.data, w.len),
                     STATUS_OK);
    writer_release(&w);
}

static void start_on_durable(void *ctx, journal_seq durable, enum status status)
{
    ck_assert_int_eq(status, STATUS_OK);
}

void start_journal(const struct journal_frame *frames, size_t count)
{
    const struct journal_options options = {.dir = "journal-0",
                                            .file_bytes = JOURNAL_BUFFER,
                                            .files_max = 4,
                                            .on_durable = start_on_durable};
    struct journal *j;
    journal_seq last = 0;

    ck_assert_int_eq(journal_open(&j, start.disk, &options), STATUS_OK);
    for (size_t i = 0; i < count; i++) {
        struct journal_frame f = frames[i];

        f.log = start.id;
        last = journal_append(j, &f, NULL);
    }
    while (journal_durable(j) < last) {
        journal_commit(j);
        disk_poll(start.disk, true);
    }
    journal_close(j);
}

static void start_on_cleanup(void *ctx, const struct cleanup *c)
{
    start.cleanups[c->reason]++;
    cleanup_format(c, start.last_cleanup);
    ck_assert(cleanup_warns(c) ==
              (c->reason == CLEANUP_TORN_SEGMENT || c->reason == CLEANUP_TORN_JOURNAL ||
               c->reason == CLEANUP_BEYOND_END));
}

static void start_on_damaged(void *ctx, struct log *log, int64_t from, int64_t next)
{
    start.damages++;
}

static void start_on_log_durable(void *ctx, struct log *log)
{
}

enum status start_open(void)
{
    const struct store_options options = {.journal_file_bytes = JOURNAL_BUFFER,
                                          .journal_files_max = 4,
                                          .hot_bytes = JOURNAL_BUFFER,
                                          .format = STORE_FORMAT_NEWEST,
                                          .on_durable = start_on_log_durable,
                                          .on_damaged = start_on_damaged,
                                          .on_cleanup = start_on_cleanup};
    enum status st;

    start.listings = start.damages = 0;
    start.log = NULL;
    memset(start.cleanups, 0, sizeof start.cleanups);
    st = store_recover_observed(start.disk,
                                (struct cleanup_observer){start_on_cleanup, NULL},
                                &start.recovery, start.why);
    if (st == STATUS_OK)
        st = store_open(&start.store, start.disk, &options);
    if (st)
        return st;
    start.bytes_read = 0;
    st = store_log_open(start.store, start.id, &log_config_default, false, &start.log);
    if (st) {
        (void)!store_close(start.store);
        start.store = NULL;
    }
    return st;
}

void start_close(void)
{
    ck_assert_int_eq(store_close(start.store), STATUS_OK);
    start.store = NULL;
}

uint64_t start_quarantined_bytes(const char *reason, int64_t base)
{
    struct disk_op list = {.kind = DISK_LIST, .path = QUARANTINE_DIR};
    char path[256];
    struct disk_op stat = {.kind = DISK_STAT, .path = path};

    if (start.store == NULL)
        ck_assert_int_eq(store_open(&start.store, start.disk, &store_options_default),
                         STATUS_OK);
    store_tick(start.store, (struct instant){1000, 1700000000000});
    while (simdisk_pending(start.sim) > 0)
        disk_poll(start.disk, true);
    ck_assert_int_eq(disk_call(start.disk, &list), STATUS_OK);
    ck_assert_ptr_nonnull(strstr(list.names, reason));
    ck_assert_int_eq(list.names[strlen(list.names) + 1], '\0');
    snprintf(path, sizeof path, QUARANTINE_DIR "/%s%s", list.names,
             strrchr(start_segment_path(base), '/'));
    free(list.names);
    ck_assert_int_eq(disk_call(start.disk, &stat), STATUS_OK);
    return stat.length;
}

static void start_on_read(struct log_read *r)
{
    r->done = NULL;
}

enum status start_read(int64_t offset, struct batch *b)
{
    struct log_read r = {.from = offset,
                         .upto = INT64_MAX,
                         .max_bytes = 1,
                         .first_whole = true,
                         .done = start_on_read};
    enum status st;

    log_read_cold(start.log, &r);
    while (r.done != NULL)
        disk_poll(start.disk, true);
    st = r.status;
    if (st == STATUS_OK) {
        ck_assert_uint_gt(r.slice_count, 0);
        st = batch_parse((struct bytes){r.slices[0].data, r.slices[0].len}, b);
    }
    log_read_release(&r);
    return st;
}
