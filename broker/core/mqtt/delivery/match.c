/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subscribers of a record, and gives them one shared copy of its message. */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/gateway/shared_bytes.h"
#include "broker/core/mqtt/delivery/order.h"
#include "broker/core/mqtt/delivery/served.h"
#include "broker/core/records/produce_restore.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/crc32c.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"
#include "proto/base/threshold.h"

THRESHOLD(BACKLOG_NAMES, 512, 2);

/* ---- messages ---- */

/* The struct is in the counted buffer, as it can be larger than the message. */
struct mqtt_delivery *mqtt_delivery_new(struct node *n,
                                        const struct mqtt_content *content)
{
    const size_t len = mqtt_message_bytes(&content->message);
    struct writer all = writer_growing();
    struct mqtt_delivery *d;
    struct buf *buf;

    write_reserve(&all, sizeof *d + len);
    buf = shared_bytes_take(&all, node_memory(n)).buf;
    d = (void *)buf->data;
    *d = (struct mqtt_delivery){.bytes = {buf, buf->data + sizeof *d, len},
                                .content = *content};
    mqtt_message_move(&d->content.message, buf->data + sizeof *d);
    return d;
}

void mqtt_delivery_unref(struct mqtt_delivery *d)
{
    if (d != NULL)
        buf_unref(d->bytes.buf);
}

/* A reference to a copy that is still in use, or NULL. The content is compared, because
 * an offset can be used again, for example by a new topic of the same name. */
static struct mqtt_delivery *hub_find_delivery(const struct map *index, struct bytes key,
                                               const struct mqtt_delivery *like)
{
    struct buf *known = map_get(index, key);
    struct mqtt_delivery *d = known != NULL ? (void *)known->data : NULL;
    const struct mqtt_message *m = &like->content.message;

    if (d == NULL || d->partition != like->partition || d->offset != like->offset ||
        d->content.expires_ms != like->content.expires_ms ||
        d->content.message.qos != m->qos ||
        d->content.message.is_retained != m->is_retained ||
        !bytes_equal(d->content.message.topic, m->topic) ||
        !bytes_equal(d->content.message.properties, m->properties) ||
        !bytes_equal(d->content.message.payload, m->payload))
        return NULL;
    buf_ref(known);
    return d;
}

/* Its members from `topic` to `offset`, which have no padding. */
static struct bytes hub_delivery_key(const struct mqtt_delivery *d)
{
    const size_t at = offsetof(struct mqtt_delivery, topic);

    return (struct bytes){(const uint8_t *)d + at, sizeof *d - at};
}

struct mqtt_delivery *mqtt_delivery_of_retained(struct mqtt_shard *s,
                                                const Leat__MqttMessage *m)
{
    const struct mqtt_content content = mqtt_content_from_wire(m);
    const struct mqtt_delivery like = {
        .content = content, .partition = m->partition, .offset = m->offset};
    struct mqtt_delivery *d =
        hub_find_delivery(&s->retained, content.message.topic, &like);

    if (d != NULL)
        return d;
    d = mqtt_delivery_new(s->node, &content);
    d->partition = m->partition;
    d->offset = m->offset;
    shared_bytes_index(d->bytes.buf, &s->retained, d->content.message.topic);
    return d;
}

/* ---- records ---- */

struct hub_match {
    struct mqtt_topic *topic;
    struct mqtt_cursors *cursors;
    const struct batch *batch;
    const struct record *record;
    struct mqtt_content content;    /* in the record and the shard's scratch memory */
    size_t bytes;                   /* of that; 0: it is not decoded yet */
    struct mqtt_delivery *delivery; /* its copy, once a client has reserved the memory */
};

/* A record of a newer epoch has taken the place of the one that was sent. */
static bool cursor_has_sent(const struct mqtt_cursor *cursor, const struct hub_match *m)
{
    return m->record->offset < cursor->sent_below &&
           (cursor->sent_epoch == 0 || m->batch->leader_epoch <= cursor->sent_epoch);
}

static void hub_decode_record(struct hub_match *m)
{
    if (m->bytes > 0)
        return;
    m->content = mqtt_content_of(m->record, &m->topic->shard->properties);
    m->bytes = mqtt_message_bytes(&m->content.message);
    const struct mqtt_delivery like = {.content = m->content,
                                       m->topic,
                                       m->topic->generation,
                                       m->cursors->partition,
                                       m->record->offset};

    m->delivery =
        hub_find_delivery(&m->topic->shard->deliveries, hub_delivery_key(&like), &like);
}

/* After a message that is sent again, the retained ones of QoS 0 are, too. They may be
 * newer states of the same MQTT topic. */
