/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/scan.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/threshold.h"
#include "storage/segment/damage.h"

#include <stdlib.h>

THRESHOLD(WINDOW, 1024 * 1024, DISK_ALIGN);

/* KiB in whose checksum a search is disappointed before it gives up: records may be
 * made to look like batches. */
THRESHOLD(SEARCH_KIB_MAX, 4 * 1024 * 1024, 64);

struct window {
    disk_file file;
    uint8_t *data;
    size_t capacity;
    uint64_t at;
    size_t len;
};

/* Have `need` bytes from `position` on in memory; fewer if the file ends. More if there
 * is more to look at, but most logs have only a little behind their index. */
static enum status load(struct scan *scan, struct window *w, size_t need)
{
    uint64_t at = scan->position & ~(uint64_t)(DISK_ALIGN - 1);
    uint64_t rest = scan->limit - at;
    size_t want = (size_t)(scan->position - at) + need;
    struct disk_op op = {.kind = DISK_READ, .file = w->file, .offset = at};
    struct iovec iov;
    enum status st;

    rest = rest < WINDOW ? rest : WINDOW;
    want = want < rest ? (size_t)rest : want;
    want = disk_padded(want);
    if (want > w->capacity) {
        free(w->data);
        w->capacity = want;
        w->data = aligned_alloc(DISK_ALIGN, want);
        CHECK(w->data != NULL);
    }
    iov = (struct iovec){w->data, want};
    op.iov = &iov;
    op.iov_count = 1;
    st = disk_call(scan->disk, &op);
    if (st)
        return st;
    w->at = at;
    w->len = op.bytes;
    return STATUS_OK;
}

static struct bytes view(const struct scan *scan, const struct window *w)
{
    uint64_t end = w->at + w->len;

    if (end > scan->limit)
        end = scan->limit;
    if (scan->position < w->at || scan->position >= end)
        return (struct bytes){0};
    return (struct bytes){w->data + (scan->position - w->at),
                          (size_t)(end - scan->position)};
}

static bool all_zeros(struct bytes b)
{
    for (size_t i = 0; i < b.len; i++)
        if (b.data[i] != 0)
            return false;
    return true;
}

/* An offset lies outside of the checksum: one that does not follow has turned. */
static bool follows(const struct scan *scan, const struct batch *b)
{
    return scan->upto == 0 ||
           (batch_next_offset(b) <= scan->upto &&
            (b->base_offset == scan->base || b->base_offset <= scan->sparse_end));
}

static bool is_good(const struct scan *scan, struct bytes data, struct batch *b)
{
    return batch_parse(data, b) == STATUS_OK && b->base_offset >= scan->base &&
           b->last_offset_delta >= 0 && follows(scan, b) &&
           (!scan->checksums || batch_checksum_ok(b, data));
}

/* How many bytes to pass before a batch may begin. */
static size_t pass(const struct scan *scan, struct bytes data)
{
    size_t i = 0;

    for (; i + BATCH_HEADER <= data.len; i++) {
        const uint8_t *p = data.data + i;
        int64_t base;

        if (p[BATCH_AT_MAGIC] != BATCH_MAGIC)
            continue;
        base = (int64_t)load_u64(p + BATCH_AT_BASE_OFFSET);
        if (base >= scan->base && base < scan->upto)
            break;
    }
    return i;
}

/* Have the whole batch in memory that seems to begin here. */
static enum status load_batch(struct scan *scan, struct window *w, struct bytes *data)
{
    int64_t size = damage_batch_size_in_file(scan->path, *data);
    enum status st = STATUS_OK;

    if (size > 0 && (uint64_t)size <= scan->limit - scan->position &&
        (size_t)size > data->len) {
        st = load(scan, w, (size_t)size);
        *data = view(scan, w);
    }
    return st;
}

/* Behind what is no batch: on to the next whole one, or back if there is none. A record's
 * value may hold a whole batch, so the search begins `known_bytes` further on. */
static enum status search(struct scan *scan, struct window *w, size_t known_bytes,
                          enum scan_end *end)
{
    const uint64_t from = scan->position;
    uint64_t checked = 0;

