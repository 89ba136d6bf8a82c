/* SPDX-License-Identifier: Apache-2.0
 *
 * A subscription begins at offsets that the coordinator of each topic's retained messages
 * names. The retained messages before them come first, and then the records from there
 * on. */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/gateway/offset_lookup.h"
#include "broker/core/mqtt/delivery/order.h"
#include "broker/core/mqtt/delivery/served.h"
#include "broker/core/mqtt/publishing/messages.h"
#include "broker/core/mqtt/sessions/position.h"
#include "broker/core/shard/metrics.h"
#include "broker/core/settings/config.h"
#include "proto/base/amount.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

enum {
    SUBSCRIPTIONS_MAX = 4096,
    FILTER_BYTES_MAX = 256 * 1024, /* of a session */
    FILTER_LEVELS_MAX = 20000,     /* likewise */
    PARTITIONS_MAX = 10000,        /* likewise */
    STARTS_MAX = 16384,            /* beyond them a new filter also matches the backlog */
    METADATA_RETRY_MS = 20,
    LOGGED_FILTER_BYTES = 128,
};

/* ---- subscriptions ---- */

struct mqtt_subscription *mqtt_subscription_new(struct mqtt_client *c,
                                                struct bytes filter)
{
    struct mqtt_subscription *sub = must_zalloc(sizeof *sub + filter.len);

    sub->client = c;
    sub->filter = (struct bytes){memcpy(sub + 1, filter.data, filter.len), filter.len};
    CHECK(map_put(&c->subscriber.subscriptions, sub->filter, sub));
    c->subscriber.filter_bytes += filter.len;
    c->subscriber.filter_levels += mqtt_trie_levels(filter);
    return sub;
}

static void subscription_owe_retained(struct mqtt_subscription *sub, bool owes)
{
    struct mqtt_subscriber *s = &sub->client->subscriber;

    s->due_count += (size_t)owes - sub->owes_retained;
    sub->owes_retained = owes;
    if (s->paged == sub) {
        s->paged = NULL;
        s->needed_bytes = 0;
    }
}

void mqtt_subscription_write_identifier(const struct mqtt_subscription *sub,
                                        struct writer *out)
{
    if (sub->identifier == 0)
        return;
    write_u8(out, MQTT_PROPERTY_SUBSCRIPTION_ID);
    write_uvarint(out, sub->identifier);
    CHECK(!out->failed);
}

void mqtt_subscription_set(struct mqtt_subscription *sub, uint8_t options,
                           uint32_t identifier, bool owes_retained)
{
    const uint8_t of_bridge = MQTT_OPTION_NO_LOCAL | MQTT_OPTION_RETAIN_AS_PUBLISHED;

    sub->client->subscriber.is_bridge |= (options & of_bridge) == of_bridge;
    sub->options = options;
    sub->identifier = identifier;
    if (owes_retained)
        subscription_owe_retained(sub, true);
}

static void subscription_free(struct mqtt_subscription *sub)
{
    struct mqtt_subscriber *s = &sub->client->subscriber;

    subscription_owe_retained(sub, false);
    mqtt_trie_remove(&sub->client->shard->subscriptions, &sub->entry);
    map_remove(&s->subscriptions, sub->filter);
    s->filter_bytes -= sub->filter.len;
    s->filter_levels -= mqtt_trie_levels(sub->filter);
    s->start_count -= sub->start_count;
    free(sub->starts);
    free(sub);
}

void mqtt_subscription_add_start(struct mqtt_subscription *sub, struct mqtt_start start)
{
    if (sub->client->subscriber.start_count >= STARTS_MAX ||
        !mqtt_subscriber_reserve(sub->client, MQTT_START_BYTES))
        return;
    sub->client->subscriber.start_count++;
    sub->starts = must_realloc(sub->starts, (sub->start_count + 1) * sizeof *sub->starts);
    sub->starts[sub->start_count++] = start;
}

