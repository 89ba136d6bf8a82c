/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/partition.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/leader.h"
#include "broker/core/records/partition_invariant.h"
#include "broker/core/records/record_time.h"
#include "broker/core/records/replica_start.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "storage/segment/epochs.h"
#include "storage/machine/machine.h"
#include "broker/core/records/registration.h"
#include "storage/segment/transactions.h"

#include <stdlib.h>

struct partition *partition_new(struct uuid topic_id, int32_t number, struct log *log,
                                const struct partition_host *host)
{
    struct partition *p = must_zalloc(sizeof *p);

    p->topic_id = topic_id;
    p->number = number;
    p->host = host;
    p->leader_id = -1;
    for (int i = 0; i < 2; i++) {
        TAILQ_INIT(&p->waiting[i]);
        TAILQ_INIT(&p->watchers[i]);
    }
    if (log != NULL)
        partition_adopt(p, log);
    return p;
}

void partition_adopt(struct partition *p, struct log *log)
{
    CHECK(p->log == NULL);
    p->leader_epoch = 0; /* whatever epoch it is, this log begins it now */
    p->log = log;
    p->high_watermark = log_start(log);
    log_hold(log, p->high_watermark);
    log_set_horizon(log, (struct horizon){0});
    log_set_owner(log, p);
    DEBUG_INVARIANT(partition_invariant, p);
}

/* ---- waiting -------------------------------------------------------------------------
 */

static void answer_waiters(struct ack_waiters *waiting, int64_t upto, enum status status)
{
    struct ack_waiter *w;

    while ((w = TAILQ_FIRST(waiting)) != NULL && w->upto <= upto) {
        TAILQ_REMOVE(waiting, w, link);
        w->partition = NULL;
        w->done(w, status);
    }
}

static void tell_watchers(struct partition *p, bool of_end)
{
    struct watcher *w;

    while ((w = TAILQ_FIRST(&p->watchers[of_end])) != NULL) {
        watcher_remove(w);
        w->moved(w);
    }
}

static void end_waits(struct partition *p, enum status status)
{
    answer_waiters(&p->waiting[ACK_LEADER], INT64_MAX, status);
    answer_waiters(&p->waiting[ACK_ALL], INT64_MAX, status);
    tell_watchers(p, false);
    tell_watchers(p, true);
}

/* What only our own disk has not yet, it will have; what others must have as well, or
 * more than there are, will wait in vain. */
void partition_stop(struct partition *p)
{
    if (p->in_sync_count < p->min_in_sync ||
        (p->role == ROLE_LEADER && leader_waits_for_others(p->leader)))
        answer_waiters(&p->waiting[ACK_ALL], INT64_MAX, STATUS_SHUTTING_DOWN);
}

void partition_abandon_waits(struct partition *p)
{
    answer_waiters(&p->waiting[ACK_LEADER], INT64_MAX, STATUS_NOT_LEADER);
    answer_waiters(&p->waiting[ACK_ALL], INT64_MAX, STATUS_NOT_LEADER);
    tell_watchers(p, false);
}

void partition_await(struct partition *p, enum ack ack, struct ack_waiter *w)
{
    struct ack_waiter *before = TAILQ_LAST(&p->waiting[ack], ack_waiters);

    /* Offsets are given in order, but a batch sent twice waits for its old one. */
    while (before != NULL && before->upto > w->upto)
        before = TAILQ_PREV(before, ack_waiters, link);
    w->partition = p;
    if (before != NULL)
        TAILQ_INSERT_AFTER(&p->waiting[ack], before, w, link);
    else
        TAILQ_INSERT_HEAD(&p->waiting[ack], w, link);
    DEBUG_INVARIANT(partition_invariant, p);
}

void partition_forget(struct partition *p, enum ack ack, struct ack_waiter *w)
{
    CHECK(w->partition == p);
    TAILQ_REMOVE(&p->waiting[ack], w, link);
    w->partition = NULL;
}

