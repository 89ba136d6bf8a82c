/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/assigned_topics.h"

#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/metadata/image.h"
#include "proto/base/check.h"

#include <string.h>

static void assigned_topics_add(struct map *topics, struct topic *t)
{
    if (t != NULL && map_get(topics, (struct bytes){t->id.id, UUID_BYTES}) == NULL)
        CHECK(map_put(topics, (struct bytes){t->id.id, UUID_BYTES}, t));
}

static void assigned_topics_add_share(struct map *topics, const struct image *image,
                                      const struct share *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (i == 0 || !uuid_equal(s->items[i].topic, s->items[i - 1].topic))
            assigned_topics_add(topics, image_topic_by_id(image, s->items[i].topic));
}

struct map group_assigned_topics(const struct group *g, const struct image *image)
{
    const bool is_classic = group_is_classic(g);
    struct map topics = {0};
    const struct member *m;

    for (size_t i = 0; (m = map_next(&g->members, &i)) != NULL;) {
        struct consumer_list given = {0};
        struct consumer_topic t;

        assigned_topics_add_share(&topics, image, &m->assigned);
        assigned_topics_add_share(&topics, image, &m->revoking);
        if (is_classic && strcmp(g->generation.type, CONSUMER_PROTOCOL) == 0)
            given = consumer_assignment(m->given);
        while (consumer_next(&given, &t))
            if (t.partitions.len > 0)
                assigned_topics_add(&topics, image_topic(image, t.name));
    }
    return topics;
}
