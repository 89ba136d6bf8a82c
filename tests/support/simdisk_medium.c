/* SPDX-License-Identifier: Apache-2.0
 *
 * What a simulated file holds now, and what it holds after a power cut. */
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/record/batch.h"
#include "tests/support/simdisk_inner.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A write that has completed but was not synced. */
struct unsynced_write {
    uint64_t id, position, len;
    bool superseded; /* a durable write has covered some of it since */
    struct content data;
    TAILQ_ENTRY(unsynced_write) link;
};

static uint64_t medium_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* The view has changed in this range. */
static void medium_update_mirror(struct inode *n, uint64_t position, uint64_t len)
{
    if (n->mirror == NULL)
        return;
    if (n->view.len > n->mirror_capacity) {
        free(n->mirror);
        n->mirror_capacity = 2 * n->view.len;
        n->mirror = must_zalloc(n->mirror_capacity);
        content_read(&n->view, 0, n->mirror, n->view.len);
        return;
    }
    content_read(&n->view, position, n->mirror + position, len);
}

static void medium_drop_write(struct inode *n, struct unsynced_write *w)
{
    TAILQ_REMOVE(&n->unsynced, w, link);
    content_release(&w->data);
    free(w);
}

struct inode *medium_new_inode(struct simdisk *s, bool is_dir)
{
    struct inode *n = must_zalloc(sizeof *n);

    n->is_dir = is_dir;
    n->made_ms = n->written_ms = s->clock_ms;
    n->cut = UINT64_MAX;
    TAILQ_INIT(&n->unsynced);
    TAILQ_INSERT_TAIL(&s->inodes, n, link);
    return n;
}

void medium_free_inode(struct simdisk *s, struct inode *n)
{
    for (struct unsynced_write *w = TAILQ_FIRST(&n->unsynced), *next; w; w = next) {
        next = TAILQ_NEXT(w, link);
        medium_drop_write(n, w);
    }
    TAILQ_REMOVE(&s->inodes, n, link);
    cache_release(n);
    content_release(&n->view);
    content_release(&n->durable);
    free(n->mirror);
    free(n);
}

/* A durable write replaces what earlier unsynced writes have at its place. */
static void medium_supersede(struct inode *n, uint64_t position, uint64_t len)
{
    struct unsynced_write *w;

    TAILQ_FOREACH (w, &n->unsynced, link) {
        const uint64_t start = position > w->position ? position : w->position;
        const uint64_t end = medium_min(position + len, w->position + w->len);

        if (start >= end)
            continue;
        content_copy(&w->data, &n->view, start, end - start);
        w->superseded = true;
    }
}

void medium_extend(struct inode *n, uint64_t len)
{
    const uint64_t before = n->view.len;

    if (len <= before)
        return;
    content_resize(&n->view, len);
    medium_update_mirror(n, before, len - before);
}

static void medium_commit_cut(struct inode *n)
{
    if (n->cut < n->durable.len)
        content_resize(&n->durable, n->cut);
    n->cut = UINT64_MAX;
}

void medium_write(struct simdisk *s, struct inode *n, uint64_t position,
                  const uint8_t *data, uint64_t len, bool durable)
{
    struct unsynced_write *w;

    n->written_ms = s->clock_ms;
    medium_extend(n, position + len);
    cache_evict(n, position, len);
    content_write(&n->view, position, data, len);
    medium_update_mirror(n, position, len);
    if (durable) {
        /* O_DSYNC covers the length that is needed to read the bytes back. */
        if (position + len > n->cut)
            medium_commit_cut(n);
        medium_supersede(n, position, len);
        content_copy(&n->durable, &n->view, position, len);
        return;
    }
    w = must_alloc(sizeof *w);
    *w = (struct unsynced_write){.id = ++s->write_id,
                                 .position = position,
                                 .len = len,
                                 .data.first = position / CONTENT_PAGE};
    content_copy(&w->data, &n->view, position, len);
    TAILQ_INSERT_TAIL(&n->unsynced, w, link);
}

