/* SPDX-License-Identifier: Apache-2.0
 *
 * What people see of a classic member: the bytes that only the members read and, where
 * these are Kafka's consumers, what they mean. */
#include "broker/core/group/state/consumer_protocol.h"
#include "broker/core/group/operation/limits.h"
#include "broker/core/metadata/image.h"
#include "broker/core/group/classic/requests.h"

#include <stdlib.h>
#include <string.h>

/* The list is a client's: it is shown up to the number of topics that can exist. */
static size_t describe_count_topics(const struct coordinator *c, struct consumer_list l)
{
    const size_t max = limits_topics_max(c);
    struct consumer_topic t;
    size_t count = 0;

    while (count < max && consumer_next(&l, &t))
        count++;
    return count;
}

static bool topics(const struct coordinator *c, struct request *r, struct bytes metadata,
                   Leat__MemberInfo *info)
{
    struct consumer_list l = consumer_subscription(metadata);
    const size_t max = describe_count_topics(c, l);
    struct consumer_topic t;

    info->topics = request_alloc(r, (max + 1) * sizeof(char *));
    if (info->topics == NULL)
        return false;
    while (info->n_topics < max && consumer_next(&l, &t)) {
        info->topics[info->n_topics] = arena_text(&r->arena, t.name.data, t.name.len);
        if (info->topics[info->n_topics++] == NULL)
            return false;
    }
    return true;
}

static int compare(const void *a, const void *b)
{
    const int32_t *x = a, *y = b;

    return (*x > *y) - (*x < *y);
}

static Leat__TopicPartitions *partitions(struct request *r, const struct topic *topic,
                                         struct bytes numbers)
{
    Leat__TopicPartitions *p = request_alloc(r, sizeof *p);
    struct reader in = reader_of(numbers.data, numbers.len);

    if (p == NULL)
        return NULL;
    leat__topic_partitions__init(p);
    p->topic = answer_text(r, topic->name);
    p->partitions = request_alloc(r, numbers.len + 1);
    while (p->partitions != NULL && reader_left(&in) > 0) {
        int32_t number = read_i32(&in);

        if (number >= 0 && number < topic->partition_count)
            p->partitions[p->n_partitions++] = number;
    }
    if (p->topic == NULL || p->partitions == NULL)
        return NULL;
    qsort(p->partitions, p->n_partitions, sizeof *p->partitions, compare);
    return p;
}

/* Only what exists: the bytes are anybody's. */
static bool assigned(const struct coordinator *c, struct request *r, struct bytes given,
                     Leat__MemberInfo *info)
{
    struct consumer_list l = consumer_assignment(given);
    const size_t max = describe_count_topics(c, l);
    struct consumer_topic t;

    info->assigned = request_alloc(r, (max + 1) * sizeof(void *));
    if (info->assigned == NULL)
        return false;
    while (info->n_assigned < max && consumer_next(&l, &t)) {
        const struct topic *topic = image_topic(c->o.image, t.name);

        if (topic == NULL)
            continue;
        info->assigned[info->n_assigned] = partitions(r, topic, t.partitions);
        if (info->assigned[info->n_assigned++] == NULL)
            return false;
    }
    info->target = info->assigned;
    info->n_target = info->n_assigned;
    return true;
}

bool describe_classic(const struct coordinator *c, struct request *r,
                      const struct member *m, Leat__MemberInfo *info)
{
    const struct generation *now = &m->group->generation;
    const struct protocol *p = protocols_find(&m->protocols, now->protocol);
    struct bytes metadata = p != NULL ? p->metadata : (struct bytes){0};

    return answer_bytes(r, metadata, &info->metadata) &&
           answer_bytes(r, m->given, &info->assignment) &&
           (strcmp(now->type, CONSUMER_PROTOCOL) != 0 ||
            (topics(c, r, metadata, info) && assigned(c, r, m->given, info)));
}
