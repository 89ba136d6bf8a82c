/* SPDX-License-Identifier: Apache-2.0
 *
 * One bug in compaction loses no record. The linker routes the calls between compaction's
 * parts through this file (--wrap), which plants one fault at a time. */
#include "proto/base/crc32c.h"
#include "proto/record/build.h"
#include "proto/record/filter.h"
#include "proto/record/skim.h"
#include "storage/store/store_inner.h"
#include "tests/support/suite.h"
#include "tests/unit/storage/store/table_scene.h"

#include <stdlib.h>
#include <string.h>

enum { SEGMENT_BYTES = 1024 * 1024, RETRY_MS = 10 * 60 * 1000 };

enum fault {
    FAULT_NONE,
    RULE_REMOVES_NEWEST,
    RULE_REMOVES_FRESH_TOMBSTONE,
    RULE_KEEPS_SUPERSEDED,
    MAP_CONFUSES_KEYS,
    MAP_OFFSET_TOO_HIGH,
    MAP_FORGETS_KEY,
    FILTER_DROPS_RECORD,
    FILTER_SKIPS_RECORD,
    FILTER_ALTERS_VALUE,
    FILTER_ALTERS_PRODUCER,
    FILTER_MISCOUNTS,
    READER_SKIPS_BATCH,
    WRITE_FLIPS_BIT,
    WRITE_FLIPS_EPOCH,
    WRITE_FLIPS_OFFSET,
    WRITE_FLIPS_LENGTH,
    WRITE_IS_LOST,
    FILE_IS_SHORT,
    FILE_IS_LONG,
    FAULT_COUNT
};

/* Part of the reason that is reported. */
static const char *const reasons[FAULT_COUNT] = {
    [RULE_REMOVES_NEWEST] = "newest record of a key would be removed",
    [RULE_REMOVES_FRESH_TOMBSTONE] = "newest record of a key would be removed",
    [RULE_KEEPS_SUPERSEDED] = "superseded record would stay",
    [MAP_CONFUSES_KEYS] = "does not have the key",
    [MAP_OFFSET_TOO_HIGH] = "does not have the key",
    [MAP_FORGETS_KEY] = "key map lacks a record",
    [FILTER_DROPS_RECORD] = "too few or too many records",
    [FILTER_SKIPS_RECORD] = "were skipped",
    [FILTER_ALTERS_VALUE] = "altered records",
    [FILTER_ALTERS_PRODUCER] = "altered records",
    [FILTER_MISCOUNTS] = "cannot be decoded",
    [READER_SKIPS_BATCH] = "do not add up",
    [WRITE_FLIPS_BIT] = "checksum",
    [WRITE_FLIPS_EPOCH] = "altered records",
    [WRITE_FLIPS_OFFSET] = "do not ascend",
    [WRITE_FLIPS_LENGTH] = "impossible length",
    [WRITE_IS_LOST] = "impossible length",
    [FILE_IS_SHORT] = "wrong length",
    [FILE_IS_LONG] = "wrong length",
};

/* Failures that stop a run before there is a file to verify, or after it was verified. */
static enum failure {
    FAILURE_NONE,
    READ_IS_EMPTY,
    READ_REPEATS_BATCH,
    READ_PASSES_THE_END,
    NO_MEMORY_TO_MAP,
    NO_MEMORY_TO_COPY,
    OLD_FILE_DOES_NOT_OPEN,
    FAILURE_COUNT
} failure;

static const enum status failure_statuses[FAILURE_COUNT] = {
    [READ_IS_EMPTY] = STATUS_CORRUPT,       [READ_REPEATS_BATCH] = STATUS_CORRUPT,
    [READ_PASSES_THE_END] = STATUS_CORRUPT, [NO_MEMORY_TO_MAP] = STATUS_NO_MEMORY,
    [NO_MEMORY_TO_COPY] = STATUS_NO_MEMORY, [OLD_FILE_DOES_NOT_OPEN] = STATUS_NO_SPACE,
};

static enum fault fault;
static struct table *table;
static bool read_back_fails;

#define WRAPPED(type, name, ...)     \
    type __real_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__)

