/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/machine/snapshot_scrub.h"

#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>

THRESHOLD(PIECE_BYTES, 256 * 1024, DISK_ALIGN);

/* AGAIN if the file has more pieces. */
static enum status snapshot_scrub_take_piece(struct snapshot_scrub *s, size_t bytes)
{
    const uint64_t left = s->size - s->position;
    struct bytes checked = {s->piece, bytes};

    if (bytes != (left < PIECE_BYTES ? left : PIECE_BYTES) ||
        (s->position == 0 && !snapshot_take_checksum(&checked, &s->stored_checksum)))
        return STATUS_CORRUPT;
    s->checksum = crc32c(s->checksum, checked.data, checked.len);
    s->position += bytes;
    if (bytes == PIECE_BYTES)
        return STATUS_AGAIN;
    return s->checksum == s->stored_checksum ? STATUS_OK : STATUS_CORRUPT;
}

static void snapshot_scrub_on_step(struct disk_op *op)
{
    struct snapshot_scrub *s = container_of(op, struct snapshot_scrub, op);

    if (op->kind != DISK_CLOSE)
        s->status = op->status != STATUS_OK ? op->status
                    : op->kind == DISK_OPEN ? STATUS_AGAIN
                                            : snapshot_scrub_take_piece(s, op->bytes);
    if (op->status == STATUS_NO_FILES)
        s->status = STATUS_OK; /* the next pass tries again */
    if (op->kind == DISK_CLOSE || (op->kind == DISK_OPEN && op->status != STATUS_OK)) {
        free(s->piece);
        s->done(s, s->status);
        return;
    }
    s->iov = (struct iovec){s->piece, PIECE_BYTES};
    s->op = (struct disk_op){.kind = s->status == STATUS_AGAIN ? DISK_READ : DISK_CLOSE,
                             .file = op->file,
                             .offset = s->position,
                             .iov = &s->iov,
                             .iov_count = 1,
                             .done = snapshot_scrub_on_step};
    disk_submit(s->disk, &s->op);
}

void snapshot_scrub(struct snapshot_scrub *s, struct disk *d, const char *name,
                    const struct snapshot_head *head)
{
    *s = (struct snapshot_scrub){.done = s->done,
                                 .disk = d,
                                 .size = head->size,
                                 .piece = aligned_alloc(DISK_ALIGN, PIECE_BYTES)};
    CHECK(s->piece != NULL); /* as must_alloc */
    snapshot_path(s->path, name, head->offset);
    s->op = (struct disk_op){.kind = DISK_OPEN,
                             .flags = DISK_READ_ONLY | DISK_DIRECT,
                             .path = s->path,
                             .done = snapshot_scrub_on_step};
    disk_submit(d, &s->op);
}
