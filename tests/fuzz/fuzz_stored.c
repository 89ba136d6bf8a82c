/* SPDX-License-Identifier: Apache-2.0
 *
 * Files as a start finds them: checkpoint, snapshot, index, journal, and names of files.
 * The first byte says which. Their checksums are put right, so that what another version
 * or a bug of ours could have written is read to its end. */
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "storage/store/flush/checkpoint.h"
#include "storage/segment/index.h"
#include "storage/journal/journal_format.h"
#include "storage/segment/paths.h"
#include "storage/machine/snapshot.h"
#include "tests/fuzz/fuzz.h"
#include "proto/record/marker.h"

#include <stdlib.h>
#include <string.h>

enum { CHECKPOINT, SNAPSHOT, INDEX, JOURNAL, NAME, KINDS };
enum { INTERVAL = 4096, GENERATION = 3 };

static volatile uint8_t sink;

static void touch(struct bytes b)
{
    for (size_t i = 0; i < b.len; i++)
        sink ^= b.data[i];
}

/* What was understood can be written, and is understood again. */
static void try_checkpoint(uint8_t *data, size_t size)
{
    struct writer again = writer_growing();
    struct map logs, others;
    struct checkpoint_log *l;

    map_init(&logs);
    map_init(&others);
    if (size >= 8)
        store_u32(data + 4, crc32c(0, data + 8, size - 8));
    if (checkpoint_decode((struct bytes){data, size}, &logs) == STATUS_OK) {
        checkpoint_begin(&again, 1 + (unsigned)(size % 2));
        for (size_t i = 0; (l = map_next(&logs, &i));)
            checkpoint_add(&again, &l->id, &l->state, &l->epochs, l->producers);
        checkpoint_finish(&again);
        CHECK(!checkpoint_decode((struct bytes){again.data, again.len}, &others));
        CHECK(logs.count == others.count);
    }
    checkpoint_free(&logs);
    checkpoint_free(&others);
    writer_release(&again);
}

static enum status take_record(void *ctx, int64_t offset, struct bytes record)
{
    (void)ctx;
    (void)offset;
    touch(record);
    return STATUS_OK;
}

static void try_snapshot(uint8_t *data, size_t size)
{
    struct snapshot_head head;

    if (size >= 8)
        store_u32(data + 4, crc32c(0, data + 8, size - 8));
    if (snapshot_check((struct bytes){data, size}, &head) != STATUS_OK)
        return;
    CHECK(head.size == size);
    /* Records that do not fill the file are noticed on the way. */
    (void)!snapshot_each((struct bytes){data, size}, take_record, NULL);
}

/* Whatever is found lies where something was put. */
static void try_index(uint8_t *data, size_t size)
{
    struct index x;

    for (size_t at = 0; at + INDEX_ENTRY_BYTES <= size; at += INDEX_ENTRY_BYTES)
        index_entry_encode(data + at, 0,
                           (struct index_entry){load_u32(data + at),
                                                load_u32(data + at + 4),
                                                (int64_t)load_u64(data + at + 8)});
    index_init(&x);
    index_decode(&x, (struct bytes){data, size}, 0, INTERVAL, 1 << 30);
    CHECK(x.count <= INDEX_ENTRIES_MAX);
    for (uint64_t offset = 1; offset < UINT32_MAX; offset *= 3) {
        CHECK(index_find(&x, offset).offset <= offset);
        index_find_time(&x, (int64_t)offset);
    }
    index_release(&x);
}

/* A file's header, then one group. */
static void try_journal(uint8_t *data, size_t size)
{
    struct journal_file_header file;
    struct journal_group_header group;
    struct journal_frame frame;
    struct bytes frames;

    if (size < DISK_ALIGN)
        return;
    journal_file_header_read(data, &file);
    data += DISK_ALIGN;
    size -= DISK_ALIGN;
    if (size < JOURNAL_GROUP_HEADER || !journal_group_header_read(data, size, &group))
        return;
    journal_group_was_begun(data, GENERATION, 1, 0);
    CHECK(group.length <= size);
    journal_group_seal(data, &group);
    CHECK(journal_group_checks(data, &group));
    frames =
        (struct bytes){data + JOURNAL_GROUP_HEADER, group.length - JOURNAL_GROUP_HEADER};
    while (frames.len > 0 && journal_frame_read(&frames, &frame) == STATUS_OK)
        touch(frame.payload);
}

