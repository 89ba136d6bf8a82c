/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/piece.h"

#include "proto/base/check.h"
#include "proto/base/threshold.h"

#include <string.h>

enum {
    WASTE_PART = 4,              /* of a batch, at most, is left out before it */
    LEND_BYTES = 2 * DISK_ALIGN, /* less is sooner copied than listed */
};
THRESHOLD(HELD_USED, PIECE_HELD_MAX, 1);

size_t piece_gap(size_t used, uint64_t position, size_t len)
{
    const size_t gap = (size_t)((position - used) % DISK_ALIGN);

    return used == 0 || gap <= len / WASTE_PART ? gap : 0;
}

void piece_begin(struct piece *p, struct buf *staging, size_t len)
{
    CHECK(p->held_count == 0);
    p->staging = staging;
    p->len = p->staged = len;
    p->listed = 0;
    p->iov_count = 0;
}

size_t piece_room(const struct piece *p)
{
    return p->staging->capacity - p->len;
}

static void stage(struct piece *p, const uint8_t *data, size_t len)
{
    if (len > 0)
        memcpy(p->staging->data + p->staged, data, len);
    p->staged += len;
    p->len += len;
}

static void list_staged(struct piece *p, size_t upto)
{
    if (upto > p->listed)
        p->iov[p->iov_count++] =
            (struct iovec){p->staging->data + p->listed, upto - p->listed};
    p->listed = upto;
}

/* There must be places for what was staged before them, for them, and for the rest. */
static bool can_lend(const struct piece *p, struct slice bytes)
{
    return bytes.len >= LEND_BYTES &&
           ((uintptr_t)bytes.data - p->len) % DISK_ALIGN == 0 &&
           p->iov_count + 3 <= DISK_IOV_MAX && p->held_count < HELD_USED;
}

void piece_add(struct piece *p, struct slice bytes)
{
    const size_t head = disk_padded(p->len) - p->len;
    size_t blocks;

    CHECK(bytes.len <= piece_room(p));
    if (!can_lend(p, bytes)) {
        stage(p, bytes.data, bytes.len);
        return;
    }
    blocks = (bytes.len - head) / DISK_ALIGN * DISK_ALIGN;
    stage(p, bytes.data, head);
    list_staged(p, p->staged);
    p->iov[p->iov_count++] =
        (struct iovec){(void *)(uintptr_t)(bytes.data + head), blocks};
    p->held[p->held_count++] = buf_ref(bytes.buf);
    p->len += blocks;
    stage(p, bytes.data + head + blocks, bytes.len - head - blocks);
}

void piece_end(struct piece *p)
{
    const size_t end = disk_padded(p->staged);

    memset(p->staging->data + p->staged, 0, end - p->staged);
    list_staged(p, end);
}

size_t piece_padded(const struct piece *p)
{
    return disk_padded(p->len);
}

const uint8_t *piece_tail(const struct piece *p)
{
    return p->staging->data + p->staged / DISK_ALIGN * DISK_ALIGN;
}

void piece_release(struct piece *p)
{
    while (p->held_count > 0)
        buf_unref(p->held[--p->held_count]);
}
