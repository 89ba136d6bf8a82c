/* SPDX-License-Identifier: Apache-2.0
 *
 * The effect of each kind of operation on the simulated disk. */
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "tests/support/simdisk_inner.h"

#include <stdlib.h>
#include <string.h>

uint64_t simdisk_used(const struct simdisk *s)
{
    const struct name *n;
    uint64_t sum = 0;

    TAILQ_FOREACH (n, &s->names.view, link)
        sum += n->inode->view.len;
    return sum;
}

static bool simdisk_has_space(const struct simdisk *s, const struct inode *n,
                              uint64_t len)
{
    return s->options.capacity == 0 || len <= n->view.len ||
           simdisk_used(s) + (len - n->view.len) <= s->options.capacity;
}

/* ---- descriptors ---- */

unsigned simdisk_descriptors(const struct simdisk *s)
{
    return s->handle_count + s->lent_files;
}

bool simdisk_has_descriptor(const struct simdisk *s)
{
    const unsigned most = s->behaviour.descriptors_max;

    return simdisk_descriptors(s) < (most > 0 ? most : SIMDISK_HANDLES_MAX);
}

disk_file simdisk_handle_open(struct simdisk *s, struct inode *n, const char *path,
                              unsigned flags)
{
    disk_file file = 0;

    if (!simdisk_has_descriptor(s))
        return DISK_NO_FILE;
    CHECK(s->handle_count < SIMDISK_HANDLES_MAX);
    while (s->handles[file].inode != NULL)
        file++;
    s->handles[file] = (struct handle){n, must_text(path), flags};
    s->handle_count++;
    return file;
}

struct handle *simdisk_handle(struct simdisk *s, disk_file file)
{
    CHECK(file >= 0 && file < SIMDISK_HANDLES_MAX);
    CHECK(s->handles[file].inode != NULL);
    return &s->handles[file];
}

static void simdisk_handle_close(struct simdisk *s, struct handle *h)
{
    free(h->path);
    *h = (struct handle){0};
    s->handle_count--;
}

void simdisk_handles_close(struct simdisk *s)
{
    for (struct handle *h = s->handles; s->handle_count > 0; h++)
        if (h->inode != NULL)
            simdisk_handle_close(s, h);
}

static enum status simdisk_open_file(struct simdisk *s, struct disk_op *op)
{
    const struct name *n = names_find(&s->names, op->path);
    struct inode *inode = n != NULL ? n->inode : NULL;

    if (!simdisk_has_descriptor(s))
        return STATUS_NO_FILES;
    if (strcmp(op->path, ".") == 0)
        inode = TAILQ_FIRST(&s->inodes);
    if (inode != NULL && (op->flags & DISK_EXCLUSIVE))
        return STATUS_EXISTS;
    if (inode == NULL) {
        if (!(op->flags & DISK_CREATE) || !names_parent_exists(&s->names, op->path))
            return STATUS_NOT_FOUND;
        inode = medium_new_inode(s, false);
        names_change(&s->names, NULL, op->path, inode, false);
    }
    op->file = simdisk_handle_open(s, inode, op->path, op->flags);
    op->direct = (op->flags & DISK_DIRECT) != 0;
    return STATUS_OK;
}

/* ---- reads and writes ---- */

uint64_t simdisk_op_bytes(const struct disk_op *op)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < op->iov_count; i++)
        sum += op->iov[i].iov_len;
    return sum;
}

/* Linux refuses a direct transfer that is not aligned. */
static void simdisk_check_alignment(const struct disk_op *op)
{
    CHECK(op->offset % DISK_ALIGN == 0);
    for (unsigned i = 0; i < op->iov_count; i++)
        CHECK(((uintptr_t)op->iov[i].iov_base | op->iov[i].iov_len) % DISK_ALIGN == 0);
}

enum status simdisk_transfer(struct simdisk *s, struct disk_op *op, uint64_t most)
{
    const struct handle *h = simdisk_handle(s, op->file);
    struct inode *n = h->inode;
    uint64_t at = op->offset + op->bytes, begin = op->offset;
    uint64_t end = op->offset + simdisk_op_bytes(op);

    if (s->behaviour.page_cache && (h->flags & DISK_DIRECT))
        simdisk_check_alignment(op);
    if (op->kind == DISK_WRITE && !simdisk_has_space(s, n, end))
        return STATUS_NO_SPACE;
    if (end - at > most)
        end = at + most;
    if (op->kind == DISK_READ && end > n->view.len)
        end = n->view.len;
    for (unsigned i = 0; i < op->iov_count && at < end; begin += op->iov[i++].iov_len) {
        const uint64_t upto =
            begin + op->iov[i].iov_len < end ? begin + op->iov[i].iov_len : end;
        uint8_t *data;

        if (upto <= at)
            continue;
        data = (uint8_t *)op->iov[i].iov_base + (at - begin);
        if (op->kind == DISK_WRITE)
            medium_write(s, n, at, data, upto - at, op->sync);
        else if (h->flags & DISK_DIRECT)
            content_read(&n->view, at, data, upto - at);
        else
            cache_read(s, n, at, data, upto - at);
        at = upto;
    }
    op->bytes = at - op->offset;
    return STATUS_OK;
}

/* A sync covers the writes that had completed when it was submitted: `progress` holds the
 * number of the newest. */
static enum status simdisk_sync_file(struct simdisk *s, const struct disk_op *op)
{
    const struct handle *h = simdisk_handle(s, op->file);

