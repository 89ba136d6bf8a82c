/* SPDX-License-Identifier: Apache-2.0 */
#include "client/consumer/progress.h"

#include "proto/base/check.h"

void progress_start(struct progress *p, int64_t position, int64_t committed)
{
    *p = (struct progress){
        .at = read_position_at(position),
        .done = -1,
        .committed = committed,
        .committing = -1,
    };
}

void progress_hand_out(struct progress *p, int64_t next, int32_t epoch)
{
    CHECK(next > p->at.offset);
    /* Handing out something establishes where "done" begins. */
    if (p->done < 0)
        p->done = p->at.offset;
    read_position_advance(&p->at, next, epoch);
    p->lost.end = 0;
}

void progress_finish(struct progress *p)
{
    if (p->done >= 0)
        p->done = p->at.offset;
}

void progress_ack(struct progress *p, int64_t offset)
{
    if (offset < p->at.offset && offset >= p->done)
        p->done = offset + 1;
}

void progress_seek(struct progress *p, int64_t offset)
{
    p->at = read_position_at(offset);
    p->lost.end = 0;
    p->done = -1;
}

void progress_resume(struct progress *p, int64_t committed, int32_t epoch)
{
    progress_seek(p, committed);
    p->committed = committed;
    p->at.epoch = p->committed_epoch = epoch;
    p->at.origin = 0; /* where the group began is not known */
}

void progress_keep_position(struct progress *p)
{
    p->done = p->at.offset;
}

void progress_set_epoch(struct progress *p, int32_t epoch)
{
    CHECK(p->at.older_count == 0);
    p->at.epoch = epoch;
}

void progress_void_committed(struct progress *p)
{
    p->committed = p->committing = -1;
}

int32_t progress_epoch_at(const struct progress *p, int64_t offset)
{
    /* A commit of lost records keeps their epoch, so that its reader notices the loss. */
    if (offset > p->at.offset)
        return offset <= p->lost.end ? p->lost.epoch : 0;
    return read_position_epoch_at(&p->at, offset);
}

bool progress_rewind(struct progress *p, int32_t epoch, int64_t end, int64_t log_start)
{
    const struct read_epoch before = {p->at.offset, p->at.epoch};
    const bool is_exact = read_position_rewind(&p->at, epoch, end, log_start);
    const int64_t to = p->at.offset;

    if (before.end > p->lost.end)
        p->lost = before;
    if (p->done > to || (p->done < 0 && p->committed > to))
        p->done = to;
    if (p->committed > to || p->committing > to)
        progress_void_committed(p);
    return is_exact;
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
