/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/shared_bytes.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

struct shared_bytes {
    struct buf buf;
    struct memory_shard *memory;
    struct memory_hold hold;
    struct map *index; /* or NULL */
    struct bytes key;
};

static void shared_bytes_free(struct buf *b)
{
    struct shared_bytes *s = container_of(b, struct shared_bytes, buf);

    if (s->index != NULL && map_get(s->index, s->key) == b)
        map_remove(s->index, s->key);
    memory_hold_set(s->memory, &s->hold, 0);
    free(b->data);
    free(s);
}

struct slice shared_bytes_take(struct writer *from, struct memory_shard *memory)
{
    struct shared_bytes *s = must_alloc(sizeof *s);
    const size_t len = from->len;

    CHECK(!from->failed);
    /* The hold moves to a smaller lane if its size allows that. */
    *s = (struct shared_bytes){.memory = memory, .hold = {0, MEMORY_OUTPUT, MEMORY_HUGE}};
    memory_hold_set(memory, &s->hold, sizeof *s + len);
    buf_init(&s->buf, must_realloc(from->data, len), len, shared_bytes_free);
    *from = writer_growing();
    return (struct slice){&s->buf, s->buf.data, len};
}

void shared_bytes_index(struct buf *b, struct map *index, struct bytes key)
{
    struct shared_bytes *s = container_of(b, struct shared_bytes, buf);

    s->index = index;
    s->key = key;
    map_remove(index, key);
    CHECK(map_put(index, key, b));
}

bool shared_bytes_has(const struct slice *s)
{
    return s->buf != NULL && s->buf->free == shared_bytes_free &&
           container_of(s->buf, struct shared_bytes, buf)->memory != NULL;
}
