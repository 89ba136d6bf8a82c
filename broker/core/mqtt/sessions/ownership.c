/* SPDX-License-Identifier: Apache-2.0
 *
 * Which connection holds a session. Between two connections the coordinator settles the
 * intents of the first, and then publishes its will if that is due. */
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include "broker/core/mqtt/sessions/client_ids.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"

#include <string.h>

enum {
    TAKEOVER_MS = 2000,        /* for a connection to store what it has, and to end */
    WILL_WAIT_MS = 5000,       /* of a new connection; then the will is dropped */
    FENCE_MS = 10 * 60 * 1000, /* an unsettled session keeps its producer epoch */
    EVICTION_LOOKS = 64,
    PROGRESS_SMALL_BYTES = 4096,
};

/* Neither the controller's ids nor those of transactions or single use reach them. */
#define PRODUCER_MQTT (INT64_C(1) << 60)

static struct mqtt_session *session_of(const struct operation *op)
{
    return map_get(&op->replica->mqtt->table->sessions, bytes_of(op->member_id));
}

struct mqtt_session *mqtt_select_session(struct operation *op, const char *principal)
{
    char generated[MQTT_GENERATED_KEY_BYTES];

    op->member_id = operation_text(op, mqtt_session_choose_key(op->replica->mqtt,
                                                               mqtt_client_id_of(op),
                                                               principal, generated));
    return session_of(op);
}

static bool owners_are_equal(const Leat__MqttOwner *a, const Leat__MqttOwner *b)
{
    return a != NULL && a->node_id == b->node_id && a->connection == b->connection &&
           a->broker_epoch == b->broker_epoch;
}

bool mqtt_owner_is_gone(const struct mqtt_coordinator *mc, const Leat__MqttOwner *owner)
{
    const struct image_broker *b = image_broker(mc->node->image, owner->node_id);

    return b == NULL || b->epoch > owner->broker_epoch ||
           (b->epoch == owner->broker_epoch && b->state == BROKER_FENCED);
}

/* What is left of a time that began when the session went offline. */
static int64_t session_left_ms(const struct mqtt_coordinator *mc,
                               const struct mqtt_session *s, int64_t ms)
{
    const int64_t left_ms = s->offline_ms + ms - mc->replica->now.mono_ms;

    return ms > 0 && left_ms > 0 ? left_ms : 0;
}

static int64_t session_expiry_left_ms(const struct mqtt_coordinator *mc,
                                      const struct mqtt_session *s)
{
    return session_left_ms(mc, s, s->state->expiry_s * INT64_C(1000));
}

static int64_t session_fence_left_ms(const struct mqtt_coordinator *mc,
                                     const struct mqtt_session *s)
{
    return session_left_ms(mc, s, s->state->is_unsettled ? FENCE_MS : 0);
}

bool mqtt_session_is_over(const struct mqtt_coordinator *mc, const struct mqtt_session *s)
{
    return s->state->owner == NULL && session_expiry_left_ms(mc, s) == 0;
}

/* When a whole cluster is stopped, the last brokers cannot save that their connections
 * have ended. So a coordinator that was itself stopped since gives their wills the grace
 * time. */
static int64_t session_grace_ms(const struct node *n, const Leat__MqttSession *state)
{
    const int64_t left_ms =
        config_number(n->o.config, CONFIG_MQTT_WILL_GRACE) -
        (n->view.registered_ms > 0 ? n->now.mono_ms - n->view.registered_ms : 0);

    return n->o.was_stopped && state->since_ms < n->opened.wall_ms && left_ms > 0
               ? left_ms
               : 0;
}

/* The time in which the cluster was stopped is no part of the grace time. */
static int64_t session_will_left_ms(const struct mqtt_coordinator *mc,
                                    const struct mqtt_session *s)
{
    const Leat__MqttSession *state = s->state;
    const int64_t left_ms = session_left_ms(mc, s, state->will_due_ms - state->since_ms);
    const int64_t grace_ms = state->is_will_deferred && state->will_due_ms > 0
                                 ? session_grace_ms(mc->node, state)
                                 : 0;

    return left_ms > grace_ms ? left_ms : grace_ms;
}

