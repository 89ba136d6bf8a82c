/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/group/operation/classic_lists.h"

#include "broker/core/group/operation/limits.h"
#include "broker/core/group/state/consumer_protocol.h"
#include "proto/base/memory.h"
#include "proto/base/name.h"

#include <stdlib.h>
#include <string.h>

bool classic_subscribed_topics(struct operation *op, struct bytes subscription,
                               struct topic_names *out)
{
    struct consumer_list list = consumer_subscription(subscription);
    struct consumer_topic t;

    if (list.left > limits_topics_max(op->c) || list.left > subscription.len)
        return false;
    *out = (struct topic_names){
        (char **)operation_alloc(op, (list.left + (size_t)1) * sizeof(char *)), 0};
    while (consumer_next(&list, &t)) {
        char *name = operation_alloc(op, t.name.len + 1);

        if (t.name.len > 0)
            memcpy(name, t.name.data, t.name.len);
        if (strlen(name) == t.name.len && topic_name_is_valid(name))
            out->items[out->count++] = name;
    }
    out->count = topic_names_sort(out->items, out->count);
    return reader_status(&list.in) == STATUS_OK;
}

static struct share classic_partitions(const struct coordinator *c,
                                       struct consumer_list list)
{
    struct topic_partition *items =
        must_alloc((reader_left(&list.in) / sizeof(int32_t) + 1) * sizeof *items);
    struct consumer_topic t;
    struct share partitions;
    size_t count = 0;

    while (consumer_next(&list, &t)) {
        const struct topic *topic = image_topic(c->o.image, t.name);

        for (size_t at = 0; topic != NULL && at < t.partitions.len; at += sizeof(int32_t))
            if (load_u32(t.partitions.data + at) < (uint32_t)topic->partition_count)
                items[count++] = (struct topic_partition){
                    topic->id, (int32_t)load_u32(t.partitions.data + at)};
    }
    partitions = share_of(items, count);
    free(items);
    return partitions;
}

struct share classic_owned_partitions(const struct coordinator *c,
                                      struct bytes subscription)
{
    return classic_partitions(c, consumer_owned(subscription));
}

struct share classic_given_partitions(const struct coordinator *c,
                                      struct bytes assignment)
{
    return classic_partitions(c, consumer_assignment(assignment));
}

bool classic_write_assignment(const struct coordinator *c, struct request *r,
                              const struct share *assigned, ProtobufCBinaryData *out)
{
    size_t count, size = sizeof(int16_t) + 2 * sizeof(int32_t);
    Leat__TopicPartitions **topics;
    struct writer w;

    if (!share_to_wire(c, r, assigned, &topics, &count))
        return false;
    for (size_t i = 0; i < count; i++)
        size += sizeof(int16_t) + strlen(topics[i]->topic) +
                (topics[i]->n_partitions + 1) * sizeof(int32_t);
    *out = (ProtobufCBinaryData){size, request_alloc(r, size)};
    if (out->data == NULL)
        return false;
    w = writer_fixed(out->data, size);
    write_i16(&w, 0); /* version */
    write_u32(&w, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        write_u16(&w, (uint16_t)strlen(topics[i]->topic));
        write_text(&w, topics[i]->topic);
        write_u32(&w, (uint32_t)topics[i]->n_partitions);
        for (size_t k = 0; k < topics[i]->n_partitions; k++)
            write_i32(&w, topics[i]->partitions[k]);
    }
    write_u32(&w, 0); /* no user data */
    return true;
}
