/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/coordinator/internal_topic.h"
#include "broker/core/mqtt/sessions/coordinator.h"
#include "broker/core/settings/config.h"
#include "broker/core/settings/levels.h"
#include "broker/core/shard/lease.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/threshold.h"

#include <stdlib.h>

/* At this number of requests in flight on a shard, periodic saves wait for the next tick.
 */
THRESHOLD(BACKGROUND_QUESTIONS_MAX, 512, 8);

enum {
    CONNECT_MS = 8000,  /* less than a connection may take to greet */
    METADATA_MS = 3000, /* for the partitions of __groups, and for a session's topics */
    RELEASE_MS = MQTT_LEASE_MS,
    CHECK_IN_MS = MQTT_LEASE_MS * 3 / 10,
    LISTED_MS =
        10000, /* a session that ends with its connection is saved only to be listed */
    SPREAD_MS = 500, /* of the saves of one tick */
    RETRY_MIN_MS = 2,
    RETRY_MAX_MS = 250,
};

static void session_on_timer(struct node *n, struct timer *t);

static void session_schedule(struct mqtt_client *c, int64_t ms)
{
    struct timer *t = &c->session.timer;

    t->fire = session_on_timer;
    if (c->session.job == NULL && (!heap_contains(&t->at) || c->session.is_background))
        timer_set(c->node, t, c->node->now.mono_ms + ms);
    c->session.is_background = false;
}

static int64_t session_waited_ms(const struct mqtt_client *c)
{
    return c->node->now.mono_ms - c->session.since_ms;
}

static void session_retry(struct mqtt_client *c)
{
    const int64_t ms = RETRY_MIN_MS + session_waited_ms(c) / 2;

    session_schedule(c, ms < RETRY_MAX_MS ? ms : RETRY_MAX_MS);
}

static Leat__MqttOwner session_owner(const struct mqtt_client *c)
{
    Leat__MqttOwner owner = LEAT__MQTT_OWNER__INIT;

    owner.node_id = c->node->o.node_id;
    owner.broker_epoch = c->session.broker_epoch;
    owner.shard = c->node->o.shard;
    owner.connection = c->session.connection;
    return owner;
}

static void session_ask(struct mqtt_client *c, enum rpc_api api,
                        const ProtobufCMessage *header,
                        void (*then)(void *owner, const struct request *r))
{
    mqtt_ask(c->node, &(struct mqtt_question){mqtt_coordinator_of(c->node, c->id), api,
                                              header, then, c, &c->session.job});
}

/* ---- connecting ---- */

static void session_refuse(struct mqtt_client *c, enum mqtt_reason reason,
                           const char *why)
{
    mqtt_client_fail(c, (struct mqtt_error){reason, why});
}

static void session_accept(struct mqtt_client *c, const Leat__MqttConnectResponse *a,
                           const Leat__MqttProgress *progress)
{
    c->producer = (struct publish_producer){.id = a->producer_id,
                                            .epoch = (int16_t)a->producer_epoch};
    c->session.is_secondary = a->is_secondary;
    c->session.since_ms = c->node->now.mono_ms;
    c->session.connected_ms = node_stamp_time(c->node).wall_ms;
    free(c->will);
    c->will = NULL;
    mqtt_client_accept(c, a->is_present ? progress : NULL);
}