/* Until an offline session's next step; 0 if that is due. */
static int64_t session_wait_ms(const struct mqtt_coordinator *mc,
                               const struct mqtt_session *s)
{
    const int64_t fence_ms = session_fence_left_ms(mc, s);
    const int64_t expiry_ms = session_expiry_left_ms(mc, s);

    if (s->state->has_intents || s->state->will != NULL)
        return s->state->has_intents ? 0 : session_will_left_ms(mc, s);
    return expiry_ms > fence_ms ? expiry_ms : fence_ms;
}

void mqtt_schedule(struct mqtt_coordinator *mc, struct mqtt_session *s)
{
    CHECK(heap_set(&mc->table->due, &s->due,
                   s->state->owner != NULL
                       ? s->heard_ms + MQTT_LEASE_MS
                       : mc->replica->now.mono_ms + session_wait_ms(mc, s)));
    mqtt_coordinator_arm(mc);
}

/* ---- changes ---- */

static void session_on_stored(struct operation *op)
{
    struct mqtt_session *s = session_of(op);
    struct request *r = op->request;
    ProtobufCMessage *answer =
        r != NULL ? request_alloc(r, r->row->response->sizeof_message) : NULL;

    if (s != NULL)
        mqtt_schedule(op->replica->mqtt, s);
    if (answer != NULL)
        protobuf_c_message_init(r->row->response, answer);
    operation_answer(op, answer);
}

static bool producer_has_epochs(int32_t epoch)
{
    return epoch + 2 * EPOCH_OF_NEXT_CONNECTION <= INT16_MAX;
}

static void session_on_ended(struct operation *op)
{
    struct mqtt_coordinator *mc = op->replica->mqtt;

    if (mc->spare_count < MQTT_SPARE_PRODUCERS)
        mc->spare[mc->spare_count++] = *(struct mqtt_producer *)op->work;
    session_on_stored(op);
}

/* What is left of it may be nothing. */
static void session_store(struct operation *op, Leat__MqttSession *next,
                          operation_step *then)
{
    const struct mqtt_session *s = session_of(op);
    Leat__MqttRecord r = LEAT__MQTT_RECORD__INIT;

    if (s != NULL)
        mqtt_job_cancel(s->job);
    if (next == NULL ||
        (next->owner == NULL && next->expiry_s == 0 && !next->is_unsettled &&
         next->will == NULL && !next->has_intents)) {
        r.kind_case = LEAT__MQTT_RECORD__KIND_REMOVE_SESSION;
        r.remove_session = op->member_id;
    } else {
        r.kind_case = LEAT__MQTT_RECORD__KIND_SESSION;
        r.session = next;
    }
    if (next != NULL && r.kind_case == LEAT__MQTT_RECORD__KIND_REMOVE_SESSION &&
        then == session_on_stored && producer_has_epochs(next->producer_epoch)) {
        op->work = operation_alloc(op, sizeof(struct mqtt_producer));
        *(struct mqtt_producer *)op->work =
            (struct mqtt_producer){next->producer_id, next->producer_epoch};
        then = session_on_ended;
    }
    mqtt_append(op, &r, then);
}

/* In the operation's memory; an empty one if the bytes are none. */
static Leat__MqttProgress *session_progress(struct operation *op,
                                            ProtobufCBinaryData packed)
{
    ProtobufCMessage *m;

    if (rpc_unpack(&leat__mqtt_progress__descriptor, mqtt_bytes(packed), &op->arena,
                   &m)) {
        m = operation_alloc(op, sizeof(Leat__MqttProgress));
        leat__mqtt_progress__init((Leat__MqttProgress *)m);
    }
    return (Leat__MqttProgress *)m;
}

