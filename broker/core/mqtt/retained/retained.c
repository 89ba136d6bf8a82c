/* SPDX-License-Identifier: Apache-2.0
 *
 * The retained messages of a topic are derived from its log, so they never disagree with
 * it. A follower reads the topic from when it was first asked about, and commits the
 * changes together with its position. */
#include "broker/core/mqtt/sessions/coordinator_inner.h"

#include "broker/core/gateway/offset_lookup.h"
#include "broker/core/mqtt/retained/versions.h"
#include "broker/core/records/produce_restore.h"
#include "broker/core/mqtt/shard.h"
#include "proto/base/murmur2.h"
#include "broker/core/mqtt/packets/filter.h"
#include "broker/core/mqtt/publishing/messages.h"
#include "broker/core/mqtt/delivery/tail.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

#include <stdlib.h>
#include <string.h>

THRESHOLD(RETAINED_WRITE_BYTES, 512 * 1024,
          128); /* no further change is added to a record */
SHARED_THRESHOLD(RETAINED_PAGE_BYTES, 128 * 1024, 128);
THRESHOLD(RETAINED_PAGE_LOOKS, 8192, 2);

enum {
    WAIT_MS = MQTT_ASK_MS * 3 / 5,
    SWEEP_MS = 30000,
    OVERDRAFT_BYTES = 8 * 1024 * 1024, /* for other producers */
    /* Parts of mqtt.retained.bytes.max. A reserve beyond it is for small changes of
     * messages that are there, and half of it also for clients that hold little. */
    RESERVE_DIVISOR = 8,
    SMALL_CHANGE_DIVISOR = 65536,
    SMALL_HOLDER_DIVISOR = 1024,
};

TAILQ_HEAD(request_list, request);

struct follower {
    struct mqtt_coordinator *mc;
    char *name;
    struct mqtt_tail tail;
    bool is_started; /* the tail has its positions */
    struct mqtt_versions versions;

    struct mqtt_retained **changes; /* that are not in the log yet */
    size_t count, capacity, bytes;
    uint64_t added, written, applied; /* numbers of changes */
    bool must_write, is_writing;
    int64_t swept_ms;

    /* Requests wait for a lookup of the topic's end that begins after they have come, and
     * then as `batch` until the messages before that end are applied. */
    struct request_list waiting, batch;
    struct mqtt_job *lookup;
    int64_t *ends;
    size_t end_count;

    /* Imports wait until the change with this number is applied. */
    struct request_list imports;
    uint64_t imported;
};

static void follower_advance(struct follower *f);

static struct mqtt_retained_topic *follower_state(const struct follower *f)
{
    return map_get(&f->mc->table->topics, bytes_of(f->name));
}

static size_t follower_bytes_max(const struct follower *f)
{
    return (size_t)config_number(f->mc->node->o.config, CONFIG_MQTT_RETAINED_BYTES);
}

/* ---- changes ---- */

static void follower_add_change(struct follower *f, const struct mqtt_content *content,
                                const struct retained_version *version)
{
    if (f->count == f->capacity) {
        f->capacity = f->capacity > 0 ? 2 * f->capacity : 16;
        f->changes = (struct mqtt_retained **)must_realloc((void *)f->changes,
                                                           f->capacity * sizeof(void *));
    }
    f->changes[f->count] = mqtt_retained_new(content, version);
    mqtt_versions_put(&f->versions, f->changes[f->count++], ++f->added,
                      f->mc->node->now.mono_ms);
    f->bytes += mqtt_retained_cost(mqtt_message_bytes(&content->message));
}

static void follower_drop_changes(struct follower *f, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        f->bytes -=
            mqtt_retained_cost(mqtt_message_bytes(&f->changes[i]->content.message));
        free(f->changes[i]);
    }
    f->count -= count;
    if (f->count > 0)
        memmove((void *)f->changes, (void *)(f->changes + count),
                f->count * sizeof(void *));
}

