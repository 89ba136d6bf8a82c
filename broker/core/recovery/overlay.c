/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/recovery/overlay.h"

#include "proto/base/check.h"
#include "proto/base/map.h"
#include "proto/base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct overlay_block {
    uint64_t number;
    uint8_t data[DISK_ALIGN];
};

/* A file or a directory. It outlives its name, because it may still be open. */
struct overlay_node {
    char *name;
    char *lower_path; /* NULL: it was created here */
    bool is_listed;   /* `children` is complete */
    bool is_measured; /* `length` and `lower_length` are known */
    uint64_t length;
    uint64_t lower_length; /* bytes of the lower file that no truncation has removed */
    struct map children;   /* struct overlay_node by name */
    struct map blocks;     /* struct overlay_block by number */
    disk_file file;        /* its index in overlay.nodes */
};

struct overlay {
    struct disk disk;
    struct disk *lower;
    struct overlay_node **nodes; /* the root is the first */
    size_t node_count;
    TAILQ_HEAD(, disk_op) submitted;
};

/* ---- names ---- */

static struct overlay_node *overlay_add_node(struct overlay *o, char *lower_path)
{
    struct overlay_node *n = must_zalloc(sizeof *n);

    n->lower_path = lower_path;
    n->is_listed = n->is_measured = lower_path == NULL;
    n->file = (disk_file)o->node_count;
    map_init(&n->children);
    map_init(&n->blocks);
    if ((o->node_count & (o->node_count - 1)) == 0) /* full at every power of two */
        o->nodes = must_realloc(o->nodes, (2 * o->node_count + 1) * sizeof *o->nodes);
    o->nodes[o->node_count++] = n;
    return n;
}

static void overlay_link(struct overlay_node *parent, const char *name,
                         struct overlay_node *n)
{
    map_remove(&parent->children, bytes_of(name));
    free(n->name);
    n->name = must_text(name);
    CHECK(map_put(&parent->children, bytes_of(n->name), n));
}

static enum status overlay_load_children(struct overlay *o, struct overlay_node *dir)
{
    struct disk_op list = {.kind = DISK_LIST, .path = dir->lower_path};

    if (dir->is_listed || disk_call(o->lower, &list))
        return list.status;
    for (const char *name = list.names; *name != '\0'; name += strlen(name) + 1) {
        const size_t size = strlen(dir->lower_path) + strlen(name) + 2;
        char *path = must_alloc(size);

        if (dir == o->nodes[0])
            snprintf(path, size, "%s", name);
        else
            snprintf(path, size, "%s/%s", dir->lower_path, name);
        overlay_link(dir, name, overlay_add_node(o, path));
    }
    free(list.names);
    dir->is_listed = true;
    return STATUS_OK;
}

/* The end of a path. `node` is NULL if `parent` has no entry `name`. */
struct overlay_entry {
    struct overlay_node *parent, *node;
    const char *name;
};

static enum status overlay_resolve(struct overlay *o, const char *path,
                                   struct overlay_entry *e)
{
    *e = (struct overlay_entry){.node = o->nodes[0]};
    while (*path != '\0' && strcmp(path, ".") != 0) {
        const size_t len = strcspn(path, "/");
        const enum status st =
            e->node != NULL ? overlay_load_children(o, e->node) : STATUS_NOT_FOUND;

        if (st)
            return st;
        e->parent = e->node;
        e->name = path;
        e->node =
            map_get(&e->parent->children, (struct bytes){(const uint8_t *)path, len});
        path += len + (path[len] == '/');
    }
    return STATUS_OK;
}

static enum status overlay_list(struct overlay *o, struct overlay_node *dir,
                                struct disk_op *op)
{
    const enum status st = overlay_load_children(o, dir);
    struct writer names = writer_growing();
    const struct overlay_node *n;

    if (st)
        return st;
    for (size_t i = 0; (n = map_next(&dir->children, &i));)
        write_bytes(&names, n->name, strlen(n->name) + 1);
    write_bytes(&names, "", 1);
    CHECK(!writer_status(&names));
    op->names = memcpy(must_alloc(names.len), names.data, names.len);
    writer_release(&names);
    return STATUS_OK;
}

static enum status overlay_rename(struct overlay *o, const struct overlay_entry *from,
                                  const char *path)
{
    struct overlay_entry to;
    const enum status st = overlay_resolve(o, path, &to);

    if (st)
        return st;
    map_remove(&from->parent->children, bytes_of(from->name));
    overlay_link(to.parent, to.name, from->node);
    return STATUS_OK;
}

