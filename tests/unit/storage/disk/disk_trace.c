/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/storage/disk/disk_trace.h"

#include "storage/segment/paths.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

enum { TRACE_MAX = 4096 };

static struct {
    enum disk_kind kind;
    char path[PATH_BYTES];
} trace[TRACE_MAX];
static unsigned trace_count;
static const struct disk_verbs *real_verbs;
static void (*trace_hook)(const struct disk_op *op);

static void disk_trace_submit(struct disk *d, struct disk_op *op)
{
    ck_assert_uint_lt(trace_count, TRACE_MAX);
    trace[trace_count].kind = op->kind;
    snprintf(trace[trace_count++].path, PATH_BYTES, "%s",
             op->path != NULL ? op->path : "");
    if (trace_hook != NULL)
        trace_hook(op);
    real_verbs->submit(d, op);
}

void disk_trace_begin(struct disk *d, void (*hook)(const struct disk_op *op))
{
    static struct disk_verbs verbs;

    trace_count = 0;
    trace_hook = hook;
    real_verbs = d->verbs;
    verbs = *real_verbs;
    verbs.submit = disk_trace_submit;
    d->verbs = &verbs;
}

void disk_trace_end(struct disk *d)
{
    d->verbs = real_verbs;
}

static bool disk_trace_matches(unsigned i, enum disk_kind kind, const char *path)
{
    return trace[i].kind == kind && (path == NULL || strcmp(trace[i].path, path) == 0);
}

unsigned disk_trace_count(enum disk_kind kind, const char *path)
{
    unsigned count = 0;

    for (unsigned i = 0; i < trace_count; i++)
        count += disk_trace_matches(i, kind, path);
    return count;
}

unsigned disk_trace_first(enum disk_kind kind, const char *path)
{
    unsigned i = 0;

    while (i < trace_count && !disk_trace_matches(i, kind, path))
        i++;
    ck_assert_uint_lt(i, trace_count);
    return i;
}