static void session_on_connected(void *owner, const struct request *r)
{
    const Leat__MqttConnectResponse *a = (const void *)r->answer;
    struct mqtt_client *c = owner;
    ProtobufCMessage *progress = NULL;
    struct arena arena = {0};

    if (r->status == STATUS_CLUSTER_AUTHORIZATION_FAILED) {
        c->session.was_asked = false;
        session_refuse(c, MQTT_NOT_AUTHORIZED,
                       "another user's session has reserved this MQTT client id");
    } else if (r->status == STATUS_TOO_MANY) {
        session_refuse(c,
                       c->peer.version == MQTT_5 ? MQTT_QUOTA_EXCEEDED : MQTT_UNAVAILABLE,
                       "there is no room for another MQTT session: see mqtt.sessions.max "
                       "and memory.limit");
    } else if (r->status || a->must_wait ||
               rpc_unpack(&leat__mqtt_progress__descriptor, mqtt_bytes(a->progress),
                          &arena, &progress) ||
               (((Leat__MqttProgress *)progress)->metadata_offset >
                    c->node->image->applied &&
                (session_waited_ms(c) < METADATA_MS || !lease_may_answer(c->node) ||
                 node_image_is_behind(c->node)))) {
        session_retry(c);
    } else if (a->is_present && !mqtt_subscriber_reserve_session(
                                    c, (const Leat__MqttProgress *)progress)) {
        session_refuse(c, MQTT_UNAVAILABLE,
                       "the session's filters cannot be loaded: " MEMORY_REFUSAL);
    } else {
        session_accept(c, a, (const Leat__MqttProgress *)progress);
    }
    arena_release(&arena);
}

/* Not if mqtt.acl allows the will only by the client id. */
static bool session_may_be_secondary(struct mqtt_client *c)
{
    bool is_allowed;

    CHECK(!c->session.is_secondary);
    c->session.is_secondary = true;
    is_allowed = c->will == NULL || mqtt_client_may(c, true, c->will->message.topic);
    c->session.is_secondary = false;
    return is_allowed;
}

static void session_send_connect(struct mqtt_client *c)
{
    const struct config *config = c->node->o.config;
    Leat__MqttConnectRequest q = LEAT__MQTT_CONNECT_REQUEST__INIT;
    Leat__Requester client = LEAT__REQUESTER__INIT;
    Leat__MqttWill will = LEAT__MQTT_WILL__INIT;
    Leat__MqttMessage message;
    Leat__MqttOwner owner;
    struct arena scratch = {0};

    if (!c->session.was_asked)
        c->session.broker_epoch = node_broker_epoch(c->node);
    c->session.was_asked = true;
    owner = session_owner(c);
    client.principal = answer_constant((const char *)c->who.principal.data);
    client.alias = answer_constant(c->who.alias != NULL ? c->who.alias : "");
    client.host = c->address;
    client.is_super = c->who.is_super;
    if (c->will != NULL) {
        const struct bytes topic = mqtt_rules_topic(
            config_text(config, CONFIG_MQTT_RULES), c->will->message.topic);

        mqtt_content_to_wire(&(struct mqtt_content){.message = c->will->message},
                             &message);
        will.message = &message;
        will.topic = arena_text(&scratch, topic.data, topic.len);
        will.delay_s = c->will->delay_s;
        will.is_delivered = config_number(config, CONFIG_MQTT_SUBSCRIPTIONS) != 0;
        CHECK(will.topic != NULL);
        q.will = &will;
    }
    q.client_id = c->id;
    q.owner = &owner;
    q.client = &client;
    q.clean_start = c->session.clean_start;
    q.expiry_s = c->session.expiry_s;
    q.may_be_secondary = session_may_be_secondary(c);
    q.waited_ms = (int32_t)session_waited_ms(c);
    session_ask(c, RPC_MQTT_CONNECT, &q.base, session_on_connected);
    arena_release(&scratch);
}

/* A broker that was paused finds CONNECT packets of clients that have gone elsewhere
 * since. Such a packet must not take their sessions over. */