enum close_cause { CLOSE_SESSION_LOST, CLOSE_TAKEN_OVER, CLOSE_TAKEOVER_WAITS };

static void session_tell_owner(struct mqtt_coordinator *mc, Leat__MqttOwner *owner,
                               enum close_cause cause)
{
    Leat__MqttCloseRequest q = LEAT__MQTT_CLOSE_REQUEST__INIT;

    q.owner = owner;
    q.is_takeover = cause != CLOSE_SESSION_LOST;
    q.is_repeated = cause == CLOSE_TAKEOVER_WAITS;
    mqtt_ask(mc->node, &(struct mqtt_question){.to = owner->node_id,
                                               .api = RPC_MQTT_CLOSE,
                                               .header = &q.base,
                                               .owner = mc});
}

/* The will is due after its delay, or when the session ends, whichever comes first. */
static void session_go_offline(struct operation *op, Leat__MqttSession next,
                               int64_t grace_ms, operation_step *then)
{
    struct mqtt_session *s = session_of(op);
    const int64_t now_ms = op->replica->now.wall_ms;
    const int64_t delay_ms =
        next.will != NULL
            ? INT64_C(1000) * (next.will->delay_s < next.expiry_s ? next.will->delay_s
                                                                  : next.expiry_s)
            : 0;

    s->heard_ms = s->offline_ms = op->replica->now.mono_ms;
    next.owner = NULL;
    next.since_ms = now_ms;
    next.is_will_deferred = grace_ms > 0;
    next.will_due_ms = delay_ms > grace_ms ? now_ms + delay_ms
                       : grace_ms > 0      ? now_ms + grace_ms
                                           : 0;
    if (next.expiry_s == 0)
        next.progress = (ProtobufCBinaryData){0};
    next.has_intents = session_progress(op, next.progress)->n_intents > 0;
    session_store(op, &next, then);
}

/* The time since the owner's last request. If that went to an earlier coordinator, it was
 * after the CONNECT, and within the lease. */
static uint32_t session_unheard_ms(const struct mqtt_coordinator *mc,
                                   const struct mqtt_session *s)
{
    const struct instant now = mc->replica->now;
    const int64_t unheard_ms = now.mono_ms - s->heard_ms;
    const int64_t earlier_ms = now.wall_ms - s->state->since_ms - unheard_ms;

    if (s->heard_ms != mc->started_ms || earlier_ms < 0)
        return (uint32_t)unheard_ms;
    return (uint32_t)(unheard_ms +
                      (earlier_ms < MQTT_LEASE_MS ? earlier_ms : MQTT_LEASE_MS));
}

/* Its owner has not said that it has ended, and may still write. */
static void session_lose_owner(struct operation *op, const struct mqtt_session *s,
                               bool is_takeover, operation_step *then)
{
    Leat__MqttSession next = *s->state;

    MARK("an MQTT session loses its owner");
    session_tell_owner(op->replica->mqtt, next.owner,
                       is_takeover ? CLOSE_TAKEN_OVER : CLOSE_SESSION_LOST);
    next.is_unsettled = true;
    next.ended_ago_ms = session_unheard_ms(op->replica->mqtt, s);
    session_go_offline(op, next, session_grace_ms(op->replica->mqtt->node, &next), then);
}

/* ---- what is due ---- */

static void session_resolve_intent(struct operation *op, const struct mqtt_session *s,
                                   Leat__MqttProgress *p)
{
    const Leat__MqttIntent *intent = p->intents[--p->n_intents];
    uint32_t *ids =
        operation_alloc(op, (p->n_received + intent->n_packet_ids + 1) * sizeof *ids);
    Leat__MqttSession next = *s->state;
    struct writer packed = writer_growing();

    for (size_t i = 0; i < p->n_received; i++)
        ids[i] = p->received[i];
    p->received = ids;
    for (size_t i = 0; s->settled == SETTLED_STORED && i < intent->n_packet_ids; i++)
        ids[p->n_received++] = intent->packet_ids[i];
    rpc_pack(&p->base, &packed);
    CHECK(!packed.failed);
    next.progress = (ProtobufCBinaryData){packed.len, packed.data};
    next.has_intents = p->n_intents > 0;
    session_store(op, &next, session_on_stored);
    writer_release(&packed);
}

