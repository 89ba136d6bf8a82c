/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/publishing/messages.h"

#include "broker/core/mqtt/job.h"
#include "broker/core/mqtt/packets/record.h"
#include "proto/base/check.h"
#include "proto/base/crc32c.h"

#include <string.h>

/* The messages for one topic. */
struct topic_publish {
    struct publish publish;
    struct mqtt_store *store;
    struct bytes name;
    struct mqtt_submission **items; /* until the publish starts, also refused ones */
    size_t count;
    bool is_planned;
    SLIST_ENTRY(topic_publish) link;
};

static void mqtt_store_end_one(struct mqtt_store *s)
{
    CHECK(s->running > 0);
    if (--s->running == 0)
        s->then(s);
}

static void mqtt_store_plan_one(struct mqtt_store *s)
{
    CHECK(s->planning > 0);
    if (--s->planning == 0 && s->planned != NULL)
        s->planned(s);
}

static void mqtt_on_planned(struct publish *p)
{
    struct topic_publish *t = container_of(p, struct topic_publish, publish);

    t->is_planned = true;
    for (uint32_t i = 0; i < p->count; i++) {
        t->items[i]->publish = p;
        t->items[i]->batch = p->records[i].batch;
    }
    mqtt_store_plan_one(t->store);
}

static void mqtt_on_published(struct publish *p)
{
    const struct topic_publish *t = container_of(p, struct topic_publish, publish);

    for (uint32_t i = 0; i < p->count; i++) {
        const struct publish_batch *b = p->records[i].batch;

        t->items[i]->status = p->batch_count > 0 ? b->status : p->status;
        t->items[i]->why = p->batch_count > 0 ? b->message : p->message;
    }
    if (!t->is_planned)
        mqtt_store_plan_one(t->store);
    mqtt_store_end_one(t->store);
}

static void mqtt_publish_topic(struct topic_publish *t)
{
    struct mqtt_store *s = t->store;
    struct publish *p = &t->publish;

    p->records = gateway_alloc(s->call, t->count * sizeof *p->records);
    for (size_t i = 0; i < t->count; i++) {
        if (t->items[i]->status)
            continue;
        t->items[p->count] = t->items[i];
        p->records[p->count++] = mqtt_record_of(&s->call->carrier->arena,
                                                &t->items[i]->message, s->is_delivered);
    }
    if (p->count > 0)
        publish_start(p);
    else
        mqtt_on_published(p);
}

/* ---- retained messages ---- */

struct mqtt_will_id mqtt_will_id_of(const struct mqtt_message *will)
{
    return (struct mqtt_will_id){crc32c(0, will->topic.data, will->topic.len),
                                 crc32c(0, will->payload.data, will->payload.len) | 1};
}

static bool mqtt_is_birth(const struct mqtt_store *s, const struct mqtt_submission *item)
{
    const struct mqtt_message *m = &item->message;

    return s->will.payload_hash != 0 && !item->status && !m->is_will &&
           crc32c(0, m->topic.data, m->topic.len) == s->will.topic_hash;
}

static bool mqtt_needs_admission(const struct mqtt_submission *item)
{
    const struct mqtt_message *m = &item->message;

    return !item->status && m->is_retained && (m->payload.len > 0 || m->is_will);
}

static void mqtt_admit_topic(struct topic_publish *t);

static void mqtt_on_admit_delay(struct gateway_call *c, struct gateway_step *s)
{
    mqtt_admit_topic(s->ctx);
}

static void mqtt_on_admitted(struct gateway_call *c, struct gateway_step *s)
{
    const Leat__MqttRetainedResponse *a = GATEWAY_ANSWER(Leat__MqttRetainedResponse, s);
    struct topic_publish *t = s->ctx;

    if ((s->request.status || a->must_wait) &&
        route_may_retry(c->carrier, STATUS_TIMED_OUT,
                        c->carrier->arrived.mono_ms + PUBLISH_TIMEOUT_MS)) {
        gateway_delay(c, ROUTE_RETRY_MS, mqtt_on_admit_delay)->ctx = t;
        return;
    }
    for (size_t i = 0; i < t->count; i++) {
        struct mqtt_submission *item = t->items[i];

        if (s->request.status || a->must_wait) {
            item->status = STATUS_COORDINATOR_NOT_AVAILABLE;
            item->why = "the coordinator of the retained messages is not available";
        } else if (a->is_will_outdated) {
            item->status = MQTT_WILL_OUTDATED;
        }
    }
    mqtt_publish_topic(t);
}

