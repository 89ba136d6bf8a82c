/* SPDX-License-Identifier: Apache-2.0
 *
 * Each shard fills in what it leads. Then, for a client, the other brokers are asked for
 * what they lead; unless it wants to know what lies here, whoever leads it. */
#include "broker/core/api/api.h"
#include "broker/core/group/coordinator.h"
#include "broker/core/metadata/image.h"
#include "broker/core/records/leader.h"
#include "broker/core/records/partition.h"
#include "broker/core/records/records.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/permit.h"
#include "broker/core/shard/tour.h"
#include "broker/core/shard/router.h"
#include "proto/base/map.h"
#include "storage/store/store.h"

#include "broker/core/group/offsets/requests.h"
#include "proto/base/check.h"
#include "storage/segment/transactions.h"

#include <string.h>

enum { ASK_MS = 2000 };

struct survey;

struct survey_call {
    struct route route;
    struct survey *survey;
};

struct survey {
    struct tour tour;
    struct request *request;
    struct uuid *ids;          /* per topic of the answer; zero: it has an error */
    struct survey_call *calls; /* per broker */
    size_t call_count, calls_away;
    Leat__DescribeLogsResponse answer;
};

/* 0 while one of them has not asked yet. */
static int64_t copied(const struct node *n, const struct partition *p)
{
    const struct topic *topic = image_topic_by_id(n->image, p->topic_id);
    const struct image_partition *ip = &topic->partitions[p->number];
    int64_t least = p->leader != NULL && ip->adding_count > 0 ? log_end(p->log) : 0;

    for (size_t i = 0; least > 0 && i < ip->adding_count; i++) {
        int64_t end = leader_replica_end(p->leader, ip->adding[i]);

        if (end < least)
            least = end > 0 ? end : 0;
    }
    return least;
}

/* What 'leat cluster upgrade' would delete of this replica: records that the release
 * before never let expire. */
static uint64_t upgrade_deletes(const struct node *n, const struct partition *p)
{
    bool deletes = false;

    for (int level = node_level(n) + 1; level <= LEVEL_NEWEST; level++)
        deletes |= level_row(level)->deletes_overdue;
    if (!deletes || p->log == NULL)
        return 0;
    return uuid_equal(p->topic_id, groups_topic_id)
               ? coordinator_overdue_bytes(n->coordinators[p->number])
               : log_overdue_bytes(p->log, n->now.wall_ms);
}

static void describe(const struct node *n, const struct partition *p, bool local,
                     Leat__LogInfo *out)
{
    out->error = !local           ? partition_ready(p)
                 : p->log == NULL ? STATUS_STORAGE_FAILED
                                  : STATUS_OK;
    if (out->error)
        return;
    out->log_start = log_start(p->log);
    out->high_watermark = p->high_watermark;
    out->log_end = log_end(p->log);
    out->bytes = log_bytes(p->log);
    out->segments = log_segment_count(p->log);
    out->leader_epoch = p->leader_epoch;
    out->last_append_ms = log_last_append_ms(p->log);
    out->copied = copied(n, p);
    out->upgrade_deletes = upgrade_deletes(n, p);
    out->unstable = p->high_watermark - partition_stable_end(p);
    if (transactions_open_count(log_transactions(p->log)) > 0)
        out->blocking_producer =
            transactions_next_open(log_transactions(p->log), NULL)->producer_id;
}

static void visit(struct node *n, struct tour *tour)
{
    struct survey *s = container_of(tour, struct survey, tour);
    const Leat__DescribeLogsRequest *q =
        REQUEST_AS(Leat__DescribeLogsRequest, s->request);

    for (size_t t = 0; t < s->answer.n_topics; t++) {
        Leat__LogTopic *topic = s->answer.topics[t];

        for (size_t i = 0; i < topic->n_partitions; i++) {
            const struct partition *p = node_partition(n, s->ids[t], (int32_t)i);

            if (p != NULL)
                describe(n, p, q->local, topic->partitions[i]);
        }
    }
}

/* ---- other brokers -------------------------------------------------------------------
 */

/* A replaced leader answers too, until it has learned of its successor. */
static void merge_topic(Leat__LogTopic *to, const Leat__LogTopic *from)
{
    for (size_t i = 0; i < from->n_partitions && i < to->n_partitions; i++)
        if (!from->partitions[i]->error &&
            from->partitions[i]->leader_epoch >= to->partitions[i]->leader_epoch)
            *to->partitions[i] = *from->partitions[i];
}

static Leat__LogTopic *find(const struct survey *s, const char *name, size_t hint)
{
    if (hint < s->answer.n_topics && !strcmp(s->answer.topics[hint]->name, name))
        return s->answer.topics[hint];
    for (size_t i = 0; i < s->answer.n_topics; i++)
        if (!strcmp(s->answer.topics[i]->name, name))
            return s->answer.topics[i];
    return NULL;
}

