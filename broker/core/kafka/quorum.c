/* SPDX-License-Identifier: Apache-2.0
 *
 * DescribeQuorum: how the controllers keep up with the metadata log, which Kafka's tools
 * know as a topic with one partition. */
#include "broker/core/kafka/kafka.h"
#include "broker/core/shard/node_state.h"

#include <string.h>

static const char metadata_topic[] = "__cluster_metadata";

/* Its clock is this broker's. Who lacks something was up to date at a time that nobody
 * has kept. */
static struct kafka_quorum_replica tell_member(const struct kafka_call *c,
                                               const Leat__DescribeQuorumResponse *in,
                                               const Leat__QuorumMember *m)
{
    const int64_t now = c->node->now.wall_ms;
    const bool leads = m->node_id == in->leader_id;
    const int64_t heard = m->silent_ms < 0 ? -1 : now - m->silent_ms;

    return (struct kafka_quorum_replica){.node_id = m->node_id,
                                         .log_end = m->log_end,
                                         .last_fetch_ms = leads ? now : heard,
                                         .last_caught_up_ms = leads ? now
                                                              : m->log_end >= in->log_end
                                                                  ? heard
                                                                  : -1};
}

static void tell_partition(struct kafka_call *c, const Leat__DescribeQuorumResponse *in,
                           struct kafka_quorum_partition *out)
{
    out->leader_id = in->leader_id;
    out->leader_epoch = in->epoch;
    out->high_watermark = in->high_watermark;
    out->voters = KAFKA_ANSWER(quorum_replica, c, in->n_members);
    out->observers = KAFKA_ANSWER(quorum_replica, c, in->n_members);
    for (size_t i = 0; i < in->n_members; i++) {
        struct kafka_quorum_replica r = tell_member(c, in, in->members[i]);

        if (in->members[i]->directory_id.len == UUID_BYTES)
            memcpy(r.directory_id.id, in->members[i]->directory_id.data, UUID_BYTES);
        if (in->members[i]->voter)
            out->voters[out->n_voters++] = r;
        else
            out->observers[out->n_observers++] = r;
    }
}

/* The voters' addresses. The listener that brokers use has no name of its own; it is
 * called PLAINTEXT, as in DescribeConfigs. */
static void quorum_add_nodes(struct kafka_call *c, const Leat__DescribeQuorumResponse *in,
                             struct kafka_describe_quorum_response *out)
{
    out->nodes = KAFKA_ANSWER(quorum_node, c, in->n_members);
    for (size_t i = 0; i < in->n_members; i++) {
        const Leat__QuorumMember *m = in->members[i];
        struct kafka_quorum_listener *listener;

        if (!m->voter)
            continue;
        listener = KAFKA_ANSWER(quorum_listener, c, 1);
        *listener =
            (struct kafka_quorum_listener){"PLAINTEXT", m->host, (int16_t)m->port};
        out->nodes[out->n_nodes++] = (struct kafka_quorum_node){m->node_id, 1, listener};
    }
}

static void on_described(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_describe_quorum_request *q =
        KAFKA_BODY(describe_quorum_request, c);
    struct kafka_describe_quorum_response *out =
        KAFKA_ANSWER(describe_quorum_response, c, 1);

    out->error = kafka_error(a->request.status);
    out->error_message = kafka_refusal_message(a);
    out->topics = KAFKA_ANSWER(quorum_topic, c, q->n_topics);
    for (; !out->error && out->n_topics < q->n_topics; out->n_topics++) {
        const struct kafka_describe_quorum_topic *from = &q->topics[out->n_topics];
        struct kafka_quorum_topic *to = &out->topics[out->n_topics];

        to->name = from->name;
        to->partitions = KAFKA_ANSWER(quorum_partition, c, from->n_partitions);
        for (; to->n_partitions < from->n_partitions; to->n_partitions++) {
            struct kafka_quorum_partition *p = &to->partitions[to->n_partitions];

            p->partition = from->partitions[to->n_partitions].partition;
            if (p->partition != 0 || strcmp(from->name, metadata_topic) != 0) {
                p->error = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
                p->error_message = "the metadata log is __cluster_metadata/0";
            } else if (to->n_partitions == 0 && out->n_topics == 0) {
                tell_partition(c, KAFKA_TOLD(Leat__DescribeQuorumResponse, a), p);
                quorum_add_nodes(c, KAFKA_TOLD(Leat__DescribeQuorumResponse, a), out);
            } else {
                p->error = STATUS_INVALID_REQUEST;
                p->error_message = "the metadata log must be the request's first entry";
            }
        }
    }
    kafka_answer(c, out);
}

KAFKA_HANDLER(describe_quorum)
{
    Leat__DescribeQuorumRequest *q =
        KAFKA_NATIVE(Leat__DescribeQuorumRequest, leat__describe_quorum_request, c);

    kafka_ask(c, RPC_DESCRIBE_QUORUM, &q->base, on_described);
}
