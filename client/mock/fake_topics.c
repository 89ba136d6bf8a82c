/* SPDX-License-Identifier: Apache-2.0 */
#include "client/mock/fake_topics.h"

#include "proto/base/arena.h"
#include "proto/base/check.h"
#include "proto/base/memory.h"
#include "proto/record/batch.h"

#include <stdlib.h>
#include <string.h>

enum { NODE_ID = 1 };

/* ---- what is kept ---- */

void fake_topics_add(struct fake_topics *t, const char *name, int32_t partitions)
{
    struct fake_topic *topic = must_zalloc(sizeof *topic);

    topic->name = must_text(name);
    memcpy(topic->id, name, strnlen(name, sizeof topic->id));
    topic->partitions = partitions;
    topic->p = must_zalloc((size_t)partitions * sizeof topic->p[0]);
    SLIST_INSERT_HEAD(&t->topics, topic, link);
    if (t->made != NULL)
        t->made(name, partitions, t->made_arg);
}

static struct fake_topic *find_topic(struct fake_topics *t, const char *name)
{
    struct fake_topic *topic;

    SLIST_FOREACH (topic, &t->topics, link)
        if (strcmp(topic->name, name) == 0)
            return topic;
    return NULL;
}

struct fake_partition *fake_topics_find(struct fake_topics *t, const char *name,
                                        int32_t partition)
{
    struct fake_topic *topic = find_topic(t, name);

    if (topic == NULL || partition < 0 || partition >= topic->partitions)
        return NULL;
    return &topic->p[partition];
}

/* An id that is missing or right. */
static bool is_meant(struct fake_topics *t, const char *name, ProtobufCBinaryData id)
{
    const struct fake_topic *topic = find_topic(t, name);

    return topic != NULL && (id.len == 0 || (id.len == sizeof topic->id &&
                                             memcmp(id.data, topic->id, id.len) == 0));
}

static struct fake_partition *find_meant(struct fake_topics *t, const char *name,
                                         ProtobufCBinaryData id, int32_t partition)
{
    return is_meant(t, name, id) ? fake_topics_find(t, name, partition) : NULL;
}

static void partition_clear(struct fake_partition *p)
{
    struct fake_numbers *n;

    while ((n = SLIST_FIRST(&p->numbers)) != NULL) {
        SLIST_REMOVE_HEAD(&p->numbers, link);
        free(n);
    }
    for (size_t i = 0; i < p->len; i++)
        free(p->batches[i].data);
    free(p->batches);
    *p = (struct fake_partition){0};
}

static void commit_free(struct fake_commit *c)
{
    free(c->group);
    free(c->topic);
    free(c->metadata);
    free(c);
}

void fake_topics_remake(struct fake_topics *t, const char *name)
{
    struct fake_topic *topic = find_topic(t, name);
    struct fake_commit *c, *next;

    CHECK(topic != NULL);
    topic->id[sizeof topic->id - 1]++;
    for (int32_t i = 0; i < topic->partitions; i++)
        partition_clear(&topic->p[i]);
    for (c = SLIST_FIRST(&t->commits); c != NULL; c = next) {
        next = SLIST_NEXT(c, link);
        if (strcmp(c->topic, name) == 0) {
            SLIST_REMOVE(&t->commits, c, fake_commit, link);
            commit_free(c);
        }
    }
}

int64_t fake_partition_append(struct fake_partition *p, struct bytes batch)
{
    struct fake_batch *b;

    CHECK(batch.len >= BATCH_HEADER);
    p->batches = must_realloc(p->batches, (p->len + 1) * sizeof p->batches[0]);
    b = &p->batches[p->len++];
    b->data = must_alloc(batch.len);
    b->len = batch.len;
    b->base = p->end;
    b->count = (int32_t)load_u32(batch.data + BATCH_AT_COUNT);
    memcpy(b->data, batch.data, batch.len);
    store_u64(b->data + BATCH_AT_BASE_OFFSET, (uint64_t)b->base);
    store_u32(b->data + BATCH_AT_LEADER_EPOCH, (uint32_t)p->elections + 1);
    p->end += b->count;
    return b->base;
}