static bool cursor_is_due(const struct mqtt_cursor *cursor, struct hub_match *m)
{
    if (cursor->group != m->cursors->moving || m->record->offset < cursor->at.offset ||
        m->record->offset < cursor->group->at.offset)
        return false;
    if (!cursor_has_sent(cursor, m))
        return true;
    hub_decode_record(m);
    return m->content.message.is_retained && m->content.message.qos == 0;
}

static void hub_on_match(void *ctx, struct mqtt_trie_entry *e)
{
    struct hub_match *m = ctx;
    const struct mqtt_subscription *sub =
        container_of(e, struct mqtt_subscription, entry);
    struct mqtt_client *c = sub->client;
    struct mqtt_match *match = &c->subscriber.match;
    struct mqtt_interest *in = mqtt_interest_find(c, m->topic);

    if (in == NULL || !in->is_located ||
        !cursor_is_due(&in->cursors[m->cursors->partition], m) ||
        ((sub->options & MQTT_OPTION_NO_LOCAL) &&
         m->batch->producer_id == c->producer.id) ||
        (sub->start_count > 0 &&
         m->record->offset <
             mqtt_subscription_start(sub, m->topic, m->cursors->partition)))
        return;
    if (match->number != c->shard->matches) {
        *match = (struct mqtt_match){.number = c->shard->matches, .interest = in};
        SLIST_INSERT_HEAD(&c->shard->matched, c, subscriber.match.link);
        c->subscriber.identifiers.len = 0;
    }
    mqtt_subscription_write_identifier(sub, &c->subscriber.identifiers);
    if ((sub->options & MQTT_OPTION_QOS) > match->qos)
        match->qos = sub->options & MQTT_OPTION_QOS;
    match->keeps_retain |= (sub->options & MQTT_OPTION_RETAIN_AS_PUBLISHED) != 0;
}

static void cursor_park_before(struct mqtt_interest *in, const struct hub_match *m)
{
    mqtt_interest_rewind(in, m->cursors->partition, INT64_MAX);
    read_place_advance(&in->cursors[m->cursors->partition].at, m->record->offset,
                       m->batch->leader_epoch);
}

static void cursor_fall_behind(struct mqtt_interest *in, const struct hub_match *m)
{
    MARK("an MQTT subscriber falls behind");
    in->client->outbox.refused_bytes = m->bytes;
    cursor_park_before(in, m);
}

/* False: there is no copy yet, and the client waits for its memory. */
static bool hub_copy_record(struct hub_match *m, struct mqtt_client *c)
{
    struct memory_hold hold = {0};

    if (m->delivery == NULL && mqtt_outbox_reserve(c, &hold, m->bytes)) {
        m->delivery = mqtt_delivery_new(c->node, &m->content);
        m->delivery->topic = m->topic;
        m->delivery->generation = m->topic->generation;
        m->delivery->partition = m->cursors->partition;
        m->delivery->offset = m->record->offset;
        shared_bytes_index(m->delivery->bytes.buf, &c->shard->deliveries,
                           hub_delivery_key(m->delivery));
        memory_hold_set(node_memory(c->node), &hold, 0);
    }
    if (m->delivery != NULL)
        mqtt_outbox_end_wait(c, m->bytes);
    return m->delivery != NULL;
}

static bool hub_is_backlog(const struct mqtt_interest *in, const struct hub_match *m)
{
    const struct mqtt_cursor *cursor = &in->cursors[m->cursors->partition];

    return cursor->is_backlog &&
           m->record->timestamp < in->client->session.connected_ms &&
           !mqtt_group_is_live(m->topic, m->cursors->partition, cursor->group);
}

/* Whether the backlog has had a message with that name. Beyond BACKLOG_NAMES all count.
 */
static bool backlog_has_name(const struct mqtt_subscriber *s, struct bytes name)
{
    const uint32_t hash = crc32c(0, name.data, name.len);
    bool is_known = s->backlog_name_count >= BACKLOG_NAMES;

    for (size_t i = 0; !is_known && i < s->backlog_name_count; i++)
        is_known = s->backlog_names[i] == hash;
    return is_known;
}

static void backlog_add_name(struct mqtt_subscriber *s, struct bytes name)
{
    if (backlog_has_name(s, name))
        return;
    s->backlog_names = must_realloc(s->backlog_names, (s->backlog_name_count + 1) *
                                                          sizeof *s->backlog_names);
    s->backlog_names[s->backlog_name_count++] = crc32c(0, name.data, name.len);
}

/* Messages of QoS 0 are not kept for clients that are offline. A retained one is sent
 * after an older message of its name, or the client would be left with that. */
