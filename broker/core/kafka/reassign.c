/* SPDX-License-Identifier: Apache-2.0
 *
 * Other leaders and other replicas for partitions: ElectLeaders, and the reassignments
 * that are wanted (Alter) and under way (ListPartitionReassignments). */
#include "broker/core/kafka/kafka.h"

#include "broker/core/metadata/elect.h"
#include "broker/core/metadata/image.h"
#include "broker/core/shard/node_state.h"

#include <string.h>

/* ---- ElectLeaders --------------------------------------------------------------------
 */

enum { PREFERRED, UNCLEAN };

/* Outcomes come topic by topic: how many of one, from `at` on. */
static size_t run_of(const Leat__ElectLeadersResponse *in, size_t at)
{
    size_t end = at + 1;

    while (end < in->n_outcomes &&
           strcmp(in->outcomes[end]->topic, in->outcomes[at]->topic) == 0)
        end++;
    return end - at;
}

static void tell_elections(struct kafka_call *c, const Leat__ElectLeadersResponse *in,
                           struct kafka_elect_leaders_response *out)
{
    out->topics = KAFKA_ANSWER(elect_leaders_topic_result, c, in->n_outcomes);
    for (size_t i = 0, run; i < in->n_outcomes; i += run) {
        struct kafka_elect_leaders_topic_result *topic = &out->topics[out->n_topics++];

        run = run_of(in, i);
        topic->name = in->outcomes[i]->topic;
        topic->partitions = KAFKA_ANSWER(elect_leaders_partition_result, c, run);
        for (; topic->n_partitions < run; topic->n_partitions++) {
            const Leat__PartitionOutcome *from = in->outcomes[i + topic->n_partitions];

            topic->partitions[topic->n_partitions] =
                (struct kafka_elect_leaders_partition_result){
                    from->partition, kafka_error(from->error),
                    from->error ? from->error_message : NULL};
        }
    }
}

/* The error for each partition of the request, too: version 0 has no other place for it.
 * Only the first row has the message, which is far larger than a row of the request. */
static void refuse_elections(struct kafka_call *c, int16_t error, const char *message,
                             struct kafka_elect_leaders_response *out)
{
    const struct kafka_elect_leaders_request *in = KAFKA_BODY(elect_leaders_request, c);

    out->error = error;
    out->topics = KAFKA_ANSWER(elect_leaders_topic_result, c, in->n_topics);
    for (; out->n_topics < in->n_topics; out->n_topics++) {
        const struct kafka_elect_leaders_topic *from = &in->topics[out->n_topics];
        struct kafka_elect_leaders_topic_result *to = &out->topics[out->n_topics];

        to->name = from->name;
        to->partitions =
            KAFKA_ANSWER(elect_leaders_partition_result, c, from->n_partitions);
        for (; to->n_partitions < from->n_partitions; to->n_partitions++) {
            to->partitions[to->n_partitions] =
                (struct kafka_elect_leaders_partition_result){
                    from->partitions[to->n_partitions], error, message};
            message = NULL;
        }
    }
}

static void on_elected(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_elect_leaders_response *out = KAFKA_ANSWER(elect_leaders_response, c, 1);
    const char *message = NULL;
    const int16_t error = kafka_change_error(a, &message);

    if (error)
        refuse_elections(c, error, message, out);
    else
        tell_elections(c, KAFKA_TOLD(Leat__ElectLeadersResponse, a), out);
    kafka_answer(c, out);
}

KAFKA_HANDLER(elect_leaders)
{
    const struct kafka_elect_leaders_request *in = KAFKA_BODY(elect_leaders_request, c);
    struct kafka_elect_leaders_response *out = KAFKA_ANSWER(elect_leaders_response, c, 1);
    Leat__ElectLeadersRequest *q =
        KAFKA_NATIVE(Leat__ElectLeadersRequest, leat__elect_leaders_request, c);

    if (in->election_type != PREFERRED && in->election_type != UNCLEAN)
        refuse_elections(c, STATUS_INVALID_REQUEST,
                         "the election type must be 0 (preferred) or 1 (unclean)", out);
    /* Null is all topics, as an empty list is to us; an empty one is none. */
    if (out->error || (in->n_topics == 0 && !in->topics_is_null)) {
        kafka_answer(c, out);
        return;
    }
    q->kind = in->election_type == UNCLEAN ? LEAT__ELECT_LEADERS_REQUEST__KIND__UNCLEAN
                                           : LEAT__ELECT_LEADERS_REQUEST__KIND__PREFERRED;
    q->names_failures = true;
    q->topics =
        KAFKA_NATIVES(Leat__TopicPartitions, leat__topic_partitions, c, in->n_topics);
    for (; q->n_topics < in->n_topics; q->n_topics++) {
        Leat__TopicPartitions *topic = q->topics[q->n_topics];

        topic->topic = (char *)(uintptr_t)in->topics[q->n_topics].name;
        topic->partitions = in->topics[q->n_topics].partitions;
        topic->n_partitions = in->topics[q->n_topics].n_partitions;
    }
    kafka_ask(c, RPC_ELECT_LEADERS, &q->base, on_elected);
}

