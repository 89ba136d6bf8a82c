/* SPDX-License-Identifier: Apache-2.0
 *
 * The simulated page cache, and bytes that are lent from it. Writes evict the pages that
 * they touch, as direct writes do on Linux, so a cached page differs from the medium only
 * where the medium was damaged. */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/support/simdisk_inner.h"

#include <stdlib.h>
#include <string.h>

struct simdisk_loan {
    struct disk_loan loan;
    struct simdisk *disk; /* NULL: its process has ended */
    struct inode *inode;
    struct content bytes; /* as they were when they were lent */
    bool revoked;
    LIST_ENTRY(simdisk_loan) link;
};

static bool cache_has_page(const struct inode *n, uint64_t page)
{
    return page < n->cached_count && n->cached[page];
}

void cache_evict(struct inode *n, uint64_t position, uint64_t len)
{
    for (uint64_t page = position / CONTENT_PAGE;
         page < n->cached_count && page * CONTENT_PAGE < position + len; page++)
        n->cached[page] = false;
}

void cache_release(struct inode *n)
{
    content_release(&n->cache);
    free(n->cached);
    n->cached = NULL;
    n->cached_count = 0;
}

void cache_age(struct simdisk *s)
{
    struct inode *n;

    if (!simdisk_one_in(s, s->behaviour.evict_one_in))
        return;
    TAILQ_FOREACH (n, &s->inodes, link) {
        const uint64_t len = n->cached_count * CONTENT_PAGE;
        const uint64_t from =
            len > 0 && simdisk_one_in(s, 2) ? prng_below(&s->random, len) : 0;

        if (len > 0 && simdisk_one_in(s, 2))
            cache_evict(n, from, 1 + prng_below(&s->random, len));
    }
}

static void cache_fill_page(struct inode *n, uint64_t page)
{
    if (page >= n->cached_count) {
        const uint64_t count = 2 * page + 1;

        n->cached = must_realloc(n->cached, count * sizeof *n->cached);
        while (n->cached_count < count)
            n->cached[n->cached_count++] = false;
    }
    content_copy(&n->cache, &n->view, page * CONTENT_PAGE, CONTENT_PAGE);
    n->cached[page] = true;
}

/* Returns the content that has the range now. */
static const struct content *cache_fill(const struct simdisk *s, struct inode *n,
                                        uint64_t position, uint64_t len)
{
    if (!s->behaviour.page_cache)
        return &n->view;
    for (uint64_t page = position / CONTENT_PAGE; page * CONTENT_PAGE < position + len;
         page++)
        if (!cache_has_page(n, page))
            cache_fill_page(n, page);
    return &n->cache;
}

void cache_read(struct simdisk *s, struct inode *n, uint64_t position, void *to,
                uint64_t len)
{
    content_read(cache_fill(s, n, position, len), position, to, len);
}

void simdisk_evict(struct simdisk *s)
{
    struct inode *n;

    TAILQ_FOREACH (n, &s->inodes, link)
        cache_release(n);
}

static disk_file cache_open(struct disk *d, disk_file file)
{
    struct simdisk *s = simdisk_of(d);
    const struct handle *h = simdisk_handle(s, file);

    return s->dead ? (disk_file)DISK_NO_FILE
                   : simdisk_handle_open(s, h->inode, h->path, DISK_READ_ONLY);
}

static void cache_read_ahead(struct disk *d, disk_file file, bool on)
{
    simdisk_handle(simdisk_of(d), file);
}

static uint64_t cache_holds(struct disk *d, disk_file file, uint64_t offset,
                            uint64_t length)
{
    struct simdisk *s = simdisk_of(d);
    struct inode *n = simdisk_handle(s, file)->inode;
    const uint64_t there = offset < n->view.len ? n->view.len - offset : 0;
    uint64_t end = offset;

    length = length < there ? length : there;
    if (!s->behaviour.page_cache)
        return simdisk_one_in(s, 2) ? length : prng_below(&s->random, length + 1);
    while (end < offset + length && cache_has_page(n, end / CONTENT_PAGE))
        end += CONTENT_PAGE - end % CONTENT_PAGE;
    return end - offset < length ? end - offset : length;
}

/* ---- loans ---- */

static void cache_end_loan(struct simdisk_loan *l)
{
    if (l->disk == NULL)
        return;
    LIST_REMOVE(l, link);
    if (--l->inode->loans == 0)
        l->disk->lent_files--;
    l->disk = NULL;
}

void cache_end_loans(struct simdisk *s)
{
    while (!LIST_EMPTY(&s->loans))
        cache_end_loan(LIST_FIRST(&s->loans));
}

void cache_revoke_loans(struct simdisk *s, const struct inode *n, uint64_t len)
{
    struct simdisk_loan *l;

    LIST_FOREACH (l, &s->loans, link)
        l->revoked |= l->inode == n && l->bytes.len > len;
}

static void cache_free_loan(struct buf *buf)
{
    struct simdisk_loan *l = container_of(buf, struct simdisk_loan, loan.buf);

    cache_end_loan(l);
    content_release(&l->bytes);
    free(l);
}

static struct slice cache_lend_copy(struct simdisk *s, struct inode *n, uint64_t offset,
                                    size_t length)
{
    struct buf *buf = buf_new(length);
    struct slice slice;

    CHECK(buf != NULL);
    cache_read(s, n, offset, buf->data, length);
    slice = slice_of(buf, buf->data, length);
    buf_unref(buf);
    return slice;
}

static struct slice cache_lend(struct disk *d, disk_file file, uint64_t offset,
                               size_t length)
{
    struct simdisk *s = simdisk_of(d);
    struct inode *n = simdisk_handle(s, file)->inode;
    struct simdisk_loan *l;

    if (simdisk_one_in(s, 8) || !simdisk_has_descriptor(s))
        return (struct slice){0};
    CHECK(offset + length <= n->view.len);
    if (!s->behaviour.late_loans)
        return cache_lend_copy(s, n, offset, length);
    l = must_zalloc(sizeof *l);
    buf_init(&l->loan.buf, NULL, 0, cache_free_loan);
    l->loan.fd = -1;
    l->loan.position = offset;
    l->disk = s;
    l->inode = n;
    LIST_INSERT_HEAD(&s->loans, l, link);
    if (n->loans++ == 0)
        s->lent_files++;
    l->bytes.first = offset / CONTENT_PAGE;
    content_copy(&l->bytes, cache_fill(s, n, offset, length), offset, length);
    return (struct slice){.buf = &l->loan.buf, .len = length};
}

enum simdisk_sent simdisk_loan_read(const struct slice *lent, uint8_t *to)
{
    const struct simdisk_loan *l = container_of(lent->buf, struct simdisk_loan, loan.buf);

    CHECK(disk_is_lent(lent));
    if (l->disk == NULL || l->revoked)
        return SIMDISK_BROKEN_OFF;
    cache_read(l->disk, l->inode, l->loan.position, to, lent->len);
    if (content_equals(&l->bytes, l->loan.position, to, lent->len))
        return SIMDISK_SENT;
    /* The real sender verifies the checksums of pages that it has to read again. */
    return l->inode->damaged ? SIMDISK_BROKEN_OFF : SIMDISK_OVERWRITTEN;
}

const struct disk_cache simdisk_cache = {.open = cache_open,
                                         .read_ahead = cache_read_ahead,
                                         .holds = cache_holds,
                                         .lend = cache_lend};