int64_t mqtt_subscription_start(const struct mqtt_subscription *sub,
                                const struct mqtt_topic *t, int32_t partition)
{
    for (uint32_t i = 0; i < sub->start_count; i++)
        if (sub->starts[i].topic == t && sub->starts[i].partition == partition &&
            sub->starts[i].generation == t->generation)
            return sub->starts[i].offset;
    return 0;
}

void mqtt_subscriber_cut_starts(const struct mqtt_interest *in, int32_t partition,
                                int64_t end)
{
    const struct mqtt_subscriber *s = &in->client->subscriber;
    const struct mqtt_subscription *sub;

    for (size_t i = 0;
         s->start_count > 0 && (sub = map_next(&s->subscriptions, &i)) != NULL;)
        for (uint32_t k = 0; k < sub->start_count; k++)
            if (sub->starts[k].topic == in->topic &&
                sub->starts[k].partition == partition && sub->starts[k].offset > end)
                sub->starts[k].offset = end;
}

static struct mqtt_rules_walk subscriber_rules(const struct mqtt_client *c)
{
    return (struct mqtt_rules_walk){config_text(c->node->o.config, CONFIG_MQTT_RULES)};
}

static bool subscription_needs(const struct mqtt_subscription *sub,
                               const struct mqtt_topic *t)
{
    struct mqtt_rules_walk walk = subscriber_rules(sub->client);
    struct bytes name;

    while (mqtt_rules_next_topic(&walk, sub->filter, &name))
        if (bytes_equal(name, bytes_of(t->name)))
            return true;
    return false;
}

/* ---- interests and limits ---- */

struct mqtt_interest *mqtt_subscriber_interest(struct mqtt_client *c,
                                               struct mqtt_topic *t)
{
    struct mqtt_interest *in = mqtt_interest_find(c, t);

    if (in == NULL) {
        in = mqtt_interest_new(c, t);
        in->is_denied = !mqtt_subscriber_may_read(c, bytes_of(t->name));
    }
    return in;
}

/* A filter that spans several topics gets those that the user may read. */
struct mqtt_error mqtt_subscriber_admit(struct mqtt_client *c, struct bytes filter,
                                        bool is_resumed)
{
    const struct mqtt_error e = mqtt_subscriber_check_filter(c, filter);
    struct mqtt_rules_walk walk = subscriber_rules(c);
    struct bytes name, denied = {0};
    int64_t partitions = 0;
    bool has_topic = is_resumed;
    struct mqtt_interest *in;

    while (e.reason && is_resumed && mqtt_rules_next_topic(&walk, filter, &name)) {
        struct mqtt_topic *t = mqtt_hub_topic(c->shard, name);

        if (mqtt_interest_find(c, t) == NULL) {
            in = mqtt_interest_new(c, t);
            in->is_denied = in->is_suspended = true;
        }
    }
    if (e.reason)
        return e;
    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        partitions += in->topic->count;
    while (mqtt_rules_next_topic(&walk, filter, &name)) {
        struct mqtt_topic *t = mqtt_hub_topic(c->shard, name);

        if (mqtt_interest_find(c, t) == NULL &&
            (partitions += t->count) > PARTITIONS_MAX && !is_resumed)
            return (struct mqtt_error){
                MQTT_QUOTA_EXCEEDED,
                "the filters of a session may span 10,000 partitions"};
        if (mqtt_interest_find(c, t) == NULL && !is_resumed &&
            !mqtt_subscriber_reserve(c, (size_t)t->count * sizeof *in->cursors))
            return (struct mqtt_error){MQTT_QUOTA_EXCEEDED, MEMORY_REFUSAL};
        in = mqtt_subscriber_interest(c, t);
        const bool may_read = mqtt_subscriber_may_read(c, name);

        if (!in->is_denied && !may_read) /* the next tick closes the connection */
            return mqtt_subscriber_deny(c, name);
        in->is_denied = !may_read;
        in->is_suspended = false;
        in->needs_offsets = !in->is_denied;
        has_topic |= !in->is_denied;
        denied = denied.data == NULL && in->is_denied ? name : denied;
    }
    return has_topic ? e : mqtt_subscriber_deny(c, denied);
}

