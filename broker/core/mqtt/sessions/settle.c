/* SPDX-License-Identifier: Apache-2.0
 *
 * What a coordinator does for a connection that has ended. Each step has a producer epoch
 * of its own, so a repetition stores nothing twice, and nothing behind the next
 * connection. */
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include "broker/core/mqtt/publishing/messages.h"
#include "broker/core/shard/lease.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

struct settle_job {
    struct mqtt_job job;
    struct mqtt_session *session;
    Leat__MqttIntent *intent; /* while it begins */
    struct publish_producer producer;
    struct gateway_cleanup cleanup;
    struct mqtt_store store;
    struct mqtt_submission will;
};

static struct settle_job *settle_job_of(struct gateway_call *c)
{
    return container_of(c, struct settle_job, job.call);
}

static void settle_end(struct settle_job *j, enum mqtt_settled result)
{
    struct mqtt_coordinator *mc = j->job.owner;

    gateway_finish(&j->job.call);
    j->session->settled = result;
    CHECK(heap_set(&mc->table->due, &j->session->due,
                   mc->node->now.mono_ms +
                       (result == SETTLED_NOTHING ? ROUTE_RETRY_MS : 0)));
    mqtt_coordinator_arm(mc);
}

static struct settle_job *settle_job_new(struct mqtt_coordinator *mc,
                                         struct mqtt_session *s)
{
    struct settle_job *j = mqtt_job_new(mc->node, sizeof *j, mc, &s->job);

    j->session = s;
    return j;
}

/* ---- intents ---- */

static void settle_on_sealed(struct gateway_call *c, struct gateway_step *s)
{
    settle_end(settle_job_of(c), s->request.status ? SETTLED_NOTHING
                                 : GATEWAY_ANSWER(Leat__MqttSealResponse, s)->is_stored
                                     ? SETTLED_STORED
                                     : SETTLED_NOT_STORED);
}

/* The topic was there when the intent was made, but this shard's metadata may be behind.
 */
static void settle_send_seal(struct gateway_call *c)
{
    struct settle_job *j = settle_job_of(c);
    const Leat__MqttSession *state = j->session->state;
    Leat__MqttSealRequest q = LEAT__MQTT_SEAL_REQUEST__INIT;
    struct uuid id = {0};
    const struct topic *topic = uuid_from(mqtt_bytes(j->intent->topic_id), &id)
                                    ? image_topic_by_id(c->node->image, id)
                                    : NULL;

    if (topic == NULL) {
        settle_end(j, c->node->now.mono_ms - j->session->heard_ms < MQTT_ASK_MS ||
                              !lease_may_answer(c->node) || node_image_is_behind(c->node)
                          ? SETTLED_NOTHING
                          : SETTLED_NOT_STORED);
        return;
    }
    q.intent = j->intent;
    q.producer_id = state->producer_id;
    q.producer_epoch = state->producer_epoch;
    mqtt_ask_in(c,
                &(struct mqtt_question){
                    .to = route_leader_of(c->node, topic, j->intent->partition),
                    .api = RPC_MQTT_SEAL,
                    .header = &q.base},
                settle_on_sealed);
}

void mqtt_settle_intent(struct mqtt_coordinator *mc, struct mqtt_session *s,
                        Leat__MqttIntent *intent)
{
    struct settle_job *j = settle_job_new(mc, s);

    j->intent = intent;
    mqtt_job_begin(&j->job, settle_send_seal);
}

/* ---- wills ---- */

static void settle_on_will_stored(struct mqtt_store *store)
{
    struct settle_job *j = container_of(store, struct settle_job, store);
    struct node *n = store->call->node;
    const enum status st = j->will.status;

    if (status_is_retriable(st) && st != STATUS_UNKNOWN_TOPIC_OR_PARTITION) {
        settle_end(j, SETTLED_NOTHING);
        return;
    }
    metric_add(n->o.metrics,
               st == MQTT_WILL_OUTDATED ? METRIC_MQTT_WILLS_OUTDATED
               : st                     ? METRIC_MQTT_ERRORS
                                        : METRIC_MQTT_WILLS,
               1);
    if (st == MQTT_WILL_OUTDATED)
        node_log(n, LOG_LEVEL_INFO, "mqtt.will_outdated",
                 "the will of the client %.256s at %s is dropped: its MQTT topic has a "
                 "newer message",
                 store->client_id, j->session->state->client->host);
    else if (st)
        node_log(n, LOG_LEVEL_WARN, "mqtt.refused",
                 "the will of the client %.256s at %s is not stored: %s",
                 store->client_id, j->session->state->client->host, j->will.why);
    settle_end(j, st ? SETTLED_NOT_STORED : SETTLED_STORED);
}

static void settle_release_producer(struct gateway_cleanup *cleanup)
{
    publish_producer_release(
        &container_of(cleanup, struct settle_job, cleanup)->producer);
}

static void settle_store_will(struct gateway_call *c)
{
    struct settle_job *j = settle_job_of(c);
    const Leat__MqttSession *state = j->session->state;
    struct mqtt_message *m = &j->will.message;

    MARK("a coordinator publishes a will");
    *m = mqtt_content_from_wire(state->will->message).message;
    m->is_will = true;
    mqtt_message_move(m, gateway_alloc(c, mqtt_message_bytes(m)));
    j->will.topic = bytes_of(gateway_text(c, bytes_of(state->will->topic)));
    j->producer = (struct publish_producer){
        .id = state->producer_id,
        .epoch = (int16_t)(state->producer_epoch + EPOCH_OF_WILL)};
    j->cleanup.run = settle_release_producer;
    c->cleanup = &j->cleanup;
    j->store = (struct mqtt_store){
        .call = c,
        .items = &j->will,
        .count = 1,
        .producer = &j->producer,
        .client_id = gateway_text(c, bytes_of(mqtt_session_client_id(state))),
        .alive_ms = j->session->offline_ms - state->ended_ago_ms,
        .silent_ms = state->silent_ms,
        .will = mqtt_will_id_of(m),
        .is_delivered = state->will->is_delivered,
        .then = settle_on_will_stored};
    mqtt_store_start(&j->store);
}

void mqtt_settle_will(struct mqtt_coordinator *mc, struct mqtt_session *s)
{
    struct settle_job *j = settle_job_new(mc, s);

    mqtt_job_act_as(&j->job, s->state->client);
    mqtt_job_begin(&j->job, settle_store_will);
}