void fake_partition_elect(struct fake_partition *p, int64_t offset)
{
    while (p->len > 0 && p->batches[p->len - 1].base >= offset)
        free(p->batches[--p->len].data);
    p->end = offset;
    p->elections++;
}

/* Up to where the log has this epoch, or the newest one before it; -1: it has neither. */
static int32_t epoch_end(const struct fake_partition *p, int32_t epoch, int64_t *end)
{
    int32_t found = -1;

    for (size_t i = 0; i < p->len; i++) {
        const struct fake_batch *b = &p->batches[i];
        const int32_t of = (int32_t)load_u32(b->data + BATCH_AT_LEADER_EPOCH);

        if (of > epoch)
            break;
        found = of;
        *end = b->base + b->count;
    }
    return found;
}

static int32_t fake_epoch_before(const struct fake_partition *p, int64_t offset)
{
    int32_t epoch = 0;

    for (size_t i = 0; offset > p->start && i < p->len && p->batches[i].base < offset;
         i++)
        epoch = (int32_t)load_u32(p->batches[i].data + BATCH_AT_LEADER_EPOCH);
    return epoch;
}

/* The record before the offset is not the one that was read (KIP-320). */
static bool diverges(const struct fake_partition *p, const Leat__FetchPartition *q,
                     Leat__FetchResult *out)
{
    if (p == NULL || q->last_epoch == 0 || q->offset == p->start)
        return false;
    out->diverging_epoch = epoch_end(p, q->last_epoch, &out->diverging_end);
    if (out->diverging_epoch != q->last_epoch || out->diverging_end < q->offset)
        return true;
    out->diverging_epoch = 0;
    out->diverging_end = 0;
    return false;
}

struct fake_commit *fake_commit_find(struct fake_topics *t, const char *group,
                                     const char *topic, int32_t partition)
{
    struct fake_commit *c;

    SLIST_FOREACH (c, &t->commits, link)
        if (strcmp(c->group, group) == 0 && strcmp(c->topic, topic) == 0 &&
            c->partition == partition)
            return c;
    return NULL;
}

void fake_topics_release(struct fake_topics *t)
{
    struct fake_topic *topic;
    struct fake_commit *c;

    while ((topic = SLIST_FIRST(&t->topics)) != NULL) {
        SLIST_REMOVE_HEAD(&t->topics, link);
        for (int32_t i = 0; i < topic->partitions; i++)
            partition_clear(&topic->p[i]);
        free(topic->p);
        free(topic->name);
        free(topic);
    }
    while ((c = SLIST_FIRST(&t->commits)) != NULL) {
        SLIST_REMOVE_HEAD(&t->commits, link);
        commit_free(c);
    }
}

/* ---- answers; their memory is an arena's ---- */

static void *new_message(struct arena *a, const ProtobufCMessageDescriptor *type)
{
    void *m = arena_alloc(a, type->sizeof_message);

    CHECK(m != NULL);
    protobuf_c_message_init(type, m);
    return m;
}

/* Room for `n` pointers to messages. */
static void *new_list(struct arena *a, size_t n)
{
    void *list = arena_zalloc(a, (n + 1) * sizeof(void *));

    CHECK(list != NULL);
    return list;
}

static void answer_hello(const struct fake_topics *t, struct fake_request *r)
{
    Leat__HelloResponse m = LEAT__HELLO_RESPONSE__INIT;
    uint8_t id[16] = "a fake cluster.";
    uint32_t apis[] = {
#define API(name, number, ...) number,
#include "proto/rpc/api.def"
#undef API
    };

    m.cluster_id = (ProtobufCBinaryData){sizeof id, id};
    m.node_id = t->hello_node_id != 0 ? t->hello_node_id : NODE_ID;
    m.software_version = (char *)"fake";
    m.frame_bytes_max = t->frame_bytes_max ? t->frame_bytes_max : 64 << 20;
    m.batch_bytes_max = 1 << 20;
    m.apis = apis;
    m.n_apis = sizeof apis / sizeof *apis;
    fake_answer(r, &m.base, (struct bytes){0});
}

