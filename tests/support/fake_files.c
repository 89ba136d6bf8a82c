/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/fake_files.h"

#include "proto/base/bytes.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

struct file {
    char *path;
    disk_file number; /* while it is open, too: renames and removals leave it */
    struct writer data;
    TAILQ_ENTRY(file) link;
};

void fake_files_init(struct fake_files *all)
{
    TAILQ_INIT(&all->list);
    all->newest = 0;
}

static struct file *find_file(struct fake_files *all, const char *path)
{
    struct file *f;

    TAILQ_FOREACH (f, &all->list, link)
        if (strcmp(f->path, path) == 0)
            return f;
    return NULL;
}

static void remove_file(struct fake_files *all, struct file *f)
{
    TAILQ_REMOVE(&all->list, f, link);
    writer_release(&f->data);
    free(f->path);
    free(f);
}

static struct file *file_at(struct fake_files *all, disk_file number)
{
    struct file *f;

    TAILQ_FOREACH (f, &all->list, link)
        if (f->number == number)
            break;
    CHECK(f != NULL);
    return f;
}

static void write_at(struct file *f, uint64_t offset, const struct iovec *iov)
{
    size_t end = (size_t)offset + iov->iov_len;

    if (end > f->data.len)
        memset(write_reserve(&f->data, end - f->data.len), 0, end - f->data.len);
    memcpy(f->data.data + offset, iov->iov_base, iov->iov_len);
}

static enum status open_file(struct fake_files *all, struct disk_op *op)
{
    struct file *f = find_file(all, op->path);

    if (op->flags & DISK_DIRECTORY) {
        op->file = 1000000;
        return STATUS_OK;
    }
    if (f == NULL && !(op->flags & DISK_CREATE))
        return STATUS_NOT_FOUND;
    if (f == NULL) {
        f = must_zalloc(sizeof *f);
        f->path = must_text(op->path);
        f->number = ++all->newest;
        f->data = writer_growing();
        TAILQ_INSERT_TAIL(&all->list, f, link);
    }
    op->file = f->number;
    return STATUS_OK;
}

static char *fake_files_list(struct fake_files *all, const char *dir)
{
    const size_t len = strlen(dir);
    struct writer names = writer_growing();
    const struct file *f;

    TAILQ_FOREACH (f, &all->list, link)
        if (strncmp(f->path, dir, len) == 0 && f->path[len] == '/')
            write_bytes(&names, f->path + len + 1, strlen(f->path + len));
    write_u8(&names, 0);
    CHECK(writer_status(&names) == STATUS_OK);
    return (char *)names.data;
}

enum status fake_files_do(struct fake_files *all, struct disk_op *op, bool full)
{
    struct file *f;

    switch (op->kind) {
    case DISK_OPEN: return open_file(all, op);
    case DISK_WRITE:
        if (full)
            return STATUS_NO_SPACE;
        write_at(file_at(all, op->file), op->offset, op->iov);
        return STATUS_OK;
    case DISK_STAT:
        f = find_file(all, op->path);
        op->length = f ? f->data.len : 0;
        return f ? STATUS_OK : STATUS_NOT_FOUND;
    case DISK_READ:
        f = file_at(all, op->file);
        op->bytes = op->offset < f->data.len ? f->data.len - op->offset : 0;
        if (op->bytes > op->iov->iov_len)
            op->bytes = op->iov->iov_len;
        memcpy(op->iov->iov_base, f->data.data + op->offset, op->bytes);
        return STATUS_OK;
    case DISK_REMOVE:
        f = find_file(all, op->path);
        if (f != NULL)
            remove_file(all, f);
        return f ? STATUS_OK : STATUS_NOT_FOUND;
    case DISK_LINK: return STATUS_IO; /* the fake store expires nothing */
    case DISK_RENAME:
        f = find_file(all, op->path2);
        if (f != NULL)
            remove_file(all, f);
        f = find_file(all, op->path);
        CHECK(f != NULL);
        free(f->path);
        f->path = must_text(op->path2);
        return STATUS_OK;
    case DISK_SYNC:
    case DISK_CLOSE: return STATUS_OK;
    case DISK_MAKE_DIR: return STATUS_OK;
    case DISK_TRUNCATE:
        f = file_at(all, op->file);
        if (op->offset < f->data.len)
            f->data.len = (size_t)op->offset;
        return STATUS_OK;
    case DISK_LIST: op->names = fake_files_list(all, op->path); return STATUS_OK;
    case DISK_ALLOCATE:
    case DISK_SPACE: break;
    }
    CHECK(false);
    return STATUS_IO;
}

void fake_files_release(struct fake_files *all)
{
    while (!TAILQ_EMPTY(&all->list))
        remove_file(all, TAILQ_FIRST(&all->list));
}
