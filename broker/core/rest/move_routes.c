/* SPDX-License-Identifier: Apache-2.0
 *
 * Partitions that move between brokers: list, start, cancel; and preferred elections. */
#include "broker/core/balance/balance_plan.h"
#include "broker/core/metadata/image.h"
#include "broker/core/rest/document.h"
#include "broker/core/shard/permit.h"

enum { MOVES_MAX = 500, MOVE_RATE_DEFAULT = 50 << 20 };

/* ---- list ---- */

static bool move_is_running(const struct image_partition *p)
{
    return p->adding_count + p->removing_count > 0;
}

/* Estimated from the share of the records that the slowest new replica lacks. */
static int64_t move_bytes_left(const Leat__LogInfo *log)
{
    const int64_t all = log->log_end - log->log_start;
    const int64_t left =
        log->log_end - (log->copied > log->log_start ? log->copied : log->log_start);

    return left > 0 && all > 0
               ? (int64_t)((double)log->bytes * (double)left / (double)all)
               : 0;
}

static void move_put(struct writer *out, const struct topic *topic, int32_t number,
                     const Leat__LogInfo *log)
{
    const struct image_partition *p = &topic->partitions[number];

    json_put_open(out, NULL, '{');
    json_put_text(out, "topic", topic->name);
    json_put_number(out, "partition", number);
    json_put_numbers(out, "replicas", p->replicas, p->replica_count);
    json_put_numbers(out, "adding", p->adding, p->adding_count);
    json_put_numbers(out, "removing", p->removing, p->removing_count);
    json_put_number(out, "rate", p->move_rate);
    json_put_optional(out, "size_bytes", log->error ? -1 : (int64_t)log->bytes);
    json_put_optional(out, "bytes_left",
                      log->error            ? -1
                      : p->adding_count > 0 ? move_bytes_left(log)
                                            : 0);
    json_put_close(out, '}');
}

/* The metadata may have changed since the logs were asked for. */
static void moves_respond_list(struct rest_call *c, Leat__LogTopic *const *logs,
                               size_t count)
{
    json_put_open(&c->out, NULL, '{');
    json_put_open(&c->out, "moves", '[');
    for (size_t t = 0; t < count; t++) {
        const struct topic *topic =
            image_topic(c->gateway.node->image, bytes_of(logs[t]->name));

        for (int32_t i = 0; topic != NULL && i < topic->partition_count &&
                            (size_t)i < logs[t]->n_partitions;
             i++)
            if (move_is_running(&topic->partitions[i]))
                move_put(&c->out, topic, i, logs[t]->partitions[i]);
    }
    write_text(&c->out, "]}");
    rest_respond(c, 200);
}

static void moves_on_logs(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__DescribeLogsResponse *answer =
        GATEWAY_ANSWER(Leat__DescribeLogsResponse, s);

    if (!rest_step_failed(rest_of(g), s))
        moves_respond_list(rest_of(g), answer->topics, answer->n_topics);
}

static bool moves_shows_topic(const struct gateway_call *g, const struct topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (move_is_running(&topic->partitions[i]))
            return permit_operations(g->carrier, ACL_TOPIC, bytes_of(topic->name)) >>
                       ACL_DESCRIBE &
                   1;
    return false;
}

void rest_list_moves(struct rest_call *c)
{
    Leat__DescribeLogsRequest header = LEAT__DESCRIBE_LOGS_REQUEST__INIT;
    struct gateway_call *g = &c->gateway;
    const struct map *topics = &g->node->image->by_name;
    const struct topic *topic;

    header.topics = (char **)gateway_alloc(g, topics->count * sizeof(char *));
    for (size_t at = 0; (topic = map_next(topics, &at)) != NULL;)
        if (moves_shows_topic(g, topic))
            header.topics[header.n_topics++] = answer_constant(topic->name);
    if (header.n_topics > 0)
        gateway_request(g, RPC_DESCRIBE_LOGS, &header.base, moves_on_logs);
    else
        moves_respond_list(c, NULL, 0);
}

/* ---- changes ---- */

