/* SPDX-License-Identifier: Apache-2.0
 *
 * Replicas whose logs do not open. They exist all the same: requests for them are told,
 * the controller is told and lets others lead, and they are tried again. A damaged one
 * whose partition others hold whole is given up and copied anew. */
#include "broker/core/cluster/member.h"
#include "broker/core/node/inner.h"
#include "broker/core/shard/metrics.h"

#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdlib.h>

/* A disk that is short of something may have it soon; a damaged log is read whole to find
 * out whether an operator has brought its files back. */
enum { RETRY_MS = 1000, RETRY_DAMAGED_MS = 60000 };
/* After this time of read errors, the broker re-replicates a log that does not open. */
enum { UNREADABLE_MS = 60000 };

static void complain(struct node *n, const struct topic *topic, int32_t number,
                     enum status why)
{
    if (why == STATUS_CORRUPT)
        node_log(n, LOG_LEVEL_ERROR, "replica_damaged",
                 "the log of %s/%d is damaged: it is re-replicated if another replica is "
                 "complete; otherwise restore it from a copy of the files; opening is "
                 "retried every minute",
                 topic->name, number);
    else
        node_log(n, LOG_LEVEL_ERROR, "replica_offline",
                 "the log of %s/%d cannot be opened (%s): retrying every second",
                 topic->name, number, disk_why(n->o.disk, why));
}

/* `why` is OK once it is open, or gone. */
static void note_problem(struct node *n, const struct topic *topic, int32_t number,
                         enum status why)
{
    char place[PROBLEM_PLACE];

    node_name_partition(place, topic, number);
    if (why != STATUS_CORRUPT)
        problem_end(n, PROBLEM_LOG_DAMAGED, place);
    if (why == STATUS_OK || why == STATUS_CORRUPT)
        problem_end(n, PROBLEM_LOG_OFFLINE, place);
    if (why)
        problem_note(n, why == STATUS_CORRUPT ? PROBLEM_LOG_DAMAGED : PROBLEM_LOG_OFFLINE,
                     place, disk_why(n->o.disk, why));
}

struct log *node_open_log(struct node *n, struct topic *topic, int32_t number,
                          enum status *why)
{
    const struct log_config config = node_log_config(n, topic);
    enum status before = *why;
    struct log *log;

    *why = store_log_open(n->store, node_log_id(&topic->id, number), &config, true, &log);
    if (*why == STATUS_OK && log_was_restored(log))
        node_log(
            n, LOG_LEVEL_WARN, "log_restored",
            "the log of %s/%d has segment files from before its last compaction: it is "
            "compacted again%s",
            topic->name, number,
            log_buried_end(log) > log_start(log)
                ? "; deleted keys may have returned, so replace this replica if another "
                  "is intact"
                : "");
    if (*why == before)
        return before ? NULL : log;
    inner(n)->faults_changed = true;
    note_problem(n, topic, number, *why);
    if (*why) {
        complain(n, topic, number, *why);
        return NULL;
    }
    node_log(n, LOG_LEVEL_INFO, "replica_opened", "the log of %s/%d is open again",
             topic->name, number);
    return log;
}

static void wait_to_retry(const struct node *n, struct partition *p)
{
    p->retry_ms =
        n->now.mono_ms + (p->fault == STATUS_CORRUPT ? RETRY_DAMAGED_MS : RETRY_MS);
}

void node_note_fault(struct node *n, struct partition *p, enum status why)
{
    p->fault = why;
    p->fault_ms = n->now.mono_ms;
    inner(n)->offline += why != STATUS_OK;
    wait_to_retry(n, p);
}

void node_forget_fault(struct node *n, const struct topic *topic, int32_t number)
{
    note_problem(n, topic, number, STATUS_OK);
    inner(n)->offline--;
    inner(n)->faults_changed = true;
}

/* False if the log is still there, and does not open. */
static bool retry(struct node *n, struct topic *topic, int32_t number)
{
    struct partition *p = topic->partitions[number].local;
    struct log *log = node_open_log(n, topic, number, &p->fault);

    wait_to_retry(n, p);
    if (log == NULL && node_may_copy_anew(n, &topic->partitions[number])) {
        node_follow_partition(n, topic, number);
        return true;
    }
    if (log == NULL)
        return false;
    partition_adopt(p, log);
    node_note_start(&topic->partitions[number]);
    inner(n)->offline--;
    node_follow_partition(n, topic, number);
    return true;
}

/* One that is not damaged and still does not open tells that the disk may not have got
 * better, so the others wait. The next call begins behind it. */
void node_retry_partitions(struct node *n)
{
    size_t due = 0;
    struct topic *topic;

    for (size_t i = 0;
         inner(n)->offline > 0 && (topic = map_next(&n->image->by_name, &i));) {
        for (int32_t number = 0; number < topic->partition_count; number++) {
            struct partition *p = topic->partitions[number].local;

            if (p == NULL || p->log != NULL || due++ < inner(n)->offline_tried ||
                n->now.mono_ms < p->retry_ms || retry(n, topic, number) ||
                p->fault == STATUS_CORRUPT)
                continue;
            inner(n)->offline_tried = due < inner(n)->offline ? due : 0;
            return;
        }
    }
    inner(n)->offline_tried = 0;
}