static bool is_writing(void)
{
    return table->scene.store->compactor.writes;
}

WRAPPED(bool, compact_keeps, const struct compact_rule *rule, const struct record *r,
        int64_t newest)
{
    const bool stays = __real_compact_keeps(rule, r, newest);

    if (fault == RULE_REMOVES_NEWEST && r->value.data != NULL && r->offset % 100 == 0)
        return false;
    if (fault == RULE_REMOVES_FRESH_TOMBSTONE && r->value.data == NULL)
        return false;
    return stays || (fault == RULE_KEEPS_SUPERSEDED && r->offset % 100 == 99);
}

static struct bytes hashed_part(struct bytes key)
{
    return fault == MAP_CONFUSES_KEYS ? (struct bytes){key.data, 1} : key;
}

WRAPPED(bool, key_map_put, struct key_map *m, struct bytes key, struct key_entry entry)
{
    return (fault == MAP_FORGETS_KEY && entry.offset % 100 == 0) ||
           __real_key_map_put(m, hashed_part(key), entry);
}

WRAPPED(struct key_entry, key_map_get, const struct key_map *m, struct bytes key)
{
    struct key_entry entry = __real_key_map_get(m, hashed_part(key));

    entry.offset += fault == MAP_OFFSET_TOO_HIGH;
    return entry;
}

static bool faulty_filter_keeps(void *ctx, const struct record *r)
{
    const struct filter *f = ctx;
    const bool is_hit = r->offset % 100 == 0;

    if (fault == FILTER_SKIPS_RECORD && is_hit)
        return false;
    return f->keeps(f->ctx, r) && !(fault == FILTER_DROPS_RECORD && is_hit);
}

/* What the filter alters gets a valid checksum. */
WRAPPED(enum status, filter_batch, const struct filter *f, struct bytes data,
        struct writer *out, int32_t *left)
{
    struct filter inner = *f;
    const struct filter outer = {faulty_filter_keeps, &inner, f->limit};
    const size_t at = out->len;
    const enum status st = __real_filter_batch(&outer, data, out, left);
    uint8_t *batch = out->data + at;
    const size_t size = out->len - at;

    if (fault == FILTER_ALTERS_VALUE && size > 1000 &&
        batch[size - 9] == batch[size - 30])
        batch[size - 20] ^= 1;
    if (fault == FILTER_ALTERS_PRODUCER)
        batch[BATCH_AT_BASE_SEQUENCE] ^= 1;
    if (fault == FILTER_MISCOUNTS && *left > 0)
        store_u32(batch + BATCH_AT_COUNT, (uint32_t)*left - 1);
    store_u32(batch + BATCH_AT_CRC,
              crc32c(0, batch + BATCH_AT_ATTRIBUTES, size - BATCH_AT_ATTRIBUTES));
    return failure == NO_MEMORY_TO_COPY && is_writing() ? STATUS_NO_MEMORY : st;
}

WRAPPED(enum status, skim_begin, struct skim *s, struct bytes data, size_t limit)
{
    return failure == NO_MEMORY_TO_MAP ? STATUS_NO_MEMORY
                                       : __real_skim_begin(s, data, limit);
}

WRAPPED(void, segment_use, struct segment *s, struct segment_wait *wait)
{
    if (failure == OLD_FILE_DOES_NOT_OPEN &&
        wait == &table->scene.store->compactor.rewrite.wait)
        wait->ready(wait, STATUS_NO_SPACE);
    else
        __real_segment_use(s, wait);
}

static log_read_done *compactor_read_done;

static void spoil_read(struct log_read *read)
{
    const int64_t end = table->scene.store->compactor.group_end;

    read->done = compactor_read_done;
    if (failure == READ_IS_EMPTY) {
        log_read_release(read);
        read->bytes = read->slice_count = 0;
    }
    for (size_t i = 0; failure == READ_PASSES_THE_END && i < read->slice_count; i++) {
        struct bytes data = {read->slices[i].data, read->slices[i].len};
        struct batch b;

        for (; !batch_parse(data, &b); data.data += b.size, data.len -= b.size)
            if (b.size == data.len && i + 1 == read->slice_count)
                batch_stamp((uint8_t *)data.data, end, b.leader_epoch);
    }
    read->done(read);
}

