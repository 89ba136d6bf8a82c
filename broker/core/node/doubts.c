/* SPDX-License-Identifier: Apache-2.0
 *
 * A broker whose recovery cut the newest write of a journal cannot tell whether that was
 * torn on its way, or had arrived, was acknowledged, and was damaged when the power went
 * (storage/FORMAT.md). Until all its replicas are in sync again, and if it takes several
 * processes, it says with each heartbeat where those logs end that it might be asked to
 * lead. After any other start it does the same: its volume may be an older copy, which
 * only the other replicas' logs can show. It does not wait for the partition to lose its
 * leader, because the election follows in the same change. */
#include "broker/core/node/inner.h"

#include "broker/core/cluster/member.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "storage/recovery/store_recover.h"

#include <stdlib.h>
#include <string.h>

static struct bytes key_of(const struct log_id *id)
{
    return (struct bytes){(const uint8_t *)id, sizeof *id};
}

enum status node_open_doubts(struct node *n)
{
    size_t count = 0;
    enum status st = STATUS_OK;

    map_init(&inner(n)->tail_of);
    inner(n)->is_torn = n->o.doubtful;
    inner(n)->doubtful = n->o.doubtful || n->o.bootstrap_count > 0;
    if (inner(n)->doubtful)
        st = store_tails(n->o.disk, &inner(n)->tails, &count);
    for (size_t i = 0; !st && i < count; i++)
        CHECK(map_put(&inner(n)->tail_of, key_of(&inner(n)->tails[i].id),
                      &inner(n)->tails[i]));
    return st;
}

void node_release_doubts(struct node *n)
{
    while (inner(n)->trusting)
        disk_poll(n->o.disk, true);
    map_release(&inner(n)->tail_of);
    free(inner(n)->tails);
    inner(n)->tails = NULL;
}

static void on_trusted(struct disk_op *op)
{
    container_of(op, struct inner, trust)->trusting = false;
}

/* If that fails, the next start doubts for nothing. */
static void trust(struct node *n)
{
    inner(n)->doubtful = false;
    if (!inner(n)->is_torn)
        return;
    inner(n)->trusting = true;
    inner(n)->trust =
        (struct disk_op){.kind = DISK_REMOVE, .path = STORE_DOUBT, .done = on_trusted};
    disk_submit(n->o.disk, &inner(n)->trust);
}

/* A log that recovery does not know may have lost its very first record. */
static struct log_fault doubt_about(const struct node *n, const struct uuid *topic,
                                    int32_t number)
{
    const struct log_id id = node_log_id(topic, number);
    const struct log_tail *tail = map_get(&inner(n)->tail_of, key_of(&id));

    return (struct log_fault){.topic_id = *topic,
                              .partition = number,
                              .doubtful = true,
                              .is_restart = !inner(n)->is_torn,
                              .last_epoch = tail != NULL ? tail->epoch : -1,
                              .end = tail != NULL ? tail->end : 0};
}

static int doubts_compare_topics(const void *a, const void *b)
{
    return memcmp((*(const struct topic *const *)a)->id.id,
                  (*(const struct topic *const *)b)->id.id, UUID_BYTES);
}

/* True if a replica of the topic is not in sync here. */
static bool doubts_add_topic(const struct node *n, const struct topic *topic,
                             struct log_faults *out)
{
    const int32_t self = n->o.node_id;
    const struct tally *tally = &n->image->tally;
    /* Partitions with a leader must not displace those without one from the heartbeat. */
    const bool has_room = tally->leaderless == 0 ||
                          (size_t)(tally->leaderless + tally->under_min_in_sync) <=
                              member_link_doubts_max();
    bool is_behind = false;

    for (int32_t number = 0; number < topic->partition_count; number++) {
        const struct image_partition *p = &topic->partitions[number];

        is_behind |= image_has(p->replicas, p->replica_count, self) &&
                     !image_has(p->in_sync, p->in_sync_count, self);
        if (!image_has(p->eligible, p->eligible_count, self) ||
            (!inner(n)->is_torn && p->replica_count == 1))
            continue;
        if (inner(n)->is_torn || p->leader < 0 || has_room)
            log_faults_add(out, doubt_about(n, &topic->id, number));
        else
            out->omits_doubts = true;
    }
    return is_behind;
}

/* In the list's own order, so that each entry is added at its end. */
static bool doubts_add_all(const struct node *n, struct log_faults *out)
{
    const size_t count = n->image->by_id.count;
    const struct topic **topics = must_alloc((count + 1) * sizeof(struct topic *));
    bool is_behind = false;

    for (size_t i = 0, at = 0; i < count; i++)
        topics[i] = map_next(&n->image->by_id, &at);
    qsort(topics, count, sizeof(struct topic *), doubts_compare_topics);
    for (size_t i = 0; i < count; i++)
        is_behind |= doubts_add_topic(n, topics[i], out);
    free(topics);
    return is_behind;
}

void node_add_doubts(struct node *n, struct log_faults *out)
{
    const struct tally *tally = &n->image->tally;

    if (!inner(n)->doubtful || !node_is_known(n))
        return;
    if (inner(n)->is_torn || tally->leaderless + tally->under_min_in_sync > 0
            ? !doubts_add_all(n, out)
            : tally_load(tally, n->o.node_id).out_of_sync == 0)
        trust(n);
}
