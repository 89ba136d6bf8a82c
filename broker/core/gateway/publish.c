/* SPDX-License-Identifier: Apache-2.0
 *
 * A publish goes in rounds: one request to each leader with the batches that are not
 * settled yet. The next round begins when all of them have ended, so a batch never
 * overtakes an earlier one of its partition. */
#include "broker/core/gateway/publish.h"

#include "broker/core/gateway/publish_plan.h"
#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/permit.h"
#include "proto/base/check.h"

#include <string.h>

enum {
    WATCH_MS = 250,
    RELAY_MARGIN_MS = 1000, /* the leader reports its own time-out first */
    LOCAL_BYTES_MAX = 16 * 1024 * 1024,
    RELAY_BYTES_MAX = 4 * 1024 * 1024,
};

static void publish_round(struct publish *p);

static void publish_fail(struct publish *p, enum status status, const char *message)
{
    p->status = status;
    p->message = message != NULL ? message : status_text(status);
    p->then(p);
}

static void publish_end(struct publish *p)
{
    if (p->producer != NULL)
        publish_return_sequences(p);
    for (uint32_t i = 0; i < p->batch_count && !p->status; i++) {
        p->status = p->batches[i].status;
        p->message = p->batches[i].message;
    }
    p->then(p);
}

static const struct topic *publish_topic(const struct publish *p)
{
    return image_topic_by_id(p->call->node->image, p->topic_id);
}

static int32_t publish_leader(const struct topic *topic, const struct publish_batch *b)
{
    return topic != NULL && b->partition < topic->partition_count
               ? topic->partitions[b->partition].leader
               : -1;
}

static void publish_note_error(struct publish *p, struct publish_batch *b,
                               enum status status, const char *message)
{
    CHECK(status != STATUS_OK && !b->is_settled);
    if (status == STATUS_NOT_LEADER) { /* the client did not choose the broker */
        status = STATUS_LEADER_NOT_AVAILABLE;
        message = NULL;
    }
    b->status = status;
    /* Memory for idempotency keys stays short for minutes. */
    b->is_settled = (status == STATUS_THROTTLED && p->identity != NULL) ||
                    !route_may_retry(p->call->carrier, status, p->deadline_ms);
    if (b->is_settled)
        b->message = gateway_format(
            p->call, "%s/%d: %s", p->topic, b->partition,
            message != NULL && message[0] != '\0' ? message : status_text(status));
    else
        p->has_failed_attempt = b->was_retried = true;
}

static void publish_on_backoff(struct gateway_call *c, struct gateway_step *s)
{
    publish_round(s->ctx);
}

static void publish_request_ended(struct publish *p)
{
    CHECK(p->requests > 0);
    if (--p->requests > 0)
        return;
    if (p->has_failed_attempt)
        gateway_delay(p->call, ROUTE_RETRY_MS, publish_on_backoff)->ctx = p;
    else
        publish_round(p);
}

static void publish_on_produced(struct gateway_call *c, struct gateway_step *s)
{
    const Leat__ProduceResponse *answer = GATEWAY_ANSWER(Leat__ProduceResponse, s);
    struct publish *p = s->ctx;
    size_t at = 0;

    for (struct publish_batch *b = p->batches; b < p->batches + p->batch_count; b++) {
        const Leat__ProduceResult *result;

        if (b->step != s)
            continue;
        b->step = NULL;
        result = !s->request.status && answer->n_topics == 1 &&
                         at < answer->topics[0]->n_partitions
                     ? answer->topics[0]->partitions[at]
                     : NULL;
        at++;
        if (result == NULL) {
            publish_note_error(p, b,
                               s->request.status ? s->request.status : STATUS_UNKNOWN,
                               s->request.message);
        } else if (result->error) {
            publish_note_error(p, b, (enum status)result->error, result->error_message);
        } else {
            b->status = STATUS_OK;
            b->base_offset = result->base_offset;
            b->is_settled = true;
        }
    }
    if (at > 0) /* else publish_on_watch has given it up */
        publish_request_ended(p);
}

/* The first batch of a request whose receiver leads none of its partitions any more. */
static struct publish_batch *publish_find_obsolete(const struct publish *p)
{
    const struct topic *topic = publish_topic(p);
    struct publish_batch *end = p->batches + p->batch_count;
    const struct gateway_step *current = NULL;

    for (struct publish_batch *b = p->batches; b < end; b++) {
        const struct publish_batch *other = p->batches;

        if (b->step == NULL || b->step == current ||
            publish_leader(topic, b) == b->step->to)
            continue;
        while (other < end &&
               (other->step != b->step || publish_leader(topic, other) != b->step->to))
            other++;
        if (other == end)
            return b;
        current = b->step;
    }
    return NULL;
}

/* A broker that has lost power never answers. The metadata shows it long before the
 * request times out. */
