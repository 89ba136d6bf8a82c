/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/sessions/table.h"

#include "broker/core/security/acl_table.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/rpc/group.pb-c.h"

#include <stdlib.h>
#include <string.h>

enum { SESSION_BYTES = 640 }; /* unpacked, beyond its packed size */
/* Of a message, beyond its content. Fixed, so that every release admits the same
 * messages. */
enum { RETAINED_BYTES = 88 };

/* ---- sessions ---- */

static void table_count_session(struct mqtt_table *t, const struct mqtt_session *s,
                                size_t sign)
{
    t->persistent_count += sign * (s->state->expiry_s > 0);
    t->offline_count += sign * (s->state->owner == NULL);
    t->session_bytes += sign * (s->bytes + s->state->progress.len);
}

const char *mqtt_session_client_id(const Leat__MqttSession *state)
{
    return state->shared_client_id[0] != '\0' ? state->shared_client_id
                                              : state->client_id;
}

bool mqtt_session_can_reserve(const Leat__MqttSession *state)
{
    return !state->is_secondary && strcmp(state->client->principal, ACL_ANONYMOUS) != 0;
}

/* The order depends on the states alone, so all replicas have the same one. */
static bool table_session_precedes(const Leat__MqttSession *a, const Leat__MqttSession *b)
{
    if (mqtt_session_can_reserve(a) != mqtt_session_can_reserve(b))
        return mqtt_session_can_reserve(a);
    return strcmp(a->client->principal, b->client->principal) < 0;
}

/* The map borrows its key from the first session, so it is put again at each change. */
static void table_index_session(struct mqtt_table *t, struct mqtt_session *s)
{
    struct mqtt_session *first =
        map_remove(&t->client_ids, bytes_of(mqtt_session_client_id(s->state)));
    struct mqtt_session **at = &first;

    while (*at != NULL && table_session_precedes((*at)->state, s->state))
        at = &(*at)->next;
    s->next = *at;
    *at = s;
    CHECK(map_put(&t->client_ids, bytes_of(mqtt_session_client_id(first->state)), first));
}

static void table_unindex_session(struct mqtt_table *t, const struct mqtt_session *s)
{
    struct mqtt_session *first =
        map_remove(&t->client_ids, bytes_of(mqtt_session_client_id(s->state)));
    struct mqtt_session **at = &first;

    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
    if (first != NULL)
        CHECK(map_put(&t->client_ids, bytes_of(mqtt_session_client_id(first->state)),
                      first));
}

/* Leaves it without a state. */
static void table_unlink_session(struct mqtt_table *t, struct mqtt_session *s)
{
    table_count_session(t, s, SIZE_MAX);
    table_unindex_session(t, s);
    map_remove(&t->sessions, bytes_of(s->state->client_id));
    leat__mqtt_session__free_unpacked(s->state, NULL);
}

static void table_remove_session(struct mqtt_table *t, struct mqtt_session *s)
{
    if (s == NULL)
        return;
    CHECK(s->job == NULL);
    table_unlink_session(t, s);
    heap_remove(&t->due, &s->due);
    free(s);
}

/* Takes the state over. */
static void table_put_session(struct mqtt_table *t, Leat__MqttSession *state)
{
    struct mqtt_session *s = map_get(&t->sessions, bytes_of(state->client_id));

    if (s != NULL)
        table_unlink_session(t, s);
    else
        s = must_zalloc(sizeof *s);
    s->state = state;
    s->bytes = SESSION_BYTES + rpc_packed_size(&state->base) - state->progress.len;
    s->settled = SETTLED_NOTHING;
    table_count_session(t, s, 1);
    table_index_session(t, s);
    CHECK(map_put(&t->sessions, bytes_of(state->client_id), s));
}

static enum status table_swap_progress(struct mqtt_table *t,
                                       Leat__MqttUpdateRequest *update)
{
    const struct mqtt_session *s = map_get(&t->sessions, bytes_of(update->client_id));
    const ProtobufCBinaryData progress = update->progress;

    if (s == NULL)
        return STATUS_CORRUPT;
    t->session_bytes += progress.len - s->state->progress.len;
    update->progress = s->state->progress;
    s->state->progress = progress;
    s->state->number = update->number;
    return STATUS_OK;
}

/* ---- retained messages ---- */

struct mqtt_retained *mqtt_retained_new(const struct mqtt_content *content,
                                        const struct retained_version *version)
{
    struct mqtt_retained *m =
        must_alloc(sizeof *m + mqtt_message_bytes(&content->message));

    *m = (struct mqtt_retained){.content = *content, .version = *version};
    mqtt_message_move(&m->content.message, m->bytes);
    return m;
}

size_t mqtt_retained_cost(size_t message_bytes)
{
    return RETAINED_BYTES + message_bytes;
}

void mqtt_retained_to_wire(const struct mqtt_retained *m, Leat__MqttMessage *out)
{
    mqtt_content_to_wire(&m->content, out);
    out->partition = m->version.partition;
    out->offset = m->version.offset;
    out->timestamp_ms = m->version.timestamp_ms;
    out->admitted_ms = m->version.origin.admitted_ms;
    out->producer_hash = m->version.origin.producer_hash;
    out->will_hash = m->version.origin.will_hash;
    out->client_hash = m->version.origin.client_hash;
}