static bool hub_skips_record(struct mqtt_client *c, const struct hub_match *m,
                             bool is_repeated)
{
    const struct mqtt_match *match = &c->subscriber.match;
    const bool is_kept = match->qos > 0 && m->content.message.qos > 0;

    if (!is_repeated && !hub_is_backlog(match->interest, m))
        return false;
    if (is_kept)
        backlog_add_name(&c->subscriber, m->record->key);
    return !is_kept && !(m->content.message.is_retained &&
                         ((c->subscriber.continues_backlog && !is_repeated) ||
                          backlog_has_name(&c->subscriber, m->record->key)));
}

static void hub_offer(struct mqtt_client *c, struct hub_match *m)
{
    const struct mqtt_match *match = &c->subscriber.match;
    const struct mqtt_message *message = &m->content.message;
    struct mqtt_interest *in = match->interest;
    const bool is_repeated = cursor_has_sent(&in->cursors[m->cursors->partition], m);
    const bool is_held =
        !is_repeated &&
        (c->is_closed || mqtt_order_holds_record(in, m->cursors->partition, m->record));
    struct bytes identifiers = {c->subscriber.identifiers.data,
                                c->subscriber.identifiers.len};

    if (!is_held && hub_skips_record(c, m, is_repeated))
        return;
    mqtt_served_add(c);
    if (is_held)
        cursor_park_before(in, m);
    else if (mqtt_outbox_accepts(c, m->bytes) && hub_copy_record(m, c))
        mqtt_outbox_add(c,
                        (struct mqtt_queued){
                            .delivery = m->delivery,
                            .qos = message->qos < match->qos ? message->qos : match->qos,
                            .is_retained = message->is_retained && match->keeps_retain,
                            .is_repeated = is_repeated,
                            .identifiers = &identifiers});
    else if (!is_repeated)
        cursor_fall_behind(in, m);
}

/* Restored records are no new messages. The right to write to a topic must not reach the
 * subscribers of other rules. */
static void hub_take_record(struct hub_match *m)
{
    const struct record *r = m->record;
    struct mqtt_shard *s = m->topic->shard;
    struct mqtt_client *c;

    if (m->topic->is_restored && restore_has_marked(m->batch))
        return;
    s->matches++;
    SLIST_INIT(&s->matched);
    mqtt_trie_match(&s->subscriptions, r->key, hub_on_match, m);
    if (SLIST_EMPTY(&s->matched) ||
        !bytes_equal(
            mqtt_rules_topic(config_text(s->node->o.config, CONFIG_MQTT_RULES), r->key),
            bytes_of(m->topic->name)))
        return;
    hub_decode_record(m);
    /* Clients with a grant come first, so that those that wait share the copy. */
    SLIST_FOREACH (c, &s->matched, subscriber.match.link)
        if (c->outbox.grant.bytes == m->bytes)
            hub_copy_record(m, c);
    SLIST_FOREACH (c, &s->matched, subscriber.match.link)
        hub_offer(c, m);
}

/* What was sent before is sent again whether or not a filter still matches it. False if
 * the client has no room for it now. */
static bool hub_reload_missing(struct mqtt_interest *in, struct hub_match *m)
{
    struct mqtt_client *c = in->client;
    const int32_t partition = m->cursors->partition;

    if (mqtt_outbox_next_missing(c, in->topic, partition, m->record->offset) !=
            m->record->offset ||
        !cursor_has_sent(&in->cursors[partition], m) ||
        !mqtt_client_may(c, false, m->record->key))
        return true;
    hub_decode_record(m);
    if (!mqtt_outbox_accepts_missing(c, m->bytes) || !hub_copy_record(m, c))
        return false;
    backlog_add_name(&c->subscriber, m->record->key);
    mqtt_outbox_reload(c, m->delivery);
    return true;
}

void mqtt_match_record(struct mqtt_topic *t, int32_t partition, const struct batch *b,
                       const struct record *r)
{
    struct mqtt_cursors *all = &t->partitions[partition].cursors;
    struct hub_match m = {t, all, b, .record = r};
    const struct heap_node *first;

    while (all->moving != NULL && (first = heap_first(&all->moving->alarms)) != NULL &&
           first->at_ms <= r->offset) {
        struct mqtt_interest *in =
            container_of(first, const struct mqtt_alarm, at)->interest;

        mqtt_served_add(in->client);
        if (hub_reload_missing(in, &m))
            mqtt_interest_set_alarm(in, partition, r->offset + 1);
        else
            cursor_fall_behind(in, &m);
    }
    if (all->moving != NULL)
        hub_take_record(&m);
    mqtt_delivery_unref(m.delivery);
}
