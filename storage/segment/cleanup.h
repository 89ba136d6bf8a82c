/* SPDX-License-Identifier: Apache-2.0
 *
 * What recovery and the opening of a log remove from the disk. Each removal is reported
 * before it is carried out, so that the broker can log it. Index files and preallocated
 * zeros hold no records and are not reported. Everything here is synchronous. */
#pragma once

#include "storage/disk/disk.h"

#include <stdbool.h>

enum cleanup_reason {
    CLEANUP_NONE,
#define CLEANUP(id, warns, sentence) CLEANUP_##id,
#include "storage/segment/cleanup.def"
#undef CLEANUP
    CLEANUP_REASONS
};

/* Valid during the callback only. */
struct cleanup {
    enum cleanup_reason reason;
    const char *path;
    uint64_t position; /* the bytes before it stay */
    uint64_t bytes;    /* 0 for a directory */
};

struct cleanup_observer {
    void (*on_cleanup)(void *ctx, const struct cleanup *c); /* may be NULL */
    void *ctx;
};

enum { CLEANUP_TEXT = 320 };

/* The line for the broker's log. */
void cleanup_format(const struct cleanup *c, char out[static CLEANUP_TEXT]);
bool cleanup_warns(const struct cleanup *c);

void cleanup_report(const struct cleanup_observer *o, const struct cleanup *c);

/* Reports and removes a file. A missing one is no error and is not reported. */
STATUS_MUST_CHECK enum status cleanup_remove(struct disk *d,
                                             const struct cleanup_observer *o,
                                             enum cleanup_reason reason,
                                             const char *path);
