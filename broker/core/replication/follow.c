/* SPDX-License-Identifier: Apache-2.0
 *
 * A follower does what its leader's answer says, if that can be true: cuts, begins anew,
 * appends, and learns what is safe. */
#include "broker/core/replication/fetcher_inner.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/partition_invariant.h"
#include "broker/core/records/replica_start.h"
#include "broker/core/replication/snapshot_link.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/record/compacted_copy.h"
#include "storage/machine/machine.h"
#include "storage/segment/producers.h"
#include "storage/store/deletion/quarantine.h"
#include "storage/segment/transactions.h"

enum { ASK_AGAIN_LEAST_MS = 2, ASK_AGAIN_MOST_MS = 128 };

int64_t fetcher_cut(const struct log *log, int32_t leader_found, int64_t leader_end)
{
    int32_t epoch;
    int64_t end;

    log_end_for_epoch(log, leader_found, &epoch, &end);
    if (epoch < 0)
        return log_start(log);
    return epoch == leader_found && leader_end < end ? leader_end : end;
}

static void pause(struct following *g, int64_t ms)
{
    struct node *n = g->fetcher->all->node;

    g->retry_ms =
        n->now.mono_ms + ms / 2 + (int64_t)prng_below(&n->random, (uint64_t)ms / 2 + 1);
}

/* Often its leader has not heard yet that it leads, and does a moment later. */
static void ask_again(struct following *g)
{
    if (g->patience_ms < ASK_AGAIN_LEAST_MS)
        g->patience_ms = ASK_AGAIN_LEAST_MS;
    pause(g, g->patience_ms);
    if (g->patience_ms < ASK_AGAIN_MOST_MS)
        g->patience_ms *= 2;
}

/* What it has contradicts what was committed: a broken promise, here or at the leader.
 * Its bytes are kept for whoever will look into it. */
static void get_stuck(struct following *g, const char *what)
{
    const struct partition *p = g->partition;
    const struct topic *topic =
        image_topic_by_id(g->fetcher->all->node->image, p->topic_id);

    g->stuck = true;
    node_log(g->fetcher->all->node, LOG_LEVEL_ERROR, "replica_stuck",
             "%s/%d %s broker %d (leader epoch %d); replication is paused until the "
             "partition has another leader",
             topic ? topic->name : "?", p->number, what, g->fetcher->leader,
             p->leader_epoch);
}

/* Others count on what it has: it must not give it up. Whoever is eligible only has all
 * that was committed, and none of it is in its leader's log: it was trimmed. */
static bool is_counted_on(const struct node *n, const struct partition *p)
{
    const struct topic *topic = image_topic_by_id(n->image, p->topic_id);
    const struct image_partition *ip = &topic->partitions[p->number];

    return image_has(ip->in_sync, ip->in_sync_count, n->o.node_id);
}

/* Only the current leader's answer, in the current leader epoch, may delete records. */
static void follow_check_before_deletion(const struct following *g)
{
    const struct partition *p = g->partition;

    CHECK_INVARIANT(partition_invariant, p);
    CHECK(p->role == ROLE_FOLLOWER && p->following == g);
    CHECK(p->leader_id == g->fetcher->leader && p->leader_epoch == g->leader_epoch);
}

/* An unclean election came after the newest committed record here. */
static bool follow_loss_is_accepted(const struct partition *p, int32_t unclean_epoch)
{
    const int32_t tail_epoch = partition_tail_epoch(p);
    int32_t epoch;
    int64_t end;

    if (unclean_epoch == 0)
        return false;
    log_end_for_epoch(p->log, unclean_epoch - 1, &epoch, &end);
    return tail_epoch < unclean_epoch || (epoch >= 0 && end >= partition_committed(p));
}

/* Some records from `offset` on are committed, so only an unclean election may delete
 * them. */
static bool follow_must_keep(const struct following *g, int64_t offset)
{
    return offset < partition_committed(g->partition) &&
           node_level(g->fetcher->all->node) >= LEVEL_OF_CONFLICTS && !PLANT(32);
}

/* The leader lacks the records from `offset` on. False if some of them are committed and
 * nobody has accepted their loss: they stay, and the controller stops that leader. */
static bool follow_may_discard(struct following *g, int64_t offset)
{
    const struct node *n = g->fetcher->all->node;
    struct partition *p = g->partition;
    const struct topic *topic = image_topic_by_id(n->image, p->topic_id);

    if (!follow_must_keep(g, offset))
        return true;
    if (follow_loss_is_accepted(p, topic->partitions[p->number].unclean_epoch)) {
        p->recovering = true;
        return true;
    }
    get_stuck(g, "would have to delete committed records to follow");
    partition_conflicts(p);
    return false;
}