static Leat__TopicInfo *describe(struct fake_topics *t, struct arena *a, const char *name)
{
    struct fake_topic *topic = find_topic(t, name);
    Leat__TopicInfo *info = new_message(a, &leat__topic_info__descriptor);
    static int32_t node = NODE_ID;

    info->name = arena_text(a, name, strlen(name));
    if (topic == NULL) {
        info->error = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
        return info;
    }
    info->topic_id = (ProtobufCBinaryData){sizeof topic->id, topic->id};
    info->partitions = new_list(a, (size_t)topic->partitions);
    for (int32_t i = 0; i < topic->partitions; i++) {
        Leat__PartitionInfo *p = new_message(a, &leat__partition_info__descriptor);

        p->partition = i;
        p->leader = t->leaderless ? -1 : NODE_ID;
        p->leader_epoch = 1;
        p->n_replicas = p->n_in_sync = 1;
        p->replicas = p->in_sync = &node;
        info->partitions[info->n_partitions++] = p;
    }
    return info;
}

static void answer_metadata(struct fake_topics *t, struct fake_request *r,
                            struct arena *a)
{
    const Leat__MetadataRequest *q = (const void *)r->message;
    Leat__MetadataResponse m = LEAT__METADATA_RESPONSE__INIT;
    Leat__BrokerInfo broker = LEAT__BROKER_INFO__INIT;
    Leat__BrokerInfo *brokers[] = {&broker};
    struct fake_topic *topic;
    size_t all = 0;

    broker.node_id = NODE_ID;
    broker.host = (char *)"127.0.0.1";
    broker.port = t->port;
    m.controller_id = NODE_ID;
    m.brokers = brokers;
    m.n_brokers = 1;
    SLIST_FOREACH (topic, &t->topics, link)
        all++;
    m.topics = new_list(a, q->all_topics ? all : q->n_topics);
    if (q->all_topics) {
        SLIST_FOREACH (topic, &t->topics, link)
            m.topics[m.n_topics++] = describe(t, a, topic->name);
    } else {
        for (size_t i = 0; i < q->n_topics; i++)
            m.topics[m.n_topics++] = describe(t, a, q->topics[i]);
    }
    fake_answer(r, &m.base, (struct bytes){0});
}

static void answer_init_producer(struct fake_topics *t, struct fake_request *r)
{
    Leat__InitProducerResponse m = LEAT__INIT_PRODUCER_RESPONSE__INIT;

    m.producer_id = ++t->producers;
    fake_answer(r, &m.base, (struct bytes){0});
}

/* Whoever is not known may begin with any number. */
static struct fake_numbers *numbers_of(struct fake_partition *p, const struct batch *b)
{
    struct fake_numbers *n;

    SLIST_FOREACH (n, &p->numbers, link)
        if (n->producer_id == b->producer_id)
            return n;
    n = must_zalloc(sizeof *n);
    n->producer_id = b->producer_id;
    n->epoch = b->producer_epoch;
    n->next = b->base_sequence;
    SLIST_INSERT_HEAD(&p->numbers, n, link);
    return n;
}

/* Each numbered batch once (KIP-98). */
static int append_numbered(struct fake_partition *p, struct bytes batch, int64_t *base)
{
    struct fake_numbers *n;
    struct batch b;

    if (batch_verify(batch, &b))
        return STATUS_CORRUPT_MESSAGE;
    if (b.producer_id < 0) {
        *base = fake_partition_append(p, batch);
        return 0;
    }
    n = numbers_of(p, &b);
    if (b.producer_epoch < n->epoch)
        return STATUS_INVALID_PRODUCER_EPOCH;
    if (b.producer_epoch > n->epoch) {
        n->epoch = b.producer_epoch;
        n->next = 0;
        n->stored = 0;
    }
    for (size_t i = 0; i < n->stored && i < 5; i++)
        if (n->newest[i].sequence == b.base_sequence) {
            *base = n->newest[i].base;
            return 0;
        }
    if (b.base_sequence != n->next)
        return STATUS_OUT_OF_ORDER_SEQUENCE;
    *base = fake_partition_append(p, batch);
    n->newest[n->stored % 5].sequence = b.base_sequence;
    n->newest[n->stored++ % 5].base = *base;
    n->next = b.base_sequence + b.count;
    return 0;
}