static void session_settle(struct operation *op, struct mqtt_session *s)
{
    Leat__MqttProgress *p =
        s->state->has_intents ? session_progress(op, s->state->progress) : NULL;
    Leat__MqttSession next = *s->state;

    if (s->settled == SETTLED_NOTHING) {
        if (p != NULL)
            mqtt_settle_intent(op->replica->mqtt, s, p->intents[p->n_intents - 1]);
        else
            mqtt_settle_will(op->replica->mqtt, s);
        operation_finish(op);
    } else if (p != NULL) {
        session_resolve_intent(op, s, p);
    } else {
        next.will = NULL;
        session_store(op, &next, session_on_stored);
    }
}

void mqtt_start_due(struct operation *op)
{
    struct mqtt_coordinator *mc = op->replica->mqtt;
    struct mqtt_session *s = session_of(op);
    const struct instant now = op->replica->now;

    if (s == NULL || s->job != NULL) {
        operation_finish(op);
    } else if (s->state->owner != NULL && (mqtt_owner_is_gone(mc, s->state->owner) ||
                                           now.mono_ms >= s->heard_ms + MQTT_LEASE_MS)) {
        session_lose_owner(op, s, false, session_on_stored);
    } else if (s->state->owner != NULL || session_wait_ms(mc, s) > 0) {
        session_on_stored(op);
    } else if (s->state->has_intents || s->state->will != NULL) {
        session_settle(op, s);
    } else {
        session_store(op, NULL, session_on_stored);
    }
}

/* ---- CONNECT ---- */

static void connect_answer(struct operation *op, const Leat__MqttSession *state)
{
    Leat__MqttConnectResponse *a =
        ANSWER_NEW(Leat__MqttConnectResponse, leat__mqtt_connect_response, op->request);

    arena_lift(&op->request->arena);
    if (a != NULL && state == NULL) {
        a->must_wait = true;
    } else if (a != NULL) {
        a->is_present = state->was_present;
        a->is_secondary = state->is_secondary;
        a->producer_id = state->producer_id;
        a->producer_epoch = state->producer_epoch;
        a = answer_bytes(op->request, mqtt_bytes(state->progress), &a->progress) ? a
                                                                                 : NULL;
    }
    operation_answer(op, (ProtobufCMessage *)a);
}

static void connect_on_stored(struct operation *op)
{
    struct mqtt_session *s = session_of(op);

    s->heard_ms = op->replica->now.mono_ms;
    mqtt_schedule(op->replica->mqtt, s);
    connect_answer(op, s->state);
}

static void connect_on_prepared(struct operation *op)
{
    if (session_of(op) != NULL)
        mqtt_schedule(op->replica->mqtt, session_of(op));
    mqtt_start_connect(op);
}

static bool session_may_be_evicted(const struct mqtt_session *s)
{
    return s != NULL && s->state->owner == NULL && s->state->will == NULL &&
           !s->state->has_intents && s->state->expiry_s > 0;
}

/* A session that still fences a connection ends, but keeps its producer epoch. */
static void session_start_eviction(struct operation *op)
{
    const struct mqtt_session *s = session_of(op);
    Leat__MqttSession next;

    if (!session_may_be_evicted(s)) { /* another operation of its client id came first */
        operation_finish(op);
        return;
    }
    node_log(op->replica->mqtt->node, LOG_LEVEL_INFO, "mqtt.session_evicted",
             "the offline session of the client %.256s is removed to make room",
             mqtt_client_id_of(op));
    next = *s->state;
    next.expiry_s = 0;
    next.progress = (ProtobufCBinaryData){0};
    session_store(op, session_fence_left_ms(op->replica->mqtt, s) > 0 ? &next : NULL,
                  session_on_stored);
}