bool mqtt_filters_fit_session(size_t count, size_t bytes, size_t levels)
{
    return count <= SUBSCRIPTIONS_MAX && bytes <= FILTER_BYTES_MAX &&
           levels <= FILTER_LEVELS_MAX;
}

static struct mqtt_error subscriber_check_room(struct mqtt_client *c, struct bytes filter)
{
    const struct mqtt_subscriber *s = &c->subscriber;

    if (!mqtt_filters_fit_session(s->subscriptions.count + 1,
                                  s->filter_bytes + filter.len,
                                  s->filter_levels + mqtt_trie_levels(filter)))
        return (struct mqtt_error){
            MQTT_QUOTA_EXCEEDED,
            "a session may have 4,096 filters, with 256 KiB and 20,000 levels together"};
    if (!mqtt_subscriber_reserve_filter(c, filter))
        return (struct mqtt_error){MQTT_QUOTA_EXCEEDED, MEMORY_REFUSAL};
    return (struct mqtt_error){0};
}

static void subscriber_drop_interests(struct mqtt_client *c)
{
    struct mqtt_subscriber *s = &c->subscriber;
    struct mqtt_interest *in, *next;

    for (in = SLIST_FIRST(&s->interests); in != NULL; in = next) {
        const struct mqtt_subscription *sub;

        next = SLIST_NEXT(in, of_client);
        for (size_t i = 0; (sub = map_next(&s->subscriptions, &i)) != NULL &&
                           !subscription_needs(sub, in->topic);)
            continue;
        if (sub == NULL && !mqtt_outbox_needs(c, in->topic))
            mqtt_interest_free(in);
    }
}

/* ---- SUBSCRIBE and UNSUBSCRIBE ---- */

static uint8_t subscriber_add(struct mqtt_client *c, struct bytes filter, uint8_t options,
                              uint32_t identifier, const char **why)
{
    struct mqtt_subscription *sub = map_get(&c->subscriber.subscriptions, filter);
    const bool is_new = sub == NULL || sub->entry.node == NULL;
    struct mqtt_error e =
        sub == NULL ? subscriber_check_room(c, filter) : (struct mqtt_error){0};

    if (e.reason || (e = mqtt_subscriber_admit(c, filter, false)).reason) {
        metric_add(c->node->o.metrics, METRIC_MQTT_FILTERS_REFUSED, 1);
        node_log(c->node, LOG_LEVEL_WARN, "mqtt.filter_refused",
                 "the filter %.*s of the client %.256s at %s is refused: %s",
                 (int)amount_min(filter.len, LOGGED_FILTER_BYTES),
                 (const char *)filter.data, c->id, c->address, e.message);
        *why = e.message;
        return (uint8_t)e.reason;
    }
    sub = sub != NULL ? sub : mqtt_subscription_new(c, filter);
    sub->is_new = is_new;
    mqtt_subscription_set(sub, options | c->implied_options, identifier,
                          !(options & MQTT_OPTION_NO_RETAINED) &&
                              (is_new || !(options & MQTT_OPTION_RETAINED_IF_NEW)));
    return options & MQTT_OPTION_QOS;
}

static uint8_t subscriber_remove(struct mqtt_client *c, struct bytes filter)
{
    struct mqtt_subscription *sub = map_get(&c->subscriber.subscriptions, filter);

    if (sub == NULL)
        return MQTT_NO_SUBSCRIPTION;
    subscription_free(sub);
    return MQTT_SUCCESS;
}