static Leat__ProduceResult *produce_one(struct fake_topics *t, struct arena *a,
                                        const char *topic,
                                        const Leat__ProducePartition *part,
                                        struct reader *payload, int code)
{
    Leat__ProduceResult *result = new_message(a, &leat__produce_result__descriptor);
    struct fake_partition *p = fake_topics_find(t, topic, part->partition);
    struct bytes batch = read_bytes(payload, part->batch_bytes);

    result->partition = part->partition;
    result->error = p == NULL ? STATUS_UNKNOWN_TOPIC_OR_PARTITION : code;
    result->base_offset = -1;
    if (result->error == 0)
        result->error = append_numbered(p, batch, &result->base_offset);
    return result;
}

static void answer_produce(struct fake_topics *t, struct fake_request *r, struct arena *a,
                           int code)
{
    const Leat__ProduceRequest *q = (const void *)r->message;
    Leat__ProduceResponse m = LEAT__PRODUCE_RESPONSE__INIT;
    struct reader payload = reader_of(r->payload.data, r->payload.len);

    m.topics = new_list(a, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++) {
        const Leat__ProduceTopic *from = q->topics[i];
        Leat__ProduceTopicResult *to =
            new_message(a, &leat__produce_topic_result__descriptor);

        to->name = from->name;
        to->partitions = new_list(a, from->n_partitions);
        for (size_t j = 0; j < from->n_partitions; j++)
            to->partitions[to->n_partitions++] =
                produce_one(t, a, from->name, from->partitions[j], &payload, code);
        m.topics[m.n_topics++] = to;
    }
    fake_answer(r, &m.base, (struct bytes){0});
}

/* Whole batches from the one that holds `offset` on, the first whatever its size. */
static uint32_t read_batches(const struct fake_partition *p, int64_t offset, size_t max,
                             struct writer *out)
{
    size_t before = out->len;

    for (size_t i = 0; i < p->len; i++) {
        const struct fake_batch *b = &p->batches[i];

        if (b->base + b->count <= offset)
            continue;
        if (out->len > 0 && out->len - before + b->len > max)
            break;
        write_bytes(out, b->data, b->len);
    }
    return (uint32_t)(out->len - before);
}

static int fetch_error(const struct fake_partition *p, int64_t offset, int code)
{
    if (p == NULL)
        return STATUS_UNKNOWN_TOPIC_OR_PARTITION;
    if (code != 0)
        return code;
    return offset < p->start || offset > p->end ? STATUS_OFFSET_OUT_OF_RANGE : 0;
}

bool fake_fetch_ready(struct fake_topics *t, const Leat__FetchRequest *f)
{
    for (size_t i = 0; i < f->n_topics; i++)
        for (size_t j = 0; j < f->topics[i]->n_partitions; j++) {
            const Leat__FetchPartition *q = f->topics[i]->partitions[j];
            const struct fake_partition *p =
                find_meant(t, f->topics[i]->name, f->topics[i]->topic_id, q->partition);

            Leat__FetchResult unused = LEAT__FETCH_RESULT__INIT;

            if (fetch_error(p, q->offset, 0) != 0 || q->offset < p->end ||
                diverges(p, q, &unused))
                return true;
        }
    return false;
}

