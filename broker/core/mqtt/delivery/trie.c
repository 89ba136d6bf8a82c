/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/mqtt/delivery/trie.h"

#include "broker/core/mqtt/packets/filter.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"

#include <stdlib.h>
#include <string.h>

struct mqtt_trie_node {
    struct mqtt_trie_node *parent;
    struct mqtt_trie_node *plus, *hash; /* children, which are in the map too */
    LIST_HEAD(, mqtt_trie_entry) entries;
    size_t child_count, key_len;
    uint8_t key[];
};

struct trie_key {
    uint8_t data[sizeof(uintptr_t) + MQTT_FILTER_BYTES_MAX];
};

static struct bytes trie_key_of(struct trie_key *key, const struct mqtt_trie_node *parent,
                                struct bytes level)
{
    const uintptr_t address = (uintptr_t)parent;

    memcpy(key->data, &address, sizeof address);
    memcpy(key->data + sizeof address, level.data, level.len);
    return (struct bytes){key->data, sizeof address + level.len};
}

static struct mqtt_trie_node *trie_child(const struct mqtt_trie *t,
                                         const struct mqtt_trie_node *parent,
                                         struct bytes level)
{
    struct trie_key key;

    return level.len <= MQTT_FILTER_BYTES_MAX
               ? map_get(&t->children, trie_key_of(&key, parent, level))
               : NULL;
}

size_t mqtt_trie_levels(struct bytes filter)
{
    size_t levels = 1;

    for (size_t i = 0; i < filter.len; i++)
        levels += filter.data[i] == '/';
    return levels;
}

bool mqtt_trie_accepts(struct bytes filter)
{
    return filter.len <= MQTT_FILTER_BYTES_MAX &&
           mqtt_trie_levels(filter) <= MQTT_FILTER_LEVELS_MAX;
}

static struct mqtt_trie_node *trie_add_child(struct mqtt_trie *t,
                                             struct mqtt_trie_node *parent,
                                             struct bytes level)
{
    struct trie_key room;
    const struct bytes key = trie_key_of(&room, parent, level);
    struct mqtt_trie_node *node = must_zalloc(sizeof *node + key.len);

    node->parent = parent;
    node->key_len = key.len;
    CHECK(map_put(&t->children,
                  (struct bytes){memcpy(node->key, key.data, key.len), key.len}, node));
    parent->child_count++;
    if (mqtt_level_is(level, '+'))
        parent->plus = node;
    if (mqtt_level_is(level, '#'))
        parent->hash = node;
    return node;
}

void mqtt_trie_add(struct mqtt_trie *t, struct bytes filter, struct mqtt_trie_entry *e)
{
    CHECK(e->node == NULL && mqtt_trie_accepts(filter));
    if (t->root == NULL)
        t->root = must_zalloc(sizeof *t->root);
    for (e->node = t->root; filter.data != NULL;) {
        const struct bytes level = mqtt_next_level(&filter);
        struct mqtt_trie_node *child = trie_child(t, e->node, level);

        e->node = child != NULL ? child : trie_add_child(t, e->node, level);
    }
    LIST_INSERT_HEAD(&e->node->entries, e, link);
}

void mqtt_trie_remove(struct mqtt_trie *t, struct mqtt_trie_entry *e)
{
    struct mqtt_trie_node *node = e->node, *parent;

    if (node == NULL)
        return;
    LIST_REMOVE(e, link);
    e->node = NULL;
    for (; node->child_count == 0 && LIST_EMPTY(&node->entries); node = parent) {
        parent = node->parent;
        if (parent == NULL) {
            free(node);
            map_release(&t->children);
            *t = (struct mqtt_trie){0};
            return;
        }
        map_remove(&t->children, (struct bytes){node->key, node->key_len});
        parent->child_count--;
        parent->plus = parent->plus != node ? parent->plus : NULL;
        parent->hash = parent->hash != node ? parent->hash : NULL;
        free(node);
    }
}

void mqtt_trie_match(const struct mqtt_trie *t, struct bytes name,
                     void (*each)(void *ctx, struct mqtt_trie_entry *e), void *ctx)
{
    struct {
        const struct mqtt_trie_node *node;
        struct bytes rest;
    } stack[MQTT_FILTER_LEVELS_MAX + 2];
    size_t depth = t->root != NULL;

    stack[0].node = t->root;
    stack[0].rest = name;
    while (depth > 0) {
        const struct mqtt_trie_node *node = stack[--depth].node, *children[2];
        const bool has_wildcards = node != t->root || name.data[0] != '$';
        struct bytes rest = stack[depth].rest;
        struct mqtt_trie_entry *e;

        if (node->hash != NULL && has_wildcards)
            LIST_FOREACH (e, &node->hash->entries, link)
                each(ctx, e);
        if (rest.data == NULL) {
            LIST_FOREACH (e, &node->entries, link)
                each(ctx, e);
            continue;
        }
        children[0] = trie_child(t, node, mqtt_next_level(&rest));
        children[1] = has_wildcards ? node->plus : NULL;
        for (size_t i = 0; i < 2; i++) {
            if (children[i] == NULL)
                continue;
            stack[depth].node = children[i];
            stack[depth++].rest = rest;
        }
    }
}
