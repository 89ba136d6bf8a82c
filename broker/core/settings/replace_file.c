/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/settings/replace_file.h"

#include "proto/base/check.h"

enum step {
    STEP_NONE,
    STEP_REMOVE, /* what an earlier crash may have left */
    STEP_OPEN,
    STEP_WRITE,
    STEP_SYNC,
    STEP_CLOSE,
    STEP_RENAME,
    STEP_OPEN_DIR,
    STEP_SYNC_DIR,
    STEP_CLOSE_DIR,
    STEP_COUNT
};

static void replace_file_on_done(struct disk_op *op);

static void replace_file_submit(struct replace_file *r, enum step step)
{
    const char *temporary = r->temporary_path;
    const struct disk_op ops[STEP_COUNT] = {
        [STEP_REMOVE] = {.kind = DISK_REMOVE, .path = temporary},
        [STEP_OPEN] = {.kind = DISK_OPEN, .path = temporary, .flags = DISK_CREATE},
        [STEP_WRITE] = {.kind = DISK_WRITE, .iov_count = 1},
        [STEP_SYNC] = {.kind = DISK_SYNC},
        [STEP_CLOSE] = {.kind = DISK_CLOSE},
        [STEP_RENAME] = {.kind = DISK_RENAME, .path = temporary, .path2 = r->path},
        [STEP_OPEN_DIR] = {.kind = DISK_OPEN, .path = ".", .flags = DISK_DIRECTORY},
        [STEP_SYNC_DIR] = {.kind = DISK_SYNC},
        [STEP_CLOSE_DIR] = {.kind = DISK_CLOSE},
    };

    CHECK(step != STEP_RENAME || (r->step == STEP_CLOSE && r->status == STATUS_OK));
    r->step = (int)step;
    r->iov = (struct iovec){(void *)(uintptr_t)r->content.data, r->content.len};
    r->op = ops[step];
    r->op.file = r->file;
    r->op.iov = &r->iov;
    r->op.done = replace_file_on_done;
    disk_submit(r->disk, &r->op);
}

static void replace_file_on_done(struct disk_op *op)
{
    struct replace_file *r = container_of(op, struct replace_file, op);
    const bool absent = r->step == STEP_REMOVE && op->status == STATUS_NOT_FOUND;

    if (op->status && !absent && !r->status)
        r->status = op->status;
    if (r->step == STEP_OPEN || r->step == STEP_OPEN_DIR)
        r->file = op->status ? DISK_NO_FILE : op->file;
    if (r->step == STEP_CLOSE || r->step == STEP_CLOSE_DIR)
        r->file = DISK_NO_FILE;

    if (r->status && r->file != DISK_NO_FILE) {
        replace_file_submit(r, STEP_CLOSE_DIR);
    } else if (r->status || r->step == STEP_CLOSE_DIR) {
        r->step = STEP_NONE;
        r->done(r, r->status);
    } else {
        replace_file_submit(r, (enum step)(r->step + 1));
    }
}

void replace_file_start(struct replace_file *r)
{
    CHECK(r->step == STEP_NONE);
    r->status = STATUS_OK;
    r->file = DISK_NO_FILE;
    replace_file_submit(r, STEP_REMOVE);
}