void medium_tear(struct simdisk *s, const struct disk_op *op)
{
    struct inode *n = simdisk_handle(s, op->file)->inode;
    const bool prefix = simdisk_one_in(s, 2);
    const uint64_t keep =
        prng_below(&s->random, simdisk_op_bytes(op) / SIMDISK_SECTOR + 1);
    uint64_t at = op->offset, sector = 0;

    for (unsigned i = 0; i < op->iov_count; i++)
        for (size_t o = 0; o < op->iov[i].iov_len; o += SIMDISK_SECTOR, sector++) {
            const uint64_t len = medium_min(op->iov[i].iov_len - o, SIMDISK_SECTOR);

            if ((prefix ? sector < keep : simdisk_one_in(s, 2)) &&
                at >= op->offset + op->bytes)
                medium_write(s, n, at, (const uint8_t *)op->iov[i].iov_base + o, len,
                             false);
            at += len;
        }
}

void medium_sync(struct inode *n, uint64_t write_id)
{
    medium_commit_cut(n);
    for (struct unsynced_write *w = TAILQ_FIRST(&n->unsynced), *next; w; w = next) {
        next = TAILQ_NEXT(w, link);
        if (w->id > write_id)
            continue;
        content_copy(&n->durable, &w->data, w->position, w->len);
        medium_drop_write(n, w);
    }
    content_resize(&n->durable, n->view.len);
}

void medium_truncate(struct simdisk *s, struct inode *n, uint64_t len)
{
    n->written_ms = s->clock_ms;
    for (struct unsynced_write *w = TAILQ_FIRST(&n->unsynced), *next; w; w = next) {
        next = TAILQ_NEXT(w, link);
        if (w->position >= len)
            medium_drop_write(n, w);
        else if (w->position + w->len > len)
            w->len = len - w->position;
    }
    n->cut = medium_min(n->cut, len);
    if (!PLANT(41))
        cache_revoke_loans(s, n, len);
    if (len < n->view.len) {
        cache_evict(n, len, n->view.len - len);
        content_resize(&n->view, len);
    }
    medium_extend(n, len);
}

/* ---- power cuts ---- */

/* A length that was not synced is the old one or the new one. */
static void medium_lose_length(struct simdisk *s, struct inode *n)
{
    if (n->cut < n->durable.len && simdisk_one_in(s, 2))
        content_resize(&n->durable, n->cut);
    if (n->view.len > n->durable.len && simdisk_one_in(s, 2))
        content_resize(&n->durable, n->view.len);
}

/* None of its sectors arrive, all, a prefix, or any. */
static void medium_lose_write(struct simdisk *s, struct inode *n,
                              const struct unsynced_write *w)
{
    enum fate { NONE, ALL, PREFIX, ANY, FATES };
    const enum fate fate = (enum fate)prng_below(&s->random, FATES);
    const uint64_t keep = prng_below(&s->random, w->len / SIMDISK_SECTOR + 1);

    for (uint64_t o = 0; o < w->len && fate != NONE; o += SIMDISK_SECTOR)
        if (fate == ALL ||
            (fate == PREFIX ? o / SIMDISK_SECTOR < keep : simdisk_one_in(s, 2)))
            content_copy(&n->durable, &w->data, w->position + o,
                         medium_min(w->len - o, SIMDISK_SECTOR));
}

static bool medium_range_is_durable(const struct inode *n, uint64_t from, uint64_t upto)
{
    uint8_t piece[SIMDISK_SECTOR];

    if (upto > n->durable.len)
        return false;
    for (uint64_t len; from < upto; from += len) {
        len = medium_min(upto - from, sizeof piece);
        content_read(&n->view, from, piece, len);
        if (!content_equals(&n->durable, from, piece, len))
            return false;
    }
    return true;
}

/* False for a file that does not begin with a batch. */
static bool medium_sector_has_durable_batch(const struct inode *n, uint64_t sector)
{
    uint8_t header[BATCH_HEADER];
    struct batch b;

    for (uint64_t at = 0; at < sector + SIMDISK_SECTOR; at += b.size) {
        content_read(&n->view, at, header, sizeof header);
        if (batch_parse_header((struct bytes){header, sizeof header}, &b) != STATUS_OK)
            return false;
        if (at + b.size > sector && medium_range_is_durable(n, at, at + b.size))
            return true;
    }
    return false;
}

/* Zeros can be data: a value may consist of them, and most batches end with one. */
static bool medium_sector_is_blank(const struct inode *n, uint64_t position)
{
    static const uint8_t zeros[SIMDISK_SECTOR];

    return content_equals(&n->durable, position, zeros, sizeof zeros) &&
           !medium_sector_has_durable_batch(n, position);
}