void mqtt_subscriber_begin(struct mqtt_client *c)
{
    struct mqtt_subscriber *s = &c->subscriber;
    struct mqtt_interest *in;

    mqtt_job_cancel(s->job);
    memory_hold_set(node_memory(c->node), &c->subscriber.page, 0);
    timer_stop(c->node, &s->retry);
    subscriber_drop_interests(c);
    SLIST_FOREACH (in, &s->interests, of_client)
        for (int32_t i = 0; in->is_located && i < in->topic->count; i++)
            mqtt_interest_rewind(in, i, INT64_MAX);
    s->is_subscribing = true;
    s->is_located = false;
    s->deadline_ms = c->node->now.mono_ms + MQTT_PATIENCE_MS;
    mqtt_subscriber_continue(c);
}

void mqtt_subscriber_take(struct mqtt_client *c, const struct mqtt_frame *frame)
{
    struct mqtt_subscriber *s = &c->subscriber;
    struct mqtt_filters all;
    struct bytes filter;
    struct writer codes = writer_growing();
    const char *why = NULL;
    uint8_t options;

    CHECK(!s->is_subscribing && !mqtt_read_filters(frame, c->peer.version, &all).reason);
    while (mqtt_next_filter(&all, &filter, &options))
        write_u8(&codes, all.has_options
                             ? subscriber_add(c, filter, options, all.identifier, &why)
                             : subscriber_remove(c, filter));
    mqtt_write_filters_ack(&s->acks, &c->peer, (enum mqtt_type)frame->type, all.packet_id,
                           (struct bytes){codes.data, codes.len}, why);
    CHECK(!codes.failed && !s->acks.failed);
    writer_release(&codes);
}

/* ---- offsets ---- */

static void subscriber_on_retry(struct node *n, struct timer *t)
{
    mqtt_subscriber_continue(container_of(t, struct mqtt_client, subscriber.retry));
}

static void subscriber_retry(struct mqtt_client *c, int64_t ms)
{
    c->subscriber.retry.fire = subscriber_on_retry;
    timer_set(c->node, &c->subscriber.retry, c->node->now.mono_ms + ms);
}

static void subscriber_ask(struct mqtt_client *c, Leat__MqttRetainedRequest *q,
                           const struct mqtt_topic *t,
                           void (*then)(void *owner, const struct request *r))
{
    q->topic = t->name;
    mqtt_ask(c->node, &(struct mqtt_question){mqtt_coordinator_of(c->node, q->topic),
                                              RPC_MQTT_RETAINED, &q->base, then, c,
                                              &c->subscriber.job});
}

/* A page is a small item, unless an answer has named a message that does not fit. */
static bool subscriber_reserve_page(struct mqtt_client *c, Leat__MqttRetainedRequest *q)
{
    q->bytes_max = RETAINED_PAGE_BYTES / 2 + c->subscriber.needed_bytes;
    return mqtt_outbox_reserve(c, &c->subscriber.page, q->bytes_max);
}

/* False if the answer has no page, which is then requested again. */
static bool subscriber_end_page(struct mqtt_client *c, const struct request *r)
{
    const Leat__MqttRetainedResponse *a = (const void *)r->answer;

    memory_hold_set(node_memory(c->node), &c->subscriber.page, 0);
    if (r->status) {
        subscriber_retry(c, ROUTE_RETRY_MS);
        return false;
    }
    c->subscriber.needed_bytes = a->needed_bytes;
    if (a->needed_bytes > 0) {
        MARK("a retained message does not fit into a small page");
        mqtt_subscriber_continue(c);
    }
    return a->needed_bytes == 0;
}

static void subscriber_add_starts(struct mqtt_client *c, struct mqtt_interest *in,
                                  const Leat__MqttPosition *at)
{
    const int32_t count = at->n_offsets < (size_t)in->topic->count
                              ? (int32_t)at->n_offsets
                              : in->topic->count;
    struct mqtt_subscription *sub;

    mqtt_order_set_barriers(in, at);
    if (in->order != ORDER_FREE)
        in->order = ORDER_NEEDS_BARRIERS;
    for (size_t n = 0; (sub = map_next(&c->subscriber.subscriptions, &n)) != NULL;)
        for (int32_t i = sub->is_new && subscription_needs(sub, in->topic) ? 0 : count;
             i < count; i++)
            mqtt_subscription_add_start(
                sub,
                (struct mqtt_start){in->topic, in->topic->generation, i, at->offsets[i]});
}