static bool follower_has_room(const struct follower *f, size_t cost, bool is_change,
                              uint32_t client_hash)
{
    const struct mqtt_retained_topic *t = follower_state(f);
    const size_t most = follower_bytes_max(f);
    const bool is_small =
        mqtt_retained_held_by(t, client_hash) + cost <= most / SMALL_HOLDER_DIVISOR;
    const size_t beyond = client_hash == 0 ? OVERDRAFT_BYTES
                          : is_change && cost <= most / SMALL_CHANGE_DIVISOR
                              ? most / RESERVE_DIVISOR
                          : is_small ? most / RESERVE_DIVISOR / 2
                                     : 0;

    return (t != NULL ? t->bytes : 0) + f->bytes + cost <= most + beyond &&
           mqtt_state_has_room(f->mc, f->bytes + cost, beyond > 0);
}

static void follower_report_full(struct follower *f, struct bytes name,
                                 const char *client_id)
{
    struct node *n = f->mc->node;

    metric_add(n->o.metrics, METRIC_MQTT_RETAINED_DROPPED, 1);
    node_log(n, LOG_LEVEL_WARN, "mqtt.not_retained",
             "topic %s has no room to retain the message of %s%s for %.*s: see "
             "mqtt.retained.bytes.max and memory.limit",
             f->name, client_id != NULL ? "the client " : "another producer",
             client_id != NULL ? client_id : "", (int)name.len, (const char *)name.data);
    mqtt_note_problem(n, PROBLEM_MQTT_RETAINED_FULL, f->name);
}

static int32_t follower_home(const struct follower *f, struct bytes name)
{
    return murmur2_partition(name.data, name.len, f->tail.count);
}

/* A message without room removes the older one. */
static void follower_retain(struct follower *f, struct mqtt_content content,
                            const struct retained_version *version, bool is_restored,
                            const char *client_id)
{
    const struct mqtt_retained_topic *t = follower_state(f);
    struct mqtt_message *m = &content.message;
    const size_t cost = mqtt_retained_cost(mqtt_message_bytes(m));
    const size_t before = mqtt_retained_cost_of(t, m->topic);

    if (mqtt_versions_have_newer(&f->versions, t, m->topic, version,
                                 follower_home(f, m->topic), is_restored)) {
        MARK("a retained record is older than the retained message");
        return;
    }
    if (m->payload.len > 0 &&
        (m->payload.len + m->properties.len > MQTT_RETAINED_MESSAGE_MAX ||
         (cost > before && !follower_has_room(f, cost - before, before > 0,
                                              version->origin.client_hash)))) {
        follower_report_full(f, m->topic, client_id);
        m->payload.len = 0;
    }
    if (m->payload.len == 0)
        m->properties.len = 0;
    follower_add_change(f, &content, version);
}

static void follower_on_record(struct mqtt_tail *tail, int32_t partition,
                               const struct batch *b, const struct record *r)
{
    struct follower *f = container_of(tail, struct follower, tail);
    struct writer properties = writer_growing();
    const struct topic *known;
    struct retained_version version;
    const char *client_id;

    if (r->header_count == 0 || !mqtt_record_is_retained(r))
        return;
    known = image_topic_by_id(tail->node->image, tail->topic_id);
    version = mqtt_versions_identify(&f->versions, follower_state(f), partition, b, r,
                                     node_stamp_time(tail->node), &client_id);
    follower_retain(f, mqtt_content_of(r, &properties), &version,
                    known != NULL && known->is_restored && restore_has_marked(b),
                    client_id);
    writer_release(&properties);
}

static void follower_on_fetched(struct mqtt_tail *tail)
{
    struct follower *f = container_of(tail, struct follower, tail);

    mqtt_coordinator_wake(f->mc);
    follower_advance(f);
}

static void follower_on_written(struct operation *op)
{
    struct follower *f = op->work;

    operation_finish(op);
    f->is_writing = false;
    f->applied = f->written;
    if (mqtt_versions_are_many(&f->versions))
        mqtt_versions_expire(&f->versions, f->applied, f->mc->node->now.mono_ms);
    follower_advance(f);
}

