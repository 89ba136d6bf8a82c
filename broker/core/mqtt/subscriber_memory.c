/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts subscriptions, their cursors and the shard's trie in the memory budget. */
#include "broker/core/mqtt/client_inner.h"

/* With their entries in a map, and the allocator's overhead. */
enum { SUBSCRIPTION_BYTES = 160, TRIE_NODE_BYTES = 144 };

/* A filter that is not in the trie yet may need a node for each of its levels. */
static size_t subscriber_bytes(const struct mqtt_subscriber *s)
{
    size_t bytes = s->subscriptions.count * SUBSCRIPTION_BYTES + 2 * s->filter_bytes +
                   s->new_levels * TRIE_NODE_BYTES +
                   s->start_count * sizeof(struct mqtt_start);
    const struct mqtt_interest *in;

    SLIST_FOREACH (in, &s->interests, of_client)
        bytes += (size_t)in->topic->live.count * sizeof(struct mqtt_cursor);
    return bytes;
}

bool mqtt_subscriber_reserve_filter(struct mqtt_client *c, struct bytes filter)
{
    struct mqtt_subscriber *s = &c->subscriber;
    const size_t levels = mqtt_trie_levels(filter);

    if (!memory_budget_admits_client(c->node->o.memory) ||
        !memory_budget_grow_reader(c->node->o.memory, &s->counted_bytes,
                                   subscriber_bytes(s) + SUBSCRIPTION_BYTES +
                                       2 * filter.len + levels * TRIE_NODE_BYTES))
        return false;
    s->new_levels += levels;
    return true;
}

bool mqtt_subscriber_reserve_topic(struct mqtt_client *c, const struct mqtt_topic *t)
{
    return memory_budget_grow_reader(c->node->o.memory, &c->subscriber.counted_bytes,
                                     subscriber_bytes(&c->subscriber) +
                                         (size_t)t->live.count *
                                             sizeof(struct mqtt_cursor));
}

void mqtt_subscriber_count_memory(struct mqtt_client *c)
{
    struct memory_budget *b = c->node->o.memory;

    c->subscriber.new_levels = 0;
    memory_budget_set_reader(b, &c->subscriber.counted_bytes,
                             subscriber_bytes(&c->subscriber));
    memory_budget_set_reader(b, &c->shard->trie_bytes,
                             c->shard->subscriptions.children.count * TRIE_NODE_BYTES);
}