static void answer_fetch(struct fake_topics *t, struct fake_request *r, struct arena *a,
                         int code)
{
    const Leat__FetchRequest *q = (const void *)r->message;
    Leat__FetchResponse m = LEAT__FETCH_RESPONSE__INIT;
    struct writer payload = writer_growing();

    m.topics = new_list(a, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++) {
        const Leat__FetchTopic *from = q->topics[i];
        Leat__FetchTopicResult *to =
            new_message(a, &leat__fetch_topic_result__descriptor);

        to->name = from->name;
        to->partitions = new_list(a, from->n_partitions);
        for (size_t j = 0; j < from->n_partitions; j++) {
            const Leat__FetchPartition *f = from->partitions[j];
            const struct fake_partition *p =
                find_meant(t, from->name, from->topic_id, f->partition);
            Leat__FetchResult *x = new_message(a, &leat__fetch_result__descriptor);

            x->partition = f->partition;
            x->error = fetch_error(p, f->offset, code);
            x->high_watermark = p != NULL ? p->end : -1;
            x->log_start = p != NULL ? p->start : -1;
            if (code == 0 && diverges(p, f, x))
                x->error = 0;
            else if (x->error == 0)
                x->batch_bytes = read_batches(p, f->offset, f->max_bytes, &payload);
            if (x->error == 0 && f->last_epoch == 0)
                x->previous_epoch = fake_epoch_before(p, f->offset);
            to->partitions[to->n_partitions++] = x;
        }
        m.topics[m.n_topics++] = to;
    }
    fake_answer(r, &m.base, (struct bytes){payload.data, payload.len});
    writer_release(&payload);
}

/* A time answers with the first batch whose newest record is not older. */
static int64_t lookup(const struct fake_partition *p, int64_t timestamp_ms)
{
    if (timestamp_ms == -2)
        return p->start;
    for (size_t i = 0; timestamp_ms >= 0 && i < p->len; i++)
        if ((int64_t)load_u64(p->batches[i].data + BATCH_AT_MAX_TIMESTAMP) >=
            timestamp_ms)
            return p->batches[i].base;
    return p->end;
}

static void answer_list_offsets(struct fake_topics *t, struct fake_request *r,
                                struct arena *a)
{
    const Leat__ListOffsetsRequest *q = (const void *)r->message;
    Leat__ListOffsetsResponse m = LEAT__LIST_OFFSETS_RESPONSE__INIT;

    m.topics = new_list(a, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++) {
        const Leat__ListOffsetsTopic *from = q->topics[i];
        Leat__ListOffsetsTopicResult *to =
            new_message(a, &leat__list_offsets_topic_result__descriptor);

        to->name = from->name;
        to->partitions = new_list(a, from->n_partitions);
        for (size_t j = 0; j < from->n_partitions; j++) {
            const Leat__ListOffsetsPartition *f = from->partitions[j];
            const struct fake_partition *p =
                find_meant(t, from->name, from->topic_id, f->partition);
            Leat__ListOffsetsResult *x =
                new_message(a, &leat__list_offsets_result__descriptor);

            x->partition = f->partition;
            x->error = p == NULL ? STATUS_UNKNOWN_TOPIC_OR_PARTITION : 0;
            x->offset = p != NULL ? lookup(p, f->timestamp_ms) : -1;
            x->timestamp_ms = -1;
            x->leader_epoch = p != NULL ? p->elections + 1 : -1;
            x->previous_epoch = p != NULL ? fake_epoch_before(p, x->offset) : 0;
            x->log_start = p != NULL ? p->start : -1;
            to->partitions[to->n_partitions++] = x;
        }
        m.topics[m.n_topics++] = to;
    }
    fake_answer(r, &m.base, (struct bytes){0});
}

static void commit_one(struct fake_topics *t, const char *group, const char *topic,
                       const Leat__OffsetPartition *p)
{
    struct fake_commit *c = fake_commit_find(t, group, topic, p->partition);

    if (c == NULL) {
        c = must_zalloc(sizeof *c);
        c->group = must_text(group);
        c->topic = must_text(topic);
        c->partition = p->partition;
        SLIST_INSERT_HEAD(&t->commits, c, link);
    }
    free(c->metadata);
    c->metadata = must_text(p->metadata);
    c->offset = p->offset;
    c->leader_epoch = p->leader_epoch;
}