/* Each search continues where the last one ended, so that all sessions get a turn. */
static const struct mqtt_session *session_next_candidate(struct mqtt_coordinator *mc)
{
    const struct mqtt_session *s;

    CHECK(mc->table->sessions.count > 0);
    while ((s = map_next(&mc->table->sessions, &mc->eviction_cursor)) == NULL)
        mc->eviction_cursor = 0;
    return s;
}

/* For one more persistent session. */
static bool session_reserve_room(struct operation *op, size_t bytes)
{
    struct mqtt_coordinator *mc = op->replica->mqtt;
    const size_t most =
        (size_t)config_number(mc->node->o.config, CONFIG_MQTT_SESSIONS_MAX) /
        INTERNAL_PARTITIONS;

    return mc->table->persistent_count + mc->admitted_count < most &&
           mqtt_state_has_room(mc, bytes, false) &&
           operation_reserve(op, MEMORY_MQTT, bytes);
}

/* At the limit, a session that is offline and holds nothing makes room. So does the one
 * that the device had before it got a login, which any client could have ended. */
static bool connect_admit_session(struct operation *op, size_t bytes)
{
    struct mqtt_coordinator *mc = op->replica->mqtt;
    const struct mqtt_session *former =
        mqtt_session_find(mc, mqtt_client_id_of(op), ACL_ANONYMOUS);

    if (session_reserve_room(op, bytes))
        return true;
    if (session_may_be_evicted(former)) {
        mqtt_enqueue_for_session(mc, former, session_start_eviction);
        return true;
    }
    for (size_t left = mc->table->sessions.count, looks = 0;
         left > 0 && looks < EVICTION_LOOKS; left--) {
        const struct mqtt_session *s = session_next_candidate(mc);
        const Leat__MqttProgress *p;

        if (!session_may_be_evicted(s) ||
            mqtt_has_operation(mc, mqtt_session_client_id(s->state)))
            continue;
        looks++;
        p = session_progress(op, s->state->progress);
        if (p->n_filters + p->n_received + p->n_outgoing == 0) {
            mqtt_enqueue_for_session(mc, s, session_start_eviction);
            return true;
        }
    }
    return false;
}

static struct mqtt_producer connect_choose_producer(struct mqtt_coordinator *mc,
                                                    const Leat__MqttSession *old)
{
    struct mqtt_producer p;

    if (old != NULL && producer_has_epochs(old->producer_epoch))
        p = (struct mqtt_producer){old->producer_id, old->producer_epoch};
    else if (mc->spare_count > 0)
        p = mc->spare[--mc->spare_count];
    else
        return (struct mqtt_producer){
            PRODUCER_MQTT + (int64_t)prng_below(mc->random, PRODUCER_MQTT), 0};
    p.epoch += EPOCH_OF_NEXT_CONNECTION;
    return p;
}

/* Sets the key and the producer of `next`, which follows the operation's session. */
static void session_succeed(struct operation *op, Leat__MqttSession *next)
{
    struct mqtt_coordinator *mc = op->replica->mqtt;
    const struct mqtt_session *s = session_of(op);
    const struct mqtt_producer producer =
        connect_choose_producer(mc, s != NULL ? s->state : NULL);

    next->client_id = op->member_id;
    if (strcmp(next->client_id, mqtt_client_id_of(op)) != 0)
        next->shared_client_id = answer_constant(mqtt_client_id_of(op));
    next->since_ms = op->replica->now.wall_ms;
    next->producer_id = producer.id;
    next->producer_epoch = producer.epoch;
    next->is_unsettled = s != NULL && session_fence_left_ms(mc, s) > 0;
}

