/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts subscriptions, their cursors and the shard's trie in the memory budget. */
#include "broker/core/mqtt/client_inner.h"

#include "broker/core/mqtt/publishing/messages.h"

/* With their entries in a map, and the allocator's overhead. */
enum { SUBSCRIPTION_BYTES = 160, TRIE_NODE_BYTES = 144 };

/* A filter that is not in the trie yet may need a node for each of its levels. */
static size_t subscriber_bytes(const struct mqtt_subscriber *s)
{
    size_t bytes = s->subscriptions.count * SUBSCRIPTION_BYTES + 2 * s->filter_bytes +
                   s->new_levels * TRIE_NODE_BYTES + s->start_count * MQTT_START_BYTES;
    const struct mqtt_interest *in;

    SLIST_FOREACH (in, &s->interests, of_client)
        bytes += (size_t)in->topic->count * sizeof(struct mqtt_cursor);
    return bytes;
}

/* What a new filter adds to subscriber_bytes. */
static size_t subscriber_filter_bytes(struct bytes filter)
{
    return SUBSCRIPTION_BYTES + 2 * filter.len +
           mqtt_trie_levels(filter) * TRIE_NODE_BYTES;
}

bool mqtt_subscriber_reserve(struct mqtt_client *c, size_t bytes)
{
    return gateway_admit_reader(c->node, &c->subscriber.counted_bytes,
                                subscriber_bytes(&c->subscriber) + bytes);
}

bool mqtt_subscriber_reserve_filter(struct mqtt_client *c, struct bytes filter)
{
    if (!mqtt_subscriber_reserve(c, subscriber_filter_bytes(filter)))
        return false;
    c->subscriber.new_levels += mqtt_trie_levels(filter);
    return true;
}

bool mqtt_subscriber_reserve_session(struct mqtt_client *c, const Leat__MqttProgress *p)
{
    size_t bytes = 0;

    for (size_t i = 0; i < p->n_filters; i++)
        bytes += subscriber_filter_bytes(mqtt_bytes(p->filters[i]->filter));
    for (size_t i = 0; i < p->n_positions; i++)
        bytes += p->positions[i]->n_offsets * sizeof(struct mqtt_cursor);
    return gateway_admit_reader(c->node, &c->subscriber.counted_bytes, bytes);
}

void mqtt_subscriber_count_memory(struct mqtt_client *c)
{
    struct memory_account *b = c->node->o.memory;

    c->subscriber.new_levels = 0;
    memory_charge(b, MEMORY_READERS, &c->subscriber.counted_bytes,
                  subscriber_bytes(&c->subscriber));
    memory_charge(b, MEMORY_READERS, &c->shard->trie_bytes,
                  c->shard->subscriptions.children.count * TRIE_NODE_BYTES);
}
