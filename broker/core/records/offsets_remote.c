/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/offsets_remote.h"

#include "broker/core/metadata/image.h"
#include "broker/core/records/records_inner.h"
#include "broker/core/shard/router.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>

enum { ASK_MS = 5000, ANSWER_BYTES = 64 * 1024 };

struct remote {
    struct route route;
    struct node *node;
    struct offset_query *query;
    struct offset_question *question;
    void (*end)(struct node *n, struct offset_query *q);
};

static enum status read_answer(const struct route *route, struct arena *arena,
                               struct offset_question *q)
{
    const Leat__ListOffsetsResponse *a;
    const Leat__ListOffsetsResult *result;
    ProtobufCMessage *m;
    const char *message;

    if (route_result(route, arena, &m, &message))
        return route->call.status ? STATUS_LEADER_NOT_AVAILABLE : STATUS_UNKNOWN;
    a = (const Leat__ListOffsetsResponse *)(const void *)m;
    if (a->n_topics != 1 || a->topics[0]->n_partitions != 1)
        return STATUS_UNKNOWN;
    result = a->topics[0]->partitions[0];
    q->offset = result->offset;
    q->found_timestamp_ms = result->timestamp_ms;
    q->leader_epoch = result->leader_epoch;
    q->previous_epoch = result->previous_epoch;
    q->log_start = result->log_start;
    q->high_watermark = result->high_watermark;
    return (enum status)result->error;
}

static void on_answer(struct route *route)
{
    struct remote *r = container_of(route, struct remote, route);
    struct offset_question *q = r->question;
    struct arena arena;

    arena_init(&arena, ANSWER_BYTES);
    q->status = read_answer(route, &arena, q);
    arena_release(&arena);
    r->end(r->node, r->query);
    free(r);
}

void offset_ask_leader(struct node *n, struct offset_query *q,
                       struct offset_question *question,
                       void (*end)(struct node *n, struct offset_query *q))
{
    Leat__ListOffsetsRequest header = LEAT__LIST_OFFSETS_REQUEST__INIT;
    Leat__ListOffsetsTopic topic = LEAT__LIST_OFFSETS_TOPIC__INIT;
    Leat__ListOffsetsTopic *topics[] = {&topic};
    Leat__ListOffsetsPartition partition = LEAT__LIST_OFFSETS_PARTITION__INIT;
    Leat__ListOffsetsPartition *partitions[] = {&partition};
    const struct topic *t = image_topic_by_id(n->image, question->topic_id);
    const int32_t leader = route_leader_of(n, t, question->partition);
    struct remote *r;

    if (t == NULL || leader == n->o.node_id) {
        question->status = STATUS_LEADER_NOT_AVAILABLE;
        end(n, q);
        return;
    }
    partition.partition = question->partition;
    partition.timestamp_ms = question->timestamp_ms;
    partition.at_most = question->at_most;
    topic.name = (char *)(uintptr_t)t->name; /* packed inside this call */
    topic.partitions = partitions;
    topic.n_partitions = 1;
    header.topics = topics;
    header.n_topics = 1;
    header.read_committed = q->read_committed;
    header.after_last_record = q->after_last_record;
    r = must_zalloc(sizeof *r);
    r->node = n;
    r->query = q;
    r->question = question;
    r->end = end;
    r->route = (struct route){.role = ROUTE_LEADER,
                              .to = leader,
                              .api = RPC_LIST_OFFSETS,
                              .header = &header.base,
                              .timeout_ms = ASK_MS,
                              .done = on_answer};
    route_send(n, &r->route);
}
