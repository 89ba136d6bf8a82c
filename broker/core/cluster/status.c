/* SPDX-License-Identifier: Apache-2.0
 *
 * How the cluster is: for operators who ask, and for the metrics page. */
#include "broker/core/cluster/controller_inner.h"
#include "broker/core/cluster/findings.h"
#include "broker/core/quorum/contact.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/shard/node_state.h"
#include "proto/base/memory.h"

#include <string.h>

static bool anybody_could_lead(const struct elect_rules *r, const int32_t *set,
                               size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (image_is_active(r->image, set[i]) &&
            !image_has(r->faulty, r->faulty_count, set[i]))
            return true;
    return false;
}

static bool is_offline(const struct controller *c, const struct topic *topic,
                       const struct image_partition *p)
{
    struct elect_rules r;

    if (p->leader >= 0)
        return false;
    r = controller_elect_rules(c, topic, p);
    return !anybody_could_lead(&r, p->in_sync, p->in_sync_count) &&
           !anybody_could_lead(&r, p->eligible, p->eligible_count);
}

/* Of those without a leader; seldom are there any. */
static uint64_t count_offline(const struct controller *c)
{
    const struct topic *topic;
    uint64_t offline = 0;

    for (size_t i = 0; c->o.image->tally.leaderless > 0 &&
                       (topic = map_next(&c->o.image->by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++)
            offline += is_offline(c, topic, &topic->partitions[n]);
    return offline;
}

/* Without `is_reporting` all are 0. */
static void status_set_gauges(const struct controller *c, bool is_reporting)
{
    static const struct tally nothing;
    const struct tally *t = is_reporting ? &c->o.image->tally : &nothing;
    uint64_t active = 0, fenced = 0;
    struct metrics *m = c->o.metrics;

    for (size_t i = 0; is_reporting && i < c->o.image->broker_count; i++) {
        const struct image_broker *b = &c->o.image->brokers[i];
        const bool is_unreachable = c->o.is_unreachable(c->o.ctx, b->node_id);

        active += b->state == BROKER_ACTIVE && !is_unreachable;
        fenced += b->state == BROKER_FENCED || is_unreachable;
    }
    metric_set(m, METRIC_BROKERS_ACTIVE, active);
    metric_set(m, METRIC_BROKERS_FENCED, fenced);
    metric_set(m, METRIC_LEADERLESS, (uint64_t)t->leaderless);
    metric_set(m, METRIC_OFFLINE, is_reporting ? count_offline(c) : 0);
    metric_set(m, METRIC_UNDER_REPLICATED, (uint64_t)t->under_replicated);
    metric_set(m, METRIC_UNDER_MIN_IN_SYNC, (uint64_t)t->under_min_in_sync);
    metric_set(m, METRIC_MOVING, (uint64_t)t->moving);
}

void controller_gauges(const struct controller *c)
{
    status_set_gauges(c, c->active);
}

void controller_gauges_without_quorum(const struct controller *c)
{
    status_set_gauges(c, true);
}

static void count_homeless(const struct image *image, Leat__DescribeClusterResponse *a)
{
    const struct topic *topic;

    for (size_t i = 0; (topic = map_next(&image->by_name, &i));)
        for (int32_t n = 0; n < topic->partition_count; n++) {
            const struct image_partition *p = &topic->partitions[n];

            if (!partition_has_no_drain_target(image, p))
                continue;
            for (size_t b = 0; b < a->n_brokers; b++)
                a->brokers[b]->homeless +=
                    image_has(p->replicas, p->replica_count, a->brokers[b]->node_id);
        }
}

void session_hear_problems(struct session *s, const Leat__Problems *problems)
{
    if (problems == NULL)
        return;
    s->problems_bytes = protobuf_c_message_get_packed_size(&problems->base);
    s->problems = must_alloc(s->problems_bytes + 1);
    protobuf_c_message_pack(&problems->base, s->problems);
}

/* This broker's own are known without a heartbeat. False: the arena is at its limit. */
static bool status_add_problems(const struct controller *c, const struct session *s,
                                struct arena *arena, Leat__BrokerStatus *out)
{
    ProtobufCMessage *m;

    if (out->node_id == c->o.node_id) {
        out->problems = c->o.problems(c->o.ctx, arena);
        return out->problems != NULL;
    }
    if (s == NULL || s->problems == NULL)
        return true;
    if (rpc_unpack(&leat__problems__descriptor,
                   (struct bytes){s->problems, s->problems_bytes}, arena, &m))
        return false;
    out->problems = (Leat__Problems *)(void *)m;
    return true;
}

static bool describe(const struct controller *c, struct request *r,
                     const struct image_broker *b, Leat__BrokerStatus *out)
{
    static const char *const states[] = {
        [BROKER_FENCED] = "fenced",
        [BROKER_ACTIVE] = "active",
        [BROKER_STOPPING] = "stopping",
    };
    const struct session *s = controller_find_session(c, b->node_id);
    const struct broker_load load = tally_load(&c->o.image->tally, b->node_id);

    out->node_id = b->node_id;
    out->host = answer_text(r, b->at.host);
    out->port = b->at.port;
    out->rack = answer_text(r, b->rack);
    out->state = answer_constant(b->state == BROKER_ACTIVE &&
                                         c->o.is_unreachable(c->o.ctx, b->node_id)
                                     ? "unreachable"
                                     : states[b->state]);
    out->draining = b->draining;
    out->broker_epoch = b->epoch;
    out->silent_ms = s == NULL                    ? -1
                     : b->node_id == c->o.node_id ? 0
                     : !s->told                   ? -1
                                                  : c->now.mono_ms - s->heard_ms;
    out->applied_offset = s ? s->applied : -1;
    out->faulty = s ? s->faults.count : 0;
    out->software_version = answer_text(r, b->version);
    out->voter = quorum_counts_vote_of(c->o.quorum, b->node_id, b->directory);
    out->replicas = (uint64_t)load.replicas;
    out->leaders = (uint64_t)load.leaders;
    out->out_of_sync = (uint64_t)load.out_of_sync;
    return out->host != NULL && out->rack != NULL && out->software_version != NULL &&
           status_add_problems(c, s, &r->arena, out);
}

/* False: the arena is at its limit. */
static bool status_add_cluster_problems(const struct controller *c, struct request *r,
                                        Leat__DescribeClusterResponse *a)
{
    a->node_id = c->o.node_id;
    a->cluster_problems = c->o.cluster_problems(
        c->o.ctx, REQUEST_AS(Leat__DescribeClusterRequest, r), &r->arena);
    return a->cluster_problems != NULL;
}

static void status_answer_local(const struct controller *c, struct request *r,
                                Leat__DescribeClusterResponse *a)
{
    a->local_problems = c->o.problems(c->o.ctx, &r->arena);
    if (a->local_problems == NULL)
        request_refuse_memory(r);
    else
        request_answer(r, &a->base);
}

void handle_describe_cluster(struct controller *c, struct request *r)
{
    const struct image *image = c->o.image;
    Leat__DescribeClusterResponse *a =
        ANSWER_NEW(Leat__DescribeClusterResponse, leat__describe_cluster_response, r);
    const struct tally *t = &image->tally;
    struct endpoint at;

    if (a != NULL)
        a->brokers =
            ANSWER_ARRAY(Leat__BrokerStatus, leat__broker_status, r, image->broker_count);
    if (a == NULL || a->brokers == NULL ||
        !answer_id(r, &r->node->o.cluster_id, &a->cluster_id) ||
        !status_add_cluster_problems(c, r, a)) {
        request_refuse_memory(r);
        return;
    }
    if (REQUEST_AS(Leat__DescribeClusterRequest, r)->local) {
        status_answer_local(c, r, a);
        return;
    }
    a->controller_id =
        (lease_has_joined(r->node)
             ? !lease_must_redirect(r->node)
             : quorum_has_contact(c->o.quorum, r->node->now, controller_session_ms(c)))
            ? quorum_leader(c->o.quorum, &at)
            : -1;
    a->controller_epoch = quorum_epoch(c->o.quorum);
    for (size_t i = 0; i < image->broker_count; i++)
        if (!describe(c, r, &image->brokers[i], a->brokers[a->n_brokers++])) {
            request_refuse_memory(r);
            return;
        }
    a->topics = image_topic_count(image);
    count_homeless(image, a);
    a->partitions = (uint64_t)t->partitions;
    a->leaderless = (uint64_t)t->leaderless;
    a->offline = count_offline(c);
    a->under_replicated = (uint64_t)t->under_replicated;
    a->under_min_in_sync = (uint64_t)t->under_min_in_sync;
    a->moving = (uint64_t)t->moving;
    a->metadata_offset = image->applied;
    a->level = node_level(r->node);
    if (!controller_tell_levels(c, r, a)) {
        request_refuse_memory(r);
        return;
    }
    request_answer(r, &a->base);
}
