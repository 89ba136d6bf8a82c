/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/core/gateway/publish_plan.h"

#include "broker/core/metadata/image.h"
#include "broker/core/settings/config.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/base/murmur2.h"
#include "proto/record/build.h"
#include "storage/segment/producers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { BATCH_BYTES_MAX = 1024 * 1024 }; /* of a batch with more than one record */

size_t publish_payload_bytes_max(const struct node *n)
{
    const size_t frame = (size_t)config_number(n->o.config, CONFIG_FRAME_BYTES_MAX);

    return frame - frame / 4; /* the rest is for the header: a few bytes per batch */
}

/* A retry must choose the same partition; others choose one that can be written to. */
static int32_t plan_keyless_partition(const struct publish *p, const struct topic *topic)
{
    const uint64_t count = (uint64_t)topic->partition_count;
    uint64_t first;

    if (p->identity != NULL)
        return (int32_t)(p->identity->high % count);
    first = prng_next(&p->call->node->random) % count;
    for (uint64_t i = 0; i < count; i++)
        if (topic->partitions[(first + i) % count].leader >= 0)
            return (int32_t)((first + i) % count);
    return (int32_t)first;
}

static size_t plan_record_bytes_min(const struct publish_record *r)
{
    size_t bytes = BATCH_HEADER + r->key.len + r->value.len;

    for (uint32_t i = 0; i < r->header_count; i++)
        bytes += r->headers[i].name.len + r->headers[i].value.len;
    return bytes;
}

static int64_t plan_topic_setting(const struct node *n, const struct topic *topic,
                                  enum topic_key key)
{
    const struct topic_config *defaults = &n->o.config->topic_defaults;

    return topic_config_get(topic != NULL ? &topic->config : defaults, defaults, key);
}

/* Without a topic, that of a new one. */
static int64_t plan_batch_bytes_max(const struct node *n, const struct topic *topic)
{
    const int64_t by_segment = plan_topic_setting(n, topic, TOPIC_KEY_SEGMENT_BYTES);
    const int64_t by_frame = (int64_t)publish_payload_bytes_max(n);
    const struct topic_config *defaults = &n->o.config->topic_defaults;
    int64_t most =
        topic_batch_bytes_max(topic != NULL ? &topic->config : defaults, defaults);

    most = by_segment < most ? by_segment : most;
    return by_frame < most ? by_frame : most;
}

size_t publish_batch_bytes_max(const struct node *n, struct bytes topic)
{
    const int64_t accepted = plan_batch_bytes_max(n, image_topic(n->image, topic));

    return accepted < BATCH_BYTES_MAX ? (size_t)accepted : BATCH_BYTES_MAX;
}

/* The next one of a producer in a partition. */
struct publish_sequence {
    struct uuid topic_id;
    int32_t partition, next;
};

void publish_producer_release(struct publish_producer *producer)
{
    free(producer->sequences);
}

static int32_t *plan_next_sequence(const struct publish *p, int32_t partition)
{
    struct publish_producer *producer = p->producer;
    size_t low = 0, high = producer->count;

    while (low < high) {
        struct publish_sequence *s = &producer->sequences[(low + high) / 2];
        const int by_id = memcmp(&s->topic_id, &p->topic_id, sizeof s->topic_id);

        if (by_id == 0 && s->partition == partition)
            return &s->next;
        if (by_id < 0 || (by_id == 0 && s->partition < partition))
            low = (low + high) / 2 + 1;
        else
            high = (low + high) / 2;
    }
    producer->sequences = must_realloc(producer->sequences,
                                       ++producer->count * sizeof *producer->sequences);
    memmove(producer->sequences + low + 1, producer->sequences + low,
            (producer->count - 1 - low) * sizeof *producer->sequences);
    producer->sequences[low] = (struct publish_sequence){p->topic_id, partition, 0};
    return &producer->sequences[low].next;
}

static void plan_take_sequences(const struct publish *p)
{
    for (struct publish_batch *b = p->batches; b < p->batches + p->batch_count; b++) {
        int32_t *next = plan_next_sequence(p, b->partition);

        b->sequence = *next;
        *next = (int32_t)(((uint32_t)*next + b->count) & INT32_MAX);
    }
}

/* Another batch with the numbers of one that was stored would count as its copy. */
void publish_return_sequences(const struct publish *p)
{
    for (const struct publish_batch *b = p->batches + p->batch_count; b-- > p->batches;) {
        if (b->status == STATUS_OK)
            continue;
        *plan_next_sequence(p, b->partition) = b->sequence;
        p->producer->is_unsettled |= b->was_retried || status_is_retriable(b->status) ||
                                     b->status == STATUS_UNKNOWN ||
                                     b->status == STATUS_OUT_OF_ORDER_SEQUENCE ||
                                     b->status == STATUS_INVALID_PRODUCER_EPOCH;
    }
}

