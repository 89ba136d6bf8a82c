/* SPDX-License-Identifier: Apache-2.0
 *
 * Where the logs of partitions without a leader end. The controller compares them before
 * it elects a replica that may be an old copy, and at an unclean election. A log does not
 * change while its partition has no leader, so a report holds for its leader epoch. */
#include "broker/core/cluster/member.h"
#include "broker/core/node/inner.h"

#include "proto/base/memory.h"

#include <stdlib.h>

enum { TAILS_RETRY_MS = 100 };

static struct log_fault tails_describe(const struct partition *p)
{
    struct log_fault tail = {.topic_id = p->topic_id,
                             .partition = p->number,
                             .leader_epoch = p->leader_epoch,
                             .last_epoch = partition_tail_epoch(p),
                             .end = log_end(p->log),
                             .previous_epoch = -1,
                             .committed = partition_committed(p)};

    if (tail.last_epoch > 0)
        log_end_for_epoch(p->log, tail.last_epoch - 1, &tail.previous_epoch,
                          &tail.previous_end);
    return tail;
}

/* False if a log was left out because its end is not durable yet. */
static bool tails_gather(const struct node *n, struct log_faults *out)
{
    const struct topic *topic;
    bool is_complete = true;

    for (size_t i = 0;
         n->image->tally.leaderless > 0 && (topic = map_next(&n->image->by_name, &i));)
        for (int32_t number = 0; number < topic->partition_count; number++) {
            const struct image_partition *ip = &topic->partitions[number];
            const struct partition *p = ip->local;

            if (p == NULL || p->log == NULL || ip->leader >= 0 || ip->replica_count < 2)
                continue;
            if (log_durable(p->log) < log_end(p->log)) {
                is_complete = false;
                continue;
            }
            log_faults_append(out, tails_describe(p));
        }
    return is_complete;
}

struct tail_news {
    struct errand errand;
    unsigned shard;
    struct log_faults tails;
};

static void tails_on_news(struct node *n, struct errand *e)
{
    struct tail_news *news = container_of(e, struct tail_news, errand);
    const struct log_faults before = inner(n)->tail_reports.of_shard[news->shard];

    inner(n)->tail_reports.of_shard[news->shard] = news->tails;
    if (!n->stopping && !log_faults_equal(&before, &news->tails))
        member_link_faults_changed(inner(n)->member, n->now);
    news->tails = before;
    errand_return(n, e);
}

static void tails_on_return(struct node *n, struct errand *e)
{
    struct tail_news *news = container_of(e, struct tail_news, errand);

    log_faults_release(&news->tails);
    free(news);
}

void node_tails_turn(struct node *n)
{
    struct tail_reports *t = &inner(n)->tail_reports;
    struct tail_news *news;

    if (n->stopping || !node_is_known(n) ||
        !(t->is_due || (t->retry_ms > 0 && t->retry_ms <= n->now.mono_ms)))
        return;
    news = must_zalloc(sizeof *news);
    news->errand = (struct errand){.run = tails_on_news, .back = tails_on_return};
    news->shard = n->o.shard;
    t->is_due = false;
    t->retry_ms = tails_gather(n, &news->tails) ? 0 : n->now.mono_ms + TAILS_RETRY_MS;
    t->has_reported = news->tails.count > 0;
    errand_send(n, 0, &news->errand);
}

void node_note_leader(struct node *n, const struct image_partition *ip)
{
    struct tail_reports *t = &inner(n)->tail_reports;

    if (ip->leader < 0 && ip->replica_count > 1)
        t->is_due = true;
    else if (t->has_reported && t->retry_ms == 0)
        t->retry_ms = n->now.mono_ms + TAILS_RETRY_MS;
}

void node_add_tails(void *node, struct log_faults *out)
{
    const struct node *n = node;

    for (unsigned shard = 0; shard < n->o.shards; shard++) {
        const struct log_faults *tails = &inner(n)->tail_reports.of_shard[shard];

        for (size_t i = 0; i < tails->count; i++)
            log_faults_append(out, tails->list[i]);
    }
    log_faults_sort(out);
}

void node_release_tails(struct node *n)
{
    struct tail_reports *t = &inner(n)->tail_reports;

    for (unsigned shard = 0; t->of_shard != NULL && shard < n->o.shards; shard++)
        log_faults_release(&t->of_shard[shard]);
    free(t->of_shard);
}