/* The messages before it are applied. */
static struct read_place follower_applied(const struct follower *f, size_t partition)
{
    const struct mqtt_retained_topic *t = follower_state(f);

    if ((f->count == 0 && !f->is_writing) || PLANT(70))
        return f->tail.partitions[partition].at;
    return partition < t->place_count ? t->places[partition] : read_place_at(0, 0);
}

/* The position goes with the last change. */
static void follower_write(struct follower *f)
{
    struct operation *op = operation_new(f->mc->replica);
    Leat__MqttRecord r = LEAT__MQTT_RECORD__INIT;
    Leat__MqttRetained retained = LEAT__MQTT_RETAINED__INIT;
    Leat__MqttPosition at = LEAT__MQTT_POSITION__INIT;
    size_t count = 0;

    for (size_t bytes = 0; count < f->count && bytes < RETAINED_WRITE_BYTES; count++)
        bytes +=
            mqtt_retained_cost(mqtt_message_bytes(&f->changes[count]->content.message));
    retained.messages =
        gateway_messages(&op->arena, &leat__mqtt_message__descriptor, count);
    for (; retained.n_messages < count; retained.n_messages++)
        mqtt_retained_to_wire(f->changes[retained.n_messages],
                              retained.messages[retained.n_messages]);
    at.topic = f->name;
    at.topic_id = (ProtobufCBinaryData){UUID_BYTES, f->tail.topic_id.id};
    mqtt_position_alloc(&at, &op->arena, count == f->count ? (size_t)f->tail.count : 0);
    for (size_t i = 0; i < at.n_offsets; i++)
        mqtt_position_set(&at, i, f->tail.partitions[i].at);
    retained.position = &at;
    r.kind_case = LEAT__MQTT_RECORD__KIND_RETAINED;
    r.retained = &retained;
    f->must_write = false;
    f->is_writing = true;
    f->written = f->added - (f->count - count);
    op->work = f;
    mqtt_append(op, &r, follower_on_written);
    follower_drop_changes(f, count);
}

/* ---- the topic ---- */

static void follower_refuse(struct request_list *list, enum status status,
                            int64_t before_ms)
{
    struct request *r;

    while ((r = TAILQ_FIRST(list)) != NULL && r->arrived.mono_ms < before_ms) {
        TAILQ_REMOVE(list, r, link);
        request_refuse(r, status, NULL);
    }
}

/* New partitions, and those of a new topic, are read from their start. */
static void follower_refresh(struct follower *f)
{
    const struct topic *known = image_topic(f->mc->node->image, bytes_of(f->name));
    const struct uuid id = known != NULL ? known->id : (struct uuid){0};
    const bool is_new = !uuid_equal(id, f->tail.topic_id);
    const int32_t kept = is_new ? 0 : f->tail.count;

    if (is_new) {
        follower_drop_changes(f, f->count);
        mqtt_job_cancel(f->lookup);
        follower_refuse(&f->batch, STATUS_NOT_READY, INT64_MAX);
        follower_refuse(&f->imports, STATUS_NOT_READY, INT64_MAX);
        /* The message that creates a topic is admitted before it exists. */
        if (f->tail.count > 0)
            mqtt_versions_release(&f->versions);
        f->must_write = true;
    }
    mqtt_tail_set_topic(&f->tail, id, known != NULL ? known->partition_count : 0);
    for (int32_t i = kept; f->is_started && i < f->tail.count; i++)
        mqtt_tail_follow(&f->tail, i, read_place_at(0, 0), false);
}

struct lookup_job {
    struct mqtt_job job;
    struct follower *follower;
    struct offset_lookup lookup;
};