size_t mqtt_retained_seek(const struct mqtt_retained_topic *t, struct bytes name)
{
    size_t low = 0, high = t->count;

    while (low < high)
        if (bytes_compare(t->messages[(low + high) / 2]->content.message.topic, name) < 0)
            low = (low + high) / 2 + 1;
        else
            high = (low + high) / 2;
    return low;
}

struct mqtt_retained *mqtt_retained_find(const struct mqtt_retained_topic *t,
                                         struct bytes name)
{
    const size_t at = t != NULL ? mqtt_retained_seek(t, name) : 0;
    struct mqtt_retained *m = t != NULL && at < t->count ? t->messages[at] : NULL;

    return m != NULL && bytes_equal(m->content.message.topic, name) ? m : NULL;
}

size_t mqtt_retained_cost_of(const struct mqtt_retained_topic *t, struct bytes name)
{
    const struct mqtt_retained *m = mqtt_retained_find(t, name);

    return m != NULL ? mqtt_retained_cost(mqtt_message_bytes(&m->content.message)) : 0;
}

static uint32_t *table_holder_bucket(const struct mqtt_retained_topic *t,
                                     uint32_t client_hash, bool is_second)
{
    return &t->held[(client_hash >> (is_second ? 16 : 0)) % MQTT_HOLDER_BUCKETS];
}

size_t mqtt_retained_held_by(const struct mqtt_retained_topic *t, uint32_t client_hash)
{
    return t != NULL && t->held != NULL
               ? amount_min(*table_holder_bucket(t, client_hash, false),
                            *table_holder_bucket(t, client_hash, true))
               : 0;
}

static void table_count_retained(struct mqtt_retained_topic *t,
                                 const struct mqtt_retained *m, size_t sign)
{
    const size_t bytes =
        sign * mqtt_retained_cost(mqtt_message_bytes(&m->content.message));

    if (t->held == NULL)
        t->held = must_zalloc(MQTT_HOLDER_BUCKETS * sizeof *t->held);
    t->bytes += bytes;
    *table_holder_bucket(t, m->version.origin.client_hash, false) += (uint32_t)bytes;
    *table_holder_bucket(t, m->version.origin.client_hash, true) += (uint32_t)bytes;
}

static void table_put_retained(struct mqtt_retained_topic *t, const Leat__MqttMessage *m)
{
    const struct mqtt_content content = mqtt_content_from_wire(m);
    const size_t at = mqtt_retained_seek(t, content.message.topic),
                 before = mqtt_retained_cost_of(t, content.message.topic);

    if (before > 0) {
        table_count_retained(t, t->messages[at], SIZE_MAX);
        free(t->messages[at]);
    }
    if (before > 0 && m->payload.len == 0)
        memmove((void *)(t->messages + at), (void *)(t->messages + at + 1),
                (--t->count - at) * sizeof(void *));
    if (m->payload.len == 0)
        return;
    if (before == 0 && t->count == t->capacity) {
        t->capacity = t->capacity > 0 ? 2 * t->capacity : 16;
        t->messages = (struct mqtt_retained **)must_realloc((void *)t->messages,
                                                            t->capacity * sizeof(void *));
    }
    if (before == 0)
        memmove((void *)(t->messages + at + 1), (void *)(t->messages + at),
                (t->count++ - at) * sizeof(void *));
    t->messages[at] = mqtt_retained_new(
        &content, &(struct retained_version){
                      m->partition,
                      m->offset,
                      m->timestamp_ms,
                      {m->admitted_ms, m->producer_hash, m->will_hash, m->client_hash}});
    table_count_retained(t, t->messages[at], 1);
}

static void table_clear_topic(struct mqtt_retained_topic *t)
{
    while (t->count > 0)
        free(t->messages[--t->count]);
    free(t->held);
    t->held = NULL;
    t->bytes = t->place_count = 0;
}

static enum status table_apply_retained(struct mqtt_table *table,
                                        const Leat__MqttRetained *r)
{
    const Leat__MqttPosition *at = r->position;
    struct mqtt_retained_topic *t;
    struct uuid id;

    if (at == NULL || !uuid_from(mqtt_bytes(at->topic_id), &id))
        return STATUS_INVALID_RECORD;
    if ((t = map_get(&table->topics, bytes_of(at->topic))) == NULL) {
        t = must_zalloc(sizeof *t);
        t->name = must_text(at->topic);
        CHECK(map_put(&table->topics, bytes_of(t->name), t));
    }
    table->retained_count -= t->count;
    table->retained_bytes -= t->bytes;
    if (!uuid_equal(id, t->id))
        table_clear_topic(t);
    t->id = id;
    if (at->n_offsets > 0) {
        t->place_count = at->n_offsets;
        t->places = must_realloc(t->places, t->place_count * sizeof *t->places);
        for (size_t i = 0; i < t->place_count; i++)
            t->places[i] = mqtt_position_get(at, i);
    }
    for (size_t i = 0; i < r->n_messages; i++)
        table_put_retained(t, r->messages[i]);
    table->retained_count += t->count;
    table->retained_bytes += t->bytes;
    return STATUS_OK;
}