static void subscriber_on_located(void *owner, const struct request *r)
{
    const Leat__MqttRetainedResponse *a = (const void *)r->answer;
    struct mqtt_client *c = owner;
    struct mqtt_interest *in = c->subscriber.asked;
    struct uuid id = {0};

    mqtt_hub_refresh(c->shard);
    if (r->status || a->position == NULL) {
        subscriber_retry(c, ROUTE_RETRY_MS);
        return;
    }
    uuid_from(mqtt_bytes(a->position->topic_id), &id);
    if (!uuid_equal(id, in->topic->id)) {
        subscriber_retry(c, METADATA_RETRY_MS);
        return;
    }
    if (!in->needs_offsets) {
        mqtt_order_set_barriers(in, a->position);
        in->order = ORDER_AWAITS_BARRIERS;
    } else if (in->is_located) {
        subscriber_add_starts(c, in, a->position);
    } else {
        mqtt_interest_locate(in, a->position);
    }
    in->needs_offsets = false;
    in->has_retained = a->has_messages;
    mqtt_subscriber_continue(c);
}

/* For the offsets at `since_ms`, or for the barriers of an interest that is located. */
struct lookup_job {
    struct mqtt_job job;
    struct offset_lookup lookup;
    uint32_t generation;
};

static void subscriber_on_looked_up(struct offset_lookup *l)
{
    const struct lookup_job *j = container_of(l, struct lookup_job, lookup);
    struct mqtt_client *c = j->job.owner;
    struct mqtt_interest *in = c->subscriber.asked;
    Leat__MqttPosition at = LEAT__MQTT_POSITION__INIT;
    bool is_found = j->generation == in->topic->generation;

    mqtt_position_alloc(&at, &l->call->carrier->arena, l->count);
    for (size_t i = 0; i < l->count; i++) {
        is_found &= !l->rows[i].status;
        mqtt_position_set(&at, i,
                          read_place_at(l->rows[i].offset, l->rows[i].previous_epoch));
    }
    if (is_found && in->is_located) {
        mqtt_order_set_barriers(in, &at);
        in->order = ORDER_AWAITS_BARRIERS;
    } else if (is_found) {
        mqtt_interest_locate(in, &at);
        for (size_t i = 0; i < l->count; i++)
            in->cursors[i].is_backlog = true;
    }
    gateway_finish(l->call);
    subscriber_retry(c, is_found ? 0 : ROUTE_RETRY_MS);
}

static void subscriber_begin_lookup(struct gateway_call *g)
{
    struct lookup_job *j = container_of(g, struct lookup_job, job.call);
    const struct mqtt_interest *in =
        ((struct mqtt_client *)j->job.owner)->subscriber.asked;
    const size_t count = (size_t)in->topic->count;

    j->generation = in->topic->generation;
    j->lookup =
        (struct offset_lookup){.call = g,
                               .rows = gateway_alloc(g, count * sizeof *j->lookup.rows),
                               .count = count,
                               .deadline_ms = g->node->now.mono_ms + MQTT_ASK_MS,
                               .then = subscriber_on_looked_up};
    for (size_t i = 0; i < count; i++)
        j->lookup.rows[i] = (struct lookup_row){
            .topic = in->topic->name,
            .partition = (int32_t)i,
            .timestamp_ms = in->is_located ? LOOKUP_LATEST : in->since_ms};
    offset_lookup_start(&j->lookup);
}

