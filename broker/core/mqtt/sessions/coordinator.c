/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"

#include <string.h>

/* No group's name has a control character, and transactional ids have another one. */
#define LINE_PREFIX "\2"

enum { TICK_MS = 1000, MEASURE_MS = 15000 };

static struct writer mqtt_queue_key(const char *client_id)
{
    struct writer key = writer_growing();

    write_format(&key, LINE_PREFIX "%s%c", client_id, 0);
    CHECK(!key.failed);
    return key;
}

bool mqtt_has_operation(const struct mqtt_coordinator *mc, const char *client_id)
{
    struct writer key = mqtt_queue_key(client_id);
    const bool found = map_get(&mc->replica->lines, bytes_of((char *)key.data)) != NULL;

    writer_release(&key);
    return found;
}

static void mqtt_enqueue(struct mqtt_coordinator *mc, const char *client_id,
                         struct request *r, operation_step *start)
{
    struct writer key = mqtt_queue_key(client_id);

    operation_enqueue(mc->replica, (const char *)key.data, r, true, NULL, start);
    writer_release(&key);
}

void mqtt_enqueue_for_session(struct mqtt_coordinator *mc, const struct mqtt_session *s,
                              operation_step *start)
{
    struct writer key = mqtt_queue_key(mqtt_session_client_id(s->state));

    operation_enqueue(mc->replica, (const char *)key.data, NULL, true,
                      s->state->client_id, start);
    writer_release(&key);
}

const char *mqtt_client_id_of(const struct operation *op)
{
    return op->line->key + strlen(LINE_PREFIX);
}

bool mqtt_state_has_room(const struct mqtt_coordinator *mc, size_t bytes, bool is_stored)
{
    struct memory_account *a = mc->replica->memory;

    if (bytes + memory_account_plan(a)->limit / (is_stored ? 64 : 32) <=
        memory_room(a, MEMORY_MQTT))
        return true;
    memory_note_refusal(a, MEMORY_MQTT);
    return false;
}

void mqtt_append(struct operation *op, const Leat__MqttRecord *r, operation_step *then)
{
    struct writer packed = writer_growing();

    mqtt_record_pack(r, &packed);
    operation_append(op, &(struct bytes){packed.data, packed.len}, 1, then);
    writer_release(&packed);
}

/* Only the wall clock tells how long a session was offline before this coordinator
 * started. That time counts as soon as the clock is confirmed. */
static void mqtt_restore_ages(struct mqtt_coordinator *mc)
{
    const struct instant now = mc->replica->now;
    struct mqtt_session *s;

    if (mc->has_ages || !mc->is_clock_trusted(mc->replica->owner))
        return;
    mc->has_ages = true;
    for (size_t i = 0; (s = map_next(&mc->table->sessions, &i)) != NULL;) {
        const int64_t since_ms =
            clock_steps_apply(&mc->node->clock.steps, s->state->since_ms, 0);
        const int64_t offline_ms = now.mono_ms - (now.wall_ms - since_ms);

        if (s->state->owner == NULL && s->offline_ms == mc->started_ms &&
            offline_ms < s->offline_ms) {
            s->offline_ms = offline_ms;
            mqtt_schedule(mc, s);
        }
    }
}

/* ---- requests ---- */

#define FIELD(Type, field) (REQUEST_AS(Leat__Mqtt##Type##Request, r)->field)

/* NULL if it is no request for a coordinator. */
static const char *mqtt_key_of(const struct request *r)
{
    switch ((int)r->row->api) {
    case RPC_MQTT_CONNECT: return FIELD(Connect, client_id);
    case RPC_MQTT_UPDATE: return FIELD(Update, client_id);
    case RPC_MQTT_RETAINED: return FIELD(Retained, topic);
    case RPC_MQTT_SESSIONS: return FIELD(Sessions, client_id);
    case RPC_MQTT_SESSION_DELETE: return FIELD(SessionDelete, client_id);
    case RPC_MQTT_SESSION_RESTORE: return FIELD(SessionRestore, client_id);
    case RPC_MQTT_RETAINED_EXPORT: return FIELD(RetainedExport, topic);
    case RPC_MQTT_RETAINED_IMPORT: return FIELD(RetainedImport, topic);
    default: return NULL;
    }
}

bool mqtt_partition_for(const struct request *r, int32_t *partition)
{
    const char *key = mqtt_key_of(r);

    if (key == NULL)
        return false;
    if (r->row->api == RPC_MQTT_SESSIONS && key[0] == '\0')
        *partition = (uint32_t)FIELD(Sessions, partition) < INTERNAL_PARTITIONS
                         ? FIELD(Sessions, partition)
                         : -1;
    else
        *partition = internal_partition_after_split(key);
    return true;
}

static bool mqtt_connect_is_valid(const Leat__MqttConnectRequest *q)
{
    return q->owner != NULL && q->client != NULL &&
           (q->will == NULL || q->will->message != NULL);
}

