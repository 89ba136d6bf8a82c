/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/shared_bytes.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

struct shared_bytes {
    struct buf buf;
    size_t *total;
};

static void shared_bytes_free(struct buf *b)
{
    free(b->data);
    free(container_of(b, struct shared_bytes, buf));
}

static void shared_bytes_free_counted(struct buf *b)
{
    *container_of(b, struct shared_bytes, buf)->total -= b->capacity;
    shared_bytes_free(b);
}

struct slice shared_bytes_take(struct writer *from, size_t *total)
{
    struct shared_bytes *s = must_alloc(sizeof *s);
    const size_t len = from->len;

    CHECK(!from->failed);
    buf_init(&s->buf, must_realloc(from->data, len), len,
             total != NULL ? shared_bytes_free_counted : shared_bytes_free);
    s->total = total;
    if (total != NULL)
        *total += len;
    *from = writer_growing();
    return (struct slice){&s->buf, s->buf.data, len};
}

bool shared_bytes_has(const struct slice *s)
{
    return s->buf != NULL && s->buf->free == shared_bytes_free_counted;
}