static void subscriber_on_reloaded(void *owner, const struct request *r)
{
    const Leat__MqttRetainedResponse *a = (const void *)r->answer;
    struct mqtt_client *c = owner;

    if (!subscriber_end_page(c, r))
        return;
    if (bytes_equal(
            mqtt_outbox_missing_retained(c),
            (struct bytes){c->subscriber.reloaded.data, c->subscriber.reloaded.len}))
        mqtt_outbox_reload_retained(c, a->n_messages > 0 ? a->messages[0] : NULL);
    mqtt_outbox_send(c);
}

static void subscriber_activate(struct mqtt_client *c)
{
    struct mqtt_subscriber *s = &c->subscriber;
    struct mqtt_subscription *sub;

    for (size_t i = 0; (sub = map_next(&s->subscriptions, &i)) != NULL;) {
        if (sub->is_new)
            mqtt_trie_add(&c->shard->subscriptions, sub->filter, &sub->entry);
        sub->is_new = false;
    }
    mqtt_subscriber_count_memory(c);
    s->is_located = true;
    s->save = s->acks.len > 0 ? mqtt_session_save(c) : 0;
}

/* False while it waits. */
static bool subscriber_finish_request(struct mqtt_client *c)
{
    struct mqtt_subscriber *s = &c->subscriber;
    Leat__MqttRetainedRequest q = LEAT__MQTT_RETAINED_REQUEST__INIT;
    const struct bytes name = mqtt_outbox_missing_retained(c);

    writer_release(&s->reloaded);
    if (name.len > 0 && !subscriber_reserve_page(c, &q)) {
        s->deadline_ms = c->node->now.mono_ms + MQTT_PATIENCE_MS;
        return false;
    }
    if (name.len > 0) {
        write_bytes(&s->reloaded, name.data, name.len);
        CHECK(!s->reloaded.failed);
        q.kind = LEAT__MQTT_RETAINED_REQUEST__KIND__READ;
        q.filter = mqtt_binary(name);
        subscriber_ask(c, &q, mqtt_hub_topic(c->shard, mqtt_subscriber_topic_of(c, name)),
                       subscriber_on_reloaded);
        return false;
    }
    SLIST_FOREACH (s->asked, &s->interests, of_client)
        if (s->asked->needs_offsets || s->asked->order == ORDER_NEEDS_BARRIERS) {
            /* The retained state must have reached the barriers of its readers. */
            if (s->asked->needs_offsets ? s->asked->since_ms > 0 && !s->asked->is_located
                                        : s->due_count == 0)
                mqtt_job_begin(
                    mqtt_job_new(c->node, sizeof(struct lookup_job), c, &s->job),
                    subscriber_begin_lookup);
            else
                subscriber_ask(c, &q, s->asked->topic, subscriber_on_located);
            return false;
        }
    if (!s->is_located)
        subscriber_activate(c);
    if (s->save > c->session.saved)
        return false;
    write_bytes(mqtt_client_output(c), s->acks.data, s->acks.len);
    mqtt_client_send(c);
    writer_release(&s->acks);
    s->is_subscribing = false;
    return true;
}

/* ---- retained messages ---- */

static void subscriber_on_page(void *owner, const struct request *r)
{
    const Leat__MqttRetainedResponse *a = (const void *)r->answer;
    struct mqtt_client *c = owner;
    struct mqtt_subscriber *s = &c->subscriber;
    const struct mqtt_interest *in = mqtt_interest_find(c, s->paged_topic);
    const uint8_t qos = s->paged->options & MQTT_OPTION_QOS;

    if (!subscriber_end_page(c, r))
        return;
    s->identifiers.len = s->page_end.len = 0;
    mqtt_subscription_write_identifier(s->paged, &s->identifiers);
    for (size_t i = 0; i < a->n_messages; i++) {
        const Leat__MqttMessage *m = a->messages[i];
        struct mqtt_delivery *d;

        if ((uint32_t)m->partition >= (uint32_t)in->topic->count ||
            m->offset >= in->cursors[m->partition].barrier ||
            !bytes_equal(mqtt_subscriber_topic_of(c, mqtt_bytes(m->name)),
                         bytes_of(in->topic->name)))
            continue;
        d = mqtt_delivery_of_retained(c->shard, m);
        mqtt_outbox_add(
            c, (struct mqtt_queued){d, m->qos < qos ? (uint8_t)m->qos : qos, true,
                                    .identifiers = &(struct bytes){s->identifiers.data,
                                                                   s->identifiers.len}});
        mqtt_delivery_unref(d);
    }
    write_bytes(&s->page_end, a->next.data, a->next.len);
    s->has_page = true;
    mqtt_outbox_send(c);
}