/* ---- the table ---- */

enum status mqtt_table_apply(struct mqtt_table *t, struct bytes record)
{
    Leat__MqttRecord *r = leat__mqtt_record__unpack(NULL, record.len, record.data);
    enum status st = STATUS_OK;

    if (r == NULL)
        return STATUS_INVALID_RECORD;
    if (r->kind_case == LEAT__MQTT_RECORD__KIND_SESSION && r->session->client != NULL) {
        table_put_session(t, r->session);
        r->kind_case = LEAT__MQTT_RECORD__KIND__NOT_SET;
    } else if (r->kind_case == LEAT__MQTT_RECORD__KIND_PROGRESS) {
        st = table_swap_progress(t, r->progress);
    } else if (r->kind_case == LEAT__MQTT_RECORD__KIND_REMOVE_SESSION) {
        table_remove_session(t, map_get(&t->sessions, bytes_of(r->remove_session)));
    } else if (r->kind_case == LEAT__MQTT_RECORD__KIND_RETAINED) {
        st = table_apply_retained(t, r->retained);
    } else {
        st = r->base.n_unknown_fields > 0 ? STATUS_UNSUPPORTED_VERSION
                                          : STATUS_INVALID_RECORD;
    }
    leat__mqtt_record__free_unpacked(r, NULL);
    return st;
}

void mqtt_record_pack(const Leat__MqttRecord *r, struct writer *out)
{
    Leat__Group__Record outer = LEAT__GROUP__RECORD__INIT;
    struct writer inner = writer_growing();

    rpc_pack(&r->base, &inner);
    outer.kind_case = LEAT__GROUP__RECORD__KIND_MQTT;
    outer.mqtt = (ProtobufCBinaryData){inner.len, inner.data};
    rpc_pack(&outer.base, out);
    CHECK(!inner.failed && !out->failed);
    writer_release(&inner);
}

static void table_emit(const Leat__MqttRecord *r,
                       void (*emit)(void *to, struct bytes record), void *to)
{
    struct writer packed = writer_growing();

    mqtt_record_pack(r, &packed);
    emit(to, (struct bytes){packed.data, packed.len});
    writer_release(&packed);
}

static void table_snapshot_topic(struct mqtt_retained_topic *t,
                                 void (*emit)(void *to, struct bytes record), void *to)
{
    Leat__MqttRecord r = LEAT__MQTT_RECORD__INIT;
    Leat__MqttRetained retained = LEAT__MQTT_RETAINED__INIT;
    Leat__MqttPosition at = LEAT__MQTT_POSITION__INIT;
    Leat__MqttMessage message, *messages = &message;
    struct arena arena = {0};

    at.topic = t->name;
    at.topic_id = (ProtobufCBinaryData){UUID_BYTES, t->id.id};
    mqtt_position_alloc(&at, &arena, t->place_count);
    for (size_t i = 0; i < t->place_count; i++)
        mqtt_position_set(&at, i, t->places[i]);
    retained.position = &at;
    r.kind_case = LEAT__MQTT_RECORD__KIND_RETAINED;
    r.retained = &retained;
    table_emit(&r, emit, to);
    mqtt_position_alloc(&at, &arena, 0);
    retained.messages = &messages;
    retained.n_messages = 1;
    for (size_t i = 0; i < t->count; i++) {
        mqtt_retained_to_wire(t->messages[i], &message);
        table_emit(&r, emit, to);
    }
    arena_release(&arena);
}

void mqtt_table_snapshot(const struct mqtt_table *t,
                         void (*emit)(void *to, struct bytes record), void *to)
{
    Leat__MqttRecord r = LEAT__MQTT_RECORD__INIT;
    struct mqtt_retained_topic *topic;
    const struct mqtt_session *s;

    r.kind_case = LEAT__MQTT_RECORD__KIND_SESSION;
    for (size_t i = 0; (s = map_next(&t->sessions, &i)) != NULL;) {
        r.session = s->state;
        table_emit(&r, emit, to);
    }
    for (size_t i = 0; (topic = map_next(&t->topics, &i)) != NULL;)
        table_snapshot_topic(topic, emit, to);
}

void mqtt_table_release(struct mqtt_table *t)
{
    struct mqtt_retained_topic *topic;
    struct mqtt_session *s;

    for (size_t i = 0; (s = map_next(&t->sessions, &i)) != NULL;)
        table_remove_session(t, s);
    for (size_t i = 0; (topic = map_next(&t->topics, &i)) != NULL;) {
        table_clear_topic(topic);
        free((void *)topic->messages);
        free(topic->places);
        free(topic->name);
        free(topic);
    }
    map_release(&t->sessions);
    map_release(&t->client_ids);
    map_release(&t->topics);
    heap_release(&t->due);
    *t = (struct mqtt_table){0};
}