static void session_try_connect(struct mqtt_client *c)
{
    const struct node *n = c->node;
    const bool has_level = node_level(n) >= LEVEL_OF_MQTT_SESSIONS;
    const bool has_coordinators =
        internal_partition_count(&internal_groups, n->image) > 1;

    if (c->shard->is_draining) {
        session_refuse(c, MQTT_UNAVAILABLE, "the broker is stopping");
    } else if (lease_must_redirect(n)) {
        mqtt_client_fail(c, mqtt_cannot_route);
    } else if (c->will != NULL && !mqtt_client_may(c, true, c->will->message.topic)) {
        session_refuse(c, MQTT_NOT_AUTHORIZED,
                       "mqtt.acl does not allow the topic of the will");
    } else if (c->is_closed || session_waited_ms(c) >= CONNECT_MS) {
        session_refuse(c, MQTT_UNAVAILABLE,
                       "the coordinator of the MQTT session is not available; try again");
    } else if (lease_has_joined(n) &&
               (!has_level ||
                (!has_coordinators && session_waited_ms(c) >= METADATA_MS))) {
        c->session.is_local = true;
        c->session.expiry_s = 0;
        mqtt_client_accept(c, NULL);
    } else if (lease_has_joined(n) && has_coordinators && lease_may_answer(n)) {
        session_send_connect(c);
    } else {
        session_retry(c);
    }
}

void mqtt_session_connect(struct mqtt_client *c)
{
    const int64_t most_s =
        config_number(c->node->o.config, CONFIG_MQTT_SESSION_EXPIRY_MAX) / 1000;

    c->session.expiry_s =
        c->session.asked_expiry_s < most_s ? c->session.asked_expiry_s : (uint32_t)most_s;
    c->session.since_ms = c->node->now.mono_ms;
    session_schedule(c, 0);
}

/* ---- saving ---- */

static void session_finish(struct mqtt_client *c)
{
    CHECK(c->state == CLIENT_RELEASING);
    mqtt_job_cancel(c->session.job);
    timer_stop(c->node, &c->session.timer);
    mqtt_outbox_release(c);
    mqtt_subscriber_release(c);
    mqtt_inbox_release(c);
    publish_producer_release(&c->producer);
    c->state = CLIENT_ENDED;
    c->shard->active--;
}

static void session_on_released(void *owner, const struct request *r)
{
    struct mqtt_client *c = owner;

    if (!r->status || r->status == STATUS_FENCED_INSTANCE || c->producer.id < 0 ||
        session_waited_ms(c) >= RELEASE_MS)
        session_finish(c);
    else
        session_retry(c);
}

static void session_on_updated(void *owner, const struct request *r)
{
    struct mqtt_client *c = owner;

    if (r->status == STATUS_FENCED_INSTANCE) {
        MARK("an MQTT connection finds that it has lost its session");
        c->session.is_lost = true;
        mqtt_inbox_discard(c);
        mqtt_client_close(c, mqtt_session_lost);
    } else if (r->status == STATUS_TOO_MANY) {
        c->session.is_lost = c->session.is_full = true;
        mqtt_inbox_discard(c);
        mqtt_client_close(c,
                          (struct mqtt_error){MQTT_QUOTA_EXCEEDED,
                                              "the coordinator has no memory for a "
                                              "larger MQTT session: see memory.limit"});
    } else if (r->status) {
        c->session.must_check_in = true;
        c->session.is_changed |= c->session.begun > c->session.saved;
        session_schedule(c, ROUTE_RETRY_MS);
    } else {
        c->session.saved = c->session.begun;
        if (c->session.wanted > c->session.saved)
            session_schedule(c, 0);
        mqtt_inbox_on_saved(c);
        mqtt_outbox_send(c);
    }
    mqtt_inbox_continue(c);
}