/* The leader says that the logs differ, at the latest in our newest record, which a
 * machine may have in its snapshot only. */
static bool follow_may_cut(struct following *g, int64_t offset)
{
    const struct partition *p = g->partition;

    return follow_may_discard(g, p->machine != NULL && offset >= log_end(p->log)
                                     ? log_end(p->log) - 1
                                     : offset);
}

/* From its leader's first record, with what is known of the producers there. Until that
 * is told, from the beginning: the leader will say that it has less. */
static void begin_anew(struct following *g, int64_t start, struct bytes known,
                       enum deletion_reason reason)
{
    struct reader r = reader_of(known.data, known.len);
    struct partition *p = g->partition;
    struct node *n = g->fetcher->all->node;
    struct producers *producers = NULL;

    follow_check_before_deletion(g);
    pause(g, BACKOFF_MOST_MS);
    if (is_counted_on(n, p)) {
        MARK("follower must leave the set before it begins anew");
        return; /* leave first, truncate second */
    }
    if (p->machine != NULL) {
        MARK("group state is fetched as a snapshot");
        snapshot_link_start(n, p, g->fetcher->leader);
    } else if (start < 0 || (known.len > 0 && !producers_read(&r, start, &producers))) {
        get_stuck(g, "got no valid start offset from");
    } else if (!quarantine_log(p->log, reason)) {
        producers_free(producers);
        ask_again(g);
    } else {
        log_report_deletion(p->log, reason, log_start(p->log), log_end(p->log));
        MARK("follower begins anew at its leader's start");
        partition_reset(p, n->store, known.len > 0 ? start : 0, producers);
        g->retry_ms = 0;
        g->acked = -1;
    }
}

/* After an unclean election of the groups' partition: everything comes again, the
 * leader's log from its beginning or, where that is gone, its snapshot. */
static void forget(struct following *g)
{
    struct partition *p = g->partition;
    struct node *n = g->fetcher->all->node;

    follow_check_before_deletion(g);
    CHECK(p->machine != NULL);
    if (is_counted_on(n, p)) {
        pause(g, BACKOFF_MOST_MS); /* leave first, truncate second */
        return;
    }
    MARK("group state is forgotten");
    snapshot_link_forget(n, p);
    g->acked = -1;
}

/* A replica that has been in sync since it learnt the high watermark can tell that what
 * lies above it was never committed, and producers wait for it. Any other has only its
 * leader's word, and keeps a copy. */
static void follow_truncate(struct following *g, int64_t offset)
{
    struct partition *p = g->partition;
    const enum deletion_reason reason =
        p->recovering ? DELETION_UNCLEAN_ELECTION : DELETION_DIVERGED;
    const bool is_uncommitted = !p->recovering && p->high_watermark > log_start(p->log) &&
                                is_counted_on(g->fetcher->all->node, p);

    follow_check_before_deletion(g);
    CHECK(offset >= log_start(p->log) && offset < log_end(p->log));
    CHECK(offset >= transactions_floor(log_transactions(p->log)));
    CHECK(p->machine == NULL || offset >= machine_applied(p->machine));
    CHECK(p->recovering || !follow_must_keep(g, offset));
    if (!is_uncommitted && !quarantine_tail(p->log, offset, reason)) {
        ask_again(g);
        return;
    }
    MARK("follower cuts its log");
    log_report_deletion(p->log, reason, offset, log_end(p->log));
    partition_truncate(p, offset);
    g->acked = -1;
}

/* The end of an epoch is a batch's end, here as there: what both have under one epoch and
 * offset is the same. */
static void cut(struct following *g, const Leat__ReplicaFetchResult *r)
{
    struct partition *p = g->partition;
    int64_t offset = fetcher_cut(p->log, r->diverging_epoch, r->diverging_end);

    if (r->diverging_epoch >= 0 && log_tail_epoch(p->log) > r->diverging_epoch + 1)
        MARK("follower cuts more than one epoch");
    if (p->recovering)
        MARK("follower cuts for an unclean leader");
    if (offset < log_start(p->log))
        offset = log_start(p->log);
    if (!follow_may_cut(g, offset))
        return;
    if (p->recovering && log_start(p->log) == log_end(p->log)) {
        /* It ends behind its leader, and has nothing that could be cut. */
        if (p->machine != NULL)
            forget(g);
        else
            begin_anew(g, r->log_start, (struct bytes){0}, DELETION_UNCLEAN_ELECTION);
    } else if (offset >= log_end(p->log)) {
        get_stuck(g, "cannot find where its log differs from that of");
    } else if (offset < p->high_watermark && !p->recovering) {
        get_stuck(g, "would have to delete committed records to follow");
    } else if (offset < log_sparse_end(p->log) ||
               offset < transactions_floor(log_transactions(p->log))) {
        /* Records are missing here because of newer ones that the leader does not have,
         * or a transaction would reopen whose beginning is no longer known. */
        MARK("follower would cut what its compaction relied on");
        begin_anew(g, r->log_start, (struct bytes){0}, DELETION_UNCLEAN_ELECTION);
    } else if (p->machine != NULL && offset < machine_applied(p->machine)) {
        forget(g); /* what was applied cannot be taken back one by one */
    } else {
        follow_truncate(g, offset);
    }
}