static void follower_take_ends(struct follower *f, const struct offset_lookup *l)
{
    f->ends = must_realloc(f->ends, (l->count + 1) * sizeof *f->ends);
    for (f->end_count = 0; f->end_count < l->count; f->end_count++) {
        f->ends[f->end_count] = l->rows[f->end_count].offset;
        if (l->rows[f->end_count].status) {
            follower_refuse(&f->batch, STATUS_LEADER_NOT_AVAILABLE, INT64_MAX);
            return;
        }
    }
    if (f->is_started)
        return;
    f->is_started = true;
    for (int32_t i = 0; i < f->tail.count; i++) {
        const struct lookup_row row =
            (size_t)i < l->count ? l->rows[i] : (struct lookup_row){0};

        mqtt_tail_follow(&f->tail, i, read_place_at(row.offset, row.previous_epoch),
                         (size_t)i < l->count);
    }
    f->must_write = true;
}

static void follower_on_looked_up(struct offset_lookup *l)
{
    struct follower *f = container_of(l, struct lookup_job, lookup)->follower;

    gateway_finish(l->call);
    mqtt_coordinator_wake(f->mc);
    follower_take_ends(f, l);
    follower_advance(f);
}

/* A turn later, so that requests that come together share it. */
static void follower_on_lookup_turn(struct gateway_call *c, struct gateway_step *s)
{
    struct lookup_job *j = container_of(c, struct lookup_job, job.call);
    struct follower *f = j->follower;

    TAILQ_CONCAT(&f->batch, &f->waiting, link);
    j->lookup = (struct offset_lookup){
        .call = c,
        .rows = gateway_alloc(c, (size_t)f->tail.count * sizeof *j->lookup.rows),
        .count = (size_t)f->tail.count,
        .read_committed = true,
        .deadline_ms = c->node->now.mono_ms + WAIT_MS,
        .then = follower_on_looked_up};
    for (int32_t i = 0; i < f->tail.count; i++)
        j->lookup.rows[i] = (struct lookup_row){
            .topic = f->name, .partition = i, .timestamp_ms = LOOKUP_LATEST};
    offset_lookup_start(&j->lookup);
}

static void follower_begin_lookup(struct gateway_call *c)
{
    gateway_yield(c, follower_on_lookup_turn);
}

/* ---- answers ---- */

static bool retained_copy(struct request *r, const struct mqtt_retained *m,
                          Leat__MqttMessage *out)
{
    mqtt_retained_to_wire(m, out);
    return answer_bytes(r, mqtt_bytes(out->name), &out->name) &&
           answer_bytes(r, mqtt_bytes(out->payload), &out->payload) &&
           answer_bytes(r, mqtt_bytes(out->properties), &out->properties);
}

static bool retained_has_prefix(const struct mqtt_retained_topic *t, size_t at,
                                struct bytes prefix)
{
    return at < t->count && t->messages[at]->content.message.topic.len >= prefix.len &&
           memcmp(t->messages[at]->content.message.topic.data, prefix.data, prefix.len) ==
               0;
}

static bool retained_fill_page(struct request *r, const struct mqtt_retained_topic *t,
                               Leat__MqttRetainedResponse *a)
{
    const Leat__MqttRetainedRequest *q = REQUEST_AS(Leat__MqttRetainedRequest, r);
    const struct bytes filter = mqtt_bytes(q->filter),
                       prefix =
                           filter.len > 0 ? mqtt_filter_prefix(filter) : bytes_of(""),
                       after = mqtt_bytes(q->after);
    const size_t most = RETAINED_PAGE_BYTES / mqtt_retained_cost(0) + 1;
    size_t at = mqtt_retained_seek(t, after.len > 0 ? after : prefix) +
                (after.len > 0 && mqtt_retained_cost_of(t, after) > 0);
    size_t bytes = 0;

    a->messages = (Leat__MqttMessage **)request_alloc(
        r, (most < t->count ? most : t->count) * sizeof(void *) + 1);
    for (size_t looks = 0; a->messages != NULL && retained_has_prefix(t, at, prefix);
         at++) {
        const struct mqtt_retained *m = t->messages[at];
        const bool matches =
            filter.len == 0 || mqtt_filter_covers(filter, m->content.message.topic);
        const size_t size = mqtt_message_bytes(&m->content.message);
        const bool is_too_large =
            matches && q->bytes_max > 0 && bytes + size > q->bytes_max;

        if (is_too_large && a->n_messages == 0) {
            a->needed_bytes = (uint32_t)size;
            return true;
        }
        if (is_too_large || bytes >= RETAINED_PAGE_BYTES ||
            looks++ == RETAINED_PAGE_LOOKS)
            return answer_bytes(r, t->messages[at - 1]->content.message.topic, &a->next);
        if (!matches)
            continue;
        bytes += mqtt_retained_cost(size);
        a->messages[a->n_messages] = request_alloc(r, sizeof **a->messages);
        if (a->messages[a->n_messages] == NULL ||
            !retained_copy(r, m, a->messages[a->n_messages++]))
            return false;
    }
    return a->messages != NULL;
}