/* The log is damaged, another broker leads, and this one is neither in sync nor eligible:
 * what is here is needed by nobody. */
bool node_may_copy_anew(const struct node *n, const struct image_partition *ip)
{
    const struct partition *p = ip->local;
    int32_t id = n->o.node_id;

    if (p->log != NULL)
        return p->damaged_ms > 0 && node_is_superfluous(n, ip);
    return (p->fault == STATUS_CORRUPT ||
            (p->fault == STATUS_IO && n->now.mono_ms - p->fault_ms >= UNREADABLE_MS)) &&
           ip->leader >= 0 && ip->leader != id &&
           !image_has(ip->in_sync, ip->in_sync_count, id) &&
           !image_has(ip->eligible, ip->eligible_count, id);
}

/* ---- conflicts -----------------------------------------------------------------------
 */

static void node_note_conflict(struct node *n, const struct topic *topic,
                               const struct partition *p, bool had_conflict)
{
    char place[PROBLEM_PLACE];

    node_name_partition(place, topic, p->number);
    inner(n)->conflicts += (size_t)(p->conflict_epoch > 0) - had_conflict;
    inner(n)->faults_changed = true;
    if (p->conflict_epoch == 0)
        problem_end(n, PROBLEM_REPLICA_CONFLICT, place);
    else
        problem_begin(n, PROBLEM_REPLICA_CONFLICT, place,
                      "broker %d led epoch %d without them; they are committed up to "
                      "offset %lld here",
                      p->leader_id, p->conflict_epoch, (long long)partition_committed(p));
}

void node_on_conflict_changed(void *node, struct partition *p, bool had_conflict)
{
    struct node *n = node;

    node_note_conflict(n, image_topic_by_id(n->image, p->topic_id), p, had_conflict);
}

void node_forget_conflict(struct node *n, const struct topic *topic, struct partition *p)
{
    if (p->conflict_epoch == 0)
        return;
    p->conflict_epoch = 0;
    node_note_conflict(n, topic, p, true);
}

/* ---- telling -------------------------------------------------------------------------
 */

struct fault_news {
    struct errand errand;
    unsigned shard;
    struct log_faults faults;
};

static void hear(struct node *n, struct errand *e)
{
    struct fault_news *news = container_of(e, struct fault_news, errand);
    struct log_faults before = inner(n)->shard_faults[news->shard];

    inner(n)->shard_faults[news->shard] = news->faults;
    news->faults = before;
    if (!n->stopping)
        member_link_faults_changed(inner(n)->member, n->now);
    errand_return(n, e);
}

static void heard(struct node *n, struct errand *e)
{
    struct fault_news *news = container_of(e, struct fault_news, errand);

    log_faults_release(&news->faults);
    free(news);
}

static void gather(const struct node *n, struct log_faults *out)
{
    struct topic *topic;

    for (size_t i = 0; inner(n)->offline + inner(n)->damaged + inner(n)->conflicts > 0 &&
                       (topic = map_next(&n->image->by_name, &i));)
        for (int32_t number = 0; number < topic->partition_count; number++) {
            const struct image_partition *ip = &topic->partitions[number];
            const struct partition *p = ip->local;

            if (p != NULL && (p->log == NULL || node_tells_damage(n, ip)))
                log_faults_add(out,
                               (struct log_fault){.topic_id = topic->id,
                                                  .partition = number,
                                                  .damaged = p->log != NULL ||
                                                             p->fault == STATUS_CORRUPT});
            else if (p != NULL && p->conflict_epoch > 0)
                log_faults_add(out,
                               (struct log_fault){.topic_id = topic->id,
                                                  .partition = number,
                                                  .conflict_epoch = p->conflict_epoch});
        }
}

void node_faults_turn(struct node *n)
{
    struct fault_news *news;
    size_t offline = 0;

    if (!inner(n)->faults_changed || n->stopping)
        return;
    inner(n)->faults_changed = false;
    news = must_zalloc(sizeof *news);
    news->errand = (struct errand){.run = hear, .back = heard};
    news->shard = n->o.shard;
    gather(n, &news->faults);
    for (size_t i = 0; i < news->faults.count; i++)
        offline += news->faults.list[i].conflict_epoch == 0;
    metric_set(n->o.metrics, METRIC_REPLICAS_OFFLINE, offline);
    errand_send(n, 0, &news->errand);
}

/* The own shard's are seen as they are now: a broker that has just learnt what it should
 * have says so before it serves. */
void node_add_faults(void *ctx, struct log_faults *out)
{
    struct node *n = ctx;

    gather(n, out);
    for (unsigned shard = 1; shard < n->o.shards; shard++)
        for (size_t i = 0; i < inner(n)->shard_faults[shard].count; i++)
            log_faults_add(out, inner(n)->shard_faults[shard].list[i]);
    node_add_doubts(n, out);
}

void node_release_faults(struct node *n)
{
    for (unsigned shard = 0; inner(n)->shard_faults != NULL && shard < n->o.shards;
         shard++)
        log_faults_release(&inner(n)->shard_faults[shard]);
    free(inner(n)->shard_faults);
}
