/* SPDX-License-Identifier: Apache-2.0
 *
 * The subscriptions of a shard by their filters. A lookup takes time by the levels of the
 * name and the filters that match a beginning of it, not by the number of subscriptions.
 */
#pragma once

#include "proto/base/map.h"

#include <sys/queue.h>

enum { MQTT_FILTER_BYTES_MAX = 1024, MQTT_FILTER_LEVELS_MAX = 64 };

struct mqtt_trie_node;

/* Embedded in a subscription. */
struct mqtt_trie_entry {
    struct mqtt_trie_node *node; /* NULL: it is in no trie */
    LIST_ENTRY(mqtt_trie_entry) link;
};

/* Zero is an empty one, which holds no memory. */
struct mqtt_trie {
    struct mqtt_trie_node *root;
    struct map children; /* of all nodes, by parent and level */
};

size_t mqtt_trie_levels(struct bytes filter);
/* Whether a valid filter is within the limits above. */
bool mqtt_trie_accepts(struct bytes filter);
void mqtt_trie_add(struct mqtt_trie *t, struct bytes filter, struct mqtt_trie_entry *e);
/* No harm if it is in none. */
void mqtt_trie_remove(struct mqtt_trie *t, struct mqtt_trie_entry *e);
/* `each` must not change the trie. */
void mqtt_trie_match(const struct mqtt_trie *t, struct bytes name,
                     void (*each)(void *ctx, struct mqtt_trie_entry *e), void *ctx);