static void session_send_update(struct mqtt_client *c)
{
    struct mqtt_client_session *s = &c->session;
    const bool ends = c->state == CLIENT_RELEASING;
    Leat__MqttUpdateRequest q = LEAT__MQTT_UPDATE_REQUEST__INIT;
    Leat__MqttOwner owner = session_owner(c);
    struct writer progress = writer_growing();

    if (c->producer.id >= 0 && !s->is_full && (ends ? s->expiry_s > 0 : s->is_changed)) {
        q.number = ++s->begun;
        mqtt_progress_save(c, &progress);
        s->saved_summary = mqtt_progress_summary(c);
    }
    s->is_changed = s->must_check_in = false;
    if (!ends)
        s->since_ms = c->node->now.mono_ms;
    q.client_id = c->id;
    q.owner = &owner;
    q.progress = (ProtobufCBinaryData){progress.len, progress.data};
    q.has_new_filters = c->subscriber.save > s->saved;
    q.ends = ends;
    q.keeps_will = c->keeps_will;
    if (ends && c->keeps_will) {
        q.ended_ago_ms = (uint32_t)(c->node->now.mono_ms - c->ended_ms);
        q.silent_ms = (uint32_t)(c->ended_ms - c->heard_ms);
    }
    q.expiry_s = s->expiry_s;
    q.is_unsettled = c->producer.is_unsettled;
    q.will_grace_ms =
        s->will_grace_ms + (c->error.reason == MQTT_SHUTTING_DOWN
                                ? config_number(c->node->o.config, CONFIG_MQTT_WILL_GRACE)
                                : 0);
    session_ask(c, RPC_MQTT_UPDATE, &q.base,
                ends ? session_on_released : session_on_updated);
    writer_release(&progress);
}

static void session_on_timer(struct node *n, struct timer *t)
{
    struct mqtt_client *c = container_of(t, struct mqtt_client, session.timer);

    if (c->state == CLIENT_CONNECTING)
        session_try_connect(c);
    else if (!c->session.is_lost &&
             (!c->session.is_background || c->session.must_check_in ||
              c->shard->question_count < BACKGROUND_QUESTIONS_MAX))
        session_send_update(c);
    c->session.is_background = false;
}

uint64_t mqtt_session_save(struct mqtt_client *c)
{
    c->session.is_changed = true;
    if (c->session.expiry_s == 0)
        return 0;
    c->session.wanted = c->session.begun + 1;
    session_schedule(c, 0);
    return c->session.wanted;
}

/* The positions of a client that gets nothing are saved now and then, which bounds what
 * is read again after a failure. */
void mqtt_session_tick(struct mqtt_client *c)
{
    struct mqtt_client_session *s = &c->session;
    const int64_t waited_ms = session_waited_ms(c);
    uint64_t change;

    if (s->is_local || c->state > CLIENT_ENDING)
        return;
    change = mqtt_progress_summary(c) ^ s->saved_summary;
    s->must_check_in |= waited_ms >= CHECK_IN_MS;
    s->is_changed |=
        (change & 1) != 0 || (change != 0 && s->must_check_in && s->expiry_s > 0);
    if (s->job != NULL || heap_contains(&s->timer.at))
        return;
    if (s->must_check_in ||
        (s->is_changed && (s->expiry_s > 0 || s->begun == 0 || waited_ms >= LISTED_MS))) {
        session_schedule(c, (int64_t)(s->connection % SPREAD_MS));
        s->is_background = true;
    }
}

/* ---- ending ---- */

void mqtt_session_end(struct mqtt_client *c)
{
    CHECK(c->state == CLIENT_ENDING);
    c->state = CLIENT_RELEASING;
    c->session.since_ms = c->node->now.mono_ms;
    mqtt_job_cancel(c->session.job);
    timer_stop(c->node, &c->session.timer);
    c->session.is_lost &= !c->session.is_full;
    if (!c->session.was_asked || c->session.is_lost)
        session_finish(c);
    else
        session_schedule(c, 0);
}

void mqtt_session_abandon(struct mqtt_client *c)
{
    c->session.is_lost = true;
    c->session.is_full = false;
    if (c->state == CLIENT_RELEASING) {
        session_finish(c);
    } else if (c->state != CLIENT_ENDED) {
        mqtt_subscriber_stop(c);
        mqtt_inbox_discard(c);
        mqtt_inbox_continue(c);
        mqtt_inbox_advance(c);
    }
}