/* ---- AlterPartitionReassignments -----------------------------------------------------
 */

/* Rows that have an error already were not sent to the controller. A refusal of the whole
 * request replaces that error, so that an unauthorized client learns nothing from it. */
static void on_moved(struct kafka_call *c, struct kafka_ask *a)
{
    struct kafka_alter_partition_reassignments_response *out = c->work;
    size_t sent = 0;

    out->error = kafka_change_error(a, &out->error_message);
    for (size_t t = 0; t < out->n_topics; t++)
        for (size_t i = 0; i < out->topics[t].n_partitions; i++) {
            struct kafka_reassign_partition_result *row = &out->topics[t].partitions[i];

            if (out->error) {
                row->error = out->error;
                row->error_message = NULL;
            } else if (!row->error) {
                const Leat__PartitionOutcome *in =
                    KAFKA_TOLD(Leat__MovePartitionsResponse, a)->outcomes[sent++];

                row->error = kafka_error(in->error);
                row->error_message = in->error ? in->error_message : NULL;
            }
        }
    kafka_answer(c, out);
}

/* For a move that must not change the replication factor. This broker's metadata may lag,
 * so the move carries the replicas that were counted, and the controller refuses it if
 * they have changed. */
static void reassign_keep_replication_factor(struct kafka_call *c,
                                             Leat__PartitionMove *move,
                                             struct kafka_reassign_partition_result *row)
{
    const struct topic *topic = image_topic(c->node->image, bytes_of(move->topic));
    int32_t replicas[PARTITION_REPLICAS_MAX];
    size_t count;

    if (topic == NULL || move->partition < 0 ||
        move->partition >= topic->partition_count) {
        row->error = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
        row->error_message = "there is no such partition";
        return;
    }
    count = reassign_target(&topic->partitions[move->partition], replicas);
    if (count != move->n_replicas) {
        row->error = STATUS_INVALID_REPLICATION_FACTOR;
        row->error_message =
            "the move changes the replication factor, which the request disallows";
        return;
    }
    move->expected_replicas = memcpy(kafka_alloc(c, count * sizeof *replicas), replicas,
                                     count * sizeof *replicas);
    move->n_expected_replicas = count;
}

/* Adds the topic's moves to `q`, and its rows to the response. */
static void reassign_add_topic(struct kafka_call *c,
                               const struct kafka_reassign_topic *topic,
                               Leat__MovePartitionsRequest *q,
                               struct kafka_reassign_topic_result *out)
{
    const bool allows_change = KAFKA_BODY(alter_partition_reassignments_request, c)
                                   ->allow_replication_factor_change;

    out->name = topic->name;
    out->n_partitions = topic->n_partitions;
    out->partitions = KAFKA_ANSWER(reassign_partition_result, c, topic->n_partitions);
    for (size_t i = 0; i < topic->n_partitions; i++) {
        const struct kafka_reassign_partition *p = &topic->partitions[i];
        Leat__PartitionMove *move = q->moves[q->n_moves];

        move->topic = (char *)(uintptr_t)topic->name;
        move->partition = out->partitions[i].partition = p->partition;
        move->replicas = p->replicas;
        move->n_replicas = p->n_replicas;
        move->cancel = p->replicas_is_null;
        if (!allows_change && !move->cancel)
            reassign_keep_replication_factor(c, move, &out->partitions[i]);
        if (!out->partitions[i].error)
            q->n_moves++;
    }
}

KAFKA_HANDLER(alter_partition_reassignments)
{
    const struct kafka_alter_partition_reassignments_request *in =
        KAFKA_BODY(alter_partition_reassignments_request, c);
    struct kafka_alter_partition_reassignments_response *out = c->work =
        KAFKA_ANSWER(alter_partition_reassignments_response, c, 1);
    Leat__MovePartitionsRequest *q =
        KAFKA_NATIVE(Leat__MovePartitionsRequest, leat__move_partitions_request, c);
    size_t count = 0;

    for (size_t t = 0; t < in->n_topics; t++)
        count += in->topics[t].n_partitions;
    q->moves = KAFKA_NATIVES(Leat__PartitionMove, leat__partition_move, c, count);
    out->allow_replication_factor_change = in->allow_replication_factor_change;
    out->topics = KAFKA_ANSWER(reassign_topic_result, c, in->n_topics);
    for (; out->n_topics < in->n_topics; out->n_topics++)
        reassign_add_topic(c, &in->topics[out->n_topics], q, &out->topics[out->n_topics]);
    /* Even without moves: the request has to be authorized. */
    kafka_ask(c, RPC_MOVE_PARTITIONS, &q->base, on_moved);
}

