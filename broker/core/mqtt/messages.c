/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/messages.h"

#include "broker/core/gateway/publish.h"
#include "broker/core/mqtt/rules.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"

/* The messages for one topic. */
struct topic_publish {
    struct publish publish;
    size_t *numbers; /* of each record's message */
};

static void mqtt_publish_ended(struct mqtt_call *c)
{
    CHECK(c->publishes > 0);
    if (--c->publishes == 0)
        gateway_finish(&c->gateway);
}

static void mqtt_on_published(struct publish *p)
{
    const struct topic_publish *t = container_of(p, struct topic_publish, publish);
    struct mqtt_call *c = p->ctx;

    for (uint32_t i = 0; i < p->count; i++) {
        const struct publish_batch *b = p->records[i].batch;
        struct mqtt_outcome *outcome = &c->outcomes[t->numbers[i]];

        *outcome = p->batch_count > 0 ? (struct mqtt_outcome){b->status, b->message}
                                      : (struct mqtt_outcome){p->status, p->message};
        metric_add(c->gateway.node->o.metrics, METRIC_MQTT_ERRORS,
                   outcome->status != STATUS_OK);
    }
    mqtt_publish_ended(c);
}

static struct publish_record mqtt_record_of(struct gateway_call *g,
                                            const struct mqtt_message *m)
{
    const size_t count = m->header_count + m->is_retained + m->is_will;
    struct record_header *headers =
        count > 0 ? gateway_alloc(g, count * sizeof *headers) : NULL;
    /* An empty retained message deletes the one before it: a tombstone. */
    const struct bytes empty = m->is_retained ? (struct bytes){0} : bytes_of("");
    struct publish_record r = {.key = m->topic,
                               .value = m->payload.len > 0 ? m->payload : empty,
                               .headers = headers,
                               .timestamp_ms = -1,
                               .partition = -1};
    struct bytes properties = m->properties;

    for (; r.header_count < m->header_count; r.header_count++)
        CHECK(mqtt_next_header(&properties, &headers[r.header_count]));
    if (m->is_retained)
        headers[r.header_count++] =
            (struct record_header){bytes_of("mqtt.retain"), bytes_of("true")};
    if (m->is_will)
        headers[r.header_count++] =
            (struct record_header){bytes_of("mqtt.will"), bytes_of("true")};
    return r;
}

/* Publishes the messages whose topic is that of `first`, and clears their entries. */
static void mqtt_publish_topic(struct mqtt_call *c, struct bytes *topics, size_t first)
{
    struct gateway_call *g = &c->gateway;
    struct topic_publish *t = gateway_alloc(g, sizeof *t);
    const struct bytes topic = topics[first];
    struct publish *p = &t->publish;
    size_t count = 0;

    for (size_t i = first; i < c->count; i++)
        count += bytes_equal(topics[i], topic);
    *p = (struct publish){.call = g,
                          .topic = gateway_text(g, topic),
                          .records = gateway_alloc(g, count * sizeof *p->records),
                          .then = mqtt_on_published,
                          .ctx = c};
    t->numbers = gateway_alloc(g, count * sizeof *t->numbers);
    for (size_t i = first; i < c->count; i++) {
        if (!bytes_equal(topics[i], topic))
            continue;
        topics[i] = (struct bytes){0};
        t->numbers[p->count] = i;
        p->records[p->count++] = mqtt_record_of(g, &c->messages[i]);
    }
    c->publishes++;
    publish_start(p);
}

static void mqtt_publish_all(struct gateway_call *g)
{
    struct mqtt_call *c = container_of(g, struct mqtt_call, gateway);
    const char *rules = config_text(g->node->o.config, CONFIG_MQTT_RULES);
    struct bytes *topics = gateway_alloc(g, c->count * sizeof *topics);

    c->outcomes = gateway_alloc(g, c->count * sizeof *c->outcomes);
    for (size_t i = 0; i < c->count; i++)
        topics[i] = mqtt_rules_topic(rules, c->messages[i].topic);
    c->publishes = 1; /* so that the call does not end inside the loop */
    for (size_t i = 0; i < c->count; i++)
        if (topics[i].len > 0)
            mqtt_publish_topic(c, topics, i);
    mqtt_publish_ended(c);
}

static void mqtt_on_will_due(struct gateway_call *g, struct gateway_step *s)
{
    mqtt_publish_all(g);
}

/* A connection may close anywhere in the shard's turn, also after the commit. */
static void mqtt_publish_will(struct gateway_call *g)
{
    gateway_delay(g, 1, mqtt_on_will_due);
}

void mqtt_begin(struct node *n, struct mqtt_call *c, struct instant now)
{
    CHECK(c->count > 0);
    gateway_begin(n, &c->gateway, now,
                  c->messages[0].is_will ? mqtt_publish_will : mqtt_publish_all);
}
