/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/records/records_inner.h"

#include "broker/core/metadata/image.h"
#include "proto/base/memory.h"

#include <stdlib.h>

struct records *records_new(void)
{
    struct records *r = must_zalloc(sizeof *r);

    TAILQ_INIT(&r->looked_into);
    TAILQ_INIT(&r->ready);
    TAILQ_INIT(&r->parked);
    record_time_reader_init(&r->time_reader);
    room_init(&r->room);
    build_init(&r->build);
    return r;
}

void records_free(struct records *r)
{
    room_release(&r->room);
    build_release(&r->build);
    map_release(&r->registration_queues);
    free(r);
}

void records_turn(struct node *n)
{
    produces_run(n);
    fetches_run(n);
}

void records_stop(struct node *n)
{
    produces_run(n);
    fetches_stop(n);
}

bool records_are_ready(const struct node *n)
{
    return !TAILQ_EMPTY(&n->records->ready) ||
           (!TAILQ_EMPTY(&n->records->room.waiting) && !n->records->room.exhausted);
}

bool records_were_crowded(struct node *n)
{
    struct records *r = n->records;
    const bool crowded = r->crowded;

    r->crowded = room_any(&r->room) != NULL;
    room_tidy(&r->room);
    return crowded;
}

struct partition *node_next_partition(const struct node *n, const struct topic **last,
                                      struct uuid topic_id, int32_t number)
{
    if (*last == NULL || !uuid_equal((*last)->id, topic_id))
        *last = image_topic_by_id(n->image, topic_id);
    if (*last == NULL || number < 0 || number >= (*last)->partition_count)
        return NULL;
    return (*last)->partitions[number].local;
}

struct partition *node_partition(const struct node *n, struct uuid topic_id,
                                 int32_t number)
{
    const struct topic *last = NULL;

    return node_next_partition(n, &last, topic_id, number);
}

enum status node_absent(const struct node *n, struct uuid topic_id, int32_t number)
{
    struct topic *topic = image_topic_by_id(n->image, topic_id);
    bool exists = topic != NULL && number >= 0 && number < topic->partition_count;

    return exists ? STATUS_NOT_LEADER : STATUS_UNKNOWN_TOPIC_OR_PARTITION;
}