void mqtt_subscriber_on_retained(struct mqtt_client *c, struct bytes name)
{
    c->subscriber.after.len = 0;
    write_bytes(&c->subscriber.after, name.data, name.len);
}

/* NULL after the last. */
static const struct mqtt_topic *subscriber_next_topic(const struct mqtt_subscriber *s,
                                                      const char *after)
{
    const struct mqtt_topic *next = NULL;
    const struct mqtt_interest *in;

    SLIST_FOREACH (in, &s->interests, of_client)
        if (in->has_retained && !in->is_denied && strcmp(in->topic->name, after) > 0 &&
            (next == NULL || strcmp(in->topic->name, next->name) < 0) &&
            subscription_needs(s->paged, in->topic))
            next = in->topic;
    return next;
}

static void subscriber_continue_pages(struct mqtt_client *c)
{
    struct mqtt_subscriber *s = &c->subscriber;
    Leat__MqttRetainedRequest q = LEAT__MQTT_RETAINED_REQUEST__INIT;

    for (size_t at = 0; s->due_count > 0 && c->outbox.retained == 0;
         subscription_owe_retained(s->paged, false)) {
        if (s->paged == NULL) {
            while (!(s->paged = map_next(&s->subscriptions, &at))->owes_retained)
                continue;
            s->paged_topic = subscriber_next_topic(s, "");
            s->after.len = 0;
        } else if (s->has_page) {
            mqtt_subscriber_on_retained(
                c, (struct bytes){s->page_end.data, s->page_end.len});
            if (s->after.len == 0)
                s->paged_topic = subscriber_next_topic(s, s->paged_topic->name);
        }
        s->has_page = false;
        c->session.is_changed |= s->paged_topic == NULL;
        if (s->paged_topic == NULL)
            continue;
        q.kind = LEAT__MQTT_RETAINED_REQUEST__KIND__READ;
        q.filter = mqtt_binary(s->paged->filter);
        q.after = (ProtobufCBinaryData){s->after.len, s->after.data};
        if (mqtt_outbox_has_room(c) &&
            mqtt_order_has_reached_barriers(mqtt_interest_find(c, s->paged_topic)) &&
            subscriber_reserve_page(c, &q))
            subscriber_ask(c, &q, s->paged_topic, subscriber_on_page);
        return;
    }
    if (s->due_count > 0)
        return;
    writer_release(&s->after);
    writer_release(&s->page_end);
}

/* ---- the whole ---- */

/* True if an interest needs new barriers. */
static bool subscriber_advance_order(struct mqtt_client *c)
{
    bool needs_barriers = false;
    struct mqtt_interest *in;

    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        if (in->order == ORDER_AWAITS_BARRIERS)
            mqtt_order_advance(in);
        else
            needs_barriers |= in->order == ORDER_NEEDS_BARRIERS;
    return needs_barriers && c->state == CLIENT_OPEN;
}

void mqtt_subscriber_continue(struct mqtt_client *c)
{
    struct mqtt_subscriber *s = &c->subscriber;
    const bool was_subscribing = s->is_subscribing;
    struct mqtt_interest *in;

    if (c->is_closed || s->job != NULL || heap_contains(&s->retry.at) ||
        (was_subscribing && !subscriber_finish_request(c)))
        return;
    if (subscriber_advance_order(c)) {
        mqtt_subscriber_begin(c);
        return;
    }
    subscriber_continue_pages(c);
    SLIST_FOREACH (in, &s->interests, of_client)
        mqtt_interest_resume(in);
    if (was_subscribing)
        mqtt_inbox_advance(c);
}