/* ---- contents ---- */

static enum status overlay_measure(struct overlay *o, struct overlay_node *n)
{
    struct disk_op stat = {.kind = DISK_STAT, .path = n->lower_path};

    if (n->is_measured || disk_call(o->lower, &stat))
        return stat.status;
    n->length = n->lower_length = stat.length;
    n->is_measured = true;
    return STATUS_OK;
}

/* Zeros stand for what the lower file does not have. */
static enum status overlay_read_lower(struct overlay *o, const struct overlay_node *n,
                                      uint64_t position, struct iovec to)
{
    struct disk_op open = {
        .kind = DISK_OPEN, .path = n->lower_path, .flags = DISK_READ_ONLY};
    struct disk_op read = {
        .kind = DISK_READ, .offset = position, .iov = &to, .iov_count = 1};
    struct disk_op close = {.kind = DISK_CLOSE};

    memset(to.iov_base, 0, to.iov_len);
    if (position >= n->lower_length || disk_call(o->lower, &open))
        return open.status;
    if (to.iov_len > n->lower_length - position)
        to.iov_len = n->lower_length - position;
    read.file = close.file = open.file;
    const enum status st = disk_call(o->lower, &read);

    return disk_call(o->lower, &close) ? close.status : st;
}

static struct bytes overlay_block_key(const uint64_t *number)
{
    return (struct bytes){(const uint8_t *)number, sizeof *number};
}

static enum status overlay_copy_block(struct overlay *o, struct overlay_node *n,
                                      uint64_t number, struct overlay_block **out)
{
    struct overlay_block *b = must_alloc(sizeof *b);
    const enum status st = overlay_read_lower(o, n, number * DISK_ALIGN,
                                              (struct iovec){b->data, sizeof b->data});

    if (st) {
        free(b);
        return st;
    }
    b->number = number;
    CHECK(map_put(&n->blocks, overlay_block_key(&b->number), b));
    *out = b;
    return STATUS_OK;
}

/* Copies between `memory` and the file's blocks. A read skips blocks never written. */
static enum status overlay_copy(struct overlay *o, struct overlay_node *n,
                                uint64_t position, struct iovec memory, bool writes)
{
    for (size_t done = 0, len; done < memory.iov_len; done += len) {
        const uint64_t number = (position + done) / DISK_ALIGN;
        const size_t inside = (position + done) % DISK_ALIGN;
        struct overlay_block *b = map_get(&n->blocks, overlay_block_key(&number));
        uint8_t *at = (uint8_t *)memory.iov_base + done;
        const enum status st =
            writes && b == NULL ? overlay_copy_block(o, n, number, &b) : STATUS_OK;

        if (st)
            return st;
        len = memory.iov_len - done;
        if (len > DISK_ALIGN - inside)
            len = DISK_ALIGN - inside;
        if (writes)
            memcpy(b->data + inside, at, len);
        else if (b != NULL)
            memcpy(at, b->data + inside, len);
    }
    return STATUS_OK;
}

static enum status overlay_transfer(struct overlay *o, struct disk_op *op)
{
    struct overlay_node *n = o->nodes[op->file];
    const bool writes = op->kind == DISK_WRITE;
    enum status st = STATUS_OK;

    for (unsigned i = 0; i < op->iov_count && !st; i++) {
        const uint64_t position = op->offset + op->bytes;
        const uint64_t left = n->length > position ? n->length - position : 0;
        struct iovec memory = op->iov[i];

        if (!writes && memory.iov_len > left)
            memory.iov_len = left;
        if (!writes)
            st = overlay_read_lower(o, n, position, memory);
        if (!st)
            st = overlay_copy(o, n, position, memory, writes);
        op->bytes += memory.iov_len;
        if (memory.iov_len > left)
            n->length = position + memory.iov_len;
    }
    return st;
}

static void overlay_resize(struct overlay_node *n, uint64_t length)
{
    struct overlay_block *b;

    for (size_t i = 0; length < n->length && (b = map_next(&n->blocks, &i));) {
        if (b->number * DISK_ALIGN >= length)
            free(map_remove(&n->blocks, overlay_block_key(&b->number)));
        else if (b->number == length / DISK_ALIGN)
            memset(b->data + length % DISK_ALIGN, 0, DISK_ALIGN - length % DISK_ALIGN);
    }
    if (n->lower_length > length)
        n->lower_length = length;
    n->length = length;
}