void partition_watch(struct partition *p, struct watcher *w)
{
    CHECK(w->partition == NULL);
    w->partition = p;
    TAILQ_INSERT_TAIL(&p->watchers[w->of_end], w, link);
}

void watcher_remove(struct watcher *w)
{
    if (w->partition == NULL)
        return;
    TAILQ_REMOVE(&w->partition->watchers[w->of_end], w, link);
    w->partition = NULL;
}

/* ---- roles ---------------------------------------------------------------------------
 */

static void partition_set_conflict(struct partition *p, int32_t epoch)
{
    const int32_t before = p->conflict_epoch;

    p->conflict_epoch = epoch;
    if (epoch != before)
        p->host->conflict_changed(p->host->ctx, p, before > 0);
}

int32_t partition_tail_epoch(const struct partition *p)
{
    return p->machine != NULL ? machine_tail_epoch(p->machine) : log_tail_epoch(p->log);
}

int32_t partition_epoch_before(const struct partition *p, int64_t offset)
{
    int64_t until;
    const int32_t epoch = epochs_at(log_epochs(p->log), offset - 1, &until);

    return epoch > 0 ? epoch : 0;
}

int64_t partition_committed(const struct partition *p)
{
    const int64_t least =
        p->machine != NULL ? machine_applied(p->machine) : log_start(p->log);

    return log_committed(p->log) > least ? log_committed(p->log) : least;
}

void partition_conflicts(struct partition *p)
{
    CHECK(p->role == ROLE_FOLLOWER && p->leader_epoch > 0);
    partition_set_conflict(p, p->leader_epoch);
    DEBUG_INVARIANT(partition_invariant, p);
}

static void leave_role(struct partition *p)
{
    enum role role = p->role;

    p->role = ROLE_NONE;
    if (role == ROLE_LEADER) {
        leader_free(p->leader);
        p->leader = NULL;
        registrations_release(p);
        end_waits(p, STATUS_NOT_LEADER);
    } else if (role == ROLE_FOLLOWER) {
        tell_watchers(p, false);
    }
}

void partition_free(struct partition *p, enum status why)
{
    end_waits(p, why);
    leave_role(p);
    p->leader_id = -1;
    if (p->in_isr_list)
        p->host->ends(p->host->ctx, p);
    if (p->following != NULL)
        p->host->follows(p->host->ctx, p);
    strangers_release(&p->strangers);
    record_time_forget(p);
    free(p);
}

static void see_watermark(struct partition *p)
{
    partition_raise(p, leader_watermark(p->leader,
                                        PLANT(1) ? log_end(p->log) : log_durable(p->log),
                                        p->high_watermark, p->min_in_sync));
}

static void begin_to_lead(struct partition *p, const struct partition_news *news,
                          struct instant now)
{
    log_begin_epoch(p->log, p->leader_epoch);
    p->epoch_start = log_end(p->log);
    p->elected_ms = now.mono_ms;
    p->leader = leader_new(news->node_id, news->record, p->epoch_start, now);
    p->role = ROLE_LEADER;
    partition_set_conflict(p, 0);
    if (p->machine != NULL)
        return;
    /* A follower may have copied trimmed records, such as the beginning of a batch. */
    replica_start_schedule_trim(p, news->record, INT64_MAX);
    /* After a restart, readers and retention need not wait for the followers. */
    partition_raise(p, log_committed(p->log));
}

/* What a leader told counts in its epoch only. */
static void begin_to_follow(struct partition *p)
{
    p->told_watermark = p->high_watermark;
    p->role = ROLE_FOLLOWER;
}

/* A leadership of an epoch that we have met before we were known was given to the process
 * before us; the epoch that ends it comes with the next records. */
