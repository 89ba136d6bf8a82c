/* SPDX-License-Identifier: Apache-2.0
 *
 * The partitions that existed when a subscription began. auto.offset.reset=latest means
 * "what is written from now on", so a partition that is made later is read from its
 * start: its first records are written before the group has assigned it. */
#include "client/consumer/consumer.h"

#include <stdlib.h>
#include <string.h>

struct known_topic {
    int32_t partition_count; /* -1: the metadata have not come yet */
    struct uuid id;
    char name[];
};

/* `is_new`: it did not exist when the subscription began. */
static enum status known_topic_add(leat_consumer *c, const char *name, bool is_new)
{
    const size_t len = strlen(name) + 1;
    struct known_topic *k;

    if (map_get(&c->known, bytes_of(name)))
        return STATUS_OK;
    k = calloc(1, sizeof *k + len);
    if (!k)
        return STATUS_NO_MEMORY;
    memcpy(k->name, name, len);
    k->partition_count = is_new ? 0 : -1;
    if (!map_put(&c->known, bytes_of(k->name), k)) {
        free(k);
        return STATUS_NO_MEMORY;
    }
    if (!is_new)
        cluster_ask(&c->client->cluster, name); /* cached metadata may be old */
    return STATUS_OK;
}

static bool consumer_starts_at_latest(const leat_consumer *c)
{
    return strcmp(conf_text(c->conf, CONF_AUTO_OFFSET_RESET), "latest") == 0;
}

enum status consumer_known_add(leat_consumer *c)
{
    enum status st = STATUS_OK;

    if (!consumer_starts_at_latest(c))
        return STATUS_OK;
    for (size_t i = 0; i < c->topic_count && !st; i++)
        if (!is_pattern(c->topics[i]))
            st = known_topic_add(c, c->topics[i], false);
    for (size_t i = 0; i < c->patterns.name_count && !st; i++)
        st = known_topic_add(c, c->patterns.names[i], c->known_matched);
    c->known_matched = c->known_matched || !st;
    return st;
}

void consumer_known_update(leat_consumer *c)
{
    struct known_topic *k;

    for (size_t i = 0; (k = map_next(&c->known, &i));) {
        const struct topic *t =
            k->partition_count < 0 ? cluster_topic(&c->client->cluster, k->name) : NULL;

        if (!t || !t->known || t->due)
            continue;
        if (t->status == STATUS_UNKNOWN_TOPIC_OR_PARTITION) {
            k->partition_count = 0;
        } else if (!t->status) {
            k->partition_count = t->partition_count;
            k->id = t->id;
        }
    }
}

void consumer_known_clear(leat_consumer *c)
{
    struct known_topic *k;

    for (size_t i = 0; (k = map_next(&c->known, &i));)
        free(k);
    map_release(&c->known);
    map_init(&c->known);
    c->known_matched = false;
}

bool share_is_new(const leat_consumer *c, const struct share *s)
{
    const struct known_topic *k = map_get(&c->known, bytes_of(s->source.topic->name));

    if (s->is_new)
        return true;
    if (!k || k->partition_count < 0)
        return false;
    return s->source.partition >= k->partition_count ||
           (!uuid_is_zero(s->topic_id) && !uuid_equal(s->topic_id, k->id));
}