/* ---- ListPartitionReassignments ------------------------------------------------------
 */

/* `asked` names the partitions; NULL: all. */
static void tell_moving(struct kafka_call *c, const Leat__TopicInfo *in,
                        const struct kafka_list_reassignments_topic *asked,
                        struct kafka_list_partition_reassignments_response *out)
{
    const size_t count = asked != NULL ? asked->n_partitions : in->n_partitions;
    struct kafka_reassigning_topic *topic = &out->topics[out->n_topics];

    topic->name = in->name;
    topic->partitions = KAFKA_ANSWER(reassigning_partition, c, count);
    for (size_t i = 0; i < count; i++) {
        const int32_t number = asked != NULL ? asked->partitions[i] : (int32_t)i;
        const Leat__PartitionInfo *p;

        if (number < 0 || (size_t)number >= in->n_partitions)
            continue;
        p = in->partitions[number];
        if (p->n_adding + p->n_removing > 0)
            topic->partitions[topic->n_partitions++] =
                (struct kafka_reassigning_partition){
                    number,    p->n_replicas, p->replicas, p->n_adding,
                    p->adding, p->n_removing, p->removing};
    }
    out->n_topics += topic->n_partitions > 0;
}

/* Kafka repeats the requested partitions, without replicas. */
static void reassignments_refuse_list(struct kafka_call *c, int16_t error,
                                      const char *message)
{
    const struct kafka_list_partition_reassignments_request *q =
        KAFKA_BODY(list_partition_reassignments_request, c);
    struct kafka_list_partition_reassignments_response *out =
        KAFKA_ANSWER(list_partition_reassignments_response, c, 1);

    out->error = error;
    out->error_message = message;
    out->topics = KAFKA_ANSWER(reassigning_topic, c, q->n_topics);
    for (; out->n_topics < q->n_topics; out->n_topics++) {
        const struct kafka_list_reassignments_topic *from = &q->topics[out->n_topics];
        struct kafka_reassigning_topic *to = &out->topics[out->n_topics];

        to->name = from->name;
        to->partitions = KAFKA_ANSWER(reassigning_partition, c, from->n_partitions);
        for (; to->n_partitions < from->n_partitions; to->n_partitions++)
            to->partitions[to->n_partitions].partition =
                from->partitions[to->n_partitions];
    }
    kafka_answer(c, out);
}

static void on_listed(struct kafka_call *c, struct kafka_ask *a)
{
    const struct kafka_list_partition_reassignments_request *q =
        KAFKA_BODY(list_partition_reassignments_request, c);
    struct kafka_list_partition_reassignments_response *out =
        KAFKA_ANSWER(list_partition_reassignments_response, c, 1);
    const char *message = NULL;
    const int16_t error = kafka_change_error(a, &message);
    const Leat__MetadataResponse *in;

    if (error) {
        reassignments_refuse_list(c, error, message);
        return;
    }
    in = KAFKA_TOLD(Leat__MetadataResponse, a);
    out->topics = KAFKA_ANSWER(reassigning_topic, c, in->n_topics);
    for (size_t i = 0; i < in->n_topics; i++)
        tell_moving(c, in->topics[i], q->topics_is_null ? NULL : &q->topics[i], out);
    kafka_answer(c, out);
}

KAFKA_HANDLER(list_partition_reassignments)
{
    const struct kafka_list_partition_reassignments_request *in =
        KAFKA_BODY(list_partition_reassignments_request, c);
    Leat__MetadataRequest *q =
        KAFKA_NATIVE(Leat__MetadataRequest, leat__metadata_request, c);
    const int16_t refusal = kafka_may_cluster(c);

    if (refusal) {
        reassignments_refuse_list(c, refusal, status_text((enum status)refusal));
        return;
    }
    q->all_topics = in->topics_is_null;
    q->topics = kafka_alloc(c, in->n_topics * sizeof *q->topics);
    for (; q->n_topics < in->n_topics; q->n_topics++)
        q->topics[q->n_topics] = (char *)(uintptr_t)in->topics[q->n_topics].name;
    kafka_ask_freely(c, RPC_METADATA, &q->base, on_listed);
}