WRAPPED(void, log_read_cold, struct log *log, struct log_read *read)
{
    if (fault == READER_SKIPS_BATCH && read == &table->scene.store->compactor.read &&
        is_writing() && read->from == 0)
        read->from += table->batch_records;
    if (failure != FAILURE_NONE && read == &table->scene.store->compactor.read &&
        table->scene.store->compactor.step != COMPACTOR_MAPS) {
        compactor_read_done = read->done;
        read->done = spoil_read;
        if (failure == READ_REPEATS_BATCH && read->from > 0)
            read->from--;
    }
    __real_log_read_cold(log, read);
}

static void spoil_first_write(struct disk_op *op)
{
    uint8_t *data = op->iov->iov_base;

    if (fault == WRITE_FLIPS_BIT)
        data[BATCH_AT_COUNT] ^= 1;
    if (fault == WRITE_FLIPS_EPOCH)
        data[BATCH_AT_LEADER_EPOCH] ^= 1;
    if (fault == WRITE_FLIPS_OFFSET)
        data[BATCH_AT_BASE_OFFSET] ^= 1;
    if (fault == WRITE_FLIPS_LENGTH)
        data[BATCH_AT_LENGTH] ^= 1;
    if (fault == WRITE_IS_LOST)
        op->kind = DISK_SYNC;
}

WRAPPED(void, store_submit, struct store *s, struct disk_op *op)
{
    const struct rewrite *w = &s->compactor.rewrite;

    if (op == &w->op && w->state == REWRITE_WRITING && op->offset == 0)
        spoil_first_write(op);
    if (op == &w->op && op->kind == DISK_TRUNCATE && fault == FILE_IS_SHORT)
        op->offset--;
    if (op == &w->op && op->kind == DISK_TRUNCATE && fault == FILE_IS_LONG)
        op->offset++;
    if (op == &w->op && op->kind == DISK_READ && read_back_fails)
        simdisk_fail(table->scene.sim, DISK_READ, 1, STATUS_IO);
    __real_store_submit(s, op);
}

/* One sealed segment, of which about half is superseded. */
static void begin(void)
{
    fault = FAULT_NONE;
    failure = FAILURE_NONE;
    read_back_fails = false;
    table = table_open(1, SEGMENT_BYTES);
    table->keys = 700;
    table->tombstone_one_in = 20;
    table_fill(table, 2);
}

/* The length of the first segment's file, or of its replacement; -1: there is none. */
static int64_t file_length(bool is_replacement, uint32_t *crc)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    const uint8_t *data;
    uint64_t length;

    if (is_replacement)
        path_rewrite(path, &id, 0);
    else
        path_segment(path, &id, 0);
    data = simdisk_peek(table->scene.sim, path, &length);
    if (data == NULL)
        return -1;
    *crc = crc32c(0, data, length);
    return (int64_t)length;
}

/* A run fails and changes no file. Without the fault the next one succeeds, ten minutes
 * later, or ten seconds after a lack of space. Returns the report of the first. */
static struct store_compaction expect_failed_run(void)
{
    uint32_t crc_before = 0, crc_after = 1;
    const int64_t length = file_length(false, &crc_before);
    struct store_compaction report;

    table_compact(table);
    report = table->report;
    ck_assert_int_eq(file_length(false, &crc_after), length);
    ck_assert_uint_eq(crc_after, crc_before);
    ck_assert_int_eq(file_length(true, &crc_after), -1);
    table_check(table, 0);

    fault = FAULT_NONE;
    failure = FAILURE_NONE;
    read_back_fails = false;
    if (report.status != STATUS_NO_SPACE)
        table->scene.now.mono_ms += RETRY_MS - 30000;
    for (int i = 0; i < (report.status != STATUS_NO_SPACE ? 29 : 9); i++)
        table_tick(table);
    ck_assert_uint_eq(table->runs, 1);
    table_compact(table);
    ck_assert_int_eq(table->report.status, STATUS_OK);
    ck_assert_ptr_null(table->report.unverified);
    ck_assert_int_eq(table_check(table, table->report.clean_end), 0);
    table_close(table);
    return report;
}