/* What was taken apart is a name that we would give. */
static void try_name(uint8_t *data, size_t size)
{
    char *name = strndup((char *)data, size), path[PATH_BYTES] = "",
         journal[JOURNAL_NAME];
    struct log_id id = {0};
    bool is_index;
    uint32_t number;
    int64_t base;

    CHECK(name != NULL);
    if (path_parse_log(name, &id))
        path_log(path, &id);
    else if (path_parse_segment(name, &base, &is_index))
        (is_index ? path_index : path_segment)(path, &id, base);
    else if (path_parse_rewrite(name, &base))
        path_rewrite(path, &id, base);
    CHECK(*path == '\0' || strcmp(strrchr(path, '/') + 1, name) == 0);
    if (journal_name_parse(name, &number)) {
        journal_name_write(number, journal);
        CHECK(strcmp(journal, name) == 0);
    }
    free(name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const tries[KINDS])(uint8_t * data, size_t size) = {
        [CHECKPOINT] = try_checkpoint, [SNAPSHOT] = try_snapshot, [INDEX] = try_index,
        [JOURNAL] = try_journal,       [NAME] = try_name,
    };
    uint8_t *copy;

    if (size < 2)
        return 0;
    copy = malloc(size - 1);
    CHECK(copy != NULL);
    memcpy(copy, data + 1, size - 1);
    tries[data[0] % KINDS](copy, size - 1);
    free(copy);
    return 0;
}

/* ---- seeds ---- */

static void seed_checkpoint(struct writer *out)
{
    const struct log_state state = {.last = 100, .position = 5000, .next = 250};
    struct producers *producers = NULL;
    struct epochs epochs = {0};
    struct log_id id = {.partition = 1};
    struct writer w = writer_growing();

    epochs_note(&epochs, 1, 0);
    epochs_note(&epochs, 4, 120);
    for (int i = 0; i < 8; i++) {
        const struct batch b = {.base_offset = 10 * i,
                                .last_offset_delta = 9,
                                .attributes =
                                    BATCH_TRANSACTIONAL | (i == 3 ? BATCH_CONTROL : 0),
                                .producer_id = i % 2 ? PRODUCER_TRANSACTIONAL : 1,
                                .base_sequence = i / 2 * 10,
                                .count = 10};

        producers_record(&producers, &b, 1700000000000);
    }
    checkpoint_begin(&w, 2);
    checkpoint_add(&w, &id, &state, &epochs, producers);
    id.partition++;
    checkpoint_add_deleted(&w, &id);
    checkpoint_finish(&w);
    write_bytes(out, w.data, w.len);
    writer_release(&w);
    epochs_release(&epochs);
    producers_free(producers);
}

static void seed_snapshot(struct writer *out)
{
    struct writer w = writer_growing();

    snapshot_begin(&w, 1000, 3);
    snapshot_add(&w, bytes_of("a record"));
    snapshot_add(&w, bytes_of(""));
    snapshot_finish(&w);
    write_bytes(out, w.data, w.len);
    writer_release(&w);
}

static void seed_index(struct writer *out)
{
    for (uint32_t i = 1; i < 40; i++) {
        uint8_t entry[INDEX_ENTRY_BYTES];

        index_entry_encode(entry, 0, (struct index_entry){i * 10, i * 5000, i * 7});
        write_bytes(out, entry, sizeof entry);
    }
}

static void seed_journal(struct writer *out)
{
    const struct journal_frame frame = {
        .kind = JOURNAL_APPEND, .offset = 7, .payload = bytes_of("not quite a batch")};
    const size_t size = journal_frame_size(frame.payload.len);
    struct journal_file_header file = {.epoch = 2, .generation = GENERATION};
    struct journal_group_header group = {.generation = GENERATION,
                                         .sequence = 1,
                                         .length =
                                             JOURNAL_GROUP_HEADER + 2 * (uint32_t)size,
                                         .frames = 2};
    uint8_t data[DISK_ALIGN + 1024] = {0};

    CHECK(group.length <= 1024);
    journal_file_header_write(data, &file);
    journal_frame_write(data + DISK_ALIGN + JOURNAL_GROUP_HEADER, &frame);
    journal_frame_write(data + DISK_ALIGN + JOURNAL_GROUP_HEADER + size, &frame);
    journal_group_seal(data + DISK_ALIGN, &group);
    write_bytes(out, data, DISK_ALIGN + group.length);
}

static void seed_name(struct writer *out)
{
    const struct log_id id = {.partition = 12};
    char path[PATH_BYTES];

    path_log(path, &id);
    write_text(out, strrchr(path, '/') + 1);
}

bool fuzz_seed(unsigned n, struct writer *out)
{
    static void (*const seeds[KINDS])(struct writer * out) = {
        [CHECKPOINT] = seed_checkpoint, [SNAPSHOT] = seed_snapshot, [INDEX] = seed_index,
        [JOURNAL] = seed_journal,       [NAME] = seed_name,
    };

    if (n >= KINDS)
        return false;
    write_u8(out, (uint8_t)n);
    seeds[n](out);
    return true;
}