static void connect_store(struct operation *op, const Leat__MqttConnectRequest *q,
                          const struct mqtt_session *s, bool is_secondary)
{
    const Leat__MqttSession *old = s != NULL ? s->state : NULL;
    struct mqtt_coordinator *mc = op->replica->mqtt;
    Leat__MqttSession next = LEAT__MQTT_SESSION__INIT;

    if (q->expiry_s > 0 && (old == NULL || old->expiry_s == 0)) {
        if (!connect_admit_session(op, rpc_packed_size(&q->base))) {
            operation_refuse(op, STATUS_TOO_MANY, NULL);
            return;
        }
        mc->admitted_count++;
        op->counter = &mc->admitted_count;
    }
    session_succeed(op, &next);
    next.is_secondary = is_secondary;
    next.client = q->client;
    next.owner = q->owner;
    next.expiry_s = q->expiry_s;
    next.will = q->will;
    next.was_present = old != NULL && !q->clean_start && !mqtt_session_is_over(mc, s);
    if (next.was_present)
        next.progress = old->progress;
    session_store(op, &next, connect_on_stored);
}

/* A will whose delay has not passed is dropped if the session goes on, and is due if it
 * ends. */
static bool connect_awaits_will(const Leat__MqttConnectRequest *q,
                                const Leat__MqttSession *old, bool is_due)
{
    return old->will != NULL && q->waited_ms < WILL_WAIT_MS &&
           (is_due || (q->clean_start && !old->is_will_deferred));
}

void mqtt_start_connect(struct operation *op)
{
    const Leat__MqttConnectRequest *q = REQUEST_AS(Leat__MqttConnectRequest, op->request);
    struct mqtt_coordinator *mc = op->replica->mqtt;
    struct mqtt_session *s = mqtt_select_session(op, q->client->principal);
    const bool is_secondary =
        mqtt_client_id_is_reserved(mc, q->client_id, q->client->principal);
    Leat__MqttSession old =
        s != NULL ? *s->state : (Leat__MqttSession)LEAT__MQTT_SESSION__INIT;
    const bool is_will_due = s != NULL && session_will_left_ms(mc, s) == 0;
    const bool awaits_will = connect_awaits_will(q, &old, is_will_due);
    const bool is_settling =
        old.owner == NULL &&
        (awaits_will ? is_will_due : old.has_intents && !q->clean_start);

    if (owners_are_equal(old.owner, q->owner)) {
        connect_answer(op, &old);
    } else if (is_secondary && !q->may_be_secondary) {
        operation_refuse(op, STATUS_CLUSTER_AUTHORIZATION_FAILED, NULL);
    } else if (is_settling || mqtt_owner_is_gone(mc, q->owner)) {
        connect_answer(op, NULL); /* the second: this shard's metadata may be behind */
    } else if (old.owner != NULL &&
               (q->waited_ms >= TAKEOVER_MS || mqtt_owner_is_gone(mc, old.owner))) {
        session_lose_owner(op, s, true, connect_on_prepared);
    } else if (old.owner != NULL) {
        session_tell_owner(mc, old.owner, CLOSE_TAKEOVER_WAITS);
        connect_answer(op, NULL);
    } else if (awaits_will) {
        old.will_due_ms = 0;
        session_store(op, &old, connect_on_prepared);
    } else {
        connect_store(op, q, s, is_secondary);
    }
}

/* ---- other requests ---- */

static void session_on_created(struct operation *op)
{
    struct mqtt_session *s = session_of(op);

    s->heard_ms = s->offline_ms = op->replica->now.mono_ms;
    session_on_stored(op);
}