/* A will is compared only once its partition has been read to the end. */
static bool retained_fill_admission(struct request *r, struct follower *f,
                                    Leat__MqttRetainedResponse *a)
{
    const Leat__MqttRetainedRequest *q = REQUEST_AS(Leat__MqttRetainedRequest, r);

    a->must_wait =
        q->will_name.len > 0 && f->tail.count > 0 &&
        !f->tail.partitions[follower_home(f, mqtt_bytes(q->will_name))].is_at_end;
    if (!a->must_wait)
        mqtt_versions_admit(&f->versions, follower_state(f), q,
                            node_stamp_time(f->mc->node), a);
    return true;
}

static bool retained_fill_refused(struct request *r, const struct follower *f,
                                  Leat__MqttRetainedResponse *a)
{
    const Leat__MqttRetainedRequest *q = REQUEST_AS(Leat__MqttRetainedRequest, r);

    a->refused = request_alloc(r, q->n_messages * sizeof *a->refused + 1);
    for (size_t i = 0; a->refused != NULL && i < q->n_messages; i++)
        if (mqtt_retained_find(follower_state(f), mqtt_bytes(q->messages[i]->name)) ==
            NULL)
            a->refused[a->n_refused++] = (uint32_t)i;
    return a->refused != NULL;
}

static bool retained_fill_position(struct request *r, struct follower *f,
                                   Leat__MqttRetainedResponse *a)
{
    a->has_messages = follower_state(f)->count > 0 || f->count > 0 || f->is_writing;
    a->position = ANSWER_NEW(Leat__MqttPosition, leat__mqtt_position, r);
    if (a->position == NULL)
        return false;
    mqtt_position_alloc(a->position, &r->arena, (size_t)f->tail.count);
    for (size_t i = 0; i < a->position->n_offsets; i++)
        mqtt_position_set(a->position, i, follower_applied(f, i));
    a->position->topic = REQUEST_AS(Leat__MqttRetainedRequest, r)->topic;
    return answer_id(r, &f->tail.topic_id, &a->position->topic_id);
}

static void follower_answer(struct follower *f, struct request *r)
{
    const Leat__MqttRetainedRequest__Kind kind =
        REQUEST_AS(Leat__MqttRetainedRequest, r)->kind;
    Leat__MqttRetainedResponse *a;

    arena_lift(&r->arena);
    a = ANSWER_NEW(Leat__MqttRetainedResponse, leat__mqtt_retained_response, r);
    if (a != NULL && (kind == LEAT__MQTT_RETAINED_REQUEST__KIND__READ
                          ? retained_fill_page(r, follower_state(f), a)
                      : kind == LEAT__MQTT_RETAINED_REQUEST__KIND__ADMIT
                          ? retained_fill_admission(r, f, a)
                      : kind == LEAT__MQTT_RETAINED_REQUEST__KIND__IMPORT
                          ? retained_fill_refused(r, f, a)
                          : retained_fill_position(r, f, a)))
        request_answer(r, &a->base);
    else
        request_refuse_memory(r);
}