/* A leader whose log was trimmed within a batch gives the whole of it, and a log that
 * began anew where the leader's begins has to take it. */
static bool begins_within(const struct partition *p, const struct batch *b)
{
    const int64_t end = log_end(p->log);

    return p->machine == NULL && log_start(p->log) == end && b->base_offset < end &&
           batch_next_offset(b) > end;
}

/* The leader has removed tombstones of values that may be here, or the marker of a
 * transaction that is open here. */
static bool has_missed_deletions(const struct following *g,
                                 const Leat__ReplicaFetchResult *r)
{
    const struct log *log = g->partition->log;
    const bool is_new = !g->validated || r->buried_end != g->buried_end;

    if (log_end(log) == log_start(log) || log_end(log) >= r->buried_end)
        return false;
    if (is_new && transactions_open_count(log_transactions(log)) > 0)
        return true;
    return (is_new || r->clean_end != g->clean_end) &&
           compacted_copy_misses_tombstones(PLANT(61) ? log_buried_end(log)
                                                      : log_clean_end(log),
                                            log_end(log), r->buried_end);
}

/* Where the leader's log is sparse, ours will be. */
static void expect_gaps(const struct partition *p, const Leat__ReplicaFetchResult *r)
{
    const bool has_gaps = log_end(p->log) < r->sparse_end;

    log_accept_gaps(p->log, has_gaps ? r->sparse_end : 0, has_gaps ? r->buried_end : 0,
                    r->clean_end);
}

/* The log's end must rise with every batch. No checksum covers the base offset. */
static bool follow_offsets_are_valid(const struct batch *b)
{
    return b->base_offset >= 0 && b->last_offset_delta >= 0 &&
           b->base_offset < INT64_MAX - b->last_offset_delta;
}

static bool goes_on(const struct log *log, const struct batch *b)
{
    return b->base_offset == log_end(log) ||
           (b->base_offset > log_end(log) && b->base_offset <= log_sparse_end(log));
}

/* Batches must be whole and right, go on where the log ends or, where it is sparse,
 * behind it, and be of no epoch that the leader cannot have, nor of one before ours. */
static bool append_all(struct following *g, const Leat__ReplicaFetchResult *r,
                       struct bytes data)
{
    struct partition *p = g->partition;
    struct node *n = g->fetcher->all->node;

    expect_gaps(p, r);
    while (data.len > 0) {
        struct batch b;

        if (batch_parse(data, &b) || !batch_checksum_ok(&b, data) ||
            !follow_offsets_are_valid(&b))
            return false;
        if (begins_within(p, &b)) {
            MARK("follower begins within a batch");
            follow_check_before_deletion(g);
            partition_reset(p, n->store, b.base_offset, log_take_producers(p->log));
            expect_gaps(p, r);
            g->acked = -1;
        }
        if (!goes_on(p->log, &b) || b.leader_epoch > g->leader_epoch ||
            b.leader_epoch < log_tail_epoch(p->log))
            return false;
        partition_append_replica(p, &b, data.data, n->now);
        data = (struct bytes){data.data + b.size, data.len - b.size};
    }
    return true;
}

/* Checkpoints of older formats cannot hold transactions. */
static bool follow_lacks_format(const struct log *log, struct bytes data)
{
    struct batch b;

    if (log_admit_transaction(log) != STATUS_AGAIN)
        return false;
    for (; batch_parse(data, &b) == STATUS_OK;
         data = (struct bytes){data.data + b.size, data.len - b.size})
        if (batch_is_transactional(&b))
            return true;
    return false;
}

static void follow_start(struct following *g, const Leat__ReplicaFetchResult *r)
{
    const struct node *n = g->fetcher->all->node;
    struct partition *p = g->partition;

    if (r->log_start > log_start(p->log)) {
        const struct topic *topic = image_topic_by_id(n->image, p->topic_id);

        follow_check_before_deletion(g);
        CHECK(g->validated);
        replica_start_schedule_trim(p, &topic->partitions[p->number], r->log_start);
    }
    replica_start_note_peer(
        p, r->log_start,
        (struct retention_limits){(int64_t)(r->expired_by_ms - 1),
                                  (int64_t)(r->expired_by_bytes - 1)});
    replica_start_advance(n, p);
}