void mqtt_coordinator_request(struct mqtt_coordinator *mc, struct request *r)
{
    const enum rpc_api api = (enum rpc_api)r->row->api;

    mqtt_restore_ages(mc);
    if (api == RPC_MQTT_SESSIONS)
        mqtt_list_sessions(mc, r);
    else if (api == RPC_MQTT_RETAINED)
        mqtt_retained_request(mc, r);
    else if (api == RPC_MQTT_RETAINED_EXPORT || api == RPC_MQTT_RETAINED_IMPORT)
        mqtt_retained_backup_request(mc, r);
    else if (api == RPC_MQTT_SESSION_RESTORE)
        mqtt_enqueue(mc, mqtt_key_of(r), r, mqtt_start_restore);
    else if (api == RPC_MQTT_SESSION_DELETE)
        mqtt_enqueue(mc, mqtt_key_of(r), r, mqtt_start_delete);
    else if (api == RPC_MQTT_UPDATE && FIELD(Update, owner) != NULL)
        mqtt_enqueue(mc, mqtt_key_of(r), r, mqtt_start_update);
    else if (api == RPC_MQTT_CONNECT &&
             mqtt_connect_is_valid(REQUEST_AS(Leat__MqttConnectRequest, r)))
        mqtt_enqueue(mc, mqtt_key_of(r), r, mqtt_start_connect);
    else
        request_refuse(r, STATUS_INVALID_REQUEST, "the request lacks a part");
}

/* ---- time ---- */

static void mqtt_show_metrics(struct mqtt_coordinator *mc, bool serves)
{
    static const enum metric_id ids[] = {
        METRIC_MQTT_SESSIONS, METRIC_MQTT_SESSIONS_OFFLINE, METRIC_MQTT_BACKLOG,
        METRIC_MQTT_RETAINED, METRIC_MQTT_RETAINED_BYTES};
    const struct mqtt_table *t = mc->table;
    const uint64_t values[] = {t->sessions.count, t->offline_count,
                               t->sessions.count > 0 ? mc->backlog : 0, t->retained_count,
                               t->retained_bytes};

    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        metric_add(mc->node->o.metrics, ids[i], (serves ? values[i] : 0) - mc->shown[i]);
        mc->shown[i] = serves ? values[i] : 0;
    }
}

static void mqtt_coordinator_tick(struct mqtt_coordinator *mc)
{
    const int64_t now_ms = mc->node->now.mono_ms;
    struct mqtt_session *s;

    mc->tick_ms = now_ms + TICK_MS;
    mqtt_restore_ages(mc);
    for (size_t i = 0; mc->checked_metadata != mc->node->image->applied &&
                       (s = map_next(&mc->table->sessions, &i)) != NULL;)
        if (s->state->owner != NULL && mqtt_owner_is_gone(mc, s->state->owner))
            CHECK(heap_set(&mc->table->due, &s->due, now_ms));
    mc->checked_metadata = mc->node->image->applied;
    mqtt_retained_tick(mc);
    if (now_ms - mc->measured_ms >= MEASURE_MS && mc->measuring == NULL) {
        mc->measured_ms = now_ms;
        mqtt_list_sessions(mc, NULL);
    }
    mqtt_show_metrics(mc, true);
}

static void mqtt_on_coordinator_timer(struct node *n, struct timer *t)
{
    struct mqtt_coordinator *mc = container_of(t, struct mqtt_coordinator, timer);
    struct heap_node *first;

    mqtt_coordinator_wake(mc);
    if (n->now.mono_ms >= mc->tick_ms)
        mqtt_coordinator_tick(mc);
    while ((first = heap_first(&mc->table->due)) != NULL &&
           first->at_ms <= n->now.mono_ms) {
        heap_remove(&mc->table->due, first);
        mqtt_enqueue_for_session(mc, container_of(first, struct mqtt_session, due),
                                 mqtt_start_due);
    }
    mqtt_coordinator_arm(mc);
}

void mqtt_coordinator_wake(struct mqtt_coordinator *mc)
{
    CHECK(!replica_status(mc->replica));
    mc->wake(mc->replica->owner, node_stamp_time(mc->node));
}

void mqtt_coordinator_arm(struct mqtt_coordinator *mc)
{
    const struct heap_node *first = heap_first(&mc->table->due);

    mc->timer.fire = mqtt_on_coordinator_timer;
    if (mc->table->sessions.count > 0 || mc->followers.count > 0 || mc->shown[0] > 0)
        timer_set(mc->node, &mc->timer,
                  first != NULL && first->at_ms < mc->tick_ms ? first->at_ms
                                                              : mc->tick_ms);
}

void mqtt_coordinator_start(struct mqtt_coordinator *mc)
{
    struct mqtt_session *s;

    mc->checked_metadata = -1;
    mc->started_ms = mc->replica->now.mono_ms;
    mc->has_ages = false;
    for (size_t i = 0; (s = map_next(&mc->table->sessions, &i)) != NULL;) {
        s->heard_ms = s->offline_ms = mc->started_ms;
        s->settled = SETTLED_NOTHING;
        mqtt_schedule(mc, s);
    }
    mqtt_retained_start(mc);
    mqtt_coordinator_arm(mc);
}

void mqtt_coordinator_stop(struct mqtt_coordinator *mc)
{
    mqtt_jobs_cancel(mc->node, mc);
    mqtt_retained_stop(mc);
    timer_stop(mc->node, &mc->timer);
    mqtt_show_metrics(mc, false);
}
