/* SPDX-License-Identifier: Apache-2.0
 *
 * What a flush job does first for a log that was truncated: its files are cut to where it
 * ends now. */
#include "storage/store/flush/flush_job.h"

#include "proto/base/check.h"
#include "storage/store/log/log_invariant.h"

#include <stdlib.h>

static void cut_step(struct flush *f);

static void cut_free(struct flush *f)
{
    struct cut *cut = f->cut;

    segment_unref(cut->keep);
    for (uint32_t i = f->gone; i < cut->gone_count; i++)
        segment_unref(cut->gone[i]);
    free(cut->gone);
    free(cut);
    f->cut = NULL;
}

/* The journal's word stands, so a cut that was begun but not finished is begun again by
 * recovery. */
static void cut_finished(struct flush *f)
{
    struct segment *keep = f->cut->keep;

    if (!f->log->closed) {
        if (keep->written > f->cut->position)
            keep->written = f->cut->position;
        keep->reserved = keep->written;
        keep->index_saved = 0;
        keep->index_length = 0;
        flush_name_changed(f);
        store_mark_unsynced(f->store, keep);
    }
    cut_free(f);
    flush_next_step(f);
}

static void on_cut_step(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);

    store_done(f->store);
    if (op->status != STATUS_OK && op->status != STATUS_NOT_FOUND) {
        store_fail(f->store, op->status, "truncate a segment");
        cut_free(f);
        flush_finish(f);
        return;
    }
    cut_step(f);
}

static void on_cut_truncated(struct disk_op *op)
{
    struct flush *f = container_of(op, struct flush, op);

    flush_let_go(f);
    f->gone++;
    on_cut_step(op);
}

static void on_cut_opened(struct segment_wait *w, enum status status)
{
    struct flush *f = container_of(w, struct flush, wait);

    if (status != STATUS_OK) {
        segment_unref(f->segment);
        f->segment = NULL;
        store_fail(f->store, status, "open a segment to truncate it");
        cut_free(f);
        flush_finish(f);
        return;
    }
    flush_submit(f, (struct disk_op){.kind = DISK_TRUNCATE,
                                     .file = f->segment->file,
                                     .offset = f->cut->position,
                                     .done = on_cut_truncated});
}

/* First the files that go as a whole, then the index of the one that stays (it may speak
 * of batches that are no more), then that file itself. */
static void cut_step(struct flush *f)
{
    struct cut *cut = f->cut;

    if (f->gone < cut->gone_count) {
        struct segment *s = cut->gone[f->gone];

        if (f->gone_index)
            path_index(f->path, &s->id, s->base);
        else
            path_segment(f->path, &s->id, s->base);
        if (f->gone_index) {
            segment_unref(s);
            f->gone++;
        }
        f->gone_index = !f->gone_index;
        flush_submit(f, (struct disk_op){
                            .kind = DISK_REMOVE, .path = f->path, .done = on_cut_step});
        return;
    }
    if (f->gone == cut->gone_count && !f->gone_index) {
        f->gone_index = true;
        path_index(f->path, &cut->keep->id, cut->keep->base);
        flush_submit(f, (struct disk_op){
                            .kind = DISK_REMOVE, .path = f->path, .done = on_cut_step});
        return;
    }
    if (f->gone == cut->gone_count && cut->keep->exists) {
        f->segment = segment_ref(cut->keep);
        f->wait.ready = on_cut_opened;
        segment_use(f->segment, &f->wait);
        return;
    }
    cut_finished(f);
}

void flush_begin_cut(struct flush *f)
{
    CHECK_INVARIANT(log_invariant, f->log);
    f->cut = f->log->cut;
    f->log->cut = NULL;
    f->gone = 0;
    f->gone_index = false;
    for (uint32_t i = 0; i < f->cut->gone_count; i++)
        f->cut->gone[i]->dropped = true;
    f->store->stats.segments_deleted += f->cut->gone_count;
    cut_step(f);
}

/* The batch before the cut was read: its end is the position. */
static void on_found(struct log_read *read)
{
    struct flush *f = container_of(read, struct flush, find);
    struct cut *cut = f->log->cut;

    store_done(f->store);
    if (read->status == STATUS_OK && cut != NULL && cut->offset == read->upto &&
        cut->keep->hint_offset == cut->offset) {
        cut->position = cut->keep->hint_position;
        segment_cut(cut->keep, cut->offset, cut->position);
    } else if (read->status == STATUS_CORRUPT && cut != NULL &&
               cut->offset == read->upto) {
        /* Damaged just there: the file ends early, and the scrub finds that out. */
        cut->position =
            index_find(&cut->keep->index, (uint64_t)(cut->offset - cut->keep->base))
                .position;
        segment_cut(cut->keep, cut->offset, cut->position);
    } else if (read->status == STATUS_STORAGE_FAILED) {
        store_fail(f->store, read->status, "find where to truncate a segment");
    }
    log_read_release(read);
    flush_next_step(f);
}

void flush_find_cut(struct flush *f)
{
    f->find = (struct log_read){.from = f->log->cut->offset - 1,
                                .upto = f->log->cut->offset,
                                .max_bytes = 1,
                                .first_whole = true,
                                .place_only = true,
                                .done = on_found};
    f->store->under_way++;
    log_read_segment(f->log, f->log->cut->keep, &f->find);
}