static void publish_on_watch(struct gateway_call *c, struct gateway_step *s)
{
    struct publish *p = s->ctx;
    struct publish_batch *b = publish_find_obsolete(p);
    const struct gateway_step *obsolete = b != NULL ? b->step : NULL;

    p->is_watching = p->requests > 0;
    if (p->is_watching)
        gateway_delay(c, WATCH_MS, publish_on_watch)->ctx = p;
    if (obsolete == NULL)
        return;
    for (; b < p->batches + p->batch_count; b++) {
        if (b->step != obsolete)
            continue;
        b->step = NULL;
        publish_note_error(p, b, STATUS_NOT_LEADER, NULL);
    }
    publish_request_ended(p);
}

static bool publish_is_due(const struct topic *topic, const struct publish_batch *b,
                           int32_t leader)
{
    return !b->is_settled && publish_leader(topic, b) == leader;
}

static size_t publish_request_bytes_max(const struct node *n, int32_t leader)
{
    const size_t accepted = publish_payload_bytes_max(n);

    if (leader == n->o.node_id)
        return LOCAL_BYTES_MAX;
    return accepted < RELAY_BYTES_MAX ? accepted : RELAY_BYTES_MAX;
}

/* Sends the due batches of the leader of `first`, up to a size; the rest waits for the
 * next round. */
static void publish_send(struct publish *p, const struct topic *topic,
                         struct publish_batch *first)
{
    const struct node *n = p->call->node;
    const int32_t leader = publish_leader(topic, first);
    const size_t bytes_max = publish_request_bytes_max(n, leader);
    const int64_t left_ms = p->deadline_ms - n->now.mono_ms;
    Leat__ProduceRequest header = LEAT__PRODUCE_REQUEST__INIT;
    Leat__ProduceTopic item = LEAT__PRODUCE_TOPIC__INIT, *items = &item;
    struct publish_batch *end = first;
    struct arena memory = {0};
    struct gateway_step *s;
    size_t count = 0, room = 0, used = 0;
    uint8_t *payload;

    for (; end < p->batches + p->batch_count; end++) {
        if (!publish_is_due(topic, end, leader))
            continue;
        if (count > 0 && room + end->bytes_max > bytes_max)
            break;
        count++;
        room += end->bytes_max;
    }
    item.name = answer_constant(p->topic);
    item.topic_id = (ProtobufCBinaryData){UUID_BYTES, p->topic_id.id};
    item.partitions =
        gateway_messages(&memory, &leat__produce_partition__descriptor, count);
    payload = arena_alloc(&memory, room);
    CHECK(payload != NULL);
    for (const struct publish_batch *b = first; b < end; b++) {
        Leat__ProducePartition *partition;

        if (!publish_is_due(topic, b, leader))
            continue;
        partition = item.partitions[item.n_partitions++];
        partition->partition = b->partition;
        partition->batch_bytes = (uint32_t)publish_encode(p, b, payload + used);
        used += partition->batch_bytes;
    }
    header.acks = -1;
    header.timeout_ms = left_ms > 0 ? (int32_t)left_ms : 1;
    header.topics = &items;
    header.n_topics = 1;
    s = gateway_send(
        p->call,
        &(struct gateway_message){.to = leader,
                                  .api = RPC_PRODUCE,
                                  .header = &header.base,
                                  .payload = {payload, used},
                                  .memory = &memory,
                                  .timeout_ms = header.timeout_ms + RELAY_MARGIN_MS},
        publish_on_produced);
    s->ctx = p;
    p->requests++;
    for (struct publish_batch *b = first; b < end; b++)
        if (publish_is_due(topic, b, leader))
            b->step = s;
    if (leader != n->o.node_id && !p->is_watching) {
        p->is_watching = true;
        gateway_delay(p->call, WATCH_MS, publish_on_watch)->ctx = p;
    }
}

static bool publish_has_request_to(const struct publish *p,
                                   const struct publish_batch *end, int32_t leader)
{
    for (const struct publish_batch *b = p->batches; b < end; b++)
        if (b->step != NULL && b->step->to == leader)
            return true;
    return false;
}

/* Sent now, `b` would overtake records that the client may send again. */
static bool publish_follows_failure(const struct publish *p,
                                    const struct publish_batch *b)
{
    return b > p->batches && b[-1].partition == b->partition && b[-1].is_settled &&
           b[-1].status && (p->checks_all_first || status_is_retriable(b[-1].status));
}

/* Gives an error to a batch that must not or cannot be sent in this round. */
static void publish_check_batch(struct publish *p, const struct topic *topic,
                                struct publish_batch *b)
{
    if (publish_follows_failure(p, b)) {
        b->status = b[-1].status;
        b->message = b[-1].message;
        b->is_settled = true;
    } else if (topic == NULL) {
        publish_note_error(p, b, STATUS_UNKNOWN_TOPIC_OR_PARTITION, NULL);
    } else if (b->bytes_max > publish_payload_bytes_max(p->call->node)) {
        publish_note_error(p, b, STATUS_MESSAGE_TOO_LARGE, NULL);
    } else if (publish_leader(topic, b) < 0) {
        publish_note_error(p, b, STATUS_LEADER_NOT_AVAILABLE, NULL);
    }
}