static void take_role(struct partition *p, const struct partition_news *news,
                      bool new_epoch, struct instant now)
{
    leave_role(p);
    if (!news->known && p->leader_id == news->node_id)
        MARK("leadership of the process before is not continued");
    if (p->log == NULL || (!news->known && !PLANT(12)))
        return;
    log_set_horizon(p->log, (struct horizon){0}); /* the replicas may be others now */
    if (p->leader_id != news->node_id)
        begin_to_follow(p);
    else if (new_epoch)
        begin_to_lead(p, news, now);
    if (PLANT(5) && p->role == ROLE_FOLLOWER && p->machine == NULL)
        partition_truncate(p, p->high_watermark);
}

/* A follower may still have to cut for an unclean leader that knows by now that its own
 * log is whole. */
static void see_recovery(struct partition *p, bool recovering)
{
    p->recovering = recovering || (p->recovering && p->role != ROLE_LEADER);
}

void partition_update(struct partition *p, const struct partition_news *news,
                      struct instant now)
{
    const struct image_partition *r = news->record;
    bool new_epoch = r->leader_epoch > p->leader_epoch;
    bool awakened = p->role == ROLE_NONE && p->log != NULL;

    p->min_in_sync = news->min_in_sync;
    if (p->start_due > r->start) /* an unclean election cancels a trim */
        p->start_due = r->start;
    if (new_epoch || r->partition_epoch >= p->partition_epoch) {
        p->leader_id = r->leader;
        p->leader_epoch = r->leader_epoch;
        p->partition_epoch = r->partition_epoch;
        p->in_sync_count = (int32_t)r->in_sync_count;
        see_recovery(p, r->recovering);
    }
    if (new_epoch || awakened)
        take_role(p, news, new_epoch, now);
    else if (p->role == ROLE_LEADER)
        leader_update(p->leader, r, now);
    if (p->role == ROLE_LEADER && (new_epoch || awakened || !PLANT(18)))
        see_watermark(p);
    p->host->follows(p->host->ctx, p);
    if (p->role == ROLE_LEADER)
        p->host->wants_change(p->host->ctx, p);
    DEBUG_INVARIANT(partition_invariant, p);
}

enum status partition_ready(const struct partition *p)
{
    if (p->log == NULL)
        return STATUS_STORAGE_FAILED;
    return p->role == ROLE_LEADER ? STATUS_OK : STATUS_NOT_LEADER;
}

enum status partition_check_epoch(const struct partition *p, int32_t known)
{
    if (known == p->leader_epoch)
        return STATUS_OK;
    if (known > p->leader_epoch)
        return STATUS_UNKNOWN_LEADER_EPOCH;
    MARK("a request of an older leader epoch is fenced");
    return STATUS_FENCED_LEADER_EPOCH;
}

enum status partition_settled(const struct partition *p)
{
    return p->role == ROLE_LEADER && p->high_watermark < p->epoch_start
               ? STATUS_OFFSET_NOT_AVAILABLE
               : STATUS_OK;
}

/* ---- progress ------------------------------------------------------------------------
 */

int64_t partition_stable_end(const struct partition *p)
{
    const int64_t end =
        transactions_stable_end(log_transactions(p->log), p->high_watermark);

    return end < p->high_watermark && end < log_start(p->log) ? log_start(p->log) : end;
}

void partition_raise(struct partition *p, int64_t high_watermark)
{
    int64_t before = p->high_watermark;

    if (high_watermark > log_durable(p->log) && !PLANT(1))
        high_watermark = log_durable(p->log);
    if (high_watermark <= before)
        return;
    p->high_watermark = high_watermark;
    log_hold(p->log, high_watermark);
    log_mark_committed(p->log, high_watermark);
    if (p->machine != NULL)
        machine_commit(p->machine, high_watermark);
    else if (!PLANT(82))
        replica_start_apply_trim(p);
    answer_waiters(&p->waiting[ACK_ALL], high_watermark, STATUS_OK);
    tell_watchers(p, false);
    DEBUG_INVARIANT(partition_invariant, p);
}