void mqtt_create_offline_session(struct operation *op, Leat__MqttSession *next)
{
    struct mqtt_coordinator *mc = op->replica->mqtt;

    CHECK(session_of(op) == NULL || mqtt_session_is_vacant(mc, session_of(op)));
    CHECK(next->owner == NULL && next->will == NULL);
    if (next->expiry_s == 0 || !session_reserve_room(op, rpc_packed_size(&next->base))) {
        operation_refuse(
            op, STATUS_TOO_MANY,
            "there is no room for another MQTT session: see mqtt.sessions.max, "
            "mqtt.session.expiry.max.ms and memory.limit");
        return;
    }
    mc->admitted_count++;
    op->counter = &mc->admitted_count;
    session_succeed(op, next);
    session_store(op, next, session_on_created);
}

/* Positions and open exchanges change a session's size a little all the time. */
static bool update_has_room(struct operation *op, const struct mqtt_session *s,
                            const Leat__MqttUpdateRequest *q)
{
    const size_t before = s->state->progress.len;

    return q->progress.len <= before + (q->has_new_filters ? 0 : PROGRESS_SMALL_BYTES) ||
           (mqtt_state_has_room(op->replica->mqtt, q->progress.len - before,
                                q->progress.len <= PROGRESS_SMALL_BYTES) &&
            operation_reserve(op, MEMORY_MQTT, q->progress.len - before));
}

void mqtt_start_update(struct operation *op)
{
    const Leat__MqttUpdateRequest *q = REQUEST_AS(Leat__MqttUpdateRequest, op->request);
    struct mqtt_session *s = mqtt_sessions_with_id(op->replica->mqtt, q->client_id);
    Leat__MqttRecord r = LEAT__MQTT_RECORD__INIT;
    Leat__MqttUpdateRequest update = LEAT__MQTT_UPDATE_REQUEST__INIT;
    Leat__MqttSession next;

    while (s != NULL && !owners_are_equal(s->state->owner, q->owner))
        s = s->next;
    if (s == NULL) {
        operation_refuse(op, STATUS_FENCED_INSTANCE, NULL);
        return;
    }
    op->member_id = operation_text(op, s->state->client_id);
    s->heard_ms = op->replica->now.mono_ms;
    next = *s->state;
    if (q->ends) {
        next.progress =
            q->number > 0 && update_has_room(op, s, q) ? q->progress : next.progress;
        next.will = q->keeps_will ? next.will : NULL;
        next.expiry_s = q->expiry_s;
        next.is_unsettled |= q->is_unsettled;
        next.silent_ms = q->silent_ms;
        next.ended_ago_ms =
            q->ended_ago_ms + (uint32_t)(s->heard_ms - op->request->arrived.mono_ms);
        session_go_offline(op, next, q->will_grace_ms, session_on_stored);
    } else if (q->number > next.number && !update_has_room(op, s, q)) {
        operation_refuse(op, STATUS_TOO_MANY, NULL);
    } else if (q->number > next.number) {
        update.client_id = op->member_id;
        update.number = q->number;
        update.progress = q->progress;
        r.kind_case = LEAT__MQTT_RECORD__KIND_PROGRESS;
        r.progress = &update;
        mqtt_append(op, &r, session_on_stored);
    } else {
        session_on_stored(op);
    }
}

void mqtt_start_delete(struct operation *op)
{
    const Leat__MqttSessionDeleteRequest *q =
        REQUEST_AS(Leat__MqttSessionDeleteRequest, op->request);
    const struct mqtt_session *s =
        mqtt_session_find(op->replica->mqtt, q->client_id, q->principal);
    Leat__MqttSession next;

    if (s == NULL) {
        operation_refuse(op, STATUS_RESOURCE_NOT_FOUND,
                         "there is no MQTT session with this client id");
        return;
    }
    op->member_id = operation_text(op, s->state->client_id);
    if (request_is_dry_run(op->request)) {
        session_on_stored(op);
        return;
    }
    next = *s->state;
    if (next.owner != NULL)
        session_tell_owner(op->replica->mqtt, next.owner, CLOSE_SESSION_LOST);
    next.is_unsettled |= next.owner != NULL;
    next.expiry_s = 0;
    next.will = NULL;
    session_go_offline(op, next, 0, session_on_stored);
}