static void publish_round(struct publish *p)
{
    const struct topic *topic = publish_topic(p);

    CHECK(p->requests == 0);
    p->has_failed_attempt = false;
    if (topic == NULL)
        p->deadline_ms = 0; /* it was deleted */
    /* All are checked first, because a request also carries its leader's later batches.
     */
    for (struct publish_batch *b = p->batches; b < p->batches + p->batch_count; b++)
        if (!b->is_settled)
            publish_check_batch(p, topic, b);
    for (struct publish_batch *b = p->batches; b < p->batches + p->batch_count; b++) {
        const int32_t leader = publish_leader(topic, b);

        if (!b->is_settled && b->step == NULL && leader >= 0 &&
            !publish_has_request_to(p, b, leader))
            publish_send(p, topic, b);
    }
    if (p->requests > 0)
        return;
    if (p->has_failed_attempt)
        gateway_delay(p->call, ROUTE_RETRY_MS, publish_on_backoff)->ctx = p;
    else
        publish_end(p);
}

/* ---- the topic ---- */

static void publish_find_topic(struct publish *p);

static void publish_on_metadata_delay(struct gateway_call *c, struct gateway_step *s)
{
    publish_find_topic(s->ctx);
}

static void publish_await_metadata(struct publish *p, enum status status)
{
    if (route_may_retry(p->call->carrier, status,
                        p->call->carrier->arrived.mono_ms + GATEWAY_TIMEOUT_MS))
        gateway_delay(p->call, ROUTE_RETRY_MS, publish_on_metadata_delay)->ctx = p;
    else
        publish_fail(p, status, NULL);
}

static void publish_on_created(struct gateway_call *c, struct gateway_step *s)
{
    const enum status status = s->request.status;
    struct publish *p = s->ctx;

    p->has_created = true;
    gateway_keep_answer(s);
    if (status == STATUS_OK || status == STATUS_TOPIC_EXISTS)
        publish_find_topic(p);
    else if (status == STATUS_TOPIC_AUTHORIZATION_FAILED)
        publish_fail(
            p, STATUS_UNKNOWN_TOPIC_OR_PARTITION,
            gateway_format(c, "there is no topic %s, and the user may not create it",
                           p->topic));
    else
        publish_fail(p, status, s->request.message);
}

/* Checked before the topic is looked up, so that errors do not reveal which exist. The
 * leader checks again. */
static enum status publish_authorize(const struct publish *p)
{
    const struct permit_question question = {.needs = needs_of_leat(RPC_PRODUCE),
                                             .request = rpc_api_row(RPC_PRODUCE)->name,
                                             .type = ACL_TOPIC,
                                             .name = bytes_of(p->topic)};

    return permit_is_enforced(p->call->carrier) ? permit_ask(p->call->carrier, &question)
                                                : STATUS_OK;
}

static void publish_create_topic(struct publish *p)
{
    Leat__CreateTopicRequest header = LEAT__CREATE_TOPIC_REQUEST__INIT;

    header.name = answer_constant(p->topic);
    if (p->has_created)
        publish_await_metadata(p, STATUS_UNKNOWN_TOPIC_OR_PARTITION);
    else if (!config_number(p->call->node->o.config, CONFIG_AUTO_CREATE_TOPICS) ||
             strncmp(p->topic, "__", 2) == 0)
        publish_fail(p, STATUS_UNKNOWN_TOPIC_OR_PARTITION,
                     gateway_format(p->call, "there is no topic %s", p->topic));
    else if (!p->call->may_create_topics)
        publish_fail(
            p, STATUS_THROTTLED,
            "the topic cannot be created now: controller_mutation_rate is exceeded");
    else
        gateway_request(p->call, RPC_CREATE_TOPIC, &header.base, publish_on_created)
            ->ctx = p;
}

static void publish_find_topic(struct publish *p)
{
    const struct node *n = p->call->node;
    const struct topic *topic = image_topic(n->image, bytes_of(p->topic));
    enum status status;

    if (!lease_has_joined(n)) {
        publish_await_metadata(p, STATUS_NOT_READY);
        return;
    }
    status = publish_authorize(p);
    if (status)
        publish_fail(p, status,
                     gateway_format(p->call, "%s may not write to topic %s",
                                    (const char *)p->call->who.principal.data, p->topic));
    else if (topic == NULL)
        publish_create_topic(p);
    else if (publish_plan(p, topic))
        (p->planned != NULL ? p->planned : publish_round)(p);
    else
        p->then(p);
}

void publish_start(struct publish *p)
{
    CHECK(p->count > 0 && p->deadline_ms == 0);
    p->deadline_ms = p->call->node->now.mono_ms + PUBLISH_TIMEOUT_MS;
    publish_find_topic(p);
}

void publish_resume(struct publish *p)
{
    publish_round(p);
}
