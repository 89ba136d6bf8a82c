/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/delivery/hub.h"

#include "broker/core/gateway/shared_bytes.h"
#include "broker/core/metadata/image.h"
#include "broker/core/mqtt/client_inner.h"
#include "broker/core/mqtt/packets/filter.h"
#include "broker/core/records/produce_restore.h"
#include "broker/core/settings/config.h"
#include "broker/core/shard/metrics.h"
#include "proto/base/check.h"
#include "proto/base/mark.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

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

/* ---- cursors ---- */

static void cursor_set_state(struct mqtt_interest *in, int32_t partition,
                             enum mqtt_cursor_state state)
{
    struct mqtt_cursor *cursor = &in->cursors[partition];
    struct mqtt_topic *t = in->topic;

    if (cursor->state == CURSOR_LIVE && state != CURSOR_LIVE) {
        t->live_counts[partition]--;
        if (in->behind_count++ == 0)
            TAILQ_INSERT_TAIL(&t->behind, in, behind);
    } else if (cursor->state != CURSOR_LIVE && state == CURSOR_LIVE) {
        t->live_counts[partition]++;
        cursor->is_backlog = false;
        if (--in->behind_count == 0)
            TAILQ_REMOVE(&t->behind, in, behind);
    }
    cursor->state = state;
}

/* The tail begins where the first cursor has found the partition's end. */
static void cursor_try_live(struct mqtt_interest *in, int32_t partition, bool is_at_end)
{
    struct mqtt_tail *live = &in->topic->live;
    const struct mqtt_tail_partition *p = &live->partitions[partition];
    const int64_t next = in->cursors[partition].next;

    if (in->is_denied || mqtt_subscriber_is_held(in->client) ||
        next < in->cursors[partition].sent_below ||
        (p->is_followed ? next < p->at.offset && !PLANT(68) : !is_at_end))
        return;
    if (!p->is_followed)
        mqtt_tail_follow(live, partition, next);
    cursor_set_state(in, partition, CURSOR_LIVE);
}

static bool cursor_wants_scan(const struct mqtt_interest *in, int32_t partition,
                              bool has_room)
{
    const struct mqtt_cursor *cursor = &in->cursors[partition];

    return cursor->state == CURSOR_BEHIND && !in->is_denied &&
           (has_room ||
            (cursor->next < cursor->sent_below &&
             mqtt_outbox_accepts_missing(in->client, in->client->outbox.refused_bytes)));
}

static void topic_wake(struct mqtt_topic *t)
{
    struct node *n = t->shard->node;

    if (!heap_contains(&t->schedule.at))
        timer_set(n, &t->schedule, n->now.mono_ms);
}

struct mqtt_interest *mqtt_interest_find(const struct mqtt_client *c,
                                         const struct mqtt_topic *t)
{
    struct mqtt_interest *in;

    SLIST_FOREACH (in, &c->subscriber.interests, of_client)
        if (in->topic == t)
            return in;
    return NULL;
}

struct mqtt_interest *mqtt_interest_new(struct mqtt_client *c, struct mqtt_topic *t)
{
    struct mqtt_interest *in = must_zalloc(sizeof *in);

    in->client = c;
    in->topic = t;
    SLIST_INSERT_HEAD(&c->subscriber.interests, in, of_client);
    LIST_INSERT_HEAD(&t->interests, in, of_topic);
    return in;
}

static void interest_drop_cursors(struct mqtt_interest *in)
{
    for (int32_t i = 0; in->is_located && i < in->topic->live.count; i++)
        cursor_set_state(in, i, CURSOR_BEHIND);
    if (in->behind_count > 0)
        TAILQ_REMOVE(&in->topic->behind, in, behind);
    in->behind_count = 0;
}

void mqtt_interest_free(struct mqtt_interest *in)
{
    interest_drop_cursors(in);
    SLIST_REMOVE(&in->client->subscriber.interests, in, mqtt_interest, of_client);
    LIST_REMOVE(in, of_topic);
    free(in->cursors);
    free(in);
}

/* The partitions from `first` on are new. */
static void interest_add_cursors(struct mqtt_interest *in, int32_t first)
{
    const int32_t count = in->topic->live.count;

    if (first == count)
        return;
    in->cursors = must_realloc(in->cursors, (size_t)count * sizeof *in->cursors);
    memset(in->cursors + first, 0, (size_t)(count - first) * sizeof *in->cursors);
    if (in->behind_count == 0)
        TAILQ_INSERT_TAIL(&in->topic->behind, in, behind);
    in->behind_count += count - first;
    topic_wake(in->topic);
}

