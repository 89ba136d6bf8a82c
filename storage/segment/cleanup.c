/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/segment/cleanup.h"

#include "proto/base/check.h"

#include <inttypes.h>
#include <stdio.h>

static const struct cleanup_row {
    bool warns;
    const char *sentence;
} cleanup_rows[CLEANUP_REASONS] = {
#define CLEANUP(id, warns, sentence) [CLEANUP_##id] = {warns, sentence},
#include "storage/segment/cleanup.def"
#undef CLEANUP
};

void cleanup_format(const struct cleanup *c, char out[static CLEANUP_TEXT])
{
    const char *sentence = cleanup_rows[c->reason].sentence;

    if (c->bytes == 0)
        snprintf(out, CLEANUP_TEXT, "discarding data in %s: %s", c->path, sentence);
    else
        snprintf(out, CLEANUP_TEXT,
                 "removing %" PRIu64 " bytes of %s from position %" PRIu64 ": %s",
                 c->bytes, c->path, c->position, sentence);
}

bool cleanup_warns(const struct cleanup *c)
{
    return cleanup_rows[c->reason].warns;
}

void cleanup_report(const struct cleanup_observer *o, const struct cleanup *c)
{
    CHECK(c->reason > CLEANUP_NONE && c->reason < CLEANUP_REASONS);
    if (o->on_cleanup != NULL)
        o->on_cleanup(o->ctx, c);
}

enum status cleanup_remove(struct disk *d, const struct cleanup_observer *o,
                           enum cleanup_reason reason, const char *path)
{
    struct disk_op stat = {.kind = DISK_STAT, .path = path};
    const enum status st = disk_call(d, &stat);

    if (st)
        return st == STATUS_NOT_FOUND ? STATUS_OK : st;
    cleanup_report(
        o, &(struct cleanup){.reason = reason, .path = path, .bytes = stat.length});
    return disk_remove(d, path);
}