START_TEST(a_faulty_file_replaces_nothing)
{
    struct store_compaction report;

    begin();
    fault = (enum fault)_i;
    report = expect_failed_run();
    ck_assert_msg(report.unverified != NULL && strstr(report.unverified, reasons[_i]),
                  "fault %d: %s", _i,
                  report.unverified ? report.unverified : "unnoticed");
    ck_assert_int_eq(report.status, STATUS_UNKNOWN);
}
END_TEST

START_TEST(a_file_that_cannot_be_read_back_replaces_nothing)
{
    struct store_compaction report;

    begin();
    read_back_fails = true;
    report = expect_failed_run();
    ck_assert_int_eq(report.status, STATUS_IO);
    ck_assert_ptr_null(report.unverified);
}
END_TEST

START_TEST(a_longer_stale_temporary_file_leaves_no_trace)
{
    const struct log_id id = scene_id(0);
    char dir[PATH_BYTES], path[PATH_BYTES];
    uint8_t *junk = malloc(2 * SEGMENT_BYTES);
    uint32_t crc;

    begin();
    memset(junk, 0xab, 2 * SEGMENT_BYTES);
    path_log(dir, &id);
    path_rewrite(path, &id, 0);
    ck_assert_int_eq(disk_replace(table->scene.disk, dir, path, junk, 2 * SEGMENT_BYTES),
                     STATUS_OK);
    table_compact(table);
    ck_assert_int_eq(table->report.status, STATUS_OK);
    ck_assert_int_eq(file_length(false, &crc), (int64_t)table->report.bytes_after);
    ck_assert_int_eq(file_length(true, &crc), -1);
    table_restart(table);
    ck_assert_int_eq(table_check(table, table->report.clean_end), 0);
    free(junk);
    table_close(table);
}
END_TEST

/* Bytes behind a sealed file's last batch belong to no record. */
START_TEST(a_file_with_trailing_bytes_is_compacted)
{
    const struct log_id id = scene_id(0);
    char path[PATH_BYTES];
    struct disk_op open = {.kind = DISK_OPEN, .path = path}, op;
    uint32_t crc;

    begin();
    ck_assert_int_eq(scene_close(&table->scene), STATUS_OK);
    path_segment(path, &id, 0);
    ck_assert_int_eq(disk_call(table->scene.disk, &open), STATUS_OK);
    op = (struct disk_op){.kind = DISK_TRUNCATE,
                          .file = open.file,
                          .offset = (uint64_t)file_length(false, &crc) + 10000};
    ck_assert_int_eq(disk_call(table->scene.disk, &op), STATUS_OK);
    op = (struct disk_op){.kind = DISK_CLOSE, .file = open.file};
    ck_assert_int_eq(disk_call(table->scene.disk, &op), STATUS_OK);
    ck_assert_int_eq(scene_open(&table->scene), STATUS_OK);
    table->log = scene_log(&table->scene, 0);
    if (_i == 1) { /* the scrub has found the bytes first */
        store_scrub(table->scene.store, INT32_MAX);
        table->scene.config.compacts = false;
        log_configure(table->log, &table->scene.config);
        scene_flush(&table->scene);
        ck_assert_uint_eq(table->log->segments[0]->damage.gap_count, 1);
        table->scene.config.compacts = true;
        log_configure(table->log, &table->scene.config);
    }
    table_compact(table);
    ck_assert_int_eq(table->report.status, STATUS_OK);
    ck_assert_int_eq(table_check(table, table->report.clean_end), 0);
    table_close(table);
}
END_TEST

START_TEST(a_failed_step_replaces_nothing)
{
    begin();
    failure = (enum failure)_i;
    ck_assert_int_eq(expect_failed_run().status, failure_statuses[_i]);
}
END_TEST