void mqtt_subscriber_stop(struct mqtt_client *c)
{
    struct mqtt_subscriber *s = &c->subscriber;

    mqtt_job_cancel(s->job);
    memory_hold_set(node_memory(c->node), &s->page, 0);
    mqtt_outbox_end_wait(c, SIZE_MAX);
    timer_stop(c->node, &s->retry);
    s->is_subscribing = false;
}

/* A start is needed until the cursor has passed it, and nothing waits that could rewind
 * it. */
static void subscriber_prune(struct mqtt_client *c, struct mqtt_subscription *sub)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < sub->start_count; i++) {
        const struct mqtt_start *start = &sub->starts[i];
        const struct mqtt_interest *in = mqtt_interest_find(c, start->topic);

        if (in != NULL && start->generation == in->topic->generation &&
            (!in->is_located ||
             mqtt_interest_position(in, start->partition) < start->offset))
            sub->starts[kept++] = *start;
    }
    c->subscriber.start_count -= sub->start_count - kept;
    if (kept < sub->start_count && !c->subscriber.is_subscribing)
        mqtt_subscriber_count_memory(c);
    sub->start_count = kept;
    if (kept == 0) {
        free(sub->starts);
        sub->starts = NULL;
    }
}

/* A topic that is allowed again goes on where it stood; one that never was, at its end.
 */
static void subscriber_check_acls(struct mqtt_client *c)
{
    bool has_gained = false;
    struct mqtt_interest *in;

    c->subscriber.must_check_acls = c->subscriber.is_subscribing;
    SLIST_FOREACH (in, &c->subscriber.interests, of_client) {
        const bool may_read =
            !in->is_suspended && mqtt_subscriber_may_read(c, bytes_of(in->topic->name));

        if (!may_read && !in->is_denied) {
            mqtt_client_close(c, mqtt_subscriber_deny(c, bytes_of(in->topic->name)));
            return;
        }
        if (c->subscriber.is_subscribing)
            continue;
        has_gained |= may_read && in->is_denied;
        in->needs_offsets = may_read && !in->is_located;
        in->is_denied = !may_read;
    }
    if (has_gained)
        mqtt_subscriber_begin(c);
}

void mqtt_subscriber_tick(struct mqtt_client *c, bool has_new_metadata)
{
    struct mqtt_subscriber *s = &c->subscriber;
    struct mqtt_subscription *sub;

    for (size_t i = 0; s->start_count > 0 && c->outbox.count == 0 &&
                       (sub = map_next(&s->subscriptions, &i)) != NULL;)
        subscriber_prune(c, sub);
    if (s->is_subscribing && c->node->now.mono_ms >= s->deadline_ms) {
        mqtt_client_close(
            c, (struct mqtt_error){MQTT_BUSY, "the subscription needs a partition or a "
                                              "coordinator that is not available"});
        return;
    }
    s->must_check_acls |= has_new_metadata;
    if (s->must_check_acls && !c->is_closed)
        subscriber_check_acls(c);
}

void mqtt_subscriber_release(struct mqtt_client *c)
{
    struct mqtt_subscriber *s = &c->subscriber;
    struct mqtt_subscription *sub;

    mqtt_subscriber_stop(c);
    mqtt_served_remove(c);
    for (size_t i = 0; (sub = map_next(&s->subscriptions, &i)) != NULL;)
        subscription_free(sub);
    subscriber_drop_interests(c);
    mqtt_subscriber_count_memory(c);
    memory_charge(c->node->o.memory, MEMORY_READERS, &s->counted_bytes, 0);
    map_release(&s->subscriptions);
    free(s->backlog_names);
    writer_release(&s->identifiers);
    writer_release(&s->page_end);
    writer_release(&s->acks);
    writer_release(&s->reloaded);
    writer_release(&s->after);
}