/* What a move brings here may be copied slowly. Once it has all that is committed it may
 * come in sync at any moment, and producers would wait for it. */
static void pay(struct following *g, size_t bytes)
{
    struct fetchers *all = g->fetcher->all;
    const struct node *n = all->node;
    const struct partition *p = g->partition;
    const struct image_partition *ip =
        &image_topic_by_id(n->image, p->topic_id)->partitions[p->number];
    int64_t rate =
        throttle_rate(ip->move_rate, config_number(n->o.config, CONFIG_FOLLOWER_RATE));

    if (rate == 0 || !throttle_concerns(ip, n->o.node_id) ||
        log_end(p->log) >= p->told_watermark)
        return;
    rate /= throttle_sharers(&all->throttle, n->image, n->o.node_id, n->o.shards,
                             n->now.mono_ms);
    rate = rate > 0 ? rate : 1;
    g->retry_ms = throttle_pay(&all->throttle, (int64_t)bytes, rate, n->now.mono_ms);
}

/* The answer is OFFSET_OUT_OF_RANGE. False if the log has to stay (follow_may_discard).
 */
static bool follow_may_begin_anew(struct following *g, const Leat__ReplicaFetchResult *r)
{
    const struct log *log = g->partition->log;

    if (g->partition->machine != NULL && r->diverging_end >= 0)
        return follow_may_cut(g, fetcher_cut(log, r->diverging_epoch, r->diverging_end));
    /* Records behind the leader's start are of an epoch that it never had, unless
     * compaction has removed that epoch there. */
    return r->log_start < 0 || log_tail_epoch(log) < 0 ||
           log_committed(log) <= r->sparse_end ||
           follow_may_discard(g, r->log_start > log_start(log) ? r->log_start
                                                               : log_start(log));
}

void following_take_without_room(struct following *g, const Leat__ReplicaFetchResult *r)
{
    struct partition *p = g->partition;
    int64_t agreed = log_committed(p->log);

    if (r->error == STATUS_OFFSET_OUT_OF_RANGE) {
        if (!follow_may_begin_anew(g, r))
            return;
    } else if (r->diverging_end >= 0) {
        const int64_t offset = fetcher_cut(p->log, r->diverging_epoch, r->diverging_end);

        if (!follow_may_cut(g, offset))
            return;
        agreed = offset < agreed ? offset : agreed;
    } else {
        following_take(g, r, (struct bytes){0});
    }
    if (p->machine == NULL)
        partition_told(p, agreed);
    pause(g, BACKOFF_MOST_MS);
}

void following_take(struct following *g, const Leat__ReplicaFetchResult *r,
                    struct bytes data)
{
    struct partition *p = g->partition;

    if (r->error == STATUS_OFFSET_OUT_OF_RANGE && (data.len > 0 || p->machine != NULL)) {
        if (!follow_may_begin_anew(g, r))
            return;
        if (p->machine != NULL && p->recovering &&
            r->snapshot_offset <= machine_applied(p->machine))
            forget(g); /* only a snapshot that is ahead of the state can be installed */
        else
            begin_anew(g, r->log_start, data, DELETION_OUT_OF_RANGE);
    } else if (r->error || follow_lacks_format(p->log, data)) {
        ask_again(g);
    } else if (r->diverging_end >= 0) {
        if (PLANT(7))
            partition_told(p, r->high_watermark);
        cut(g, r);
    } else if (has_missed_deletions(g, r)) {
        MARK("follower has missed deletions");
        begin_anew(g, r->log_start, (struct bytes){0}, DELETION_MISSED_TOMBSTONES);
    } else if (!append_all(g, r, data)) {
        g->got_bad_batch = true;
        node_log(g->fetcher->all->node, LOG_LEVEL_ERROR, "replica_bad_batch",
                 "broker %d sent a batch that does not continue the log; fetching again",
                 g->fetcher->leader);
        pause(g, BACKOFF_MOST_MS);
    } else {
        g->validated = true;
        g->buried_end = r->buried_end;
        g->clean_end = r->clean_end;
        log_set_horizon(p->log, (struct horizon){r->removable_end, r->wanted_end});
        partition_matches(p);
        partition_told(p, r->high_watermark);
        follow_start(g, r);
        pay(g, data.len);
        fetchers_durable(g->fetcher->all, p);
    }
}