START_TEST(no_copy_is_begun_without_room_for_it)
{
    uint32_t crc;

    begin();
    /* There is room for the copy itself, but the disk is below FLOOR_COMPACT. */
    table->scene.store->options.reserve_bytes = UINT64_C(4) << 30;
    simdisk_set_capacity(table->scene.sim, UINT64_C(1) << 30);
    table_compact(table);
    ck_assert_int_eq(table->report.status, STATUS_NO_SPACE);
    ck_assert(!table->scene.store->no_space);
    ck_assert_int_eq(file_length(true, &crc), -1);
    table_check(table, 0);
    table_close(table);
}
END_TEST

/* The topic was not compacted when the record was produced. */
START_TEST(a_record_without_a_key_is_removed)
{
    struct log_read read;
    struct build build;
    struct bytes data;
    struct batch b;

    table = table_open(1, SEGMENT_BYTES);
    build_init(&build);
    build_begin(&build);
    build_add(&build, table->scene.now.wall_ms, (struct bytes){0}, bytes_of("v"), NULL,
              0);
    ck_assert(
        !build_finish(&build, CODEC_NONE, (struct build_producer){-1, -1, -1}, &data));
    ck_assert(!batch_parse(data, &b));
    log_append(table->log, &b, data.data, 1, table->scene.now.wall_ms);
    build_release(&build);
    table_fill(table, 2);
    table_compact(table);
    ck_assert_int_eq(table->report.status, STATUS_OK);
    scene_read(&table->scene, 0, 0, INT64_MAX, 1, &read);
    ck_assert(!batch_parse((struct bytes){read.slices[0].data, read.slices[0].len}, &b));
    ck_assert(b.base_offset > 0 || b.count == 0);
    log_read_release(&read);
    ck_assert_int_eq(table_check(table, table->report.clean_end), 0);
    table_close(table);
}
END_TEST

/* Otherwise tombstones would stay until the clock is there again. */
START_TEST(the_age_of_tombstones_restarts_when_the_clock_is_set_back)
{
    begin();
    table_compact(table);
    ck_assert_int_gt(table->log->compacted.graves_end, 0);
    table->scene.now.wall_ms -= 1000L * RETRY_MS;
    for (int i = 0; i < 60; i++)
        table_tick(table);
    ck_assert_int_le(table->log->compacted.graves_ms, table->scene.now.wall_ms);
    ck_assert_int_eq(table->log->compacted.buried_end, 0);
    table_close(table);
}
END_TEST

/* A run that ends before them could not remove them all. */
START_TEST(expired_tombstones_start_no_run_while_some_are_held_back)
{
    struct compacted *compacted;

    begin();
    table_compact(table);
    compacted = &table->log->compacted;
    log_set_horizon(table->log, (struct horizon){.removable_end = log_end(table->log)});
    compacted->graves_ms -= table->log->config.delete_retention_ms;
    compacted->graves_end++; /* in the active segment */
    for (int i = 0; i < 60; i++)
        table_tick(table);
    ck_assert_uint_eq(table->runs, 1);
    compacted->aged_end = --compacted->graves_end;
    table_compact(table);
    ck_assert_int_gt(compacted->buried_end, 0);
    table_close(table);
}
END_TEST

void add_tests(TCase *tc)
{
    tcase_add_loop_test(tc, a_failed_step_replaces_nothing, FAILURE_NONE + 1,
                        FAILURE_COUNT);
    tcase_add_loop_test(tc, a_faulty_file_replaces_nothing, FAULT_NONE + 1, FAULT_COUNT);
    tcase_add_test(tc, a_file_that_cannot_be_read_back_replaces_nothing);
    tcase_add_test(tc, a_longer_stale_temporary_file_leaves_no_trace);
    tcase_add_loop_test(tc, a_file_with_trailing_bytes_is_compacted, 0, 2);
    tcase_add_test(tc, no_copy_is_begun_without_room_for_it);
    tcase_add_test(tc, a_record_without_a_key_is_removed);
    tcase_add_test(tc, the_age_of_tombstones_restarts_when_the_clock_is_set_back);
    tcase_add_test(tc, expired_tombstones_start_no_run_while_some_are_held_back);
}