/* The position of the sector that the power cut ruins, or UINT64_MAX. The first sector
 * of a write is the one most likely to hold older data, so it is drawn more often. */
static uint64_t medium_choose_ruined(struct simdisk *s, const struct inode *n)
{
    const struct unsynced_write *w;
    uint64_t chosen = UINT64_MAX;
    unsigned candidates = 0;

    if (s->behaviour.ruin == SIMDISK_RUIN_NONE)
        return UINT64_MAX;
    TAILQ_FOREACH (w, &n->unsynced, link) {
        uint64_t at = w->position;

        if (w->len > 0 && simdisk_one_in(s, 2))
            at += prng_below(&s->random, w->len);
        at -= at % SIMDISK_SECTOR;
        if (w->superseded ||
            (s->behaviour.ruin == SIMDISK_RUIN_BLANK && !medium_sector_is_blank(n, at)))
            continue;
        if (simdisk_one_in(s, ++candidates))
            chosen = at;
    }
    return simdisk_one_in(s, 2) ? chosen : UINT64_MAX;
}

static void medium_ruin(struct simdisk *s, struct inode *n, uint64_t position)
{
    uint8_t noise[SIMDISK_SECTOR];
    const struct name *name;
    size_t used = strlen(s->ruined);

    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = (uint8_t)prng_next(&s->random);
    content_write(&n->durable, position, noise,
                  medium_min(sizeof noise, n->durable.len - position));
    s->counts.ruined_sectors++;
    n->is_ruined = true;
    TAILQ_FOREACH (name, &s->names.view, link)
        if (name->inode == n)
            snprintf(s->ruined + used, sizeof s->ruined - used, "%s at %" PRIu64 "; ",
                     name->path, position);
}

void medium_lose_power(struct simdisk *s, struct inode *n)
{
    uint64_t ruined;

    cache_release(n);
    n->is_ruined = false;
    if (TAILQ_EMPTY(&n->unsynced) && n->cut == UINT64_MAX &&
        n->view.len == n->durable.len)
        return;
    ruined = medium_choose_ruined(s, n);
    medium_lose_length(s, n);
    for (struct unsynced_write *w = TAILQ_FIRST(&n->unsynced), *next; w; w = next) {
        next = TAILQ_NEXT(w, link);
        medium_lose_write(s, n, w);
        medium_drop_write(n, w);
    }
    if (ruined < n->durable.len)
        medium_ruin(s, n, ruined);
    content_resize(&n->view, 0);
    content_copy(&n->view, &n->durable, 0, n->durable.len);
    medium_update_mirror(n, 0, n->view.len);
    n->cut = UINT64_MAX;
}

/* ---- direct access for tests ---- */

static void medium_flip(struct content *c, uint64_t position, uint8_t mask)
{
    uint8_t byte;

    if (position >= c->len)
        return;
    content_read(c, position, &byte, 1);
    byte ^= mask;
    content_write(c, position, &byte, 1);
}

bool simdisk_is_ruined(const struct simdisk *s, const char *path)
{
    const struct name *n = names_find(&s->names, path);

    return n != NULL && n->inode->is_ruined;
}

bool simdisk_flip(struct simdisk *s, const char *path, uint64_t offset, uint8_t mask)
{
    const struct name *n = names_find(&s->names, path);

    if (n == NULL || offset >= n->inode->view.len)
        return false;
    medium_flip(&n->inode->view, offset, mask);
    medium_flip(&n->inode->durable, offset, mask);
    medium_update_mirror(n->inode, offset, 1);
    n->inode->damaged = true;
    s->counts.flips++;
    return true;
}

bool simdisk_is_directory(const struct simdisk *s, const char *path)
{
    const struct name *name = names_find(&s->names, path);

    return name != NULL && name->is_dir;
}

const uint8_t *simdisk_peek(const struct simdisk *s, const char *path, uint64_t *length)
{
    const struct name *name = names_find(&s->names, path);
    struct inode *n;

    if (name == NULL)
        return NULL;
    n = name->inode;
    *length = n->view.len;
    if (n->mirror == NULL && n->view.len > 0) {
        n->mirror_capacity = n->view.len;
        n->mirror = must_alloc(n->view.len);
        medium_update_mirror(n, 0, n->view.len);
    }
    return n->mirror;
}