static void moves_respond(struct rest_call *c, Leat__PartitionOutcome *const *outcomes,
                          size_t count)
{
    struct writer *out = &c->out;
    int64_t changed = 0;

    json_put_open(out, NULL, '{');
    json_put_open(out, "refused", '[');
    for (size_t i = 0; i < count; i++) {
        const Leat__PartitionOutcome *o = outcomes[i];
        const struct rest_error e =
            rest_error_of((enum status)o->error, o->error_message);

        changed += !o->error;
        if (!o->error)
            continue;
        json_put_open(out, NULL, '{');
        json_put_text(out, "topic", o->topic);
        json_put_number(out, "partition", o->partition);
        json_put_text(out, "error", e.code);
        json_put_text(out, "message", e.message);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_number(out, "changed", changed);
    json_put_close(out, '}');
    rest_respond(c, 200);
}

static void moves_on_answer(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__MovePartitionsResponse *answer =
        GATEWAY_ANSWER(Leat__MovePartitionsResponse, s);

    if (!rest_step_failed(rest_of(g), s))
        moves_respond(rest_of(g), answer->outcomes, answer->n_outcomes);
}

/* Leaves none if `list` is NULL. */
static bool move_read_brokers(struct rest_call *c, json_t *list, int32_t **ids,
                              size_t *count)
{
    *count = json_array_size(list);
    if (list != NULL && (*count == 0 || *count > BALANCE_REPLICAS_MAX)) {
        rest_fail_invalid(c, "'from' and 'to' must be arrays of 1 to %d brokers",
                          BALANCE_REPLICAS_MAX);
        return false;
    }
    *ids = gateway_alloc(&c->gateway, *count * sizeof **ids);
    for (size_t i = 0; i < *count; i++) {
        json_int_t id;

        if (!document_unpack(c, json_array_get(list, i), "I", &id) ||
            !document_check_range(c, "broker", id, 0, INT32_MAX))
            return false;
        (*ids)[i] = (int32_t)id;
    }
    return true;
}

static bool move_read(struct rest_call *c, json_t *value, int64_t rate,
                      Leat__PartitionMove *move)
{
    json_t *from = NULL, *to = NULL;
    json_int_t partition;
    int64_t copies = 0;
    int is_cancelled = 0;

    if (!document_unpack(c, value, "{s:s, s:I, s?o, s?o, s?b}", "topic", &move->topic,
                         "partition", &partition, "from", &from, "to", &to, "cancel",
                         &is_cancelled) ||
        !document_check_range(c, "partition", partition, 0, INT32_MAX) ||
        !move_read_brokers(c, from, &move->expected_replicas,
                           &move->n_expected_replicas) ||
        !move_read_brokers(c, to, &move->replicas, &move->n_replicas))
        return false;
    if ((to == NULL) != (is_cancelled != 0)) {
        rest_fail_invalid(c, "a move has either 'to', or 'cancel' set to true");
        return false;
    }
    for (size_t i = 0; from != NULL && i < move->n_replicas; i++)
        copies += !image_has(move->expected_replicas, move->n_expected_replicas,
                             move->replicas[i]);
    move->partition = (int32_t)partition;
    move->cancel = is_cancelled;
    /* A leader sends a move's rate to each new replica, so they have to share it. */
    move->rate = copies > 1 && rate >= copies ? rate / copies : rate;
    return true;
}

static bool moves_read(struct rest_call *c, json_t *list, int64_t rate,
                       Leat__MovePartitionsRequest *header)
{
    header->n_moves = json_array_size(list);
    if (header->n_moves == 0 || header->n_moves > MOVES_MAX) {
        rest_fail_invalid(c, "'moves' must be an array of 1 to %d moves", MOVES_MAX);
        return false;
    }
    header->moves = gateway_messages(&c->gateway.carrier->arena,
                                     &leat__partition_move__descriptor, header->n_moves);
    for (size_t i = 0; i < header->n_moves; i++)
        if (!move_read(c, json_array_get(list, i), rate, header->moves[i]))
            return false;
    return true;
}

void rest_move_partitions(struct rest_call *c)
{
    Leat__MovePartitionsRequest header = LEAT__MOVE_PARTITIONS_REQUEST__INIT;
    json_t *document = document_load(c), *list;
    json_int_t rate = MOVE_RATE_DEFAULT;

    if (document != NULL &&
        document_unpack(c, document, "{s:o, s?I}", "moves", &list, "rate", &rate) &&
        document_check_range(c, "rate", rate, 0, INT64_MAX) &&
        moves_read(c, list, rate, &header))
        gateway_request(&c->gateway, RPC_MOVE_PARTITIONS, &header.base, moves_on_answer);
    json_decref(document);
}

static void elections_on_answer(struct gateway_call *g, struct gateway_step *s)
{
    const Leat__ElectLeadersResponse *answer =
        GATEWAY_ANSWER(Leat__ElectLeadersResponse, s);

    if (!rest_step_failed(rest_of(g), s))
        moves_respond(rest_of(g), answer->outcomes, answer->n_outcomes);
}

void rest_elect_leaders(struct rest_call *c)
{
    const Leat__ElectLeadersRequest header = LEAT__ELECT_LEADERS_REQUEST__INIT;

    gateway_request(&c->gateway, RPC_ELECT_LEADERS, &header.base, elections_on_answer);
}