void partition_durable(struct partition *p, struct instant now)
{
    if (p->role == ROLE_LEADER) {
        answer_waiters(&p->waiting[ACK_LEADER], log_durable(p->log), STATUS_OK);
        see_watermark(p);
    } else if (p->role == ROLE_FOLLOWER) {
        partition_raise(p, p->told_watermark);
        p->host->follower_durable(p->host->ctx, p);
    }
}

static void see_lag(struct partition *p)
{
    if (!p->in_isr_list && leader_is_ahead(p->leader, log_end(p->log)))
        p->host->lags(p->host->ctx, p);
}

void partition_appended(struct partition *p)
{
    see_lag(p);
    tell_watchers(p, true);
    DEBUG_INVARIANT(partition_invariant, p);
}

void partition_append_marker(struct partition *p, struct marker marker, int64_t wall_ms)
{
    partition_append_numbered_marker(p, marker, MARKER_UNNUMBERED, wall_ms);
}

void partition_append_numbered_marker(struct partition *p, struct marker marker,
                                      int64_t number, int64_t wall_ms)
{
    uint8_t data[MARKER_BYTES];
    struct batch b = marker_build(marker, wall_ms, data);

    CHECK(p->role == ROLE_LEADER && p->machine == NULL);
    marker_set_number(data, &b, number);
    log_append(p->log, &b, data, p->leader_epoch, wall_ms);
    partition_appended(p);
}

void partition_evidence(struct partition *p)
{
    CHECK(p->role == ROLE_LEADER);
    see_watermark(p);
    if (leader_has_outsiders(p->leader))
        p->host->wants_change(p->host->ctx, p);
    see_lag(p);
    DEBUG_INVARIANT(partition_invariant, p);
}

void partition_told(struct partition *p, int64_t high_watermark)
{
    if (high_watermark > p->told_watermark)
        p->told_watermark = high_watermark;
    partition_raise(p, p->told_watermark);
}

void partition_append_replica(struct partition *p, const struct batch *b,
                              const uint8_t *data, struct instant now)
{
    CHECK(p->role == ROLE_FOLLOWER);
    log_append_replica(p->log, b, data, now.wall_ms);
    if (p->machine != NULL)
        machine_note(p->machine, b, data);
    DEBUG_INVARIANT(partition_invariant, p);
}

void partition_matches(struct partition *p)
{
    p->recovering = false;
    partition_set_conflict(p, 0);
}

void partition_truncate(struct partition *p, int64_t offset)
{
    CHECK_INVARIANT(partition_invariant, p);
    CHECK(p->role == ROLE_FOLLOWER);
    CHECK(offset >= p->high_watermark || p->recovering);
    if (p->high_watermark > offset)
        p->high_watermark = offset;
    if (p->told_watermark > offset)
        p->told_watermark = offset;
    if (p->start_due > offset) /* what comes now is new */
        p->start_due = offset;
    if (p->peer_start > offset)
        p->peer_start = offset;
    log_hold(p->log, p->high_watermark);
    log_truncate(p->log, offset);
    if (p->machine != NULL)
        machine_note_truncated(p->machine, offset);
    DEBUG_INVARIANT(partition_invariant, p);
}

/* A log that begins at `offset`, where all before it is committed. */
static void take_log(struct partition *p, struct log *log, int64_t offset)
{
    p->log = log;
    log_set_owner(log, p);
    log_hold(log, offset);
    log_set_horizon(log, (struct horizon){0});
    p->high_watermark = p->told_watermark = offset;
    p->start_due = p->peer_start = 0;
    DEBUG_INVARIANT(partition_invariant, p);
}

void partition_reset(struct partition *p, struct store *store, int64_t offset,
                     struct producers *producers)
{
    CHECK_INVARIANT(partition_invariant, p);
    CHECK(p->role == ROLE_FOLLOWER);
    CHECK(p->machine == NULL);
    p->reset_epoch = p->leader_epoch;
    take_log(p, store_log_restart(store, p->log, offset, -1, producers), offset);
}

void partition_renewed(struct partition *p, struct log *log, int64_t offset)
{
    take_log(p, log, offset);
}