/* ---- the port ---- */

static enum status overlay_run_on_path(struct overlay *o, struct disk_op *op)
{
    const unsigned flags = op->kind == DISK_OPEN       ? op->flags
                           : op->kind == DISK_MAKE_DIR ? DISK_CREATE | DISK_EXCLUSIVE
                                                       : 0;
    struct overlay_entry e;
    enum status st = overlay_resolve(o, op->path, &e);

    if (st)
        return st;
    if (e.node != NULL && (flags & DISK_EXCLUSIVE))
        return STATUS_EXISTS;
    if (e.node == NULL && !(flags & DISK_CREATE))
        return STATUS_NOT_FOUND;
    if (e.node == NULL) {
        e.node = overlay_add_node(o, NULL);
        overlay_link(e.parent, e.name, e.node);
    }
    if (op->kind == DISK_LIST)
        return overlay_list(o, e.node, op);
    if (op->kind == DISK_RENAME)
        return overlay_rename(o, &e, op->path2);
    if (op->kind == DISK_REMOVE)
        map_remove(&e.parent->children, bytes_of(e.name));
    st = flags & DISK_DIRECTORY ? STATUS_OK : overlay_measure(o, e.node);
    if (op->kind == DISK_OPEN)
        op->file = e.node->file;
    if (op->kind == DISK_STAT)
        op->length = e.node->length;
    return st;
}

static enum status overlay_run(struct overlay *o, struct disk_op *op)
{
    op->bytes = 0;
    op->direct = false;
    op->made_ms = op->written_ms = -1;
    switch (op->kind) {
    case DISK_OPEN:
    case DISK_STAT:
    case DISK_MAKE_DIR:
    case DISK_RENAME:
    case DISK_REMOVE:
    case DISK_LIST: return overlay_run_on_path(o, op);
    case DISK_LINK: return STATUS_IO; /* only retention links, and it does not run here */
    case DISK_READ:
    case DISK_WRITE: return overlay_transfer(o, op);
    case DISK_ALLOCATE:
        if (op->offset + op->length > o->nodes[op->file]->length)
            overlay_resize(o->nodes[op->file], op->offset + op->length);
        break;
    case DISK_TRUNCATE: overlay_resize(o->nodes[op->file], op->offset); break;
    case DISK_SPACE: op->length = op->offset = INT64_MAX; break;
    case DISK_CLOSE:
    case DISK_SYNC: break;
    }
    return STATUS_OK;
}

static void overlay_submit(struct disk *d, struct disk_op *op)
{
    TAILQ_INSERT_TAIL(&container_of(d, struct overlay, disk)->submitted, op, link);
}

static size_t overlay_poll(struct disk *d, bool wait)
{
    struct overlay *o = container_of(d, struct overlay, disk);
    struct disk_op *op = TAILQ_FIRST(&o->submitted);

    CHECK(op != NULL || !wait);
    if (op == NULL)
        return 0;
    TAILQ_REMOVE(&o->submitted, op, link);
    op->status = overlay_run(o, op);
    if (op->status)
        memcpy(d->trouble, o->lower->trouble, sizeof d->trouble);
    op->done(op);
    return 1;
}

static void overlay_close(struct disk *d)
{
    struct overlay *o = container_of(d, struct overlay, disk);

    CHECK(TAILQ_EMPTY(&o->submitted));
    for (size_t i = 0; i < o->node_count; i++) {
        struct overlay_node *n = o->nodes[i];

        for (size_t k = 0; k < n->blocks.len; k++)
            free(n->blocks.entries[k].value);
        map_release(&n->blocks);
        map_release(&n->children);
        free(n->lower_path);
        free(n->name);
        free(n);
    }
    free(o->nodes);
    free(o);
}

struct disk *overlay_open(struct disk *lower)
{
    static const struct disk_verbs verbs = {
        .submit = overlay_submit, .poll = overlay_poll, .close = overlay_close};
    struct overlay *o = must_zalloc(sizeof *o);

    o->disk.verbs = &verbs;
    o->disk.kind = "overlay";
    o->lower = lower;
    TAILQ_INIT(&o->submitted);
    overlay_add_node(o, must_text("."));
    return &o->disk;
}