static void answer_commit(struct fake_topics *t, struct fake_request *r, struct arena *a)
{
    const Leat__OffsetCommitRequest *q = (const void *)r->message;
    Leat__OffsetCommitResponse m = LEAT__OFFSET_COMMIT_RESPONSE__INIT;

    m.topics = new_list(a, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++) {
        const Leat__OffsetTopic *from = q->topics[i];
        Leat__OffsetCommitTopicResult *to =
            new_message(a, &leat__offset_commit_topic_result__descriptor);

        to->name = from->name;
        to->partitions = new_list(a, from->n_partitions);
        for (size_t j = 0; j < from->n_partitions; j++) {
            Leat__OffsetCommitResult *x =
                new_message(a, &leat__offset_commit_result__descriptor);

            x->partition = from->partitions[j]->partition;
            if (is_meant(t, from->name, from->topic_id))
                commit_one(t, q->group, from->name, from->partitions[j]);
            else
                x->error = STATUS_UNKNOWN_TOPIC_OR_PARTITION;
            to->partitions[to->n_partitions++] = x;
        }
        m.topics[m.n_topics++] = to;
    }
    fake_answer(r, &m.base, (struct bytes){0});
}

static void answer_offset_fetch(struct fake_topics *t, struct fake_request *r,
                                struct arena *a)
{
    const Leat__OffsetFetchRequest *q = (const void *)r->message;
    Leat__OffsetFetchResponse m = LEAT__OFFSET_FETCH_RESPONSE__INIT;

    m.topics = new_list(a, q->n_topics);
    for (size_t i = 0; i < q->n_topics; i++) {
        const Leat__TopicPartitions *from = q->topics[i];
        Leat__OffsetFetchTopic *to =
            new_message(a, &leat__offset_fetch_topic__descriptor);

        to->name = from->topic;
        if (find_topic(t, from->topic) != NULL)
            to->topic_id = (ProtobufCBinaryData){16, find_topic(t, from->topic)->id};
        to->partitions = new_list(a, from->n_partitions);
        for (size_t j = 0; j < from->n_partitions; j++) {
            const struct fake_commit *c =
                fake_commit_find(t, q->group, from->topic, from->partitions[j]);
            Leat__OffsetFetchResult *x =
                new_message(a, &leat__offset_fetch_result__descriptor);

            x->partition = from->partitions[j];
            x->offset = c != NULL ? c->offset : -1;
            x->leader_epoch = c != NULL ? c->leader_epoch : -1;
            x->metadata = c != NULL ? c->metadata : x->metadata;
            to->partitions[to->n_partitions++] = x;
        }
        m.topics[m.n_topics++] = to;
    }
    fake_answer(r, &m.base, (struct bytes){0});
}

static void answer_create(struct fake_topics *t, struct fake_request *r)
{
    const Leat__CreateTopicRequest *q = (const void *)r->message;
    Leat__CreateTopicResponse m = LEAT__CREATE_TOPIC_RESPONSE__INIT;

    m.partitions = q->partitions > 0 ? q->partitions : 1;
    m.replication = 1;
    if (find_topic(t, q->name) != NULL) {
        fake_refuse(r, STATUS_TOPIC_EXISTS, "");
        return;
    }
    if (!q->validate_only)
        fake_topics_add(t, q->name, m.partitions);
    fake_answer(r, &m.base, (struct bytes){0});
}

bool fake_topics_answer(struct fake_topics *t, struct fake_request *r, int code)
{
    struct arena a;
    bool known = true;

    arena_init(&a, 0);
    switch (r->frame.api) {
    case RPC_HELLO: answer_hello(t, r); break;
    case RPC_CREATE_TOPIC: answer_create(t, r); break;
    case RPC_METADATA: answer_metadata(t, r, &a); break;
    case RPC_INIT_PRODUCER: answer_init_producer(t, r); break;
    case RPC_PRODUCE: answer_produce(t, r, &a, code); break;
    case RPC_FETCH: answer_fetch(t, r, &a, code); break;
    case RPC_LIST_OFFSETS: answer_list_offsets(t, r, &a); break;
    case RPC_OFFSET_COMMIT: answer_commit(t, r, &a); break;
    case RPC_OFFSET_FETCH: answer_offset_fetch(t, r, &a); break;
    default: known = false; break;
    }
    arena_release(&a);
    return known;
}
