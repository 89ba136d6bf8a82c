/* SPDX-License-Identifier: Apache-2.0
 *
 * Backup files: any bytes, as they are and with their frames' checksums corrected. What
 * the reader accepts has the properties that `leat restore` relies on. */
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"
#include "proto/record/build.h"
#include "tests/fuzz/fuzz.h"
#include "tools/leat/backup/file.h"
#include "tools/leat/backup/file_frame.h"

#include <stdlib.h>
#include <string.h>

static void fuzz_check_frame(const struct backup_reader *r, const struct backup_frame *f)
{
    const struct backup_topic *t;
    struct bytes rest = {f->batches.data, f->batches.len};
    int64_t next = 0;
    struct batch b;

    if (f->kind == BACKUP_HEADER || f->kind == BACKUP_SECURITY ||
        f->kind == BACKUP_MQTT_SESSION || f->kind == BACKUP_END)
        return;
    CHECK(f->topic < r->topic_count);
    t = &r->topics[f->topic];
    CHECK(f->partition >= 0 && f->partition < t->partition_count);
    for (size_t i = 0; i < f->commit_count; i++)
        CHECK(f->commits[i].partition >= 0 &&
              f->commits[i].partition < t->partition_count);
    for (; rest.len > 0; rest = (struct bytes){rest.data + b.size, rest.len - b.size}) {
        CHECK(batch_parse(rest, &b) == STATUS_OK && b.base_offset >= next);
        next = batch_next_offset(&b);
        CHECK(next > b.base_offset && next <= BACKUP_OFFSET_MAX);
    }
}

/* Whether the file is accepted. */
static bool fuzz_read_backup(uint8_t *data, size_t size)
{
    FILE *file = fmemopen(data, size, "r");
    struct backup_reader r;
    struct backup_frame f;
    bool is_valid;

    CHECK(file != NULL);
    backup_reader_init(&r, file);
    while ((is_valid = backup_read(&r, &f)) && f.kind != BACKUP_END)
        fuzz_check_frame(&r, &f);
    CHECK(is_valid ? r.bytes == size : r.why[0] != '\0');
    for (size_t i = 0; is_valid && i < r.topic_count; i++)
        for (int32_t n = 0; n < r.topics[i].partition_count; n++) {
            const struct backup_partition *p = &r.topics[i].partitions[n];

            CHECK(p->is_complete && (r.topics[i].is_deleted || p->next <= p->range.end));
        }
    backup_reader_release(&r);
    fclose(file);
    return is_valid;
}

static void fuzz_correct_checksums(uint8_t *data, size_t size)
{
    size_t at = BACKUP_PREAMBLE;
    uint32_t crc;

    if (size < at)
        return;
    crc = crc32c(0, data, at);
    while (size - at >= BACKUP_FRAME_HEAD + BACKUP_FRAME_TAIL) {
        const size_t len = BACKUP_FRAME_HEAD + (size_t)load_u32(data + at + 1);

        if (len > size - at - BACKUP_FRAME_TAIL)
            return;
        crc = crc32c(crc, data + at, len);
        store_u32(data + at + len, crc);
        at += len + BACKUP_FRAME_TAIL;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *copy;

    if (size == 0)
        return 0;
    copy = must_alloc(size);
    memcpy(copy, data, size);
    fuzz_read_backup(copy, size);
    fuzz_correct_checksums(copy, size);
    fuzz_read_backup(copy, size);
    free(copy);
    return 0;
}

static void fuzz_write_backup(FILE *file)
{
    struct backup_setting setting = {"retention.ms", "7d", true};
    struct backup_partition partitions[] = {{.range = {0, 1}}, {.range = {5, 5}}};
    const struct backup_commit commit = {1, 5, bytes_of("metadata"), 0};
    struct backup_writer w = {.file = file};
    struct bytes batch;
    struct build build;

    build_init(&build);
    build_begin(&build);
    build_add(&build, 1000, bytes_of("key"), bytes_of("value"), NULL, 0);
    CHECK(!build_finish(&build, CODEC_NONE, (struct build_producer){3, 0, 0}, &batch));
    backup_write_header(&w, &(struct backup_header){.created_ms = 1, .brokers = 3});
    backup_write_topic(&w, &(struct backup_topic){.name = "t",
                                                  .replication = 3,
                                                  .settings = &setting,
                                                  .setting_count = 1,
                                                  .partitions = partitions,
                                                  .partition_count = 2});
    backup_write_commits(&w, "g", 0, &commit, 1);
    backup_write_partition_end(&w, 0, 1, partitions[1].range);
    backup_write_batches(&w, 0, 0, batch);
    backup_write_partition_end(&w, 0, 0, (struct backup_range){0, 4});
    backup_write_end(&w);
    CHECK(w.error == 0);
    build_release(&build);
}

/* A whole file. It is refused after every truncation and with any one bit changed. */
bool fuzz_seed(unsigned n, struct writer *out)
{
    char *text;
    uint8_t *data;
    size_t size;
    FILE *file;

    if (n > 0)
        return false;
    file = open_memstream(&text, &size);
    CHECK(file != NULL);
    fuzz_write_backup(file);
    fclose(file);
    data = (uint8_t *)text;
    CHECK(fuzz_read_backup(data, size));
    for (size_t len = 1; len < size; len++)
        CHECK(!fuzz_read_backup(data, len));
    for (size_t bit = 0; bit < 8 * size; bit++) {
        data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        CHECK(!fuzz_read_backup(data, size));
        data[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    write_bytes(out, data, size);
    free(text);
    return true;
}
