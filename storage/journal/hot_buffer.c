/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/journal/hot_buffer.h"

#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

/* One page of the large kind. */
enum { HUGE_PAGE = 2 * 1024 * 1024 };

/* What one or two buffers lie in. */
struct hot_memory {
    void *data;
    size_t bytes;
    atomic_uint buffers;
};

static atomic_size_t allocated_bytes;
static size_t cache_limit = SIZE_MAX;

void hot_buffers_limit_cache(size_t bytes)
{
    cache_limit = bytes;
}

size_t hot_buffers_allocated(void)
{
    return atomic_load_explicit(&allocated_bytes, memory_order_relaxed);
}

struct hot_pool {
    size_t bytes;                          /* of each buffer */
    size_t singles;                        /* so many do not lie in huge pages */
    _Atomic(struct hot_buffer *) returned; /* pushed by any thread */
    struct hot_buffer *free;               /* the owner's */
    size_t free_count;
    size_t free_least;     /* since the last trim */
    atomic_size_t holders; /* buffers outside, and the owner */
};

/* `count` buffers beside each other, in a list. */
static struct hot_buffer *buffers_new(size_t bytes, unsigned count)
{
    const bool is_huge = bytes * count >= HUGE_PAGE;
    struct hot_memory *memory = must_alloc(sizeof *memory);
    struct hot_buffer *first = NULL;

    CHECK(posix_memalign(&memory->data, is_huge ? HUGE_PAGE : DISK_ALIGN,
                         bytes * count) == 0);
    /* Where the system has none, small pages do as well. */
    if (is_huge)
        (void)madvise(memory->data, bytes * count, MADV_HUGEPAGE);
    atomic_init(&memory->buffers, count);
    memory->bytes = bytes * count;
    atomic_fetch_add_explicit(&allocated_bytes, memory->bytes, memory_order_relaxed);
    while (count-- > 0) {
        struct hot_buffer *b = must_zalloc(sizeof *b);

        b->memory = memory;
        b->buf.data = (uint8_t *)memory->data + count * bytes;
        b->buf.capacity = bytes;
        b->next_free = first;
        first = b;
    }
    return first;
}

static void buffer_free(struct hot_buffer *b)
{
    if (atomic_fetch_sub_explicit(&b->memory->buffers, 1, memory_order_acq_rel) == 1) {
        atomic_fetch_sub_explicit(&allocated_bytes, b->memory->bytes,
                                  memory_order_relaxed);
        free(b->memory->data);
        free(b->memory);
    }
    free(b);
}

static void let_go(struct hot_pool *p)
{
    struct hot_buffer *b, *next;

    if (atomic_fetch_sub_explicit(&p->holders, 1, memory_order_acq_rel) != 1)
        return;
    for (b = atomic_load(&p->returned); b != NULL; b = next) {
        next = b->next_free;
        buffer_free(b);
    }
    free(p);
}

static void come_home(struct buf *buf)
{
    struct hot_buffer *b = container_of(buf, struct hot_buffer, buf);
    struct hot_pool *p = b->pool;

    if (p == NULL) {
        buffer_free(b);
        return;
    }
    if (hot_buffers_allocated() > cache_limit) {
        buffer_free(b);
        let_go(p);
        return;
    }
    b->next_free = atomic_load_explicit(&p->returned, memory_order_relaxed);
    while (!atomic_compare_exchange_weak_explicit(
        &p->returned, &b->next_free, b, memory_order_release, memory_order_relaxed))
        continue;
    let_go(p);
}

struct hot_pool *hot_pool_open(size_t bytes, size_t singles)
{
    struct hot_pool *p = must_zalloc(sizeof *p);

    p->bytes = bytes;
    p->singles = singles;
    atomic_init(&p->holders, 1);
    return p;
}

void hot_pool_close(struct hot_pool *p)
{
    struct hot_buffer *b, *next;

    for (b = p->free; b != NULL; b = next) {
        next = b->next_free;
        buffer_free(b);
    }
    let_go(p);
}

/* All that came home, at once: no other thread ever takes from that list. */
static void collect(struct hot_pool *p)
{
    struct hot_buffer *b =
        atomic_exchange_explicit(&p->returned, NULL, memory_order_acquire);
    struct hot_buffer *next;

    for (; b != NULL; b = next) {
        next = b->next_free;
        b->next_free = p->free;
        p->free = b;
        p->free_count++;
    }
}

void hot_pool_trim(struct hot_pool *p)
{
    for (; p->free_least > 0; p->free_least--) {
        struct hot_buffer *b = p->free;

        p->free = b->next_free;
        p->free_count--;
        buffer_free(b);
    }
    collect(p);
    p->free_least = p->free_count;
}

static void add_buffers(struct hot_pool *p)
{
    const size_t outside =
        atomic_load_explicit(&p->holders, memory_order_relaxed) - 1; /* the owner */
    /* The memory of a pair is freed only with both. */
    const bool is_huge = p->bytes >= HUGE_PAGE / 2 && outside >= p->singles &&
                         hot_buffers_allocated() < cache_limit / 4;

    p->free_count = is_huge && p->bytes < HUGE_PAGE ? 2 : 1;
    p->free = buffers_new(p->bytes, (unsigned)p->free_count);
}

struct hot_buffer *hot_buffer_new(struct hot_pool *p, size_t bytes)
{
    struct hot_buffer *b = NULL;

    if (p == NULL || bytes > p->bytes) {
        b = buffers_new(bytes, 1);
    } else {
        if (p->free == NULL)
            collect(p);
        if (p->free == NULL)
            add_buffers(p);
        b = p->free;
        p->free = b->next_free;
        p->free_count--;
        if (p->free_count < p->free_least)
            p->free_least = p->free_count;
        b->pool = p;
        atomic_fetch_add_explicit(&p->holders, 1, memory_order_relaxed);
    }
    buf_init(&b->buf, b->buf.data, b->buf.capacity, come_home);
    b->used = 0;
    b->last = 0;
    return b;
}
