/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/progress.h"

#include "proto/base/check.h"

#include <string.h>

void progress_start(struct progress *p, int64_t position, int64_t committed)
{
    *p = (struct progress){
        .position = position,
        .done = -1,
        .committed = committed,
        .committing = -1,
        .known_from = position,
        .origin = position,
    };
}

static void progress_end_epoch(struct progress *p)
{
    if (p->older_count == PROGRESS_EPOCHS_MAX) {
        p->known_from = p->older[0].end + 1;
        memmove(p->older, p->older + 1, --p->older_count * sizeof *p->older);
    }
    p->older[p->older_count++] = (struct progress_epoch){p->position, p->epoch};
}

void progress_hand_out(struct progress *p, int64_t next, int32_t epoch)
{
    CHECK(next > p->position);
    /* Handing out something establishes where "done" begins. */
    if (p->done < 0)
        p->done = p->position;
    if (epoch != p->epoch)
        progress_end_epoch(p);
    p->epoch = epoch;
    p->position = next;
    p->lost.end = 0;
}

void progress_finish(struct progress *p)
{
    if (p->done >= 0)
        p->done = p->position;
}

void progress_ack(struct progress *p, int64_t offset)
{
    if (offset < p->position && offset >= p->done)
        p->done = offset + 1;
}

void progress_seek(struct progress *p, int64_t offset)
{
    p->position = p->known_from = p->origin = offset;
    p->epoch = 0;
    p->older_count = 0;
    p->lost.end = 0;
    p->done = -1;
}

void progress_resume(struct progress *p, int64_t committed, int32_t epoch)
{
    progress_seek(p, committed);
    p->committed = committed;
    p->epoch = p->committed_epoch = epoch;
    p->origin = 0; /* where the group began is not known */
}

void progress_keep_position(struct progress *p)
{
    p->done = p->position;
}

void progress_set_epoch(struct progress *p, int32_t epoch)
{
    CHECK(p->older_count == 0);
    p->epoch = epoch;
}

void progress_void_committed(struct progress *p)
{
    p->committed = p->committing = -1;
}

int32_t progress_epoch_at(const struct progress *p, int64_t offset)
{
    /* A commit of lost records keeps their epoch, so that its reader notices the loss. */
    if (offset > p->position)
        return offset <= p->lost.end ? p->lost.epoch : 0;
    if (offset < p->known_from)
        return 0;
    for (size_t i = 0; i < p->older_count; i++)
        if (offset <= p->older[i].end)
            return p->older[i].epoch;
    return p->epoch;
}

/* Drop the epochs after `epoch`. Returns where the newest one left ends; -1 if none is.
 */
static int64_t progress_drop_epochs(struct progress *p, int32_t epoch)
{
    int64_t end = p->position;

    while (p->epoch <= 0 || p->epoch > epoch) {
        if (p->older_count == 0) {
            p->epoch = 0;
            return -1;
        }
        p->older_count--;
        p->epoch = p->older[p->older_count].epoch;
        end = p->older[p->older_count].end;
    }
    return end;
}

bool progress_rewind(struct progress *p, int32_t epoch, int64_t end, int64_t log_start)
{
    const struct progress_epoch before = {p->position, p->epoch};
    const int64_t ours = progress_drop_epochs(p, epoch);
    int64_t to = ours >= 0 ? ours : p->origin;

    if (end < to)
        to = end;
    if (to < log_start)
        to = log_start;
    if (to > before.end)
        to = before.end;
    /* Nothing that was read is lost. Only an older epoch is worth another question. */
    if (to == before.end && ours < 0)
        p->epoch = epoch;
    if (to == before.end && p->epoch >= before.epoch)
        p->epoch = 0;
    p->position = to;
    for (size_t i = 0; i < p->older_count; i++)
        if (p->older[i].end > to)
            p->older[i].end = to;
    if (p->known_from > to || ours < 0)
        p->known_from = to;
    if (p->origin > to)
        p->origin = to;
    if (before.end > p->lost.end)
        p->lost = before;
    if (p->done > to || (p->done < 0 && p->committed > to))
        p->done = to;
    if (p->committed > to || p->committing > to)
        progress_void_committed(p);
    return ours >= 0 || epoch == 0;
}

int64_t progress_to_commit(const struct progress *p, bool automatic)
{
    const int32_t epoch = progress_epoch_at(p, p->done);

    if (p->done < 0 ||
        (p->done == p->committed && (epoch <= 0 || epoch == p->committed_epoch)))
        return -1;
    if (automatic && (p->done < p->committed || p->done < p->committing))
        return -1;
    return p->done;
}

void progress_commit_begin(struct progress *p, int64_t offset)
{
    if (offset > p->committing)
        p->committing = offset;
}

void progress_commit_end(struct progress *p, int64_t offset, int32_t epoch, bool accepted)
{
    if (accepted) {
        p->committed = offset;
        p->committed_epoch = epoch;
    }
    if (p->committing == offset)
        p->committing = -1;
}