static bool plan_check_record(struct publish *p, uint32_t number, int64_t bytes_max,
                              bool needs_key)
{
    const struct publish_record *r = &p->records[number];

    if (r->partition >= p->partition_count) {
        p->status = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
        p->message =
            gateway_format(p->call, "topic %s has no partition %d, but %d in all",
                           p->topic, r->partition, p->partition_count);
    } else if ((int64_t)plan_record_bytes_min(r) > bytes_max) {
        p->status = STATUS_MESSAGE_TOO_LARGE;
        p->message = gateway_format(
            p->call,
            "record %u, with up to 100 bytes of overhead, exceeds the %" PRId64
            " bytes that topic %s accepts",
            number + 1, bytes_max, p->topic);
    } else if (needs_key && r->key.data == NULL) {
        p->status = STATUS_INVALID_RECORD;
        p->message =
            gateway_format(p->call, "record %u has no key, and topic %s is compacted",
                           number + 1, p->topic);
    }
    return p->status == STATUS_OK;
}

static int plan_compare(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static void plan_order(struct publish *p)
{
    uint64_t *keys;
    bool is_sorted = true;

    p->order = gateway_alloc(p->call, p->count * sizeof *p->order);
    for (uint32_t i = 0; i < p->count; i++) {
        p->order[i] = i;
        is_sorted &= i == 0 || p->records[i - 1].partition <= p->records[i].partition;
    }
    if (is_sorted)
        return;
    keys = gateway_alloc(p->call, p->count * sizeof *keys);
    for (uint32_t i = 0; i < p->count; i++)
        keys[i] = (uint64_t)p->records[i].partition << 32 | i;
    qsort(keys, p->count, sizeof *keys, plan_compare);
    for (uint32_t i = 0; i < p->count; i++)
        p->order[i] = (uint32_t)keys[i];
}

/* Returns the number of batches, and describes them if `batches` is not NULL. */
static uint32_t plan_split(struct publish *p, size_t bytes_max,
                           struct publish_batch *batches)
{
    struct publish_batch last = {.partition = -1};
    uint32_t count = 0;

    for (uint32_t i = 0; i < p->count; i++) {
        struct publish_record *r = &p->records[p->order[i]];
        const size_t bytes =
            build_record_bound(r->key, r->value, r->headers, r->header_count);

        if (r->partition != last.partition || last.bytes_max + bytes > bytes_max) {
            last = (struct publish_batch){
                .partition = r->partition, .first = i, .bytes_max = BATCH_HEADER};
            count++;
        }
        r->offset_delta = last.count++;
        last.bytes_max += bytes;
        if (batches != NULL) {
            batches[count - 1] = last;
            r->batch = &batches[count - 1];
        }
    }
    return count;
}

bool publish_plan(struct publish *p, const struct topic *topic)
{
    const struct node *n = p->call->node;
    const int64_t now_ms = node_stamp_time(n).wall_ms;
    const int64_t accepted = plan_batch_bytes_max(n, topic);
    const size_t bytes_max = publish_batch_bytes_max(n, bytes_of(topic->name));
    const bool needs_keys =
        plan_topic_setting(n, topic, TOPIC_KEY_CLEANUP_POLICY) & CLEANUP_COMPACT;
    int32_t keyless = -1;

    p->topic_id = topic->id;
    p->partition_count = topic->partition_count;
    for (uint32_t i = 0; i < p->count; i++) {
        struct publish_record *r = &p->records[i];

        if (p->checks_all_first && !plan_check_record(p, i, accepted, needs_keys))
            return false;
        p->call->published_bytes += plan_record_bytes_min(r) - BATCH_HEADER;
        if (r->timestamp_ms < 0)
            r->timestamp_ms = now_ms;
        if (r->partition >= 0)
            continue;
        if (r->key.data == NULL && keyless < 0)
            keyless = plan_keyless_partition(p, topic);
        r->partition = r->key.data == NULL ? keyless
                                           : murmur2_partition(r->key.data, r->key.len,
                                                               p->partition_count);
    }
    plan_order(p);
    p->batch_count = plan_split(p, bytes_max, NULL);
    p->batches = gateway_alloc(p->call, p->batch_count * sizeof *p->batches);
    plan_split(p, bytes_max, p->batches);
    if (p->producer != NULL)
        plan_take_sequences(p);
    return true;
}

/* Each batch is the only one of a producer of its own. The id covers all that decides
 * which records the batch has: after a change of the topic a retry is stored twice, but
 * never taken for other records. */
static struct build_producer plan_producer(const struct publish *p,
                                           const struct publish_batch *b)
{
    uint8_t place[12];
    struct siphash hash;

    if (p->producer != NULL)
        return (struct build_producer){p->producer->id, p->producer->epoch, b->sequence};
    if (p->identity == NULL)
        return (struct build_producer){-1, -1, -1};
    store_u32(place, (uint32_t)p->partition_count);
    store_u32(place + 4, b->first);
    store_u32(place + 8, b->count);
    hash =
        siphash(p->identity->low, p->identity->high, (struct bytes){place, sizeof place});
    return (struct build_producer){.id = PRODUCER_SINGLE_USE | (int64_t)(hash.low >> 2)};
}

size_t publish_encode(const struct publish *p, const struct publish_batch *b, uint8_t *to)
{
    struct build build = {.out = writer_fixed(to, b->bytes_max)};
    struct bytes batch;

    build_begin(&build);
    for (uint32_t i = 0; i < b->count; i++) {
        const struct publish_record *r = &p->records[p->order[b->first + i]];

        build_add(&build, r->timestamp_ms, r->key, r->value, r->headers, r->header_count);
    }
    CHECK(!build_finish(&build, CODEC_NONE, plan_producer(p, b), &batch));
    CHECK(batch.data == to);
    return batch.len;
}