    scan->position += known_bytes;
    while (scan->position + BATCH_HEADER <= scan->limit &&
           checked / 1024 < SEARCH_KIB_MAX) {
        struct bytes data = view(scan, w);
        enum status st = STATUS_OK;
        struct batch b;
        size_t skip;

        if (data.len < BATCH_HEADER)
            st = load(scan, w, BATCH_HEADER);
        data = view(scan, w);
        if (st)
            return st;
        if (data.len < BATCH_HEADER)
            break;
        skip = pass(scan, data);
        scan->position += skip;
        if (skip > 0)
            continue;
        st = load_batch(scan, w, &data);
        if (st)
            return st;
        if (batch_parse(data, &b) == STATUS_OK) {
            checked += b.size;
            if (b.last_offset_delta >= 0 && batch_next_offset(&b) <= scan->upto &&
                batch_checksum_ok(&b, data)) {
                if (!scan->passed)
                    scan->gap = scan->base;
                scan->passed = true;
                scan->base = b.base_offset;
                *end = SCAN_LIMIT;
                return STATUS_OK;
            }
        }
        scan->position++;
    }
    scan->position = from;
    return STATUS_OK;
}

/* The size of a rejected batch if its checksum confirms its length: the damage is in the
 * offset or the magic, which the checksum does not cover. Otherwise 1. */
static size_t scan_rejected_bytes(struct bytes data)
{
    int64_t size;

    if (data.len < BATCH_HEADER)
        return 1;
    size = (int64_t)load_u32(data.data + BATCH_AT_LENGTH) + BATCH_LENGTH_OVERHEAD;
    if (size < BATCH_HEADER || (size_t)size > data.len ||
        crc32c(0, data.data + BATCH_AT_ATTRIBUTES, (size_t)size - BATCH_AT_ATTRIBUTES) !=
            load_u32(data.data + BATCH_AT_CRC))
        return 1;
    return (size_t)size;
}

/* One step: SCAN_LIMIT means "go on" here. */
static enum status step(struct scan *scan, struct window *w, enum scan_end *end)
{
    struct bytes data = view(scan, w);
    enum status st = STATUS_OK;
    struct batch b;

    *end = SCAN_LIMIT;
    if (data.len < BATCH_HEADER && scan->position + data.len < scan->limit) {
        st = load(scan, w, BATCH_HEADER);
        data = view(scan, w);
    }
    if (st == STATUS_OK)
        st = load_batch(scan, w, &data);
    if (st)
        return st;
    if (!is_good(scan, data, &b)) {
        *end = all_zeros(data) ? SCAN_ZEROS : SCAN_BAD;
        return scan->upto > 0 ? search(scan, w, scan_rejected_bytes(data), end)
                              : STATUS_OK;
    }
    if (scan->visit != NULL && !scan->visit(scan->ctx, scan->position, &b)) {
        *end = SCAN_STOP;
        return STATUS_OK;
    }
    scan->base = batch_next_offset(&b);
    scan->position += b.size;
    if (scan->upto > 0 && scan->base >= scan->upto)
        *end = SCAN_STOP;
    return STATUS_OK;
}

enum status scan_run(struct scan *scan, enum scan_end *end)
{
    struct disk_op open = {
        .kind = DISK_OPEN, .path = scan->path, .flags = DISK_READ_ONLY | DISK_DIRECT};
    struct disk_op close = {.kind = DISK_CLOSE};
    struct window w = {0};
    enum status st;

    *end = SCAN_LIMIT;
    if (scan->position >= scan->limit)
        return STATUS_OK;
    st = disk_call(scan->disk, &open);
    if (st)
        return st;
    w.file = open.file;
    while (st == STATUS_OK && *end == SCAN_LIMIT && scan->position < scan->limit)
        st = step(scan, &w, end);
    free(w.data);
    close.file = w.file;
    if (disk_call(scan->disk, &close) != STATUS_OK && st == STATUS_OK)
        st = STATUS_IO;
    return st;
}