static void follower_import(struct follower *f, struct request *r)
{
    const Leat__MqttRetainedRequest *q = REQUEST_AS(Leat__MqttRetainedRequest, r);

    if (f->tail.count == 0) {
        request_refuse(r, STATUS_UNKNOWN_TOPIC_OR_PARTITION, NULL);
        return;
    }
    for (size_t i = 0; i < q->n_messages; i++) {
        struct mqtt_content content = mqtt_content_from_wire(q->messages[i]);

        content.message.is_retained = true;
        follower_retain(f, content,
                        &(struct retained_version){
                            .offset = -1, .timestamp_ms = q->messages[i]->timestamp_ms},
                        true, NULL);
    }
    f->imported = f->added;
    TAILQ_INSERT_TAIL(&f->imports, r, link);
}

static bool follower_is_current(const struct follower *f)
{
    const struct mqtt_retained_topic *t = follower_state(f);

    return f->is_started && t != NULL && uuid_equal(t->id, f->tail.topic_id);
}

static bool follower_has_reached_ends(const struct follower *f)
{
    bool has_reached = f->lookup == NULL && follower_is_current(f);

    for (size_t i = 0; has_reached && i < f->end_count && i < (size_t)f->tail.count; i++)
        has_reached = follower_applied(f, i).offset >= f->ends[i];
    return has_reached;
}

static void follower_advance(struct follower *f)
{
    struct request *r;

    while (follower_has_reached_ends(f) && (r = TAILQ_FIRST(&f->batch)) != NULL) {
        TAILQ_REMOVE(&f->batch, r, link);
        if (REQUEST_AS(Leat__MqttRetainedRequest, r)->kind ==
            LEAT__MQTT_RETAINED_REQUEST__KIND__IMPORT)
            follower_import(f, r);
        else
            follower_answer(f, r);
    }
    while (f->applied >= f->imported && (r = TAILQ_FIRST(&f->imports)) != NULL) {
        TAILQ_REMOVE(&f->imports, r, link);
        follower_answer(f, r);
    }
    if (f->is_started && !f->is_writing && (f->count > 0 || f->must_write))
        follower_write(f);
    if (f->tail.is_paused && f->bytes < RETAINED_WRITE_BYTES)
        mqtt_tail_wake(&f->tail);
    f->tail.is_paused = f->bytes >= RETAINED_WRITE_BYTES;
    if (f->lookup == NULL && TAILQ_EMPTY(&f->batch) && !TAILQ_EMPTY(&f->waiting)) {
        struct lookup_job *j = mqtt_job_new(f->mc->node, sizeof *j, f->mc, &f->lookup);

        j->follower = f;
        mqtt_job_begin(&j->job, follower_begin_lookup);
    }
}

/* ---- the coordinator ---- */

static struct follower *follower_new(struct mqtt_coordinator *mc, const char *name)
{
    static const struct mqtt_tail_verbs verbs = {.record = follower_on_record,
                                                 .fetched = follower_on_fetched};
    struct follower *f = must_zalloc(sizeof *f);

    f->mc = mc;
    f->name = must_text(name);
    f->tail = (struct mqtt_tail){
        .node = mc->node, .topic = f->name, .verbs = &verbs, .waits = true};
    f->swept_ms = mc->node->now.mono_ms;
    TAILQ_INIT(&f->waiting);
    TAILQ_INIT(&f->batch);
    TAILQ_INIT(&f->imports);
    CHECK(map_put(&mc->followers, bytes_of(f->name), f));
    mqtt_coordinator_arm(mc);
    return f;
}

static bool retained_request_is_valid(const Leat__MqttRetainedRequest *q)
{
    for (size_t i = 0; i < q->n_messages; i++)
        if (!mqtt_name_is_valid(mqtt_bytes(q->messages[i]->name)) ||
            q->messages[i]->qos > 2 ||
            !mqtt_stored_properties_are_valid(mqtt_bytes(q->messages[i]->properties)))
            return false;
    return q->filter.len == 0 || mqtt_filter_is_valid(mqtt_bytes(q->filter));
}