void mqtt_interest_locate(struct mqtt_interest *in, const int64_t *offsets, size_t count)
{
    CHECK(!in->is_located);
    in->is_located = true;
    interest_add_cursors(in, 0);
    for (int32_t i = 0; i < in->topic->live.count && (size_t)i < count; i++)
        in->cursors[i].next = in->cursors[i].retained_below = offsets[i];
}

int64_t mqtt_interest_position(const struct mqtt_interest *in, int32_t partition)
{
    const struct mqtt_cursor *cursor = &in->cursors[partition];
    const int64_t tail = in->topic->live.partitions[partition].at.offset;

    return cursor->state == CURSOR_LIVE && tail > cursor->next ? tail : cursor->next;
}

int64_t mqtt_interest_sent(const struct mqtt_interest *in, int32_t partition)
{
    const int64_t position = mqtt_interest_position(in, partition);

    return position > in->cursors[partition].sent_below
               ? position
               : in->cursors[partition].sent_below;
}

void mqtt_interest_rewind(struct mqtt_interest *in, int32_t partition, int64_t offset)
{
    const int64_t position = mqtt_interest_position(in, partition);

    in->cursors[partition].next = offset < position ? offset : position;
    cursor_set_state(in, partition, CURSOR_BEHIND);
}

void mqtt_interest_resume(struct mqtt_interest *in)
{
    if (in->is_denied)
        return;
    for (int32_t i = 0; in->behind_count > 0 && i < in->topic->live.count; i++)
        if (in->cursors[i].state == CURSOR_BEHIND)
            cursor_try_live(in, i, false);
    if (in->behind_count > 0)
        topic_wake(in->topic);
}

void mqtt_hub_seek_missing(struct mqtt_client *c)
{
    struct mqtt_interest *in;

    if (c->outbox.missing > 0 && mqtt_outbox_accepts_missing(c, c->outbox.refused_bytes))
        SLIST_FOREACH (in, &c->subscriber.interests, of_client)
            if (in->behind_count > 0)
                topic_wake(in->topic);
}

/* ---- records ---- */

struct hub_match {
    struct mqtt_topic *topic;
    enum mqtt_cursor_state state; /* of the cursors that are served */
    int32_t partition;
    int64_t offset;
    const struct batch *batch;
    struct mqtt_content content;    /* in the record and the shard's scratch memory */
    size_t bytes;                   /* of that; 0: it is not decoded yet */
    struct mqtt_delivery *delivery; /* its copy, once a client has reserved the memory */
};