    if (h->inode->is_dir)
        names_sync(&s->names, h->path);
    else
        medium_sync(h->inode, op->progress);
    return STATUS_OK;
}

static enum status simdisk_allocate(struct simdisk *s, const struct disk_op *op)
{
    struct inode *n = simdisk_handle(s, op->file)->inode;

    if (!simdisk_has_space(s, n, op->offset + op->length))
        return STATUS_NO_SPACE;
    medium_extend(n, op->offset + op->length);
    return STATUS_OK;
}

/* ---- names ---- */

static enum status simdisk_stat(struct simdisk *s, struct disk_op *op)
{
    const struct name *n = names_find(&s->names, op->path);

    if (n == NULL)
        return STATUS_NOT_FOUND;
    op->length = n->inode->view.len;
    op->made_ms = n->inode->made_ms;
    op->written_ms = n->inode->written_ms;
    return STATUS_OK;
}

static enum status simdisk_remove(struct simdisk *s, const char *path)
{
    const struct name *n = names_find(&s->names, path), *other;

    if (n == NULL)
        return STATUS_NOT_FOUND;
    if (n->inode->is_dir)
        TAILQ_FOREACH (other, &s->names.view, link)
            if (names_lies_in(other->path, path))
                return STATUS_EXISTS;
    names_change(&s->names, path, NULL, n->inode, n->is_dir);
    return STATUS_OK;
}

char *simdisk_peek_names(const struct simdisk *s, const char *dir)
{
    char *names = must_zalloc(1);
    const struct name *n;
    size_t len = 0;

    TAILQ_FOREACH (n, &s->names.view, link) {
        const char *slash = strrchr(n->path, '/');
        const char *base = slash != NULL ? slash + 1 : n->path;

        if (!names_lies_in(n->path, dir))
            continue;
        names = must_realloc(names, len + strlen(base) + 2);
        memcpy(names + len, base, strlen(base) + 1);
        len += strlen(base) + 1;
        names[len] = '\0';
    }
    return names;
}

static enum status simdisk_list(struct simdisk *s, struct disk_op *op)
{
    if (!simdisk_has_descriptor(s))
        return STATUS_NO_FILES;
    if (strcmp(op->path, ".") != 0 && names_find(&s->names, op->path) == NULL)
        return STATUS_NOT_FOUND;
    if (simdisk_one_in(s, s->behaviour.list_error_one_in)) {
        s->counts.errors++;
        return STATUS_IO;
    }
    op->names = simdisk_peek_names(s, op->path);
    return STATUS_OK;
}

static enum status simdisk_make_dir(struct simdisk *s, const char *path)
{
    if (names_find(&s->names, path) != NULL)
        return STATUS_EXISTS;
    if (!names_parent_exists(&s->names, path))
        return STATUS_NOT_FOUND;
    names_change(&s->names, NULL, path, medium_new_inode(s, true), true);
    return STATUS_OK;
}

static enum status simdisk_link(struct simdisk *s, const char *from, const char *to)
{
    const struct name *source = names_find(&s->names, from);

    if (source == NULL || !names_parent_exists(&s->names, to))
        return STATUS_NOT_FOUND;
    if (names_find(&s->names, to) != NULL)
        return STATUS_EXISTS;
    CHECK(!source->is_dir);
    names_change(&s->names, NULL, to, source->inode, false);
    return STATUS_OK;
}

static enum status simdisk_rename(struct simdisk *s, const char *from, const char *to)
{
    const struct name *n = names_find(&s->names, from), *other;

    if (n == NULL || !names_parent_exists(&s->names, to))
        return STATUS_NOT_FOUND;
    TAILQ_FOREACH (other, &s->names.view, link)
        if (n->is_dir && names_lies_in(other->path, to))
            return STATUS_EXISTS; /* ENOTEMPTY */
    names_change(&s->names, from, to, n->inode, n->is_dir);
    return STATUS_OK;
}

static enum status simdisk_space(const struct simdisk *s, struct disk_op *op)
{
    const uint64_t capacity = s->options.capacity;
    const uint64_t used = capacity > 0 ? simdisk_used(s) : 0;

    op->offset = capacity > 0 ? capacity : UINT64_C(1) << 50;
    op->length = op->offset > used ? op->offset - used : 0;
    return STATUS_OK;
}

enum status simdisk_carry_out(struct simdisk *s, struct disk_op *op)
{
    switch (op->kind) {
    case DISK_OPEN: return simdisk_open_file(s, op);
    case DISK_CLOSE: simdisk_handle_close(s, simdisk_handle(s, op->file)); break;
    case DISK_READ:
    case DISK_WRITE: return simdisk_transfer(s, op, UINT64_MAX);
    case DISK_SYNC: return simdisk_sync_file(s, op);
    case DISK_ALLOCATE: return simdisk_allocate(s, op);
    case DISK_TRUNCATE:
        medium_truncate(s, simdisk_handle(s, op->file)->inode, op->offset);
        break;
    case DISK_STAT: return simdisk_stat(s, op);
    case DISK_MAKE_DIR: return simdisk_make_dir(s, op->path);
    case DISK_RENAME: return simdisk_rename(s, op->path, op->path2);
    case DISK_LINK: return simdisk_link(s, op->path, op->path2);
    case DISK_REMOVE: return simdisk_remove(s, op->path);
    case DISK_LIST: return simdisk_list(s, op);
    case DISK_SPACE: return simdisk_space(s, op);
    }
    return STATUS_OK;
}