/* The question also makes the coordinator follow the topic, from before these records. */
static void mqtt_admit_topic(struct topic_publish *t)
{
    struct gateway_call *c = t->store->call;
    Leat__MqttRetainedRequest q = LEAT__MQTT_RETAINED_REQUEST__INIT;
    size_t retained = 0;

    for (size_t i = 0; t->store->is_delivered && i < t->count; i++) {
        struct mqtt_submission *item = t->items[i];

        if (mqtt_needs_admission(item) &&
            item->message.payload.len + item->message.properties.len >
                MQTT_RETAINED_MESSAGE_MAX) {
            item->status = STATUS_TOO_MANY;
            item->why = "a retained message may have at most 1 MiB";
        }
        retained += mqtt_needs_admission(item);
        if (mqtt_is_birth(t->store, item))
            q.birth_name = mqtt_binary(item->message.topic);
        if (item->message.is_will && !item->status) {
            CHECK(t->count == 1);
            q.will_name = mqtt_binary(item->message.topic);
        }
    }
    if (retained == 0 && q.will_name.len == 0 && q.birth_name.len == 0) {
        mqtt_publish_topic(t);
        return;
    }
    q.topic = answer_constant(t->publish.topic);
    q.kind = LEAT__MQTT_RETAINED_REQUEST__KIND__ADMIT;
    q.client_id = answer_constant(t->store->client_id);
    q.client_hash = crc32c(crc32c(0, c->who.principal.data, c->who.principal.len),
                           q.client_id, strlen(q.client_id));
    q.is_bridge = t->store->is_bridge;
    q.will_hash = t->store->will.payload_hash;
    q.silent_ms = t->store->silent_ms;
    q.age_ms = c->node->now.mono_ms - t->store->alive_ms;
    q.producer_id = t->store->producer != NULL ? t->store->producer->id : -1;
    q.names = gateway_alloc(c, retained * sizeof *q.names + 1);
    for (size_t i = 0; i < t->count; i++)
        if (mqtt_needs_admission(t->items[i]))
            q.names[q.n_names++] = mqtt_binary(t->items[i]->message.topic);
    mqtt_ask_in(c,
                &(struct mqtt_question){.to = mqtt_coordinator_of(c->node, q.topic),
                                        .api = RPC_MQTT_RETAINED,
                                        .header = &q.base},
                mqtt_on_admitted)
        ->ctx = t;
}

/* ---- all topics ---- */

static struct topic_publish *mqtt_store_topic(struct mqtt_store *s, struct bytes name)
{
    struct topic_publish *t;

    SLIST_FOREACH (t, &s->topics, link)
        if (bytes_equal(t->name, name))
            return t;
    t = gateway_alloc(s->call, sizeof *t);
    t->store = s;
    t->name = name;
    t->publish = (struct publish){.call = s->call,
                                  .topic = gateway_text(s->call, name),
                                  .producer = s->producer,
                                  .planned = s->planned != NULL ? mqtt_on_planned : NULL,
                                  .then = mqtt_on_published};
    SLIST_INSERT_HEAD(&s->topics, t, link);
    s->planning++;
    s->running++;
    return t;
}

void mqtt_store_start(struct mqtt_store *s)
{
    struct topic_publish *t;

    s->planning = s->running = 1; /* so that nothing ends inside the loop */
    for (size_t i = 0; i < s->count; i++)
        if (s->items[i].topic.len > 0)
            mqtt_store_topic(s, s->items[i].topic)->count++;
    SLIST_FOREACH (t, &s->topics, link) {
        t->items = (struct mqtt_submission **)gateway_alloc(s->call,
                                                            t->count * sizeof *t->items);
        t->count = 0;
        for (size_t i = 0; i < s->count; i++)
            if (bytes_equal(s->items[i].topic, t->name))
                t->items[t->count++] = &s->items[i];
        mqtt_admit_topic(t);
    }
    s->running += s->planned != NULL; /* until mqtt_store_resume */
    mqtt_store_plan_one(s);
    mqtt_store_end_one(s);
}

void mqtt_store_resume(struct mqtt_store *s)
{
    struct topic_publish *t;

    CHECK(s->planning == 0);
    SLIST_FOREACH (t, &s->topics, link)
        if (t->is_planned)
            publish_resume(&t->publish);
    mqtt_store_end_one(s);
}
