/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/send_throttle.h"

#include "broker/core/records/fetch.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/errand.h"
#include "proto/base/check.h"

enum { US_PER_MS = 1000, US_PER_S = 1000000, COUNT_MS = 1000, CREDIT_SLACK_MS = 100 };

static int64_t send_throttle_count_shards(const struct node *n)
{
    const struct topic *topic;
    uint64_t seen = UINT64_C(1) << n->o.shard; /* a bit for each shard */

    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        for (int32_t k = 0; k < topic->partition_count; k++) {
            const struct image_partition *p = &topic->partitions[k];

            if (p->adding_count > 0 && p->leader == n->o.node_id)
                seen |= UINT64_C(1) << node_shard_of(&topic->id, k, n->o.shards);
        }
    return __builtin_popcountll(seen);
}

/* Bytes per second for the whole broker; INT64_MAX: no limit. */
static int64_t send_throttle_rate(const struct node *n, const struct image_partition *p)
{
    const int64_t setting = config_number(n->o.config, CONFIG_LEADER_THROTTLE);
    const int64_t limit = setting > 0 ? setting : INT64_MAX;
    const int64_t adding = (int64_t)p->adding_count;

    CHECK(adding > 0);
    return p->move_rate > 0 && p->move_rate <= limit / adding ? p->move_rate * adding
                                                              : limit;
}

void send_throttle_admit(struct node *n, int32_t follower, struct fetch_part *part)
{
    struct send_throttle *t = &n->records->send_throttle;
    const int64_t now_us = n->now.mono_ms * US_PER_MS;
    const struct image_partition *p;
    int64_t rate, credit_us;
    double credit_bytes;

    part->is_throttled = false;
    part->send_rate = 0;
    if (n->image->tally.moving == 0 || part->status || part->diverges ||
        part->offset >= part->high_watermark)
        return;
    p = &image_topic_by_id(n->image, part->topic_id)->partitions[part->partition];
    if (!image_has(p->adding, p->adding_count, follower) ||
        image_has(p->in_sync, p->in_sync_count, follower))
        return;
    rate = send_throttle_rate(n, p);
    if (rate == INT64_MAX)
        return;
    if (t->shards == 0 || n->now.mono_ms >= t->count_ms) {
        t->shards = send_throttle_count_shards(n);
        t->count_ms = n->now.mono_ms + COUNT_MS;
    }
    part->send_rate = rate > t->shards ? rate / t->shards : 1;
    credit_us =
        (config_number(n->o.config, CONFIG_REPLICA_FETCH_WAIT) + CREDIT_SLACK_MS) *
        US_PER_MS;
    if (t->paid_us < now_us - credit_us)
        t->paid_us = now_us - credit_us;
    /* A higher rate takes effect at once, and a slow move does not delay a faster one. */
    if (t->paid_us > now_us && part->send_rate > t->rate) {
        t->paid_us = now_us + (int64_t)((double)(t->paid_us - now_us) * (double)t->rate /
                                        (double)part->send_rate);
        t->rate = part->send_rate;
    }
    part->is_throttled = t->paid_us > now_us;
    credit_bytes =
        (double)(now_us - t->paid_us) * (double)part->send_rate / (double)US_PER_S;
    if (!part->is_throttled && credit_bytes < (double)part->bytes_max)
        part->bytes_max = (size_t)credit_bytes + 1; /* the first batch is read whole */
}

void send_throttle_charge(struct node *n, struct fetch_part *part)
{
    struct send_throttle *t = &n->records->send_throttle;

    if (part->send_rate == 0)
        return;
    t->paid_us +=
        (int64_t)(part->read.bytes - part->send_charged) * US_PER_S / part->send_rate;
    part->send_charged = part->read.bytes;
    t->rate = part->send_rate;
}