static void hub_on_match(void *ctx, struct mqtt_trie_entry *e)
{
    const struct hub_match *m = ctx;
    const struct mqtt_subscription *sub =
        container_of(e, struct mqtt_subscription, entry);
    struct mqtt_client *c = sub->client;
    struct mqtt_match *match = &c->subscriber.match;
    struct mqtt_interest *in = mqtt_interest_find(c, m->topic);

    if (in == NULL || !in->is_located || in->cursors[m->partition].state != m->state ||
        m->offset < in->cursors[m->partition].next ||
        m->offset < in->cursors[m->partition].sent_below ||
        ((sub->options & MQTT_OPTION_NO_LOCAL) &&
         m->batch->producer_id == c->producer.id) ||
        (sub->start_count > 0 &&
         m->offset < mqtt_subscription_start(sub, m->topic, m->partition)))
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

static void hub_note_served(struct mqtt_client *c)
{
    if (!c->subscriber.is_served)
        STAILQ_INSERT_TAIL(&c->shard->served, c, subscriber.served_link);
    c->subscriber.is_served = true;
}

static void cursor_stay_behind(struct mqtt_interest *in, const struct hub_match *m)
{
    MARK("an MQTT subscriber falls behind");
    in->client->outbox.refused_bytes = m->bytes;
    in->cursors[m->partition].next = m->offset;
    cursor_set_state(in, m->partition, CURSOR_BEHIND);
}

static void hub_decode_record(struct hub_match *m, const struct record *r)
{
    if (m->bytes > 0)
        return;
    m->content = mqtt_content_of(r, &m->topic->shard->properties);
    m->bytes = mqtt_message_bytes(&m->content.message);
    const struct mqtt_delivery like = {
        .content = m->content, m->topic, m->topic->generation, m->partition, m->offset};

    m->delivery =
        hub_find_delivery(&m->topic->shard->deliveries, hub_delivery_key(&like), &like);
}

/* False: there is no copy yet, and the client waits for its memory. */
static bool hub_copy_record(struct hub_match *m, struct mqtt_client *c)
{
    struct memory_hold hold = {0};

    if (m->delivery == NULL && mqtt_outbox_reserve(c, &hold, m->bytes)) {
        m->delivery = mqtt_delivery_new(c->node, &m->content);
        m->delivery->topic = m->topic;
        m->delivery->generation = m->topic->generation;
        m->delivery->partition = m->partition;
        m->delivery->offset = m->offset;
        shared_bytes_index(m->delivery->bytes.buf, &c->shard->deliveries,
                           hub_delivery_key(m->delivery));
        memory_hold_set(node_memory(c->node), &hold, 0);
    }
    if (m->delivery != NULL)
        mqtt_outbox_end_wait(c, m->bytes);
    return m->delivery != NULL;
}

/* Messages of QoS 0 are not kept for clients that are offline. */
static void hub_offer(struct mqtt_client *c, struct hub_match *m, int64_t timestamp)
{
    const struct mqtt_match *match = &c->subscriber.match;
    const struct mqtt_cursor *cursor = &match->interest->cursors[m->partition];
    const struct mqtt_message *message = &m->content.message;
    const uint8_t qos = message->qos < match->qos ? message->qos : match->qos;
    struct bytes identifiers = {c->subscriber.identifiers.data,
                                c->subscriber.identifiers.len};

    hub_note_served(c);
    if (qos == 0 && cursor->is_backlog && timestamp < c->session.connected_ms)
        return;
    if (mqtt_subscriber_is_held(c) || !mqtt_outbox_accepts(c, m->bytes) ||
        !hub_copy_record(m, c))
        cursor_stay_behind(match->interest, m);
    else
        mqtt_outbox_add(c,
                        (struct mqtt_queued){m->delivery, qos,
                                             message->is_retained && match->keeps_retain,
                                             &identifiers});
}

/* Restored records are no new messages. The right to write to a topic must not reach the
 * subscribers of other rules. */
static void hub_take_record(struct hub_match *m, const struct record *r)
{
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
    hub_decode_record(m, r);
    /* Clients with a grant come first, so that those that wait share the copy. */
    SLIST_FOREACH (c, &s->matched, subscriber.match.link)
        if (c->outbox.grant.bytes == m->bytes)
            hub_copy_record(m, c);
    SLIST_FOREACH (c, &s->matched, subscriber.match.link)
        hub_offer(c, m, r->timestamp);
}

static void hub_send_served(struct mqtt_shard *s)
{
    struct mqtt_client *c;

    while ((c = STAILQ_FIRST(&s->served)) != NULL) {
        STAILQ_REMOVE_HEAD(&s->served, subscriber.served_link);
        c->subscriber.is_served = false;
        mqtt_outbox_drop_missing(c);
        mqtt_outbox_send(c);
    }
}

/* ---- the tail ---- */

static void live_on_record(struct mqtt_tail *tail, int32_t partition,
                           const struct batch *b, const struct record *r)
{
    struct hub_match m = {container_of(tail, struct mqtt_topic, live), CURSOR_LIVE,
                          partition, r->offset, .batch = b};

    hub_take_record(&m, r);
    mqtt_delivery_unref(m.delivery);
}

static void cursor_cut(struct mqtt_cursor *cursor, int64_t end)
{
    cursor->next = cursor->next < end ? cursor->next : end;
    cursor->sent_below = cursor->sent_below < end ? cursor->sent_below : end;
}

static void live_on_advanced(struct mqtt_tail *tail, const struct mqtt_advance *a)
{
    struct mqtt_topic *t = container_of(tail, struct mqtt_topic, live);
    struct mqtt_interest *in;

    if (a->is_deleted)
        metric_add(tail->node->o.metrics, METRIC_MQTT_SKIPPED,
                   (uint64_t)(a->to - a->from) * t->live_counts[a->partition]);
    for (in = a->to < a->from || a->is_too_large ? LIST_FIRST(&t->interests) : NULL;
         in != NULL; in = LIST_NEXT(in, of_topic))
        if (in->is_located && a->is_too_large) /* a scan decides for each cursor */
            mqtt_interest_rewind(in, a->partition, INT64_MAX);
        else if (in->is_located)
            cursor_cut(&in->cursors[a->partition], a->to);
    if (t->live_counts[a->partition] == 0)
        mqtt_tail_stop(tail, a->partition);
}

static void live_on_fetched(struct mqtt_tail *tail)
{
    hub_send_served(container_of(tail, struct mqtt_topic, live)->shard);
}

/* ---- scans ---- */

static void scan_await_missing(struct mqtt_interest *in, int32_t partition, int64_t from)
{
    const int64_t offset =
        mqtt_outbox_next_missing(in->client, in->topic, partition, from);

    if (offset < INT64_MAX)
        CHECK(heap_set(&in->topic->missing, &in->missing, offset));
    else
        heap_remove(&in->topic->missing, &in->missing);
}

static void scan_on_begin(struct mqtt_tail *tail, int32_t partition, int64_t from)
{
    struct mqtt_interest *in;

    TAILQ_FOREACH (in, &container_of(tail, struct mqtt_topic, scan)->behind, behind) {
        if (in->cursors[partition].next < from ||
            !cursor_wants_scan(in, partition, mqtt_subscriber_wants_records(in->client)))
            continue;
        in->cursors[partition].state = CURSOR_SCANNED;
        scan_await_missing(in, partition, from);
    }
}

/* What was sent before is sent again whether or not a filter still matches it. But after
 * an unclean election its offset may hold a record with another name. */
static bool scan_may_resend(const struct mqtt_interest *in, struct bytes name)
{
    const struct node *n = in->client->node;
    const struct topic *known = image_topic_by_id(n->image, in->topic->live.topic_id);
    const struct mqtt_subscription *sub;

    if (known == NULL || !mqtt_client_may(in->client, false, name))
        return false;
    if (!topic_config_get(&known->config, &n->o.config->topic_defaults,
                          TOPIC_KEY_UNCLEAN_ELECTION))
        return true;
    for (size_t i = 0;
         (sub = map_next(&in->client->subscriber.subscriptions, &i)) != NULL;)
        if (mqtt_filter_covers(sub->filter, name))
            return true;
    return false;
}

/* False if the client needs that message again, and has no room for it now. */
static bool scan_reload(struct mqtt_interest *in, struct hub_match *m)
{
    struct mqtt_client *c = in->client;

    if (mqtt_outbox_next_missing(c, in->topic, m->partition, m->offset) != m->offset)
        return true;
    if (!mqtt_outbox_accepts_missing(c, m->bytes) || !hub_copy_record(m, c))
        return false;
    mqtt_outbox_reload(c, m->delivery);
    return true;
}

static void scan_on_record(struct mqtt_tail *tail, int32_t partition,
                           const struct batch *b, const struct record *r)
{
    struct mqtt_topic *t = container_of(tail, struct mqtt_topic, scan);
    struct hub_match m = {t, CURSOR_SCANNED, partition, r->offset, .batch = b};
    struct heap_node *first;

    while ((first = heap_first(&t->missing)) != NULL && first->at_ms <= r->offset) {
        struct mqtt_interest *in = container_of(first, struct mqtt_interest, missing);

        hub_decode_record(&m, r);
        hub_note_served(in->client);
        if (!scan_may_resend(in, r->key) || scan_reload(in, &m)) {
            scan_await_missing(in, partition, r->offset + 1);
        } else {
            heap_remove(&t->missing, &in->missing);
            cursor_stay_behind(in, &m);
        }
    }
    hub_take_record(&m, r);
    mqtt_delivery_unref(m.delivery);
}

static void scan_on_advanced(struct mqtt_tail *tail, const struct mqtt_advance *a)
{
    struct mqtt_topic *t = container_of(tail, struct mqtt_topic, scan);
    struct mqtt_interest *in, *next;

    for (in = TAILQ_FIRST(&t->behind); in != NULL; in = next) {
        struct mqtt_cursor *cursor = &in->cursors[a->partition];

        next = TAILQ_NEXT(in, behind);
        heap_remove(&t->missing, &in->missing);
        if (cursor->state != CURSOR_SCANNED)
            continue;
        if (a->is_deleted && cursor->next < a->to &&
            (cursor->next > 0 || !t->is_restored))
            metric_add(tail->node->o.metrics, METRIC_MQTT_SKIPPED,
                       (uint64_t)(a->to - cursor->next));
        if (a->to < a->from)
            cursor_cut(cursor, a->to);
        else if (cursor->next < a->to)
            cursor->next = a->to;
        if (a->is_at_end && cursor->sent_below > cursor->next)
            cursor->sent_below = cursor->next;
        in->client->outbox.is_too_large |= a->is_too_large && cursor->next == a->to;
        cursor->state = CURSOR_BEHIND;
        cursor_try_live(in, a->partition, a->is_at_end);
        hub_note_served(in->client);
    }
    mqtt_tail_stop(tail, a->partition);
}

static void scan_on_fetched(struct mqtt_tail *tail)
{
    struct mqtt_topic *t = container_of(tail, struct mqtt_topic, scan);

    t->scans++;
    hub_send_served(t->shard);
    topic_wake(t);
}

/* In turn from the lowest cursor, which gathers the others on its way, and from the one
 * that has waited longest, so that a large backlog delays no small one. A client
 * that waits for memory begins no scan, but takes part in those of others. */
static void topic_on_schedule(struct node *n, struct timer *timer)
{
    struct mqtt_topic *t = container_of(timer, struct mqtt_topic, schedule);
    struct mqtt_interest *in, *first = NULL;

    TAILQ_FOREACH (in, &t->behind, behind) {
        const bool has_room = mqtt_subscriber_wants_records(in->client);

        if (memory_is_waiting(&in->client->outbox.wait) ||
            in->client->outbox.is_too_large)
            continue;
        for (int32_t i = 0;
             (has_room || in->client->outbox.missing > 0) && i < t->scan.count; i++) {
            const struct mqtt_tail_partition *p = &t->scan.partitions[i];

            if (!cursor_wants_scan(in, i, has_room) ||
                (p->is_followed && (p->fetch != NULL || t->scans % 2 == 0 ||
                                    p->at.offset <= in->cursors[i].next)))
                continue;
            first = first != NULL ? first : in;
            mqtt_tail_follow(&t->scan, i, in->cursors[i].next);
        }
    }
    if (first != NULL && t->scans % 2 == 0) {
        TAILQ_REMOVE(&t->behind, first, behind);
        TAILQ_INSERT_TAIL(&t->behind, first, behind);
    }
}

/* ---- topics ---- */

static void topic_refresh(struct mqtt_topic *t)
{
    const struct topic *known = image_topic(t->shard->node->image, bytes_of(t->name));
    const struct uuid id = known != NULL ? known->id : (struct uuid){0};
    const int32_t count = known != NULL ? known->partition_count : 0;
    const bool is_new = !uuid_equal(id, t->live.topic_id);
    const int32_t kept = is_new ? 0 : t->live.count;
    struct mqtt_interest *in;

    t->is_restored = known != NULL && known->is_restored;
    if (!is_new && count <= kept)
        return;
    t->generation += is_new;
    for (in = is_new ? LIST_FIRST(&t->interests) : NULL; in != NULL;
         in = LIST_NEXT(in, of_topic))
        interest_drop_cursors(in);
    mqtt_tail_set_topic(&t->live, id, count);
    mqtt_tail_set_topic(&t->scan, id, count);
    t->live_counts =
        must_realloc(t->live_counts, ((size_t)count + 1) * sizeof *t->live_counts);
    memset(t->live_counts + kept, 0, (size_t)(count - kept) * sizeof *t->live_counts);
    LIST_FOREACH (in, &t->interests, of_topic)
        if (in->is_located)
            interest_add_cursors(in, kept);
}

struct mqtt_topic *mqtt_hub_topic(struct mqtt_shard *s, struct bytes name)
{
    static const struct mqtt_tail_verbs live = {NULL, live_on_record, live_on_advanced,
                                                live_on_fetched};
    static const struct mqtt_tail_verbs scan = {scan_on_begin, scan_on_record,
                                                scan_on_advanced, scan_on_fetched};
    struct mqtt_topic *t = map_get(&s->topics, name);

    if (t == NULL) {
        t = must_zalloc(sizeof *t);
        t->name = memcpy(must_zalloc(name.len + 1), name.data, name.len);
        t->shard = s;
        t->live = (struct mqtt_tail){
            .node = s->node, .topic = t->name, .verbs = &live, .waits = true};
        t->scan = (struct mqtt_tail){.node = s->node, .topic = t->name, .verbs = &scan};
        t->schedule.fire = topic_on_schedule;
        TAILQ_INIT(&t->behind);
        CHECK(map_put(&s->topics, bytes_of(t->name), t));
    }
    topic_refresh(t);
    return t;
}

void mqtt_hub_refresh(struct mqtt_shard *s)
{
    struct mqtt_topic *t;

    for (size_t i = 0; (t = map_next(&s->topics, &i)) != NULL;)
        topic_refresh(t);
}

void mqtt_hub_release(struct mqtt_shard *s)
{
    struct mqtt_topic *t;

    for (size_t i = 0; (t = map_next(&s->topics, &i)) != NULL;) {
        CHECK(LIST_EMPTY(&t->interests));
        mqtt_tail_release(&t->live);
        mqtt_tail_release(&t->scan);
        timer_stop(s->node, &t->schedule);
        heap_release(&t->missing);
        free(t->live_counts);
        free(t->name);
        free(t);
    }
    map_release(&s->topics);
}