static void on_answer(struct route *route)
{
    struct survey *s = container_of(route, struct survey_call, route)->survey;
    const char *message;
    ProtobufCMessage *m;

    if (!route_result(route, &s->request->arena, &m, &message)) {
        const Leat__DescribeLogsResponse *a = (const void *)m;

        for (size_t i = 0; i < a->n_topics; i++) {
            Leat__LogTopic *to = find(s, a->topics[i]->name, i);

            if (to != NULL)
                merge_topic(to, a->topics[i]);
        }
    }
    if (--s->calls_away == 0)
        request_answer(s->request, &s->answer.base);
}

static void ask_others(struct node *n, struct survey *s)
{
    size_t count = 0;

    s->calls_away = 1;
    for (size_t i = 0; i < n->image->broker_count; i++) {
        const struct image_broker *b = &n->image->brokers[i];
        struct survey_call *sc = &s->calls[count];

        if (b->state == BROKER_FENCED || b->node_id == n->o.node_id ||
            count == s->call_count)
            continue;
        count++;
        s->calls_away++;
        sc->survey = s;
        sc->route = (struct route){.to = b->node_id,
                                   .api = RPC_DESCRIBE_LOGS,
                                   .header = s->request->header,
                                   .timeout_ms = ASK_MS,
                                   .done = on_answer};
        route_send(n, &sc->route);
    }
    if (--s->calls_away == 0)
        request_answer(s->request, &s->answer.base);
}

static void on_visited(struct node *n, struct tour *tour)
{
    struct store_stats stats;
    struct survey *s = container_of(tour, struct survey, tour);

    store_stats(n->store, &stats);
    s->answer.disk_bytes = stats.disk_bytes;
    s->answer.free_bytes = stats.disk_bytes > 0 ? stats.free_bytes : 0;
    ask_others(n, s);
}

static bool add_topic(struct survey *s, const struct topic *topic)
{
    struct request *r = s->request;
    Leat__LogTopic *out = s->answer.topics[s->answer.n_topics];
    size_t count = (size_t)topic->partition_count;

    out->name = answer_text(r, topic->name);
    out->partitions = ANSWER_ARRAY(Leat__LogInfo, leat__log_info, r, count);
    if (out->name == NULL || out->partitions == NULL)
        return false;
    out->n_partitions = count;
    s->ids[s->answer.n_topics++] = topic->id;
    for (size_t i = 0; i < count; i++) {
        out->partitions[i]->partition = (int32_t)i;
        out->partitions[i]->error = STATUS_LEADER_NOT_AVAILABLE;
    }
    return true;
}

static bool add_all(struct node *n, struct survey *s, bool internal)
{
    struct topic *topic;

    for (size_t i = 0; (topic = map_next(&n->image->by_name, &i));)
        if ((internal || !topic_is_internal(topic)) &&
            permit_shows(s->request, ACL_TOPIC, bytes_of(topic->name)) &&
            !add_topic(s, topic))
            return false;
    return true;
}

static bool add_named(struct node *n, struct survey *s,
                      const Leat__DescribeLogsRequest *q)
{
    for (size_t i = 0; i < q->n_topics; i++) {
        struct topic *topic = NULL;
        const enum status found = permit_topic(
            s->request, n->image, bytes_of(q->topics[i]), (struct bytes){0}, &topic);

        if (found) {
            Leat__LogTopic *out = s->answer.topics[s->answer.n_topics++];

            out->name = q->topics[i];
            out->error = found;
        } else if (!add_topic(s, topic)) {
            return false;
        }
    }
    return true;
}

static struct survey *survey_of(struct node *n, struct request *r)
{
    const Leat__DescribeLogsRequest *q = REQUEST_AS(Leat__DescribeLogsRequest, r);
    size_t count = q->n_topics > 0 ? q->n_topics : n->image->by_name.count;
    struct survey *s = request_alloc(r, sizeof *s);

    if (s == NULL)
        return NULL;
    leat__describe_logs_response__init(&s->answer);
    s->request = r;
    s->ids = request_alloc(r, count * sizeof *s->ids + 1);
    s->call_count = r->peer < 0 && !q->local ? n->image->broker_count : 0;
    s->calls = request_alloc(r, s->call_count * sizeof *s->calls + 1);
    s->answer.topics = ANSWER_ARRAY(Leat__LogTopic, leat__log_topic, r, count);
    if (s->ids == NULL || s->calls == NULL || s->answer.topics == NULL)
        return NULL;
    return (q->n_topics > 0 ? add_named(n, s, q) : add_all(n, s, q->include_internal))
               ? s
               : NULL;
}

void handle_describe_logs(struct node *n, struct request *r)
{
    struct survey *s = survey_of(n, r);

    if (s != NULL)
        s->tour = (struct tour){.visit = visit, .done = on_visited};
    if (s == NULL || !tour_start(n, r, &s->tour))
        request_refuse_memory(r);
}
