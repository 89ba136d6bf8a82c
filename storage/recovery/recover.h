/* SPDX-License-Identifier: Apache-2.0
 *
 * Replays journal frames into segment files, for store_recover. Idempotent: every frame
 * says exactly where its bytes belong, so a crash in the middle of recovery is answered
 * by recovering again.
 *
 * Small frames are gathered per log before they are written. Where a log stands is
 * tracked in memory and becomes the new checkpoint at the end. */
#pragma once

#include "storage/store/flush/checkpoint_copy.h"
#include "storage/disk/disk.h"
#include "storage/store/store.h"

struct recover_log;

struct recover {
    struct disk *disk;
    struct cleanup_observer observer;
    struct map states; /* struct checkpoint_log */
    struct map logs;   /* struct recover_log: those that a frame spoke of */
    uint64_t staged;   /* bytes gathered in all logs */
    struct checkpoint_notes notes;
    bool logs_unsynced;
    bool doubtful; /* the end of a segment was torn (bulk.h) */
};

void recover_init(struct recover *r, struct disk *d);
void recover_release(struct recover *r);

/* recover.c: remember it, before anything is cut: the next recovery would find nothing
 * wrong. */
STATUS_MUST_CHECK enum status recover_doubt(struct disk *d);

/* Whether recover_frame may be given this frame. */
bool recover_frame_is_valid(const struct journal_frame *f);
/* Repeat one frame. */
STATUS_MUST_CHECK enum status recover_frame(struct recover *r,
                                            const struct journal_frame *f);
/* Write what is gathered, give sealed segments their length, sync all that was touched.
 */
STATUS_MUST_CHECK enum status recover_finish(struct recover *r);