void mqtt_retained_request(struct mqtt_coordinator *mc, struct request *r)
{
    const Leat__MqttRetainedRequest *q = REQUEST_AS(Leat__MqttRetainedRequest, r);
    struct follower *f = map_get(&mc->followers, bytes_of(q->topic));

    if (!retained_request_is_valid(q)) {
        request_refuse(r, STATUS_INVALID_REQUEST, "the filter or a message is not valid");
        return;
    }
    f = f != NULL ? f : follower_new(mc, q->topic);
    follower_refresh(f);
    if (q->kind != LEAT__MQTT_RETAINED_REQUEST__KIND__LOCATE &&
        q->kind != LEAT__MQTT_RETAINED_REQUEST__KIND__IMPORT && follower_is_current(f))
        follower_answer(f, r);
    else
        TAILQ_INSERT_TAIL(&f->waiting, r, link);
    follower_advance(f);
}

void mqtt_retained_start(struct mqtt_coordinator *mc)
{
    const struct mqtt_retained_topic *t;

    for (size_t i = 0; (t = map_next(&mc->table->topics, &i)) != NULL;) {
        struct follower *f = follower_new(mc, t->name);

        mqtt_tail_set_topic(&f->tail, t->id, (int32_t)t->place_count);
        f->is_started = true;
        for (int32_t k = 0; k < f->tail.count; k++)
            mqtt_tail_follow(&f->tail, k, t->places[k], false);
    }
}

/* Removes expired messages, and saves the position if it has moved. */
static void follower_sweep(struct follower *f)
{
    const struct mqtt_retained_topic *t = follower_state(f);
    const struct coordinator_replica *replica = f->mc->replica;

    for (size_t i = 0; i < t->count && f->mc->is_clock_trusted(replica->owner); i++) {
        const struct mqtt_retained *m = t->messages[i];

        if (m->content.expires_ms > 0 && m->content.expires_ms <= replica->now.wall_ms)
            follower_add_change(
                f, &(struct mqtt_content){.message.topic = m->content.message.topic},
                &m->version);
    }
    for (size_t i = 0; i < (size_t)f->tail.count; i++)
        f->must_write |=
            i >= t->place_count || t->places[i].offset != f->tail.partitions[i].at.offset;
}

void mqtt_retained_tick(struct mqtt_coordinator *mc)
{
    const int64_t now_ms = mc->node->now.mono_ms;
    struct follower *f;

    for (size_t i = 0; (f = map_next(&mc->followers, &i)) != NULL;) {
        follower_refresh(f);
        mqtt_versions_expire(&f->versions, f->applied, now_ms);
        follower_refuse(&f->batch, STATUS_REQUEST_TIMED_OUT, now_ms - WAIT_MS);
        follower_refuse(&f->waiting, STATUS_REQUEST_TIMED_OUT, now_ms - WAIT_MS);
        if (now_ms - f->swept_ms >= SWEEP_MS && follower_is_current(f) && f->count == 0 &&
            !f->is_writing) {
            f->swept_ms = now_ms;
            follower_sweep(f);
        }
        follower_advance(f);
    }
}

void mqtt_retained_stop(struct mqtt_coordinator *mc)
{
    struct follower *f;

    for (size_t i = 0; (f = map_next(&mc->followers, &i)) != NULL;) {
        mqtt_job_cancel(f->lookup);
        follower_refuse(&f->batch, STATUS_NOT_COORDINATOR, INT64_MAX);
        follower_refuse(&f->waiting, STATUS_NOT_COORDINATOR, INT64_MAX);
        follower_refuse(&f->imports, STATUS_NOT_COORDINATOR, INT64_MAX);
        follower_drop_changes(f, f->count);
        mqtt_tail_release(&f->tail);
        mqtt_versions_release(&f->versions);
        free((void *)f->changes);
        free(f->ends);
        free(f->name);
        free(f);
    }
    map_release(&mc->followers);
}
