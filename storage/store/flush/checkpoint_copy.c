/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/store/flush/checkpoint_copy.h"

#include "proto/base/crc32c.h"
#include "proto/base/mark.h"
#include "storage/journal/journal_format.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    MAGIC = 0x4c636370, /* "Lccp" */
    HEAD = 8,           /* of any checkpoint: magic and checksum */
    NAMES = 80
};

/* The end binds the copy's own checksum to the epoch. */
static void end_of(uint8_t out[static CHECKPOINT_COPY_END], const uint8_t *content,
                   uint64_t epoch)
{
    store_u32(out, MAGIC);
    store_u64(out + 8, epoch);
    store_u32(out + 4, crc32c(crc32c(0, content, HEAD), out + 8, 8));
}

void checkpoint_end_copy(struct writer *w, uint64_t epoch)
{
    uint8_t end[CHECKPOINT_COPY_END];

    if (w->failed)
        return;
    end_of(end, w->data, epoch);
    write_bytes(w, end, sizeof end);
}

static enum status read_epoch(struct disk *d, const char *path, uint64_t *epoch)
{
    struct disk_op open = {
        .kind = DISK_OPEN, .path = path, .flags = DISK_READ_ONLY | DISK_DIRECT};
    struct disk_op close = {.kind = DISK_CLOSE};
    struct iovec iov = {aligned_alloc(DISK_ALIGN, JOURNAL_HEADER), JOURNAL_HEADER};
    struct disk_op read = {.kind = DISK_READ, .iov = &iov, .iov_count = 1};
    struct journal_file_header h;
    enum status st = iov.iov_base != NULL ? disk_call(d, &open) : STATUS_NO_MEMORY;

    if (st == STATUS_OK) {
        read.file = close.file = open.file;
        st = disk_call(d, &read);
        if (st == STATUS_OK && read.bytes == JOURNAL_HEADER &&
            journal_file_header_read(iov.iov_base, &h) && h.epoch > *epoch)
            *epoch = h.epoch;
        (void)!disk_call(d, &close); /* nothing was written */
    }
    free(iov.iov_base);
    return st;
}

enum status checkpoint_epoch(struct disk *d, const char *journal_dir, uint64_t *epoch)
{
    struct disk_op list = {.kind = DISK_LIST, .path = journal_dir};
    enum status st = disk_call(d, &list);
    uint32_t number;

    *epoch = 0;
    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    for (const char *n = list.names; *n != '\0' && st == STATUS_OK; n += strlen(n) + 1) {
        char path[NAMES];

        if (journal_name_parse(n, &number) &&
            snprintf(path, sizeof path, "%s/%s", journal_dir, n) < NAMES)
            st = read_epoch(d, path, epoch);
    }
    free(list.names);
    return st;
}

/* The beginning of a file that may be damaged further on; zeros where it cannot be read.
 */
static void read_head(struct disk *d, const char *path, uint8_t head[static HEAD])
{
    struct disk_op open = {.kind = DISK_OPEN, .path = path, .flags = DISK_READ_ONLY};
    struct disk_op close = {.kind = DISK_CLOSE};
    struct iovec iov = {head, HEAD};
    struct disk_op read = {.kind = DISK_READ, .iov = &iov, .iov_count = 1};

    memset(head, 0, HEAD);
    if (disk_call(d, &open) != STATUS_OK)
        return;
    read.file = close.file = open.file;
    if (disk_call(d, &read) != STATUS_OK)
        memset(head, 0, HEAD);
    (void)!disk_call(d, &close);
}

static bool counts(struct bytes copy, const uint8_t head[static HEAD], uint64_t epoch,
                   enum checkpoint_age age)
{
    const uint8_t *end = copy.data + copy.len - CHECKPOINT_COPY_END;
    uint8_t right[CHECKPOINT_COPY_END];
    uint64_t written;

    if (copy.len < HEAD + CHECKPOINT_COPY_END)
        return false;
    written = load_u64(end + 8);
    end_of(right, copy.data, written);
    return memcmp(end, right, sizeof right) == 0 &&
           (memcmp(copy.data, head, HEAD) == 0 ||
            (written <= epoch && epoch - written <= age));
}

static enum status decode(struct bytes data, struct map *logs,
                          struct checkpoint_notes *notes)
{
    enum status st = checkpoint_decode(data, logs);

    if (st == STATUS_OK && notes->format < checkpoint_format(data))
        notes->format = checkpoint_format(data);
    return st;
}

static enum status read_copy(struct disk *d, const char *path, uint64_t epoch,
                             enum checkpoint_age age, struct map *logs,
                             struct checkpoint_notes *notes)
{
    char name[NAMES];
    uint8_t head[HEAD], *data;
    size_t len;
    enum status st;

    read_head(d, path, head);
    snprintf(name, sizeof name, "%s" CHECKPOINT_COPY, path);
    st = disk_read_all(d, name, SIZE_MAX, &data, &len);
    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_CORRUPT : st;
    st = counts((struct bytes){data, len}, head, epoch, age)
             ? decode((struct bytes){data, len - CHECKPOINT_COPY_END}, logs, notes)
             : STATUS_CORRUPT;
    free(data);
    return st;
}

enum status checkpoint_read_either(struct disk *d, const char *path, uint64_t epoch,
                                   enum checkpoint_age age, struct map *logs,
                                   struct checkpoint_notes *notes)
{
    uint8_t *data;
    size_t len;
    enum status of_copy, st = disk_read_all(d, path, SIZE_MAX, &data, &len);

    if (st == STATUS_NOT_FOUND)
        return STATUS_OK;
    if (st == STATUS_OK) {
        st = decode((struct bytes){data, len}, logs, notes);
        free(data);
    }
    if (st != STATUS_CORRUPT && st != STATUS_IO)
        return st;
    notes->damaged = true;
    MARK("a checkpoint is damaged");
    /* What cannot be read now may be read later: CORRUPT only if both are damaged. */
    of_copy = read_copy(d, path, epoch, age, logs, notes);
    return of_copy == STATUS_CORRUPT ? st : of_copy;
}
